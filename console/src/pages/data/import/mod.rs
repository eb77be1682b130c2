//! Previews or saves a file import from the Data page, and renders the result.

mod affected_edits;
mod columns;
mod conflicts;
mod flights;
mod overruled;
mod questions;
mod refusals;
mod unassigned;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use rotabase_database::internal::NoticeCause;
use rotabase_database::internal::session::inspection::Side;
use rotabase_database::internal::session::outcome::{Figure, ImportOutcome, Outcome};
use rotabase_database::internal::session::{Cause, Session, Severity, TypedNotice};
use rotabase_queries::error::{Remedy, SqlState};
use rotabase_queries::types::wording::first_lines;
use rotabase_sheets::tables::{ColumnId, Table};
use rotabase_sheets::{Counts, Format, Report, SheetReport, Topic};
use serde::Deserialize;

use self::flights::Flights;
use crate::changes::{
    Applied, BreachChanges, Departed, Detail, EditBase, Effects, Ending, IMPORT_NOTE, Overruled,
    Transaction, ViolationSeries, describe_save, overruled_by_transaction, preview_or_save,
    record_failure, scenarios,
};
use crate::error::{HttpError, Result, SqlResult};
use crate::exchange::import_options::ImportOptions;
use crate::exchange::upload::Upload;
use crate::format::{Address, checksum, counted, grouped};
use crate::pages::common::{Reader, breaches, layout, listing, preview};
use crate::pages::data::missing_airports::{MissingAirport, Offer};
use crate::pages::data::next_step::next_step;
use crate::pages::data::{missing_airports, notices};
use crate::sessions::{AuthenticatedRequest, Settings, settings};

/// The figures of an outcome that [`losses`] shows.
const LOSSES: [&str; 4] = ["cancelled", "released", "overruled", "appeared"];

/// The query parameters that the upload form adds to the options of an import.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct FormParams {
    /// The carriers in an SSIM file, separated by commas. Empty if they are unknown.
    carriers: String,
    /// The checksum of the confirmed preview. Without one, the file is imported unconditionally.
    seen: Option<String>,
    /// The name of a scenario to create, and to import the file into.
    new_scenario: Option<String>,
    /// The name of the file, for the note of the change.
    file: Option<String>,
}

/// The changes that an import would make.
struct Preview {
    departed: Departed,
    violations: ViolationSeries,
    breaches: BreachChanges,
    /// The flights before and after the import, unless there are too many.
    flights: Option<(Flights, Flights)>,
    missing_airports: Vec<MissingAirport>,
    overruled: Overruled,
    /// The number of legs that the import leaves without a rotation.
    unassigned: u64,
    checksum: String,
}

/// The result of an import or its preview.
struct Imported {
    /// The number of copied rows or legs.
    rows: u64,
    notices: Vec<TypedNotice>,
    /// The measured changes, unless the file was imported unconditionally.
    preview: Option<Preview>,
}

/// Imports a file or previews the import. A script calls this and shows the response in the upload form.
pub(super) async fn answer(
    Reader(request): Reader,
    Query(mut options): Query<ImportOptions>,
    Query(form): Query<FormParams>,
    body: Body,
) -> Response {
    if let Some(file) = &form.file {
        let reason = options.note.map_or_default(|it| format!(": {it}"));
        options.note = Some(format!("{IMPORT_NOTE}{file}{reason}"));
    }
    options.is_confirmed = form.seen.is_some();
    options.preselect_keep();
    describe_save(&format!("Import of {}", form.file.as_deref().unwrap_or("a file")));
    let fail = |refusal: &HttpError, report: Option<&Report>| {
        record_failure(&request, (!options.preview).then_some(refusal));
        Part { status: refusal.status, ..refused(refusal, report) }
    };
    let (upload, _request) = match Upload::open(&options, body).await {
        Ok(opened) => opened,
        Err(error) => return fail(&error.into(), None).respond(None),
    };

    let report = Arc::clone(&upload.report);
    let loaded = match form.new_scenario.clone() {
        Some(name) => load_into_new(&request, &name, &options, upload, form).await,
        None => load(&request, &options, upload, form).await,
    };
    let report = report.lock().clone();
    loaded.unwrap_or_else(|refusal| fail(&refusal, Some(&report))).respond(Some(&report))
}

/// The content that the script shows in the form, and the facts that it acts on.
#[derive(Default)]
struct Part {
    status: StatusCode,
    /// `refused`, `tried` or `loaded`.
    state: &'static str,
    /// Whether the user must answer before the import can continue.
    asks: bool,
    /// The page that the script opens next.
    board: Option<Address>,
    content: Html,
}

