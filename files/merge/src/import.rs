//! Reads the stored state of each flight that a file can affect, and merges the file's records into it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::schedule::{
    Carrier, Filing, FlightDesignator, FlightId, Leg, LegId, RotationId, is_automatic,
};
use rotabase_executor::exec::Cancel;
use rotabase_projection::{Count, LegRow, Snapshot};
use rotabase_ssim::{
    CarrierBlock, SsimRecord, flight_of_leg_id, has_id_of_its_day, leg_id, leg_id_bounds,
};
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::ad_hoc::AdHocDays;
use crate::attributes::FiledAttributes;
use crate::coverage::{Coverage, Period, dates_of, flight_dates};
use crate::file::BadRows;
use crate::filing::{self, FileLeg, on_day};
use crate::filing_history::never_filed;
use crate::flight::{FlightMerge, LegChange, compare, free_id, is_elsewhere};
use crate::known::{Slot, StoredFlight, movement, slot};
use crate::missed_changes::{ReturnedLeg, returned_legs};
use crate::moves::{self, Move};
use crate::options::{FileOptions, MergeOptions};
use crate::sheet_flight::distance;
use crate::wiped::{Deletions, deletions};

/// The inputs of one import.
pub(crate) struct Import<'a> {
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) cancel: &'a Cancel,
    carriers: BTreeMap<Carrier, MergeOptions>,
    /// The carriers whose deleted legs are a conflict.
    pub(crate) doubted_deletions: BTreeSet<Carrier>,
    records: BTreeMap<FlightId, &'a [SsimRecord]>,
    /// The flights of a sheet, which has no records.
    dated: BTreeMap<FlightId, DatedFlight>,
    /// The flights without rows that a partial sheet concerns.
    pub(crate) other_flights: BTreeSet<FlightId>,
    /// The legs of a sheet without operating carriers that match a code share on another route.
    pub(crate) without_operator: FxHashSet<FlightDesignator>,
    /// The rotations that the rows of a sheet name.
    pub(crate) rotations: FxHashMap<(FlightId, Slot), RotationId>,
    /// The rows of a sheet that pin their legs.
    pub(crate) pins: FxHashSet<(FlightId, Slot)>,
    /// For a sheet, returns the id that an unfiled sheet gives to a new leg.
    pub(crate) edit_id: Option<fn(&FlightDesignator) -> LegId>,
    /// The flights that stay as they are, because the file has a bad row of each.
    pub(crate) skipped: BTreeSet<FlightId>,
    /// Whether a skipped row may be any of the legs that the file omits.
    pub(crate) has_unreadable_flight: bool,
    /// Whether the database has no legs and no filings, so that all lookups can be skipped.
    pub(crate) is_empty: bool,
    /// Whether some legs may have name-based ids from an earlier release, which lie outside their flight's id range.
    may_be_named: bool,
    /// Finds the filed values of moved legs.
    origins: Mutex<FiledAttributes>,
}

/// The rows of one flight number in a sheet.
#[derive(Default)]
pub(crate) struct DatedFlight {
    /// The legs, ordered by day.
    pub(crate) legs: Vec<FileLeg>,
    /// The first and the last day of origin of each period of a timetable.
    pub(crate) series: BTreeSet<(i32, i32)>,
}

/// The result of merging one flight, with its old and new filing.
pub(crate) struct MergedFlight {
    pub(crate) compared: FlightMerge,
    pub(crate) before: Filing,
    /// The new filing, if it differs from `before`.
    pub(crate) filing: Option<Filing>,
    /// Whether an answer has changed the merge since `filing` was computed.
    pub(crate) is_decided: bool,
}

impl MergedFlight {
    pub(crate) fn new(compared: FlightMerge, before: Filing, filing: Option<Filing>) -> Self {
        Self { compared, before, filing, is_decided: false }
    }

    pub(crate) fn scheduled(&self) -> impl Iterator<Item = &Leg> {
        self.compared.changes.iter().filter_map(|(_, change)| match change {
            LegChange::Scheduled(leg) => Some(leg),
            LegChange::Cancelled(_) | LegChange::Rescheduled(..) => None,
        })
    }

    pub(crate) fn cancelled(&self) -> impl Iterator<Item = &Leg> {
        self.compared.changes.iter().filter_map(|(_, change)| match change {
            LegChange::Cancelled(row) => Some(&row.leg),
            LegChange::Scheduled(_) | LegChange::Rescheduled(..) => None,
        })
    }
}

