//! Streams the events of legs, rotations, airplanes and airports from their histories, within the statement's limits.

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AggregateId, Event, FlightDesignator, Leg, LegId, Registration, Schedule,
};
use rotabase_values::error::Result;

use super::limits::Limits;
use super::timeline::Moment;
use crate::history::airplanes::AirplaneEvent;
use crate::history::state::{LegClaims, claim, newest, until};
use crate::history::{EventPlace, Row, Subject};
use crate::layout::key::{DESIGNATOR_BYTES, Key};
use crate::layout::row::{Fields, LegState, Sharing, corrupted, undecoded};
use crate::layout::rows::{self, Range, ReadRows};
use crate::store::snapshot::Snapshot;

/// The index rows that are read between two checks for cancellation.
const CHUNK_ROWS: usize = 1024;

/// The history rows after which a listing of subjects seeks to the next one. A seek costs about as much.
const LISTED_ROWS: usize = 64;

/// The memory of one decoded event in a batch.
const EVENT_BYTES: usize = size_of::<(Subject, EventPlace, usize, HistoryEvent, Leg)>();

/// A batch of events may use the memory limit divided by this number.
const BATCH_SHARE: usize = 16;

/// An event without its metadata.
#[derive(Debug)]
pub(super) struct HistoryEvent {
    pub(super) moment: Moment,
    pub(super) aggregate: AggregateId,
    pub(super) event: Event,
}

impl HistoryEvent {
    fn read(committed: &CommittedEntry, ordinal: usize) -> rows::Result<Self> {
        let stored = committed.entry.events.get(ordinal).ok_or_else(missing_event)?;
        let undecoded = |error| undecoded(committed, &error);
        Ok(Self {
            moment: Moment::of(committed, stored.metadata),
            aggregate: Schedule::decode_id(stored.aggregate).map_err(undecoded)?,
            event: Schedule::decode_event(stored.kind, stored.payload).map_err(undecoded)?,
        })
    }
}

fn missing_event() -> rotabase_engine::db::StoreError {
    corrupted("a history refers to an event that is not in the log")
}

/// A callback that receives events grouped by subject, each subject's in chronological order.
pub(super) type EventVisitor<'a> = dyn FnMut(Subject, HistoryEvent) -> Result<()> + 'a;

/// A callback that receives the successive states of legs, grouped by leg. `None` means that the leg does not exist.
pub(super) type LegVisitor<'a> = dyn FnMut(LegId, Moment, Option<LegState>) -> Result<()> + 'a;

/// The committed rows and histories of a snapshot.
#[derive(Debug)]
pub(super) struct Histories {
    pub(super) snapshot: Snapshot,
    pub(super) limits: Limits,
    /// The earliest timestamp at which the caller reads values; `None` if it needs every version.
    from: Option<Timestamp>,
    /// The latest timestamp at which the caller reads values.
    to: Timestamp,
}

impl Histories {
    /// Creates a reader for every version up to the snapshot's point in time.
    pub(super) fn complete(snapshot: &Snapshot, limits: &Limits) -> Self {
        let to = snapshot.as_of().unwrap_or(Timestamp(u64::MAX));
        Self { snapshot: snapshot.committed(), limits: limits.clone(), from: None, to }
    }

    /// Creates a reader for the state before and after a change with this timestamp.
    pub(super) fn around(snapshot: &Snapshot, limits: &Limits, timestamp: Timestamp) -> Self {
        Self { from: Some(timestamp), to: timestamp, ..Self::complete(snapshot, limits) }
    }

    /// Returns for each subject whether it has no events at or after `self.from`, so that its current rows can replace its
    /// history. Always false if `self.from` is `None`.
    pub(super) fn are_current(&self, subjects: impl Iterator<Item = Subject>) -> Result<Vec<bool>> {
        if self.from.is_none() {
            return Ok(subjects.map(|_| false).collect());
        }
        self.are_empty(subjects.map(|subject| self.since(subject)))
    }

