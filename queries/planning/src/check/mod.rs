//! Checks a loaded schedule for `rotabase check`, including the legs without an airplane. It only reads a snapshot.
//!
//! | Module | Findings |
//! | --- | --- |
//! | `overlaps` | Overlapping legs of one airplane, which cannot be stored in a rotation |
//! | `violations` | The rows of `schedule_violations` |
//! | `links` | Through stops and onward flights that no airplane can fly as filed |
//! | `onward` | Onward flights that have already left, or do not depart |
//! | `returns` | Return flights that leave too early |
//! | `offsets` | UTC offsets that contradict a time zone |
//! | `fleets` | The airplanes that each type needs, and its unbalanced airports |

mod balance;
mod collector;
mod fleets;
mod links;
mod offsets;
mod onward;
mod overlaps;
mod report;
mod returns;
mod trace;
mod violations;

use std::collections::BTreeMap;

use rotabase_engine::schedule::{Leg, LegId, UtcTime};
use rotabase_projection::key::table;
use rotabase_projection::{LegRow, Snapshot};
use rotabase_values::context::Cancel;
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use self::collector::{Collector, Sources};
pub use self::offsets::{ZoneOffsets, offset_text};
pub use self::report::{FindingKind, Fleet, ScheduleReport, Series, SourceLine, UnbalancedAirport};
pub use self::trace::ImportTrace;
use crate::ground::scan;
use crate::{ChainInput, FiledLinks, GroundMinimums, chain_legs, needs_airplane};

/// The input of [`check`], apart from the stored rows.
pub struct CheckInput<'a> {
    /// The name and the traces of each file, in the order of loading.
    pub files: Vec<(String, Vec<ImportTrace>)>,
    /// Returns the filed data of a leg.
    pub filed: &'a dyn Fn(&Leg) -> FiledLinks,
    /// The time zones that filed offsets are compared with.
    pub zones: ZoneOffsets<'a>,
}

impl std::fmt::Debug for CheckInput<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CheckInput").finish_non_exhaustive()
    }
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

    let (mut legs, mut open) = read_legs(snapshot, cancel)?;
    offsets::check(&legs, zones, sources, &mut found, cancel)?;
    let busiest_day = busiest_day(&legs);

    legs.retain(needs_airplane);
    open.retain(|leg| !sources.displaced.contains_key(leg));
    remove_duplicates(&mut legs);
    let minimum = |leg: &Leg| minimums.after(leg);
    let input = ChainInput { legs: &legs, selected: legs.len(), minimum: &minimum, filed };
    let chained = chain_legs(&input);
    cancel.check()?;
    links::check(&input, &chained, &open, &mut found);
    returns::check(&input, &chained, &open, &mut found);

    Ok(ScheduleReport {
        findings: found.finish(),
        fleets: fleets::summarise(&input, &chained, sources),
        omitted_violations,
        legs_without_rotation: open.len(),
        busiest_day,
    })
}

/// Returns all legs, and the ids of those that need an airplane but have no rotation.
fn read_legs(snapshot: &Snapshot, cancel: &Cancel) -> Result<(Vec<Leg>, FxHashSet<LegId>)> {
    let (mut legs, mut open) = (Vec::new(), FxHashSet::default());
    scan(snapshot, table::LEGS, cancel, &mut |key, value| {
        let row = LegRow::decode(key, value)?;
        if row.rotation().is_none() && needs_airplane(&row.leg) {
            open.insert(row.leg.id);
        }
        legs.push(row.leg);
        Ok(())
    })?;
    Ok((legs, open))
}

/// Keeps one copy of a leg that is listed twice. The other is a violation already, and needs no airplane of its own.
fn remove_duplicates(legs: &mut Vec<Leg>) {
    let route = |leg: &Leg| (leg.designator, leg.arrival_airport);
    legs.sort_unstable_by_key(|leg| (route(leg), leg.block.departure(), leg.id));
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