/// The inputs of the merge of one flight.
struct FlightInputs<'a> {
    options: &'a MergeOptions,
    file: Vec<FileLeg>,
    stored: StoredFlight,
    ad_hoc: AdHocDays,
    /// The whole filing after [`moves::refile`], if that has changed it.
    refiled: Option<Vec<FileLeg>>,
}

impl FlightInputs<'_> {
    fn merge(&self) -> FlightMerge {
        let mut merge = compare(self.options, &self.file, &self.stored);
        self.ad_hoc.restore(&self.stored, &mut merge);
        merge
    }
}

impl<'a> Import<'a> {
    /// Prepares the import of `records`, which are sorted by flight.
    pub(crate) fn new(
        snapshot: &'a Snapshot,
        cancel: &'a Cancel,
        options: FileOptions,
        blocks: &[CarrierBlock],
        records: &'a [SsimRecord],
    ) -> Result<Self> {
        let flight = |record: &SsimRecord| record.template().designator.flight;
        let records = records.chunk_by(|one, next| flight(one) == flight(next));
        let records: BTreeMap<_, _> = records.map(|it| (flight(&it[0]), it)).collect();

        let mut coverages = Coverage::by_carrier(blocks);
        let utc = blocks.iter().any(|block| block.record.utc);
        for flight in records.keys() {
            coverages
                .entry(flight.carrier)
                .or_insert_with(|| Coverage { utc, ..Coverage::default() });
        }
        let listed =
            records.iter().map(|(flight, it)| (*flight, it.iter().flat_map(SsimRecord::legs)));
        let import = Self::covering(snapshot, cancel, options, coverages, &listed)?;
        Ok(Self { records, ..import })
    }

    /// Prepares the import of the flights `listed` with their legs, which it does not have yet.
    pub(crate) fn covering(
        snapshot: &'a Snapshot,
        cancel: &'a Cancel,
        options: FileOptions,
        coverages: BTreeMap<Carrier, Coverage>,
        listed: &(impl Iterator<Item = (FlightId, impl Iterator<Item = Leg>)> + Clone),
    ) -> Result<Self> {
        let FileOptions { overwrite, replace } = options;
        let (mut carriers, mut doubted_deletions) = (BTreeMap::new(), BTreeSet::new());
        for (carrier, coverage) in coverages {
            let deletions = deletions(snapshot, cancel, (carrier, &coverage), listed.clone())?;
            doubted_deletions.extend((deletions == Deletions::AreInDoubt).then_some(carrier));
            let options = MergeOptions {
                overwrite,
                replace,
                is_wiped: deletions == Deletions::End,
                coverage,
                withdrawn_days: BTreeSet::new(),
            };
            carriers.insert(carrier, options);
        }

        Ok(Self {
            snapshot,
            cancel,
            carriers,
            doubted_deletions,
            records: BTreeMap::new(),
            dated: BTreeMap::new(),
            other_flights: BTreeSet::new(),
            without_operator: FxHashSet::default(),
            rotations: FxHashMap::default(),
            pins: FxHashSet::default(),
            edit_id: None,
            skipped: BTreeSet::new(),
            has_unreadable_flight: false,
            is_empty: snapshot.count(Count::Legs)? == 0 && !snapshot.has_filings()?,
            may_be_named: snapshot.count(Count::NamedLegs)? > 0,
            origins: Mutex::new(FiledAttributes::new(snapshot, cancel)),
        })
    }

    /// Excludes the flights of bad rows that have imported legs, which those rows could otherwise cancel.
    pub(crate) fn skip(&mut self, bad_rows: &BadRows) -> Result<()> {
        self.has_unreadable_flight = bad_rows.has_unreadable_flight;
        for &flight in &bad_rows.flights {
            self.cancel.check()?;
            let stored = self.snapshot.legs_of_flight(flight)?;
            if !self.snapshot.filing(flight)?.is_empty()
                || stored.iter().any(|row| has_id_of_its_day(&row.leg))
            {
                self.records.remove(&flight);
                self.skipped.insert(flight);
            }
        }
        Ok(())
    }

