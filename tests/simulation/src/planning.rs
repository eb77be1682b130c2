//! Workloads that change many legs at once: shifting a rotation, swapping legs between rotations, and undo.

use std::sync::Mutex;

use rotabase_engine::schedule::{AggregateId, BlockTime, Leg, RotationId, Schedule, UtcTime};
use rotabase_planning::undo::{limits, undo};
use rotabase_queries::exec::Cancel;
use rotabase_queries::memory_pool::MemoryPool;
use rotabase_queries::projection::{LegRow, Snapshot};
use rotabase_queries::tables::legs::change_leg;
use rotabase_queries::tables::order::arrange;
use rotabase_raft::Request;
use uuid::Uuid;

use crate::random::SeededRandom;
use crate::workload::Statement;

/// The number of recent statements that are candidates for undo.
const REMEMBERED_MAX: usize = 16;

const MINUTE: i64 = 60_000_000;

/// Builds a statement that shifts all legs of a rotation, or swaps the legs of two rotations from a given time. It is
/// empty if no leg is affected.
pub(crate) fn move_line(
    random: &SeededRandom,
    rotations: [RotationId; 2],
    seen: &Snapshot,
) -> Statement {
    let by = i64::try_from(random.below(300)).expect("small") * MINUTE - 150 * MINUTE;
    let legs = |id| seen.legs_of_rotation(id).unwrap_or_default();
    let [one, other] = rotations;
    let mut rows: Vec<_> = if one != other && random.chance(400) {
        let from = legs(one).first().map_or(0, |row: &LegRow| row.leg.block.departure().0) + by;
        let swap = |(id, to)| {
            let later = legs(id).into_iter().filter(|row| row.leg.block.departure().0 >= from);
            later.map(|row| change_leg(&row.leg, Some(id), &row.leg, Some(to))).collect::<Vec<_>>()
        };
        [(one, other), (other, one)].into_iter().flat_map(swap).collect()
    } else {
        let moved = |row: &LegRow| change_leg(&row.leg, Some(one), &later(&row.leg, by), Some(one));
        // A shift by zero would emit no event.
        legs(one).iter().filter(|_| by != 0).map(moved).collect()
    };
    let order = arrange(&mut rows.iter_mut().collect::<Vec<_>>());
    let command = |(row, at): (usize, usize)| {
        let command = &rows[row][at];
        (command.id, command.command.clone())
    };
    let as_they_are = rows.iter().enumerate();
    let places = order.unwrap_or_else(|| {
        as_they_are.flat_map(|(row, it)| (0..it.len()).map(move |at| (row, at))).collect()
    });
    places.into_iter().map(command).collect()
}

fn later(leg: &Leg, by: i64) -> Leg {
    let later = |time: UtcTime| UtcTime(time.0 + by);
    let (departure, arrival) = (later(leg.block.departure()), later(leg.block.arrival()));
    Leg { block: BlockTime::new(departure, arrival).expect("it arrives later"), ..*leg }
}

/// The most recently committed statements of all clients.
#[derive(Debug, Default)]
pub(crate) struct Undoable(Mutex<Vec<Uuid>>);

impl Undoable {
    /// Records a committed statement.
    pub(crate) fn note(&self, transaction: Uuid) {
        let mut last = self.0.lock().expect("nothing panics while it holds them");
        if last.len() == REMEMBERED_MAX {
            last.remove(0);
        }
        last.push(transaction);
    }

    /// Picks a recent statement and returns its id with the requests that undo it, or `None` if it cannot be undone.
    pub(crate) fn undo(
        &self,
        random: &SeededRandom,
        seen: &Snapshot,
    ) -> Option<(Uuid, Vec<Request<Schedule>>)> {
        let change = {
            let last = self.0.lock().expect("nothing panics while it holds them");
            (!last.is_empty()).then(|| *random.pick(&last))?
        };
        let undoing = undo(seen, &[change], &limits(&Cancel::default(), &MemoryPool::unlimited()))
            .ok()?
            .ok()?;
        let commands = undoing.into_iter();
        let requests =
            commands.map(|it| Request::new(it.id, it.command).expecting(it.expected_version));
        let requests: Vec<_> = requests.collect();
        (!requests.is_empty()).then_some((change, requests))
    }
}

/// Returns the aggregate id of each request.
pub(crate) fn aggregates(requests: &[Request<Schedule>]) -> Vec<AggregateId> {
    requests.iter().map(|request| request.id).collect()
}
