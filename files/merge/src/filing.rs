//! Converts between a flight's dated legs and its [`Filing`], which stores them compactly as runs of days with
//! identical values.

use std::sync::Arc;

use rotabase_engine::schedule::{Filing, FilingLayer, Leg};
use rotabase_ssim::{SsimAttributes, SsimDetails};
use rotabase_values::error::{Result, SqlError};

/// A dated leg from an SSIM file. After matching, its id is that of the corresponding stored leg.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileLeg {
    /// The values that a stored leg also has.
    pub leg: Leg,
    /// The encoded layer, seats, code shares and other filed data.
    pub attributes: Arc<[u8]>,
    /// The number of the record that it comes from, or 0 for a leg from a filing.
    pub record: u64,
}

impl FileLeg {
    pub(crate) fn day(&self) -> i32 {
        self.leg.designator.day_of_origin.0
    }

    pub(crate) fn layer(&self) -> FilingLayer {
        FilingLayer::split(&self.attributes).0
    }

    /// Returns whether two legs have the same seats, code shares and other filed data.
    pub(crate) fn has_attributes_of(&self, other: &Self) -> bool {
        self.attributes == other.attributes
            || self
                .decoded()
                .zip(other.decoded())
                .is_some_and(|(one, other)| one.has_data_of(&other))
    }

    /// Returns whether this leg has seats or a terminal that `filed` lacks, as the options of an export supply them.
    pub(crate) fn adds_seats_or_terminal_to(&self, filed: &Self) -> bool {
        let details = |leg: &Self| leg.decoded().map_or_default(|it| SsimDetails::of(&it));
        let new = details(self);
        let old = details(filed);

        (new.seats.is_some() && old.seats.is_none())
            || (new.departure_terminal.is_some() && old.departure_terminal.is_none())
            || (new.arrival_terminal.is_some() && old.arrival_terminal.is_none())
    }

    /// Returns the same leg in another layer.
    pub(crate) fn in_layer(&self, layer: FilingLayer) -> Self {
        let attributes = match self.decoded() {
            Some(attributes) => encoded(attributes, layer),
            None => layer.mark(FilingLayer::split(&self.attributes).1),
        };
        Self { attributes, ..*self }
    }

    pub(crate) fn decoded(&self) -> Option<SsimAttributes> {
        SsimAttributes::from_stored(FilingLayer::split(&self.attributes).1).ok()
    }
}

/// Encodes attributes for a layer. Those of an ASM always follow their leg, and must not have the marker of an SSM.
pub(crate) fn encoded(mut attributes: SsimAttributes, layer: FilingLayer) -> Arc<[u8]> {
    if matches!(layer, FilingLayer::AdHoc | FilingLayer::Cancelled) {
        attributes.set_for_moved_leg(false);
    }
    layer.mark(attributes.stored())
}

/// Returns the part of `legs`, which are ordered by day, with one day of origin.
pub(crate) fn on_day(legs: &[FileLeg], day: i32) -> &[FileLeg] {
    &legs[legs.partition_point(|it| it.day() < day)..legs.partition_point(|it| it.day() <= day)]
}

/// Returns whether two filings have the same legs, in any order.
pub(crate) fn is_same(one: &[FileLeg], other: &[FileLeg]) -> bool {
    let [one, other] = [one, other].map(|legs| {
        let mut legs: Vec<_> = legs.iter().map(|it| (&it.leg, &it.attributes)).collect();
        legs.sort_by_key(|(leg, attributes)| (leg.id, *attributes));
        legs
    });
    one == other
}

/// Converts a decoding error of a filing or its attributes.
pub(crate) fn malformed(reason: impl std::fmt::Display) -> SqlError {
    SqlError::internal(format!("malformed filing: {reason}"))
}

/// Expands all layers of a filing into dated legs, ordered by day.
pub fn dated(filing: &Filing) -> Result<Vec<FileLeg>> {
    let mut legs = Vec::new();
    for run in filing.legs().map_err(malformed)? {
        let leg = |leg| FileLeg { leg, attributes: Arc::clone(&run.attributes), record: 0 };
        legs.extend(run.dated().map(leg));
    }
    legs.sort_by_key(FileLeg::day);
    Ok(legs)
}

/// Returns the legs in all layers of a filing, ordered by day.
pub fn filed_legs(filing: &Filing) -> Result<Vec<Leg>> {
    Ok(dated(filing)?.iter().map(|it| it.leg).collect())
}

/// Builds a filing from dated legs, which must be ordered by day.
pub fn of(legs: &[FileLeg]) -> Filing {
    Filing::of_dated(legs.iter().map(|file| (&file.leg, &file.attributes)))
}
