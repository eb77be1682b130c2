//! Reads the shards' logs up to the horizon, and merges them by timestamp.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_projection::rows::Result;

use crate::subscription::check::TransactionMark;
use crate::subscription::delivered::Delivered;
use crate::subscription::token::PositionRange;

/// The number of ranges at which a shard is read first, regardless of timestamps. This keeps tokens short when an entry
/// with a future timestamp would otherwise hold back its shard.
const SHARD_RANGES_MAX: usize = 16;

/// The consecutive events of one transaction in one log entry.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) committed: CommittedEntry,
    /// Never empty.
    pub(super) ordinals: Range<usize>,
}

impl Run {
    /// Splits an entry into its runs.
    pub(super) fn all_of(committed: &CommittedEntry) -> Vec<Self> {
        let entry = &committed.entry;
        let transaction = |metadata: u16| {
            // Events without a transaction id belong together if they share their metadata.
            entry.metadata.get(usize::from(metadata)).and_then(|it| it.transaction).ok_or(metadata)
        };
        let (mut runs, mut current) = (Vec::<Self>::new(), None);
        for (ordinal, event) in entry.events.iter().enumerate() {
            let id = Some(transaction(event.metadata));
            match runs.last_mut() {
                Some(run) if id == current => run.ordinals.end += 1,
                _ => {
                    let ordinals = ordinal..ordinal + 1;
                    runs.push(Self { committed: committed.clone(), ordinals });
                }
            }
            current = id;
        }
        runs
    }

    /// Returns the run's positions. The last run of an entry extends to the entry's end.
    pub(super) fn range(&self) -> PositionRange {
        let CommittedEntry { shard, index, ref entry } = self.committed;
        let after = match self.ordinals.start.checked_sub(1) {
            Some(previous) => Position::new(index, previous),
            None => before_entry(index),
        };
        let is_last = self.ordinals.end == entry.events.len();
        let last = if is_last { Position::end_of(index) } else { self.last_event() };
        PositionRange { shard, after, last }
    }

    pub(super) fn is_in(&self, delivered: &Delivered) -> bool {
        delivered.contains(self.committed.shard, self.last_event())
    }

    fn last_event(&self) -> Position {
        Position::new(self.committed.index, self.ordinals.end - 1)
    }
}

/// Returns the position that covers all entries before `index`.
pub(super) fn before_entry(index: LogIndex) -> Position {
    Position::end_of(LogIndex(index.0.saturating_sub(1)))
}

/// The part of a shard's log that is read but not yet delivered.
#[derive(Debug, Default)]
struct ShardQueue {
    /// The runs in log order, from the first undelivered one.
    runs: VecDeque<Run>,
    /// The number of `runs` that [`MergedLog::next_run`] has returned.
    returned: usize,
    read_to: LogIndex,
}

/// The undelivered runs of all shards. It buffers one read of the feed per shard, and the returned runs.
#[derive(Debug)]
pub(super) struct MergedLog {
    feed: Arc<dyn Feed>,
    horizon: Positions,
    delivered: Delivered,
    queues: Vec<ShardQueue>,
}

impl MergedLog {
    pub(super) fn new(feed: Arc<dyn Feed>, delivered: Delivered) -> Self {
        let queues = (0..feed.shards()).map(|_| ShardQueue::default()).collect();
        let mut log = Self { feed, horizon: Positions::default(), delivered, queues };
        log.shards().for_each(|shard| log.advance_prefix(shard));
        log
    }

    pub(super) fn feed(&self) -> &dyn Feed {
        &*self.feed
    }

    pub(super) fn delivered(&self) -> &Delivered {
        &self.delivered
    }

    pub(super) fn extend_horizon(&mut self, horizon: &Positions) {
        self.horizon.merge(horizon);
    }

    /// Returns whether every run up to the horizon has been returned.
    pub(super) fn is_at_horizon(&self) -> bool {
        self.shards().zip(&self.queues).all(|(shard, queue)| {
            queue.returned == queue.runs.len() && queue.read_to >= self.horizon.get(shard).index()
        })
    }

    /// Returns the next run of the shard whose next run is oldest, or `None` at the horizon.
    pub(super) fn next_run(&mut self) -> Result<Option<Run>> {
        let mut oldest = None;
        for shard in self.shards() {
            self.fill(shard)?;
            let queue = &self.queues[usize::from(shard.0)];
            let Some(run) = queue.runs.get(queue.returned) else { continue };
            let has_few_ranges = self.delivered.ranges_in(shard) < SHARD_RANGES_MAX;
            let rank = (has_few_ranges, run.committed.entry.timestamp, shard);
            oldest = Some(oldest.map_or(rank, |oldest| rank.min(oldest)));
        }
        let Some((.., shard)) = oldest else { return Ok(None) };
        let queue = &mut self.queues[usize::from(shard.0)];
        queue.returned += 1;
        Ok(queue.runs.get(queue.returned - 1).cloned())
    }

    /// Records that a part of a transaction is delivered.
    pub(super) fn deliver(&mut self, range: PositionRange, transaction: TransactionMark) {
        self.delivered.add_events(range, transaction);
        self.advance_prefix(range.shard);
    }

    fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.feed.shards()).map(ShardId)
    }

    /// Reads a shard until it has a run to return or reaches the horizon.
    fn fill(&mut self, shard: ShardId) -> Result<()> {
        let horizon = self.horizon.get(shard).index();
        loop {
            let queue = &mut self.queues[usize::from(shard.0)];
            if queue.returned < queue.runs.len() || queue.read_to >= horizon {
                return Ok(());
            }
            let mut entries = Vec::new();
            let read_to = self.feed.read(shard, queue.read_to, &mut entries)?.min(horizon);
            if read_to <= queue.read_to {
                return Ok(());
            }
            let visible = entries.iter().filter(|committed| committed.index <= read_to);
            queue.runs.extend(visible.flat_map(Run::all_of));
            queue.read_to = read_to;
            self.advance_prefix(shard);
        }
    }

    /// Drops a shard's leading delivered runs, and extends the prefix over the entries without events that follow.
    fn advance_prefix(&mut self, shard: ShardId) {
        let queue = &mut self.queues[usize::from(shard.0)];
        while queue.runs.front().is_some_and(|run| run.is_in(&self.delivered)) {
            queue.runs.pop_front();
            queue.returned = queue.returned.saturating_sub(1);
        }
        let next = queue.runs.front().map(|run| run.range().after);
        let last = next.unwrap_or(Position::end_of(queue.read_to));
        self.delivered.add(PositionRange { shard, after: Position::START, last });
        // Skip the entries that were delivered before they were read.
        let prefix = self.delivered.prefix(shard);
        let is_at_end = prefix == Position::end_of(prefix.index());
        let complete = if is_at_end { prefix } else { before_entry(prefix.index()) };
        queue.read_to = queue.read_to.max(complete.index());
    }
}
