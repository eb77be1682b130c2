//! Finds the date of each row of legs without a question, for the decisions that precede the reading of its times.

use crate::field::{Field, any_moment};
use crate::legs::date;
use crate::options::DateOrder;
use crate::parsed::Parsed;
use crate::sheet::Sheet;
use crate::tables::ColumnId;
use crate::values::dates::{has_order, month};
use crate::values::times::moment;
use crate::values::whole_number;

pub(crate) struct RowDates<'s> {
    sheet: &'s Sheet<'s>,
    /// The dates, or the first days of the periods.
    dates: Parsed<'s, i64>,
    /// The year, the month and the day of the month.
    parts: [Parsed<'s, i64>; 3],
}

impl<'s> RowDates<'s> {
    pub(crate) fn read(sheet: &'s Sheet<'s>) -> Self {
        let calendar = &sheet.calendar;
        let sources = [ColumnId::DayOfOrigin, ColumnId::PeriodFrom, ColumnId::DepartureTime];
        let field = sources.into_iter().find_map(|id| sheet.field(id));
        let first_day = |text| date(text, calendar).or_else(|| Some(calendar.dates(text)?.0));
        let part = |text| whole_number(text).parse().ok().or_else(|| month(text));
        let parts =
            [ColumnId::Year, ColumnId::Month, ColumnId::Day].map(|id| sheet.parse(id, "", part));
        Self { sheet, dates: Parsed::new(sheet, field, "", first_day), parts }
    }

    /// Returns the date of a row, or the first day of its period.
    pub(crate) fn of(&self, row: usize) -> Option<i64> {
        match self.parts.each_ref().map(|it| it.valid(row).copied()) {
            [year, Some(month), Some(day)] => self.sheet.calendar.day(year, month, day),
            _ => self.dates.valid(row).copied(),
        }
    }

    /// Returns whether `field` may have a later date than its row.
    pub(crate) fn may_precede(&self, field: &Field<'_>) -> bool {
        let calendar = &self.sheet.calendar;
        let is_order_known =
            self.dates.field.is_some_and(|it| it.texts().any(|it| has_order(it.text())));
        let orders =
            if is_order_known { [calendar.order; 2] } else { [DateOrder::Dmy, DateOrder::Mdy] };
        let latest = |text: &str| {
            let Some(found) = any_moment(text, calendar) else {
                return calendar.dates(text).map(|(_, last)| last);
            };
            found.date?;
            let readings = orders.iter().filter_map(|it| moment(text, &calendar.with(*it))?.date);
            // An event of the flight, such as its landing, can be after midnight.
            let has_time = found.clock.is_some_and(|it| it != 0);
            Some(readings.max().unwrap_or(i64::MAX) - i64::from(has_time))
        };
        let others = Parsed::new(self.sheet, Some(field), "", latest);
        self.sheet.rows.iter().any(|row| {
            let Some(other) = others.valid(*row) else { return false };
            self.of(*row).is_none_or(|own| own < *other)
        })
    }
}
