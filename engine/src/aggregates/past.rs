//! Rebuilds an aggregate's state at an earlier position of its shard's log.

use std::ops::ControlFlow;

use super::{fold, read_entry, snapshot};
use crate::db::StoreError;
use crate::domain::Domain;
use crate::log::LogStore;
use crate::position::{Position, ShardId, Version};

/// Returns an aggregate's state and version after its applied events before `position`. The events of a two-phase commit
/// count at the position of their prepare.
pub fn state_before<D: Domain>(
    store: &LogStore,
    shard: ShardId,
    id: &D::Id,
    position: Position,
) -> Result<(D::State, Version), StoreError> {
    let mut aggregate = Vec::new();
    D::encode_id(id, &mut aggregate);
    let until = version_before(store, shard, &aggregate, position)?;

    let snapshot = snapshot::read::<D>(store.db(), store.families(), shard, id, &aggregate)?;
    let snapshot = snapshot.filter(|(_, version)| *version <= until);
    let (mut state, mut version) = snapshot.unwrap_or_else(|| (D::initial(id), Version(0)));

    let mut read = |index| read_entry(store, shard, index).map(|(entry, _)| entry);
    fold::<D>(store, (shard, &aggregate), (&mut state, &mut version), Some(until), &mut read)?;
    Ok((state, version))
}

fn version_before(
    store: &LogStore,
    shard: ShardId,
    aggregate: &[u8],
    position: Position,
) -> Result<Version, StoreError> {
    let mut before = Version(0);
    store.index().runs(shard, aggregate, Version(0), &mut |run| {
        for (version, ordinal) in run.events() {
            if Position::new(run.index, ordinal) >= position {
                return Ok(ControlFlow::Break(()));
            }
            before = version;
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(before)
}
