//! Read models: a program's own stores, which the database feeds with batches of events.

use std::convert::Infallible;
use std::time::Duration;

use rotabase_queries::error::SqlError;
use tokio::time::Instant;

use super::events::{Event, StreamRow};
use crate::state::node::Database;

/// The number of events that ends a batch.
const BATCH_EVENTS_MAX: usize = 1000;

/// The time after a batch's first event from which the next event ends it.
const BATCH_DURATION_MAX: Duration = Duration::from_millis(100);

/// State that is derived from the events, in a store of its own. [`Database::project`] keeps it current.
///
/// Implement both methods as `async fn`.
pub trait ReadModel {
    /// The error of the model's store. It also carries the errors of the subscription.
    type Error: From<SqlError>;

    /// Returns the stored token, or `None` if the model is new.
    fn position(&mut self) -> impl Future<Output = Result<Option<String>, Self::Error>>;

    /// Stores the effect of `events` and the token `position` in one transaction. If the process ends or the future is
    /// dropped, the store must have both or neither.
    ///
    /// `events` is empty only if the token has changed.
    fn apply(
        &mut self,
        events: &[Event],
        position: &str,
    ) -> impl Future<Output = Result<(), Self::Error>>;
}

impl Database {
    /// Passes each event after the model's position to the model, exactly once, until an error occurs or the future is
    /// dropped. Events are ordered within a shard, and therefore for each aggregate.
    ///
    /// A batch ends when the subscription has caught up, or with the event that reaches 1,000 events or 100 ms.
    /// `cargo run --example read_model` runs a model that is stored in a file.
    ///
    /// # Errors
    ///
    /// Returns the model's errors unchanged, and otherwise fails like [`Database::events`]. After 55000, the model may
    /// have the only record of the writes that a restore has lost, so keep it, and build a new one beside it.
    pub async fn project<M: ReadModel>(&self, model: &mut M) -> Result<Infallible, M::Error> {
        let mut stored = model.position().await?;
        let mut stream = self.events(stored.as_deref()).await?;

        let mut batch = Vec::new();
        let mut started = Instant::now();
        loop {
            match stream.next_row().await? {
                StreamRow::Heartbeat(token) => stream.advance(&token),
                StreamRow::Event(event) => {
                    if batch.is_empty() {
                        started = Instant::now();
                    }
                    batch.push(event);
                    if batch.len() < BATCH_EVENTS_MAX && started.elapsed() < BATCH_DURATION_MAX {
                        continue;
                    }
                }
            }

            // Every event changes the token.
            if let Some(token) = stream.token()
                && stored.as_ref() != Some(&token)
            {
                model.apply(&batch, &token).await?;
                batch.clear();
                stored = Some(token);
            }
        }
    }
}
