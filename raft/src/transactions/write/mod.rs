//! The coordinator of a statement that spans shards or arrives in pieces.
//!
//! It splits each piece by shard and [reserves](reserve) the aggregates. The shards then decide
//! concurrently and keep their results. Once every piece is decided, [`crate::transactions::commit`] commits the
//! statement atomically. A refusal in any shard aborts the whole statement.

mod reserve;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use openraft::base::BoxFuture;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Attempt, Metadata};
use rotabase_engine::position::{ShardId, Version};
use rotabase_engine::threshold::Threshold;
use uuid::Uuid;

use crate::error::WriteError;
use crate::node::Node;
use crate::read_values::ReadValues;
use crate::remote::message::PartRequest;
use crate::remote::{LEADER_RETRY, LEADER_WAIT_TIMEOUT, LeaderHandle};
use crate::request::{Decided, Outcome, Request};
use crate::row_locks::held_rows::HeldRows;
use crate::transactions::commit::Commit;
use crate::transactions::key_locks::FENCE_TIMEOUT;
use crate::transactions::orders::{PartDecided, PartFailure};
use crate::transactions::reservation::WriteId;

/// The maximum number of requests that a shard decides in one piece.
pub const PIECE_REQUESTS_MAX: Threshold = Threshold::new(16384, 2);

/// The maximum number of open [`Write`]s on a node.
pub const WRITES_MAX: Threshold = Threshold::new(4096, 3);

/// An atomic write whose requests are decided in pieces. Dropping it without a commit aborts it.
#[derive(Debug)]
pub struct Write<D: Domain> {
    node: Node<D>,
    id: WriteId,
    metadata: Arc<Metadata>,
    transaction: Uuid,
    /// The shards in which the write has reservations, with its progress in each.
    shards: BTreeMap<ShardId, ShardProgress>,
    /// The leader of each shard at the time of the write's first request to it.
    leaders: BTreeMap<ShardId, LeaderHandle<D>>,
    /// The aggregates reserved in advance by [`Write::hold`], in ascending order.
    held: Vec<D::Id>,
    /// The aggregates whose reservations the write shares with other readers.
    shared: BTreeSet<D::Id>,
    read_values: ReadValues<D>,
    /// The aggregates that the write [refers to](super::references). A single node loses no reservations, and lists none.
    referenced: BTreeSet<D::Id>,
    /// The row locks taken by [`Write::hold`].
    rows: Option<HeldRows<D>>,
    /// The write's turn in the queue for unique keys ([`crate::transactions::key_locks`]), held as a separate write.
    key_queue: Option<Box<Self>>,
    /// Whether to fail instead of waiting for reserved aggregates.
    nowait: bool,
    stage: Stage,
    /// The two-phase commit id and the deciding shard for early prepares. Set by the first piece.
    attempt: Option<(Attempt, ShardId)>,
    started: tokio::time::Instant,
    /// The number of events decided so far.
    events: u64,
}

/// A write's progress in one shard.
#[derive(Clone, Copy, Debug, Default)]
struct ShardProgress {
    decided: bool,
    /// The write's memory usage in the shard.
    bytes: usize,
    /// The number of the write's log entries, including prepared ones.
    entries: u32,
    prepared: bool,
}

/// How long a committing node may be unable to reach the leader of some shard before it reports an unknown outcome.
const PARTITIONED_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Nothing is reserved or decided yet.
    New,
    Open,
    /// The write failed, or its commit has started.
    Ended,
}

/// The requests of a piece that belong to one shard, with their original indexes.
struct ShardRequests<D: Domain> {
    shard: ShardId,
    numbers: Vec<usize>,
    requests: Vec<Request<D>>,
}

impl<D: Domain> Node<D> {
    /// Starts an atomic write whose requests arrive in pieces.
    pub fn begin(&self, mut metadata: Metadata) -> Write<D> {
        let transaction = self.transaction_of(&mut metadata);
        Write::new(self.clone(), self.next_write(), metadata, transaction)
    }
}

