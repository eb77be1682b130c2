//! Reads committed changes, and describes each in one line, as in `RB154 retimed +0:10, 9 days`.
//!
//! The description comes from a bounded sample of the change's rows, so its cost does not grow with the change.

use rotabase_queries::error::SqlError;
use rotabase_queries::tables::{Target, sample_changes};
use serde::Deserialize;
use uuid::Uuid;

use super::aircraft::Assignments;
use super::difference::{Difference, phrases};
use crate::error::{HttpError, Result, SqlResult};
use crate::format::{counted, description};
use crate::sessions::AuthenticatedRequest;

/// The query for [`ChangeRow`]s.
pub(crate) const CHANGES: &str =
    "SELECT id, changed_at, changed_by, application, note, array_to_string(undoes, ' ') AS undoes, undone_by,
    legs, rotations, airplanes, airports FROM changes";

/// The maximum number of legs of a change that is described exactly.
pub(crate) const LEGS_MAX: u64 = 1000;

/// The number of rows per table that are sampled from a larger change.
const SAMPLE_ROWS: u64 = 100;

/// The start of the note of an import, which the name of the file follows.
pub(crate) const IMPORT_NOTE: &str = "Import of ";

/// The start of the note that the form "Plan season" stores.
const SEASON_NOTE: &str = "Season planned";

/// The numbers of rows that a change affected.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(crate) struct Extent {
    pub(crate) legs: u64,
    /// The numbers of rotations, airplanes and airports.
    #[serde(rename = "rotations")]
    pub(crate) others: [u64; 3],
}

impl std::fmt::Display for Extent {
    /// Writes the counts, as in `24 legs, 2 rotations`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let tables = [Target::Legs, Target::Rotations, Target::Airplanes, Target::Airports];
        let all = [self.legs].into_iter().chain(self.others).zip(tables.map(description));
        let some: Vec<String> = all
            .filter(|(count, _)| *count > 0)
            .map(|(count, it)| counted(count, it.noun))
            .collect();
        f.write_str(&if some.is_empty() {
            "No changes to the schedule".to_owned()
        } else {
            some.join(", ")
        })
    }
}

/// A row of the `changes` table.
#[derive(Debug, Deserialize)]
pub(crate) struct ChangeRow {
    pub(crate) id: Uuid,
    #[serde(rename = "changed_at")]
    pub(crate) at: String,
    #[serde(rename = "changed_by")]
    pub(crate) by: String,
    pub(crate) application: String,
    pub(crate) note: Option<String>,
    #[serde(rename = "legs")]
    pub(crate) extent: Extent,
    /// The ids of the changes that this one undoes, with spaces between them.
    pub(crate) undoes: Option<String>,
    pub(crate) undone_by: Option<String>,
}

impl ChangeRow {
    pub(crate) async fn find(request: &AuthenticatedRequest, id: &str) -> Result<Self> {
        let is_id = id.len() == 36 && id.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-');
        let sql = format!("{CHANGES} WHERE id = $1::uuid");
        let found = if is_id { request.first(&sql, &[id]).await? } else { None };
        found.ok_or_else(|| HttpError::not_found("change not found"))
    }

    /// Splits the note into the title that a form has stored, and the user's reason.
    pub(crate) fn title_and_reason(&self) -> (Option<&str>, Option<&str>) {
        let Some(note) = self.note.as_deref() else { return (None, None) };
        let (title, reason) = note.split_once(": ").map_or((note, None), |it| (it.0, Some(it.1)));
        let is_title = title.starts_with(IMPORT_NOTE) || title == SEASON_NOTE;
        if is_title { (Some(title), reason) } else { (None, Some(note)) }
    }

    /// Describes the change in one line.
    pub(crate) async fn description(&self, request: &AuthenticatedRequest) -> String {
        describe(request, std::slice::from_ref(self)).await.into_iter().map(|it| it.0).collect()
    }
}

/// Samples each of `changes`, given as its id and the maximum number of rows per table, and returns the result of
/// `digest` for each. Rows of tables that the role cannot read are omitted.
pub(crate) async fn sample<T: Send + 'static>(
    request: &AuthenticatedRequest,
    changes: Vec<(Uuid, u64)>,
    digest: impl Fn(usize, Vec<Difference>) -> T + Send + 'static,
) -> Result<Vec<T>> {
    const TABLES: &str = "SELECT name FROM unnest(string_to_array($1, ',')) name
        WHERE has_table_privilege(name, 'SELECT')";
    let readable: Vec<String> =
        request.rows(TABLES, &[&Target::ALL.map(Target::table).join(",")]).await?;
    let snapshot = request.console.database.projections().snapshot();
    let task = tokio::task::spawn_blocking(move || {
        let limit =
            |(id, rows_max): (Uuid, u64)| (id, usize::try_from(rows_max).unwrap_or(usize::MAX));
        let changes: Vec<_> = changes.into_iter().map(limit).collect();

        let mut digests = Vec::with_capacity(changes.len());
        sample_changes(&snapshot, &changes, &mut |rows| {
            let rows = rows.into_iter().filter(|row| readable.iter().any(|it| it == row.table));
            let rows: SqlResult<_> = rows.map(Difference::new).collect();
            digests.push(rows.map(|rows| digest(digests.len(), rows)));
        })?;
        digests.into_iter().collect::<SqlResult<Vec<T>>>()
    });
    Ok(task
        .await
        .map_err(|error| SqlError::internal(format!("could not read a change: {error}")))??)
}

/// Describes each change, and counts the legs that it affects. If the log cannot be read, the description is the extent.
pub(crate) async fn describe(
    request: &AuthenticatedRequest,
    changes: &[ChangeRow],
) -> Vec<(String, u64)> {
    let is_small =
        |it: Extent| it.others.into_iter().chain([it.legs]).all(|count| count <= LEGS_MAX);
    let exact: Vec<bool> = changes.iter().map(|it| is_small(it.extent)).collect();
    let sizes =
        changes.iter().map(|it| (it.id, if is_small(it.extent) { LEGS_MAX } else { SAMPLE_ROWS }));
    let digest = move |index: usize, rows: Vec<Difference>| {
        (
            phrases(&rows, exact[index]),
            if exact[index] { Assignments::of(&rows) } else { Assignments::default() },
        )
    };
    let mut digests =
        sample(request, sizes.collect(), digest).await.unwrap_or_default().into_iter();
    let mut described = Vec::new();
    for change @ ChangeRow { id, extent, at, .. } in changes {
        let (phrases, assignments) = digests.next().unwrap_or_default();
        let aircraft = assignments.reassignments(request, *id, at).await.unwrap_or_default();
        let phrases: Vec<String> = aircraft.phrases().chain(phrases).collect();
        let text = match (phrases.is_empty(), is_small(*extent)) {
            (true, _) => extent.to_string(),
            (false, true) => phrases.join("; "),
            (false, false) => format!("{extent}, including: {}", phrases.join("; ")),
        };
        let (title, _) = change.title_and_reason();
        described.push((
            title.map(|it| format!("{it}: {text}")).unwrap_or(text),
            extent.legs.max(aircraft.legs()),
        ));
    }
    described
}
