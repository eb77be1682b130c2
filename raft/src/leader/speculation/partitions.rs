//! Decides the requests of a large statement in parallel.
//!
//! Aggregates are independent, so they are hashed into [`PARTITIONS`] partitions that threads decide separately. An
//! aggregate's events appear in order in its partition's entries. The partition count is fixed, so the log does not
//! depend on the number of threads.
//!
//! A partition groups its requests by aggregate, and keeps their order within each group. An aggregate's state then
//! stays in the CPU cache. Its events are consecutive in the log, so the histories need one row for all of them.

use std::collections::hash_map::Entry;
use std::hash::BuildHasher as _;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{EntryBuilder, Metadata};
use rotabase_engine::parallel::Parallelism;
use rotabase_engine::position::Version;
use rotabase_engine::threshold::Threshold;
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::drafts::{Draft, Drafted, decide_drafted};
use super::entries::Entries;
use super::{DecideError, Speculation};
use crate::request::{Decided, Request};

/// The number of partitions, which limits the parallelism of one statement in one shard.
const PARTITIONS: usize = 4;

/// The minimum number of requests for partitioning. Fewer are decided as fast by one thread, and may fit in one entry.
const PARTITIONS_FROM: Threshold = Threshold::new(if cfg!(test) { 6 } else { 4096 }, 2);

/// A statement's entries, per partition. A small statement uses only the first partition.
#[derive(Debug, Default)]
pub(crate) struct PartitionedEntries {
    partitions: [Entries; PARTITIONS],
    are_apart: bool,
}

impl PartitionedEntries {
    /// Returns the total size of the entries.
    pub(crate) fn bytes(&self) -> usize {
        self.partitions.iter().map(Entries::bytes).sum()
    }

    /// Returns the number of non-empty entries.
    pub(crate) fn count(&self) -> usize {
        self.partitions.iter().map(Entries::count).sum()
    }

    /// Removes and returns the full entries.
    pub(crate) fn take_full(&mut self) -> Vec<EntryBuilder> {
        self.partitions.iter_mut().flat_map(Entries::take_full).collect()
    }

    /// Returns the non-empty entries, with each aggregate's events in order.
    pub(crate) fn into_entries(self) -> Vec<EntryBuilder> {
        self.partitions.into_iter().flat_map(Entries::into_entries).collect()
    }

    /// Returns whether to partition the next requests. Once started, partitioning stays on, or an aggregate's later
    /// events could land in a different partition.
    fn take_apart(&mut self, requests: usize) -> bool {
        if !self.are_apart && requests >= PARTITIONS_FROM.get() {
            self.are_apart = true;
            // The events so far must precede the later events of every partition.
            self.partitions[0].close();
        }
        self.are_apart
    }
}

/// The share of a statement that one thread decides.
struct Partition<'e, D: Domain> {
    entries: &'e mut Entries,
    /// The aggregates, in the order of their first request.
    aggregates: Vec<PartitionAggregate<D>>,
    /// Each request as the index of its aggregate in `aggregates` and its own index in the statement's piece.
    requests: Vec<(usize, usize)>,
}

/// An aggregate that a partition decides requests for.
struct PartitionAggregate<D: Domain> {
    id: D::Id,
    drafted: Drafted<D::State>,
    /// Whether the aggregate was already in the draft.
    was_drafted: bool,
}

/// The results of a partition's requests.
struct PartitionResult<D: Domain> {
    /// The index of each decided request, with the resulting version and the number of events.
    responses: Vec<(usize, (Version, u32))>,
    mismatches: Vec<usize>,
    refused: Option<(usize, D::Refusal)>,
}

impl<D: Domain> Speculation<D> {
    /// Like [`Speculation::decide_all`], but splits a large number of requests among threads.
    pub(crate) fn decide_long(
        &mut self,
        draft: &mut Draft<D>,
        requests: &[Request<D>],
        metadata: &Metadata,
        entries: &mut PartitionedEntries,
        parallelism: Parallelism,
    ) -> Result<Decided, DecideError<D>> {
        if !entries.take_apart(requests.len()) {
            return self.decide_all(draft, requests, metadata, &mut entries.partitions[0]);
        }

        let mut partitions = self.partitions_of(draft, requests, &mut entries.partitions)?;
        let results = parallelism
            .each(partitions.iter_mut().collect(), |partition| partition.run(requests, metadata));

        let mut decided = Decided {
            versions: vec![Version::default(); requests.len()],
            emitted: vec![0; requests.len()],
        };
        let mut mismatches = Vec::new();
        let mut refused: Option<(usize, D::Refusal)> = None;
        for result in results {
            let result = result?;
            mismatches.extend(result.mismatches);
            let is_first =
                |it: &(usize, D::Refusal)| refused.as_ref().is_none_or(|first| it.0 < first.0);
            if let Some(earlier) = result.refused.filter(is_first) {
                refused = Some(earlier);
            }
            for (number, (version, emitted)) in result.responses {
                decided.versions[number] = version;
                decided.emitted[number] = emitted;
            }
        }

        if !mismatches.is_empty() {
            mismatches.sort_unstable();
            return Err(DecideError::Mismatch(mismatches));
        }
        if let Some((number, refusal)) = refused {
            return Err(DecideError::Refused(number, refusal));
        }

        for partition in partitions {
            self.take_back(draft, partition);
        }
        Ok(decided)
    }

