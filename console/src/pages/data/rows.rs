//! The editable tables of the Data page: airports, their ground time rules, airplanes, maintenance periods,
//! rotations and assignments.

use std::collections::BTreeMap;

use axum::extract::{Path, Query};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use maud::{Html, html};
use rotabase_queries::error::SqlState;
use serde::Deserialize;

use super::next_step::next_step;
use super::tables::{Column, Kind, TABLES, Table};
use crate::error::{HttpError, Result};
use crate::format::{Address, counted, encoded, or_blank, time};
use crate::pages::common::{
    ROWS, Reader, SortColumn, axis_zone, key_field, layout, listing, named, saved,
};
use crate::sessions::{AuthenticatedRequest, FromRow, Rights, TextRow, bound, settings_with};

/// The maximum number of unregistered airports that are named. The button registers all of them.
const UNREGISTERED_MAX: usize = 40;

/// The maximum number of suggestions for a field.
const SUGGESTIONS_MAX: usize = 2000;

/// The page that previews a change to the tail assignment.
const ASSIGNMENT_PREVIEW: &str = "/data/airplane_rotations/preview";

/// The query for the version of the list of unregistered airports.
pub(super) const UNREGISTERED_DIGEST: &str =
    "SELECT md5(string_agg(code, ',' ORDER BY code)) FROM unregistered_airports";

/// The submitted form fields, by name.
pub(super) type Fields = BTreeMap<String, String>;

/// The query parameters of a table's page.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    /// A substring to search for.
    find: String,
    sort: String,
    page: usize,
    /// The key of the row being edited.
    edit: String,
    /// The key with which the row for an insert is filled in.
    add: String,
    /// The aircraft type with which that row is filled in.
    aircraft_type: String,
    /// The id of the change that the user has just saved.
    saved: String,
    /// Whether the user has just submitted an edit that changes no value.
    unchanged: bool,
}

impl PageParams {
    pub(super) fn address(&self, request: &AuthenticatedRequest, table: &Table) -> Address {
        let page = if self.page > 0 { self.page.to_string() } else { String::new() };
        request.link(&format!("/data/{}", table.name)).and([
            ("find", &self.find),
            ("sort", &self.sort),
            ("page", &page),
        ])
    }
}

/// A row of [`Table::select`]: its key, its revision and its cells.
type StoredRow = (String, String, TextRow);

/// The state that rendering a row needs.
struct View<'v> {
    request: &'v AuthenticatedRequest,
    table: &'static Table,
    asked: &'v PageParams,
    /// The time zone of the rows and the forms, unless it is UTC.
    zone: Option<&'v str>,
    rights: Rights,
    /// Whether the rows are rotations that the role may assign.
    may_assign: bool,
    /// The aircraft type with which the row for an insert is filled in.
    new_type: String,
    /// The fields of a rejected form, which are shown again.
    rejected: Option<&'v Fields>,
    /// Whether another user's change has caused the rejection.
    is_conflict: bool,
    /// The input of a rejected edit whose row no longer exists, by column.
    deleted: Option<Fields>,
}

pub(super) async fn page(
    Reader(request): Reader,
    Path(name): Path<String>,
    Query(asked): Query<PageParams>,
    headers: HeaderMap,
) -> Response {
    let Some(table) = Table::find(&name) else {
        return layout::answer(&request, "/data", "Data", html! {}, Err(no_table(&name))).await;
    };
    let body = body(&request, table, &asked, axis_zone(&headers), None).await;
    layout::answer(&request, "/data", table.title, html! {}, body).await
}

pub(super) fn no_table(name: &str) -> HttpError {
    let message = format!("table \"{name}\" is not available on this page");
    HttpError::new(StatusCode::NOT_FOUND, SqlState::UNDEFINED_TABLE, message)
}

/// Reads the row with `key` as [`Table::select`] returns it.
pub(super) async fn find_row<T: FromRow>(
    request: &AuthenticatedRequest,
    table: &Table,
    key: &str,
) -> Result<T> {
    let row = if key.is_empty() { None } else { request.first(table.select, &["", key]).await? };
    row.ok_or_else(|| {
        let message = format!("row \"{key}\" does not exist in {}", table.title);
        HttpError::not_found(message).with_hint("Another user may have deleted it.")
    })
}

