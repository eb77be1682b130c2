//! Runs single statements in a session, and converts their parameters and rows.

use std::collections::BTreeMap;

use rotabase_database::session::inspection::Side;
use rotabase_database::session::{Reply, Session, SessionApi as _};
use rotabase_queries::error::SqlError;
use serde::Deserialize;

use crate::error::SqlResult;

pub(crate) const SCENARIO: &str = "rotabase.scenario";

/// Session settings by name.
pub(crate) type Settings = BTreeMap<String, String>;

/// SQL text with its parameters.
pub(crate) type Sql = (String, Vec<Option<String>>);

/// The version of the schedule that a request reads.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Plan {
    /// A past point in time, for time travel.
    as_of: Option<String>,
    /// The name of a scenario, or an empty string for the plan. It overrides the scenario in the address.
    scenario: Option<String>,
}

impl Plan {
    /// Returns the session settings that select this version.
    pub(crate) fn settings(self) -> Settings {
        let mut settings = settings();
        settings.extend(self.as_of.map(|at| ("rotabase.as_of".to_owned(), at)));
        settings.extend(self.scenario.map(|name| (SCENARIO.to_owned(), name)));
        settings
    }
}

/// Returns the time zone and output styles that pages and the board expect. They override the role's defaults.
pub(crate) fn settings() -> Settings {
    let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    [("timezone", "UTC"), ("datestyle", "ISO"), ("intervalstyle", "postgres")].map(owned).into()
}

/// Begins a transaction for the following queries if the session is in a scenario, which each transaction applies again.
/// The end of the request rolls it back.
pub(crate) async fn group_reads(session: &mut Session) -> SqlResult<()> {
    if session.is_in_scenario() {
        session.run_text("BEGIN READ ONLY", &[], 0).await?;
    }
    Ok(())
}

/// Expands to the SQL condition that the role may write a table, in the plan or in the session's scenario.
macro_rules! may_write {
    ($table:literal, $privilege:literal) => {
        concat!(
            "CASE WHEN current_setting('rotabase.scenario') = '' THEN has_table_privilege(",
            $table,
            ", '",
            $privilege,
            "') ELSE has_table_privilege('scenarios', 'UPDATE') END"
        )
    };
}
pub(crate) use may_write;

/// A row of text values, with `None` for NULL.
pub(crate) type TextRow = Vec<Option<String>>;

/// Runs a statement and returns its rows as text.
pub(crate) async fn texts(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Vec<TextRow>> {
    let reply = ask(session, sql, parameters).await?;
    Ok(reply.text_rows(session))
}

/// Like [`texts`], for a query on one state of the open transaction, if there is one. The rows that it reads cause no
/// conflicts at COMMIT.
pub(crate) async fn inspected(
    session: &mut Session,
    side: Side,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Vec<TextRow>> {
    let reply = session.inspect(side, sql, parameters).await?;
    Ok(reply.text_rows(session))
}

/// Runs one statement and returns its complete result.
pub(crate) async fn ask(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Reply> {
    let mut replies = session.run_text(sql, parameters, usize::MAX).await?;
    replies.pop().ok_or_else(|| SqlError::internal("a statement returned no result"))
}

/// Like [`ask`], for a table that older roles and databases may lack. Returns `None` if the role may not read the table, or
/// if a user's view with other columns hides it.
pub(crate) async fn ask_optional(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Option<Reply>> {
    let in_transaction = session.transaction_status() != b'I';
    if in_transaction {
        session.run_text("SAVEPOINT optional", &[], 0).await?;
    }
    match ask(session, sql, parameters).await {
        Err(error) if error.state.0.starts_with("42") => {
            if in_transaction {
                session.run_text("ROLLBACK TO optional", &[], 0).await?;
            }
            Ok(None)
        }
        reply => reply.map(Some),
    }
}

/// Converts a row to `N` strings. NULL and missing values become empty strings.
pub(crate) fn values<const N: usize>(row: TextRow) -> [String; N] {
    let mut row = row.into_iter();
    std::array::from_fn(|_| row.next().flatten().unwrap_or_default())
}

/// Formats the non-empty ids as a PostgreSQL array literal.
pub(crate) fn array<'i>(ids: impl IntoIterator<Item = &'i str>) -> Option<String> {
    let ids: Vec<&str> = ids.into_iter().filter(|id| !id.is_empty()).collect();
    Some(format!("{{{}}}", ids.join(",")))
}

/// Converts strings to the parameters of a statement.
pub(crate) fn bound(values: &[&str]) -> Vec<Option<String>> {
    values.iter().map(|it| Some((*it).to_owned())).collect()
}

/// Returns the row count of a command tag, or 0 if it has none.
pub(crate) fn affected_rows(tag: &str) -> u64 {
    tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0)
}