    /// Adds the legs of a flight of a covered carrier.
    pub(crate) fn add_dated(&mut self, flight: FlightId, rows: DatedFlight) {
        self.dated.insert(flight, rows);
    }

    /// Matches `file` with a flight, and returns the flight's state and its new filing. `OVERWRITE` does not apply, because
    /// it would put the values of ASMs in place of the filed ones.
    pub(crate) fn trial(
        &self,
        flight: FlightId,
        filed: &[FileLeg],
        file: Vec<FileLeg>,
    ) -> Result<(StoredFlight, Vec<FileLeg>)> {
        let options = MergeOptions { overwrite: false, ..self.carriers[&flight.carrier].clone() };
        let inputs = self.inputs(&options, flight, filed, file)?;
        let matched = inputs.merge().filed;
        Ok((inputs.stored, matched))
    }

    /// Returns whether the import merges a flight, if it is stored.
    pub(crate) fn covers(&self, flight: FlightId) -> bool {
        self.carriers.contains_key(&flight.carrier) && !self.skipped.contains(&flight)
    }

    /// Returns whether the file has rows or records of a flight.
    pub(crate) fn has_rows_of(&self, flight: FlightId) -> bool {
        self.dated.contains_key(&flight) || self.records.contains_key(&flight)
    }

    /// Returns the first and the last day of origin of each period that the file states for a flight.
    pub(crate) fn series(&self, flight: FlightId) -> BTreeSet<(i32, i32)> {
        let rows = self.dated.get(&flight).into_iter().flat_map(|it| it.series.iter().copied());
        rows.chain(self.records_of(flight).iter().map(SsimRecord::period)).collect()
    }

    /// Returns the slots of all legs of the file.
    pub(crate) fn slots(&self) -> FxHashSet<Slot> {
        let rows = self.dated.values().flat_map(|it| &it.legs).map(|it| it.leg);
        let records = self.records.values().copied().flatten().flat_map(SsimRecord::legs);
        rows.chain(records).map(|leg| slot(&leg)).collect()
    }

    pub(crate) fn overwrites(&self, flight: FlightId) -> bool {
        self.carriers[&flight.carrier].overwrite
    }

    /// Returns whether all legs of the flight's carrier have been deleted.
    pub(crate) fn is_wiped(&self, flight: FlightId) -> bool {
        self.carriers[&flight.carrier].is_wiped
    }

    /// Returns whether Rotabase has probably written the part of the file with the flight's carrier.
    pub(crate) fn is_export(&self, flight: FlightId) -> bool {
        self.carriers[&flight.carrier].coverage.may_contain_edits()
    }

    pub(crate) fn partial_sheet_period(&self, flight: FlightId) -> Option<Period> {
        self.carriers[&flight.carrier].coverage.partial_sheet
    }

    pub(crate) fn complete_sheet_period(&self, flight: FlightId) -> Option<Period> {
        let MergeOptions { replace, coverage, .. } = &self.carriers[&flight.carrier];
        coverage.periods.first().copied().filter(|_| *replace && self.edit_id.is_some())
    }

    /// Returns whether the file can cancel stored legs of a flight by omitting it.
    pub(crate) fn replaces(&self, flight: FlightId) -> bool {
        !self.is_empty && self.carriers[&flight.carrier].replace
    }

    /// Returns the legs that a flight keeps without a filing, on the dates for which the file is complete. It skips
    /// automatic ferry flights, which no file is expected to have.
    pub(crate) fn unfiled_legs(&self, flight: FlightId, merged: &MergedFlight) -> Result<Vec<Leg>> {
        let filed = merged.compared.filed.iter().filter(|it| it.layer().is_effective());
        let known: FxHashSet<LegId> =
            filed.map(|it| &it.leg).chain(merged.cancelled()).map(|leg| leg.id).collect();
        let mut ids = Vec::new();
        self.snapshot.ids_of_flight(flight, &mut ids)?;
        ids.retain(|id| !known.contains(id));

        let options = self.carriers[&flight.carrier].for_flight(self.records_of(flight));
        let rows = self.snapshot.legs(&ids)?;
        let legs = || rows.iter().flatten().map(|row| &row.leg);
        let omitted = legs().zip(flight_dates(legs())).filter(|(leg, date)| {
            options.coverage.is_complete_on(*date)
                && !options.coverage.omits(leg)
                && !is_automatic(leg)
        });
        Ok(omitted.map(|(leg, _)| *leg).collect())
    }

