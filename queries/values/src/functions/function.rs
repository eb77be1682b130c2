//! The definitions of functions, aggregates and procedures: their signatures and implementations.

use std::any::Any;
use std::cmp::Ordering;
use std::fmt;

use super::Cost;
use super::define::RowIterator;
use super::limit::VALUE_BYTES_MAX;
use crate::compare::Comparison;
use crate::context::EvalContext;
use crate::error::{Result, SqlError, SqlState};
use crate::{Datum, PgType};

/// A function's volatility, which determines when a call may be folded into a constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Volatility {
    /// The same arguments always give the same result.
    Immutable,
    /// The same arguments give the same result within one statement.
    Stable,
    /// Each call may give a different result.
    Volatile,
}

/// How a comparison function relates to the default order of values, [`crate::compare::any`]. Hashing, sorting and
/// indexes all use that order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperandOrder {
    /// The function compares in the default order.
    Default,
    /// The default order applies once trailing spaces are removed.
    Unpadded,
    /// The operands are two of `date`, `timestamp` and `timestamptz`. The default order applies once both have the
    /// finer type.
    Datetime,
    /// Only equality agrees with the default order. The function has another order, or rejects some operands.
    Custom,
}

/// Computes a size in bytes from the arguments of a call.
type SizeEstimate = fn(&[Datum]) -> Result<usize>;

/// A function that returns one value. Operators and casts are also implemented by scalar functions.
#[expect(clippy::struct_excessive_bools, reason = "the properties are independent")]
pub struct ScalarFunction {
    /// The OID in `pg_proc`, or 0 if PostgreSQL has no such function, as for conversions through text.
    pub oid: u32,
    /// The name in `pg_proc`.
    pub name: &'static str,
    /// The argument types, which may be pseudo-types.
    pub arguments: &'static [PgType],
    /// Whether the last argument is variadic.
    pub variadic: bool,
    /// The result type, which may be a pseudo-type.
    pub result: PgType,
    /// Whether a null argument makes the result null without a call.
    pub strict: bool,
    /// The volatility, which limits constant folding.
    pub volatility: Volatility,
    /// Whether a call can wait, for example for a lock. It must then run on a thread that may block.
    pub waits: bool,
    /// The bound on the duration of a call.
    pub cost: Cost,
    /// Estimates the size of the result in bytes, if small arguments can have a large result. The executor reserves
    /// that memory before the call. An error with SQLSTATE 54000 fails the call, and the function reports any other.
    pub result_bytes: Option<SizeEstimate>,
    /// Whether the resolver appends an `oid[]` literal that lists the argument types. Functions on `any` need it to
    /// distinguish types that share a representation, such as `regclass` and `oid`.
    pub typed: bool,
    /// The comparison operator that the function implements, if any, and the order in which it compares.
    pub comparison: Option<(Comparison, OperandOrder)>,
    /// The implementation. It receives arguments of the declared types and must return the declared type.
    pub call: fn(&EvalContext, &[Datum]) -> Result<Datum>,
}

impl ScalarFunction {
    /// Returns the [estimated size](Self::result_bytes) of a call's result, if the function has an estimate.
    #[inline]
    pub fn estimated_bytes(&self, arguments: &[Datum]) -> Result<Option<usize>> {
        match self.result_bytes.map(|estimate| estimate(arguments)) {
            None => Ok(None),
            Some(Ok(bytes)) if bytes <= VALUE_BYTES_MAX => Ok(Some(bytes)),
            Some(Err(error)) if error.state == SqlState::PROGRAM_LIMIT_EXCEEDED => Err(error),
            // The function itself reports invalid arguments, and a result that is known to be too large.
            Some(_) => Ok(Some(0)),
        }
    }
}

/// An aggregate function.
pub struct AggregateFunction {
    /// The OID in `pg_proc`.
    pub oid: u32,
    /// The SQL name.
    pub name: &'static str,
    /// The argument types, empty for `count(*)`. An ordered-set aggregate lists its direct arguments before those of
    /// `WITHIN GROUP`.
    pub arguments: &'static [PgType],
    /// Whether the last argument is variadic.
    pub variadic: bool,
    /// The result type.
    pub result: PgType,
    /// Whether rows with a null argument are skipped.
    pub strict: bool,
    /// Whether the aggregate takes `WITHIN GROUP`. Rows are then added in sort order, each as the direct arguments
    /// followed by the sort values. Rows with a null sort value are skipped.
    pub ordered_set: bool,
    /// For a hypothetical-set aggregate, the ranking function to compute for the row that the direct arguments form.
    /// Such an aggregate has one direct argument per sort key and no accumulator state.
    pub hypothetical: Option<WindowKind>,
    /// Creates the accumulator for one group, given the types of the arguments to [`Accumulator::add`].
    pub state: fn(&[PgType]) -> Box<dyn Accumulator>,
}

