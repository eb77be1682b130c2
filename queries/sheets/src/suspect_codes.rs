//! Warns about the cells that are stored as codes, but match no other data: `TBA`, or `A320` in place of `320`.

use rotabase_values::error::error;

use crate::field::{Distinct, Field};
use crate::findings::listed;
use crate::layout::ColumnLayout;
use crate::report::Suggestion;
use crate::sheet::Sheet;
use crate::suggestions::{SKIPPING_KEEPS, VALUES_MAX};
use crate::tables::{Column, ColumnId, Kind, Usage};
use crate::values::aircraft_types::iata_code;

/// The words for a value that is still undecided.
const UNDECIDED: [&str; 2] = ["TBA", "TBD"];

/// Further such words. Most are also the codes of small airports, so they count only where a cell may be empty.
const UNDECIDED_IF_OPTIONAL: [&str; 7] = ["TBC", "TBN", "ANY", "ALL", "NIL", "UNK", "OPEN"];

/// Returns whether a cell states that its value is undecided.
pub(crate) fn is_undecided(column: &Column, text: &str) -> bool {
    let is_among = |words: &[&str]| words.iter().any(|it| it.eq_ignore_ascii_case(text));
    is_among(&UNDECIDED) || (column.usage != Usage::Required && is_among(&UNDECIDED_IF_OPTIONAL))
}

/// Returns the values that the layout has not chosen as replacements.
fn unconfirmed<'f, 'g>(field: &'f Field<'g>) -> impl Iterator<Item = &'f Distinct<'g>> {
    field.texts().filter(|value| !field.choices.values.values().any(|it| it == value.text()))
}

impl Sheet<'_> {
    pub(crate) fn check_codes(&self) {
        for field in self.read_fields() {
            let Some(column) = field.column() else { continue };
            let stores_any_word = match column.kind {
                Kind::Airport | Kind::AircraftType => true,
                Kind::Registration => column.usage == Usage::Required,
                _ => column.id == ColumnId::OperatingCarrier,
            };

            if stores_any_word {
                self.check_undecided(field, column);
            }
            if column.kind == Kind::AircraftType {
                self.check_type_spellings(field);
            }
        }
    }

    fn check_undecided(&self, field: &Field<'_>, column: &Column) {
        let undecided = unconfirmed(field).filter(|it| is_undecided(column, it.text()));
        let undecided: Vec<_> = undecided.take(VALUES_MAX).collect();
        let Some(first) = undecided.first() else { return };

        let (name, example) = (field.name(), self.example(field, first.row));
        let mut warning =
            error!(WARNING, "{name} has {example}, which is read as a code but may mean undecided");
        let texts = undecided.iter().map(|it| it.text().to_owned());
        let mut choices = ColumnLayout::default();
        let action = if column.usage == Usage::Required {
            warning = warning.with_detail(SKIPPING_KEEPS);
            choices.skip.extend(texts);
            "Skip these rows"
        } else {
            choices.values.extend(texts.map(|it| (it, String::new())));
            "Read these cells as empty"
        };
        self.suggest(warning, self.choice_for(action, &[field], &choices));
    }

    /// Offers no layout, because translating only the file would separate the fleet from its legs.
    fn warn_of_stored_spellings<'c>(
        &self,
        field: &Field<'_>,
        codes: impl Iterator<Item = &'c str>,
    ) {
        let changes: Vec<_> =
            codes.filter_map(|it| Some(format!("{it} to {}", iata_code(it)?))).collect();
        if changes.is_empty() {
            return;
        }

        let (name, changes) = (field.name(), listed(changes.iter()));
        let hint =
            format!("Change {changes} in the file, and in legs, airplanes and ground_time_rules.");
        self.warn(
            error!(WARNING, "{name} and stored rows have aircraft types that are not IATA codes")
                .with_detail("They match each other, but SSIM cannot represent such legs.")
                .with_hint(hint),
        );
    }

    fn check_type_spellings(&self, field: &Field<'_>) {
        let known = unconfirmed(field).filter_map(|it| Some((it, self.types.code_for(it.text())?)));
        let (stored, known): (Vec<_>, Vec<_>) =
            known.take(VALUES_MAX).partition(|(it, code)| it.text().eq_ignore_ascii_case(code));
        self.warn_of_stored_spellings(field, stored.iter().map(|(_, code)| *code));
        let Some((first, code)) = known.first() else { return };

        let (name, example) = (field.name(), self.example(field, first.row));
        let detail = format!(
            "{} and {code} count as different types, and SSIM cannot represent the legs of the \
             former. The fleet, the legs and the ground time rules must use the same codes. \
             The layout changes {}.",
            first.text(),
            listed(known.iter().map(|(it, code)| format!("{} to {code}", it.text())))
        );
        let warning =
            error!(WARNING, "{name} has aircraft types that are not IATA codes, such as {example}");

        let values = known.iter().map(|(it, code)| (it.text().to_owned(), (*code).to_owned()));
        let choices = ColumnLayout { values: values.collect(), ..ColumnLayout::default() };
        let choice = self.choice_for("Translate them to IATA codes", &[field], &choices);
        let mut suggestion = Suggestion::new(self.name, warning.with_detail(detail), choice);
        suggestion.translates_types = true;
        self.findings.borrow_mut().suggestions.push(suggestion);
    }
}
