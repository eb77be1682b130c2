//! Orders the commands of a statement so that no intermediate state has overlapping legs in a rotation.
//!
//! A rotation refuses any command that makes two legs overlap. A statement, however, can move many legs at once, for
//! example to shift a sequence by a few minutes or to swap two legs. Each leg is therefore moved only after the other
//! legs of the statement have vacated its target slot. If the dependencies form a cycle, one leg is removed first and
//! added back last.
//!
//! The old slots never overlap each other, and neither do the new slots of a valid statement. A sweep over both in time
//! order thus finds all dependencies, and there are few of them.
//!
//! Checking each command keeps invalid states out of the log. One event for many legs would need no order, but it would
//! be unbounded, and every reader would have to support it.

use std::collections::{BTreeMap, VecDeque};

use rotabase_engine::schedule::{AggregateId, BlockTime, Command, RotationId};
use smallvec::SmallVec;

use super::command::{CommandRequests, request};

/// The position of a command: the index of its row, and its index among that row's commands.
pub type Place = (usize, usize);

/// A command that adds, reschedules or removes a leg in one rotation. A leg's *slot* is the time from its departure to
/// its arrival.
#[derive(Clone, Copy, Debug)]
struct LegCommand {
    place: Place,
    /// The leg's slot in the rotation before the command, or `None` if it is added.
    old: Option<BlockTime>,
    /// The leg's slot after the command, or `None` if it is removed.
    new: Option<BlockTime>,
}

/// An operation on one leg, given as an index into the rotation's list of [`LegCommand`]s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LegMove {
    /// Moves the leg directly to its new slot.
    Direct(usize),
    /// Removes the leg from the rotation temporarily.
    Out(usize),
    /// Adds a temporarily removed leg back in its new slot.
    Back(usize),
}

/// Returns the order in which the commands of `rows` must be decided, or `None` if row order already works. If a leg
/// must be removed temporarily, its command is split into a removal and an addition.
pub fn arrange(rows: &mut [&mut CommandRequests]) -> Option<Vec<Place>> {
    if rows.len() < 2 {
        return None;
    }
    let mut others = Vec::new();
    let mut rotations: BTreeMap<RotationId, Vec<LegCommand>> = BTreeMap::new();
    for (row, requests) in rows.iter().enumerate() {
        for (at, request) in requests.iter().enumerate() {
            match (request.id, times(&request.command)) {
                (AggregateId::Rotation(rotation), Some((old, new))) => {
                    let step = LegCommand { place: (row, at), old, new };
                    rotations.entry(rotation).or_default().push(step);
                }
                _ => others.push((row, at)),
            }
        }
    }
    let blocked: Vec<Vec<(usize, usize)>> = rotations.values().map(|it| blocked(it)).collect();
    let in_order = |(steps, blocked): (&Vec<LegCommand>, &Vec<(usize, usize)>)| {
        blocked.iter().all(|(leg, by)| steps[*by].place < steps[*leg].place)
    };
    if rotations.values().zip(&blocked).all(in_order) {
        return None;
    }
    let left = |step: &&LegCommand| step.new.is_none();
    let mut order: Vec<Place> =
        rotations.values().flatten().filter(left).map(|step| step.place).collect();
    order.append(&mut others);
    for (steps, blocked) in rotations.values().zip(blocked) {
        for moved in moves(steps, &blocked) {
            order.push(match moved {
                LegMove::Direct(leg) => steps[leg].place,
                LegMove::Out(leg) => {
                    let (row, at) = steps[leg].place;
                    split_into_remove_and_add(rows[row]);
                    (row, at)
                }
                LegMove::Back(leg) => (steps[leg].place.0, steps[leg].place.1 + 1),
            });
        }
    }
    Some(order)
}

/// Returns whether a row's commands change the slot of a leg in a rotation, so that their order may matter.
pub fn moves_legs(requests: &CommandRequests) -> bool {
    let moved = requests.iter().filter(|request| matches!(request.id, AggregateId::Rotation(_)));
    moved.filter_map(|request| times(&request.command)).any(|(old, new)| old != new)
}

/// Returns the old and new slot of the leg that a rotation command affects.
fn times(command: &Command) -> Option<(Option<BlockTime>, Option<BlockTime>)> {
    match command {
        Command::AddLeg(leg) => Some((None, Some(leg.block))),
        Command::RescheduleLeg { leg, expected } => {
            Some((expected.as_ref().map(|it| it.block), Some(leg.block)))
        }
        Command::RemoveLeg { expected, .. } => Some((expected.as_ref().map(|it| it.block), None)),
        _ => None,
    }
}

/// Splits a row's reschedule command into a removal and an addition, as for a move between rotations.
fn split_into_remove_and_add(requests: &mut CommandRequests) {
    let Some(first) = requests.first_mut() else { return };
    let Command::RescheduleLeg { leg, expected } = &mut first.command else { return };
    if let Some(expected) = expected {
        leg.revision = expected.next_revision();
    }
    let back = Command::AddLeg(leg.clone());
    first.command = Command::RemoveLeg { id: leg.id, expected: expected.take() };
    let back = request(first.id, back);
    requests.push(back);
}

