//! The speculative state on which a leader decides commands: committed aggregates plus the effects of in-flight
//! entries.
//!
//! The leader decides a batch while the previous one is still replicating, on the assumption that it will commit. The
//! resulting states stay here until their entry is applied, and then move to the aggregate cache. If an entry is lost,
//! all speculative states are discarded.
//!
//! Apart from loading aggregates, this module is pure: the same states and requests produce the same bytes on every
//! node.
//!
//! [`Speculation::decide_one`] is the fast path for statements with one request. `drafts.rs` handles several requests,
//! and `partitions.rs` splits large statements among threads.

mod drafts;
mod entries;
mod partitions;

use std::collections::VecDeque;
use std::collections::hash_map::Entry;

use rotabase_engine::aggregates::Aggregates;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{EntryBuilder, EntryError, Metadata};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::Version;
use rustc_hash::FxHashMap;

pub(crate) use self::drafts::Draft;
pub(crate) use self::partitions::PartitionedEntries;
use crate::request::Request;

/// The states of one shard's aggregates, including the effects of proposed but unapplied entries.
#[derive(Debug)]
pub(crate) struct Speculation<D: Domain> {
    /// `None` while a blocking task uses the source to load aggregates.
    source: Option<Box<Aggregates<D>>>,
    ahead: FxHashMap<D::Id, SpeculativeState<D::State>>,
    /// The changed aggregates with their entries' sequence numbers, oldest first.
    changed: VecDeque<(u64, D::Id)>,
    /// The sequence number of the entry being built.
    sequence: u64,
    /// A reusable buffer for encoding aggregate ids.
    encoded: Vec<u8>,
}

/// An aggregate state produced by an entry that is not yet applied.
#[derive(Debug)]
struct SpeculativeState<S> {
    state: S,
    version: Version,
    /// The sequence number of the newest entry that changed the aggregate.
    sequence: u64,
}

/// The reason why a statement could not be decided. The speculative state is unchanged.
#[derive(Debug)]
pub(crate) enum DecideError<D: Domain> {
    /// A domain rule refused the request at this index.
    Refused(usize, D::Refusal),
    /// The requests at these indexes expected a different aggregate version.
    Mismatch(Vec<usize>),
    /// Another write has claimed this aggregate.
    Claimed(D::Id),
    /// The events do not fit in the entry's remaining space.
    Full,
    /// An event or the metadata is too long for any entry.
    TooLong,
    /// An aggregate could not be read.
    Store(StoreError),
}

impl<D: Domain> From<EntryError> for DecideError<D> {
    fn from(error: EntryError) -> Self {
        match error {
            EntryError::Full => Self::Full,
            EntryError::EventTooLong(_) | EntryError::MetadataTooLong(_) => Self::TooLong,
        }
    }
}

impl<D: Domain> Speculation<D> {
    pub(crate) fn new(source: Aggregates<D>) -> Self {
        Self {
            source: Some(Box::new(source)),
            ahead: FxHashMap::default(),
            changed: VecDeque::new(),
            sequence: 0,
            encoded: Vec::new(),
        }
    }

    /// Discards all speculative state. The next entry gets the number `sequence`.
    pub(crate) fn reset(&mut self, sequence: u64) {
        self.ahead.clear();
        self.changed.clear();
        self.source_mut().clear();
        self.sequence = sequence;
    }

    /// Returns the sequence number of the entry being built.
    pub(crate) fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns the sequence number for the entry being proposed, and advances to the next.
    pub(crate) fn proposed(&mut self) -> u64 {
        let sequence = self.sequence;
        self.sequence += 1;
        sequence
    }

    /// Returns whether any state belongs to an entry that is not known to be applied.
    pub(crate) fn is_ahead(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Returns the sequence number of the newest entry that changes an aggregate, unless that is known to be applied.
    pub(crate) fn last_change(&self, id: &D::Id) -> Option<u64> {
        self.ahead.get(id).map(|ahead| ahead.sequence)
    }

    /// Moves the states of entries with a sequence number below `applied` to the aggregate cache.
    pub(crate) fn settle(&mut self, applied: u64) {
        while let Some((_, id)) = self.changed.pop_front_if(|(sequence, _)| *sequence < applied) {
            if let Entry::Occupied(ahead) = self.ahead.entry(id)
                && ahead.get().sequence < applied
            {
                let (id, ahead) = ahead.remove_entry();
                self.source_mut().put(&id, ahead.state, ahead.version);
            }
        }
        assert!(
            self.is_ahead() || self.ahead.is_empty(),
            "every speculative state belongs to an unapplied entry"
        );
    }

    /// Returns those of `ids` that must be loaded from disk.
    pub(crate) fn missing<'r>(&mut self, ids: impl Iterator<Item = &'r D::Id>) -> Vec<D::Id>
    where
        D: 'r,
    {
        let mut missing = Vec::new();
        let mut before = None;
        for id in ids {
            // A statement's requests for one aggregate are usually adjacent.
            if before.replace(id) == Some(id) {
                continue;
            }
            if !self.ahead.contains_key(id)
                && !self.source_mut().load_without_disk(id).unwrap_or(false)
            {
                missing.push(id.clone());
            }
        }
        missing
    }

