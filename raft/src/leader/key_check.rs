//! A leader task's side of [unique keys without locks](crate::transactions::unused_keys).

use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{CommitStep, EntryBuilder};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::LogIndex;

use super::LeaderTask;
use crate::transactions::unused_keys::UnusedKeys;

impl<D: Domain> LeaderTask<D> {
    /// Returns whether a statement may introduce its keys now.
    pub(super) fn are_unused(&self, UnusedKeys { keys, fences, index }: &UnusedKeys<D>) -> bool {
        let reservations = &self.shard.reservations;
        let is_fenced = !reservations.is_empty()
            && reservations.has_writer(fences)
            && !planted::has(Bug::KeyFenceIgnored);

        self.stored_keys.as_ref().is_some_and(|stored| stored.are_unused_after(keys, *index))
            && !is_fenced
            && !self.attempts.has_recovered()
    }

    /// Learns the log index of the entries that have been applied.
    pub(super) fn note_applied_index(&mut self) {
        let Some(stored) = &mut self.stored_keys else { return };
        let applied = self.shard.applied.lock();
        stored.note_applied(LogIndex(applied.log_id.map_or(0, |it| it.index)), applied.entries);
    }

    /// Remembers the keys of the entry under construction, except for the first `known` ones.
    pub(super) fn remember_open_entry(&mut self, known: usize) {
        if let Some(stored) = &mut self.stored_keys
            && !planted::has(Bug::OpenEntryKeysIgnored)
        {
            stored.remember(&self.entry.keys()[known..], self.speculation.sequence());
        }
    }

    /// Remembers the keys of a complete entry, which is the next to be proposed.
    pub(super) fn remember_keys_of(&mut self, entry: &EntryBuilder) {
        if let Some(stored) = &mut self.stored_keys {
            stored.remember(entry.keys(), self.speculation.sequence());
        }
    }

    /// Records that the keys of the next proposal are unknown, if it completes a two-phase commit with `events` events.
    pub(super) fn note_keys_of_step(&mut self, step: &CommitStep, events: usize) {
        if let Some(stored) = &mut self.stored_keys
            && events > 0
            && *step != CommitStep::Events
            && !planted::has(Bug::PreparedKeysIgnored)
        {
            stored.note_unknown_keys(self.speculation.sequence());
        }
    }
}
