//! What the sessions of a node were told is stored: every one of them has to see it.
//!
//! Mostly it is known up to where in the logs that reaches. Who is told that a key is taken, or that another session was
//! faster, hears of something that may stand anywhere, and so did those who were told something before the node was
//! started among others: then whoever reads next asks the leaders.

use std::sync::atomic::{AtomicU64, Ordering};

use rotabase_engine::position::{Positions, SharedPositions};
use rotabase_queries::error::Result;
use rotabase_queries::projection::Projections;

/// What sessions were acknowledged.
#[derive(Debug)]
pub(crate) struct Acknowledged {
    positions: SharedPositions,
    /// How often somebody has heard of what others have stored.
    heard: AtomicU64,
    /// How much of that the positions cover.
    found: AtomicU64,
}

impl Acknowledged {
    /// Covers `before`; unless that is `all` that was told before the start, the leaders are asked for the rest.
    pub(crate) fn new(shards: u16, before: &Positions, all: bool) -> Self {
        let positions = SharedPositions::start(shards);
        positions.merge(before);
        Self { positions, heard: AtomicU64::new(u64::from(!all)), found: AtomicU64::new(0) }
    }

    /// A session is about to be told that everything up to there is stored.
    pub(crate) fn note(&self, positions: &Positions) {
        self.positions.merge(positions);
    }

    /// A session is about to be told of something that others have stored.
    pub(crate) fn note_others(&self) {
        self.heard.fetch_add(1, Ordering::AcqRel);
    }

    /// Up to where it reaches, as far as that is known.
    pub(crate) fn positions(&self) -> Positions {
        self.positions.get()
    }

    /// Whether the projections show all of it, or do once they have folded what is missing. Cheap.
    pub(crate) fn is_shown(&self, projections: &Projections) -> bool {
        self.found.load(Ordering::Acquire) >= self.heard.load(Ordering::Acquire)
            && projections.catch_up_with(&self.positions)
    }

    /// Up to where all of it reaches; `barrier` asks the leaders, if that has to be.
    pub(crate) async fn all(
        &self,
        barrier: impl Future<Output = Result<Positions>>,
    ) -> Result<Positions> {
        let heard = self.heard.load(Ordering::Acquire);
        if self.found.load(Ordering::Acquire) < heard {
            self.positions.merge(&barrier.await?);
            self.found.fetch_max(heard, Ordering::AcqRel);
        }
        Ok(self.positions.get())
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use rotabase_engine::position::{LogIndex, Position, ShardId};
    use rotabase_queries::error::{SqlError, SqlState};

    use super::*;

    fn at(index: u64) -> Positions {
        let mut positions = Positions::start(2);
        positions.advance(ShardId(1), Position::end_of(LogIndex(index)));
        positions
    }

    fn asked(acknowledged: &Acknowledged, answer: Result<Positions>) -> (bool, Result<Positions>) {
        let mut was_asked = false;
        let barrier = async {
            was_asked = true;
            answer
        };
        let all = acknowledged.all(barrier).now_or_never().expect("nothing to wait for");
        (was_asked, all)
    }

    #[test]
    fn leaders_are_asked_for_what_was_only_heard_of() {
        let acknowledged = Acknowledged::new(2, &at(3), true);
        assert_eq!(asked(&acknowledged, Ok(at(9))), (false, Ok(at(3))));
        acknowledged.note(&at(4));
        acknowledged.note_others();
        let cut_off = SqlError::new(SqlState::CANNOT_CONNECT_NOW, "nobody answers");
        assert_eq!(asked(&acknowledged, Err(cut_off.clone())), (true, Err(cut_off)));
        assert_eq!(asked(&acknowledged, Ok(at(9))), (true, Ok(at(9))));
        assert_eq!(asked(&acknowledged, Ok(at(10))), (false, Ok(at(9))));
    }

    #[test]
    fn what_was_told_before_the_start_is_asked_for_once() {
        let acknowledged = Acknowledged::new(2, &at(3), false);
        assert_eq!(asked(&acknowledged, Ok(at(5))), (true, Ok(at(5))));
        assert_eq!(asked(&acknowledged, Ok(at(6))), (false, Ok(at(5))));
    }
}
