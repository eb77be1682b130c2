//! Binds the statements that change rows: `INSERT`, `UPDATE` and `DELETE`.

mod assign;
mod change;
mod insert;
pub(crate) mod writable;
