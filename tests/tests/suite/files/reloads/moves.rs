//! Reloads of a daily flight that has moved to other days, or across the boundary of a period.

use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::database::{Database, Legs, Report, values};
use super::edit::{Action, Edit};
use super::timetable::{
    CLOCK_CHANGE, DAY, Dates, Leg, Mode, Timetable, UNEDITED, between, date, flight,
};

/// 31 October 2026. The days in this file are those of November.
const ZERO: i64 = CLOCK_CHANGE + 6;
const NOON: i64 = 720;
const REPLACE: &str = "(REPLACE)";
const ACCEPTING: &str = "(REPLACE, ACCEPT 'all')";

/// A database with flight 1.
struct Series {
    database: Database,
    mode: Mode,
    _server: Server,
}

/// Returns flight 1 on some UTC dates, and a flight that keeps each period from being empty.
fn timetable(days: &[i64], time: i64) -> Timetable {
    let mut timetable = Timetable::daily(UNEDITED, "MUC-FRA", 600, (ZERO - 9, ZERO + 14));
    timetable.0.extend(days.iter().map(|day| flight(1, "FRA-MUC", (ZERO + day) * DAY + time)));
    timetable
}

fn edit((from, to): Dates, action: Action) -> Edit {
    Edit { number: 1, days: (ZERO + from, ZERO + to), action }
}

impl Series {
    async fn new(days: &[i64], time: i64) -> Self {
        let server = Server::start();
        let database = Database::new(&server, "RB").await;
        let series = Self { database, mode: Mode::Utc, _server: server };
        series.load(&timetable(days, time), (-9, 14), "").await;
        series
    }

    /// Files `days`, and moves them by a day.
    async fn moved(days: &[i64]) -> Self {
        let series = Self::new(days, NOON).await;
        series.planner((1, 9), Action::Move(1)).await;
        series
    }

    async fn planner(&self, days: Dates, action: Action) {
        self.database.run(&edit(days, action).sql("RB")).await;
    }

    async fn load(&self, timetable: &Timetable, (from, to): Dates, options: &str) -> Report {
        let file = timetable.file("RB", self.mode, &[(ZERO + from, ZERO + to)]);
        self.database.import(&file, options).await
    }

    async fn legs(&self) -> Legs {
        self.database.legs().await.into_iter().filter(|(_, leg)| leg.number == 1).collect()
    }

    async fn days(&self) -> Vec<i64> {
        values(&self.legs().await).iter().map(|leg| leg.local_date() - ZERO).collect()
    }

    /// Loads a period whole and in two parts, in both orders, and rolls each attempt back. Requires the same legs from
    /// all three, and no change outside a file's period. Returns the legs, and each attempt's warnings about moves.
    async fn load_split(
        &self,
        timetable: &Timetable,
        [from, split, to]: [i64; 3],
        options: &str,
    ) -> (Legs, Vec<String>) {
        let (first, second) = ((from, split), (split + 1, to));
        let original = self.legs().await;
        let (mut results, mut warnings, mut whole_conflicts) = (Vec::new(), Vec::new(), None);
        for periods in [&[(from, to)][..], &[first, second], &[second, first]] {
            self.database.run("BEGIN").await;
            let (mut legs, mut warned) = (original.clone(), String::new());
            for &(from, to) in periods {
                let report = self.load(timetable, (from, to), options).await;
                warned += &report.moves;
                whole_conflicts.get_or_insert(report.conflicts);
                let before = std::mem::replace(&mut legs, self.legs().await);
                let [before, after] = [before, legs.clone()].map(|mut legs| {
                    legs.retain(|_, leg| !(from..=to).contains(&(leg.day - ZERO)));
                    legs
                });
                assert_eq!(before, after, "law 2: {periods:?} {options}");
            }
            self.database.run("ROLLBACK").await;
            results.push(legs);
            warnings.push(warned);
        }

        // Law 3 does not cover the conflict about a cancelled day to which a leg has moved. `KEEP` spares the leg, but
        // the conflict ends once a part has changed the flight, because that files the leg under its new day.
        if options == REPLACE {
            let filed = self.database.filed().await;
            let is_in_conflict = |(id, leg): &(&String, &Leg)| {
                timetable.0.iter().all(|it| !it[0].has_day_of(leg))
                    && filed.iter().any(|it| it.0 != **id && it.1.has_day_of(leg))
                    && filed.iter().any(|it| it.0 == **id && it.1.day != leg.day)
            };
            let (whole, parts) = results.split_first_mut().unwrap();
            for (id, leg) in whole.iter().filter(is_in_conflict) {
                for legs in &mut *parts {
                    legs.entry(id.clone()).or_insert_with(|| leg.clone());
                }
            }

            // Nor does it cover a deleted leg that may return on the other side of the split, which no part can notice.
            let conflicts = whole_conflicts.unwrap_or_default();
            let is_withheld = |leg: &Leg| {
                [split, split + 1].contains(&(leg.day - ZERO))
                    && conflicts
                        .contains(&format!("deleted, and the file adds RB1/{}", date(leg.day)))
            };
            for legs in parts {
                legs.retain(|id, leg| original.contains_key(id) || !is_withheld(leg));
            }
        }

        // The id of a new leg depends on the ids that are free.
        let comparable = |legs: &Legs| {
            (values(legs), original.keys().map(|id| legs.get(id).cloned()).collect::<Vec<_>>())
        };
        for legs in &results[1..] {
            assert_eq!(comparable(legs), comparable(&results[0]), "law 3: {split} {options}");
        }
        (results.swap_remove(0), warnings)
    }
}

