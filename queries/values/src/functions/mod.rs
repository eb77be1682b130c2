//! Functions, operators, casts, aggregates and window functions with PostgreSQL's names and signatures, and the rules
//! for resolving calls.
//!
//! Each topic has one table of functions ([`registry::TABLES`]), and other crates can add their own tables.
//! [`Functions`] indexes the tables by name, and [`resolve`] selects an overload by the rules in chapter 10 of
//! PostgreSQL's manual. Implementations receive only values and an [`EvalContext`](crate::context::EvalContext), not
//! expressions or plans.

mod aggregates;
mod arguments;
mod arrays;
mod boolean;
pub mod bounds;
mod bytes;
pub(crate) mod compare;
mod cost;
mod datetime;
pub mod define;
mod degrees;
pub mod estimate;
pub mod floats;
mod format;
mod function;
pub(crate) mod hashes;
mod integers;
mod io;
mod json;
mod like;
pub mod limit;
mod lsn;
mod network;
mod numerics;
pub(crate) mod output;
mod regexp;
pub mod registry;
pub mod resolve;
pub mod row_fields;
mod sets;
mod string_any;
mod string_casts;
mod strings;
mod system;
pub mod tables;
mod to_char;
mod unistr;
mod windows;

pub use crate::names::quote as quote_ident;
pub use arguments::Arguments;
pub use compare::{KeyComparison, check_array_comparison};
pub use cost::Cost;
pub use datetime::buckets::TimeBuckets;
pub use function::{
    Accumulator, AggregateFunction, CompareFn, FunctionTable, OperandOrder, Procedure,
    ScalarFunction, SetFunction, Volatility, WindowFunction, WindowKind,
};
pub(crate) use io::apply;
pub use registry::Functions;
pub use resolve::{
    Callee, Coercion, CoercionContext, CoercionStep, ResolvedFunction, ResolvedOperator,
    common_type, length_coercion, resolve_cast, resolve_function, resolve_operator,
};
pub use string_any::quote_literal;
pub use to_char::NumericLocale;
