//! Runs a file import from the Data page and renders its result. A preview runs the import in a transaction that is
//! rolled back.

use axum::body::Body;
use axum::extract::Query;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use rotabase_database::session::{Notice, Session, Severity};
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;

use super::effects::{self, Effects};
use super::flights::{self, Flights};
use super::sql::notice;
use super::{Reader, counted, grouped, layout, settings, values};
use crate::change::change_of;
use crate::error::Result;
use crate::load::{File, copy};
use crate::logins::AuthenticatedRequest;
use crate::sessions::texts;

/// The facts that the browser extracted from the file before uploading it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Seen {
    /// The carriers in an SSIM file, separated by commas.
    carriers: String,
}

/// The result of an import or its preview.
struct Loaded {
    /// The number of CSV rows or SSIM legs.
    rows: u64,
    /// In a CSV preview, the number of new rows.
    new: Option<u64>,
    /// The id of the resulting change, or empty if nothing was stored.
    change: String,
    trial: Option<Trial>,
}

/// The changes that an import would make.
struct Trial {
    effects: Effects,
    flights: Option<(Flights, Flights)>,
}

/// Imports a file or previews the import. A script calls this and shows the response in the upload form.
pub(super) async fn answer(
    Reader(visit): Reader,
    Query(file): Query<File>,
    Query(seen): Query<Seen>,
    body: Body,
) -> Response {
    match load(&visit, file, seen, body).await {
        Ok(answer) => layout::bare("Import", answer).into_response(),
        Err(refusal) => {
            let answer = html! { section data-part data-state="refused" { (layout::error(&advised(refusal.error))) } };
            (refusal.status, layout::bare("Import", answer)).into_response()
        }
    }
}

/// Replaces a hint about SQL syntax with one that refers to the upload form.
fn advised(mut error: SqlError) -> SqlError {
    if error.state == SqlState::UNIQUE_VIOLATION && error.hint.is_some() {
        let hint = "Select \"Update existing rows\", or remove those rows from the file.";
        error.hint = Some(hint.into());
    }
    error
}

async fn load(visit: &AuthenticatedRequest, file: File, seen: Seen, body: Body) -> Result<Markup> {
    let (sql, table, is_tried) = (file.load_statement()?, file.csv_table(), file.preview);
    let correlation = crate::token(visit.console.shared.random.as_ref());
    let mut settings = settings();
    settings.extend(file.settings());
    settings.insert("rotabase.correlation_id".to_owned(), correlation.clone());
    let told = visit
        .work(settings, move |session| {
            Box::pin(async move {
                if is_tried {
                    try_out(session, &sql, table, &seen.carriers, body).await
                } else {
                    let rows = count_of(&copy(session, &sql, body).await?);
                    let change =
                        change_of(session, &correlation, "1 hour").await?.unwrap_or_default();
                    Ok(Loaded { rows, new: None, change, trial: None })
                }
            })
        })
        .await?;
    Ok(shown(&told.value, table, &told.notices))
}

async fn try_out(
    session: &mut Session,
    sql: &str,
    table: Option<&'static str>,
    carriers: &str,
    body: Body,
) -> std::result::Result<Loaded, SqlError> {
    let violations = effects::violations(session).await?;
    let are_few = flights::are_few(session, carriers).await?;
    let before = if are_few { flights::read(session, carriers).await } else { None };
    let there = count(session, table).await?;
    session.run_text("BEGIN", &[], 0).await?;
    let rows = count_of(&copy(session, sql, body).await?);
    let new = count(session, table).await?.zip(there).map(|(now, then)| now.saturating_sub(then));
    let effects = Effects::between(&violations, &effects::violations(session).await?);
    let flights = match before {
        Some(before) => flights::read(session, carriers).await.map(|after| (before, after)),
        None => None,
    };
    session.run_text("ROLLBACK", &[], 0).await?;
    Ok(Loaded { rows, new, change: String::new(), trial: Some(Trial { effects, flights }) })
}

/// Parses the row count of a command tag such as `COPY 17`.
fn count_of(tag: &str) -> u64 {
    tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0)
}

/// Counts the rows of the target table. Returns `None` for SSIM files and `leg_rotations`, where an import adds no
/// table rows of its own.
async fn count(
    session: &mut Session,
    table: Option<&str>,
) -> std::result::Result<Option<u64>, SqlError> {
    let Some(table) = table.filter(|it| *it != "leg_rotations") else { return Ok(None) };
    let rows = texts(session, &format!("SELECT count(*) FROM {table}"), &[]).await?;
    let [count] = values(rows.into_iter().next().unwrap_or_default());
    Ok(count.parse().ok())
}

