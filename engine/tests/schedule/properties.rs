//! Property tests of the domain rules and encodings over random command sequences.

use std::collections::BTreeMap;

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use rotabase_engine::domain::{Domain, EventKind};
use rotabase_engine::schedule::{
    AggregateId, AggregateState, AircraftType, AirportCode, Carrier, Command, EVENT_TYPES, Event,
    Leg, LegId, Schedule, payload_json,
};
use rotabase_test_size::sized;
use uuid::Uuid;

use crate::arbitrary;

/// The states and events that result from a sequence of commands.
#[derive(Default)]
struct History {
    states: BTreeMap<AggregateId, AggregateState>,
    events: BTreeMap<AggregateId, Vec<Event>>,
}

impl History {
    fn of(commands: &[(AggregateId, Command)]) -> Self {
        let mut history = Self::default();
        for (id, command) in commands {
            let state = history.states.entry(*id).or_insert_with(|| Schedule::initial(id));
            for event in Schedule::decide(id, state, command).unwrap_or_default() {
                Schedule::evolve(state, &event);
                history.events.entry(*id).or_default().push(event);
            }
        }
        history
    }
}

/// Returns a command as a client would repeat it after reading `state`. Another revision in a child row is a change.
fn at_current_revision(command: &Command, state: &AggregateState) -> Command {
    let (row, children) = match (command, state) {
        (Command::ChangeChild(row), AggregateState::Airplane(it)) => (row, it.periods()),
        (Command::ChangeChild(row), AggregateState::Airport(it)) => (row, it.rules()),
        _ => return command.clone(),
    };
    let revision = children.get(row.key()).unwrap_or(row).revision();
    Command::ChangeChild(Box::new(row.clone().with_revision(revision)))
}

