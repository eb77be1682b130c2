//! The notices of `COPY schedule_messages FROM STDIN`, which account for all input that has had no effect.

use rotabase_engine::schedule::Leg;
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::error::{SqlError, SqlState, error};
use rotabase_queries::types::wording::first_lines;
use rotabase_ssim::{
    DistantMove, DistantMoves, ERRORS_MAX, Leftovers, MessageError, MessageReport, Messages,
    UnusedInput,
};

use crate::state::session::api::Severity;
use crate::state::session::outcome::{ImportOutcome, Listed, Outcome};
use crate::state::sqlstate::describe;
use crate::statement::copy::CommandSink;

/// Sends the summary, and notices about the parts of the messages that had no effect.
pub(super) fn notify(
    mut summary: ImportOutcome,
    report: &MessageReport,
    ambiguous_dates: &[String],
    messages: &Messages,
    output: &mut CommandSink,
) {
    summary.unassigned_registrations =
        Listed::first(ERRORS_MAX, report.registrations.iter().cloned());
    output.outcome(Outcome::Import(summary));

    for message in ambiguous_dates.iter().take(ERRORS_MAX) {
        let warning = SqlError::new(SqlState::WARNING, message.clone()).with_hint(
            "Senders that run Rotabase 0.1.3 or older should export with TIME_MODE local.",
        );
        output.notice(Severity::Warning, warning);
    }

    let mut notice = |message: String| {
        output.notice(Severity::Notice, SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message));
    };
    let ignored = messages.ignored.iter().take(ERRORS_MAX);
    let ignored = ignored.map(|(number, code)| match messages.repeated.get(number) {
        Some(line) => format!(
            "message {number}: {code} changes nothing; \
             the message that it repeats from line {line} is skipped"
        ),
        None => format!("message {number}: {code} changes nothing"),
    });
    report.remarks.iter().cloned().chain(ignored).for_each(&mut notice);
    let omitted = report.remark_count.saturating_sub(ERRORS_MAX)
        + ambiguous_dates.len().saturating_sub(ERRORS_MAX)
        + messages.ignored.len().saturating_sub(ERRORS_MAX);
    if omitted > 0 {
        notice(format!("{omitted} more notices about single messages are omitted"));
    }
}

/// Lists the legs that the messages have added again after a planner had removed them from their flight.
pub(super) fn notify_restored(restored: &[Leg], output: &mut CommandSink) {
    if restored.is_empty() {
        return;
    }
    let legs = restored.iter().take(ERRORS_MAX).map(describe).collect();
    let message = "the messages add legs again that a planner had deleted or renumbered";
    let notice = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message);
    output.notice(Severity::Notice, notice.with_detail(first_lines(legs, restored.len())));
}

/// Warns about the legs that are probably on the wrong day. Describes them only if the role `may_read` legs.
pub(super) fn notify_moves(moves: &DistantMoves, may_read: bool, output: &mut CommandSink) {
    let subject = match moves.count {
        0 => return,
        1 => "1 leg has".to_owned(),
        count => format!("{count} legs have"),
    };
    let describe = |&DistantMove { message, line, leg, minutes, dates, .. }: &DistantMove| {
        let location = format!("message {message}, line {line}");
        if !may_read {
            return location;
        }
        let direction = if minutes < 0 { "earlier" } else { "later" };
        let (hours, minutes) = (minutes.abs() / 60, minutes.abs() % 60);
        let others = if dates > 1 { format!(" (first of {dates} dates)") } else { String::new() };
        let leg = leg.label();
        format!("{location}: leg {leg} departs {hours}:{minutes:02} hours {direction}{others}")
    };
    let omitted = moves.count - moves.first.iter().map(|it| it.dates).sum::<usize>();
    let lines = moves.first.iter().map(describe).collect();
    let warning = error!(WARNING, "{subject} moved by more than 12 hours to a time without a day")
        .with_detail(first_lines(lines, moves.first.len() + omitted))
        .with_hint(
            "Check these days. A departure after the flight's date needs its day, \
             as in FRA030020 in an ASM or FRA0020/1 in an SSM.",
        );
    output.notice(Severity::Warning, warning);
}

/// Reports each message that `ON_ERROR ignore` has skipped, and their number.
pub(super) fn notify_skipped(mut skipped: Vec<MessageError>, output: &mut CommandSink) {
    let total = match skipped.len() {
        0 => return,
        1 => "1 message was skipped due to an error".to_owned(),
        count => format!("{count} messages were skipped due to errors"),
    };
    skipped.sort_shared_by_key(|error| error.message);
    let causes: Vec<String> = skipped.iter().map(ToString::to_string).collect();
    let warning = SqlError::new(SqlState::WARNING, total).with_detail(causes.join("\n"));
    output.notice(
        Severity::Warning,
        warning.with_hint("Correct these messages, and apply them again."),
    );
}

/// Lists the parts of the input that no action has used.
pub(super) fn notify_leftovers(Leftovers { data, text }: &Leftovers, output: &mut CommandSink) {
    let list = |state, message: &str, unused: &UnusedInput| {
        let detail = first_lines(unused.parts.clone(), unused.count);
        (unused.count > 0).then(|| SqlError::new(state, message).with_detail(detail))
    };
    if let Some(warning) =
        list(SqlState::WARNING, "some schedule data in the messages was ignored", data)
    {
        let hint = "To apply it, use the action that changes it, or RPL. Put a line // before each action.";
        output.notice(Severity::Warning, warning.with_hint(hint));
    }
    if let Some(notice) =
        list(SqlState::SUCCESSFUL_COMPLETION, "text without schedule data was ignored", text)
    {
        output.notice(Severity::Notice, notice);
    }
}
