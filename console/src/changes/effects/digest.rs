//! Condenses the rows that a transaction changes, so that a save can be compared with its preview.
//!
//! Each run generates other ids for its new rows. The digest therefore omits them, and identifies a new rotation by its
//! name, its legs and its airplanes.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_database::internal::session::Session;
use rotabase_engine::schedule::{BlockTime, RotationId, RowKey, RowState, ScenarioEntry, UtcTime};
use rotabase_sheets::tables::POSITION_DESCRIPTION;
use uuid::Uuid;

use crate::error::SqlResult;
use crate::format::{Digest, checksum};

/// Returns the digest of both states of each row that the open transaction changes.
pub(super) async fn read(session: &mut Session) -> SqlResult<Digest> {
    let rows = session.collect_changed_rows(RowDigests::default(), RowDigests::add).await?;
    Ok(rows.unwrap_or_default().finish())
}

/// The digests of the rows read so far. Its size follows the number of changed rotations, not that of the legs.
#[derive(Default)]
struct RowDigests {
    /// The rows of all tables but `rotations`.
    others: Digest,
    /// Each rotation's own row, and the legs and airplanes that join or leave it.
    rotations: BTreeMap<RotationId, Digest>,
    new_rotations: BTreeSet<RotationId>,
}

impl RowDigests {
    fn add(&mut self, ScenarioEntry { key, before, after }: ScenarioEntry) {
        let is_new = before.is_none();
        let [mut before, mut after] = [before, after].map(|row| row.map(without_id_and_revision));
        let [old, new] = [&mut before, &mut after].map(take_rotation);
        reset_time_of_position(&mut after);
        let row = checksum(&(stable_key(key, is_new), before, after));

        if let RowKey::Rotation(id) = key {
            self.rotations.entry(id).or_default().add(&row);
            self.new_rotations.extend(is_new.then_some(id));
        } else if let RowKey::Assignment(id) = key {
            self.rotations.entry(id).or_default().add(&row);
        } else {
            self.others.add(&row);
        }

        for id in [old, new].into_iter().flatten().filter(|_| old != new) {
            self.rotations.entry(id).or_default().add(&(&row, new == Some(id)));
        }
    }

    fn finish(self) -> Digest {
        let mut digest = self.others;
        for (id, rotation) in &self.rotations {
            let stable_id = (!self.new_rotations.contains(id)).then_some(id);
            digest.add(&(stable_id, rotation));
        }
        digest
    }
}

/// Returns the key without the id that a new row may have generated.
fn stable_key(mut key: RowKey, is_new: bool) -> RowKey {
    match &mut key {
        RowKey::Leg(id) if is_new => id.0 = Uuid::nil(),
        RowKey::Rotation(id) | RowKey::Assignment(id) if is_new => id.0 = Uuid::nil(),
        RowKey::Period(id) if is_new => id.0 = Uuid::nil(),
        _ => {}
    }
    key
}

fn without_id_and_revision(mut row: RowState) -> RowState {
    match &mut row {
        RowState::Leg(_, leg) => leg.id.0 = Uuid::nil(),
        RowState::Period(periods) => {
            for (_, period) in periods {
                period.id.0 = Uuid::nil();
            }
        }
        // A filing contains the ids of its legs, and no preview shows it.
        RowState::Filing(filing) => drop(std::mem::take(filing)),
        _ => {}
    }
    row.with_revision(0)
}

/// Gives a position a fixed time. Its own is that of the import, which is later than that of the preview.
fn reset_time_of_position(row: &mut Option<RowState>) {
    let Some(RowState::Period(periods)) = row else { return };
    for (_, period) in periods {
        if period.description.as_deref() == Some(POSITION_DESCRIPTION)
            && let Some(time) = BlockTime::new(UtcTime(0), UtcTime(1))
        {
            period.time = time;
        }
    }
}

/// Removes and returns the rotation of a leg.
fn take_rotation(row: &mut Option<RowState>) -> Option<RotationId> {
    if let Some(RowState::Leg(rotation, _)) = row { rotation.take() } else { None }
}