    /// Loads aggregates on a blocking thread. A damaged one is no failure of this node, because every replica has the same
    /// log. Only its own requests fail, when they are decided.
    pub(crate) async fn load(&mut self, ids: Vec<D::Id>) -> Result<(), StoreError> {
        let mut source = self.source.take().expect("the aggregate cache is present between loads");
        let loading = crate::runtime::spawn_blocking(move || {
            let loaded = source.load_all(&ids);
            (source, loaded)
        });
        let (source, loaded) = loading.await.expect("reading aggregates does not panic");
        self.source = Some(source);
        loaded
    }

    fn source_mut(&mut self) -> &mut Aggregates<D> {
        self.source.as_mut().expect("the aggregate cache is present between loads")
    }

    /// Decides one request and adds its events to `entry`. This is the common path, and it copies no state.
    pub(crate) fn decide_one(
        &mut self,
        request: &Request<D>,
        metadata: &Metadata,
        entry: &mut EntryBuilder,
    ) -> Result<(Version, u32), DecideError<D>> {
        let source = self.source.as_mut().expect("the aggregate cache is present between loads");
        let known = self.ahead.entry(request.id.clone());
        let (state, version) = match &known {
            Entry::Occupied(ahead) => (&ahead.get().state, ahead.get().version),
            Entry::Vacant(_) => source.load(&request.id).map(|it| (it.state, it.version))?,
        };
        if request.expected_version.is_some_and(|expected| expected != version)
            && !planted::has(Bug::StaleTaken)
        {
            return Err(DecideError::Mismatch(vec![0]));
        }

        let Some(command) = &request.command else { return Ok((version, 0)) };
        let events = D::decide(&request.id, state, command)
            .map_err(|refusal| DecideError::Refused(0, refusal))?;
        if events.is_empty() {
            return Ok((version, 0));
        }

        self.encoded.clear();
        D::encode_id(&request.id, &mut self.encoded);
        let mark = entry.mark();
        let pushed = entry.metadata(metadata).and_then(|metadata| {
            push_events::<D>(entry, &self.encoded, version, &events, metadata)
        });
        if let Err(error) = pushed {
            entry.rollback(mark);
            return Err(error.into());
        }

        let sequence = self.sequence;
        let ahead = match known {
            Entry::Occupied(ahead) => ahead.into_mut(),
            Entry::Vacant(place) => {
                // The old state needs no copy: if the entry is lost, all aggregates are reloaded.
                let lent = source.lend(&request.id);
                let state = lent.inspect_err(|_| entry.rollback(mark))?;
                // The placeholder sequence number makes the code below record the change.
                place.insert(SpeculativeState { state, version, sequence: u64::MAX })
            }
        };

        for event in &events {
            D::evolve(&mut ahead.state, event);
        }
        ahead.version = advanced(version, events.len());
        if std::mem::replace(&mut ahead.sequence, sequence) != sequence {
            self.changed.push_back((sequence, request.id.clone()));
        }
        Ok((advanced(version, events.len()), emitted(events.len())))
    }
}

impl<D: Domain> From<StoreError> for DecideError<D> {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

fn push_events<D: Domain>(
    entry: &mut EntryBuilder,
    aggregate: &[u8],
    mut version: Version,
    events: &[D::Event],
    metadata: u16,
) -> Result<(), EntryError> {
    for event in events {
        version = version.next();
        entry.push_event::<D>(aggregate, version, event, metadata)?;
    }
    Ok(())
}

fn advanced(version: Version, events: usize) -> Version {
    Version(version.0 + u64::try_from(events).expect("a usize fits 64 bits"))
}

fn emitted(events: usize) -> u32 {
    u32::try_from(events).expect("a command's events fit an entry")
}
