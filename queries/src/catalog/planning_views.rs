//! Views that every database has: what planners ask for often, as queries over the tables.
//!
//! A view of the same name that a user has made stands before them, so that programs go on as they were written. What a
//! built-in view names itself are the built-in relations, whatever stands before these.

use std::sync::Arc;

use super::{PUBLIC, View};
use crate::column::ColumnSource;
use crate::error::Result;
use crate::exec::ExecContext;
use crate::instant::Instant;
use crate::relation::{Access, Relation, RelationSchema, RowScan};
use crate::types::Datum;

/// A view that every database has.
#[derive(Debug, PartialEq, Eq)]
pub struct PlanningView {
    oid: u32,
    name: &'static str,
    /// What it is, for `\d+`.
    pub(crate) comment: &'static str,
    query: &'static str,
}

/// The relations beside `legs` that whoever may read these may read as well.
const READ_WITH_LEGS: [&str; 7] = [
    "changes",
    "airplane_rotations",
    "airplane_legs",
    "open_legs",
    "block_hours",
    "ground_times",
    "type_mismatches",
];

/// Whether the privilege to read `legs` is one to read this built-in relation of schema `public`.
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

/// These views as a catalog has them.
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

/// A relation as a built-in view reads it: for everybody who may read the view.
#[derive(Debug)]
pub(crate) struct ReadByView {
    relation: Arc<dyn Relation>,
    view: Arc<RelationSchema>,
}

impl ReadByView {
    pub(crate) fn relation(
        relation: Arc<dyn Relation>,
        view: &'static PlanningView,
    ) -> Arc<dyn Relation> {
        let view = Arc::new(RelationSchema::view(view.oid, view.name, Vec::new()));
        Arc::new(Self { relation, view })
    }
}

impl Relation for ReadByView {
    fn schema(&self) -> &Arc<RelationSchema> {
        self.relation.schema()
    }

    fn guard(&self) -> &Arc<RelationSchema> {
        &self.view
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &Access,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        self.relation.scan(context, access, columns)
    }

    fn is_key(&self, index: usize, columns: usize) -> bool {
        self.relation.is_key(index, columns)
    }

    fn find(
        &self,
        context: &ExecContext,
        index: usize,
        key: &[Datum],
        columns: &[usize],
        out: &mut Vec<Datum>,
    ) -> Result<bool> {
        self.relation.find(context, index, key, columns, out)
    }

    fn columns(
        &self,
        context: &ExecContext,
        columns: &[usize],
    ) -> Result<Option<Arc<dyn ColumnSource>>> {
        self.relation.columns(context, columns)
    }

    fn finds_more(&self, context: &ExecContext, access: &Access, entries: u64) -> Result<bool> {
        self.relation.finds_more(context, access, entries)
    }

    fn keeps_columns(&self, columns: &[usize]) -> bool {
        self.relation.keeps_columns(columns)
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        self.relation.count(context)
    }

    fn estimate(&self) -> u64 {
        self.relation.estimate()
    }

    fn has_past(&self) -> bool {
        self.relation.has_past()
    }

    fn instant(&self) -> Option<&Arc<Instant>> {
        self.relation.instant()
    }
}
