//! Stores the changes of the database's catalog in the system shard, and reads them back in order. Their encoding
//! belongs to the database layer.

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use rotabase_engine::threshold::Threshold;

use super::control::{ClusterId, Command, Control, Event};
use super::{Cluster, DEADLINE};
use crate::error::WriteError;
use crate::feed::subscription::Subscription;
use crate::request::Request;
use crate::storage::directory::DirectoryStore;
use crate::storage::shard_log::{read_row, resolve};
use crate::transactions::write::Write;

/// The maximum size of one event of an amendment.
const PART_BYTES_MAX: Threshold = Threshold::new(256 << 10, 16);

/// One atomic change of the catalog.
#[derive(Clone, Debug)]
pub enum CatalogRecord {
    /// The whole catalog. Only the logs of peer protocols up to 7 have such records.
    Replacement(Bytes),
    /// The changed objects, of any size.
    Amendment(Bytes),
}

/// Reads the committed catalog records that this node has received, from the first one.
#[derive(Debug)]
pub struct CatalogReader {
    subscription: Subscription,
    /// The parts of an amendment whose last part has yet to be read.
    parts: Vec<Bytes>,
}

impl CatalogReader {
    /// Returns the next records, or none if it has read all. It is cancel safe, but must not be used after an error.
    pub async fn read(&mut self) -> Result<Vec<CatalogRecord>, StoreError> {
        let mut records = Vec::new();
        while records.is_empty() {
            let entries = self.subscription.read().await?;
            if entries.is_empty() {
                break;
            }
            for (_, event) in entries.iter().flat_map(CommittedEntry::events) {
                let event = Control::decode_event(event.kind, event.payload)?;
                records.extend(complete(&mut self.parts, event));
            }
        }
        Ok(records)
    }
}

/// Returns the record that `event` completes, if any. `parts` collects an unfinished amendment.
fn complete(parts: &mut Vec<Bytes>, event: Event) -> Option<CatalogRecord> {
    match event {
        Event::CatalogReplaced(catalog) => Some(CatalogRecord::Replacement(catalog)),
        Event::CatalogAmended { part, is_last } => {
            parts.push(part);
            let parts = is_last.then(|| std::mem::take(parts))?;
            Some(CatalogRecord::Amendment(parts.concat().into()))
        }
        _ => None,
    }
}

/// Passes each whole catalog record in a stopped node's system shard to `apply`. Every entry counts as committed, but
/// nothing is written.
pub fn replay_catalog<E: From<StoreError>>(
    control: &DirectoryStore,
    mut apply: impl FnMut(CatalogRecord) -> Result<(), E>,
) -> Result<(), E> {
    let log = control.shard_log();
    let shard = ShardId(0);
    let Some((last, _)) = log.last(shard) else { return Ok(()) };
    let mut sequence = 0;
    let mut parts = Vec::new();
    for index in (0..=last.0).map(LogIndex) {
        let resolved = resolve(&log, shard, &read_row(&log, shard, index)?)?;
        // An entry out of sequence is void.
        let Some(resolved) = resolved.filter(|it| it.entry.sequence == sequence) else { continue };
        sequence += 1;
        if !resolved.is_in_feed() {
            continue;
        }
        for event in resolved.entry.events.iter() {
            let event =
                Control::decode_event(event.kind, event.payload).map_err(StoreError::from)?;
            complete(&mut parts, event).map_or(Ok(()), &mut apply)?;
        }
    }
    Ok(())
}

/// Returns whether the system shard of a closed node has a catalog record.
pub fn has_catalog(control: &DirectoryStore) -> Result<bool, StoreError> {
    // An error without a cause ends the replay at the first record.
    match replay_catalog::<Option<StoreError>>(control, |_| Err(None)) {
        Ok(()) => Ok(false),
        Err(None) => Ok(true),
        Err(Some(error)) => Err(error),
    }
}

/// The exclusive right to store the cluster's next catalog record. It ends when it is dropped, or with the leader's term.
#[derive(Debug)]
pub struct CatalogReservation(Write<Control>);

impl CatalogReservation {
    /// Stores an amendment, provided that the log has exactly `revision` records. The record may reach this node later.
    pub async fn store(
        mut self,
        revision: u64,
        mut amendment: Bytes,
    ) -> Result<Positions, WriteError<Control>> {
        while !amendment.is_empty() {
            let part = amendment.split_to(amendment.len().min(PART_BYTES_MAX.get()));
            let command = Command::AmendCatalog { revision, part, is_last: amendment.is_empty() };
            self.0.decide(vec![Request::new(ClusterId, command)], DEADLINE).await?;
        }
        Ok(self.0.commit(DEADLINE).await?.positions)
    }
}

impl Cluster {
    /// Starts reading the catalog's records.
    pub fn read_catalog(&self) -> CatalogReader {
        let subscription = self.inner.control.subscribe(&Positions::start(1));
        CatalogReader { subscription, parts: Vec::new() }
    }

    /// Waits until this node has received every entry that the system shard committed before the call.
    pub async fn catch_up(&self) -> Result<(), WriteError<Control>> {
        let committed = self.inner.control.read_barrier(DEADLINE).await?;
        self.wait_for(&committed).await
    }

    /// Waits until this node has received the entries of the system shard up to `positions`.
    pub async fn wait_for(&self, positions: &Positions) -> Result<(), WriteError<Control>> {
        let is_reached = self.inner.view.wait_for(positions, DEADLINE).await;
        if is_reached { Ok(()) } else { Err(WriteError::Deadline) }
    }

    /// Waits for the earlier catalog changes of all nodes, in arrival order, and until this node has received them.
    pub async fn reserve_catalog(&self) -> Result<CatalogReservation, WriteError<Control>> {
        self.inner.reserve_state().await.map(CatalogReservation)
    }

    /// Returns whether this node is connected to a majority of the system shard's voters.
    pub fn reaches_quorum(&self) -> bool {
        let state = self.state();
        let voters = &state.placement.system;
        let reached = voters.iter().filter(|it| self.reaches(**it)).count();
        !self.is_removed() && self.inner.network.exclusion().is_none() && 2 * reached > voters.len()
    }
}
