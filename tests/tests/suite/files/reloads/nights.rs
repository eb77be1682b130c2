//! Law 6, and the messages for a night flight with edits and ASMs. Each result is compared with the exact expected legs.

use super::database::{Legs, Report};
use super::edit::{Action, Edit};
use super::laws::Airline;
use super::timetable::{
    CLOCK_CHANGE, DAY, Dates, Leg, Mode, Timetable, UNEDITED, date, midnight, night_route,
};

/// The number of the night flight, which random edits never use.
const NUMBER: i64 = 5;

/// Its UTC dates. Messages use real time zones, so these follow the clock changes in Europe and America.
const NIGHTS: Dates = (CLOCK_CHANGE + 12, CLOCK_CHANGE + 15);

/// A period that has the old and the new dates in both time modes.
const PERIOD: Dates = (NIGHTS.0 - 1, NIGHTS.1 + 1);

/// The deviation of one night from the carrier's timetable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Deviation {
    None,
    Deleted,
    Edited,
    CancelledByAsm,
    ChangedByAsm,
    /// An ASM has given the flight the times that the whole series gets later.
    RetimedByAsm,
}

impl Deviation {
    const ALL: [Self; 6] = [
        Self::None,
        Self::Deleted,
        Self::Edited,
        Self::CancelledByAsm,
        Self::ChangedByAsm,
        Self::RetimedByAsm,
    ];

    fn is_ad_hoc(self) -> bool {
        matches!(self, Self::CancelledByAsm | Self::ChangedByAsm | Self::RetimedByAsm)
    }
}

