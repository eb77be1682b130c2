//! Tests that the latest statement can always be undone, that an older one is either undone or rejected, and that
//! undoing an undo restores the state.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AggregateId, Children, Command, DayOfOrigin, FiledLegs, Filing, Leg, LegId, RowState,
};
use rotabase_model::{
    Action, MemoryFeed, Model, actions, airport, leg_id, leg_of, registration, rotation,
    transaction_of,
};
use rotabase_projection::history::read::states;
use rotabase_projection::memory::UNPOOLED_BYTES;
use rotabase_projection::{ProjectionOptions, Projections, Stepped};
use rotabase_test_size::sized;
use rotabase_values::error::SqlState;
use tempfile::TempDir;

use super::*;

fn unlimited() -> Limits {
    limits(&Cancel::default(), &MemoryPool::unlimited())
}

/// A test fixture: the model of a schedule, its feed and its projections.
struct World {
    model: Model,
    feed: Arc<MemoryFeed>,
    follower: Stepped,
    appended: usize,
    _directory: TempDir,
}

impl World {
    fn of(model: Model) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let feed = MemoryFeed::with_transactions(3, 100);
        let options = ProjectionOptions::default();
        let follower = Projections::stepped(directory.path(), feed.as_feed(), options).unwrap();
        let mut world = Self { model, feed, follower, appended: 0, _directory: directory };
        world.follow();
        world
    }

    fn follow(&mut self) {
        let new = &self.model.happened[self.appended..];
        if !new.is_empty() {
            self.feed.append(new);
            self.appended = self.model.happened.len();
        }
        while self.follower.step().unwrap() {}
    }

    /// Returns the timestamps of all statements that emitted events.
    fn statements(&self) -> Vec<Timestamp> {
        let mut all: Vec<Timestamp> =
            self.model.happened.iter().map(|happened| happened.timestamp).collect();
        all.dedup();
        all
    }

    /// Undoes a statement. Returns false if the undo is rejected.
    fn undo(&mut self, statement: Timestamp) -> bool {
        let snapshot = self.follower.projections.snapshot();
        let id = transaction_of(statement);
        let Ok(undoing) = undo(&snapshot, &[id], &unlimited()).unwrap() else { return false };
        for command in &undoing {
            if let Some(version) = command.expected_version {
                assert_eq!(version, snapshot.version(&command.id).unwrap());
            }
        }
        let commands: Vec<(AggregateId, Command)> =
            undoing.into_iter().map(|it| (it.id, it.command)).collect();
        assert!(self.model.execute(&commands), "the planned commands are accepted: {commands:?}");
        self.follow();
        true
    }

    /// Returns the state of every subject, ignoring revisions.
    fn shown(&self) -> BTreeMap<String, String> {
        let snapshot = self.follower.projections.snapshot();
        let mut subjects: Vec<Subject> = (0..8).map(|leg| Subject::Leg(leg_id(leg))).collect();
        for number in 0..3 {
            subjects.push(Subject::Airport(airport(number)));
            subjects.push(Subject::Airplane(registration(number)));
            subjects.push(Subject::Rotation(rotation(number)));
        }
        let states = state::now(&snapshot, &subjects).unwrap().into_iter();
        states.map(|(subject, state)| (subject.to_string(), without_revision(state))).collect()
    }

    /// Returns whether an airplane is assigned to a missing rotation. The model allows that, but SQL statements do not.
    fn has_dangling_assignment(&self) -> bool {
        let snapshot = self.follower.projections.snapshot();
        let assigned = |it| snapshot.rotations_of_airplane(registration(it)).unwrap();
        let mut assigned = (0..3).flat_map(assigned).map(|assigned| assigned.rotation);
        assigned.any(|rotation| snapshot.rotation(rotation).unwrap().is_none())
    }
}

