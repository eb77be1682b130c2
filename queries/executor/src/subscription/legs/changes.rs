//! Orders transactions, and computes their net effect on each leg.
//!
//! Small transactions are processed in *windows*, which share the reads of earlier events. A large transaction is read
//! twice, one chunk at a time: first to find the transactions that must precede it, and then to compute its changes.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use rotabase_engine::feed::Feed;
use rotabase_engine::position::Positions;
use rotabase_projection::Snapshot;
use rotabase_projection::history::EventPlace;
use rotabase_values::error::Result;

use super::log::MergedLog;
use super::rows::FeedItem;
use super::state::{
    HistorySource, LegEvent, LegState, LegStates, Period, fetch_events, split_transaction,
};
use super::transaction::{CHUNK_EVENTS_MAX, Transaction, read_chunk, several_entries};
use crate::subscription::check::TransactionMark;
use crate::subscription::delivered::Delivered;
use crate::subscription::token::PositionToken;

/// The maximum number of preceding transactions that one chunk of a large transaction adds to the window.
const PREDECESSORS_MAX: usize = 16;

/// A transaction in the window, with its progress.
#[derive(Debug)]
struct Pending {
    transaction: Transaction,
    /// For a small transaction, whether the states of its legs are loaded.
    is_loaded: bool,
    /// For a large transaction, the number of parts that have no undelivered predecessor.
    checked: usize,
    /// For a large transaction, the number of parts whose changes have been returned.
    returned: usize,
}

impl From<Transaction> for Pending {
    fn from(transaction: Transaction) -> Self {
        Self { transaction, is_loaded: false, checked: 0, returned: 0 }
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
}

impl ChangeReader {
    pub(super) fn new(feed: Arc<dyn Feed>, delivered: Delivered) -> Self {
        let (window, period, states) = Default::default();
        Self { log: MergedLog::new(feed, delivered), window, period, states }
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

    /// Processes about [`CHUNK_EVENTS_MAX`] events, and appends the resulting items to `out`.
    pub(super) fn read(&mut self, snapshot: &Snapshot, out: &mut VecDeque<FeedItem>) -> Result<()> {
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
            } else if let Some(events) = events {
                work += events.len().max(1);
                self.deliver_small(snapshot, out)?;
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
            if is_repeated || run.is_in(self.log.delivered()) {
                events += run.ordinals.len();
                continue;
            }
            let transaction = Transaction::of_run(&run, self.log.feed(), snapshot)?;
            check_undelivered(
                history_source(&self.log, snapshot),
                transaction.events.as_deref().unwrap_or_default(),
            )?;
            let length = transaction.events.as_ref().map_or(CHUNK_EVENTS_MAX, Vec::len);
            events += length.max(run.ordinals.len());
            self.window.push_back(transaction.into());
        }
        let timestamps = || self.window.iter().map(|it| it.transaction.header.timestamp);
        let (first, last) = (timestamps().min(), timestamps().max());
        self.period = Period { first: first.unwrap_or_default(), last: last.unwrap_or_default() };
        Ok(())
    }

    /// Delivers the window's first transaction, or puts a transaction that must precede it in front.
    fn deliver_small(&mut self, snapshot: &Snapshot, out: &mut VecDeque<FeedItem>) -> Result<()> {
        self.load_states(snapshot)?;
        let Some(Pending { transaction, .. }) = self.window.front() else { return Ok(()) };
        let source = history_source(&self.log, snapshot);
        let legs =
            || transaction.events.as_deref().unwrap_or_default().chunk_by(|a, b| a.id == b.id);
        let predecessor = legs().find_map(|of_leg| {
            let upcoming = &mut self.states.get(of_leg[0].id).upcoming;
            while upcoming.front().is_some_and(|place| source.is_delivered(*place)) {
                upcoming.pop_front();
            }
            let earlier = upcoming.iter().take_while(|place| **place < of_leg[0].place);
            earlier.copied().find(|place| is_predecessor(source, transaction, *place))
        });
        if let Some(place) = predecessor {
            return self.put_in_front(place, snapshot);
        }
        for of_leg in legs() {
            out.extend(apply(self.states.get(of_leg[0].id), of_leg, transaction));
        }
        self.commit(out);
        Ok(())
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
        let events =
            self.window.range(..count).flat_map(|it| it.transaction.events.iter().flatten());
        self.states.load(history_source(&self.log, snapshot), events, self.period)?;
        self.window.range_mut(..count).for_each(|it| it.is_loaded = true);
        Ok(())
    }

    fn clear_states(&mut self) {
        self.states.clear();
        self.window.iter_mut().for_each(|it| it.is_loaded = false);
    }

