//! Adapts a complete sheet to the merge of a file with `REPLACE`, and a partial sheet to that of an incomplete file.
//!
//! The missing values of a row come from the leg that it matches, and only the merge knows that leg. Each flight is
//! therefore merged on trial first, with the values of the nearest filed legs.
//!
//! Converting the sheet to SSIM text would renumber variations, and lose seconds and long type codes. Its new legs get
//! SSIM ids, because the ids of ordinary sheets do not form runs in a filing. Within the period, the filing overrules
//! the reader's six-hour rule for through flights, so that a sheet can repeat an SSIM file without changing a leg.
//!
//! A baseline is the same merge without its leg commands, and also matches a row by the id that an ordinary sheet gave
//! its leg. It skips a workbook's other tables, because their old rows would revert later work.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use rotabase_engine::schedule::{Carrier, FlightDesignator, FlightId, Leg, LegId};
use rotabase_executor::exec::Cancel;
use rotabase_executor::tables::legs::check_new_carrier;
use rotabase_projection::Snapshot;
use rotabase_values::error::{Result, SqlError};
use rustc_hash::{FxHashMap, FxHashSet};

use super::attributes::FiledAttributes;
use super::commands::{MergeSink, file_flight};
use super::counts::{differs, filed_edits_warning};
use super::coverage::{Coverage, Period, dates_of, flight_dates};
use super::file::merge_flights;
use super::filing::{self, FileLeg, on_day};
use super::flight::LegChange;
use super::import::{Import, MergedFlight};
use super::known::movement;
use super::omissions::FlightList;
use super::options::FileOptions;
use super::partial_sheet::{
    OmittedNeighbour, omitted_neighbour, outdated_legs, slot, with_filed_values,
};
use super::report::MergeReport;
use super::sheet_doubts::{
    other_carriers, warn_of_cut_legs, warn_of_earlier_legs, warn_of_inherited_values,
    warn_of_new_legs,
};
use super::sheet_flight::{SheetFlight, SheetLeg, without_attributes};
use super::warnings::{Input, LegWarnings};
use crate::season::is_automatic;

/// The maximum number of days between a flight's day of origin and the departure of its last leg.
pub(super) const FLIGHT_DAYS_MAX: i32 = 2;

/// The whole schedule of some carriers for a period, or a part of it.
pub struct CompleteSheet {
    /// The legs, ordered by flight and departure.
    pub legs: Vec<SheetLeg>,
    /// The first and the last date of the period, in days since 2000. A partial sheet has none, and cancels no leg.
    pub period: Option<(i32, i32)>,
    /// Whether these are UTC dates. Otherwise they are days of origin.
    pub utc: bool,
    /// The first day of the earliest period, if the file has a timetable.
    pub timetable_start: Option<i32>,
    /// Whether a sheet has the headings of an export, and so probably contains planners' edits.
    pub has_export_headings: bool,
    /// Returns the id that an ordinary sheet gives to a new leg.
    pub ordinary_id: fn(&FlightDesignator) -> LegId,
}

/// The relation of a sheet's legs to its period and to the stored legs.
#[derive(Debug, Default)]
pub struct SheetSurvey {
    /// The number of legs, without the skipped ones.
    pub legs: u64,
    /// The number of those that match a filed leg.
    pub filed: u64,
    /// The number of those that match a stored leg without a filing.
    pub unfiled: u64,
    /// The legs of the flights outside the period.
    pub outside: FlightList,
    /// The legs that continue a flight from before the period.
    pub skipped: FlightList,
    /// The first pair of legs that prevents the merge of a partial sheet.
    pub omitted_neighbour: Option<OmittedNeighbour>,
}

/// A complete sheet whose legs have all their values.
pub struct SheetMerge<'a> {
    import: Import<'a>,
    period: Period,
    ordinary_id: fn(&FlightDesignator) -> LegId,
    carriers: BTreeSet<Carrier>,
    /// The dates of the sheet's flights, in the period's time mode.
    dates: BTreeSet<i32>,
    timetable_start: Option<i32>,
    /// The warnings about the values that rows take from stored legs.
    inherited: LegWarnings,
    /// The facts that a caller checks before it merges the sheet.
    pub survey: SheetSurvey,
}

