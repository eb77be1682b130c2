//! Lists the parts of the schedule that the validation rules cannot check, and the warnings that are not violations.

use maud::{Html, html};

use crate::format::counted;
use crate::pages::common::{COUNT_UNASSIGNED, PLAN_SEASON};
use crate::sessions::AuthenticatedRequest;

/// A reason why a schedule without violations may still be unflyable.
struct Gap {
    /// Counts the affected rows.
    sql: &'static str,
    /// The counted noun, and the words that follow it.
    subject: (&'static str, &'static str),
    consequence: &'static str,
    remedy: Remedy,
}

/// The URL and label of the page that closes a gap, and the table that it writes.
type Remedy = (&'static str, &'static str, &'static str);

const GAPS: [Gap; 5] = [
    Gap {
        sql: COUNT_UNASSIGNED,
        subject: ("unassigned leg", ""),
        consequence: "stations and ground times are checked only in rotations, \
                      and overlaps and maintenance only on aircraft",
        remedy: (PLAN_SEASON, "Plan season", "airplane_rotations"),
    },
    Gap {
        sql: "SELECT count(*) FROM unregistered_airports",
        subject: ("unregistered airport", ""),
        consequence: "no airport minimum applies to ground times there",
        remedy: ("/data/airports", "Register airports", "airports"),
    },
    // A ground time is unchecked only if neither the airport nor the aircraft has a minimum.
    Gap {
        sql: "SELECT count(*) FROM airports a WHERE minimum_ground_time = interval '0'
            AND coalesce((SELECT min(minimum_ground_time) FROM airplanes), interval '0') = \
                interval '0'
            AND (SELECT true FROM legs l WHERE l.departure_airport = a.code LIMIT 1)",
        subject: ("airport", " without a minimum ground time"),
        consequence: "any ground time passes there, unless the aircraft has a minimum",
        remedy: ("/data/airports?sort=minimum_ground_time", "Set ground times", "airports"),
    },
    Gap {
        sql: "SELECT count(*) FROM airplanes WHERE aircraft_type IS NULL",
        subject: ("aircraft", " without a type"),
        consequence: "type mismatches are not detected",
        remedy: ("/data/airplanes?sort=-aircraft_type", "Set types", "airplanes"),
    },
    Gap {
        sql: "SELECT count(*) FROM legs WHERE aircraft_type IS NULL AND operating_carrier IS NULL \
              AND service_type NOT IN ('U', 'V')",
        subject: ("leg", " without an aircraft type"),
        consequence: "type mismatches are not detected",
        remedy: ("/flights?sort=-type", "Show flights", "legs"),
    },
];

const MISMATCHES: &str = "SELECT count(*) FROM type_mismatches";

const MISMATCH_LIST: &str = "SELECT registration, airplane_type, aircraft_type, carrier, flight_number, \
    min(day_of_origin) AS period_from, max(day_of_origin) AS period_to, count(*) AS legs\n\
    FROM type_mismatches\nGROUP BY 1, 2, 3, 4, 5\nORDER BY 1, 6";

/// Runs a query that counts rows. Returns the error's message if it fails, for example for lack of a privilege.
async fn count(request: &AuthenticatedRequest, sql: &'static str) -> Result<u64, String> {
    request.row(sql, &[]).await.map_err(|it| it.error.message)
}

/// Renders the status of a schedule that has legs. Only a fully checked schedule without violations is a success.
/// `has_violations` is `None` if `schedule_violations` is empty and the further findings have not been read.
/// `rule_warning` reports the house rules that have breaches or were not checked.
pub(super) async fn status(
    request: &AuthenticatedRequest,
    has_violations: Option<bool>,
    rule_warning: Option<&Html>,
) -> Html {
    let mut items = Vec::new();
    for Gap { sql, subject: (noun, rest), consequence, remedy: (url, label, table) } in GAPS {
        match count(request, sql).await {
            Ok(0) => {}
            Ok(number) => {
                let may_close = request.rights(table).await.is_ok_and(|it| it.insert || it.update);
                items.push(html! {
                    b { (counted(number, noun)) (rest) } ": " (consequence) ". "
                    @if may_close { a href=(request.link(url)) { (label) } }
                });
            }
            Err(message) => {
                items.push(html! { "Could not count each " (noun) (rest) ": " (message) "." });
            }
        }
    }
    let mismatches = count(request, MISMATCHES).await.unwrap_or(0);
    let options = request.console.options();
    let reported = &options.reported_violations;
    let is_clean = has_violations == Some(false);
    html! {
        @if !reported.is_empty() {
            details open[has_violations != Some(true)] {
                summary { b { "The check found violations in the files" } }
                ul { @for line in reported { li { (line) } } }
                p.quiet { "This report includes legs without a rotation, and is not updated after your edits." }
            }
        }
        @if !items.is_empty() {
            div.notice.unchecked {
                p { b { @if !is_clean || !reported.is_empty() || rule_warning.is_some() { "Parts" } @else { "No violations found, but parts" } " of the schedule have not been checked." } }
                ul { @for item in &items { li { (item) } } }
            }
        } @else if rule_warning.is_some() {
            @if has_violations != Some(true) { p { "The rotations meet the built-in rules, and every leg that needs an aircraft has one." } }
        } @else if has_violations.is_none() {
            p.success { b { "No violations in the rotations." } " Every leg that needs an aircraft has one." }
        } @else if is_clean {
            p.success { b { "No violations." } " Every leg that needs an aircraft has one, and all rules have been checked." }
        }
        @if let Some(warning) = rule_warning { (warning) }
        @if mismatches > 0 {
            p.notice {
                b { "Type mismatch on " (counted(mismatches, "leg")) } ": the assigned aircraft is not of the planned type. "
                a href=(request.link("/sql").and([("sql", MISMATCH_LIST)])) { "List the flights" }
            }
        }
    }
}
