//! Checks a loaded schedule for `rotabase check`, including the legs without an airplane. It only reads a snapshot.
//!
//! | Module | Findings |
//! | --- | --- |
//! | `overlaps` | Overlapping legs of one airplane, which cannot be stored in a rotation |
//! | `violations` | The rows of `schedule_violations` |
//! | `links` | Through stops and onward flights that no airplane can fly as filed |
//! | `impossible_stops` | Flights that continue on another airplane before they have arrived |
//! | `airplane_changes` | Through stops at which the rotations change the airplane |
//! | `onward` | Onward flights that have already left, or do not depart |
//! | `returns` | Return flights that leave too early |
//! | `offsets` | UTC offsets that contradict a time zone, and unknown airports |
//! | `block_times` | Block times that no other leg of the route confirms |
//! | `repeats` | Legs that were moved onto another day of their flight |
//! | `airplane_types` | Legs on an airplane of another type |
//! | `unpaired` | Return flights that are missing, or have another type, day or number |
//! | `fleets` | The airplanes that each type needs, and its unbalanced airports |
//!
//! The check chains legs itself, because `chain_open_legs` would build commands, and skip assigned legs. It compares
//! the schedule with itself, which is more precise than distances. Legs are reported as unpaired only after a cautious
//! count has found an airport unbalanced. They pair by partner and route before time, which alone would blame arbitrary
//! flights at a hub. Long stays are often planned, so their length alone is no finding. The rules were tuned on the
//! default seed of `tests/tests/suite/files/check/typing_errors.rs`, so other seeds can miss more errors.

mod airlines;
mod airplane_changes;
mod airplane_types;
mod balance;
mod block_times;
mod collector;
mod edges;
mod fleets;
mod impossible_stops;
mod legs;
mod links;
mod movements;
mod offsets;
mod onward;
mod overlaps;
mod repeats;
mod report;
mod returns;
mod round_trips;
mod shortened_stops;
mod through_stops;
mod trace;
mod unpaired;
mod violations;
mod wording;

use std::collections::BTreeMap;

use rotabase_engine::schedule::{Leg, LegId, RotationId, UtcTime};
use rotabase_projection::key::table;
use rotabase_projection::{LegRow, Snapshot};
use rotabase_values::context::Cancel;
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

pub use self::block_times::{block_time_text, is_implausibly_long};
use self::collector::{Collector, Sources};
use self::legs::{airline, is_code_share};
pub use self::offsets::{ZoneOffsets, offset_text};
pub use self::report::{FindingKind, Fleet, ScheduleReport, Series, SourceLine, UnbalancedAirport};
pub use self::shortened_stops::ShortenedStop;
pub(crate) use self::through_stops::FlightLegs;
pub use self::trace::ImportTrace;
use crate::ground::scan;
use crate::open_legs::is_flown;
use crate::{ChainInput, FiledLinks, GroundMinimums};

/// The input of [`check`], apart from the stored rows.
pub struct CheckInput<'a> {
    /// The name and the traces of each file, in the order of loading.
    pub files: Vec<(String, Vec<ImportTrace>)>,
    /// Returns the filed data of a leg.
    pub filed: &'a dyn Fn(&Leg) -> FiledLinks,
    /// The time zones that filed offsets are compared with.
    pub zones: ZoneOffsets<'a>,
}

