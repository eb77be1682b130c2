//! Tests of the log entry format: decoding returns either the encoded data or an error.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use rotabase_engine::domain::{Domain, EventKind};
use rotabase_engine::entry::{
    CommitStep, ENTRY_BYTES_MAX, EVENT_BYTES_MAX, Entry, EntryBuilder, EntryError, EntryReader,
    Metadata, StoredEvent,
};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::Schedule;
use rotabase_test_size::sized;
use uuid::Uuid;

use crate::arbitrary;

fn metadata() -> impl Strategy<Value = Metadata> {
    let asked = (".{0,9}", ".{0,9}", option::of(".{0,9}"), option::of(any::<u128>()));
    (asked, option::of(".{0,9}"), vec(any::<u128>(), 0..3), option::of(".{0,9}")).prop_map(
        |((user, application, correlation, transaction), note, undoes, idempotency_key)| Metadata {
            user,
            application,
            correlation,
            transaction: transaction.map(Uuid::from_u128),
            note,
            undoes: undoes.into_iter().map(Uuid::from_u128).collect(),
            idempotency_key,
        },
    )
}

fn entry() -> impl Strategy<Value = Entry> {
    let few_ids = vec(arbitrary::id(), 1..4);
    let events = vec(
        (any::<prop::sample::Index>(), arbitrary::event(), any::<prop::sample::Index>()),
        0..12,
    );
    (any::<u64>(), any::<u64>(), vec(metadata(), 1..4), few_ids, events).prop_map(
        |(timestamp, sequence, mut metadata, ids, events)| {
            metadata.dedup();
            let encoded: Vec<_> = events
                .iter()
                .map(|(id, event, number)| {
                    let (mut aggregate, mut payload) = (Vec::new(), Vec::new());
                    Schedule::encode_id(&ids[id.index(ids.len())], &mut aggregate);
                    let kind = Schedule::encode_event(event, &mut payload);
                    (aggregate, kind, payload, number.index(metadata.len()))
                })
                .collect();
            let events = (1..)
                .zip(&encoded)
                .map(|(version, (aggregate, kind, payload, number))| StoredEvent {
                    aggregate,
                    version: Version(version),
                    kind: *kind,
                    payload,
                    metadata: u16::try_from(*number).unwrap(),
                })
                .collect();
            Entry {
                timestamp: Timestamp(timestamp),
                decided: Timestamp(timestamp),
                sequence,
                metadata,
                events,
                step: CommitStep::Events,
            }
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(64, 256)))]

    #[test]
    fn entry_round_trips_as_a_whole_and_by_event(entry in entry()) {
        let bytes = entry.encode().unwrap();
        prop_assert_eq!(Entry::decode(bytes.clone()), Ok(entry.clone()));
        let reader = EntryReader::new(bytes).unwrap();
        prop_assert_eq!(reader.len(), entry.events.len());
        for (ordinal, event) in entry.events.iter().enumerate().rev() {
            prop_assert_eq!(reader.event(ordinal), Ok(event));
        }
        prop_assert!(reader.event(entry.events.len()).is_err());
    }

    #[test]
    fn any_flipped_bit_is_detected(entry in entry()) {
        let bytes = entry.encode().unwrap();
        for at in 0..bytes.len() {
            let mut corrupt = bytes.to_vec();
            corrupt[at] ^= 1 << (at % 8);
            let corrupt = Bytes::from(corrupt);
            prop_assert!(Entry::decode(corrupt.clone()).is_err(), "byte {}", at);
            // Reading a single event must return the original or an error.
            let Ok(reader) = EntryReader::new(corrupt) else { continue };
            for (ordinal, event) in entry.events.iter().enumerate() {
                if let Ok(read) = reader.event(ordinal) {
                    prop_assert_eq!(read, event);
                }
            }
        }
    }

    #[test]
    fn decoding_arbitrary_bytes_does_not_panic(bytes in vec(any::<u8>(), 0..300)) {
        let _ = Entry::decode(Bytes::from(bytes));
    }

    #[test]
    fn builder_rollback_leaves_no_trace(kept in entry(), dropped in entry(), after in entry()) {
        let fill = |builder: &mut EntryBuilder, entry: &Entry| {
            let metadata = builder.metadata(&entry.metadata[0]).unwrap();
            for it in entry.events.iter() {
                builder.push(it.aggregate, it.version, it.kind, it.payload, metadata).unwrap();
            }
        };
        let mut builder = EntryBuilder::new();
        fill(&mut builder, &kept);
        let mark = builder.mark();
        fill(&mut builder, &dropped);
        builder.rollback(mark);
        fill(&mut builder, &after);
        let mut plain = EntryBuilder::new();
        fill(&mut plain, &kept);
        fill(&mut plain, &after);
        let (rolled_back, plain) = (builder.finish(Timestamp(1), 2), plain.finish(Timestamp(1), 2));
        prop_assert_eq!(&rolled_back, &plain);
        prop_assert!(Entry::decode(plain).is_ok());
    }
}

