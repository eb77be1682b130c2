//! Finds the headings and the table of each sheet.

use std::collections::BTreeSet;

use rotabase_values::error::{Result, SqlError, SqlState};

use super::field::{Field, Role, own_base, time_base_named};
use super::fleet::Fleet;
use super::matching::{Assignment, Matcher, heading_row};
use crate::cells::{Calendar, Grid, TIMES, TimeBase, codes, folded};
use crate::error::bad_file;
use crate::formats::workbook::Worksheet;
use crate::options::TimeMode;
use crate::options::layout::{ColumnLayout, IGNORED, Layout, column_key, invalid, sheet_key};
use crate::report::{Topic, listed};
use crate::tables::{ColumnId, Kind, TABLES, Table, TableId, Usage};

/// The reason to skip a sheet that has the required columns of a table, but may serve another purpose.
const UNCERTAIN: &str = "its table is not certain";

/// A sheet with its fields, before its rows are read.
pub(crate) struct Recognised<'g> {
    pub(crate) index: usize,
    pub(crate) name: Option<&'g str>,
    pub(crate) grid: &'g Grid,
    pub(crate) layout: &'g Layout,
    /// The number of rows up to and including the headings.
    pub(crate) head_rows: usize,
    pub(crate) fields: Vec<Field<'g>>,
    /// The table with the roles of the fields, or the reason why the sheet is skipped.
    pub(crate) assignment: std::result::Result<Assignment, &'static str>,
    /// Whether the sheet is skipped because an export derives it from the others.
    pub(crate) is_derived: bool,
    /// Whether the sheet is the timetable of an export without stamps, whose flights the sheet of legs has.
    pub(crate) is_exported: bool,
    /// The only rows to read, if a sheet of legs has the others.
    pub(crate) edited_rows: Option<BTreeSet<usize>>,
    /// The table that a skipped sheet may well be.
    pub(crate) offered: Option<&'static Table>,
    /// Whether the sheet has no clear table, and is read beside others that have one.
    pub(crate) is_secondary: bool,
    /// The likeliest table of a sheet without a clear one.
    reserve: Option<Assignment>,
}

/// Returns the choices of `layout` for a sheet.
pub(crate) fn layout_of(layout: &Layout, index: usize, name: Option<&str>) -> Layout {
    let mut own = Layout { sheets: [].into(), ..layout.clone() };
    for key in name.map(str::to_owned).into_iter().chain([sheet_key(index)]) {
        own.merge(layout.sheets.get(&key).unwrap_or(&Layout::default()));
    }
    own
}

/// Returns whether a key of a layout selects the column at `at` with a heading.
fn selects(key: &str, at: usize, heading: &str, headings: &[&str]) -> bool {
    let is_alike = || {
        !key.starts_with('$')
            && !headings.contains(&key)
            && !folded(key).is_empty()
            && folded(key) == folded(heading)
    };
    key == heading || key == column_key(at) || is_alike()
}

/// Recognises the sheets that have content. `layouts` has the choices for each sheet, and `layout` those for the file.
pub(crate) fn recognise<'g>(
    sheets: &'g [Worksheet],
    (layout, layouts): (&Layout, &'g [Layout]),
    calendar: &Calendar,
    fleet: &Fleet,
) -> Result<Vec<Recognised<'g>>> {
    let with_content = sheets
        .iter()
        .zip(layouts)
        .enumerate()
        .filter(|(_, (it, _))| it.is_hidden || !it.grid.lines.is_empty());
    let mut found: Vec<Recognised<'g>> = with_content
        .map(|(index, (sheet, layout))| Recognised::new(index, sheet, layout, calendar, fleet))
        .collect::<Result<_>>()?;
    use_reserves(&mut found);
    for sheet in &mut found {
        let Ok(Assignment { table, roles, .. }) = &sheet.assignment else { continue };
        for (field, role) in sheet.fields.iter_mut().zip(roles) {
            field.role = *role;
            if let (Some(name), Role::Unused(_)) = (&field.choices.column, role) {
                let names: Vec<&str> =
                    table.columns.iter().filter(|it| it.is_imported()).map(|it| it.name).collect();
                return Err(bad_file(format!("{} has no column \"{name}\"", table.title))
                    .with_detail(format!("Its columns are {}.", names.join(", "))));
            }
        }
    }
    // An exported workbook has its flights in both forms.
    let is_of = |sheet: &Recognised<'_>, id| sheet.table().is_some_and(|it| it.id == id);
    if found.iter().any(|it| is_of(it, TableId::Legs) && it.field(ColumnId::Id).is_some()) {
        for sheet in found.iter_mut().filter(|it| is_of(it, TableId::Timetable)) {
            sheet.edited_rows = sheet.find_edited_rows(calendar);
            match &sheet.edited_rows {
                Some(rows) if rows.is_empty() => {
                    (sheet.assignment, sheet.is_derived) =
                        (Err("none of its rows was edited"), true);
                }
                None if sheet.layout.table.is_none() && sheet.name == Some("Timetable") => {
                    sheet.assignment =
                        Err("it has no export stamps: only edits in the sheet of legs apply");
                    sheet.is_exported = true;
                }
                _ => {}
            }
        }
    }
    check_keys(layout, sheets, &found).map(|()| found)
}

