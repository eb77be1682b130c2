//! Searches a replica's applied entries for a write, and rebuilds the response that its leader gave.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as MapEntry;
use std::ops::Range;
use std::sync::Arc;

use rotabase_engine::aggregates::state_before;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{CommitStep, Entry, StoredEvent};
use rotabase_engine::log::{LogRow, RowKind};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId, Version};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Shard;
use crate::encoding::mirror;
use crate::replica::log::READ_BYTES_MAX;
use crate::replica::records::leader_of;
use crate::replica::type_config::{LeaderId, LogId};
use crate::request::{Decided, Outcome, Request};
use crate::storage::shard_log::ShardLog;

/// The part of a shard's log in which a write can be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Binding {
    /// The only leadership that accepts the write.
    #[serde(with = "mirror")]
    pub(crate) leadership: LeaderId,
    /// A committed index, up to which the log lacks the write.
    pub(crate) after: LogIndex,
}

/// The description of a single-entry write whose outcome is unknown.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct WriteSearch<D: Domain> {
    pub(crate) binding: Binding,
    pub(crate) transaction: Uuid,
    /// All requests of the write, or none if the coordinator already has their results.
    pub(crate) requests: Vec<Request<D>>,
}

/// A replica's knowledge of a write.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SearchResult {
    Stored(Outcome),
    /// The write's leadership has ended without storing it.
    NeverStored,
    /// The log lacks the write up to this index, but its leadership may still store it.
    AbsentUpTo(LogIndex),
    /// The replica could not read its log, or the events do not belong to the requests.
    Failed,
}

/// The location of a write's events.
#[derive(Debug)]
struct StoredWrite {
    index: LogIndex,
    entry: Entry,
    ordinals: Range<usize>,
}

impl<D: Domain> Shard<D> {
    /// Searches the entries that this replica has applied.
    pub(crate) async fn search_write(self: Arc<Self>, search: WriteSearch<D>) -> SearchResult {
        let no_progress = SearchResult::AbsentUpTo(search.binding.after);
        let Some(applied) = self.applied.lock().log_id else { return no_progress };

        let shard = Arc::clone(&self);
        let searching =
            crate::runtime::spawn_blocking(move || shard.search_up_to(applied, &search));
        let Ok(result) = searching.await else { return no_progress };
        // A write node deletes the log of a closed replica, which the search may have seen in part.
        if self.group.has_ended() {
            return no_progress;
        }

        result.unwrap_or_else(|error| {
            tracing::warn!(shard = self.id.0, %error, "could not determine the outcome of a write");
            SearchResult::Failed
        })
    }

    fn search_up_to(
        &self,
        applied: LogId,
        search: &WriteSearch<D>,
    ) -> Result<SearchResult, StoreError> {
        let WriteSearch { binding, transaction, ref requests } = *search;
        let last = LogIndex(applied.index);

        let Some(stored) = find(&self.log, self.id, (binding, transaction), last)? else {
            return Ok(if applied.leader_id > binding.leadership {
                SearchResult::NeverStored
            } else {
                SearchResult::AbsentUpTo(last.max(binding.after))
            });
        };
        let Some(Decided { versions, emitted }) = self.decide_again(&stored, requests)? else {
            return Ok(SearchResult::Failed);
        };

        let mut positions = Positions::default();
        positions.advance(self.id, Position::new(stored.index, stored.ordinals.end - 1));
        let timestamp = stored.entry.timestamp;
        let outcome =
            Outcome { versions, emitted, positions, timestamp, transaction, stored_key: false };
        Ok(SearchResult::Stored(outcome))
    }

    /// Repeats the leader's decisions, because the log does not record which request emitted an event. Returns `None`
    /// unless they produce exactly the stored events.
    fn decide_again(
        &self,
        stored: &StoredWrite,
        requests: &[Request<D>],
    ) -> Result<Option<Decided>, StoreError> {
        let start = Position::new(stored.index, stored.ordinals.start);
        let mut logged = stored.ordinals.clone().map(|ordinal| stored.entry.events.at(ordinal));
        let mut aggregates = BTreeMap::new();
        let mut decided = Decided::default();

        for Request { id, command, .. } in requests {
            let (state, version) = match aggregates.entry(id) {
                MapEntry::Occupied(known) => known.into_mut(),
                MapEntry::Vacant(new) => {
                    new.insert(state_before::<D>(&self.log.store, self.id, id, start)?)
                }
            };
            let decision = command.as_ref().map(|command| D::decide(id, state, command));
            let Ok(events) = decision.transpose() else { return Ok(None) };

            let mut emitted = 0;
            for event in events.into_iter().flatten() {
                *version = version.next();
                if !logged.next().is_some_and(|it| is_same_event::<D>(it, id, *version, &event)) {
                    return Ok(None);
                }
                D::evolve(state, &event);
                emitted += 1;
            }
            decided.versions.push(*version);
            decided.emitted.push(emitted);
        }

        Ok((requests.is_empty() || logged.next().is_none()).then_some(decided))
    }
}

