//! Finds the effect that events would have on violations, without storing them.

use std::collections::BTreeSet;

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event};

use super::finding::{Kind, Violation};
use super::fold::caches::FoldCaches;
use super::key::{Key, table};
use super::maintenance_rows::AirplaneMaintenance;
use super::overlay::Overlay;
use super::rows::{Range, ReadRows as _, Result};
use super::short_turn::ShortTurn;
use super::snapshot::Snapshot;
use super::uncommitted::fold_uncommitted;
use super::verdict::Identity;

/// The violations that events would add and end, identified as in verdicts.
#[derive(Debug)]
pub struct Trial {
    /// The new violations. Legs that begin to overlap count even if their ground time was too short before.
    pub added: Vec<Violation>,
    /// The violations that no longer exist.
    pub ended: BTreeSet<Identity>,
}

impl Snapshot {
    /// Applies events as [`Snapshot::with`] does, and returns only their effect on violations.
    pub fn trial(&self, events: &[(AggregateId, Version, Event)]) -> Result<Trial> {
        let mut added = Vec::new();
        let mut ended = Vec::new();
        let mut trial = self.trial_with(events, &mut |before, after| {
            added.extend(after.without(before).map(Violation::Maintenance));
            ended.extend(before.without(after).map(|it| Identity::of(&Violation::Maintenance(it))));
        })?;
        trial.added.extend(added);
        trial.ended.extend(ended);
        Ok(trial)
    }

    /// Returns the numbers of violations that [`Self::trial`] would list as added and as ended.
    pub fn trial_counts(&self, events: &[(AggregateId, Version, Event)]) -> Result<(usize, usize)> {
        let mut added = 0;
        let mut ended = 0;
        let trial = self.trial_with(events, &mut |before, after| {
            added += after.without(before).count();
            ended += before.without(after).count();
        })?;
        Ok((added + trial.added.len(), ended + trial.ended.len()))
    }

    /// Passes each affected airplane's maintenance violations before and after the events to `compare`, and returns the
    /// effect on the other kinds.
    fn trial_with(
        &self,
        events: &[(AggregateId, Version, Event)],
        compare: &mut dyn FnMut(&AirplaneMaintenance, &AirplaneMaintenance),
    ) -> Result<Trial> {
        let rows = Overlay::new(self.clone());
        let caches = &mut FoldCaches::default();
        let rows = fold_uncommitted(rows, self.newest(), events, caches, &mut |_| true)?;
        let changes = &rows.pending;
        let periods = Range::prefix(Key::table(table::MAINTENANCE));
        let periods: Vec<Key> = changes.range(&periods).map(|(key, _)| key.clone()).collect();
        for airplane in AirplaneMaintenance::read_changed(self, &rows, &periods) {
            let (before, after) = airplane?;
            compare(&before, &after);
        }
        let mut added = Vec::new();
        let mut ended = BTreeSet::new();
        let tables: Vec<_> =
            Kind::with_rows().map(|it| Range::prefix(Key::table(it.table))).collect();
        for (key, value) in tables.iter().flat_map(|table| changes.range(table)) {
            let was = self.get(key, |value| Violation::decode(key, value))?;
            ended.extend(was.as_ref().map(Identity::of));
            added.extend(value.map(|value| Violation::decode(key, value)).transpose()?);
        }
        let remaining: BTreeSet<Identity> = added.iter().map(Identity::of).collect();
        added.retain(|violation| {
            let overlaps = |it: ShortTurn| it.ground_time_microseconds < 0;
            matches!(violation, Violation::Turn(it) if it.short_turn().is_some_and(overlaps))
                || !ended.contains(&Identity::of(violation))
        });
        Ok(Trial { added, ended: &ended - &remaining })
    }
}
