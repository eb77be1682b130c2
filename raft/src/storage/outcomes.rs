//! Finds the outcome of a committed prepare. The event index names the prepare, which stores the events, but their
//! position and timestamp are those of the outcome.

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{Attempt, CommitStep, EntryReader};
use rotabase_engine::log::{LogRow, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;

use super::shard_log::{ShardLog, read_row};

/// The maximum size of one read of the search.
const READ_BYTES: Threshold = Threshold::new(1 << 20, 128);

/// Returns the entry with which the events in `held` took effect: its outcome if it is a prepare, and otherwise the
/// entry itself. The events must be in the event index.
pub(crate) fn effective_row(
    log: &ShardLog,
    shard: ShardId,
    held: &LogRow,
) -> Result<LogRow, StoreError> {
    let entry = EntryReader::new(held.payload.clone())?;
    let CommitStep::Prepare { attempt, deciding } = *entry.step() else { return Ok(held.clone()) };

    // The estimate only saves reads. It fails if the decision is in an unavailable part of the archive.
    let estimate = earliest_outcome(log, shard, held.index, attempt, deciding).ok().flatten();
    for start in estimate.into_iter().chain([LogIndex(held.index.0 + 1)]) {
        if let Some(outcome) = search(log, shard, held.index, start)? {
            return Ok(outcome);
        }
    }
    Err(StoreError::Corrupted(format!(
        "the prepare in log entry {} of shard {shard} has no outcome",
        held.index.0
    )))
}

/// Returns the index that the outcome has if no other write came between, provided that this node has the decision.
///
/// A shard logs all prepares of a transaction, and then their outcomes in the same order. Each outcome therefore follows
/// its prepare by at least their number, and the search can skip the other prepares of a large COPY.
fn earliest_outcome(
    log: &ShardLog,
    shard: ShardId,
    prepared: LogIndex,
    attempt: Attempt,
    deciding: ShardId,
) -> Result<Option<LogIndex>, StoreError> {
    let Some(decided) = log.index().decision(deciding, attempt)? else { return Ok(None) };
    let decision = EntryReader::new(read_row(log, deciding, decided)?.payload)?;
    let entries = decision.step().committed().map_or(0, |(_, parts)| parts.of(shard));

    let after_decision = if deciding == shard { decided.0 + 1 } else { 0 };
    Ok(Some(LogIndex(after_decision.max(prepared.0 + u64::from(entries)))))
}

/// Searches the log from `next` to its end. The outcome is usually near, so the reads start at one entry and double.
fn search(
    log: &ShardLog,
    shard: ShardId,
    prepared: LogIndex,
    mut next: LogIndex,
) -> Result<Option<LogRow>, StoreError> {
    let start = next;
    loop {
        let end = LogIndex(next.0 + 1 + (next.0 - start.0));
        let rows = log.read(shard, next..end, READ_BYTES.get())?;
        let Some(last) = rows.last() else { return Ok(None) };
        next = LogIndex(last.index.0 + 1);

        for row in rows.into_iter().filter(|row| row.kind == RowKind::Events) {
            let entry = EntryReader::new(row.payload.clone())?;
            if is_outcome_of(entry.step(), prepared)
                && !log.index().void_entries(shard)?.contains(&row.index)
            {
                return Ok(Some(row));
            }
        }
    }
}

/// Returns whether a step is the outcome of the prepare at the index `of`.
pub(crate) fn is_outcome_of(step: &CommitStep, of: LogIndex) -> bool {
    matches!(step, CommitStep::Outcome { prepared, .. } if *prepared == of)
}

#[cfg(test)]
mod tests {
    use rotabase_engine::entry::{EntryBuilder, EntryCounts};
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::log::Leader;
    use rotabase_engine::writer::WriteTask;

    use super::*;
    use crate::storage::memory::MemoryLog;
    use crate::storage::shard_log::resolve;

    const SHARD: ShardId = ShardId(0);

    /// Logs and applies steps with their sequence numbers. Returns the effective index for the entry `held_at`.
    fn effective_index(steps: &[(u64, CommitStep)], held_at: u64) -> Result<u64, StoreError> {
        let memory = MemoryLog::new(2);
        let log = memory.shard_log();
        let mut indexer = log.index().indexer(SHARD);
        for (index, (sequence, step)) in (0..).map(LogIndex).zip(steps) {
            let payload = EntryBuilder::new().finish_step(Timestamp(1), *sequence, step);
            let row = LogRow { index, leader: Leader::default(), kind: RowKind::Events, payload };
            let (rows, done) = (vec![row.clone()], Box::new(|_| ()));
            log.try_submit(WriteTask::Append { shard: SHARD, rows, done }).unwrap();
            indexer.apply(&row, resolve(&log, SHARD, &row)?.as_ref());
        }
        log.try_submit(WriteTask::Index(indexer.take().unwrap())).unwrap();

        Ok(effective_row(&log, SHARD, &read_row(&log, SHARD, LogIndex(held_at))?)?.index.0)
    }

    fn attempt() -> Attempt {
        Attempt::new(Timestamp(1), 1)
    }

    fn outcome(prepared: u64) -> CommitStep {
        let (prepared, parts) = (LogIndex(prepared), EntryCounts::default());
        CommitStep::Outcome { attempt: attempt(), commit: true, prepared, parts }
    }

    #[test]
    fn a_void_outcome_has_no_effect() {
        let prepare = CommitStep::Prepare { attempt: attempt(), deciding: ShardId(1) };
        let steps = [(0, prepare), (2, outcome(0)), (1, CommitStep::Events), (2, outcome(0))];

        assert_eq!(effective_index(&steps, 0).unwrap(), 3);
        assert_eq!(effective_index(&steps, 2).unwrap(), 2);
        assert!(matches!(effective_index(&steps[..3], 0), Err(StoreError::Corrupted(_))));
    }

    #[test]
    fn an_outcome_before_the_estimate_is_found() {
        let prepare = CommitStep::Prepare { attempt: attempt(), deciding: SHARD };
        let parts = EntryCounts(vec![(SHARD, 9)]);
        let decision = CommitStep::Decision { attempt: attempt(), commit: true, parts };

        assert_eq!(effective_index(&[(0, prepare), (1, decision), (2, outcome(0))], 0).unwrap(), 2);
    }
}
