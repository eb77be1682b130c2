//! Converts the events of one subject into its history rows.
//!
//! Moving a leg produces a removal and an addition in one transaction, usually in different aggregates, or in the same
//! rotation if legs swap times. The two events are merged into one row.

use std::collections::{BTreeMap, VecDeque};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, Leg, LegId, RowState};
use rotabase_projection::history::state::{HistoricalState, newest};
use rotabase_projection::history::{Record, Subject};
use uuid::Uuid;

use super::history::{Fact, shown};
use super::leg_event_order::{adds_leg, order_leg_events, removes_leg};

/// The maximum number of a rotation's rows that are buffered until their transaction ends. Beyond it, a leg's removal
/// is not merged with a later addition.
const BUFFERED_ROWS_MAX: usize = 1 << 16;

/// Replays the events of one subject in order and emits its history rows.
pub(super) struct HistoryWalk {
    pub(super) subject: Subject,
    state: HistoricalState,
    /// For a leg, the events of the current transaction. The limit on a transaction's size bounds them.
    unordered: Vec<Record>,
    /// For a leg, a removal event that may turn out to be the first half of a move.
    pending_removal: Option<Record>,
    /// For a rotation, its current legs.
    legs: BTreeMap<LegId, Box<Leg>>,
    /// For a rotation, the rows buffered since the first removal of a leg in the current transaction.
    buffered: VecDeque<Option<Fact>>,
    /// The legs removed in that transaction, with the positions of their rows in `buffered`.
    removed_legs: BTreeMap<LegId, usize>,
}

impl HistoryWalk {
    pub(super) fn new(subject: Subject) -> Self {
        Self {
            subject,
            state: HistoricalState::unknown(subject),
            unordered: Vec::new(),
            pending_removal: None,
            legs: BTreeMap::new(),
            buffered: VecDeque::new(),
            removed_legs: BTreeMap::new(),
        }
    }

    /// Processes the next event in key order, appending any completed rows to `facts`.
    pub(super) fn push(&mut self, record: Record, facts: &mut VecDeque<Fact>) {
        if !matches!(self.subject, Subject::Leg(_)) {
            return self.push_ordered(record, facts);
        }

        if self.unordered.last().is_some_and(|last| !last.is_committed_with(&record)) {
            self.end_leg_transaction(facts);
        }
        self.unordered.push(record);
    }

    /// Processes the next event of an airplane without building its row.
    pub(super) fn skip(&mut self, record: &Record) {
        self.state.apply(record);
    }

    /// Processes a leg's events of one transaction in the order of its statements.
    fn end_leg_transaction(&mut self, facts: &mut VecDeque<Fact>) {
        let HistoricalState::Leg(claims) = &self.state else { return };
        let before = newest(claims).filter(|_| self.pending_removal.is_none());
        let mut events = std::mem::take(&mut self.unordered);
        order_leg_events(&mut events, before.as_ref().map(|(.., leg)| leg));

        for record in events.drain(..) {
            self.push_ordered(record, facts);
        }
        self.unordered = events;
    }

    fn push_ordered(&mut self, record: Record, facts: &mut VecDeque<Fact>) {
        if let (Subject::Rotation(_), Some(leg)) = (self.subject, record.event.leg_id()) {
            return self.push_leg_event(leg, record, facts);
        }
        self.flush(Some(&record), facts);
        match self.pending_removal.take() {
            Some(removal) if is_move(&removal, &record) => {
                let before = shown(&self.state);
                self.state.apply(&removal);
                self.apply(record, before, facts);
            }
            Some(removal) => {
                self.apply(removal, shown(&self.state), facts);
                self.push_ordered(record, facts);
            }
            None if removes_leg(&record.event) => self.pending_removal = Some(record),
            None => self.apply(record, shown(&self.state), facts),
        }
    }

