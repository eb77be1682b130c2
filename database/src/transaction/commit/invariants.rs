//! Asserts that the requests of a commit attempt cover its whole transaction, before the attempt stores anything.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AggregateId, Command, Schedule};
use rotabase_raft::{Node, Request};

use super::sentinel::Sentinels;
use crate::transaction::open::CommitRequest;

/// A summary of the requests of one attempt.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    /// The number of commands that emit an event.
    events: usize,
    /// The number of rotations that must exist.
    required: usize,
    /// The aggregates and locks of the requests without events.
    guarded: BTreeSet<AggregateId>,
}

impl Coverage {
    pub(super) fn add(&mut self, requests: &[Request<Schedule>]) {
        for request in requests {
            if emits_event(request) {
                self.events += 1;
            } else {
                self.required += usize::from(request.command.is_some());
                self.guarded.insert(request.id);
            }
        }
    }

    /// Panics unless the requests store all events of the transaction, and protect all that it depends on.
    pub(super) fn assert_complete(
        &self,
        request: &CommitRequest,
        node: &Node<Schedule>,
        sentinels: Sentinels,
    ) {
        assert_eq!(self.events, request.events.len(), "each event has one command");
        assert_eq!(self.required, request.required.len(), "each required rotation has one command");
        assert!(
            sentinels.are_all() || !request.reads.has_coarse_reads(),
            "coarse reads are validated under all sentinels"
        );
        assert!(
            sentinels.are_all()
                || matches!(sentinels, Sentinels::Exclusive(_))
                || !request.serializable,
            "a SERIALIZABLE writer excludes the validation of predicates"
        );

        // A shard without requests would release its reservations before the commit.
        let is_covered = |id: &AggregateId| self.guarded.contains(id) || request.writes(id);
        debug_assert!(
            request.to_reserve(node, sentinels).iter().all(is_covered),
            "each aggregate that was read, and each sentinel, has a request"
        );
    }
}

/// Returns whether a request of a commit represents one of the transaction's events.
pub(super) fn emits_event(request: &Request<Schedule>) -> bool {
    !matches!(request.command, None | Some(Command::RequireRotation))
}
