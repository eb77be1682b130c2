//! Warns about the unused columns without which the rows are valid, but describe another schedule.

use rotabase_values::error::error;

use crate::field::{Field, Role};
use crate::layout::ColumnLayout;
use crate::sheet::Sheet;
use crate::tables::{ColumnId, Kind};
use crate::unused::OFFERED_MAX;
use crate::values::aircraft_types::is_common_type;
use crate::values::{codes, whole_number};
use crate::words::folded;

fn is_true(text: &str) -> bool {
    matches!(folded(whole_number(text)).as_str(), "y" | "yes" | "t" | "true" | "x" | "1" | "ja")
        || text == "*"
}

fn names_code_share(text: &str) -> bool {
    let text = folded(text);
    text.contains("codeshare") || text.starts_with("operatedby")
}

impl Sheet<'_> {
    /// Warns if the rows lose a fact with an unused field. `example` quotes one of its cells.
    pub(crate) fn warn_if_lost(&self, field: &Field<'_>, example: &str) {
        if matches!(field.role, Role::Used(_) | Role::Ignored) {
            return;
        }
        if self.has_lost_types(field) {
            return self.warn_of_types(field, example);
        }
        self.warn_of_code_shares(field);

        let Role::Unfit(column) = field.role else { return };
        let matters = match column.kind {
            // "Type" can also be the kind of a service.
            Kind::AircraftType => field.meaning.words != ["type"],
            Kind::Registration | Kind::BlockTime | Kind::Offset => true,
            _ => column.id == ColumnId::OperatingCarrier && field.choices.skip.is_empty(),
        };
        if matters {
            let (name, kind) = (field.name(), column.title());
            self.doubt(|| {
                format!(
                    "{name} is ignored, because values such as {example} are not of the kind {kind}"
                )
            });
        }
    }

    /// Returns whether a field has aircraft types, and no used one does.
    fn has_lost_types(&self, field: &Field<'_>) -> bool {
        let has_types = |field: &Field<'_>| {
            field.is_mostly(is_common_type) && field.texts().any(|it| is_common_type(it.text()))
        };
        // Flight numbers and times such as 737 look like types.
        let is_explained = matches!(field.role, Role::Twin(it) if it.id != ColumnId::AircraftType);
        if self.table.get(ColumnId::AircraftType).is_none() || is_explained {
            return false;
        }
        if let Some(used) = self.field(ColumnId::AircraftType).filter(|it| !it.is_empty()) {
            return used.choices.column.is_none() && !has_types(used) && has_types(field);
        }

        // The name of a rarer type still has a digit.
        let is_named = field.meaning.has_any(&["type", "fleet"]);
        has_types(field) || (is_named && field.is_mostly(|it| it.contains(char::is_numeric)))
    }

    fn warn_of_types(&self, field: &Field<'_>, example: &str) {
        let names = field.texts().filter(|it| codes::aircraft_type(it.text()).is_none());
        let values = names.take(OFFERED_MAX).map(|it| (it.text().to_owned(), "CODE".to_owned()));
        let choices = ColumnLayout {
            values: values.collect(),
            ..ColumnLayout::named(ColumnId::AircraftType.name())
        };
        let remedy = if choices.values.is_empty() {
            "To read it, add"
        } else {
            "To read it, give each name a code of up to four characters, as in"
        };

        let (name, answer) = (field.name(), self.choice_for("", &[field], &choices).answer);
        self.warn(
            error!(WARNING, "{name} is ignored, but may have aircraft types, such as {example}")
                .with_detail("Without it, legs of different types can share an airplane.")
                .with_hint(format!("{remedy} {answer}")),
        );
    }

    /// Warns if a field marks rows as code shares, and these have no operating carrier.
    fn warn_of_code_shares(&self, field: &Field<'_>) {
        let has_operators = self.field(ColumnId::OperatingCarrier).is_some_and(|it| !it.is_empty());
        if !self.table.has_legs() || has_operators {
            return;
        }

        let is_named = names_code_share(field.heading) || folded(field.heading) == "cs";
        let is_mark = |text: &str| (is_named && is_true(text)) || names_code_share(text);
        let marks: Vec<_> =
            field.texts().filter(|it| is_mark(it.text())).take(OFFERED_MAX).collect();
        let Some(example) = marks.first().map(|it| self.example(field, it.row)) else { return };

        let skip = marks.iter().map(|it| it.text().to_owned()).collect();
        let choices = ColumnLayout { skip, ..ColumnLayout::default() };
        let (name, answer) = (field.name(), self.choice_for("", &[field], &choices).answer);
        self.warn(
            error!(WARNING, "{name} is ignored, but may mark code shares, such as {example}")
                .with_detail("These rows count as the carrier's own flights, which need airplanes.")
                .with_hint(format!(
                    "Add a column of operating carriers, or skip the rows with {answer}"
                )),
        );
    }
}
