//! Passes the commands and the report of a merge to its COPY statement.

use rotabase_engine::schedule::{AggregateId, Carrier, Leg, LegId, RotationId};
use rotabase_merge::{AffectedEdit, Conflicts, MergeReport, MergeSink};
use rotabase_planning::check::{block_time_text, is_implausibly_long};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::tables::{CommandRequest, Target};
use rotabase_queries::types::wording::{counted, first_lines, listed};
use rotabase_raft::Request;
use rotabase_ssim::Reasons;

use crate::context::api::Severity;
use crate::context::notice_cause::NoticeCause;
use crate::context::outcome::{ImportOutcome, Listed};
use crate::node::leg_ids::LegIdSource;
use crate::node::roles::Privilege;
use crate::statement::copy::{CommandSink, LegList};

/// The maximum number of edits that a notice lists.
const EDIT_LINES_MAX: usize = 20;

/// The maximum number of carriers that a notice names.
pub(super) const CARRIERS_LISTED_MAX: usize = 20;

/// The maximum number of flights that a notice names.
const FLIGHTS_LISTED_MAX: usize = 50;

/// The sink of one merge.
pub(super) struct MergeOutput<'a> {
    output: &'a mut CommandSink,
    /// The legs that have got an implausible block time.
    long_legs: LegList,
}

impl<'a> MergeOutput<'a> {
    pub(super) fn new(output: &'a mut CommandSink) -> Self {
        output.leg_ids = LegIdSource::FoundFree;
        Self { output, long_legs: LegList::default() }
    }

    /// Completes the required privileges, and names the long legs unless a check reports them as findings.
    pub(super) fn finish(self, report: &MergeReport) {
        let Self { output, long_legs } = self;
        // No leg command shows the UPDATE of a leg that has changed only in its filed attributes.
        if report.counts.changed > 0 {
            output.effects.require(Target::Legs, Privilege::Update);
        }

        let warning = long_legs.warning(
            "an arrival more than 18 hours after the departure",
            "Check the times. An arrival that precedes its departure \
             is read as one on the next day.",
        );
        output.input_notice(warning.filter(|_| output.trace.is_none()));
    }
}

impl MergeSink for MergeOutput<'_> {
    fn send(&mut self, record: u64, request: CommandRequest) -> Result<()> {
        let CommandRequest { id, expected_version, command } = request;
        self.output.send(record, [Request::new(id, command).expecting(expected_version)])
    }

    fn conflicts(&mut self) -> &mut Conflicts {
        &mut self.output.conflicts
    }

    fn opens_overlaps(&self) -> bool {
        self.output.opens_overlaps()
    }

    fn keep(&mut self, owner: AggregateId, leg: LegId) {
        self.output.keep(owner, leg);
    }

    fn note_reasons(&mut self, reasons: Reasons) {
        self.output.set_reasons(reasons);
    }

    fn note_new_times(&mut self, leg: &Leg) {
        if is_implausibly_long(leg) {
            self.long_legs.add(|| format!("Leg {} takes {}.", leg.label(), block_time_text(leg)));
        }
    }

    fn note_displaced(&mut self, leg: LegId, rotation: RotationId) {
        if let Some(trace) = &mut self.output.trace {
            trace.displaced.push((leg, rotation));
        }
    }
}

/// Returns the outcome of an import of `legs` legs.
pub(super) fn outcome(report: &MergeReport, legs: u64, output: &CommandSink) -> ImportOutcome {
    let may_read = output.effects.may_read_legs();
    let edits = if may_read { report.affected_edits.clone() } else { Vec::new() };
    ImportOutcome {
        legs,
        counts: report.counts,
        released: Listed { items: report.released.clone(), count: report.released_count },
        released_labels: report.released_labels.clone(),
        unassigned_registrations: Listed::default(),
        affected_edits: Listed { items: edits, count: report.affected_count },
    }
}

/// Sends the messages of a merge. A role that cannot read `legs` gets only the number of changes that ASMs suppress.
pub(super) fn warn(report: MergeReport, output: &mut CommandSink) {
    output.input_notice(skipped_flights_notice(&report));
    if output.effects.may_read_legs() {
        let omissions = &report.omissions;
        if let Some(notice) = omissions.cancelled_notice() {
            output
                .notice_with_cause(notice, NoticeCause::CancelledLegs(omissions.cancelled.clone()));
        }
        if let Some(notice) = omissions.unfiled_notice() {
            output
                .notice_with_cause(notice, NoticeCause::KeptUnfiledLegs(omissions.unfiled.clone()));
        }

        output.notice(Severity::Notice, edits_notice(&report));
        for warning in report.warnings {
            match report.boundary.as_ref().filter(|it| it.0 == warning) {
                Some((_, lines)) => {
                    output.notice_with_cause(warning, NoticeCause::Boundary(lines.clone()));
                }
                None => output.notice(Severity::Notice, warning),
            }
        }
    } else if let Some(mut warning) = report.suppression_summary {
        let detail = warning.detail.get_or_insert_default();
        detail.push_str(" The details require the SELECT privilege on legs.");
        output.input_notice(warning);
    }
}

/// Names the carriers whose filed legs a complete sheet keeps in its period.
pub(super) fn report_other_carriers(carriers: &[Carrier], output: &mut CommandSink) {
    if carriers.is_empty() {
        return;
    }

    let names = listed(carriers.iter(), CARRIERS_LISTED_MAX);
    let mut notice = error!(
        SUCCESSFUL_COMPLETION,
        "the import keeps the filed legs of other carriers in the period: {names}"
    );
    notice.table = Some("legs".into());
    notice.column = Some("carrier".into());
    output.notice_with_cause(notice, NoticeCause::OtherCarriers(carriers.to_vec()));
}

/// Returns the notice that names the flights with bad rows, unless there are none.
fn skipped_flights_notice(report: &MergeReport) -> Option<SqlError> {
    let flights = report.skipped_flights.iter().map(|it| AggregateId::Flight(*it));
    let names = listed(flights, FLIGHTS_LISTED_MAX);
    let notice = error!(SUCCESSFUL_COMPLETION, "flights with a bad row stay as they were: {names}");
    (!report.skipped_flights.is_empty()).then(|| {
        notice.with_hint("Their other rows were skipped too. Correct the file, and load it again.")
    })
}

/// Returns the notice that names the first affected edits, unless there are none.
fn edits_notice(report: &MergeReport) -> Option<SqlError> {
    if report.affected_count == 0 {
        return None;
    }

    let legs = counted(report.affected_count, "leg", "legs");
    let mut notice = error!(SUCCESSFUL_COMPLETION, "the import affects planners' edits of {legs}");
    notice.table = Some("affected_edits".into());

    let line =
        |it: &AffectedEdit| format!("{}: {} {}", it.label, it.description(), it.outcome.name());
    let lines = report.affected_edits.iter().take(EDIT_LINES_MAX).map(line).collect();
    let hint = "For their values, commit, and pass the import's id from the view changes to \
                affected_edits().";
    Some(notice.with_detail(first_lines(lines, report.affected_count)).with_hint(hint))
}
