//! The built-in views, which answer common planning questions with queries over the tables.
//!
//! A user's view of the same name shadows a built-in view, so that existing applications keep working. A built-in
//! view's own query always refers to the built-in relations, even if they are shadowed.

use std::sync::Arc;

use super::{PUBLIC, View};

/// The definition of a built-in view.
#[derive(Debug, PartialEq, Eq)]
pub struct PlanningView {
    oid: u32,
    name: &'static str,
    /// The description that `\d+` shows.
    pub(crate) comment: &'static str,
    query: &'static str,
}

/// The built-in relations that the SELECT privilege on `legs` also covers.
const READ_WITH_LEGS: [&str; 7] = [
    "changes",
    "airplane_rotations",
    "airplane_legs",
    "open_legs",
    "block_hours",
    "ground_times",
    "type_mismatches",
];

/// Whether the SELECT privilege on `legs` also covers this built-in relation of the `public` schema.
pub fn is_read_with_legs(relation: &str) -> bool {
    READ_WITH_LEGS.contains(&relation)
}

static VIEWS: [PlanningView; 5] = [
    PlanningView {
        oid: 16800,
        name: "airplane_legs",
        comment: "The legs of each airplane, in local time too, and how long it has stood before each.",
        query: include_str!("planning_views/airplane_legs.sql"),
    },
    PlanningView {
        oid: 16810,
        name: "open_legs",
        comment: "Legs that wait for a rotation: those that other carriers operate need none.",
        query: include_str!("planning_views/open_legs.sql"),
    },
    PlanningView {
        oid: 16820,
        name: "block_hours",
        comment: "How many legs an airplane departs with on a day, in UTC, and how long they take.",
        query: include_str!("planning_views/block_hours.sql"),
    },
    PlanningView {
        oid: 16830,
        name: "ground_times",
        comment: "The time between each leg and the next one of its rotation or airplane, and how much of it is to spare.",
        query: include_str!("planning_views/ground_times.sql"),
    },
    PlanningView {
        oid: 16840,
        name: "type_mismatches",
        comment: "Legs that are planned for another aircraft type than that of their airplane.",
        query: include_str!("planning_views/type_mismatches.sql"),
    },
];

/// Returns the built-in views as catalog entries.
pub(super) fn planning_views() -> impl Iterator<Item = Arc<View>> {
    VIEWS.iter().map(|view| {
        Arc::new(View {
            oid: view.oid,
            schema: PUBLIC.to_owned(),
            name: view.name.to_owned(),
            columns: Vec::new(),
            query: view.query.trim_end().to_owned(),
            owner: super::BOOTSTRAP_ROLE.0.to_owned(),
            built_in: Some(view),
        })
    })
}