impl Part {
    fn respond(self, report: Option<&Report>) -> Response {
        let Self { status, state, asks, board, content } = self;
        let section = html! {
            section data-part data-state=(state) data-asks[asks] data-type=[report.map(file_type)]
                data-board=[board] data-kinds=[report.map(kinds)] { (content) }
        };
        (status, layout::bare("Import", section)).into_response()
    }
}

fn refused(refusal: &HttpError, report: Option<&Report>) -> Part {
    let asks = Topic::Question.is_of(&refusal.error);
    // An error with a context arose when a row was stored, after its columns had been read.
    let opens_columns = !asks && refusal.error.context.is_none();
    let version = match refusal.cause.as_deref() {
        Some(Cause::FileQuestion(question)) => questions::version(question),
        _ if refusal.error.remedy() == Some(Remedy::ImportPart) => questions::fragment(),
        _ => html! {},
    };
    let content = html! {
        @if asks { h3 { "Answer the questions to see a preview" } }
        @if let Some(report) = report { (questions::render(report, &version)) }
        @if !asks {
            (refusals::render(refusal, report.map(|it| it.format)))
            @if let Some(Cause::MissingTimeZones { airports }) = refusal.cause.as_deref() {
                @if !airports.is_empty() { (missing_airports::time_zone_form(airports.iter().map(String::as_str))) }
            }
        }
        @if let Some(report) = report { (columns::render(report, opens_columns)) }
    };
    Part { state: "refused", asks, content, ..Part::default() }
}

/// Returns the value of the form's field "File type": the name of the format or, for a CSV file, of its table.
fn file_type(report: &Report) -> &'static str {
    match report.format {
        Format::Csv => {
            report.sheets.iter().find_map(|it| it.table.ok()).map_or("auto", |it| it.name)
        }
        format => format.name(),
    }
}

/// Returns the words by which the form selects the options that apply to a file.
fn kinds(report: &Report) -> &'static str {
    let tables = || report.sheets.iter().filter_map(|it| it.table.ok());
    let mut columns = report.sheets.iter().flat_map(|it| &it.headings).filter_map(|it| it.column);
    match report.format {
        Format::Ssim => "ssim",
        Format::Messages => "messages",
        _ if columns.any(|it| matches!(it.id, ColumnId::Revision | ColumnId::ExportStamp)) => {
            "export"
        }
        _ if !tables().any(Table::has_legs) => "list",
        _ if tables().all(Table::has_legs) => "flights",
        _ => "flights list",
    }
}

/// Returns whether the file can add, change or cancel legs.
fn has_legs(report: &Report) -> bool {
    report.format != Format::Csv
        || report.sheets.iter().any(|sheet| sheet.table.is_ok_and(Table::has_legs))
}

/// Imports the file into a new scenario, and drops that again if the import fails.
async fn load_into_new(
    request: &AuthenticatedRequest,
    name: &str,
    options: &ImportOptions,
    upload: Upload,
    form: FormParams,
) -> Result<Part> {
    // Only the import is the request's save, and uses its key.
    let plan = request.within(None);
    plan.rows::<()>(scenarios::CREATE, &[name, options.note.as_deref().unwrap_or_default()])
        .await?;

    // The review of the scenario takes the place of a confirmed preview.
    let loaded =
        load(&request.within(Some(name)), options, upload, FormParams { seen: None, ..form }).await;
    if loaded.as_ref().is_err_and(|it| it.error.state != SqlState::TRANSACTION_RESOLUTION_UNKNOWN) {
        // The error of the import matters more than that of a role which cannot drop scenarios.
        let _ = plan.rows::<()>(scenarios::DROP, &[name]).await;
    }
    let board = Some(Address::new(Some(name), "/changes"));
    loaded.map(|_| Part { state: "loaded", board, ..Part::default() })
}

