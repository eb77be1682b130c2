//! Describes how a file was read, as data. The notices and errors of `COPY schedule` have the same content as text.

mod findings;
mod given_days;

use std::collections::BTreeSet;
use std::fmt;

pub(crate) use findings::{Findings, List, asking, combined, listed, quoted};
pub use given_days::given_days;
pub(crate) use given_days::{Effect, PeriodUse};
use rotabase_engine::schedule::AirportCode;
use rotabase_values::error::{SqlError, SqlState};

use crate::formats::format::Format;
use crate::options::layout::{CODE_PLACEHOLDER, Layout, VALUES_MAX, ZONE_PLACEHOLDER};
use crate::options::{DateOrder, TimeMode};
use crate::tables::{Column, Table};

/// The kinds of messages whose content a [`Report`] also has. A message names its kind in the field `constraint`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    /// A notice that states how a file or a sheet was read, and needs no attention.
    Reading,
    /// The error that asks the open questions.
    Question,
}

impl Topic {
    fn name(self) -> &'static str {
        match self {
            Self::Reading => "file_reading",
            Self::Question => "file_question",
        }
    }

    /// Creates a message of this kind.
    pub fn message(self, state: SqlState, text: String) -> SqlError {
        SqlError { constraint: Some(self.name().to_owned()), ..SqlError::new(state, text) }
    }

    /// Returns whether a message is of this kind.
    pub fn is_of(self, message: &SqlError) -> bool {
        message.constraint.as_deref() == Some(self.name())
    }
}

/// The reading of a file, as far as it got.
#[derive(Clone, Debug)]
pub struct Report {
    /// The type of the file.
    pub format: Format,
    /// The sheets that have content, in the file's order. A CSV file has one, and SSIM files and messages have none.
    pub sheets: Vec<SheetReport>,
    /// The first and the last date of the sheets' flights, as `2027-03-28`, if they have any.
    pub flight_dates: Option<(String, String)>,
    /// The open questions.
    pub questions: Vec<Question>,
    /// The layout that reads the same headings in the same way.
    pub layout: Layout,
    /// The clocks in which the sheets' times were read, such as `UTC` or `local time`.
    pub time_modes: BTreeSet<String>,
    /// The name of each timetable's sheet, and a sentence with examples of its days of operation.
    pub days_as_read: Vec<(Option<String>, String)>,
}

impl Report {
    /// Returns the report of a file of which only the type is known.
    pub fn new(format: Format) -> Self {
        Self {
            format,
            sheets: Vec::new(),
            flight_dates: None,
            questions: Vec::new(),
            layout: Layout::default(),
            time_modes: BTreeSet::new(),
            days_as_read: Vec::new(),
        }
    }

    /// Adds the findings about the sheet at `index`.
    pub(crate) fn add_findings(
        &mut self,
        index: usize,
        name: Option<&str>,
        mut findings: Findings,
    ) {
        for sheet in self.sheets.iter_mut().filter(|it| it.index == index) {
            sheet.counts.skipped = findings.bad_rows;
            sheet.bad_lines = std::mem::take(&mut findings.bad_lines);
        }
        self.questions.extend(findings.questions);
        self.time_modes.extend(findings.time_modes);
        self.days_as_read.extend(findings.days.map(|it| (name.map(str::to_owned), it)));
    }
}

/// The reading of a sheet or a CSV file.
#[derive(Clone, Debug)]
pub struct SheetReport {
    /// The 0-based position among the workbook's sheets.
    pub index: usize,
    /// The name, or `None` for a CSV file.
    pub name: Option<String>,
    /// The table, or the reason why the sheet is skipped. The reason completes "it is skipped, because …".
    pub table: Result<&'static Table, &'static str>,
    /// The columns that have a heading or values.
    pub headings: Vec<HeadingReport>,
    /// The rows that the database has stored.
    pub counts: Counts,
    /// The line and the error of the first rows that the reader has skipped.
    pub bad_lines: Vec<(u32, String)>,
}

/// The effect of one sheet. The rows of a timetable count as their legs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The number of copied rows.
    pub rows: u64,
    /// The number of rows that the table gained.
    pub new: u64,
    /// The number of existing rows that got other values.
    pub changed: u64,
    /// The number of rows that `ON_ERROR ignore` has skipped. They are not among `rows`.
    pub skipped: u64,
    /// The number of legs whose days were removed from an exported timetable. They are not among `rows`.
    pub cancelled: u64,
}

impl Counts {
    /// Returns the counts of a sheet without skipped rows.
    pub fn stored(rows: u64, new: u64, changed: u64) -> Self {
        Self { rows, new, changed, skipped: 0, cancelled: 0 }
    }
}