/// Reads the sheets without a clear table if the file has no others, or if they are its only legs and get numbers.
///
/// Beside other sheets, only a maintenance list is distinct enough. Any statistics by airplane resemble a fleet list.
fn use_reserves(found: &mut [Recognised<'_>]) {
    let has_no_table = found.iter().all(|it| it.table().is_none());
    let has_no_legs = !found.iter().any(|it| it.table().is_some_and(Table::has_legs));
    let tables: Vec<TableId> = found.iter().filter_map(|it| Some(it.table()?.id)).collect();
    let mut reserves = found.iter().filter_map(|it| it.reserve.as_ref());
    let has_likely_table =
        reserves.any(|it| !it.is_inferred && (it.fit.is_complete || it.lacks_only_flights()));

    for sheet in found {
        let Some(reserve) = sheet.reserve.take() else { continue };
        let is_numbered =
            sheet.layout.number_flights_from.is_some() && reserve.lacks_only_flights();
        let is_outranked = reserve.is_inferred && has_likely_table;
        if (has_no_table && !is_outranked) || (has_no_legs && is_numbered) {
            sheet.assignment = Ok(reserve);
        } else if reserve.fit.is_complete && reserve.fit.known > 1 {
            let is_first = !tables.contains(&reserve.table.id);
            let is_maintenance = reserve.table.id == TableId::MaintenancePeriods;
            sheet.assignment = Err(UNCERTAIN);
            if is_first && is_maintenance {
                sheet.is_secondary = true;
                sheet.assignment = Ok(reserve);
            } else if is_first || is_maintenance {
                sheet.offered = Some(reserve.table);
            }
        } else if reserve.table.has_legs() && reserve.lacks_one_column() {
            sheet.offered = Some(reserve.table);
        }
    }
}

/// Fails for a key of the layout that selects nothing, because it is probably mistyped. An ignored column may be
/// absent, so that last week's answer still applies.
fn check_keys(layout: &Layout, sheets: &[Worksheet], found: &[Recognised<'_>]) -> Result<()> {
    let check_columns = |layout: &Layout, sheets: &[&Recognised<'_>]| {
        let fields = || sheets.iter().flat_map(|sheet| &sheet.fields);
        let is_letter = |key: &str| {
            key.strip_prefix('$').is_some_and(|it| it.bytes().all(|it| it.is_ascii_uppercase()))
        };
        let Some((key, _)) = layout.columns.iter().find(|(key, choices)| {
            **choices != ColumnLayout::named(IGNORED)
                && !is_letter(key)
                && !fields().any(|it| selects(key, it.at, it.heading, &[]))
        }) else {
            return Ok(());
        };
        let headings: Vec<&str> = fields().map(|it| it.heading).collect();
        Err(invalid(&format!("the file has no column \"{key}\""))
            .with_detail(format!("Its headings are {}.", listed(headings.iter()))))
    };
    check_columns(layout, &found.iter().collect::<Vec<_>>())?;
    for (key, own) in &layout.sheets {
        let index = sheets
            .iter()
            .enumerate()
            .position(|(index, it)| it.name.as_ref() == Some(key) || *key == sheet_key(index));
        let index = index.ok_or_else(|| invalid(&format!("the file has no sheet \"{key}\"")))?;
        check_columns(own, &found.iter().filter(|it| it.index == index).collect::<Vec<_>>())?;
    }
    Ok(())
}

impl<'g> Recognised<'g> {
    fn new(
        index: usize,
        sheet: &'g Worksheet,
        layout: &'g Layout,
        calendar: &Calendar,
        fleet: &Fleet,
    ) -> Result<Self> {
        let (grid, name) = (&sheet.grid, sheet.name.as_deref());
        let row = match layout.heading_line {
            None => heading_row(grid, layout),
            Some(0) => None,
            Some(line) => Some(
                grid.lines
                    .binary_search(&line)
                    .map_err(|_| invalid(&format!("line {line} has no headings")))?,
            ),
        };
        let head_rows = row.map_or(0, |row| row + 1);
        let headings: Vec<&str> =
            grid.columns.iter().map(|it| row.map_or("", |row| it.cell(row).text.trim())).collect();
        let mut fields = Vec::new();
        let mut seen = BTreeSet::new();
        let repeated: BTreeSet<&str> =
            headings.iter().copied().filter(|it| !seen.insert(*it)).collect();
        for (at, (cells, heading)) in grid.columns.iter().zip(&headings).enumerate() {
            // A letter is more specific than a heading, and sorts before it.
            let choices =
                layout.columns.iter().rev().filter(|(key, _)| selects(key, at, heading, &headings));
            let mut field = Field::new(
                at,
                heading,
                cells,
                &choices.map(|it| it.1).collect::<Vec<_>>(),
                name.is_none(),
            );
            field.count(head_rows..grid.lines.len());
            if !heading.is_empty() && !heading.starts_with('$') && !repeated.contains(heading) {
                (*heading).clone_into(&mut field.key);
            }
            if !heading.is_empty() || !field.is_empty() {
                fields.push(field);
            }
        }
        let matcher =
            Matcher { fields: &fields, calendar, fleet, layout, rows: head_rows..grid.lines.len() };
        let is_derived = name.is_some_and(|it| folded(it) == "violations");
        let (assignment, reserve) = match layout.table.as_deref() {
            Some(IGNORED) => (Err("it is not selected"), None),
            _ if sheet.is_hidden => (Err("it is hidden"), None),
            Some(table) => {
                let table = Table::find(table)
                    .ok_or_else(|| bad_file(format!("table \"{table}\" cannot be imported")))?;
                (Ok(matcher.assign(table)), None)
            }
            None if is_derived => (Err("violations are computed"), None),
            None => best_table(&matcher, name),
        };
        Ok(Self {
            index,
            name,
            grid,
            layout,
            head_rows,
            fields,
            assignment,
            is_derived,
            is_exported: false,
            edited_rows: None,
            offered: None,
            is_secondary: false,
            reserve,
        })
    }

    /// Returns the notice that a workbook's sheet is skipped.
    pub(crate) fn skip_notice(&self) -> Option<SqlError> {
        let (name, reason) = (self.name?, self.assignment.as_ref().err()?);
        let text = format!("sheet \"{name}\" is skipped, because {reason}");
        let state = SqlState::SUCCESSFUL_COMPLETION;
        Some(if self.is_derived {
            Topic::Reading.message(state, text)
        } else {
            SqlError::new(state, text)
        })
    }

    pub(crate) fn table(&self) -> Option<&'static Table> {
        self.assignment.as_ref().ok().map(|it| it.table)
    }

    pub(crate) fn field(&self, id: ColumnId) -> Option<&Field<'g>> {
        self.fields.iter().find(|it| it.is_used_as(id))
    }

    /// Uses a column with cells such as `RB : Rota Air` if a flight has no carrier of its own.
    pub(crate) fn use_named_carriers(&mut self) {
        let is_bare = |text| codes::flight(text).is_some_and(|it| it.carrier.is_none());
        let is_needed = self.field(ColumnId::Carrier).is_none()
            && self
                .field(ColumnId::FlightNumber)
                .is_none_or(|field| field.texts().any(|it| is_bare(it.text())));

        let named = self.fields.iter_mut().find(|field| {
            matches!(field.role, Role::Unfit(it) if it.id == ColumnId::Carrier)
                && field.is_mostly(|text| codes::named_carrier(text).is_some())
        });
        if let Some(field) = named.filter(|_| is_needed)
            && let Role::Unfit(column) = field.role
        {
            field.role = Role::Used(column);
        }
    }

    /// Of several columns of days, uses the one in the clock of the departures, or else one that names no clock.
    pub(crate) fn prefer_days_in_clock_of_times(&mut self, option: Option<TimeMode>) -> Result<()> {
        let position = |id| self.fields.iter().position(|it| it.is_used_as(id));
        let (Some(used), Some(times)) =
            (position(ColumnId::DaysOfOperation), position(ColumnId::DepartureTime))
        else {
            return Ok(());
        };
        let of_layout = self.layout.time_mode.as_deref().map(time_base_named).transpose()?;
        let base = own_base(&self.fields[times])?.or(of_layout).or(option.map(TimeBase::of_mode));

        let rank = |it: &Field<'_>| (it.meaning.base != base, it.meaning.base.is_some());
        let (own, role) = (rank(&self.fields[used]), self.fields[used].role);
        let is_chosen = self.fields[used].choices.column.is_some();
        let twins = self.fields.iter_mut().filter(|field| {
            matches!(field.role, Role::Twin(it) if it.kind == Kind::Days) && !field.is_empty()
        });
        if let Some(twin) = twins.min_by_key(|it| rank(it))
            && base.is_some()
            && !is_chosen
            && own.1
            && rank(twin) < own
        {
            let unused = std::mem::replace(&mut twin.role, role);
            self.fields[used].role = unused;
        }
        Ok(())
    }
}

