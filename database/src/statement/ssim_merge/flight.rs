//! The three-way merge of one flight: compares its legs in the new file, in the last filing and in the current
//! schedule.
//!
//! Legs are matched by flight and day, and within a day by departure airport or else by leg sequence. The itinerary
//! variation does not identify a leg, because exporters renumber variations in each file. Where the new file agrees
//! with the last one, the planners' value is kept. Where it differs, the file's value wins.

use std::sync::Arc;

use rotabase_engine::schedule::{AirportCode, DAY_MINUTES, FlightDesignator, Leg, LegId, UtcTime};
use rotabase_queries::projection::LegRow;
use rotabase_ssim as ssim;
use rustc_hash::{FxHashMap, FxHashSet};

use super::counts::ImportCounts;

/// The number of itinerary variations that a leg id can encode.
const ID_VARIATIONS: i32 = 1 << 10;

/// The merge options for the flights of one carrier.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MergeOptions {
    /// Whether the file overrides planners' edits even where it agrees with the last file.
    pub(super) overwrite: bool,
    /// Whether legs from earlier files that this one lacks are cancelled.
    pub(super) replace: bool,
    /// The period for which the file is the complete schedule, if it specifies one.
    pub(super) period: Option<Period>,
    /// Whether the carrier has no stored legs in the period, so that the file is treated as a first import.
    pub(super) in_full: bool,
}

/// The inclusive range of departure dates for which a file is a carrier's complete schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) from: i32,
    pub(super) to: i32,
    /// Whether the dates are in UTC rather than local time.
    pub(super) utc: bool,
}

impl Period {
    /// Returns whether the flight of `leg`, with day of origin `day`, departs within the period.
    pub(super) fn covers(self, day: i32, leg: &Leg) -> bool {
        let departure = |offset| date(leg.block.departure(), offset);
        // Assume that the flight's UTC date differs from its day of origin by as many days as this leg's UTC departure
        // date differs from its local one.
        let difference = departure(0) - departure(leg.departure_utc_offset_minutes);
        let day = if self.utc { day.saturating_add(difference) } else { day };
        (self.from..=self.to).contains(&day)
    }
}

/// A dated leg from an SSIM file. After matching, its id is that of the corresponding stored leg.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FileLeg {
    pub(crate) leg: Leg,
    pub(crate) attributes: Arc<[u8]>,
    /// The number of the record that it comes from, or 0 for a leg from a filing.
    pub(super) record: u64,
}

impl FileLeg {
    pub(super) fn day(&self) -> i32 {
        self.leg.designator.day_of_origin.0
    }
}

/// A change that the merge makes to one leg.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LegChange {
    /// A new leg.
    Scheduled(Leg),
    /// A stored leg and its new values.
    Rescheduled(LegRow, Leg),
    /// A stored leg that is removed.
    Cancelled(LegRow),
}

/// The result of merging one flight.
#[derive(Debug, Default)]
pub(super) struct FlightMerge {
    /// The changes, each with the number of the record that caused it, or 0 if there is none.
    pub(super) changes: Vec<(u64, LegChange)>,
    /// The legs of the flight's new filing.
    pub(super) filed: Vec<FileLeg>,
    pub(super) tally: ImportCounts,
}

/// A filed or stored leg that a leg of the file can be matched with.
struct KnownLeg<'a> {
    day: i32,
    /// The leg in the last filing, if it has one.
    filed: Option<&'a FileLeg>,
    /// The stored leg, unless it was cancelled.
    now: Option<&'a LegRow>,
    /// Whether the leg was imported from a file rather than created by a planner.
    is_loaded: bool,
    is_matched: bool,
}

impl KnownLeg<'_> {
    fn id(&self) -> LegId {
        let now = self.now.map(|row| row.leg.id);
        self.filed.map(|filed| filed.leg.id).or(now).expect("a known leg is filed, stored or both")
    }

    /// Whether the leg has left the flight and cannot return under its id. `taken` is sorted.
    ///
    /// An id that does not derive from this flight is never reused, because another flight's filing may name it too.
    fn has_lost_its_id(&self, taken: &[LegId]) -> bool {
        let id = self.id();
        let (first, last) = ssim::leg_id_bounds(&self.leg().designator.flight);
        self.now.is_none() && (!(first..=last).contains(&id) || taken.binary_search(&id).is_ok())
    }

    /// Returns the filed leg, or the stored one if it was never filed.
    fn leg(&self) -> &Leg {
        let now = self.now.map(|row| &row.leg);
        self.filed.map(|filed| &filed.leg).or(now).expect("a known leg is filed, stored or both")
    }
}