impl<'a> SheetMerge<'a> {
    /// Completes the legs of a sheet from `snapshot`. With `overwrite`, the merge reverts planners' edits and ASMs.
    pub fn new(
        sheet: &CompleteSheet,
        overwrite: bool,
        snapshot: &'a Snapshot,
        cancel: &'a Cancel,
    ) -> Result<Self> {
        let period =
            sheet.period.map_or(Period::partial(sheet.utc), |it| Period::complete(it, sheet.utc));
        let coverage = Coverage {
            periods: vec![period],
            utc: sheet.utc,
            has_export_headings: sheet.has_export_headings,
            is_partial_outside: true,
            ..Coverage::default()
        };
        let flights = || sheet.legs.chunk_by(|one, next| one.leg.flight() == next.leg.flight());
        let carriers: BTreeSet<Carrier> = flights().map(|it| it[0].leg.carrier()).collect();
        let coverages = carriers.iter().map(|it| (*it, coverage.clone())).collect();

        let options = FileOptions { overwrite, replace: sheet.period.is_some() };
        let import = Import::covering(snapshot, cancel, options, coverages)?;
        let mut this = Self {
            import,
            period,
            ordinary_id: sheet.ordinary_id,
            carriers,
            dates: BTreeSet::new(),
            timetable_start: sheet.timetable_start,
            inherited: LegWarnings::default(),
            survey: SheetSurvey::default(),
        };

        let mut attributes = FiledAttributes::new(snapshot, cancel);
        for legs in flights() {
            cancel.check()?;
            let flight = legs[0].leg.designator.flight;
            if let Err(error) = check_new_carrier(flight.carrier)
                && !snapshot.flights_of_carrier(flight.carrier)?.contains(&flight)
            {
                return Err(SqlError { context: Some(format!("line {}", legs[0].line)), ..error });
            }

            this.add_flight(legs, &mut attributes)?;
        }
        Ok(this)
    }

    fn add_flight(&mut self, legs: &[SheetLeg], attributes: &mut FiledAttributes) -> Result<()> {
        let flight = legs[0].leg.designator.flight;
        let filed = filing::dated(&self.import.snapshot.filing(flight)?)?;
        let mut known = self.earlier_through_flights(flight, &filed)?;
        known.extend_from_slice(&filed);
        let rows = SheetFlight::new(legs, &known, self.period);
        rows.skipped().for_each(|leg| self.survey.skipped.add(leg));

        let provisional = rows.legs(&|_, nearest| nearest.cloned());
        let sources = self.sources(flight, &filed, provisional, attributes)?;
        let mut legs = rows.legs(&|row, nearest| sources.get(&row).or(nearest).cloned());

        for (date, leg) in dates_of(&legs).into_iter().zip(&mut legs) {
            let (row, nearest) = rows.row_of(leg);
            if let Some(source) = sources.get(&leg.record).or(nearest) {
                warn_of_inherited_values(row, leg, &source.leg, &mut self.inherited);
            }

            leg.record = row.line;
            self.dates.insert(if self.period.utc { date.utc } else { date.day });
            self.survey.legs += 1;
            if !self.period.includes(date) {
                self.survey.outside.add(&leg.leg);
            }
        }
        self.import.add_dated(flight, legs);
        Ok(())
    }

    /// Returns the through flights of ordinary sheets that begin just before the period. A row can continue them like
    /// filed ones.
    fn earlier_through_flights(&self, flight: FlightId, filed: &[FileLeg]) -> Result<Vec<FileLeg>> {
        let days = self.period.from - FLIGHT_DAYS_MAX..=self.period.from;
        let stored = self.import.snapshot.legs_of_flight(flight)?;
        let legs = stored.iter().map(|row| &row.leg).filter(|leg| {
            days.contains(&leg.designator.day_of_origin.0)
                && leg.id == (self.ordinary_id)(&leg.designator)
                && filed.iter().all(|it| it.leg.id != leg.id)
        });

        let dated: Vec<_> = legs.clone().zip(flight_dates(legs)).collect();
        let earlier = dated.iter().filter(|(_, date)| {
            !self.period.includes(*date)
                && dated.iter().any(|(leg, other)| other == date && leg.leg_sequence > 1)
        });
        Ok(earlier.map(|(leg, _)| without_attributes(**leg)).collect())
    }

