//! Parses the distinct values of a column in one notation, and looks them up by row.

use rotabase_values::datetime::calendar::civil;
use rotabase_values::error::{Result, SqlError, SqlState, error};
use rotabase_values::wording::counted_plain;

use super::sheet::{Sheet, state_of};
use crate::cells::{
    CellKind, MIXED, Notation, Notations, Unit, date_text, has_order, is_placeholder, moment,
};
use crate::error::bad_file;
use crate::headings::{Distinct, Field, names};
use crate::options::DateOrder;
use crate::options::layout::{ColumnLayout, Layout, invalid};
use crate::report::{Answer, Choice, quoted};
use crate::tables::{ColumnId, Kind};

/// The values of a column, which the sheet may lack.
pub(crate) struct Parsed<'s, T> {
    sheet: &'s Sheet<'s>,
    pub(crate) field: Option<&'s Field<'s>>,
    /// The values by their ids. A blank or an invalid cell has none.
    pub(crate) values: Vec<Option<T>>,
    /// Completes "… is not …" for an invalid cell.
    expected: &'static str,
}

impl<'s, T> Parsed<'s, T> {
    /// Parses the cells of a column whose values have one notation.
    pub(crate) fn new(
        sheet: &'s Sheet<'s>,
        field: Option<&'s Field<'s>>,
        expected: &'static str,
        mut parse: impl FnMut(&'s str) -> Option<T>,
    ) -> Self {
        let cells = field.iter().flat_map(|it| &it.values);
        let values = cells.map(|it| if it.has_text() { parse(it.text()) } else { None });
        Self { sheet, field, values: values.collect(), expected }
    }

    /// Returns the values of a column that is not read.
    pub(crate) fn absent(sheet: &'s Sheet<'s>) -> Self {
        Self::new(sheet, None, "", |_| None)
    }

    /// Returns the value in a row, unless its cell is blank or a placeholder such as `NULL`.
    pub(crate) fn get(&self, row: usize) -> Result<Option<&T>> {
        let Some(field) = self.field else { return Ok(None) };
        if let Some(value) = &self.values[field.id(row)] {
            return Ok(Some(value));
        }
        let value = field.value(row);
        match value.text() {
            fault if value.cell.kind == CellKind::Fault => {
                Err(bad_file(format!("{} {fault}", self.sheet.place(field, row)))
                    .with_hint("Correct the cell, or open the workbook in Excel and save it."))
            }
            "" => Ok(None),
            text if is_placeholder(text) => {
                if row == value.row {
                    self.sheet.ignore(|| {
                        format!(
                            "{} in {} (read as empty): {}",
                            quoted(text),
                            field.name(),
                            counted_plain(value.count, "value", "values")
                        )
                    });
                }
                Ok(None)
            }
            text => Err(self.invalid(row, &format!("{} is not {}", quoted(text), self.expected))),
        }
    }

    /// Like [`Self::get`], but a blank cell is an error.
    pub(crate) fn required(&self, row: usize) -> Result<&T> {
        self.get(row)?.ok_or_else(|| error!(NOT_NULL_VIOLATION, "{} is empty", self.place(row)))
    }

    /// Returns the value in a row, if it is valid.
    pub(crate) fn valid(&self, row: usize) -> Option<&T> {
        self.values[self.field?.id(row)].as_ref()
    }

    pub(crate) fn place(&self, row: usize) -> String {
        self.field.map_or_else(
            || format!("line {}", self.sheet.grid.lines[row]),
            |field| self.sheet.place(field, row),
        )
    }

    /// Returns the error for the cell in a row.
    pub(crate) fn invalid(&self, row: usize, cause: &str) -> SqlError {
        SqlError::new(
            self.field.map_or(SqlState::INVALID_DATETIME_FORMAT, state_of),
            format!("{}: {cause}", self.place(row)),
        )
    }

    /// Makes a bad row of each row with the same cell as `row`. `fault` follows the quoted cell.
    pub(crate) fn refuse(&self, row: usize, fault: &str) {
        if let Some(field) = self.field {
            self.sheet.refuse(field, row, format!("{} {fault}", quoted(field.value(row).text())));
        }
    }

    pub(crate) fn map<U>(self, convert: impl Fn(T) -> U) -> Parsed<'s, U> {
        let Self { sheet, field, values, expected } = self;
        let values = values.into_iter().map(|it| it.map(&convert)).collect();
        Parsed { sheet, field, values, expected }
    }

