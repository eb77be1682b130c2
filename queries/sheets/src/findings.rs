//! Collects the parts of a sheet that are not stored as written, and renders them as notices and errors.

use std::collections::BTreeSet;

use rotabase_values::error::{Remedy, SqlError, SqlState};
use rotabase_values::wording::{self, and_more, counted_plain};

use crate::layout::Layout;
use crate::report::{Answer, Choice, Question, Suggestion, Topic};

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
    /// The values that were stored, but may mean something else.
    pub(crate) doubts: List,
    pub(crate) warnings: Vec<SqlError>,
    pub(crate) suggestions: Vec<Suggestion>,
    pub(crate) confirmations: Vec<Suggestion>,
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

    pub(crate) fn has_open_questions(&self) -> bool {
        self.questions.iter().any(|question| !question.is_assumed)
    }

    /// Returns the error that lists the bad rows, if there are any.
    pub(crate) fn error(&self) -> Option<SqlError> {
        let mut error = self.first_problem.clone()?;
        if error.hint.is_none() {
            let hint = "Correct these rows, replace their values with LAYOUT, or skip them with ON_ERROR ignore.";
            error = error.with_hint(hint).with_remedy(Remedy::SkipErrors);
        }
        Some(if self.bad_rows > 1 { error.with_detail(self.problems.detail()) } else { error })
    }

    /// Returns the warnings and notices of a sheet that is stored.
    pub(crate) fn messages(&self, given: &Layout) -> Vec<SqlError> {
        let assumed = |question: &Question| {
            let message = format!("{}; the first of these readings was assumed", question.text);
            Topic::Question
                .message(SqlState::WARNING, message)
                .with_detail(choices(question, given))
        };
        let skipped = format!(
            "{} skipped due to errors",
            counted_plain(self.bad_rows, "row was", "rows were")
        );
        let lists = [
            self.problems
                .message(SqlState::WARNING, &skipped)
                .map(|it| it.with_remedy(Remedy::SkipErrors)),
            self.doubts.message(SqlState::WARNING, "check how these values were read"),
            self.ignored.message(SqlState::SUCCESSFUL_COMPLETION, "these parts are ignored"),
        ];
        self.questions
            .iter()
            .map(assumed)
            .chain(self.warnings.iter().cloned())
            .chain(lists.into_iter().flatten())
            .collect()
    }
}

pub(crate) fn choices(question: &Question, given: &Layout) -> String {
    let line = |Choice { text, answer }: &Choice| format!("- {text}: {}", answer.added_to(given));
    question.choices.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Returns the error that asks all open `questions`, if there are any.
pub(crate) fn asking(questions: &[Question], given: &Layout) -> Option<SqlError> {
    let open: Vec<&Question> = questions.iter().filter(|it| !it.is_assumed).collect();
    let error = |question: &Question| {
        crate::in_sheet(
            question.sheet.as_deref(),
            Topic::Question.message(question.state, question.text.clone()),
        )
    };
    let first = open.first()?;
    let detail = match open.as_slice() {
        [only] => choices(only, given),
        _ => {
            let numbered = (1..).zip(&open).map(|(number, it)| {
                format!("{number}. {}\n{}", error(it).message, choices(it, given))
            });
            format!(
                "The file raises {} questions.\n{}",
                open.len(),
                numbered.collect::<Vec<_>>().join("\n")
            )
        }
    };
    // If two answers concern one column, that of the earlier question is merged last and prevails.
    let layouts = open.iter().rev().filter(|it| it.is_ranked).filter_map(|it| {
        if let Answer::Layout(layout) = &it.choices.first()?.answer { Some(layout) } else { None }
    });
    // The first of several clocks is no likelier than the others, and a wrong one moves every leg.
    let layouts = layouts.filter(|it| !it.sets_time_mode());
    let (count, merged) = layouts.fold((0, given.clone()), |(count, mut merged), layout| {
        merged.merge(layout);
        (count + 1, merged)
    });
    let hint = match count {
        0 | 1 => {
            "Nothing was stored. Repeat the import with the option that answers each question."
                .to_owned()
        }
        _ => format!(
            "Nothing was stored. One LAYOUT option can answer several questions. Except for time \
             zones and uncertain tables, this one takes the first choice of each: {}",
            Answer::Layout(Box::new(merged))
        ),
    };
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
    format!(
        "\"{}{more}\"",
        text.chars()
            .take(QUOTED_MAX)
            .map(|it| if it.is_control() { ' ' } else { it })
            .collect::<String>()
    )
}

/// Joins the first names of a list.
pub(crate) fn listed<T: std::fmt::Display>(names: impl ExactSizeIterator<Item = T>) -> String {
    const NAMED_MAX: usize = 20;
    wording::listed(names, NAMED_MAX)
}
