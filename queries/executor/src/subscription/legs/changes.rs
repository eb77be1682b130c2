//! Orders transactions, and computes their net effect on each leg.
//!
//! Small transactions are processed in *windows*, which share the reads of earlier events. A large transaction is read
//! twice, one [chunk](super::chunk) at a time: first to find its cause, its subjects and the transactions that must precede
//! it, and then to compute its changes. The search for those is skipped if all older transactions are delivered.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use rotabase_engine::feed::Feed;
use rotabase_engine::position::Positions;
use rotabase_projection::history::EventPlace;
use rotabase_projection::{LegRow, Snapshot};
use rotabase_values::error::Result;

use super::chunk::{Chunk, rotations_in, subjects_of};
use super::filed_seats::SeatDecoder;
use super::log::MergedLog;
use super::related::RelatedValues;
use super::rotation_legs::RotationLegs;
use super::rows::FeedItem;
use super::state::{
    CACHED_LEGS_MAX, HistorySource, LegEvent, LegStates, Period, split_transaction,
};
use super::transaction::{CHUNK_EVENTS_MAX, Transaction, several_entries};
use crate::subscription::check::TransactionMark;
use crate::subscription::delivered::Delivered;
use crate::subscription::token::PositionToken;

/// The number of events that a subject counts as in a window. It is about the number of a rotation's legs.
const SUBJECT_EVENTS: usize = 32;

/// The numbers of a large transaction's parts and subjects that a pass has completed. The parts come first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Progress {
    parts: usize,
    subjects: usize,
}

impl Progress {
    fn is_complete(self, of: &Transaction) -> bool {
        self == Self { parts: of.parts.len(), subjects: of.subjects.len() }
    }
}

/// A transaction in the window, with its progress.
#[derive(Debug)]
struct Pending {
    transaction: Transaction,
    /// For a small transaction, whether the states of its legs are loaded.
    is_loaded: bool,
    /// For a large transaction, whether it is known to follow no undelivered event.
    is_oldest: bool,
    /// For a large transaction, the chunks that have no undelivered predecessor.
    checked: Progress,
    /// For a large transaction, the chunks whose changes have been returned.
    returned: Progress,
}

impl From<Transaction> for Pending {
    fn from(transaction: Transaction) -> Self {
        let (checked, returned) = Default::default();
        Self { transaction, is_loaded: false, is_oldest: false, checked, returned }
    }
}

/// Converts the log into leg changes and commits.
#[derive(Debug)]
pub(super) struct ChangeReader {
    log: MergedLog,
    /// The next transactions to deliver, in order.
    window: VecDeque<Pending>,
    /// The timestamps of the window's transactions.
    period: Period,
    states: LegStates,
    rotation_legs: RotationLegs,
    /// The number of legs and rotations that subjects may have added to those two caches.
    cached_for_subjects: usize,
    related: RelatedValues,
}

impl ChangeReader {
    pub(super) fn new(
        feed: Arc<dyn Feed>,
        delivered: Delivered,
        decode_seats: SeatDecoder,
    ) -> Self {
        Self {
            log: MergedLog::new(feed, delivered),
            window: VecDeque::new(),
            period: Period::default(),
            states: LegStates::default(),
            rotation_legs: RotationLegs::default(),
            cached_for_subjects: 0,
            related: RelatedValues::new(decode_seats),
        }
    }

    pub(super) fn extend_horizon(&mut self, horizon: &Positions) {
        self.log.extend_horizon(horizon);
    }

    pub(super) fn is_at_horizon(&self) -> bool {
        self.window.is_empty() && self.log.is_at_horizon()
    }

    /// Returns the delivered events.
    pub(super) fn token(&self) -> PositionToken {
        self.log.delivered().token()
    }

    /// Appends an item for each of some legs of the initial snapshot, which has exactly the delivered events.
    pub(super) fn append_snapshot(
        &mut self,
        snapshot: &Snapshot,
        legs: &[LegRow],
        out: &mut VecDeque<FeedItem>,
    ) -> Result<()> {
        self.related.trim();
        let source = history_source(&self.log, snapshot);
        let legs = legs.iter().map(|row| (row.leg, row.rotation()));
        self.related.load_histories(source, legs.clone().flat_map(subjects_of))?;
        for leg in legs {
            out.push_back(FeedItem::Snapshot(self.related.complete(source, None, leg)?));
        }
        Ok(())
    }

