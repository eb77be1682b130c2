//! What a session's statements have to see: what it has written, and what it or another one of its node was told.
//!
//! Who writes waits for no reader, so one who loads much would leave the readers ever farther behind; so every now and
//! then a session waits until what it wrote a while ago can be read.

use std::time::Duration;

use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_raft::WriteError;

use super::running;
use super::settings::SessionSettings;
use crate::database::{Consistency, Database};
use crate::sqlstate;

/// After so many commands a session waits for what it had written before them, which has long been folded unless it
/// writes fast.
const COMMANDS_AHEAD_MAX: usize = 4096;

/// How long it waits at most: whatever keeps the projections back for longer does not hold up those who write.
const AHEAD_PATIENCE: Duration = Duration::from_secs(2);

/// How long a statement waits, on a node that is cut off from the others, for what has not come there yet.
const CUT_OFF_PATIENCE: Duration = Duration::from_secs(5);

/// How often it is looked whether the node is cut off.
const CUT_OFF_LOOK: Duration = Duration::from_millis(250);

/// What a session's statements have to see.
#[derive(Debug)]
pub(crate) struct Visibility {
    database: Database,
    /// What others had been told is stored when this session last asked: at its beginning, and at each of its
    /// statements that look for rows to change.
    seen: Positions,
    /// Everything that this session has written.
    written: Positions,
    /// Whether it has changed time zones of airports that it was not told yet are stored.
    changes_time_zones: bool,
    ahead: Ahead,
}

/// What a session has written since it last waited for the projections.
#[derive(Debug, Default)]
struct Ahead {
    commands: usize,
    before: Positions,
}

impl Ahead {
    /// What has to be folded before more is written, if it is time to wait; `written` is all that was.
    fn due(&mut self, written: &Positions) -> Option<Positions> {
        if self.commands < COMMANDS_AHEAD_MAX {
            return None;
        }
        self.commands = 0;
        Some(std::mem::replace(&mut self.before, written.clone()))
    }
}

impl Visibility {
    /// What a new session has to see: everything that was acknowledged here before.
    pub(crate) fn new(database: Database) -> Self {
        let seen = database.shared().acknowledged_positions();
        let (written, ahead) = (Positions::default(), Ahead::default());
        Self { database, seen, written, changes_time_zones: false, ahead }
    }

    /// Everything that the session has written.
    pub(crate) fn written(&self) -> &Positions {
        &self.written
    }

    /// Notes that the session has written up to `positions`, for itself and for all others of the node.
    pub(crate) fn note_written(&mut self, positions: &Positions) {
        self.written.merge(positions);
        self.database.shared().acknowledged.note(positions);
        if std::mem::take(&mut self.changes_time_zones) {
            self.database.shared().time_zones.merge(positions);
        }
    }

    /// Notes that what is written next changes time zones of airports.
    pub(crate) fn note_time_zones(&mut self) {
        self.changes_time_zones = true;
    }

    /// Notes how many commands that were.
    pub(crate) fn note_commands(&mut self, commands: usize) {
        self.ahead.commands = self.ahead.commands.saturating_add(commands);
    }

    /// Notes that the session's next statements have to see up to `positions`.
    pub(crate) fn note_seen(&mut self, positions: &Positions) {
        self.seen.merge(positions);
    }

    /// Notes that the client is told of something that others have stored: it or another one may go and look.
    pub(crate) fn note_heard_of_others(&self) {
        self.database.shared().acknowledged.note_others();
    }

    /// Whether the projections show all of it without a wait, as mostly.
    pub(crate) fn is_shown(&self, settings: &SessionSettings) -> bool {
        let (shared, projections) = (self.database.shared(), self.database.projections());
        match settings.consistency() {
            Consistency::Eventual => true,
            Consistency::Session => {
                settings.read_after().is_none()
                    && shared.acknowledged.is_shown(projections)
                    && projections.reached(&self.seen)
            }
            Consistency::Strong => false,
        }
    }

    /// Waits until the projections show what the session's consistency asks for.
    pub(crate) async fn wait_until_shown(
        &self,
        settings: &SessionSettings,
        statement: &running::Statement,
    ) -> Result<()> {
        let barrier = self.database.read_barrier();
        let mut needed = match settings.consistency() {
            Consistency::Eventual => return Ok(()),
            Consistency::Session => {
                statement.wait(self.database.shared().acknowledged.all(barrier)).await??
            }
            Consistency::Strong => statement.wait(barrier).await??,
        };
        if let Some(read_after) = settings.read_after() {
            needed.merge(read_after);
        }
        needed.merge(&self.written);
        needed.merge(&self.seen);
        self.wait_for(&needed, statement).await
    }

