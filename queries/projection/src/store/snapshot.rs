//! Snapshots: the consistent views of the projections that statements read.

use std::fmt;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::Positions;

use super::StoreSnapshot;
use super::absent::Absent;
use super::overlay::Pending;
use crate::layout::key::Key;
use crate::layout::rows::{
    Direction, Range, RangeWalker, ReadRows, Result, Visitor, Walker, scan_each,
};

/// A consistent state of all projections: every relation reflects the same feed positions. Cloning is cheap. A snapshot
/// pins old row versions, so it should not outlive its statement.
#[derive(Clone)]
pub struct Snapshot(Arc<SnapshotInner>);

#[derive(Clone, Default)]
struct SnapshotInner {
    base: Base,
    // Changes on top of `base`: an open transaction's writes, or the reversals for a past state.
    pending: Pending,
    positions: Positions,
    // The newest timestamp applied.
    newest: Timestamp,
    // The point in time of a past snapshot.
    as_of: Option<Timestamp>,
    // Whether `as_of` only makes the shards consistent for a transaction, which reads the snapshot as the present.
    is_transaction_base: bool,
    // A past snapshot without its uncommitted events, which `pending` mixes with the reversals.
    committed: Option<Snapshot>,
    feed: Option<Arc<dyn Feed>>,
    // The plan beneath a scenario's rows.
    plan: Option<Snapshot>,
}

/// The stored rows beneath a snapshot's pending changes. `Nothing` means that all rows are in memory.
#[derive(Clone, Default)]
pub(crate) enum Base {
    #[default]
    Nothing,
    Store(StoreSnapshot),
    /// The node has no projections, so every read fails.
    Absent(Arc<Absent>),
}

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Snapshot").field(&self.0.positions).finish()
    }
}

impl Snapshot {
    /// Returns a snapshot of an empty database, without a feed.
    pub fn empty() -> Self {
        Self(Arc::default())
    }

    /// Returns the snapshot of a node without projections. Reads of its rows fail, and those of `feed` must fail too.
    pub(crate) fn absent(feed: Arc<dyn Feed>) -> Self {
        let base = Base::Absent(Arc::default());
        Self(Arc::new(SnapshotInner { base, feed: Some(feed), ..SnapshotInner::default() }))
    }

    /// Returns the state of a node without projections, if this is its snapshot.
    pub(crate) fn as_absent(&self) -> Option<&Absent> {
        match &self.0.base {
            Base::Absent(absent) => Some(absent),
            Base::Nothing | Base::Store(_) => None,
        }
    }

    /// Creates a snapshot of a store that is applied up to `positions`. `newest` is the newest applied timestamp.
    pub(crate) fn new(
        rows: StoreSnapshot,
        positions: Positions,
        newest: Timestamp,
        feed: Arc<dyn Feed>,
    ) -> Self {
        let (base, feed) = (Base::Store(rows), Some(feed));
        Self(Arc::new(SnapshotInner { base, positions, newest, feed, ..SnapshotInner::default() }))
    }

    /// Returns this snapshot without the uncommitted events of an open transaction.
    #[must_use]
    pub fn committed(&self) -> Self {
        if let Some(committed) = &self.0.committed {
            return committed.clone();
        }
        // In a past snapshot, `pending` holds reverted rows instead of uncommitted events, so keep it.
        if self.0.pending.is_empty() || self.0.as_of.is_some() {
            return self.clone();
        }
        let SnapshotInner { base, positions, newest, feed, .. } = &*self.0;
        Self(Arc::new(SnapshotInner {
            base: base.clone(),
            positions: positions.clone(),
            newest: *newest,
            feed: feed.clone(),
            ..SnapshotInner::default()
        }))
    }

    /// Marks this snapshot as the view of a scenario on top of `plan`.
    #[must_use]
    pub fn above_plan(mut self, plan: Self) -> Self {
        Arc::make_mut(&mut self.0).plan = Some(plan);
        self
    }

    /// Returns the plan if this snapshot shows a scenario, and otherwise this snapshot.
    pub fn plan(&self) -> &Self {
        self.0.plan.as_ref().unwrap_or(self)
    }

    /// Returns this snapshot without the rows of a scenario, and without uncommitted events.
    #[must_use]
    pub fn committed_plan(&self) -> Self {
        self.plan().committed()
    }

    /// Returns the in-memory changes.
    pub fn pending(&self) -> &Pending {
        &self.0.pending
    }

    /// Returns the in-memory changes for modification. Copies the unshared ones, unless this is the only handle to the
    /// snapshot.
    pub(crate) fn pending_mut(&mut self) -> &mut Pending {
        if self.0.as_of.is_some() && self.0.committed.is_none() {
            let committed = self.clone();
            Arc::make_mut(&mut self.0).committed = Some(committed);
        }
        &mut Arc::make_mut(&mut self.0).pending
    }

    pub(crate) fn base(&self) -> Base {
        self.0.base.clone()
    }

