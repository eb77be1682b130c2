use std::collections::BTreeMap;

use proptest::prelude::*;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::schedule::{AggregateId, Schedule};
use rotabase_model::{Action, Happened, Model, actions, rotation};
use rotabase_test_size::sized;

use super::Fold;
use crate::layout::rows::{MemoryRows, WriteRows};
use crate::rules::turn_rules::{TURN_RULES, TurnRule};
use crate::rules::turn_violation::TurnViolation;
use crate::store::overlay::Overlay;
use crate::verify::recompute::{AllViolations, maintained, maintenance_agrees, recomputed};
use crate::verify::{INDEXES, check};

fn apply<R: WriteRows>(fold: &mut Fold<R>, happened: &Happened) {
    fold.apply(&happened.aggregate, happened.timestamp, &happened.event).unwrap();
    let mut aggregate = Vec::new();
    Schedule::encode_id(&happened.aggregate, &mut aggregate);
    fold.set_version(&aggregate, happened.version.0);
}

fn folded<'a>(happened: impl IntoIterator<Item = &'a Happened>) -> MemoryRows {
    let mut fold = Fold::new(MemoryRows::new());
    for happened in happened {
        apply(&mut fold, happened);
    }
    fold.settle().unwrap();
    fold.rows
}

/// Returns the events with their original indexes, reordered across aggregates according to `choices`. Each aggregate's
/// events stay in order.
fn interleaved<'a>(
    happened: &'a [Happened],
    choices: &[prop::sample::Index],
) -> Vec<(usize, &'a Happened)> {
    let mut queues: BTreeMap<AggregateId, Vec<(usize, &Happened)>> = BTreeMap::new();
    for (at, event) in happened.iter().enumerate().rev() {
        queues.entry(event.aggregate).or_default().push((at, event));
    }
    let mut order = Vec::new();
    while !queues.is_empty() {
        let choice = choices
            .get(order.len() % choices.len().max(1))
            .map_or(0, |choice| choice.index(queues.len()));
        let aggregate = *queues.keys().nth(choice).unwrap();
        let queue = queues.get_mut(&aggregate).unwrap();
        order.extend(queue.pop());
        if queue.is_empty() {
            queues.remove(&aggregate);
        }
    }
    order
}

/// Settles the fold, and checks its violations against a recomputation.
fn settle(fold: &mut Fold<MemoryRows>) {
    fold.settle().unwrap();
    assert_eq!(maintained(&fold.rows).unwrap(), recomputed(&fold.rows).unwrap());
    assert!(maintenance_agrees(&fold.rows).unwrap());
}

#[track_caller]
fn assert_clean(rows: &MemoryRows) {
    assert_eq!(check(rows).unwrap().findings, Vec::<String>::new());
}

fn turns(found: &AllViolations, rule: &TurnRule) -> Vec<TurnViolation> {
    found.turns.iter().filter(|it| it.rule == rule).copied().collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(48, 192)))]

    #[test]
    fn maintained_violations_equal_recomputed_ones_after_every_event(actions in actions(0..80)) {
        let mut fold = Fold::new(MemoryRows::new());
        for happened in &Model::of(&actions).happened {
            apply(&mut fold, happened);
            settle(&mut fold);
            assert_clean(&fold.rows);
        }
    }

    #[test]
    fn a_check_finds_a_missing_changed_or_surplus_index_entry(
        actions in actions(20..80),
        choice: prop::sample::Index,
    ) {
        let rows = folded(&Model::of(&actions).happened);
        let entries: Vec<_> = rows.iter().filter(|(key, _)| INDEXES.contains(&key[0])).collect();
        prop_assume!(!entries.is_empty());
        let (key, value) = *choice.get(&entries);

        let (mut missing, mut changed, mut surplus) = (rows.clone(), rows.clone(), rows.clone());
        missing.remove(key);
        changed.insert(key.clone(), [value.as_slice(), &[0]].concat());
        surplus.insert(key.clone().just_after(), value.clone());

        for wrong in [missing, changed, surplus] {
            // An entry that does not decode is an error.
            prop_assert!(!check(&wrong).is_ok_and(|report| report.is_clean()), "{:?}", key);
        }
    }

    #[test]
    fn a_caching_fold_maintains_violations_across_changed_minimums(
        rounds in prop::collection::vec((actions(0..8), 0u8..3, 0u8..40), 1..24),
    ) {
        let mut all: Vec<_> = (0..3).map(|airport| Action::RegisterAirport(airport, 0)).collect();
        for (others, airport, minimum) in rounds {
            all.extend(others);
            all.push(Action::ChangeAirport(airport, minimum));
        }
        let mut fold = Fold::remembering(MemoryRows::new());
        for happened in &Model::of(&all).happened {
            apply(&mut fold, happened);
            settle(&mut fold);
        }
        assert_clean(&fold.rows);
    }

    #[test]
    fn rows_do_not_depend_on_the_interleaving_of_aggregates(
        actions in actions(0..80),
        choices in prop::collection::vec(any::<prop::sample::Index>(), 1..200),
        cut in any::<prop::sample::Index>(),
    ) {
        let happened = Model::of(&actions).happened;
        let mut seen = interleaved(&happened, &choices);
        prop_assert_eq!(folded(seen.iter().map(|it| it.1)), folded(&happened));

        // The same holds for a prefix: it gives the same rows as its events in log order.
        seen.truncate(cut.index(seen.len() + 1));
        let rows = folded(seen.iter().map(|it| it.1));
        assert_clean(&rows);
        seen.sort_by_key(|it| it.0);
        prop_assert_eq!(folded(seen.iter().map(|it| it.1)), rows);
    }

    #[test]
    fn rows_do_not_depend_on_batch_boundaries(
        actions in actions(0..80),
        batches in prop::collection::vec(1usize..20, 1..10),
    ) {
        let happened = Model::of(&actions).happened;
        let mut rows = MemoryRows::new();
        let mut batches = batches.iter().cycle();
        let mut left = happened.as_slice();
        while !left.is_empty() {
            let (batch, rest) = left.split_at((*batches.next().unwrap()).min(left.len()));
            left = rest;
            let mut fold = Fold::new(Overlay::new(rows));
            for happened in batch {
                apply(&mut fold, happened);
            }
            fold.settle().unwrap();
            let Overlay { base, pending } = fold.rows;
            rows = base;
            for (key, value) in pending.iter() {
                rows.set(key.clone(), value);
            }
        }
        prop_assert_eq!(rows, folded(&happened));
    }
}

