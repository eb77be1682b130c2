//! Converts the events of one subject into its history rows.
//!
//! Moving a leg produces a removal and an addition in one transaction, usually in different aggregates, or in the same
//! rotation if legs swap times. The two events are merged into one row.

use std::collections::{BTreeMap, VecDeque};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, Leg, LegId, RowState};
use rotabase_projection::history::state::HistoricalState;
use rotabase_projection::history::{Record, Subject};
use uuid::Uuid;

use super::history::{Fact, shown};

/// The maximum number of a rotation's rows that are buffered until their transaction ends. Beyond it, a leg's removal
/// is not merged with a later addition.
const HELD_MAX: usize = 1 << 16;

/// Replays the events of one subject in order and emits its history rows.
pub(super) struct Walk {
    pub(super) subject: Subject,
    now: HistoricalState,
    /// For a leg, a removal event that may turn out to be the first half of a move.
    given_up: Option<Record>,
    /// For a rotation, its current legs.
    legs: BTreeMap<LegId, Box<Leg>>,
    /// For a rotation, the rows buffered since the first removal of a leg in the current transaction.
    held: VecDeque<Option<Fact>>,
    /// The legs removed in that transaction, with the positions of their rows in `held`.
    left: BTreeMap<LegId, usize>,
}

impl Walk {
    pub(super) fn of(subject: Subject) -> Self {
        Self {
            subject,
            now: HistoricalState::unknown(subject),
            given_up: None,
            legs: BTreeMap::new(),
            held: VecDeque::new(),
            left: BTreeMap::new(),
        }
    }

    /// Processes the next event, appending any completed rows to `facts`.
    pub(super) fn follow(&mut self, record: Record, facts: &mut VecDeque<Fact>) {
        if let (Subject::Rotation(_), Some(leg)) = (self.subject, record.event.leg_id()) {
            return self.follow_leg(leg, record, facts);
        }
        self.release(Some(&record), facts);
        match self.given_up.take() {
            Some(given_up) if moves(&given_up, &record) => {
                let before = shown(&self.now);
                self.now.apply(&given_up);
                self.apply(record, before, facts);
            }
            Some(given_up) => {
                let before = shown(&self.now);
                self.apply(given_up, before, facts);
                self.follow(record, facts);
            }
            None if gives_up(&record.event) => self.given_up = Some(record),
            None => {
                let before = shown(&self.now);
                self.apply(record, before, facts);
            }
        }
    }

    /// Emits the rows that are still buffered after the last event.
    pub(super) fn end(&mut self, facts: &mut VecDeque<Fact>) {
        if let Some(given_up) = self.given_up.take() {
            let before = shown(&self.now);
            self.apply(given_up, before, facts);
        }
        self.release(None, facts);
    }

    fn apply(&mut self, record: Record, before: Option<RowState>, facts: &mut VecDeque<Fact>) {
        let child = record.event.child_key().map(|key| self.now.children()?.get(key).cloned());
        self.now.apply(&record);
        let (before, after) = match child {
            Some(was) => (was.map(RowState::Child), record.event.child().map(RowState::Child)),
            None => (before, shown(&self.now)),
        };
        // Hide the removal of a leg that another aggregate has already taken over, and events that only set the
        // revision.
        let is_silent = gives_up(&record.event) && before == after
            || matches!(record.event, Event::Revised { .. });
        if !is_silent {
            self.give(Fact { subject: self.subject, record, leg: None, before, after }, facts);
        }
    }

    /// Emits a row, or buffers it in `held` if a leg's removal is waiting to be merged or earlier rows are still
    /// buffered.
    fn give(&mut self, fact: Fact, facts: &mut VecDeque<Fact>) {
        if self.left.is_empty() && self.held.is_empty() {
            facts.push_back(fact);
        } else {
            self.held.push_back(Some(fact));
        }
    }

    /// Processes a leg event in the history of a rotation.
    fn follow_leg(&mut self, id: LegId, record: Record, facts: &mut VecDeque<Fact>) {
        self.release(Some(&record), facts);
        let (mut before, after) = match &record.event {
            Event::LegAdded(leg) | Event::LegRescheduled(leg) | Event::LegRedesignated(leg) => {
                (self.legs.insert(id, leg.clone()), Some(leg.clone()))
            }
            _ => (self.legs.remove(&id), None),
        };
        if after.is_none() {
            self.left.insert(id, self.held.len());
        } else if let Some(place) = self.left.remove(&id)
            && let Some(Fact { before: Some(RowState::Leg(_, was)), .. }) =
                self.held.get_mut(place).and_then(Option::take)
        {
            before = Some(was);
        }
        let rotation = if let Subject::Rotation(id) = self.subject { Some(id) } else { None };
        let here = |leg: Option<Box<Leg>>| leg.map(|leg| RowState::Leg(rotation, leg));
        let (before, after) = (here(before), here(after));
        self.give(Fact { subject: self.subject, record, leg: Some(id), before, after }, facts);
    }

    /// Emits the buffered rows, unless the event `next` belongs to the same transaction as they do and fewer than
    /// [`HELD_MAX`] rows are buffered.
    fn release(&mut self, next: Option<&Record>, facts: &mut VecDeque<Fact>) {
        let last = self.held.iter().rev().flatten().next();
        let together = last.zip(next).is_some_and(|(last, next)| of_one(&last.record, next));
        if together && self.held.len() < HELD_MAX {
            return;
        }
        self.left.clear();
        facts.extend(self.held.drain(..).flatten());
    }
}

fn gives_up(event: &Event) -> bool {
    matches!(event, Event::LegRemoved { .. } | Event::OpenLegCancelled { .. })
}

/// Returns whether two events belong to the same transaction. Events without a transaction id are compared by
/// timestamp.
fn of_one(one: &Record, other: &Record) -> bool {
    let id = |record: &Record| -> (Option<Uuid>, Option<Timestamp>) {
        let id = record.metadata.transaction;
        (id, id.is_none().then_some(record.timestamp))
    };
    id(one) == id(other)
}

/// Returns whether the removal `given_up` and the next event `taken` form a move: an addition in the same transaction.
fn moves(given_up: &Record, taken: &Record) -> bool {
    let takes = matches!(taken.event, Event::LegAdded(_) | Event::OpenLegScheduled(_));
    takes && of_one(given_up, taken)
}
