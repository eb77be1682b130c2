//! Connects `pg_notify` and `pg_listening_channels` to the session, and defines the limits that they share with
//! `NOTIFY` and `LISTEN`.

use parking_lot::Mutex;

use super::requests::Requests;
use crate::error::{Result, SqlError, SqlState};

/// The channel on which the database announces new violations.
pub const VIOLATIONS_CHANNEL: &str = "schedule_violations";

/// The longest channel name, in bytes.
pub const CHANNEL_BYTES_MAX: usize = 63;

/// The exclusive upper bound on a payload's length, in bytes.
pub const PAYLOAD_BYTES_MAX: usize = 8000;

/// The maximum number of notifications per transaction.
pub const REQUESTED_NOTIFICATIONS_MAX: usize = 10_000;

/// A notification: a channel and a payload.
pub type Requested = (String, String);

/// A session's pending notifications and the channels that it listens on. All statements of the session share one
/// instance, and the session drains the notifications after each statement.
#[derive(Debug, Default)]
pub struct Notifications {
    requested: Requests<Requested>,
    listening: Mutex<Vec<String>>,
}

impl Notifications {
    /// Queues a notification. Fails with 22023 if the channel or payload is invalid. Only a superuser may
    /// send on [`VIOLATIONS_CHANNEL`], because its listeners take each notification for a violation.
    pub fn request(
        &self,
        channel: &str,
        payload: &str,
        is_superuser: impl FnOnce() -> bool,
    ) -> Result<()> {
        check(channel, payload)?;
        if channel == VIOLATIONS_CHANNEL && !is_superuser() {
            let message = format!("permission denied to notify channel \"{channel}\"");
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
                .with_detail("The database announces new violations on this channel.")
                .with_hint("Use another channel."));
        }
        let request = (channel.to_owned(), payload.to_owned());
        if self.requested.push(request, REQUESTED_NOTIFICATIONS_MAX) {
            Ok(())
        } else {
            Err(too_many())
        }
    }

    /// Drains the queued notifications, oldest first.
    pub fn take(&self) -> Vec<Requested> {
        self.requested.take()
    }

    /// Returns the channels that the session listens on, sorted by name.
    pub fn listening(&self) -> Vec<String> {
        self.listening.lock().clone()
    }

    /// Records the channels that the session listens on.
    pub fn set_listening(&self, channels: Vec<String>) {
        *self.listening.lock() = channels;
    }
}

/// Rejects an empty channel name, and a channel name or payload that is too long.
fn check(channel: &str, payload: &str) -> Result<()> {
    let refused = |message| Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
    if channel.is_empty() {
        return refused("channel name cannot be empty");
    }
    if channel.len() > CHANNEL_BYTES_MAX {
        return refused("channel name too long");
    }
    if payload.len() >= PAYLOAD_BYTES_MAX {
        return refused("payload string too long");
    }
    Ok(())
}

/// Returns the error for exceeding [`REQUESTED_NOTIFICATIONS_MAX`].
pub fn too_many() -> SqlError {
    let message =
        format!("a transaction can send at most {REQUESTED_NOTIFICATIONS_MAX} notifications");
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
}