    /// Returns the underlying store snapshot, if there is one.
    pub fn stored(&self) -> Option<&StoreSnapshot> {
        match &self.0.base {
            Base::Nothing | Base::Absent(_) => None,
            Base::Store(rows) => Some(rows),
        }
    }

    /// Returns the in-memory changes within a range, in key order. A `None` value is a deletion.
    pub fn own(&self, range: &Range) -> impl Iterator<Item = (&Key, Option<&[u8]>)> {
        self.0.pending.range(range)
    }

    /// Returns the approximate size of the in-memory changes, in bytes.
    pub fn own_bytes(&self) -> usize {
        self.0.pending.bytes()
    }

    /// Returns the state at `at`, which consists of `pending` on top of `base`.
    pub(crate) fn with_past_rows(&self, at: Timestamp, base: Base, pending: Pending) -> Self {
        Self(Arc::new(SnapshotInner { base, pending, as_of: Some(at), ..(*self.0).clone() }))
    }

    /// Labels this snapshot as the state at `as_of`. The caller must ensure that its rows are that state.
    pub(crate) fn labelled_as_of(&self, as_of: Timestamp) -> Self {
        Self(Arc::new(SnapshotInner { as_of: Some(as_of), ..(*self.0).clone() }))
    }

    /// Returns the point in time of a past snapshot, or `None` for a current one.
    pub fn as_of(&self) -> Option<Timestamp> {
        self.0.as_of
    }

    /// Marks a past snapshot as the one that a transaction reads as the present.
    #[must_use]
    pub fn into_transaction_base(mut self) -> Self {
        Arc::make_mut(&mut self.0).is_transaction_base = true;
        self
    }

    /// Like [`Self::as_of`], but only for a point in time that a client has requested.
    pub fn travel_time(&self) -> Option<Timestamp> {
        self.0.as_of.filter(|_| !self.0.is_transaction_base)
    }

    /// Returns the newest timestamp applied to the underlying store. In a past snapshot, it may be later than
    /// [`Self::as_of`].
    pub fn newest(&self) -> Timestamp {
        self.0.newest
    }

    /// Returns whether both handles refer to the same snapshot. This compares identity, not contents.
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns the positions up to which the snapshot contains every entry. It may also contain some later entries. A
    /// past snapshot omits the entries with a timestamp after [`Self::as_of`].
    pub fn positions(&self) -> &Positions {
        &self.0.positions
    }

    /// Returns the feed that the snapshot was built from.
    pub fn feed(&self) -> Option<&Arc<dyn Feed>> {
        self.0.feed.as_ref()
    }
}

impl ReadRows for Base {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        match self {
            Self::Nothing => Ok(None),
            Self::Absent(_) => Err(StoreError::NoProjections),
            Self::Store(rows) => rows.get(key, read),
        }
    }

    fn walk<K: AsRef<[u8]>>(&self, keys: &[K], read: &mut Walker<'_>) -> Result<()> {
        match self {
            Self::Nothing => Ok(()),
            Self::Absent(_) => Err(StoreError::NoProjections),
            Self::Store(rows) => rows.walk(keys, read),
        }
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        match self {
            Self::Nothing => Ok(()),
            Self::Absent(_) => Err(StoreError::NoProjections),
            Self::Store(rows) => rows.visit(range, direction, visitor),
        }
    }
}

impl ReadRows for Snapshot {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        let SnapshotInner { base, pending, .. } = &*self.0;
        if pending.is_empty() { base.get(key, read) } else { pending.get_above(base, key, read) }
    }

    fn walk<K: AsRef<[u8]>>(&self, keys: &[K], read: &mut Walker<'_>) -> Result<()> {
        let SnapshotInner { base, pending, .. } = &*self.0;
        if pending.is_empty() {
            return base.walk(keys, read);
        }
        for (at, key) in keys.iter().enumerate() {
            pending.get_above(base, key.as_ref(), |value| read(at, value))?;
        }
        Ok(())
    }

    fn walk_ranges(&self, ranges: &[Range], read: &mut RangeWalker<'_>) -> Result<()> {
        let is_unchanged = |range: &Range| range.is_empty() || self.own(range).next().is_none();
        match self.stored() {
            Some(stored) if ranges.iter().all(is_unchanged) => stored.walk_ranges(ranges, read),
            _ => scan_each(self, ranges, read),
        }
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        let SnapshotInner { base, pending, .. } = &*self.0;
        if pending.is_empty() {
            base.visit(range, direction, visitor)
        } else {
            pending.visit_above(base, range, direction, visitor)
        }
    }
}

/// A snapshot whose ranges are read through its copies of small tables, unless they have
/// in-memory changes. A range must lie within one table.
#[derive(Debug)]
pub struct CachedRows<'s>(pub &'s Snapshot);

impl ReadRows for CachedRows<'_> {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        self.0.get(key, read)
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        match self.0.stored() {
            Some(stored) if !range.is_empty() && self.0.own(range).next().is_none() => {
                stored.caches().visit(stored, range, direction, visitor)
            }
            _ => self.0.visit(range, direction, visitor),
        }
    }
}
