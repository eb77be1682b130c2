//! The snapshot that a transaction's queries read: a snapshot of the projections with the transaction's own events
//! applied on top.

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{Positions, Version};
use rotabase_engine::schedule::AggregateId;
use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;

use super::draft::Draft;

/// The maximum number of own events with which a transaction still advances to a newer snapshot. Advancing reapplies
/// all of them, so a larger transaction keeps its current base.
pub(crate) const EVENTS_MOVED_MAX: usize = 1000;

/// The number of events that are applied between checks of the memory limit.
const FOLDED_AT_ONCE: usize = 4096;

/// A transaction's base snapshot and its own events on top.
#[derive(Debug, Default)]
pub(super) struct View {
    /// The snapshot on which commands are decided. `None` until the first statement reads.
    base: Option<Snapshot>,
    /// The base with a prefix of the transaction's events applied, and the length of that prefix.
    above: Option<(Snapshot, usize)>,
    /// The log positions of the first base.
    first: Option<Positions>,
}

impl View {
    /// Returns the snapshot without the transaction's events.
    pub(super) fn base(&self) -> Option<&Snapshot> {
        self.base.as_ref()
    }

    /// Returns the log positions of the transaction's first snapshot.
    pub(super) fn first(&self) -> Positions {
        self.first.clone().unwrap_or_default()
    }

    /// Returns the memory that the applied own events use, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.above.as_ref().map_or(0, |(above, _)| above.own_bytes())
    }

    /// Sets the first base, which contains everything up to the positions `first`.
    pub(super) fn begin(&mut self, base: Snapshot, first: Positions) {
        self.first = Some(first);
        self.base = Some(base);
    }

    /// Moves the base to `newest`, unless `fixed` is set or the draft cannot be rebased. Returns each written aggregate
    /// whose base version changed, with its old version.
    pub(super) fn advance(
        &mut self,
        newest: &Snapshot,
        fixed: bool,
        draft: &mut Draft,
    ) -> Result<Vec<(AggregateId, Version)>> {
        let mut moved = Vec::new();
        match &self.base {
            None => self.first = Some(newest.positions().clone()),
            Some(base) => {
                if fixed || base.is(newest) || draft.events().len() > EVENTS_MOVED_MAX {
                    return Ok(moved);
                }
                match draft.move_to(newest)? {
                    Some(others) => moved = others,
                    None => return Ok(moved),
                }
            }
        }
        draft.forget_unwritten();
        self.base = Some(newest.clone());
        self.above = None;
        Ok(moved)
    }

    /// Returns the base with all own events applied. Calls `charge` with the view's size as it grows.
    pub(super) fn snapshot(
        &mut self,
        draft: &Draft,
        now: i64,
        charge: &mut dyn FnMut(usize) -> Result<()>,
    ) -> Result<Snapshot> {
        let Some(base) = &self.base else { return Ok(Snapshot::empty()) };
        let events = draft.events();
        if events.is_empty() {
            return Ok(base.clone());
        }
        let timestamp = Timestamp::from_microseconds(now);
        let (mut above, mut folded) = self.above.take().unwrap_or_else(|| (base.clone(), 0));
        while folded < events.len() {
            let end = events.len().min(folded + FOLDED_AT_ONCE);
            above = above.with_more(timestamp, &events[folded..end])?;
            folded = end;
            charge(above.own_bytes())?;
        }
        self.above = Some((above.clone(), folded));
        Ok(above)
    }

    /// Returns the number of own events that are not applied to the view yet.
    pub(super) fn behind(&self, draft: &Draft) -> usize {
        draft.events().len() - self.above.as_ref().map_or(0, |(_, folded)| *folded)
    }

    /// Discards the applied events after a rollback has removed some of them.
    pub(super) fn forget_events(&mut self) {
        self.above = None;
    }
}