#[tokio::test]
async fn an_unchanged_file_keeps_a_moved_series_and_its_filing() {
    let it = Series::moved(&[1, 2, 3, 4]).await;
    let before = (it.legs().await, it.database.filed().await);

    let report = it.load(&timetable(&[1, 2, 3, 4], NOON), (1, 5), REPLACE).await;
    assert_eq!(report, Report::default());
    assert_eq!((it.legs().await, it.database.filed().await), before);
}

#[tokio::test]
async fn a_cancelled_day_of_a_moved_series_loses_its_current_leg() {
    let it = Series::moved(&[1, 2, 3, 4]).await;
    let file = timetable(&[1, 3, 4], NOON);
    for split in 1..5 {
        it.load_split(&file, [1, split, 5], ACCEPTING).await;
    }

    let report = it.load(&file, (1, 5), ACCEPTING).await;
    assert_eq!(it.days().await, [3, 4, 5]);
    assert!(report.conflicts.contains("cancels the day to which"), "{report:?}");
    assert_eq!((report.overruled, it.database.overruled().await.len()), (1, 1));
}

#[tokio::test]
async fn a_cancelled_day_of_a_delayed_series_loses_the_leg_with_that_day_of_origin() {
    let it = Series::new(&[1, 2, 3, 4], NOON).await;
    it.planner((1, 4), Action::Delay(DAY)).await;

    it.load(&timetable(&[1, 3, 4], NOON), (1, 5), REPLACE).await;
    assert_eq!(it.days().await, [2, 4, 5]);
}

#[tokio::test]
#[ignore = "slow"]
async fn two_files_that_agree_with_a_series_keep_its_other_edits() {
    for (action, mode) in [
        (Action::Move(1), Mode::Utc),
        (Action::Delay(DAY), Mode::Utc),
        (Action::Delay(DAY), Mode::Local),
    ] {
        for periods in [[(1, 2), (3, 5)], [(3, 5), (1, 2)], [(1, 1), (2, 5)], [(5, 5), (1, 4)]] {
            let it = Series { mode, ..Series::new(&[1, 2, 3, 4], NOON).await };
            it.planner((1, 4), action.clone()).await;
            it.planner((1, 5), Action::ChangeType("319")).await;
            let mut expected = it.legs().await;

            for period in periods {
                it.load(&timetable(&[2, 3, 4, 5], NOON), period, REPLACE).await;
            }
            assert_eq!(it.days().await, [2, 3, 4, 5], "{action:?} {periods:?}");
            let later = it.load(&timetable(&[2, 3, 4, 5], NOON + 5), (1, 5), REPLACE).await;

            for leg in expected.values_mut() {
                leg.times = leg.times.map(|time| time + 5);
                leg.day = leg.local_date();
            }
            assert_eq!(it.legs().await, expected, "{action:?} {periods:?}");
            assert_eq!(later, Report { affected: 4, ..Report::default() });
        }
    }
}

#[tokio::test]
async fn a_change_to_the_day_that_a_leg_has_left_is_a_conflict() {
    let it = Series::moved(&[1]).await;
    let moved = it.legs().await;

    for (days, verb) in [(&[1][..], "has"), (&[], "cancels")] {
        let report = it.load(&timetable(days, NOON + 30), (1, 5), REPLACE).await;
        assert_eq!(it.legs().await, moved);
        assert!(report.conflicts.contains(&format!("The file {verb} RB1/01NOV26")), "{report:?}");
    }
}