/// Renders the tabs of the Data page.
pub(super) fn tabs(request: &AuthenticatedRequest, current: &str) -> Html {
    html! {
        nav.tabs aria-label="Tables" {
            a href=(request.link("/data")) aria-current=[current.is_empty().then_some("true")] { "Files" }
            @for table in &TABLES {
                a href=(request.link(&format!("/data/{}", table.name))) aria-current=[(current == table.name).then_some("true")] { (table.title) }
            }
            a href=(request.link("/data/closures")) aria-current=[(current == "closures").then_some("true")] { "Closures" }
        }
    }
}

/// Reads rows of [`Table::select`] with their times in `zone`, or else in UTC.
async fn read(
    request: &AuthenticatedRequest,
    zone: Option<&str>,
    sql: String,
    parameters: &[&str],
) -> Result<Vec<StoredRow>> {
    let settings = settings_with("timezone", zone.unwrap_or("UTC"));
    Ok(request.query_with(settings, sql, bound(parameters)).await?.value)
}

/// Returns `zone` if the table has times and the database knows the zone, which a browser has named.
async fn usable_zone<'z>(
    request: &AuthenticatedRequest,
    table: &Table,
    zone: Option<&'z str>,
) -> Result<Option<&'z str>> {
    const KNOWN: &str = "SELECT 1 FROM pg_timezone_names WHERE name = $1";
    let Some(zone) = zone.filter(|_| table.has_times()) else { return Ok(None) };
    Ok(request.finds(KNOWN, &[zone]).await?.then_some(zone))
}

async fn body(
    request: &AuthenticatedRequest,
    table: &'static Table,
    asked: &PageParams,
    zone: Option<&str>,
    refused: Option<(&HttpError, &Fields)>,
) -> Result<Html> {
    let zone = usable_zone(request, table, zone).await?;
    let columns: Vec<SortColumn> =
        table.columns.iter().map(|it| (it.name, it.title_in(zone), it.name)).collect();
    let order = listing::order(&columns, &asked.sort, table.order);
    let sql = format!("{} ORDER BY {order} {}", table.select, listing::limit(asked.page));
    let rows = read(request, zone, sql, &[asked.find.trim(), ""]).await?;

    // Another user's change can delete the row of a rejected edit, or move it off this page.
    let (mut moved, mut deleted) = (None, None);
    let is_listed = |key: &String| rows.iter().take(ROWS).any(|row| row.0 == *key);
    if let Some((_, fields)) = refused
        && fields.get("do").is_some_and(|it| it == "update")
        && !asked.edit.is_empty()
        && !is_listed(&asked.edit)
    {
        moved = read(request, zone, table.select.to_owned(), &["", &asked.edit]).await?.pop();
        deleted = moved.is_none().then(|| with_key_columns(table, &asked.edit, fields));
    }

    let mut rights = request.rights(table.name).await?;
    rights.update &= !table.update.is_empty();
    let may_assign =
        table.name == "rotations" && request.rights("airplane_rotations").await?.insert;
    let is_fleet = table.name == "airplanes" && rights.insert;
    let new_type = match asked.aircraft_type.as_str() {
        "" if is_fleet => missing_type(request).await,
        given => given.to_owned(),
    };
    let view = View {
        request,
        table,
        asked,
        zone,
        rights,
        may_assign,
        new_type,
        rejected: refused.map(|(_, fields)| fields),
        is_conflict: refused.is_some_and(|(error, _)| error.status == StatusCode::CONFLICT),
        deleted,
    };
    let address = asked.address(request, table);
    let headings = html! {
        @for (column, sort) in table.columns.iter().zip(&columns) {
            (listing::heading(&address, &asked.sort, *sort, column.kind == Kind::Number))
        }
        (listing::unseen_heading("Actions"))
    };
    let body = html! {
        @if view.rights.insert { (view.new_row()) }
        @for row in moved.iter().chain(rows.iter().take(ROWS)) { (view.row(row)) }
    };
    Ok(html! {
        main.page {
            (layout::title(table.title, &zone.map_or_default(|it| format!("Times are in {it}")), &html! {}))
            div.bar {
                (tabs(request, table.name))
                form.find method="get" { input type="search" name="find" value=(asked.find) placeholder="Find" aria-label="Find"; }
            }
            @if let Some((error, _)) = refused {
                @if view.deleted.is_none() || !view.is_conflict { (layout::error(error)) }
            } @else if asked.unchanged {
                p.notice role="status" { "Nothing was saved, because you changed no value." }
            } @else {
                (saved::message(request, &asked.saved).await)
            }
            (view.deletion_notice())
            @if table.name == "airports" && view.rights.insert { (unregistered(request, &address, view.entered("register", "minimum_for_all")).await) }
            @if matches!(table.name, "airplanes" | "maintenance_periods" | "airplane_rotations") && view.rights.insert { (next_step(request).await) }
            (listing::table(table.title, "rows data", &headings, &body))
            @if view.rights.insert || view.rights.update { (suggestions(request, table).await) }
            @if rows.is_empty() { p.empty { @if asked.find.is_empty() { "No rows yet." } @else { "No rows match " b { (asked.find) } "." } } }
            (listing::pages(&address, asked.page, rows.len()))
        }
    })
}

