//! Assigns legs by the rotation names and the registrations beside them.
//!
//! The first pass over a sheet collects them. [`Assignments::store`] then creates the missing rotations and airplanes,
//! so that the second pass can give each leg its rotation's id. COPY thus moves and retimes a leg in one step.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_database::session::{Notice, Session};
use rotabase_engine::schedule::Registration;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::types::datetime::SECOND;
use serde_json::json;

use super::findings::{notice, quoted};
use super::rows::Cells;
use super::tables::folded;
use crate::sessions::{TextRow, texts};

/// The maximum number of rotation names and registrations in one sheet.
const NAMES_MAX: usize = 100_000;

/// The maximum number of new airplanes that a notice names.
const NAMED_MAX: usize = 20;

/// The rotations and airplanes that a sheet names.
#[derive(Default)]
pub(super) struct Assignments {
    /// Each rotation name by its [`key`], as first written and with the folded registration beside it.
    names: BTreeMap<String, (String, Option<String>)>,
    /// Each airplane by its folded registration.
    airplanes: BTreeMap<String, Airplane>,
    /// The ids and names of the stored rotations, by [`key`]. It is filled between the passes.
    stored: BTreeMap<String, Vec<(String, String)>>,
}

struct Airplane {
    registration: String,
    aircraft_type: Option<String>,
    /// Whether a leg names the airplane but no rotation.
    needs_rotation: bool,
    /// The id, the first departure and the last arrival of each of its rotations.
    rotations: Vec<(String, i64, i64)>,
}

/// Reduces a rotation's name to the form in which COPY compares names too.
fn key(name: &str) -> String {
    name.chars().filter(|it| !it.is_whitespace()).flat_map(char::to_lowercase).collect()
}

impl Assignments {
    pub(super) fn is_empty(&self) -> bool {
        self.names.is_empty() && self.airplanes.is_empty()
    }