#[test]
fn stored_code_is_valid_only_as_upper_case_text_with_zero_padding() {
    for length in 0..=5 {
        for digits in 0..4_usize.pow(length) {
            let stored: Vec<u8> = (0..length).map(|at| b"\0A7a"[digits >> (2 * at) & 3]).collect();
            let text = std::str::from_utf8(&stored).unwrap().trim_end_matches('\0');
            let text = if text.contains('a') { "" } else { text };
            assert_eq!(Carrier::from_stored(&stored), text.parse().ok(), "{stored:?}");
            assert_eq!(AirportCode::from_stored(&stored), text.parse().ok(), "{stored:?}");
            assert_eq!(AircraftType::from_stored(&stored), text.parse().ok(), "{stored:?}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(64, 256)))]

    #[test]
    fn no_accepted_history_leaves_two_legs_of_a_rotation_overlapping(commands in vec(arbitrary::command(), 0..120)) {
        for state in History::of(&commands).states.values() {
            let AggregateState::Rotation(rotation) = state else { continue };
            let legs: Vec<_> = rotation.legs().collect();
            for (at, leg) in legs.iter().enumerate() {
                prop_assert_eq!(rotation.leg(leg.id), Some(*leg));
                for other in &legs[at + 1..] {
                    prop_assert!(!leg.block.overlaps(other.block));
                    prop_assert!(leg.id != other.id);
                }
            }
        }
    }

    #[test]
    fn leg_is_accepted_unless_it_conflicts(commands in vec(arbitrary::command(), 0..60), leg in arbitrary::small_leg()) {
        for (id, state) in History::of(&commands).states {
            let AggregateState::Rotation(rotation) = &state else { continue };
            let in_its_way = rotation.legs().find(|it| it.id != leg.id && it.block.overlaps(leg.block));
            prop_assert_eq!(rotation.overlapping(leg.block, Some(leg.id)), in_its_way);
            let free = rotation.exists() && rotation.leg(leg.id).is_none() && in_its_way.is_none();
            prop_assert_eq!(Schedule::decide(&id, &state, &Command::AddLeg(Box::new(leg))).is_ok(), free);
        }
    }

    #[test]
    fn flight_holds_its_legs_in_id_order_as_it_grows_and_shrinks(
        leg in arbitrary::small_leg(),
        ids in btree_set(any::<u128>(), 0..200).prop_map(Vec::from_iter).prop_shuffle(),
    ) {
        let (id, mut expected) = (leg.flight(), BTreeMap::new());
        let mut state = Schedule::initial(&id);
        // The first pass schedules each leg, and the second removes it.
        for number in ids.iter().chain(&ids) {
            let leg = Leg { id: LegId(Uuid::from_u128(*number)), ..leg };
            let schedule = Command::ScheduleOpenLeg(Box::new(leg));
            let remove = Command::RemoveOpenLeg { id: leg.id, expected: None };
            let (accepted, refused) = if expected.remove(&leg.id).is_some() {
                (remove, schedule)
            } else {
                expected.insert(leg.id, leg);
                (schedule, remove)
            };
            prop_assert!(Schedule::decide(&id, &state, &refused).is_err());
            for event in Schedule::decide(&id, &state, &accepted).unwrap() {
                Schedule::evolve(&mut state, &event);
            }
            let AggregateState::Flight(flight) = &state else { panic!("{state:?}") };
            prop_assert!(expected.len() % 16 > 0 || flight.legs().eq(expected.values()));
        }
    }

    #[test]
    fn replaying_encoded_events_reproduces_the_state(commands in vec(arbitrary::command(), 0..120)) {
        let history = History::of(&commands);
        for (id, state) in &history.states {
            let mut replayed = Schedule::initial(id);
            for event in history.events.get(id).into_iter().flatten() {
                let mut payload = Vec::new();
                let kind = Schedule::encode_event(event, &mut payload);
                Schedule::evolve(&mut replayed, &Schedule::decode_event(kind, &payload).unwrap());
            }
            prop_assert_eq!(&replayed, state);
        }
    }

    #[test]
    fn repeated_command_changes_nothing_or_is_refused(commands in vec(arbitrary::command(), 1..60)) {
        let history = History::of(&commands);
        let (id, command) = commands.last().unwrap();
        let state = &history.states[id];
        // The last command was applied or refused, so repeating it emits no events. A repeated creation or removal is
        // refused.
        let again = Schedule::decide(id, state, &at_current_revision(command, state));
        prop_assert!(again.unwrap_or_default().is_empty());
    }

    #[test]
    fn snapshot_round_trips(commands in vec(arbitrary::command(), 0..120)) {
        for (id, state) in History::of(&commands).states {
            let mut bytes = Vec::new();
            Schedule::encode_state(&state, &mut bytes);
            prop_assert!(Schedule::state_bytes(&state) >= size_of::<AggregateState>());
            prop_assert_eq!(Schedule::decode_state(&id, &bytes), Ok(state));
            for end in 0..bytes.len() {
                prop_assert!(Schedule::decode_state(&id, &bytes[..end]).is_err());
            }
        }
    }

    #[test]
    fn event_round_trips(event in arbitrary::event()) {
        let mut payload = Vec::new();
        let kind = Schedule::encode_event(&event, &mut payload);
        prop_assert_eq!(Schedule::decode_event(kind, &payload), Ok(event));
        prop_assert!(EVENT_TYPES.iter().any(|it| it.number == kind.event_type && kind.schema_version <= it.schema_version));
        for end in 0..payload.len() {
            // A name extends to the end of the payload, so only its truncation can go undetected.
            if let Ok(shorter) = Schedule::decode_event(kind, &payload[..end]) {
                let named = matches!(shorter, Event::RotationCreated { .. } | Event::RotationRenamed { .. });
                prop_assert!(named, "{shorter:?}");
            }
        }
    }

    #[test]
    fn id_encoding_round_trips_and_preserves_order(one in arbitrary::id(), other in arbitrary::id()) {
        let bytes = |id| {
            let mut bytes = Vec::new();
            Schedule::encode_id(id, &mut bytes);
            bytes
        };
        prop_assert_eq!(Schedule::decode_id(&bytes(&one)), Ok(one));
        prop_assert_eq!(one.cmp(&other), bytes(&one).cmp(&bytes(&other)));
    }

    #[test]
    fn any_bytes_decode_to_a_value_or_an_error(
        bytes in vec(any::<u8>(), 0..120), event_type in 0..60_u16, schema_version in 0..4_u16, id in arbitrary::id()
    ) {
        if let Ok(event) = Schedule::decode_event(EventKind { event_type, schema_version }, &bytes) {
            payload_json(&event);
        }
        if let Ok(id) = Schedule::decode_id(&bytes) {
            let mut again = Vec::new();
            Schedule::encode_id(&id, &mut again);
            prop_assert_eq!(again, bytes.clone());
        }
        let _ = Schedule::decode_state(&id, &bytes);
        let versioned: Vec<u8> = [1].into_iter().chain(bytes).collect();
        let _ = Schedule::decode_state(&id, &versioned);
    }

    #[test]
    fn decoding_a_corrupt_snapshot_does_not_panic(commands in vec(arbitrary::command(), 0..60), at: prop::sample::Index, bit in 0..8_u8) {
        for (id, state) in History::of(&commands).states {
            let mut bytes = Vec::new();
            Schedule::encode_state(&state, &mut bytes);
            let at = at.index(bytes.len());
            bytes[at] ^= 1 << bit;
            let _ = Schedule::decode_state(&id, &bytes);
        }
    }
}