/// Returns the dependencies as (blocked, blocker) pairs of indexes into `steps`, in time order. The new slot of the
/// blocked leg overlaps the old slot of the blocker.
fn blocked(steps: &[LegCommand]) -> Vec<(usize, usize)> {
    let in_order = |time: fn(&LegCommand) -> Option<BlockTime>| {
        let timed = steps.iter().enumerate();
        let mut all: Vec<_> =
            timed.filter_map(|(step, it)| time(it).map(|block| (block, step))).collect();
        all.sort_unstable_by_key(|(block, step)| (block.departure(), *step));
        all
    };
    let (old, new) = (in_order(|it| it.old), in_order(|it| it.new));
    let (mut blocked, mut passed) = (Vec::new(), 0);
    for (block, step) in new {
        while old.get(passed).is_some_and(|(old, _)| old.arrival() <= block.departure()) {
            passed += 1;
        }
        let there = old[passed..].iter().take_while(|(old, _)| old.departure() < block.arrival());
        blocked.extend(there.filter(|(_, by)| *by != step).map(|(_, by)| (step, *by)));
    }
    blocked
}

/// Returns whether any two of the new slots overlap.
fn overlap(steps: &[LegCommand]) -> bool {
    let mut new: Vec<BlockTime> = steps.iter().filter_map(|step| step.new).collect();
    new.sort_unstable_by_key(|block| block.departure());
    new.windows(2).any(|pair| pair[0].overlaps(pair[1]))
}

/// Orders the moves of the legs that end up in the rotation. Permanent removals are assumed to have happened already.
fn moves(steps: &[LegCommand], blocked: &[(usize, usize)]) -> Vec<LegMove> {
    let stays = |step: &usize| steps[*step].new.is_some();
    let all = (0..steps.len()).filter(stays);
    if overlap(steps) {
        // The new slots overlap, so the statement will be refused. Remove all legs first, so that the refusal reports
        // their new times.
        let stood = all.clone().filter(|step| steps[*step].old.is_some()).map(LegMove::Out);
        let back = |step: usize| match steps[step].old {
            Some(_) => LegMove::Back(step),
            None => LegMove::Direct(step),
        };
        return stood.chain(all.map(back)).collect();
    }
    let mut graph = MoveGraph::new(steps.len());
    for (leg, by) in blocked.iter().filter(|(_, by)| stays(by)) {
        graph.legs[*leg].waits_for.push(*by);
        graph.legs[*leg].in_its_way += 1;
        graph.legs[*by].holds_up.push(*leg);
    }
    graph.order_moves(all)
}

/// A leg in the dependency graph, waiting for its new slot to become free.
#[derive(Clone, Debug, Default)]
struct WaitingLeg {
    /// The legs that initially occupied this leg's new slot.
    waits_for: SmallVec<usize, 2>,
    /// The number of legs in `waits_for` that have not left their old slots yet.
    in_its_way: usize,
    /// The legs whose new slots overlap this leg's old slot.
    holds_up: SmallVec<usize, 2>,
    /// Whether this leg has left its old slot.
    has_left: bool,
    /// Whether this leg has reached its new slot.
    is_there: bool,
    /// Whether this leg is on the current path of the cycle search.
    is_queued: bool,
}

/// The dependency graph of the leg moves in one rotation.
struct MoveGraph {
    legs: Vec<WaitingLeg>,
    free: VecDeque<usize>,
    moves: Vec<LegMove>,
}

impl MoveGraph {
    fn new(legs: usize) -> Self {
        Self { legs: vec![WaitingLeg::default(); legs], free: VecDeque::new(), moves: Vec::new() }
    }

    /// Orders the moves of all legs topologically, breaking cycles as needed.
    fn order_moves(mut self, all: impl Iterator<Item = usize>) -> Vec<LegMove> {
        let all: Vec<usize> = all.collect();
        self.free.extend(all.iter().filter(|leg| self.legs[**leg].in_its_way == 0));
        // The path of the cycle search. Each leg waits for the next.
        let mut queue: Vec<usize> = Vec::new();
        let mut others = all.into_iter();
        loop {
            self.move_free();
            while queue.pop_if(|leg| self.legs[*leg].is_there).is_some() {}
            if queue.is_empty() {
                let Some(next) = others.find(|leg| !self.legs[*leg].is_there) else {
                    return self.moves;
                };
                queue.push(next);
                self.legs[next].is_queued = true;
            }
            self.break_cycle(&mut queue);
        }
    }

    /// Moves every leg whose new slot is free, including those that these moves unblock.
    fn move_free(&mut self) {
        while let Some(leg) = self.free.pop_front() {
            self.legs[leg].is_there = true;
            if self.legs[leg].has_left {
                self.moves.push(LegMove::Back(leg));
            } else {
                self.moves.push(LegMove::Direct(leg));
                self.leave(leg);
            }
        }
    }

    /// Vacates a leg's old slot and unblocks the legs that wait for it.
    fn leave(&mut self, leg: usize) {
        self.legs[leg].has_left = true;
        for held_up in std::mem::take(&mut self.legs[leg].holds_up) {
            let waiting = &mut self.legs[held_up];
            waiting.in_its_way -= 1;
            if waiting.in_its_way == 0 {
                self.free.push_back(held_up);
            }
        }
    }

    /// Extends the path along the dependencies until it finds a cycle, and temporarily removes one leg of that cycle.
    fn break_cycle(&mut self, queue: &mut Vec<usize>) {
        while let Some(last) = queue.last().copied() {
            let waits_for = self.legs[last].waits_for.iter().copied();
            let next = waits_for.into_iter().find(|leg| !self.legs[*leg].has_left);
            let next = next.expect("a blocked leg waits for a leg that has not moved yet");
            if self.legs[next].is_queued {
                while let Some(leg) = queue.pop() {
                    self.legs[leg].is_queued = false;
                    if leg == next {
                        break;
                    }
                }
                self.moves.push(LegMove::Out(next));
                return self.leave(next);
            }
            self.legs[next].is_queued = true;
            queue.push(next);
        }
    }
}

#[cfg(test)]
#[path = "order_tests.rs"]
mod tests;