/// Checks that the test actions can produce and resolve each kind of violation.
#[test]
fn violations_of_every_kind_appear_and_are_resolved() {
    use Action as A;
    let (flight, day, minutes) = (0, 0, 20);
    let leg =
        |leg, from, to, departure| A::Schedule { leg, flight, day, from, to, departure, minutes };
    let planned = [
        A::CreateRotation(0, 1),
        leg(0, 0, 1, 0),
        leg(1, 1, 2, 5),
        leg(2, 1, 0, 10),
        A::Move(0, [Some(0), Some(0)]),
        A::Move(1, [Some(0), Some(0)]),
        A::Move(2, [Some(0), Some(0)]),
        A::RegisterAirport(1, 2),
    ];
    let violations = |more: &[Action]| {
        let actions: Vec<_> = planned.iter().chain(more).copied().collect();
        maintained(&folded(&Model::of(&actions).happened)).unwrap()
    };
    let found = violations(&[]);
    // Designator: legs 1 and 2 both depart from JFK on the same day. Continuity: leg 1 arrives at MUC, but leg 2
    // departs from JFK. Ground time: 5 minutes at JFK, where 10 are required.
    let counts = |found: &AllViolations| {
        (
            turns(found, &TurnRule::CONTINUITY).len(),
            turns(found, &TurnRule::GROUND_TIME).len(),
            found.designator.len(),
        )
    };
    assert_eq!(counts(&found), (1, 1, 2));
    assert_eq!(turns(&found, &TurnRule::GROUND_TIME)[0].registration, None);

    // With two airplanes, each has its own violations, and no violation lacks an airplane.
    let airplanes =
        [A::RegisterAirplane(0, 0), A::RegisterAirplane(1, 3), A::Assign(0, 0), A::Assign(1, 0)];
    let found = violations(&airplanes);
    let short = turns(&found, &TurnRule::GROUND_TIME);
    assert_eq!(short.len(), 3);
    assert!(short.iter().all(|violation| violation.registration.is_some()));

    // A ground time equal to the minimum is not a violation.
    assert_eq!(counts(&violations(&[A::ChangeAirport(1, 1)])), (1, 0, 2));
    // Deleting the middle leg makes its neighbours consecutive.
    assert_eq!(counts(&violations(&[A::Delete(1)])), (0, 0, 0));
}

/// Checks that violations between an airplane's rotations appear and are resolved.
#[test]
fn violations_between_rotations_appear_and_are_resolved() {
    use Action as A;
    let leg = |leg, from, to, departure| {
        let scheduled = A::Schedule { leg, flight: 0, day: leg, from, to, departure, minutes: 20 };
        [scheduled, A::Move(leg, [Some(leg), Some(leg)])]
    };
    // In minutes: FRA-JFK from 0 to 20, MUC-FRA from 25 to 45, FRA-JFK from 50 to 70.
    let planned = [
        vec![A::CreateRotation(0, 1), A::CreateRotation(1, 2), A::CreateRotation(2, 0)],
        [leg(0, 0, 1, 0), leg(1, 2, 0, 5), leg(2, 0, 1, 10)].concat(),
        vec![A::RegisterAirplane(0, 1), A::Add(0, 2), A::Add(0, 0), A::Add(0, 1)],
    ];
    let violations = |more: &[Action]| {
        let actions: Vec<_> = planned.iter().flatten().chain(more).copied().collect();
        let found = maintained(&folded(&Model::of(&actions).happened)).unwrap();
        (
            turns(&found, &TurnRule::CONTINUITY).len(),
            turns(&found, &TurnRule::GROUND_TIME).len(),
            found.airplane.len(),
        )
    };
    // No leg connects JFK to MUC. Both ground times meet the minimum of five minutes.
    assert_eq!(violations(&[]), (1, 0, 0));
    assert_eq!(violations(&[A::ChangeAirplane(0, 2)]), (1, 2, 0));
    assert_eq!(violations(&[A::RegisterAirport(0, 2)]), (1, 1, 0));
    // The arrival airport's minimum applies even though the next rotation starts elsewhere.
    assert_eq!(violations(&[A::RegisterAirport(1, 2)]), (1, 1, 0));
    let later = |leg| A::Reschedule { leg, to: 2, departure: 3, minutes: 30 };
    assert_eq!(violations(&[later(0)]), (0, 0, 1), "overlapping rotations have no step");
    assert_eq!(violations(&[A::Delete(1)]), (1, 0, 0), "the neighbours of a rotation without legs");
    let others = [A::RegisterAirplane(1, 0), A::RegisterAirplane(2, 0), A::Add(2, 0), A::Add(1, 0)];
    assert_eq!(violations(&others), (1, 0, 2));
}