    fn put_in_front(&mut self, place: EventPlace, snapshot: &Snapshot) -> Result<()> {
        self.period.first = self.period.first.min(place.timestamp);
        let transaction = Transaction::at(place, self.log.feed(), snapshot)?;
        check_undelivered(
            history_source(&self.log, snapshot),
            transaction.events.as_deref().unwrap_or_default(),
        )?;
        self.window.push_front(transaction.into());
        Ok(())
    }

    /// Processes the next chunk of the window's first transaction.
    fn continue_large(&mut self, snapshot: &Snapshot, out: &mut VecDeque<FeedItem>) -> Result<()> {
        // The cache would mix states from before and after the transaction.
        self.clear_states();
        let Some(pending) = self.window.front_mut() else { return Ok(()) };
        let source = history_source(&self.log, snapshot);
        let parts = &pending.transaction.parts;
        if pending.checked < parts.len() {
            let (events, end) = read_chunk(source.feed, parts, pending.checked)?;
            check_undelivered(source, &events)?;
            let predecessors = predecessors(source, &pending.transaction, &events)?;
            if predecessors.is_empty() {
                pending.checked = end;
            }
            let mut newest_first = predecessors.into_iter().rev();
            return newest_first.try_for_each(|place| self.put_in_front(place, snapshot));
        }
        let (events, end) = read_chunk(source.feed, parts, pending.returned)?;
        append_chunk_changes(source, &pending.transaction, &events, out)?;
        pending.returned = end;
        if end == parts.len() {
            self.commit(out);
        }
        Ok(())
    }

    /// Ends the window's first transaction.
    fn commit(&mut self, out: &mut VecDeque<FeedItem>) {
        let Some(Pending { transaction, .. }) = self.window.pop_front() else { return };
        let mark = TransactionMark::new(transaction.header.id, transaction.header.timestamp);
        transaction.parts.iter().for_each(|part| self.log.deliver(*part, mark));
        if transaction.events.is_none_or(|events| !events.is_empty()) {
            out.push_back(FeedItem::Commit(Some(transaction.header), self.token()));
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

/// Returns whether an event of one of a transaction's legs must be delivered before the transaction.
fn is_predecessor(source: HistorySource<'_>, transaction: &Transaction, place: EventPlace) -> bool {
    transaction.follows(place) && !source.is_delivered(place)
}

/// Returns the oldest events that must be delivered before a chunk of a large transaction, at most one per log entry.
fn predecessors(
    source: HistorySource<'_>,
    transaction: &Transaction,
    chunk: &[LegEvent],
) -> Result<Vec<EventPlace>> {
    let period = Period { last: transaction.header.timestamp, ..Period::default() };
    let mut found = Vec::new();
    for of_leg in chunk.chunk_by(|a, b| a.id == b.id) {
        let mut places = source.places(of_leg[0].id, period)?.into_iter();
        found.extend(places.find(|place| is_predecessor(source, transaction, *place)));
    }
    found.sort_unstable();
    found.dedup_by_key(|place| (place.shard, place.position.index()));
    found.truncate(PREDECESSORS_MAX);
    Ok(found)
}

/// Appends the changes of the legs whose first event in a large transaction is in `chunk`.
fn append_chunk_changes(
    source: HistorySource<'_>,
    transaction: &Transaction,
    chunk: &[LegEvent],
    out: &mut VecDeque<FeedItem>,
) -> Result<()> {
    let timestamp = transaction.header.timestamp;
    let mut states = LegStates::default();
    states.load(source, chunk.iter(), Period { first: timestamp, last: timestamp })?;
    let (mut events, mut elsewhere) = (Vec::new(), Vec::new());
    for of_leg in chunk.chunk_by(|a, b| a.id == b.id) {
        let is_in_chunk = |place: &EventPlace| of_leg.iter().any(|event| event.place == *place);
        let upcoming = states.get(of_leg[0].id).upcoming.iter().copied();
        let mut own = upcoming.filter(|place| transaction.contains(*place)).peekable();
        if own.peek().is_some_and(is_in_chunk) {
            events.extend_from_slice(of_leg);
            elsewhere.extend(own.filter(|place| !is_in_chunk(place)));
        }
    }
    events.extend(fetch_events(source.feed, elsewhere)?);
    events.sort_unstable_by_key(|event| (event.id, event.place));
    for of_leg in events.chunk_by(|a, b| a.id == b.id) {
        out.extend(apply(states.get(of_leg[0].id), of_leg, transaction));
    }
    Ok(())
}

/// Applies a transaction's events for one leg, and returns their net effect.
fn apply(state: &mut LegState, events: &[LegEvent], transaction: &Transaction) -> Option<FeedItem> {
    let before = state.visible();
    for event in events {
        state.apply(event);
    }
    let after = state.visible();
    (before != after).then(|| FeedItem::Change(Arc::clone(&transaction.header), before, after))
}