#[tokio::test]
async fn the_next_period_takes_over_a_moved_leg_with_a_notice() {
    let it = Series::moved(&[1, 2, 3]).await;
    let file = timetable(&[1, 2, 3, 4, 5], NOON);

    let report = it.load(&file, (4, 5), "").await;
    assert_eq!(it.days().await, [2, 3, 4, 5]);
    assert!(report.moves.contains("flight of 2026-11-01 has no leg"), "{report:?}");

    it.load(&file, (1, 5), "(OVERWRITE)").await;
    assert_eq!(it.days().await, [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn a_file_that_extends_a_moved_series_doubles_no_day() {
    let it = Series::moved(&[1, 2, 3, 4]).await;
    let file = timetable(&[1, 2, 3, 4, 5], NOON);

    for split in 1..5 {
        let (legs, warnings) = it.load_split(&file, [1, split, 5], REPLACE).await;
        assert_eq!(legs, it.legs().await);
        assert!(warnings.iter().all(|it| it.contains("2026-11-01 has no leg")), "{warnings:?}");
    }
}

#[tokio::test]
async fn overwrite_reverts_a_moved_series_in_two_parts() {
    for periods in [[(1, 2), (3, 5)], [(3, 5), (1, 2)]] {
        let it = Series::moved(&[1, 2, 3, 4]).await;
        for period in periods {
            it.load(&timetable(&[1, 2, 3, 4], NOON), period, "(OVERWRITE)").await;
        }
        assert_eq!(it.days().await, [1, 2, 3, 4], "{periods:?}");
    }
}

#[tokio::test]
async fn replace_with_overwrite_leaves_exactly_the_file_after_a_move() {
    let it = Series::moved(&[1, 2, 3, 4]).await;
    for days in [&[1, 3, 4][..], &[1], &[2, 3], &[], &[2, 4, 5]] {
        let file = timetable(days, NOON);
        for periods in [&[(1, 5)][..], &[(1, 2), (3, 5)], &[(3, 5), (1, 2)]] {
            it.database.run("BEGIN").await;
            for period in periods {
                it.load(&file, *period, "(REPLACE, OVERWRITE)").await;
            }
            assert_eq!(it.database.values().await, file.legs(), "{days:?} {periods:?}");
            it.database.run("ROLLBACK").await;
        }
    }

    let moved = it.legs().await;
    it.load(&timetable(&[2, 3, 4, 5], NOON + 5), (1, 5), "(REPLACE, OVERWRITE)").await;
    assert!(it.legs().await.keys().eq(moved.keys()));
}

#[tokio::test]
async fn a_utc_export_of_one_day_keeps_the_previous_day_at_a_partner() {
    let sender = Series::new(&[1], DAY - 30).await;
    for (condition, options) in [("", REPLACE), ("", ""), ("AND flight_number = 1", "")] {
        let partner = Series::new(&[1], 600).await;
        let clauses = format!("(TIME_MODE utc) WHERE day_of_origin = '2026-11-02' {condition}");

        partner.database.load(&sender.database.export(&clauses).await, options).await;
        assert_eq!(partner.days().await, [1, 2], "{condition} {options}");
    }
}

#[tokio::test]
async fn an_edit_survives_the_reload_of_a_partial_export() {
    for (action, clauses) in [
        (Action::Move(1), "WHERE flight_number = 1"),
        (Action::Move(1), "WHERE day_of_origin = '2026-11-02'"),
        (Action::Renumber(2), "WHERE flight_number = 2"),
    ] {
        let it = Series::new(&[1], NOON).await;
        it.planner((1, 1), action).await;
        it.database.load(&it.database.export(clauses).await, "").await;
        let edited = it.database.legs().await;

        let report = it.load(&timetable(&[1], NOON), (1, 5), REPLACE).await;
        assert_eq!((it.database.legs().await, report), (edited, Report::default()), "{clauses}");
    }
}

#[tokio::test]
async fn a_utc_export_by_number_delays_a_flight_past_midnight_at_a_partner() {
    let sender = Series::new(&[1], DAY - 90).await;
    let partner = Series::new(&[1], DAY - 90).await;
    sender.planner((1, 1), Action::Delay(100)).await;

    let file = sender.database.export("(TIME_MODE utc) WHERE flight_number = 1").await;
    partner.database.load(&file, REPLACE).await;
    assert_eq!(partner.legs().await, sender.legs().await);
}

#[tokio::test]
async fn a_retiming_into_a_utc_period_can_keep_its_leg() {
    let it = Series::new(&[1], DAY - 10).await;
    let (before, file) = (it.legs().await, timetable(&[2], 10));
    let report = it.load(&file, (2, 5), ACCEPTING).await;

    assert!(report.conflicts.contains("The file adds RB1/"), "{report:?}");
    assert!(it.legs().await.keys().eq(before.keys()));
    assert_eq!(it.database.values().await, file.legs());
}

#[tokio::test]
async fn a_moved_leg_at_a_boundary_is_not_reported_as_cancelled() {
    let it = Series::new(&[1], DAY - 10).await;
    it.planner((2, 2), Action::Move(3)).await;

    let report = it.load(&timetable(&[], 0), (1, 1), REPLACE).await;
    assert_eq!(it.days().await, [5]);
    assert!(report.boundary.contains("was moved or deleted, but returns"), "{report:?}");

    it.load(&timetable(&[2], 10), (2, 2), REPLACE).await;
    assert_eq!(it.days().await, [2, 5]);
}

#[tokio::test]
async fn a_leg_that_is_delayed_out_of_the_period_is_not_cancelled() {
    let it = Series::new(&[1], DAY - 10).await;
    it.planner((2, 2), Action::Delay(20)).await;

    let report = it.load(&timetable(&[], 0), (1, 1), REPLACE).await;
    assert_eq!(it.days().await, [2]);
    assert!(report.boundary.contains("is not cancelled"), "{report:?}");

    it.load(&timetable(&[], 0), (1, 2), REPLACE).await;
    assert!(it.days().await.is_empty());
}

#[tokio::test]
#[ignore = "slow"]
async fn random_moves_obey_the_laws_of_periods() {
    let mut it = Series::new(&[], NOON).await;
    for seed in 0..rotabase_test_size::sized(5, 150) {
        println!("seed {seed}");
        let random = SplitMix::new(seed);
        let some_days = || {
            let from = between(&random, (0, 5));
            (from, between(&random, (from, 7)))
        };
        let change = || {
            let changes = [Action::Delay(10), Action::ChangeType("319"), Action::ChangeType("321")];
            if random.chance(150) { Action::Cancel } else { random.pick(&changes).clone() }
        };
        let mut file = timetable(&[1, 2, 3, 4, 5], NOON);
        it.mode = *random.pick(&[Mode::Local, Mode::Utc]);
        it.database.run("TRUNCATE legs").await;
        it.load(&file, (-9, 14), "").await;

        for _ in 0..3 {
            let (days, action) = (some_days(), Action::Move(*random.pick(&[-1, 1, 1, 2])));
            it.planner(days, action.clone()).await;
            it.planner(some_days(), change()).await;
            if random.chance(400) {
                edit(days, action).apply(&mut file);
            }
            let added = flight(1, "FRA-MUC", (ZERO + between(&random, (0, 7))) * DAY + NOON);
            edit(days, Action::Add(added)).apply(&mut file);
            edit(some_days(), change()).apply(&mut file);

            let options = *random.pick(&["", REPLACE]);
            let (once, _) = it.load_split(&file, [0, between(&random, (0, 6)), 7], options).await;
            let counted = it.load(&file, (0, 7), options).await.overruled;
            assert!(counted == 0 || counted == it.database.overruled().await.len());
            it.load(&file, (0, 7), options).await;
            assert_eq!(it.legs().await, once);
        }
    }
}

#[tokio::test]
async fn a_leg_that_moves_back_gets_the_changes_that_it_missed() {
    for days in [&[1, 2, 3][..], &[1]] {
        let it = Series::moved(days).await;
        let mut file = timetable(days, NOON + 10);
        edit((1, 3), Action::ChangeType("321")).apply(&mut file);
        it.load(&file, (1, 5), REPLACE).await;

        it.planner((1, 5), Action::Move(-1)).await;
        it.load_split(&file, [1, 2, 5], REPLACE).await;
        it.load(&file, (1, 5), REPLACE).await;
        assert_eq!(it.database.values().await, file.legs());

        // A later return to the old values is an edit.
        it.planner((1, 5), Action::ChangeType("320")).await;
        it.planner((1, 5), Action::Delay(-10)).await;
        it.load(&file, (1, 5), REPLACE).await;
        assert_eq!(it.database.values().await, timetable(days, NOON).legs());
    }
}

#[tokio::test]
async fn a_leg_that_regains_its_number_keeps_its_other_edits() {
    let it = Series::new(&[1], NOON).await;
    it.planner((1, 1), Action::Delay(10)).await;
    it.planner((1, 1), Action::Swap(2)).await;
    let mut file = timetable(&[1], NOON);
    edit((1, 1), Action::ChangeType("321")).apply(&mut file);
    it.load(&file, (1, 5), REPLACE).await;

    it.planner((1, 1), Action::Swap(2)).await;
    it.load(&file, (1, 5), REPLACE).await;
    edit((1, 1), Action::Delay(10)).apply(&mut file);
    assert_eq!(it.database.values().await, file.legs());
}

#[tokio::test]
async fn an_unchanged_file_keeps_the_reversal_of_an_agreed_move() {
    let it = Series::new(&[], NOON).await;
    let mut file = timetable(&[1, 2, 3], NOON);
    edit((2, 2), Action::ChangeType("321")).apply(&mut file);
    edit((2, 2), Action::Delay(60)).apply(&mut file);
    it.load(&file, (1, 5), REPLACE).await;
    let original = it.legs().await;

    it.planner((1, 3), Action::Move(1)).await;
    edit((1, 3), Action::Move(1)).apply(&mut file);
    it.load(&file, (1, 5), REPLACE).await;

    it.planner((2, 4), Action::Move(-1)).await;
    assert_eq!(it.load_split(&file, [1, 2, 5], REPLACE).await.0, original);
}

#[tokio::test]
async fn an_unchanged_file_keeps_the_reversal_of_an_agreed_swap() {
    let it = Series::new(&[], NOON).await;
    let mut file = timetable(&[1], NOON);
    file.0.push(flight(2, "FRA-LHR", (ZERO + 1) * DAY + NOON + 60));
    it.load(&file, (1, 5), REPLACE).await;
    let original = it.database.legs().await;

    it.planner((1, 1), Action::Swap(2)).await;
    edit((1, 1), Action::Swap(2)).apply(&mut file);
    it.load(&file, (1, 5), REPLACE).await;

    it.planner((1, 1), Action::Swap(2)).await;
    for _ in 0..2 {
        it.load(&file, (1, 5), REPLACE).await;
        assert_eq!(it.database.legs().await, original);
    }
}

#[tokio::test]
async fn a_returned_leg_without_a_filing_gets_its_missed_changes_from_the_first_load() {
    let it = Series::moved(&[1, 2, 3]).await;
    let file = timetable(&[2, 3], NOON + 10);
    it.load(&file, (1, 5), REPLACE).await;

    it.planner((2, 4), Action::Move(-1)).await;
    let (once, _) = it.load_split(&file, [1, 2, 5], REPLACE).await;
    assert!(once.values().all(|leg| leg.times[0] % DAY == NOON + 10), "{once:?}");

    for _ in 0..2 {
        it.load(&file, (1, 5), REPLACE).await;
        assert_eq!(it.legs().await, once);
    }
}

#[tokio::test]
async fn a_returned_leg_in_conflict_gets_its_missed_changes_from_the_first_load() {
    let it = Series::moved(&[1]).await;
    it.planner((2, 2), Action::ChangeType("321")).await;
    it.load(&timetable(&[], NOON), (1, 5), REPLACE).await;
    it.planner((2, 2), Action::Move(-1)).await;

    let mut expected = timetable(&[1], NOON + 10);
    edit((1, 1), Action::ChangeType("321")).apply(&mut expected);
    for _ in 0..2 {
        it.load(&timetable(&[1], NOON + 10), (1, 5), REPLACE).await;
        assert_eq!(it.database.values().await, expected.legs());
    }
}

#[tokio::test]
async fn offsets_that_a_move_has_derived_stay_until_a_file_retimes_the_leg() {
    let day = CLOCK_CHANGE - ZERO;
    let it = Series::new(&[day], NOON).await;
    let mut file = timetable(&[day], NOON);
    it.planner((day, day), Action::Move(-1)).await;

    // The file keeps the winter offsets on a summer day.
    edit((day, day), Action::Move(-1)).apply(&mut file);
    it.load(&file, (-9, 0), REPLACE).await;
    assert_eq!(it.database.values().await, timetable(&[day - 1], NOON).legs());

    edit((-9, 0), Action::Delay(10)).apply(&mut file);
    it.load(&file, (-9, 0), REPLACE).await;
    assert_eq!(it.database.values().await, file.legs());
}
