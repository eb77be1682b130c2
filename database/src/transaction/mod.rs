//! Transactions: BEGIN, COMMIT and savepoints ([`control`]), the uncommitted reads and writes of an open transaction
//! ([`open`]), and their validation and storage ([`commit`]).

mod commit;
mod control;
mod current;
mod deferred;
mod modes;
mod new_leg_ids;
pub(crate) mod open;
mod store;

pub(crate) use current::{Status, Transaction};
pub(crate) use deferred::{check_deferred, preview_versions};
pub(crate) use modes::{
    check_writable, follow_defaults, set_characteristics, set_mode, set_transaction,
};
