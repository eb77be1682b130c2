//! Random days of operation, in random spellings and under random headings, never become other days in silence.

use std::cell::Cell;
use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Format, Input, Options, Report, Stored, Value};
use rotabase_test_size::sized;
use rotabase_values::Datum;
use rotabase_values::error::SqlState;

type Week = [&'static str; 7];

const DIGITS: Week = ["1", "2", "3", "4", "5", "6", "7"];

const INITIALS: [Week; 3] = [
    ["M", "T", "W", "T", "F", "S", "S"],
    ["M", "D", "M", "D", "F", "S", "S"],
    ["L", "M", "X", "J", "V", "S", "D"],
];

/// The names that the reader knows.
const NAMES: [Week; 9] = [
    ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"],
    ["Mo", "Tu", "We", "Th", "Fr", "Sa", "Su"],
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"],
    ["MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"],
    ["Mo", "Di", "Mi", "Do", "Fr", "Sa", "So"],
    ["lun", "mar", "mer", "jeu", "ven", "sam", "dim"],
    ["Lun", "Mar", "Mié", "Jue", "Vie", "Sáb", "Dom"],
    ["Lun", "Mar", "Mer", "Gio", "Ven", "Sab", "Dom"],
    ["Seg", "Ter", "Qua", "Qui", "Sex", "Sáb", "Dom"],
];

/// Headings of which the reader knows only some.
const OTHER_HEADINGS: [Week; 7] = [
    ["Lu", "Ma", "X", "Ju", "Vi", "Sa", "Do"],
    ["M", "Tu", "W", "Th", "F", "Sa", "Su"],
    ["Mon", "Tues", "Weds", "Thr", "Fri", "Sat", "Sun"],
    ["Mn", "Tue", "Wd", "Thurs", "Fr", "St", "Sn"],
    ["ma", "di", "wo", "do", "vr", "za", "zo"],
    ["mån", "tis", "ons", "tor", "fre", "lör", "sön"],
    ["2ª", "3ª", "4ª", "5ª", "6ª", "Sáb", "Dom"],
];

const LIST_SIGNS: [&str; 9] = [",", ", ", " ", "/", " & ", "+", "|", "·", "*"];

const RANGE_SIGNS: [&str; 20] = [
    "-", " - ", " -", "- ", "--", "–", " — ", "−", "~", "～", "→", "->", "=>", "…", "...", "..",
    " to ", " bis ", "÷", "\u{fffd}",
];

/// The text in the cells of one row, for each of the headings.
#[derive(Clone, Debug)]
struct Sheet {
    headings: Vec<String>,
    /// The days of each row, and its cells.
    rows: Vec<(u8, Vec<String>)>,
}

fn days_in(days: u8) -> impl Iterator<Item = usize> {
    (0..7).filter(move |day| days >> day & 1 == 1)
}

/// Returns the first and the last day of each run of days.
fn runs(days: u8) -> Vec<(usize, usize)> {
    let days: Vec<usize> = days_in(days).collect();
    days.chunk_by(|one, next| one + 1 == *next).map(|it| (it[0], it[it.len() - 1])).collect()
}

/// Sheets with one column of days, as a list, as ranges or with fillers.
fn lists() -> impl Strategy<Value = Sheet> {
    let heading = select(&["Days", "Frequency", "Operating days", "Verkehrstage", "DOW"][..]);
    let words = (select(&NAMES[..]), select(&["", "", "."][..]));
    let signs = (select(&LIST_SIGNS[..]), select(&RANGE_SIGNS[..]), select(&["-", "--", ".."][..]));
    (1..128_u8, heading, words, signs, 0..4).prop_map(
        |(days, heading, (names, stop), (list, range, filler), form)| {
            let name = |day: usize| format!("{}{stop}", names[day]);
            let run = |(first, last)| {
                if first == last { name(first) } else { [name(first), name(last)].join(range) }
            };
            let slot = |day: usize| if days >> day & 1 == 1 { names[day] } else { filler };
            let text = match form {
                0 => days_in(days).map(name).collect::<Vec<_>>().join(list),
                1 => (0..7).map(slot).collect::<Vec<_>>().join(if list == " " { " " } else { "" }),
                _ => runs(days).into_iter().map(run).collect::<Vec<_>>().join(list),
            };
            Sheet { headings: vec![heading.to_owned()], rows: vec![(days, vec![text])] }
        },
    )
}

/// Sheets with a column for each weekday.
fn marks() -> impl Strategy<Value = Sheet> {
    let headings = select([&NAMES[..], &OTHER_HEADINGS, &OTHER_HEADINGS, &INITIALS].concat());
    let uniform = ["X", "x", "1", "Y", "✓"].map(|it| [it; 7]);
    let marks = select([&uniform[..], &[DIGITS; 4], &INITIALS, &NAMES[..2]].concat());
    let rows = prop::collection::vec(1..128_u8, 1..4);
    (headings, marks, select(&["", ".", "-", "0"][..]), rows).prop_map(
        |(headings, marks, blank, rows)| {
            let cells = |days: u8| {
                let cell = |day: usize| if days >> day & 1 == 1 { marks[day] } else { blank };
                (days, (0..7).map(|day| cell(day).to_owned()).collect())
            };
            let headings = headings.map(str::to_owned).to_vec();
            Sheet { headings, rows: rows.into_iter().map(cells).collect() }
        },
    )
}

/// Sheets in which one weekday has the heading of another, or its own mark as the heading.
fn mistyped_marks() -> impl Strategy<Value = Sheet> {
    let rows = prop::collection::vec(prop_oneof![Just(127), 1..128_u8], 1..3);
    let typo = (0..7_usize, prop::option::of(0..7_usize));
    (select(&NAMES[..]), typo, select(&["", "."][..]), rows).prop_map(
        |(mut headings, (day, other), blank, rows)| {
            match other {
                Some(other) => headings[day] = headings[other],
                None => headings[day.clamp(1, 5)] = "X",
            }
            let cells = |days: u8| {
                let cell = |day: usize| if days >> day & 1 == 1 { "X" } else { blank };
                (days, (0..7).map(|day| cell(day).to_owned()).collect())
            };
            let headings = headings.map(str::to_owned).to_vec();
            Sheet { headings, rows: rows.into_iter().map(cells).collect() }
        },
    )
}

impl Sheet {
    /// Writes a timetable for one week, in which each row is the flight with its position as the number.
    fn file(&self) -> String {
        let headings = "Flight;From;To;STD (UTC);STA (UTC);Period from;Period to";
        let mut lines = vec![format!("{headings};{}", self.headings.join(";"))];
        for (number, (_, cells)) in (1..).zip(&self.rows) {
            let leg = format!("RB{number};ARN;CPH;07:00;08:15;2027-09-06;2027-09-12");
            lines.push(format!("{leg};{}", cells.join(";")));
        }
        lines.join("\n")
    }

    /// Returns the flight number and the weekday of each leg.
    fn legs(&self) -> BTreeSet<(i32, usize)> {
        let rows = (1..).zip(&self.rows);
        rows.flat_map(|(number, (days, _))| days_in(*days).map(move |day| (number, day))).collect()
    }

    /// Returns the legs that the reader finds, unless it refuses the file.
    fn read(&self) -> Option<BTreeSet<(i32, usize)>> {
        let (file, options) = (self.file(), Options::default());
        let (input, report) = (Input::Csv(&mut file.as_bytes()), &mut Report::new(Format::Csv));
        let import =
            rotabase_sheets::read(input, &options, Stored::default(), &mut |_| Ok(()), report)
                .ok()?;

        assert!(import.messages.iter().all(|it| it.state != SqlState::WARNING), "{file}");

        let rows = &import.sheets[0];
        let leg = |at| {
            let mut values = Vec::new();
            rows.read(at, &mut values);
            match [ColumnId::FlightNumber, ColumnId::DayOfOrigin]
                .map(|id| rows.position(id).map(|at| &values[at]))
            {
                // The days count from a Saturday.
                [
                    Some(Value::Stated(Datum::Int4(number))),
                    Some(Value::Stated(Datum::Date(day))),
                ] => (*number, usize::try_from((day + 5) % 7).expect("a day after 2000")),
                other => panic!("a leg has {other:?}"),
            }
        };
        Some((0..rows.count()).map(leg).collect())
    }
}

/// Checks the `sheets`, and that the reader loads more than one in `one_in` without any doubt.
fn check(sheets: impl Strategy<Value = Sheet>, one_in: u32) {
    let cases = sized(150, 5_000);
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));

    let loaded = Cell::new(0);
    let outcome = runner.run(&sheets, |sheet| {
        if let Some(legs) = sheet.read() {
            prop_assert_eq!(legs, sheet.legs(), "{}", sheet.file());
            loaded.set(loaded.get() + 1);
        }
        Ok(())
    });
    assert!(outcome.is_ok(), "{outcome:?}");
    assert!(loaded.get() > cases / one_in, "only {} sheets were loaded", loaded.get());
}

#[test]
fn a_list_of_days_is_read_as_written_or_reported() {
    check(lists(), 3);
}

#[test]
#[ignore = "slow"]
fn columns_of_weekdays_are_read_as_written_or_reported() {
    check(marks(), 3);
}

#[test]
#[ignore = "slow"]
fn a_mistyped_heading_loses_no_weekday_in_silence() {
    check(mistyped_marks(), 20);
}

#[test]
fn a_mistyped_heading_before_the_right_one_is_never_read_as_that_day() {
    let file = "Flight,From,To,STD (UTC),STA (UTC),Period from,Period to,Mon,Thu,Wed,Thu,Fri,Sat,Sun\n\
        RB1,ARN,CPH,07:00,08:15,2027-09-06,2027-09-12,X,X,X,,X,X,X";
    let options = Options::default();
    let (input, report) = (Input::Csv(&mut file.as_bytes()), &mut Report::new(Format::Csv));

    let read = rotabase_sheets::read(input, &options, Stored::default(), &mut |_| Ok(()), report);

    let error = format!("{:?}", read.expect_err("a question"));
    assert!(error.contains("Read column I, such as") && error.contains("as Tuesday"), "{error}");
}
