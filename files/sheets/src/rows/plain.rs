//! Reads the columns whose cells are stored one by one, and the tables that consist of such columns.

use std::cmp::Ordering;

use rotabase_engine::schedule::Registration;
use rotabase_values::datetime::{DAY, zone};
use rotabase_values::error::{Result, SqlState};
use rotabase_values::wording::counted_plain;
use rotabase_values::{Datum, Interval, compare};

use super::maintenance::Periods;
use super::{Known, Order, Rows, Value, flight_values};
use crate::budget::Budget;
use crate::cells::{CellKind, GROUND_TIMES, boolean, clock_text, codes, date, whole_number};
use crate::columns::{Flights, Parsed, Sheet};
use crate::headings::Field;
use crate::options::layout::{CODE_PLACEHOLDER, ColumnLayout, VALUES_MAX};
use crate::report::quoted;
use crate::tables::{Column, ColumnId, Kind, TableId, Usage};

pub(crate) const AIRPORT: &str = "an airport's IATA code, or an ICAO code that has one";

/// The columns of a sheet that become values by themselves.
pub(crate) struct PlainColumns<'s> {
    columns: Vec<(&'static Column, Parsed<'s, Datum>)>,
}

impl<'s> PlainColumns<'s> {
    /// Parses the columns that `is_plain` selects.
    pub(crate) fn read(
        sheet: &'s Sheet<'s>,
        known: &mut Known,
        is_plain: impl Fn(&Column) -> bool,
    ) -> Result<Self> {
        let columns = sheet
            .table
            .columns
            .iter()
            .filter(|it| it.is_imported() && sheet.has(it.id) && is_plain(it));
        Ok(Self {
            columns: columns
                .map(|column| Ok((column, parse(sheet, column, known)?)))
                .collect::<Result<_>>()?,
        })
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = ColumnId> {
        self.columns.iter().map(|(column, _)| column.id)
    }

    /// Appends the values of a row.
    pub(crate) fn push(&self, row: usize, values: &mut Vec<Value>) -> Result<()> {
        for (column, parsed) in &self.columns {
            // An unnamed rotation has an empty name.
            let value = if column.usage == Usage::Required && column.id != ColumnId::Name {
                Some(parsed.required(row)?)
            } else {
                parsed.get(row)?
            };
            values.push(match value {
                Some(Datum::Null) | None => Value::Empty,
                Some(value) => Value::Stated(value.clone()),
            });
        }
        Ok(())
    }
}

fn parse<'s>(
    sheet: &'s Sheet<'s>,
    column: &'static Column,
    known: &mut Known,
) -> Result<Parsed<'s, Datum>> {
    let with =
        |expected, parse: &dyn Fn(&str) -> Option<Datum>| sheet.parse(column.id, expected, parse);
    let code = |code: &dyn ToString| Datum::text(code.to_string());
    Ok(match column.kind {
        Kind::Name if column.id == ColumnId::Aircraft => with("registrations", &|text| {
            let words = text.split([' ', ',']).filter(|it| !it.is_empty());
            let found = words
                .filter(|it| !codes::is_unassigned(it))
                .map(|it| Some(known.fleet.find(it.parse().ok()?).to_string()));
            Some(Datum::text(found.collect::<Option<Vec<_>>>()?.join(" ")))
        }),
        Kind::Name => names(sheet, column),
        Kind::Id => with("an id from an export", &|text| text.parse().ok().map(Datum::Uuid)),
        Kind::Number if column.id == ColumnId::Revision => {
            with("a whole number", &|text| whole_number(text).parse().ok().map(Datum::Int8))
        }
        Kind::Number => {
            with("a whole number", &|text| whole_number(text).parse().ok().map(Datum::Int4))
        }
        Kind::Carrier => with("an airline's code such as RB", &|text| {
            codes::named_carrier(text).map(|it| code(&it))
        }),
        Kind::Airport => with(AIRPORT, &|text| codes::airport(text).map(|it| code(&it))),
        Kind::Boolean => with("true or false", &|text| boolean(text).map(Datum::Bool)),
        Kind::Letter => with("one letter", &|text| {
            text.parse::<char>().ok().filter(char::is_ascii_alphabetic).map(|it| code(&it))
        }),
        Kind::Date => with("a date", &|text| {
            date(text, &sheet.calendar).and_then(|it| i32::try_from(it).ok()).map(Datum::Date)
        }),
        Kind::Registration => registrations(sheet, column, known),
        Kind::AircraftType => aircraft_types(sheet, column),
        Kind::Minutes => ground_times(sheet, column)?,
        _ => with("a time zone such as Europe/Berlin", &|text| {
            zone::database_name(text).map(Datum::text)
        }),
    })
}

