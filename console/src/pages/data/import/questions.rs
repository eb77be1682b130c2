//! Shows the facts that a file leaves open, with their possible answers as choices.

use maud::{Html, html};
use rotabase_engine::schedule::AirportCode;
use rotabase_queries::planning::merge::FileQuestion;
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Answer, Choice, HeadingReport, Question, Report, Suggestion};

use super::columns;
use crate::exchange::import_options::parameter_of;
use crate::format::{counted, time};
use crate::pages::common::wording::capitalised;
use crate::pages::data::missing_airports::time_zone_form;

/// The name of the question whether a file is a whole schedule.
const VERSION: &str = "version";

/// Renders the questions that the grid of columns does not ask, and then those in `last`. The script adds those that the
/// user has answered, so the container is never omitted.
pub(super) fn render(report: &Report, last: &Html) -> Html {
    let questions = report.questions.iter().filter(|it| !columns::asks(report, it));
    html! { div.questions { @for it in questions { (question(it)) } (last) } }
}

/// Renders the question whether a file is a whole schedule, with the omitted legs that each answer cancels or keeps.
pub(super) fn version(question: &FileQuestion) -> Html {
    let FileQuestion { carriers, period, changed, omitted, omitted_flights, .. } = question;
    let effect = |verb: &str| match omitted {
        Some(0) => "cancels no leg.".to_owned(),
        Some(count) => format!("{verb} {} that the file omits.", counted(*count, "leg")),
        None => format!("{verb} the legs that the file omits."),
    };
    let whole = period.as_deref().map_or(("replace", "true"), |it| ("complete", it));
    let carriers = if carriers.is_empty() { "its carriers".into() } else { carriers.join(", ") };

    html! {
        fieldset.question #version name=(VERSION) {
            legend { "Is this file the whole schedule of " (carriers) "?" }
            p {
                @if let Some((first, last)) = period.as_deref().and_then(|it| it.split_once('/')) { "It covers " (time::period(first, last)) ". " }
                @if let Some(count) = changed.filter(|it| *it > 0) { "It changes " (counted(count, "existing leg")) "." }
            }
            (version_choice(whole, &format!("Complete schedule: {}", effect("cancels")), "Planners' edits stay, unless the file changes the same values."))
            (version_choice(("partial", "true"), &format!("Part of the next version: {}", effect("keeps")), "Planners' edits stay in the same way."))
            @if question.is_sheet {
                (version_choice(("update", "true"), &format!("My own edits: {}", effect("keeps")), "The rows count as a planner's edits."))
            }
            @if !omitted_flights.is_empty() {
                details { summary { "Legs that the file omits" } p.detail { (omitted_flights.join("\n")) } }
            }
        }
    }
}

/// Renders the offer to import an SSIM file that may be truncated.
pub(super) fn fragment() -> Html {
    html! {
        fieldset.question #version name=(VERSION) {
            legend { "Is the file meant to be incomplete?" }
            (version_choice(("partial", "true"), "Part of the next version: cancels no leg.", ""))
        }
    }
}

fn version_choice((parameter, value): (&str, &str), title: &str, explanation: &str) -> Html {
    html! {
        label {
            input type="radio" name=(VERSION) value=(value) data-parameter=(parameter);
            span { b { (title) } " " (explanation) }
        }
    }
}

/// Returns the warnings whose layout is complete, so that a click can apply it.
pub(super) fn applicable(report: &Report) -> impl Iterator<Item = &Suggestion> {
    report.suggestions.iter().filter(|it| matches!(it.choice.answer, Answer::Layout(_)))
}

/// Returns the unused heading that a correction reads, and the name of its new column.
fn corrected<'r>(
    report: &'r Report,
    suggestion: &'r Suggestion,
) -> Option<(&'r HeadingReport, &'r str)> {
    let Answer::Layout(layout) = &suggestion.choice.answer else { return None };
    let own = layout.sheets.values().next().unwrap_or(layout);
    let sheet = report.sheets.iter().find(|it| it.name == suggestion.sheet)?;
    let mut unused = sheet.headings.iter().filter(|it| it.column.is_none());
    unused.find_map(|it| Some((it, own.columns.get(&it.key)?.column.as_deref()?)))
}

/// Renders a warning as a question that needs no answer. Its second choice undoes the first. Once the correction has
/// ended the warning, the script shows `data-applied` in its place.
pub(super) fn suggestion(report: &Report, suggestion: &Suggestion) -> Html {
    let name = format!("Warning: {}", capitalised(&suggestion.warning.message));
    let (mut title, mut detail) = (name.clone(), suggestion.warning.detail.as_deref());
    let (mut applied, mut correction) =
        ("Correction applied".to_owned(), suggestion.choice.clone());

    let corrected = corrected(report, suggestion);
    if let Some((HeadingReport { key, .. }, column)) = corrected {
        applied = format!("Correction applied to column \"{key}\"");
        if column == ColumnId::Position.name() {
            title = format!(
                "Warning: Column \"{key}\" is ignored, but may show where each aircraft is."
            );
            detail = Some("Without it, planning assumes where an aircraft without legs starts.");
            correction.text = "Read the column as aircraft positions".into();
        }
    }

    html! {
        fieldset.question name=(name) data-sheet=[&suggestion.sheet] data-applied=(applied)
            data-corrects=[corrected.map(|it| &it.0.key)] {
            legend { (title) }
            @if let Some(detail) = detail { p.detail { (detail) } }
            (choice(&correction, &name))
            label {
                input type="radio" name=(name) value="{}" data-parameter="layout" checked;
                span { "Import the file without this correction" }
            }
        }
    }
}

fn question(question: &Question) -> Html {
    let title = match &question.sheet {
        Some(sheet) => format!("Sheet \"{sheet}\": {}", question.text),
        None => capitalised(&question.text),
    };
    html! {
        fieldset.question name=(title) data-sheet=[&question.sheet] {
            legend { (title) }
            @for it in &question.choices { (choice(it, &title)) }
        }
    }
}

/// Renders an answer as a radio button. An answer that only the user knows leads to its field instead.
fn choice(Choice { text, answer, .. }: &Choice, group: &str) -> Html {
    let text = capitalised(text);
    html! {
        @match (answer, parameter_of(answer)) {
            (Answer::Zones(airports), _) => { p { (text) } (time_zone_form(airports.iter().map(AirportCode::as_str))) },
            (Answer::LayoutLike(_), _) => p { (text) " " code { (answer) } },
            (_, (parameter, Some(value))) => label {
                input type="radio" name=(group) value=(value) data-parameter=(parameter);
                span { (text) }
            },
            (_, (parameter, None)) => p { (text) " " button type="button" data-parameter=(parameter) { "Enter the " (parameter) } },
        }
    }
}
