//! Finds the default of "Import as" for a sheet, from the legs that its carriers have between its first and last date.
//!
//! No default may cancel a leg: a preview has no cancellation limit, and a sheet of one fleet looks like a next version.

use rotabase_engine::schedule::Carrier;
use rotabase_sheets::tables::{ColumnId, TableId};
use rotabase_sheets::{FlightFacts, Report};

use crate::error::Result;
use crate::sessions::{AuthenticatedRequest, array};

/// A default other than "Add or update rows".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DefaultMode {
    /// The period has no legs. The script selects "Complete schedule" if the preview of that succeeds.
    Complete,
    /// The period has filed legs, so either answer can lose work.
    Ask,
}

impl DefaultMode {
    /// Returns the value of the form's field.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Complete => "complete",
            Self::Ask => "ask",
        }
    }

    pub(super) async fn find(
        request: &AuthenticatedRequest,
        report: &Report,
    ) -> Result<Option<Self>> {
        const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege('legs', 'SELECT') AND has_table_privilege('filed_legs', 'SELECT')";
        let facts = FlightFacts::of(report);
        let Some((first, last)) = &report.flight_dates else { return Ok(None) };
        // An answer can change the dates.
        let has_questions = report.questions.iter().any(|it| !it.is_assumed);
        if facts.is_export || has_questions || !request.finds(MAY_READ, &[]).await? {
            return Ok(None);
        }

        let day = if facts.has_local_dates {
            "day_of_origin"
        } else {
            "(departure_time AT TIME ZONE 'UTC')::date"
        };
        let condition = format!("carrier = ANY ($1) AND {day} BETWEEN $2::date AND $3::date");
        let any_of = |table: &str| format!("SELECT 1 FROM {table} WHERE {condition} LIMIT 1");
        let carriers = array(facts.carriers.iter().map(Carrier::as_str)).unwrap_or_default();
        let parameters = [carriers.as_str(), first.as_str(), last.as_str()];

        if request.finds(&any_of("filed_legs"), &parameters).await? {
            return Ok(Some(Self::Ask));
        }
        let has_legs = request.finds(&any_of("legs"), &parameters).await?;
        Ok((!has_legs && !facts.has_assignments).then_some(Self::Complete))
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
