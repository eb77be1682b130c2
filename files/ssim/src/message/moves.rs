//! Rejects a time without a day that moves a leg far. Its sender has probably omitted the day of a delay past midnight.

use rotabase_engine::schedule::{DayOfOrigin, Leg};

use super::batch::Batch;
use super::clock::minutes;
use super::days::PlannedLeg;
use super::error::{Cause, MessageErrorKind};
use super::instruction::{CallDay, Instruction};

/// The greatest move of a departure without a day, in minutes. A morning flight can move to the evening of its day.
const MOVE_MINUTES_MAX: u64 = 18 * 60;

/// Returns the minutes by which `leg`, one of the `new` legs of a departure, has moved, if it needs a day for that.
fn distant_move(leg: &Leg, old: &[Leg], new: &[Leg]) -> Option<i64> {
    let airport = |leg: &Leg| leg.designator.departure_airport;
    let shift = |old: &Leg| minutes(leg.block.departure()) - minutes(old.block.departure());
    let is_rerouted = |old: &&Leg| {
        old.leg_sequence == leg.leg_sequence && new.iter().all(|new| airport(new) != airport(old))
    };

    let same = old.iter().filter(|old| airport(old) == airport(leg));
    let before = same.min_by_key(|old| shift(old).abs()).or_else(|| old.iter().find(is_rerouted));
    before.map(shift).filter(|it| it.unsigned_abs() > MOVE_MINUTES_MAX)
}

/// Returns whether a receiver can find a [`distant_move`] of `leg`. Its leg sequences and departures can differ from the
/// sender's, so each leg of `old` is tested on its own and under the sequence of `leg`.
pub(super) fn may_be_distant_move(leg: &Leg, old: &[Leg], new: &[Leg]) -> bool {
    let mut candidates = old.iter().map(|old| Leg { leg_sequence: leg.leg_sequence, ..*old });
    candidates.any(|old| distant_move(leg, &[old], new).is_some())
}

/// Compares the legs of the departure on `date` before and after an instruction.
pub(super) fn check_moves(
    it: &Instruction,
    date: i32,
    old: &[Leg],
    new: &[PlannedLeg],
    batch: Option<&Batch>,
) -> Result<(), Cause> {
    let lacks_day = |planned: &&PlannedLeg| {
        let mut lines = it.legs.iter().filter(|line| line.route() == planned.route());
        lines.any(|line| line.departure.day == CallDay::Unspecified)
    };
    let legs: Vec<Leg> = new.iter().map(|it| it.leg).collect();

    for PlannedLeg { leg, .. } in new.iter().filter(lacks_day) {
        let Some(minutes) = distant_move(leg, old, &legs) else { continue };
        if batch.is_some_and(|batch| batch.shifts_series(it.flight, date, minutes < 0)) {
            continue;
        }

        let direction = if minutes < 0 { "earlier" } else { "later" };
        let (hours, minutes) = (minutes.abs() / 60, minutes.abs() % 60);
        let (flight, airport) = (leg.flight(), leg.designator.departure_airport);
        let text = format!(
            "flight {flight} would leave {airport} {hours}:{minutes:02} hours {direction} on {}, \
             and that time has no day",
            DayOfOrigin(date)
        );
        return Err(Cause(MessageErrorKind::NeedsDay, text));
    }
    Ok(())
}