/// Merges the legs of one flight from a new `file` with the last filing (`filed`) and the `stored` legs.
///
/// `file` and `filed` must be ordered by day. `taken` are the ids in this flight's range that legs of other flights
/// have, usually because a planner has renumbered them.
pub(super) fn compare(
    terms: &MergeOptions,
    file: Vec<FileLeg>,
    filed: &[FileLeg],
    stored: &[LegRow],
    taken: &[LegId],
) -> FlightMerge {
    let mut known = known(filed, stored);
    let mut ids: FxHashSet<LegId> = known.iter().map(KnownLeg::id).collect();
    ids.extend(taken);
    let mut compared = FlightMerge::default();
    compared.filed.reserve(file.len());
    let mut rest = known.as_mut_slice();
    let mut file = file.into_iter().peekable();
    let mut of_day = Vec::new();
    loop {
        let next = (file.peek().map(FileLeg::day), rest.first().map(|known| known.day));
        let day = match next {
            (Some(file), Some(known)) => file.min(known),
            (Some(day), None) | (None, Some(day)) => day,
            (None, None) => break,
        };
        of_day.extend(std::iter::from_fn(|| file.next_if(|leg| leg.day() == day)));
        let known;
        (known, rest) = rest.split_at_mut(rest.partition_point(|known| known.day == day));
        if of_day.is_empty() {
            compared.absent(terms, known);
        } else {
            let indexes = matches(&of_day, known);
            for (leg, index) in of_day.drain(..).zip(indexes) {
                match index.map(|index| &known[index]) {
                    Some(known) if !(terms.overwrite && known.has_lost_its_id(taken)) => {
                        compared.merge_matched(terms, leg, known);
                    }
                    _ => compared.new_leg(leg, &mut ids),
                }
            }
            compared.left_out(known);
        }
    }
    compared.tally.count_designators(stored, &compared.changes);
    compared
}

/// Pairs the filed legs with their stored legs, adds the stored legs without a filing, and orders all by day.
fn known<'a>(filed: &'a [FileLeg], stored: &'a [LegRow]) -> Vec<KnownLeg<'a>> {
    let mut by_id: FxHashMap<LegId, &LegRow> = stored.iter().map(|row| (row.leg.id, row)).collect();
    let mut known = Vec::with_capacity(filed.len().max(stored.len()));
    for filed in filed {
        let now = by_id.remove(&filed.leg.id);
        let (day, is_loaded) = (filed.day(), true);
        known.push(KnownLeg { day, filed: Some(filed), now, is_loaded, is_matched: false });
    }
    if !by_id.is_empty() {
        let days = local_days(stored, &by_id);
        for now in stored.iter().filter(|row| by_id.contains_key(&row.leg.id)) {
            let day = now.leg.designator.day_of_origin.0;
            let is_loaded = ssim::is_from_ssim(&now.leg);
            let day = days.get(&(day, now.leg.itinerary_variation)).filter(|_| is_loaded);
            let day = day.copied().unwrap_or(now.leg.designator.day_of_origin.0);
            known.push(KnownLeg { day, filed: None, now: Some(now), is_loaded, is_matched: false });
        }
    }
    known.sort_by_key(|known| (known.day, !known.is_loaded));
    known
}

/// Maps the day of origin and itinerary variation of legacy flights to their local date. Earlier releases imported UTC
/// files with the UTC date of the first departure as the day of origin.
fn local_days(
    stored: &[LegRow],
    unfiled: &FxHashMap<LegId, &LegRow>,
) -> FxHashMap<(i32, i32), i32> {
    let mut days = FxHashMap::default();
    for LegRow { leg, .. } in stored.iter().filter(|row| unfiled.contains_key(&row.leg.id)) {
        let day = leg.designator.day_of_origin.0;
        let local = date(leg.block.departure(), leg.departure_utc_offset_minutes);
        if leg.leg_sequence == 1 && date(leg.block.departure(), 0) == day && local != day {
            days.insert((day, leg.itinerary_variation), local);
        }
    }
    days
}

