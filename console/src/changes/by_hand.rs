//! Finds the legs that planners have assigned by hand, so that planning can keep them.
//!
//! Nothing is stored for this but a prefix of the change's correlation id. The histories show the legs and rotations
//! that such a change moved, and time travel the airplanes that they then had. A scenario has no history, so its steps
//! hold their assignments.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;
use rotabase_engine::schedule::{RowKey, RowState, ScenarioEntry};
use serde::Serialize;
use serde_json::Value;

use super::automatic_flights;
use super::difference::assigned_rotations;
use crate::error::SqlResult;
use crate::sessions::steps::Assignment;
use crate::sessions::{array, bound, fetch, inspected};

/// The start of the correlation id of a move, a swap or an assignment by hand.
pub(super) const PREFIX: &str = "by-hand:";

/// The age at which a change no longer counts, in days.
const DAYS_MAX: u32 = 30;

/// The maximum number of recent changes that are searched, and of changes by hand among them.
const SEARCHED_MAX: usize = 200_000;
const CHANGES_MAX: usize = 1_000;

/// The maximum number of assignments that are read from the log.
const ASSIGNMENTS_MAX: usize = 100_000;

/// The maximum number of legs in a result.
const LEGS_MAX: usize = 10_000;

/// The legs of a window that are still on an airplane that a planner gave them.
#[derive(Serialize)]
pub(crate) struct AssignedByHand {
    /// The id, registration, flight, route, departure and arrival of each leg, by departure.
    legs: Vec<[String; 6]>,
    /// The number of days that were searched.
    days: u32,
    /// Whether a limit has excluded legs of those days.
    is_partial: bool,
}

impl AssignedByHand {
    /// Reads the legs that overlap a window. `assignments` are those of the steps of the session's scenario.
    pub(crate) async fn read(
        session: &mut Session,
        window: [&str; 2],
        mut assignments: BTreeSet<Assignment>,
    ) -> SqlResult<Self> {
        const LEGS: &str = "SELECT id, registration, carrier || flight_number::text || suffix,
                departure_airport || '–' || arrival_airport, departure_time, arrival_time
            FROM legs JOIN airplane_rotations USING (rotation_id)
            WHERE id = ANY ($3::uuid[]) AND arrival_time > $1::timestamptz AND departure_time < $2::timestamptz
            ORDER BY departure_time, id";
        let (changes, mut is_partial) = recent_moves(session, window).await?;
        for (time, moves) in changes {
            if assignments.len() > ASSIGNMENTS_MAX {
                is_partial = true;
                break;
            }
            assignments.extend(moves.assignments(session, Some(&time)).await?);
        }

        let mut parameters = bound(&window);
        parameters.push(array(assignments.iter().map(|(leg, _)| leg.as_str())));
        let mut legs: Vec<[String; 6]> = fetch(session, LEGS, &parameters).await?;
        legs.retain(|[id, airplane, ..]| assignments.contains(&(id.clone(), airplane.clone())));
        legs.dedup_by(|one, other| one[0] == other[0]);

        // A swap also moves the automatic ferry flights. They served the other airplane's checks, and must not stay.
        let ids = legs.iter().map(|[id, ..]| id.as_str()).collect();
        let automatic = automatic_flights::among(session, ids).await?;
        legs.retain(|[id, ..]| !automatic.contains(id));

        is_partial |= legs.len() > LEGS_MAX;
        legs.truncate(LEGS_MAX);
        Ok(Self { legs, days: DAYS_MAX, is_partial })
    }
}

/// The parts of one change that can give legs another airplane.
#[derive(Default)]
pub(super) struct Moves {
    /// The legs that changed their rotation, each with its new one.
    legs: Vec<(String, String)>,
    /// The rotations that an airplane gained.
    rotations: BTreeSet<String>,
}

impl Moves {
    /// Returns the moves among the rows that a transaction changes.
    pub(super) fn of_rows(rows: &[ScenarioEntry]) -> Self {
        let mut moves = Self::default();
        for ScenarioEntry { key, before, after } in rows {
            match (before, after) {
                (Some(RowState::Leg(old, _)), Some(RowState::Leg(Some(new), leg)))
                    if *old != Some(*new) =>
                {
                    moves.legs.push((leg.id.0.to_string(), new.0.to_string()));
                }
                (old, Some(RowState::Assignment(new))) if let RowKey::Assignment(id) = key => {
                    let had =
                        |it| matches!(old, Some(RowState::Assignment(old)) if old.contains(it));
                    moves.rotations.extend((!new.iter().all(had)).then(|| id.to_string()));
                }
                _ => {}
            }
        }
        moves
    }

