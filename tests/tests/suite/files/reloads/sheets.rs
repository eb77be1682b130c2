//! The laws for a carrier that sends complete sheets: alone, in turn with SSIM files, or with partial sheets.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::timetable::{DAY, Dates, Leg, Mode, SEASON, Timetable, UNEDITED, date};
use super::{check_seeds, many_seeds};

/// The beginning of a sheet's title, which continues with its period.
const TITLE: &str = "Schedule for ";

/// The longest stop of a through flight in a sheet, in minutes.
const STOP_MAX: i64 = 360;

/// The files that a carrier sends. Exports are always SSIM files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Formats {
    Ssim,
    Sheets,
    InTurn,
    /// Complete sheets, and partial ones between them.
    WithPartial,
}

/// The airports at which each flight number has arrived in any version of the timetable.
#[derive(Default)]
pub(super) struct Arrivals(BTreeSet<(i64, String)>);

impl Arrivals {
    /// Adds a version. Returns whether its sheet needs leg sequences, because a flight could seem to continue another one.
    pub(super) fn add(&mut self, Timetable(flights): &Timetable) -> bool {
        self.0.extend(flights.iter().flatten().map(|it| (it.number, it.airports[1].clone())));
        flights.iter().any(|it| self.0.contains(&(it[0].number, it[0].airports[0].clone())))
    }
}

impl Timetable {
    /// Adds flights that are never edited, so that no sheet is empty.
    pub(super) fn add_unedited_flights(&mut self) {
        for suffix in *b"AB" {
            let (number, days) =
                (UNEDITED + 10_000 * i64::from(suffix), (SEASON.0 - 1, SEASON.1 + 1));
            self.0.extend(Self::daily(number, "LHR-FRA-MUC-JFK", 600, days).0);
        }
    }

    /// Returns whether two flights with one number arrive at an airport in time for the same leg. Their sheet then fits two
    /// timetables, which differ in that leg's day of origin.
    pub(super) fn has_shared_stop(&self) -> bool {
        let legs = || self.0.iter().flatten().filter(|it| it.number < UNEDITED);
        legs().any(|leg| {
            let arrived = legs().filter(|it| {
                (it.number, &it.airports[1]) == (leg.number, &leg.airports[0])
                    && (0..=STOP_MAX).contains(&(leg.times[0] - it.times[1]))
            });
            arrived.count() > 1
        })
    }

    /// Returns a sheet of legs without itinerary variations. It states the UTC offsets, because the generated airports
    /// change their clocks together. Its dates are those of the departures, unless it `has_days` of origin.
    pub(super) fn sheet(
        &self,
        carrier: &str,
        mode: Mode,
        (from, to): Dates,
        has_sequences: bool,
        has_days: bool,
    ) -> String {
        let sequence = |cell: &str| if has_sequences { format!(",{cell}") } else { String::new() };
        let mut sheet = format!(
            "{TITLE}{}-{}\nCarrier,Flight,Suffix,{},From,To,STD ({mode}),STA ({mode}),Type,\
             departure_utc_offset,arrival_utc_offset{}\n",
            date(from),
            date(to),
            if has_days { "Day of origin" } else { "Date" },
            sequence("leg_sequence"),
            mode = mode.code()
        );
        for leg in self.0.iter().filter(|it| (from..=to).contains(&mode.date(&it[0]))).flatten() {
            writeln!(
                sheet,
                "{carrier},{}{}",
                row(mode, leg, has_days),
                sequence(&leg.sequence.to_string())
            )
            .unwrap();
        }
        sheet
    }
}

fn row(mode: Mode, leg: &Leg, has_day: bool) -> String {
    let times =
        [0, 1].map(|end| leg.times[end] + if mode == Mode::Utc { 0 } else { leg.offsets[end] });
    let clock = |minutes: i64| format!("{:02}:{:02}", minutes % DAY / 60, minutes % 60);
    let offset = |it: i64| format!("{}{}", if it < 0 { '-' } else { '+' }, clock(it.abs()));
    let suffix = char::from(u8::try_from(leg.number / 10_000).unwrap().max(b' '));
    let day = if has_day { leg.day } else { times[0] / DAY };
    let day_offset = |minutes: i64| match minutes / DAY - day {
        days if has_day && days != 0 => format!("{days:+}"),
        _ => String::new(),
    };

    format!(
        "{},{suffix},{},{},{},{},{}",
        leg.number % 10_000,
        date(day),
        leg.airports.join(","),
        times.map(|it| clock(it) + &day_offset(it)).join(","),
        leg.aircraft_type,
        leg.offsets.map(offset).join(",")
    )
}

/// Returns a sheet without its title, which would make it the complete schedule.
pub(super) fn without_title(sheet: &str) -> &str {
    sheet.split_once('\n').expect("a title").1
}

/// Returns the statement that imports a file, if that is a sheet.
pub(super) fn statement_for(file: &str) -> Option<String> {
    let period = file.strip_prefix(TITLE)?.lines().next()?;
    Some(format!("COPY schedule FROM STDIN (COMPLETE '{period}', CANCEL_LIMIT 1000, KEEP 'all')"))
}

#[tokio::test]
async fn the_laws_hold_for_a_few_seeds() {
    check_seeds(0..2, Formats::Sheets).await;
    check_seeds(2..4, Formats::InTurn).await;
    check_seeds(4..6, Formats::WithPartial).await;
}

/// The seed moves a night flight across the clock change, onto the departure that was filed for the day before.
#[tokio::test]
async fn a_new_utc_offset_gives_an_equal_departure_another_day() {
    check_seeds(292..293, Formats::Sheets).await;
}

/// In these seeds, `KEEP` withholds a leg that had matched the stored leg of another night.
#[tokio::test]
async fn a_displaced_leg_stays_or_is_listed_as_overruled() {
    check_seeds(25..26, Formats::Sheets).await;
    check_seeds(204..205, Formats::Sheets).await;
    check_seeds(223..224, Formats::WithPartial).await;
}

/// The seed delays a through flight by a day, so that it meets the next day's flight at its stop.
#[tokio::test]
#[ignore = "slow"]
async fn a_partial_sheet_refuses_two_flights_at_one_stop() {
    check_seeds(219..220, Formats::WithPartial).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn many_seeds_obey_the_laws_with_sheets() {
    check_seeds(many_seeds("0..500"), Formats::Sheets).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn many_seeds_obey_the_laws_with_both_formats_in_turn() {
    check_seeds(many_seeds("0..500"), Formats::InTurn).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn many_seeds_obey_the_laws_with_partial_sheets() {
    check_seeds(many_seeds("0..500"), Formats::WithPartial).await;
}