    /// Assigns the requests and their aggregates' states to partitions.
    fn partitions_of<'e>(
        &mut self,
        draft: &mut Draft<D>,
        requests: &[Request<D>],
        entries: &'e mut [Entries; PARTITIONS],
    ) -> Result<Vec<Partition<'e, D>>, StoreError> {
        let partition = |entries| Partition {
            entries,
            aggregates: Vec::new(),
            requests: Vec::with_capacity(requests.len().div_ceil(PARTITIONS)),
        };
        let mut partitions: Vec<Partition<'e, D>> = entries.iter_mut().map(partition).collect();

        let mut locations = FxHashMap::default();
        for (number, Request { id, .. }) in requests.iter().enumerate() {
            let (at, aggregate) = match locations.entry(id) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(unknown) => {
                    let (drafted, was_drafted) = match draft.states.remove(id) {
                        Some(drafted) => (drafted, true),
                        None => (self.drafted(id)?, false),
                    };
                    let at = partition_of::<D>(id);
                    let aggregates = &mut partitions[at].aggregates;
                    aggregates.push(PartitionAggregate { id: id.clone(), drafted, was_drafted });
                    *unknown.insert((at, aggregates.len() - 1))
                }
            };
            partitions[at].requests.push((aggregate, number));
        }
        Ok(partitions)
    }

    /// Moves a partition's changed states into the draft, and returns unchanged states to the cache.
    fn take_back(&mut self, draft: &mut Draft<D>, partition: Partition<'_, D>) {
        for PartitionAggregate { id, mut drafted, was_drafted } in partition.aggregates {
            if !was_drafted && drafted.version == drafted.base {
                if !self.ahead.contains_key(&id) {
                    self.source_mut().put(&id, drafted.state, drafted.version);
                }
                continue;
            }
            if !was_drafted {
                draft.order.push(id.clone());
            }
            draft.bytes = drafted.count_bytes::<D>(draft.bytes);
            draft.states.insert(id, drafted);
        }
    }
}

impl<D: Domain> Partition<'_, D> {
    fn run(
        &mut self,
        requests: &[Request<D>],
        metadata: &Metadata,
    ) -> Result<PartitionResult<D>, DecideError<D>> {
        let mut ran = PartitionResult {
            responses: Vec::with_capacity(self.requests.len()),
            mismatches: Vec::new(),
            refused: None,
        };

        let mut encoded = Vec::new();
        self.requests.sort_by_key(|(aggregate, _)| *aggregate);
        for &(aggregate, number) in &self.requests {
            let request = &requests[number];
            let drafted = &mut self.aggregates[aggregate].drafted;
            if request.expected_version.is_some_and(|expected| expected != drafted.base) {
                ran.mismatches.push(number);
            }

            // After a refusal, keep deciding the earlier requests, because the first refusal is reported.
            let follows_refusal = ran.refused.as_ref().is_some_and(|(first, _)| *first < number);
            if follows_refusal || !ran.mismatches.is_empty() {
                continue;
            }
            match decide_drafted(drafted, request, metadata, self.entries, &mut encoded) {
                Ok(response) => ran.responses.push((number, response)),
                Err(DecideError::Refused(_, refusal)) => ran.refused = Some((number, refusal)),
                Err(error) => return Err(error),
            }
        }
        Ok(ran)
    }
}

