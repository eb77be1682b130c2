//! Transactions: how they begin and end, what a block holds until it commits, and how that is stored.

pub(crate) mod block;
mod commit;
mod control;
mod current;
mod modes;
mod new_leg_ids;
mod store;

pub(crate) use current::{Status, Transaction};
pub(crate) use modes::{
    check_writable, follow_defaults, set_characteristics, set_mode, set_transaction,
};
