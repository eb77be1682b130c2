//! Puts the entries in conflict whose rows would break a constraint.
//!
//! A rejected entry leaves the plan's row in place, which can break further constraints. One pass suffices,
//! because no check can invalidate an earlier one: new references come first, then moved legs, and deletions last.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{BlockTime, LegId, RotationId, RowKey, RowState};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::conflict::Reason;
use super::placements::{airplanes, is_placed};
use super::rows::{child_keys, read_row};
use super::{AppliedEntry, AppliedScenario};
use crate::undo::Limits;

/// Finds the reason why an entry breaks one constraint.
type Check = fn(&AppliedScenario, &AppliedEntry, &Snapshot) -> Result<Option<Reason>>;

/// Rejects entries until the remaining ones satisfy all constraints.
pub(super) fn enforce(
    scenario: &mut AppliedScenario,
    plan: &Snapshot,
    limits: &Limits,
) -> Result<()> {
    // A deletion that the plan prevents leaves its row visible, so other entries may refer to it.
    reject_all(scenario, plan, remaining_child, limits)?;
    reject_all(scenario, plan, remaining_reference, limits)?;

    reject_all(scenario, plan, missing_rotation, limits)?;
    reject_all(scenario, plan, missing_owner, limits)?;
    reject_overlaps(scenario, plan, limits)?;
    reject_all(scenario, plan, remaining_child, limits)?;
    reject_all(scenario, plan, remaining_reference, limits)?;
    name_assignments(scenario, plan)
}

/// Makes the conflicts of assignments name their rotations, which their rows lack, or report that those are gone.
fn name_assignments(scenario: &mut AppliedScenario, plan: &Snapshot) -> Result<()> {
    for place in 0..scenario.entries.len() {
        let it = &scenario.entries[place];
        if let (key @ RowKey::Assignment(id), Some(_)) = (it.entry.key, &it.conflict) {
            let name = scenario.row_name(plan, key)?;
            let is_gone = !exists(scenario, RowKey::Rotation(id), plan)?;
            if let Some(conflict) = &mut scenario.entries[place].conflict {
                conflict.row = name;
                if is_gone {
                    conflict.reason = Reason::Missing;
                }
            }
        }
    }
    Ok(())
}

fn reject_all(
    scenario: &mut AppliedScenario,
    plan: &Snapshot,
    check: Check,
    limits: &Limits,
) -> Result<()> {
    for place in 0..scenario.entries.len() {
        limits.check()?;
        if let Some(reason) = check(scenario, &scenario.entries[place], plan)? {
            scenario.entries[place].reject(reason);
        }
    }
    Ok(())
}

/// Returns the rotation that the row `key` refers to.
pub(super) fn reference(key: RowKey, row: Option<&RowState>) -> Option<RotationId> {
    match (key, row?) {
        (RowKey::Assignment(id), _) => Some(id),
        (_, RowState::Leg(rotation, _)) => *rotation,
        _ => None,
    }
}

/// Returns whether a row exists in the scenario.
fn exists(scenario: &AppliedScenario, key: RowKey, plan: &Snapshot) -> Result<bool> {
    Ok(match (scenario.entry(key), key) {
        (Some(it), _) => it.target.is_some(),
        (None, RowKey::Rotation(id)) => plan.rotation(id)?.is_some(),
        (None, _) => read_row(plan, key)?.is_some(),
    })
}

/// Checks that a new reference is to a rotation that exists in the scenario.
fn missing_rotation(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    plan: &Snapshot,
) -> Result<Option<Reason>> {
    let key = entry.entry.key;
    let (old, new) = (reference(key, entry.now.as_ref()), reference(key, entry.target.as_ref()));
    let is_new = new != old || (is_placed(key) && entry.target != entry.now);
    Ok(match new {
        Some(id) if is_new && !exists(scenario, RowKey::Rotation(id), plan)? => {
            Some(if is_placed(key) { Reason::Missing } else { Reason::MissingRotation(id) })
        }
        _ => None,
    })
}

/// Checks that a rule's airport, and the new airplanes of a rotation or period, exist in the scenario.
fn missing_owner(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    plan: &Snapshot,
) -> Result<Option<Reason>> {
    if let (RowKey::Rule(code, _), None, Some(_)) = (entry.entry.key, &entry.now, &entry.target) {
        return Ok(
            (!exists(scenario, RowKey::Airport(code), plan)?).then_some(Reason::MissingOwner)
        );
    }

    let kept = airplanes(entry.now.as_ref());
    for airplane in airplanes(entry.target.as_ref()).into_iter().filter(|it| !kept.contains(it)) {
        if !exists(scenario, RowKey::Airplane(airplane), plan)? {
            return Ok(Some(Reason::MissingAirplane(airplane)));
        }
    }
    Ok(None)
}

