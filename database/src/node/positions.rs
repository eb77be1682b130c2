//! Converts log positions to the public form that clients see, and rejects positions from another history.
//!
//! [`rotabase_engine::timeline`] explains how a public position identifies its history.

use std::sync::Arc;

use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::timeline::{NEW_ENTRY_EVENTS_MAX, Timeline};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::subscription::{Delivered, PositionToken, Selection};

use super::Database;
use crate::node::blocking::blocking;

/// The highest ordinal at which an event position beyond the local log is taken to be of the current timeline. A higher
/// one probably belongs to another timeline.
const PLAUSIBLE_ORDINAL_MAX: usize = 1 << 12;

impl Database {
    /// Converts internal positions to those of a position token. They differ only for log entries that were written
    /// after a restore, promotion or recovery.
    #[doc(hidden)]
    pub fn public_positions(&self, positions: &Positions) -> Positions {
        let feed = self.node().feed();
        let (mut public, mut current) = (Positions::default(), None);
        for (shard, position) in positions.iter() {
            let timeline = feed.timeline(shard, position.index()).or_else(|| {
                let current = current.get_or_insert_with(|| self.current_timelines());
                current.get(usize::from(shard.0)).copied()
            });
            public.advance(shard, timeline.unwrap_or_default().to_public(position));
        }
        public
    }

    /// Parses a subscriber's token, and checks that its shards exist.
    pub(crate) fn parse_token(&self, text: &str) -> Result<PositionToken> {
        let token: PositionToken = text.parse()?;
        let shards = self.shards_count();
        let Some((shard, _)) = token.highest().iter().find(|(shard, _)| shard.0 >= shards) else {
            return Ok(token);
        };

        let detail = format!("Shard {shard} does not exist. The number of shards is {shards}.");
        if token.check.is_some() || self.begins_on_new_timeline() {
            return Err(other_history(detail));
        }
        Err(error!(INVALID_PARAMETER_VALUE, "invalid position: \"{text}\"").with_detail(detail))
    }

    /// Returns the events that a subscriber's token covers. Fails with 55000 if it belongs to another history, or to
    /// another selection than a given one. The local log must have reached the token.
    pub(crate) async fn delivered_events(
        &self,
        token: PositionToken,
        selection: Option<Selection>,
    ) -> Result<Delivered> {
        let token = self.internal_token(token).await?;
        let (feed, check) = (self.node().feed(), token.check);
        let read = move || Delivered::read(&*feed, &token, selection.unwrap_or_default());
        let delivered = blocking(read).await?;

        let Some(check) = check else { return Ok(delivered) };
        if check.history != delivered.check().history {
            let detail = "The log has other transactions at the token's positions.";
            return Err(other_history(detail.to_owned()));
        }
        if selection.is_some_and(|selection| selection != check.selection) {
            return Err(other_selection());
        }
        Ok(delivered)
    }

    /// Converts a client's token to internal positions. Fails with 55000 if it belongs to another history. The local log
    /// must have reached the token.
    pub(crate) async fn internal_token(&self, token: PositionToken) -> Result<PositionToken> {
        let feed: Arc<dyn Feed> = self.node().feed();
        let convert = move || token.try_map(|shard, at| internal_position(&*feed, shard, at));
        // The check can read a log entry from disk or from the archive.
        let converted = rotabase_raft::runtime::try_blocking(convert).await;
        converted.map_err(|error| error!(INTERNAL_ERROR, "could not check a position: {error}"))?
    }

    /// Returns whether the log positions of a token are in the local log.
    pub(crate) fn has_entries_at(&self, positions: &Positions) -> bool {
        self.node().applied().covers(positions)
    }

