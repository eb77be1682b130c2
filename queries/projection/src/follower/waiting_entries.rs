//! Holds back entries that cannot be applied yet: the entries of incomplete transactions, and the entries that depend
//! on them.
//!
//! The entries of a transaction arrive one at a time, but a reader must see all of it or none. They therefore wait here
//! until the last one arrives. A later entry of the same shard waits only if it has an aggregate in common with a held
//! one, because the fold needs only each aggregate's events in order. Transactions cannot deadlock here, because each
//! reserves its aggregates from its first prepare to its last outcome.
//!
//! If the held entries together exceed [`WAITING_BYTES_MAX`], all their incomplete transactions are *opened*
//! ([`PartialTransactions`]). These are then applied entry by entry, and no snapshot is published until they are
//! complete.
//!
//! The store records which entries were applied ahead of held ones, so that none is applied twice after a crash.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rotabase_engine::entry::{Attempt, CommittedEntry};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;

use super::partial_transactions::PartialTransactions;
use crate::layout::key::{Key, table};
use crate::layout::row::Fields;
use crate::layout::rows::{Range, ReadRows, Result, WriteRows};

/// The memory limit for all held entries, in bytes. Beyond it, their transactions are applied entry by entry. Readers
/// still see each transaction atomically, because no snapshot is published until it is complete.
const WAITING_BYTES_MAX: Threshold = Threshold::new(16 << 20, 128);

/// The estimated memory of a held event in bytes, excluding its payload.
const EVENT_BYTES: usize = 96;

/// The held entries of each shard.
#[derive(Debug)]
pub(crate) struct WaitingEntries {
    // Each queue is in log order and is never empty.
    queues: BTreeMap<ShardId, VecDeque<CommittedEntry>>,
    // The shards that have a row in the `HELD` table.
    stored: BTreeSet<ShardId>,
    // The entries applied out of order before the last restart. Kept until the shard has been reread that far.
    before: BTreeMap<ShardId, PartlyFolded>,
    bytes: usize,
    bytes_max: usize,
    // Whether an entry has been added since the last release.
    came: bool,
}

/// The progress of a shard with held entries: all entries up to `read_to` are applied, except those in `held`.
#[derive(Debug)]
pub struct PartlyFolded {
    pub read_to: LogIndex,
    pub held: BTreeSet<LogIndex>,
}

/// Reads the stored progress of each shard that has held entries.
pub fn partly_folded(rows: &impl ReadRows) -> Result<BTreeMap<ShardId, PartlyFolded>> {
    let mut all = BTreeMap::new();
    rows.each(&Range::table(table::HELD), |key, value| {
        let shard = ShardId(u16::from_be_bytes(Fields(&key[1..]).array()?));
        let mut fields = Fields(value);
        let read_to = LogIndex(u64::from_be_bytes(fields.array()?));
        let mut held = BTreeSet::new();
        while !fields.0.is_empty() {
            held.insert(LogIndex(u64::from_be_bytes(fields.array()?)));
        }
        all.insert(shard, PartlyFolded { read_to, held });
        Ok(())
    })?;
    Ok(all)
}

impl WaitingEntries {
    /// Loads the progress recorded in the store.
    pub(crate) fn read(rows: &impl ReadRows) -> Result<Self> {
        let before = partly_folded(rows)?;
        Ok(Self {
            queues: BTreeMap::new(),
            stored: before.keys().copied().collect(),
            before,
            bytes: 0,
            bytes_max: WAITING_BYTES_MAX.get(),
            came: false,
        })
    }

    /// Returns whether an entry was already applied, out of order, before the last restart.
    pub(crate) fn was_folded(&self, shard: ShardId, index: LogIndex) -> bool {
        let before = self.before.get(&shard);
        before.is_some_and(|it| index <= it.read_to && !it.held.contains(&index))
    }

