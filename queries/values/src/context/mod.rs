//! The session and statement state that functions can access in addition to their arguments.

mod cancel;
mod meter;
pub mod notifications;
mod requested;
mod requests;
mod settings;

use std::fmt::Debug;
use std::sync::Arc;

pub use cancel::Cancel;
pub use meter::{Meter, MeteredStatement};
pub use notifications::Notifications;
pub use requested::{
    REQUESTED_SETTINGS_MAX, RequestedSetting, RequestedSettings, SETTINGS_BYTES_MAX,
    settings_too_long,
};
pub use settings::Settings;

/// The context of function calls. Each statement creates one and passes it to every call.
#[derive(Clone, Debug)]
pub struct EvalContext {
    /// The session's settings.
    pub settings: Arc<Settings>,
    /// Microseconds since 2000-01-01 UTC at the start of the transaction: `now()`.
    pub transaction_time: i64,
    /// Microseconds since 2000-01-01 UTC at the start of the statement: `statement_timestamp()`.
    pub statement_time: i64,
    /// The clock and random number source.
    pub sources: Arc<dyn Sources>,
    /// The statement's cancellation flag.
    pub cancel: Cancel,
}

/// The clock and random number source for volatile functions, and the memory for large results.
pub trait Sources: Debug + Send + Sync {
    /// Microseconds since 2000-01-01 UTC, for `clock_timestamp()`.
    fn now_microseconds(&self) -> i64;

    /// 64 random bits, for `random()` and `gen_random_uuid()`.
    fn random(&self) -> u64;

    /// Announces that a function may wait. Debug builds then assert that the thread may block.
    fn before_wait(&self) {}

    /// Returns an empty share of the node's memory for statements, or `None` if that memory has no limit.
    fn memory_share(&self) -> Option<Box<dyn MemoryShare>> {
        None
    }
}

/// A part of the node's memory for statements, which is returned on drop.
pub trait MemoryShare: Debug + Send {
    /// Changes the size to `bytes`, or fails with 53200.
    fn resize(&mut self, bytes: usize) -> crate::error::Result<()>;
}

/// The state that parsing a value from text depends on.
#[derive(Clone, Copy, Debug)]
pub struct ReadContext<'a> {
    /// The session's settings.
    pub settings: &'a Settings,
    /// The transaction's start in microseconds since 2000-01-01 UTC, for inputs such as `now` and `today`.
    pub now: i64,
}

impl<'a> ReadContext<'a> {
    /// Takes the settings and transaction time from an evaluation context.
    pub fn of(context: &'a EvalContext) -> Self {
        Self { settings: &context.settings, now: context.transaction_time }
    }
}
