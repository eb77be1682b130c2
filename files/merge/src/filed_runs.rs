//! Decodes a filing for lookups of single legs, without expanding its runs into days.

use std::sync::{Arc, OnceLock};

use rotabase_engine::schedule::{
    AirportCode, DayOfOrigin, FiledLegs, Filing, FilingLayer, Leg, LegId,
};
use rotabase_ssim::{SsimAttributes, SsimDetails};
use rotabase_values::datetime::{DAY, HOUR};
use rotabase_values::error::Result;
use rustc_hash::FxHashMap;

use crate::filing::malformed;

/// The number of lookups in one filing up to which searching its runs is faster than indexing the legs of all its days.
const SEARCHES_MAX: usize = 16;

/// The greatest difference between the times of day of a leg and a filed leg that it fits. It allows for a clock change
/// and a usual retiming.
const FITTING_MICROSECONDS_MAX: i64 = 2 * HOUR;

/// The filed values that a run of legs shares.
pub struct FiledRun {
    /// The filed fields that a leg does not store.
    pub attributes: SsimAttributes,
    pub(crate) is_ad_hoc: bool,
    is_for_moved_leg: bool,
    pub(crate) legs: FiledLegs,
    details: OnceLock<SsimDetails>,
}

impl FiledRun {
    /// Returns the filed leg of the run's first day.
    pub fn first_leg(&self) -> &Leg {
        &self.legs.leg
    }

    /// Returns the decoded attributes.
    pub fn details(&self) -> &SsimDetails {
        self.details.get_or_init(|| SsimDetails::of(&self.attributes))
    }

    /// Returns whether a message has specified the values for the leg with this id, whichever day that leg has.
    pub(crate) fn follows_its_leg(&self) -> bool {
        self.is_ad_hoc || self.is_for_moved_leg
    }

    fn leg_on(&self, day: DayOfOrigin) -> Option<Leg> {
        self.legs.days.binary_search(&day).ok()?;
        self.legs.leg.days_later(day.0 - self.legs.leg.designator.day_of_origin.0)
    }
}

/// Returns the seats in the stored attributes of a run that is in effect.
pub fn filed_seats(stored: &[u8]) -> Result<Option<i32>> {
    Ok(SsimDetails::of(&SsimAttributes::from_stored(stored).map_err(malformed)?).seats)
}

/// One day of a run.
#[derive(Clone)]
pub(crate) struct FiledLeg {
    pub(crate) leg: Leg,
    pub(crate) run: Arc<FiledRun>,
}

impl FiledLeg {
    fn of(run: &Arc<FiledRun>, day: DayOfOrigin) -> Option<Self> {
        Some(Self { leg: run.leg_on(day)?, run: Arc::clone(run) })
    }
}

/// The runs of a filing that are in effect.
#[derive(Default)]
pub(crate) struct FiledRuns {
    pub(crate) runs: Vec<Arc<FiledRun>>,
    /// The run and the day of each filed leg. It is built when a search by day fails, or after [`SEARCHES_MAX`] of them.
    by_id: Option<FxHashMap<LegId, (usize, DayOfOrigin)>>,
    searches: usize,
    /// Whether an undo has written the filing.
    pub(crate) is_undo: bool,
}

impl FiledRuns {
    pub(crate) fn of(filing: &Filing) -> Result<Self> {
        let mut runs = Vec::new();
        for mut legs in filing.legs().map_err(malformed)? {
            let (layer, stored) = FilingLayer::split(&legs.attributes);
            if !layer.is_effective() {
                continue;
            }

            let mut attributes = SsimAttributes::from_stored(stored).map_err(malformed)?;
            let is_for_moved_leg = attributes.is_for_moved_leg();
            attributes.set_for_moved_leg(false);

            let is_ad_hoc = layer == FilingLayer::AdHoc;
            if is_ad_hoc || is_for_moved_leg {
                legs.attributes = attributes.stored().into();
            }
            runs.push(Arc::new(FiledRun {
                attributes,
                is_ad_hoc,
                is_for_moved_leg,
                legs,
                details: OnceLock::new(),
            }));
        }
        Ok(Self { runs, ..Self::default() })
    }

    pub(crate) fn on_day(&self, day: DayOfOrigin) -> impl Iterator<Item = FiledLeg> {
        self.runs.iter().filter_map(move |run| FiledLeg::of(run, day))
    }

    /// Returns the filed leg that has the id and the day of `leg`.
    pub(crate) fn in_place_of(&self, leg: &Leg) -> Option<FiledLeg> {
        self.on_day(leg.designator.day_of_origin).find(|it| it.leg.id == leg.id)
    }

    /// Returns the filed leg that has the id of `leg`, on any day.
    pub(crate) fn with_id_of(&mut self, leg: &Leg) -> Option<FiledLeg> {
        let (index, day) = self.locate(leg)?;
        FiledLeg::of(&self.runs[index], day)
    }

    /// Returns the index of the run that has a leg's id, and the filed day.
    pub(crate) fn locate(&mut self, leg: &Leg) -> Option<(usize, DayOfOrigin)> {
        let day = leg.designator.day_of_origin;
        let has_leg = |run: &Arc<FiledRun>| run.leg_on(day).is_some_and(|it| it.id == leg.id);

        self.searches += 1;
        if self.searches <= SEARCHES_MAX
            && let Some(index) = self.runs.iter().rposition(has_leg)
        {
            return Some((index, day));
        }

        let by_id = self.by_id.get_or_insert_with(|| {
            let mut by_id = FxHashMap::default();
            by_id.reserve(self.runs.iter().map(|run| run.legs.days.len()).sum());
            for (index, run) in self.runs.iter().enumerate() {
                let legs = run.legs.dated();
                by_id.extend(legs.map(|it| (it.id, (index, it.designator.day_of_origin))));
            }
            by_id
        });
        by_id.get(&leg.id).copied()
    }
}

/// The agreement of a leg with a filed one. The fields are in the order of their weight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fit {
    route: bool,
    aircraft_type: bool,
    time_of_day: bool,
}

impl Fit {
    pub(crate) const FULL: Self = Self { route: true, aircraft_type: true, time_of_day: true };

    pub(crate) fn of(leg: &Leg, filed: &Leg) -> Self {
        let later = leg.block.departure().0.saturating_sub(filed.block.departure().0);
        let later = later.rem_euclid(DAY);
        Self {
            route: has_same_route(leg, filed),
            aircraft_type: leg.aircraft_type == filed.aircraft_type,
            time_of_day: later.min(DAY - later) <= FITTING_MICROSECONDS_MAX,
        }
    }
}

/// Returns whether two legs have the same departure and arrival airport.
pub(crate) fn has_same_route(one: &Leg, other: &Leg) -> bool {
    route(one) == route(other)
}

pub(crate) fn route(leg: &Leg) -> [AirportCode; 2] {
    [leg.designator.departure_airport, leg.arrival_airport]
}
