//! The `events` relation, which exposes the event log. Rows are read from the feed, not from a projection. A scan
//! returns exactly the events that its snapshot has applied.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{DecodeError, Domain as _};
use rotabase_engine::entry::{CommittedEntry, Entry, StoredEvent};
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, Position, ShardId};
use rotabase_engine::schedule::{AggregateId, Schedule, event_name, payload_json};
use rotabase_engine::timeline::Timeline;
use rotabase_projection::Snapshot;
use rotabase_projection::count::{Count, Estimates};
use rotabase_projection::history::TimeCursor;
use rotabase_projection::rows::Direction;
use rotabase_projection::waiting_entries::{PartlyFolded, partly_folded};
use rotabase_values::PgType::{self, Int4, Int8, Jsonb as JsonbType, Text, TimestampTz};
use rotabase_values::error::{Result, SqlError};
use rotabase_values::{Datum, Jsonb, json};

use super::changes::{direction, times};
use super::event_metadata::LastMetadata;
use super::event_streams::Streams;
use super::functions::Scan;
use super::stored::no_column;
use crate::entry_cache::EntryCache;
use crate::exec::ExecContext;
use crate::relation::{
    self, AccessPath, Bound, Index, Relation, RelationSchema, RowFilter, RowScan,
};

/// The maximum number of log entries per read in a backward scan. The scan requests fewer if the feed cannot return
/// that many in one read.
const WINDOW_ENTRIES_MAX: u64 = 1024;

/// The position of the index on `recorded_at`.
const BY_TIME: usize = 1;

/// The position of the index on `aggregate_id` and `version`.
const BY_AGGREGATE: usize = 2;

/// The positions of all columns.
pub(crate) const ALL_EVENT_COLUMNS: [usize; COLUMNS.len()] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9];

/// The `shard` value of a heartbeat or checkpoint.
const TOKEN_SHARD: i32 = -1;

/// A column definition, with the function that computes its value from a log entry, an event's index in it and the
/// entry's timeline.
struct Column {
    name: &'static str,
    ty: PgType,
    comment: &'static str,
    value: fn(&CommittedEntry, usize, Timeline, &mut LastMetadata) -> Result<Datum, StoreError>,
}

static COLUMNS: [Column; 10] = [
    Column {
        name: "shard",
        ty: Int4,
        comment: "Shard whose log contains the event.",
        value: |committed, _, _, _| Ok(Datum::Int4(i32::from(committed.shard.0))),
    },
    Column {
        name: "position",
        ty: Int8,
        comment: "Position of the event in its shard's log.",
        value: |committed, at, timeline, _| {
            Ok(Datum::Int8(timeline.to_public(Position::new(committed.index, at)).to_i64()))
        },
    },
    Column {
        name: "aggregate_type",
        ty: Text,
        comment: "Type of the aggregate: Airport, Airplane, Rotation, Flight, Scenario or IdempotencyKey.",
        value: |committed, at, _, _| Ok(Datum::text(aggregate(committed, at)?.type_name())),
    },
    Column {
        name: "aggregate_id",
        ty: Text,
        comment: "Id of the aggregate that emitted the event.",
        value: |committed, at, _, _| Ok(Datum::text(aggregate(committed, at)?.to_string())),
    },
    Column {
        name: "version",
        ty: Int8,
        comment: "Sequence number of the event within its aggregate, starting at 1.",
        value: |committed, at, _, _| {
            Ok(Datum::Int8(committed.entry.events.at(at).version.to_i64()))
        },
    },
    Column {
        name: "event_type",
        ty: Text,
        comment: "Type of the event, such as LegAdded.",
        value: |committed, at, _, _| {
            let kind = committed.entry.events.at(at).kind;
            Ok(Datum::text(event_name(kind.event_type).unwrap_or("unknown")))
        },
    },
    Column {
        name: "schema_version",
        ty: Int4,
        comment: "Schema version of the event's payload.",
        value: |committed, at, _, _| {
            Ok(Datum::Int4(i32::from(committed.entry.events.at(at).kind.schema_version)))
        },
    },
    Column {
        name: "payload",
        ty: JsonbType,
        comment: "Data of the event, as JSON.",
        value: |committed, at, _, _| payload(committed.entry.events.at(at)),
    },
    Column {
        name: "metadata",
        ty: JsonbType,
        comment: "User, application and transaction that caused the event.",
        value: |committed, at, _, last| {
            let Entry { events, metadata, .. } = &*committed.entry;
            let of_event = metadata.get(usize::from(events.at(at).metadata));
            Ok(of_event.map_or_else(|| Datum::jsonb(json::object(Vec::new())), |it| last.value(it)))
        },
    },
    Column {
        name: "recorded_at",
        ty: TimestampTz,
        comment: "Time at which the event was recorded.",
        value: |committed, _, _, _| {
            Ok(Datum::TimestampTz(committed.entry.timestamp.microseconds()))
        },
    },
];

