//! Runs several statements for a client that shows the results before an error, as psql does.

use futures::future::BoxFuture;
use rotabase_queries::error::SqlError;

use super::client::Session;
use super::reply::Reply;

/// The outcome of several statements.
#[derive(Debug)]
pub struct ScriptResult {
    /// The replies of the successful statements.
    pub replies: Vec<Reply>,
    /// The number of replies up to the last successful COMMIT, which an error does not roll back.
    pub committed: usize,
    /// The error that ended the run.
    pub error: Option<SqlError>,
}

/// Runs `sql` like [`Session::run_text`], but keeps the replies that precede an error.
pub fn run_script<'s>(
    session: &'s mut Session,
    sql: &'s str,
    rows_max: usize,
) -> BoxFuture<'s, ScriptResult> {
    Box::pin(async move {
        let mut replies = Vec::new();
        let result = session.run_each(sql, &[], rows_max, &mut replies).await;
        let error = session.end_request(result).await.err();

        let committed = replies.iter().rposition(|it| it.tag == "COMMIT").map_or(0, |at| at + 1);
        ScriptResult { replies, committed, error }
    })
}
