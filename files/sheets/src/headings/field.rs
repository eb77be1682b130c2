//! One column of a sheet: its heading, its distinct values, and the kinds of content that they could be.

use std::cell::RefCell;
use std::hash::BuildHasher as _;

use rotabase_values::datetime::zone;
use rotabase_values::error::Result;
use rustc_hash::FxBuildHasher;

use crate::cells::offsets::OFFSETS;
use crate::cells::{
    BLOCK_TIMES, Calendar, Cell, CellKind, DAYS, GROUND_TIMES, GridColumn, Meaning, Moment, Stage,
    TIMES, TimeBase, boolean, codes, folded, has_dotted_clock, has_only_names, has_order, has_word,
    iata_code, infinite, is_digits, is_placeholder, mark, moment, month, whole_number,
};
use crate::formats::formula;
use crate::options::DateOrder;
use crate::options::layout::{ColumnLayout, column_key, column_letters, invalid};
use crate::report::quoted;
use crate::tables::{Column, ColumnId, Kind};

/// The approximate number of distinct values from which the content of a column is judged.
const SAMPLE_VALUES: usize = 500;

/// The words of headings about airports. Countries such as `DE` and gates such as `A12` look like carriers and flights.
const PLACE_WORDS: [&str; 11] = [
    "departure",
    "arrival",
    "from",
    "to",
    "airport",
    "country",
    "state",
    "terminal",
    "gate",
    "stand",
    "runway",
];

/// A distinct value of a column.
#[derive(Clone, Copy, Default)]
pub(crate) struct Distinct<'g> {
    /// The cell with the layout's replacement, and without the apostrophe that protects text in a CSV download.
    pub(crate) cell: Cell<'g>,
    /// The number of rows that have the value, and the first of them.
    pub(crate) count: usize,
    pub(crate) row: usize,
}

impl<'g> Distinct<'g> {
    pub(crate) fn text(&self) -> &'g str {
        self.cell.text.trim()
    }

    /// Returns whether a counted row has the value, and it is neither blank nor a fault.
    pub(crate) fn has_text(&self) -> bool {
        self.count > 0 && self.cell.kind != CellKind::Fault && !self.text().is_empty()
    }
}