impl<D: Domain> Write<D> {
    pub(crate) fn new(node: Node<D>, id: WriteId, metadata: Metadata, transaction: Uuid) -> Self {
        Self {
            node,
            id,
            metadata: Arc::new(metadata),
            transaction,
            shards: BTreeMap::new(),
            leaders: BTreeMap::new(),
            held: Vec::new(),
            shared: BTreeSet::new(),
            read_values: ReadValues::default(),
            referenced: BTreeSet::new(),
            rows: None,
            key_queue: None,
            nowait: false,
            stage: Stage::New,
            attempt: None,
            started: tokio::time::Instant::now(),
            events: 0,
        }
    }

    /// Sets whether the write fails with [`WriteError::Conflict`] instead of waiting for a reserved aggregate. Use it
    /// if the commands were computed from state that the holder is about to change.
    #[must_use]
    pub fn nowait(mut self, nowait: bool) -> Self {
        self.nowait = nowait;
        self
    }

    /// Sets the values with which the write's version checks also pass at later versions. Such a check must precede the
    /// commands for its aggregate.
    #[must_use]
    pub fn with_read_values(mut self, values: ReadValues<D>) -> Self {
        self.read_values = values;
        self
    }

    /// Returns the transaction id of the write's events.
    pub fn transaction(&self) -> Uuid {
        self.transaction
    }

    /// Returns the metadata of the write's events.
    pub fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    /// Gives the write's events a note, unless they have one. It must precede the first request.
    pub fn set_default_note(&mut self, note: String) {
        assert!(self.shards.values().all(|it| !it.decided), "all events have the same metadata");
        Arc::make_mut(&mut self.metadata).note.get_or_insert(note);
    }

    /// Returns whether any request decided so far has emitted an event.
    pub fn has_events(&self) -> bool {
        self.shards.values().any(|progress| progress.entries > 0)
    }

    /// The node that coordinates this write.
    pub fn node(&self) -> &Node<D> {
        &self.node
    }

    pub(super) fn id(&self) -> WriteId {
        self.id
    }

    /// The leader that has decided commands of this write in a shard, if there are any.
    pub(super) fn deciding_leader(&self, shard: ShardId) -> Option<&LeaderHandle<D>> {
        self.shards.get(&shard).filter(|touched| touched.decided).and(self.leaders.get(&shard))
    }

    /// The leaders of the shards in which this write has events.
    pub(super) fn storing_leaders(&self) -> BTreeMap<ShardId, &LeaderHandle<D>> {
        let storing = self.shards.iter().filter(|(_, progress)| progress.entries > 0);
        storing.map(|(shard, _)| (*shard, self.leader_of(*shard))).collect()
    }

    /// Keeps a turn in the key queue until this write's outcome is known.
    pub(super) fn keep_until_ended(&mut self, key_queue: Self) {
        self.key_queue = Some(Box::new(key_queue));
    }

    fn open(&mut self) -> Result<(), WriteError<D>> {
        if self.stage == Stage::New {
            if self.node.inner.open_writes.fetch_add(1, Ordering::AcqRel) >= WRITES_MAX.get() {
                self.node.inner.open_writes.fetch_sub(1, Ordering::AcqRel);
                return Err(WriteError::Overloaded);
            }
            self.stage = Stage::Open;
        }
        Ok(())
    }

