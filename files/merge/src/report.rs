//! The results of a merge, apart from its commands.

use std::collections::BTreeSet;

use rotabase_engine::schedule::FlightId;
use rotabase_executor::tables::affected_edits::{Edit, EditOutcome};
use rotabase_values::error::SqlError;
use serde::Serialize;

use crate::omissions::{FlightList, Omissions};

/// The effects of a file or of messages on the schedule.
#[derive(Debug, Default)]
pub struct MergeReport {
    /// The effects on legs and violations.
    pub counts: LegCounts,
    /// The descriptions of the first legs that became open because of an overlap.
    pub released: Vec<String>,
    /// The labels of those legs.
    pub released_labels: Vec<String>,
    /// The number of all such legs.
    pub released_count: u64,
    /// The first legs that `affected_edits()` will list: the kept edits, then the ended ones, then the overruled ones.
    /// They reveal stored legs.
    pub affected_edits: Vec<AffectedEdit>,
    /// The number of all such legs.
    pub affected_count: u64,
    /// The results that a planner should review. They reveal stored legs.
    pub warnings: Vec<SqlError>,
    /// The one of `warnings` about the boundary of the period, and its detail without ids and times.
    pub boundary: Option<(SqlError, String)>,
    /// A substitute for `warnings` that reveals only the number of changes that ASMs suppress, if there are any.
    pub suppression_summary: Option<SqlError>,
    /// The stored legs that the file lacks.
    pub omissions: Omissions,
    /// The stored legs that a part changes, before any answer keeps them.
    pub changed: FlightList,
    /// Whether the file has a flight number with a filing.
    pub has_filed_flight: bool,
    /// The flights whose rows were all skipped, because one of them is bad.
    pub skipped_flights: BTreeSet<FlightId>,
    /// The number of legs in the valid records of these flights.
    pub skipped_legs: u64,
}

/// A planner's edit or deletion that an import has affected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AffectedEdit {
    /// The id of the leg.
    pub leg_id: String,
    /// The leg before the import, such as `RB100/02NOV26 FRA-MUC`.
    pub label: String,
    /// The overruled columns, or else all edited ones. A deletion has none.
    pub fields: Vec<&'static str>,
    /// The effect of the import.
    pub outcome: EditOutcome,
}

impl AffectedEdit {
    pub(crate) fn of(edit: &Edit) -> Self {
        let fields = if edit.before.is_some() { edit.fields.as_slice() } else { &[] };
        Self {
            leg_id: edit.id.to_string(),
            label: edit.leg().label().to_string(),
            fields: fields.iter().map(|it| it.name()).collect(),
            outcome: edit.outcome,
        }
    }

    /// Describes the planner's change, as `deletion` or `edit of arrival_time`.
    pub fn description(&self) -> String {
        if self.fields.is_empty() {
            return "deletion".to_owned();
        }
        format!("edit of {}", self.fields.join(", "))
    }
}

/// The numbers of legs and violations that an import has affected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LegCounts {
    /// New legs.
    pub scheduled: u64,
    /// Legs whose times or airports changed.
    pub retimed: u64,
    /// Legs that changed only in other fields.
    pub changed: u64,
    /// Cancelled legs.
    pub cancelled: u64,
    /// Legs in the file that are unchanged.
    pub same: u64,
    /// Legs for which a planner's edit or cancellation was kept.
    pub kept: u64,
    /// Legs in which the import replaced a planner's edit, or that it cancelled although a planner had edited them.
    pub overruled: u64,
    /// Legs that changed only in the basic schedule, because an ASM takes precedence.
    pub superseded: u64,
    /// Changed legs without an earlier filing, for which a planner's edit may have been overwritten.
    pub unknown: u64,
    /// Legs from earlier files that this file lacks and that were kept.
    pub absent: u64,
    /// Violations that the import added.
    pub appeared: u64,
    /// Violations that the import resolved.
    pub ended: u64,
}

impl LegCounts {
    pub(crate) fn add(&mut self, other: Self) {
        self.scheduled += other.scheduled;
        self.retimed += other.retimed;
        self.changed += other.changed;
        self.cancelled += other.cancelled;
        self.same += other.same;
        self.kept += other.kept;
        self.overruled += other.overruled;
        self.superseded += other.superseded;
        self.unknown += other.unknown;
        self.absent += other.absent;
        self.appeared += other.appeared;
        self.ended += other.ended;
    }
}