    /// Returns the cells that have text but no value yet, with their ids.
    fn unread(&self) -> impl Iterator<Item = (usize, &'s Distinct<'s>)> {
        let values = self.field.into_iter().flat_map(|it| it.values.iter().enumerate());
        values.filter(|(id, it)| it.has_text() && self.values[*id].is_none())
    }

    fn unread_texts(&self) -> impl Iterator<Item = &'s str> {
        self.unread().map(|(_, it)| it.text())
    }

    /// Reads the remaining cells in the notation `name`. In a mix, `cells` show which notations occur. Returns the rows
    /// of the cells that stay ambiguous, each with its other value.
    fn complete(&mut self, notations: &Notations<T>, name: &str, cells: &[&str]) -> Vec<(usize, T)>
    where
        T: PartialEq,
    {
        let calendar = &self.sheet.calendar;
        let proven = (name == MIXED).then(|| notations.proven_by(cells, calendar));

        let mut rivals = Vec::new();
        for (id, cell) in self.unread().collect::<Vec<_>>() {
            self.values[id] = match &proven {
                None => notations.read_as(name, cell.text(), calendar),
                Some(proven) => notations.read_mixed(cell.text(), proven, calendar).map(|it| {
                    rivals.extend(it.rival.map(|rival| (cell.row, rival)));
                    it.value
                }),
            };
        }
        rivals
    }

    /// Like [`Self::complete`], but refuses the ambiguous cells.
    fn complete_or_refuse(&mut self, notations: &Notations<T>, name: &str, cells: &[&str])
    where
        T: PartialEq,
    {
        for (row, rival) in self.complete(notations, name, cells) {
            let Some(value) = self.valid(row) else { continue };
            let [value, rival] = [value, &rival].map(notations.show);
            self.refuse(row, &format!("can mean {value} or {rival}"));
        }
    }
}

impl<'s> Sheet<'s> {
    /// Parses the table's column `id`, whose values have one notation.
    pub(crate) fn parse<T>(
        &'s self,
        id: ColumnId,
        expected: &'static str,
        parse: impl FnMut(&'s str) -> Option<T>,
    ) -> Parsed<'s, T> {
        Parsed::new(self, self.field(id), expected, parse)
    }

