//! Finds the committed transactions of all shards, and puts them into one order.
//!
//! The order is that of the projections' verdicts: by timestamp, and then by [`Origin`]. An aggregate's versions take
//! precedence, because its timestamps can be equal, or decrease after a repair of repeated versions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::ops::Range;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{Attempt, Entry};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::LogStore;
use rustc_hash::FxHashMap;
use uuid::Uuid;

use super::{Part, Transaction};
use crate::placement::shard_of_encoded;
use crate::torn::survey::Survey;

/// Orders the transactions that share a timestamp. Their numbers, which follow the shards' logs, break the last ties.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// A transaction within one entry, or one without an id.
    Entry,
    /// A two-phase commit with this transaction id.
    Transaction(Uuid),
}

/// The transactions of the entries that have been read so far.
#[derive(Debug, Default)]
struct Collector {
    /// The new shard count.
    shards: u16,
    transactions: Vec<Transaction>,
    origins: Vec<Origin>,
    /// The number of each two-phase commit's transaction.
    attempts: BTreeMap<Attempt, usize>,
    /// The number of the last transaction of each aggregate in the current shard.
    last_writers: FxHashMap<Vec<u8>, usize>,
}

/// Returns the committed transactions, and the origin of each. `shards` is the new shard count.
pub(super) fn collect(
    log: &LogStore,
    shards: u16,
) -> Result<(Vec<Transaction>, Vec<Origin>), StoreError> {
    let survey = Survey::of(log)?;
    let mut collector = Collector { shards, ..Collector::default() };

    for shard in log.shards() {
        collector.last_writers.clear();
        survey.each_effective(log, shard, |index, entry| {
            // Prepared events have the timestamp of their decision.
            let commit = entry.step.attempt().and_then(|it| survey.attempts[&it].commit.as_ref());
            let timestamp = commit.map_or(entry.timestamp, |(timestamp, _)| *timestamp);

            for ordinals in runs(entry) {
                let number = collector.transaction_of(entry, ordinals.start, timestamp);
                collector.add(number, entry, Part { shard, index, ordinals });
            }
            Ok(())
        })?;
    }
    Ok((collector.transactions, collector.origins))
}

/// Returns the ordinals of each transaction's events in an entry. Without an id, only metadata distinguishes them.
fn runs(entry: &Entry) -> Vec<Range<usize>> {
    let identity = |ordinal| {
        let metadata = entry.events.at(ordinal).metadata;
        entry.metadata[usize::from(metadata)].transaction.ok_or(metadata)
    };

    let mut runs: Vec<Range<usize>> = Vec::new();
    for ordinal in 0..entry.events.len() {
        match runs.last_mut() {
            Some(run) if identity(run.start) == identity(ordinal) => run.end += 1,
            _ => runs.push(ordinal..ordinal + 1),
        }
    }
    runs
}

impl Collector {
    /// Returns the number of the transaction whose events in `entry` start at `ordinal`, and adds it if it is new.
    fn transaction_of(&mut self, entry: &Entry, ordinal: usize, timestamp: Timestamp) -> usize {
        let (next, attempt) = (self.transactions.len(), entry.step.attempt());
        let number = attempt.map_or(next, |it| *self.attempts.entry(it).or_insert(next));
        if number < next {
            return number;
        }

        let event = entry.events.at(ordinal);
        let id = attempt.and(entry.metadata[usize::from(event.metadata)].transaction);
        self.origins.push(id.map_or(Origin::Entry, Origin::Transaction));
        self.transactions.push(Transaction {
            timestamp,
            parts: Vec::with_capacity(1),
            first_shard: shard_of_encoded(event.aggregate, self.shards),
            ..Transaction::default()
        });
        number
    }

    fn add(&mut self, number: usize, entry: &Entry, part: Part) {
        let transaction = &mut self.transactions[number];
        for ordinal in part.ordinals.clone() {
            let aggregate = entry.events.at(ordinal).aggregate;
            let previous = self.last_writers.get(aggregate).copied();
            if previous == Some(number) {
                continue;
            }

            self.last_writers.insert(aggregate.to_vec(), number);
            transaction.spans_shards |=
                shard_of_encoded(aggregate, self.shards) != transaction.first_shard;
            if transaction.predecessors.last().copied() != previous {
                transaction.predecessors.extend(previous);
            }
        }
        transaction.parts.push(part);
    }
}

/// Returns the transactions' numbers, each after those of its predecessors. Returns `None` if they form a cycle.
pub(super) fn sort(transactions: &[Transaction], origins: &[Origin]) -> Option<Vec<usize>> {
    let rank = |number: usize| Reverse((transactions[number].timestamp, origins[number], number));
    let mut candidates: BinaryHeap<_> = (0..transactions.len()).map(rank).collect();
    // The transactions whose turn came too early, by the predecessor that they wait for.
    let mut waiting: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    let mut is_placed = vec![false; transactions.len()];
    let mut order = Vec::with_capacity(transactions.len());

    while let Some(Reverse((.., number))) = candidates.pop() {
        if let Some(missing) = transactions[number].predecessors.iter().find(|it| !is_placed[**it])
        {
            waiting.entry(*missing).or_default().push(number);
            continue;
        }

        is_placed[number] = true;
        order.push(number);
        candidates.extend(waiting.remove(&number).into_iter().flatten().map(rank));
    }
    waiting.is_empty().then_some(order)
}
