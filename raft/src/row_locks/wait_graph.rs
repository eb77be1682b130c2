//! Decides for which transactions each waiter of a lock table waits.
//!
//! A waiter always waits for the holders of its rows and of their owners. It has two further causes, but drops one that
//! would close a cycle:
//!
//! 1. It waits for the holders of its rows' children. If such a holder waits for it, it takes the owner's lock anyway. The
//!    holder then keeps its child, but cannot commit before the owner is free again. That future wait counts when
//!    cycles are avoided, so that two transactions never overtake each other.
//! 2. It waits for earlier requests for the same rows, so that a large request cannot starve.
//!
//! A cycle in the result therefore consists of waits for held locks, and is a deadlock.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain;
use uuid::Uuid;

use super::table::Table;

/// The waits of one lock table at one moment.
#[derive(Debug, Default)]
pub(super) struct WaitGraph {
    waiters_by_blocker: BTreeMap<Uuid, BTreeSet<Uuid>>,
    /// The waiters whose COMMIT will wait for each transaction. These are no edges, because they may never write.
    overtaken_by: BTreeMap<Uuid, BTreeSet<Uuid>>,
    blocked: BTreeSet<Uuid>,
}

/// A [`WaitGraph`] that is built only if needed, because it compares all pairs of waiters.
#[derive(Debug, Default)]
pub(super) struct LazyGraph {
    awaited_holders: Option<BTreeSet<Uuid>>,
    graph: Option<WaitGraph>,
}

impl LazyGraph {
    /// Returns the graph if a waiter needs one of the transaction's locks. Otherwise it can overtake no other.
    pub(super) fn around<D: Domain>(
        &mut self,
        table: &Table<D>,
        transaction: Uuid,
    ) -> Option<&WaitGraph> {
        let awaited_holders = || {
            let mut holders = BTreeSet::new();
            for request in table.waiting.iter().map(|waiter| &waiter.request) {
                holders.extend(table.blocking_holders(request));
                holders.extend(table.blocking_child_holders(request));
                holders.extend(table.overtakers(request.transaction));
            }
            holders
        };

        let is_awaited = table.is_holder(transaction)
            && self.awaited_holders.get_or_insert_with(awaited_holders).contains(&transaction);
        is_awaited.then(|| &*self.graph.get_or_insert_with(|| WaitGraph::of(table)))
    }
}

impl WaitGraph {
    pub(super) fn of<D: Domain>(table: &Table<D>) -> Self {
        let requests = || table.waiting.iter().map(|waiter| &waiter.request);
        let mut graph = Self::default();
        for request in requests() {
            graph.add(request.transaction, table.blocking_holders(request));
            for overtaker in table.overtakers(request.transaction) {
                graph.overtaken_by.entry(overtaker).or_default().insert(request.transaction);
            }
        }

        // The edge that is added last is dropped, so the earliest request for an owner gets it, as in PostgreSQL.
        for request in requests().rev() {
            graph.add_without_cycle(request.transaction, table.blocking_child_holders(request));
        }

        for (position, request) in requests().enumerate() {
            graph.add_without_cycle(request.transaction, table.earlier_rivals(position));
        }
        graph
    }

    /// Returns the pairs of waiter and blocker.
    pub(super) fn edges(&self) -> impl Iterator<Item = (Uuid, Uuid)> {
        let blockers = self.waiters_by_blocker.iter();
        blockers.flat_map(|(blocker, waiters)| waiters.iter().map(|waiter| (*waiter, *blocker)))
    }

    pub(super) fn has_blocker(&self, transaction: Uuid) -> bool {
        self.blocked.contains(&transaction)
    }

    pub(super) fn is_on_cycle(&self, transaction: Uuid) -> bool {
        self.waiting_for(transaction).contains(&transaction)
    }

    /// Returns the transactions that wait for `blocker`, directly or not.
    pub(super) fn waiting_for(&self, blocker: Uuid) -> BTreeSet<Uuid> {
        let mut found = BTreeSet::new();
        let mut next = vec![blocker];
        while let Some(blocker) = next.pop() {
            let waiters = [&self.waiters_by_blocker, &self.overtaken_by];
            for waiter in waiters.into_iter().filter_map(|it| it.get(&blocker)).flatten() {
                if found.insert(*waiter) {
                    next.push(*waiter);
                }
            }
        }
        found
    }

    fn add(&mut self, waiter: Uuid, blockers: impl Iterator<Item = Uuid>) {
        let mut blockers = blockers.peekable();
        if blockers.peek().is_some() {
            self.blocked.insert(waiter);
        }
        for blocker in blockers {
            self.waiters_by_blocker.entry(blocker).or_default().insert(waiter);
        }
    }

    fn add_without_cycle(&mut self, waiter: Uuid, blockers: impl Iterator<Item = Uuid>) {
        let mut blockers = blockers.peekable();
        if blockers.peek().is_some() {
            let behind = self.waiting_for(waiter);
            self.add(waiter, blockers.filter(|blocker| !behind.contains(blocker)));
        }
    }
}
