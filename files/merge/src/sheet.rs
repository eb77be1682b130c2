//! Adapts a complete sheet to the merge of a file with `REPLACE`, and a partial sheet to that of an incomplete file.
//!
//! The missing values of a row come from the leg that it matches, and only the merge knows that leg. Each flight is
//! therefore merged on trial first, with the values of the nearest filed legs.
//!
//! Converting the sheet to SSIM text would renumber variations, and lose seconds and long type codes. Its new legs get
//! SSIM ids, because the ids of unfiled sheets do not form runs in a filing. Within the period, the filing overrules
//! the reader's six-hour rule for through flights, so that a sheet can repeat an SSIM file without changing a leg.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use rotabase_engine::schedule::{
    Carrier, FilingLayer, FlightDesignator, FlightId, Leg, LegField, LegId, RotationId,
};
use rotabase_executor::exec::Cancel;
use rotabase_executor::tables::legs::check_new_carrier;
use rotabase_projection::{LegRow, Snapshot};
use rotabase_values::error::{Result, SqlError};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::attributes::FiledAttributes;
use crate::commands::MergeSink;
use crate::coverage::{Coverage, Period, dates_of, flight_dates};
use crate::file::{BadRows, merge_flights};
use crate::filed_runs::has_same_route;
use crate::filing::{self, FileLeg, malformed, on_day};
use crate::import::{DatedFlight, Import, MergedFlight};
use crate::known::{Slot, movement, slot};
use crate::omissions::FlightList;
use crate::options::FileOptions;
use crate::report::MergeReport;
use crate::sheet_doubts::{
    other_carriers, warn_of_earlier_legs, warn_of_inherited_values, warn_of_split_flights,
};
use crate::sheet_flight::{FLIGHT_DAYS_MAX, SheetFlight, SheetLeg, without_attributes};
use crate::warnings::{Input, LegWarnings};

/// The whole schedule of some carriers for a period, or a part of it.
pub struct CompleteSheet {
    /// The legs, ordered by flight and departure.
    pub legs: Vec<SheetLeg>,
    /// The first and the last date of the period, in days since 2000. A partial sheet has none, and cancels no leg.
    pub period: Option<(i32, i32)>,
    /// The first and the last date that the rows state. No flight need operate on those of a timetable.
    pub stated_dates: (i32, i32),
    /// Whether these are UTC dates. Otherwise they are days of origin.
    pub utc: bool,
    /// Whether a sheet has the headings of an export, and so probably contains planners' edits.
    pub has_export_headings: bool,
    /// The rows that were skipped.
    pub bad_rows: BadRows,
    /// Returns the id that an unfiled sheet gives to a new leg.
    pub edit_id: fn(&FlightDesignator) -> LegId,
}

/// The relation of a sheet's legs to its period and to the stored legs.
#[derive(Debug, Default)]
pub struct SheetSurvey {
    /// The number of legs, without the skipped ones.
    pub legs: u64,
    /// Whether one of them matches a stored leg.
    pub has_stored_leg: bool,
    /// The legs of the flights outside the period.
    pub outside: FlightList,
    /// The legs that continue a flight from before the period.
    pub skipped: FlightList,
}

