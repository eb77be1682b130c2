//! Lets `rotabase check` trace the files that it imports, and check the resulting schedule.

use futures::future::BoxFuture;
pub use rotabase_planning::check::{
    FindingKind, Fleet, ImportTrace, ScheduleReport, Series, SourceLine, UnbalancedAirport,
};
use rotabase_queries::error::Result;

use super::client::Session;
use crate::statement::check::check_schedule;

impl Session {
    /// Makes each later COPY keep a trace. A leg that would overlap another one then stays open instead of failing the
    /// statement. Overlaps and wrong UTC offsets cause no warning, because [`Self::check_schedule`] reports them.
    pub fn trace_imports(&mut self) {
        self.context.import_traces = Some(Vec::new());
    }

    /// Removes and returns the traces of the last COPY, one for each sheet.
    pub fn take_import_traces(&mut self) -> Vec<ImportTrace> {
        self.context.import_traces.as_mut().map_or_default(std::mem::take)
    }

    /// Checks the whole schedule, and stores nothing. `files` has the name and the traces of each file, in the order of
    /// loading.
    pub fn check_schedule(
        &mut self,
        files: Vec<(String, Vec<ImportTrace>)>,
    ) -> BoxFuture<'_, Result<ScheduleReport>> {
        Box::pin(async move {
            let statement = self.context.begin_statement();
            check_schedule(&mut self.context, files, &statement).await
        })
    }
}
