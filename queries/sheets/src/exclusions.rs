//! Asks about the rows that may not apply: hidden or struck-through ones, those with a status, and those below a line
//! of text.

use rotabase_values::wording::counted_plain;

use crate::field::{Distinct, Field};
use crate::findings::{listed, quoted};
use crate::layout::{ColumnLayout, IGNORED, Layout, VALUES_MAX};
use crate::report::Choice;
use crate::sheet::Sheet;
use crate::tables::ColumnId;
use crate::unused::OFFERED_MAX;
use crate::words::folded;

/// Returns whether a value marks its row as not operating.
fn is_cancelled(text: &str) -> bool {
    let text = folded(text);
    matches!(text.as_str(), "cnl" | "cnx" | "cxl" | "xld" | "deleted" | "inactive" | "suspended")
        || ["cancel", "annul", "anulad", "gestrichen"].iter().any(|it| text.starts_with(it))
}

fn is_false(text: &str) -> bool {
    matches!(folded(text).trim_start_matches('0'), "" | "n" | "no" | "false")
}

impl Sheet<'_> {
    pub(crate) fn check_hidden_rows(&self) {
        let mut hidden = self
            .rows
            .iter()
            .map(|row| self.grid.lines[*row])
            .filter(|line| self.grid.is_hidden(*line));
        let Some(first) = hidden.next().filter(|_| self.layout.hidden_rows.is_none()) else {
            return;
        };
        let text = format!(
            "{} hidden or filtered out",
            counted_plain(hidden.count() + 1, "row is", "rows are")
        );
        let choice = |verb: &str, loads| {
            self.choice(
                format!("{verb} the hidden rows, such as line {first}"),
                Layout { hidden_rows: Some(loads), ..Layout::default() },
            )
        };
        let mut choices = vec![choice("Load", true)];
        choices.extend((!self.is_whole_schedule()).then(|| choice("Skip", false)));
        self.ask(text, choices);
    }

    /// Asks about struck-through rows, which planners use for cancelled flights and for finished work alike.
    pub(crate) fn check_struck_rows(&self) {
        if self.layout.struck_rows.is_some() {
            return;
        }
        let mut struck = self.rows.iter().filter(|row| self.is_struck(**row));
        let Some(first) = struck.next().map(|row| self.grid.lines[*row]) else { return };
        let rows = counted_plain(struck.count() + 1, "row has", "rows have");
        let choice = |verb: &str, loads| {
            let layout = Layout { struck_rows: Some(loads), ..Layout::default() };
            self.choice(format!("{verb} these rows, such as line {first}"), layout)
        };
        let choices = vec![choice("Load", true), choice("Skip", false)];
        let text = format!("{rows} struck-through values");
        self.ask(text, choices);
    }

    /// Asks whether to load a sheet whose name marks its rows as not operating.
    pub(crate) fn check_name(&self) {
        let is_suspect = |name: &&str| {
            let mut words = name.split(|it: char| !it.is_alphanumeric());
            words.any(|it| is_cancelled(it) || it.eq_ignore_ascii_case("old"))
        };
        if self.layout.table.is_none() && self.name.as_ref().is_some_and(is_suspect) {
            self.ask_to_load(
                "the name of the sheet suggests that its rows do not apply".to_owned(),
            );
        }
    }

    /// Asks whether the sheet is loaded or skipped.
    pub(crate) fn ask_to_load(&self, text: String) {
        let layout = Layout { table: Some(self.table.name.to_owned()), ..Layout::default() };
        let choices =
            [self.choice("Load the sheet", layout)].into_iter().chain(self.choice_to_skip());
        self.ask(text, choices.collect());
    }

    /// Returns the choice to skip a sheet of a workbook.
    pub(crate) fn choice_to_skip(&self) -> Option<Choice> {
        let layout = Layout { table: Some(IGNORED.to_owned()), ..Layout::default() };
        self.name.map(|_| self.choice("Skip the sheet", layout))
    }

    /// Asks about a line of text above a data row, which may be the title of a section such as "Cancelled flights".
    pub(crate) fn ask_about_text_row(&self, row: usize) {
        let (line, text) =
            (self.grid.lines[row], self.grid.texts(row).next().unwrap_or_default().1);
        let choice = self.choice(
            "Ignore such lines, and load the rows below them like all others",
            Layout { text_rows: Some(false), ..Layout::default() },
        );
        let text = quoted(text);
        self.ask(
            format!("line {line} has only {text}, which may apply to the rows below it"),
            vec![choice],
        );
    }

    /// Asks which rows apply, if an unused column has statuses that matter. Returns whether it has asked.
    pub(crate) fn check_status(&self, field: &Field<'_>) -> bool {
        let (meaning, is_open) = (&field.meaning, field.choices.skip.is_empty());
        let is_suspect = |value: &&Distinct<'_>| match () {
            () if is_open && meaning.has_any(&["cancelled", "stops"]) => !is_false(value.text()),
            () if is_open && meaning.has("active") => is_false(value.text()),
            () => is_cancelled(value.text()) || self.is_code_share(value.text()),
        };
        let suspects: Vec<_> = field.texts().filter(is_suspect).take(VALUES_MAX).collect();
        let groups: Vec<Vec<&Distinct<'_>>> = match suspects.len() {
            0 if is_open && meaning.has("status") && field.texts().nth(1).is_some() => {
                field.texts().take(OFFERED_MAX).map(|it| vec![it]).collect()
            }
            0 => return false,
            _ => vec![suspects],
        };

        let mut choices = vec![self.choice_to_ignore(field, "load all rows")];
        choices.extend(groups.iter().map(|it| self.choice_to_skip_rows(field, it)));
        let (name, example) = (field.name(), self.example(field, groups[0][0].row));
        self.ask(format!("{name} may exclude rows, such as that with {example}"), choices);
        true
    }

    /// Returns whether a value marks a flight as another airline's, which would otherwise need an airplane.
    fn is_code_share(&self, text: &str) -> bool {
        let is_mark = |it: String| it.starts_with("codeshare") || it.starts_with("operatedby");
        self.table.has_legs() && !self.has(ColumnId::OperatingCarrier) && is_mark(folded(text))
    }

    /// Returns the choice to skip the rows that have one of the `values` of a field.
    pub(crate) fn choice_to_skip_rows(
        &self,
        field: &Field<'_>,
        values: &[&Distinct<'_>],
    ) -> Choice {
        let rows = counted_plain(values.iter().map(|it| it.count).sum::<usize>(), "row", "rows");
        let texts = listed(values.iter().map(|it| quoted(it.text())));
        let skip = values.iter().map(|it| it.text().to_owned()).collect();
        let choices = ColumnLayout { skip, ..ColumnLayout::default() };
        self.choice_for(format!("Skip {rows} with {texts} in {}", field.name()), &[field], &choices)
    }
}
