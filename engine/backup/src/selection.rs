//! Selects the log entries that belong to a recovery target, without splitting transactions.
//!
//! Timestamps need not ascend within a shard, so a point in time selects a set of entries rather than a log prefix.
//! Excluded entries become blank, and included entries keep their index. A multi-entry transaction is included if its
//! decision is. The selection can contain torn transactions, which the conversion of the restored log drops.

use std::collections::BTreeSet;

use rotabase_engine::entry::{Attempt, CommitStep};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_engine::timeline::Timeline;

/// The recovery target of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RecoveryTarget {
    /// The end of the backup.
    #[default]
    End,
    /// A point in time, inclusive, in microseconds since 2000-01-01 UTC.
    Instant(i64),
    /// A position token. Shards that the token omits are restored to the latest timestamp that it covers.
    Position(Positions),
}

/// A step that commits a transaction, and its location in the log.
#[derive(Clone, Debug)]
struct LoggedStep {
    shard: u16,
    index: u64,
    timestamp: u64,
    step: CommitStep,
}

/// The facts collected in the first pass over all entries.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    until: RecoveryTarget,
    /// Whether a position is read as the latest timestamp that it covers.
    pub(crate) is_by_time: bool,
    steps: Vec<LoggedStep>,
    /// The latest timestamp that the target position covers in the shards that it lists.
    latest_named: u64,
    /// The upper bound for timestamps, in microseconds.
    latest: Option<i64>,
    /// The log's timestamps that exceed `latest` or are within `ROOM_MICROSECONDS` below it. A restore may have to
    /// lower them, so that all timestamps stay in order and none exceeds `latest`.
    late: BTreeSet<u64>,
}

/// Timestamps this close below the upper bound are collected too. They may have to move back so that the later ones fit
/// below the bound.
const ROOM_MICROSECONDS: i64 = 1_000_000;

/// Returns the last raw timestamp within a microsecond.
fn end_of(microseconds: i64) -> u64 {
    Timestamp::from_microseconds(microseconds.saturating_add(1)).0.saturating_sub(1)
}

impl Survey {
    pub(crate) fn new(until: RecoveryTarget, latest: Option<i64>) -> Self {
        Self { until, latest, ..Self::default() }
    }

    /// Records a valid event entry.
    pub(crate) fn see(
        &mut self,
        shard: ShardId,
        index: u64,
        timestamp: Timestamp,
        step: CommitStep,
    ) {
        if let RecoveryTarget::Position(positions) = &self.until {
            let position = positions.get(shard);
            if position > Position::START && index <= position.index().0 {
                self.latest_named = self.latest_named.max(timestamp.0);
            }
        }
        if let Some(latest) = self.latest {
            let times = [Some(timestamp.0), step.attempt().map(|attempt| attempt.timestamp().0)];
            let about = end_of(latest.saturating_sub(ROOM_MICROSECONDS));
            self.late.extend(times.into_iter().flatten().filter(|time| *time > about));
        }
        if step.committed().is_some() {
            self.steps.push(LoggedStep { shard: shard.0, index, timestamp: timestamp.0, step });
        }
    }

    /// Computes the selection. Call this after all entries have been recorded.
    pub(crate) fn select(self) -> Selection {
        let rule = match &self.until {
            RecoveryTarget::End => Rule::All,
            RecoveryTarget::Instant(at) => Rule::Named(Positions::default(), end_of(*at)),
            RecoveryTarget::Position(_) if self.is_by_time => {
                Rule::Named(Positions::default(), self.latest_named)
            }
            RecoveryTarget::Position(positions) => {
                Rule::Named(positions.clone(), self.latest_named)
            }
        };
        let (mut decided, mut concluded) = (BTreeSet::new(), BTreeSet::new());
        for LoggedStep { shard, index, timestamp, step } in &self.steps {
            if rule.covers(*shard, *index, *timestamp) {
                let is_decision = matches!(step, CommitStep::Decision { .. });
                if is_decision { &mut decided } else { &mut concluded }.extend(step.attempt());
            }
        }
        let times = TimestampMap::new(self.latest.map_or(u64::MAX, end_of), self.late);
        Selection { rule, decided, concluded, times }
    }
}