    /// Emits the rows that are still buffered after the last event.
    pub(super) fn finish(&mut self, facts: &mut VecDeque<Fact>) {
        self.end_leg_transaction(facts);
        if let Some(removal) = self.pending_removal.take() {
            self.apply(removal, shown(&self.state), facts);
        }
        self.flush(None, facts);
    }

    fn apply(&mut self, record: Record, before: Option<RowState>, facts: &mut VecDeque<Fact>) {
        let child = record.event.child_key().map(|key| self.state.children()?.get(key).cloned());
        self.state.apply(&record);
        let (before, after) = match child {
            Some(previous) => {
                (previous.map(RowState::Child), record.event.child().map(RowState::Child))
            }
            None => (before, shown(&self.state)),
        };
        // Hide the removal of a leg that another aggregate has already taken over, and events that only set the
        // revision.
        let is_hidden = removes_leg(&record.event) && before == after
            || matches!(record.event, Event::Revised { .. });
        if !is_hidden {
            self.emit(Fact { subject: self.subject, record, leg: None, before, after }, facts);
        }
    }

    /// Emits a row, or buffers it in `buffered` if a leg's removal is waiting to be merged or earlier rows are still
    /// buffered.
    fn emit(&mut self, fact: Fact, facts: &mut VecDeque<Fact>) {
        if self.removed_legs.is_empty() && self.buffered.is_empty() {
            facts.push_back(fact);
        } else {
            self.buffered.push_back(Some(fact));
        }
    }

    /// Processes a leg event in the history of a rotation.
    fn push_leg_event(&mut self, id: LegId, record: Record, facts: &mut VecDeque<Fact>) {
        self.flush(Some(&record), facts);
        let (mut before, after) = match &record.event {
            Event::LegAdded(leg) | Event::LegRescheduled(leg) | Event::LegRedesignated(leg) => {
                (self.legs.insert(id, leg.clone()), Some(leg.clone()))
            }
            _ => (self.legs.remove(&id), None),
        };
        if after.is_none() {
            self.removed_legs.insert(id, self.buffered.len());
        } else if let Some(position) = self.removed_legs.remove(&id)
            && let Some(Fact { before: Some(RowState::Leg(_, previous)), .. }) =
                self.buffered.get_mut(position).and_then(Option::take)
        {
            before = Some(previous);
        }
        let rotation = if let Subject::Rotation(id) = self.subject { Some(id) } else { None };
        let row_of = |leg: Option<Box<Leg>>| leg.map(|leg| RowState::Leg(rotation, leg));
        let (before, after) = (row_of(before), row_of(after));
        self.emit(Fact { subject: self.subject, record, leg: Some(id), before, after }, facts);
    }

    /// Emits the buffered rows, unless the event `next` belongs to the same transaction as they do and fewer than
    /// [`BUFFERED_ROWS_MAX`] rows are buffered.
    fn flush(&mut self, next: Option<&Record>, facts: &mut VecDeque<Fact>) {
        let last = self.buffered.iter().rev().flatten().next();
        let continues_transaction =
            last.zip(next).is_some_and(|(last, next)| in_same_transaction(&last.record, next));
        if continues_transaction && self.buffered.len() < BUFFERED_ROWS_MAX {
            return;
        }
        self.removed_legs.clear();
        facts.extend(self.buffered.drain(..).flatten());
    }
}

/// Returns whether two events belong to the same transaction. Events without a transaction id are compared by
/// timestamp.
fn in_same_transaction(one: &Record, other: &Record) -> bool {
    let id = |record: &Record| -> (Option<Uuid>, Option<Timestamp>) {
        let id = record.metadata.transaction;
        (id, id.is_none().then_some(record.timestamp))
    };
    id(one) == id(other)
}

/// Returns whether the removal `removal` and the next event `next` form a move: an addition in the same transaction.
fn is_move(removal: &Record, next: &Record) -> bool {
    adds_leg(&next.event) && in_same_transaction(removal, next)
}