fn shown(loaded: &Loaded, table: Option<&str>, notices: &[Notice]) -> Markup {
    let figures = notices.iter().find_map(|it| figures(&it.error.message));
    // Collapse SSIM format warnings, which concern the file's author. Show CSV warnings, which concern the planner.
    let is_remark = |it: &&Notice| figures.is_some() && matches!(it.severity, Severity::Warning);
    let remarks: Vec<&Notice> = notices.iter().filter(is_remark).collect();
    html! {
        section data-part data-state=(if loaded.trial.is_some() { "tried" } else { "loaded" }) {
            h2 { @if loaded.trial.is_some() { "Preview: nothing has been changed yet" } @else { "The file was imported" } }
            ul.figures {
                @match (&figures, loaded.new) {
                    (Some(figures), _) => @for (number, what) in figures { (figure(number, what)) },
                    (None, Some(new)) => {
                        (rows(loaded.rows, "row"))
                        (figure(&grouped(new), "new"))
                        (figure(&grouped(loaded.rows.saturating_sub(new)), "existing"))
                    }
                    (None, None) => (rows(loaded.rows, if table.is_some() { "row" } else { "leg" })),
                }
            }
            @for it in notices.iter().filter(|it| !is_remark(it)) {
                @if self::figures(&it.error.message).is_none() { (notice(it)) }
                @else if let Some(detail) = &it.error.detail { details { summary { "Legs that become unassigned" } p.detail { (detail) } } }
            }
            @if !remarks.is_empty() {
                details { summary { (counted(u64::try_from(remarks.len()).unwrap_or(0), "warning")) } @for it in remarks { (notice(it)) } }
            }
            @match &loaded.trial {
                Some(Trial { effects, flights }) => {
                    // Omit "no violations" if the SSIM summary already reports that.
                    @if figures.is_none() || !effects.is_none() { (effects.render()) }
                    @if let Some((before, after)) = flights { (flights::render(before, after)) }
                }
                None => p {
                    @if loaded.change.is_empty() { "The file contained no changes." }
                    @else { a href={ "/changes/" (loaded.change) } { "View or undo the change" } }
                }
            }
        }
    }
}

fn rows(count: u64, one: &str) -> Markup {
    figure(&grouped(count), &format!("{one}{}", if count == 1 { "" } else { "s" }))
}

fn figure(number: &str, what: &str) -> Markup {
    html! { li.quiet[number == "0"] { b { (number) } " " (what) } }
}

/// Splits the summary notice of an SSIM import into numbers and their labels. An example notice is
/// `17 legs: 3 new, 2 re-timed; 1 violation appeared, 0 ended`.
fn figures(message: &str) -> Option<Vec<(String, String)>> {
    let (legs, rest) = message.split_once(": ")?;
    let mut figures: Vec<(String, String)> = Vec::new();
    for part in [legs].into_iter().chain(rest.split("; ").flat_map(|it| it.split(", "))) {
        match part.split_once(' ') {
            Some((number, what)) if number.bytes().all(|it| it.is_ascii_digit() || it == b',') => {
                figures.push((number.to_owned(), what.to_owned()));
            }
            // A part without a leading number continues the previous label.
            _ => {
                let (_, what) = figures.last_mut()?;
                what.push_str(", ");
                what.push_str(part);
            }
        }
    }
    let is_load = figures.first().is_some_and(|(_, what)| matches!(what.as_str(), "leg" | "legs"));
    is_load.then_some(figures)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn import_summary_is_split_into_numbers_and_labels() {
        let said = "1,204 legs: 3 new, 18 re-timed; 2 violations appeared; 4 left their rotations, where they overlap others";
        let figures = figures(said).unwrap();
        let told: Vec<String> =
            figures.iter().map(|(number, what)| format!("{number}|{what}")).collect();
        let wanted = [
            "1,204|legs",
            "3|new",
            "18|re-timed",
            "2|violations appeared",
            "4|left their rotations, where they overlap others",
        ];
        assert_eq!(told, wanted);
        assert!(
            self::figures(
                "2 airports are not registered, so no ground time is checked there: DUS, LUX"
            )
            .is_none()
        );
    }
}
