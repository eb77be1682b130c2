//! Identifies the rows that have no id by their other values: a leg by its designator, a maintenance period by its airplane
//! and start, and a rotation by its name.
//!
//! A new row gets an id that is derived from these values. Two imports of one file, even through two nodes, therefore add the
//! same keys. Only one of them commits, and the other is recomputed and finds the rows.

use rotabase_engine::schedule::{
    AggregateId, ChildKey, ChildRow, FlightDesignator, Leg, LegId, MaintenancePeriod, PeriodId,
    Registration,
};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::CopyConflict;
use rotabase_queries::tables::Target;
use rotabase_queries::types::Datum;
use rotabase_queries::types::datetime::DAY;
use rustc_hash::FxHashSet;
use uuid::{Builder, Uuid};

use super::rotation_names::unused_id;
use crate::statement::copy::commands::chunk::CONFLICT_HINT;
use crate::statement::copy::commands::leg_warnings::LegList;

/// The number of rows that can share their identifying values.
const GENERATIONS_MAX: u32 = 1 << 10;

pub(super) struct RowIds {
    snapshot: Snapshot,
    action: CopyConflict,
    has_stored_legs: bool,
    /// The ids of the rows so far.
    claimed: FxHashSet<Uuid>,
    /// The stored legs that a row moves so far that it may mean another day's leg.
    distant_matches: LegList,
}

/// Returns a UUID of version 8 with a prefix of 48 bits and a suffix of 74.
fn packed(prefix: u64, suffix: u128) -> Uuid {
    let bits = u128::from(prefix) << 80 | (suffix >> 62) << 64 | suffix & ((1 << 62) - 1);
    Builder::from_custom_bytes(bits.to_be_bytes()).into_uuid()
}

/// Derives the id of a leg. Nodes of different releases have to derive the same ids. The prefix ends in 24 zero bits, where the
/// id of a leg from SSIM has its flight number, so the two never meet. Scenarios recognise these ids by those bits.
pub(super) fn leg_id(designator: &FlightDesignator, generation: u32) -> Uuid {
    let FlightDesignator { flight, departure_airport, day_of_origin } = designator;
    let [first, second, third] = flight.carrier.stored();
    let letters =
        |text: &str| text.bytes().fold(0, |all, letter| all << 5 | u128::from(letter & 0x1f));
    let day = u128::from(day_of_origin.0.cast_unsigned() & 0x3fff_ffff);
    let suffix = u128::from(flight.number.get()) << 60
        | letters(&flight.suffix.to_string()) << 55
        | day << 25
        | letters(departure_airport.as_str()) << 10;
    packed(
        u64::from_be_bytes([0, 0, first, second, third, 0, 0, 0]),
        suffix | u128::from(generation),
    )
}

impl RowIds {
    pub(super) fn new(snapshot: Snapshot, action: CopyConflict, has_stored_legs: bool) -> Self {
        Self {
            snapshot,
            action,
            has_stored_legs,
            claimed: FxHashSet::default(),
            distant_matches: LegList::default(),
        }
    }

    /// Keeps an id in the input from being derived for another row.
    pub(super) fn reserve(&mut self, id: Uuid) {
        self.claimed.insert(id);
    }