/// Reads text as it is written. Only a rotation's own name keeps its spaces.
fn names<'s>(sheet: &'s Sheet<'s>, column: &'static Column) -> Parsed<'s, Datum> {
    let mut parsed = sheet.parse(column.id, "text", |text| Some(Datum::text(text)));
    for (datum, value) in
        parsed.values.iter_mut().zip(parsed.field.iter().flat_map(|it| &it.values))
    {
        let is_spaces = value.cell.kind != CellKind::Fault
            && value.text().is_empty()
            && !value.cell.text.is_empty();
        if column.id == ColumnId::Name && (datum.is_some() || is_spaces) {
            *datum = Some(Datum::text(value.cell.text));
        } else if column.usage == Usage::Interpreted
            && codes::is_unassigned(value.text())
            && datum.is_some()
        {
            sheet.ignore(|| {
                format!(
                    "{} as a rotation (read as empty): {}",
                    quoted(value.text()),
                    counted_plain(value.count, "value", "values")
                )
            });
            *datum = Some(Datum::Null);
        }
    }
    parsed
}

fn registrations<'s>(
    sheet: &'s Sheet<'s>,
    column: &'static Column,
    known: &mut Known,
) -> Parsed<'s, Datum> {
    let is_required = column.usage == Usage::Required;
    let read = |text: &str| {
        if is_required {
            whole_number(text).parse::<Registration>().ok()
        } else {
            codes::optional_registration(whole_number(text))
        }
    };
    let written =
        sheet.field(column.id).into_iter().flat_map(Field::texts).filter_map(|it| read(it.text()));
    if sheet.table.has_legs() || sheet.table.id == TableId::Airplanes {
        known.fleet.add(written, is_required);
    }
    sheet.parse(column.id, "a registration", |text| {
        let Some(written) = read(text) else {
            let ignore =
                || sheet.ignore(|| format!("{} as a registration (read as empty)", quoted(text)));
            return codes::is_unassigned(text).then(ignore).map(|()| Datum::Null);
        };
        let found = known.fleet.find(written);
        if found != written {
            sheet.state_reading(format!("The registration {written} denotes {found}."));
        }
        Some(Datum::text(found.as_str()))
    })
}

/// Reads the codes of aircraft types. It asks for those of unknown names.
fn aircraft_types<'s>(sheet: &'s Sheet<'s>, column: &'static Column) -> Parsed<'s, Datum> {
    let parsed = sheet.parse(column.id, "an aircraft type such as 320", |text| {
        codes::aircraft_type(text).map(|it| Datum::text(it.as_str()))
    });
    let Some(field) = parsed.field.filter(|_| column.usage != Usage::Required) else {
        return parsed;
    };
    let invalid: Vec<_> =
        field.texts().filter(|it| codes::aircraft_type(it.text()).is_none()).collect();
    if let Some(first) = invalid.first() {
        let replacing = |text: String, code: &str| {
            let values =
                invalid.iter().take(VALUES_MAX).map(|it| (it.text().to_owned(), code.to_owned()));
            let choices = ColumnLayout { values: values.collect(), ..ColumnLayout::default() };
            sheet.choice_for(text, &[field], &choices)
        };
        let rows = counted_plain(invalid.iter().map(|it| it.count).sum::<usize>(), "row", "rows");
        let choices = vec![
            replacing(format!("Leave {rows} without a type"), ""),
            sheet.choice_to_ignore(field, "load all rows without a type"),
            replacing("Fill in each IATA code".to_owned(), CODE_PLACEHOLDER).into_example(),
        ];
        let text = format!(
            "{} has values that are not codes of up to four characters, such as {}",
            field.name(),
            sheet.example(field, first.row)
        );
        sheet.ask_as(SqlState::INVALID_TEXT_REPRESENTATION, text, choices);
    }
    parsed
}

