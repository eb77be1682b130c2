//! The further rules for a file that is the whole schedule of its carriers.
//!
//! Such a file cancels the flights that it lacks, so the reader must not lose a row that the user has not excluded.

use rotabase_values::error::{Result, SqlError, error};

use crate::bad_file;
use crate::field::Field;
use crate::layout::{IGNORED, Layout};
use crate::recognise::Recognised;
use crate::report::Answer;
use crate::sheet::Sheet;
use crate::tables::ColumnId;
use crate::values::codes;

/// The columns that assign legs. Assignments are the planners' work, and have no filed value to merge with.
pub(crate) const ASSIGNMENTS: [ColumnId; 3] =
    [ColumnId::Rotation, ColumnId::RotationId, ColumnId::Registration];

/// The fewest values that describe a leg: its flight, its route and two times.
const LEG_VALUES_MIN: usize = 4;

impl Sheet<'_> {
    /// Returns whether the sheet has flights of a complete schedule.
    pub(crate) fn is_whole_schedule(&self) -> bool {
        self.options.is_complete && self.table.has_legs()
    }

    /// Returns whether the only text of a row may be a leg that has lost its other cells or its delimiters.
    pub(crate) fn may_be_leg(&self, row: usize, text: &str) -> bool {
        let flight = self.field(ColumnId::FlightNumber).map(|it| it.value(row).text());
        let parts = || text.split([',', ';', '\t', '|']).map(str::trim);
        flight.and_then(codes::flight).is_some()
            || (parts().count() >= LEG_VALUES_MIN && parts().any(|it| codes::flight(it).is_some()))
    }

    /// Fails if the sheet cannot be part of a complete schedule, and warns about its assignments.
    pub(crate) fn check_whole_schedule(&self) -> Result<()> {
        if let Some(field) = self.field(ColumnId::Id).or(self.field(ColumnId::ExportStamp)) {
            let name = field.name();
            return Err(bad_file("a complete schedule cannot have leg ids or export stamps")
                .with_detail(format!("The file has {name}, so it is an export."))
                .with_hint("Import it as an update of existing rows, or remove that column."));
        }
        if self.numbers_flights() {
            return Err(bad_file("a complete schedule cannot use number_flights_from")
                .with_detail("The numbers would denote other legs in each version of the file.")
                .with_hint("Add a column of flight numbers."));
        }
        let hidden = self.grid.lines.iter().find(|line| self.grid.is_hidden(**line));
        if let Some(line) = hidden.filter(|_| self.layout.hidden_rows == Some(false)) {
            return Err(bad_file("a complete schedule cannot skip hidden rows")
                .with_detail(format!(
                    "Line {line} is hidden, and a filter must not cancel flights."
                ))
                .with_hint("Load the hidden rows, or delete those that do not operate."));
        }

        let fields = ASSIGNMENTS.iter().filter_map(|id| self.field(*id));
        let names: Vec<String> = fields.filter(|it| !it.is_empty()).map(Field::name).collect();
        if !names.is_empty() {
            let detail = format!(
                "The import ignores {}. Matched legs keep their rotations, and new legs are open.",
                names.join(" and ")
            );
            let hint = "Assign legs in a sheet with the headings Rotation, Flight, From and Date.";
            let warning =
                error!(WARNING, "rotations and registrations are ignored in a complete schedule");
            self.warn(warning.with_detail(detail).with_hint(hint));
        }
        Ok(())
    }
}

/// Returns an error for a workbook's sheet that seems to have flights, but is skipped without the user's choice.
pub(crate) fn unread_flights(sheet: &Recognised<'_>) -> Option<SqlError> {
    let (name, reason) = (sheet.name?, sheet.assignment.as_ref().err()?);
    let count = |test: fn(&str) -> bool| {
        sheet.fields.iter().filter(|it| it.texts().next().is_some() && it.is_mostly(test)).count()
    };
    let has_flights = sheet.fields.len() >= LEG_VALUES_MIN
        && count(|it| codes::flight(it).is_some()) > 0
        && (count(|it| codes::airport(it).is_some()) > 1
            || count(|it| codes::route(it).is_some()) > 0);
    if !has_flights || sheet.is_derived || sheet.layout.table.is_some() {
        return None;
    }

    let skipping = Layout { table: Some(IGNORED.to_owned()), ..Layout::default() };
    let skipping = Answer::Layout(Box::new(skipping.for_sheet(Some(name))));
    let error = bad_file(format!("sheet \"{name}\" seems to have flights, but {reason}"))
        .with_detail("A complete schedule would cancel the flights of a skipped sheet.")
        .with_hint(format!("Correct its headings, or exclude it with {skipping}."));
    Some(error)
}