/// Returns the table that a sheet's name or its headings select, and else a table that it may be.
fn best_table(
    matcher: &Matcher<'_>,
    name: Option<&str>,
) -> (std::result::Result<Assignment, &'static str>, Option<Assignment>) {
    // The first of equally good tables wins.
    let best = |is_wanted: &dyn Fn(&Table) -> bool| {
        TABLES
            .iter()
            .rev()
            .filter(|it| is_wanted(it))
            .map(|table| matcher.assign(table))
            .max_by_key(|it| it.fit)
    };
    let any = best(&|_| true).filter(|it| it.fit.known > 0 || it.fit.is_complete);
    // One heading such as "Aircraft" among many others does not make a sheet a table.
    let is_clear = |it: &Assignment| it.fit.is_complete && it.fit.known >= it.fit.unknown.0.min(3);
    let named =
        best(&|table| name.is_some_and(|name| table.is_named(name))).filter(|it| it.fit.known > 0);
    let (clear, unclear) =
        if any.as_ref().is_some_and(is_clear) { (any, None) } else { (None, any) };
    if let Some(found) = clear.into_iter().chain(named).max_by_key(|it| it.fit) {
        return (Ok(found), None);
    }

    let airports = |field: &Field<'_>| match field.texts().next() {
        Some(_) if field.is_mostly(|it| codes::route(it).is_some()) => 2,
        Some(_) => usize::from(field.is_mostly(|it| codes::airport(it).is_some())),
        None => 0,
    };
    let has_legs =
        matcher.fields.len() >= 4 && matcher.fields.iter().map(airports).sum::<usize>() >= 2;
    let legs = best(&Table::has_legs).filter(|legs| {
        has_legs
            && unclear
                .as_ref()
                .is_none_or(|it| !it.fit.is_complete || legs.fit.known >= it.fit.known)
    });
    let likeliest = legs.or(unclear.filter(|it| name.is_none() || it.fit.is_complete));

    if let Some(list) = complete_table(matcher)
        && (name.is_none() || list.fit.known > 1)
        && !leaves_legs(matcher, &list)
    {
        let is_inferred = likeliest.is_none_or(|it| it.table.id != list.table.id);
        return (Err(UNCERTAIN), Some(Assignment { is_inferred, ..list }));
    }
    (Err("it has no known headings"), likeliest)
}

