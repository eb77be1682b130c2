//! The notices of `COPY schedule_messages FROM STDIN`, which account for all input that has had no effect.

use rotabase_queries::error::{Remedy, SqlError, SqlState};
use rotabase_queries::types::wording::first_lines;
use rotabase_ssim::{ERRORS_MAX, Leftovers, MessageError, MessageReport, Messages, UnusedInput};

use crate::context::api::Severity;
use crate::context::outcome::{ImportOutcome, Listed, Outcome};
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
        let notice = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message.clone()).with_hint(
            "Senders that run Rotabase 0.1.3 or older should export with TIME_MODE local.",
        );
        output.notice(Severity::Notice, notice);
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

/// Reports each message that `ON_ERROR ignore` has skipped, and their number.
pub(super) fn notify_skipped(mut skipped: Vec<MessageError>, output: &mut CommandSink) {
    let total = match skipped.len() {
        0 => return,
        1 => "1 message was skipped due to an error".to_owned(),
        count => format!("{count} messages were skipped due to errors"),
    };
    skipped.sort_by_key(|error| error.message);
    if let Some(trace) = &mut output.trace {
        for error in &skipped {
            trace.note_fault(error.line, error.cause.clone());
        }
    }

    let causes: Vec<String> = skipped.iter().map(ToString::to_string).collect();
    let warning = SqlError::new(SqlState::WARNING, total).with_detail(causes.join("\n"));
    output.notice(
        Severity::Warning,
        warning
            .with_hint("Correct these messages, and apply them again.")
            .with_remedy(Remedy::SkipErrors),
    );
}

/// Lists the parts of the input that no action has used.
pub(super) fn notify_leftovers(Leftovers { data, text }: &Leftovers, output: &mut CommandSink) {
    let list = |message: &str, unused: &UnusedInput| {
        let detail = first_lines(unused.parts.clone(), unused.count);
        let notice = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message);
        (unused.count > 0).then(|| notice.with_detail(detail))
    };
    let hint =
        "To apply it, use the action that changes it, or RPL. Put a line // before each action.";
    let ignored = list("some schedule data in the messages was ignored", data);
    output.input_notice(ignored.map(|it| it.with_hint(hint)));
    output.input_notice(list("text without schedule data was ignored", text));
}