    /// Returns the flights of the file and the stored flights that it can affect, in ascending order.
    pub(crate) fn flights(&self) -> Result<Vec<FlightId>> {
        let mut flights: BTreeSet<FlightId> =
            self.records.keys().chain(self.dated.keys()).copied().collect();
        flights.extend(&self.other_flights);

        let mut has_partial_carrier = false;
        for (carrier, options) in &self.carriers {
            if options.coverage.partial_sheet.is_some() {
                continue;
            }
            if options.can_affect_unlisted_flights() {
                flights.extend(self.snapshot.flights_of_carrier(*carrier)?);
            } else {
                has_partial_carrier = true;
            }
        }

        // A file that agrees with the renumbering of a leg also changes the filing of its former flight.
        if has_partial_carrier && !self.is_empty {
            let mut ids = Vec::new();
            for flight in self.records.keys() {
                self.cancel.check()?;
                ids.clear();
                self.snapshot.ids_of_flight(*flight, &mut ids)?;
                flights.extend(self.snapshot.filings_with(ids.iter().copied())?);
            }
        }
        Ok(flights.into_iter().filter(|it| self.covers(*it)).collect())
    }

    /// Merges a flight's records with its last filing and its stored legs.
    pub(crate) fn flight(&self, flight: FlightId) -> Result<MergedFlight> {
        self.merge(flight, &self.carriers[&flight.carrier].for_flight(self.records_of(flight)))
    }

    /// Like [`Self::flight`], but withdraws the ASMs of some days of origin.
    pub(crate) fn flight_without_asms(
        &self,
        flight: FlightId,
        withdrawn_days: BTreeSet<i32>,
    ) -> Result<MergedFlight> {
        let options = self.carriers[&flight.carrier].for_flight(self.records_of(flight));
        self.merge(flight, &MergeOptions { withdrawn_days, ..options.into_owned() })
    }

    /// Like [`Self::flight`], but loads the deleted legs again.
    pub(crate) fn reloaded_flight(&self, flight: FlightId) -> Result<MergedFlight> {
        let options = self.carriers[&flight.carrier].for_flight(self.records_of(flight));
        self.merge(flight, &MergeOptions { is_wiped: true, ..options.into_owned() })
    }

    fn merge(&self, flight: FlightId, options: &MergeOptions) -> Result<MergedFlight> {
        if self.is_empty {
            let compared = compare(options, &self.file_legs(flight), &StoredFlight::default());
            let filing = Some(filing::of(&compared.filed));
            return Ok(MergedFlight::new(compared, Filing::default(), filing));
        }

        let before = self.snapshot.filing(flight)?;
        let filed = filing::dated(&before)?;
        let mut inputs = self.inputs(options, flight, &filed, self.file_legs(flight))?;
        let agreed = self.agreed_moves(&inputs)?;
        let freed = agreed.iter().filter(|(_, place)| **place != FormerPlace::Deleted);
        inputs.stored.released.extend(freed.map(|(id, _)| *id));

        let mut compared = inputs.merge();
        // A moved leg outlasts the cancellation of the flight that it has left.
        for id in inputs.stored.moved.keys().filter(|id| !agreed.contains_key(id)) {
            compared.tally.counts.absent +=
                u64::from(compared.filed.iter().all(|it| it.leg.id != *id));
        }
        moves::doubt_moved(&inputs.stored, &mut compared);
        moves::doubt_renumbered(&inputs.stored, &|id| agreed.contains_key(&id), &mut compared);
        if !options.is_wiped {
            let is_reused = |leg: &&Leg| agreed.get(&leg.id) == Some(&FormerPlace::Reused);
            for former in inputs.stored.filed.iter().map(|it| &it.leg).filter(is_reused) {
                moves::doubt_reused(former, &mut compared);
            }
        }
        compared.omitted.retain(|leg| !agreed.contains_key(&leg.id));
        compared.kept_deleted.retain(|leg| !agreed.contains_key(&leg.id));
        compared.warn_misfits(&mut self.origins.lock())?;
        separate_ids(&inputs.stored, &mut compared);

        // A file that only repeats the flight leaves each moved leg its own filed attributes.
        let is_repeated = compared.changes.is_empty() && !options.overwrite;
        let filed = inputs.refiled.filter(|_| is_repeated).unwrap_or(filed);
        let filing =
            (!filing::is_same(&filed, &compared.filed)).then(|| filing::of(&compared.filed));
        Ok(MergedFlight::new(compared, before, filing))
    }

