//! `COPY schedule` with `COMPLETE`, `PARTIAL` or `BASELINE`: passes a file's flights to the merge, and guards against its losses.

use std::num::NonZeroUsize;
use std::sync::Arc;

use rotabase_engine::schedule::Leg;
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::Cancel;
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::planning::merge::{
    CompleteSheet, FlightList, OmittedNeighbour, SheetMerge, SheetSurvey,
};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::Target;
use rotabase_queries::types::wording::{counted, date, grouped, utc};
use rotabase_sheets::Discarded;

use super::output::{MergeOutput, outcome, report_other_carriers, warn};
use crate::state::session::api::Severity;
use crate::state::session::notice_cause::NoticeCause;
use crate::state::session::outcome::Outcome;
use crate::statement::copy::{CommandSink, SuspiciousLegs};

/// By default, a file may cancel one leg of a carrier for this number of legs that it has.
const LEGS_PER_CANCELLATION: u64 = 4;

/// The use of a complete sheet.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SheetAction {
    Merge { overwrite: bool, cancel_limit: Option<u64> },
    FileAsBaseline,
}

/// The flights of all sheets of a file.
pub(crate) struct CompleteFlights {
    sheet: CompleteSheet,
    discarded: Vec<Discarded>,
    action: SheetAction,
    /// The charge for the rows of all sheets.
    _memory: Arc<PoolShare>,
}

impl CompleteFlights {
    pub(crate) fn new(
        sheet: CompleteSheet,
        discarded: Vec<Discarded>,
        action: SheetAction,
        memory: &Arc<PoolShare>,
    ) -> Self {
        Self { sheet, discarded, action, _memory: Arc::clone(memory) }
    }

    /// Sends the commands, and returns the number of legs.
    pub(crate) fn load(
        &self,
        snapshot: &Snapshot,
        output: &mut CommandSink,
        cancel: &Cancel,
    ) -> Result<u64> {
        let overwrite = matches!(self.action, SheetAction::Merge { overwrite: true, .. });
        let merge = SheetMerge::new(&self.sheet, overwrite, snapshot, cancel)?;
        let (legs, may_read) = (merge.survey.legs, output.effects.may_read(Target::Legs));
        self.warn_of_own_legs(&merge.survey, output);

        let SheetAction::Merge { cancel_limit, .. } = self.action else {
            let (edited, warnings) = merge.file_as_baseline(&mut MergeOutput::new(output))?;
            report_baseline(legs, &edited, output);
            for warning in warnings.into_iter().filter(|_| may_read) {
                output.notice(Severity::Warning, warning);
            }
            return Ok(legs);
        };
        if !overwrite {
            self.check_filed(&merge, may_read)?;
        }
        check_neighbours(&merge.survey, may_read)?;

        let threads = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        let mut sink = MergeOutput::new(output);
        let report = merge.merge(threads, &mut sink, &|leg| self.check_cancelled(leg, may_read))?;
        sink.finish(&report);
        self.check_cancellations(&report.omissions.cancelled, cancel_limit, may_read)?;

        output.outcome(Outcome::Import(outcome(&report, legs, output)));
        if may_read && self.sheet.period.is_some() {
            report_other_carriers(&merge.other_carriers()?, output);
        }
        warn(report, output);
        Ok(legs)
    }

    /// Returns the period, or a placeholder for a partial sheet.
    fn period(&self) -> String {
        let period = self.sheet.period.map(|(from, to)| format!("{}/{}", date(from), date(to)));
        period.unwrap_or_else(|| "FIRST/LAST".to_owned())
    }

    /// Sends the warnings about the file's own legs.
    fn warn_of_own_legs(&self, survey: &SheetSurvey, output: &mut CommandSink) {
        let dates = if self.sheet.utc { "UTC dates" } else { "days of origin" };
        let outside = survey.outside.message(|legs| {
            error!(WARNING, "the file has {legs} outside the period {}", self.period()).with_hint(
                format!(
                    "Such legs are imported too, but omitted flights are cancelled only within \
                     the period, which has {dates}."
                ),
            )
        });
        if let Some(warning) = outside {
            output.notice_with_cause(warning, NoticeCause::OutsidePeriod(survey.outside.clone()));
        }

        let skipped = survey.skipped.message(|legs| {
            error!(WARNING, "skipped {legs} of through flights that begin before the period")
                .with_hint(
                    "Put all legs of a flight into the file that has its first leg. \
                     That file cancels the legs that it omits.",
                )
        });
        if let Some(warning) = skipped {
            output.notice_with_cause(
                warning,
                NoticeCause::SkippedThroughLegs(survey.skipped.clone()),
            );
        }

        let mut suspicious = SuspiciousLegs::default();
        for row in &self.sheet.legs {
            suspicious.note_leg(None, &row.leg);
        }
        for warning in suspicious.warnings() {
            output.notice(Severity::Warning, warning);
        }
    }