    /// Parses the cells of a field that have one meaning in all `notations`.
    fn parse_plain<T>(
        &'s self,
        field: Option<&'s Field<'s>>,
        notations: &Notations<T>,
    ) -> Parsed<'s, T> {
        Parsed::new(self, field, notations.expected, |it| (notations.plain)(it, &self.calendar))
    }

    /// Parses a field in the notation with a name.
    pub(crate) fn parse_as<T: PartialEq>(
        &'s self,
        field: &'s Field<'s>,
        notations: &Notations<T>,
        name: &str,
    ) -> Parsed<'s, T> {
        let mut parsed = self.parse_plain(Some(field), notations);
        let cells: Vec<&str> = parsed.unread_texts().collect();
        parsed.complete(notations, name, &cells);
        parsed
    }

    /// Parses a field in each notation that its cells allow, without a question.
    pub(crate) fn readings<T: PartialEq>(
        &'s self,
        field: &'s Field<'s>,
        notations: &Notations<T>,
    ) -> Vec<Parsed<'s, T>> {
        let plain = self.parse_plain(Some(field), notations);
        let cells: Vec<&str> =
            plain.unread_texts().filter(|it| notations.admits(it, &self.calendar)).collect();
        let reads_all = |notation: &&Notation<T>| {
            !cells.is_empty()
                && cells.iter().all(|it| (notation.read)(it, &self.calendar).is_some())
        };
        let names: Vec<&str> = notations.all.iter().filter(reads_all).map(|it| it.name).collect();
        let names = field.choices.notation.as_deref().map_or(names, |it| vec![it]);
        if names.is_empty() {
            vec![self.parse_as(field, notations, MIXED)]
        } else {
            names.iter().map(|it| self.parse_as(field, notations, it)).collect()
        }
    }

    /// Parses the table's columns `ids`, which share a notation unless their layouts or units differ.
    pub(crate) fn parse_together<T: PartialEq, const N: usize>(
        &'s self,
        ids: [ColumnId; N],
        notations: &Notations<T>,
    ) -> Result<[Parsed<'s, T>; N]> {
        let mut columns = ids.map(|id| self.parse_plain(self.field(id), notations));
        let texts: Vec<&str> = columns.iter().flat_map(Parsed::unread_texts).collect();

        let mut open = Vec::new();
        for column in &mut columns {
            match column.field.and_then(|it| it.choices.notation.as_deref()) {
                None => open.push(column),
                Some(name) if name == MIXED || notations.all.iter().any(|it| it.name == name) => {
                    column.complete_or_refuse(notations, name, &texts);
                }
                Some(name) => {
                    let known: Vec<&str> = notations.all.iter().map(|it| it.name).collect();
                    return Err(invalid(&format!(
                        "notation \"{name}\" is not one of {}",
                        known.join(", ")
                    )));
                }
            }
        }
        let unit = |column: &Parsed<'_, T>| {
            let field = column.field?;
            // The SQL columns of offsets have minutes.
            field.meaning.unit.or(field.heading.ends_with("_utc_offset").then_some(Unit::Minutes))
        };
        for group in open.chunk_by_mut(|one, other| unit(one) == unit(other)) {
            let cells: Vec<_> = group
                .iter()
                .filter_map(|it| Some((it.field?, it)))
                .flat_map(|(field, it)| it.unread().map(move |(_, value)| (field, value)))
                .collect();
            if let Some(name) = self.choose(&cells, unit(group[0]), notations) {
                for column in group {
                    column.complete_or_refuse(notations, name, &texts);
                }
            }
        }
        Ok(columns)
    }

    /// Returns the name of the notation of `cells`, and asks for it unless they decide it.
    fn choose<T: PartialEq>(
        &self,
        cells: &[(&Field<'_>, &Distinct<'_>)],
        unit: Option<Unit>,
        notations: &Notations<T>,
    ) -> Option<&'static str> {
        let texts: Vec<&str> = cells.iter().map(|(_, it)| it.text()).collect();
        let mut fields: Vec<&Field<'_>> = cells
            .iter()
            .filter(|(_, it)| notations.admits(it.text(), &self.calendar))
            .map(|it| it.0)
            .collect();
        fields.dedup_by_key(|it| it.at);
        let shortlist = notations.weigh(&texts, unit, &self.calendar);
        let (best, names) =
            (shortlist.candidates.first().filter(|_| !fields.is_empty())?, names(&fields));
        let Some((field, value)) = shortlist.example.map(|at| cells[at]) else {
            if fields[0].column().is_none_or(|it| it.kind != Kind::Flight) {
                let (name, title) = (best.name, best.title);
                self.state_reading(format!("The notation of {names} is \"{name}\": {title}."));
            }
            return Some(best.name);
        };
        let choice = |name: &str, title: &str| {
            let read = if name == MIXED {
                let proven = notations.proven_by(&texts, &self.calendar);
                notations.read_mixed(value.text(), &proven, &self.calendar).map(|it| it.value)
            } else {
                notations.read_as(name, value.text(), &self.calendar)
            };
            let read = read.map_or_else(|| "an error".to_owned(), |it| (notations.show)(&it));
            let text = format!("As {title}, {} is {read}", self.example(field, value.row));
            self.choice_for(text, &fields, &ColumnLayout::of_notation(name))
        };
        let is_mixed = shortlist.is_mixed && notations.customary > 1;
        let mixed = is_mixed.then(|| choice(MIXED, "a mix of notations"));
        let choices = mixed
            .into_iter()
            .chain(shortlist.candidates.iter().map(|it| choice(it.name, it.title)))
            .collect();
        let text = format!("the notation of {names} is not certain");
        self.ask_as(state_of(field), text, choices);
        Some(if is_mixed { MIXED } else { best.name })
    }

    /// Asks about a workbook that has dates as text beside real ones in any of the `fields`. A spreadsheet program with
    /// another order converts those up to the 12th, and swaps their days and months.
    fn check_converted_dates<'f>(&self, fields: impl Iterator<Item = &'f Field<'f>>) {
        let converted = fields.flat_map(|field| {
            let real = field
                .texts()
                .filter(|it| it.text().as_bytes().get(4) == Some(&b'-') && !has_order(it.text()));
            real.filter_map(move |it| {
                Some((field, it.row, civil(moment(it.text(), &self.calendar)?.date?)))
            })
        });
        let converted: Vec<_> = converted.collect();
        let is_suspect = self.name.is_some()
            && self.layout.swapped_dates.is_none()
            && converted.iter().all(|it| it.2.day <= 12);
        let Some((field, row, date)) =
            converted.iter().find(|it| is_suspect && it.2.day != it.2.month)
        else {
            return;
        };

        let choice = |verb: &str, is_swapped, [month, day]: [i64; 2]| {
            let (example, year) = (self.example(field, *row), date.year);
            let text = format!(
                "{verb} the days and months of the real dates, so that {example} is {year}-{month:02}-{day:02}"
            );
            self.choice(text, Layout { swapped_dates: Some(is_swapped), ..Layout::default() })
        };
        let choices = vec![
            choice("Swap", true, [date.day, date.month]),
            choice("Keep", false, [date.month, date.day]),
        ];
        let text = format!(
            "the sheet mixes text with dates, so days and months in {} may be swapped",
            field.name()
        );
        self.ask_as(SqlState::INVALID_DATETIME_FORMAT, text, choices);
    }

    /// Returns the order in which all dates of the sheet are valid. Asks for it if that leaves several.
    pub(crate) fn date_order(&self) -> DateOrder {
        use DateOrder::{Dmy, Mdy, Ymd};
        let is_dated = |field: &&Field<'_>| {
            field
                .column()
                .is_some_and(|it| matches!(it.kind, Kind::Date | Kind::Time(_) | Kind::Instant))
        };
        let cells = self.fields.iter().filter(is_dated).flat_map(|field| {
            field.texts().filter(|it| has_order(it.text())).map(move |it| (field, it))
        });
        let read = |text: &str, order| {
            let calendar = self.calendar.with(order);
            moment(text, &calendar)
                .and_then(|it| it.date)
                .map(|day| (day, day))
                .or_else(|| calendar.dates(text))
        };
        let cells: Vec<_> = cells
            .map(|(field, it)| (field, it, [Dmy, Mdy, Ymd].map(|order| read(it.text(), order))))
            .filter(|(.., days)| days.iter().any(Option::is_some))
            .collect();
        let Some((_, first, _)) = cells.first() else { return Dmy };
        self.check_converted_dates(self.fields.iter().filter(is_dated));
        let all = || [Dmy, Mdy, Ymd].into_iter().enumerate();
        // Only hyphens follow a year of two digits.
        let may_be_ymd = first.text().trim_start_matches(char::is_numeric).starts_with('-');
        let valid = all().filter(|(at, order)| {
            (may_be_ymd || *order != Ymd) && cells.iter().all(|(.., days)| days[*at].is_some())
        });
        let valid: Vec<(usize, DateOrder)> = valid.collect();
        let offered = if valid.is_empty() { all().take(2).collect() } else { valid.clone() };
        let example = cells
            .iter()
            .find(|(.., days)| offered.iter().any(|(at, _)| days[*at] != days[offered[0].0]));
        let preferred = self.options.date_order.or(self
            .options
            .session_date_order
            .filter(|it| valid.iter().any(|(_, order)| order == it)));
        let order = preferred.unwrap_or(offered[0].1);
        if let Some((field, value, days)) = example.filter(|_| preferred.is_none()) {
            let choice = |(at, order): &(usize, DateOrder)| {
                let read =
                    days[*at].map_or_else(|| "an error".to_owned(), |(day, _)| date_text(day));
                let example = self.example(field, value.row);
                let text = format!("{}, {example} is {read}", title(*order));
                Choice::new(text, Answer::DateOrder(*order))
            };
            let is_only_year = valid.len() == 2 && valid[1].1 == Ymd;
            let date = format!("the date {} in {}", quoted(value.text()), field.name());
            let text = match valid.len() {
                0 => format!("the dates in {} have no common order", field.name()),
                _ if is_only_year => format!("{date} can begin or end with the year"),
                _ => format!("{date} can begin with the day or with the month"),
            };
            self.ask_as(
                SqlState::INVALID_DATETIME_FORMAT,
                text,
                offered.iter().map(choice).collect(),
            );
        }
        self.state_reading(format!("The order of dates is {}.", order.name()));
        order
    }
}

fn title(order: DateOrder) -> &'static str {
    match order {
        DateOrder::Dmy => "With the day first",
        DateOrder::Mdy => "With the month first",
        DateOrder::Ymd => "With the year first",
    }
}
