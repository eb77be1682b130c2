//! Sessions: what stands between the protocol and the database.
//!
//! [`api`] is the contract: everything that the protocol layer may ask of a session, and nothing of how
//! messages look. [`client`] is the session of a [`crate::Database`], from where each kind of statement goes to the
//! functions that carry it out: `read`, `write`, `copy`, `transaction`, `utility`. They are given the session's `access`
//! to the schedule, in which each owner (settings, names, what has to be seen, the transaction) keeps its own state.

mod access;
pub(crate) mod acknowledged;
pub(crate) mod advisory;
pub mod api;
mod bind;
pub mod bound;
pub(crate) mod channels;
pub mod client;
mod connect;
pub(crate) mod copy;
mod cursor;
pub mod embedded;
mod explain;
mod following;
mod listing;
mod log;
mod names;
mod notices;
mod panics;
pub(crate) mod plans;
pub mod portals;
mod preparation;
mod prepare;
mod procedures;
mod read;
mod redaction;
pub(crate) mod registry;
mod running;
pub(crate) mod settings;
pub mod texts;
pub(crate) mod transaction;
mod undecided;
mod utility;
mod verdict;
mod visibility;
mod wakeup;
mod write;

pub use api::{
    Backend, CancelHandle, CopyInFormat, CopyOut, CopyRows, CopySource, CopyStep, ExecuteOptions,
    Execution, Logged, Login, Notice, Notification, Prepared, RowSource, Rows, RowsTag, SessionApi,
    SessionStart, Severity, StatementLog, Statements,
};
pub use client::Session;
pub use connect::Visitor;
pub use embedded::Reply;
pub use log::LOG_TARGET;
pub use panics::{catch_async_panic, catch_panic};
pub use portals::{Formats, Portal, PortalState, Portals, RowCursor};
pub use redaction::{HIDDEN, without_password};
pub use settings::{SERVER_VERSION, SERVER_VERSION_NUM, check_session_default};
pub use wakeup::Wakeup;
