//! Tests that dates are compressed into few periods, which contain no other date.

use std::collections::BTreeSet;

use proptest::prelude::*;
use rotabase_ssim::PERIOD_DAYS_MAX;
use rotabase_ssim::internal::{Period, cover};

#[test]
fn regular_dates_are_one_period() {
    assert_eq!(cover(&[9584]).len(), 1);
    let daily: Vec<i32> = (9000..9200).collect();
    assert_eq!(cover(&daily), [Period { from: 9000, to: 9199, days: 0x7f, fortnightly: false }]);
    let fortnights: Vec<i32> =
        (9000..9200).filter(|it| it % 14 == 9000 % 14 || it % 14 == 9002 % 14).collect();
    assert_eq!(cover(&fortnights).len(), 1);
    assert!(cover(&fortnights)[0].fortnightly);
    let gap: Vec<i32> = (9000..9200).filter(|it| *it != 9100).collect();
    assert_eq!(cover(&gap).len(), 2);
}

proptest! {
    #[test]
    fn periods_name_the_dates_and_no_others(dates in proptest::collection::btree_set(0..9000_i32, 0..60), run in 0..5000_i32) {
        let dates: BTreeSet<i32> = dates.into_iter().chain(5000..5000 + run).collect();
        let dates: Vec<i32> = dates.into_iter().collect();
        let periods = cover(&dates);
        let mut named: Vec<i32> = periods.iter().flat_map(Period::dates).collect();
        named.sort_unstable();
        prop_assert_eq!(named, dates);
        for period in periods {
            prop_assert_eq!(period.day_that_never_occurs(), None);
            prop_assert!(period.operates(period.from) && period.to - period.from < PERIOD_DAYS_MAX);
        }
    }
}
