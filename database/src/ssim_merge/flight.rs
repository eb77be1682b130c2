//! One flight of a file: what the file says of its legs, compared with what the last file said and with what planners
//! have made of them.
//!
//! A leg is known by its flight and day, and there by its departure airport or else by its leg sequence; its itinerary
//! variation means nothing, since exporters number them anew in each file. What the file says as the last one did stays
//! as planners have it; what it says differently counts.

use std::sync::Arc;

use rotabase_engine::schedule::{AirportCode, DAY_MINUTES, FlightDesignator, Leg, LegId, UtcTime};
use rotabase_queries::projection::LegRow;
use rustc_hash::{FxHashMap, FxHashSet};

use super::tally::Tally;
use crate::ssim;

/// The itinerary variations that an id can tell apart.
const ID_VARIATIONS: i32 = 1 << 10;

/// How a file is taken.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Terms {
    /// Whether the file counts also where it says what the last one did.
    pub(super) overwrite: bool,
    /// Whether legs of earlier files that this one does not have are cancelled.
    pub(super) replace: bool,
    /// What the file is the whole schedule of; none if that is not known.
    pub(super) period: Option<Period>,
    /// Whether the schedule has no leg there any more, so that the file is as good as the first one.
    pub(super) in_full: bool,
}

/// The dates on which flights depart that a file is the whole schedule of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) from: i32,
    pub(super) to: i32,
    /// Whether these are dates of UTC.
    pub(super) utc: bool,
}

impl Period {
    /// Whether the flight of a leg on this day of origin departs in it.
    pub(super) fn covers(self, day: i32, leg: &Leg) -> bool {
        let departure = |offset| date(leg.block.departure(), offset);
        // In UTC the flight departs as many days earlier or later as the leg itself does.
        let difference = departure(0) - departure(leg.departure_utc_offset_minutes);
        let day = if self.utc { day.saturating_add(difference) } else { day };
        (self.from..=self.to).contains(&day)
    }
}

/// A dated leg as a file has it; its id is that of the schedule's leg, once that is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FileLeg {
    pub(crate) leg: Leg,
    pub(crate) attributes: Arc<[u8]>,
    /// The record that it comes from.
    pub(super) record: u64,
}

impl FileLeg {
    pub(super) fn day(&self) -> i32 {
        self.leg.designator.day_of_origin.0
    }
}

/// What a file makes of a leg.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// It is new.
    Scheduled(Leg),
    /// It is this now.
    Rescheduled(LegRow, Leg),
    /// It is no more.
    Cancelled(LegRow),
}

/// What a file makes of a flight.
#[derive(Debug, Default)]
pub(super) struct Compared {
    /// The changes, each with the record that it comes from; 0 for none.
    pub(super) changes: Vec<(u64, Change)>,
    /// What files have said of the flight by now.
    pub(super) filed: Vec<FileLeg>,
    pub(super) tally: Tally,
}

/// A leg that a leg of the file may be.
struct Known<'a> {
    day: i32,
    /// What the last file said, if one did.
    filed: Option<&'a FileLeg>,
    /// What it is now, unless it was cancelled.
    now: Option<&'a LegRow>,
    /// Whether it came with a file.
    is_loaded: bool,
    is_matched: bool,
}

impl Known<'_> {
    fn id(&self) -> LegId {
        let now = self.now.map(|row| row.leg.id);
        self.filed.map(|filed| filed.leg.id).or(now).expect("one of both is there")
    }

    /// Whether the leg has left the flight and cannot return under its id. `taken` is sorted.
    ///
    /// An id that does not derive from this flight is never reused, because another flight's filing may name it too.
    fn has_lost_its_id(&self, taken: &[LegId]) -> bool {
        let id = self.id();
        let (first, last) = ssim::leg_id_bounds(&self.leg().designator.flight);
        self.now.is_none() && (!(first..=last).contains(&id) || taken.binary_search(&id).is_ok())
    }

    /// What the last file said of it or, if none did, what it is.
    fn leg(&self) -> &Leg {
        let now = self.now.map(|row| &row.leg);
        self.filed.map(|filed| &filed.leg).or(now).expect("one of both is there")
    }
}