    fn records_of(&self, flight: FlightId) -> &[SsimRecord] {
        self.records.get(&flight).copied().unwrap_or_default()
    }

    /// Returns the file's dated legs of a flight, ordered by day.
    fn file_legs(&self, flight: FlightId) -> Vec<FileLeg> {
        let mut legs = self.dated.get(&flight).map_or_default(|it| it.legs.clone());
        for record in self.records_of(flight) {
            let attributes: Arc<[u8]> = record.attributes.stored().into();
            legs.extend(record.legs().map(|leg| FileLeg {
                leg,
                attributes: Arc::clone(&attributes),
                record: record.number,
            }));
        }
        // The sort is stable, so the legs of one day keep their record order.
        legs.sort_by_key(FileLeg::day);
        legs
    }

    fn inputs<'o>(
        &self,
        options: &'o MergeOptions,
        flight: FlightId,
        filed: &[FileLeg],
        mut file: Vec<FileLeg>,
    ) -> Result<FlightInputs<'o>> {
        let mut stored = self.stored(options, flight, filed, &file)?;
        stored.bases = self.bases(&stored, &file)?;
        let refiled = (!stored.refiled.is_empty()).then(|| stored.filed.clone());
        let ad_hoc = AdHocDays::set_apart(options, &mut stored, &mut file);
        stored.returned = self.returned(flight, &stored, &file)?;
        moves::refile_returned(&mut stored);

        // A part ends only the deletions of its own flights.
        if options.is_wiped {
            let coverage = &options.coverage;
            for (FileLeg { leg, .. }, date) in stored.filed.iter().zip(dates_of(&stored.filed)) {
                let mut near = (date.day - 1..=date.day + 1).flat_map(|day| on_day(&file, day));
                let is_listed = (options.replace && coverage.is_complete_on(date))
                    || near.any(|it| it.day() == date.day || !is_elsewhere(&it.leg, leg));
                let is_covered = coverage.periods.is_empty() || coverage.has_date(date);
                if is_listed && is_covered && !stored.moved.contains_key(&leg.id) {
                    stored.released.insert(leg.id);
                }
            }
        }
        Ok(FlightInputs { options, file, stored, ad_hoc, refiled })
    }

    fn stored(
        &self,
        options: &MergeOptions,
        flight: FlightId,
        filed: &[FileLeg],
        file: &[FileLeg],
    ) -> Result<StoredFlight> {
        let (first, last) = leg_id_bounds(&flight);
        let mut legs = self.snapshot.legs_between(first, last)?;
        let taken = legs.iter().map(|row| row.leg.id).collect();
        legs.retain(|row| row.leg.designator.flight == flight);

        // The scan of the id range is much cheaper than the index. It suffices if no other leg can match.
        let effective = || filed.iter().filter(|it| it.layer().is_effective()).map(|it| &it.leg);
        let in_range: FxHashMap<LegId, &Leg> =
            legs.iter().map(|row| (row.leg.id, &row.leg)).collect();
        let is_in_place =
            |leg: &Leg| in_range.get(&leg.id).is_some_and(|it| it.has_flight_and_day_of(leg));
        if self.may_be_named
            || options.coverage.is_export
            || !effective().all(is_in_place)
            || !repeats_movements(&options.coverage, file, filed)
        {
            legs = self.snapshot.legs_of_flight(flight)?;
        }

        let is_mirrored = mirrors(&options.coverage, file, &legs);
        let mut stored =
            StoredFlight { filed: filed.to_vec(), is_mirrored, taken, ..StoredFlight::default() };
        let mut unfiled: FxHashMap<LegId, &Leg> =
            legs.iter().map(|row| (row.leg.id, &row.leg)).collect();
        let mut missing = Vec::new();
        let mut moves = Vec::new();
        for filed in effective() {
            match unfiled.remove(&filed.id) {
                Some(now) if now.has_flight_and_day_of(filed) => {}
                Some(now) => moves.push(Move { filed: *filed, now: *now }),
                None => missing.push(filed.id),
            }
        }
        moves::remove_reverted(options, file, &stored, &mut moves);
        moves::refile(&mut stored, &moves);

        let renumbered = self.snapshot.legs(&missing)?.into_iter().flatten();
        stored.moved.extend(renumbered.map(|row| (row.leg.id, row.leg)));

        // Only the legs near the file's dates are worth a search of the log or of other filings.
        let is_near = |leg: &&Leg| {
            let day = leg.designator.day_of_origin.0;
            let days = file.first().zip(file.last()).map(|(first, last)| (first.day(), last.day()));
            let mut spans = options.coverage.periods.iter().map(|it| (it.from, it.to)).chain(days);
            spans.any(|(from, to)| (from - 1..=to + 1).contains(&day))
        };
        let mut derived = BTreeSet::new();
        for leg in unfiled.into_values().filter(is_near) {
            if has_id_of_its_day(leg) {
                derived.insert(leg.id);
            } else if let Some(origin) = self.origins.lock().filed_leg(leg)? {
                stored.origins.insert(leg.id, origin);
            }
        }
        let legacy = never_filed(self.snapshot, self.cancel, flight, derived)?;
        Ok(StoredFlight { legs, legacy, ..stored })
    }

    /// Returns the merge bases of the legs that have come to the days of `file` from another flight or day. They come
    /// from the log, because another file can have changed or cancelled the former flight since.
    fn bases(&self, stored: &StoredFlight, file: &[FileLeg]) -> Result<BTreeMap<LegId, Leg>> {
        let mut bases = BTreeMap::new();
        for leg in stored.legs.iter().map(|row| &row.leg) {
            let day = leg.designator.day_of_origin.0;
            if (leg.revision > 1 || !has_id_of_its_day(leg))
                && on_day(&stored.filed, day).iter().all(|it| it.leg.id != leg.id)
                && (day - 1..=day + 1).any(|it| !on_day(file, it).is_empty())
            {
                bases.extend(self.origins.lock().base_of(leg)?.map(|base| (leg.id, base)));
            }
        }
        Ok(bases)
    }

    /// Returns the legs near the days of `file` that may have missed a change while they had another flight or day.
    fn returned(
        &self,
        flight: FlightId,
        stored: &StoredFlight,
        file: &[FileLeg],
    ) -> Result<BTreeMap<LegId, ReturnedLeg>> {
        let mut edited = Vec::new();
        // Leaving and returning take two edits.
        for now in stored.legs.iter().map(|row| &row.leg).filter(|it| it.revision > 2) {
            let day = now.designator.day_of_origin.0;
            if !on_day(&stored.filed, day).iter().any(|it| it.leg.eq_as_filed(now))
                && (day - 1..=day + 1).any(|it| !on_day(file, it).is_empty())
            {
                edited.push(now);
            }
        }
        returned_legs(self.snapshot, self.cancel, flight, &edited)
    }

    /// Returns the moved legs of a flight that this file or an earlier one files where they are now.
    fn agreed_moves(&self, inputs: &FlightInputs<'_>) -> Result<BTreeMap<LegId, FormerPlace>> {
        let FlightInputs { options, file, stored, .. } = inputs;
        if stored.moved.is_empty() {
            return Ok(BTreeMap::new());
        }
        let arrived = |filed: &[FileLeg]| -> Vec<LegId> {
            let is_there = |it: &&FileLeg| {
                it.layer().is_effective()
                    && stored
                        .moved
                        .get(&it.leg.id)
                        .is_some_and(|now| now.has_flight_and_day_of(&it.leg))
            };
            filed.iter().filter(is_there).map(|it| it.leg.id).collect()
        };

        let mut filed_before = BTreeSet::new();
        let mut filed_after = BTreeSet::new();
        for flight in
            stored.moved.values().map(|leg| leg.designator.flight).collect::<BTreeSet<_>>()
        {
            self.cancel.check()?;
            let filed = filing::dated(&self.snapshot.filing(flight)?)?;
            filed_before.extend(arrived(&filed));
            if self.covers(flight) {
                let options = &self.carriers[&flight.carrier].for_flight(self.records_of(flight));
                let inputs = self.inputs(options, flight, &filed, self.file_legs(flight))?;
                filed_after.extend(arrived(&inputs.merge().filed));
            }
        }

        let scope = options.coverage.scope(&dates_of(file));
        let mut agreed = BTreeMap::new();
        for (FileLeg { leg, .. }, date) in stored.filed.iter().zip(dates_of(&stored.filed)) {
            let was_filed = filed_before.contains(&leg.id);
            if !was_filed && !filed_after.contains(&leg.id) {
                continue;
            }

            let now = stored.moved[&leg.id].designator;
            let stated = on_day(file, date.day);
            // An export that files the new place agrees with the whole edit, even if it does not cover the former one.
            let is_exported = options.coverage.is_export && !was_filed;
            let is_reused = scope.includes(date)
                && !stated.is_empty()
                && stated.iter().all(|it| movement(&it.leg) != movement(leg));
            let place = if was_filed && flight_of_leg_id(leg.id) == Some(now.flight) {
                // The leg was deleted, and a new leg of its original flight has its id.
                FormerPlace::Deleted
            } else if stated.is_empty() && (is_exported || options.coverage.is_complete_on(date)) {
                FormerPlace::Free
            } else if now.day_of_origin.0 != date.day {
                // Only a renumbering frees a place that the file still has, because another day can be in another file.
                FormerPlace::Deleted
            } else if !was_filed {
                FormerPlace::Free
            } else if is_reused {
                FormerPlace::Reused
            } else {
                FormerPlace::Deleted
            };
            agreed.insert(leg.id, place);
        }
        Ok(agreed)
    }
}

