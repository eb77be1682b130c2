//! The layout of the stored keys and rows, the interface for reading and writing them, and columnar batches of them.

pub mod column;
pub mod count;
pub(crate) mod days;
pub mod encoded;
pub mod key;
pub mod row;
pub mod rows;
pub(crate) mod subject;
