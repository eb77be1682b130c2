//! Compares the maintenance periods of a sheet with the stored ones.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AirportCode, MaintenancePeriod, Registration};
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlState};

use crate::Budget;
use crate::findings::{LISTED_MAX, List, SheetCause};
use crate::options::Lookup;
use crate::rows::{Rows, Value};
use crate::sheet::Sheet;
use crate::tables::{ColumnId, TableId};

/// A row of a maintenance list.
pub(crate) struct ListedPeriod<'r> {
    line: u32,
    airplane: Registration,
    id: Option<&'r Datum>,
    airport: Option<&'r Value>,
    description: Option<&'r Value>,
    pub(crate) start: i64,
    pub(crate) end: i64,
}

impl ListedPeriod<'_> {
    fn overlaps(&self, stored: &MaintenancePeriod) -> bool {
        self.start < stored.time.arrival().0 && stored.time.departure().0 < self.end
    }

    /// Returns whether storing the row in place of `stored` changes nothing.
    fn repeats(&self, stored: &MaintenancePeriod) -> bool {
        let keeps = |value: Option<&Value>, stored: Option<&str>| match value {
            None | Some(Value::Absent) => true,
            Some(Value::Empty) => stored.is_none(),
            Some(Value::Stated(Datum::Text(text))) => stored == Some(&**text),
            Some(_) => false,
        };
        self.denotes(stored, true)
            && (self.start, self.end) == (stored.time.departure().0, stored.time.arrival().0)
            && keeps(self.airport, stored.airport.as_ref().map(AirportCode::as_str))
            && keeps(self.description, stored.description.as_deref())
    }

    fn denotes(&self, stored: &MaintenancePeriod, by_start: bool) -> bool {
        if let Some(id) = self.id {
            return matches!(id, Datum::Uuid(id) if *id == stored.id.0);
        }
        self.start == stored.time.departure().0 && (by_start || self.end == stored.time.arrival().0)
    }
}

/// Returns the periods in `rows`. Other tables have none.
pub(crate) fn listed_periods(rows: &Rows) -> impl Iterator<Item = ListedPeriod<'_>> {
    let lines = rows.lines.iter().take_while(|_| rows.table.id == TableId::MaintenancePeriods);
    (0..).zip(lines).filter_map(move |(row, &line)| {
        let value = |id| Some(&rows.own(row)[rows.position(id)?]);
        let stated = |id| match value(id)? {
            Value::Stated(datum) => Some(datum),
            _ => None,
        };
        let Datum::Text(airplane) = stated(ColumnId::Registration)? else { return None };
        let &Datum::TimestampTz(start) = stated(ColumnId::StartsAt)? else { return None };
        let &Datum::TimestampTz(end) = stated(ColumnId::EndsAt)? else { return None };

        let (airplane, id) = (airplane.parse().ok()?, stated(ColumnId::Id));
        let (airport, description) = (value(ColumnId::Airport), value(ColumnId::Description));
        Some(ListedPeriod { line, airplane, id, airport, description, start, end })
    })
}

/// Warns about the rows that overlap a stored period which the sheet does not list, as a moved check does.
/// Returns whether any row overlaps a stored period, unless `ON_CONFLICT` finds that period unchanged.
pub(crate) fn check_overlaps(
    sheet: &Sheet<'_>,
    rows: &Rows,
    lookup: &dyn Lookup,
    budget: &mut Budget<'_>,
) -> Result<bool> {
    let mut by_airplane: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for period in listed_periods(rows) {
        budget.charge(size_of_val(&period))?;
        by_airplane.entry(period.airplane).or_default().push(period);
    }

    let by_start = lookup.matches_periods_by_start();
    let (mut has_overlap, mut lines) = (false, List::default());
    let (mut first, mut count) = (Vec::new(), 0);
    for (airplane, listed) in by_airplane {
        for stored in lookup.periods(airplane)? {
            budget.charge(0)?;
            let Some(row) = listed.iter().find(|it| it.overlaps(&stored)) else { continue };
            has_overlap |= !(by_start && listed.iter().any(|it| it.repeats(&stored)));
            if !listed.iter().any(|it| it.denotes(&stored, by_start)) {
                lines.add(|| format!("line {}: period {} of {airplane}", row.line, stored.id.0));
                first.extend((count < LISTED_MAX).then_some((row.line, airplane, stored.time)));
                count += 1;
            }
        }
    }

    let text = "rows overlap stored maintenance periods that the file does not list";
    if let Some(warning) = lines.message(SqlState::WARNING, text) {
        let hint = "If a check has moved, delete its former period from maintenance_periods.";
        let cause = SheetCause::OverlappedPeriods { first, count };
        sheet.warn_with_cause(warning.with_hint(hint), cause);
    }
    Ok(has_overlap)
}