#[derive(Debug)]
enum Rule {
    All,
    /// Selects by position in the listed shards, and up to the timestamp in the other shards.
    Named(Positions, u64),
}

impl Rule {
    /// Whether an entry's index and timestamp are within the recovery target.
    fn covers(&self, shard: u16, index: u64, timestamp: u64) -> bool {
        match self {
            Self::All => true,
            Self::Named(positions, latest) => match positions.get(ShardId(shard)) {
                Position::START => timestamp <= *latest,
                position => index <= position.index().0,
            },
        }
    }
}

/// The entries to restore and their new timestamps.
#[derive(Debug)]
pub(crate) struct Selection {
    rule: Rule,
    /// The multi-entry transactions whose commit decision is within the target.
    decided: BTreeSet<Attempt>,
    /// The multi-entry transactions with a commit outcome within the target.
    concluded: BTreeSet<Attempt>,
    times: TimestampMap,
}

/// Maps timestamps beyond the upper bound to consecutive values that end at the bound, preserving their order.
#[derive(Debug)]
struct TimestampMap {
    latest: u64,
    /// The timestamps that change, in ascending order.
    moved: Vec<u64>,
}

impl TimestampMap {
    fn new(latest: u64, late: BTreeSet<u64>) -> Self {
        let mut moved: Vec<u64> = late.into_iter().collect();
        if moved.last().is_none_or(|last| *last <= latest) {
            return Self { latest, moved: Vec::new() };
        }
        // Assign values downward from the bound, until a timestamp needs no move.
        let places = (0..=latest).rev();
        let taken =
            moved.iter().rev().zip(places).take_while(|(time, place)| **time > *place).count();
        moved.drain(..moved.len() - taken);
        Self { latest, moved }
    }

    fn of(&self, timestamp: Timestamp) -> Timestamp {
        if self.moved.first().is_none_or(|first| timestamp.0 < *first) {
            return timestamp;
        }
        let behind = self.moved.len() - 1 - self.moved.partition_point(|it| *it < timestamp.0);
        Timestamp(self.latest - u64::try_from(behind).expect("the value fits 64 bits"))
    }
}

impl Selection {
    /// Whether an entry is restored.
    pub(crate) fn takes(
        &self,
        shard: ShardId,
        index: u64,
        timestamp: Timestamp,
        step: &CommitStep,
    ) -> bool {
        let is_covered = self.rule.covers(shard.0, index, timestamp.0);
        let (Rule::Named(..), Some(attempt)) = (&self.rule, step.attempt()) else {
            return is_covered;
        };
        // Later entries of its shard may build on an outcome, even if the decision is missing.
        let is_needed = is_covered || matches!(step, CommitStep::Prepare { .. });
        self.decided.contains(&attempt) || (self.concluded.contains(&attempt) && is_needed)
    }

    /// Returns the number of events that the target position covers in the entry at `index`, or `None` if the position
    /// does not end in that entry. `timeline` is the entry's timeline.
    pub(crate) fn covered_events(
        &self,
        shard: ShardId,
        index: u64,
        timeline: Timeline,
    ) -> Option<usize> {
        let Rule::Named(positions, _) = &self.rule else { return None };
        let position = positions.get(shard);
        let is_last = position > Position::START && position.index().0 == index;
        is_last.then(|| timeline.to_internal(position).unwrap_or(position).ordinal() + 1)
    }

    /// Returns the restored timestamp of an entry or a commit attempt.
    pub(crate) fn time_of(&self, timestamp: Timestamp) -> Timestamp {
        self.times.of(timestamp)
    }
}

#[cfg(test)]
mod tests {
    use rotabase_engine::entry::EntryCounts;

