//! Binds the statements that change rows: `INSERT`, `UPDATE` and `DELETE`.

mod assign;
mod insert;
mod update_delete;
pub(crate) mod writable;