    /// Waits for what anybody was told is there, before a statement that looks for rows to change.
    pub(crate) async fn wait_until_current(
        &mut self,
        statement: &running::Statement,
    ) -> Result<()> {
        self.seen.merge(&self.database.shared().acknowledged_positions());
        self.wait_for(&self.written, statement).await?;
        self.wait_for(&self.seen, statement).await
    }

    /// Waits if the session is far ahead of the projections. An error means that the statement was stopped.
    pub(crate) async fn wait_if_ahead(&mut self, statement: &running::Statement) -> Result<()> {
        let Some(before) = self.ahead.due(&self.written) else { return Ok(()) };
        let waiting = Box::pin(self.wait_for(&before, statement));
        match tokio::time::timeout(AHEAD_PATIENCE, waiting).await {
            Ok(Err(error)) if error.state == SqlState::QUERY_CANCELED => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Waits until the projections show the time zones of airports that sessions of this node were told are stored: mostly
    /// nobody has changed any.
    pub(crate) async fn wait_for_time_zones(&self, statement: &running::Statement) -> Result<()> {
        let changed = &self.database.shared().time_zones;
        if self.database.projections().catch_up_with(changed) {
            return Ok(());
        }
        Box::pin(async { self.wait_for(&changed.get(), statement).await }).await
    }

    /// Waits until the projections cover `positions`.
    pub(crate) async fn wait_for(
        &self,
        positions: &Positions,
        statement: &running::Statement,
    ) -> Result<()> {
        let projections = self.database.projections();
        if projections.reached(positions) {
            return Ok(());
        }
        let (reached, waiting) = tokio::sync::oneshot::channel();
        let ready = Box::new(move |result| drop(reached.send(result)));
        let _registered = projections.wait_for(positions, ready).map_err(|error| {
            SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, error.to_string())
        })?;
        let arrived = async {
            tokio::select! {
                reached = waiting => Ok(reached),
                error = self.cut_off() => Err(error),
            }
        };
        match statement.wait(arrived).await?? {
            Ok(result) => Ok(result?),
            Err(_) => Err(SqlError::new(SqlState::ADMIN_SHUTDOWN, "the projections have stopped")),
        }
    }

    /// Returns when this node has been cut off for so long that nobody should wait for what it lacks.
    async fn cut_off(&self) -> SqlError {
        let mut alone = Duration::ZERO;
        while alone < CUT_OFF_PATIENCE {
            if self.database.is_removed() {
                return sqlstate::write_error(WriteError::Removed);
            }
            tokio::time::sleep(CUT_OFF_LOOK).await;
            alone = if self.database.is_cut_off() { alone + CUT_OFF_LOOK } else { Duration::ZERO };
        }
        SqlError::new(
            SqlState::CANNOT_CONNECT_NOW,
            "this node is cut off from what the statement has to see",
        )
        .with_hint(
            "Read from another node, or with rotabase.consistency = eventual what this one has.",
        )
    }
}

/// Whether an error tells the client of something that others have stored.
pub(crate) fn tells_of_others(error: &SqlError) -> bool {
    matches!(
        error.state,
        SqlState::UNIQUE_VIOLATION
            | SqlState::EXCLUSION_VIOLATION
            | SqlState::FOREIGN_KEY_VIOLATION
            | SqlState::SERIALIZATION_FAILURE
    )
}

#[cfg(test)]
mod tests {
    use rotabase_engine::position::{LogIndex, Position, ShardId};

    use super::*;

    fn at(index: u64) -> Positions {
        let mut positions = Positions::default();
        positions.advance(ShardId(0), Position::end_of(LogIndex(index)));
        positions
    }

    #[test]
    fn who_writes_much_waits_for_what_it_wrote_before_that() {
        let mut ahead = Ahead { commands: COMMANDS_AHEAD_MAX - 1, ..Ahead::default() };
        assert_eq!(ahead.due(&at(1)), None);
        ahead.commands += 1;
        assert_eq!(ahead.due(&at(2)), Some(Positions::default()));
        assert_eq!(ahead.due(&at(3)), None);
        ahead.commands += 3 * COMMANDS_AHEAD_MAX;
        assert_eq!(ahead.due(&at(4)), Some(at(2)));
        assert_eq!(ahead.due(&at(5)), None);
    }
}