/// Returns the date of `time` at a UTC offset of `offset_minutes`.
fn date(time: UtcTime, offset_minutes: i32) -> i32 {
    const MINUTE: i64 = 60_000_000;
    let minutes = time.0.div_euclid(MINUTE) + i64::from(offset_minutes);
    i32::try_from(minutes.div_euclid(DAY_MINUTES)).unwrap_or(i32::MAX)
}

/// Returns, for each leg of the file on one day, the index of the matching known leg.
///
/// The rules run from the strictest to the loosest, and each known leg matches at most once. A leg created by a planner
/// matches only if it departs from the same airport.
fn matches(file: &[FileLeg], known: &mut [KnownLeg<'_>]) -> Vec<Option<usize>> {
    type Key = (Option<AirportCode>, Option<i32>, Option<(UtcTime, UtcTime)>, Option<i32>);
    type KeyOf = fn(&Leg) -> Key;
    let rules: [(KeyOf, bool); 7] = [
        (|leg| (airport(leg), sequence(leg), times(leg), Some(leg.itinerary_variation)), true),
        (|leg| (airport(leg), sequence(leg), times(leg), None), true),
        (|leg| (airport(leg), sequence(leg), None, None), true),
        (|leg| (airport(leg), None, None, None), true),
        (|leg| (None, sequence(leg), None, None), true),
        (|leg| (airport(leg), sequence(leg), None, None), false),
        (|leg| (airport(leg), None, None, None), false),
    ];
    if let ([leg], [known]) = (file, &mut *known)
        && known.is_loaded
    {
        // Fast path for the usual case of one leg on each side.
        let (one, other) = (&leg.leg, known.leg());
        known.is_matched = airport(one) == airport(other) || sequence(one) == sequence(other);
        return vec![known.is_matched.then_some(0)];
    }
    let mut indexes = vec![None; file.len()];
    let mut left = file.len().min(known.len());
    for (key, loaded) in rules {
        if left == 0 {
            break;
        }
        // Push in reverse order, so that `pop` yields the earliest candidate for each key.
        let mut free: FxHashMap<Key, Vec<usize>> = FxHashMap::default();
        for (index, known) in known.iter().enumerate().rev() {
            if !known.is_matched && known.is_loaded == loaded {
                free.entry(key(known.leg())).or_default().push(index);
            }
        }
        for (leg, index) in file.iter().zip(&mut indexes).filter(|(_, index)| index.is_none()) {
            *index = free.get_mut(&key(&leg.leg)).and_then(Vec::pop);
            if let Some(index) = index {
                known[*index].is_matched = true;
                left -= 1;
            }
        }
    }
    indexes
}

fn airport(leg: &Leg) -> Option<AirportCode> {
    Some(leg.designator.departure_airport)
}

fn sequence(leg: &Leg) -> Option<i32> {
    Some(leg.leg_sequence)
}

fn times(leg: &Leg) -> Option<(UtcTime, UtcTime)> {
    Some((leg.block.departure(), leg.block.arrival()))
}

impl FlightMerge {
    /// Returns whether any leg is added, cancelled or given another designator.
    pub(super) fn changes_designators(&self) -> bool {
        self.changes.iter().any(|(_, change)| match change {
            LegChange::Rescheduled(row, leg) => row.leg.designator != leg.designator,
            LegChange::Scheduled(_) | LegChange::Cancelled(_) => true,
        })
    }

    /// Merges a leg of the file with the known leg that it matches.
    fn merge_matched(&mut self, terms: &MergeOptions, mut file: FileLeg, known: &KnownLeg<'_>) {
        file.leg.id = known.id();
        match known.now {
            None if !terms.overwrite => self.tally.kept_cancelled(),
            None => {
                self.tally.counts.scheduled += 1;
                self.changes.push((file.record, LegChange::Scheduled(file.leg)));
            }
            Some(now) => {
                let filed = known.filed.filter(|_| !terms.overwrite);
                let leg = merged(filed.map(|filed| &filed.leg), &file.leg, &now.leg);
                self.tally.merge_matched(&now.leg, &leg, &file.leg, known.filed.is_some());
                if leg != now.leg {
                    if let Some(filed) = known.filed {
                        self.tally.count_overruled(&filed.leg, &now.leg, Some(&leg));
                    }
                    self.changes.push((file.record, LegChange::Rescheduled(*now, leg)));
                }
            }
        }
        self.filed.push(file);
    }

    /// Adds a leg of the file that matches no known leg.
    fn new_leg(&mut self, mut file: FileLeg, ids: &mut FxHashSet<LegId>) {
        file.leg.id = free_id(&file.leg, ids);
        self.tally.counts.scheduled += 1;
        self.changes.push((file.record, LegChange::Scheduled(file.leg)));
        self.filed.push(file);
    }

    /// Cancels the unmatched imported legs of a day on which the file has the flight.
    fn left_out(&mut self, known: &[KnownLeg<'_>]) {
        for known in known.iter().filter(|known| known.is_loaded && !known.is_matched) {
            self.cancel(known);
        }
    }

    /// Handles a day on which the file lacks the flight. With REPLACE, imported legs within the file's period are
    /// cancelled. Other legs are kept.
    fn absent(&mut self, terms: &MergeOptions, known: &[KnownLeg<'_>]) {
        for known in known {
            let is_covered = |period: Period| period.covers(known.day, known.leg());
            let is_lacking = known.is_loaded && terms.period.is_some_and(is_covered);
            if is_lacking && terms.replace {
                self.cancel(known);
                continue;
            }
            self.tally.counts.absent += u64::from(is_lacking && known.now.is_some());
            self.filed.extend(known.filed.cloned());
        }
    }

    fn cancel(&mut self, known: &KnownLeg<'_>) {
        if let Some(now) = known.now {
            self.tally.counts.cancelled += 1;
            if let Some(filed) = known.filed {
                self.tally.count_overruled(&filed.leg, &now.leg, None);
            }
            self.changes.push((0, LegChange::Cancelled(*now)));
        }
    }
}

/// Returns an id for a new leg: its derived id or, if that is taken, the id of another itinerary variation.
pub(super) fn free_id(leg: &Leg, ids: &mut FxHashSet<LegId>) -> LegId {
    if ids.insert(leg.id) {
        return leg.id;
    }
    let others = 1..ID_VARIATIONS;
    let mut others =
        others.map(|variation| ssim::leg_id(&leg.designator, leg.leg_sequence, variation));
    let free = others.find(|id| ids.insert(*id));
    // If all variations are taken, keep the duplicate id so that the command is refused.
    free.unwrap_or(leg.id)
}

/// Merges one leg field by field. A field keeps its current value unless `file` differs from `filed` in it; the route
/// and times merge as one unit. Without a filed leg, the file wins.
pub(super) fn merged(filed: Option<&Leg>, file: &Leg, now: &Leg) -> Leg {
    let Some(filed) = filed else { return Leg { revision: now.revision, ..*file } };
    let mut leg = *now;
    let route = |leg: &Leg| (leg.arrival_airport, leg.block, offsets(leg));
    let designators = (filed.designator, file.designator);
    if route(filed) != route(file) || designators.0 != designators.1 {
        leg.designator = file.designator;
        leg.arrival_airport = file.arrival_airport;
        leg.block = file.block;
        leg.departure_utc_offset_minutes = file.departure_utc_offset_minutes;
        leg.arrival_utc_offset_minutes = file.arrival_utc_offset_minutes;
    }
    if filed.leg_sequence != file.leg_sequence {
        leg.leg_sequence = file.leg_sequence;
    }
    if filed.itinerary_variation != file.itinerary_variation {
        leg.itinerary_variation = file.itinerary_variation;
    }
    if filed.service_type != file.service_type {
        leg.service_type = file.service_type;
    }
    if filed.aircraft_type != file.aircraft_type {
        leg.aircraft_type = file.aircraft_type;
    }
    if filed.operating_carrier != file.operating_carrier {
        leg.operating_carrier = file.operating_carrier;
    }
    leg
}

fn offsets(leg: &Leg) -> (i32, i32) {
    (leg.departure_utc_offset_minutes, leg.arrival_utc_offset_minutes)
}

/// Returns a leg's designator and id, which identify a designator violation.
pub(super) fn designated(leg: &Leg) -> (FlightDesignator, LegId) {
    (leg.designator, leg.id)
}
