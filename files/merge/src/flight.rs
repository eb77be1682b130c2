//! The three-way merge of one flight: compares its legs in the new file, in the last filing and in the current
//! schedule.
//!
//! Where the new file repeats the last one, the planners' value is kept. Where it differs, the file's value wins.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{FlightDesignator, Leg, LegId, RotationId};
use rotabase_projection::LegRow;
use rotabase_ssim as ssim;
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::attributes::FiledAttributes;
use crate::boundary::straddling_legs;
use crate::counts::{ImportCounts, agrees_with_edit, differs};
use crate::coverage::{FlightDate, dates_of};
use crate::filed_runs::{Fit, has_same_route};
use crate::filing::FileLeg;
use crate::known::{KnownLeg, Reach, StoredFlight, known_legs, movement, slot};
use crate::matching::{Itinerary, matches};
use crate::options::MergeOptions;
use crate::sheet_flight::distance;
use crate::warnings::{Carried, LegWarning};

/// The number of itinerary variations that a leg id can encode.
const ID_VARIATIONS: i32 = 1 << 10;

/// A change that the merge makes to one leg.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LegChange {
    /// A new leg.
    Scheduled(Leg),
    /// A stored leg and its new values.
    Rescheduled(LegRow, Leg),
    /// A stored leg that is removed.
    Cancelled(LegRow),
}

impl LegChange {
    /// Returns the resulting leg, or the cancelled one.
    pub(crate) fn leg(&self) -> &Leg {
        match self {
            Self::Scheduled(leg) | Self::Rescheduled(_, leg) => leg,
            Self::Cancelled(row) => &row.leg,
        }
    }
}

/// A match of a file's leg `new` that needs an answer. `now` is a stored leg.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Doubt {
    /// The file changes the flight and day that a leg has left, or cancels it.
    Moved { now: Leg, filed: Leg, new: Option<Leg> },
    /// The file cancels the day to which a leg has moved.
    CancelledOnNewDay { now: Leg, filed: Leg },
    /// An edit would survive on another route or night.
    EditCarried { now: LegRow, new: Leg },
    /// The same for a deletion.
    DeletionCarried { deleted: Leg, new: Leg },
    /// The same for the ASM that supersedes the basic leg `old`.
    AdHoc { old: Leg, new: Leg },
    /// A leg is new in the night of a deleted one, or moves there by over 12 hours.
    Revived { deleted: Leg, new: Leg },
    /// The file changes a leg that has no filing. If that leg has returned, `now` includes the changes that it has missed.
    Unfiled { now: Leg, new: Leg },
}

/// Returns whether two legs have different routes, or depart over 12 hours apart.
pub(crate) fn is_elsewhere(one: &Leg, other: &Leg) -> bool {
    !has_same_route(one, other) || ssim::is_far_apart(one, other)
}

/// The result of merging one flight.
#[derive(Debug, Default)]
pub(crate) struct FlightMerge {
    /// The changes, each with the number of the record that caused it, or 0 if there is none.
    pub(crate) changes: Vec<(u64, LegChange)>,
    /// The stored legs that the input sets to their current values.
    pub(crate) confirmed: Vec<LegRow>,
    /// The legs of the flight's new filing.
    pub(crate) filed: Vec<FileLeg>,
    /// The legs of the file that a planner has deleted, moved or renumbered, and that do not return.
    pub(crate) kept_deleted: Vec<Leg>,
    /// The filed legs that stay only because the file does not replace the schedule.
    pub(crate) omitted: Vec<Leg>,
    /// The filed values of those that a planner has given another slot.
    pub(crate) omitted_as_filed: FxHashMap<LegId, Leg>,
    /// The deleted legs that the file omits on its dates.
    pub(crate) dropped_deletions: Vec<Leg>,
    /// Whether the file matches one of the [`StoredFlight::legacy`] legs.
    pub(crate) matches_legacy_leg: bool,
    pub(crate) doubts: Vec<Doubt>,
    /// The rotations that the rows of a sheet give to changed legs.
    pub(crate) assigned: FxHashMap<LegId, RotationId>,
    /// The merged legs whose place gets new attributes, but does not fit them, each with the leg that is filed there.
    misfits: Vec<(Leg, Leg)>,
    pub(crate) tally: ImportCounts,
}