/// Returns the best table whose required columns are present, even if another table knows more of the headings. Legs
/// know most headings of a fleet list. A sheet with further required columns of such a table is an incomplete one.
fn complete_table(matcher: &Matcher<'_>) -> Option<Assignment> {
    let fields = matcher.fields;
    let fitting = |assignment: &Assignment, at: usize| match assignment.roles[at] {
        Role::Used(column) if fields[at].fits(column, matcher.calendar) => Some(column),
        _ => None,
    };
    let is_complete = |it: &Assignment| {
        let has = |id| (0..fields.len()).any(|at| fitting(it, at).is_some_and(|it| it.id == id));
        it.fit.known > 0 && it.table.missing(has).is_empty()
    };
    let (complete, incomplete): (Vec<_>, Vec<_>) =
        TABLES.iter().rev().map(|table| matcher.assign(table)).partition(is_complete);
    let best = complete.into_iter().max_by_key(|it| it.fit)?;

    let is_left =
        |at: &usize| !matches!(best.roles[*at], Role::Used(_)) && !suits_any_list(&fields[*at]);
    let is_rival = |other: &Assignment| {
        let mut further = (0..fields.len()).filter(is_left).filter_map(|at| fitting(other, at));
        other.fit.known > best.fit.known
            && further.any(|it| it.usage == Usage::Required || it.id == ColumnId::Route)
    };
    let has_rival = incomplete.iter().any(is_rival);
    (!has_rival).then_some(best)
}

/// Returns whether a heading can mean a leg's flight or time, but also a row's number or an airplane's use.
fn suits_any_list(field: &Field<'_>) -> bool {
    field.meaning.words == ["number"]
        || matches!(folded(field.heading).as_str(), "flights" | "hours" | "flighthours")
}

/// Returns whether the unused fields could be the airports and times of legs under unknown headings.
fn leaves_legs(matcher: &Matcher<'_>, assignment: &Assignment) -> bool {
    let count = |test: &dyn Fn(&str) -> bool| {
        let fields = matcher.fields.iter().zip(&assignment.roles);
        let unused = fields.filter(|(it, role)| !matches!(role, Role::Used(_)) && !it.is_empty());
        unused.filter(|(field, _)| !field.meaning.has("carrier") && field.is_mostly(test)).count()
    };

    let airports = count(&|it| codes::airport(it).is_some() && !it.eq_ignore_ascii_case("yes"));
    let routes = count(&|it| codes::route(it).is_some());
    let times = count(&|it| it.len() > 2 && TIMES.admits(it, matcher.calendar));
    (airports >= 2 || routes >= 1) && times >= 1
}