/// The use of a column.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Role {
    /// It has no known meaning. It may resemble a column that the sheet lacks.
    Unused(Option<&'static Column>),
    /// The layout ignores it.
    Ignored,
    /// Its heading names a column, but its values are of another kind.
    Unfit(&'static Column),
    /// Another column with the same meaning is better.
    Twin(&'static Column),
    Used(&'static Column),
}

pub(crate) struct Field<'g> {
    /// The 0-based position in the row.
    pub(crate) at: usize,
    pub(crate) heading: &'g str,
    /// The key in a layout.
    pub(crate) key: String,
    pub(crate) meaning: Meaning,
    pub(crate) choices: ColumnLayout,
    pub(crate) role: Role,
    /// The values by their ids.
    pub(crate) values: Vec<Distinct<'g>>,
    cells: &'g GridColumn,
    /// The results of [`Self::fits`] so far.
    fits: RefCell<Vec<((ColumnId, Kind), bool)>>,
}

impl<'g> Field<'g> {
    /// Creates a column whose values are not counted yet. `choices` are those of the layouts that select it.
    pub(crate) fn new(
        at: usize,
        heading: &'g str,
        cells: &'g GridColumn,
        choices: &[&'g ColumnLayout],
        is_csv: bool,
    ) -> Self {
        let distinct = |cell: Cell<'g>| {
            let text = if is_csv { formula::unescaped(cell.text) } else { cell.text };
            let replaced = choices
                .iter()
                .rev()
                .find_map(|it| it.values.get(text.trim()))
                .filter(|_| cell.kind != CellKind::Fault);
            let cell = Cell { text: replaced.map_or(text, String::as_str), ..cell };
            Distinct { cell, count: 0, row: 0 }
        };
        let mut merged = ColumnLayout::default();
        for choice in choices {
            merged.merge(choice);
        }
        Self {
            at,
            heading,
            key: column_key(at),
            meaning: Meaning::of(heading),
            choices: merged,
            role: Role::Unused(None),
            values: cells.values().map(distinct).collect(),
            cells,
            fits: RefCell::default(),
        }
    }

    /// Counts the values in `rows`.
    pub(crate) fn count(&mut self, rows: impl DoubleEndedIterator<Item = usize>) {
        self.values.iter_mut().for_each(|value| value.count = 0);
        for row in rows.rev() {
            let value = &mut self.values[self.cells.id(row)];
            (value.count, value.row) = (value.count + 1, row);
        }
        self.fits.get_mut().clear();
    }

    pub(crate) fn id(&self, row: usize) -> usize {
        self.cells.id(row)
    }

    pub(crate) fn value(&self, row: usize) -> &Distinct<'g> {
        &self.values[self.id(row)]
    }

    pub(crate) fn column(&self) -> Option<&'static Column> {
        if let Role::Used(column) = self.role { Some(column) } else { None }
    }

    pub(crate) fn is_used_as(&self, id: ColumnId) -> bool {
        self.column().is_some_and(|column| column.id == id)
    }

    /// Returns whether the cells are ignored, although the layout does not state so.
    pub(crate) fn is_unused(&self) -> bool {
        !matches!(self.role, Role::Used(_) | Role::Ignored)
    }

    /// Returns whether a word of the heading has one of the `beginnings`.
    pub(crate) fn heading_has_word(&self, beginnings: &str) -> bool {
        self.meaning.words.iter().any(|it| has_word(it, beginnings))
    }

    /// Returns whether the dates or times must agree with those of a `used` field. Beside a scheduled time, a plain one
    /// is the actual time, unless it only has another clock.
    pub(crate) fn is_alike(&self, used: &Self) -> bool {
        let meaning = &self.meaning;
        meaning.stage == used.meaning.stage
            || meaning.stage < Stage::Estimated && meaning.base.is_some()
    }

    /// Names the column for a message.
    pub(crate) fn name(&self) -> String {
        format!("column {}", self.short_name())
    }

    /// Returns the quoted heading, or else the column's letters.
    pub(crate) fn short_name(&self) -> String {
        if self.heading.is_empty() { column_letters(self.at) } else { quoted(self.heading) }
    }

    /// Returns the counted values that have text, other than placeholders such as `NULL`.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &Distinct<'g>> {
        self.values.iter().filter(|it| it.has_text() && !is_placeholder(it.text()))
    }

    /// Returns whether the column has no value at all.
    pub(crate) fn is_empty(&self) -> bool {
        self.texts().next().is_none()
            && !self.values.iter().any(|it| it.count > 0 && it.cell.kind == CellKind::Fault)
    }

    /// Returns whether `test` holds for at least half of the cells. It judges a large column by a sample that does not
    /// depend on the order of the rows.
    pub(crate) fn is_mostly(&self, test: impl Fn(&str) -> bool) -> bool {
        let step = u64::try_from(self.values.len() / SAMPLE_VALUES).unwrap_or(0).max(1);
        let is_sampled = |it: &&Distinct<'_>| {
            FxBuildHasher.hash_one(it.text()).is_multiple_of(step) || it.count > SAMPLE_VALUES
        };
        let sample = self.texts().filter(|it| it.text() != self.heading).filter(is_sampled);
        let (passed, all) = sample.fold((0, 0), |(passed, all), it| {
            (passed + it.count * usize::from(test(it.text())), all + it.count)
        });
        2 * passed >= all
    }

    /// Returns whether `test` holds for most cells, or would if they were not like `TBA`.
    pub(crate) fn is_typically(&self, test: impl Fn(&str) -> bool) -> bool {
        self.is_mostly(|it| test(it) || codes::is_unassigned(it))
            && self.texts().any(|it| test(it.text()) && !codes::is_unassigned(it.text()))
    }

    /// Returns whether most values have a date.
    pub(crate) fn is_dated(&self, calendar: &Calendar) -> bool {
        self.is_mostly(|text| any_moment(text, calendar).is_some_and(|it| it.date.is_some()))
    }

    /// Returns whether most values are timestamps such as `2027-06-07 08.05.00`.
    pub(crate) fn has_dotted_timestamps(&self, calendar: &Calendar) -> bool {
        self.texts().next().is_some()
            && self.is_mostly(|text| has_dotted_clock(text) && any_moment(text, calendar).is_some())
    }

    /// Returns whether the values are mostly those of a column.
    pub(crate) fn fits(&self, column: &'static Column, calendar: &Calendar) -> bool {
        let key = (column.id, column.kind);
        if let Some((_, fits)) = self.fits.borrow().iter().find(|it| it.0 == key) {
            return *fits;
        }
        let fits = self.is_mostly(|text| self.admits(column, text, calendar));
        self.fits.borrow_mut().push((key, fits));
        fits
    }

    fn admits(&self, column: &Column, text: &str, calendar: &Calendar) -> bool {
        let number = || whole_number(text).parse::<i64>().ok();
        let is_bare_time = || TIMES.all.iter().any(|it| (it.read)(text, calendar).is_some());
        match column.kind {
            Kind::Text if column.id == ColumnId::TimeZone => zone::database_name(text).is_some(),
            Kind::Text | Kind::Name => true,
            Kind::Id => text.parse::<uuid::Uuid>().is_ok(),
            Kind::Number | Kind::Decimal => number().is_some(),
            Kind::Carrier if column.id == ColumnId::Carrier => codes::carrier(text).is_some(),
            Kind::Carrier => codes::named_carrier(text).is_some(),
            Kind::Flight => codes::FLIGHTS.admits(text, calendar),
            Kind::Airport => codes::airport(text).is_some(),
            Kind::Route => codes::route(text).is_some(),
            Kind::Registration => {
                codes::is_unassigned(text) || codes::optional_registration(text).is_some()
            }
            Kind::AircraftType => codes::aircraft_type(text).is_some() || iata_code(text).is_some(),
            Kind::Boolean => boolean(text).is_some(),
            Kind::Letter => matches!(text.as_bytes(), [letter] if letter.is_ascii_alphabetic()),
            Kind::Minutes => GROUND_TIMES.admits(text, calendar),
            Kind::BlockTime => BLOCK_TIMES.admits(text, calendar),
            Kind::Offset => OFFSETS.admits(text, calendar),
            Kind::Days => DAYS.admits(text, calendar) || has_only_names(text),
            Kind::Mark => text.chars().count() == 1 || (0..7).any(|day| mark(text, day).is_some()),
            Kind::DatePart => match column.id {
                ColumnId::Month => number().is_some_and(|it| it <= 12) || month(text).is_some(),
                ColumnId::Day => number().is_some_and(|it| it <= 31),
                _ => is_digits(whole_number(text)),
            },
            Kind::Date => match any_moment(text, calendar) {
                Some(moment) => moment.date.is_some() && moment.clock.unwrap_or(0) == 0,
                None => orders(calendar).any(|it| it.dates(text).is_some()),
            },
            // A workbook has a time at midnight as a date.
            Kind::Time(_) => {
                any_moment(text, calendar).map_or_else(is_bare_time, |it| match it.date {
                    Some(_) if it.clock.unwrap_or(0) == 0 => {
                        !self.meaning.has("date") && self.meaning.has("time")
                    }
                    _ => true,
                })
            }
            Kind::Instant => any_moment(text, calendar)
                .or_else(|| infinite(text))
                .is_some_and(|it| it.date.is_some()),
            Kind::Clock => {
                any_moment(text, calendar).map_or_else(is_bare_time, |it| it.date.is_none())
            }
        }
    }

    /// Returns whether the column counts one flight in each row, as statistics do for their sums.
    pub(crate) fn counts_flights(&self) -> bool {
        folded(self.heading).contains("flights")
            && !self.is_empty()
            && self.texts().all(|it| it.text() == self.heading || whole_number(it.text()) == "1")
    }

    /// Returns whether a heading such as "Flight carrier" has codes such as `U2`, which could also be labels of flights.
    pub(crate) fn lists_carriers(&self) -> bool {
        self.meaning.has("carrier")
            && self.has_shape_of(ColumnId::Carrier)
            && self.is_mostly(|text| text.len() == 2)
    }

    /// Returns whether the cells number the rows, from 0 or 1.
    pub(crate) fn numbers_rows(&self) -> bool {
        let rows = self.texts().count();
        self.texts().all(|value| {
            let number = whole_number(value.text()).parse::<usize>();
            value.count == 1 && number.is_ok_and(|it| it <= rows)
        })
    }

    /// Returns whether the cells suggest a column by themselves. A bare number fits a flight, but does not suggest one.
    pub(crate) fn has_shape_of(&self, id: ColumnId) -> bool {
        let has_shape = |text: &str| match id {
            ColumnId::FlightNumber => text.len() > 3 && codes::designator(text).is_some(),
            ColumnId::Carrier => codes::carrier(text).is_some(),
            ColumnId::Registration => is_clearly_registration(text) || codes::is_unassigned(text),
            _ => false,
        };
        let is_code = |text: &str| !text.contains(char::is_lowercase) && has_shape(text);
        !self.meaning.has_any(&PLACE_WORDS)
            && self.is_mostly(is_code)
            && self.texts().any(|it| !codes::is_unassigned(it.text()) && is_code(it.text()))
    }
}