    /// Like [`Self::are_current`], for one subject.
    pub(super) fn is_current(&self, subject: Subject) -> Result<bool> {
        Ok(self.are_current([subject].into_iter())? == [true])
    }

    /// Returns for each subject whether it has no event at or before `self.to`.
    pub(super) fn start_later(&self, subjects: impl Iterator<Item = Subject>) -> Result<Vec<bool>> {
        self.are_empty(subjects.map(|subject| until(subject, self.to)))
    }

    /// Returns the key range of a subject's history from `self.from` onward.
    pub(super) fn since(&self, subject: Subject) -> Range {
        let from = subject.key().uint8(self.from.unwrap_or_default().0);
        Range { from, to: subject.key().successor() }
    }

    fn are_empty(&self, ranges: impl Iterator<Item = Range>) -> Result<Vec<bool>> {
        let ranges = ranges.take_while(|_| self.limits.check().is_ok());
        let firsts = self.snapshot.firsts(ranges, |_, _| Ok(()))?;
        self.limits.check()?;
        Ok(firsts.iter().map(Option::is_none).collect())
    }

    /// Visits the decoded rows of some ranges, and checks for cancellation meanwhile.
    pub(super) fn scan<T>(
        &self,
        ranges: impl IntoIterator<Item = Range>,
        decode: impl Fn(&[u8], &[u8]) -> rows::Result<T>,
        mut visit: impl FnMut(T) -> Result<()>,
    ) -> Result<()> {
        for rows in self.snapshot.chunks(ranges, CHUNK_ROWS, decode) {
            self.limits.check()?;
            rows?.into_iter().try_for_each(&mut visit)?;
        }
        Ok(())
    }

    /// Visits every subject that has a history in a table, a few at a time.
    pub(super) fn subjects(
        &self,
        table: u8,
        mut visit: impl FnMut(&[Subject]) -> Result<()>,
    ) -> Result<()> {
        let mut left = Range::table(table);
        let decode = |key: &[u8], _: &[u8]| Subject::read(&mut Fields(key));
        while !left.is_empty() {
            self.limits.check()?;
            let mut subjects = self.snapshot.chunk(&mut left, LISTED_ROWS, decode)?;
            subjects.dedup();
            visit(&subjects)?;
            let Some(next) = subjects.last().and_then(|it| it.key().successor()) else { break };
            left.from = left.from.max(next);
        }
        Ok(())
    }

    /// Returns for each designator the legs that have it, or ever had it. A leg may be listed twice.
    pub(super) fn holders(
        &self,
        designators: impl Iterator<Item = FlightDesignator> + Clone,
    ) -> impl Iterator<Item = Result<Vec<LegId>>> {
        let ranges = |key: fn(&FlightDesignator) -> Key| {
            designators.clone().map(move |it| Range::prefix(key(&it)))
        };
        let leg = |key: &[u8], _: &[u8]| Ok(LegId(Fields(&key[1 + DESIGNATOR_BYTES..]).uuid()?));
        let current =
            self.snapshot.chunks(ranges(Key::designator), usize::MAX, |_, it| Sharing::decode(it));
        let sharing = self.snapshot.chunks(ranges(Key::designator_violations), usize::MAX, leg);
        let former = self.snapshot.chunks(ranges(Key::former_holders), usize::MAX, leg);

        current.zip(sharing).zip(former).map(|((current, sharing), former)| {
            self.limits.check()?;
            let mut legs = [sharing?, former?].concat();
            if let [Sharing::One(id)] = current?[..] {
                legs.push(id);
            }
            Ok(legs)
        })
    }

    /// Visits the successive states of the given legs up to `self.to`.
    pub(super) fn legs(
        &self,
        ids: impl Iterator<Item = LegId>,
        visit: &mut LegVisitor<'_>,
    ) -> Result<()> {
        let mut current = None;
        let mut claims = LegClaims::new();
        self.events(ids.map(Subject::Leg), &mut |subject, it| {
            let Subject::Leg(id) = subject else { return Ok(()) };
            if current.replace(id) != Some(id) {
                claims.clear();
            }
            claim(&mut claims, &it.aggregate, it.moment.timestamp, &it.event);
            let state = newest(&claims).map(|(owner, _, leg)| LegState::of(owner.rotation(), &leg));
            visit(id, it.moment, state)
        })
    }