/// Compares the legs of a file with what was filed before and with what is there. All are of one flight, and those of
/// files are in the order of their days. `taken` are the ids of this flight that legs of other flights have, usually because
/// a planner has renumbered them.
pub(super) fn compare(
    terms: &Terms,
    file: Vec<FileLeg>,
    filed: &[FileLeg],
    stored: &[LegRow],
    taken: &[LegId],
) -> Compared {
    let mut known = known(filed, stored);
    let mut ids: FxHashSet<LegId> = known.iter().map(Known::id).collect();
    ids.extend(taken);
    let mut compared = Compared::default();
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
                        compared.met(terms, leg, known);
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

/// The legs that were filed, and those that are there without, in the order of their days.
fn known<'a>(filed: &'a [FileLeg], stored: &'a [LegRow]) -> Vec<Known<'a>> {
    let mut by_id: FxHashMap<LegId, &LegRow> = stored.iter().map(|row| (row.leg.id, row)).collect();
    let mut known = Vec::with_capacity(filed.len().max(stored.len()));
    for filed in filed {
        let now = by_id.remove(&filed.leg.id);
        let (day, is_loaded) = (filed.day(), true);
        known.push(Known { day, filed: Some(filed), now, is_loaded, is_matched: false });
    }
    if !by_id.is_empty() {
        let days = local_days(stored, &by_id);
        for now in stored.iter().filter(|row| by_id.contains_key(&row.leg.id)) {
            let day = now.leg.designator.day_of_origin.0;
            let is_loaded = ssim::is_from_ssim(&now.leg);
            let day = days.get(&(day, now.leg.itinerary_variation)).filter(|_| is_loaded);
            let day = day.copied().unwrap_or(now.leg.designator.day_of_origin.0);
            known.push(Known { day, filed: None, now: Some(now), is_loaded, is_matched: false });
        }
    }
    known.sort_by_key(|known| (known.day, !known.is_loaded));
    known
}

/// Legs of a file in UTC once had the UTC date of their flight's first departure for a day: the local date of such
/// flights, by their day and itinerary variation.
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

/// The date of an instant where clocks are so many minutes ahead of UTC.
fn date(time: UtcTime, offset_minutes: i32) -> i32 {
    const MINUTE: i64 = 60_000_000;
    let minutes = time.0.div_euclid(MINUTE) + i64::from(offset_minutes);
    i32::try_from(minutes.div_euclid(DAY_MINUTES)).unwrap_or(i32::MAX)
}

/// For each leg of the file the known leg of that day that it is. The more they have in common the sooner they are
/// matched, and each is at most once; what nobody has loaded has to depart at the same airport.
fn matches(file: &[FileLeg], known: &mut [Known<'_>]) -> Vec<Option<usize>> {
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
        // Mostly there is one leg, and it is the same.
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
        // The last one of each key is taken first, so that what stands first is matched first.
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

impl Compared {
    /// Whether legs come, go or get other designators.
    pub(super) fn changes_designators(&self) -> bool {
        self.changes.iter().any(|(_, change)| match change {
            Change::Rescheduled(row, leg) => row.leg.designator != leg.designator,
            Change::Scheduled(_) | Change::Cancelled(_) => true,
        })
    }

    /// A leg of the file is one that is known.
    fn met(&mut self, terms: &Terms, mut file: FileLeg, known: &Known<'_>) {
        file.leg.id = known.id();
        match known.now {
            None if !terms.overwrite => self.tally.kept_cancelled(),
            None => {
                self.tally.scheduled += 1;
                self.changes.push((file.record, Change::Scheduled(file.leg)));
            }
            Some(now) => {
                let filed = known.filed.filter(|_| !terms.overwrite);
                let leg = merged(filed.map(|filed| &filed.leg), &file.leg, &now.leg);
                self.tally.met(&now.leg, &leg, &file.leg, known.filed.is_some());
                if leg != now.leg {
                    self.changes.push((file.record, Change::Rescheduled(*now, leg)));
                }
            }
        }
        self.filed.push(file);
    }

    /// A leg of the file is none that is known.
    fn new_leg(&mut self, mut file: FileLeg, ids: &mut FxHashSet<LegId>) {
        file.leg.id = free_id(&file.leg, ids);
        self.tally.scheduled += 1;
        self.changes.push((file.record, Change::Scheduled(file.leg)));
        self.filed.push(file);
    }

    /// The file has the flight on this day, but not those of the known legs that are not matched.
    fn left_out(&mut self, known: &[Known<'_>]) {
        for known in known.iter().filter(|known| known.is_loaded && !known.is_matched) {
            self.cancel(known);
        }
    }

    /// The file does not have the flight on this day.
    fn absent(&mut self, terms: &Terms, known: &[Known<'_>]) {
        for known in known {
            let is_covered = |period: Period| period.covers(known.day, known.leg());
            let is_lacking = known.is_loaded && terms.period.is_some_and(is_covered);
            if is_lacking && terms.replace {
                self.cancel(known);
                continue;
            }
            self.tally.absent += u64::from(is_lacking && known.now.is_some());
            self.filed.extend(known.filed.cloned());
        }
    }

    fn cancel(&mut self, known: &Known<'_>) {
        if let Some(now) = known.now {
            self.tally.cancelled += 1;
            self.changes.push((0, Change::Cancelled(*now)));
        }
    }
}

/// An id for a new leg: the one that follows from what it is, unless another leg has it.
fn free_id(leg: &Leg, ids: &mut FxHashSet<LegId>) -> LegId {
    if ids.insert(leg.id) {
        return leg.id;
    }
    let others = 1..ID_VARIATIONS;
    let mut others =
        others.map(|variation| ssim::leg_id(&leg.designator, leg.leg_sequence, variation));
    let free = others.find(|id| ids.insert(*id));
    // With a thousand legs of one designator, the commands say that they clash.
    free.unwrap_or(leg.id)
}

/// What a leg becomes: where the file says what the last one did, it stays as it is now. Without a last one the file
/// counts.
fn merged(filed: Option<&Leg>, file: &Leg, now: &Leg) -> Leg {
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

/// The designator of a leg and its id: what a designator violation is about.
pub(super) fn designated(leg: &Leg) -> (FlightDesignator, LegId) {
    (leg.designator, leg.id)
}
