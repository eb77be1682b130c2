//! Passes the flights of a file's sheets to the merge, and guards against its losses.

use std::num::NonZeroUsize;
use std::sync::Arc;

use rotabase_merge::{CompleteSheet, FlightList, SheetLeg, SheetMerge, SheetSurvey};
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::Cancel;
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::types::wording::{counted, date, grouped};

use super::output::{MergeOutput, outcome, report_other_carriers, warn};
use super::question::ask;
use crate::context::notice_cause::NoticeCause;
use crate::context::outcome::Outcome;
use crate::statement::copy::{CarrierPeriod, CommandSink, SuspiciousLegs};

/// By default, a file may cancel one leg of a carrier for this number of legs that it has, and at least one.
const LEGS_PER_CANCELLATION: u64 = 4;

/// The options with which a sheet is merged, apart from its period.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SheetMode {
    /// Whether the statement has `COMPLETE` or `PARTIAL`.
    pub(crate) is_stated: bool,
    pub(crate) overwrite: bool,
    pub(crate) cancel_limit: Option<u64>,
}

/// The flights of all sheets of a file.
pub(crate) struct CompleteFlights {
    sheet: CompleteSheet,
    mode: SheetMode,
    /// The charge for the rows of all sheets.
    _memory: Arc<PoolShare>,
}

impl CompleteFlights {
    pub(crate) fn new(sheet: CompleteSheet, mode: SheetMode, memory: &Arc<PoolShare>) -> Self {
        Self { sheet, mode, _memory: Arc::clone(memory) }
    }

    /// Returns the period of each carrier.
    pub(crate) fn periods(&self) -> Vec<CarrierPeriod> {
        let (first, last) = self.sheet.period.unwrap_or(self.sheet.stated_dates);
        let carriers =
            self.sheet.legs.chunk_by(|one, next| one.leg.carrier() == next.leg.carrier());
        carriers.map(|it| (it[0].leg.carrier(), first, last)).collect()
    }

    pub(crate) fn legs(&self) -> &[SheetLeg] {
        &self.sheet.legs
    }

    /// Matches the rows with the stored legs.
    pub(crate) fn prepare<'a>(
        &self,
        snapshot: &'a Snapshot,
        cancel: &'a Cancel,
    ) -> Result<SheetMerge<'a>> {
        SheetMerge::new(&self.sheet, self.mode.overwrite, snapshot, cancel)
    }

    /// Sends the commands, and returns the number of legs.
    pub(crate) fn load(&self, merge: &SheetMerge<'_>, output: &mut CommandSink) -> Result<u64> {
        let (legs, may_read) = (merge.survey.legs, output.effects.may_read_legs());
        self.report_own_legs(&merge.survey, output);

        let threads = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        let mut sink = MergeOutput::new(output);
        let mut report = merge.merge(threads, &mut sink)?;
        sink.finish(&report);
        if !self.mode.is_stated && merge.survey.has_stored_leg {
            let omitted = &mut report.omissions.omitted;
            merge.add_omitted(omitted)?;
            let first = date(self.sheet.stated_dates.0);
            let former = merge.add_dropped_days(omitted)?.map(|it| format!("{first}/{}", date(it)));
            ask(&report.changed, omitted, Some((self.period(), former)), output)?;
        }
        self.check_cancellations(&report.omissions.cancelled, self.mode.cancel_limit, may_read)?;

        output.outcome(Outcome::Import(outcome(&report, legs, output)));
        if may_read && self.sheet.period.is_some() {
            report_other_carriers(&merge.other_carriers()?, output);
        }
        warn(report, output);
        Ok(legs)
    }

    /// Returns the period of `COMPLETE`, or else the one that the rows state.
    fn period(&self) -> String {
        let (from, to) = self.sheet.period.unwrap_or(self.sheet.stated_dates);
        format!("{}/{}", date(from), date(to))
    }

    /// Sends the notices about the file's own legs.
    fn report_own_legs(&self, survey: &SheetSurvey, output: &mut CommandSink) {
        let dates = if self.sheet.utc { "UTC dates" } else { "days of origin" };
        let outside = survey.outside.message(|legs| {
            error!(
                SUCCESSFUL_COMPLETION,
                "the file has {legs} outside the period {}",
                self.period()
            )
            .with_hint(format!(
                "Such legs are imported too, but omitted flights are cancelled only within \
                     the period, which has {dates}."
            ))
        });
        if let Some(notice) = outside {
            output.input_notice_with_cause(
                notice,
                Some(NoticeCause::OutsidePeriod(survey.outside.clone())),
            );
        }

        let skipped = survey.skipped.message(|legs| {
            error!(
                SUCCESSFUL_COMPLETION,
                "skipped {legs} of through flights that begin before the period"
            )
            .with_hint(
                "Put all legs of a flight into the file that has its first leg. \
                     That file cancels the legs that it omits.",
            )
        });
        if let Some(notice) = skipped {
            let cause = NoticeCause::SkippedThroughLegs(survey.skipped.clone());
            output.input_notice_with_cause(notice, Some(cause));
        }

        let mut suspicious = SuspiciousLegs::default();
        for row in &self.sheet.legs {
            suspicious.note_leg(None, &row.leg);
        }
        suspicious.warnings().for_each(|it| output.input_notice(it));
    }

    /// Fails if a carrier loses too many legs. A sheet has no trailer that would reveal a truncation.
    fn check_cancellations(
        &self,
        cancelled: &FlightList,
        limit: Option<u64>,
        may_read: bool,
    ) -> Result<()> {
        for legs in self.sheet.legs.chunk_by(|one, next| one.leg.carrier() == next.leg.carrier()) {
            let carrier = legs[0].leg.carrier();
            let stated = u64::try_from(legs.len()).unwrap_or(u64::MAX);
            let limit = limit.unwrap_or((stated / LEGS_PER_CANCELLATION).max(1));
            let cancelled = cancelled.of_carrier(carrier);
            if cancelled.legs() <= limit {
                continue;
            }

            let limit = counted(limit, "leg", "legs");
            let error = error!(
                BAD_COPY_FILE_FORMAT,
                "the file would cancel more than {limit} of carrier {carrier}"
            );
            let advice = "Check the period, and that the file has all flights of the carrier.";
            if !may_read {
                return Err(error.with_hint(format!("{advice} If so, raise CANCEL_LIMIT.")));
            }

            let (stated, count) = (counted(stated, "leg", "legs"), cancelled.legs());
            let detail =
                format!("It has {stated}, and omits {}:\n{}", grouped(count), cancelled.detail());
            let hint = format!("{advice} If so, specify CANCEL_LIMIT {count}.");
            return Err(error.with_detail(detail).with_hint(hint));
        }
        Ok(())
    }
}