async fn load(
    request: &AuthenticatedRequest,
    options: &ImportOptions,
    upload: Upload,
    form: FormParams,
) -> Result<Part> {
    const FIRST_DAY: &str = "SELECT min(departure_time)::date FROM legs";
    let (report, is_preview) = (Arc::clone(&upload.report), options.preview);
    let settings: Settings = settings().into_iter().chain(options.settings()).collect();
    // A role that imports only other tables may be unable to read legs.
    let is_first = !is_preview && request.has_no_legs().await.unwrap_or(false);
    let seen = form.seen.filter(|_| !is_preview);
    let carriers = (is_preview || seen.is_some()).then_some(form.carriers);
    let transaction = Transaction { begin: None, settings, is_preview, seen };
    let result =
        preview_or_save(request, transaction, |session| Box::pin(apply(session, upload, carriers)))
            .await?;
    let (mut imported, ending) = result.value;
    imported.notices.extend(result.notices);
    for TypedNotice { notice, .. } in &mut imported.notices {
        if notice.error.remedy() == Some(Remedy::WithdrawAdHoc) {
            notice.error = refusals::with_form_hint(notice.error.clone(), None);
        }
    }

    let report = report.lock().clone();

    let mut board = None;
    let mut advice = html! {};
    if matches!(ending, Ending::Saved(_)) {
        // The import has committed, so a failure of these lookups must not be reported as a failure of the import.
        let position = Some(result.position).filter(|it| !it.is_empty());
        let after = AuthenticatedRequest { position, ..request.clone() };
        if is_first {
            let day: Option<String> = after.row(FIRST_DAY, &[]).await.unwrap_or_default();
            board = day.map(|day| request.link(&format!("/?from={day}T00:00")));
        }
        advice = next_step(&after).await;
    }
    Ok(render(request, &report, &imported, (&ending, options), &advice, board))
}

/// Stores the file. Measures the outcome if `carriers` is given, which lists those whose series are compared.
async fn apply(
    session: &mut Session,
    mut upload: Upload,
    carriers: Option<String>,
) -> SqlResult<Applied<Imported>> {
    let rows = upload.store(session).await?;
    let Some(carriers) = carriers else {
        return Ok(Applied::new(Imported { rows, notices: Vec::new(), preview: None }, None));
    };
    let report = upload.report.lock().clone();
    let effects = Effects::read(session, Detail::Violations).await?;
    let violations = effects.violation_series(session).await?;
    let (mut before, mut after, mut missing_airports) = (None, None, Vec::new());
    let mut unassigned = 0;
    if has_legs(&report) {
        unassigned = unassigned::count(session).await?;
        missing_airports = missing_airports::read(session, Offer::WithNewLegs).await?;
        before = flights::read(session, Side::Before, &carriers).await?;
    }
    if before.is_some() {
        after = flights::read(session, Side::After, &carriers).await?;
    }
    let notices = session.take_typed_notices();
    let is_unchecked = notices.iter().any(notices::reports_reverted_edits);
    let base = if is_unchecked { EditBase::FilingOrCreation } else { EditBase::Filing };
    let overruled = overruled_by_transaction(session, base).await?;
    upload.check_connected()?;
    let flights = before.zip(after);
    let series = flights.as_ref().map(|(before, after)| flights::changes(before, after));
    let affected = import_outcome(&notices).map(|it| &it.affected_edits);
    let decided: Vec<_> = conflicts::of(&notices).iter().map(|it| (&it.names, &it.days)).collect();
    let checksum =
        checksum(&(rows, &effects.counts, series, &overruled, affected, &violations, decided));
    let preview = Preview {
        departed: effects.departed,
        violations,
        breaches: BreachChanges::default(),
        flights,
        missing_airports,
        overruled,
        unassigned,
        checksum: checksum.clone(),
    };
    let imported = Imported { rows, notices, preview: Some(preview) };
    Ok(Applied::new(imported, Some(checksum)).with_breaches(|imported, breaches| {
        if let Some(preview) = &mut imported.preview {
            preview.breaches = breaches;
        }
    }))
}

fn import_outcome(notices: &[TypedNotice]) -> Option<&ImportOutcome> {
    notices.iter().find_map(|it| match it.outcome.as_deref() {
        Some(Outcome::Import(import)) => Some(import),
        _ => None,
    })
}

