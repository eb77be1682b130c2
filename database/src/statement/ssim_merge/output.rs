//! Passes the commands and the report of a merge to its COPY statement.

use rotabase_engine::schedule::{AggregateId, Leg, LegId, RotationId};
use rotabase_queries::error::Result;
use rotabase_queries::planning::check::{block_time_text, is_implausibly_long};
use rotabase_queries::planning::merge::{MergeReport, MergeSink};
use rotabase_queries::tables::{CommandRequest, Target};
use rotabase_raft::Request;

use crate::state::node::leg_ids::LegIdSource;
use crate::state::roles::Privilege;
use crate::state::session::api::Severity;
use crate::state::session::outcome::{ImportOutcome, Listed};
use crate::statement::copy::{CommandSink, LegList};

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

    /// Completes the required privileges, and warns about the long legs unless a check reports them as findings.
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
        if let Some(warning) = warning.filter(|_| output.trace.is_none()) {
            output.notice(Severity::Warning, warning);
        }
    }
}

impl MergeSink for MergeOutput<'_> {
    fn send(&mut self, record: u64, request: CommandRequest) -> Result<()> {
        let CommandRequest { id, expected_version, command } = request;
        self.output.send(record, [Request::new(id, command).expecting(expected_version)])
    }

    fn keep(&mut self, owner: AggregateId, leg: LegId) {
        self.output.keep(owner, leg);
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
pub(super) fn outcome(report: &MergeReport, legs: u64) -> ImportOutcome {
    ImportOutcome {
        legs,
        counts: report.counts,
        released: Listed { items: report.released.clone(), count: report.released_count },
        unassigned_registrations: Listed::default(),
    }
}

/// Sends the messages of a merge. A role that cannot read `legs` gets only the number of changes that ASMs suppress.
pub(super) fn warn(report: MergeReport, output: &mut CommandSink) {
    if output.effects.may_read(Target::Legs) {
        for notice in report.omissions.notices() {
            output.notice(Severity::Notice, notice);
        }
        for warning in report.warnings {
            output.notice(Severity::Warning, warning);
        }
    } else if let Some(mut warning) = report.suppression_summary {
        let detail = warning.detail.get_or_insert_default();
        detail.push_str(" The details require the SELECT privilege on legs.");
        output.notice(Severity::Warning, warning);
    }
}
