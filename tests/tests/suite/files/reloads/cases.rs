//! One example for each rule of a reload, with its exact result.

use rotabase_tests::server::Server;

use super::database::{Database, insert};
use super::edit::{Action, Edit};
use super::scenarios::{IN_PLAN, IN_SCENARIO};
use super::timetable::{CLOCK_CHANGE, DAY, Dates, Mode, Timetable, flight};

/// 1 November 2026.
const FIRST: i64 = CLOCK_CHANGE + 7;
const FIVE_DAYS: Dates = (FIRST, FIRST + 4);
const MERGE: &str = "CALL merge_scenario('review')";

/// A database with a timetable and the scenario `review`.
struct Fixture {
    database: Database,
    timetable: Timetable,
    _server: Server,
}

impl Fixture {
    /// Loads flights 1, 2 and so on for five days. Each has a route and a UTC time of day.
    async fn new(series: &[(&str, i64)]) -> Self {
        let server = Server::start();
        let database = Database::new(&server, "RB").await;
        let flights = series.iter().zip(1..).flat_map(|((route, time), number)| {
            Timetable::daily(number, route, *time, FIVE_DAYS).0
        });
        let fixture = Self { database, timetable: Timetable(flights.collect()), _server: server };

        fixture.load("").await;
        fixture.database.run("CALL create_scenario('review')").await;
        fixture
    }

    async fn load(&self, options: &str) -> usize {
        self.load_periods(&[(FIRST - 2, FIRST + 9)], options).await
    }

    async fn load_periods(&self, periods: &[Dates], options: &str) -> usize {
        self.database.load(&self.timetable.file("RB", Mode::Utc, periods), options).await
    }

    /// Imports a file with REPLACE, and returns the messages of its notices.
    async fn notices(&self, file: &str) -> Vec<String> {
        self.database.client.copy("COPY ssim FROM STDIN (REPLACE)", file).await.unwrap();
        let notices = self.database.client.notices();
        notices.iter().map(|it| it.message().to_owned()).collect()
    }

    /// Edits flight 1 in the database.
    async fn planner(&self, days: Dates, action: Action) {
        self.database.run(&Edit { number: 1, days, action }.sql("RB")).await;
    }

    /// Changes flight 1 in the timetable.
    fn carrier(&mut self, days: Dates, action: Action) {
        assert!(Edit { number: 1, days, action }.apply(&mut self.timetable));
    }

    /// Drops the scenario's entries that satisfy a condition, and returns their number.
    async fn drop_entries(&self, condition: &str) -> usize {
        self.database.run(IN_PLAN).await;
        let calls = format!(
            "SELECT format('CALL drop_scenario_change(%L, %L, %L)', 'review', relation, key)
            FROM scenario_changes('review') WHERE {condition}"
        );
        let calls = self.database.client.rows(&calls).await;
        for call in &calls {
            self.database.run(call).await;
        }
        calls.len()
    }

    async fn assert_as_timetable(&self) {
        assert_eq!(self.database.values().await, self.timetable.legs());
    }
}

#[tokio::test]
async fn an_export_of_some_days_cancels_only_their_flights_at_a_partner() {
    let series = [("FRA-MUC", 1410), ("FRA-LHR", 720), ("JFK-ORD", 120)];
    for mode in ["local", "utc"] {
        let sender = Fixture::new(&series).await;
        let mut partner = Fixture::new(&series).await;
        sender.planner(FIVE_DAYS, Action::Cancel).await;

        let clauses =
            format!("(TIME_MODE {mode}) WHERE day_of_origin IN ('2026-11-02', '2026-11-04')");
        let file = sender.database.export(&clauses).await;
        let notices = sender.database.client.notices();
        assert_eq!(
            notices.iter().any(|it| it.message().contains("condition omits")),
            mode == "utc"
        );
        partner.database.load(&file, "(REPLACE, STRICT)").await;

        for day in [FIRST + 1, FIRST + 3] {
            partner.carrier((day, day), Action::Cancel);
        }
        partner.assert_as_timetable().await;
    }
}

#[tokio::test]
async fn a_delay_past_midnight_does_not_extend_an_exports_period() {
    let it = Fixture::new(&[("FRA-MUC", 1350)]).await;
    it.planner(FIVE_DAYS, Action::Delay(60)).await;

    let file = it.database.export("WHERE day_of_origin = '2026-11-02'").await;
    assert!(file.contains("2LRB          02NOV2602NOV26"), "{file}");
}

