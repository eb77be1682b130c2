//! Reports a node's in-memory queues and caches, so that callers can check that they stay within their limits and drain
//! when idle.

use std::sync::atomic::Ordering;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{CommitStep, Entry};
use rotabase_engine::index::Prepared;
use rotabase_engine::log::RowKind;
use rotabase_engine::position::LogIndex;

use crate::leader::reply::QUEUE_JOBS_MAX;
use crate::node::Node;
use crate::shard::Shard;
use crate::transactions::reservation::WAITERS_MAX;
use crate::transactions::write::WRITES_MAX;

/// The current usage and the limit of one bounded resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryUse {
    /// The resource's description.
    pub what: &'static str,
    /// The current usage.
    pub held: usize,
    /// The maximum allowed usage.
    pub limit: usize,
}

impl MemoryUse {
    /// Returns whether the usage exceeds the limit.
    pub fn is_over_limit(&self) -> bool {
        self.held > self.limit
    }
}

impl<D: Domain> Node<D> {
    /// Returns the usage of the node's bounded queues and caches.
    pub fn memory_report(&self) -> Vec<MemoryUse> {
        let usage = |what, held, limit| MemoryUse { what, held, limit };
        let open = self.inner.open_writes.load(Ordering::Acquire);
        let (feed, feed_limit) = self.inner.feed.recent_bytes();
        let mut all = vec![
            usage("open multi-part statements", open, WRITES_MAX.get()),
            usage("cached log bytes per shard", feed, feed_limit),
        ];

        for shard in self.inner.shards.iter() {
            let jobs = shard.queue.jobs();
            let commands = shard.queue.commands();
            let (_, waiting) = shard.reservations.counts();
            all.extend([
                usage("queued jobs per shard", jobs, QUEUE_JOBS_MAX.get()),
                usage("queued commands per shard", commands, shard.queue.commands_limit()),
                usage("waiters for aggregates", waiting, WAITERS_MAX.get()),
            ]);
        }
        all
    }

    /// Counts the applied prepares that have no outcome and are missing from memory. This must always be zero, because
    /// open prepares survive leader changes and restarts.
    ///
    /// # Errors
    ///
    /// If the log cannot be read.
    pub fn forgotten_prepares(&self) -> Result<usize, StoreError> {
        let mut forgotten = 0;
        for shard in self.inner.shards.iter() {
            let state = shard.applied.lock();
            let applied = LogIndex(state.log_id.map_or(0, |last| last.index));
            for prepared in shard.log.index().prepared(shard.id)? {
                let open = state.prepared.get(&prepared.attempt);
                let remembered = open.is_some_and(|open| open.prepares.contains(&prepared.index));
                if prepared.index <= applied
                    && !remembered
                    && !shard.has_outcome(&prepared, applied)?
                {
                    forgotten += 1;
                }
            }
        }
        Ok(forgotten)
    }

    /// Describes the state held for unfinished statements and transactions. The list is empty on an idle, healthy
    /// cluster. For shards led elsewhere only logged prepares count, because other state may remain until this node
    /// leads again.
    pub fn unfinished(&self) -> Vec<String> {
        let mut all = Vec::new();
        let mut note = |what: &str, count: usize| {
            if count > 0 {
                all.push(format!("{count} {what}"));
            }
        };
        note("open multi-part statements", self.inner.open_writes.load(Ordering::Acquire));
        for shard in self.inner.shards.iter() {
            note("prepared transactions", shard.applied.lock().prepared.len());
            if shard.leads() {
                shard.unfinished(&mut note);
            }
        }
        all
    }
}

impl<D: Domain> Shard<D> {
    /// Returns whether the log has a prepare's outcome at or before `up_to`. Scans the log, because the stored list of
    /// open prepares may lag.
    fn has_outcome(&self, of: &Prepared, up_to: LogIndex) -> Result<bool, StoreError> {
        let rows = self.log.read(self.id, of.index..LogIndex(up_to.0 + 1), usize::MAX)?;
        for row in rows.into_iter().filter(|row| row.kind == RowKind::Events) {
            if let CommitStep::Outcome { attempt, prepared, .. } = Entry::decode(row.payload)?.step
                && (attempt, prepared) == (of.attempt, of.index)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn unfinished(&self, note: &mut impl FnMut(&str, usize)) {
        let (held, waiting) = self.reservations.counts();
        note("reserved aggregates", held);
        note("waiters for aggregates", waiting);
        note("orphans", self.orphans.lock().len());
        note("waiting commands", self.queue.commands());
        note("statement parts", self.parts.load(Ordering::Acquire));
        let part_orders = self.part_orders.lock();
        note("orders", part_orders.orders.len() + part_orders.aborted.len());
    }
}