    /// Decides more requests on top of the earlier ones, and reserves their aggregates until the write ends. Request
    /// indexes in errors are relative to `requests`. An error aborts the write.
    pub async fn decide(
        &mut self,
        requests: Vec<Request<D>>,
        deadline: Duration,
    ) -> Result<Decided, WriteError<D>> {
        if self.stage == Stage::Ended || self.node.inner.follower.is_some() {
            return Err(WriteError::Unavailable { shard: ShardId(0) });
        }
        if self.node.inner.config.networked {
            let references =
                requests.iter().filter(|it| it.command.as_ref().is_some_and(D::is_reference));
            self.referenced.extend(references.map(|request| request.id.clone()));
        }

        let first = self.stage == Stage::New;
        self.open()?;
        let deciding = async {
            if first && self.node.inner.config.networked {
                self.decide_where_it_is_led(requests).await
            } else {
                self.decide_pieces(requests).await
            }
        };
        let decided = tokio::time::timeout(deadline, deciding).await;
        let decided = decided.unwrap_or(Err(WriteError::Deadline));
        if decided.is_err() {
            self.abort();
        }
        decided
    }

    /// Returns the estimated memory in bytes that the shards' leaders hold for the write.
    pub fn bytes(&self) -> usize {
        self.shards.values().map(|touched| touched.bytes).sum()
    }

    /// Decides the write's first requests. Retries them after leader changes, for up to [`LEADER_WAIT_TIMEOUT`].
    async fn decide_where_it_is_led(
        &mut self,
        requests: Vec<Request<D>>,
    ) -> Result<Decided, WriteError<D>> {
        let leader_deadline = tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT;
        let mut again = false;
        loop {
            let decided = self.decide_pieces(requests.clone()).await;
            let moved = decided.as_ref().is_err_and(|error| error.is_retryable(again));
            if !moved || tokio::time::Instant::now() >= leader_deadline {
                return decided;
            }
            again = true;
            self.release_all();
            self.attempt = None;
            tokio::time::sleep(LEADER_RETRY).await;
        }
    }

    async fn decide_pieces(&mut self, requests: Vec<Request<D>>) -> Result<Decided, WriteError<D>> {
        let mut decided = Decided {
            versions: Vec::with_capacity(requests.len()),
            emitted: Vec::with_capacity(requests.len()),
        };
        let mut requests = requests.into_iter();
        loop {
            let piece: Vec<_> = requests.by_ref().take(PIECE_REQUESTS_MAX.get()).collect();
            if piece.is_empty() {
                return Ok(decided);
            }
            let first = decided.versions.len();
            self.decide_piece(first, piece, &mut decided).await?;
        }
    }

    async fn decide_piece(
        &mut self,
        first: usize,
        piece: Vec<Request<D>>,
        decided: &mut Decided,
    ) -> Result<(), WriteError<D>> {
        assert_eq!(self.stage, Stage::Open, "only an open write decides requests");
        assert_eq!(first, decided.emitted.len(), "pieces are decided in order");
        let count = piece.len();
        let shares = self.split(first, piece);
        let inner = &self.node.inner;
        let begin = || Attempt::new(inner.clock.name(), inner.attempt_tag());
        let first_shard = shares.first().map_or(ShardId(0), |share| share.shard);
        let attempt = *self.attempt.get_or_insert_with(|| (begin(), first_shard));

        // No leader gets a command before all reservations are granted.
        self.reserve_piece(&shares).await?;

        let mut numbers = Vec::with_capacity(shares.len());
        let mut replies = Vec::with_capacity(shares.len());
        for share in shares {
            numbers.push((share.shard, share.numbers));
            replies.push(self.ask(share.shard, attempt, share.requests));
        }
        let responses = join_all(replies).await;
        decided.versions.resize(first + count, Version::default());
        decided.emitted.resize(first + count, 0);
        let mut failures = Failures::default();
        for ((shard, numbers), response) in numbers.into_iter().zip(responses) {
            match response {
                Ok(part) => self.take_over(shard, &numbers, &part, decided),
                Err(failure) => failures.add(&numbers, failure),
            }
        }
        failures.into_result()?;
        if self.bytes() > self.node.inner.config.statement_bytes_max {
            return Err(WriteError::TooLarge);
        }
        Ok(())
    }

