//! Shows the facts that a file leaves open, with their possible answers as choices.

use maud::{Markup, html};
use rotabase_engine::schedule::AirportCode;
use rotabase_sheets::{Answer, Choice, Question, Report, Suggestion};

use super::columns;
use crate::exchange::import_options::parameter_of;
use crate::pages::common::wording::capitalised;
use crate::pages::data::missing_airports::time_zone_form;

/// Renders the questions that the grid of columns does not ask. The script adds those that the user has answered, so
/// the container is never omitted.
pub(super) fn render(report: &Report) -> Markup {
    let questions = report.questions.iter().filter(|it| !columns::asks(report, it));
    html! { div.questions { @for it in questions { (question(it)) } } }
}

/// Returns the warnings whose layout is complete, so that a click can apply it.
pub(super) fn applicable(report: &Report) -> impl Iterator<Item = &Suggestion> {
    report.suggestions.iter().filter(|it| matches!(it.choice.answer, Answer::Layout(_)))
}

/// Renders a warning as a question that needs no answer. Its second choice undoes the first.
pub(super) fn suggestion(suggestion: &Suggestion) -> Markup {
    let title = format!("Warning: {}", suggestion.warning.message);
    html! {
        fieldset.question name=(title) data-sheet=[&suggestion.sheet] {
            legend { (title) }
            @if let Some(detail) = &suggestion.warning.detail { p.detail { (detail) } }
            (choice(&suggestion.choice, &title))
            label {
                input type="radio" name=(title) value="{}" data-parameter="layout" checked;
                span { "Import the file without this correction" }
            }
        }
    }
}

fn question(question: &Question) -> Markup {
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
fn choice(Choice { text, answer, .. }: &Choice, group: &str) -> Markup {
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
