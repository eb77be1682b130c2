//! Finds the effect that events would have on violations, without storing them.

use std::collections::BTreeSet;

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event};

use super::finding::Finding;
use super::fold::caches::FoldCaches;
use super::overlay::Overlay;
use super::rows::{ReadRows as _, Result};
use super::snapshot::Snapshot;
use super::uncommitted::fold_uncommitted;
use super::verdict::Identity;

/// The violations that events would add and end, identified as in verdicts.
#[derive(Debug)]
pub struct Trial {
    /// The new violations. Legs that begin to overlap count even if their ground time was too short before.
    pub added: Vec<Finding>,
    /// The violations that no longer exist.
    pub ended: BTreeSet<Identity>,
}

impl Snapshot {
    /// Applies events as [`Snapshot::with`] does, and returns only their effect on violations.
    pub fn trial(&self, events: &[(AggregateId, Version, Event)]) -> Result<Trial> {
        let (rows, caches) = (Overlay::new(self.clone()), &mut FoldCaches::default());
        let changes = fold_uncommitted(rows, self.newest(), events, caches)?.pending;
        let (mut added, mut ended) = (Vec::new(), BTreeSet::new());
        for (key, value) in changes.range(&Finding::stored()) {
            let was = self.get(key, |value| Finding::decode(key, value))?;
            ended.extend(was.as_ref().map(Identity::of));
            added.extend(value.map(|value| Finding::decode(key, value)).transpose()?);
        }
        let remaining: BTreeSet<Identity> = added.iter().map(Identity::of).collect();
        added.retain(|finding| {
            matches!(finding, Finding::GroundTime(it) if it.ground_time_microseconds < 0)
                || !ended.contains(&Identity::of(finding))
        });
        Ok(Trial { added, ended: &ended - &remaining })
    }
}