fn schema() -> Arc<RelationSchema> {
    let shown = |column: &Column| {
        let Column { name, ty, comment, .. } = *column;
        relation::Column { comment, ..relation::Column::required(name, ty) }
    };
    Arc::new(RelationSchema {
        indexes: vec![
            Index::primary(16421, "events_pkey", &[0, 1]),
            Index::plain(16422, "events_recorded_at_idx", &[COLUMNS.len() - 1]),
            Index {
                ordered: false,
                ..Index::plain(16423, "events_aggregate_id_version_idx", &[3, 4])
            },
        ],
        comment: "The event log: every event, in order within its shard.",
        ..RelationSchema::view(16420, "events", COLUMNS.iter().map(shown).collect())
    })
}

fn aggregate(committed: &CommittedEntry, at: usize) -> Result<AggregateId, StoreError> {
    Schedule::decode_id(committed.entry.events.at(at).aggregate).map_err(|error| undecoded(&error))
}

/// An event: its log entry, its ordinal in that entry, and the entry's timeline.
type EventRef<'e> = (&'e CommittedEntry, usize, Timeline);

fn value(
    column: usize,
    (committed, at, timeline): EventRef<'_>,
    metadata: &mut LastMetadata,
) -> Result<Datum, StoreError> {
    let column = COLUMNS.get(column).ok_or_else(|| no_column(column))?;
    (column.value)(committed, at, timeline, metadata)
}

/// The relation `events`.
#[derive(Debug)]
pub(crate) struct EventsRelation {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
}

impl EventsRelation {
    pub(crate) fn of(estimates: &Arc<Estimates>) -> Self {
        Self { schema: schema(), estimates: Arc::clone(estimates) }
    }
}

impl Relation for EventsRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let snapshot = &context.snapshot;
        let Some(feed) = snapshot.feed() else {
            return Ok(Box::new(Scan { rows: Box::new(std::iter::empty()), columns: Vec::new() }));
        };
        let visible = Visible::of(snapshot)?;
        let seen = visible.last.clone().into_iter().map(|(shard, last)| Span {
            shard,
            first: Position::START,
            last,
        });

        let direction = direction(access);
        let by_spans = |mut spans: Vec<Span>| {
            if direction == Direction::Forward {
                spans.reverse();
            }
            Source::Spans(spans)
        };
        let source = match access {
            AccessPath::Full => by_spans(seen.collect()),
            AccessPath::Index { index: BY_TIME, .. } => {
                Source::Times(Box::new(TimeCursor::new(snapshot, times(access)?, direction)))
            }
            AccessPath::Index { index: BY_AGGREGATE, .. } => {
                let is_forward = direction == Direction::Forward;
                let mut streams = Streams::new(feed, is_forward, &context.eval.cancel);
                streams.add(access)?;
                Source::Streams(streams)
            }
            AccessPath::Index { prefix, lower, upper, .. } => {
                by_spans(narrowed(seen, prefix, lower, upper)?)
            }
        };
        Ok(Box::new(EventScan {
            feed: Arc::clone(feed),
            columns: columns.to_vec(),
            visible,
            direction,
            source,
            events_read: 0,
            window: 1,
            entries: Vec::new(),
            places: Vec::new(),
            metadata: LastMetadata::default(),
        }))
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        Ok(Some(context.snapshot.committed().count(Count::Events)?))
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(Count::Events)
    }

    fn is_expensive(&self) -> bool {
        true
    }

    fn stream_index(&self) -> Option<usize> {
        Some(BY_AGGREGATE)
    }

    fn is_history(&self) -> bool {
        true
    }

    fn has_past(&self) -> bool {
        true
    }
}