/// Checks that a deleted airport has no rule left, and a deleted airplane no rotation or period.
fn remaining_child(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    plan: &Snapshot,
) -> Result<Option<Reason>> {
    let (owner, Some(_), None) = (entry.entry.key, &entry.now, &entry.target) else {
        return Ok(None);
    };
    let stays = |child: &AppliedEntry| match owner {
        RowKey::Airplane(it) => airplanes(child.target.as_ref()).contains(&it),
        _ => child.target.is_some(),
    };

    let mut children = child_keys(plan, owner)?.into_iter();
    let remaining = children.find(|key| scenario.entry(*key).is_none_or(stays));
    remaining.map(|key| scenario.row_name(plan, key).map(Reason::RemainingChild)).transpose()
}

/// Checks that no leg or airplane still refers to a deleted rotation.
fn remaining_reference(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    plan: &Snapshot,
) -> Result<Option<Reason>> {
    let (RowKey::Rotation(id), Some(_), None) = (entry.entry.key, &entry.now, &entry.target) else {
        return Ok(None);
    };
    let refers = |it: &AppliedEntry| reference(it.entry.key, it.target.as_ref()) == Some(id);
    let mut legs = plan.rotation_legs(id)?.into_iter().map(|leg| RowKey::Leg(leg.id));
    if let Some(leg) = legs.find(|key| scenario.entry(*key).is_none_or(refers)) {
        return Ok(Some(Reason::StillNeeded(scenario.row_name(plan, leg)?)));
    }

    let assignment = match scenario.entry(RowKey::Assignment(id)) {
        Some(it) => it.target.clone(),
        None => read_row(plan, RowKey::Assignment(id))?,
    };
    let airplane = airplanes(assignment.as_ref()).first().copied();
    Ok(airplane.map(|it| Reason::StillNeeded(format!("airplane {it}"))))
}

/// The rotation and the times of a leg.
type Slot = (RotationId, BlockTime);

fn slot(row: Option<&RowState>) -> Option<Slot> {
    if let RowState::Leg(rotation, leg) = row? { Some(((*rotation)?, leg.block)) } else { None }
}

/// Rejects the legs that move into a slot which another leg moves into as well, or does not leave.
fn reject_overlaps(scenario: &mut AppliedScenario, plan: &Snapshot, limits: &Limits) -> Result<()> {
    let mut moves: Vec<(Slot, usize, LegId)> = Vec::new();
    for (place, it) in scenario.entries.iter().enumerate() {
        if let (RowKey::Leg(id), Some(to)) = (it.entry.key, slot(it.target.as_ref()))
            && slot(it.now.as_ref()) != Some(to)
        {
            moves.push((to, place, id));
        }
    }
    moves.sort_by_key(|((rotation, block), ..)| (*rotation, block.departure()));
    // Each element is an entry, and a leg that is in its way.
    let mut blocked: Vec<(usize, LegId)> = Vec::new();
    // For each leg that leaves its slot, the entries that depend on that.
    let mut waiting: BTreeMap<LegId, Vec<usize>> = BTreeMap::new();
    for ((rotation, block), place, id) in &moves {
        limits.check()?;
        for other in plan.legs_overlapping(*rotation, *block)?.iter().filter(|it| it.id != *id) {
            let leaves = |it: &AppliedEntry| slot(it.target.as_ref()) != slot(it.now.as_ref());
            if !scenario.entry(RowKey::Leg(other.id)).is_some_and(leaves) {
                blocked.push((*place, other.id));
                break;
            }
            waiting.entry(other.id).or_default().push(*place);
        }
    }
    reject_blocked(scenario, plan, blocked, &mut waiting, limits)?;
    // A leg that the plan blocks does not move, and is therefore in no other leg's way at its target.
    moves.retain(|(_, place, _)| scenario.entries[*place].conflict.is_none());
    let mut blocked = Vec::new();
    for of_rotation in moves.chunk_by(|one, next| one.0.0 == next.0.0) {
        let mut latest: Option<&(Slot, usize, LegId)> = None;
        for next @ ((_, block), place, id) in of_rotation {
            if let Some((_, other, other_id)) = latest.filter(|it| it.0.1.overlaps(*block)) {
                blocked.extend([(*place, *other_id), (*other, *id)]);
            }
            latest = latest.filter(|it| it.0.1.arrival() >= block.arrival()).or(Some(next));
        }
    }
    reject_blocked(scenario, plan, blocked, &mut waiting, limits)
}

/// Rejects the `blocked` entries, and those that are `waiting` for their legs to leave.
fn reject_blocked(
    scenario: &mut AppliedScenario,
    plan: &Snapshot,
    mut blocked: Vec<(usize, LegId)>,
    waiting: &mut BTreeMap<LegId, Vec<usize>>,
    limits: &Limits,
) -> Result<()> {
    while let Some((place, other)) = blocked.pop() {
        limits.check()?;
        let reason = Reason::Overlap(scenario.row_name(plan, RowKey::Leg(other))?);
        if let RowKey::Leg(id) = scenario.entries[place].entry.key {
            blocked.extend(waiting.remove(&id).into_iter().flatten().map(|place| (place, id)));
        }
        scenario.entries[place].reject(reason);
    }
    Ok(())
}