/// The state of the flight and day that a leg has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FormerPlace {
    /// A leg that a file has there is a new one.
    Free,
    /// The leg has counted as deleted there, and the file has other movements, which may be those of a new flight.
    Reused,
    /// The leg still counts as deleted there.
    Deleted,
}

/// Returns whether a file is an export that has the movements of a flight's stored `legs` on its dates, and no others.
fn mirrors(coverage: &Coverage, file: &[FileLeg], legs: &[LegRow]) -> bool {
    if !coverage.is_export {
        return false;
    }
    let legs = || legs.iter().map(|row| &row.leg);
    let stated: FxHashSet<_> = file.iter().map(|it| movement(&it.leg)).collect();
    let is_lacking = |(leg, date): (&Leg, _)| {
        coverage.is_complete_on(date) && !coverage.omits(leg) && !stated.contains(&movement(leg))
    };
    stated.is_subset(&legs().map(movement).collect())
        && !legs().zip(flight_dates(legs())).any(is_lacking)
}

/// Returns whether a file has the filed movements, in the same order, on all dates that it can change.
fn repeats_movements(coverage: &Coverage, file: &[FileLeg], filed: &[FileLeg]) -> bool {
    let dated = |it: &FileLeg| (it.day(), movement(&it.leg));
    let scope = coverage.scope(&dates_of(file));
    let filed = filed.iter().zip(dates_of(filed));
    filed
        .filter(|(_, date)| scope.includes(*date))
        .map(|(it, _)| dated(it))
        .eq(file.iter().map(dated))
}

