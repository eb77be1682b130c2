//! Condenses the rows that a transaction changes, so that a save can be compared with its preview.
//!
//! Each run generates other ids for its new rows. The digest therefore omits them, and identifies a new rotation by its
//! name, its legs and its airplanes.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_database::session::{Session, offload};
use rotabase_engine::schedule::{ChildRow, RotationId, RowKey, RowState, ScenarioEntry};
use uuid::Uuid;

use crate::error::SqlResult;
use crate::format::Digest;

/// The most events whose rows are held in memory. A larger change has an empty digest, and only its counts are compared.
const EVENTS_MAX: usize = 500_000;

/// Returns the digest of both states of each row that the open transaction changes.
pub(super) async fn read(session: &mut Session) -> SqlResult<Digest> {
    let rows = session.changed_rows(EVENTS_MAX).await?.unwrap_or_default();
    Ok(offload::run_if_large(rows.len(), || of_rows(rows)))
}

fn of_rows(rows: Vec<ScenarioEntry>) -> Digest {
    let mut new_rotations = BTreeMap::new();
    for row in &rows {
        if let (RowKey::Rotation(id), None) = (row.key, &row.before) {
            new_rotations.insert(id, Digest::default());
        }
    }

    let mut digest = Digest::default();
    for ScenarioEntry { key, before, after } in rows {
        let [mut before, mut after] = [before, after].map(|row| row.map(without_id_and_revision));

        // An airplane's unchanged assignments are no part of the preview.
        let [old, new] = [&mut before, &mut after].map(take_rotations);
        let row = (stable_key(key, before.is_none()), before, after);
        let own = if let RowKey::Rotation(id) = key { new_rotations.get_mut(&id) } else { None };
        own.unwrap_or(&mut digest).add(&row);

        for id in old.symmetric_difference(&new) {
            match new_rotations.get_mut(id) {
                Some(rotation) => rotation.add(&row),
                None => digest.add(&(&row, id, new.contains(id))),
            }
        }
    }

    for rotation in new_rotations.values() {
        digest.add(rotation);
    }
    digest
}

/// Returns the key without the id that a new row may have generated.
fn stable_key(mut key: RowKey, is_new: bool) -> RowKey {
    match &mut key {
        RowKey::Leg(id) if is_new => id.0 = Uuid::nil(),
        RowKey::Rotation(id) if is_new => id.0 = Uuid::nil(),
        RowKey::Period(_, id) if is_new => id.0 = Uuid::nil(),
        _ => {}
    }
    key
}

fn without_id_and_revision(mut row: RowState) -> RowState {
    match &mut row {
        RowState::Leg(_, leg) => leg.id.0 = Uuid::nil(),
        RowState::Child(ChildRow::Period(period)) => period.id.0 = Uuid::nil(),
        // A filing contains the ids of its legs, and no preview shows it.
        RowState::Filing(filing) => drop(std::mem::take(filing)),
        _ => {}
    }
    row.with_revision(0)
}

/// Removes and returns the rotations to which a row refers.
fn take_rotations(row: &mut Option<RowState>) -> BTreeSet<RotationId> {
    match row {
        Some(RowState::Leg(rotation, _)) => rotation.take().into_iter().collect(),
        Some(RowState::Airplane { rotations, .. }) => rotations.drain(..).collect(),
        _ => BTreeSet::new(),
    }
}
