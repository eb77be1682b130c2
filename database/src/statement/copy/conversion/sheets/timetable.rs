//! Compares a timetable with its export and with the stored legs, before its rows update them.
//!
//! A row with a stamp of this database replaces the series that it was exported from: the days that it has lost are cancelled,
//! and it is refused if it would revert a later change. Other rows only add and update legs.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{FieldGroup, FlightDesignator, FlightId, Leg, LegField};
use rotabase_merge::FlightList;
use rotabase_queries::error::{Remedy, Result, error};
use rotabase_queries::projection::LegRow;
use rotabase_queries::tables::legs;
use rotabase_raft::Request;
use rotabase_sheets::Rows;
use rotabase_sheets::stamps::ExportedSeries;
use rotabase_sheets::tables::TableId;

use super::cancelled_legs;
use super::later_legs::LaterLegs;
use super::row::{each_row, has_values_of};
use crate::context::api::Severity;
use crate::context::notice_cause::NoticeCause;
use crate::node::Database;
use crate::statement::copy::commands::leg_warnings::LegList;
use crate::statement::copy::conversion::converter::CopyConverter;

/// Returns the last group of a cluster ID, which is random.
fn source_of(cluster: &str) -> String {
    cluster.rsplit('-').next().unwrap_or(cluster).to_owned()
}

impl Database {
    /// Returns the name of this database in the stamps of an exported timetable.
    #[doc(hidden)]
    pub fn stamp_source(&self) -> String {
        source_of(&self.cluster().to_string())
    }

    /// Returns the sources whose exports describe this database, including those that it was restored from.
    pub(crate) fn stamp_sources(&self) -> Vec<String> {
        self.origins().iter().map(|it| source_of(it)).chain([self.stamp_source()]).collect()
    }
}

/// The legs of one designator. Each list has at most one entry, unless the flight has duplicates.
#[derive(Default)]
struct Versions {
    stored: Vec<LegRow>,
    /// The position and the line of the file's legs.
    in_file: Vec<(usize, u64)>,
}

type FlightLegs = BTreeMap<FlightDesignator, Versions>;

pub(super) struct Timetable<'r> {
    rows: &'r Rows,
    sources: &'r [String],
    /// The lines of the rows that would revert a change.
    pub(super) refused: BTreeSet<u64>,
    pub(super) cancelled: u64,
    cancelled_legs: LegList,
    kept_legs: LegList,
    unchecked_legs: LegList,
    unchecked_flights: FlightList,
}

impl<'r> Timetable<'r> {
    /// Sends the cancellations, and records the outdated rows as bad records.
    pub(super) fn compare(
        rows: &'r Rows,
        sources: &'r [String],
        converter: &mut CopyConverter,
    ) -> Result<Self> {
        let (refused, cancelled, cancelled_legs, kept_legs, unchecked_legs) = Default::default();
        let mut this = Self {
            rows,
            sources,
            refused,
            cancelled,
            cancelled_legs,
            kept_legs,
            unchecked_legs,
            unchecked_flights: FlightList::default(),
        };
        let mut flights: BTreeMap<FlightId, (Vec<&ExportedSeries>, Vec<_>)> = BTreeMap::new();
        for series in &rows.export.series {
            if rows.export.is_beside_legs || sources.contains(&series.source) {
                flights.entry(series.flight).or_default().0.push(series);
            }
        }
        let mut is_reload = !flights.is_empty() && !rows.export.is_beside_legs;
        each_row(rows, converter, |converter, row| {
            if let Some(it) = row.designator(rows) {
                is_reload = is_reload && converter.snapshot.legs_by_designator(&it)?.is_empty();
                flights.entry(it.flight).or_default().1.push((it, (row.at, row.line)));
            }
            Ok(true)
        })?;
        let (mut lost, mut restored) = (Vec::new(), Vec::new());
        let (mut later, mut gone, mut adding) = (LaterLegs::default(), Vec::new(), BTreeSet::new());
        for (flight, (exported, in_file)) in flights {
            let mut legs = FlightLegs::new();
            for (designator, place) in in_file {
                legs.entry(designator).or_default().in_file.push(place);
            }
            for row in converter.snapshot.legs_of_flight(flight)? {
                legs.entry(row.leg.designator).or_default().stored.push(row);
            }
            converter.cancel.check()?;
            this.check_unexported(&exported, &legs, converter);
            // A sheet of legs has reported the later legs itself.
            if !exported.is_empty() && !rows.export.is_beside_legs {
                let (own, mut others): (Vec<_>, Vec<&LegRow>) = legs
                    .values()
                    .flat_map(|it| &it.stored)
                    .partition(|row| exported.iter().any(|it| it.has(&row.leg.designator)));
                others.retain(|it| legs[&it.leg.designator].in_file.is_empty());
                later.add(&own, others, converter)?;
            }
            let added = legs.values().filter(|it| it.stored.is_empty()).flat_map(|it| &it.in_file);
            adding.extend(added.map(|(_, line)| *line));
            gone.extend(exported.iter().copied().filter(|it| !legs.keys().any(|key| it.has(key))));
            for series in &exported {
                converter.cancel.check()?;
                if is_reload
                    && legs.iter().all(|(key, it)| it.stored.is_empty() || !series.has(key))
                {
                    let with_line =
                        |it: FlightDesignator| Some((legs.get(&it)?.in_file.first()?.1, it));
                    restored.extend(series.designators().filter_map(with_line));
                    continue;
                }
                this.check_series(series, &legs, converter);
                lost.push((*series, this.lost_legs(series, &exported, &legs)));
            }
        }
        this.refuse_gone_series(&gone, &adding, converter);
        for (series, legs) in lost {
            this.cancel(series, &legs, converter)?;
        }
        cancelled_legs::report(&restored, converter);
        later.report(converter);
        this.report(converter);
        Ok(this)
    }

