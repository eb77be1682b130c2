//! Lets an UPDATE or DELETE in a transaction skip its read barrier if it changes only a *known* leg: one that the
//! transaction has already changed or locked, or whose revision it has read.
//!
//! The statement first runs on this node's rows. It keeps that result only if it is one command, which the leg's aggregate
//! accepts here. After any other result, it takes the barrier and runs again. A missing row, an error and a refusal therefore
//! never rest on outdated rows.
//!
//! # Safety
//!
//! A kept result has three inputs. If the transaction commits, a barrier would have changed none of them:
//!
//! 1. **The leg.** No savepoint precedes the statement, so COMMIT validates the leg as a written row, whatever
//!    `rotabase.validate_reads` is. It fails if the leg has changed since it became known, which was before the statement.
//!    A write without an event is validated too, after a barrier of its own. The argument does not rely on a row lock.
//! 2. **The rules of its aggregate.** The leader decides the command again at COMMIT, and the event depends only on the
//!    command and the leg. The aggregate's `version` is not validated, so a statement that reads it takes the barrier.
//! 3. **Time zones.** The statement waits for them under the node's lease, as it does outside a transaction.
//!
//! If the leg or its neighbours were outdated, COMMIT fails with 40001, as if they had changed just after the barrier. That
//! failure takes a barrier, so the retry sees the change. A barrier here could not have saved the write: a changed leg
//! conflicts with the earlier read, and an overlap refuses the command.

use std::sync::Arc;

use rotabase_engine::planted::{self, Bug};
use rotabase_engine::schedule::LegId;
use rotabase_queries::error::Result;
use rotabase_queries::exec::{ExecContext, Reads};
use rotabase_queries::plan::{Expr, Plan, PlanNode, references};
use rotabase_queries::sql::Returning;
use rotabase_queries::tables::command::Target;
use rotabase_queries::tables::legs;
use rotabase_queries::types::Datum;

use super::rows::StatementCommands;
use crate::state::session::bound::Planned;
use crate::state::session::running;
use crate::statement::read::exec_context_on;
use crate::transaction::StatementContext;
use crate::transaction::open::OpenTransaction;

/// An attempt to change a known leg without a barrier.
pub(super) struct KnownLegAttempt {
    /// The attempt's reads, which count only if its result is kept.
    reads: Arc<Reads>,
}

impl KnownLegAttempt {
    /// Returns an attempt if `planned`, which must scan `legs`, looks up one known leg.
    pub(super) fn begin(
        context: &mut StatementContext,
        planned: &Planned,
        statement: &running::StatementGuard,
        parameters: &[Datum],
    ) -> Result<Option<Self>> {
        // A transaction that stops advancing keeps this statement's snapshot for all later ones.
        let is_eligible = |txn: &OpenTransaction| {
            txn.has_view() && !txn.has_savepoints() && !txn.may_stop_advancing(1)
        };
        let Some(keys) = &planned.keys else { return Ok(None) };
        if !context.transaction.open().is_some_and(is_eligible) {
            return Ok(None);
        }

        // The key reads no rows. The plan itself reports a key that cannot be evaluated.
        let snapshot = context.database.projections().snapshot();
        let exec = exec_context_on(context, snapshot, statement, parameters.to_vec());
        let is_known = match (keys.only_key(&exec), context.transaction.open_mut()) {
            (Ok(Some(Datum::Uuid(id))), Some(txn)) => txn.depends_on_leg(LegId(id))?,
            _ => false,
        };
        Ok(is_known.then(|| Self { reads: Arc::default() }))
    }

    /// Makes `exec` record its reads in this attempt.
    pub(super) fn record_reads(&self, exec: &mut ExecContext) {
        exec.reads = Some(Arc::clone(&self.reads));
    }

    /// Returns whether the statement keeps the attempt's `changes`, which are `None` after an error.
    pub(super) fn finish(
        self,
        context: &mut StatementContext,
        changes: Option<&StatementCommands>,
    ) -> Result<bool> {
        let Some((txn, changes)) = context.transaction.open_mut().zip(changes) else {
            return Ok(false);
        };

        let mut requests = changes.rows.iter().flat_map(|row| &row.change.requests);
        let is_accepted = match (requests.next(), requests.next()) {
            (Some(only), None) => txn.accepts(&only.id, &only.command)?,
            _ => false,
        };
        if !is_accepted && !planted::has(Bug::LocalRejectionTrusted) {
            return Ok(false);
        }

        if let Some(reads) = txn.reads() {
            reads.extend(&self.reads);
        }
        Ok(true)
    }
}

/// Returns whether an UPDATE or DELETE of `legs` computes each row from that leg alone, and can run twice. `source` is its
/// unoptimised plan.
pub(super) fn reads_only_leg(source: &Plan, returning: Option<&Returning>) -> bool {
    let is_of_leg = |expr: &Expr| {
        !references::has_subquery(expr)
            && references::is_repeatable(expr)
            && !references::columns(expr).contains(&legs::VERSION)
    };

    match &source.node {
        PlanNode::Project { input, expressions } => {
            let mut assigned = expressions.iter().skip(Target::Legs.columns().len());
            assigned.all(is_of_leg) && reads_only_leg(input, returning)
        }
        PlanNode::Filter { input, predicate } => {
            is_of_leg(predicate) && reads_only_leg(input, returning)
        }
        PlanNode::Scan { filter: None, .. } => {
            returning.is_none_or(|it| it.expressions.iter().all(is_of_leg))
        }
        _ => false,
    }
}
