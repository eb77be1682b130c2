//! The scenario aggregate: a named list of changed rows, which readers apply to the plan.
//!
//! The aggregate knows only whether it exists. A writer computes the entries from the projections, and submits them at
//! the version that it read.

use uuid::Uuid;

use super::domain::Decision;
use super::{AggregateId, Event, Refusal, RowKey, RowState};

/// The namespace of the name-based ids of scenarios.
const NAMESPACE: Uuid = Uuid::from_u128(0x3c0e_5d1a_92b4_4f6e_8a17_6b2d_c9e0_47f3);

/// The id of a scenario, which is derived from its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScenarioId(pub Uuid);

impl ScenarioId {
    /// Returns the id of the scenario called `name`.
    pub fn of(name: &str) -> Self {
        Self(Uuid::new_v5(&NAMESPACE, name.as_bytes()))
    }
}

/// The attributes of a scenario, which never change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewScenario {
    /// The name.
    pub name: String,
    /// A description of its purpose.
    pub comment: Option<String>,
    /// The role that created it.
    pub created_by: String,
}

/// One changed row of a scenario. `None` means that the row is absent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioEntry {
    /// The row's table and key.
    pub key: RowKey,
    /// The plan's row at the last edit.
    pub before: Option<RowState>,
    /// The scenario's row.
    pub after: Option<RowState>,
}

impl ScenarioEntry {
    /// Returns whether the two rows differ in more than their revisions.
    pub fn is_change(&self) -> bool {
        match (&self.before, &self.after) {
            (Some(before), Some(after)) => {
                before.clone().with_revision(0) != after.clone().with_revision(0)
            }
            (before, after) => before.is_some() != after.is_some(),
        }
    }

    /// Returns whether users see the entry. That of an airplane may only count the edits of its assignments.
    pub fn is_listed(&self) -> bool {
        !matches!(self.key, RowKey::Airplane(_)) || self.is_change()
    }
}

/// Records `event` if it belongs to a scenario, and fits whether that scenario `exists`.
pub(super) fn decide(id: AggregateId, exists: bool, event: &Event) -> Result<Decision, Refusal> {
    match (event, exists) {
        _ if !event.is_of_scenario() => Err(Refusal::WrongAggregate(id)),
        (Event::ScenarioCreated(_), true) => Err(Refusal::AlreadyExists(id)),
        (Event::ScenarioCreated(_), false) | (_, true) => Ok(Decision::from([event.clone()])),
        (_, false) => Err(Refusal::Missing(id)),
    }
}
