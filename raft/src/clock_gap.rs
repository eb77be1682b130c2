//! Decides at startup whether a single node's clock is behind now, or was ahead earlier.
//!
//! The log has timestamps in the clock's future in both cases. A clock that was ahead also left a gap: the log reaches
//! up to the present, and then has no entry for a long time. A slow clock looks the same only if it reads a time at which
//! the database was idle for that long.

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::EntryReader;
use rotabase_engine::log::RowKind;
use rotabase_engine::position::{LogIndex, ShardId};

use crate::steady_clock::SteadyClock;
use crate::storage::shard_log::{ShardLog, read_row};

/// The shortest gap that counts as a jump of the clock: one week, in microseconds.
const GAP_MIN: i64 = 7 * 86_400_000_000;

/// Makes `clock` ignore the log's future timestamps if a gap separates them from the present.
pub(crate) fn distrust_beyond_gap(log: &ShardLog, clock: &SteadyClock) {
    let now = clock.wall();
    let beyond = now.saturating_add(GAP_MIN);
    // An unreadable entry is no evidence. The read that needs it reports the error.
    let last = |shard| last_time_before(log, ShardId(shard), beyond).ok().flatten();
    let before_gap = (0..log.shards()).filter_map(last).max();
    if before_gap.is_some_and(|time| time <= now || !clock.differ(time, now)) {
        clock.distrust_from(beyond);
    }
}

/// Returns the timestamp of the last local entry of a shard that precedes `limit`.
fn last_time_before(log: &ShardLog, shard: ShardId, limit: i64) -> Result<Option<i64>, StoreError> {
    let end = log.last(shard).map_or(0, |(last, _)| last.0 + 1);
    for index in (log.first_local(shard).0..end).rev() {
        let row = read_row(log, shard, LogIndex(index))?;
        if row.kind == RowKind::Events {
            let time = EntryReader::new(row.payload)?.timestamp().microseconds();
            if time < limit {
                return Ok(Some(time));
            }
        }
    }
    Ok(None)
}