    /// Returns the ends of the committed logs, and fails with 55000 if a position is beyond them. Contacts the leaders or
    /// the upstream.
    pub(crate) async fn require_committed(&self, positions: &Positions) -> Result<Positions> {
        let mut committed = Positions::default();
        // An upstream returns public positions.
        for (shard, position) in self.read_barrier().await?.iter() {
            committed.advance(shard, Position::end_of(position.index()));
        }
        committed.merge(&self.node().applied());

        let beyond = positions.iter().find(|(shard, at)| {
            shard.0 >= self.shards_count() || at.index() > committed.get(*shard).index()
        });
        beyond.map_or(Ok(committed), |(shard, position)| {
            Err(other_history(format!("Position {position} is beyond the log of shard {shard}.")))
        })
    }

    /// Returns whether a position beyond the local log may belong to another history, and not to a recent write.
    pub(crate) fn may_be_foreign(&self, positions: &Positions) -> bool {
        let applied = self.node().applied();
        let mut beyond =
            positions.iter().filter(|(shard, at)| *at > applied.get(*shard)).peekable();
        if beyond.peek().is_none() {
            return false;
        }
        let (current, is_derived) = (self.current_timelines(), !self.origins().is_empty());
        beyond.any(|(shard, position)| {
            if shard.0 >= self.shards_count() {
                return true;
            }

            let timeline = current.get(usize::from(shard.0)).copied().unwrap_or_default();
            match timeline.to_internal(position) {
                None => true,
                // A fork by a release without timelines kept the original one.
                Some(_) if timeline == Timeline::ORIGINAL => is_derived,
                Some(at) => {
                    at != Position::end_of(at.index()) && at.ordinal() > PLAUSIBLE_ORDINAL_MAX
                }
            }
        })
    }

    /// Returns whether the log begins on a new timeline, as it does after a restore has changed the shard count.
    fn begins_on_new_timeline(&self) -> bool {
        let first = self.node().feed().timeline(ShardId(0), LogIndex(0));
        first.is_some_and(|timeline| timeline != Timeline::ORIGINAL)
    }

    /// Returns the timeline of each shard's next entries.
    fn current_timelines(&self) -> Vec<Timeline> {
        self.node().status().iter().map(|shard| Timeline::of_term(shard.term)).collect()
    }
}

/// Returns whether all positions are of the original timeline in both the token and the log, which needs no read.
pub(crate) fn is_original(feed: &dyn Feed, positions: &Positions) -> bool {
    positions.iter().all(|(shard, position)| {
        feed.timeline(shard, position.index()) == Some(Timeline::ORIGINAL)
            && (position.ordinal() < NEW_ENTRY_EVENTS_MAX
                || position == Position::end_of(position.index()))
    })
}

fn internal_position(feed: &dyn Feed, shard: ShardId, public: Position) -> Result<Position> {
    let index = public.index();
    if index == LogIndex(0) {
        return Ok(Position::START);
    }
    let foreign = || {
        other_history(format!(
            "Position {public} of shard {shard} was issued after the two histories diverged."
        ))
    };
    let timeline = feed.timeline(shard, index).ok_or_else(foreign)?;
    let position = timeline.to_internal(public).ok_or_else(foreign)?;
    let is_unambiguous = position == Position::end_of(index)
        || position.ordinal() == 0
        || public.ordinal() < NEW_ENTRY_EVENTS_MAX;
    if is_unambiguous {
        return Ok(position);
    }
    let events = feed.entry(shard, index)?.map_or(0, |committed| committed.entry.events.len());
    if position.ordinal() < events { Ok(position) } else { Err(foreign()) }
}

/// Returns the error for a position that another database has issued.
fn other_history(detail: String) -> SqlError {
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "the token is from another database or history")
        .with_detail(detail)
        .with_hint(
            "Check that this is the right database. If it was restored, promoted or recovered, \
             give the consumer a new, empty store. Then start from a snapshot, for example with \
             SUBSCRIBE TO leg_changes WITH SNAPSHOT, or from the first event.",
        )
}

fn other_selection() -> SqlError {
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "the token is for another source or condition")
        .with_detail(
            "The consumer lacks the earlier rows that only this subscription selects. A condition \
             on times also depends on TimeZone.",
        )
        .with_hint(
            "Give the consumer a new store, and start without the token. To resume without the \
             omitted history, delete the token's check, from the semicolon on.",
        )
}
