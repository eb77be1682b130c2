//! Law 7: a file that changes only the place that a leg has left does not change the leg's published record.

use std::fmt::Write as _;

use super::edit::{Action, Edit};
use super::laws::Airline;
use super::timetable::{CLOCK_CHANGE, DAY, Dates, Timetable, UNEDITED, between, date, flight};

/// The days of flight 1.
const DAYS: Dates = (CLOCK_CHANGE + 10, CLOCK_CHANGE + 13);

const ROUTES: [&str; 5] = ["FRA-VIE", "FRA-MAD", "LHR-VIE", "JFK-ORD", "FRA-LHR-JFK"];

/// The statements that begin and end each way of making changes.
const SCOPES: [[&str; 2]; 3] = [
    ["SELECT", "SELECT"],
    ["BEGIN", "COMMIT"],
    [
        "CALL create_scenario('away'); SET rotabase.scenario = away",
        "RESET rotabase.scenario; CALL merge_scenario('away'); CALL drop_scenario('away')",
    ],
];

impl Airline {
    /// Replaces the schedule with one whose flight has other details on each day.
    pub(super) async fn check_former_places(&mut self) {
        self.database.run("TRUNCATE legs").await;
        self.timetable = Timetable::daily(1, self.random.pick::<&str>(&ROUTES), 720, DAYS);
        self.timetable.0.extend(Timetable::daily(UNEDITED, "MUC-FRA", 600, DAYS).0);
        self.steps.clear();
        self.load_details(0, DAYS).await;

        let [begin, end] = *self.random.pick(&SCOPES);
        let moves_in_scope = self.random.chance(600);
        if moves_in_scope {
            self.run_step(begin).await;
        }
        let (vacated, away) = self.leave().await;
        // The law covers committed moves.
        if moves_in_scope {
            self.run_step(end).await;
        }
        self.run_step(begin).await;

        let expected = self.published(&away).await;
        if expected.is_empty() || expected.iter().any(|it| it[52..54].trim().is_empty()) {
            self.violate("law 7: a leg takes its details along", &expected);
        }

        for week in 1..=2 {
            self.reuse(vacated);
            self.load_details(week, vacated).await;
            let found = self.published(&away).await;
            self.require_same("law 7: a former place changes no record", &expected, &found);
        }

        self.run_step(end).await;
        let found = self.published(&away).await;
        self.require_same("law 7: a commit or a merge changes no record", &expected, &found);
        for name in self.database.client.rows("SELECT name FROM scenarios").await {
            self.database.run(&format!("CALL drop_scenario('{name}')")).await;
        }
    }

    /// Renumbers or moves the last days of the flight, and edits them further. Returns the days that stay without a leg,
    /// and a condition that selects the edited legs.
    async fn leave(&mut self) -> (Dates, String) {
        let days = (between(&self.random, DAYS), DAYS.1);
        let (action, number, vacated) = match self.random.below(3) {
            0 => (Action::Renumber(2), 2, days),
            1 => (Action::Move(7), 1, days),
            _ => (Action::Move(1), 1, (days.0, days.0)),
        };
        self.edit(&Edit { number: 1, days, action }).await;

        let further = [Action::Delay(10), Action::ChangeType("319"), Action::Renumber(3)];
        let action = self.random.pick(&further).clone();
        self.edit(&Edit { number, days: (days.0, days.1 + 7), action }).await;

        // Later files can add legs on the vacated days.
        let legs = self.database.legs().await;
        let away = legs.iter().filter(|(_, it)| it.number != UNEDITED && it.day >= days.0);
        let ids: Vec<_> = away.map(|(id, _)| format!("'{id}'")).collect();
        (vacated, format!("id IN ({})", ids.join(", ")))
    }

    /// Keeps, cancels or replaces the flights of the `vacated` days in the timetable.
    fn reuse(&mut self, (from, to): Dates) {
        for day in (from..=to).filter(|_| self.random.chance(700)) {
            self.timetable.0.retain(|it| (it[0].number, it[0].day) != (1, day));
            if self.random.chance(750) {
                let (route, time) = (*self.random.pick(&ROUTES), *self.random.pick(&[720, 840]));
                self.timetable.0.push(flight(1, route, day * DAY + time));
                self.steps.push(format!("carrier: {route} at {time} on {day}"));
            }
        }
    }

    /// Loads the timetable with terminals, seats and onward flights. Those of the `changed` days depend on the week.
    async fn load_details(&mut self, week: i64, changed: Dates) {
        let (mode, options) = (self.mode(), *self.random.pick(&["", "(REPLACE)"]));
        let period = *self.random.pick(&[changed, (DAYS.0, DAYS.1 + 7)]);
        self.steps.push(format!("load {mode:?} {period:?} {options}"));

        let plain = self.timetable.file(&self.database.carrier, mode, &[period]);
        let mut file = String::new();
        for mut record in plain.lines().map(str::to_owned) {
            let day = (DAYS.0..=DAYS.1).find(|it| record[14..21] == date(*it));
            if let Some(day) = day.filter(|_| record.starts_with('3')) {
                let version = if (changed.0..=changed.1).contains(&day) { week } else { 0 };
                let mark = format!("{}{version}", day - DAYS.0 + 1);
                record.replace_range(52..54, &mark);
                record.replace_range(137..144, &format!("ZZ   {mark}"));
                record.replace_range(172..176, &format!("Y1{mark}"));
            }
            writeln!(file, "{record}").unwrap();
        }
        self.database.load(&file, options).await;
    }

    /// Returns the sorted records of the legs that match `condition`, without their variations and serial numbers.
    async fn published(&self, condition: &str) -> Vec<String> {
        let file = self.database.export(&format!("WHERE {condition}")).await;
        let legs = file.lines().filter(|it| it.starts_with('3'));
        let mut records: Vec<_> =
            legs.map(|it| format!("{}  {}", &it[..9], &it[11..194])).collect();
        records.sort();
        records
    }

    async fn run_step(&mut self, statements: &str) {
        self.steps.push(statements.to_owned());
        for statement in statements.split("; ") {
            self.database.run(statement).await;
        }
    }
}
