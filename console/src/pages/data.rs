//! The editable tables of the Data page: airports, airplanes, rotations and assignments.

use std::collections::BTreeMap;

use axum::Form;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;

use super::address::Address;
use super::tables::{Column, Kind, TABLES, Table, given, minutes};
use super::{Reader, counted, layout, read, time, values};
use crate::error::{HttpError, Result};
use crate::logins::AuthenticatedRequest;
use crate::sessions::TextRow;

/// The number of rows per page.
const ROWS: usize = 100;

/// The submitted form fields, by name.
type Fields = BTreeMap<String, String>;

/// The query parameters of a table's page.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    /// A substring to search for.
    find: String,
    page: usize,
    /// The key of the row being edited.
    edit: String,
}

impl PageParams {
    fn address(&self, table: &Table) -> Address {
        let page = if self.page > 0 { self.page.to_string() } else { String::new() };
        Address::new("/data/", [("find", self.find.as_str()), ("page", &page)]).below(table.name)
    }
}

/// The role's privileges on a table.
struct Rights {
    insert: bool,
    update: bool,
    delete: bool,
}

pub(super) async fn page(
    Reader(visit): Reader,
    Path(name): Path<String>,
    Query(asked): Query<PageParams>,
) -> Response {
    let body = match Table::find(&name) {
        Some(table) => body(&visit, table, &asked, None).await,
        None => Err(no_table(&name)),
    };
    layout::answer(&visit, "/data", "Data", html! {}, body).await
}

fn no_table(name: &str) -> HttpError {
    let message = format!("table \"{name}\" is not available on this page");
    HttpError::new(StatusCode::NOT_FOUND, SqlState::UNDEFINED_TABLE, message)
}

/// Renders the tabs of the Data page.
pub(super) fn tabs(current: &str) -> Markup {
    html! {
        nav.tabs aria-label="Tables" {
            a href="/data" aria-current=[current.is_empty().then_some("true")] { "Files" }
            @for table in &TABLES {
                a href={ "/data/" (table.name) } aria-current=[(current == table.name).then_some("true")] { (table.title) }
            }
        }
    }
}

async fn body(
    visit: &AuthenticatedRequest,
    table: &'static Table,
    asked: &PageParams,
    refused: Option<(&SqlError, &Fields)>,
) -> Result<Markup> {
    const RIGHTS: &str =
        "SELECT has_table_privilege($1, 'INSERT'), has_table_privilege($1, 'UPDATE'),
        has_table_privilege($1, 'DELETE'), pg_is_in_recovery()";
    let some = |text: &str| Some(text.to_owned());
    let rows = vec![
        some(&asked.find),
        some(&(ROWS + 1).to_string()),
        some(&(asked.page * ROWS).to_string()),
        some(""),
    ];
    let [rights, rows] =
        read(visit, [(RIGHTS, vec![some(table.name)]), (table.select, rows)]).await?;
    let [insert, update, delete, is_replica] =
        values(rights.into_iter().next().unwrap_or_default());
    let may = |right: &str| right == "t" && is_replica != "t";
    let rights = Rights {
        insert: may(&insert),
        update: may(&update) && !table.update.is_empty(),
        delete: may(&delete),
    };
    let has_more = rows.len() > ROWS;
    let rows = &rows[..rows.len().min(ROWS)];
    Ok(html! {
        main.page {
            h1.unseen { (table.title) }
            div.bar {
                (tabs(table.name))
                form.find method="get" { input type="search" name="find" value=(asked.find) placeholder="find" aria-label="Find"; }
            }
            @if let Some((error, _)) = refused { (layout::error(error)) }
            table.rows.data {
                thead { tr { @for column in table.columns { th.number[column.kind == Kind::Number] { (column.title) } } th {} } }
                tbody {
                    @if rights.insert { (new_row(table, refused.map(|(_, typed)| typed))) }
                    @for row in rows { (self::row(table, row, asked, &rights)) }
                }
            }
            @if rows.is_empty() { p.empty { @if asked.find.is_empty() { "No rows yet." } @else { "No rows match " b { (asked.find) } "." } } }
            @if !rows.is_empty() { (pages(table, asked, rows.len(), has_more)) }
        }
    })
}

fn pages(table: &Table, asked: &PageParams, count: usize, has_more: bool) -> Markup {
    let address = asked.address(table);
    let total = u64::try_from(asked.page * ROWS + count).unwrap_or(u64::MAX);
    html! {
        nav.pages aria-label="Rows" {
            @if asked.page > 0 { a rel="prev" href=(address.with("page", asked.page - 1)) { "‹ Previous" } }
            span { @if has_more { "more than " } (counted(total, "row")) }
            @if has_more { a rel="next" href=(address.with("page", asked.page + 1)) { "Next ›" } }
        }
    }
}

