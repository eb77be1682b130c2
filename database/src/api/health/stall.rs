//! Detects that statements would wait indefinitely, because the node makes no progress toward the positions that are
//! known to be committed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_queries::projection::{Folded, ProjectionStatus};

/// How long a shard may be behind without progress before the node is not ready.
pub(super) const STALL_MAX: Duration = Duration::from_secs(10);

/// The value that must change for a lagging shard to catch up.
#[derive(Debug, PartialEq, Eq)]
enum Progress {
    /// The local log lacks required entries.
    Log(Position),
    /// The log has them, but the projections have not applied them.
    Projections(Position, Folded),
}

/// The shards that are behind, each with the time of its last progress.
#[derive(Debug, Default)]
pub(super) struct Stalls {
    behind: BTreeMap<ShardId, (Progress, Instant)>,
}

impl Stalls {
    /// Compares the positions that statements may require with those of the log (`applied`) and of the projections.
    pub(super) fn observe(
        &mut self,
        required: &Positions,
        applied: &Positions,
        (shown, projections): (&Positions, &ProjectionStatus),
    ) {
        let mut before = std::mem::take(&mut self.behind);
        for (shard, position) in required.iter().filter(|(shard, it)| shown.get(*shard) < *it) {
            let progress = if applied.get(shard) < position {
                Progress::Log(applied.get(shard))
            } else {
                Progress::Projections(shown.get(shard), projections.folded)
            };
            let unchanged = before.remove(&shard).filter(|(earlier, _)| *earlier == progress);
            self.behind.insert(shard, unchanged.unwrap_or_else(|| (progress, Instant::now())));
        }
    }

    /// Describes a shard that has been behind without progress for too long.
    pub(super) fn stalled(&self) -> Option<String> {
        let mut behind = self.behind.iter();
        let (shard, (progress, _)) = behind.find(|(_, (_, since))| since.elapsed() >= STALL_MAX)?;
        let cause = match progress {
            Progress::Log(_) => "its log receives no entries",
            Progress::Projections(..) => "the projections apply no entries",
        };
        Some(format!("statements would wait for shard {shard}: {cause}"))
    }
}
