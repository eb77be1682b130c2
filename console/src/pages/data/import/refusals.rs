//! Words the refusals of an import for planners, who see the form's options and not those of COPY.

use maud::{Html, html};
use rotabase_queries::error::{Remedy, SqlError, SqlState};
use rotabase_sheets::Format;

use crate::error::HttpError;
use crate::exchange::upload::with_location;
use crate::pages::common::{layout, wording};

pub(super) fn render(refusal: &HttpError, format: Option<Format>) -> Html {
    let mut error = with_form_hint(wording::for_planners(refusal), format);
    error.message = wording::capitalised(&error.message);

    // The detail repeats these messages with ids and columns, but also has the file's other bad rows.
    let folded = if is_overlap(&error) || wording::fault(refusal).is_some() {
        error.detail.take()
    } else {
        None
    };
    html! {
        (layout::sql_error(&with_location(error)))
        @if refusal.error.remedy() == Some(Remedy::SetHorizon) { p { button type="button" data-parameter="horizon" { "Enter the horizon" } } }
        @if let Some(detail) = folded { details { summary { "Details of all rejected rows" } pre.plan { (detail) } } }
    }
}

fn is_overlap(error: &SqlError) -> bool {
    error.state == SqlState::EXCLUSION_VIOLATION && error.table.as_deref() == Some("legs")
}

/// Replaces a hint about SQL syntax with one that refers to the upload form.
pub(super) fn with_form_hint(error: SqlError, format: Option<Format>) -> SqlError {
    let hint = match error.remedy() {
        _ if error.state == SqlState::UNIQUE_VIOLATION && error.hint.is_some() => {
            "Select \"Update existing rows\", or remove those rows from the file."
        }
        _ if is_overlap(&error) => {
            "Correct the times, or select \"Skip rows with errors\" to leave the overlapping legs unassigned."
        }
        Some(Remedy::IgnoreRevisions) => {
            "Export the data again, or select \"Skip rows with errors\" to import only the other rows. \"Overwrite changes made since the export\" reverts the later changes."
        }
        Some(Remedy::SkipErrors) if format == Some(Format::Messages) => {
            "Correct the message, or select \"Skip messages with errors\"."
        }
        Some(Remedy::SkipErrors) if format == Some(Format::Ssim) => {
            "Correct the file, or select \"Skip records with errors\"."
        }
        Some(Remedy::ImportPart) => "Ask for the whole file, or import this one as a part.",
        Some(Remedy::SkipErrors) => "Correct the file, or select \"Skip rows with errors\".",
        Some(Remedy::SetLayout) => "Select the file type above, or the columns below.",
        Some(Remedy::SetHorizon) => "Enter the last day of operation under \"Horizon\".",
        Some(Remedy::SetSentOn) => "Enter the date of the messages under \"Sent on\".",
        Some(Remedy::SetEncoding) => "Select the file's encoding above, or save the file as UTF-8.",
        Some(Remedy::ReadAsSsim) => "Select the file type \"Schedule (SSIM)\".",
        Some(Remedy::ReadAsMessages) => "Select the file type \"SSM or ASM messages\".",
        Some(Remedy::WithdrawAdHoc) => {
            "To accept the change of one date, import it as an SSM with NEW XASM or CNL XASM. \
             To accept all, select \"Revert edits and ASMs\", which applies to all flights."
        }
        Some(Remedy::DecideConflicts) => "Preview the file to decide the conflicts.",
        Some(Remedy::SetTimeZones) => "Set the time zones below.",
        Some(Remedy::UndoLaterChange | Remedy::UseFullNode | Remedy::PrepareAgain) | None => {
            return error;
        }
    };
    error.with_hint(hint)
}