    use super::*;

    fn attempt(number: u64) -> Attempt {
        Attempt::new(Timestamp(number), 1)
    }

    fn at(microseconds: i64) -> Timestamp {
        Timestamp::from_microseconds(microseconds)
    }

    fn prepare(number: u64) -> CommitStep {
        CommitStep::Prepare { attempt: attempt(number), deciding: ShardId(0) }
    }

    fn decision(number: u64) -> CommitStep {
        let parts = EntryCounts(vec![(ShardId(0), 1), (ShardId(1), 1)]);
        CommitStep::Decision { attempt: attempt(number), commit: true, parts }
    }

    fn outcome(number: u64, prepared: u64) -> CommitStep {
        let (prepared, parts) =
            (rotabase_engine::position::LogIndex(prepared), EntryCounts::default());
        CommitStep::Outcome { attempt: attempt(number), commit: true, prepared, parts }
    }

    #[test]
    fn time_target_selects_by_timestamp_and_keeps_transactions_whole() {
        let mut survey = Survey::new(RecoveryTarget::Instant(20), None);
        let entries = [
            (1, 1, at(25), prepare(1)), // this node's clock is ahead
            (0, 1, at(20), decision(1)),
            (1, 2, at(30), CommitStep::Events),
            (1, 3, at(20), outcome(1, 1)),
            (1, 4, at(15), prepare(2)),
            (0, 2, at(21), decision(2)),
        ];
        for (shard, index, time, step) in &entries {
            survey.see(ShardId(*shard), *index, *time, step.clone());
        }
        let selection = survey.select();
        let takes = |(shard, index, time, step): &(u16, u64, Timestamp, CommitStep)| {
            selection.takes(ShardId(*shard), *index, *time, step)
        };
        assert_eq!(entries.each_ref().map(takes), [true, true, false, true, false, false]);
    }

    #[test]
    fn outcome_without_a_decision_hides_no_later_entry() {
        let entries = [(1, prepare(1)), (2, outcome(1, 1)), (3, CommitStep::Events)];
        for until in [RecoveryTarget::End, RecoveryTarget::Instant(9)] {
            let mut survey = Survey::new(until, None);
            for (index, step) in &entries {
                survey.see(ShardId(1), *index, at(1), step.clone());
            }
            let selection = survey.select();
            assert!(entries.iter().all(|(index, step)| selection.takes(
                ShardId(1),
                *index,
                at(1),
                step
            )));
        }
    }

    #[test]
    fn position_target_restores_unlisted_shards_to_the_same_time() {
        let mut positions = Positions::default();
        positions.advance(ShardId(0), Position::end_of(rotabase_engine::position::LogIndex(2)));
        let mut survey = Survey::new(RecoveryTarget::Position(positions), None);
        let entries = [(0, 2, 20), (0, 3, 30), (1, 1, 20), (1, 2, 21)];
        for (shard, index, time) in entries {
            survey.see(ShardId(shard), index, at(time), CommitStep::Events);
        }
        let selection = survey.select();
        let taken = entries.map(|(shard, index, time)| {
            selection.takes(ShardId(shard), index, at(time), &CommitStep::Events)
        });
        assert_eq!(taken, [true, false, true, false]);
    }

    #[test]
    fn late_timestamps_are_clamped_in_order() {
        let mut survey = Survey::new(RecoveryTarget::End, Some(100));
        let late = end_of(100);
        let times = [10, late - 1, late, at(900).0, at(901).0];
        for time in times {
            survey.see(ShardId(0), 1, Timestamp(time), CommitStep::Events);
        }
        let selection = survey.select();
        let becomes = times.map(|time| selection.time_of(Timestamp(time)).0);
        assert_eq!(becomes, [10, late - 3, late - 2, late - 1, late]);
        assert!(becomes.iter().all(|time| Timestamp(*time).microseconds() <= 100));
    }
}
