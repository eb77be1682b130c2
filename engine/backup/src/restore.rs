//! Produces the log of a restored database from a backup, up to a recovery target.

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{Attempt, CommitStep, Entry, EntryReader, restamp};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{Leader, LogRow, RowKind};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::timeline::{NEW_ENTRY_EVENTS_MAX, Timeline};

use crate::catalog::{self, SelectedCatalog};
use crate::error::BackupError;
use crate::progress::ShardProgress;
use crate::reader::Backup;
use crate::selection::{RecoveryTarget, Selection, Survey};

/// The parameters of a restore.
#[derive(Clone, Debug, Default)]
pub struct RestoreTarget {
    /// The recovery target.
    pub until: RecoveryTarget,
    /// Whether `until` is a position from `SHOW rotabase.barrier`. Other positions can cover each shard up to a different
    /// time, so a restore takes all shards up to the latest of those times.
    pub is_barrier: bool,
    /// The revision of the roles and views, if the target is a position token that contains one.
    pub revision: Option<u64>,
    /// An upper bound for timestamps, in microseconds since 2000-01-01 UTC. Later timestamps are moved back to it,
    /// which repairs a log written while a clock was ahead.
    pub latest_time: Option<i64>,
}

/// The result of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreSummary {
    /// The number of committed events.
    pub events: u64,
    /// The latest timestamp in the restored log, in microseconds since 2000-01-01 UTC.
    pub last: Option<i64>,
    /// The stored roles and views for the recovery target.
    #[doc(hidden)]
    pub catalog: Option<SelectedCatalog>,
}

/// The state of rewriting one shard's log during a restore.
#[derive(Debug, Default)]
struct Rewritten {
    /// The progress in the backup's log.
    before: ShardProgress,
    /// The progress in the restored log.
    after: ShardProgress,
    /// Whether the restored log lacks events of the entries so far.
    has_diverged: bool,
    /// The leader that is recorded for all entries from the first omitted event onward.
    fork: Option<Leader>,
}

impl Backup {
    /// Passes the log entries of the restored database to `write`, in order within each shard. The logs may
    /// contain torn transactions.
    pub async fn restore(
        &self,
        wanted: &RestoreTarget,
        write: impl FnMut(ShardId, Vec<LogRow>) -> Result<(), StoreError>,
    ) -> Result<RestoreSummary, BackupError> {
        self.restore_rows(wanted, None, write).await
    }

    /// Like [`Backup::restore`], but starts a new [`Timeline`] at the first entry of each shard that loses events. A
    /// position that covers such events is then invalid in the restored database. `random` selects the timeline.
    pub async fn restore_as_fork(
        &self,
        wanted: &RestoreTarget,
        random: u64,
        write: impl FnMut(ShardId, Vec<LogRow>) -> Result<(), StoreError>,
    ) -> Result<RestoreSummary, BackupError> {
        self.restore_rows(wanted, Some(random), write).await
    }

    async fn restore_rows(
        &self,
        wanted: &RestoreTarget,
        fork_random: Option<u64>,
        mut write: impl FnMut(ShardId, Vec<LogRow>) -> Result<(), StoreError>,
    ) -> Result<RestoreSummary, BackupError> {
        self.refuse_beyond_end(&wanted.until)?;
        let selection = self.survey(wanted).await?.select();

        let mut shards: Vec<Rewritten> = (0..self.shards()).map(|_| Rewritten::default()).collect();
        self.each(|shard, rows| {
            let rewritten = &mut shards[usize::from(shard.0)];
            let mut out = Vec::with_capacity(rows.len());
            for row in rows {
                let mut row = rewritten.rewrite(shard, row, &selection)?;
                if let Some(random) = fork_random.filter(|_| rewritten.has_diverged) {
                    let term = Timeline::fork(row.leader.term, random);
                    row.leader = *rewritten.fork.get_or_insert(Leader { term, ..row.leader });
                }

                rewritten.after.take(&row)?;
                out.push(row);
            }

            Ok(write(shard, out)?)
        })
        .await?;

        let latest = shards.iter().map(|shard| shard.after.latest).max().filter(|it| *it > 0);
        let last = latest.map(|latest| Timestamp(latest).microseconds());
        let events = shards.iter().map(|shard| shard.after.events).sum();
        let catalog = catalog::select(&self.catalogs(), wanted, last)?;
        Ok(RestoreSummary { events, last, catalog })
    }

    fn refuse_beyond_end(&self, until: &RecoveryTarget) -> Result<(), BackupError> {
        let out_of_reach = |reason: &str| Err(BackupError::OutOfReach(reason.to_owned()));
        match until {
            RecoveryTarget::Instant(at) if self.at().is_none_or(|end| *at > end) => out_of_reach(
                "the backup ends before the requested time: run `rotabase backup` again first",
            ),
            RecoveryTarget::Position(positions)
                if let Some((shard, _)) = positions
                    .iter()
                    .find(|(shard, at)| shard.0 >= self.shards() && *at > Position::START) =>
            {
                let shards = self.shards();
                Err(other_history(&format!(
                    "it names shard {shard}, but the database has {shards} shards"
                )))
            }
            RecoveryTarget::Position(positions) if !self.positions().covers(&whole(positions)) => {
                out_of_reach("the backup ends before the requested position")
            }
            _ => Ok(()),
        }
    }

