//! Runs the [check](rotabase_queries::planning::check) of a schedule with its filed links and time zones.

use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::Result;
use rotabase_queries::planning::check::{CheckInput, ImportTrace, ScheduleReport, check};
use rotabase_ssim::UtcOffsets;

use crate::state::blocking::blocking_for;
use crate::state::roles::Privilege;
use crate::state::session::running;
use crate::statement::procedures::Filings;
use crate::statement::read::wait_until_latest;
use crate::statement::ssim_merge::with_offsets;
use crate::transaction::{StatementContext, newest_snapshot};

/// Checks the current schedule, which was loaded from `files`.
pub(crate) async fn check_schedule(
    context: &mut StatementContext,
    files: Vec<(String, Vec<ImportTrace>)>,
    statement: &running::StatementGuard,
) -> Result<ScheduleReport> {
    context.names.check_privilege(Privilege::Select, PUBLIC, "legs")?;
    wait_until_latest(context, statement).await?;
    let (snapshot, cancel) = (newest_snapshot(context)?, statement.cancel());
    let work = move || {
        let filings = Filings::read_all(&snapshot, &cancel)?;
        let run = |zones: UtcOffsets<'_>| {
            check(&snapshot, CheckInput { files, filed: &|leg| filings.of(leg), zones }, &cancel)
        };
        with_offsets(&snapshot, run, true)
    };
    blocking_for(statement, work).await
}
