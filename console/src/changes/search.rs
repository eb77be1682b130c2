//! Finds the changes of a flight or an airplane in the histories of their rows.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_database::internal::session::offload;
use rotabase_engine::schedule::{FlightId, FlightNumber};
use rotabase_queries::error::{SqlError, error};
use rotabase_queries::projection::Days;
use serde_json::Value;

use super::difference::assigned_rotations;
use crate::error::{HttpError, Result};
use crate::format::time;
use crate::sessions::{AuthenticatedRequest, array};

/// The maximum number of legs that a flight can have had for its history to be searched.
const LEGS_MAX: usize = 50_000;

/// A flight whose history is searched.
pub(crate) struct Flight(FlightId);

impl Flight {
    /// Parses a flight such as `BQ1932`, `x3 0012a` or `DLH400`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = text.replace(' ', "").to_uppercase();
        let has_long_carrier = text.as_bytes().get(2)?.is_ascii_alphabetic();
        let (carrier, rest) = text.split_at_checked(2 + usize::from(has_long_carrier))?;
        let digits = rest.strip_suffix(|it: char| it.is_ascii_alphabetic()).unwrap_or(rest);
        Some(Self(FlightId {
            carrier: carrier.parse().ok()?,
            number: FlightNumber::new(digits.parse().ok()?)?,
            suffix: rest[digits.len()..].parse().ok()?,
        }))
    }

    /// Returns the parameters of [`is_of_flight`], after the ids of all legs that the flight has ever had on `days`.
    ///
    /// SQL has no index of deleted legs. The ids only narrow a query, which checks the role's privileges.
    fn parameters(
        &self,
        request: &AuthenticatedRequest,
        days: Days,
    ) -> Result<Vec<Option<String>>> {
        let FlightId { carrier, number, suffix } = self.0;
        let snapshot = request.console.database.projections().snapshot();
        let legs = offload::run(|| snapshot.legs_ever_of_flight(self.0, days, LEGS_MAX, &|| false));
        let legs = legs.map_err(SqlError::from)?.ok_or_else(|| {
            error!(PROGRAM_LIMIT_EXCEEDED, "cannot search a flight with more than {LEGS_MAX} legs")
                .with_hint("Query leg_history on the SQL page.")
        })?;

        let ids: Vec<String> = legs.iter().map(|id| id.0.to_string()).collect();
        let ids = array(ids.iter().map(String::as_str));
        Ok(vec![
            ids,
            Some(carrier.to_string()),
            Some(number.get().to_string()),
            Some(suffix.to_string()),
        ])
    }

    /// Returns the id and the author of the last change that deleted a leg with this day of origin.
    pub(crate) async fn cancellation(
        &self,
        request: &AuthenticatedRequest,
        day: &str,
    ) -> Result<Option<(Option<String>, String)>> {
        let number = time::day_number(day).and_then(|it| i32::try_from(it).ok());
        let number =
            number.ok_or_else(|| HttpError::malformed(format!("invalid date \"{day}\"")))?;
        let mut parameters = self.parameters(request, Days { first: number, last: number })?;
        parameters.push(Some(day.to_owned()));

        // An undo can have restored the leg, so only its last change counts.
        let sql = format!(
            "SELECT transaction_id, changed_by
            FROM (SELECT DISTINCT ON (leg_id) * FROM leg_history WHERE leg_id = ANY ($1::uuid[])
                ORDER BY leg_id, changed_at DESC, after IS NULL) latest
            WHERE after IS NULL AND before->>'day_of_origin' = $5 AND {}
            ORDER BY changed_at DESC LIMIT 1",
            is_of_flight("before")
        );
        Ok(request.within(None).query(sql, parameters).await?.pop())
    }
}

/// Returns the condition that a state in `leg_history` has the carrier `$2`, the number `$3` and the suffix `$4`.
fn is_of_flight(state: &str) -> String {
    let flight = format!("{state}->>'carrier' = $2 AND {state}->>'flight_number' = $3");
    format!("({flight} AND {state}->>'suffix' = $4)")
}