const KIND: EventKind = EventKind { event_type: 1, schema_version: 1 };

#[test]
fn ids_and_payloads_are_slices_of_the_entry() {
    let mut builder = EntryBuilder::new();
    let metadata = builder.metadata(&Metadata::default()).unwrap();
    builder.push(b"one", Version(1), KIND, b"payload", metadata).unwrap();
    builder.push(b"one", Version(2), KIND, b"payload", metadata).unwrap();
    let bytes = builder.finish(Timestamp(5), 6);
    let range = bytes.as_ptr_range();
    let entry = Entry::decode(bytes.clone()).unwrap();
    for event in entry.events.iter() {
        assert!(
            range.contains(&event.payload.as_ptr()) && range.contains(&event.aggregate.as_ptr())
        );
    }
    assert_eq!(
        entry.events.at(0).aggregate.as_ptr(),
        entry.events.at(1).aggregate.as_ptr(),
        "a repeated id is stored once"
    );
}

#[test]
fn entry_never_exceeds_its_size_limit() {
    let mut builder = EntryBuilder::new();
    let metadata = builder.metadata(&Metadata::default()).unwrap();
    let payload = vec![7; EVENT_BYTES_MAX];
    let longer = vec![7; EVENT_BYTES_MAX + 1];
    assert_eq!(
        builder.push(b"a", Version(1), KIND, &longer, metadata),
        Err(EntryError::EventTooLong(EVENT_BYTES_MAX + 1))
    );
    let mut version = Version(1);
    while builder.push(b"a", version, KIND, &payload, metadata).is_ok() {
        version = version.next();
    }
    assert_eq!(version, Version(8), "seven events of a MiB fit into eight MiB");
    let before = builder.bytes();
    assert_eq!(builder.push(b"a", version, KIND, &payload, metadata), Err(EntryError::Full));
    assert_eq!(builder.bytes(), before);
    let bytes = builder.finish(Timestamp(1), 1);
    assert!(bytes.len() <= before && before <= ENTRY_BYTES_MAX);
    assert_eq!(Entry::decode(bytes).unwrap().events.len(), 7);
}

#[test]
fn an_unknown_kind_is_an_error() {
    let mut bytes = EntryBuilder::new().finish(Timestamp(1), 1).to_vec();
    bytes[1] = 9;
    assert_eq!(
        Entry::decode(bytes.into()).unwrap_err().to_string(),
        "could not decode a log entry: unknown kind 9"
    );
}

proptest! {
    #[test]
    fn a_truncated_entry_has_only_the_metadata_of_its_events(entry in entry()) {
        for count in 1..entry.events.len() {
            let metadata_of = |entry: &Entry| -> Vec<Metadata> {
                let events = entry.events.iter().take(count);
                events.map(|event| entry.metadata[usize::from(event.metadata)].clone()).collect()
            };
            let first = Entry::decode(entry.encode_first(count).unwrap()).unwrap();

            let expected = metadata_of(&entry);
            prop_assert!(first.metadata.iter().all(|metadata| expected.contains(metadata)));
            prop_assert_eq!(metadata_of(&first), expected);
        }
    }
}
