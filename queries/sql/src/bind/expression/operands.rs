//! Operands that a construct uses several times, such as the first argument of `NULLIF`.
//!
//! Copying such an operand would evaluate a volatile function twice, and nested constructs would double in size at each
//! level. The construct therefore becomes an [`Expr::Let`] and uses an [`Expr::Operand`] wherever it needs the value.

use rotabase_executor::plan::{Expr, references, size};

/// The maximum size in nodes of an operand that [`SharedOperands::share_unless_small`] does not share.
const SMALL_OPERAND_NODES_MAX: usize = 8;

/// The shared operands of one construct.
#[derive(Debug, Default)]
pub(crate) struct SharedOperands(Vec<Expr>);

impl SharedOperands {
    /// Returns a reference to the operand's value that is cheap to copy. A leaf, such as a column or a constant, is
    /// returned unchanged.
    ///
    /// An operand of an enclosing construct is shared again, because a body sees only the operands of its own `Let`.
    pub(crate) fn share(&mut self, operand: Expr) -> Expr {
        if references::is_leaf(&operand) {
            return operand;
        }
        let reference = Expr::Operand(self.0.len(), operand.ty());
        self.0.push(operand);
        reference
    }

    /// Shares a row constructor field by field, so that it is still compared as a row.
    pub(crate) fn share_fields(&mut self, operand: Expr) -> Expr {
        match operand {
            Expr::Row(fields) => {
                Expr::Row(fields.into_iter().map(|field| self.share_fields(field)).collect())
            }
            other => self.share(other),
        }
    }

    /// Shares an operand unless it is small and has no volatile call or subquery. The optimiser must see both
    /// comparisons of `now() BETWEEN departure_time AND arrival_time` to use an index.
    pub(crate) fn share_unless_small(&mut self, operand: Expr) -> Expr {
        let is_small = size::of_expression(&operand) <= SMALL_OPERAND_NODES_MAX
            && references::is_repeatable(&operand)
            && !references::has_subquery(&operand);
        if is_small { operand } else { self.share_fields(operand) }
    }

    /// Wraps `body` in an [`Expr::Let`] with the shared operands, if there are any.
    pub(crate) fn around(self, body: Expr) -> Expr {
        if self.0.is_empty() { body } else { Expr::Let { operands: self.0, body: Box::new(body) } }
    }
}
