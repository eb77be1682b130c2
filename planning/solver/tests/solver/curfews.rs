//! Compares the arithmetic of curfews with a search through all hours.

use std::sync::Arc;

use proptest::prelude::*;
use rotabase_solver::{Curfew, Curfews, Leg};

const DAY: i64 = 24;

fn curfews() -> impl Strategy<Value = Vec<Curfew>> {
    let hours = prop::collection::vec((0..DAY, 1..DAY), 0..3);
    (hours, -3..3_i64, 0..200_i64, -1..=1_i64).prop_map(|(hours, offset, change, shift)| {
        let offsets: Arc<[_]> = [(i64::MIN, offset), (change, offset + shift)].into();
        let curfew =
            |(closes, length)| Curfew { closes, length, day: DAY, offsets: Arc::clone(&offsets) };
        hours.into_iter().map(curfew).collect()
    })
}

fn is_open(curfews: &[Curfew], time: i64) -> bool {
    curfews.iter().all(|curfew| {
        let local = time + curfew.offsets.iter().rfind(|it| it.0 <= time).unwrap().1;
        (1..curfew.length).all(|hour| (curfew.closes + hour - local) % DAY != 0)
    })
}

proptest! {
    #[test]
    fn merging_closes_only_the_short_gaps_between_curfews(curfews in curfews(), gap_max in 0..2_i64) {
        // These curfews have one clock, which never changes.
        let curfews: Vec<_> = curfews.into_iter().map(|it| Curfew { offsets: [(i64::MIN, 0)].into(), ..it }).collect();
        let merged = Curfew::merged(curfews.clone(), gap_max);

        for time in 0..DAY {
            let since_opening = curfews.iter().map(|it| (time - it.closes - it.length).rem_euclid(DAY)).min();
            let until_closing = curfews.iter().map(|it| (it.closes - time).rem_euclid(DAY)).min();
            let is_in_gap = since_opening.zip(until_closing).is_some_and(|(since, until)| since + until <= gap_max);
            prop_assert_eq!(is_open(&merged, time), is_open(&curfews, time) && !is_in_gap);
        }
    }

    #[test]
    fn leg_waits_for_the_first_hour_at_which_both_airports_are_open(
        origin in curfews(), destination in curfews(), departure in 0..100_i64, block_time in 1..30_i64,
    ) {
        let is_allowed = |time: &i64| is_open(&origin, *time) && is_open(&destination, time + block_time);
        let expected = (departure..300).find(is_allowed);

        let arrival = departure + block_time;
        let leg = Leg { id: 0, departure, arrival, from: 0, to: 1, minimum: 0, onward: None, worth: 0 };
        let found = Curfews(vec![origin, destination]).first_open(leg, 1);
        prop_assert_eq!(found.map(|it| it.departure), expected);
    }
}
