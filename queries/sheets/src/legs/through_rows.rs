//! Finds the rows that describe several legs of a through flight, as timetables for passengers do.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::AirportCode;
use rotabase_values::datetime::MINUTE;
use rotabase_values::error::error;
use rotabase_values::wording::counted_plain;

use super::grid_row;
use crate::field::{Field, Role};
use crate::findings::listed;
use crate::grid::index;
use crate::layout::{ColumnLayout, Layout};
use crate::rows::{DatedLeg, Rows};
use crate::sheet::Sheet;
use crate::suggestions::{SKIPPING_KEEPS, VALUES_MAX};
use crate::values::{codes, is_digits, is_placeholder};
use crate::words::folded;

/// The greatest difference between a time of a through row and that of its first or last leg.
const DEVIATION_MAX: i64 = 15 * MINUTE;

/// The number of a flight's rows among which the legs of a through row are searched. Ten legs have 55 city pairs.
const SEARCHED_MAX: usize = 64;

/// The words of a heading above intermediate stops.
const STOP_WORDS: [&str; 9] =
    ["via", "stop", "stopover", "layover", "intermediate", "transit", "uber", "escala", "escale"];

/// Warns about through rows, or removes their legs if the layout skips them. `legs` are sorted by flight and times.
pub(super) fn check(sheet: &Sheet<'_>, legs: &mut Vec<DatedLeg>, rows: &Rows) {
    let mut is_repeat = Vec::with_capacity(legs.len());
    for flight in legs.chunk_by(|one, other| one.flight == other.flight) {
        is_repeat.extend(flight.iter().map(|leg| spans_others(leg, flight)));
    }
    let marked = || legs.iter().zip(&is_repeat);

    for field in sheet.fields.iter().filter(|it| may_have_stops(it)) {
        let others = marked().filter(|(_, is_repeat)| !**is_repeat).map(|(leg, _)| leg);
        check_stops(sheet, field, others.map(|leg| (grid_row(sheet, rows, leg), leg.airports)));
    }

    let repeats = marked().filter(|(_, is_repeat)| **is_repeat);
    let lines: BTreeSet<u32> = repeats.map(|(leg, _)| rows.lines[index(leg.row)]).collect();
    if lines.is_empty() {
        return;
    }
    match sheet.layout.through_rows {
        None => warn_of_repeats(sheet, &lines),
        Some(true) => {}
        Some(false) => {
            let count = counted_plain(lines.len(), "through row", "through rows");
            sheet.ignore(|| format!("{count} (on the days on which other rows have the legs)"));

            let mut is_repeat = is_repeat.into_iter();
            legs.retain(|_| is_repeat.next() == Some(false));
        }
    }
}

/// Returns whether several other legs of the flight lead from the departure of `whole` to its arrival.
fn spans_others(whole: &DatedLeg, flight: &[DatedLeg]) -> bool {
    let is_near =
        |leg: &DatedLeg, end: usize| (leg.times[end] - whole.times[end]).abs() <= DEVIATION_MAX;
    let start = flight.partition_point(|it| it.times[0] < whole.times[0] - DEVIATION_MAX);
    let during = flight[start..].iter().take_while(|it| it.times[0] < whole.times[1]);

    let mut reached: Vec<&DatedLeg> = Vec::new();
    for leg in during.take(SEARCHED_MAX).filter(|it| it.airports != whole.airports) {
        let begins = leg.airports[0] == whole.airports[0] && is_near(leg, 0);
        let continues = reached
            .iter()
            .any(|it| it.airports[1] == leg.airports[0] && it.times[1] <= leg.times[0]);

        if continues && leg.airports[1] == whole.airports[1] && is_near(leg, 1) {
            return true;
        }
        if begins || continues {
            reached.push(leg);
        }
    }
    false
}

fn warn_of_repeats(sheet: &Sheet<'_>, lines: &BTreeSet<u32>) {
    let subject = counted_plain(lines.len(), "row spans", "rows span");
    let noun = if lines.len() == 1 { "line" } else { "lines" };
    let lines = listed(lines.iter());
    let warning = error!(WARNING, "{subject} several legs of a through flight: {noun} {lines}");
    let detail = format!(
        "Other rows have those legs. Each such row adds a nonstop leg, which needs another \
         airplane. {SKIPPING_KEEPS}"
    );

    let layout = Layout { through_rows: Some(false), ..Layout::default() };
    sheet.suggest(warning.with_detail(detail), sheet.choice("Skip these rows", layout));
}

/// Returns whether a heading is like "Via" or "Stop 1", but not like "Booked via".
fn names_stops(field: &Field<'_>) -> bool {
    let is_fitting =
        |word: &str| STOP_WORDS.contains(&word) || word == "airport" || is_digits(word);
    field.meaning.has_any(&STOP_WORDS) && field.meaning.words.iter().all(|it| is_fitting(it))
}

fn may_have_stops(field: &Field<'_>) -> bool {
    let is_routing = |text: &str| {
        text.len() >= "VIE-SZG-ZRH".len()
            && text.starts_with(char::is_alphabetic)
            && codes::codes(text).len() > 2
    };
    !matches!(field.role, Role::Used(_) | Role::Ignored)
        && (names_stops(field) || field.texts().any(|it| is_routing(it.text())))
}

/// Returns whether a cell names a stop between the `ends` of its row. The row of a leg can repeat its flight's routing.
fn has_stop(field: &Field<'_>, text: &str, ends: [AirportCode; 2]) -> bool {
    let airports = codes::codes(text);
    if let [first, stops @ .., last] = airports.as_slice()
        && [*first, *last] == ends
    {
        return !stops.is_empty() && !stops.iter().any(|it| ends.contains(it));
    }

    let denials = ["n", "no", "nil", "false", "nonstop", "direct", "direkt", "directo"];
    names_stops(field)
        && text.starts_with(char::is_alphabetic)
        && !is_placeholder(text)
        && !denials.contains(&folded(text).as_str())
        && !airports.iter().any(|it| ends.contains(it))
}

/// Warns about the rows with a stop in `field`. `legs` has the row and the airports of each leg.
fn check_stops(
    sheet: &Sheet<'_>,
    field: &Field<'_>,
    legs: impl Iterator<Item = (usize, [AirportCode; 2])>,
) {
    let mut cells = BTreeMap::new();
    for (row, ends) in legs {
        cells.entry((field.value(row).text(), ends)).or_insert(row);
    }
    let (stopping, nonstop): (Vec<_>, Vec<_>) =
        cells.into_iter().partition(|((text, ends), _)| has_stop(field, text, *ends));
    let Some(row) = stopping.iter().map(|(_, row)| *row).min() else { return };

    let (name, example) = (field.name(), sheet.example(field, row));
    let warning = error!(WARNING, "{name} is ignored, but may have stops, such as {example}");
    let detail = "Each such row is read as one nonstop leg. A through flight needs a row per leg.";

    // Skipping a value must not drop the single legs that have it too.
    let mut values: BTreeSet<&str> = stopping.iter().map(|((text, _), _)| *text).collect();
    for ((text, _), _) in nonstop {
        values.remove(text);
    }
    if values.is_empty() {
        return sheet.warn(warning.with_detail(detail));
    }

    let skip = values.into_iter().take(VALUES_MAX).map(str::to_owned).collect();
    let choices = ColumnLayout { skip, ..ColumnLayout::default() };
    sheet.suggest(
        warning.with_detail(format!("{detail} {SKIPPING_KEEPS}")),
        sheet.choice_for(
            "Drop these flights (no other rows have all their legs)",
            &[field],
            &choices,
        ),
    );
}
