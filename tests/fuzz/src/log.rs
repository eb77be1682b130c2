//! Log entries, and the events of the schedule and of the system shard. An input is a whole entry, or one event.

use rotabase_engine::domain::{Domain, EventKind};
use rotabase_engine::entry::{
    Attempt, CommitStep, Entry, EntryBuilder, EntryCounts, EntryReader, Metadata, restamp,
};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{ShardId, Version};
use rotabase_engine::schedule::{AggregateId, EVENT_TYPES, Schedule, leg_of_event, payload_json};
use rotabase_raft::cluster::control::Control;

use crate::inputs::{files, with_options};

/// The first byte of an input that is a whole entry. It is the version of the entry format.
const ENTRY: u8 = 1;

// The offsets of an entry's header fields, as in `engine/src/entry/mod.rs`.
const KIND_AT: usize = 1;
const EVENT_COUNT_AT: usize = 18;
const METADATA_BYTES_AT: usize = 22;
const EVENT_BYTES_AT: usize = 26;
const HEADER_BYTES: usize = 30;

pub(crate) fn airport() -> AggregateId {
    AggregateId::Airport("FRA".parse().expect("an airport code"))
}

/// Returns the payload of each event type in each of its schema versions.
pub(crate) fn golden_events() -> Vec<(EventKind, Vec<u8>)> {
    let mut events = Vec::new();
    for schema_version in 1..=EVENT_TYPES.iter().map(|it| it.schema_version).max().unwrap_or(1) {
        for file in files("engine/tests/golden", &[&format!("v{schema_version}")]) {
            let text = String::from_utf8(file).expect("UTF-8");
            let lines: Vec<&str> = text.lines().collect();
            let event_type = lines[0].parse().expect("a type number");
            let byte =
                |at: usize| u8::from_str_radix(&lines[1][at..at + 2], 16).expect("hexadecimal");
            let payload = (0..lines[1].len()).step_by(2).map(byte).collect();
            events.push((EventKind { event_type, schema_version }, payload));
        }
    }
    events
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let attempt = Attempt::new(Timestamp(1), 1);
    let steps = [
        CommitStep::Events,
        CommitStep::Prepare { attempt, deciding: ShardId(1) },
        CommitStep::Decision { attempt, commit: true, parts: EntryCounts(vec![(ShardId(1), 2)]) },
    ];
    let metadata = Metadata {
        note: Some("note".to_owned()),
        undoes: Box::new([attempt.0]),
        ..Metadata::default()
    };
    let (mut seeds, mut id) = (Vec::new(), Vec::new());
    Schedule::encode_id(&airport(), &mut id);
    for ((kind, payload), step) in golden_events().into_iter().zip(steps.iter().cycle()) {
        let options = [0, kind.event_type, kind.schema_version]
            .map(|it| u8::try_from(it).expect("a small number"));
        seeds.push(with_options(&options, &payload));
        let mut builder = EntryBuilder::new();
        let metadata = builder.metadata(&metadata).expect("the entry is small");
        for version in [Version(1), Version(2)] {
            builder.push(&id, version, kind, &payload, metadata).expect("the entry is small");
        }
        let entry = builder.finish_step(Timestamp(2), 3, step).to_vec();
        assert_eq!(
            with_valid_header(&entry).as_ref(),
            Some(&entry),
            "the header's layout has changed"
        );
        seeds.push(entry);
    }
    seeds
}

/// Corrects the length of the events and the checksum in an entry's header.
fn with_valid_header(input: &[u8]) -> Option<Vec<u8>> {
    let number =
        |at: usize| usize::try_from(u32::from_be_bytes(*input.get(at..)?.first_chunk()?)).ok();
    let mut end = HEADER_BYTES + number(METADATA_BYTES_AT)?;
    if input[KIND_AT] != 0 {
        end += 4 + number(end)?;
    }
    let event_bytes = input.len().checked_sub(end + 4 + 4 * number(EVENT_COUNT_AT)?)?;
    let mut entry = input.to_vec();
    entry[EVENT_BYTES_AT..HEADER_BYTES]
        .copy_from_slice(&u32::try_from(event_bytes).ok()?.to_be_bytes());
    let checksum = crc32c::crc32c(&entry[..end]);
    entry[end..end + 4].copy_from_slice(&checksum.to_be_bytes());
    Some(entry)
}

pub(crate) fn check(input: &[u8]) {
    match *input {
        [ENTRY, ..] => check_entry(with_valid_header(input).unwrap_or_else(|| input.to_vec())),
        [_, event_type, schema_version, ref payload @ ..] => {
            let kind =
                EventKind { event_type: event_type.into(), schema_version: schema_version.into() };
            round_trip::<Control>(kind, payload);
            let _ = leg_of_event(kind, payload);
            if let Some(event) = round_trip::<Schedule>(kind, payload) {
                payload_json(&event);
            }
        }
        _ => {}
    }
}

fn check_entry(bytes: Vec<u8>) {
    let Ok(reader) = EntryReader::new(bytes.clone().into()) else { return };
    for ordinal in 0..=reader.len() {
        let _ = reader.event(ordinal);
    }
    // This decoder skips the checksums of the events. The round trip then verifies correct ones.
    let Ok(entry) = Entry::decode_verified(bytes.into()) else { return };
    let Ok(encoded) = entry.encode() else { return };
    let restamped = restamp(&encoded, entry.timestamp, entry.sequence, |attempt| attempt);
    assert_eq!(restamped.as_ref(), Ok(&encoded));
    let again = Entry::decode(encoded).expect("an encoded entry can be decoded");
    assert_eq!((&again.step, again.events.len()), (&entry.step, entry.events.len()));
    for (new, old) in again.events.iter().zip(entry.events.iter()) {
        assert_eq!(
            (new.aggregate, new.version, new.kind, new.payload),
            (old.aggregate, old.version, old.kind, old.payload)
        );
        assert_eq!(
            again.metadata[usize::from(new.metadata)],
            entry.metadata[usize::from(old.metadata)]
        );
        let _ = Schedule::decode_id(new.aggregate);
    }
}

fn round_trip<D: Domain>(kind: EventKind, payload: &[u8]) -> Option<D::Event> {
    let event = D::decode_event(kind, payload).ok()?;
    let mut encoded = Vec::new();
    let kind = D::encode_event(&event, &mut encoded);
    assert_eq!(D::decode_event(kind, &encoded).as_ref(), Ok(&event));
    Some(event)
}
