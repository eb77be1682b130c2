//! Moves a draft's events onto a newer snapshot.
//!
//! The events of an aggregate that another commit has changed are decided again. If that commit has changed only legs, and
//! neither the same nor overlapping ones, the own events stay valid without that. A transaction of many statements in a
//! busy rotation would otherwise take quadratic time.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Command, Event, Leg, LegId, Refusal};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{Conflict, is_overtaken};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::offload;

use super::draft::Draft;
use super::insertions::of_stored_rows;
use super::partial::PartialAggregate;

/// The reason why a transaction's events cannot move to a newer snapshot.
#[derive(Debug)]
pub(super) enum Obstacle {
    /// Another transaction has changed one of the same rows. This is permanent, so COMMIT finds it too.
    Overtaken(Conflict),
    /// The command of the event at `index` is refused, or has another effect.
    Invalid { index: usize, refusal: Option<Box<Refusal>> },
}

/// Each written aggregate whose base version has changed, with its old version.
pub(super) type MovedAggregates = Vec<(AggregateId, Version)>;

/// An aggregate whose events have been decided again on a newer snapshot.
struct ReplayedAggregate {
    id: AggregateId,
    /// Its version in that snapshot.
    base: Version,
    held: PartialAggregate,
    /// The assignments as they are decided there, with their indexes. Each records whether the airplane has others.
    assignments: Vec<(usize, Event)>,
}

/// The changes between a transaction's snapshot and a newer one.
pub(super) struct ConcurrentEvents<'s> {
    before: &'s Snapshot,
    /// The changed legs of each changed aggregate, or `None` if it has other events too.
    legs: BTreeMap<AggregateId, Option<BTreeSet<LegId>>>,
}

impl<'s> ConcurrentEvents<'s> {
    /// Reads them from the log. Returns `None` if that is impossible, or if there are more than `events_max`.
    pub(super) fn between(
        before: &'s Snapshot,
        newest: &Snapshot,
        events_max: usize,
    ) -> Result<Option<Self>> {
        let Some(commits) = before.commits_until(newest, events_max, |_, _| true)? else {
            return Ok(None);
        };

        let mut legs = BTreeMap::new();
        for (id, event) in commits.events() {
            let changed = legs.entry(id).or_insert_with(|| Some(BTreeSet::new()));
            match (changed.as_mut(), event.leg_id()) {
                (Some(changed), Some(leg)) => drop(changed.insert(leg)),
                _ => *changed = None,
            }
        }
        Ok(Some(Self { before, legs }))
    }
}