/// The reading of one column.
#[derive(Clone, Debug)]
pub struct HeadingReport {
    /// The 0-based position in the row.
    pub at: usize,
    /// The key of the column in [`Layout::columns`].
    pub key: String,
    /// The heading, which may be empty.
    pub text: String,
    /// The first value below the heading.
    pub sample: String,
    /// The table's column, unless the values are ignored.
    pub column: Option<&'static Column>,
}

/// A fact that the file leaves open.
#[derive(Clone, Debug)]
pub struct Question {
    /// The name of the sheet, or `None` for a CSV file.
    pub sheet: Option<String>,
    /// The SQLSTATE of the error that asks it.
    pub state: SqlState,
    /// The missing fact, in the style of an error message. It names the column.
    pub text: String,
    /// The possible answers. There is at least one.
    pub choices: Vec<Choice>,
    /// The positions of the unused columns, if this is the one question about all of them. Its first choice ignores them.
    pub suspects: Vec<usize>,
}

impl Question {
    pub(crate) fn new(sheet: Option<&str>, text: String, choices: Vec<Choice>) -> Self {
        let (sheet, state) = (sheet.map(str::to_owned), SqlState::BAD_COPY_FILE_FORMAT);
        Self { sheet, state, text, choices, suspects: Vec::new() }
    }

    /// Returns whether an answer other than an example has a choice for the column with a key.
    pub(crate) fn concerns(&self, key: &str) -> bool {
        let answers = self.choices.iter().map(|it| &it.answer);
        let layouts =
            answers.filter(|it| matches!(it, Answer::Layout(_))).filter_map(Answer::layout);
        layouts.flat_map(|it| it.sheets.values().chain([it])).any(|it| it.columns.contains_key(key))
    }
}

/// One answer to a question.
#[derive(Clone, Debug)]
pub struct Choice {
    /// The meaning of the answer, with an example from the file, as a sentence without its full stop.
    pub text: String,
    /// The option that gives the answer.
    pub answer: Answer,
}

impl Choice {
    pub(crate) fn new(text: impl Into<String>, answer: Answer) -> Self {
        Self { text: text.into(), answer }
    }
    /// Marks the layout as an example, which the user must adapt.
    pub(crate) fn into_example(self) -> Self {
        match self.answer {
            Answer::Layout(layout) => Self { answer: Answer::LayoutLike(layout), ..self },
            _ => self,
        }
    }
}

/// An option that decides a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// `TIME_MODE` with this value.
    TimeMode(TimeMode),
    /// `DATE_ORDER` with this value.
    DateOrder(DateOrder),
    /// These choices, [merged](Layout::merge) into `LAYOUT`.
    Layout(Box<Layout>),
    /// Choices like these in `LAYOUT`, with values that the user knows.
    LayoutLike(Box<Layout>),
    /// `CARRIER` with a value that the user knows.
    Carrier,
    /// `DATE` or `PERIOD` with a value that the user knows.
    Days,
    /// `HORIZON` with a value that the user knows.
    Horizon,
    /// The time zones of these airports, stored or in `LAYOUT`.
    Zones(Vec<AirportCode>),
}

fn zones_to_fill_in(airports: &[AirportCode]) -> Layout {
    let zones = airports.iter().map(|it| (it.to_string(), ZONE_PLACEHOLDER.to_owned()));
    Layout { zones: zones.take(VALUES_MAX).collect(), ..Layout::default() }
}

impl Answer {
    /// Formats the answer for a statement with the `given` layout, which a pasted layout replaces.
    pub(crate) fn added_to(&self, given: &Layout) -> String {
        let mut whole = given.clone();
        match self {
            Self::Layout(layout) | Self::LayoutLike(layout) => whole.merge(layout),
            Self::Zones(airports) => whole.merge(&zones_to_fill_in(airports)),
            _ => return self.to_string(),
        }
        Self::Layout(Box::new(whole)).to_string()
    }

    pub(crate) fn layout(&self) -> Option<&Layout> {
        match self {
            Self::Layout(layout) | Self::LayoutLike(layout) => Some(layout),
            _ => None,
        }
    }
}

/// Formats the answer as an option of `COPY schedule`. A value that only the user knows is a placeholder, which the
/// statement refuses.
impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TimeMode(mode) => write!(f, "TIME_MODE {}", mode.name()),
            Self::DateOrder(order) => write!(f, "DATE_ORDER {}", order.name()),
            Self::Layout(layout) | Self::LayoutLike(layout) => {
                write!(f, "LAYOUT '{}'", layout.to_string().replace('\'', "''"))
            }
            Self::Carrier => write!(f, "CARRIER '{CODE_PLACEHOLDER}'"),
            Self::Days => f.write_str("DATE 'YYYY-MM-DD' or PERIOD 'YYYY-MM-DD/YYYY-MM-DD'"),
            Self::Horizon => f.write_str("HORIZON 'YYYY-MM-DD'"),
            Self::Zones(airports) => write!(f, "LAYOUT '{}'", zones_to_fill_in(airports)),
        }
    }
}
