//! The holders and the wait queue of one shard's row locks.
//!
//! Two locks conflict unless both are shared, if they are on the same row, or on a
//! [child row](Domain::has_child_rows) and its owner. Different children of one owner are independent. A request is
//! granted as a whole, after the earlier ones that conflict with it. [`super::wait_graph`] has the exceptions.

use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};

use rotabase_engine::domain::{Domain, OWN_PART};
use tokio::sync::oneshot;
use uuid::Uuid;

use super::wait_graph::LazyGraph;
use super::{IfBusy, LockRequest, Locked, Queueing, ROWS_MAX, Row, RowLock, WAITERS_MAX, WaitEnd};

#[derive(Debug)]
pub(super) struct Table<D: Domain> {
    rows: BTreeMap<Row<D>, Vec<Holder>>,
    by_holder: BTreeMap<Uuid, Vec<Row<D>>>,
    pub(super) waiting: VecDeque<Waiter<D>>,
}

#[derive(Clone, Copy, Debug)]
struct Holder {
    transaction: Uuid,
    shared: bool,
}

#[derive(Debug)]
pub(super) struct Waiter<D: Domain> {
    // Invariant: the locks are sorted by row.
    pub(super) request: LockRequest<D>,
    end: oneshot::Sender<WaitEnd>,
}

impl<D: Domain> Default for Table<D> {
    fn default() -> Self {
        Self { rows: BTreeMap::new(), by_holder: BTreeMap::new(), waiting: VecDeque::new() }
    }
}

