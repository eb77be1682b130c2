//! Constructors and builder methods for writing the function tables concisely.

use super::{
    Accumulator, AggregateFunction, Cost, ScalarFunction, SetFunction, Volatility, WindowKind,
};
use crate::context::EvalContext;
use crate::error::Result;
use crate::{Datum, PgType};

/// The implementation of a scalar function.
pub type Implementation = fn(&EvalContext, &[Datum]) -> Result<Datum>;

/// The rows of a set-returning function.
pub type RowIterator = Box<dyn Iterator<Item = Result<Vec<Datum>>> + Send>;

/// Defines a strict, immutable scalar function.
pub const fn f(
    oid: u32,
    name: &'static str,
    arguments: &'static [PgType],
    result: PgType,
    call: Implementation,
) -> ScalarFunction {
    ScalarFunction {
        oid,
        name,
        arguments,
        variadic: false,
        result,
        strict: true,
        volatility: Volatility::Immutable,
        waits: false,
        cost: Cost::Unbounded,
        result_bytes: None,
        typed: false,
        comparison: None,
        call,
    }
}

/// Marks all functions of a table as [cheap](Cost::Cheap), except those that wait or have a condition for it.
pub const fn cheap<const N: usize>(mut functions: [ScalarFunction; N]) -> [ScalarFunction; N] {
    let mut place = 0;
    while place < N {
        if matches!(functions[place].cost, Cost::Unbounded) && !functions[place].waits {
            functions[place].cost = Cost::Cheap;
        }
        place += 1;
    }
    functions
}

/// Defines the function of a comparison operator. The last two arguments are its [`OperandOrder`](super::OperandOrder)
/// and a function that orders the arguments of a call. Without them, it compares in the default order.
macro_rules! comparison {
    ($oid:literal, $name:literal, $left:ident $operator:ident $right:ident) => {
        comparison!($oid, $name, $left $operator $right, Default, $crate::functions::compare::by_default)
    };
    ($oid:literal, $name:literal, $left:ident $operator:ident $right:ident, $kind:ident, $order:path) => {{
        const OPERATOR: $crate::compare::Comparison = $crate::compare::Comparison::$operator;
        $crate::functions::ScalarFunction {
            comparison: Some((OPERATOR, $crate::functions::OperandOrder::$kind)),
            ..$crate::functions::define::f($oid, $name, &[$left, $right], $crate::PgType::Bool, |c, a| {
                Ok($crate::Datum::Bool(OPERATOR.holds($order(c, a, OPERATOR)?)))
            })
        }
    }};
}
pub(super) use comparison;

impl ScalarFunction {
    /// Marks the function as stable.
    #[must_use]
    pub const fn stable(mut self) -> Self {
        self.volatility = Volatility::Stable;
        self
    }

    /// Marks the function as volatile.
    #[must_use]
    pub const fn volatile(mut self) -> Self {
        self.volatility = Volatility::Volatile;
        self
    }

    /// Marks the function as non-strict, so that it is also called with null arguments.
    #[must_use]
    pub const fn lax(mut self) -> Self {
        self.strict = false;
        self
    }

    /// Marks the function as one that [waits](ScalarFunction::waits), which also makes it volatile.
    #[must_use]
    pub const fn waiting(mut self) -> Self {
        self.waits = true;
        self.volatile()
    }

    /// Marks the function as [cheap](Cost::Cheap).
    #[must_use]
    pub const fn cheap(mut self) -> Self {
        self.cost = Cost::Cheap;
        self
    }

    /// Marks the function as cheap for the arguments that pass a test.
    #[must_use]
    pub const fn cheap_if(mut self, is_cheap: fn(&[Datum]) -> bool) -> Self {
        self.cost = Cost::CheapIf(is_cheap);
        self
    }

    /// Sets the [estimate of the result's size](ScalarFunction::result_bytes).
    #[must_use]
    pub const fn enlarging(mut self, result_bytes: fn(&[Datum]) -> Result<usize>) -> Self {
        self.result_bytes = Some(result_bytes);
        self
    }

    /// Marks the last argument as variadic.
    #[must_use]
    pub const fn variadic(mut self) -> Self {
        self.variadic = true;
        self
    }

    /// Passes the argument types to the function as an extra argument. See [`ScalarFunction::typed`].
    #[must_use]
    pub const fn typed(mut self) -> Self {
        self.typed = true;
        self
    }
}

/// Defines a strict set-returning function.
pub const fn rows(
    oid: u32,
    name: &'static str,
    arguments: &'static [PgType],
    columns: &'static [(&'static str, PgType)],
    call: fn(&EvalContext, &[Datum]) -> Result<RowIterator>,
) -> SetFunction {
    SetFunction {
        oid,
        name,
        arguments,
        variadic: false,
        columns,
        strict: true,
        cost: Cost::Unbounded,
        call,
    }
}

impl SetFunction {
    /// Marks the function as [cheap](Cost::Cheap).
    #[must_use]
    pub const fn cheap(mut self) -> Self {
        self.cost = Cost::Cheap;
        self
    }

    /// Marks the function as non-strict, so that it is also called with null arguments.
    #[must_use]
    pub const fn lax(mut self) -> Self {
        self.strict = false;
        self
    }
}

/// Defines a strict aggregate, which skips rows with a null argument.
pub const fn aggregate(
    oid: u32,
    name: &'static str,
    arguments: &'static [PgType],
    result: PgType,
    state: fn(&[PgType]) -> Box<dyn Accumulator>,
) -> AggregateFunction {
    AggregateFunction {
        oid,
        name,
        arguments,
        variadic: false,
        result,
        strict: true,
        ordered_set: false,
        hypothetical: None,
        state,
    }
}

impl AggregateFunction {
    /// Marks the aggregate as non-strict, so that it also receives rows with null arguments.
    #[must_use]
    pub const fn lax(mut self) -> Self {
        self.strict = false;
        self
    }

    /// Marks the aggregate as the hypothetical-set form of a ranking function.
    #[must_use]
    pub const fn hypothetical(mut self, kind: WindowKind) -> Self {
        self.hypothetical = Some(kind);
        self.strict = false;
        self.variadic = true;
        self.ordered_set()
    }

    /// Marks the aggregate as an ordered-set aggregate, which takes `WITHIN GROUP`.
    #[must_use]
    pub const fn ordered_set(mut self) -> Self {
        self.ordered_set = true;
        self
    }
}