    /// Returns whether an entry must be held. The check is conservative: the next [release](Self::release) frees an
    /// entry that was held needlessly.
    pub(crate) fn holds(&self, entry: &CommittedEntry, open: &PartialTransactions) -> bool {
        if planted::has(Bug::HalfShown) {
            return false;
        }
        self.queues.contains_key(&entry.shard)
            || part_of(entry).is_some_and(|(attempt, _)| !open.contains(attempt))
    }

    /// Holds an entry, which must follow all held entries of its shard.
    pub(crate) fn hold(&mut self, entry: CommittedEntry) {
        self.bytes += bytes_of(&entry);
        self.came = true;
        self.queues.entry(entry.shard).or_default().push_back(entry);
    }

    /// Returns whether the held entries exceed the memory limit.
    pub(crate) fn is_full(&self) -> bool {
        self.bytes > self.bytes_max
    }

    /// Removes and returns the entries that can be applied now, in a valid order. A transaction is released only as a
    /// whole, unless it is already partially applied.
    pub(crate) fn release(&mut self, open: &PartialTransactions) -> Vec<CommittedEntry> {
        let mut released = Vec::new();
        if std::mem::take(&mut self.came) {
            while self.release_unblocked(&|attempt| open.contains(attempt), &mut released) {}
        }
        released
    }

    /// Removes and returns all entries, in log order per shard. The caller must track the incomplete transactions as
    /// partial.
    pub(crate) fn release_all(&mut self) -> Vec<CommittedEntry> {
        (self.came, self.bytes) = (false, 0);
        std::mem::take(&mut self.queues).into_values().flatten().collect()
    }

    /// Moves the unblocked entries to `released`, and returns whether there were any. Entries that this unblocks need
    /// another call.
    fn release_unblocked(
        &mut self,
        is_open: &dyn Fn(Attempt) -> bool,
        released: &mut Vec<CommittedEntry>,
    ) -> bool {
        let free = self.unblocked(is_open);
        let before = released.len();
        for (shard, places) in free {
            let Some(queue) = self.queues.remove(&shard) else { continue };
            let mut kept = VecDeque::with_capacity(queue.len() - places.len());
            for (place, entry) in queue.into_iter().enumerate() {
                if places.contains(&place) {
                    self.bytes = self.bytes.saturating_sub(bytes_of(&entry));
                    released.push(entry);
                } else {
                    kept.push_back(entry);
                }
            }
            if !kept.is_empty() {
                self.queues.insert(shard, kept);
            }
        }
        released.len() > before
    }

    /// Returns the queue indexes of the entries that can be released, by shard.
    fn unblocked(&self, is_open: &dyn Fn(Attempt) -> bool) -> BTreeMap<ShardId, BTreeSet<usize>> {
        let mut free: BTreeMap<ShardId, BTreeSet<usize>> = BTreeMap::new();
        let mut parts: BTreeMap<Attempt, Vec<(ShardId, usize)>> = BTreeMap::new();
        let mut wanted: BTreeMap<Attempt, u64> = BTreeMap::new();
        for (shard, queue) in &self.queues {
            // The aggregates that earlier held entries change. Each maps to the transaction of the earlier entry, or to
            // `None` if that entry is itself blocked.
            let mut taken: BTreeMap<&[u8], Option<Attempt>> = BTreeMap::new();
            for (place, entry) in queue.iter().enumerate() {
                let part = part_of(entry).filter(|(attempt, _)| !is_open(*attempt));
                let attempt = part.map(|(attempt, _)| attempt);
                let events = &entry.entry.events;
                let aggregates = || events.by_aggregate().map(|run| events.at(run.start).aggregate);
                let stands_in_way =
                    |holder: &Option<Attempt>| holder.is_none() || *holder != attempt;
                let blocked = aggregates().any(|id| taken.get(id).is_some_and(stands_in_way));

                match part {
                    None if !blocked => {
                        free.entry(*shard).or_default().insert(place);
                        continue;
                    }
                    Some((attempt, entries)) if !blocked => {
                        parts.entry(attempt).or_default().push((*shard, place));
                        wanted.insert(attempt, entries);
                    }
                    _ => {}
                }

                let holder = if blocked { None } else { attempt };
                taken.extend(aggregates().map(|id| (id, holder)));
            }
        }

        // A transaction is released only when all of its entries have arrived and none is blocked.
        for (attempt, places) in parts {
            let here = u64::try_from(places.len()).unwrap_or(u64::MAX);
            if wanted.get(&attempt) == Some(&here) {
                for (shard, place) in places {
                    free.entry(shard).or_default().insert(place);
                }
            }
        }
        free
    }

