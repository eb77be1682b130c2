//! Tracks partially applied transactions, whose rows readers must not see yet.
//!
//! A transaction is normally applied only once all its log entries have arrived. If the waiting entries need too much
//! memory, they are applied earlier. Their transaction is then *open* until its last entry is applied. The set of open
//! transactions is written in the same batch as their rows, so a partial transaction is still recognised after a crash.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::entry::{Attempt, EntryCounts};
use rotabase_engine::position::ShardId;

use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, corrupted};
use crate::layout::rows::{Range, ReadRows, Result, WriteRows};

/// The partially applied transactions and their missing entries. Their number is bounded by the transactions that the
/// shards had in flight at one time.
#[derive(Debug, Default)]
pub(crate) struct PartialTransactions {
    // For each attempt, the number of missing entries per shard. Counts are never zero.
    missing: BTreeMap<Attempt, BTreeMap<ShardId, u32>>,
    // The attempts that have a row in the store.
    stored: BTreeSet<Attempt>,
}

impl PartialTransactions {
    /// Loads the partial transactions from the store.
    pub(crate) fn read(rows: &impl ReadRows) -> Result<Self> {
        let mut open = Self::default();
        rows.each(&Range::table(table::OPEN), |key, value| {
            let attempt = Attempt(Fields(&key[1..]).uuid()?);
            let mut fields = Fields(value);
            let mut missing = BTreeMap::new();
            while !fields.0.is_empty() {
                let shard = ShardId(u16::from_be_bytes(fields.array()?));
                let entries = u32::from_be_bytes(fields.array()?);
                if entries == 0 || missing.insert(shard, entries).is_some() {
                    return Err(corrupted("invalid partial transaction record"));
                }
            }
            open.stored.insert(attempt);
            open.missing.insert(attempt, missing);
            Ok(())
        })?;
        Ok(open)
    }

    /// Records that one entry of a transaction was applied from `shard`. `parts` gives the transaction's total number
    /// of entries per shard.
    pub(crate) fn fold(
        &mut self,
        shard: ShardId,
        attempt: Attempt,
        parts: &EntryCounts,
    ) -> Result<()> {
        let all = || parts.0.iter().copied().filter(|(_, entries)| *entries > 0).collect();
        let missing = self.missing.entry(attempt).or_insert_with(all);

        let Some(entries) = missing.get_mut(&shard) else {
            let Attempt(id) = attempt;
            return Err(corrupted(&format!("transaction {id} has more entries than expected")));
        };
        *entries -= 1;
        if *entries == 0 {
            missing.remove(&shard);
        }

        if missing.is_empty() {
            self.missing.remove(&attempt);
        }
        Ok(())
    }

    /// Returns whether a transaction is partially applied.
    pub(crate) fn contains(&self, attempt: Attempt) -> bool {
        self.missing.contains_key(&attempt)
    }

    /// Returns the partially applied transactions.
    pub(crate) fn attempts(&self) -> impl Iterator<Item = Attempt> + '_ {
        self.missing.keys().copied()
    }

    /// Returns whether no transaction is partially applied.
    pub(crate) fn is_empty(&self) -> bool {
        self.missing.is_empty()
    }

    /// Returns the number of partially applied transactions.
    pub(crate) fn len(&self) -> usize {
        self.missing.len()
    }

    /// Returns the shards with missing entries, once for each transaction that waits for them.
    pub(crate) fn awaited(&self) -> impl Iterator<Item = ShardId> + '_ {
        self.missing.values().flat_map(BTreeMap::keys).copied()
    }

    /// Writes the current set to `rows`, and deletes the rows of completed transactions.
    pub(crate) fn store(&mut self, rows: &mut impl WriteRows) {
        for closed in self.stored.extract_if(.., |it| !self.missing.contains_key(it)) {
            rows.delete(key(closed));
        }
        for (attempt, missing) in &self.missing {
            let mut value = Key::default();
            for (shard, entries) in missing {
                value = value.bytes(&shard.0.to_be_bytes()).bytes(&entries.to_be_bytes());
            }
            rows.put(key(*attempt), &value);
            self.stored.insert(*attempt);
        }
    }
}

fn key(Attempt(id): Attempt) -> Key {
    Key::table(table::OPEN).uuid(id)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::layout::rows::MemoryRows;

    #[test]
    fn missing_entries_are_persisted_until_applied() {
        let (one, two) = (Attempt(Uuid::from_u128(1)), Attempt(Uuid::from_u128(2)));
        let parts = EntryCounts(vec![(ShardId(0), 2), (ShardId(3), 1)]);
        let mut rows = MemoryRows::new();
        let mut open = PartialTransactions::default();
        open.fold(ShardId(0), one, &parts).unwrap();
        open.fold(ShardId(3), two, &parts).unwrap();
        open.store(&mut rows);

        let mut read = PartialTransactions::read(&rows).unwrap();
        assert_eq!(read.awaited().collect::<Vec<_>>(), [0, 3, 0].map(ShardId));
        read.fold(ShardId(3), one, &parts).unwrap();
        assert!(read.fold(ShardId(3), one, &parts).is_err(), "all of shard 3 has been seen");
        read.fold(ShardId(0), one, &parts).unwrap();
        assert_eq!((read.len(), read.contains(one), read.contains(two)), (1, false, true));
        read.store(&mut rows);
        assert_eq!(rows.len(), 1);
        read.fold(ShardId(0), two, &parts).unwrap();
        read.fold(ShardId(0), two, &parts).unwrap();
        read.store(&mut rows);
        assert!(read.is_empty() && rows.is_empty());
    }

    #[test]
    fn single_entry_transaction_is_never_partial() {
        let mut open = PartialTransactions::default();
        let parts = EntryCounts(vec![(ShardId(1), 1)]);
        open.fold(ShardId(1), Attempt(Uuid::from_u128(1)), &parts).unwrap();
        assert!(open.is_empty());
    }
}