/// The log entries that a snapshot shows.
pub(super) struct Visible {
    /// The end of the last applied entry of each shard that has one.
    pub(super) last: BTreeMap<ShardId, Position>,
    /// For each shard, the earlier entries that the snapshot has not applied.
    beyond: BTreeMap<ShardId, PartlyFolded>,
    /// For time travel, entries after this timestamp are hidden.
    as_of: Option<Timestamp>,
}

impl Visible {
    fn of(snapshot: &Snapshot) -> Result<Self, StoreError> {
        let beyond = partly_folded(snapshot)?;
        let mut last: BTreeMap<ShardId, Position> = snapshot.positions().iter().collect();
        last.extend(beyond.iter().map(|(shard, it)| (*shard, Position::end_of(it.read_to))));
        Ok(Self { last, beyond, as_of: snapshot.as_of() })
    }

    /// Returns whether the snapshot has got as far as a log index.
    pub(super) fn reaches(&self, shard: ShardId, index: LogIndex) -> bool {
        self.last.get(&shard).is_some_and(|last| index <= last.index())
    }

    pub(super) fn shows(&self, CommittedEntry { shard, index, entry }: &CommittedEntry) -> bool {
        self.reaches(*shard, *index)
            && self.beyond.get(shard).is_none_or(|beyond| !beyond.held.contains(index))
            && self.as_of.is_none_or(|as_of| entry.timestamp <= as_of)
    }
}

/// An inclusive range of public event positions in one shard.
#[derive(Clone, Copy, Debug)]
struct Span {
    shard: ShardId,
    first: Position,
    last: Position,
}

/// Restricts the spans to the `(shard, position)` range of an index access.
fn narrowed(
    seen: impl Iterator<Item = Span>,
    prefix: &[Datum],
    lower: &Bound,
    upper: &Bound,
) -> Result<Vec<Span>> {
    let mut spans = Vec::new();
    for mut span in seen {
        let shard = i64::from(span.shard.0);
        let inside = match prefix {
            [] => (lowest(lower)?..=highest(upper)?).contains(&shard),
            [of_shard, position @ ..] => {
                let (mut first, mut last) = match position {
                    [position, ..] => (number(position)?, number(position)?),
                    [] => (lowest(lower)?, highest(upper)?),
                };
                first = first.max(span.first.to_i64());
                last = last.min(span.last.to_i64());
                if let (Some(first), Some(last)) =
                    (Position::from_i64(first), Position::from_i64(last))
                {
                    (span.first, span.last) = (first, last);
                }
                number(of_shard)? == shard && first <= last
            }
        };
        if inside {
            spans.push(span);
        }
    }
    Ok(spans)
}

pub(super) fn number(value: &Datum) -> Result<i64> {
    match value {
        Datum::Int4(number) => Ok(i64::from(*number)),
        Datum::Int8(number) => Ok(*number),
        other => Err(SqlError::internal(format!("{other:?} is not a valid bound of an integer"))),
    }
}

pub(super) fn lowest(lower: &Bound) -> Result<i64> {
    Ok(match lower {
        Bound::Unbounded => 0,
        Bound::Included(bound) => number(bound)?,
        Bound::Excluded(bound) => number(bound)?.saturating_add(1),
    })
}

pub(super) fn highest(upper: &Bound) -> Result<i64> {
    Ok(match upper {
        Bound::Unbounded => i64::MAX,
        Bound::Included(bound) => number(bound)?,
        Bound::Excluded(bound) => number(bound)?.saturating_sub(1),
    })
}

/// The part of the log that a scan has yet to read.
enum Source {
    /// A stack of spans.
    Spans(Vec<Span>),
    Times(Box<TimeCursor>),
    Streams(Streams),
}

/// A scan of `events`. It buffers one read of the feed at a time.
struct EventScan {
    feed: Arc<dyn Feed>,
    columns: Vec<usize>,
    visible: Visible,
    direction: Direction,
    source: Source,
    events_read: usize,
    window: u64,
    entries: Vec<CommittedEntry>,
    // A stack of the (entry, event) indexes in `entries` that remain to be returned, with their timelines.
    places: Vec<(usize, usize, Timeline)>,
    metadata: LastMetadata,
}