/// The state of an aggregate over one group.
pub trait Accumulator: Any + Send + Sync + fmt::Debug {
    /// Accumulates the argument values of one row.
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()>;
    /// Returns the result for the rows added so far. More rows may be added afterwards.
    fn value(&self, context: &EvalContext) -> Result<Datum>;
    /// Estimates the heap memory that the state holds, in bytes.
    fn bytes(&self) -> usize {
        0
    }
    /// Returns whether [`Accumulator::merge`] is supported. The state then has a small size, and the order of the rows
    /// does not affect the result's value.
    fn can_merge(&self) -> bool {
        false
    }
    /// Accumulates all rows that were added to `other`, an accumulator of the same aggregate.
    fn merge(&mut self, _context: &EvalContext, _other: &dyn Accumulator) -> Result<()> {
        Err(SqlError::internal("the states of this aggregate cannot be merged"))
    }
}

/// Downcasts the argument of [`Accumulator::merge`].
pub(super) fn downcast<T: Accumulator>(other: &dyn Accumulator) -> Result<&T> {
    let other: &dyn Any = other;
    other.downcast_ref().ok_or_else(|| SqlError::internal("merged states have different types"))
}

/// A set-returning function.
pub struct SetFunction {
    /// The OID in `pg_proc`.
    pub oid: u32,
    /// The SQL name.
    pub name: &'static str,
    /// The argument types.
    pub arguments: &'static [PgType],
    /// Whether the last argument is variadic.
    pub variadic: bool,
    /// The names and types of the result columns. A single unnamed column takes the function's name or alias.
    ///
    /// The list is empty for a function that returns `record`. The query then defines the columns, and the function
    /// receives three extra array arguments with their names, types and type modifiers.
    pub columns: &'static [(&'static str, PgType)],
    /// Whether a null argument gives no rows without a call.
    pub strict: bool,
    /// The bound on the duration of a call.
    pub cost: Cost,
    /// The implementation, which returns an iterator over the rows.
    pub call: fn(&EvalContext, &[Datum]) -> Result<RowIterator>,
}

/// Identifies a built-in window function. The executor's window operator implements them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match the SQL keywords")]
pub enum WindowKind {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    FirstValue,
    LastValue,
    NthValue,
}

/// A window function that is not an aggregate.
#[derive(Debug)]
pub struct WindowFunction {
    /// The OID in `pg_proc`.
    pub oid: u32,
    /// The SQL name.
    pub name: &'static str,
    /// The argument types.
    pub arguments: &'static [PgType],
    /// The result type.
    pub result: PgType,
    /// The function that the window operator computes.
    pub kind: WindowKind,
}

/// The signature of a procedure that `CALL` runs. The `database` crate implements the procedures.
pub struct Procedure {
    /// The OID in `pg_proc`.
    pub oid: u32,
    /// The SQL name.
    pub name: &'static str,
    /// The argument types.
    pub arguments: &'static [PgType],
    /// The argument names.
    pub argument_names: &'static [&'static str],
    /// The number of trailing arguments that may be omitted. They default to null.
    pub optional: usize,
    /// Whether the last argument is variadic. The procedure receives its values as one array.
    pub variadic: bool,
    /// A description of the procedure for users.
    pub description: &'static str,
}

macro_rules! debug_by_name {
    ($($ty:ident),*) => {
        $(impl fmt::Debug for $ty {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name)
            }
        })*
    };
}
debug_by_name!(ScalarFunction, AggregateFunction, SetFunction, Procedure);

/// Compares two non-null values of one type by the type's default ordering (its btree operator class).
pub type CompareFn = fn(&Datum, &Datum) -> Ordering;

/// The functions of one topic.
#[derive(Clone, Copy, Debug)]
pub struct FunctionTable {
    /// The schema that contains the functions.
    pub schema: &'static str,
    /// Scalar functions.
    pub scalars: &'static [ScalarFunction],
    /// Aggregates.
    pub aggregates: &'static [AggregateFunction],
    /// Set-returning functions.
    pub sets: &'static [SetFunction],
    /// Window functions.
    pub windows: &'static [WindowFunction],
}

impl FunctionTable {
    /// Creates a table that contains only scalar functions of `pg_catalog`.
    pub const fn scalars(scalars: &'static [ScalarFunction]) -> Self {
        Self { schema: "pg_catalog", scalars, aggregates: &[], sets: &[], windows: &[] }
    }

    /// Creates a table that contains only set-returning functions of `pg_catalog`.
    pub const fn sets(sets: &'static [SetFunction]) -> Self {
        Self { sets, ..Self::scalars(&[]) }
    }
}