/// Granting and releasing.
impl<D: Domain> Table<D> {
    pub(super) fn locked_rows(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn lock(&mut self, mut request: LockRequest<D>) -> Locked {
        let busy = self.busy(&request);
        if busy.is_empty() {
            if self.rows.len() + request.rows.len() > ROWS_MAX.get() {
                return Locked::Full;
            }
            let ignores_queue = request.queueing == Queueing::Relock;
            self.grant(request);
            if ignores_queue {
                // The transaction may wait for other rows, behind a request that now waits for it.
                self.end_waits();
            }
            return Locked::Granted;
        }

        if request.if_busy == IfBusy::Fail {
            return Locked::Busy(busy);
        }
        if self.waiting.iter().filter(|it| !it.end.is_closed()).count() >= WAITERS_MAX.get() {
            return Locked::Full;
        }

        request.rows.sort_unstable_by(|one, other| one.row.cmp(&other.row));
        let (end, ended) = oneshot::channel();
        self.waiting.push_back(Waiter { request, end });

        // The new wait may close a cycle, which another waiter can open by overtaking.
        self.end_waits();
        Locked::Waiting(ended)
    }

    pub(super) fn unlock(&mut self, transaction: Uuid) {
        for row in self.by_holder.remove(&transaction).unwrap_or_default() {
            if let Some(holders) = self.rows.get_mut(&row) {
                holders.retain(|holder| holder.transaction != transaction);
                if holders.is_empty() {
                    self.rows.remove(&row);
                }
            }
        }
        self.stop_waiting(transaction);
    }

    pub(super) fn stop_waiting(&mut self, transaction: Uuid) {
        self.waiting.retain(|waiter| waiter.request.transaction != transaction);
        self.end_waits();
    }

    /// Returns the indexes of the locks that a new request cannot get now.
    fn busy(&self, request: &LockRequest<D>) -> Vec<usize> {
        let transaction = request.transaction;
        let overtaken = LazyCell::new(|| {
            let mut graph = LazyGraph::default();
            graph.around(self, transaction).map_or_default(|it| it.waiting_for(transaction))
        });

        let keeps_order = self.keeps_order(request);
        let is_awaited = |wanted: &RowLock<D>| {
            let mut rivals = self.waiting.iter().filter(|waiter| waiter.excludes(wanted));
            keeps_order && rivals.any(|rival| !overtaken.contains(&rival.request.transaction))
        };
        let is_held = |wanted: &RowLock<D>| match request.queueing {
            Queueing::Home => self.is_taken(transaction, wanted),
            Queueing::Stored => self.holders(transaction, wanted).next().is_some(),
            Queueing::Relock => {
                rivals(self.rows.get(&wanted.row), transaction, wanted.shared).next().is_some()
            }
        };

        let rows = request.rows.iter().enumerate();
        rows.filter(|(_, it)| is_held(it) || is_awaited(it)).map(|(index, _)| index).collect()
    }

    fn grant(&mut self, LockRequest { transaction, rows, .. }: LockRequest<D>) {
        for RowLock { row, shared } in rows {
            let holders = self.rows.entry(row.clone()).or_default();
            match holders.iter_mut().find(|holder| holder.transaction == transaction) {
                Some(holder) => holder.shared &= shared,
                None => {
                    holders.push(Holder { transaction, shared });
                    self.by_holder.entry(transaction).or_default().push(row);
                }
            }
        }
    }

    /// Ends every wait that has no cause any more, in queue order.
    fn end_waits(&mut self) {
        self.waiting.retain(|waiter| !waiter.end.is_closed());

        // A granted request had no blocker, so it was on no cycle, and the graph stays valid.
        let mut graph = LazyGraph::default();
        let mut position = 0;
        while position < self.waiting.len() {
            let Some(result) = self.end_of_wait(position, &mut graph) else {
                position += 1;
                continue;
            };

            let Waiter { request, end } =
                self.waiting.remove(position).expect("it is in the queue");
            // A waiter that cancels just after this releases the locks when its transaction ends.
            if end.send(result).is_ok() && result == WaitEnd::Granted {
                self.grant(request);
            } else {
                (graph, position) = (LazyGraph::default(), 0);
            }
        }
    }

    fn end_of_wait(&self, position: usize, graph: &mut LazyGraph) -> Option<WaitEnd> {
        let request = &self.waiting[position].request;
        let LockRequest { transaction, if_busy, .. } = *request;

        if self.blocking_holders(request).next().is_some() {
            let gives_way = if_busy == IfBusy::WaitUnlessDeadlocked
                && graph.around(self, transaction).is_some_and(|it| it.is_on_cycle(transaction));
            return gives_way.then_some(WaitEnd::Deadlocked);
        }

        let mut ahead = self.blocking_child_holders(request).chain(self.earlier_rivals(position));
        if ahead.next().is_none() {
            return Some(WaitEnd::Granted);
        }

        let overtakes =
            graph.around(self, transaction).is_some_and(|it| !it.has_blocker(transaction));
        overtakes.then_some(WaitEnd::Granted)
    }
}

/// The causes of a wait.
impl<D: Domain> Table<D> {
    /// Returns whether another transaction holds a lock that conflicts with `wanted`.
    pub(super) fn is_taken(&self, transaction: Uuid, wanted: &RowLock<D>) -> bool {
        self.holders(transaction, wanted)
            .chain(self.child_holders(transaction, wanted))
            .next()
            .is_some()
    }

    /// Returns the holders of a request's rows, and of their owners.
    pub(super) fn blocking_holders(&self, request: &LockRequest<D>) -> impl Iterator<Item = Uuid> {
        request.rows.iter().flat_map(|wanted| self.holders(request.transaction, wanted))
    }

    /// Returns the holders of the children of a request's rows. Only the home shard waits for them, because another shard
    /// cannot see whether they must be overtaken.
    pub(super) fn blocking_child_holders(
        &self,
        request: &LockRequest<D>,
    ) -> impl Iterator<Item = Uuid> {
        let rows = if request.queueing == Queueing::Home { &request.rows[..] } else { &[] };
        rows.iter().flat_map(|wanted| self.child_holders(request.transaction, wanted))
    }

    /// Returns the earlier waiters behind which the one at `position` queues.
    pub(super) fn earlier_rivals(&self, position: usize) -> impl Iterator<Item = Uuid> {
        let waiter = &self.waiting[position];
        let earlier = if self.keeps_order(&waiter.request) { position } else { 0 };
        let rivals = self.waiting.iter().take(earlier).filter(|it| it.conflicts_with(waiter));
        rivals.map(|rival| rival.request.transaction)
    }