/// Merges the legs of one flight from a new `file`, which must be ordered by day.
pub(crate) fn compare(
    options: &MergeOptions,
    file: &[FileLeg],
    stored: &StoredFlight,
) -> FlightMerge {
    let dates = dates_of(file);
    let scope = options.coverage.scope(&dates);
    let mut known = known_legs(options, scope, file, stored);
    let ids = known.iter().map(|it| it.leg().id).chain(stored.taken.iter().copied()).collect();
    let mut merger = Merger { options, stored, ids, result: FlightMerge::default() };
    merger.result.filed.reserve(file.len());

    let mut later = known.as_mut_slice();
    let mut start = 0;
    loop {
        let next = [dates.get(start), later.first().map(|it| &it.date)];
        let Some(day) = next.into_iter().flatten().map(|date| date.day).min() else { break };
        let end = start + dates[start..].iter().take_while(|date| date.day == day).count();
        let known;
        (known, later) = later.split_at_mut(later.partition_point(|it| it.date.day == day));

        merger.day(&file[start..end], &dates[start..end], known);
        start = end;
    }

    let mut result = merger.result;
    // A leg that has followed its flight to another day keeps its filed day unless it matches.
    result.filed.sort_by_key(FileLeg::day);
    result.tally.count_designators(&stored.legs, &result.changes);

    let has_boundary = !options.coverage.periods.is_empty() && !options.coverage.is_export;
    if has_boundary && !result.tally.warnings.concern_boundary() {
        for leg in straddling_legs(scope, file, stored, &result) {
            result.tally.warnings.push(&LegWarning::Straddling(leg));
        }
    }

    if !options.overwrite {
        let absent =
            known.iter().filter(|it| it.now.is_none() && !it.is_matched).map(KnownLeg::leg);
        for deleted in absent.filter(|it| !stored.moved.contains_key(&it.id)) {
            result.doubt_revived(deleted);
        }
        let retimed = known.iter().filter(|it| it.now.is_none() && it.is_matched);
        for deleted in retimed.map(KnownLeg::leg).filter(|it| !stored.moved.contains_key(&it.id)) {
            result.doubt_nearer(deleted);
        }
    }
    result.warn_about_incomplete_flights();
    result
}

/// The merge of one flight in progress.
struct Merger<'a> {
    options: &'a MergeOptions,
    stored: &'a StoredFlight,
    /// The ids that a new leg must avoid.
    ids: FxHashSet<LegId>,
    result: FlightMerge,
}

