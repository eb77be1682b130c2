//! Lets transactions read and change different legs of one rotation or flight concurrently.
//!
//! An aggregate's version changes with any of its legs. If a transaction depends only on some legs there, the leader compares
//! those with their values in the snapshot on which COMMIT has validated and rehearsed the transaction.
//!
//! - A command expects the leg that it changes. The leader still checks the aggregate's rules, such as overlaps. The event
//!   of an accepted command depends only on the command and the leg, so the rehearsal still holds.
//! - A version check carries the [values](ReadValues) of the other legs that were read, locked, or written without an event.
//!   It keeps its reservation and read guard, so the legs stay as they are for as long as a version would. A command without
//!   effect would not do, because it would wait for row locks.
//!
//! The leader looks for a leg in the aggregate that held it, and compares its revision too. An equal leg has therefore had no
//! event, and the checked path would find no conflict with it either. The exception is a leg that was removed and restored
//! with its revision. A transaction that ran at the commit would read the same leg, so the serial order still holds.
//!
//! The argument relies on no row lock, so it covers a locking transaction that has lost its locks. A mismatch only leads to
//! the checked path, which compares columns.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::planted::{self, Bug};
use rotabase_engine::schedule::{AggregateId, Command, Leg, LegId, Schedule, encode_leg};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::Part;
use rotabase_queries::projection::Snapshot;
use rotabase_raft::{ReadValues, Request};

use crate::transaction::open::CommitRequest;

/// The maximum number of unchanged legs that a commit validates by value. Each costs a lookup and about 60 bytes of a message.
const READ_LEGS_MAX: usize = 256;

/// The state that a transaction depends on, apart from the legs that it changes.
struct Dependencies {
    /// The aggregates that must keep their versions.
    versioned: BTreeSet<AggregateId>,
    /// The legs that must keep their values. A version takes precedence.
    legs: BTreeSet<(AggregateId, LegId)>,
}

impl CommitRequest {
    /// Replaces expected versions by expected legs where that suffices. `commands` starts with one request per event. Returns
    /// the values of the unchanged legs, whose aggregates each need a version check before their commands.
    pub(super) fn expect_legs(
        &self,
        commands: &mut [Request<Schedule>],
        validated: &Snapshot,
    ) -> Result<ReadValues<Schedule>> {
        // A predicate can match any leg of an aggregate.
        if self.serializable {
            return Ok(ReadValues::default());
        }

        let (versioned, values) = self.dependencies().look_up(validated)?;

        let mut written: BTreeMap<(AggregateId, LegId), Option<Leg>> = BTreeMap::new();
        for (request, (id, _, event)) in commands.iter_mut().zip(&self.events) {
            let Some(leg) = event.leg_id().filter(|_| !versioned.contains(id)) else { continue };
            let own_value = written.insert((*id, leg), event.leg().copied());

            if let Some(expected) = request.command.as_mut().and_then(expected_leg) {
                let before = own_value.map_or_else(|| stored_leg(validated, id, leg), Ok)?;
                // The rehearsal on `validated` has found the leg with the same lookup.
                let before = before.ok_or_else(|| {
                    SqlError::internal(format!("leg {leg} is missing after its rehearsal"))
                })?;
                *expected = (!planted::has(Bug::ExpectedLegOmitted)).then(|| Box::new(before));
            }
            request.expected_version = None;
        }
        Ok(values)
    }

    /// Returns the transaction's dependencies. With more than [`READ_LEGS_MAX`] legs, it depends on their versions instead.
    fn dependencies(&self) -> Dependencies {
        let mut versioned = self.pinned.clone();
        let mut changed = BTreeSet::new();
        for (id, _, event) in &self.events {
            match event.leg_id() {
                Some(leg) => changed.insert((*id, leg)),
                None => versioned.insert(*id),
            };
        }

        let mut legs = BTreeSet::new();
        let read = self.reads.aggregates();
        let read = read.flat_map(|(id, read)| read.each_part().map(|part| (*id, part)));
        let unchanged = self.unchanged.rows().map(|(id, _, part)| (id, part));
        for (id, part) in read.chain(unchanged) {
            // In other aggregates, `Part::Leg` is an assignment, a maintenance period or a ground time rule.
            let holds_legs = matches!(id, AggregateId::Rotation(_) | AggregateId::Flight(_));
            match part {
                Part::Leg(leg) if changed.contains(&(id, leg)) => {}
                Part::Leg(leg) if holds_legs && legs.len() <= READ_LEGS_MAX => {
                    legs.insert((id, leg));
                }
                _ => {
                    versioned.insert(id);
                }
            }
        }

        if legs.len() > READ_LEGS_MAX {
            versioned.extend(std::mem::take(&mut legs).into_iter().map(|(id, _)| id));
        }
        Dependencies { versioned, legs }
    }
}

impl Dependencies {
    /// Returns the aggregates that must keep their versions, and the legs' values in all others.
    fn look_up(
        self,
        validated: &Snapshot,
    ) -> Result<(BTreeSet<AggregateId>, ReadValues<Schedule>)> {
        let Self { mut versioned, mut legs } = self;
        legs.retain(|(id, _)| !versioned.contains(id));

        let mut found = Vec::with_capacity(legs.len());
        for (id, leg) in legs {
            if let Some(leg) = stored_leg(validated, &id, leg)? {
                found.push((id, leg));
            } else {
                // For example, the transaction has read a leg of its own, and rolled back to a savepoint.
                versioned.insert(id);
            }
        }

        let mut values = ReadValues::default();
        for (id, leg) in found.iter().filter(|(id, _)| !versioned.contains(id)) {
            values.add(*id, leg.id.0.as_u128(), encode_leg(leg));
        }
        Ok((versioned, values))
    }
}

/// Returns the expectation of a command that replaces or removes a leg.
fn expected_leg(command: &mut Command) -> Option<&mut Option<Box<Leg>>> {
    match command {
        Command::RescheduleLeg { expected, .. }
        | Command::RescheduleOpenLeg { expected, .. }
        | Command::RemoveLeg { expected, .. }
        | Command::RemoveOpenLeg { expected, .. } => Some(expected),
        _ => None,
    }
}

fn stored_leg(snapshot: &Snapshot, owner: &AggregateId, leg: LegId) -> Result<Option<Leg>> {
    Ok(snapshot.leg(leg)?.filter(|row| row.owner.aggregate() == *owner).map(|row| row.leg))
}
