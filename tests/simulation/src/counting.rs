//! A read-modify-write counter that all clients increment, to detect lost updates.

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{AggregateId, AirportCode, Command, MinimumGroundTime, Schedule};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::{AttemptError, Computed, Request, Write, WriteError};
use uuid::Uuid;

use crate::clients::{DEADLINE, failed, metadata};
use crate::history::Answer;
use crate::host::{Process, wait_for};

/// Increments an airport's ground time, as `SET minimum_ground_time = minimum_ground_time + ...` does.
pub(crate) async fn add_one(process: Process, counter: AirportCode, transaction: Uuid) -> Answer {
    let until = tokio::time::Instant::now() + DEADLINE;
    let node = process.node.clone();
    let mut step = Step { process, counter, transaction, until };
    let request = match step.request() {
        Ok(request) => request,
        Err(answer) => return answer,
    };
    match node.execute_computed(vec![request], metadata(transaction), DEADLINE).await {
        Ok(outcome) => Answer::Stored {
            versions: outcome.versions,
            emitted: outcome.emitted.iter().sum(),
            positions: outcome.positions,
        },
        Err(WriteError::VersionMismatch { .. } | WriteError::Conflict) => {
            let late = vec![(AggregateId::Airport(counter), Some(0))];
            node.store_computed(&mut step, late).await.unwrap_or_else(|answer| answer)
        }
        Err(error) => failed(&error),
    }
}

struct Step {
    process: Process,
    counter: AirportCode,
    transaction: Uuid,
    until: tokio::time::Instant,
}

impl Step {
    fn request(&self) -> Result<Request<Schedule>, Answer> {
        increment(&self.process.projections().snapshot(), self.counter)
    }
}

/// Returns the request that increments a counter, provided that it still has the version of the snapshot.
pub(crate) fn increment(
    seen: &Snapshot,
    counter: AirportCode,
) -> Result<Request<Schedule>, Answer> {
    let id = AggregateId::Airport(counter);
    let row = seen.airport(counter).map_err(|error| Answer::Refused(error.to_string()))?;
    let version = seen.version(&id).map_err(|error| Answer::Refused(error.to_string()))?;
    let Some(row) = row else {
        return Err(Answer::Refused("the counter is not visible yet".to_owned()));
    };
    let (_, _, now) = row.minimum_ground_time.parts();
    let next = MinimumGroundTime::new(0, 0, now + 1).expect("not negative");
    let command = Command::ChangeAirportMinimumGroundTime(next);
    Ok(Request::new(id, command).expecting(Some(version)))
}

impl Computed<Schedule> for Step {
    type Done = Answer;
    type Error = Answer;

    fn metadata(&self) -> Metadata {
        metadata(self.transaction)
    }

    async fn store(
        &mut self,
        mut write: Write<Schedule>,
        after: &Positions,
    ) -> Result<Answer, AttemptError<Schedule, Answer>> {
        if !wait_for(&self.process, after, DEADLINE).await {
            return Err(AttemptError::Failed(Answer::Refused(
                "the projections are late".to_owned(),
            )));
        }
        let late = || AttemptError::Late(vec![(AggregateId::Airport(self.counter), Some(0))]);
        let ended = |error: WriteError<Schedule>| match error {
            WriteError::VersionMismatch { .. } | WriteError::Conflict => late(),
            error if error.is_retryable(false) => AttemptError::Moved(failed(&error)),
            error => AttemptError::Failed(failed(&error)),
        };
        let request = self.request().map_err(AttemptError::Failed)?;
        let decided = write.decide(vec![request], DEADLINE).await.map_err(ended)?;
        let positions = write.commit(DEADLINE).await.map_err(ended)?.positions;
        let emitted = decided.emitted.iter().sum();
        Ok(Answer::Stored { versions: decided.versions, emitted, positions })
    }

    async fn stopped(&self) -> Answer {
        tokio::time::sleep_until(self.until).await;
        Answer::Refused("it took too long".to_owned())
    }

    fn failed(&self, error: WriteError<Schedule>) -> Answer {
        failed(&error)
    }
}

/// Reports a lost update if the counter's value differs from its number of increment events.
pub(crate) fn lost(seen: &Snapshot, counter: AirportCode) -> Option<String> {
    let version = seen.version(&AggregateId::Airport(counter)).ok()?;
    let (_, _, count) = seen.airport(counter).ok()??.minimum_ground_time.parts();
    let steps = version.to_i64() - 1;
    (count != steps).then(|| format!("{steps} steps were stored, and the number is {count}"))
}
