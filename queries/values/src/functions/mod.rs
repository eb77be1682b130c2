//! Functions, operators, casts, aggregates and window functions, with PostgreSQL's names and signatures, and
//! the rules by which a call finds its function.
//!
//! The functions stand in one table for each topic ([`registry::TABLES`]); who offers more than these has tables of
//! its own. [`Functions`] finds those of all tables by name, and [`resolve`] chooses among them by the rules of
//! chapter 10 of PostgreSQL's manual. Implementations see values and an
//! [`EvalContext`](crate::context::EvalContext): they know neither
//! expressions nor plans.

mod aggregates;
mod arguments;
mod arrays;
mod boolean;
mod bytes;
pub(crate) mod compare;
mod datetime;
pub mod define;
pub mod floats;
mod function;
pub(crate) mod hashes;
mod integers;
mod io;
mod json;
mod like;
pub mod limit;
mod log_place;
mod network;
mod numerics;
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

pub use arguments::Arguments;
pub use function::{
    Accumulator, AggregateFunction, CompareFn, FunctionTable, Procedure, ScalarFunction,
    SetFunction, Volatility, WindowFunction, WindowKind,
};
#[allow(unused_imports)]
pub(crate) use io::apply;
pub use io::is_conversion;
pub use registry::Functions;
pub use resolve::{
    Callee, Coercion, CoercionContext, ResolvedFunction, ResolvedOperator, Step, common_type,
    length_coercion, resolve_cast, resolve_function, resolve_operator,
};
pub use string_any::{quote_ident, quote_literal};
