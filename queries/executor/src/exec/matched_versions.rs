//! Collects the streams whose rows have met a statement's condition on `version`. Its commit requires those versions.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use rotabase_engine::schedule::AggregateId;
use rotabase_values::error::{Result, error};

use super::tracked::{Derived, Tracked};
use crate::relation::RelationSchema;
use crate::tables::Target;

/// The maximum number of streams whose versions one statement can require.
const STREAMS_MAX: usize = 1 << 20;

/// A relation whose column `version` counts the events of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versioned {
    /// A writable table.
    Table(Target),
    /// The table `events`.
    Events,
}

impl Versioned {
    /// Classifies a relation.
    pub fn of(schema: &RelationSchema) -> Option<Self> {
        let is_events = Tracked::of(schema) == Some(Self::Events.tracked());
        Target::of_relation(schema).map(Self::Table).or(is_events.then_some(Self::Events))
    }

    fn tracked(self) -> Tracked {
        match self {
            Self::Table(table) => Tracked::of_table(table),
            Self::Events => Tracked::Derived(Derived::Events),
        }
    }
}

#[derive(Debug)]
pub(super) struct MatchedVersions {
    /// The tables whose `version` the statement tests.
    tables: Vec<Tracked>,
    streams: Mutex<BTreeSet<AggregateId>>,
}

impl MatchedVersions {
    pub(super) fn new(tables: &[Versioned]) -> Self {
        let tables = tables.iter().copied().map(Versioned::tracked).collect();
        Self { tables, streams: Mutex::default() }
    }

    pub(super) fn covers(&self, relation: Tracked) -> bool {
        self.tables.contains(&relation)
    }

    pub(super) fn extend(&self, matched: impl Iterator<Item = AggregateId>) {
        let mut streams = self.streams.lock();
        if streams.len() <= STREAMS_MAX {
            streams.extend(matched);
        }
    }

    /// Takes the streams. Fails with 54000 if some were left out.
    pub(super) fn take(&self) -> Result<BTreeSet<AggregateId>> {
        let streams = std::mem::take(&mut *self.streams.lock());
        if streams.len() > STREAMS_MAX {
            return Err(error!(
                PROGRAM_LIMIT_EXCEEDED,
                "a condition on version can match at most {STREAMS_MAX} streams"
            )
            .with_hint("Use several statements, or test revision instead."));
        }
        Ok(streams)
    }
}