    /// Processes about [`CHUNK_EVENTS_MAX`] events, and appends the resulting items to `out`.
    pub(super) fn read(&mut self, snapshot: &Snapshot, out: &mut VecDeque<FeedItem>) -> Result<()> {
        self.related.clear_histories();
        self.related.trim();
        if self.window.is_empty() {
            self.fill_window(snapshot)?;
        }

        let mut work = 0;
        while work < CHUNK_EVENTS_MAX
            && let Some(next) = self.window.front()
        {
            let delivered = self.log.delivered();
            let Transaction { parts, events, .. } = &next.transaction;
            if parts.iter().all(|part| delivered.contains(part.shard, part.last)) {
                self.window.pop_front();
            } else if events.is_some() {
                work += self.deliver_small(snapshot, out)?.max(1);
            } else {
                return self.continue_large(snapshot, out);
            }
        }
        Ok(())
    }

    fn fill_window(&mut self, snapshot: &Snapshot) -> Result<()> {
        let (mut events, mut attempts) = (0, BTreeSet::new());
        while events < CHUNK_EVENTS_MAX
            && let Some(run) = self.log.next_run()?
        {
            let is_repeated = several_entries(&run.committed)
                .is_some_and(|(attempt, _)| !attempts.insert(attempt));
            let is_shown = run.committed.entry.timestamp <= Period::shown(snapshot).last;
            if is_repeated || !is_shown || run.is_in(self.log.delivered()) {
                events += run.ordinals.len();
                continue;
            }
            let transaction = Transaction::of_run(&run, self.log.feed(), snapshot)?;
            let known = transaction.events.as_deref().unwrap_or_default();
            check_undelivered(history_source(&self.log, snapshot), known)?;
            let length = transaction.events.as_ref().map_or(CHUNK_EVENTS_MAX, Vec::len);
            events += length.max(run.ordinals.len()) + transaction.subjects.len() * SUBJECT_EVENTS;
            self.window.push_back(transaction.into());
        }
        let timestamps = || self.window.iter().map(|it| it.transaction.header.timestamp);
        let (first, last) = (timestamps().min(), timestamps().max());
        self.period = Period { first: first.unwrap_or_default(), last: last.unwrap_or_default() };
        Ok(())
    }

    /// Delivers the window's first transaction, or puts transactions that must precede it in front. Returns the number of
    /// events and other legs that it has examined.
    fn deliver_small(
        &mut self,
        snapshot: &Snapshot,
        out: &mut VecDeque<FeedItem>,
    ) -> Result<usize> {
        self.load_states(snapshot)?;
        let Some(Pending { transaction, .. }) = self.window.front_mut() else { return Ok(0) };
        let source = history_source(&self.log, snapshot);
        let events = transaction.events.as_deref().unwrap_or_default();
        let mut chunk = Chunk::new(source, transaction, events);
        chunk.take_subjects(&transaction.subjects, &mut self.rotation_legs, &mut self.related)?;

        let work = events.len() + chunk.other_legs.len();
        if chunk.subjects.len() < transaction.subjects.len() {
            // It affects too many legs for one chunk, so it is read as a large transaction.
            transaction.events = None;
            return Ok(work);
        }

        self.states.load(source, [].iter(), &chunk.other_legs, self.period)?;
        self.cached_for_subjects += chunk.subjects.len() + chunk.other_legs.len();
        let predecessors = chunk.predecessors(&mut self.states, &mut self.related)?;
        if predecessors.is_empty() {
            chunk.append_changes(&mut self.states, &mut self.related, out)?;
            for event in events {
                self.rotation_legs.apply(event);
            }
            self.commit(out);
        }

        self.put_in_front(&predecessors, snapshot)?;
        if self.cached_for_subjects >= CACHED_LEGS_MAX {
            self.clear_states();
        }
        Ok(work)
    }

    /// Loads the states for the small transactions at the front of the window, unless the first one has them.
    fn load_states(&mut self, snapshot: &Snapshot) -> Result<()> {
        if self.window.front().is_none_or(|first| first.is_loaded) {
            return Ok(());
        }
        if self.states.is_full() {
            self.clear_states();
        }

        let needs_states = |it: &&Pending| !it.is_loaded && it.transaction.events.is_some();
        let count = self.window.iter().take_while(needs_states).count();
        let transactions = self.window.range(..count).map(|it| &it.transaction);
        let events = transactions.clone().flat_map(|it| it.events.iter().flatten());
        let rotations = transactions.flat_map(|it| rotations_in(&it.subjects));

        let (source, mut legs) = (history_source(&self.log, snapshot), Vec::new());
        self.rotation_legs.append(source, rotations, &mut legs)?;
        self.states.load(source, events.clone(), &legs, self.period)?;

        legs.extend(events.map(|event| event.id));
        let flights =
            legs.iter().filter_map(|id| Some(self.states.get(*id).visible()?.0.designator.flight));
        self.related.load_filings(source, None, flights)?;
        self.window.range_mut(..count).for_each(|it| it.is_loaded = true);
        Ok(())
    }

