//! Collects the parts of a sheet that are not stored as written, and renders them as notices and errors.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_values::error::{Remedy, SqlError, SqlState};
use rotabase_values::wording::{self, and_more, counted_plain};

use super::given_days::Effect;
use super::{Choice, Question, Topic};
use crate::error::in_sheet;
use crate::options::layout::Layout;

/// The maximum number of lines in a list.
pub(crate) const LISTED_MAX: usize = 50;

/// The maximum number of bad rows that a report has with their errors.
const BAD_LINES_MAX: usize = 10_000;

/// The maximum number of characters quoted from a cell.
const QUOTED_MAX: usize = 40;

/// The first lines of a list, and the number of the others.
#[derive(Debug, Default)]
pub(crate) struct List {
    lines: Vec<String>,
    more: usize,
}

impl List {
    /// Adds a line, unless the list has it already. The legs of a timetable's row have the same findings.
    pub(crate) fn add(&mut self, line: impl FnOnce() -> String) {
        if self.lines.len() >= LISTED_MAX {
            self.more += 1;
        } else if let Some(line) = Some(line()).filter(|line| !self.lines.contains(line)) {
            self.lines.push(line);
        }
    }

    /// Adds a line even to a full list. Each column adds at most one, so the width of a sheet limits their number.
    pub(crate) fn add_column(&mut self, line: String) {
        self.lines.push(line);
    }

    pub(crate) fn first(&self) -> Option<&str> {
        self.lines.first().map(String::as_str)
    }

    pub(crate) fn detail(&self) -> String {
        let more = and_more(self.more);
        self.lines.iter().cloned().chain(more).collect::<Vec<_>>().join("\n")
    }

    /// Returns a message with the list as its detail, unless the list is empty.
    pub(crate) fn message(&self, state: SqlState, text: &str) -> Option<SqlError> {
        self.first().map(|_| SqlError::new(state, text).with_detail(self.detail()))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The sentences that state how times and dates were read.
    pub(crate) readings: List,
    /// The one of these sentences that states the days of a timetable.
    pub(crate) days: Option<String>,
    /// The clocks in which times were read, such as `UTC`.
    pub(crate) time_modes: BTreeSet<String>,
    pub(crate) ignored: List,
    pub(crate) given_days: Effect,
    /// Whether a question concerns a change of the clocks, which many rows can raise.
    pub(crate) has_clock_change: bool,
    /// The causes for which cells are bad, by the index of their field and the id of their value.
    pub(crate) refused: BTreeMap<usize, BTreeMap<usize, String>>,
    pub(crate) questions: Vec<Question>,
    /// The number of bad rows, their errors, and the first one.
    pub(crate) bad_rows: u64,
    /// The line and the error of the first bad rows.
    pub(crate) bad_lines: Vec<(u32, String)>,
    problems: List,
    first_problem: Option<SqlError>,
}

impl Findings {
    pub(crate) fn bad_row(&mut self, line: u32, error: SqlError) {
        if self.bad_lines.len() < BAD_LINES_MAX {
            self.bad_lines.push((line, error.message.clone()));
        }
        self.bad_rows += 1;
        self.problems.add(|| error.message.clone());
        self.first_problem.get_or_insert(error);
    }

    /// Returns the error that lists the bad rows, if there are any.
    pub(crate) fn error(&self) -> Option<SqlError> {
        let mut error = self.first_problem.clone()?;
        if error.hint.is_none() {
            let hint = "Correct these rows, replace their values or ignore the column with LAYOUT, \
                or skip them with ON_ERROR ignore.";
            error = error.with_hint(hint).with_remedy(Remedy::SkipErrors);
        }
        Some(if self.bad_rows > 1 { error.with_detail(self.problems.detail()) } else { error })
    }

    /// Returns the lists of skipped rows and ignored parts, for a sheet that is stored.
    pub(crate) fn messages(&self) -> impl Iterator<Item = SqlError> {
        let skipped = format!(
            "{} skipped due to errors",
            counted_plain(self.bad_rows, "row was", "rows were")
        );
        let lists = [
            self.problems
                .message(SqlState::WARNING, &skipped)
                .map(|it| it.with_remedy(Remedy::SkipErrors)),
            self.ignored.message(SqlState::SUCCESSFUL_COMPLETION, "these parts are ignored"),
        ];
        lists.into_iter().flatten()
    }
}

fn choices(question: &Question, given: &Layout) -> String {
    let line = |Choice { text, answer }: &Choice| format!("- {text}: {}", answer.added_to(given));
    question.choices.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Returns the error that asks all `questions`, if there are any.
pub(crate) fn asking(questions: &[Question], given: &Layout) -> Option<SqlError> {
    let error = |it: &Question| {
        in_sheet(it.sheet.as_deref(), Topic::Question.message(it.state, it.text.clone()))
    };
    let first = questions.first()?;
    let detail = match questions {
        [only] => choices(only, given),
        _ => {
            let numbered = (1..).zip(questions).map(|(number, it)| {
                format!("{number}. {}\n{}", error(it).message, choices(it, given))
            });
            format!(
                "The file raises {} questions.\n{}",
                questions.len(),
                numbered.collect::<Vec<_>>().join("\n")
            )
        }
    };
    let mut hint =
        "Nothing was stored. Repeat the import with the option that answers each question."
            .to_owned();
    let layouts =
        questions.iter().filter(|it| it.choices.iter().any(|it| it.answer.layout().is_some()));
    if layouts.count() > 1 {
        hint.push_str(
            " Merge several layouts into one, or pass one of them to get the others with it.",
        );
    }
    Some(error(first).with_detail(detail).with_hint(hint))
}

/// Returns the first error, with the others in its detail.
pub(crate) fn combined(errors: impl Iterator<Item = SqlError>) -> Option<SqlError> {
    errors.reduce(|mut first, other| {
        let lines = [first.detail.take(), Some(other.message), other.detail];
        first.with_detail(lines.into_iter().flatten().collect::<Vec<_>>().join("\n"))
    })
}

/// Quotes the beginning of a cell's text.
pub(crate) fn quoted(text: &str) -> String {
    let more = if text.chars().nth(QUOTED_MAX).is_some() { "…" } else { "" };
    let shown = text.chars().take(QUOTED_MAX).map(|it| if it.is_control() { ' ' } else { it });
    format!("\"{}{more}\"", shown.collect::<String>())
}

/// Joins the first names of a list.
pub(crate) fn listed<T: std::fmt::Display>(names: impl ExactSizeIterator<Item = T>) -> String {
    const NAMED_MAX: usize = 20;
    wording::listed(names, NAMED_MAX)
}
