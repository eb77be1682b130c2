use rotabase_engine::schedule::{AirportCode, Command, Event, MinimumGroundTime, Refusal};

use super::*;

fn modes() -> Modes {
    Modes { isolation: Isolation::ReadCommitted, read_only: false, deferrable: false }
}

fn txn() -> OpenTransaction {
    let mut txn = OpenTransaction::new(0, modes(), false, &MemoryPool::unlimited());
    txn.advance(&Snapshot::empty()).expect("an empty schedule");
    txn
}

fn airport(code: &str) -> AggregateId {
    AggregateId::Airport(code.parse::<AirportCode>().expect("a code"))
}

fn register(code: &str) -> Request<Schedule> {
    Request::new(airport(code), Command::RegisterAirport(MinimumGroundTime::default()))
}

fn rename(id: RotationId, name: &str) -> Request<Schedule> {
    Request::new(AggregateId::Rotation(id), Command::RenameRotation(Some(name.to_owned())))
}

#[test]
fn commands_see_the_transactions_own_events() {
    let mut txn = txn();
    let decided = txn.decide(&[register("FRA"), register("MUC")], None).expect("new airports");
    assert_eq!(decided.versions, [Version(1), Version(1)]);
    let again = txn.decide(&[register("HAM"), register("FRA")], None);
    assert!(matches!(
        again,
        Err(SubmitError::Write(WriteError::Refused {
            request: 1,
            refusal: Refusal::AlreadyExists(_)
        }))
    ));
    // A refused statement leaves no events.
    let finished = txn.finish().expect("two events");
    assert_eq!(finished.events.len(), 2);
    assert_eq!(
        finished.bases.keys().copied().collect::<Vec<_>>(),
        [airport("FRA"), airport("MUC")]
    );
}

#[test]
fn expected_version_refers_to_the_start_of_the_statement() {
    let mut txn = txn();
    let id = RotationId(uuid::Uuid::from_u128(1));
    let create = Request::new(AggregateId::Rotation(id), Command::CreateRotation(None));
    txn.decide(&[create], None).expect("a new rotation");
    let both =
        [rename(id, "a").expecting(Some(Version(1))), rename(id, "b").expecting(Some(Version(1)))];
    assert_eq!(txn.decide(&both, None).expect("the version").versions, [Version(2), Version(3)]);
    let mismatch = txn.decide(&[rename(id, "c").expecting(Some(Version(1)))], None);
    assert!(matches!(
        mismatch,
        Err(SubmitError::Write(WriteError::VersionMismatch { requests })) if requests == [0]
    ));
}

#[test]
fn rollback_to_savepoint_discards_later_events() {
    let mut txn = txn();
    txn.decide(&[register("FRA")], None).expect("new");
    txn.savepoint("s".to_owned(), SavepointState::default()).expect("a savepoint");
    txn.decide(&[register("MUC"), register("HAM")], None).expect("new");
    txn.savepoint("s".to_owned(), SavepointState::default()).expect("shadows the other");
    txn.decide(&[register("CGN")], None).expect("new");
    assert!(txn.roll_back_to("s").is_some());
    assert!(txn.release("s"));
    assert!(txn.roll_back_to("s").is_some());
    txn.decide(&[register("MUC")], None).expect("forgotten, so new again");
    assert!(txn.release("s") && !txn.release("s") && txn.roll_back_to("s").is_none());
    let finished = txn.finish().expect("events");
    let ids: Vec<_> = finished.events.iter().map(|(id, ..)| *id).collect();
    assert_eq!(ids, [airport("FRA"), airport("MUC")]);
}

#[test]
fn rollback_lowers_read_versions_to_the_base_version() {
    let mut txn = txn();
    txn.modes.isolation = Isolation::RepeatableRead;
    txn.savepoint("s".to_owned(), SavepointState::default()).expect("a savepoint");
    txn.decide(&[register("FRA")], None).expect("new");
    txn.reads().expect("the transaction tracks reads").note([(
        airport("FRA"),
        Version(1),
        Part::Itself,
    )]);
    txn.roll_back_to("s").expect("there");
    txn.decide(&[register("MUC")], None).expect("new");
    let finished = txn.finish().expect("an event");
    assert_eq!(finished.reads.of(&airport("FRA")).map(|read| read.version), Some(Version(0)));
}

#[test]
fn queries_see_the_transactions_own_events() {
    let mut txn = txn();
    txn.decide(&[register("FRA")], None).expect("new");
    let seen = txn.snapshot(1).expect("a view");
    assert!(seen.airport("FRA".parse().unwrap()).unwrap().is_some());
    txn.decide(&[Request::new(airport("FRA"), Command::RemoveAirport)], None).expect("there");
    let seen = txn.snapshot(1).expect("a view");
    assert!(seen.airport("FRA".parse().unwrap()).unwrap().is_none());
    let kinds: Vec<_> = txn.finish().unwrap().events.into_iter().map(|it| it.2).collect();
    assert!(matches!(kinds.as_slice(), [Event::AirportRegistered { .. }, Event::AirportRemoved]));
}

#[test]
fn reads_are_recorded_only_if_commit_validates_them() {
    let read_only = Modes { read_only: true, ..modes() };
    let new = |modes| OpenTransaction::new(0, modes, false, &MemoryPool::unlimited());
    assert!(new(read_only).query_reads().is_none());
    assert!(new(modes()).query_reads().is_some() && new(modes()).reads().is_none());
    let serializable = Modes { isolation: Isolation::Serializable, ..modes() };
    assert!(
        OpenTransaction::new(0, serializable, true, &MemoryPool::unlimited()).reads().is_some()
    );
    assert!(txn().finish().is_none());
}
