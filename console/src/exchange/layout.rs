//! Finds the headings of a sheet or a CSV file, and matches them with the columns of a table.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use rotabase_queries::error::Result;

use super::bad_file;
use super::source::Row;
use super::tables::{Column, Kind, TABLES, Table, TimeMode, Usage, VIOLATIONS, folded};

/// The number of leading rows that are searched for the headings. The rows above the headings are a title.
const TITLE_ROWS_MAX: usize = 20;

/// The number of leading rows from which a layout is determined. The rows below the headings are samples.
pub(super) const HEAD_ROWS: usize = TITLE_ROWS_MAX + 5;

/// The user's choices. The key `0` holds the table of the first sheet, and `0.2` the column under its third heading. An
/// empty value ignores the sheet or the column.
pub(super) type Mapping = BTreeMap<String, String>;

/// The columns that each folded heading can name, with their tables.
static COLUMNS: LazyLock<BTreeMap<String, Vec<(&str, &Column)>>> = LazyLock::new(|| {
    let mut named = BTreeMap::<_, Vec<_>>::new();
    for (table, column) in
        TABLES.iter().flat_map(|table| table.columns.iter().map(|it| (table.name, it)))
    {
        for heading in column.headings.iter().chain([&column.name]) {
            named.entry(folded(heading)).or_default().push((table, column));
        }
    }
    named
});

/// A heading in a file.
#[derive(Clone, Debug)]
pub(crate) struct Heading {
    /// The 0-based position in the row.
    pub(crate) at: usize,
    pub(crate) text: String,
    /// The first value below it.
    pub(crate) sample: String,
    pub(crate) column: Option<&'static Column>,
    pub(super) time_mode: Option<TimeMode>,
}

/// The meaning of a sheet or a CSV file.
#[derive(Clone, Debug)]
pub(crate) struct Layout {
    /// The 0-based number of the sheet.
    pub(crate) index: usize,
    /// The name of the sheet, or `None` for a CSV file.
    pub(crate) sheet: Option<String>,
    /// The table, or the reason why the sheet is skipped.
    pub(crate) table: std::result::Result<&'static Table, &'static str>,
    /// The line of the headings.
    pub(super) line: usize,
    pub(crate) headings: Vec<Heading>,
}

/// How well a row matches a table's headings. A better match compares greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fit {
    /// The number of headings that name a column.
    known: usize,
    /// Whether all required columns are among them.
    pub(super) is_complete: bool,
    unknown: Reverse<usize>,
}

/// The row of a file that holds a table's headings.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeadingRow {
    pub(super) table: &'static Table,
    /// The index among the rows.
    index: usize,
    pub(super) fit: Fit,
}

/// Finds the headings of `table`, or of any table, among the first rows of a file.
pub(super) fn find_headings(head: &[Row], table: Option<&Table>) -> Option<HeadingRow> {
    let rows = (0..head.len()).take_while(|index| head[*index].line <= TITLE_ROWS_MAX);
    let candidates = rows.flat_map(|index| {
        let tables = TABLES.iter().filter(move |it| table.is_none_or(|only| only.name == it.name));
        tables.map(move |table| HeadingRow {
            table,
            index,
            fit: fit(table, &headings(table, &head[index..])),
        })
    });
    // The first of equally good candidates wins.
    candidates.filter(|it| it.fit.known > 0).min_by_key(|it| Reverse(it.fit))
}

fn fit(table: &Table, headings: &[Heading]) -> Fit {
    let columns = || headings.iter().filter_map(|it| it.column);
    // A file with aircraft and rotations is a tail assignment, although two other tables have both columns too.
    let known =
        columns().filter(|it| it.usage != Usage::ImportOnly && it.name != "aircraft").count();
    let is_complete = table.required().all(|column| columns().any(|it| it.name == column.name));
    Fit { known, is_complete, unknown: Reverse(headings.len() - columns().count()) }
}

/// Returns the time mode that a heading such as `STD (local)` specifies, and the folded heading without it or a unit.
fn split_qualifier(heading: &str) -> (Option<TimeMode>, String) {
    use TimeMode::{Local, Utc};
    const QUALIFIERS: [(&str, Option<TimeMode>); 9] = [
        ("utc", Some(Utc)),
        ("local", Some(Local)),
        ("lt", Some(Local)),
        ("min", None),
        ("minutes", None),
        ("gmt", Some(Utc)),
        ("z", Some(Utc)),
        ("l", Some(Local)),
        ("loc", Some(Local)),
    ];
    let mut words: Vec<String> =
        heading.split(|it: char| !it.is_alphanumeric()).map(folded).collect();
    let qualifier = |word: &String| QUALIFIERS.iter().find(|it| it.0 == word).map(|it| it.1);
    if let Some((at, mode)) =
        words.iter().enumerate().find_map(|(at, word)| Some((at, qualifier(word)?)))
    {
        words.remove(at);
        return (mode, words.concat());
    }
    // The longer qualifiers can be attached, as in `STDUTC`.
    let whole = words.concat();
    let attached = QUALIFIERS[..5]
        .iter()
        .find_map(|(end, mode)| Some((*mode, whole.strip_suffix(end)?.to_owned())));
    attached.filter(|(_, stem)| COLUMNS.contains_key(stem)).unwrap_or((None, whole))
}

