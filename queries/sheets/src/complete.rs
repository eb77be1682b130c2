//! The further rules for a file that is the whole schedule of its carriers.
//!
//! Such a file cancels the flights that it lacks, so the reader must not lose a row that the user has not excluded.

use rotabase_values::error::{Result, error};

use crate::bad_file;
use crate::field::Field;
use crate::sheet::Sheet;
use crate::tables::ColumnId;

/// The columns that assign legs. Assignments are the planners' work, and have no filed value to merge with.
pub(crate) const ASSIGNMENTS: [ColumnId; 3] =
    [ColumnId::Rotation, ColumnId::RotationId, ColumnId::Registration];

impl Sheet<'_> {
    /// Returns whether the sheet has flights of a complete schedule.
    pub(crate) fn is_whole_schedule(&self) -> bool {
        self.options.is_complete && self.table.has_legs()
    }

    /// Fails if the sheet cannot be part of a complete schedule, and warns about its assignments.
    pub(crate) fn check_whole_schedule(&self) -> Result<()> {
        if let Some(field) = self.field(ColumnId::Id).or(self.field(ColumnId::ExportStamp)) {
            let name = field.name();
            return Err(bad_file("a complete schedule cannot have leg ids or export stamps")
                .with_detail(format!(
                    "The file has {name}, so it is an export, which includes the planners' edits."
                ))
                .with_hint("Import it as an update of existing rows."));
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