#[tokio::test]
async fn an_exports_variations_do_not_separate_a_flight_from_its_deleted_first_leg() {
    // The second leg departs on the next UTC date.
    let series = [("JFK-ORD-FRA", 1290)];
    let sender = Fixture::new(&series).await;
    let mut partner = Fixture::new(&series).await;
    sender.planner((FIRST + 1, FIRST + 1), Action::Delay(10)).await;
    partner.planner((FIRST + 3, FIRST + 3), Action::DropFirstLeg).await;
    sender.database.run("UPDATE legs SET itinerary_variation = 7").await;
    partner.database.load(&sender.database.export("").await, "").await;

    partner.carrier((FIRST + 4, FIRST + 4), Action::Cancel);
    partner.load_periods(&[(FIRST + 4, FIRST + 4)], "(REPLACE)").await;
    let left =
        "SELECT day_of_origin, departure_airport FROM legs WHERE day_of_origin > '2026-11-03'";
    assert_eq!(partner.database.client.rows(left).await, ["2026-11-04|ORD"]);
}

#[tokio::test]
async fn an_export_of_first_legs_does_not_separate_them_from_their_flights() {
    let series = [("JFK-ORD-FRA", 1290)];
    let sender = Fixture::new(&series).await;
    let partner = Fixture::new(&series).await;
    sender.planner((FIRST + 1, FIRST + 1), Action::ChangeType("319")).await;
    partner.database.load(&sender.database.export("WHERE leg_sequence = 1").await, "").await;

    let legs = "SELECT itinerary_variation, aircraft_type = '319' FROM legs
        WHERE day_of_origin = '2026-11-02' ORDER BY leg_sequence";
    assert_eq!(partner.database.client.rows(legs).await, ["1|t", "1|f"]);
}

