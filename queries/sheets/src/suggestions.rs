//! Warns about a reading that is valid but probably wrong, and offers the layout that corrects it.
//!
//! A question would refuse files that earlier releases load.
//!
//! For the same reason, the console's routes only warn of ambiguity. Its import form asks, because planners confirm a
//! preselected choice without reading it. Aircraft types are translated only on request, because the stored rows may
//! use the file's spelling.

use rotabase_values::error::{SqlError, error};

use crate::layout::Layout;
use crate::report::{Answer, Choice, Suggestion};
use crate::sheet::Sheet;
use crate::tables::Table;

/// The maximum number of values that one offered layout replaces or skips.
pub(crate) const VALUES_MAX: usize = 100;

/// Ends the detail of a warning whose layout skips rows.
pub(crate) const SKIPPING_KEEPS: &str =
    "Skipping deletes no stored rows, except for the flights of a complete schedule.";

impl Sheet<'_> {
    /// Records a warning, whose hint will offer `choice`.
    pub(crate) fn suggest(&self, warning: SqlError, choice: Choice) {
        self.findings.borrow_mut().suggestions.push(Suggestion::new(self.name, warning, choice));
    }
}

impl Suggestion {
    pub(crate) fn new(sheet: Option<&str>, warning: SqlError, choice: Choice) -> Self {
        let warning = crate::in_sheet(sheet, warning);
        Self { sheet: sheet.map(str::to_owned), warning, choice, translates_types: false }
    }

    /// Offers to load a skipped sheet that has the required columns of `table`.
    pub(crate) fn to_load(sheet: Option<&str>, table: &Table) -> Self {
        let title = table.title;
        let layout = Layout { table: Some(table.name.to_owned()), ..Layout::default() };
        let answer = Answer::Layout(Box::new(layout.for_sheet(sheet)));

        let warning = error!(WARNING, "the rows are skipped, but have the columns of {title}");
        Self::new(sheet, warning, Choice { text: format!("Load the sheet as {title}"), answer })
    }
}

/// Writes the hints, and returns the warnings. A statement has only one layout, so each hint includes the `given` one.
pub(crate) fn finish(suggestions: &mut [Suggestion], given: &Layout) -> Vec<SqlError> {
    // Translating the types of only one sheet would separate a fleet from its legs.
    let mut translations = Layout::default();
    for suggestion in suggestions.iter().filter(|it| it.translates_types) {
        translations.merge(suggestion.choice.answer.layout().unwrap_or(&Layout::default()));
    }

    let mut warnings = Vec::new();
    for Suggestion { warning, choice, translates_types, .. } in suggestions {
        if *translates_types {
            choice.answer = Answer::Layout(Box::new(translations.clone()));
        }

        warning.hint = Some(format!("{} with {}", choice.text, choice.answer.added_to(given)));
        warnings.push(warning.clone());
    }
    warnings
}
