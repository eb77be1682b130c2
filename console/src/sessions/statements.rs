//! Runs single statements in a session, and converts their parameters.

use std::collections::BTreeMap;

use rotabase_database::internal::session::inspection::Side;
use rotabase_database::internal::session::{Reply, Session, SessionApi as _};
use rotabase_queries::error::SqlError;
use serde::Deserialize;
use uuid::Uuid;

use super::row::{FromRow, decode};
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

/// Like [`settings`], with one more setting.
pub(crate) fn settings_with(name: &str, value: &str) -> Settings {
    let mut settings = settings();
    settings.insert(name.to_owned(), value.to_owned());
    settings
}

/// Like [`settings`], for the navigation bar, which must not wait for a quorum. The page's own queries have already
/// brought the node up to date.
pub(crate) fn navigation_settings() -> Settings {
    settings_with("rotabase.consistency", "session")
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

/// Runs a statement and returns its rows.
pub(crate) async fn fetch<T: FromRow>(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Vec<T>> {
    let reply = ask(session, sql, parameters).await?;
    decode(&reply, session)
}

/// Like [`fetch`], for a query on one state of the open transaction, if there is one. The rows that it reads cause no
/// conflicts at COMMIT.
pub(crate) async fn inspected<T: FromRow>(
    session: &mut Session,
    side: Side,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Vec<T>> {
    let reply = session.inspect(side, sql, parameters).await?;
    decode(&reply, session)
}

/// Like [`inspected`], and returns whether the query has a row.
pub(crate) async fn finds(
    session: &mut Session,
    side: Side,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<bool> {
    Ok(!session.inspect(side, sql, parameters).await?.rows.is_empty())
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

/// Like [`ask_optional`], and returns the rows.
pub(crate) async fn fetch_optional<T: FromRow>(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Option<Vec<T>>> {
    let reply = ask_optional(session, sql, parameters).await?;
    reply.map(|reply| decode(&reply, session)).transpose()
}

/// Formats the non-empty ids as a PostgreSQL array literal.
pub(crate) fn array<'i>(ids: impl IntoIterator<Item = &'i str>) -> Option<String> {
    let ids: Vec<&str> = ids.into_iter().filter(|id| !id.is_empty()).collect();
    Some(format!("{{{}}}", ids.join(",")))
}

/// Parses an id that the database has returned.
pub(crate) fn parse_id(text: &str) -> SqlResult<Uuid> {
    text.parse().map_err(|error| SqlError::internal(format!("invalid id \"{text}\": {error}")))
}

/// Converts strings to the parameters of a statement.
pub(crate) fn bound(values: &[&str]) -> Vec<Option<String>> {
    values.iter().map(|it| Some((*it).to_owned())).collect()
}

/// Returns the row count of a command tag. Some tags, such as `CALL`, have none.
pub(crate) fn affected_rows(tag: &str) -> Option<u64> {
    tag.rsplit_once(' ')?.1.parse().ok()
}

/// Returns the row count of the tag of a COPY.
pub(crate) fn copied_rows(tag: &str) -> SqlResult<u64> {
    affected_rows(tag).ok_or_else(|| SqlError::internal(format!("tag \"{tag}\" has no row count")))
}