/// Returns the ids of the changes of the flight or the airplane that `text` names, or `None` if the role cannot read
/// the histories.
pub(crate) async fn changes_of(
    request: &AuthenticatedRequest,
    text: &str,
) -> Result<Option<BTreeSet<String>>> {
    const MAY_READ: &str = "SELECT bool_and(has_table_privilege(name, 'SELECT'))
        FROM unnest('{leg_history,rotation_history,airplane_history,airplanes}'::text[]) name";
    const FLEET: &str =
        "SELECT registration FROM airplanes WHERE replace(registration, '-', '') = upper($1)
        UNION SELECT upper($1)";
    if !request.row::<bool>(MAY_READ, &[]).await? {
        return Ok(None);
    }

    let mut changes = BTreeSet::new();
    if let Some(flight) = Flight::parse(text) {
        changes = of_flight(request, &flight, None).await?;
    } else if let Some((flight, date)) = text.trim().rsplit_once([' ', '/'])
        && let Some(flight) = Flight::parse(flight)
    {
        changes = of_flight(request, &flight, Some(date)).await?;
    }
    for registration in request.rows::<String>(FLEET, &[text.trim()]).await? {
        changes.extend(of_airplane(request, &registration).await?);
    }
    Ok(Some(changes))
}

/// Returns the changes of a flight's legs. `date` selects a day of origin, as in `2nov` or `2026-11-02`.
async fn of_flight(
    request: &AuthenticatedRequest,
    flight: &Flight,
    date: Option<&str>,
) -> Result<BTreeSet<String>> {
    let [before, after] = ["before", "after"].map(|state| {
        let day = format!("({state}->>'day_of_origin')");
        let spellings =
            format!("{day}, to_char({day}::date, 'DDMON'), to_char({day}::date, 'DDMONYY')");
        format!(
            "({} AND ($5 = '' OR $5 IN ({spellings}) OR '0' || $5 IN ({spellings})))",
            is_of_flight(state)
        )
    });
    let sql = format!(
        "SELECT DISTINCT transaction_id FROM leg_history
        WHERE leg_id = ANY ($1::uuid[]) AND ({before} OR {after})"
    );

    let mut parameters = flight.parameters(request, Days::ALL)?;
    parameters.push(Some(date.unwrap_or_default().to_uppercase()));
    Ok(request.query::<Option<String>>(sql, parameters).await?.into_iter().flatten().collect())
}

/// A change's time and id, whether it concerns a maintenance period, and the state after it.
type AirplaneChange = (String, Option<String>, Option<bool>, Option<Value>);

/// Returns the changes of an airplane, and those of its rotations and their legs while they were assigned to it.
async fn of_airplane(
    request: &AuthenticatedRequest,
    registration: &str,
) -> Result<BTreeSet<String>> {
    // The rows of maintenance periods have an id, and describe no state of the airplane.
    const OWN: &str = "SELECT DISTINCT ON (1, 2, 3) changed_at, transaction_id, coalesce(after, before) ? 'id', after
        FROM airplane_history WHERE registration = $1 ORDER BY 1, 2, 3, version DESC";
    const OF_ROTATIONS: &str = "SELECT DISTINCT changed_at, transaction_id, rotation_id
        FROM rotation_history WHERE rotation_id = ANY ($1::uuid[])";

    let mut changes = BTreeSet::new();
    let mut assigned_since: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let own: Vec<AirplaneChange> = request.rows(OWN, &[registration]).await?;
    for (at, change, is_period, state) in own {
        changes.extend(change);
        if is_period != Some(true) {
            let rotations = state.iter().flat_map(assigned_rotations).map(str::to_owned).collect();
            assigned_since.insert(time::sort_key(&at), rotations);
        }
    }

    let rotations: BTreeSet<&str> = assigned_since.values().flatten().map(String::as_str).collect();
    let rows: Vec<(String, Option<String>, String)> =
        request.query(OF_ROTATIONS.to_owned(), vec![array(rotations)]).await?;
    for (at, change, rotation) in rows {
        let assigned = assigned_since.range(..time::sort_key(&at)).next_back();
        if assigned.is_some_and(|(_, rotations)| rotations.contains(&rotation)) {
            changes.extend(change);
        }
    }
    Ok(changes)
}
