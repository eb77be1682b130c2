//! The fixtures that the unit tests share.

use std::path::PathBuf;
use std::sync::Arc;

use rotabase_engine::db::DbOptions;
use rotabase_engine::feed::Feed as _;
use rotabase_model::{Happened, MemoryFeed};

use crate::follower::Follower;
use crate::history::Retention;
use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, Range, ReadRows, break_if};
use crate::store::Store;
use crate::store::snapshot::Snapshot;
use crate::{ProjectionOptions, Projections};

/// Keys with their values.
pub(crate) type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// A feed, and a temporary directory for the named stores that follow it.
pub(crate) struct Fixture {
    pub(crate) feed: Arc<MemoryFeed>,
    directory: tempfile::TempDir,
}

impl Fixture {
    /// Creates an empty feed that returns up to `read_max` entries per read.
    pub(crate) fn new(shards: u16, read_max: usize) -> Self {
        Self { feed: MemoryFeed::new(shards, read_max), directory: tempfile::tempdir().unwrap() }
    }

    /// Creates a feed of three shards with these events.
    pub(crate) fn of(happened: &[Happened]) -> Self {
        let fixture = Self::new(3, 100);
        fixture.feed.append(happened);
        fixture
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn store(&self, name: &str) -> Store {
        Store::open(&self.path(name), self.feed.shards(), &DbOptions::default()).unwrap()
    }

    /// Opens a follower without running a step.
    pub(crate) fn follower(&self, name: &str) -> Follower {
        Follower::open(self.store(name), self.feed.as_feed(), Retention::default()).unwrap()
    }

    /// Returns the result of the whole feed.
    pub(crate) fn snapshot(&self) -> Snapshot {
        self.follower("rows").catch_up()
    }

    /// Starts the projections of a node, in the directory `node`.
    pub(crate) fn projections(&self) -> Arc<Projections> {
        let options = ProjectionOptions::default();
        Projections::open(&self.path("node"), self.feed.as_feed(), options).unwrap()
    }
}

impl Follower {
    /// Applies the whole feed, and returns the result.
    pub(crate) fn catch_up(&mut self) -> Snapshot {
        while self.step().unwrap() {}
        assert!(self.is_caught_up());
        self.snapshot()
    }
}

/// Returns the first `rows_max` rows of a scan.
pub(crate) fn scan(
    rows: &impl ReadRows,
    range: &Range,
    direction: Direction,
    rows_max: usize,
) -> Rows {
    let mut found = Vec::new();
    rows.visit(range, direction, &mut |key, value| {
        found.push((key.to_vec(), value.to_vec()));
        Ok(break_if(found.len() == rows_max))
    })
    .unwrap();
    found
}

/// Returns all rows except those of the `META` table.
pub(crate) fn contents(rows: &impl ReadRows) -> Rows {
    let all = Range { from: Key::table(table::POSITIONS), to: None };
    scan(rows, &all, Direction::Forward, usize::MAX)
}

/// Returns the rows of the schedule, without positions and histories.
pub(crate) fn schedule(rows: &impl ReadRows) -> Rows {
    let mut rows = contents(rows);
    rows.retain(|(key, _)| (table::COUNTS..table::LEG_HISTORY).contains(&key[0]));
    rows
}

/// Asserts that the rows agree with their indexes, violations and histories.
#[track_caller]
pub(crate) fn assert_verifies(snapshot: &Snapshot) {
    assert_eq!(crate::verify(snapshot).unwrap().findings, Vec::<String>::new());
}