    /// Returns the rotation of a row's leg, once it is stored. A leg with only a registration joins the airplane's
    /// rotation that is nearest to its departure.
    pub(super) fn rotation(&mut self, cells: &Cells<'_>, departure: i64) -> Result<Option<String>> {
        let (name, mut airplane) = (cells.text("rotation"), None);
        if self.names.len() + self.airplanes.len() > NAMES_MAX {
            return Err(SqlError::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("the file names more than {NAMES_MAX} rotations and airplanes"),
            ));
        }
        if let Some(text) = cells.text("registration") {
            let registration: Registration = text.parse().map_err(|_| {
                cells.invalid("registration", &format!("{} is not a registration", quoted(text)))
            })?;
            let found = self.airplanes.entry(folded(text)).or_insert_with(|| Airplane {
                registration: registration.to_string(),
                aircraft_type: cells
                    .text("aircraft_type")
                    .map(|it| super::values::whole_number(it).to_owned()),
                needs_rotation: false,
                rotations: Vec::new(),
            });
            found.needs_rotation |= name.is_none();
            if name.is_none() {
                let distance = |(_, first, last): &&(String, i64, i64)| {
                    first.saturating_sub(departure).max(departure.saturating_sub(*last))
                };
                return Ok(found.rotations.iter().min_by_key(distance).map(|it| it.0.clone()));
            }
            airplane = Some(folded(text));
        }
        let Some(name) = name else { return Ok(None) };
        let (_, known) = self.names.entry(key(name)).or_insert_with(|| (name.to_owned(), None));
        if airplane
            .is_some_and(|airplane| *known.get_or_insert_with(|| airplane.clone()) != airplane)
        {
            return Err(cells.invalid("registration", &format!("rotation {} has another airplane in an earlier line", quoted(name)))
                .with_hint("Give each airplane's legs a rotation of their own, or ignore one of the two columns."));
        }
        self.id(name).map_err(|error| SqlError {
            message: format!("{}: {}", cells.place("rotation"), error.message),
            ..error
        })
    }

    /// Returns the id of the stored rotation with a name. An exact match takes precedence.
    fn id(&self, name: &str) -> Result<Option<String>> {
        let similar = self.stored.get(&key(name)).map_or(&[][..], Vec::as_slice);
        let exact: Vec<_> = similar.iter().filter(|it| it.1 == name).collect();
        match (exact.as_slice(), similar) {
            ([], []) => Ok(None),
            ([(id, _)], _) | ([], [(id, _)]) => Ok(Some(id.clone())),
            _ => Err(SqlError::new(
                SqlState::CARDINALITY_VIOLATION,
                format!("rotation name {} is ambiguous", quoted(name)),
            )
            .with_hint("Rename one of these rotations, or use the column Rotation ID.")),
        }
    }

    /// Creates the missing airplanes, rotations and tail assignments, and returns notices about them.
    pub(super) async fn store(&mut self, session: &mut Session) -> Result<Vec<Notice>> {
        const CREATE: &str = "INSERT INTO rotations (name) SELECT jsonb_array_elements_text($1::jsonb) RETURNING id, name";
        let mut notices = Vec::from_iter(self.register_airplanes(session).await?);
        let unrouted =
            self.airplanes.iter().filter(|(_, it)| it.needs_rotation && it.rotations.is_empty());
        for (folded, Airplane { registration, .. }) in unrouted {
            self.names.insert(key(registration), (registration.clone(), Some(folded.clone())));
        }
        self.add_stored(texts(session, "SELECT id, name FROM rotations", &[]).await?);
        let missing = self.names.iter().filter(|(key, _)| !self.stored.contains_key(*key));
        let missing: Vec<&String> = missing.map(|(_, (name, _))| name).collect();
        if !missing.is_empty() {
            notices.push(notice(format!("new rotations: {}", listed(&missing))));
            let created = texts(session, CREATE, &[Some(json!(missing).to_string())]).await?;
            self.add_stored(created);
        }
        self.assign_airplanes(session).await.map(|()| notices)
    }

    /// Makes rotations known by their names and by their ids.
    fn add_stored(&mut self, rows: Vec<TextRow>) {
        for row in rows {
            let [Some(id), name] = row.as_slice() else { continue };
            for name in name.iter().chain([id]).filter(|it| self.names.contains_key(&key(it))) {
                self.stored.entry(key(name)).or_default().push((id.clone(), name.clone()));
            }
        }
    }

    /// Reads the rotations of the known airplanes, and registers the others.
    async fn register_airplanes(&mut self, session: &mut Session) -> Result<Option<Notice>> {
        const FLEET: &str = "SELECT a.registration, r.rotation_id,
                extract(epoch FROM r.first_departure - timestamptz '2000-01-01Z')::int8,
                extract(epoch FROM r.last_arrival - timestamptz '2000-01-01Z')::int8
            FROM airplanes a LEFT JOIN airplane_rotations r ON r.registration = a.registration ORDER BY 1, 2";
        const REGISTER: &str = "INSERT INTO airplanes (registration, aircraft_type)
            SELECT it ->> 0, it ->> 1 FROM jsonb_array_elements($1::jsonb) AS new (it)";
        if self.airplanes.is_empty() {
            return Ok(None);
        }
        let mut known = BTreeSet::new();
        for row in texts(session, FLEET, &[]).await? {
            let [Some(registration), rotation, first, last] = row.as_slice() else { continue };
            let Some(airplane) = self.airplanes.get_mut(&folded(registration)) else { continue };
            if known.insert(folded(registration)) {
                airplane.registration.clone_from(registration);
            }
            let time = |seconds: &Option<String>| {
                seconds
                    .as_ref()
                    .and_then(|it| it.parse::<i64>().ok())
                    .map_or(i64::MAX, |it| it * SECOND)
            };
            let own = rotation.clone().filter(|_| airplane.registration == *registration);
            airplane.rotations.extend(own.map(|id| (id, time(first), time(last))));
        }
        let new: Vec<&Airplane> =
            self.airplanes.iter().filter(|it| !known.contains(it.0)).map(|it| it.1).collect();
        if new.is_empty() {
            return Ok(None);
        }
        let rows: Vec<_> = new.iter().map(|it| (&it.registration, &it.aircraft_type)).collect();
        texts(session, REGISTER, &[Some(json!(rows).to_string())]).await?;
        Ok(Some(notice(format!(
            "new airplanes: {}",
            listed(&new.iter().map(|it| &it.registration).collect::<Vec<_>>())
        ))))
    }

    /// Gives each rotation with a registration beside it to that airplane, instead of any other.
    async fn assign_airplanes(&mut self, session: &mut Session) -> Result<()> {
        const ASSIGNMENTS: &str =
            "SELECT rotation_id FROM airplane_rotations WHERE rotation_id = ANY ($1::uuid[])";
        const RELEASE: &str = "DELETE FROM airplane_rotations WHERE rotation_id = ANY ($1::uuid[])";
        const ASSIGN: &str = "INSERT INTO airplane_rotations (registration, rotation_id)
            SELECT it ->> 0, (it ->> 1)::uuid FROM jsonb_array_elements($1::jsonb) AS new (it)";
        let mut pairs = Vec::new();
        for (name, airplane) in self.names.values() {
            // The second pass reports an ambiguous name.
            let (Ok(Some(id)), Some(airplane)) =
                (self.id(name), airplane.as_ref().and_then(|it| self.airplanes.get_mut(it)))
            else {
                continue;
            };
            if airplane.rotations.iter().all(|it| it.0 != id) {
                airplane.rotations.push((id.clone(), i64::MAX, i64::MAX));
                pairs.push((airplane.registration.clone(), id));
            }
        }
        if pairs.is_empty() {
            return Ok(());
        }
        let ids = [Some(format!(
            "{{{}}}",
            pairs.iter().map(|it| it.1.as_str()).collect::<Vec<_>>().join(",")
        ))];
        if !texts(session, ASSIGNMENTS, &ids).await?.is_empty() {
            texts(session, RELEASE, &ids).await?;
        }
        texts(session, ASSIGN, &[Some(json!(pairs).to_string())]).await.map(drop)
    }
}

fn listed(names: &[&String]) -> String {
    let first = names.iter().take(NAMED_MAX).map(|it| it.as_str()).collect::<Vec<_>>().join(", ");
    if names.len() > NAMED_MAX {
        format!("{first} and {} more", names.len() - NAMED_MAX)
    } else {
        first
    }
}
