//! The commands, version checks, locks and reservations that a commit asks the shards for.

use std::collections::BTreeSet;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::Metadata;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::schedule::{AggregateId, Command, Schedule};
use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;
use rotabase_raft::schedule_locks::{Sentinel, may_be_lock};
use rotabase_raft::{Node, ReadValues, Request, RowLock};

use super::sentinel::Sentinels;
use crate::transaction::open::CommitRequest;
use crate::transaction::{StatementContext, new_leg_ids};

impl CommitRequest {
    /// Returns the metadata for the transaction's events, including the changes that it undoes.
    pub(super) fn metadata(&self, context: &StatementContext) -> Metadata {
        let metadata = context.metadata();
        let note = metadata.note.or_else(|| {
            let defaults = [self.merge_note(), self.reasons.note()].into_iter().flatten();
            defaults.reduce(|merges, reasons| format!("{merges}; {reasons}"))
        });
        Metadata { undoes: self.undone.clone().into(), note, ..metadata }
    }

    /// Returns whether the commit must lock an idempotency key or leg ids.
    pub(super) fn has_unique_keys(&self, context: &StatementContext) -> bool {
        self.leg_ids.needs_check()
            || !self.reads.absent_legs().is_empty()
            || context.settings.idempotency_key().is_some()
    }

    /// Returns the number of requests, including the version checks of its reads.
    pub(super) fn length(&self) -> usize {
        self.events.len() + self.required.len() + self.seen_versions().len()
    }

    /// Returns the indexes of all commands: one per event, followed by one per rotation that must exist.
    pub(super) fn indexes(&self) -> std::ops::Range<usize> {
        0..self.events.len() + self.required.len()
    }

    /// Returns whether the transaction writes to the aggregate `id`.
    pub(super) fn writes(&self, id: &AggregateId) -> bool {
        self.bases.contains_key(id)
    }

    /// Returns whether the commit sends a command to the aggregate `id`.
    fn has_command_for(&self, id: &AggregateId) -> bool {
        self.writes(id) || self.required.iter().any(|it| AggregateId::Rotation(*it) == *id)
    }

    /// Returns whether the fast path cannot validate the transaction.
    pub(super) fn needs_check(&self) -> bool {
        self.has_unprotected_reads() || self.removes_rotations()
    }

    /// Returns whether the transaction has reads that neither a version nor a key lock protects.
    fn has_unprotected_reads(&self) -> bool {
        self.reads.has_coarse_reads()
            || (self.serializable && !self.reads.absent_legs().is_empty())
            || (planted::has(Bug::AbsentIdsUnlocked) && new_leg_ids::leaves_ids_absent(self))
    }

    /// Returns the sentinels of the fast path.
    pub(super) fn fast_sentinels(&self, node: &Node<Schedule>) -> Sentinels {
        let written = &self.events[0].0;
        if self.serializable {
            Sentinels::of_serializable(node, written)
        } else if new_leg_ids::leaves_ids_absent(self) {
            // The holder of all sentinels validates its reads before it locks its keys. This commit must not come between.
            Sentinels::Shared(node.shard_of(written))
        } else if self.may_lose_reads(node) && !planted::has(Bug::ReadGuardSkipped) {
            Sentinels::ReadGuard(node.shard_of(written))
        } else {
            Sentinels::None
        }
    }

    /// Returns whether the transaction has read in a shard that can forget its reservations while it still commits.
    fn may_lose_reads(&self, node: &Node<Schedule>) -> bool {
        if node.is_sole_voter() {
            return false;
        }
        let storing: BTreeSet<_> = self.bases.keys().map(|id| node.shard_of(id)).collect();
        self.seen_ids().any(|id| !storing.contains(&node.shard_of(&id)))
    }

    /// Returns each aggregate of [`Self::seen_versions`] at least once.
    fn seen_ids(&self) -> impl Iterator<Item = AggregateId> {
        let read = self.reads.aggregates().map(|(id, _)| *id);
        read.chain(self.unchanged.rows().map(|(id, ..)| id))
    }

    /// Returns the sentinels of the checked path.
    pub(super) fn checked_sentinels(&self, node: &Node<Schedule>) -> Sentinels {
        if self.reads.has_overflowed() {
            Sentinels::AllWithReadGuards
        } else if self.serializable || self.has_unprotected_reads() {
            Sentinels::All
        } else {
            self.fast_sentinels(node)
        }
    }