    /// Fails if the merge lacks a base for most legs. It would revert their edits, and keep the dropped flights.
    /// A partial sheet can consist of a planner's flights, so the carrier's other legs must lack a base too.
    fn check_filed(&self, merge: &SheetMerge<'_>, may_read: bool) -> Result<()> {
        let (survey, is_partial) = (&merge.survey, self.sheet.period.is_none());
        if survey.unfiled <= survey.filed || (is_partial && !merge.has_unfiled_carrier()?) {
            return Ok(());
        }

        let mut detail = "Without the previous version of the file, \
            the import cannot distinguish its changes from the planners' edits."
            .to_owned();
        if may_read {
            let matched = counted(survey.filed + survey.unfiled, "matched leg", "matched legs");
            detail = format!(
                "A filing is missing for {} of {matched}. {detail}",
                grouped(survey.unfiled)
            );
        }
        let hint = format!(
            "First load the previous version with BASELINE '{}', which changes no leg. \
             Or add OVERWRITE, which reverts the edits and keeps the omitted legs.",
            self.period()
        );
        let mut error = error!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "most legs that the file matches do not come from a complete schedule"
        );
        error.table = Some("filed_legs".into());
        Err(error.with_detail(detail).with_hint(hint))
    }

    /// Fails if the sheet is partial, or if a cancelled leg may be in the columns that an assumed answer ignores.
    fn check_cancelled(&self, leg: &Leg, may_read: bool) -> Result<()> {
        if self.sheet.period.is_none() {
            let name = if may_read { format!("leg {}", leg.label()) } else { "a leg".to_owned() };
            return Err(error!(BAD_COPY_FILE_FORMAT, "a partial schedule cannot cancel legs")
                .with_detail(format!("The file's rows would displace {name}."))
                .with_hint("Import the complete schedule instead."));
        }

        for discarded in &self.discarded {
            if let Some(line) = discarded.line_with(leg) {
                let example =
                    may_read.then(|| format!("Line {line} may have leg {}.", leg.label()));
                return Err(discarded.refusal(example));
            }
        }
        Ok(())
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
            let limit = limit.unwrap_or(stated / LEGS_PER_CANCELLATION);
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

/// Fails if a partial sheet could break a through flight, or add a leg beside its former version.
fn check_neighbours(survey: &SheetSurvey, may_read: bool) -> Result<()> {
    let Some(OmittedNeighbour { stated, omitted }) = &survey.omitted_neighbour else {
        return Ok(());
    };

    let name = |leg: &Leg| format!("leg {} ({})", leg.label(), utc(leg.block.departure().0));
    let own = name(stated);
    let other = if may_read { name(omitted) } else { "a leg".to_owned() };
    Err(error!(
        BAD_COPY_FILE_FORMAT,
        "the partial schedule omits a leg of a flight that it changes"
    )
    .with_detail(format!(
        "The file adds, reroutes or redates {own}, but omits {other}, \
         which may be part of the same flight or its former version."
    ))
    .with_hint(
        "If the row replaces the omitted leg, import the complete schedule. \
         If both operate, include all legs of that flight.",
    ))
}

fn report_baseline(count: u64, edited: &FlightList, output: &mut CommandSink) {
    let legs = counted(count, "leg", "legs");
    let notice = error!(SUCCESSFUL_COMPLETION, "filed {legs} as the baseline, and changed no leg");
    output.notice_with_cause(notice, NoticeCause::BaselineFiled(count));

    let warning = edited.message(|legs| {
        error!(WARNING, "the schedule differs from the baseline in {legs}").with_hint(
            "These differences count as planners' edits, which later versions keep. \
             If they are not, load the version from which the stored legs come.",
        )
    });
    if let Some(warning) = warning.filter(|_| output.effects.may_read(Target::Legs)) {
        output.notice_with_cause(warning, NoticeCause::BaselineDiffers(edited.clone()));
    }
}