    /// Returns the moved legs with the airplanes that they had at a time, or else have in the open transaction.
    pub(super) async fn assignments(
        self,
        session: &mut Session,
        time: Option<&str>,
    ) -> SqlResult<Vec<Assignment>> {
        let Self { mut legs, rotations } = self;
        if !rotations.is_empty() {
            let rotations = rotations.iter().map(String::as_str).collect();
            legs.extend(of_rotations(session, "id, rotation_id FROM legs", rotations, time).await?);
        }

        let rotations = legs.iter().map(|(_, rotation)| rotation.as_str()).collect();
        let select = "rotation_id, registration FROM airplane_rotations";
        let airplanes = of_rotations(session, select, rotations, time).await?;

        let mut assignments = Vec::new();
        for (leg, rotation) in &legs {
            let own = airplanes.iter().filter(|(it, _)| it == rotation);
            assignments.extend(own.map(|(_, airplane)| (leg.clone(), airplane.clone())));
        }
        Ok(assignments)
    }
}

/// Reads two columns of the rows that belong to rotations. With this key, time travel reads only their histories.
async fn of_rotations(
    session: &mut Session,
    select: &str,
    rotations: BTreeSet<&str>,
    time: Option<&str>,
) -> SqlResult<Vec<(String, String)>> {
    let as_of = if time.is_some() { "FOR SYSTEM_TIME AS OF $2::timestamptz" } else { "" };
    let sql = format!("SELECT {select} {as_of} WHERE rotation_id = ANY ($1::uuid[])");
    let mut parameters = vec![array(rotations)];
    parameters.extend(time.map(|it| Some(it.to_owned())));
    inspected(session, Side::After, &sql, &parameters).await
}

/// Returns the time and the moves of each change by hand that can affect a window, starting with the latest. Also
/// returns whether a limit has excluded any.
async fn recent_moves(
    session: &mut Session,
    window: [&str; 2],
) -> SqlResult<(Vec<(String, Moves)>, bool)> {
    const ROTATIONS: &str = "SELECT transaction_id, before, after FROM airplane_history
        WHERE transaction_id = ANY ($1::uuid[]) AND change IS NOT NULL";
    let changes = format!(
        "SELECT id, changed_at FROM (SELECT id, changed_at, correlation_id FROM changes
            WHERE changed_at > now() - interval '{DAYS_MAX} days' ORDER BY changed_at DESC LIMIT {SEARCHED_MAX}) recent
        WHERE correlation_id LIKE '{PREFIX}%' ORDER BY changed_at DESC LIMIT {CHANGES_MAX}"
    );
    let changes: Vec<(String, String)> = fetch(session, &changes, &[]).await?;
    let unsearched = format!(
        "SELECT id FROM changes WHERE changed_at > now() - interval '{DAYS_MAX} days' OFFSET {SEARCHED_MAX} LIMIT 1"
    );
    let has_unsearched = !fetch::<String>(session, &unsearched, &[]).await?.is_empty();
    if changes.is_empty() {
        return Ok((Vec::new(), has_unsearched));
    }

    let ids = array(changes.iter().map(|(id, _)| id.as_str()));
    let legs = format!(
        "SELECT transaction_id, leg_id, after ->> 'rotation_id' FROM leg_history JOIN legs ON id = leg_id
        WHERE transaction_id = ANY ($3::uuid[]) AND change -> 'rotation_id' ->> 'to' IS NOT NULL
            AND arrival_time > $1::timestamptz AND departure_time < $2::timestamptz
        ORDER BY changed_at DESC LIMIT {ASSIGNMENTS_MAX}"
    );
    let parameters = [bound(&window), vec![ids.clone()]].concat();
    let legs: Vec<(String, String, String)> = fetch(session, &legs, &parameters).await?;
    let is_partial =
        has_unsearched || changes.len() == CHANGES_MAX || legs.len() == ASSIGNMENTS_MAX;

    let mut moves: BTreeMap<String, Moves> = BTreeMap::new();
    for (change, leg, rotation) in legs {
        moves.entry(change).or_default().legs.push((leg, rotation));
    }
    for (change, old, new) in fetch::<(String, Value, Value)>(session, ROTATIONS, &[ids]).await? {
        for gained in assigned_rotations(&new).difference(&assigned_rotations(&old)) {
            moves.entry(change.clone()).or_default().rotations.insert((*gained).to_owned());
        }
    }

    let changes = changes.into_iter().filter_map(|(id, time)| Some((time, moves.remove(&id)?)));
    Ok((changes.collect(), is_partial))
}
