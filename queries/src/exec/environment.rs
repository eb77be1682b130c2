//! What a running operator or expression sees beside its own rows: the statement and the enclosing rows.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use crate::error::{Result, SqlError};
use crate::exec::large_values::LargeValues;
use crate::exec::memory::{Budget, DiskBudget, DiskShare, Reservation};
use crate::exec::{BATCH_ROWS, ExecContext};
use crate::types::Datum;
use crate::types::context::EvalContext;

/// What all operators of a running statement share.
#[derive(Debug)]
pub(crate) struct Statement {
    /// Settings, snapshot, parameters.
    pub(crate) context: ExecContext,
    /// The memory budget, once something is held: most statements look up a row and hold nothing.
    budget: OnceLock<Arc<Budget>>,
    /// The disk budget, likewise.
    disk: OnceLock<Arc<DiskBudget>>,
    /// The large values that its expressions have computed.
    pub(crate) large_values: LargeValues,
    /// Counts the rounds of recursive unions: what depends on a round's rows is not kept beyond it.
    pub(crate) round: AtomicU64,
}

impl Statement {
    /// A statement that has not begun.
    pub(crate) fn new(context: ExecContext) -> Arc<Self> {
        Arc::new(Self::of_one(context))
    }

    /// One that no operator holds on to.
    pub(crate) fn of_one(context: ExecContext) -> Self {
        let (budget, disk) = (OnceLock::new(), OnceLock::new());
        Self {
            context,
            budget,
            disk,
            large_values: LargeValues::default(),
            round: AtomicU64::new(0),
        }
    }

    /// Whether the transaction notes the rows and keys that it looks at.
    pub(crate) fn notes_rows(&self) -> bool {
        self.context.reads.as_ref().is_some_and(|reads| !reads.keeps_conditions())
    }

    /// An empty share of the disk budget.
    pub(crate) fn disk_share(&self) -> DiskShare {
        let resources = &self.context.resources;
        let budget = || DiskBudget::new(resources.spill_bytes_max, resources.spill_reserve.clone());
        DiskShare::new(self.disk.get_or_init(budget))
    }

    /// An empty share of the budget.
    pub(crate) fn reservation(&self) -> Reservation {
        let bytes_max = self.context.resources.memory_bytes_max;
        Reservation::new(self.budget.get_or_init(|| Budget::new(bytes_max)))
    }
}

/// A row of an enclosing query, and those further out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outer<'a> {
    /// The row.
    pub(crate) row: &'a [Datum],
    /// The next one out.
    pub(crate) parent: Option<&'a Outer<'a>>,
}

/// The operands that the body of a [`crate::plan::Expr::Let`] refers to.
pub(crate) trait Operands: std::fmt::Debug + Sync {
    /// The value of an operand.
    fn value(&self, number: usize) -> Result<&Datum>;
}

/// What surrounds one call of an operator or an expression.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Env<'a> {
    /// The statement.
    pub(crate) statement: &'a Statement,
    /// The enclosing rows, innermost first.
    pub(crate) outers: Option<&'a Outer<'a>>,
    /// How many rows the caller has use for; at least one, and no promise to stop there.
    pub(crate) rows: usize,
    /// The operands in scope.
    pub(crate) operands: Option<&'a dyn Operands>,
}

impl<'a> Env<'a> {
    /// The outermost query's.
    pub(crate) fn new(statement: &'a Statement) -> Self {
        Self { statement, outers: None, rows: BATCH_ROWS, operands: None }
    }

    /// The same, with another number of rows wanted.
    pub(crate) fn wanting(self, rows: usize) -> Self {
        Self { rows: rows.clamp(1, BATCH_ROWS), ..self }
    }

    /// The same, for an operator that reads its whole input whatever it is asked for.
    pub(crate) fn wanting_all(self) -> Self {
        Self { rows: BATCH_ROWS, ..self }
    }

    /// The environment of a subquery or a lateral side whose enclosing row is `outer`.
    pub(crate) fn inside<'b>(&self, outer: &'b Outer<'b>) -> Env<'b>
    where
        'a: 'b,
    {
        Env { statement: self.statement, outers: Some(outer), rows: BATCH_ROWS, operands: None }
    }

    /// The environment `levels` queries further out.
    pub(crate) fn outside(mut self, levels: usize) -> Self {
        for _ in 0..levels {
            self.outers = self.outers.and_then(|outer| outer.parent);
        }
        self
    }

    /// A column of an enclosing row.
    pub(crate) fn outer(&self, depth: usize, column: usize) -> Result<&'a Datum> {
        let mut outer = self.outers;
        for _ in 1..depth {
            outer = outer.and_then(|it| it.parent);
        }
        outer.and_then(|it| it.row.get(column)).ok_or_else(|| {
            SqlError::internal(format!(
                "no column {column} in the enclosing row {depth} queries out"
            ))
        })
    }

    /// What functions are handed.
    pub(crate) fn eval(&self) -> &'a EvalContext {
        &self.statement.context.eval
    }

    /// Whether the transaction keeps the conditions by which it reads.
    pub(crate) fn keeps_conditions(&self) -> bool {
        self.statement.context.reads.as_ref().is_some_and(|reads| reads.keeps_conditions())
    }

    /// Fails once the statement has been cancelled.
    pub(crate) fn check(&self) -> Result<()> {
        self.statement.context.eval.cancel.check()
    }
}