    fn split(&self, first: usize, piece: Vec<Request<D>>) -> Vec<ShardRequests<D>> {
        if self.node.shards() == 1 {
            let numbers = (first..first + piece.len()).collect();
            return vec![ShardRequests { shard: ShardId(0), numbers, requests: piece }];
        }
        let mut shares: BTreeMap<ShardId, ShardRequests<D>> = BTreeMap::new();
        for (number, request) in (first..).zip(piece) {
            let shard = self.node.shard_of(&request.id);
            let of_shard = shares.entry(shard).or_insert_with(|| ShardRequests {
                shard,
                numbers: Vec::new(),
                requests: Vec::new(),
            });
            of_shard.numbers.push(number);
            of_shard.requests.push(request);
        }
        shares.into_values().collect()
    }

    fn ask(
        &self,
        shard: ShardId,
        (attempt, deciding): (Attempt, ShardId),
        requests: Vec<Request<D>>,
    ) -> BoxFuture<'static, Result<PartDecided, PartFailure<D>>> {
        let continues = self.shards.get(&shard).is_some_and(|touched| touched.decided);
        let metadata = Arc::clone(&self.metadata);
        let write = self.id;
        self.leader_of(shard).decide(PartRequest {
            write,
            attempt,
            deciding,
            continues,
            metadata,
            read_values: self.read_values.for_requests(&requests),
            requests,
        })
    }

    fn take_over(
        &mut self,
        shard: ShardId,
        numbers: &[usize],
        part: &PartDecided,
        decided: &mut Decided,
    ) {
        assert_eq!(numbers.len(), part.versions.len(), "each request has a response");
        for ((number, version), emitted) in numbers.iter().zip(&part.versions).zip(&part.emitted) {
            decided.versions[*number] = *version;
            decided.emitted[*number] = *emitted;
            self.events += u64::from(*emitted);
        }
        let PartDecided { bytes, entries, prepared, .. } = *part;
        let touched = ShardProgress { decided: true, bytes, entries, prepared };
        self.shards.insert(shard, touched);
    }

    fn leader_of(&self, shard: ShardId) -> &LeaderHandle<D> {
        self.leaders.get(&shard).expect("every requested aggregate was reserved first")
    }

    /// Commits all decided requests atomically and waits until they are durable. The outcome contains no versions,
    /// because [`Write::decide`] returned them.
    ///
    /// Returns [`WriteError::OutcomeUnknown`] after `deadline`, or if a shard's leader stays unreachable. The commit
    /// continues in both cases, and also if the caller stops waiting.
    pub async fn commit(mut self, deadline: Duration) -> Result<Outcome, WriteError<D>> {
        if self.stage == Stage::Ended {
            return Err(WriteError::Unavailable { shard: ShardId(0) });
        }
        let Some((attempt, first)) = self.attempt else {
            let timestamp = self.node.inner.clock.tick();
            return Ok(Outcome { transaction: self.transaction, timestamp, ..Outcome::default() });
        };
        assert_eq!(self.stage, Stage::Open, "a write with decided requests is open");
        self.let_undecided_go();

        if !self.referenced.is_empty() {
            let referenced = Vec::from_iter(std::mem::take(&mut self.referenced));
            let fenced =
                tokio::time::timeout(FENCE_TIMEOUT, self.fence_references(referenced)).await;
            fenced.unwrap_or(Err(WriteError::Unavailable { shard: first }))?;
        }

        // If a shard's leader has changed, fail now, while it is certain that nothing was stored. The former leader
        // could only reject the commit, or shut down without a response, which would leave the outcome unknown.
        if let Some(shard) = self.shard_with_new_leader() {
            return Err(WriteError::Unavailable { shard });
        }

        // From here on, dropping the write no longer aborts it.
        self.stage = Stage::Ended;
        let commit = Commit {
            node: self.node.clone(),
            write: self.id,
            transaction: self.transaction,
            leaders: std::mem::take(&mut self.leaders),
            entries: self.shards.iter().map(|(shard, held)| (*shard, held.entries)).collect(),
            attempt,
            // Early prepares have already named the deciding shard.
            deciding: self.shards.values().any(|held| held.prepared).then_some(first),
        };

        let stored_key = self.metadata.idempotency_key.is_some() && self.has_events();
        let locks = (self.rows.take(), self.key_queue.take());
        let committing = self.node.inner.supervisor.task(async move {
            let outcome = commit.run().await;
            // Release the locks only now, so that their waiters see the committed events.
            drop(locks);
            outcome.map(|outcome| Outcome { stored_key, ..outcome })
        });
        let committed = crate::runtime::spawn_supervised(committing);

        let ended = async {
            match tokio::time::timeout(deadline, committed).await {
                Ok(Ok(outcome)) => outcome,
                Ok(Err(_)) | Err(_) => Err(WriteError::OutcomeUnknown),
            }
        };
        tokio::select! { biased;
            outcome = ended => {
                outcome.inspect(|_| self.node.inner.affinity.note_write(self.started, self.events))
            }
            // The other nodes resolve the transaction without this one.
            () = self.node.cut_off_for(PARTITIONED_TIMEOUT) => Err(WriteError::OutcomeUnknown),
        }
    }

    /// Returns a shard that is known to have another leader than the one that decided its commands.
    fn shard_with_new_leader(&self) -> Option<ShardId> {
        let has_moved = |(shard, leader): &(&ShardId, &LeaderHandle<D>)| {
            self.node.inner.known_leader(**shard).is_some_and(|it| it.node_id() != leader.node_id())
        };
        self.leaders.iter().find(has_moved).map(|(shard, _)| *shard)
    }

    /// Releases the reservations in shards that decided no requests.
    fn let_undecided_go(&mut self) {
        let undecided = self.shards.extract_if(.., |_, touched| !touched.decided);
        for (shard, _) in undecided {
            if let Some(leader) = self.leaders.remove(&shard) {
                leader.abort(self.id);
            }
        }
    }

    /// Marks the write as ended. Returns whether it was open.
    fn end(&mut self) -> bool {
        let open = std::mem::replace(&mut self.stage, Stage::Ended) == Stage::Open;
        if open {
            let open_writes = self.node.inner.open_writes.fetch_sub(1, Ordering::AcqRel);
            assert!(open_writes > 0, "a write ends only once");
        }
        open
    }

    fn abort(&mut self) {
        if !self.end() {
            return;
        }
        for leader in self.leaders.values() {
            leader.abort(self.id);
        }
    }
}

