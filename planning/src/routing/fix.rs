//! A fix: the changes to some legs, with the rotations and times that they were computed from. Clients get it as JSON.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AggregateId, LegId, RotationId, UtcTime};
use rotabase_projection::{LegRow, Snapshot};
use rotabase_values::context::Cancel;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::wording::and_more;
use serde_json::{Value, json};

use super::line::Line;
use super::rerouting::{
    Destination, LegChange, Placement, Rerouting, check_new_turns, shortened_stops,
};
use crate::closures::{Closure, Closures, entered_curfews};
use crate::ground::GroundMinimums;

/// The maximum number of violations that an error describes.
const VIOLATIONS_SHOWN: usize = 10;

/// The change of a leg that must still have this rotation and these times.
#[derive(Clone, Copy, Debug)]
struct Step {
    leg: LegId,
    rotation: Option<RotationId>,
    times: [i64; 2],
    change: LegChange,
}

impl Step {
    fn of(row: &LegRow, change: LegChange) -> Self {
        let times = [row.leg.block.departure().0, row.leg.block.arrival().0];
        Self { leg: row.leg.id, rotation: row.rotation(), times, change }
    }

    fn json(&self) -> Value {
        let (action, value) = match self.change {
            LegChange::Move(airplane) => ("to", json!(airplane.as_str())),
            LegChange::Open => ("to", Value::Null),
            LegChange::Delay(by) => ("delay", json!(by)),
        };
        let (leg, rotation) = (self.leg.to_string(), self.rotation.map(|it| it.to_string()));
        json!({ "id": leg, "rotation": rotation, "times": self.times, action: value })
    }

    /// Accepts exactly the results of [`Self::json`]. The final comparison rejects all other members and values.
    fn parse(json: &Value) -> Option<Self> {
        let id = |name: &str| json[name].as_str()?.parse().ok();
        let change = match (json["to"].as_str(), json["delay"].as_i64()) {
            (Some(airplane), _) => LegChange::Move(airplane.parse().ok()?),
            (None, Some(by @ 1..)) => LegChange::Delay(by),
            _ => LegChange::Open,
        };
        let times = [json["times"][0].as_i64()?, json["times"][1].as_i64()?];
        let (leg, rotation) = (LegId(id("id")?), id("rotation").map(RotationId));
        let step = Self { leg, rotation, times, change };
        (step.json() == *json).then_some(step)
    }
}

/// A result of `suggest_fixes`, and the argument of `apply_fix`.
#[derive(Clone, Debug)]
pub struct Fix(Vec<Step>);

impl Fix {
    pub(super) fn of(changes: &[(LegRow, LegChange)]) -> Self {
        Self(changes.iter().map(|(row, change)| Step::of(row, *change)).collect())
    }

    pub(super) fn json(&self) -> String {
        json!({ "legs": self.0.iter().map(Step::json).collect::<Vec<_>>() }).to_string()
    }

    /// Reads the JSON text of a fix. Fails with 22023 if it is malformed.
    pub fn parse(text: &str) -> Result<Self> {
        let parse = || {
            let json: Value = serde_json::from_str(text).ok()?;
            let legs = json.as_object().filter(|it| it.len() == 1)?.get("legs")?.as_array()?;
            let steps: Vec<Step> = legs.iter().map(Step::parse).collect::<Option<_>>()?;
            let distinct: BTreeSet<LegId> = steps.iter().map(|step| step.leg).collect();
            (!steps.is_empty() && distinct.len() == steps.len()).then_some(Self(steps))
        };
        parse().ok_or_else(|| {
            error!(INVALID_PARAMETER_VALUE, "malformed fix")
                .with_hint("Pass the column \"fix\" of suggest_fixes unchanged.")
        })
    }

    /// Returns the numbers of legs that the fix moves, delays and opens.
    pub fn counts(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        for step in &self.0 {
            counts[match step.change {
                LegChange::Move(_) => 0,
                LegChange::Delay(_) => 1,
                LegChange::Open => 2,
            }] += 1;
        }
        counts
    }

