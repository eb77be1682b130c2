//! The procedures that `CALL` runs: undo, and planning operations that one statement cannot express. Each has its own
//! module.
//!
//! A procedure receives its arguments with the types that the catalog declares, and submits commands like any other
//! write ([`crate::transaction::submit()`]). In a transaction, its changes commit or roll back with that transaction.

mod assign;
mod chain;
mod delay;
mod routing;
mod scenarios;
mod store;
mod undo;

use std::collections::BTreeSet;
use std::str::FromStr;
use std::sync::Arc;

use rotabase_engine::schedule::{AggregateId, RotationId, ValueError};
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{AggregateKind, Evaluator, Part, Reads};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::CallProcedure;
use rotabase_queries::tables::CommandRequest;
use rotabase_queries::types::Datum;
use rotabase_raft::Request;

pub(crate) use self::scenarios::replay;
use crate::state::roles::Privilege;
use crate::state::session::access::Access;
use crate::state::session::api::{Execution, Severity};
use crate::state::session::open_transaction::OpenTransaction;
use crate::state::session::running;
use crate::statement::copy::CommandSink;
use crate::statement::read::{exec_context, wait_until_latest};

/// The maximum number of unassigned rotations or broken links that a notice explains. It keeps the notice near 10 MB.
const EXPLANATIONS_MAX: usize = 100_000;

/// Executes a CALL.
pub(crate) async fn call(
    access: &mut Access,
    call: &CallProcedure,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    wait_until_latest(access, statement).await?;
    let context = exec_context(access, statement, parameters)?;
    let mut arguments = Vec::with_capacity(call.arguments.len());
    Evaluator::new(&call.arguments, &context)?.evaluate(&[], &mut arguments)?;
    drop(context);
    access.transaction.note_unconditional_reads(kinds_read(call.procedure.name));
    match call.procedure.name {
        "undo" => undo::undo(access, &arguments, statement).await?,
        "delay_leg" => delay::delay_leg(access, &arguments, statement).await?,
        "chain_open_legs" => chain::chain_open_legs(access, &arguments, statement).await?,
        "assign_open_rotations" => assign::assign_open_rotations(access, statement).await?,
        "apply_fix" => routing::apply_fix(access, &arguments, statement).await?,
        "repair_routing" => routing::repair_routing(access, &arguments, statement).await?,
        "create_scenario" => scenarios::create(access, &arguments, statement).await?,
        "drop_scenario" => scenarios::drop(access, &arguments, statement).await?,
        "drop_scenario_change" => scenarios::drop_change(access, &arguments, statement).await?,
        "merge_scenario" => scenarios::merge(access, &arguments, statement).await?,
        name => return Err(SqlError::internal(format!("procedure {name} has no implementation"))),
    }
    Ok(Execution::Done("CALL".to_owned()))
}

/// Returns the kinds of aggregates that a procedure counts as having read in full.
fn kinds_read(procedure: &str) -> &'static [AggregateKind] {
    use AggregateKind::{Airplane, Airport, Flight, Rotation};
    match procedure {
        // `Rotation` is omitted, because `delay_leg` records each rotation that it reads.
        "delay_leg" => &[Airport, Airplane],
        // `apply_fix` records every aggregate that its result depends on.
        "apply_fix" => &[],
        // These procedures require the version of their scenario.
        "create_scenario" | "drop_scenario" | "drop_scenario_change" => &[],
        "assign_open_rotations" => &[Airport, Airplane, Rotation],
        _ => &[Airport, Airplane, Rotation, Flight],
    }
}

/// Sends commands together with the versions of the aggregates that they were computed from. If a concurrent write
/// changes one of these, the call is recomputed. In a transaction, COMMIT fails instead.
struct PlanSender(Option<Arc<Reads>>);

impl PlanSender {
    fn of(access: &Access) -> Self {
        Self(access.transaction.open().and_then(OpenTransaction::reads))
    }

    fn send(
        &self,
        snapshot: &Snapshot,
        depends_on: &BTreeSet<AggregateId>,
        commands: impl Iterator<Item = CommandRequest>,
        output: &mut CommandSink,
    ) -> Result<()> {
        // The checks precede the commands, which raise the versions.
        for id in depends_on {
            let version = snapshot.version(id)?;
            match &self.0 {
                Some(reads) => reads.note([(*id, version, Part::Whole)]),
                None => output.send(0, [Request::check(*id, version)])?,
            }
        }
        commands.into_iter().try_for_each(|it| output.send(0, [Request::new(it.id, it.command)]))
    }
}

/// Returns a generator of ids for new rotations.
fn rotation_ids(access: &Access) -> impl Fn() -> RotationId + Send + Sync + use<> {
    let config = &access.database.shared().config;
    let (clock, random) = (Arc::clone(&config.clock), Arc::clone(&config.random));
    move || RotationId(random.uuid_v7(clock.now_microseconds()))
}

/// Parses an argument that is a code, such as a carrier.
fn parse_code<T: FromStr<Err = ValueError>>(code: &str) -> Result<T> {
    code.trim().parse().map_err(|error: ValueError| {
        let message = format!("invalid {}: \"{}\"", error.what, error.text);
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
    })
}

/// Fails with 42501 unless the current role has each of the `needed` table privileges.
fn check_privileges(access: &Access, needed: &[(Privilege, &str)]) -> Result<()> {
    let mut needed = needed.iter();
    needed
        .try_for_each(|(privilege, table)| access.names.check_privilege(*privilege, PUBLIC, table))
}

/// Queues a notice with a procedure's result, and one line of detail for each of `details`.
fn add_notice(output: &mut CommandSink, message: String, details: &[String]) {
    let mut notice = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message);
    notice.detail = (!details.is_empty()).then(|| details.join("\n"));
    output.notice(Severity::Notice, notice);
}

/// Returns the first `limit` of `count` lines, followed by a line with the number omitted.
fn first_lines(limit: usize, count: usize, lines: impl Iterator<Item = String>) -> Vec<String> {
    let mut shown: Vec<String> = lines.take(limit).collect();
    if count > shown.len() {
        shown.push(format!("and {} more", count - shown.len()));
    }
    shown
}

/// Formats a ground time in microseconds as `H:MM`, or as `H:MM:SS` if it has seconds.
fn hours_and_minutes(microseconds: i64) -> String {
    let seconds = microseconds / 1_000_000;
    let text = format!("{}:{:02}", seconds / 3600, seconds / 60 % 60);
    if seconds % 60 == 0 { text } else { format!("{text}:{:02}", seconds % 60) }
}

/// Appends a part such as `; 2 links not kept` to the message of a notice, unless the count is zero.
fn append_count(message: &mut String, count: usize, noun: &str, rest: &str) {
    if count > 0 {
        message.extend(["; ", &counted(count, noun), " ", rest]);
    }
}

/// Formats a count with its noun, as in `1 leg` or `2 legs`.
fn counted(count: usize, what: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{} {what}{plural}", grouped(count))
}

/// Formats a number with thousands separators.
fn grouped(number: usize) -> String {
    let digits = number.to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(|it| String::from_utf8_lossy(it));
    groups.collect::<Vec<_>>().join(",")
}
