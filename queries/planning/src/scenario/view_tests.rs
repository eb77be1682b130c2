//! Compares a view that follows random changes with a fresh application of all entries.

use std::cell::Cell;
use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use rotabase_engine::schedule::{AggregateId, Command, Event, NewScenario, RowKey, ScenarioId};
use rotabase_model::{Action, MemoryFeed, Model, actions};
use rotabase_projection::key::{Key, table};
use rotabase_projection::memory_pool::MemoryPool;
use rotabase_projection::rows::{Range, ReadRows as _};
use rotabase_projection::{ProjectionOptions, Projections, Snapshot};
use rotabase_values::context::Cancel;

use super::{ScenarioView, compare, find};
use crate::undo::limits;

const NAME: &str = "study";

/// The side that an action changes.
#[derive(Clone, Copy, Debug)]
enum Side {
    Plan,
    Scenario,
    /// The step drops an entry instead.
    Entry(usize),
}

/// Returns all rows except the histories.
fn rows(snapshot: &Snapshot) -> BTreeSet<(Key, Key)> {
    let mut range = Range { from: Key::table(0), to: Some(Key::table(table::LEG_HISTORY)) };
    let rows = snapshot.chunk(&mut range, usize::MAX, |key, value| Ok((key.into(), value.into())));
    rows.unwrap().into_iter().collect()
}

/// Applies the model's new events to `snapshot`, and returns the rows that they write.
fn follow(model: &mut Model, snapshot: &mut Snapshot) -> BTreeSet<RowKey> {
    let keys = model.happened.iter().filter_map(|it| RowKey::of(it.aggregate, &it.event)).collect();
    for it in model.happened.drain(..) {
        *snapshot = snapshot.with(it.timestamp, &[(it.aggregate, it.version, it.event)]).unwrap();
    }
    keys
}

fn store(model: &mut Model, event: Event) {
    let id = AggregateId::Scenario(ScenarioId::of(NAME));
    assert!(model.execute(&[(id, Command::ChangeScenario(Box::new(event)))]));
}

/// Runs the steps, and returns the number of times that a view advanced to other conflicts. The scenario's edits come
/// from a model that never sees the plan's, so they break many constraints.
fn run(history: &[Action], steps: impl Iterator<Item = (Action, Side)>) -> usize {
    let (directory, feed) = (tempfile::tempdir().unwrap(), MemoryFeed::with_transactions(3, 100));
    let options = ProjectionOptions::default();
    let mut follower = Projections::stepped(directory.path(), feed.as_feed(), options).unwrap();
    let mut commit = |model: &mut Model| {
        feed.append(&std::mem::take(&mut model.happened));
        while follower.step().unwrap() {}
        follower.projections.snapshot()
    };
    let limits = limits(&Cancel::default(), &MemoryPool::unlimited());
    let fresh =
        |plan: &Snapshot| ScenarioView::new(plan, find(plan, NAME).unwrap(), &limits).unwrap();
    let (mut model, mut branch, mut edited) =
        (Model::of(history), Model::of(history), Snapshot::empty());
    follow(&mut branch, &mut edited);
    let new = NewScenario { name: NAME.to_owned(), comment: None, created_by: String::new() };
    store(&mut model, Event::ScenarioCreated(Box::new(new)));
    let mut plan = commit(&mut model);
    // The second view follows several steps at once.
    let (mut views, mut count) = ([(1, fresh(&plan)), (3, fresh(&plan))], 0);
    for (step, (action, side)) in steps.enumerate() {
        match side {
            Side::Plan => model.act(action),
            Side::Scenario => {
                branch.act(action);
                let keys = follow(&mut branch, &mut edited);
                for entry in compare(&plan, &edited, &keys).unwrap() {
                    store(&mut model, Event::ScenarioEntryStored(Box::new(entry)));
                }
            }
            Side::Entry(place) => {
                if let Some(entry) = plan.scenario_entries(ScenarioId::of(NAME)).unwrap().get(place)
                {
                    store(&mut model, Event::ScenarioEntryRemoved(entry.key));
                }
            }
        }
        if model.happened.is_empty() {
            continue;
        }
        plan = commit(&mut model);
        let expected = fresh(&plan);
        for (_, view) in views.iter_mut().filter(|(period, _)| step % period == 0) {
            let advanced = view.advanced(&plan, &limits).unwrap();
            count +=
                usize::from(advanced.as_ref().is_some_and(|it| it.conflicts != view.conflicts));
            *view = advanced.unwrap_or_else(|| fresh(&plan));
            assert_eq!((&view.conflicts, &view.adopted), (&expected.conflicts, &expected.adopted));
            assert_eq!(
                &rows(&view.snapshot) ^ &rows(&expected.snapshot),
                BTreeSet::new(),
                "{step}"
            );
        }
    }
    count
}

#[test]
fn advancing_equals_applying_all_entries() {
    const STEPS: usize = 120;
    let side = prop_oneof![
        4 => Just(Side::Plan),
        4 => Just(Side::Scenario),
        2 => (0_usize..12).prop_map(Side::Entry),
    ];
    let case = (actions(40..160), actions(STEPS..STEPS + 1), prop::collection::vec(side, STEPS));
    // PROPTEST_CASES selects a longer run.
    let cases = ProptestConfig::default().cases / 16;
    let config = ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() };
    let count = Cell::new(0);
    let result = TestRunner::new(config).run(&case, |(history, actions, sides)| {
        count.update(|it| it + run(&history, actions.into_iter().zip(sides)));
        Ok(())
    });
    result.unwrap();
    assert!(count.get() >= 30, "only {} steps advanced to other conflicts", count.get());
}

#[test]
fn a_new_airplane_follows_the_deletion_of_its_rotation() {
    let period = Action::SetPeriod { airplane: 0, id: 0, airport: 3, start: 1, minutes: 9 };
    let edits = [Action::RegisterAirplane(0, 0), Action::Add(0, 0), period];
    let steps = edits.into_iter().map(|it| (it, Side::Scenario));
    let steps = steps.chain([(Action::RemoveRotation(0), Side::Plan)]);
    assert_eq!(run(&[Action::CreateRotation(0, 0)], steps), 2);
}
