//! Copies the committed transactions of a stopped node's logs into logs with another shard count.
//!
//! 1. `order` reads the old logs, and sorts the positions of their transactions. The events stay on disk.
//! 2. `timestamps` separates the transactions of a batch, whose order only their common entry has recorded.
//! 3. `writer` logs each transaction as one entry or as a two-phase commit, on a new timeline.
//!
//! Events keep their payloads, versions, metadata and microseconds. Void entries, aborts and memberships are omitted.

mod order;
#[cfg(test)]
mod tests;
mod timestamps;
mod writer;

use std::ops::Range;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::Entry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogRow, LogStore};
use rotabase_engine::position::{LogIndex, ShardId};

use self::writer::NewLogs;
use crate::torn::survey::read_entry;

/// The transactions of a node's logs, in the order in which the new logs receive them.
#[derive(Debug)]
pub struct Resharding {
    shards: u16,
    transactions: Vec<Transaction>,
    /// The numbers of the transactions, which are their offsets in `transactions`.
    order: Vec<usize>,
    shared_timestamps: usize,
}

/// A committed transaction without its events.
#[derive(Debug, Default)]
struct Transaction {
    timestamp: Timestamp,
    /// The locations of its events. Those of one shard are in the order in which they take effect.
    parts: Vec<Part>,
    /// The numbers of the transactions that wrote the preceding versions of its aggregates.
    predecessors: Vec<usize>,
    /// The new shard of its first event.
    first_shard: ShardId,
    /// Whether other new shards receive events too.
    spans_shards: bool,
}

/// Consecutive events of an entry in the old logs.
#[derive(Debug)]
struct Part {
    shard: ShardId,
    index: LogIndex,
    ordinals: Range<usize>,
}

impl Resharding {
    /// Reads the logs, which must have no torn transactions and no repeated versions. Counts every entry as committed.
    ///
    /// Returns `None` if no order of the transactions keeps the versions of all aggregates in order. Only a repair of
    /// repeated versions can leave such logs.
    pub fn plan(log: &LogStore, shards: u16) -> Result<Option<Self>, StoreError> {
        let (mut transactions, origins) = order::collect(log, shards)?;
        let Some(order) = order::sort(&transactions, &origins) else { return Ok(None) };

        let shared_timestamps = timestamps::separate(&mut transactions, &order);
        Ok(Some(Self { shards, transactions, order, shared_timestamps }))
    }

    /// Returns the number of committed events.
    pub fn events(&self) -> u64 {
        self.transactions.iter().flat_map(|it| &it.parts).map(Part::events).sum()
    }

    /// Returns the number of transactions that get the timestamp of the previous one, because their microsecond has no
    /// free timestamp.
    pub fn shared_timestamps(&self) -> usize {
        self.shared_timestamps
    }

    /// Passes the entries of the new logs to `append`, in order within each shard. They still need a
    /// [`crate::rebootstrap`]. `random` selects their timeline, and `progress` receives the number of copied events.
    pub fn write(
        self,
        log: &LogStore,
        random: u64,
        append: &mut dyn FnMut(ShardId, Vec<LogRow>) -> Result<(), StoreError>,
        progress: &mut dyn FnMut(u64),
    ) -> Result<(), StoreError> {
        let mut logs = NewLogs::new(self.shards, random, append);
        // The transactions of a batch follow each other, so one cached entry avoids decoding it for each of them.
        let mut cached: Option<((ShardId, LogIndex), Entry)> = None;
        let mut copied = 0;

        for transaction in self.order.iter().map(|number| &self.transactions[*number]) {
            let mut writer = logs.begin(transaction.timestamp, transaction.first_shard);
            for part in &transaction.parts {
                let location = (part.shard, part.index);
                let entry = match cached.take() {
                    Some((at, entry)) if at == location => entry,
                    _ => read_entry(log, part.shard, part.index)?,
                };

                for event in part.ordinals.clone().map(|ordinal| entry.events.at(ordinal)) {
                    writer.push(event, &entry.metadata[usize::from(event.metadata)])?;
                }
                cached = Some((location, entry));

                copied += part.events();
                progress(copied);
            }
            writer.commit()?;
        }
        logs.flush()
    }
}

impl Part {
    fn events(&self) -> u64 {
        u64::try_from(self.ordinals.len()).expect("a usize fits 64 bits")
    }
}