fn partition_of<D: Domain>(id: &D::Id) -> usize {
    // The upper bits of the product depend on all bits of the hash.
    let mixed = FxBuildHasher.hash_one(id).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    usize::try_from(mixed).expect("the value fits 32 bits") % PARTITIONS
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_engine::entry::Entry;
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::position::ShardId;
    use rotabase_engine::schedule::{AggregateId, AggregateState, Command, RotationId, Schedule};
    use uuid::Uuid;

    use super::*;
    use crate::storage::memory::MemoryLog;

    /// The decisions, the events in log order, and the final aggregate states.
    type Outcome = (
        Vec<Result<Decided, String>>,
        Vec<(AggregateId, Version, Vec<u8>)>,
        Vec<(AggregateId, Version, AggregateState)>,
    );

    fn request((rotation, what, expected): (u8, u8, bool)) -> Request<Schedule> {
        let id = AggregateId::Rotation(RotationId(Uuid::from_u128(u128::from(rotation))));
        let command = match what {
            0..2 => Command::CreateRotation(None),
            2..6 => Command::RenameRotation(Some(format!("R{what}"))),
            _ => Command::RequireRotation,
        };
        // The store is empty, so all aggregates start at version 0.
        let expected_version = expected.then(|| Version(u64::from(what == 7)));
        Request { expected_version, ..Request::new(id, command) }
    }

    /// Decides the pieces in order, stopping at the first failure.
    fn run(
        pieces: &[Vec<Request<Schedule>>],
        mut decide: impl FnMut(
            &mut Speculation<Schedule>,
            &mut Draft<Schedule>,
            &[Request<Schedule>],
        ) -> Result<Decided, DecideError<Schedule>>,
        entries: impl FnOnce() -> Vec<EntryBuilder>,
    ) -> Outcome {
        let store = MemoryLog::new(1).store();
        let mut speculation = Speculation::new(store.aggregates(ShardId(0)));
        let mut draft = Draft::default();
        let mut responses = Vec::new();
        for piece in pieces {
            let response = decide(&mut speculation, &mut draft, piece);
            responses.push(response.map_err(|error| format!("{error:?}")));
            if responses.last().is_some_and(Result::is_err) {
                return (responses, Vec::new(), Vec::new());
            }
        }
        let mut events = Vec::new();
        for entry in entries() {
            let entry = Entry::decode(entry.finish(Timestamp(1), 0)).unwrap();
            events.extend(entry.events.iter().map(|event| {
                let aggregate = Schedule::decode_id(event.aggregate).unwrap();
                (aggregate, event.version, event.payload.to_vec())
            }));
        }
        assert_eq!(draft.ids().len(), draft.states.len());
        let bytes: usize = draft.states.values().map(|drafted| drafted.bytes).sum();
        assert_eq!(draft.bytes(), bytes);
        let state = |(id, drafted): (AggregateId, Drafted<AggregateState>)| {
            (id, drafted.version, drafted.state)
        };
        let mut states: Vec<_> = draft.states.into_iter().map(state).collect();
        states.sort_by_key(|(id, ..)| *id);
        (responses, events, states)
    }

    #[test]
    fn interleaved_requests_emit_consecutive_events_per_aggregate() {
        let interleaved =
            [0, 2, 3].into_iter().flat_map(|what| (0..12).map(move |of| (of, what, false)));
        let partitions = std::cell::RefCell::new(PartitionedEntries::default());
        let (_, events, _) = run(
            &[interleaved.map(request).collect()],
            |speculation, draft, piece| {
                let (metadata, entries) = (Metadata::default(), &mut *partitions.borrow_mut());
                speculation.decide_long(draft, piece, &metadata, entries, Parallelism::single())
            },
            || partitions.take().into_entries(),
        );
        let lengths: Vec<usize> = events.chunk_by(|a, b| a.0 == b.0).map(<[_]>::len).collect();
        assert_eq!(lengths, [3; 12]);
    }

    proptest! {
        #[test]
        fn partitioned_decisions_match_sequential_decisions(
            pieces in prop::collection::vec(
                prop::collection::vec((0_u8..12, 1_u8..24, prop::bool::weighted(0.02)), 0..40),
                1..4,
            ),
        ) {
            // Create the rotations first, so that most requests succeed. Creating one again is refused.
            let created = (0..12).map(|rotation| request((rotation, 0, false))).collect();
            let pieces = pieces.into_iter().map(|piece| {
                piece.into_iter().map(|(of, what, it)| request((of, what, it))).collect()
            });
            let pieces: Vec<Vec<_>> = std::iter::once(created).chain(pieces).collect();
            let metadata = Metadata::default();
            let single = std::cell::RefCell::new(Entries::default());
            let (responses, mut events, states) = run(
                &pieces,
                |speculation, draft, piece| {
                    speculation.decide_all(draft, piece, &metadata, &mut *single.borrow_mut())
                },
                || single.take().into_entries(),
            );
            events.sort_by_key(|(aggregate, ..)| *aggregate);
            for parallelism in [Parallelism::single(), Parallelism::all_cores()] {
                let partitions = std::cell::RefCell::new(PartitionedEntries::default());
                let mut in_partitions = run(
                    &pieces,
                    |speculation, draft, piece| {
                        let entries = &mut *partitions.borrow_mut();
                        speculation.decide_long(draft, piece, &metadata, entries, parallelism)
                    },
                    || partitions.take().into_entries(),
                );
                // The sort is stable, so each aggregate's events keep their log order.
                in_partitions.1.sort_by_key(|(aggregate, ..)| *aggregate);
                prop_assert_eq!(&in_partitions, &(responses.clone(), events.clone(), states.clone()));
            }
        }
    }
}