impl Merger<'_> {
    /// Merges one day of origin. `dates` are those of the legs in `file`.
    fn day(&mut self, file: &[FileLeg], dates: &[FlightDate], known: &mut [KnownLeg<'_>]) {
        if known.is_empty() {
            return file.iter().for_each(|leg| self.add(leg.clone()));
        }
        let coverage = &self.options.coverage;
        let is_omitted = |it: &KnownLeg<'_>| it.now.is_some_and(|row| coverage.omits(&row.leg));
        let is_partial = dates.iter().any(|date| coverage.is_partial_on(*date));
        let itinerary = if is_partial || known.iter().any(is_omitted) {
            Itinerary::Partial
        } else {
            Itinerary::Complete
        };

        let first_change = self.result.changes.len();
        let indexes = matches(file, known, itinerary);
        let outside =
            known.iter().find(|it| it.is_imported && it.reach != Reach::Inside && !it.is_matched);
        let variations = coverage.is_export.then(|| known_variations(file, &indexes, known));
        for (leg, index) in file.iter().zip(indexes) {
            let mut leg = leg.clone();
            if let Some(variations) = &variations {
                leg.leg.itinerary_variation = variations[&leg.leg.itinerary_variation];
            }
            match index {
                Some(index) => self.merge_matched(leg, &known[index], known),
                None => self.add_beside(leg, outside),
            }
        }

        if known.iter().any(|it| !it.is_matched) {
            let matched =
                known.iter().filter(|it| it.is_matched && it.is_imported).map(|it| it.date);
            let stated: BTreeSet<FlightDate> = matched.chain(dates.iter().copied()).collect();
            let departed = departed_flights(known);
            for known in known.iter().filter(|it| it.is_imported && !it.is_matched) {
                let superseded = &self.stored.superseded;
                let has_flight = if coverage.utc {
                    stated.contains(&known.date) || superseded.contains(&known.date)
                } else {
                    !file.is_empty() || superseded.iter().any(|it| it.day == known.date.day)
                };
                let is_left_out = has_flight && known.reach == Reach::Inside;
                let is_lacking = coverage.is_complete_on(known.date);
                let is_cancelled = !is_partial
                    && !is_omitted(known)
                    && (is_left_out || (is_lacking && self.options.replace));
                // The file of the adjacent period can have the flight.
                let departs_outside = !self.options.overwrite
                    && (known.crossing.is_some() || known.now.is_none())
                    && departed.contains(&known.date);

                let is_dropped = coverage
                    .partial_sheet
                    .map_or(is_lacking && !is_partial && !is_omitted(known), |it| {
                        it.includes(known.date)
                    });
                if is_cancelled || is_dropped {
                    self.note_dropped(known, !is_cancelled && known.crossing.is_none());
                }

                if is_cancelled && !departs_outside {
                    self.cancel(known, has_flight);
                } else {
                    if let Some(now) = known.now.filter(|_| is_cancelled) {
                        self.result.tally.warnings.push(&LegWarning::KeptOutside(now.leg));
                    }
                    self.result.tally.counts.absent += u64::from(is_lacking && known.now.is_some());
                    self.result.filed.extend(known.filed.cloned());
                }
            }
        }

        if coverage.is_export {
            self.result.keep_numbers(first_change, known);
        }
    }

    /// Records a leg that the file omits on its dates. `stays` is whether only `REPLACE` would cancel it.
    fn note_dropped(&mut self, known: &KnownLeg<'_>, stays: bool) {
        let moved = self.stored.moved.get(&known.leg().id);
        match (known.now, moved) {
            (None, None) => self.result.dropped_deletions.push(*known.leg()),
            (Some(now), _) if stays => {
                self.result.omitted.push(now.leg);
                if slot(&now.leg) != slot(known.leg()) {
                    self.result.omitted_as_filed.insert(now.leg.id, *known.leg());
                }
            }
            (None, Some(now)) if stays && !self.options.coverage.may_contain_edits() => {
                self.result.omitted.push(*now);
            }
            _ => {}
        }
    }

    /// Merges a leg of the file with the known leg that it matches, which is one of those of its `day`.
    fn merge_matched(&mut self, mut file: FileLeg, known: &KnownLeg<'_>, day: &[KnownLeg<'_>]) {
        let id = known.leg().id;
        if known.now.is_none() && self.options.overwrite {
            // An id that does not derive from this flight is never reused, because another filing may name it too.
            if ssim::flight_of_leg_id(id) == Some(file.leg.designator.flight)
                && !self.stored.moved.contains_key(&id)
            {
                self.ids.remove(&id);
                file.leg.id = id;
            }
            return self.add(file);
        }

        file.leg.id = id;
        if let Some(now) = known.now {
            let mut leg = match self.base(&file.leg, known, day) {
                Some(base) => now.leg.with_filed_change(&base, &file.leg),
                None => now.leg.with_filed_values(&file.leg),
            };
            if let Some(returned) = self.stored.returned.get(&id) {
                leg = returned.with_missed_changes(leg, &file.leg);
            }
            if known.filed.is_none() {
                leg.designator.day_of_origin = file.leg.designator.day_of_origin;
                self.result.matches_legacy_leg |= known.is_imported;
            }

            let was_filed = known.filed.is_some() || self.origin(id).is_some();
            // An export adapts the attributes to a planner's edits, which is no change by the carrier.
            let has_new_attributes = known.filed.is_some_and(|filed| {
                let is_adapted = self.options.coverage.is_export
                    && agrees_with_edit(&filed.leg, &now.leg, &file.leg);
                !is_adapted && !filed.has_attributes_of(&file)
            });
            self.result.tally.merge_matched(
                &now.leg,
                &leg,
                &file.leg,
                was_filed,
                has_new_attributes,
            );
            self.result.tally.files_edits |= self.options.coverage.may_contain_edits()
                && known.filed.map_or(!known.is_imported && leg == now.leg, |filed| {
                    agrees_with_edit(&filed.leg, &now.leg, &file.leg)
                        || (has_new_attributes && file.adds_seats_or_terminal_to(filed))
                });
            if has_new_attributes {
                self.result.note_new_attributes(&now.leg, &leg, &file.leg);
            }
            self.check_match(known, now, [&leg, &file.leg]);
            if leg != now.leg {
                self.result.changes.push((file.record, LegChange::Rescheduled(*now, leg)));
            } else if self.options.overwrite {
                self.result.confirmed.push(*now);
            }
        } else if self.stored.moved.contains_key(&id) {
            self.result.tally.kept_edit();
            self.result.kept_deleted.push(file.leg);
        } else {
            if is_elsewhere(known.leg(), &file.leg) {
                let doubt = Doubt::DeletionCarried { deleted: *known.leg(), new: file.leg };
                self.result.doubts.push(doubt);
            } else if known.is_retimed {
                self.result.warn_redated(known.leg(), &file.leg, Carried::Deletion);
            }
            self.result.tally.kept_cancelled();
            self.result.kept_deleted.push(file.leg);
        }
        self.result.filed.push(file);
    }

    /// Records the doubt or the notice about a stored leg that the `file`'s leg changes to `merged`.
    fn check_match(&mut self, known: &KnownLeg<'_>, now: &LegRow, [merged, file]: [&Leg; 2]) {
        let keeps_edit = differs(merged, file);
        let Some(filed) = known.filed else {
            let returned = self.stored.returned.get(&file.id);
            let own = returned.map_or(now.leg, |it| it.with_missed_changes(now.leg, file));
            // A type that the leg lacks contradicts no edit.
            let has_other_type =
                own.aircraft_type.is_some_and(|it| Some(it) != merged.aircraft_type);
            // An entered leg can have defaults in these fields, whereas an imported one has a file's values or edits.
            let service = |it: &Leg| (it.service_type, it.operating_carrier);
            let may_lose_edit =
                known.is_imported && own.revision > 1 && service(&own) != service(merged);
            let is_changed = movement(&own) != movement(merged) || has_other_type || may_lose_edit;
            let has_origin = self.origin(file.id).is_some();
            if has_origin && keeps_edit && !has_same_route(&now.leg, merged) {
                self.result.doubts.push(Doubt::EditCarried { now: *now, new: *file });
            } else if !has_origin && is_changed {
                self.result.doubts.push(Doubt::Unfiled { now: own, new: *file });
            }
            return;
        };

        if keeps_edit && is_elsewhere(&filed.leg, file) && is_elsewhere(&now.leg, merged) {
            self.result.doubts.push(Doubt::EditCarried { now: *now, new: *file });
        } else if keeps_edit && known.is_retimed {
            self.result.warn_redated(known.leg(), file, Carried::Edit);
        }
    }

    /// Returns the values from which the carrier has changed a leg to `file`. Without them, the file wins.
    fn base(&self, file: &Leg, known: &KnownLeg<'_>, day: &[KnownLeg<'_>]) -> Option<Leg> {
        if self.options.overwrite {
            return None;
        }
        if let Some(filed) = known.filed {
            return Some(filed.leg);
        }

        // The planner's leg can have taken the place of one that the file repeats.
        let mut replaced = day.iter().filter(|it| it.now.is_none()).map(KnownLeg::leg);
        if let Some(replaced) = replaced.find(|it| movement(it) == movement(file)) {
            return Some(*replaced);
        }

        // The file agrees with the leg's new flight and day, which overrules none of its other edits.
        let origin = self.origin(file.id)?;
        let days = file.designator.day_of_origin.0 - origin.designator.day_of_origin.0;
        let mut base = origin.days_later(days).unwrap_or(*origin);
        base.designator.flight = file.designator.flight;
        Some(base)
    }

    /// Returns the filed values of a leg that comes from another flight or day.
    fn origin(&self, id: LegId) -> Option<&Leg> {
        self.stored.bases.get(&id).or_else(|| self.stored.origins.get(&id))
    }

    /// Adds a leg, with a warning if its day of origin also has a leg `outside` the file's dates.
    fn add_beside(&mut self, file: FileLeg, outside: Option<&KnownLeg<'_>>) {
        self.add(file);
        if let Some((added, outside)) = self.result.filed.last().zip(outside) {
            let warning = LegWarning::Doubled { added: added.leg, outside: *outside.leg() };
            self.result.tally.warnings.push(&warning);
        }
    }

    fn add(&mut self, mut file: FileLeg) {
        file.leg.id = free_id(&file.leg, &mut self.ids);
        self.result.tally.counts.scheduled += 1;
        self.result.changes.push((file.record, LegChange::Scheduled(file.leg)));
        self.result.filed.push(file);
    }

    /// Cancels a leg. `has_flight` is whether the file has other legs of its flight.
    fn cancel(&mut self, known: &KnownLeg<'_>, has_flight: bool) {
        let is_planned =
            |row: &LegRow| row.owner.rotation().is_some() || !row.leg.eq_as_filed(known.leg());
        if known.is_at_boundary && !has_flight && known.now.is_none_or(is_planned) {
            self.result.tally.warnings.push(&match known.now {
                Some(_) => LegWarning::CancelledAtBoundary(*known.leg()),
                None => LegWarning::UnfiledAtBoundary(*known.leg()),
            });
        }

        if let Some(now) = known.now {
            self.result.tally.counts.cancelled += 1;
            self.result.changes.push((0, LegChange::Cancelled(*now)));
        } else {
            self.result.tally.files_edits |= self.options.coverage.may_contain_edits();
        }
    }
}