    /// Refuses the rows that are `adding` legs although their series is `gone`. An earlier import may have moved the series
    /// to another flight, which would then operate twice.
    fn refuse_gone_series(
        &mut self,
        gone: &[&ExportedSeries],
        adding: &BTreeSet<u64>,
        converter: &mut CopyConverter,
    ) {
        for series in gone.iter().filter(|it| it.lines.iter().any(|line| adding.contains(line))) {
            if let Some(first) = series.designators().next() {
                let change = (first, "cancelled or moved, like all legs of its series");
                self.refuse(&series.lines, change, converter);
            }
        }
    }

    /// A sheet of legs detects later changes by their revisions, and can itself have adapted offsets to the time zones.
    fn checks_offsets(&self) -> bool {
        !self.rows.export.is_beside_legs
    }

    /// Returns whether the file has a stored leg as it is.
    fn is_in_file(&self, leg: &Leg, versions: &Versions) -> bool {
        versions.in_file.iter().any(|(at, _)| {
            let offsets = LegField::of(&[FieldGroup::Offsets]).filter(|_| self.checks_offsets());
            has_values_of(self.rows, *at, leg, LegField::planned().chain(offsets))
        })
    }

    /// Refuses a series if one of its legs is stored neither as it was exported nor as the file has it.
    fn check_series(
        &mut self,
        series: &ExportedSeries,
        legs: &FlightLegs,
        converter: &mut CopyConverter,
    ) {
        let change = series.designators().find_map(|designator| {
            let versions = legs.get(&designator)?;
            if versions.stored.is_empty() {
                return self.sources.contains(&series.source).then_some((designator, "cancelled"));
            }
            let agrees = |it: &LegRow| {
                let has_offsets = !self.checks_offsets() || series.has_offsets_of(&it.leg);
                (has_offsets && series.describes(&it.leg)) || self.is_in_file(&it.leg, versions)
            };
            (!versions.stored.iter().any(agrees)).then_some((designator, "changed"))
        });
        if let Some(change) = change {
            self.refuse(&series.lines, change, converter);
        }
    }

    /// Refuses the rows that would overwrite a leg which the export of their flight lacks. For a flight that was not exported,
    /// lists the legs that change unchecked, and those that stay beside them.
    fn check_unexported(
        &mut self,
        exported: &[&ExportedSeries],
        legs: &FlightLegs,
        converter: &mut CopyConverter,
    ) {
        let is_updated = |it: &Versions| !it.stored.is_empty() && !it.in_file.is_empty();
        if exported.is_empty() && legs.values().any(is_updated) {
            for it in legs.values().filter(|it| it.in_file.is_empty()).flat_map(|it| &it.stored) {
                self.kept_legs.add(|| format!("Leg {} is kept.", it.leg.label()));
            }
        }
        for (designator, versions) in legs.iter().filter(|(_, it)| is_updated(it)) {
            if exported.iter().any(|it| it.has(designator))
                || versions.stored.iter().any(|it| self.is_in_file(&it.leg, versions))
            {
                continue;
            }
            let line = versions.in_file[0].1;
            // A row can take over the days of a removed one.
            if !exported.is_empty() && !self.rows.export.lacks_rows {
                let change = (*designator, "added, or was outside the exported period");
                self.refuse(&[line], change, converter);
            } else if !converter.copy.options.ssim.overwrite {
                self.unchecked_legs
                    .add(|| format!("Line {line} changes leg {}.", designator.label()));
                self.unchecked_flights.add(&versions.stored[0].leg);
            }
        }
    }