/// The input that retimes the series.
#[derive(Clone, Copy, Debug)]
enum Form {
    File(&'static str),
    /// This action for the old dates, and NEW for the new ones.
    Restated(&'static str),
    /// This action for the dates that remain, with CNL and NEW for the others.
    Changed(&'static str),
}

const FORMS: [Form; 7] = [
    Form::File(""),
    Form::File("(REPLACE)"),
    Form::Restated("SKD"),
    Form::Restated("CNL"),
    Form::Changed("TIM"),
    Form::Changed("RPL"),
    Form::Changed("NEW"),
];

/// A stored series, and the same one on the other side of local midnight.
struct Series {
    old: Timetable,
    new: Timetable,
    /// The day of origin and the deviation of each night.
    nights: Vec<(i64, Deviation)>,
}

impl Series {
    fn is_ad_hoc(&self, leg: &Leg) -> bool {
        self.nights.iter().any(|(day, it)| *day == leg.day && it.is_ad_hoc())
    }
}

impl Airline {
    /// Law 6.
    pub(super) async fn check_night_retiming(&mut self) {
        let series = self.load_series().await;
        let [old, new] = [&series.old, &series.new].map(|it| &it.0[0][0]);
        let mut expected = self.database.legs().await;
        for leg in expected.values_mut().filter(|it| it.number == NUMBER) {
            if !series.is_ad_hoc(leg) {
                leg.times = leg.times.map(|it| it + new.times[0] - old.times[0]);
            }
            leg.day += new.day - old.day;
        }

        let form = *self.random.pick(&FORMS);
        for mode in [Mode::Local, Mode::Utc] {
            self.steps.push(format!("retime by {form:?} in {mode:?}"));
            self.database.run("BEGIN").await;
            let report = self.retime(&series, form, mode).await;
            self.require_legs("law 6: a night flight keeps its identity", &expected).await;
            self.database.run("ROLLBACK").await;

            for &(day, deviation) in &series.nights {
                let is_suppressed = deviation.is_ad_hoc() && deviation != Deviation::RetimedByAsm;
                let new_day = day + new.day - old.day;
                if self.names(&report.midnight, day, "") == (deviation == Deviation::None)
                    || self.names(&report.suppressed, new_day, "the times") != is_suppressed
                    || !report.boundary.is_empty()
                {
                    self.violate("law 6: the warnings name the nights", &(day, &report));
                }
            }
        }
    }

    /// Law 5 for an FLT that agrees with a planner's renumbering of some nights.
    pub(super) async fn check_renumbering(&mut self) {
        let mut series = self.load_series().await;
        let days = dates(&series.old, Mode::Local);
        let edited = (self.random.pick(&series.nights).0, days.1);
        let renumber = |days| Edit { number: NUMBER, days, action: Action::Renumber(NUMBER + 1) };
        self.edit(&renumber(edited)).await;

        let mut expected = self.database.legs().await;
        for leg in expected.values_mut().filter(|it| it.number == NUMBER && !series.is_ad_hoc(it)) {
            leg.number += 1;
        }
        let mode = self.mode();
        let flt = self.ssm(mode, "FLT", dates(&series.old, mode), &[]);
        let report = self.send(&format!("{flt}{}\n", self.designator(NUMBER + 1))).await;
        self.require_legs("law 5: an FLT that agrees keeps the legs", &expected).await;
        self.check_outlasting(&series, &expected, &report);

        renumber(days).apply(&mut series.old);
        Edit { number: NUMBER + 1, days, action: Action::Delay(5) }.apply(&mut series.old);
        for leg in
            expected.values_mut().filter(|it| it.number == NUMBER + 1 && !series.is_ad_hoc(it))
        {
            leg.times = leg.times.map(|it| it + 5);
        }
        self.import(&series.old, self.mode(), "(REPLACE)").await;
        self.require_legs("law 5: files apply after an FLT", &expected).await;
    }

    fn check_outlasting(&mut self, series: &Series, legs: &Legs, report: &Report) {
        for &(day, _) in &series.nights {
            let outlasts = legs.values().any(|it| (it.number, it.day) == (NUMBER, day));
            if self.names(&report.suppressed, day, "is not renumbered") != outlasts {
                self.violate("a warning names each night that keeps its number", &(day, report));
            }
        }
    }

    async fn load_series(&mut self) -> Series {
        let route = night_route(&self.random);
        let sides = [-*self.random.pick(&[10, 90, 240]), *self.random.pick(&[0, 10, 50])];
        let sides = *self.random.pick(&[sides, [sides[1], sides[0]]]);
        let time = midnight(route, NIGHTS.0).rem_euclid(DAY);
        let [old, new] =
            sides.map(|minutes| Timetable::daily(NUMBER, route, time + minutes, NIGHTS));

        self.steps = vec![format!("{route}, {sides:?} minutes after midnight")];
        self.import(&old, self.mode(), "").await;

        let mut nights = Vec::new();
        let mut messages = String::new();
        for (flight, retimed) in old.0.iter().zip(&new.0) {
            let (first, mode) = (&flight[0], self.mode());
            let edit = |action| Edit { number: NUMBER, days: (first.day, first.day), action };
            let deviation = *self.random.pick(&Deviation::ALL);
            match deviation {
                Deviation::None => {}
                Deviation::Deleted => self.edit(&edit(Action::Cancel)).await,
                Deviation::Edited => self.edit(&edit(Action::ChangeType("319"))).await,
                Deviation::CancelledByAsm => messages += &self.asm(mode, "CNL", first, &[]),
                Deviation::ChangedByAsm => messages += &self.asm(mode, "EQT", first, &[]),
                Deviation::RetimedByAsm => messages += &self.asm(mode, "TIM", first, retimed),
            }
            nights.push((first.day, deviation));
        }

        if !messages.is_empty() {
            self.send(&messages).await;
        }
        Series { old, new, nights }
    }

    async fn retime(&mut self, series: &Series, form: Form, mode: Mode) -> Report {
        let [old, new] = [&series.old, &series.new].map(|it| dates(it, mode));
        let state = |action, dates| self.ssm(mode, action, dates, &series.new.0[0]);
        let messages = match form {
            Form::File(options) => return self.import(&series.new, mode, options).await,
            Form::Restated(action) => self.ssm(mode, action, old, &[]) + &state("NEW", new),
            Form::Changed(action) if old == new => state(action, new),
            Form::Changed(action) => {
                let (left, added) = if old < new { (old.0, new.1) } else { (old.1, new.0) };
                self.ssm(mode, "CNL", (left, left), &[])
                    + &state(action, (old.0.max(new.0), old.1.min(new.1)))
                    + &state("NEW", (added, added))
            }
        };
        self.send(&messages).await
    }

    async fn import(&self, series: &Timetable, mode: Mode, options: &str) -> Report {
        let mut timetable =
            Timetable::daily(UNEDITED, "MUC-FRA", 600, (NIGHTS.0 + 1, NIGHTS.1 - 1));
        timetable.0.extend_from_slice(&series.0);
        self.database.import(&self.file_of(&timetable, mode, &[PERIOD]), options).await
    }

    async fn send(&mut self, messages: &str) -> Report {
        self.steps.push(format!("{messages:?}"));
        self.database.send(messages, "").await
    }

    /// Returns whether a line of a warning has the night flight of a day, and `text`.
    fn names(&self, warning: &str, day: i64, text: &str) -> bool {
        let flight = format!("{}{NUMBER}/{}", self.database.carrier, date(day));
        warning.lines().any(|it| it.starts_with(&flight) && it.contains(text))
    }

    fn designator(&self, number: i64) -> String {
        format!("{}{number:03}", self.database.carrier)
    }

    /// Returns an SSM for the night flight, with the times of `legs`.
    fn ssm(&self, mode: Mode, action: &str, (from, to): Dates, legs: &[Leg]) -> String {
        let weekdays = if action == "SKD" { "" } else { " 1234567" };
        let equipment = if matches!(action, "NEW" | "RPL") { "J 320 Y\n" } else { "" };
        let lines =
            leg_lines(mode, legs, &|day, time| format!("{time}/{}", day - mode.date(&legs[0])));
        let (flight, from, to) = (self.designator(NUMBER), date(from), date(to));
        format!(
            "\nSSM\n{}\n{action}\n{flight}\n{from} {to}{weekdays}\n{equipment}{lines}",
            mode.code()
        )
    }

    /// Returns an ASM for the flight with this `first` leg, with the times of `legs`.
    pub(super) fn asm(&self, mode: Mode, action: &str, first: &Leg, legs: &[Leg]) -> String {
        let equipment = if action == "EQT" { "J 333 Y\n" } else { "" };
        let lines = leg_lines(mode, legs, &|day, time| format!("{}{time}", &date(day)[..2]));
        let (flight, date) = (self.designator(first.number), date(mode.date(first)));
        format!("\nASM\n{}\n{action}\n{flight}/{date}\n{equipment}{lines}", mode.code())
    }
}

/// Returns the first and the last date of a series.
fn dates(Timetable(flights): &Timetable, mode: Mode) -> Dates {
    (mode.date(&flights[0][0]), mode.date(&flights[flights.len() - 1][0]))
}

/// Returns the leg lines of a message. `dated` formats a date and a time of day.
fn leg_lines(mode: Mode, legs: &[Leg], dated: &dyn Fn(i64, String) -> String) -> String {
    let line = |leg: &Leg| {
        let calls = [0, 1].map(|end| {
            let time = leg.times[end] + if mode == Mode::Utc { 0 } else { leg.offsets[end] };
            let clock = format!("{:02}{:02}", time % DAY / 60, time % 60);
            leg.airports[end].clone() + &dated(time / DAY, clock).replace('-', "M")
        });
        calls.join(" ") + "\n"
    };
    legs.iter().map(line).collect()
}