impl Draft {
    /// Returns whether a written aggregate has another version in `base`.
    pub(super) fn is_outdated_in(&self, base: &Snapshot) -> Result<bool> {
        for (id, written) in &self.written {
            if base.version(id)? != written.base {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Rebases all events onto the snapshot `base`, or none. Without the `concurrent` events, it examines every written
    /// aggregate.
    pub(super) fn move_to(
        &mut self,
        base: &Snapshot,
        concurrent: Option<&ConcurrentEvents<'_>>,
    ) -> Result<Result<MovedAggregates, Obstacle>> {
        let candidates: Vec<_> = match concurrent {
            Some(events) => events.legs.keys().filter(|id| self.writes(id)).copied().collect(),
            None => self.written.keys().copied().collect(),
        };

        // Replay every aggregate before changing any, so that a conflict leaves the events as they were.
        let events = candidates.iter().map(|id| self.written[id].indexes.len()).sum();
        let replayed =
            offload::run_if_large(events, || self.replay_all(candidates, base, concurrent));
        let moved = match replayed? {
            Ok(moved) => moved,
            Err(obstacle) => return Ok(Err(obstacle)),
        };

        let mut before = Vec::with_capacity(moved.len());
        for ReplayedAggregate { id, base: mut version, held, assignments } in moved {
            let written = self.written.get_mut(&id).expect("the entry was just looked up");
            before.push((id, std::mem::replace(&mut written.base, version)));
            for index in &written.indexes {
                version = version.next();
                self.events[*index].1 = version;
            }
            for (index, assignment) in assignments {
                self.events[index].2 = assignment;
            }

            self.held_bytes += held.bytes();
            if let Some(held) = self.held.insert(id, held) {
                self.held_bytes = self.held_bytes.saturating_sub(held.bytes());
            }
        }
        Ok(Ok(before))
    }

    /// Replays the events of the `candidates` that have another version in `base`.
    fn replay_all(
        &mut self,
        candidates: Vec<AggregateId>,
        base: &Snapshot,
        concurrent: Option<&ConcurrentEvents<'_>>,
    ) -> Result<Result<Vec<ReplayedAggregate>, Obstacle>> {
        let mut replayed = Vec::new();
        for id in &candidates {
            if base.version(id)? == self.written[id].base {
                continue;
            }
            if self.pinned.contains_key(id) {
                return Ok(Err(Obstacle::Overtaken(Conflict::Aggregate(*id))));
            }
            if let Some(concurrent) = concurrent
                && let Some(caught_up) = self.catch_up(id, base, concurrent)?
            {
                replayed.push(Ok(caught_up));
                continue;
            }

            // Only constraints can invalidate an inserted row.
            let written = &self.written[id];
            let events: Vec<_> =
                of_stored_rows(written.indexes.iter().map(|index| &self.events[*index])).collect();
            let since =
                base.since(id, written.base, events.iter().filter_map(|it| it.2.leg_id()))?;
            for (.., event) in events {
                if is_overtaken(std::iter::once(event), &since, written.base) {
                    let row = event.leg_id().map_or(Conflict::Aggregate(*id), Conflict::Leg);
                    return Ok(Err(Obstacle::Overtaken(row)));
                }
            }

            // An overtaken row in a later aggregate takes precedence, because it may be the cause of a refusal.
            replayed.push(self.replay(id, &written.indexes, base)?);
        }
        Ok(replayed.into_iter().collect())
    }

    /// Applies the concurrent changes of legs to an aggregate's cached state, if they cannot affect its own events.
    fn catch_up(
        &mut self,
        id: &AggregateId,
        base: &Snapshot,
        concurrent: &ConcurrentEvents<'_>,
    ) -> Result<Option<ReplayedAggregate>> {
        let Some(Some(changed)) = concurrent.legs.get(id) else { return Ok(None) };
        let stored = |snapshot: &Snapshot, leg: LegId| -> Result<Option<Leg>> {
            Ok(snapshot.leg(leg)?.filter(|row| row.owner.aggregate() == *id).map(|row| row.leg))
        };
        let mut legs = Vec::with_capacity(changed.len());
        for &leg in changed {
            legs.push((leg, stored(concurrent.before, leg)?.is_some(), stored(base, leg)?));
        }

        let is_rotation = matches!(id, AggregateId::Rotation(_));
        let blocks = legs.iter().filter_map(|(.., now)| now.filter(|_| is_rotation));
        let blocks: Vec<_> = blocks.map(|leg| leg.block).collect();
        let is_independent = |own: &Event| match own {
            Event::RotationRenamed { .. } | Event::Revised { .. } | Event::FlightFiled(_) => true,
            _ => {
                own.leg_id().is_some_and(|leg| !changed.contains(&leg))
                    && own.leg().is_none_or(|leg| !blocks.iter().any(|it| it.overlaps(leg.block)))
            }
        };
        let written = &self.written[id];
        if !written.indexes.iter().all(|index| is_independent(&self.events[*index].2)) {
            return Ok(None);
        }

        let Some(mut held) = self.held.remove(id) else { return Ok(None) };
        self.held_bytes = self.held_bytes.saturating_sub(held.bytes());
        let version = base.version(id)?;
        held.replace_stored_legs(&legs, version.0 - written.base.0);
        Ok(Some(ReplayedAggregate { id: *id, base: version, held, assignments: Vec::new() }))
    }

    /// Replays an aggregate's events on a new base, up to the first invalid one.
    fn replay(
        &self,
        id: &AggregateId,
        indexes: &[usize],
        base: &Snapshot,
    ) -> Result<Result<ReplayedAggregate, Obstacle>> {
        let mut held = PartialAggregate::load(id, base)?;
        let version = held.version;
        let mut assignments = Vec::new();
        for &index in indexes {
            let own = &self.events[index].2;
            // As at COMMIT, an inserted assignment stays valid if the airplane gains or loses other rotations.
            let may_add = !self.replacements.contains(&index);
            let (command, is_added) = match own {
                Event::RotationAssigned { rotation, .. } if may_add => {
                    (Command::AddRotation(*rotation), true)
                }
                _ => (self.revisions.command(index, &self.events), false),
            };

            match held.decide(&command, base)?.as_deref() {
                Ok([event]) if event == own => held.apply(event),
                Ok([event]) if is_added => {
                    held.apply(event);
                    assignments.push((index, event.clone()));
                }
                decided => {
                    let refusal = decided.err().cloned().map(Box::new);
                    return Ok(Err(Obstacle::Invalid { index, refusal }));
                }
            }
        }
        Ok(Ok(ReplayedAggregate { id: *id, base: version, held, assignments }))
    }
}