impl RowScan for EventScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        self.next_matching(rows_max, &mut RowFilter { reads: &[], test: &mut |_| Ok(true) }, out)
    }

    fn applies_filter(&self) -> bool {
        true
    }

    fn next_matching(
        &mut self,
        rows_max: usize,
        filter: &mut RowFilter<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<bool> {
        let mut left = rows_max.max(1);
        loop {
            while let Some((entry, ordinal, timeline)) = self.places.pop() {
                let event = (&self.entries[entry], ordinal, timeline);
                event_row(event, &self.columns, filter, &mut self.metadata, out)?;
                self.events_read += 1;
                left -= 1;
                if left == 0 {
                    return Ok(true);
                }
            }
            if !self.fill()? {
                return Ok(false);
            }
        }
    }

    fn share_entries(&mut self, entries: &EntryCache) {
        if let Source::Streams(streams) = &mut self.source {
            streams.shared = entries.clone();
        }
    }

    fn take_events_read(&mut self) -> Option<usize> {
        Some(std::mem::take(&mut self.events_read))
    }

    fn take_keys(&mut self, keys: &[AccessPath]) -> Result<bool> {
        let Source::Streams(streams) = &mut self.source else { return Ok(false) };
        streams.add_list(keys)
    }
}

impl EventScan {
    /// Loads the next log entries. Returns `false` at the end of the scan.
    fn fill(&mut self) -> Result<bool> {
        self.entries.clear();
        match &mut self.source {
            Source::Spans(spans) => {
                let Some(span) = spans.pop() else { return Ok(false) };
                self.fill_from(span)?;
            }
            Source::Times(cursor) => {
                let Some(committed) = cursor.next_entry()? else { return Ok(false) };
                self.fill_with(0..committed.entry.events.len(), committed);
            }
            Source::Streams(streams) => {
                let Some((committed, mut ordinals)) = streams.next(&self.visible)? else {
                    return Ok(false);
                };
                if self.direction == Direction::Backward {
                    ordinals.reverse();
                }
                self.fill_with(ordinals.into_iter(), committed);
            }
        }

        if self.direction == Direction::Forward {
            self.places.reverse();
        }
        Ok(true)
    }

    /// Lists some events of one entry, which must be in log order.
    fn fill_with(&mut self, ordinals: impl Iterator<Item = usize>, committed: CommittedEntry) {
        let timeline = self.feed.timeline(committed.shard, committed.index).unwrap_or_default();
        self.places.extend(ordinals.map(|it| (0, it, timeline)));
        self.entries.push(committed);
    }

    /// Loads the next entries of a span, and lists their events in log order.
    fn fill_from(&mut self, span: Span) -> Result<(), StoreError> {
        let rest = match self.direction {
            Direction::Forward => self.read_forward(span)?,
            Direction::Backward => self.read_backward(span)?,
        };
        if let Source::Spans(spans) = &mut self.source {
            spans.extend(rest);
        }

        self.entries.retain(|committed| self.visible.shows(committed));
        for (at, committed) in self.entries.iter().enumerate() {
            let timeline = self.feed.timeline(span.shard, committed.index).unwrap_or_default();
            let wanted = |(position, _): &(Position, StoredEvent<'_>)| {
                (span.first..=span.last).contains(&timeline.to_public(*position))
            };
            self.places.extend(
                committed
                    .events()
                    .filter(wanted)
                    .map(|(position, _)| (at, position.ordinal(), timeline)),
            );
        }
        Ok(())
    }

    /// Reads entries from the start of a span and returns its remainder.
    fn read_forward(&mut self, span: Span) -> Result<Option<Span>, StoreError> {
        let before = LogIndex(span.first.index().0.saturating_sub(1));
        let read = self.feed.read(span.shard, before, &mut self.entries)?;
        let first = Position::new(LogIndex(read.0.saturating_add(1)), 0);
        Ok((read > before && first <= span.last).then_some(Span { first, ..span }))
    }