/// Renders the result. `board` is the page that the script opens next.
fn render(
    request: &AuthenticatedRequest,
    report: &Report,
    Imported { rows, notices, preview }: &Imported,
    (ending, options): (&Ending, &ImportOptions),
    advice: &Html,
    board: Option<Address>,
) -> Part {
    let summary = notices.iter().find_map(|it| it.outcome.as_deref());
    let losses = losses(summary, report, preview.as_ref());
    let flights = report.sheets.iter().filter(|it| it.table.is_ok_and(Table::has_legs));
    let skipped: u64 = flights.map(|it| it.counts.skipped).sum();
    let preview = preview.as_ref().filter(|_| !matches!(ending, Ending::Saved(_)));
    let content = html! {
        @match ending {
            Ending::Previewed | Ending::Outdated => {
                @if *ending == Ending::Outdated { (preview::outdated()) }
                h3 { "Preview: the file has not been imported yet" } " "
            },
            Ending::Saved(None) => p.success { "The file was imported. It contained no changes." },
            Ending::Saved(Some(id)) => p.success {
                "The file was imported. "
                @if id.is_empty() || request.scenario.is_some() { a href=(request.link("/changes")) { "View the changes" } }
                @else { a href=(Address::of_change(id, "")) { "View or undo the change" } }
            },
        }
        (advice)
        (losses)
        @match (&summary, report.sheets.as_slice()) {
            (Some(outcome), _) => ul.figures {
                @for it in outcome.figures().iter().filter(|it| it.count == 0 || !LOSSES.contains(&it.field)) { (figure(&grouped(it.count), label(it))) }
                @if skipped > 0 { (total(skipped, "skipped row")) }
            },
            (None, []) => ul.figures { (total(*rows, "leg")) },
            (None, [sheet]) if report.format == Format::Csv => (row_figures(sheet)),
            (None, sheets) => (sheet_table(sheets)),
        }
        @if summary.is_some() { (other_tables(report)) }
        @for (sheet, days) in &report.days_as_read {
            p.quiet { @if let Some(sheet) = sheet { "Sheet \"" (sheet) "\": " } (days) }
        }
        @if preview.is_some() {
            // The script adds the answered questions.
            div.questions {}
        }
        (conflicts::render(&conflicts::of(notices), preview.is_none() || options.overwrites()))
        @if let Some(preview) = preview { (overruled::render(&preview.overruled)) }
        @for it in notices.iter().filter(|it| notices::reports_reverted_edits(it)) { (notices::render(it)) }
        @if let Some(preview) = preview { (missing_airports::form(&preview.missing_airports)) }
        (render_notices(notices, report, preview))
        @if let Some(import) = import_outcome(notices) { (affected_edits::render(import)) }
        @if let Some(Preview { violations, breaches, flights, checksum, .. }) = preview {
            input type="hidden" name="seen" value=(checksum);
            (columns::render(report, false))
            // Omit "no violations" if the summary already reports that.
            @if summary.is_none() || !violations.is_empty() { (preview::violations(violations)) }
            (breaches::changes(breaches))
            @match flights {
                Some((before, after)) => (flights::render(before, after)),
                None => @if has_legs(report) { p.quiet { "The schedule is too large to list the changed series." } },
            }
        }
    };

    let state = if preview.is_some() { "tried" } else { "loaded" };
    Part { state, board, content, ..Part::default() }
}

/// Renders the figures that a planner must not overlook, unless all are zero.
fn losses(outcome: Option<&Outcome>, report: &Report, preview: Option<&Preview>) -> Html {
    let figures = outcome.map_or_default(Outcome::figures);
    let [cancelled, released, overruled, appeared] =
        LOSSES.map(|field| figures.iter().find(|it| it.field == field).map(|it| it.count));
    let added = |it: &Preview| it.violations.added.values().flatten().map(|_| 1).sum();
    let from_sheets = report.sheets.iter().map(|it| it.counts.cancelled).sum();
    let losses = [
        (cancelled.or(Some(from_sheets)), "leg", " cancelled"),
        (preview.map(|it| it.unassigned).max(released), "leg", " left unassigned"),
        (
            overruled.or(preview.map(|it| overruled::legs(&it.overruled))),
            "leg",
            " with planners' edits overruled",
        ),
        (appeared.or(preview.map(added)), "new violation", ""),
    ];
    let text = |(count, noun, rest): (Option<u64>, &str, &str)| {
        Some(counted(count.filter(|it| *it > 0)?, noun) + rest)
    };
    let departed = preview.and_then(|it| it.departed.phrase());
    let losses: Vec<String> =
        departed.into_iter().chain(losses.into_iter().filter_map(text)).collect();
    html! { @if !losses.is_empty() { ul.figures { @for it in losses { li.loss { b { (it) } } } } } }
}