/// Matches the first of `rows` with the columns of a table. A heading such as `Dep` can name several columns, and the
/// values below it then decide.
fn headings(table: &Table, rows: &[Row]) -> Vec<Heading> {
    let mut stems = Vec::new();
    let heading = |(at, text): (usize, &str)| {
        let sample = rows[1..]
            .iter()
            .find_map(|row| row.text(at).filter(|it| *it != text))
            .unwrap_or_default();
        let (time_mode, stem) = split_qualifier(text);
        stems.push([folded(text), stem]);
        Heading { at, text: text.to_owned(), sample: sample.to_owned(), column: None, time_mode }
    };
    let mut headings: Vec<Heading> = rows[0].texts().map(heading).collect();
    let mut taken: Vec<&str> = Vec::new();
    for needs_sample in [true, false] {
        for (heading, stems) in
            headings.iter_mut().zip(&stems).filter(|(it, _)| it.column.is_none())
        {
            let named = stems.iter().find_map(|stem| COLUMNS.get(stem)).into_iter().flatten();
            let mut free = named
                .filter(|(of, it)| *of == table.name && !taken.contains(&it.name))
                .map(|it| it.1);
            heading.column = free.find(|column| !needs_sample || admits(column, &heading.sample));
            taken.extend(heading.column.map(|it| it.name));
        }
    }
    headings
}

/// Returns whether a value looks like one of the column.
fn admits(column: &Column, value: &str) -> bool {
    let has_digit = value.contains(|it: char| it.is_ascii_digit());
    match (column.kind, column.name) {
        (Kind::Date | Kind::Instant, _) => has_digit && value.len() >= 5,
        (Kind::Time(_), _) => has_digit,
        (_, "departure_airport" | "arrival_airport") => !has_digit,
        (_, "aircraft_type") => value.len() <= 4,
        (_, "registration") => value.is_empty() || value.len() > 4 || value.contains('-'),
        _ => true,
    }
}

impl Layout {
    /// Determines the layout of a CSV file that holds `table`.
    pub(super) fn of_csv(table: &'static Table, head: &[Row], mapping: &Mapping) -> Result<Self> {
        Self::new(0, None, Ok(table), head, mapping)
    }

    /// Determines the layout of a sheet. The user selects its table, or else its name or its headings do.
    pub(super) fn of_sheet(
        index: usize,
        (name, is_hidden): &(String, bool),
        head: &[Row],
        mapping: &Mapping,
    ) -> Result<Self> {
        let by_name =
            || find_headings(head, Some(TABLES.iter().find(|table| table.is_named(name))?));
        // One heading such as "Aircraft" among many others does not make a sheet a table.
        let is_clear =
            |it: &HeadingRow| it.fit.is_complete && it.fit.known >= it.fit.unknown.0.min(3);
        let table = match mapping.get(&index.to_string()).map(String::as_str) {
            Some("") => Err("it is not selected"),
            Some(chosen) => Ok(Table::find(chosen)
                .ok_or_else(|| bad_file(format!("table \"{chosen}\" cannot be imported")))?),
            None if *is_hidden => Err("it is hidden"),
            None if VIOLATIONS.is_named(name) => Err("violations are computed"),
            None => {
                let found = find_headings(head, None).filter(is_clear).into_iter().chain(by_name());
                found.max_by_key(|it| it.fit).map(|it| it.table).ok_or("it has no known headings")
            }
        };
        Self::new(index, Some(name.clone()), table, head, mapping)
    }

    fn new(
        index: usize,
        sheet: Option<String>,
        table: std::result::Result<&'static Table, &'static str>,
        head: &[Row],
        mapping: &Mapping,
    ) -> Result<Self> {
        let mut layout = Self { index, sheet, table, line: 0, headings: Vec::new() };
        let Ok(table) = table else { return Ok(layout) };
        // Without a known heading, the first of the widest rows has the headings.
        let widest = || (0..head.len()).min_by_key(|at| Reverse(head[*at].texts().count()));
        let Some(row) = find_headings(head, Some(table)).map(|it| it.index).or_else(widest) else {
            return Ok(layout);
        };
        (layout.line, layout.headings) = (head[row].line, headings(table, &head[row..]));
        for at in 0..layout.headings.len() {
            let Some(name) = mapping.get(&format!("{index}.{}", layout.headings[at].at)) else {
                continue;
            };
            let column = table.columns.iter().find(|it| it.name == name);
            if column.is_none() && !name.is_empty() {
                return Err(bad_file(format!("{} has no column \"{name}\"", table.title)));
            }
            for other in &mut layout.headings {
                other.column.take_if(|it| it.name == name);
            }
            layout.headings[at].column = column;
        }
        Ok(layout)
    }

    /// Returns the heading of the column `name`, if the file has it.
    pub(super) fn heading(&self, name: &str) -> Option<&Heading> {
        self.headings.iter().find(|it| it.column.is_some_and(|column| column.name == name))
    }
}