    /// Returns the log index up to which all entries of a shard are applied, given that the shard is read up to
    /// `read_to`.
    pub(crate) fn folded_to(&self, shard: ShardId, read_to: LogIndex) -> LogIndex {
        let first = self.queues.get(&shard).and_then(|queue| queue.front());
        first.map_or(read_to, |first| LogIndex(first.index.0.saturating_sub(1)))
    }

    /// Returns the number of transactions with held entries, and for each shard the number of them that await an entry
    /// from it.
    pub(crate) fn waiting(&self) -> (usize, BTreeMap<ShardId, u32>) {
        let missing = self.missing();
        let mut awaited = BTreeMap::new();
        for shard in missing.values().flatten().filter(|it| *it.1 > 0).map(|it| *it.0) {
            *awaited.entry(shard).or_default() += 1;
        }
        (missing.len(), awaited)
    }

    fn missing(&self) -> BTreeMap<Attempt, BTreeMap<ShardId, u32>> {
        let mut missing: BTreeMap<Attempt, BTreeMap<ShardId, u32>> = BTreeMap::new();
        for entry in self.queues.values().flatten() {
            let Some((attempt, parts)) = entry.entry.step.committed() else { continue };
            let missing =
                missing.entry(attempt).or_insert_with(|| parts.0.iter().copied().collect());
            if let Some(entries) = missing.get_mut(&entry.shard) {
                *entries = entries.saturating_sub(1);
            }
        }
        missing
    }

    /// Writes the last log index read in a shard, and the log indexes of its unapplied entries, to `rows`. Deletes the
    /// row once no entry is held and the shard has been reread as far as before the last restart.
    pub(crate) fn store(&mut self, rows: &mut impl WriteRows, shard: ShardId, read_to: LogIndex) {
        let key = || Key::table(table::HELD).bytes(&shard.0.to_be_bytes());
        if self.before.get(&shard).is_some_and(|before| before.read_to <= read_to) {
            self.before.remove(&shard);
        }
        let queue = self.queues.get(&shard);
        let before = self.before.get(&shard);
        if queue.is_none() && before.is_none() {
            if self.stored.remove(&shard) {
                rows.delete(key());
            }
            return;
        }
        let read_to_ever = before.map_or(read_to, |before| before.read_to);
        let mut value = Key::default().bytes(&read_to_ever.0.to_be_bytes());
        let unread =
            before.into_iter().flat_map(|before| before.held.range(LogIndex(read_to.0 + 1)..));
        for index in queue.into_iter().flatten().map(|entry| &entry.index).chain(unread) {
            value = value.bytes(&index.0.to_be_bytes());
        }
        rows.put(key(), &value);
        self.stored.insert(shard);
    }

    /// Overrides the memory limit.
    #[cfg(test)]
    pub(crate) fn bound(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Returns whether an entry is held.
    #[cfg(test)]
    pub(crate) fn contains(&self, shard: ShardId, index: LogIndex) -> bool {
        self.queues.get(&shard).is_some_and(|queue| queue.iter().any(|it| it.index == index))
    }
}

/// Returns the attempt and the total number of entries if `entry` belongs to a multi-entry transaction.
fn part_of(entry: &CommittedEntry) -> Option<(Attempt, u64)> {
    let (attempt, parts) = entry.entry.step.committed()?;
    (parts.entries() > 1).then(|| (attempt, parts.entries()))
}

fn bytes_of(entry: &CommittedEntry) -> usize {
    entry.entry.events.iter().map(|event| EVENT_BYTES + event.payload.len()).sum()
}