/// Returns the fields of an edit with the columns of its `key`, in which spaces separate them.
fn with_key_columns(table: &Table, key: &str, fields: &Fields) -> Fields {
    let columns = table.fields().filter(|it| it.kind == Kind::Key).zip(key.split(' '));
    let mut fields = fields.clone();
    fields.extend(columns.map(|(column, value)| (column.name.to_owned(), value.to_owned())));
    fields
}

/// Renders the airports that legs use but that are not registered, with a form that registers all of them.
async fn unregistered(
    request: &AuthenticatedRequest,
    address: &Address,
    minimum: Option<&str>,
) -> Html {
    let sql = format!(
        "SELECT code, ({UNREGISTERED_DIGEST}) FROM unregistered_airports ORDER BY legs DESC, code"
    );
    // A role that cannot read legs gets no list.
    let rows: Vec<[String; 2]> = request.rows(&sql, &[]).await.unwrap_or_default();
    let count = rows.len();

    html! {
        @if let Some([_, digest]) = rows.first() {
            form.notice.unchecked method="post" {
                p {
                    b { "Legs use " (counted(count, "unregistered airport")) ":" }
                    @for [code, _] in rows.iter().take(UNREGISTERED_MAX) { " " a href=(address.with("add", code)) { (code) } }
                    @if count > UNREGISTERED_MAX { " …" }
                }
                div.fields {
                    label { span { "Minimum ground time for all" } input name="minimum_for_all" value=[minimum] size="6" placeholder="0:45"; }
                    button type="submit" name="do" value="register" { "Register all" }
                    input type="hidden" name="unregistered" value=(digest);
                    (key_field(request))
                }
            }
        }
    }
}

/// Returns the most common type of legs that the fleet lacks, or an empty string.
async fn missing_type(request: &AuthenticatedRequest) -> String {
    const TYPE: &str = "SELECT aircraft_type FROM (SELECT aircraft_type, count(*) AS legs FROM legs GROUP BY 1) planned
        WHERE aircraft_type IS NOT NULL
            AND NOT EXISTS (SELECT 1 FROM airplanes a WHERE a.aircraft_type = planned.aircraft_type)
        ORDER BY legs DESC, 1 LIMIT 1";
    // A role that cannot read legs gets no type.
    request.first(TYPE, &[]).await.ok().flatten().unwrap_or_default()
}

/// Returns the query for the values that a field suggests.
fn suggestion_query(table: &Table, column: &Column) -> Option<&'static str> {
    match (table.name, column.name) {
        ("airports", "time_zone") => {
            Some("SELECT name FROM pg_timezone_names WHERE name LIKE '%/%' OR name = 'UTC'")
        }
        ("ground_time_rules" | "maintenance_periods", "airport") => {
            Some("SELECT code FROM airports")
        }
        ("airplanes" | "ground_time_rules", "aircraft_type") => {
            Some("SELECT DISTINCT aircraft_type FROM legs WHERE aircraft_type IS NOT NULL")
        }
        ("airplane_rotations" | "maintenance_periods", "registration") => {
            Some("SELECT registration FROM airplanes")
        }
        ("airplane_rotations", "rotation") => Some(
            "SELECT name FROM rotations r
            WHERE name IS NOT NULL AND NOT EXISTS (SELECT 1 FROM airplane_rotations a WHERE \
                a.rotation_id = r.id)",
        ),
        _ => None,
    }
}

