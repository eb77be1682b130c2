//! Recommends a choice of "Import as" for a sheet, from the legs that its carriers have between its first and last date.
//!
//! No default may cancel a leg: a preview has no cancellation limit, and a sheet of one fleet looks like a next version.

use rotabase_database::internal::NoticeCause;
use rotabase_database::internal::session::{Notice, Session, Severity, TypedNotice};
use rotabase_engine::schedule::Carrier;
use rotabase_queries::error::error;
use rotabase_sheets::tables::{ColumnId, TableId};
use rotabase_sheets::{FlightFacts, Report};

use crate::error::{Result, SqlResult};
use crate::exchange::upload::Upload;
use crate::pages::data::notices::reports_reverted_edits;
use crate::sessions::{AuthenticatedRequest, array};

/// A default other than an ordinary import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DefaultMode {
    /// The period has no legs. The script selects "Complete schedule" if the preview of that succeeds.
    Complete,
    /// The same for a sheet with assignments, which "Complete schedule" ignores. The script adds the rows and files them
    /// as a baseline if the preview of that succeeds.
    FirstVersion,
    /// The period has filed legs, and only the user knows whether the file has all flights.
    Ask,
}

impl DefaultMode {
    /// Returns the value of the form's field.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Complete => "complete",
            Self::FirstVersion => "first_version",
            Self::Ask => "ask",
        }
    }

    pub(super) async fn find(
        request: &AuthenticatedRequest,
        report: &Report,
    ) -> Result<Option<Self>> {
        let facts = FlightFacts::of(report);
        // An answer can change the dates.
        if facts.is_export || report.questions.iter().any(|it| !it.is_assumed) {
            return Ok(None);
        }

        let finds = |table: &'static str| {
            let query = move |it: &str| format!("SELECT 1 FROM {table} WHERE {it} LIMIT 1");
            finds_in_period(request, report, table, query)
        };
        if finds("filed_legs").await? == Some(true) {
            return Ok(Some(Self::Ask));
        }
        let has_legs = finds("legs").await?;
        let mode = if facts.has_assignments { Self::FirstVersion } else { Self::Complete };
        Ok((has_legs == Some(false)).then_some(mode))
    }
}

/// Returns whether a query finds a row, given the condition for the file's carriers and dates. Returns `None` if the
/// file has no flights, or the role may not read the legs and `table`.
async fn finds_in_period(
    request: &AuthenticatedRequest,
    report: &Report,
    table: &str,
    query: impl FnOnce(&str) -> String,
) -> Result<Option<bool>> {
    const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege('legs', 'SELECT') AND has_table_privilege($1::text, 'SELECT')";
    let Some((first, last)) = &report.flight_dates else { return Ok(None) };
    if !request.finds(MAY_READ, &[table]).await? {
        return Ok(None);
    }

    let facts = FlightFacts::of(report);
    let day = if facts.has_local_dates {
        "day_of_origin"
    } else {
        "(departure_time AT TIME ZONE 'UTC')::date"
    };
    let sql = query(&format!("carrier = ANY ($1) AND {day} BETWEEN $2::date AND $3::date"));
    let carriers = array(facts.carriers.iter().map(Carrier::as_str)).unwrap_or_default();
    Ok(Some(request.finds(&sql, &[carriers.as_str(), first.as_str(), last.as_str()]).await?))
}

/// Files the rows that `upload` has just stored. Returns the notices of that import, without those of the baseline.
pub(super) async fn file_first_version(
    session: &mut Session,
    upload: &mut Upload,
) -> SqlResult<Vec<TypedNotice>> {
    let mut notices = session.take_typed_notices();
    upload.store_baseline(session).await?;

    // The baseline would take the filings from the legs that another user has imported since the first preview.
    let differs = |it: &TypedNotice| matches!(it.cause.as_deref(), Some(NoticeCause::Decisions(_)));
    if session.take_typed_notices().iter().any(differs) {
        return Err(error!(SERIALIZATION_FAILURE, "the period has other legs than the file")
            .with_hint("Choose the file again."));
    }

    let error =
        error!(SUCCESSFUL_COMPLETION, "the file also counts as the first version of the schedule")
            .with_hint(
                "A complete or partial schedule with its next version will keep planners' edits.",
            );
    notices.push(Notice { severity: Severity::Notice, error }.into());
    Ok(notices)
}

/// Replaces the hints of an ordinary sheet's warnings with the choices of the form that avoid them.
pub(super) async fn advise(
    request: &AuthenticatedRequest,
    report: &Report,
    notices: &mut [TypedNotice],
) {
    let keeps_legs =
        |it: &TypedNotice| matches!(it.cause.as_deref(), Some(NoticeCause::KeptUnfiledLegs(_)));
    let needs_advice = |it: &TypedNotice| keeps_legs(it) || reports_reverted_edits(it);
    if !notices.iter().any(needs_advice) {
        return;
    }

    let mostly_filed = |condition: &str| {
        format!(
            "SELECT 1 WHERE 2 * (SELECT count(*) FROM filed_legs WHERE {condition})
                >= (SELECT count(*) FROM legs WHERE {condition})"
        )
    };
    // The import may have committed, so a failed lookup only selects the more cautious advice.
    let is_filed = matches!(
        finds_in_period(request, report, "filed_legs", mostly_filed).await,
        Ok(Some(true))
    );

    for typed in notices.iter_mut().filter(|it| needs_advice(it)) {
        let hint = match (keeps_legs(typed), is_filed) {
            (true, true) => {
                "To cancel these legs, import the file as \"Complete schedule\" instead."
            }
            (true, false) => {
                "Cancel these legs on the board if they do not operate. If you still have the earlier file, \
                 you can instead import it as \"Previous version\", and then this one as \"Complete schedule\"."
            }
            (false, true) => {
                "To keep planners' edits, import the file as \"Partial schedule\", which cancels no leg."
            }
            (false, false) => {
                "To keep these edits, remove their rows from the file. If you still have the earlier file, \
                 you can instead import it as \"Previous version\", and then this one as \"Partial schedule\"."
            }
        };
        typed.notice.error.hint = Some(hint.into());
    }
}

/// Returns the word by which the form selects the options of a file without flights, such as a fleet list.
pub(super) fn list_kind(report: &Report) -> Option<&'static str> {
    let tables = || report.sheets.iter().filter_map(|it| it.table.ok());
    if tables().next().is_none()
        || tables().any(|it| it.has_legs() || it.id == TableId::LegRotations)
    {
        return None;
    }

    let mut columns = report.sheets.iter().flat_map(|it| &it.headings).filter_map(|it| it.column);
    Some(if columns.any(|it| it.id == ColumnId::Revision) { "exported-list" } else { "list" })
}
