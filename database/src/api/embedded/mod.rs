//! The API for programs that embed the library: connections, transactions, rows and streams.
//!
//! A [`Connection`] is a handle to a [`worker`] task on the database's own runtime, which owns the session. A session's
//! futures must run to completion on a large stack. The caller's futures only exchange [`messages`] with the worker, so
//! they can be dropped at any point and polled by any executor.

mod connection;
mod copy_input;
mod events;
mod idle;
mod messages;
mod read_model;
mod row;
mod statement;
mod streams;
mod transaction;
mod worker;

pub use connection::Connection;
pub use copy_input::CopyInput;
pub use events::{Event, EventStream};
pub use read_model::ReadModel;
pub use row::{Column, Row, RowIndex};
pub use statement::{Params, Statement, ToStatement};
pub use streams::{CopyOutStream, RowStream};
pub(crate) use transaction::Guard;
pub use transaction::Transaction;