/// Renders the lists of suggestions for the table's fields. A list that the role cannot read is empty.
async fn suggestions(request: &AuthenticatedRequest, table: &Table) -> Html {
    html! {
        @for column in table.columns {
            @if let Some(sql) = suggestion_query(table, column) {
                @let sql = format!("{sql} ORDER BY 1 LIMIT {SUGGESTIONS_MAX}");
                @let rows = request.query::<String>(sql, Vec::new()).await.unwrap_or_default();
                datalist id={ "suggest-" (column.name) } { @for value in rows { option value=(value) {} } }
            }
        }
    }
}

impl View<'_> {
    /// Returns the submitted value of a field, if the form of `action` was rejected.
    fn entered(&self, action: &str, name: &str) -> Option<&str> {
        let fields = self.rejected.filter(|it| it.get("do").is_some_and(|it| it == action))?;
        fields.get(name).map(String::as_str)
    }

    /// Returns a column's value in the rejected edit of a deleted row.
    fn kept(&self, column: &Column) -> Option<&str> {
        self.deleted.as_ref()?.get(column.name).map(String::as_str)
    }

    fn deletion_notice(&self) -> Html {
        html! {
            @if self.deleted.is_some() {
                p.notice role="alert" {
                    "The row was deleted, so nothing was saved. "
                    @if self.rights.insert { "Your input is in the first row, where “Add” saves it as a new row." }
                    @else { "Your input was:" @for column in self.table.fields() { " " b { (self.kept(column).unwrap_or_default()) } } }
                }
            }
        }
    }

    /// Renders the key of a form and the time zone of its times.
    fn hidden_fields(&self) -> Html {
        html! { (key_field(self.request)) @if let Some(zone) = self.zone { input type="hidden" name="zone" value=(zone); } }
    }

    /// Renders the form row for an insert.
    fn new_row(&self) -> Html {
        html! {
            tr.editing {
                @for (at, column) in self.table.columns.iter().enumerate() {
                    @let initial = if at == 0 && column.kind == Kind::Key { self.asked.add.as_str() }
                        else if column.name == "aircraft_type" { self.new_type.as_str() } else { "" };
                    @let entered = self.entered("insert", column.name).or_else(|| self.kept(column));
                    td { @if column.kind.is_entered() { (self.field(column, entered.unwrap_or(initial), "new")) } }
                }
                td.links {
                    @if self.table.name == "airplane_rotations" {
                        form #new action=(self.request.link(ASSIGNMENT_PREVIEW)) { button.main type="submit" name="do" value="insert" { "Add…" } }
                    } @else {
                        form #new method="post" { button.main type="submit" name="do" value="insert" { "Add" } (self.hidden_fields()) }
                    }
                }
            }
        }
    }

    fn field(&self, column: &Column, value: &str, form: &str) -> Html {
        let list = suggestion_query(self.table, column).map(|_| format!("suggest-{}", column.name));
        let title =
            (column.kind == Kind::Minutes).then_some("Hours and minutes (0:45), or minutes (45)");
        html! {
            input name=(column.name) value=(value) form=(form) placeholder=(column.example) aria-label=(column.title_in(self.zone)) title=[title]
                list=[list] required[matches!(column.kind, Kind::Key | Kind::Time)] spellcheck="false" autocomplete="off" autofocus[form == "edit"];
        }
    }

    /// Renders the field that edits the value `stored`. A rejected form keeps its input. After a conflict, its unedited
    /// fields follow the row, so that saving it again does not revert the other user's change.
    fn edited_field(&self, column: &Column, stored: &str) -> Html {
        let initial_name = format!("initial_{}", column.name);
        let initial = self.entered("update", &initial_name);
        let entered = self.entered("update", column.name);
        let (value, base) = if self.is_conflict {
            (entered.filter(|_| entered != initial), None)
        } else {
            (entered, initial)
        };

        html! {
            (self.field(column, value.unwrap_or(stored), "edit"))
            input type="hidden" name=(initial_name) value=(base.unwrap_or(stored)) form="edit";
            @if self.is_conflict && initial != Some(stored) {
                div.warned { "Now saved: " b { (if stored.is_empty() { "none" } else { stored }) } }
            }
        }
    }

    fn row(&self, (key, revision, cells): &StoredRow) -> Html {
        let Self { request, table, asked, rights, .. } = self;

        let first_seen = self.entered("update", "revision").filter(|_| !self.is_conflict);
        let revision = first_seen.unwrap_or(revision);
        let is_edited = asked.edit == *key && rights.update;
        let edit = asked.address(request, table).with("edit", key);
        let hidden = html! { input type="hidden" name="key" value=(key); input type="hidden" name="revision" value=(revision); };
        html! {
            tr.editing[is_edited] {
                @for (at, (column, cell)) in table.columns.iter().zip(cells).enumerate() {
                    @let value = shown(column, or_blank(cell), is_edited);
                    td.number[column.kind == Kind::Number].tight[column.kind == Kind::Instant] {
                        @if is_edited && matches!(column.kind, Kind::Text | Kind::Minutes | Kind::Time) {
                            (self.edited_field(column, &value))
                            @if column.kind == Kind::Time && self.zone.is_some() { input type="hidden" name={ "stored_" (column.name) } value=[cell] form="edit"; }
                        }
                        @else if at == 0 && rights.update { a.whole href=(edit) { b { (named(&value)) } } }
                        @else if column.kind == Kind::Derived && cell.is_none() { span.badge.warned { "unassigned" } }
                        @else { (value) }
                    }
                }
                td.links {
                    @if is_edited {
                        form #edit method="post" {
                            (hidden) (self.hidden_fields())
                            button.main type="submit" name="do" value="update" { "Save" } " "
                            a.button href=(asked.address(request, table)) { "Close" }
                        }
                    } @else {
                        @if let Some((path, name)) = table.link { a href=(request.link(&format!("{path}{}", encoded(key)))) { (name) } }
                        @if table.name == "airports" {
                            a href=(request.link("/data/ground_time_rules").and([("find", key.as_str()), ("add", key)])) { "Rules by type" }
                        }
                        @if let ("maintenance_periods", [Some(registration), Some(start), ..]) = (table.name, cells.as_slice()) { a href=(board_at(request, registration, start)) { "Board" } }
                        @if self.may_assign { a href=(request.link("/data/rotations/assign").with("key", key)) { "Assign…" } }
                        @if rights.update { a href=(edit) { "Edit" } }
                        @if rights.delete && table.update.is_empty() {
                            a.bad href=(request.link(ASSIGNMENT_PREVIEW).and([("do", "delete"), ("key", key.as_str())])) { "Unassign…" }
                        } @else if rights.delete {
                            a.bad href=(request.link(&format!("/data/{}/delete", table.name)).with("key", key)) { "Delete…" }
                        }
                    }
                }
            }
        }
    }
}

/// Returns the address of the board on the day of the timestamp `at`, scrolled to an aircraft.
fn board_at(request: &AuthenticatedRequest, registration: &str, at: &str) -> Address {
    let start = at.get(..10).map_or_default(|day| format!("{day}T00:00"));
    request.link("/").with("from", start).with("line", registration)
}

fn shown(column: &Column, value: &str, is_edited: bool) -> String {
    match column.kind {
        Kind::Minutes => time::interval(value),
        Kind::Time if is_edited => {
            let local = value.rsplit_once(['+', '-']).and_then(|it| it.0.strip_suffix(":00"));
            local.unwrap_or(value).to_owned()
        }
        Kind::Instant | Kind::Time if !value.is_empty() => {
            format!("{} {}", time::day(value), time::clock(value))
        }
        _ => value.to_owned(),
    }
}

/// Shows the table with the error of a rejected form.
pub(super) async fn rejected(
    request: &AuthenticatedRequest,
    table: &'static Table,
    asked: &PageParams,
    fields: &Fields,
    refusal: &HttpError,
) -> Response {
    let zone = fields.get("zone").map(String::as_str);
    let body = body(request, table, asked, zone, Some((refusal, fields))).await;
    layout::rejection(request, "/data", table.title, refusal, body).await
}