    /// Returns the merge base or else the stored leg for each leg of `file` that matches one, by its `record`.
    fn sources(
        &mut self,
        flight: FlightId,
        filing: &[FileLeg],
        file: Vec<FileLeg>,
        attributes: &mut FiledAttributes,
    ) -> Result<BTreeMap<u64, FileLeg>> {
        let (stored, matched) = self.import.trial(flight, filing, file)?;
        if self.period.complete_days.is_none() && self.survey.omitted_neighbour.is_none() {
            self.survey.omitted_neighbour = omitted_neighbour(filing, &matched);
        }

        let filed: FxHashMap<LegId, &FileLeg> =
            stored.filed.iter().map(|it| (it.leg.id, it)).collect();
        let current: FxHashMap<LegId, &Leg> =
            stored.legs.iter().map(|row| (row.leg.id, &row.leg)).collect();

        let mut sources = BTreeMap::new();
        for row in matched.iter().filter(|it| it.record > 0 && it.layer().is_effective()) {
            let id = row.leg.id;
            let own = filed.get(&id).copied().filter(|_| !stored.moved.contains_key(&id));
            // A planner's leg can have taken the place of one that the sheet repeats.
            let mut same_day = on_day(&stored.filed, row.day()).iter();
            let own = own.or_else(|| same_day.find(|it| movement(&it.leg) == movement(&row.leg)));
            let origin = stored.bases.get(&id).or_else(|| stored.origins.get(&id));

            let source = match (own, current.get(&id)) {
                (Some(own), _) => own.clone(),
                (None, Some(&now)) => {
                    let mut source = without_attributes(*origin.unwrap_or(now));
                    if let Some(run) = attributes.run_of(now)? {
                        source.attributes = run.attributes.stored().into();
                    }
                    source
                }
                (None, None) => continue,
            };
            sources.insert(row.record, source);

            let is_filed = own.is_some() || origin.is_some();
            self.survey.filed += u64::from(is_filed);
            self.survey.unfiled += u64::from(!is_filed);
        }
        Ok(sources)
    }

    /// Sends the commands that merge the sheet into the schedule. `check_cancelled` can refuse each cancellation.
    pub fn merge(
        &self,
        threads: NonZeroUsize,
        output: &mut dyn MergeSink,
        check_cancelled: &dyn Fn(&Leg) -> Result<()>,
    ) -> Result<MergeReport> {
        let (mut doubts, mut added) = (LegWarnings::default(), FxHashSet::default());
        let first_date = self.dates.first().copied().unwrap_or(i32::MAX);
        let is_partial = self.period.complete_days.is_none();
        let mut inspect = |flight: FlightId, merged: &MergedFlight| {
            merged.cancelled().try_for_each(check_cancelled)?;
            added.extend(merged.scheduled().filter(|_| is_partial).map(slot));
            warn_of_cut_legs(self.period, merged, &mut doubts);
            warn_of_earlier_legs(self.period, first_date, merged, &mut doubts);
            warn_of_new_legs(self.import.snapshot, self.period, flight, merged, &mut doubts)
        };

        let mut report =
            merge_flights(&self.import, self.survey.legs, threads, output, &mut inspect)?;
        doubts.add(self.inherited.clone());
        report.warnings.splice(0..0, doubts.into_errors(Input::File));
        if is_partial && !self.import.is_empty {
            let coverage = self.implied_coverage(first_date);
            report.omissions.outdated = outdated_legs(&self.import, &coverage, &added)?;
        }
        Ok(report)
    }