    async fn survey(&self, wanted: &RestoreTarget) -> Result<Survey, BackupError> {
        let until = if wanted.until == RecoveryTarget::End { &self.end } else { &wanted.until };
        let mut survey = Survey::new(until.clone(), wanted.latest_time);
        survey.is_by_time = !wanted.is_barrier && self.shards() > 1;
        let mut shards = vec![ShardProgress::default(); usize::from(self.shards())];
        self.each(|shard, rows| {
            for row in rows {
                if let RecoveryTarget::Position(positions) = &wanted.until {
                    check_history(shard, positions.get(shard), &row)?;
                }
                if let Some((timestamp, step)) = shards[usize::from(shard.0)].take(&row)? {
                    survey.see(shard, row.index.0, timestamp, step);
                }
            }
            Ok(())
        })
        .await?;
        Ok(survey)
    }
}

/// Fails if `position` is at the entry `row`, but was issued in another history.
fn check_history(shard: ShardId, position: Position, row: &LogRow) -> Result<(), BackupError> {
    if position.index() != row.index || row.index == LogIndex(0) {
        return Ok(());
    }
    let internal = Timeline::of_term(row.leader.term).to_internal(position);
    // An outcome takes its events from its prepare, so only the limit of all entries applies to it.
    let events = || match EntryReader::new(row.payload.clone()) {
        Ok(entry) if matches!(entry.step(), CommitStep::Outcome { .. }) => NEW_ENTRY_EVENTS_MAX,
        Ok(entry) => entry.len(),
        Err(_) => 0,
    };
    match internal {
        Some(at)
            if at == Position::end_of(row.index)
                || at.ordinal() == 0
                || at.ordinal() < events() =>
        {
            Ok(())
        }
        _ => Err(other_history(&format!(
            "{shard}:{position} was issued before or after a restore, promotion or recovery"
        ))),
    }
}

fn other_history(reason: &str) -> BackupError {
    BackupError::OutOfReach(format!(
        "the position does not belong to the history in this backup: {reason}"
    ))
}

/// Resets the event ordinals in `positions`, so that only log indexes are compared.
fn whole(positions: &Positions) -> Positions {
    let mut whole = Positions::default();
    for (shard, position) in positions.iter() {
        whole.advance(shard, Position::new(position.index(), 0));
    }
    whole
}

impl Rewritten {
    /// Converts an entry of the backup into the restored entry: unchanged, blank, truncated or restamped.
    fn rewrite(
        &mut self,
        shard: ShardId,
        row: LogRow,
        selection: &Selection,
    ) -> Result<LogRow, BackupError> {
        let seen = self.before.take(&row)?;
        if row.kind != RowKind::Events {
            return Ok(row);
        }

        let Some((timestamp, step)) = seen else { return Ok(empty(row)) };
        if !selection.takes(shard, row.index.0, timestamp, &step) {
            self.has_diverged |= step.takes_effect();
            return Ok(empty(row));
        }

        let corrupt = |error: &dyn std::fmt::Display| {
            BackupError::Corrupt(format!("log entry {} of shard {shard}: {error}", row.index.0))
        };
        let mut payload = row.payload.clone();
        let timeline = Timeline::of_term(row.leader.term);
        if let (Some(events), CommitStep::Events) =
            (selection.covered_events(shard, row.index.0, timeline), &step)
        {
            payload = beginning(payload, events).map_err(|error| corrupt(&error))?;
            self.has_diverged |= payload.len() < row.payload.len();
        }

        let sequence = self.after.entries;
        let time = selection.time_of(timestamp);
        if time != timestamp || sequence != self.before.entries - 1 {
            let attempt = |attempt: Attempt| attempt.at(selection.time_of(attempt.timestamp()));
            payload =
                restamp(&payload, time, sequence, attempt).map_err(|error| corrupt(&error))?;
        }

        Ok(LogRow { payload, ..row })
    }
}

/// Returns a blank entry that replaces an excluded one at the same index.
fn empty(row: LogRow) -> LogRow {
    LogRow { kind: RowKind::Blank, payload: Bytes::new(), ..row }
}

/// Truncates an entry to its first `events` events, plus the rest of the last event's transaction.
fn beginning(payload: Bytes, events: usize) -> Result<Bytes, String> {
    let entry = Entry::decode_verified(payload.clone()).map_err(|error| error.to_string())?;
    let transaction = |number: usize| {
        let metadata = usize::from(entry.events.at(number).metadata);
        entry.metadata.get(metadata).and_then(|metadata| metadata.transaction)
    };
    let mut count = events.min(entry.events.len());
    while count > 0
        && count < entry.events.len()
        && transaction(count).is_some()
        && transaction(count) == transaction(count - 1)
    {
        count += 1;
    }
    if count == entry.events.len() {
        return Ok(payload);
    }
    entry.encode_first(count).map_err(|error| error.to_string())
}
