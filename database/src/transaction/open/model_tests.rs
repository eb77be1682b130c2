//! Compares a transaction, which loads only parts of aggregates, with a model that holds their complete states.

use proptest::prelude::*;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AggregateState, Event, LegId, MinimumGroundTime, Refusal};
use rotabase_model::plain_leg;

use super::partial::PartialAggregate;
use super::*;

const ROTATION: AggregateId = AggregateId::Rotation(RotationId(Uuid::nil()));

fn airplane() -> AggregateId {
    AggregateId::Airplane("D-AIZA".parse().unwrap())
}

fn rotation(number: u8) -> RotationId {
    RotationId(Uuid::from_u128(number.into()))
}

fn leg_id(number: u16) -> LegId {
    LegId(Uuid::from_u128(number.into()))
}

#[expect(clippy::unnecessary_box_returns, reason = "commands hold boxed legs")]
fn leg(number: u16, departure: i64, length: i64) -> Box<Leg> {
    let times = [departure, departure + length];
    Box::new(plain_leg(number.into(), 400, number.into(), ["FRA", "MUC"], times))
}

fn register() -> Command {
    let minimum_ground_time = MinimumGroundTime::default();
    Command::RegisterAirplane { aircraft_type: None, minimum_ground_time }
}

/// The complete states of the aggregates, and all their events.
#[derive(Clone, Debug, Default)]
struct Model {
    states: BTreeMap<AggregateId, (AggregateState, Version)>,
    events: Vec<PendingEvent>,
}

impl Model {
    /// Returns a rotation with `legs` legs, one in every fourth microsecond, and an airplane with `rotations` rotations.
    fn new(legs: u16, rotations: u8) -> Self {
        let mut model = Self::default();
        model.run(&(ROTATION, Command::CreateRotation(None))).unwrap();
        model.run(&(airplane(), register())).unwrap();
        for number in 0..legs {
            model.run(&(ROTATION, Command::AddLeg(leg(number, 4 * i64::from(number), 2)))).unwrap();
        }
        for number in 0..rotations {
            model.run(&(airplane(), Command::AddRotation(rotation(number)))).unwrap();
        }
        model
    }

    fn run(&mut self, (id, command): &(AggregateId, Command)) -> Result<(), Refusal> {
        let initial = || (Schedule::initial(id), Version(0));
        let (state, version) = self.states.entry(*id).or_insert_with(initial);
        for event in Schedule::decide(id, state, command)? {
            Schedule::evolve(state, &event);
            *version = version.next();
            self.events.push((*id, *version, event));
        }
        Ok(())
    }

    fn snapshot(&self) -> Snapshot {
        Snapshot::empty().with(Timestamp::default(), &self.events).unwrap()
    }
}

#[derive(Clone, Debug)]
enum Step {
    Statement(Vec<(AggregateId, Command)>),
    Query,
    Savepoint,
    Release,
    RollBack,
}

fn command() -> impl Strategy<Value = (AggregateId, Command)> {
    let any_leg = || (0u16..10, 0i64..36, 1i64..6).prop_map(|(id, at, length)| leg(id, at, length));
    let any_rotation = || (0u8..6).prop_map(rotation);
    let of_rotation = prop_oneof![
        4 => any_leg().prop_map(Command::AddLeg),
        8 => any_leg().prop_map(|leg| Command::RescheduleLeg { leg, expected: None }),
        4 => (0u16..10).prop_map(|id| Command::RemoveLeg { id: leg_id(id), expected: None }),
        1 => Just(Command::RemoveRotation),
        1 => Just(Command::CreateRotation(None)),
    ];
    let change = |rotation| Command::ChangeAirplane {
        aircraft_type: Some("320".parse().ok()),
        minimum_ground_time: None,
        rotation,
    };
    let of_airplane = prop_oneof![
        2 => any_rotation().prop_map(Command::AddRotation),
        2 => any_rotation().prop_map(Command::AssignRotation),
        4 => prop::option::weighted(0.9, any_rotation()).prop_map(Command::UnassignRotation),
        2 => prop::option::of(prop::option::of(any_rotation())).prop_map(change),
        1 => Just(Command::RemoveAirplane),
        1 => Just(register()),
    ];
    prop_oneof![
        3 => of_rotation.prop_map(|command| (ROTATION, command)),
        1 => of_airplane.prop_map(|command| (airplane(), command)),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => prop::collection::vec(command(), 1..3).prop_map(Step::Statement),
        3 => Just(Step::Query),
        2 => Just(Step::Savepoint),
        1 => Just(Step::Release),
        2 => Just(Step::RollBack),
    ]
}

fn transaction(base: &Snapshot) -> OpenTransaction {
    let modes = Modes { isolation: Isolation::ReadCommitted, read_only: false, deferrable: false };
    let mut txn = OpenTransaction::new(0, modes, false, &MemoryPool::unlimited());
    txn.advance(base).unwrap();
    txn
}

fn savepoint(txn: &mut OpenTransaction) {
    txn.savepoint("s".to_owned(), SavepointState::default()).unwrap();
}

fn decide(txn: &mut OpenTransaction, commands: &[(AggregateId, Command)]) -> Result<(), Refusal> {
    // Like an UPDATE, a statement with one command reads the view first.
    let source = (commands.len() == 1).then(|| txn.snapshot(1).unwrap());
    let requests: Vec<_> = commands.iter().map(|(id, it)| Request::new(*id, it.clone())).collect();
    match txn.decide(&requests, source.as_ref()) {
        Ok(_) => Ok(()),
        Err(SubmitError::Write(WriteError::Refused { refusal, .. })) => Err(refusal),
        Err(error) => panic!("{error:?}"),
    }
}