impl FlightMerge {
    /// Adds a warning if a retiming from `old` to `new` takes something to another day of origin.
    pub(crate) fn warn_redated(&mut self, old: &Leg, new: &Leg, carried: Carried) {
        let day = new.designator.day_of_origin;
        if day != old.designator.day_of_origin {
            self.tally.warnings.push(&LegWarning::Redated { leg: *old, day, carried });
        }
    }

    /// Records that the input files new attributes with `filed`, and changes its stored leg from `now` to `merged`.
    pub(crate) fn note_new_attributes(&mut self, now: &Leg, merged: &Leg, filed: &Leg) {
        if merged.has_flight_and_day_of(filed) && Fit::of(merged, filed) != Fit::FULL {
            let revision = now.revision + i64::from(merged != now);
            self.misfits.push((Leg { revision, ..*merged }, *filed));
        }
    }

    /// Adds a warning for each leg that does not take the new attributes of its place.
    pub(crate) fn warn_misfits(&mut self, attributes: &mut FiledAttributes) -> Result<()> {
        for (now, filed) in std::mem::take(&mut self.misfits) {
            if attributes.keeps_own(&now, &filed)? {
                self.tally.warnings.push(&LegWarning::Misfit { now, filed });
            }
        }
        Ok(())
    }

    /// Adds a doubt if a leg moves by over 12 hours into the night of a `deleted` one, which has no match in the file.
    fn doubt_revived(&mut self, deleted: &Leg) {
        for (_, change) in &self.changes {
            if let LegChange::Rescheduled(row, new) = change
                && ssim::is_far_apart(&row.leg, new)
                && !ssim::is_far_apart(deleted, new)
                && has_same_route(deleted, new)
            {
                self.doubts.push(Doubt::Revived { deleted: *deleted, new: *new });
            }
        }
    }