/// A sheet whose legs have all their values.
pub struct SheetMerge<'a> {
    import: Import<'a>,
    period: Period,
    /// The period of a complete sheet, or else the dates that the rows state.
    stated: Period,
    edit_id: fn(&FlightDesignator) -> LegId,
    carriers: BTreeSet<Carrier>,
    /// The date of the sheet's first flight, in the period's time mode.
    first_date: i32,
    /// The rotations of the stored legs that rows match.
    rotations: FxHashMap<(FlightId, Slot), RotationId>,
    /// The slots of the rows that match no leg, unless all legs of their carrier were deleted.
    new_slots: FxHashSet<Slot>,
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
        let stated = Period::complete(sheet.period.unwrap_or(sheet.stated_dates), sheet.utc);
        let coverage = Coverage {
            partial_sheet: sheet.period.is_none().then_some(stated),
            periods: vec![period],
            utc: sheet.utc,
            has_export_headings: sheet.has_export_headings,
            is_partial_outside: true,
            ..Coverage::default()
        };
        let flights = || sheet.legs.chunk_by(|one, next| one.leg.flight() == next.leg.flight());
        let listed = flights().map(|it| (it[0].leg.designator.flight, it.iter().map(|it| it.leg)));
        let carriers: BTreeSet<Carrier> = flights().map(|it| it[0].leg.carrier()).collect();
        let coverages = carriers.iter().map(|it| (*it, coverage.clone())).collect();

        let options = FileOptions { overwrite, replace: sheet.period.is_some() };
        let mut import = Import::covering(snapshot, cancel, options, coverages, &listed)?;
        import.edit_id = Some(sheet.edit_id);
        import.skip(&sheet.bad_rows)?;
        let mut this = Self {
            import,
            period,
            stated,
            edit_id: sheet.edit_id,
            carriers,
            first_date: i32::MAX,
            rotations: FxHashMap::default(),
            new_slots: FxHashSet::default(),
            inherited: LegWarnings::default(),
            survey: SheetSurvey::default(),
        };

        let mut attributes = FiledAttributes::new(snapshot, cancel);
        for legs in flights() {
            cancel.check()?;
            let flight = legs[0].leg.designator.flight;
            if this.import.skipped.contains(&flight) {
                this.survey.has_stored_leg = true;
                continue;
            }
            if let Err(error) = check_new_carrier(flight.carrier)
                && !snapshot.flights_of_carrier(flight.carrier)?.contains(&flight)
            {
                return Err(SqlError { context: Some(format!("line {}", legs[0].line)), ..error });
            }

            this.add_flight(legs, &mut attributes)?;
        }
        if sheet.period.is_none() {
            this.import.other_flights = this.concerned_flights()?;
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

        let mut legs = rows.legs(&|_, nearest| nearest.cloned());
        let mut sources = BTreeMap::new();
        if !self.import.is_empty {
            sources = self.sources(flight, &filed, legs, attributes)?;
            legs = rows.legs(&|row, nearest| sources.get(&row).or(nearest).cloned());
        }

        let mut series = BTreeSet::new();
        for (date, leg) in dates_of(&legs).into_iter().zip(&mut legs) {
            let (row, nearest) = rows.row_of(leg);
            if let Some(source) = sources.get(&leg.record).or(nearest) {
                warn_of_inherited_values(row, leg, &source.leg, &mut self.inherited);
                if row.lacks(LegField::OperatingCarrier) && !has_same_route(&leg.leg, &source.leg) {
                    self.import.without_operator.insert(leg.leg.designator);
                }
            }

            leg.record = row.line;
            series
                .extend(row.series.map(|[before, after]| (leg.day() - before, leg.day() + after)));
            self.first_date =
                self.first_date.min(if self.period.utc { date.utc } else { date.day });
            self.survey.legs += 1;
            if !self.period.includes(date) {
                self.survey.outside.add(&leg.leg);
            }
        }
        self.import.add_dated(flight, DatedFlight { legs, series });
        Ok(())
    }

    /// Returns the through flights of unfiled sheets that begin just before the period. A row can continue them like
    /// filed ones.
    fn earlier_through_flights(&self, flight: FlightId, filed: &[FileLeg]) -> Result<Vec<FileLeg>> {
        if self.import.is_empty || self.period.complete_days.is_none() {
            return Ok(Vec::new());
        }
        let days = self.period.from - FLIGHT_DAYS_MAX..=self.period.from;
        let stored = self.import.snapshot.legs_of_flight(flight)?;
        let legs = stored.iter().map(|row| &row.leg).filter(|leg| {
            days.contains(&leg.designator.day_of_origin.0)
                && leg.id == (self.edit_id)(&leg.designator)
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
        let is_wiped = self.import.is_wiped(flight);

        let filed: FxHashMap<LegId, &FileLeg> =
            stored.filed.iter().map(|it| (it.leg.id, it)).collect();
        let current: FxHashMap<LegId, &LegRow> =
            stored.legs.iter().map(|row| (row.leg.id, row)).collect();

        let mut sources = BTreeMap::new();
        for row in matched.iter().filter(|it| it.record > 0) {
            if !row.layer().is_effective() {
                let ad_hoc = self.import.snapshot.legs_by_designator(&row.leg.designator)?;
                self.note_match(&row.leg, ad_hoc.first());
                continue;
            }
            let id = row.leg.id;
            self.note_match(&row.leg, current.get(&id).copied());
            let own = filed.get(&id).copied().filter(|_| !stored.moved.contains_key(&id));
            // A planner's leg can have taken the place of one that the sheet repeats.
            let mut same_day = on_day(&stored.filed, row.day()).iter();
            let own = own.or_else(|| same_day.find(|it| movement(&it.leg) == movement(&row.leg)));
            let origin = stored.bases.get(&id).or_else(|| stored.origins.get(&id));

            let source = match (own, current.get(&id)) {
                (Some(own), _) => own.clone(),
                (None, Some(LegRow { leg: now, .. })) => {
                    let mut source = without_attributes(*origin.unwrap_or(now));
                    if let Some(run) = attributes.run_of(now)? {
                        source.attributes = run.attributes.stored().into();
                    }
                    source
                }
                (None, None) => {
                    self.new_slots.extend((!is_wiped).then(|| slot(&row.leg)));
                    continue;
                }
            };
            sources.insert(row.record, source);
        }
        Ok(sources)
    }

    fn note_match(&mut self, row: &Leg, stored: Option<&LegRow>) {
        self.survey.has_stored_leg |= stored.is_some();
        let rotation = stored.and_then(LegRow::rotation);
        self.rotations.extend(rotation.map(|it| ((row.designator.flight, slot(row)), it)));
    }

    /// Returns whether a row is skipped with a bad row of its flight.
    pub fn skips(&self, row: &SheetLeg) -> bool {
        self.import.skipped.contains(&row.leg.designator.flight)
    }

    /// Returns the rotation of the stored leg that a row matches.
    pub fn rotation_of(&self, row: &SheetLeg) -> Option<RotationId> {
        self.rotations.get(&(row.leg.designator.flight, slot(&row.leg))).copied()
    }

    /// Moves the leg of a row to a rotation that it is not in.
    pub fn assign(&mut self, row: &SheetLeg, rotation: RotationId) {
        self.import.rotations.insert((row.leg.designator.flight, slot(&row.leg)), rotation);
    }

    /// Pins the leg of a row.
    pub fn pin(&mut self, row: &SheetLeg) {
        self.import.pins.insert((row.leg.designator.flight, slot(&row.leg)));
    }

    /// Calls `visit` with the filed legs that each flight without rows has on the sheet's dates. It reads no leg, and
    /// expands no other day of a filing.
    fn visit_other_flights(
        &self,
        visit: &mut dyn FnMut(FlightId, &[Leg]) -> Result<()>,
    ) -> Result<()> {
        let days = self.stated.from - 1..=self.stated.to + 1;
        for carrier in &self.carriers {
            for flight in self.import.snapshot.flights_of_carrier(*carrier)? {
                self.import.cancel.check()?;
                if self.import.has_rows_of(flight) || self.import.skipped.contains(&flight) {
                    continue;
                }

                let mut legs = Vec::new();
                for mut run in self.import.snapshot.filing(flight)?.legs().map_err(malformed)? {
                    if FilingLayer::split(&run.attributes).0 == FilingLayer::Basic {
                        run.days.retain(|day| days.contains(&day.0));
                        legs.extend(run.dated());
                    }
                }
                let mut dates = flight_dates(legs.iter()).into_iter();
                legs.retain(|_| dates.next().is_some_and(|it| self.stated.includes(it)));
                visit(flight, &legs)?;
            }
        }
        Ok(())
    }

    /// Returns the flights without rows that have a new leg's slot.
    fn concerned_flights(&self) -> Result<BTreeSet<FlightId>> {
        let mut flights = BTreeSet::new();
        if !self.new_slots.is_empty() {
            self.visit_other_flights(&mut |flight, legs| {
                if legs.iter().any(|it| self.new_slots.contains(&slot(it))) {
                    flights.insert(flight);
                }
                Ok(())
            })?;
        }
        Ok(flights)
    }

    /// Adds the legs that a partial sheet omits of the flights that [`Self::merge`] has not compared.
    pub fn add_omitted(&self, omitted: &mut FlightList) -> Result<()> {
        self.visit_other_flights(&mut |flight, legs| {
            if self.import.other_flights.contains(&flight) {
                return Ok(());
            }
            let ids: Vec<LegId> = legs.iter().map(|it| it.id).collect();
            let stored = self.import.snapshot.legs(&ids)?.into_iter().flatten().map(|row| row.leg);
            // The sheet can have a renumbered leg under its new number.
            stored
                .filter(|it| !self.import.has_rows_of(it.designator.flight))
                .for_each(|it| omitted.add(&it));
            Ok(())
        })
    }

    /// Adds the legs with which the flights of a timetable continue after its dates, and returns their last date. Only
    /// legs that were loaded together with those on its dates count, because the others belong to a later period's file.
    pub fn add_dropped_days(&self, omitted: &mut FlightList) -> Result<Option<i32>> {
        let Import { snapshot, cancel, .. } = self.import;
        let mut last = None;
        for flight in self.import.flights()? {
            cancel.check()?;
            let mut filed = filing::dated(&snapshot.filing(flight)?)?;
            filed.retain(|it| it.layer().is_effective());
            let dates = dates_of(&filed).into_iter();
            let dates: Vec<_> =
                dates.map(|it| if self.stated.utc { it.utc } else { it.day }).collect();
            if dates.iter().all(|it| *it <= self.stated.to) || self.import.series(flight).is_empty()
            {
                continue;
            }

            let ids: Vec<LegId> = filed.iter().map(|it| it.leg.id).collect();
            let created = snapshot.legs_created(ids.iter().copied())?;
            let loads = || dates.iter().zip(&created);
            let own =
                loads().filter(|(date, _)| (self.stated.from..=self.stated.to).contains(date));
            let own: BTreeSet<_> = own.map(|(_, at)| at).collect();
            for ((date, at), row) in loads().zip(snapshot.legs(&ids)?) {
                if let Some(row) = row.filter(|_| *date > self.stated.to && own.contains(at)) {
                    omitted.add(&row.leg);
                    last = last.max(Some(*date));
                }
            }
        }
        Ok(last)
    }

    /// Sends the commands that merge the sheet into the schedule.
    pub fn merge(&self, threads: NonZeroUsize, output: &mut dyn MergeSink) -> Result<MergeReport> {
        let mut notices = self.inherited.clone();
        let mut inspect = |flight: FlightId, merged: &MergedFlight| {
            if self.period.complete_days.is_some() {
                warn_of_earlier_legs(self.period, self.first_date, merged, &mut notices);
            }
            warn_of_split_flights(self.import.snapshot, self.stated, flight, merged, &mut notices)
        };

        let mut report =
            merge_flights(&self.import, self.survey.legs, threads, output, &mut inspect)?;
        report.warnings.splice(0..0, notices.into_errors(Input::File));
        Ok(report)
    }

    /// Returns the carriers that have filed legs in the period, but no row in the sheet.
    pub fn other_carriers(&self) -> Result<Vec<Carrier>> {
        other_carriers(self.import.snapshot, self.import.cancel, self.period, &self.carriers)
    }
}
