//! Tracks the log entries that hold one shard's part of a multi-shard statement.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, Position};
use tokio::sync::oneshot;

use super::proposal::ProposalOutcome;
use crate::transactions::orders::{PartOutcome, PartReceipt};

/// Collects the results of a part's entries, and replies when all have finished.
#[derive(Debug)]
pub(crate) struct PartProgress(Mutex<PartState>);

#[derive(Debug)]
struct PartState {
    /// The number of entries or leadership confirmations still in flight.
    unfinished: usize,
    outcome: PartOutcome,
    /// The indexes of the committed entries, in ascending order.
    indexes: Vec<LogIndex>,
    reply: Option<oneshot::Sender<PartOutcome>>,
}

impl PartState {
    fn add(&mut self, result: PartOutcome) {
        self.outcome = self.outcome.clone().and(result);
    }
}

impl PartProgress {
    /// Creates a tracker for a known number of entries.
    pub(crate) fn new(entries: usize, reply: oneshot::Sender<PartOutcome>) -> Arc<Self> {
        Self::waiting_for(entries, Some(reply))
    }

    /// Creates a tracker for an unknown number of entries. Call [`PartProgress::expect`] for each, then
    /// [`PartProgress::finish`].
    pub(crate) fn open() -> Arc<Self> {
        Self::waiting_for(0, None)
    }

    fn waiting_for(unfinished: usize, reply: Option<oneshot::Sender<PartOutcome>>) -> Arc<Self> {
        let outcome = PartOutcome::Confirmed(PartReceipt::default());
        let indexes = Vec::new();
        Arc::new(Self(Mutex::new(PartState { unfinished, outcome, indexes, reply })))
    }

    /// Registers one more entry to wait for.
    pub(crate) fn expect(&self) {
        let mut state = self.0.lock();
        assert!(state.reply.is_none(), "a complete part gets no further entry");
        state.unfinished += 1;
    }

    /// Makes the reply report at least `timestamp`. The entries that it waits for can be older.
    pub(crate) fn report_at_least(&self, timestamp: Timestamp) {
        let receipt = PartReceipt { position: Position::default(), timestamp };
        self.0.lock().add(PartOutcome::Confirmed(receipt));
    }

    /// Marks the set of entries as complete. `reply` receives the outcome when all have finished.
    pub(crate) fn finish(&self, reply: oneshot::Sender<PartOutcome>) {
        let mut state = self.0.lock();
        assert!(state.reply.is_none(), "a part is completed only once");
        if state.unfinished == 0 {
            // The client may be gone.
            let _ = reply.send(state.outcome.clone());
        } else {
            state.reply = Some(reply);
        }
    }

    /// Returns whether all registered entries have finished.
    pub(crate) fn is_quiet(&self) -> bool {
        self.0.lock().unfinished == 0
    }

    /// Returns the indexes of the committed entries, in ascending order.
    pub(crate) fn indexes(&self) -> Vec<LogIndex> {
        self.0.lock().indexes.clone()
    }

    pub(super) fn entry_ended(&self, ending: &ProposalOutcome) {
        let mut state = self.0.lock();
        match ending {
            ProposalOutcome::Committed { index, events, timestamp } => {
                let position = Position::new(*index, events.saturating_sub(1));
                state.add(PartOutcome::Logged(PartReceipt { position, timestamp: *timestamp }));

                let at = state.indexes.partition_point(|before| before < index);
                assert_ne!(state.indexes.get(at), Some(index), "each entry has its own index");
                state.indexes.insert(at, *index);
            }
            ProposalOutcome::Read { index, timestamp } => {
                let position = Position::end_of(*index);
                state.add(PartOutcome::Confirmed(PartReceipt { position, timestamp: *timestamp }));
            }
            ProposalOutcome::Refused(leader) => state.add(PartOutcome::Refused(leader.clone())),
            ProposalOutcome::Unknown => state.add(PartOutcome::Unknown),
        }

        assert!(state.unfinished > 0, "each entry completes only once");
        state.unfinished -= 1;
        if state.unfinished == 0
            && let Some(reply) = state.reply.take()
        {
            // The client may have disconnected, which does not affect the outcome.
            let _ = reply.send(state.outcome.clone());
        }
    }
}
