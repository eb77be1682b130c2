//! Binds the statements that change rows: `INSERT`, `UPDATE` and `DELETE`.

mod assign;
pub(crate) mod conditions;
mod insert;
mod update_delete;
pub(crate) mod writable;