#[tokio::test]
async fn a_later_leg_has_the_date_of_its_first_leg() {
    let it = Fixture::new(&[("JFK-ORD-FRA", 1290)]).await;
    it.load_periods(&[(FIRST + 1, FIRST + 2)], "(REPLACE)").await;
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn the_days_between_two_sections_and_other_carriers_stay() {
    let it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.load_periods(&[(FIRST, FIRST), (FIRST + 4, FIRST + 4)], "(REPLACE)").await;
    it.database.load(&Timetable::default().file("XY", Mode::Utc, &[FIVE_DAYS]), "(REPLACE)").await;
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn winter_keeps_the_last_flight_of_summer() {
    let mut it = Fixture::new(&[]).await;
    it.timetable = Timetable::daily(1, "FRA-MUC-LHR", 1350, (CLOCK_CHANGE - 2, CLOCK_CHANGE + 1));
    let summer = (CLOCK_CHANGE - 2, CLOCK_CHANGE - 1);
    it.load_periods(&[summer], "").await;

    for season in [(CLOCK_CHANGE, CLOCK_CHANGE + 1), summer] {
        it.load_periods(&[season], "(REPLACE)").await;
        it.assert_as_timetable().await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_file_that_agrees_keeps_ids_and_other_edits() {
    for action in [
        Action::Move(1),
        Action::Delay(DAY),
        Action::Renumber(3),
        Action::Swap(2),
        Action::DropStops,
    ] {
        for options in ["", "(REPLACE)"] {
            let mut it = Fixture::new(&[("FRA-MUC-LHR", 720), ("FRA-LHR", 600)]).await;
            it.planner(FIVE_DAYS, Action::ChangeType("319")).await;
            it.planner(FIVE_DAYS, action.clone()).await;
            let edited = it.database.legs().await;

            it.carrier(FIVE_DAYS, action.clone());
            assert_eq!(it.load(options).await, 0, "{action:?}");
            for leg in it.timetable.0.iter_mut().flatten() {
                leg.times[1] += 5;
            }
            assert_eq!(it.load(options).await, 0, "{action:?}");

            let mut expected = edited;
            for leg in expected.values_mut() {
                leg.times[1] += 5;
                leg.day = leg.local_date();
            }
            assert_eq!(it.database.legs().await, expected, "{action:?} {options}");
        }
    }
}

#[tokio::test]
async fn a_number_can_be_reused_in_the_file_that_agrees_with_a_renumbering() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.planner(FIVE_DAYS, Action::Renumber(2)).await;
    it.carrier(FIVE_DAYS, Action::Renumber(2));
    it.carrier(FIVE_DAYS, Action::Add(flight(1, "FRA-LHR", FIRST * DAY + 600)));

    it.load("").await;
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn overwrite_reverts_a_move_and_lists_a_restored_leg() {
    let it = Fixture::new(&[("FRA-MUC", 720)]).await;
    let filed = it.database.legs().await;
    it.planner((FIRST, FIRST), Action::Cancel).await;
    it.planner(FIVE_DAYS, Action::Move(1)).await;

    assert_eq!(it.load("(OVERWRITE)").await, 5);
    assert_eq!(it.database.legs().await, filed);
    assert_eq!(it.database.overruled().await.len(), 5);
}

#[tokio::test]
async fn legs_that_return_to_an_empty_period_are_listed() {
    let it = Fixture::new(&[("FRA-MUC", 1410)]).await;
    it.planner((FIRST + 2, FIRST + 2), Action::Cancel).await;

    assert_eq!(it.load_periods(&[(FIRST + 1, FIRST + 1)], "(ACCEPT 'RB1')").await, 1);
    assert_eq!(it.database.overruled().await.len(), 1);
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn an_overwritten_leg_of_a_planner_is_listed() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.planner(FIVE_DAYS, Action::Add(flight(2, "FRA-LHR", FIRST * DAY + 600))).await;
    it.carrier(FIVE_DAYS, Action::Add(flight(2, "FRA-MUC", FIRST * DAY + 900)));

    assert_eq!(it.load("(ACCEPT 'all')").await, 1);
    assert_eq!(it.database.overruled().await.len(), 1);
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn replace_cancels_imported_legs_that_never_had_a_filing() {
    let mut it = Fixture::new(&[]).await;
    let source = Fixture::new(&[("FRA-MUC", 720)]).await;
    for (id, leg) in source.database.legs().await {
        it.database.run(&insert("RB", &format!("'{id}'"), &leg)).await;
    }

    it.timetable = source.timetable.clone();
    it.load_periods(&[(FIRST, FIRST)], "(REPLACE)").await;
    it.carrier((FIRST + 2, FIRST + 2), Action::Cancel);
    it.load("(REPLACE)").await;
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn a_leg_that_a_review_keeps_outlasts_the_same_file() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    let kept = it.database.legs().await;
    it.carrier((FIRST, FIRST), Action::Cancel);
    it.database.run(IN_SCENARIO).await;
    it.load("(REPLACE)").await;
    assert_eq!(it.drop_entries("relation = 'legs'").await, 1);

    it.database.run(MERGE).await;
    it.load("(REPLACE)").await;
    assert_eq!(it.database.legs().await, kept);
}

#[tokio::test]
async fn dropped_changes_follow_the_plans_import_of_the_same_file() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.carrier((FIRST, FIRST), Action::Cancel);
    it.carrier((FIRST + 1, FIRST + 1), Action::Delay(10));
    it.carrier(FIVE_DAYS, Action::Add(flight(1, "FRA-MUC", (FIRST + 5) * DAY)));
    it.database.run(IN_SCENARIO).await;
    it.load("(REPLACE)").await;
    assert_eq!(it.drop_entries("relation = 'legs'").await, 3);

    it.load("(REPLACE)").await;
    it.database.run(MERGE).await;
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn edits_that_revert_a_shared_import_survive_the_merge() {
    for editor in [IN_SCENARIO, IN_PLAN] {
        let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
        let original = it.database.legs().await;
        it.carrier(FIVE_DAYS, Action::Delay(10));
        it.carrier(FIVE_DAYS, Action::Add(flight(1, "FRA-MUC", (FIRST + 5) * DAY)));

        for side in [IN_SCENARIO, IN_PLAN] {
            it.database.run(side).await;
            it.load("").await;
            if side == editor {
                it.planner(FIVE_DAYS, Action::Delay(-10)).await;
                it.planner((FIRST + 5, FIRST + 5), Action::Cancel).await;
            }
        }
        it.database.run(MERGE).await;
        assert_eq!(it.database.legs().await, original, "{editor}");
    }
}

#[tokio::test]
async fn a_cancelled_flight_conflicts_with_a_further_leg() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.carrier((FIRST, FIRST), Action::Cancel);
    it.database.run(IN_SCENARIO).await;
    it.load("(REPLACE)").await;

    it.carrier(FIVE_DAYS, Action::Add(flight(1, "FRA-MUC-LHR", FIRST * DAY + 720)));
    it.database.run(IN_PLAN).await;
    it.load("(REPLACE)").await;
    it.database.client.refused(MERGE, "55000").await;

    assert_eq!(it.drop_entries("conflict IS NOT NULL").await, 2);
    it.database.run(MERGE).await;
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn a_file_that_starts_within_a_moved_series_keeps_it() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.planner(FIVE_DAYS, Action::Move(1)).await;
    it.carrier(FIVE_DAYS, Action::Add(flight(1, "FRA-MUC", (FIRST + 8) * DAY + 720)));
    assert_eq!(it.load_periods(&[(FIRST + 1, FIRST + 8)], "(REPLACE)").await, 0);

    it.carrier(FIVE_DAYS, Action::Move(1));
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn a_retiming_across_local_midnight_keeps_each_leg() {
    for periods in [&[FIVE_DAYS][..], &[(FIRST, FIRST + 1), (FIRST + 2, FIRST + 4)]] {
        let mut it = Fixture::new(&[("FRA-MUC", 1370)]).await;
        let before = it.database.legs().await;
        it.carrier(FIVE_DAYS, Action::Delay(20));
        for period in periods {
            it.load_periods(&[*period], "").await;
        }

        it.assert_as_timetable().await;
        for (id, leg) in it.database.legs().await {
            assert_eq!(leg.times[0], before[&id].times[0] + 20);
        }
    }
}

#[tokio::test]
async fn a_flight_that_regains_its_first_leg_keeps_the_second() {
    let it = Fixture::new(&[("JFK-ORD-FRA", 1380)]).await;
    it.planner((FIRST, FIRST), Action::DropFirstLeg).await;
    // An export is filed only if it changes a leg.
    let export = it.database.export("(TIME_MODE utc)").await;
    it.planner((FIRST + 3, FIRST + 3), Action::ChangeType("319")).await;
    it.database.load(&export, "(REPLACE, OVERWRITE)").await;

    it.load_periods(&[(FIRST, FIRST)], "(REPLACE)").await;
    it.assert_as_timetable().await;
}

#[tokio::test]
async fn swapped_numbers_cause_no_warning_about_deleted_legs() {
    let it = Fixture::new(&[("FRA-MUC", 720), ("FRA-LHR", 600)]).await;
    it.planner(FIVE_DAYS, Action::Swap(2)).await;

    let warnings = it.notices(&it.timetable.file("RB", Mode::Utc, &[FIVE_DAYS])).await;
    assert!(warnings.iter().all(|it| !it.contains("did not restore")), "{warnings:?}");
}

#[tokio::test]
async fn an_export_that_changes_no_leg_files_no_edit() {
    for action in [Action::Delay(20), Action::Renumber(3), Action::Cancel] {
        let it = Fixture::new(&[("FRA-MUC", 720), ("FRA-LHR", 600)]).await;
        it.planner(FIVE_DAYS, action).await;
        let edited = it.database.legs().await;

        let file = it.database.export("").await;
        let change = it.database.last_change().await;
        it.notices(&file).await;
        assert_eq!(it.database.last_change().await, change);

        it.load("(REPLACE)").await;
        assert_eq!(it.database.legs().await, edited);
    }
}

#[tokio::test]
async fn a_file_that_withdraws_a_shared_import_survives_the_merge() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    let original = it.timetable.clone();
    it.carrier(FIVE_DAYS, Action::Delay(30));
    it.carrier((FIRST, FIRST), Action::Cancel);
    it.carrier(FIVE_DAYS, Action::Add(flight(2, "FRA-LHR", FIRST * DAY + 600)));
    for side in [IN_SCENARIO, IN_PLAN] {
        it.database.run(side).await;
        it.load("(REPLACE)").await;
    }

    it.timetable = original;
    it.load("(REPLACE)").await;
    for sql in [IN_SCENARIO, IN_PLAN, MERGE] {
        it.database.run(sql).await;
        it.assert_as_timetable().await;
    }
}

#[tokio::test]
async fn an_export_by_airport_keeps_the_other_legs() {
    let it = Fixture::new(&[("FRA-MUC-LHR", 720), ("FRA-LHR", 600)]).await;
    let file = it.database.export("WHERE departure_airport = 'MUC'").await;
    assert!(file.contains("INCOMPLETE"), "{file}");

    for options in ["", "(REPLACE)"] {
        it.database.load(&file, options).await;
        it.assert_as_timetable().await;
    }
}

#[tokio::test]
async fn two_files_can_agree_with_one_moved_series() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.planner(FIVE_DAYS, Action::Move(1)).await;
    let moved = it.database.legs().await;

    it.carrier(FIVE_DAYS, Action::Move(1));
    for period in [(FIRST, FIRST + 1), (FIRST + 2, FIRST + 5)] {
        it.load_periods(&[period], "(REPLACE)").await;
        assert_eq!(it.database.legs().await, moved);
    }
}

#[tokio::test]
async fn an_export_by_flight_number_replaces_only_its_itineraries() {
    let series = [("FRA-MUC-LHR", 720), ("FRA-LHR", 600)];
    let sender = Fixture::new(&series).await;
    let mut partner = Fixture::new(&series).await;
    sender.planner(FIVE_DAYS, Action::DropStops).await;
    partner.carrier(FIVE_DAYS, Action::DropStops);

    let file = sender.database.export("WHERE flight_number = 1").await;
    partner.database.load(&file, "(REPLACE, STRICT)").await;
    partner.assert_as_timetable().await;

    partner.database.run("DELETE FROM legs").await;
    partner.database.load(&file, "").await;
    assert_eq!(partner.database.legs().await.len(), 5);
}

#[tokio::test]
async fn a_flight_that_now_departs_after_the_period_outlasts_the_same_file() {
    let mut it = Fixture::new(&[("FRA-MUC-LHR", 1290), ("FRA-LHR", 600)]).await;
    it.planner((FIRST, FIRST), Action::DropFirstLeg).await;
    let edited = it.database.legs().await;

    it.carrier((FIRST, FIRST), Action::Cancel);
    for _ in 0..2 {
        it.database
            .load(&it.timetable.file("RB", Mode::Local, &[(FIRST, FIRST)]), "(REPLACE)")
            .await;
        assert_eq!(it.database.legs().await, edited);
    }
}

#[tokio::test]
async fn notices_describe_the_scope_of_an_export_by_flight_number() {
    let it = Fixture::new(&[("FRA-MUC", 720), ("FRA-LHR", 600)]).await;
    let client = &it.database.client;

    let file = it.database.export("WHERE flight_number = 1").await;
    assert!(client.notices().iter().any(|it| it.message().contains("condition omits")));

    client.copy("COPY ssim FROM STDIN (REPLACE)", &file).await.unwrap();
    let notices = client.notices();
    assert_eq!(notices[0].message(), "REPLACE keeps the flights that the file omits");
}

#[tokio::test]
async fn an_export_by_flight_number_cancels_its_deleted_days_at_a_partner() {
    let series = [("FRA-MUC-LHR", 720), ("FRA-LHR", 600)];
    let sender = Fixture::new(&series).await;
    let mut partner = Fixture::new(&series).await;
    sender.planner((FIRST + 1, FIRST + 1), Action::Cancel).await;
    partner.carrier((FIRST + 1, FIRST + 1), Action::Cancel);

    for mode in ["local", "utc"] {
        for days in ["", "AND day_of_origin <> '2026-11-04'"] {
            let clauses = format!("(TIME_MODE {mode}) WHERE flight_number = 1 {days}");
            let file = sender.database.export(&clauses).await;

            partner.database.run("BEGIN").await;
            partner.database.load(&file, "(REPLACE, STRICT)").await;
            partner.assert_as_timetable().await;
            partner.database.run("ROLLBACK").await;
        }
    }
}

/// Moves the last flight by a day on one side, and imports a flight for that day at `time` on the other.
async fn moved_and_imported(mover: &str, time: i64) -> Fixture {
    let last = (FIRST + 4, FIRST + 4);
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.carrier(last, Action::Add(flight(1, "FRA-MUC", (FIRST + 5) * DAY + time)));
    let assign = "INSERT INTO rotations (id) SELECT id FROM legs; UPDATE legs SET rotation_id = id";
    it.database.run(assign).await;

    for side in [IN_SCENARIO, IN_PLAN] {
        it.database.run(side).await;
        if side == mover {
            it.planner(last, Action::Move(1)).await;
        } else {
            it.load("(REPLACE)").await;
        }
    }
    it
}

#[tokio::test]
async fn a_merge_joins_a_moved_leg_with_the_leg_that_the_other_side_imports() {
    for mover in [IN_SCENARIO, IN_PLAN] {
        let mut it = moved_and_imported(mover, 720).await;
        it.database.run(MERGE).await;
        let open = it.database.client.rows("SELECT count(*) FROM legs WHERE rotation_id IS NULL");
        assert_eq!(open.await, ["0"], "{mover}");

        it.carrier((FIRST + 5, FIRST + 5), Action::Delay(10));
        it.load("(REPLACE)").await;
        it.carrier((FIRST + 4, FIRST + 4), Action::Cancel);
        it.assert_as_timetable().await;
    }
}

#[tokio::test]
async fn a_moved_leg_conflicts_with_a_different_leg_that_the_other_side_imports() {
    for mover in [IN_SCENARIO, IN_PLAN] {
        let it = moved_and_imported(mover, 730).await;
        assert_eq!(it.database.client.attempt(MERGE).await, "55000", "{mover}");

        // The conflict outlasts a write to another row.
        for sql in [IN_SCENARIO, "INSERT INTO rotations DEFAULT VALUES"] {
            it.database.run(sql).await;
        }
        assert_eq!(it.drop_entries("conflict IS NOT NULL").await, 1);

        it.database.run(MERGE).await;
        let days: Vec<_> = it.database.values().await.iter().map(|leg| leg.day - FIRST).collect();
        assert_eq!(days, [0, 1, 2, 3, 5], "{mover}");
    }
}

#[tokio::test]
async fn a_merge_warns_about_a_move_next_to_a_visible_leg() {
    let it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.database.run(IN_SCENARIO).await;
    it.planner((FIRST, FIRST), Action::Move(1)).await;
    it.database.run(IN_PLAN).await;
    it.database.run(MERGE).await;

    let notices = it.database.client.notices();
    assert!(notices.iter().any(|it| it.message().contains("designator the plan already has")));
    assert_eq!(it.database.legs().await.len(), 5);
}

#[tokio::test]
async fn a_move_in_a_scenario_survives_if_both_sides_import_its_new_day() {
    for from in [FIRST, FIRST + 4] {
        let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
        it.carrier(FIVE_DAYS, Action::Add(flight(1, "FRA-MUC", (FIRST + 5) * DAY + 720)));
        it.database.run(IN_SCENARIO).await;
        it.planner((from, FIRST + 4), Action::Move(1)).await;
        for sql in [IN_SCENARIO, IN_PLAN, MERGE] {
            it.database.run(sql).await;
            it.load("(REPLACE)").await;
        }

        it.carrier((from, from), Action::Cancel);
        it.assert_as_timetable().await;
    }
}

#[tokio::test]
async fn a_swap_conflicts_with_the_same_swap_that_the_other_side_imports() {
    for route in ["LHR-JFK", "FRA-MUC"] {
        for editor in [IN_SCENARIO, IN_PLAN] {
            let mut it = Fixture::new(&[("FRA-MUC", 720), (route, 600)]).await;
            it.carrier(FIVE_DAYS, Action::Swap(2));
            for side in [IN_SCENARIO, IN_PLAN] {
                it.database.run(side).await;
                if side == editor {
                    it.planner(FIVE_DAYS, Action::Swap(2)).await;
                } else {
                    it.load("(REPLACE)").await;
                }
            }
            assert_eq!(it.database.client.attempt(MERGE).await, "55000", "{route} {editor}");

            assert_eq!(it.drop_entries("conflict IS NOT NULL").await, 10);
            it.database.run(MERGE).await;
            it.assert_as_timetable().await;
        }
    }
}

#[tokio::test]
async fn a_second_import_in_the_scenario_does_not_undo_a_swap_in_conflict() {
    let mut it = Fixture::new(&[("FRA-MUC", 720), ("LHR-JFK", 600)]).await;
    it.carrier(FIVE_DAYS, Action::Swap(2));
    it.database.run(IN_SCENARIO).await;
    it.load("(REPLACE)").await;
    it.database.run(IN_PLAN).await;
    it.planner(FIVE_DAYS, Action::Swap(2)).await;

    it.database.run(IN_SCENARIO).await;
    it.load("(REPLACE)").await;
    it.assert_as_timetable().await;

    it.database.run(IN_PLAN).await;
    assert_eq!(it.database.client.attempt(MERGE).await, "55000");
}

#[tokio::test]
async fn a_renumbering_conflicts_with_an_import_that_reuses_the_number() {
    for route in ["LHR-JFK", "FRA-MUC"] {
        let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
        it.database.run(IN_SCENARIO).await;
        it.planner((FIRST, FIRST), Action::Renumber(7)).await;

        it.carrier((FIRST, FIRST), Action::Renumber(7));
        it.carrier(FIVE_DAYS, Action::Add(flight(1, route, FIRST * DAY + 600)));
        it.database.run(IN_PLAN).await;
        it.load("(REPLACE)").await;

        assert_eq!(it.drop_entries("conflict IS NOT NULL").await, 1);
        it.assert_as_timetable().await;
        assert_eq!(it.drop_entries("true").await, 0);
    }
}

#[tokio::test]
async fn a_renumbering_merges_with_a_retiming_by_a_planner() {
    for sides in [[IN_SCENARIO, IN_PLAN], [IN_PLAN, IN_SCENARIO]] {
        let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
        let mut edits = [(sides[0], Action::Delay(10)), (sides[1], Action::Renumber(7))];
        for (_, action) in &edits {
            it.carrier(FIVE_DAYS, action.clone());
        }

        // The scenario follows the plan, so it must edit first.
        edits.sort_by_key(|(side, _)| *side == IN_PLAN);
        for (side, action) in edits {
            it.database.run(side).await;
            it.planner(FIVE_DAYS, action).await;
        }
        it.database.run(MERGE).await;
        it.assert_as_timetable().await;
    }
}

#[tokio::test]
async fn a_file_that_agrees_with_a_renumbering_applies_an_earlier_retiming() {
    for action in [Action::Renumber(7), Action::Swap(2)] {
        let mut it = Fixture::new(&[("FRA-MUC", 720), ("LHR-JFK", 600)]).await;
        it.planner(FIVE_DAYS, action.clone()).await;

        for change in [Action::Delay(60), action] {
            it.carrier(FIVE_DAYS, change);
            it.load("(REPLACE)").await;
        }
        it.assert_as_timetable().await;
    }
}

#[tokio::test]
async fn a_change_to_the_former_number_of_a_leg_is_a_conflict_only_once() {
    let mut it = Fixture::new(&[("FRA-MUC", 720)]).await;
    it.planner(FIVE_DAYS, Action::Renumber(7)).await;
    let renumbered = it.database.legs().await;

    for (change, verb) in [(Action::Delay(60), "has"), (Action::Cancel, "cancels")] {
        it.carrier((FIRST, FIRST), change);
        let file = it.timetable.file("RB", Mode::Utc, &[FIVE_DAYS]);
        let warned = it.database.import(&file, "(REPLACE)").await.conflicts;
        assert!(warned.contains(&format!("The file {verb} RB1/01NOV26")), "{warned}");

        assert_eq!(it.database.import(&file, "(REPLACE)").await.conflicts, "");
        assert_eq!(it.database.legs().await, renumbered);
    }
}

#[tokio::test]
async fn a_change_to_a_flight_with_a_deleted_leg_causes_a_notice() {
    let mut it = Fixture::new(&[("FRA-MUC-LHR", 720)]).await;
    it.planner((FIRST, FIRST), Action::DropStops).await;
    it.timetable = Timetable::daily(1, "FRA-MUC-LHR", 725, FIVE_DAYS);
    let file = it.timetable.file("RB", Mode::Utc, &[FIVE_DAYS]);

    for is_first in [true, false] {
        let notices = it.notices(&file).await;
        assert_eq!(
            notices.iter().any(|it| it.contains("has removed a leg")),
            is_first,
            "{notices:?}"
        );
    }
}