#[test]
fn only_changes_to_the_first_or_last_leg_recompute_the_airplane() {
    use Action as A;
    let leg = |leg, departure| {
        let (flight, day, from, to, minutes) = (0, leg, 0, 0, 10);
        let scheduled = A::Schedule { leg, flight, day, from, to, departure, minutes };
        [scheduled, A::Move(leg, [Some(0), Some(0)])]
    };
    let planned = [
        vec![A::CreateRotation(0, 1), A::RegisterAirplane(0, 1), A::Add(0, 0)],
        [leg(0, 0), leg(1, 10), leg(2, 20)].concat(),
    ];
    for (changed, is_due) in [(0, true), (1, false), (2, true)] {
        let change =
            A::Reschedule { leg: changed, to: 1, departure: 10 * changed + 1, minutes: 11 };
        let actions: Vec<_> = planned.iter().flatten().copied().collect();
        let before = Model::of(&actions).happened.len();
        let happened = Model::of(&[actions, vec![change]].concat()).happened;
        let mut fold = Fold::new(folded(&happened[..before]));
        apply(&mut fold, &happened[before]);
        assert_eq!(fold.due.is_empty(), !is_due, "leg {changed}");
    }
}

#[test]
fn a_scan_for_a_changed_minimum_caches_all_rotations() {
    use Action as A;
    // The legs depart from FRA and return there, with ground times of 5 minutes.
    let leg = |leg, departure| {
        let (flight, day, from, to, minutes) = (0, leg, 0, 0, 20);
        let scheduled = A::Schedule { leg, flight, day, from, to, departure, minutes };
        [scheduled, A::Move(leg, [Some(0), Some(0)])]
    };
    let mut model = Model::of(&[A::CreateRotation(0, 1), A::RegisterAirport(0, 0)]);
    for action in [leg(0, 0), leg(1, 5), leg(2, 10), leg(3, 15)].concat() {
        model.act(action);
    }
    let mut fold = Fold::remembering(folded(&model.happened));
    assert!(!fold.orders.is_complete());
    // The first change looks up the departures, which costs as much as the scan that the second change then makes.
    for (minimum, violations) in [(1, 0), (2, 3), (3, 3), (1, 0), (2, 3)] {
        model.happened.clear();
        model.act(A::ChangeAirport(0, minimum));
        apply(&mut fold, &model.happened[0]);
        fold.settle().unwrap();
        let found = maintained(&fold.rows).unwrap();
        assert_eq!(turns(&found, &TurnRule::GROUND_TIME).len(), violations);
        assert_eq!(found, recomputed(&fold.rows).unwrap());
        assert!(minimum == 1 || fold.orders.is_complete());
    }
    let legs = fold.orders.forget(rotation(0)).unwrap();
    assert!(!fold.orders.is_complete());
    fold.orders.take(rotation(0), legs);
    assert!(fold.orders.is_complete());
}

#[test]
fn a_new_aircraft_type_needs_neighbours_only_at_an_end_or_under_a_rule() {
    use Action as A;
    let mut planned = vec![A::CreateRotation(0, 1), A::RegisterAirport(1, 0), A::SetRule(1, 1, 7)];
    for (leg, to) in (0..).zip([0, 0, 1, 0]) {
        let (flight, day, from, departure, minutes) = (0, leg, 0, 5 * leg, 20);
        planned.push(A::Schedule { leg, flight, day, from, to, departure, minutes });
        planned.push(A::Move(leg, [Some(0), Some(0)]));
    }

    for (leg, needs_neighbours) in (0..).zip([true, false, true, true]) {
        let mut model = Model::of(&planned);
        let mut fold = Fold::new(folded(&std::mem::take(&mut model.happened)));
        model.act(A::Retype(leg, 1));
        apply(&mut fold, &model.happened[0]);

        let has_searched = !fold.lookups.is_empty() || fold.orders.get(rotation(0)).is_some();
        let has_other_rules = TURN_RULES.iter().any(TurnRule::may_read_aircraft_type);
        assert_eq!(has_searched, needs_neighbours || has_other_rules, "leg {leg}");
        settle(&mut fold);
    }
}
