//! PostgreSQL's types, values, functions and operators, on which the SQL engine is built.
//!
//! [`PgType`] identifies a type. [`Datum`] holds a value and records only its representation, not its exact type.
//! [`text`] and [`binary`] parse and format values, and [`compare`](mod@compare) orders and hashes them. [`functions`]
//! implements the built-in functions and resolves calls to them. [`numeric`], [`datetime`] and [`json`] implement those
//! type families. [`error`] defines the errors that clients receive, and [`wording`] formats the counts and lists in
//! their messages.
//!
//! Formatting and some functions depend on the session. [`context`] provides its settings, the current time and the
//! cancellation flag.
//!
//! Of the Rotabase crates, this one depends only on the calendar. It has no access to tables, plans or storage: a
//! function sees only its arguments and its context.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

pub mod binary;
mod built_in;
pub mod compare;
pub mod context;
pub mod datetime;
mod datum;
mod encoding;
pub mod error;
pub mod float_casts;
pub mod functions;
pub mod json;
pub(crate) mod jsonpath;
pub mod names;
pub(crate) mod network;
pub mod numeric;
mod objects;
mod pg_type;
pub(crate) mod regex;
pub mod size;
pub mod text;
mod text_file;
pub mod type_table;
pub mod typmod;
pub mod wording;

pub use built_in::BuiltInNames;
pub use compare::{HashFn, compare, hash, is_comparable, is_ordered};
pub use datum::{ArrayValue, Datum, Interval, Numeric};
pub use encoding::Encoding;
pub use json::Jsonb;
pub use objects::{ObjectNames, undefined as undefined_object};
pub use pg_type::{Category, PgType};
pub use text_file::TextFile;