    fn refuse(
        &mut self,
        lines: &[u64],
        (designator, change): (FlightDesignator, &str),
        converter: &mut CopyConverter,
    ) {
        let (FlightId { carrier, number, suffix }, leg) = (designator.flight, designator.label());
        let error = error!(
            SERIALIZATION_FAILURE,
            "flight {carrier}{number}{suffix} has changed since it was exported"
        );
        // `OVERWRITE` does not decide between two sheets of one file.
        let error = if self.rows.export.is_beside_legs {
            error
                .with_detail(format!(
                    "In the sheet of legs or in the database, leg {leg} was {change}."
                ))
                .with_hint("Edit each flight in only one sheet of a new export.")
        } else if converter.copy.options.ssim.overwrite {
            return;
        } else {
            error
                .with_detail(format!("Leg {leg} was {change}."))
                .with_hint(
                    "An earlier import of this file also counts as a change. \
                     Export the timetable again, skip the outdated rows with ON_ERROR ignore, \
                     or revert that change with OVERWRITE.",
                )
                .with_remedy(Remedy::IgnoreRevisions)
        };
        for line in lines.iter().filter(|it| self.refused.insert(**it)) {
            converter.fault(error.clone(), TableId::Legs.name(), *line);
        }
    }

    /// Returns the stored legs of a series that no row has any more.
    fn lost_legs(
        &self,
        series: &ExportedSeries,
        exported: &[&ExportedSeries],
        legs: &FlightLegs,
    ) -> Vec<LegRow> {
        let lost = series.designators().filter_map(|designator| {
            let versions = legs.get(&designator)?;
            let count = exported.iter().filter(|it| it.has(&designator)).count();
            let is_only = count == 1 && versions.stored.len() == 1;
            let own = versions.stored.iter().find(|it| is_only || series.describes(&it.leg))?;
            (versions.in_file.len() < count && !self.is_in_file(&own.leg, versions)).then_some(*own)
        });
        lost.collect()
    }

    fn cancel(
        &mut self,
        series: &ExportedSeries,
        lost: &[LegRow],
        converter: &mut CopyConverter,
    ) -> Result<()> {
        let is_partial =
            series.has_skipped_rows || series.lines.iter().any(|it| self.refused.contains(it));
        for row in lost {
            let (label, line) = (row.leg.label(), series.lines[0]);
            if is_partial {
                self.kept_legs.add(|| {
                    format!("Leg {label} is kept, because a row of its series is skipped.")
                });
                continue;
            }
            let request = legs::remove_leg(&row.leg, row.rotation());
            converter.output.send(line, [Request::new(request.id, request.command)])?;
            self.cancelled += 1;
            self.cancelled_legs.add(|| format!("Line {line} no longer has leg {label}."));
        }
        Ok(())
    }

    fn report(&mut self, converter: &mut CopyConverter) {
        let cancelled = std::mem::take(&mut self.cancelled_legs).notice(
            "been removed from the timetable, and the import cancels such legs",
            "An exported row replaces all legs of its series, so removing a day cancels that \
             day's leg. To change only some days, clear its \"Export stamp\".",
        );
        let kept = std::mem::take(&mut self.kept_legs).notice(
            "been kept on days that the timetable omits",
            "Only a row with an \"Export stamp\" of this database cancels the days that are \
             removed from it.",
        );
        let unchecked = std::mem::take(&mut self.unchecked_legs).notice(
            "new values that could not be checked against later edits",
            "A row without an \"Export stamp\" of this database can revert the work of others. \
             Check these legs, or edit a new export.",
        );
        if let Some(notice) = unchecked {
            let flights = std::mem::take(&mut self.unchecked_flights);
            converter.output.notice_with_cause(notice, NoticeCause::UncheckedEdits(flights));
        }
        converter.output.notice(Severity::Notice, cancelled);
        converter.output.notice(Severity::Notice, kept);
    }
}
