//! Checks the form that registers airports. Converts the text in its pickers to the names of time zones, for users who
//! choose no suggestion.

use std::collections::BTreeMap;

use axum::Form;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use rotabase_queries::error::{SqlError, SqlState};

use super::tables::{Kind, given};
use crate::changes::stale;
use crate::error::Result;
use crate::pages::common::{Reader, layout};
use crate::sessions::AuthenticatedRequest;

/// Follows the airport code in the name of a field with a ground time.
const MINIMUM_SUFFIX: &str = ".minimum";

/// Takes the entered text by airport code. Responds with the same fields, ready for an import, or with an error.
pub(super) async fn resolve(
    Reader(request): Reader,
    Form(entered): Form<BTreeMap<String, String>>,
) -> Response {
    let part = |state: &str, content: Html| {
        layout::bare("Time zones", html! { section data-part data-state=(state) { (content) } })
    };
    match fields(&request, &entered).await {
        Ok(fields) => part("resolved", fields).into_response(),
        Err(refusal) => (refusal.status, part("refused", layout::error(&refusal))).into_response(),
    }
}

async fn fields(
    request: &AuthenticatedRequest,
    entered: &BTreeMap<String, String>,
) -> Result<Html> {
    const STORED: &str = "SELECT code, time_zone FROM airports WHERE time_zone IS NOT NULL";
    let zones = names(request).await?;

    // The form offers only airports without a zone.
    for [airport, stored] in request.rows::<[String; 2]>(STORED, &[]).await? {
        if let Some(text) = entered.get(&airport)
            && find_zone(&zones, &airport, text.trim())? != stored
        {
            let error = stale(&format!("airport {airport}"));
            return Err(error.with_detail(format!("Its time zone is now {stored}.")).into());
        }
    }

    Ok(html! {
        @for (name, text) in entered {
            @if name.ends_with(MINIMUM_SUFFIX) { input type="hidden" name=(name) value=[given(Kind::Minutes, text)?]; }
            @else { input type="hidden" name=(name) value=(find_zone(&zones, name, text.trim())?); }
        }
    })
}

async fn names(request: &AuthenticatedRequest) -> Result<Vec<String>> {
    request.rows("SELECT name FROM pg_timezone_names ORDER BY 1", &[]).await
}

/// Returns the name of the time zone that a user has entered for an airport.
pub(super) async fn find(
    request: &AuthenticatedRequest,
    airport: &str,
    text: &str,
) -> Result<String> {
    find_zone(&names(request).await?, airport, text.trim()).map(str::to_owned)
}

/// Returns the zone whose name or city is `text`. A part of a city does not match, because Kos is not Kosrae.
fn find_zone<'z>(zones: &'z [String], airport: &str, text: &str) -> Result<&'z str> {
    let wanted = text.replace(' ', "_");
    let zones = zones.iter().map(String::as_str);
    if let Some(zone) = zones.clone().find(|zone| zone.eq_ignore_ascii_case(&wanted)) {
        return Ok(zone);
    }
    let has_city = |zone: &&str| {
        zone.rsplit_once('/').is_some_and(|(_, city)| city.eq_ignore_ascii_case(&wanted))
    };
    let matches: Vec<&str> = zones.filter(has_city).collect();
    let (cause, hint) = match matches.as_slice() {
        [zone] => return Ok(*zone),
        [] => (
            "no time zone matches",
            "Choose a city with the same local time from the list.".to_owned(),
        ),
        _ => ("several time zones match", format!("Enter one of {}.", matches.join(", "))),
    };
    let message = format!("{cause} \"{text}\" for airport {airport}");
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).with_hint(hint).into())
}
