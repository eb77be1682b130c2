//! `rotabase.verdict`: what a change did to the schedule's validity, told with the statement that has stored it.

use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState};
use uuid::Uuid;

use super::access::Access;
use super::api::Severity;
use super::client::Session;
use super::read::blocking;
use crate::roles::Privilege;

/// The violations that are named.
const NAMED_MAX: usize = 10;

impl Session {
    /// Tells what the last statement did that has stored something, if the session wants to know. The change stands
    /// whatever comes of it.
    pub(super) async fn tell_verdict(&mut self) {
        let Some(change) = self.access.take_stored() else { return };
        if let Err(error) = Box::pin(verdict(self, change)).await {
            let message = format!("what the change did to violations is not known: {error}");
            self.access.notices.warn(SqlState("01000"), &message);
        }
    }
}

async fn verdict(session: &mut Session, change: Uuid) -> Result<()> {
    // The notice contains rows of `violations_of_change`, so it requires the same privilege.
    session.access.names.check_privilege(Privilege::Select, PUBLIC, "legs")?;
    let statement = session.running.begin(session.access.settings.statement_timeout());
    let Access { visibility, database, notices, .. } = &mut session.access;
    visibility.wait_for(&visibility.written().clone(), &statement).await?;
    let (snapshot, cancel) = (database.shared().projections.snapshot(), statement.cancel());
    let verdict = blocking(move || snapshot.verdict(change, NAMED_MAX, &cancel)).await;
    let verdict = verdict.map_err(|error| statement.explain(error))?;
    let of = |number: usize| if number == 1 { "violation" } else { "violations" };
    let (appeared, ended) = (verdict.appeared, verdict.ended);
    let message = format!("{appeared} {} appeared, {ended} ended", of(appeared));
    let mut notice = SqlError::new(SqlState("00000"), message);
    if !verdict.named.is_empty() {
        let more = (appeared + ended).saturating_sub(verdict.named.len());
        let more = if more > 0 { format!("\nand {more} more") } else { String::new() };
        notice = notice.with_detail(verdict.named.join("\n") + &more);
    }
    notices.add(Severity::Notice, notice);
    Ok(())
}