    /// Builds the fix's commands. Fails with 55000 if one of its legs has changed, or if it would add a violation, an
    /// impossible through stop, the breach of a closure or a turn without a minimum ground time.
    pub fn apply(
        &self,
        snapshot: &Snapshot,
        closures: &[Closure],
        cancel: &Cancel,
        new_id: &mut dyn FnMut() -> RotationId,
    ) -> Result<Rerouting> {
        let (mut changes, mut airplanes) = (Vec::new(), BTreeSet::new());
        let (mut rotations, mut delays) = (BTreeSet::new(), Vec::new());
        for step in &self.0 {
            cancel.check()?;
            let row = snapshot.leg(step.leg)?;
            let row = row.ok_or_else(|| outdated(format!("Leg {} no longer exists.", step.leg)))?;
            let now = Step::of(&row, step.change);
            if (now.rotation, now.times) != (step.rotation, step.times) {
                let what = if now.times == step.times { "another rotation" } else { "other times" };
                return Err(outdated(format!("Leg {} has {what} now.", row.leg.label())));
            }
            match step.change {
                LegChange::Move(airplane) => airplanes.extend([airplane]),
                LegChange::Delay(by) => delays.push((row, by)),
                LegChange::Open => {}
            }
            rotations.extend(step.rotation);
            changes.push(Placement::of(&(row, step.change)));
        }
        for rotation in rotations {
            airplanes
                .extend(snapshot.airplanes_of_rotation(rotation)?.iter().map(|it| it.registration));
        }
        let times = self.0.iter().flat_map(|step| step.times).map(UtcTime);
        let window = times
            .clone()
            .min()
            .zip(times.max())
            .ok_or_else(|| SqlError::internal("a fix is empty"))?;
        let mut lines = Vec::new();
        for airplane in airplanes {
            cancel.check()?;
            let row = snapshot.airplane(airplane)?;
            let row =
                row.ok_or_else(|| outdated(format!("Airplane {airplane} no longer exists.")))?;
            lines.push(Line::of_airplane(snapshot, row, window)?);
        }

        check_bans(&Closures::bans_of(snapshot, closures, cancel)?, &lines, &changes)?;
        if let Some(breach) = entered_curfews(snapshot, closures, &delays, cancel)?.first() {
            return Err(outdated(format!("With the delay, {breach}.")));
        }
        check_new_turns(snapshot, &GroundMinimums::read(snapshot)?, lines.iter(), &changes)?;

        let stops = shortened_stops(snapshot, &changes, cancel)?;
        let mut rerouting = Rerouting::of(snapshot, changes, cancel, new_id)?;
        refuse_new_violations(snapshot, &rerouting)?;
        for stop in stops {
            if stop.is_impossible() {
                return Err(outdated(format!("It would make a through stop impossible:\n{stop}")));
            }
            rerouting.depends_on.insert(stop.aggregate(snapshot)?);
        }

        rerouting.depends_on.extend(lines.iter().flat_map(Line::aggregates));
        rerouting
            .depends_on
            .extend(self.0.iter().filter_map(|it| it.rotation).map(AggregateId::Rotation));
        Ok(rerouting)
    }
}

/// Fails if one of the `lines` would get a leg at an airport from which its airplane is banned.
fn check_bans(closures: &Closures, lines: &[Line], changes: &[Placement]) -> Result<()> {
    for airplane in lines.iter().filter_map(|line| line.airplane) {
        let destination = Destination::Airplane(airplane.registration);
        let gained = changes.iter().filter(|it| it.destination == destination);
        let gained = gained.map(|it| &it.row.leg);
        closures.check_legs(gained.clone())?;

        for leg in gained {
            let airports = [leg.designator.departure_airport, leg.arrival_airport];
            if let Some(airport) = airports.iter().find(|it| closures.is_banned(&airplane, **it)) {
                return Err(outdated(format!(
                    "Airplane {} is banned from {airport}, which leg {} uses.",
                    airplane.registration,
                    leg.label()
                )));
            }
        }
    }
    Ok(())
}

fn refuse_new_violations(snapshot: &Snapshot, rerouting: &Rerouting) -> Result<()> {
    let events = rerouting.events()?;
    let added = snapshot.trial(&events)?.added;
    if added.is_empty() {
        return Ok(());
    }
    let after = snapshot.with(snapshot.newest(), &events)?;
    let mut lines = vec!["It would add these violations:".to_owned()];
    for violation in added.iter().take(VIOLATIONS_SHOWN) {
        lines.push(violation.detail(&after)?);
    }
    lines.extend(and_more(added.len().saturating_sub(VIOLATIONS_SHOWN)));
    Err(outdated(lines.join("\n")))
}

fn outdated(detail: String) -> SqlError {
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "the schedule has changed since the fix was suggested")
        .with_detail(detail)
        .with_hint("Call suggest_fixes again.")
}