    /// Returns the stored leg that a row denotes. Among several with its designator, the departure time decides.
    ///
    /// Without `ON_CONFLICT`, a row is a new leg, unless the same one is stored already.
    pub(super) fn stored_leg(&mut self, line: u64, leg: &Leg) -> Result<Option<Leg>> {
        if !self.has_stored_legs {
            return Ok(None);
        }
        let stored: Vec<Leg> = self
            .snapshot
            .legs_by_designator(&leg.designator)?
            .into_iter()
            .map(|it| it.leg)
            .collect();
        let alike = stored.iter().filter(|it| it.block.departure() == leg.block.departure());
        let same = alike.min_by_key(|it| {
            (
                self.claimed.contains(&it.id.0),
                it.block != leg.block || it.arrival_airport != leg.arrival_airport,
                it.id,
            )
        });
        let found = match (self.action, stored.as_slice(), same) {
            (CopyConflict::Refuse, _, Some(_)) => {
                return Err(error!(UNIQUE_VIOLATION, "leg {} already exists", leg.label())
                    .with_hint(CONFLICT_HINT));
            }
            (CopyConflict::Refuse, ..) | (_, [], _) => return Ok(None),
            (_, _, Some(found)) | (_, [found], _) | (CopyConflict::Ignore, [found, ..], _) => {
                *found
            }
            (CopyConflict::Update, several, None) => {
                let message = format!(
                    "flight designator {} is shared by {} legs",
                    leg.designator.label(),
                    several.len()
                );
                return Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message)
                    .with_hint("Identify these legs by their ids."));
            }
        };
        if self.action == CopyConflict::Update
            && (found.block.departure().0 - leg.block.departure().0).abs() > DAY / 2
        {
            self.distant_matches.add(|| format!("Leg {} matches line {line}.", leg.label()));
        }
        self.claimed.insert(found.id.0);
        Ok(Some(found))
    }

    pub(super) fn new_leg_id(&mut self, leg: &Leg) -> Result<LegId> {
        let Self { snapshot, has_stored_legs, claimed, .. } = self;
        let is_stored = |id| Ok(*has_stored_legs && snapshot.leg(LegId(id))?.is_some());
        first_free(claimed, |generation| leg_id(&leg.designator, generation), is_stored).map(LegId)
    }

    /// Sets the id of a maintenance period or a rotation that has none.
    pub(super) fn complete(&mut self, target: Target, row: &mut [Option<Datum>]) -> Result<()> {
        let position =
            |name| target.columns().iter().position(|it| *it == name).unwrap_or_default();
        if !matches!(target, Target::MaintenancePeriods | Target::Rotations)
            || row[position("id")].is_some()
        {
            return Ok(());
        }
        let id = match ["registration", "starts_at", "ends_at", "name"]
            .map(|name| &row[position(name)])
        {
            [
                Some(Datum::Text(airplane)),
                Some(Datum::TimestampTz(start)),
                Some(Datum::TimestampTz(end)),
                _,
            ] => airplane
                .parse()
                .ok()
                .map(|airplane| self.period_id(airplane, *start, *end))
                .transpose()?,
            [.., Some(Datum::Text(name))] if target == Target::Rotations => {
                self.rotation_id(name)?
            }
            _ => None,
        };
        row[position("id")] = id.map(Datum::Uuid);
        Ok(())
    }

    /// Returns the id of an airplane's new position. It does not depend on the time of the import, so the positions of
    /// two imports conflict instead of both being stored.
    pub(super) fn position_id(&mut self, airplane: Registration) -> Result<PeriodId> {
        self.period_id(airplane, 0, 0).map(PeriodId)
    }

    fn period_id(&mut self, airplane: Registration, start: i64, end: i64) -> Result<Uuid> {
        let children = self.snapshot.children(AggregateId::Airplane(airplane))?;
        let periods = children.rows().filter_map(period_of);
        let alike =
            periods.filter(|it| it.time.departure().0 == start && !self.claimed.contains(&it.id.0));
        // Without `ON_CONFLICT`, only the same period is refused.
        let found = alike
            .filter(|it| self.action != CopyConflict::Refuse || it.time.arrival().0 == end)
            .min_by_key(|it| it.time.arrival().0 != end);
        if let Some(found) = found {
            self.claimed.insert(found.id.0);
            return Ok(found.id.0);
        }
        let prefix = airplane
            .as_str()
            .bytes()
            .fold(0, |all: u64, letter| all.rotate_left(6) ^ u64::from(letter))
            & ((1 << 48) - 1);
        let id = |generation| {
            packed(prefix, u128::from(start.cast_unsigned()) << 10 | u128::from(generation))
        };
        first_free(&mut self.claimed, id, |id| {
            Ok(children.get(ChildKey::Period(PeriodId(id))).is_some())
        })
    }

    /// Returns `None` for a further rotation with the same name, which gets a random id.
    fn rotation_id(&mut self, name: &str) -> Result<Option<Uuid>> {
        let stored = match self.action {
            CopyConflict::Refuse => Vec::new(),
            _ => self
                .snapshot
                .rotations_named(name, usize::try_from(GENERATIONS_MAX).unwrap_or(usize::MAX))?,
        };
        let mut ids = stored.into_iter().chain([unused_id(name, &self.snapshot)?]).map(|it| it.0);
        Ok(ids.find(|id| self.claimed.insert(*id)))
    }

    /// Returns a warning about the legs that may have been mistaken for others.
    pub(super) fn warning(self) -> Option<SqlError> {
        self.distant_matches.warning(
            "moved by more than 12 hours to the times of a row without an id",
            "Such a row updates the leg with its flight, departure airport and local day of origin. Check these days.",
        )
    }
}

/// Claims the id of the first generation that is free.
fn first_free(
    claimed: &mut FxHashSet<Uuid>,
    id: impl Fn(u32) -> Uuid,
    is_stored: impl Fn(Uuid) -> Result<bool>,
) -> Result<Uuid> {
    for id in (0..GENERATIONS_MAX).map(id) {
        if !is_stored(id)? && claimed.insert(id) {
            return Ok(id);
        }
    }
    let message = format!("more than {GENERATIONS_MAX} rows have the same identifying values");
    Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message)
        .with_hint("Check the dates and the flight numbers, or give the rows ids."))
}

pub(super) fn period_of(row: &ChildRow) -> Option<&MaintenancePeriod> {
    if let ChildRow::Period(period) = row { Some(period) } else { None }
}

#[cfg(test)]
mod tests {
    use rotabase_engine::schedule::{DayOfOrigin, FlightId, FlightNumber};

    use super::*;

    #[test]
    fn leg_ids_are_stable_and_unlike_those_from_ssim() {
        let flight = FlightId {
            carrier: "RB".parse().unwrap(),
            number: FlightNumber::new(9999).unwrap(),
            suffix: "Z".parse().unwrap(),
        };
        let designator = FlightDesignator {
            flight,
            departure_airport: "FRA".parse().unwrap(),
            day_of_origin: DayOfOrigin(9802),
        };
        assert_eq!(leg_id(&designator, 1).to_string(), "52420000-0000-89c3-bd00-004c94690401");
        assert_eq!(rotabase_ssim::flight_of_leg_id(LegId(leg_id(&designator, 0))), None);
    }
}
