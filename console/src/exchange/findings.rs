//! Accounts for the parts of a table's file that are not stored as they are written: ignored parts, values that needed
//! an interpretation, and problems that refuse the import.

use std::collections::BTreeSet;

use rotabase_database::session::{Notice, Severity};
use rotabase_queries::error::{SqlError, SqlState};

/// The maximum number of findings of one kind that are listed for a sheet.
const LISTED_MAX: usize = 50;

/// The maximum number of characters that are quoted of a cell.
const QUOTED_MAX: usize = 60;

/// The first findings of one kind, and the number of all.
#[derive(Debug, Default)]
pub(super) struct List {
    lines: Vec<String>,
    count: usize,
}

impl List {
    /// Adds a finding, unless it is already listed. The legs of a timetable's row cause the same one.
    pub(super) fn add(&mut self, line: String) {
        if !self.lines.contains(&line) {
            self.count += 1;
            self.lines.extend(Some(line).filter(|_| self.count <= LISTED_MAX));
        }
    }

    fn detail(&self) -> String {
        let more =
            (self.count > LISTED_MAX).then(|| format!("and {} more", self.count - LISTED_MAX));
        self.lines.iter().cloned().chain(more).collect::<Vec<_>>().join("\n")
    }
}

/// The findings of one sheet or CSV file.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) ignored: List,
    pub(super) interpreted: List,
    /// The airports whose local times cannot be converted.
    pub(super) missing_zones: BTreeSet<String>,
    first_problem: Option<SqlError>,
    problems: List,
}

impl Findings {
    pub(super) fn problem(&mut self, error: SqlError) {
        self.problems.add(error.message.clone());
        self.first_problem.get_or_insert(error);
    }

    /// Returns the errors that refuse the import.
    pub(super) fn errors(&self) -> Vec<SqlError> {
        let zones = (!self.missing_zones.is_empty()).then(|| {
            let subject =
                if self.missing_zones.len() == 1 { "airport has" } else { "airports have" };
            let codes =
                self.missing_zones.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            SqlError::new(
                SqlState::INVALID_DATETIME_FORMAT,
                format!("{subject} no time zone: {codes}"),
            )
            .with_detail("A local time needs the airport's time zone or a column with its offset.")
            .with_hint("Register the airports, and set airports.time_zone.")
        });
        let problem = self.first_problem.clone().map(|first| match self.problems.count {
            1 => first,
            _ => first.with_detail(self.problems.detail()),
        });
        zones.into_iter().chain(problem).collect()
    }

    pub(super) fn notices(&self) -> Vec<Notice> {
        let lists = [
            (
                &self.interpreted,
                Severity::Warning,
                SqlState::WARNING,
                "check how these values were read",
            ),
            (
                &self.ignored,
                Severity::Notice,
                SqlState::SUCCESSFUL_COMPLETION,
                "these parts are ignored",
            ),
        ];
        let notice = |(list, severity, state, message): (&List, _, _, &str)| {
            (list.count > 0).then(|| Notice {
                severity,
                error: SqlError::new(state, message).with_detail(list.detail()),
            })
        };
        lists.into_iter().filter_map(notice).collect()
    }
}

/// Returns a notice without details.
pub(super) fn notice(message: String) -> Notice {
    Notice {
        severity: Severity::Notice,
        error: SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message),
    }
}

/// Returns the first error, with the others in its detail.
pub(super) fn combined(errors: Vec<SqlError>) -> Option<SqlError> {
    errors.into_iter().reduce(|mut first, other| {
        let lines = [first.detail.take(), Some(other.message), other.detail];
        first.with_detail(lines.into_iter().flatten().collect::<Vec<_>>().join("\n"))
    })
}

/// Quotes the beginning of a cell's text.
pub(super) fn quoted(text: &str) -> String {
    let more = if text.chars().nth(QUOTED_MAX).is_some() { "…" } else { "" };
    format!("\"{}{more}\"", text.chars().take(QUOTED_MAX).collect::<String>())
}