    /// Adds a doubt if a new leg departs closer to a `deleted` one than the leg of the file that matches it.
    fn doubt_nearer(&mut self, deleted: &Leg) {
        let Some(matched) = self.kept_deleted.iter().find(|it| it.id == deleted.id) else { return };
        for (_, change) in &self.changes {
            if let LegChange::Scheduled(new) = change
                && !is_elsewhere(deleted, new)
                && distance(deleted, new) < distance(deleted, matched)
            {
                self.doubts.push(Doubt::Revived { deleted: *deleted, new: *new });
            }
        }
    }

    /// Adds a warning for each day that has both a changed leg and a leg that stays deleted.
    fn warn_about_incomplete_flights(&mut self) {
        let mut days: FxHashMap<i32, Leg> =
            self.kept_deleted.iter().map(|leg| (leg.designator.day_of_origin.0, *leg)).collect();
        for (_, change) in &self.changes {
            let changed = match change {
                LegChange::Rescheduled(row, leg) if differs(&row.leg, leg) => *leg,
                _ => continue,
            };
            if let Some(deleted) = days.remove(&changed.designator.day_of_origin.0) {
                self.tally.warnings.push(&LegWarning::Incomplete { changed, deleted });
            }
        }
    }

    /// Drops the changes from the index `first` on, if they only set leg sequences and itinerary variations. An export
    /// assigns those to fit the format. The deleted legs of the `day` then keep their filed numbers too, so that they stay
    /// in one flight with the others.
    fn keep_numbers(&mut self, first: usize, day: &[KnownLeg<'_>]) {
        let numbered_as = |leg: &Leg, other: &Leg| Leg {
            leg_sequence: other.leg_sequence,
            itinerary_variation: other.itinerary_variation,
            ..*leg
        };
        let renumbered = |(_, change): &(u64, LegChange)| match change {
            LegChange::Rescheduled(row, leg) if numbered_as(leg, &row.leg) == row.leg => {
                Some(row.leg)
            }
            _ => None,
        };
        let Some(legs) = self.changes[first..].iter().map(renumbered).collect::<Option<Vec<Leg>>>()
        else {
            return;
        };

        if legs.is_empty() {
            return;
        }

        self.changes.truncate(first);
        let deleted = day.iter().filter(|it| it.is_matched && it.now.is_none());
        for leg in legs.into_iter().chain(deleted.map(|it| *it.leg())) {
            if let Some(filed) = self.filed.iter_mut().rfind(|it| it.leg.id == leg.id) {
                filed.leg = numbered_as(&filed.leg, &leg);
            }
        }
    }
}

/// Maps the itinerary variations of one day of an export to those of the `known` legs that match, by `indexes`.
///
/// An export renumbers its series. Its numbers would separate a flight from its legs that are deleted, entered by
/// hand or not selected, and a flight without its first leg can have another date.
fn known_variations(
    file: &[FileLeg],
    indexes: &[Option<usize>],
    known: &[KnownLeg<'_>],
) -> BTreeMap<i32, i32> {
    let exported = || file.iter().map(|it| it.leg.itinerary_variation);
    let matched =
        || exported().zip(indexes).filter_map(|(it, index)| Some((it, &known[(*index)?])));

    // A stored leg takes precedence over a deleted one.
    let stored = matched().filter_map(|(variation, known)| Some((variation, &known.now?.leg)));
    let mut variations = BTreeMap::new();
    for (variation, leg) in stored.chain(matched().map(|(variation, it)| (variation, it.leg()))) {
        variations.entry(variation).or_insert(leg.itinerary_variation);
    }

    // A new flight must not share the number of a known one.
    let mut taken: BTreeSet<i32> = variations.values().copied().collect();
    for variation in exported() {
        variations.entry(variation).or_insert_with(|| {
            let mut candidates = [variation].into_iter().chain(1..ID_VARIATIONS);
            candidates.find(|it| taken.insert(*it)).unwrap_or(variation)
        });
    }
    variations
}

/// Returns the filed dates of the unmatched flights that a planner has retimed across the boundary of the file's dates.
/// Their deleted legs must stay filed too, because the first leg decides the date.
fn departed_flights(known: &[KnownLeg<'_>]) -> BTreeSet<FlightDate> {
    let matched: BTreeSet<FlightDate> =
        known.iter().filter(|it| it.is_matched).filter_map(|it| it.crossing).collect();

    // A later leg gets a date of its own if a planner splits the itinerary, but an earlier leg still dates the flight.
    let position =
        |it: &KnownLeg<'_>| (it.date, it.leg().itinerary_variation, it.leg().leg_sequence);
    let unmatched = known.iter().filter(|it| it.filed.is_some() && !it.is_matched);
    let staying: BTreeSet<_> =
        unmatched.filter(|it| it.now.is_some() && it.crossing.is_none()).map(position).collect();
    let follows_staying_leg = |it: &KnownLeg<'_>| {
        let (date, variation, sequence) = position(it);
        staying.range((date, variation, i32::MIN)..(date, variation, sequence)).next().is_some()
    };

    let departed =
        known.iter().filter(|it| it.crossing.is_some_and(|date| !matched.contains(&date)));
    departed.filter(|it| !follows_staying_leg(it)).map(|it| it.date).collect()
}

/// Returns an id for a new leg: its derived id or, if that is taken, the id of another itinerary variation.
pub(crate) fn free_id(leg: &Leg, ids: &mut FxHashSet<LegId>) -> LegId {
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

/// Returns a leg's designator and id, which identify a designator violation.
pub(crate) fn designated(leg: &Leg) -> (FlightDesignator, LegId) {
    (leg.designator, leg.id)
}