    /// Returns the aggregates whose reservations the commit shares, because it sends them no command. Looking up the id of
    /// a lock does not make that lock shared.
    pub(super) fn only_read(
        &self,
        node: &Node<Schedule>,
        sentinels: Sentinels,
    ) -> BTreeSet<AggregateId> {
        let mut ids: BTreeSet<_> =
            self.seen_versions().into_keys().filter(|id| !self.writes(id)).collect();
        ids.retain(|id| !may_be_lock(id));
        for rotation in &self.required {
            ids.remove(&AggregateId::Rotation(*rotation));
        }

        if let Sentinels::Shared(_) | Sentinels::ReadGuard(_) = sentinels {
            let shared = sentinels.each(node).map(Sentinel::id);
            ids.extend(shared.filter(|id| !self.has_command_for(id)));
        }
        ids
    }

    /// Returns the requests of the fast path, in shard order, and the values for their checks. The shards accept them only if
    /// all that the transaction read or wrote is still as in `validated`.
    pub(super) fn fast_requests(
        &self,
        node: &Node<Schedule>,
        sentinels: Sentinels,
        validated: &Snapshot,
    ) -> Result<(Vec<Request<Schedule>>, ReadValues<Schedule>)> {
        let mut commands = self.commands(self.indexes(), validated)?;
        let values = self.expect_legs(&mut commands, validated)?;

        let mut requests = Vec::new();
        for id in self.seen_versions().into_keys() {
            if !self.writes(&id) || values.contains(&id) {
                requests.push(Request::check(id, validated.version(&id)?));
            }
        }
        requests.append(&mut commands);
        requests.extend(sentinels.each(node).map(Sentinel::request));

        // The sort is stable, so the requests for one aggregate keep their order.
        requests.sort_by_cached_key(|request| node.shard_of(&request.id));
        Ok((requests, values))
    }

    /// Returns the commands at `indexes`. The first command for each aggregate expects its version in `snapshot`.
    pub(super) fn commands(
        &self,
        indexes: impl Iterator<Item = usize>,
        snapshot: &Snapshot,
    ) -> Result<Vec<Request<Schedule>>> {
        let request = |index: usize| {
            let Some((id, version, _)) = self.events.get(index) else {
                let rotation = self.required[index - self.events.len()];
                return Ok(Request::new(AggregateId::Rotation(rotation), Command::RequireRotation));
            };
            let is_first = *version == self.bases[id].next();
            let expected = is_first.then(|| snapshot.version(id)).transpose()?;
            Ok(Request::new(*id, self.command_at(index)).expecting(expected))
        };
        indexes.map(request).collect()
    }

    /// Returns the command for the event at `index`.
    pub(super) fn command_at(&self, index: usize) -> Command {
        match self.revisions.command(index, &self.events) {
            // Add the rotation instead of replacing one, because a concurrent transaction may have assigned another
            // rotation to the airplane.
            Command::AssignRotation(rotation)
                if self.adds_rotations && !self.replacements.contains(&index) =>
            {
                Command::AddRotation(rotation)
            }
            command => command,
        }
    }

    /// Returns an exclusive lock for each row that the transaction changes.
    pub(super) fn changed_rows(&self) -> Vec<RowLock<Schedule>> {
        let row = |index: usize| {
            Some((self.events[index].0, Schedule::changed_part(&self.command_at(index))?))
        };
        let rows: BTreeSet<_> = (0..self.events.len()).filter_map(row).collect();
        rows.into_iter().map(|row| RowLock { row, shared: false }).collect()
    }

    /// Returns the aggregates to reserve on the checked path.
    pub(super) fn to_reserve(
        &self,
        node: &Node<Schedule>,
        sentinels: Sentinels,
    ) -> BTreeSet<AggregateId> {
        let mut ids: BTreeSet<_> = self.seen_versions().into_keys().collect();
        ids.extend(self.bases.keys());
        ids.extend(self.required.iter().copied().map(AggregateId::Rotation));
        ids.extend(sentinels.each(node).map(Sentinel::id));
        ids
    }
}
