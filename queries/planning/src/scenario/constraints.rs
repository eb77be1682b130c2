//! Puts the entries in conflict whose rows would break a constraint.
//!
//! A rejected entry leaves the plan's row in place, which can break further constraints. One pass suffices,
//! because no check can invalidate an earlier one: new references come first, then moved legs, and deletions last.
//! In a merge, [`moves`] checks each assignment and each moved period by itself.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{BlockTime, LegId, RotationId, RowKey, RowState};
use rotabase_engine::sort::SharedSort as _;
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::conflict::Reason;
use super::rows::subject_of;
use super::{AppliedEntry, AppliedScenario, moves};
use crate::undo::fields::Tolerance;
use crate::undo::{Limits, obstacle};

/// Finds the reason why an entry breaks one constraint.
type Check = fn(&AppliedScenario, &AppliedEntry, &Snapshot) -> Result<Option<Reason>>;

/// Rejects entries until the remaining ones satisfy all constraints.
pub(super) fn enforce(
    scenario: &mut AppliedScenario,
    plan: &Snapshot,
    tolerance: Tolerance,
    limits: &Limits,
) -> Result<()> {
    let merges = tolerance == Tolerance::Merge;
    reject_all(scenario, plan, missing_rotation, limits)?;
    if merges {
        moves::hold_back(scenario, plan, limits)?;
    }
    reject_all(scenario, plan, missing_owner, limits)?;
    reject_overlaps(scenario, plan, limits)?;
    reject_all(scenario, plan, remaining_child, limits)?;
    if merges {
        moves::apply_assignments(scenario, limits)?;
    }
    reject_all(scenario, plan, remaining_reference, limits)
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

/// Returns the rotations that a leg or an airplane refers to.
pub(super) fn references(row: Option<&RowState>) -> &[RotationId] {
    match row {
        Some(RowState::Leg(rotation, _)) => rotation.as_slice(),
        Some(RowState::Airplane { rotations, .. }) => rotations,
        _ => &[],
    }
}

/// Returns whether a rotation exists in the scenario.
pub(super) fn has_rotation(
    scenario: &AppliedScenario,
    id: RotationId,
    plan: &Snapshot,
) -> Result<bool> {
    Ok(match scenario.entry(RowKey::Rotation(id)) {
        Some(rotation) => rotation.target.is_some(),
        None => plan.rotation(id)?.is_some(),
    })
}

/// Checks that a new reference is to a rotation that exists in the scenario.
fn missing_rotation(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    plan: &Snapshot,
) -> Result<Option<Reason>> {
    let kept = references(entry.now.as_ref());
    for id in references(entry.target.as_ref()).iter().filter(|id| kept.binary_search(id).is_err())
    {
        if !has_rotation(scenario, *id, plan)? {
            return Ok(Some(Reason::MissingRotation(*id)));
        }
    }
    Ok(None)
}

/// Checks that a new maintenance period or rule belongs to an airplane or airport that exists in the scenario.
fn missing_owner(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    _: &Snapshot,
) -> Result<Option<Reason>> {
    let owner = match (entry.entry.key, &entry.now, &entry.target) {
        (RowKey::Rule(code, _), None, Some(_)) => RowKey::Airport(code),
        (RowKey::Period(registration, _), None, Some(_)) => RowKey::Airplane(registration),
        _ => return Ok(None),
    };
    let exists = match scenario.entry(owner) {
        Some(owner) => owner.target.is_some(),
        None => scenario.states[&subject_of(owner)].owner().is_some(),
    };
    Ok((!exists).then_some(Reason::MissingOwner))
}

/// Checks that a deleted airport or airplane has no child row left.
fn remaining_child(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    _: &Snapshot,
) -> Result<Option<Reason>> {
    let owner = entry.entry.key;
    if entry.target.is_some() || owner.child().is_some() {
        return Ok(None);
    }
    let stays = |key: &RowKey| scenario.entry(*key).is_none_or(|it| it.target.is_some());
    let remaining =
        scenario.states[&subject_of(owner)].child_keys(owner).filter(stays).find_map(RowKey::child);
    Ok(remaining.map(Reason::RemainingChild))
}

/// Checks that no leg or airplane of the plan still refers to a deleted rotation.
fn remaining_reference(
    scenario: &AppliedScenario,
    entry: &AppliedEntry,
    plan: &Snapshot,
) -> Result<Option<Reason>> {
    let (RowKey::Rotation(id), Some(_), None) = (entry.entry.key, &entry.now, &entry.target) else {
        return Ok(None);
    };
    let refers = |it: &AppliedEntry| references(it.target.as_ref()).binary_search(&id).is_ok();
    let stays = |key: &RowKey| scenario.entry(*key).is_none_or(refers);
    let legs = plan.rotation_legs(id)?.into_iter().map(|leg| RowKey::Leg(leg.id));
    let airplanes =
        plan.airplanes_of_rotation(id)?.into_iter().map(|it| RowKey::Airplane(it.registration));
    let user = match legs.chain(airplanes).find(stays) {
        Some(RowKey::Leg(leg)) => scenario.leg_name(plan, leg)?,
        Some(airplane) => format!("airplane {airplane}"),
        None => return Ok(None),
    };
    Ok(Some(Reason::StillNeeded(user)))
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
    moves.sort_shared_by_key(|((rotation, block), ..)| (*rotation, block.departure()));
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
        let reason = Reason::Overlap(scenario.leg_name(plan, other)?);
        if let RowKey::Leg(id) = scenario.entries[place].entry.key {
            blocked.extend(waiting.remove(&id).into_iter().flatten().map(|place| (place, id)));
        }
        scenario.entries[place].reject(reason);
    }
    Ok(())
}

impl AppliedScenario {
    fn leg_name(&self, plan: &Snapshot, id: LegId) -> Result<String> {
        if let Some(entry) = self.entry(RowKey::Leg(id)) {
            return Ok(entry.name());
        }
        Ok(plan.leg(id)?.map_or_else(|| format!("leg {id}"), |row| obstacle::leg(&row.leg)))
    }
}
