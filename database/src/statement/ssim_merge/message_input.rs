//! Reads the input of `COPY schedule_messages`, and converts the errors of messages into SQL errors.

use std::collections::BTreeSet;
use std::io::Read;

use rotabase_engine::schedule::AirportCode;
use rotabase_queries::error::{Remedy, Result, SqlError, SqlState};
use rotabase_queries::types::wording::first_lines;
use rotabase_ssim::{
    MessageErrorKind, MessageOptions, Messages, MessagesRefused, parse_messages,
    parse_valid_messages,
};

use crate::context::cause::{Cause, LastCause};
use crate::statement::copy::formats::spool::read_head;

/// The maximum size of the input, which is parsed in memory.
const INPUT_BYTES_MAX: usize = 32 << 20;

/// Parses all messages of the input.
pub(crate) fn read_messages(
    reader: Box<dyn Read + Send>,
    options: MessageOptions,
    skips_errors: bool,
) -> Result<Messages> {
    let input = read_head(reader, INPUT_BYTES_MAX + 1)?;
    if input.starts_with(b"1AIRLINE STANDARD SCHEDULE") {
        let message = "the input is an SSIM file, not an SSM or ASM message";
        return Err(SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message)
            .with_hint("Use COPY ssim FROM STDIN.")
            .with_remedy(Remedy::ReadAsSsim));
    }
    if input.len() > INPUT_BYTES_MAX {
        let message = format!("schedule messages exceed the limit of {INPUT_BYTES_MAX} bytes");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
            .with_hint("Split the input between two messages."));
    }
    let parse = if skips_errors { parse_valid_messages } else { parse_messages };
    parse(&input, options).map_err(|refused| refusal(&refused))
}

/// Converts the errors of messages into one SQL error, with the first in the message and a list in the detail.
pub(super) fn refusal(refused: &MessagesRefused) -> SqlError {
    let Some(first) = refused.errors.first() else {
        return SqlError::internal("schedule messages were rejected without an error");
    };
    let (state, hint) = match first.kind {
        MessageErrorKind::Syntax => (
            SqlState::BAD_COPY_FILE_FORMAT,
            "No message was applied. Correct this one, or skip it with ON_ERROR ignore.",
        ),
        MessageErrorKind::NeedsSentOn => (
            SqlState::BAD_COPY_FILE_FORMAT,
            "Specify the day of sending, as in COPY schedule_messages FROM STDIN WITH (SENT_ON 'YYYY-MM-DD').",
        ),
        MessageErrorKind::NeedsHorizon => (
            SqlState::BAD_COPY_FILE_FORMAT,
            "Specify the last day of operation, as in COPY schedule_messages FROM STDIN WITH (HORIZON 'YYYY-MM-DD').",
        ),
        MessageErrorKind::NeedsDay => (
            SqlState::BAD_COPY_FILE_FORMAT,
            "Correct the time, or state its day, as in FRA030020 in an ASM, and FRA0020/1 or FRA0020/0 in an SSM.",
        ),
        MessageErrorKind::NeedsEqt => (
            SqlState::BAD_COPY_FILE_FORMAT,
            "Use EQT to change the equipment, or TIM/EQT to change the times too.",
        ),
        MessageErrorKind::NeedsUtc => {
            (SqlState::BAD_COPY_FILE_FORMAT, "Send the times of that date in UTC.")
        }
        MessageErrorKind::Unconfirmed => (
            SqlState::FEATURE_NOT_SUPPORTED,
            "Systems interpret this form differently. Send the whole flight as RPL, in local time and with one flight line.",
        ),
        MessageErrorKind::ReturnToNormal => (
            SqlState::FEATURE_NOT_SUPPORTED,
            "Omit RTNS to apply the action as an ad hoc change. To return the date to the basic schedule, send an SSM with XASM.",
        ),
        MessageErrorKind::Rerouted => (
            SqlState::NO_DATA_FOUND,
            "Name the route that filed_legs shows, or send the new routing as RPL or RRT.",
        ),
        MessageErrorKind::NotOperating => (
            SqlState::NO_DATA_FOUND,
            "Check the dates and the time mode, and that all earlier messages were applied. ON_ERROR ignore skips the message.",
        ),
        MessageErrorKind::FlightExists => {
            (SqlState::UNIQUE_VIOLATION, "Cancel or renumber the other flight first.")
        }
        MessageErrorKind::TooManyLegs => {
            (SqlState::PROGRAM_LIMIT_EXCEEDED, "Split the input between two messages.")
        }
    };
    let error = SqlError::new(state, first.to_string()).with_hint(hint);
    let error = match first.kind {
        MessageErrorKind::Syntax
        | MessageErrorKind::NotOperating
        | MessageErrorKind::NeedsDay
        | MessageErrorKind::NeedsEqt
        | MessageErrorKind::NeedsUtc => error.with_remedy(Remedy::SkipErrors),
        MessageErrorKind::NeedsSentOn => error.with_remedy(Remedy::SetSentOn),
        MessageErrorKind::NeedsHorizon => error.with_remedy(Remedy::SetHorizon),
        _ => error,
    };
    if refused.count < 2 {
        return error;
    }
    let lines = refused.errors.iter().map(ToString::to_string).collect();
    error.with_detail(format!("Bad lines:\n{}", first_lines(lines, refused.count)))
}

/// Returns the error for airports whose time zone a message needs. It names them only if the role `may_read` legs.
pub(crate) fn missing_zones(
    airports: &BTreeSet<AirportCode>,
    may_read: bool,
    cause: &LastCause,
) -> SqlError {
    let airports: Vec<String> =
        airports.iter().filter(|_| may_read).map(ToString::to_string).collect();
    let message = match airports.len() {
        0 => "an airport has no time zone".to_owned(),
        1 => format!("airport has no time zone: {}", airports[0]),
        _ => format!("airports have no time zone: {}", airports.join(", ")),
    };
    let error = SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_detail("Schedule messages contain no UTC offsets.")
        .with_hint("Register the airports, and set airports.time_zone.")
        .with_remedy(Remedy::SetTimeZones);
    cause.record(error, Cause::MissingTimeZones { airports })
}
