//! Replaces committed log entries offline, when a recovery has to drop transactions.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::{Leader, LogChange, LogRow, LogStore, RowKind, meta};
use crate::db::{Durability, StoreError};
use crate::position::{LogIndex, ShardId};
use crate::rebuild::rebuild_derived;
use crate::threshold::Threshold;
use crate::timeline::Timeline;

/// The number of entries that move to the new timeline in one write.
const MOVED_TOGETHER: Threshold<u64> = Threshold::new(64, 1);

impl LogStore {
    /// Replaces the payloads of event entries, and deletes the index, the snapshots and the commit indexes. Each shard
    /// starts a new timeline at its first replaced entry, which `random` selects.
    ///
    /// No log writer may be running, and the store must be opened again afterwards. A crash leaves either all old
    /// payloads or all new ones.
    pub fn rewrite(
        self: &Arc<Self>,
        payloads: &BTreeMap<(ShardId, LogIndex), Bytes>,
        random: u64,
    ) -> Result<(), StoreError> {
        if let Some((shard, index)) = payloads.keys().find(|(shard, at)| *at < self.first(*shard)) {
            return Err(StoreError::Incompatible(format!(
                "cannot replace entry {} of shard {shard}, because it is archived: restore the archive instead",
                index.0
            )));
        }

        // Delete the derived data first, so that a crash cannot leave an index of the old payloads beside the new ones.
        rebuild_derived(self, &|_, _| Ok(None))?;

        let moved =
            |leader: Leader| Leader { term: leader.term + Timeline::fork(0, random), ..leader };
        let mut batch = self.db.batch();
        let mut encoded = Vec::new();
        let mut previous_shard = None;
        for (&(shard, index), payload) in payloads {
            if previous_shard != Some(shard) {
                self.change_leaders(shard, index, &moved)?;
                previous_shard = Some(shard);
            }

            let leader =
                moved(self.leader_at(shard, index).expect("a replaced entry is in the log"));
            let rows =
                vec![LogRow { index, leader, kind: RowKind::Events, payload: payload.clone() }];
            let change = LogChange::Append { shard, epoch: 0, rows, new_leaders: Vec::new() };
            self.put(&change, &mut batch, &mut encoded);
        }

        self.db.write(batch, Durability::Wal)?;
        self.db.sync_wal()
    }

    /// Raises the leaders of a shard's entries, starting at `from`. It works backward, so that terms ascend after a crash.
    fn change_leaders(
        &self,
        shard: ShardId,
        from: LogIndex,
        raise: &dyn Fn(Leader) -> Leader,
    ) -> Result<(), StoreError> {
        let mut end = self.marks(shard).last.map_or(0, |last| last.0 + 1);
        let mut encoded = Vec::new();
        while end > from.0 {
            let start = end.saturating_sub(MOVED_TOGETHER.get()).max(from.0);
            let mut rows = self.read(shard, LogIndex(start)..LogIndex(end), usize::MAX)?;
            let mut batch = self.db.batch();
            batch.delete(self.families.meta, &meta::key(shard, meta::COMMITTED.as_bytes()));
            if rows.last().map(|row| row.leader) == self.leader_at(shard, LogIndex(end)) {
                // The previous write recorded a leader whose entries begin earlier.
                batch.delete(self.families.meta, &meta::leader_key(shard, LogIndex(end)));
            }
            for row in &mut rows {
                row.leader = raise(row.leader);
            }
            let terms = rows.chunk_by(|one, next| one.leader == next.leader);
            let new_leaders = terms.map(|rows| (rows[0].index, rows[0].leader)).collect();
            let change = LogChange::Append { shard, epoch: 0, rows, new_leaders };
            self.put(&change, &mut batch, &mut encoded);
            self.db.write(batch, Durability::Wal)?;
            end = start;
        }
        Ok(())
    }
}
