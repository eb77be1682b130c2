//! Sessions: the per-connection state between the protocol layer and the database.
//!
//! [`api`] defines the interface that the protocol layer calls, independent of message formats. [`client`] implements
//! it for a [`crate::Database`] and dispatches each statement to the crate's `read`, `write`, `copy`, `transaction`,
//! `procedures` or `utility` module. Those modules receive the session's `Access`, which holds its settings, role,
//! catalog, read consistency state and transaction. State that sessions share is in the crate's `node` module.

pub(crate) mod access;
pub mod api;
pub(crate) mod bind;
pub mod bound;
pub(crate) mod catalog;
pub mod client;
mod connect;
pub(crate) mod cursor;
pub mod embedded;
pub(crate) mod explain;
#[doc(hidden)]
pub mod inspection;
pub(crate) mod listing;
pub(crate) mod log;
pub(crate) mod notices;
pub(crate) mod panics;
mod planning_thread;
pub mod portals;
pub(crate) mod prepare;
pub(crate) mod redaction;
pub(crate) mod running;
mod server_defaults;
pub(crate) mod settings;
pub(crate) mod submit_error;
mod templates;
pub mod texts;
mod time_zone_names;
pub(crate) mod verdict;
pub(crate) mod visibility;
pub(crate) mod wakeup;

#[expect(deprecated, reason = "the former name stays available")]
pub use api::Rows;
pub use api::{
    Backend, CancelHandle, CopyInFormat, CopyOut, CopyRows, CopySource, CopyStep, ExecuteOptions,
    Execution, Logged, Login, Notice, Notification, Prepared, ResultRows, RowSource, RowsTag,
    SessionApi, SessionStart, Severity, StatementLog, Statements,
};
pub use client::Session;
pub use connect::ClientInfo;
pub use embedded::Reply;
pub use log::LOG_TARGET;
pub use panics::{catch_async_panic, catch_panic};
pub use portals::{Formats, Portal, PortalState, Portals, RowCursor};
pub use redaction::{HIDDEN, without_password};
pub use settings::{SERVER_VERSION, SERVER_VERSION_NUM, check_session_default};
pub use wakeup::Wakeup;

/// The former name of [`ClientInfo`].
#[deprecated(note = "renamed to `ClientInfo`")]
pub type Visitor = ClientInfo;