    /// Visits the events of the given subjects up to `self.to`. For a rotation, visits only its leg events.
    pub(super) fn events(
        &self,
        subjects: impl Iterator<Item = Subject>,
        visit: &mut EventVisitor<'_>,
    ) -> Result<()> {
        self.events_within(subjects.map(|subject| until(subject, self.to)), visit)
    }

    /// Visits the events in the given key ranges of history tables. For a rotation, visits only its leg events.
    pub(super) fn events_within(
        &self,
        ranges: impl Iterator<Item = Range>,
        visit: &mut EventVisitor<'_>,
    ) -> Result<()> {
        let batch_size = self.limits.batch_size(EVENT_BYTES * BATCH_SHARE);
        let mut batch = Vec::new();
        self.scan(ranges, Row::decode, |row| {
            if matches!(row.subject, Subject::Rotation(_)) && row.is_own() {
                return Ok(());
            }
            for place in row.places() {
                batch.push((row.subject, place));
                if batch.len() == batch_size {
                    self.read_batch(&batch, visit)?;
                    batch.clear();
                }
            }
            Ok(())
        })?;
        self.read_batch(&batch, visit)
    }

    /// Visits those of the given events of airplanes that are not after `self.to`, each with its tag.
    pub(super) fn airplane_events<T: Copy>(
        &self,
        mut events: Vec<(T, AirplaneEvent)>,
        mut visit: impl FnMut(T, Registration, HistoryEvent) -> Result<()>,
    ) -> Result<()> {
        events.retain(|(_, it)| it.place.timestamp <= self.to);
        for batch in events.chunks(self.limits.batch_size(EVENT_BYTES * BATCH_SHARE)) {
            let places = batch.iter().map(|(_, it)| (Subject::Airplane(it.registration), it.place));
            let mut tags = batch.iter();
            self.read_batch(&places.collect::<Vec<_>>(), &mut |_, event| {
                tags.next().map_or(Ok(()), |(tag, it)| visit(*tag, it.registration, event))
            })?;
        }
        Ok(())
    }

    /// Whether an event precedes every point at which the caller reads values.
    pub(super) fn is_earlier(&self, place: EventPlace) -> bool {
        self.from.is_some_and(|from| place.timestamp < from)
    }

    /// Reads each log entry of a batch once, then visits the events in the order of the batch.
    fn read_batch(
        &self,
        batch: &[(Subject, EventPlace)],
        visit: &mut EventVisitor<'_>,
    ) -> Result<()> {
        let Some(feed) = self.snapshot.feed() else { return Ok(()) };
        let mut memory = self.limits.reservation();
        memory.grow(batch.len() * EVENT_BYTES)?;
        let entry_of = |slot: &usize| (batch[*slot].1.shard, batch[*slot].1.position.index());
        let mut slots: Vec<usize> = (0..batch.len()).collect();
        slots.sort_by_key(entry_of);
        let mut events: Vec<Option<HistoryEvent>> = batch.iter().map(|_| None).collect();
        for slots in slots.chunk_by(|a, b| entry_of(a) == entry_of(b)) {
            self.limits.check()?;
            let (shard, index) = entry_of(&slots[0]);
            let committed = feed.entry(shard, index)?.ok_or_else(missing_event)?;
            for slot in slots {
                let ordinal = batch[*slot].1.position.ordinal();
                events[*slot] = Some(HistoryEvent::read(&committed, ordinal)?);
            }
        }
        for ((subject, _), event) in batch.iter().zip(events.into_iter().flatten()) {
            self.limits.check()?;
            visit(*subject, event)?;
        }
        Ok(())
    }
}