    /// Returns the dates for which a partial sheet seems to have all legs of its flights. A timetable has no last one,
    /// because all its periods may have been shortened.
    fn implied_coverage(&self, first_date: i32) -> Coverage {
        let dates = match self.timetable_start {
            Some(start) => (start.min(first_date), self.period.to),
            None => (first_date, self.dates.last().copied().unwrap_or(first_date)),
        };
        let utc = self.period.utc;
        let periods = vec![Period::complete(dates, utc)];
        Coverage { periods, utc, is_partial_outside: true, ..Coverage::default() }
    }

    /// Returns whether most of a carrier's stored legs on the sheet's dates have no filing. Automatic ferry flights do
    /// not count.
    pub fn has_unfiled_carrier(&self) -> Result<bool> {
        let mut surplus: BTreeMap<Carrier, i64> = BTreeMap::new();
        for flight in self.import.flights()? {
            self.import.cancel.check()?;
            for (leg, filed) in with_filed_values(&self.import, flight)? {
                if self.dates.contains(&self.period.date_of(&leg)) && !is_automatic(&leg) {
                    *surplus.entry(flight.carrier).or_default() +=
                        if filed.is_some() { -1 } else { 1 };
                }
            }
        }
        Ok(surplus.values().any(|unfiled| *unfiled > 0))
    }

    /// Returns the carriers that have filed legs in the period, but no row in the sheet.
    pub fn other_carriers(&self) -> Result<Vec<Carrier>> {
        other_carriers(self.import.snapshot, self.import.cancel, self.period, &self.carriers)
    }

    /// Sends only the filings of the merge. Returns the legs that then count as edited, deleted or entered by a planner,
    /// and warnings that reveal stored legs.
    pub fn file_as_baseline(
        &self,
        output: &mut dyn MergeSink,
    ) -> Result<(FlightList, Vec<SqlError>)> {
        let (mut edited, mut doubts) = (FlightList::default(), LegWarnings::default());
        let mut files_edits = false;
        for flight in self.import.flights()? {
            self.import.cancel.check()?;
            let mut merged = self.import.flight(flight)?;
            self.match_by_id(&mut merged)?;
            warn_of_new_legs(self.import.snapshot, self.period, flight, &merged, &mut doubts)?;

            // Without an earlier filing, no leg counts as edited yet.
            files_edits |= merged.compared.tally.files_edits && !merged.before.is_empty();

            merged.cancelled().for_each(|leg| edited.add(leg));
            for leg in self.import.unfiled_legs(flight, &merged)? {
                edited.add(&leg);
            }

            let filed = merged.compared.filed.iter();
            for FileLeg { leg, .. } in filed.filter(|it| it.record > 0 && it.layer().is_effective())
            {
                if self.import.snapshot.leg(leg.id)?.is_none_or(|now| differs(&now.leg, leg)) {
                    edited.add(leg);
                }
            }
            if let Some(filing) = merged.filing {
                output.send(0, file_flight(flight, &merged.before, filing))?;
            }
        }

        let warnings = files_edits.then(filed_edits_warning).into_iter();
        Ok((edited, warnings.chain(doubts.into_errors(Input::File)).collect()))
    }

    /// Files each unmatched row of a baseline for the leg that it once created, whose airports a planner has edited since.
    fn match_by_id(&self, merged: &mut MergedFlight) -> Result<()> {
        let mut taken: FxHashSet<LegId> =
            merged.compared.filed.iter().map(|it| it.leg.id).collect();
        let mut matches = FxHashMap::default();
        for new in merged.scheduled() {
            let id = (self.ordinary_id)(&new.designator);
            let stored = self.import.snapshot.leg(id)?;
            if stored.is_some_and(|it| it.leg.has_flight_and_day_of(new)) && taken.insert(id) {
                matches.insert(new.id, id);
            }
        }
        if matches.is_empty() {
            return Ok(());
        }

        for FileLeg { leg, .. } in &mut merged.compared.filed {
            leg.id = matches.get(&leg.id).copied().unwrap_or(leg.id);
        }
        merged.compared.changes.retain(|(_, change)| match change {
            LegChange::Scheduled(leg) => !matches.contains_key(&leg.id),
            LegChange::Rescheduled(..) | LegChange::Cancelled(_) => true,
        });
        merged.filing = Some(filing::of(&merged.compared.filed));
        Ok(())
    }
}