    fn clear_states(&mut self) {
        self.states.clear();
        self.rotation_legs = RotationLegs::default();
        self.cached_for_subjects = 0;
        self.window.iter_mut().for_each(|it| it.is_loaded = false);
    }

    /// Adds the transactions of events in ascending order to the front of the window.
    fn put_in_front(&mut self, places: &[EventPlace], snapshot: &Snapshot) -> Result<()> {
        for place in places.iter().rev() {
            self.period.first = self.period.first.min(place.timestamp);
            let transaction = Transaction::at(*place, self.log.feed(), snapshot)?;
            let known = transaction.events.as_deref().unwrap_or_default();
            check_undelivered(history_source(&self.log, snapshot), known)?;
            self.window.push_front(transaction.into());
        }
        Ok(())
    }

    /// Processes the next chunk of the window's first transaction.
    fn continue_large(&mut self, snapshot: &Snapshot, out: &mut VecDeque<FeedItem>) -> Result<()> {
        // The caches would mix states from before and after the transaction.
        self.clear_states();
        let Some(Pending { transaction, is_oldest, checked, returned, .. }) =
            self.window.front_mut()
        else {
            return Ok(());
        };
        let source = history_source(&self.log, snapshot);
        let is_checked = checked.is_complete(transaction);
        if *checked == Progress::default() {
            *is_oldest = transaction.is_oldest(source)?;
        }
        let mut progress = if is_checked { *returned } else { *checked };

        let mut events = Vec::new();
        let has_parts = progress.parts < transaction.parts.len();
        if has_parts {
            (events, progress.parts) = transaction.read_chunk(source.feed, progress.parts)?;
        }
        if !is_checked {
            check_undelivered(source, &events)?;
            if *is_oldest {
                let is_read = progress.parts == transaction.parts.len();
                progress.subjects = if is_read { transaction.subjects.len() } else { 0 };
                *checked = progress;
                return Ok(());
            }
        }

        let mut chunk = Chunk::new(source, transaction, &events);
        if !has_parts {
            let subjects = &transaction.subjects[progress.subjects..];
            chunk.take_subjects(subjects, &mut RotationLegs::default(), &mut self.related)?;
            progress.subjects += chunk.subjects.len();
        }

        let (mut states, timestamp) = (LegStates::default(), transaction.header.timestamp);
        let period = Period { first: timestamp, last: timestamp };
        states.load(source, events.iter(), &chunk.other_legs, period)?;
        if !is_checked {
            let predecessors = chunk.predecessors(&mut states, &mut self.related)?;
            if predecessors.is_empty() {
                *checked = progress;
            }
            return self.put_in_front(&predecessors, snapshot);
        }

        let events = chunk.whole_legs(&mut states)?;
        Chunk { events: &events, ..chunk }.append_changes(&mut states, &mut self.related, out)?;
        *returned = progress;
        if progress.is_complete(transaction) {
            self.commit(out);
        }
        Ok(())
    }

    /// Ends the window's first transaction.
    fn commit(&mut self, out: &mut VecDeque<FeedItem>) {
        let Some(Pending { transaction, .. }) = self.window.pop_front() else { return };
        let Transaction { header, parts, events, subjects, .. } = transaction;
        let mark = TransactionMark::new(header.metadata.transaction, header.timestamp);
        for part in parts {
            self.log.deliver(part, mark);
        }

        if events.is_none_or(|events| !events.is_empty()) || !subjects.is_empty() {
            out.push_back(FeedItem::Commit(Some(header), self.token()));
        }
    }
}

fn history_source<'a>(log: &'a MergedLog, snapshot: &'a Snapshot) -> HistorySource<'a> {
    HistorySource { feed: log.feed(), snapshot, delivered: log.delivered() }
}

/// Fails if the starting position covers some `events` of a transaction that is still to be delivered.
fn check_undelivered(source: HistorySource<'_>, events: &[LegEvent]) -> Result<()> {
    if events.iter().any(|event| source.is_delivered(event.place)) {
        Err(split_transaction())
    } else {
        Ok(())
    }
}
