//! Words the notices of imports and exports for planners. A notice without a typed cause keeps the database's text.

use maud::{Html, html};
use rotabase_database::internal::session::outcome::Listed;
use rotabase_database::internal::session::{Severity, TypedNotice};
use rotabase_database::internal::{ExportProblem, NoticeCause};
use rotabase_engine::schedule::{AggregateId, AircraftType};
use rotabase_merge::FlightList;
use rotabase_queries::types::wording::{date, first_lines, listed};

use crate::format::{counted, time};
use crate::pages::common::wording::capitalised;

/// The maximum number of flights in a list.
const FLIGHTS_MAX: usize = 100;

/// The maximum number of codes in a sentence.
const CODES_MAX: usize = 20;

/// The text of a notice. Its empty parts are not shown.
#[derive(Default)]
struct Text {
    sentence: String,
    detail: String,
    advice: String,
}

impl Text {
    fn new(sentence: impl Into<String>) -> Self {
        Self { sentence: sentence.into(), ..Self::default() }
    }

    /// Lists flights below a sentence that has the number of their legs between `start` and `end`.
    fn of_flights(start: &str, list: &FlightList, end: &str) -> Self {
        let lines = list.flights().take(FLIGHTS_MAX).map(|(flight, span)| {
            let period = time::period(&date(span.first), &date(span.last));
            format!("{}: {}, {period}", AggregateId::Flight(*flight), counted(span.legs, "leg"))
        });
        Self::new(format!("{start} {} {end}.", counted(list.legs(), "leg")))
            .detail(first_lines(lines.collect(), list.flights().len()))
    }

    fn detail(self, detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..self }
    }

    fn advice(self, advice: impl Into<String>) -> Self {
        Self { advice: advice.into(), ..self }
    }
}

pub(super) fn render(typed: &TypedNotice) -> Html {
    let error = &typed.notice.error;
    let detail = error.detail.as_deref().unwrap_or_default();
    let hint = error.hint.as_deref().unwrap_or_default();
    let Text { sentence, detail, advice } = match typed.cause.as_deref() {
        Some(cause) => of_cause(cause, detail, hint),
        None => Text::new(capitalised(&error.message)).detail(detail).advice(hint),
    };

    html! {
        div.notice {
            p { @if typed.notice.severity == Severity::Warning { "Warning: " } (sentence) }
            @if !detail.is_empty() { p.detail { (detail) } }
            @if !advice.is_empty() { p.hint { (advice) } }
        }
    }
}

/// Returns whether a notice reports planners' work that the import may revert.
pub(super) fn reports_reverted_edits(notice: &TypedNotice) -> bool {
    matches!(notice.cause.as_deref(), Some(NoticeCause::UncheckedEdits(_)))
}

fn of_cause(cause: &NoticeCause, detail: &str, hint: &str) -> Text {
    match cause {
        NoticeCause::CancelledLegs(list) => {
            Text::of_flights("The import cancels", list, "that the file omits")
                .advice("Check that these flights no longer operate on those days.")
        }
        NoticeCause::KeptUnfiledLegs(list) => {
            Text::of_flights("The import keeps", list, "that the file omits")
                .advice("They count as planners' own legs. Cancel them if they do not operate.")
        }
        NoticeCause::Boundary(lines) => Text::new(
            "The import changes flights that may continue across the boundary of its period.",
        )
        .detail(lines)
        .advice(hint),
        NoticeCause::UncheckedEdits(list) => {
            Text::of_flights("The file overwrites", list, "that planners may have edited")
                .advice(hint)
        }
        NoticeCause::OutsidePeriod(list) => {
            Text::of_flights("The file has", list, "outside the period").advice(
                "They are imported too. Omitted flights are cancelled only within the period.",
            )
        }
        NoticeCause::SkippedThroughLegs(list) => {
            Text::of_flights("The import skips", list, "of flights that begin before the period")
                .advice("These legs stay as they are. Edit them on the board if they have changed.")
        }
        NoticeCause::OtherCarriers(carriers) => Text::new(format!(
            "The import keeps the flights of other carriers in the period: {}.",
            listed(carriers.iter(), CODES_MAX)
        )),
        NoticeCause::Decisions(_) => Text::new("The import decides conflicts.").detail(detail),
        NoticeCause::UnregisteredAirports(codes) => Text::new(unregistered_airports(codes)),
        NoticeCause::UnregisteredMaintenanceAirports(codes) => {
            Text::new(format!("The file has unregistered airports: {codes}."))
                .advice("Correct the codes in the file, or add them under \"Airports\".")
        }
        NoticeCause::PositionsWithLegs(names) => {
            Text::new(format!("The positions of aircraft that have legs are skipped: {names}."))
                .advice("Their legs determine where these aircraft are.")
        }
        NoticeCause::IncompletePeriod => {
            Text::new("The file may omit other legs that operate in its period.").advice(
                "A system other than Rotabase may cancel them if it has received them before. \
                 To protect the flights of adjacent days, export in local time. \
                 To protect the others, export without a filter.",
            )
        }
        NoticeCause::OmittedFerries => Text::new("The file omits ferry flights.").advice(detail),
        NoticeCause::ExportReview { problems, types_without_seats } => {
            of_review(problems, types_without_seats)
        }
    }
}

pub(super) fn unregistered_airports(codes: &str) -> String {
    format!("Only the aircraft's minimum ground times apply at unregistered airports: {codes}.")
}

fn of_review(problems: &[(ExportProblem, Listed<String>)], types: &[AircraftType]) -> Text {
    let mut advice = Vec::new();
    if problems.iter().any(|it| it.0 == ExportProblem::AutomaticFlight) {
        advice
            .push("To send no ferry flights, select \"Omit\" under \"Ferry flights\".".to_owned());
    }
    if !types.is_empty() {
        let types = listed(types.iter(), CODES_MAX);
        advice.push(format!("Enter the seats of {types} under \"Options for SSIM and messages\"."));
    }

    let lines: Vec<String> = problems.iter().map(|it| problem_line(it.0, &it.1)).collect();
    Text::new("Check these legs before you send them.")
        .detail(lines.join("\n"))
        .advice(advice.join(" "))
}

fn problem_line(problem: ExportProblem, examples: &Listed<String>) -> String {
    let (noun, rest) = match problem {
        ExportProblem::Violation => ("leg", "with violations"),
        ExportProblem::NoAirplane => ("leg", "without an aircraft"),
        ExportProblem::AutomaticFlight => ("ferry flight", "that \"Plan season\" has added"),
        ExportProblem::NoSeats => ("leg", "without seats"),
        ExportProblem::CancelledOnward => ("leg", "whose onward flight is cancelled or missed"),
        ExportProblem::OtherOnward => ("leg", "whose aircraft does not operate the onward flight"),
        ExportProblem::RefusedRecord => ("record", "that a strict receiver would reject"),
    };

    let is_whole = usize::try_from(examples.count) == Ok(examples.items.len());
    let link = if is_whole { ":" } else { ", such as" };
    format!("{} {rest}{link} {}", counted(examples.count, noun), examples.items.join("; "))
}