fn render_notices(notices: &[TypedNotice], report: &Report, preview: Option<&Preview>) -> Html {
    let offers_airports = preview.is_some_and(|it| !it.missing_airports.is_empty());
    let about_airports = |it: &TypedNotice| match it.cause.as_deref() {
        Some(NoticeCause::UnregisteredAirports(codes)) => {
            Some(notices::unregistered_airports(codes))
        }
        _ => None,
    };
    // These notices recommend SQL statements, for which the console has pages.
    let is_for_sql = |it: &TypedNotice| {
        matches!(
            it.notice.error.table.as_deref(),
            Some("schedule_findings" | "known_airports" | "affected_edits")
        )
    };
    // The figures and the columns repeat most notices about sheets. One with a hint or a cause needs attention.
    let is_harmless = |it: &&TypedNotice| {
        let is_about_sheets = !report.sheets.is_empty();
        let is_plain_notice = it.notice.severity != Severity::Warning
            && it.notice.error.hint.is_none()
            && it.cause.as_deref().is_none();
        Topic::Reading.is_of(&it.notice.error) || (is_about_sheets && is_plain_notice)
    };
    let (readings, shown): (Vec<_>, Vec<_>) = notices
        .iter()
        .filter(|it| it.outcome.is_none() && !notices::reports_reverted_edits(it))
        .filter(|it| !matches!(it.cause.as_deref(), Some(NoticeCause::Decisions(_))))
        .filter(|it| about_airports(it).is_none() && !is_for_sql(it))
        .partition(is_harmless);
    html! {
        @for it in shown { (notices::render(it)) }
        @if let Some(import) = import_outcome(notices).filter(|it| it.released.count > 0) {
            details {
                summary { "Legs that become unassigned" }
                p.detail { (first_lines(import.released_labels.clone(), import.released.count)) }
            }
        }
        @if !readings.is_empty() { details { summary { "How the file was read" } @for it in readings { (notices::render(it)) } } }
        @if !offers_airports { @for it in notices.iter().filter_map(about_airports) { p.quiet { (it) } } }
    }
}

/// Returns the numbers of new, changed and unchanged rows. Rotation legs are no rows of a table, and have none.
fn changes(sheet: &SheetReport) -> Option<[String; 3]> {
    let Counts { rows, new, changed, .. } = sheet.counts;
    let is_counted = sheet.table.is_ok_and(|it| it.name != "leg_rotations");
    is_counted.then(|| [new, changed, rows.saturating_sub(new + changed)].map(grouped))
}

fn total(count: u64, noun: &str) -> Html {
    figure(&grouped(count), &format!("{noun}{}", if count == 1 { "" } else { "s" }))
}

fn row_figures(sheet: &SheetReport) -> Html {
    let noun = if sheet.table.is_ok_and(|it| it.name == "timetable") { "leg" } else { "row" };
    html! {
        ul.figures {
            (total(sheet.counts.rows, noun))
            @for (number, label) in changes(sheet).iter().flatten().zip(["new", "changed", "unchanged"]) { (figure(number, label)) }
            @if sheet.counts.skipped > 0 { (total(sheet.counts.skipped, "skipped row")) }
        }
    }
}

/// Renders the sheets beside the flights of a complete schedule, which its outcome does not count.
fn other_tables(report: &Report) -> Html {
    let others = report.sheets.iter().filter(|sheet| sheet.table.is_ok_and(|it| !it.has_legs()));
    let others: Vec<SheetReport> = others.cloned().collect();
    html! { @if !others.is_empty() { (sheet_table(&others)) } }
}

fn sheet_table(sheets: &[SheetReport]) -> Html {
    let has_skipped = sheets.iter().any(|it| it.counts.skipped > 0);
    let headings = html! {
        th { "Sheet" } th { "Table" } th.number { "Rows" } th.number { "New" } th.number { "Changed" } th.number { "Unchanged" }
        @if has_skipped { th.number { "Skipped" } }
    };
    let body = html! {
        @for sheet in sheets {
            @if let Ok(table) = sheet.table {
                tr {
                    td { b { (sheet.name.as_deref().unwrap_or_default()) } }
                    td { (table.title) }
                    td.number { (grouped(sheet.counts.rows)) }
                    @for number in changes(sheet).unwrap_or_default() { td.number { (number) } }
                    @if has_skipped { td.number { (grouped(sheet.counts.skipped)) } }
                }
            }
        }
    };
    listing::table("Sheets", "rows sheets", &headings, &body)
}

fn figure(number: &str, label: &str) -> Html {
    html! { li.quiet[number == "0"] { b { (number) } " " (label) } }
}

/// Returns the words that follow a number of the import's outcome, in the console's terms.
fn label(figure: &Figure) -> &str {
    match figure.field {
        "retimed" => "retimed",
        "appeared" => "new violations",
        "ended" => "resolved",
        "unknown" => "changed without a check for planners' edits",
        _ => &figure.label,
    }
}