fn is_same_event<D: Domain>(
    logged: StoredEvent<'_>,
    id: &D::Id,
    version: Version,
    event: &D::Event,
) -> bool {
    let mut payload = Vec::new();
    let kind = D::encode_event(event, &mut payload);

    D::decode_id(logged.aggregate).is_ok_and(|it| it == *id)
        && logged.version == version
        && logged.kind == kind
        && logged.payload == payload
}

/// Finds a transaction in the effective entries of its binding, up to the applied index `last`.
fn find(
    log: &ShardLog,
    shard: ShardId,
    (binding, transaction): (Binding, Uuid),
    last: LogIndex,
) -> Result<Option<StoredWrite>, StoreError> {
    let voids = log.index().void_entries(shard)?;
    let may_have_write = |row: &LogRow| {
        row.kind == RowKind::Events
            && row.leader == leader_of(binding.leadership)
            && !voids.contains(&row.index)
    };

    let mut searched = binding.after;
    while searched < last {
        let range = LogIndex(searched.0 + 1)..LogIndex(last.0 + 1);
        let rows = log.read(shard, range, READ_BYTES_MAX.get())?;
        let missing = || StoreError::Io(format!("the log ends at entry {}", searched.0));
        searched = rows.last().ok_or_else(missing)?.index;

        for row in rows.into_iter().filter(may_have_write) {
            let entry = Entry::decode_effective(row.payload)?;
            if let Some(ordinals) = ordinals_of(transaction, &entry) {
                return Ok(Some(StoredWrite { index: row.index, entry, ordinals }));
            }
        }
    }
    Ok(None)
}

/// Returns the ordinals of a transaction's events, if the entry stores them in one phase. An aborted two-phase commit of
/// the same statement has the same transaction id.
fn ordinals_of(transaction: Uuid, entry: &Entry) -> Option<Range<usize>> {
    if entry.step != CommitStep::Events {
        return None;
    }
    let is_own = |event: &StoredEvent<'_>| {
        entry.metadata[usize::from(event.metadata)].transaction == Some(transaction)
    };

    let first = entry.events.iter().position(|event| is_own(&event))?;
    let count = entry.events.iter().skip(first).take_while(is_own).count();
    Some(first..first + count)
}

#[cfg(test)]
mod tests {
    use rotabase_engine::domain::EventKind;
    use rotabase_engine::entry::{Attempt, EntryBuilder, Metadata};
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::writer::WriteTask;

    use super::*;
    use crate::replica::type_config::ReplicaId;
    use crate::storage::memory::MemoryLog;
    use crate::storage::shard_log::{resolve, submit, submit_and_wait};

    const SHARD: ShardId = ShardId(0);
    const LEADERSHIP: LeaderId = LeaderId { term: 1, node_id: ReplicaId(1) };

    /// Returns an entry with one event, whose transaction id is the entry's index.
    fn row(index: u8, sequence: u64, step: &CommitStep) -> LogRow {
        let transaction = Some(Uuid::from_u128(index.into()));
        let mut entry = EntryBuilder::new();
        let metadata = entry.metadata(&Metadata { transaction, ..Metadata::default() }).unwrap();
        let kind = EventKind { event_type: 1, schema_version: 1 };
        entry.push(&[index], Version(1), kind, b"payload", metadata).unwrap();

        LogRow {
            index: LogIndex(index.into()),
            leader: leader_of(LEADERSHIP),
            kind: RowKind::Events,
            payload: entry.finish_step(Timestamp(index.into()), sequence, step),
        }
    }

    #[tokio::test]
    async fn void_entries_and_prepares_do_not_store_a_write() {
        let prepare =
            CommitStep::Prepare { attempt: Attempt::new(Timestamp(1), 1), deciding: SHARD };
        let plain = CommitStep::Events;
        // The sequence number of entry 1 leaves a gap, which makes it void.
        let rows =
            vec![row(0, 0, &plain), row(1, 2, &plain), row(2, 1, &prepare), row(3, 2, &plain)];

        let memory = MemoryLog::new(1);
        let log = memory.shard_log();
        let append = |done| WriteTask::Append { shard: SHARD, rows: rows.clone(), done };
        submit_and_wait(&log, append).await.unwrap();
        let mut indexer = log.index().indexer(SHARD);
        for row in &rows {
            indexer.apply(row, resolve(&log, SHARD, row).unwrap().as_ref());
        }
        submit(&log, WriteTask::Index(indexer.take().unwrap())).await.unwrap();

        let binding = Binding { leadership: LEADERSHIP, after: LogIndex(0) };
        let is_found =
            |id| find(&log, SHARD, (binding, Uuid::from_u128(id)), LogIndex(3)).unwrap().is_some();
        assert_eq!([0, 1, 2, 3].map(is_found), [false, false, false, true]);
    }
}