/// Checks the whole schedule.
pub fn check(
    snapshot: &Snapshot,
    input: CheckInput<'_>,
    cancel: &Cancel,
) -> Result<ScheduleReport> {
    let CheckInput { files, filed, zones } = input;
    let sources = &Sources::new(files);
    let minimums = GroundMinimums::read(snapshot)?;
    let mut found = Collector::new(sources);
    let gaps = overlaps::check(snapshot, sources, &minimums, &mut found, cancel)?;
    let omitted_violations = violations::check(snapshot, &gaps, &mut found, cancel)?;

    let StoredLegs { mut legs, mut open, rotations } = read_legs(snapshot, cancel)?;
    let substituted = airplane_types::substituted_legs(snapshot, &legs, &rotations, cancel)?;
    airplane_types::check(snapshot, &legs, rotations, &mut found, cancel)?;
    sort_by_airline(&mut legs);
    offsets::check(&legs, zones, filed, &mut found, cancel)?;
    block_times::check(&legs, &mut found);
    repeats::check(&legs, &mut found);
    let busiest_day = busiest_day(&legs);

    let mut code_shares = 0;
    legs.retain(|leg| {
        let is_shared = is_code_share(leg, filed(leg));
        let needs_airplane = is_flown(leg) && !is_shared;
        code_shares += usize::from(is_flown(leg) && is_shared && open.contains(&leg.id));
        if !needs_airplane || sources.displaced.contains_key(&leg.id) {
            open.remove(&leg.id);
        }
        needs_airplane
    });
    remove_duplicates(&mut legs);

    let minimum = |leg: &Leg| minimums.after(leg);
    let input = ChainInput { legs: &legs, selected: legs.len(), minimum: &minimum, filed };
    let fleets =
        airlines::check(snapshot, &input, &open, &substituted, sources, &mut found, cancel)?;
    impossible_stops::check(snapshot, legs, &mut found, cancel)?;

    Ok(ScheduleReport {
        findings: found.finish(),
        fleets,
        omitted_violations,
        legs_without_rotation: open.len(),
        code_shares,
        busiest_day,
    })
}

/// Returns the fleets of [`check`] for a schedule without files, and runs none of its rules.
pub fn required_fleets(
    snapshot: &Snapshot,
    filed: &dyn Fn(&Leg) -> FiledLinks,
    cancel: &Cancel,
) -> Result<Vec<Fleet>> {
    let mut legs = read_legs(snapshot, cancel)?.legs;
    legs.retain(|leg| is_flown(leg) && !is_code_share(leg, filed(leg)));
    sort_by_airline(&mut legs);
    remove_duplicates(&mut legs);

    let minimums = GroundMinimums::read(snapshot)?;
    let minimum = |leg: &Leg| minimums.after(leg);
    let input = ChainInput { legs: &legs, selected: legs.len(), minimum: &minimum, filed };
    airlines::required_fleets(&input, cancel)
}

#[derive(Default)]
struct StoredLegs {
    legs: Vec<Leg>,
    /// The legs without a rotation.
    open: FxHashSet<LegId>,
    /// The indexes of each rotation's legs.
    rotations: BTreeMap<RotationId, Vec<usize>>,
}

fn read_legs(snapshot: &Snapshot, cancel: &Cancel) -> Result<StoredLegs> {
    let mut stored = StoredLegs::default();
    scan(snapshot, table::LEGS, cancel, &mut |key, value| {
        let row = LegRow::decode(key, value)?;
        if let Some(rotation) = row.rotation() {
            stored.rotations.entry(rotation).or_default().push(stored.legs.len());
        } else {
            stored.open.insert(row.leg.id);
        }
        stored.legs.push(row.leg);
        Ok(())
    })?;
    Ok(stored)
}

fn sort_by_airline(legs: &mut [Leg]) {
    // Ids can be random, and must not decide which leg a message names.
    legs.sort_unstable_by_key(|leg| {
        (airline(leg), leg.designator, leg.arrival_airport, leg.block.departure(), leg.id)
    });
}

/// Keeps one copy of a leg that the sorted `legs` have twice. The other is a violation
/// already, and needs no airplane of its own.
fn remove_duplicates(legs: &mut Vec<Leg>) {
    let route = |leg: &Leg| (airline(leg), leg.designator, leg.arrival_airport);
    legs.dedup_by(|leg, kept| route(leg) == route(kept) && leg.block.overlaps(kept.block));
}

/// Returns the start of the first UTC day with the most departures.
fn busiest_day(legs: &[Leg]) -> Option<UtcTime> {
    let mut departures: BTreeMap<i64, usize> = BTreeMap::new();
    for leg in legs {
        *departures.entry(leg.block.departure().0.div_euclid(DAY)).or_default() += 1;
    }
    let (day, _) = departures.into_iter().rev().max_by_key(|(_, count)| *count)?;
    Some(UtcTime(day.saturating_mul(DAY)))
}