    /// Returns whether a request queues behind earlier ones at all.
    fn keeps_order(&self, request: &LockRequest<D>) -> bool {
        match request.queueing {
            Queueing::Home => true,
            Queueing::Stored => !self.is_holder(request.transaction),
            Queueing::Relock => false,
        }
    }

    /// Returns the transactions that have got the owner of a child row that `transaction` holds exclusively.
    pub(super) fn overtakers(&self, transaction: Uuid) -> impl Iterator<Item = Uuid> {
        let held = self.by_holder.get(&transaction).into_iter().flatten();
        let written = held.filter(|row| D::has_child_rows(&row.0) && !self.rows[*row][0].shared);
        let owners = written.filter_map(owner::<D>);
        rivals(owners.filter_map(|owner| self.rows.get(&owner)), transaction, false)
    }

    pub(super) fn is_holder(&self, transaction: Uuid) -> bool {
        self.by_holder.contains_key(&transaction)
    }

    /// Returns the other transactions with a conflicting lock on the wanted row or its owner.
    fn holders(&self, transaction: Uuid, wanted: &RowLock<D>) -> impl Iterator<Item = Uuid> {
        let of_owner = owner::<D>(&wanted.row).and_then(|owner| self.rows.get(&owner));
        rivals(self.rows.get(&wanted.row).into_iter().chain(of_owner), transaction, wanted.shared)
    }

    /// Returns the other transactions with a conflicting lock on a child of the wanted row. A transaction that already has
    /// the wanted lock has overtaken them.
    fn child_holders(&self, transaction: Uuid, wanted: &RowLock<D>) -> impl Iterator<Item = Uuid> {
        let suffices = |it: &Holder| it.transaction == transaction && (wanted.shared || !it.shared);
        let applies = is_owner::<D>(&wanted.row)
            && !self.rows.get(&wanted.row).into_iter().flatten().any(suffices);

        let id = &wanted.row.0;
        let children =
            applies.then(|| self.rows.range((id.clone(), OWN_PART + 1)..=(id.clone(), u128::MAX)));
        rivals(children.into_iter().flatten().map(|(_, it)| it), transaction, wanted.shared)
    }
}

impl<D: Domain> Waiter<D> {
    /// Returns whether this waiter requests a lock that conflicts with `wanted`.
    fn excludes(&self, wanted: &RowLock<D>) -> bool {
        let (id, part) = &wanted.row;
        let has_conflict_in = |first: u128, last: u128| {
            let rows = &self.request.rows;
            let start = rows.partition_point(|own| (&own.row.0, own.row.1) < (id, first));
            let mut inside =
                rows[start..].iter().take_while(|own| (&own.row.0, own.row.1) <= (id, last));
            inside.any(|own| !(own.shared && wanted.shared))
        };

        if is_owner::<D>(&wanted.row) {
            return has_conflict_in(OWN_PART, u128::MAX);
        }
        has_conflict_in(*part, *part)
            || (D::has_child_rows(id) && has_conflict_in(OWN_PART, OWN_PART))
    }

    fn conflicts_with(&self, other: &Self) -> bool {
        if self.request.rows.len() > other.request.rows.len() {
            return other.conflicts_with(self);
        }
        self.request.transaction != other.request.transaction
            && self.request.rows.iter().any(|wanted| other.excludes(wanted))
    }
}

/// Returns the holders that conflict with a transaction's request for a `shared` or exclusive lock.
fn rivals<'t>(
    holders: impl IntoIterator<Item = &'t Vec<Holder>>,
    transaction: Uuid,
    shared: bool,
) -> impl Iterator<Item = Uuid> {
    let conflicts = move |it: &&Holder| it.transaction != transaction && !(it.shared && shared);
    holders.into_iter().flatten().filter(conflicts).map(|holder| holder.transaction)
}

fn is_owner<D: Domain>((id, part): &Row<D>) -> bool {
    *part == OWN_PART && D::has_child_rows(id)
}

/// Returns the owner of a child row.
fn owner<D: Domain>((id, part): &Row<D>) -> Option<Row<D>> {
    (*part != OWN_PART && D::has_child_rows(id)).then(|| (id.clone(), OWN_PART))
}
