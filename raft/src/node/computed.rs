//! Statements that are computed from what can be read, such as `SET x = x + 1`.
//!
//! ```text
//! read ──▶ compute ──▶ decide, at the versions that were read ──▶ stored
//!                          │ others were faster
//!                          ▼
//!           hold the aggregates ──▶ read up to there ──▶ compute ──▶ decide ──▶ stored
//! ```
//!
//! What was read may have changed by the time the aggregates decide. They say so, and the statement is computed again: from
//! then on it holds the aggregates that it is about, in the order in which it came among those who want the same, so that
//! it does not lose for ever. One that meets nobody is decided in one step, and holds nothing.
//!
//! This module must never know what is read, or how.

use std::collections::BTreeSet;

use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;

use crate::error::WriteError;
use crate::node::Node;
use crate::remote::{LEADER_PATIENCE, LEADER_RETRY};
use crate::request::Subject;
use crate::transactions::write::Write;

/// How often a statement may lose although it holds all that it is about: when leaderships move, or when its parts
/// contradict each other.
const LOST_WHILE_HELD_MAX: usize = 8;

/// Why a statement was not stored.
#[derive(Debug)]
pub enum Unstored<D: Domain, E> {
    /// What it is about is not as it was read, or others hold it.
    Late(Vec<Subject<D>>),
    /// A leadership has moved.
    Moved(E),
    /// It would fail again.
    Failed(E),
}

/// A statement that can be computed again.
pub trait Computed<D: Domain>: Send {
    /// What it gives.
    type Done: Send;
    /// What its client is told when it fails.
    type Error: Send;

    /// Who makes it.
    fn metadata(&self) -> Metadata;

    /// Computes it from a state that covers `after`, and stores it by `write`, which holds the aggregates that it was about
    /// before.
    fn store(
        &mut self,
        write: Write<D>,
        after: &Positions,
    ) -> impl Future<Output = Result<Self::Done, Unstored<D, Self::Error>>> + Send;

    /// Returns when nobody wants it any more.
    fn stopped(&self) -> impl Future<Output = Self::Error> + Send;

    /// What its client is told.
    fn failed(&self, error: WriteError<D>) -> Self::Error;
}

impl<D: Domain> Node<D> {
    /// Computes and stores a statement that has lost these aggregates to others ([`Node::execute_computed`]), again and
    /// again until it is stored, or fails for another reason.
    pub async fn store_computed<C: Computed<D>>(
        &self,
        statement: &mut C,
        late: Vec<Subject<D>>,
    ) -> Result<C::Done, C::Error> {
        let mut wanted: BTreeSet<Subject<D>> = late.into_iter().collect();
        let mut patience = None;
        let mut lost_while_held = 0;
        loop {
            match self.hold_and_store(statement, &wanted).await {
                Ok(done) => return Ok(done),
                Err(Unstored::Failed(error)) => return Err(error),
                Err(Unstored::Moved(error)) => {
                    let now = tokio::time::Instant::now();
                    if now >= *patience.get_or_insert(now + LEADER_PATIENCE) {
                        return Err(error);
                    }
                    tokio::time::sleep(LEADER_RETRY).await;
                }
                Err(Unstored::Late(ids)) => {
                    let held = wanted.len();
                    wanted.extend(ids);
                    lost_while_held += usize::from(wanted.len() == held);
                    if lost_while_held > LOST_WHILE_HELD_MAX {
                        return Err(statement.failed(WriteError::Conflict));
                    }
                }
            }
        }
    }

    async fn hold_and_store<C: Computed<D>>(
        &self,
        statement: &mut C,
        wanted: &BTreeSet<Subject<D>>,
    ) -> Result<C::Done, Unstored<D, C::Error>> {
        let mut write = self.begin(statement.metadata()).nowait(true);
        let held = tokio::select! { biased;
            held = write.hold(wanted) => held,
            error = statement.stopped() => return Err(Unstored::Failed(error)),
        };
        match held {
            Ok(after) => statement.store(write, &after).await,
            // It was chosen to end a deadlock. It has released its rows, and queues for them again.
            Err(WriteError::Conflict) => Err(Unstored::Late(Vec::new())),
            Err(error) if error.is_passing(true) => Err(Unstored::Moved(statement.failed(error))),
            Err(error) => Err(Unstored::Failed(statement.failed(error))),
        }
    }
}
