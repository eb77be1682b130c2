//! The layout of the stored keys and rows, the interface for reading and writing them, and columnar batches of them.

pub mod column;
#[doc(hidden)]
pub mod count;
pub(crate) mod days;
#[doc(hidden)]
pub mod encoded;
#[doc(hidden)]
pub mod key;
#[doc(hidden)]
pub mod row;
#[doc(hidden)]
pub mod rows;
#[doc(hidden)]
pub(crate) mod subject;
