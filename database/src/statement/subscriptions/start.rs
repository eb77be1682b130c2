//! The checks that subscriptions share: of the starting position, and of the role's privilege.

use rotabase_engine::position::ShardId;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::subscription::PositionToken;

use crate::state::node::Database;
use crate::state::node::positions::other_history;
use crate::state::roles::{PinnedRole, Privilege};
use crate::state::session::running;
use crate::transaction::StatementContext;

/// Parses the token of an `AFTER` clause. Without a token, a subscription starts at the beginning of the log.
pub(super) fn parse_token(context: &StatementContext, text: Option<&str>) -> Result<PositionToken> {
    let Some(text) = text else { return Ok(PositionToken::default()) };
    let invalid = |message: String| SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message);
    let token: PositionToken = text.parse().map_err(|error| {
        invalid(format!("{error}")).with_hint(
            "Use a position that the subscription has returned, such as that of a heartbeat.",
        )
    })?;
    let shards = context.database.shards_count();
    let unknown = token.highest().iter().find(|(shard, _)| shard.0 >= shards);
    if let Some((ShardId(shard), _)) = unknown {
        let detail = format!("Shard {shard} does not exist. The number of shards is {shards}.");
        if context.database.begins_on_new_timeline() {
            return Err(other_history(detail));
        }
        return Err(invalid(format!("invalid position: \"{text}\"")).with_detail(detail));
    }
    Ok(token)
}

/// Returns the internal positions of an `AFTER` clause, once this node has reached them. Fails with 55000 if they belong
/// to another history.
pub(super) async fn resume_token(
    context: &mut StatementContext,
    text: Option<&str>,
    statement: &running::StatementGuard,
) -> Result<PositionToken> {
    let token = parse_token(context, text)?;
    let (database, highest) = (context.database.clone(), token.highest());
    if !database.has_entries_at(&highest) {
        statement.wait(database.require_committed(&highest)).await??;
        context.visibility.wait_for(&highest, statement).await?;
    }
    statement.wait(database.internal_token(token)).await?
}

/// The SELECT privilege that a subscription needs for as long as it runs.
#[derive(Debug)]
pub(super) struct RequiredSelect {
    database: Database,
    role: PinnedRole,
    table: &'static str,
}

impl RequiredSelect {
    /// Fails with 42501 unless the session's role may read `table`.
    pub(super) fn new(context: &StatementContext, table: &'static str) -> Result<Self> {
        let role = context.names.pinned_user().clone();
        let required = Self { database: context.database.clone(), role, table };
        required.check().map(|()| required)
    }

    /// Fails with 42501 if the role no longer has the privilege.
    pub(super) fn check(&self) -> Result<()> {
        let objects = self.database.shared().objects.current();
        let role = self.role.require(&objects)?;
        if objects.is_superuser(role) {
            return Ok(());
        }
        objects.check_table(role, Privilege::Select, self.table)
    }
}