fn ground_times<'s>(sheet: &'s Sheet<'s>, column: &'static Column) -> Result<Parsed<'s, Datum>> {
    let [times] = sheet.parse_together([column.id], &GROUND_TIMES)?;
    for (time, value) in times.values.iter().zip(times.field.iter().flat_map(|it| &it.values)) {
        // `45:00` is 45 hours.
        if let Some(time) = time.filter(|time| {
            *time >= DAY && value.text().contains(':') && !sheet.has(ColumnId::Revision)
                || value.cell.kind == CellKind::HiddenDays
        }) {
            times.refuse(
                value.row,
                &format!("means {} hours, which must be written in minutes", clock_text(time)),
            );
        }
    }
    Ok(times.map(|microseconds| Datum::Interval(Interval { months: 0, days: 0, microseconds })))
}

/// Reads a sheet of any table other than legs.
pub(crate) fn read(sheet: &Sheet<'_>, known: &mut Known, budget: &mut Budget<'_>) -> Result<Rows> {
    let is_plain = |it: &Column| {
        !matches!(
            (it.kind, it.id),
            (Kind::Flight | Kind::Instant | Kind::Clock, _)
                | (_, ColumnId::Carrier | ColumnId::Suffix)
        )
    };
    let plain = PlainColumns::read(sheet, known, is_plain)?;
    let flights = sheet.has(ColumnId::FlightNumber).then(|| Flights::read(sheet)).transpose()?;
    let periods =
        sheet.table.get(ColumnId::StartsAt).map(|_| Periods::read(sheet, known)).transpose()?;
    let mut columns: Vec<ColumnId> = plain.ids().collect();
    columns.extend(
        flights.iter().flat_map(|_| [ColumnId::Carrier, ColumnId::FlightNumber, ColumnId::Suffix]),
    );
    columns.extend(periods.iter().flat_map(|_| [ColumnId::StartsAt, ColumnId::EndsAt]));
    let (mut rows, mut values) = (Rows::new(sheet.table, columns), Vec::new());
    sheet.each_row(|row| {
        values.clear();
        plain.push(row, &mut values)?;
        if let Some(flights) = &flights {
            values.extend(flight_values(flights.of(row)?));
        }
        if let Some(periods) = &periods {
            values.extend(periods.of(row)?.map(|it| Value::Stated(Datum::TimestampTz(it))));
        }
        budget.charge(size_of_val(values.as_slice()))?;
        rows.lines.push(sheet.grid.lines[row]);
        rows.values.append(&mut values);
        Ok(())
    })?;
    let mut order: Vec<u32> = (0..).take(rows.lines.len()).collect();
    order.sort_by(|one, other| compare_values(rows.own(*one), rows.own(*other)));
    if let (Some(code), Some(zone)) =
        (rows.position(ColumnId::Code), rows.position(ColumnId::TimeZone))
    {
        for own in order.iter().map(|row| rows.own(*row)) {
            let text = |at: usize| {
                if let Value::Stated(Datum::Text(text)) = &own[at] { text.as_str() } else { "" }
            };
            if let (Ok(code), Ok(zone)) = (text(code).parse(), text(zone).parse()) {
                known.zones.insert(code, zone);
            }
        }
    }
    Ok(Rows { order: Order::Rows(order), ..rows })
}

/// Orders rows by their values, so that the order of a file's rows has no effect.
pub(crate) fn compare_values(one: &[Value], other: &[Value]) -> Ordering {
    let pair = |pair: (&Value, &Value)| match pair {
        (Value::Stated(one), Value::Stated(other)) => compare::any(one, other),
        (one, other) => matches!(one, Value::Stated(_)).cmp(&matches!(other, Value::Stated(_))),
    };
    one.iter().zip(other).map(pair).find(|it| it.is_ne()).unwrap_or(Ordering::Equal)
}