/// Returns the calendar in each order of dates. Without a period, a date without a year gets an arbitrary one.
fn orders(calendar: &Calendar) -> impl Iterator<Item = Calendar> {
    let calendar = Calendar { period: Some((0, 365)), ..*calendar };
    [DateOrder::Dmy, DateOrder::Mdy, DateOrder::Ymd]
        .into_iter()
        .map(move |order| calendar.with(order))
}

/// Parses a date or a time in any order of dates, to recognise it.
pub(crate) fn any_moment(text: &str, calendar: &Calendar) -> Option<Moment> {
    orders(calendar).take(if has_order(text) { 3 } else { 1 }).find_map(|it| moment(text, &it))
}

/// Without a heading, `DAILY` is a word, and `RB-1234` a flight.
pub(crate) fn is_clearly_registration(text: &str) -> bool {
    let is_word = text.chars().all(char::is_alphabetic);
    let is_flight = text.contains('-') && codes::designator(text).is_some();
    codes::is_national_registration(text) && !is_word && !is_flight
}

/// Names several columns for a message.
pub(crate) fn names(fields: &[&Field<'_>]) -> String {
    match fields {
        [field] => field.name(),
        _ => {
            let own = |field: &&Field<'_>| field.short_name();
            format!("columns {}", fields.iter().map(own).collect::<Vec<_>>().join(" and "))
        }
    }
}

pub(crate) fn time_base_named(name: &str) -> Result<TimeBase> {
    TimeBase::find(name).ok_or_else(|| {
        invalid(&format!("time mode \"{name}\" is not utc, local, an offset or a time zone"))
    })
}

/// Returns the clock that the layout or the heading gives to a column.
pub(crate) fn own_base(field: &Field<'_>) -> Result<Option<TimeBase>> {
    let chosen = field.choices.time_mode.as_deref().map(time_base_named).transpose()?;
    Ok(chosen.or_else(|| field.meaning.base.clone()))
}
