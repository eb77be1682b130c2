//! Evaluates [`crate::plan::Expr::Let`]: each operand at most once per row, when the body first needs it.

use std::sync::OnceLock;

use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
use smallvec::SmallVec;

use crate::exec::environment::{Env, Operands};
use crate::exec::expression::Compiled;

/// The operands of a `Let` for one row. Each is evaluated on first use and then cached.
#[derive(Debug)]
struct LazyOperands<'a> {
    expressions: &'a [Compiled],
    values: SmallVec<OnceLock<Datum>, 2>,
    row: &'a [Datum],
    /// The environment around the `Let`, in which the operands are evaluated.
    env: Env<'a>,
}

impl Operands for LazyOperands<'_> {
    fn value(&self, number: usize) -> Result<&Datum> {
        let (expression, cell) =
            self.expressions.get(number).zip(self.values.get(number)).ok_or_else(unbound)?;
        if let Some(value) = cell.get() {
            return Ok(value);
        }
        let value = expression.eval(self.row, &self.env)?.into_owned();
        Ok(cell.get_or_init(|| value))
    }
}

/// The value of `body` with `operands` in scope.
pub(super) fn eval_body(
    operands: &[Compiled],
    body: &Compiled,
    row: &[Datum],
    env: &Env<'_>,
) -> Result<Datum> {
    let values = operands.iter().map(|_| OnceLock::new()).collect();
    let operands = LazyOperands { expressions: operands, values, row, env: *env };
    let inside = Env { operands: Some(&operands), ..*env };
    Ok(body.eval(row, &inside)?.into_owned())
}

/// The value of an operand of the innermost `Let`.
pub(super) fn operand<'a>(env: &Env<'a>, number: usize) -> Result<&'a Datum> {
    env.operands.ok_or_else(unbound)?.value(number)
}

fn unbound() -> SqlError {
    SqlError::internal("an expression refers to an operand that is not in scope")
}