/// Renders the form row for an insert. After a failed insert, it keeps the submitted values.
fn new_row(table: &Table, typed: Option<&Fields>) -> Markup {
    let typed = typed.filter(|it| it.get("do").is_some_and(|what| what == "insert"));
    let value = |name: &str| typed.and_then(|it| it.get(name)).map_or("", String::as_str);
    html! {
        tr.editing {
            @for column in table.columns {
                td { @if !matches!(column.kind, Kind::Instant | Kind::Number) { (field(column, value(column.name), "new")) } }
            }
            td { form #new method="post" { button type="submit" name="do" value="insert" { "Add" } } }
        }
    }
}

fn field(column: &Column, value: &str, form: &str) -> Markup {
    let unit = if column.kind == Kind::Minutes { " min" } else { "" };
    html! {
        input name=(column.name) value=(value) form=(form) placeholder=(column.example) aria-label=(column.title)
            spellcheck="false" autocomplete="off" autofocus[form == "edit"];
        (unit)
    }
}

fn row(table: &Table, row: &TextRow, asked: &PageParams, rights: &Rights) -> Markup {
    let value = |at: usize| row.get(at).cloned().flatten().unwrap_or_default();
    let (key, revision) = (value(0), value(1));
    let is_edited = asked.edit == key && rights.update;
    let changes = asked.address(table).with("edit", &key);
    html! {
        tr.editing[is_edited] {
            @for (at, column) in table.columns.iter().enumerate() {
                @let value = shown(column, &value(at + 2));
                td.number[column.kind == Kind::Number] {
                    @if is_edited && matches!(column.kind, Kind::Text | Kind::Minutes) { (field(column, &value, "edit")) }
                    @else if at == 0 && rights.update { a.whole href=(changes) { (named(&value)) } }
                    @else { (value) @if column.kind == Kind::Minutes { " min" } }
                }
            }
            td.actions {
                @if is_edited {
                    form #edit method="post" {
                        (hidden(&key, &revision))
                        button.main type="submit" name="do" value="update" { "Save" } " "
                        a.button href=(asked.address(table)) { "Cancel" } " "
                        @if rights.delete { button.danger type="submit" name="do" value="delete" { "Delete" } }
                    }
                } @else {
                    @if rights.update { a href=(changes) { "edit" } " " }
                    @if let Some((path, name)) = table.link { a href={ (path) (super::address::encoded(&key)) } { (name) } }
                    @if rights.delete && table.update.is_empty() {
                        form method="post" { (hidden(&key, &revision)) button.danger type="submit" name="do" value="delete" { "Unassign" } }
                    }
                }
            }
        }
    }
}

fn named(name: &str) -> &str {
    if name.is_empty() { "unnamed" } else { name }
}

fn hidden(key: &str, revision: &str) -> Markup {
    html! { input type="hidden" name="key" value=(key); input type="hidden" name="revision" value=(revision); }
}

fn shown(column: &Column, value: &str) -> String {
    match column.kind {
        Kind::Minutes => minutes(value),
        Kind::Instant if !value.is_empty() => {
            format!("{} {}", time::day(value), time::clock(value))
        }
        _ => value.to_owned(),
    }
}

/// Inserts, updates or deletes a row, and then shows the table again.
pub(super) async fn change(
    Reader(visit): Reader,
    Path(name): Path<String>,
    Query(asked): Query<PageParams>,
    Form(fields): Form<Fields>,
) -> Response {
    let Some(table) = Table::find(&name) else {
        return layout::answer(&visit, "/data", "Data", html! {}, Err(no_table(&name))).await;
    };
    match store(&visit, table, &fields).await {
        Ok(()) => Redirect::to(&asked.address(table).to_string()).into_response(),
        Err(refusal) => {
            let body = body(&visit, table, &asked, Some((&refusal.error, &fields))).await;
            let mut response = layout::answer(&visit, "/data", "Data", html! {}, body).await;
            *response.status_mut() = refusal.status;
            response
        }
    }
}

async fn store(visit: &AuthenticatedRequest, table: &'static Table, fields: &Fields) -> Result<()> {
    let text = |name: &str| fields.get(name).map_or("", String::as_str);
    let value = |column: &'static Column| given(column, text(column.name));
    let seen = [Some(text("key").to_owned()), Some(text("revision").to_owned())];
    let (sql, parameters): (&str, Vec<Option<String>>) = match text("do") {
        "insert" => (table.insert, table.fields().map(value).collect()),
        "update" => (table.update, seen.into_iter().chain(table.changing().map(value)).collect()),
        "delete" => (table.delete, seen.into()),
        other => {
            return Err(HttpError::malformed(format!("unknown row action \"{other}\"")));
        }
    };
    let told = visit
        .work(super::settings(), move |session| {
            Box::pin(async move { session.run_text(sql, &parameters, 0).await })
        })
        .await?;
    let tag = told.value.into_iter().next_back().map(|reply| reply.tag).unwrap_or_default();
    if tag.ends_with(" 0") {
        let error = SqlError::new(
            SqlState::SERIALIZATION_FAILURE,
            "another user has changed or deleted this row",
        );
        return Err(error.with_hint("The current values are shown below.").into());
    }
    Ok(())
}