impl<D: Domain> Drop for Write<D> {
    fn drop(&mut self) {
        self.abort();
    }
}

/// The failures of one piece, collected from all shards.
struct Failures<D: Domain> {
    mismatches: Vec<usize>,
    refused: Option<(usize, D::Refusal)>,
    other: Option<WriteError<D>>,
}

impl<D: Domain> Default for Failures<D> {
    fn default() -> Self {
        Self { mismatches: Vec::new(), refused: None, other: None }
    }
}

impl<D: Domain> Failures<D> {
    fn add(&mut self, numbers: &[usize], failure: PartFailure<D>) {
        match failure {
            PartFailure::Mismatch(requests) => {
                self.mismatches.extend(requests.into_iter().map(|request| numbers[request]));
            }
            PartFailure::Refused(request, refusal) => {
                let number = numbers[request];
                if self.refused.as_ref().is_none_or(|(first, _)| number < *first) {
                    self.refused = Some((number, refusal));
                }
            }
            PartFailure::Other(error) => self.other = Some(error),
        }
    }

    fn into_result(mut self) -> Result<(), WriteError<D>> {
        if let Some(error) = self.other {
            return Err(error);
        }
        if !self.mismatches.is_empty() {
            self.mismatches.sort_unstable();
            return Err(WriteError::VersionMismatch { requests: self.mismatches });
        }
        match self.refused {
            Some((request, refusal)) => Err(WriteError::Refused { request, refusal }),
            None => Ok(()),
        }
    }
}