/// Gives the former day of a moved leg another id once the leg is filed on its new day. A filing names an id only once.
fn separate_ids(stored: &StoredFlight, FlightMerge { filed, changes, .. }: &mut FlightMerge) {
    if stored.moved.is_empty() {
        return;
    }
    let mut ids = FxHashSet::default();
    let effective = filed.iter().filter(|it| it.layer().is_effective()).map(|it| it.leg.id);
    let repeated: BTreeSet<LegId> = effective.filter(|id| !ids.insert(*id)).collect();
    ids.extend(&stored.taken);

    for id in repeated {
        let changed = changes.iter().find_map(|(_, change)| match change {
            LegChange::Rescheduled(_, leg) if leg.id == id => Some(leg),
            _ => None,
        });
        let Some(now) = changed.or_else(|| stored.moved.get(&id)) else { continue };

        // A retiming can have taken the former filing to another day, even to that of the leg.
        let own = filed.iter_mut().filter(|it| it.leg.id == id && it.layer().is_effective());
        let own = own.map(|it| &mut it.leg);
        let former = own.max_by_key(|it| (!it.has_flight_and_day_of(now), distance(it, now)));
        if let Some(leg) = former {
            leg.id = leg_id(&leg.designator, leg.leg_sequence, leg.itinerary_variation);
            leg.id = free_id(leg, &mut ids);
        }
    }
}
