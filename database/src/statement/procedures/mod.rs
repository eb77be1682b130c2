//! The procedures that `CALL` runs: undo, and planning operations that one statement cannot express. Each has its own
//! module.
//!
//! [`ProcedureDefinition`] declares a procedure. Its implementation checks the arguments and returns a
//! [`ComputedChange`](crate::transaction::computed::ComputedChange), which commits or rolls back with an open transaction.

mod assign;
mod chain;
mod delay;
mod restrictions;
mod routing;
mod scenarios;
mod season;
mod second_airplanes;
mod undo;

use std::str::FromStr;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::schedule::{RotationId, ValueError};
use rotabase_queries::catalog::{PUBLIC, ProcedureDefinition, ProcedureId};
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::Evaluator;
use rotabase_queries::sql::CallProcedure;
use rotabase_queries::types::Datum;
use uuid::Uuid;

pub(crate) use self::scenarios::replay;
use crate::context::api::Execution;
use crate::node::roles::Privilege;
use crate::node::running;
use crate::statement::read::{exec_context, wait_until_latest};
use crate::transaction::StatementContext;
use crate::transaction::computed::Origin;

/// The origin of a change that reassigns or re-times legs.
const PLANNED_LEGS: Origin = Origin::Planned { table: "legs" };

/// The maximum number of unassigned rotations or broken links that a notice explains. It keeps the notice near 10 MB.
const EXPLANATIONS_MAX: usize = 100_000;

/// Executes a CALL.
pub(crate) async fn call(
    context: &mut StatementContext,
    call: &CallProcedure,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    wait_until_latest(context, statement).await?;
    let exec = exec_context(context, statement, parameters)?;
    let mut arguments = Vec::with_capacity(call.arguments.len());
    Evaluator::new(&call.arguments, &exec)?.evaluate(&[], &mut arguments)?;
    drop(exec);
    context.transaction.note_unconditional_reads(call.procedure.reads);
    check_privileges(context, call.procedure)?;
    let name = call.procedure.signature.name;
    let change = match call.procedure.id {
        ProcedureId::Undo => undo::undo(context, &arguments)?,
        ProcedureId::DelayLeg => {
            let closures = restrictions::closures(context, statement).await;
            delay::delay_leg(context, &arguments, closures, statement.cancel())?
        }
        ProcedureId::ChainOpenLegs => {
            chain::chain_open_legs(context, &arguments, statement.cancel())?
        }
        ProcedureId::AssignOpenRotations => {
            let closures = restrictions::closures(context, statement).await?;
            assign::assign_open_rotations(closures, statement.cancel())
        }
        ProcedureId::ApplyFix => {
            let closures = restrictions::closures(context, statement).await?;
            routing::apply_fix(context, &arguments, closures, statement.cancel())?
        }
        ProcedureId::RepairRouting => {
            let restrictions = restrictions::read(context, statement, &arguments).await?;
            routing::repair_routing(context, name, &arguments, restrictions, statement.cancel())?
        }
        ProcedureId::FitOpenLegs => {
            let restrictions = restrictions::read(context, statement, &arguments).await?;
            routing::fit_open_legs(context, name, &arguments, restrictions, statement.cancel())?
        }
        ProcedureId::PlanSeason => {
            let restrictions = restrictions::read(context, statement, &arguments).await?;
            season::plan_season(context, name, &arguments, restrictions)?
        }
        ProcedureId::CreateScenario => scenarios::create(context, &arguments)?,
        ProcedureId::DropScenario => scenarios::drop(&arguments)?,
        ProcedureId::DropScenarioChange => scenarios::drop_change(&arguments)?,
        ProcedureId::MergeScenario => scenarios::merge(context, &arguments)?,
    };
    change.store(context, statement).await?;
    Ok(Execution::Done("CALL".to_owned()))
}

/// Fails with 42501 if the role lacks a privilege of a procedure.
fn check_privileges(context: &StatementContext, procedure: &ProcedureDefinition) -> Result<()> {
    for (privilege, table) in procedure.privileges {
        if let Some(privilege) = Privilege::from_sql(*privilege) {
            context.names.check_privilege(privilege, PUBLIC, table)?;
        }
    }
    Ok(())
}

/// Returns a generator of ascending ids for new rotations. Later procedures break ties by id, so ids in random order
/// would give a preview and the saved change different results.
fn rotation_ids(context: &StatementContext) -> impl Fn() -> RotationId + Send + Sync + use<> {
    let config = &context.database.shared().config;
    let (clock, random) = (Arc::clone(&config.clock), Arc::clone(&config.random));
    let latest = Mutex::new(0_u128);

    move || {
        let mut latest = latest.lock();
        *latest = random.uuid_v7(clock.now_microseconds()).as_u128().max(*latest + 1);
        RotationId(Uuid::from_u128(*latest))
    }
}

/// Parses an argument that is a code, such as a carrier.
fn parse_code<T: FromStr<Err = ValueError>>(code: &str) -> Result<T> {
    code.trim().parse().map_err(|error: ValueError| {
        error!(INVALID_TEXT_REPRESENTATION, "invalid {}: \"{}\"", error.what, error.text)
    })
}

/// Formats a ground time in microseconds as `H:MM`, or as `H:MM:SS` if it has seconds.
fn hours_and_minutes(microseconds: i64) -> String {
    let seconds = microseconds / 1_000_000;
    let text = format!("{}:{:02}", seconds / 3600, seconds / 60 % 60);
    if seconds % 60 == 0 { text } else { format!("{text}:{:02}", seconds % 60) }
}
