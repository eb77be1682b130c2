//! Removes the dates from the cells of departures and arrivals where other columns give the days.
//!
//! Spreadsheets and pandas attach an arbitrary date to a time of day. It must not move all legs to that date.

use super::weekdays::has_several_days;
use crate::grid::CellKind;
use crate::parsed::Parsed;
use crate::row_dates::RowDates;
use crate::sheet::Sheet;
use crate::tables::{ColumnId, TableId};
use crate::values::times::Moment;

/// Reduces all `times` of a timetable to times of day, and elsewhere those whose format hides a date.
pub(super) fn remove(sheet: &Sheet<'_>, times: &mut [Parsed<'_, Moment>; 2]) {
    let has_given_days = sheet.calendar.period.is_some();
    let is_repeated = sheet.table.id == TableId::Timetable
        && (sheet.has(ColumnId::PeriodFrom) || has_given_days || has_several_days(sheet));
    let has_date_column = sheet.has(ColumnId::DayOfOrigin) || sheet.has(ColumnId::Day);
    let has_other_date = has_date_column || has_given_days;
    let is_removed = |kind| is_repeated || (has_other_date && kind == CellKind::HiddenDate);

    warn(sheet, &times[0], has_date_column, is_removed);
    for column in times {
        let Some(field) = column.field else { continue };
        for (moment, value) in column.values.iter_mut().zip(&field.values) {
            if let Some(moment) = moment
                && is_removed(value.cell.kind)
            {
                moment.date = None;
                // A workbook has a time at midnight as a date.
                moment.clock = moment.clock.or(Some(0));
            }
        }
    }
}

/// Warns of the first departure that loses a date, unless a column of dates repeats it.
fn warn(
    sheet: &Sheet<'_>,
    departures: &Parsed<'_, Moment>,
    has_date_column: bool,
    is_removed: impl Fn(CellKind) -> bool,
) {
    let Some(field) = departures.field else { return };
    let dates = has_date_column.then(|| RowDates::read(sheet));
    let loses_date = |row: &&usize| {
        let Some(own) = departures.valid(**row).and_then(|it| it.date) else { return false };
        is_removed(field.value(**row).cell.kind)
            && dates.as_ref().is_none_or(|it| it.of(**row) != Some(own))
    };
    if let Some(row) = sheet.rows.iter().find(loses_date) {
        let (name, example) = (field.name(), sheet.example(field, *row));
        sheet.doubt(|| {
            format!("{name} was read as times of day, without the dates in cells such as {example}")
        });
    }
}