proptest! {
    #[test]
    fn partial_states_decide_like_complete_ones(
        legs in 0u16..9,
        rotations in 0u8..5,
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let mut model = Model::new(legs, rotations);
        let (mut txn, stored) = (transaction(&model.snapshot()), model.events.len());
        let mut savepoints: Vec<Model> = Vec::new();
        for step in steps {
            match step {
                Step::Statement(mut commands) => {
                    if let [(_, Command::RescheduleLeg { leg, expected })] = commands.as_mut_slice()
                        && let AggregateState::Rotation(rotation) = &model.states[&ROTATION].0
                    {
                        *expected = rotation.leg(leg.id).copied().map(Box::new);
                    }
                    let mut after = model.clone();
                    let expected = commands.iter().try_for_each(|command| after.run(command));
                    prop_assert_eq!(&decide(&mut txn, &commands), &expected);
                    if expected.is_ok() {
                        model = after;
                    }
                }
                Step::Query => {
                    let view = txn.snapshot(1).unwrap();
                    for id in (0..10).map(leg_id) {
                        let Some(base) = txn.base_for_stored_leg(id).unwrap() else { continue };
                        prop_assert_eq!(base.leg(id).unwrap(), view.leg(id).unwrap());
                        prop_assert_eq!(base.version(&ROTATION).unwrap(), view.version(&ROTATION).unwrap());
                    }
                    for (id, (state, version)) in &model.states {
                        let mut stored = PartialAggregate::load(id, &view).unwrap();
                        stored.load_all(&view).unwrap();
                        prop_assert_eq!(&stored.state, state);
                        prop_assert_eq!(view.version(id).unwrap(), *version);
                    }
                }
                Step::Savepoint => {
                    savepoint(&mut txn);
                    savepoints.push(model.clone());
                }
                Step::Release => prop_assert_eq!(txn.release("s"), savepoints.pop().is_some()),
                Step::RollBack => {
                    txn.roll_back_to("s");
                    model = savepoints.last().cloned().unwrap_or(model);
                }
            }
            prop_assert_eq!(txn.draft.events(), &model.events[stored..]);
        }

        // Without its searches, a rehearsal on the same version gives the same events.
        let base = txn.base().unwrap().clone();
        let Some(request) = txn.finish() else { return Ok(()) };
        let mut rehearsed = PartialAggregate::load(&ROTATION, &base).unwrap();
        rehearsed.skip_overlap_searches();
        for (index, (_, _, event)) in request.events.iter().enumerate().filter(|(_, it)| it.0 == ROTATION) {
            let command = request.revisions.command(index, &request.events);
            let decided = rehearsed.decide(&command, &base).unwrap().unwrap();
            prop_assert_eq!(&decided[..], std::slice::from_ref(event));
            rehearsed.apply(event);
        }
    }
}

#[test]
fn a_command_loads_only_the_parts_that_it_depends_on() {
    let base = Model::new(1000, 200).snapshot();
    let loaded = |id: AggregateId, command: Command| {
        let mut aggregate = PartialAggregate::load(&id, &base).unwrap();
        aggregate.prepare(&command, &base).unwrap();
        match aggregate.state {
            AggregateState::Rotation(rotation) => rotation.leg_count(),
            AggregateState::Airplane(airplane) => airplane.registered().unwrap().rotations.len(),
            state => panic!("{state:?}"),
        }
    };
    let retime = |leg| Command::RescheduleLeg { leg, expected: None };
    assert_eq!(loaded(ROTATION, retime(leg(500, 2001, 2))), 1);
    assert_eq!(loaded(ROTATION, retime(leg(500, 2003, 2))), 2);
    assert_eq!(loaded(ROTATION, Command::AddLeg(leg(1000, 2002, 2))), 0);
    assert_eq!(loaded(ROTATION, Command::RenameRotation(None)), 0);
    assert_eq!(loaded(airplane(), Command::AddRotation(rotation(200))), 2);
}

#[test]
fn rollback_keeps_the_earlier_events_in_the_view() {
    let mut txn = transaction(&Model::new(100, 0).snapshot());
    let remove = |id| [(ROTATION, Command::RemoveLeg { id: leg_id(id), expected: None })];
    for id in 0..50 {
        decide(&mut txn, &remove(id)).unwrap();
    }
    txn.snapshot(1).unwrap();
    savepoint(&mut txn);
    decide(&mut txn, &remove(50)).unwrap();
    assert!(txn.snapshot(1).unwrap().leg(leg_id(50)).unwrap().is_none());
    txn.roll_back_to("s").unwrap();
    assert_eq!(txn.view.behind(&txn.draft), 0);
    assert!(txn.snapshot(1).unwrap().leg(leg_id(50)).unwrap().is_some());
    assert!(matches!(txn.draft.events().last(), Some((_, _, Event::LegRemoved { .. }))));
}

#[test]
fn an_unchanged_leg_of_a_written_rotation_needs_no_view() {
    let mut txn = transaction(&Model::new(2, 0).snapshot());
    decide(&mut txn, &[(ROTATION, Command::RemoveLeg { id: leg_id(0), expected: None })]).unwrap();

    assert!(txn.base_for_stored_leg(leg_id(0)).unwrap().is_none());
    assert!(txn.base_for_stored_leg(leg_id(1)).unwrap().is_some());
}