fn without_revision(mut state: State) -> String {
    let unrevised = |rows: &Children| rows.rows().map(|row| row.clone().with_revision(0)).collect();
    match &mut state {
        State::Owner(Some(it)) => {
            it.children = unrevised(&it.children);
            if let RowState::Airport { revision, .. }
            | RowState::Airplane { revision, .. }
            | RowState::Rotation { revision, .. } = &mut it.row
            {
                *revision = 0;
            }
        }
        State::Leg(Some(it)) => it.leg.revision = 0,
        _ => {}
    }
    format!("{state:?}")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(16, 64)))]

    #[test]
    fn the_last_statement_is_undone(before in actions(10..60), last in actions(1..12)) {
        let mut world = World::of(Model::of(&before));
        for action in last {
            let shown = world.shown();
            let (count, was_odd) = (world.model.happened.len(), world.has_dangling_assignment());
            world.model.act(action);
            world.follow();
            if world.model.happened.len() == count || was_odd || world.has_dangling_assignment() {
                continue;
            }
            let statement = *world.statements().last().unwrap();
            let after = world.shown();
            let is_undone = world.undo(statement);
            prop_assert!(is_undone || world.has_dangling_assignment());
            if !is_undone {
                continue;
            }
            prop_assert_eq!(world.shown(), shown);
            // Undoing the undo restores the state after the statement.
            let undo = *world.statements().last().unwrap();
            if undo != statement && world.undo(undo) {
                prop_assert_eq!(world.shown(), after);
            }
        }
    }

    #[test]
    fn states_around_a_change_match_the_replayed_histories(actions in actions(20..80)) {
        let world = World::of(Model::of(&actions));
        let snapshot = world.follower.projections.snapshot();
        for statement in world.statements() {
            let change = snapshot.change(transaction_of(statement)).unwrap().unwrap();
            for (subject, done) in subject_changes(&snapshot, &change, &unlimited(), &mut unlimited().reservation()).unwrap() {
                let replayed = [Timestamp(statement.0 - 1), statement].map(|at| {
                    let all = states(&snapshot, &*world.feed, [subject].into_iter(), at, &|| false);
                    State::of(all.unwrap().unwrap().remove(&subject).unwrap())
                });
                prop_assert_eq!([done.found, done.left], replayed);
            }
        }
    }

    #[test]
    fn an_older_statement_is_undone_or_refused(actions in actions(20..80), which in any::<prop::sample::Index>()) {
        let mut world = World::of(Model::of(&actions));
        let statements = world.statements();
        prop_assume!(!statements.is_empty() && !world.has_dangling_assignment());
        let shown = world.shown();
        if !world.undo(statements[which.index(statements.len())]) {
            prop_assert_eq!(world.shown(), shown);
            return Ok(());
        }
        let undo = *world.statements().last().unwrap();
        if undo != *statements.last().unwrap() {
            prop_assert!(world.undo(undo));
            prop_assert_eq!(world.shown(), shown);
        }
    }
}

#[test]
fn undo_reads_one_earlier_event_of_a_leg() {
    let schedule =
        Action::Schedule { leg: 0, flight: 0, day: 0, from: 0, to: 1, departure: 0, minutes: 5 };
    let delays =
        (1..30).map(|departure| Action::Reschedule { leg: 0, to: 1, departure, minutes: 5 });
    let world = World::of(Model::of(&[schedule].into_iter().chain(delays).collect::<Vec<_>>()));
    let snapshot = world.follower.projections.snapshot();
    let change = snapshot.change(transaction_of(world.statements()[29])).unwrap().unwrap();
    let before = world.feed.reads();
    subject_changes(&snapshot, &change, &unlimited(), &mut unlimited().reservation()).unwrap();
    assert_eq!(world.feed.reads() - before, 2, "the change and the event before it");
}

#[test]
fn undo_stops_when_it_is_cancelled_or_memory_is_exhausted() {
    let action =
        Action::Schedule { leg: 0, flight: 0, day: 0, from: 0, to: 1, departure: 0, minutes: 5 };
    let world = World::of(Model::of(&[action]));
    let (snapshot, ids) =
        (world.follower.projections.snapshot(), [transaction_of(world.statements()[0])]);
    let cancel = Cancel::default();
    let limits = limits(&cancel, &MemoryPool::new(0));
    let mut used = limits.reservation();
    used.take(UNPOOLED_BYTES).unwrap();
    assert_eq!(undo(&snapshot, &ids, &limits).unwrap_err().state, SqlState::OUT_OF_MEMORY);
    drop(used);
    assert!(undo(&snapshot, &ids, &limits).is_ok());
    cancel.cancel();
    assert_eq!(undo(&snapshot, &ids, &limits).unwrap_err().state, SqlState::QUERY_CANCELED);
}

/// Returns a filed leg of flight LH400 with this day of origin and block time.
fn filed(day: i32, minutes: u8) -> Leg {
    let mut leg = leg_of(0, 0, 0, 0, 1, 0, minutes);
    leg.id = LegId(Uuid::from_u128(u128::try_from(day).unwrap()));
    leg.designator.day_of_origin = DayOfOrigin(day);
    leg
}

fn filing(legs: &[Leg]) -> Filing {
    let attributes: Arc<[u8]> = Arc::from([]);
    let filed = |leg: &Leg| FiledLegs {
        leg: *leg,
        attributes: Arc::clone(&attributes),
        days: vec![leg.designator.day_of_origin],
    };
    Filing::of(&legs.iter().map(filed).collect::<Vec<_>>())
}

#[test]
fn undoing_an_import_keeps_days_filed_by_later_imports() {
    let found = filing(&[filed(1, 10), filed(2, 10)]);
    let left = filing(&[filed(1, 20), filed(3, 20)]);
    assert_eq!(filing::revert(&found, &left, &left, Tolerance::Expected), Ok(found.clone()));
    let with_others = filing(&[filed(1, 20), filed(3, 20), filed(4, 30)]);
    let back = filing::revert(&found, &left, &with_others, Tolerance::Expected).unwrap();
    assert_eq!(back, filing(&[filed(1, 10), filed(2, 10), filed(4, 30)]));
    let changed = filing(&[filed(1, 30), filed(3, 20)]);
    assert_eq!(
        filing::revert(&found, &left, &changed, Tolerance::Expected),
        Err(Conflict::Field("filing"))
    );
}