    /// Reads from the end of a span as many entries as fit in one read of the feed, and returns its remainder.
    fn read_backward(&mut self, span: Span) -> Result<Option<Span>, StoreError> {
        let end = span.last.index();
        loop {
            let before = LogIndex(
                end.0.saturating_sub(self.window).max(span.first.index().0.saturating_sub(1)),
            );
            self.entries.clear();
            let read = self.feed.read(span.shard, before, &mut self.entries)?;
            if read < end && self.window > 1 {
                self.window /= 2;
                continue;
            }
            self.entries.retain(|committed| committed.index <= end);
            self.window = (self.window * 2).min(WINDOW_ENTRIES_MAX);
            let last = Position::end_of(before);
            return Ok((before < end && before.0 > 0 && last >= span.first)
                .then_some(Span { last, ..span }));
        }
    }
}

/// Appends `columns` of an event's row to `out` if the row passes `filter`, and returns whether it does. JSON costs far
/// more than a test, so a rejected row gets only the values that the filter reads.
pub(crate) fn event_row(
    event: EventRef<'_>,
    columns: &[usize],
    filter: &mut RowFilter<'_>,
    metadata: &mut LastMetadata,
    out: &mut Vec<Datum>,
) -> Result<bool> {
    let start = out.len();
    out.resize(start + columns.len(), Datum::Null);
    let row = &mut out[start..];
    for &at in filter.reads {
        row[at] = value(columns[at], event, metadata)?;
    }
    if !(filter.test)(row)? {
        out.truncate(start);
        return Ok(false);
    }

    // No column of an event is null.
    for (cell, column) in row.iter_mut().zip(columns).filter(|(cell, _)| cell.is_null()) {
        *cell = value(*column, event, metadata)?;
    }
    Ok(true)
}

/// Appends a heartbeat or checkpoint, which has a token and a time instead of an event. Its `shard` is -1, `metadata`
/// holds the token, and `recorded_at` holds `now`. The other columns but `event_type` are null.
pub(crate) fn token_row(event_type: &str, token: String, now: i64, out: &mut Vec<Datum>) {
    let mut metadata = vec![("position".to_owned(), Jsonb::from(token))];
    out.extend(COLUMNS.iter().map(|column| match column.name {
        "shard" => Datum::Int4(TOKEN_SHARD),
        "event_type" => Datum::text(event_type),
        "metadata" => Datum::jsonb(json::object(std::mem::take(&mut metadata))),
        "recorded_at" => Datum::TimestampTz(now),
        _ => Datum::Null,
    }));
}

fn payload(event: StoredEvent<'_>) -> Result<Datum, StoreError> {
    let event =
        Schedule::decode_event(event.kind, event.payload).map_err(|error| undecoded(&error))?;
    Ok(Datum::jsonb_text(payload_json(&event)))
}

/// Reports an undecodable log event as corruption.
fn undecoded(error: &DecodeError) -> StoreError {
    StoreError::Corrupted(error.to_string())
}

#[cfg(test)]
mod tests {
    use rotabase_engine::domain::EventKind;
    use rotabase_engine::entry::{EntryBuilder, Metadata};
    use rotabase_engine::position::Version;

    use super::*;

    #[test]
    fn a_rejected_row_is_not_decoded() {
        let mut entry = EntryBuilder::new();
        let metadata = entry.metadata(&Metadata::default()).unwrap();
        let kind = EventKind { event_type: u16::MAX, schema_version: 1 };
        entry.push(b"no id", Version(7), kind, b"no payload", metadata).unwrap();
        let entry = Arc::new(Entry::decode(entry.finish(Timestamp(1), 0)).unwrap());
        let committed = CommittedEntry { shard: ShardId(0), index: LogIndex(1), entry };

        let row_with_version = |wanted: i64| {
            let test = &mut |row: &[Datum]| Ok(number(&row[4])? == wanted);
            let (event, filter) =
                ((&committed, 0, Timeline::ORIGINAL), &mut RowFilter { reads: &[4], test });
            event_row(
                event,
                &ALL_EVENT_COLUMNS,
                filter,
                &mut LastMetadata::default(),
                &mut Vec::new(),
            )
        };
        assert!(!row_with_version(8).unwrap());
        assert!(row_with_version(7).is_err());
    }
}
