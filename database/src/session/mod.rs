//! Layer 2: the session, which receives a client's statements and dispatches each to the module for its kind.
//!
//! [`api`] defines the interface that the protocol layer calls, independent of message formats. [`client`] implements
//! it for a [`crate::Database`].

pub mod check;
pub mod client;
pub(crate) mod connect;
mod dump;
mod entry_points;
pub(crate) mod explain;
mod fetch;
pub(crate) mod house_rules;
pub mod inspection;
pub(crate) mod listing;
pub(crate) mod log;
mod observation;
pub(crate) mod prepare;
mod reply;
mod reported_parameters;
pub(crate) mod script;
mod server_defaults;
pub mod texts;
pub(crate) mod transaction_control;
mod utility;
pub(crate) mod verdict;

pub use client::Session;
pub use connect::ClientInfo;
pub use log::LOG_TARGET;
pub use reply::Reply;
pub use rotabase_raft::offload;

pub use crate::context::api::{
    Backend, CancelHandle, CopyInFormat, CopyOut, CopyRows, CopySource, CopyStep, ExecuteOptions,
    Execution, Login, Notice, Prepared, ResultRows, RowSource, RowsTag, SessionApi, SessionStart,
    Severity, Statements,
};
pub use crate::context::cause::Cause;
pub use crate::context::notices::TypedNotice;
pub use crate::context::portals::{Formats, Portal, PortalState, Portals, RowCursor};
pub use crate::context::session_statement::SessionStatement;
pub use crate::context::settings::parse_timeout;
pub use crate::context::{api, outcome, portals};
pub use crate::node::channels::Notification;
pub use crate::node::panics::{catch_async_panic, catch_panic};
pub use crate::node::passwords::{HIDDEN, without_password};
pub use crate::node::settings::check_session_default;
pub use crate::node::settings::table::{SERVER_VERSION, SERVER_VERSION_NUM};
pub use crate::node::wakeup::Wakeup;
