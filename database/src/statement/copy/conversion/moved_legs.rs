//! Holds back the commands of legs that a COPY re-times or reassigns. Legs may swap time slots, so these commands are ordered
//! only after the last row. With `ON_ERROR ignore`, a leg that would then overlap another one stays open.

use std::collections::BTreeMap;
use std::collections::hash_map::Entry;

use rotabase_engine::schedule::{AggregateId, Command, Leg, LegId, RotationId, UtcTime};
use rotabase_queries::error::Result;
use rotabase_queries::tables::command::CommandRequests;
use rotabase_queries::tables::order::arrange;
use rotabase_queries::tables::{CommandRequest, legs};
use rotabase_raft::node::STATEMENT_BYTES_MAX;
use rotabase_raft::{Request, WriteError};
use rustc_hash::{FxHashMap, FxHashSet};

use super::converter::CopyConverter;
use crate::node::sqlstate::write_error;
use crate::statement::copy::commands::leg_warnings::LegList;

/// The maximum number of legs that a COPY keeps track of. No transaction can hold the commands of more.
pub(super) const LEGS_MAX: usize = STATEMENT_BYTES_MAX / size_of::<Leg>();

/// The commands of each row, with its line.
#[derive(Default)]
pub(super) struct MovedLegs(Vec<(u64, CommandRequests)>);

/// A leg and its rotation.
type Placed = (Leg, Option<RotationId>);

/// Returns the leg of a row's commands before and after them.
fn sides(requests: &CommandRequests) -> (Option<Placed>, Option<Placed>) {
    let (mut before, mut after) = (None, None);
    for CommandRequest { id, command, .. } in requests {
        let placed = |leg: &Leg| {
            (*leg, if let AggregateId::Rotation(rotation) = id { Some(*rotation) } else { None })
        };
        match command {
            Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg) => after = Some(placed(leg)),
            Command::RescheduleLeg { leg, expected } => {
                (before, after) = (expected.as_deref().map(placed), Some(placed(leg)));
            }
            Command::RemoveLeg { expected, .. } | Command::RemoveOpenLeg { expected, .. } => {
                before = expected.as_deref().map(placed);
            }
            _ => {}
        }
    }
    (before, after)
}

impl MovedLegs {
    pub(super) fn push(&mut self, line: u64, requests: CommandRequests) -> Result<()> {
        if self.0.len() >= LEGS_MAX {
            return Err(write_error(WriteError::TooLarge));
        }
        self.0.push((line, requests));
        Ok(())
    }

    /// Sends the commands in an order that avoids temporary overlaps. Returns the number of open legs that stay as they are,
    /// because they would overlap.
    pub(super) fn send(mut self, converter: &mut CopyConverter) -> Result<u64> {
        let unmoved =
            if converter.output.opens_overlaps() { self.open_overlapping(converter)? } else { 0 };
        let order =
            arrange(&mut self.0.iter_mut().map(|(_, requests)| requests).collect::<Vec<_>>());
        let request = |it: CommandRequest| Request::new(it.id, it.command);
        match order {
            None => self.0.into_iter().try_for_each(|(line, requests)| {
                converter.output.send(line, requests.into_iter().map(request))
            })?,
            Some(order) => order.into_iter().try_for_each(|(row, at)| {
                converter.output.send(self.0[row].0, [request(self.0[row].1[at].clone())])
            })?,
        }
        Ok(unmoved)
    }

    /// Fits the legs into their rotations in the order of their departures, beside those that do not move.
    fn open_overlapping(&mut self, converter: &mut CopyConverter) -> Result<u64> {
        let moving: FxHashSet<LegId> =
            self.0.iter().filter_map(|(_, it)| Some(sides(it).0?.0.id)).collect();
        self.0.sort_by_cached_key(|(_, it)| {
            sides(it).1.map(|(leg, rotation)| (rotation, leg.block.departure(), leg.designator))
        });
        let mut rotations: FxHashMap<RotationId, BTreeMap<UtcTime, Leg>> = FxHashMap::default();
        let (mut opened, mut unmoved) = (LegList::default(), 0);
        for (line, requests) in &mut self.0 {
            converter.cancel.check()?;
            let (before, Some((leg, Some(rotation)))) = sides(requests) else { continue };
            let slots = match rotations.entry(rotation) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => {
                    let staying = converter
                        .snapshot
                        .legs_of_rotation(rotation)?
                        .into_iter()
                        .filter(|it| !moving.contains(&it.leg.id));
                    unknown.insert(staying.map(|it| (it.leg.block.departure(), it.leg)).collect())
                }
            };
            let Some((_, other)) = slots
                .range(..leg.block.arrival())
                .next_back()
                .filter(|(_, it)| it.block.overlaps(leg.block))
            else {
                slots.insert(leg.block.departure(), leg);
                continue;
            };
            let may_read = converter.output.effects.may_read_legs();
            let other =
                if may_read { format!("leg {}", other.label()) } else { "another leg".to_owned() };
            if let Some(trace) = &mut converter.output.trace {
                trace.displaced.push((leg.id, rotation));
            } else {
                opened.add(|| format!("Leg {} in line {line} overlaps {other}.", leg.label()));
            }
            *requests = match before {
                None => CommandRequests::from_iter([legs::add_leg(&leg, None)]),
                Some((before, None)) if before.eq_ignoring_revision(&leg) => {
                    unmoved += 1;
                    CommandRequests::new()
                }
                Some((before, from)) => {
                    let is_pinned = leg.is_pinned && from.is_none();
                    let leg = Leg { revision: before.revision, is_pinned, ..leg };
                    legs::change_leg(&before, from, &leg, None)
                }
            };
        }
        let warning = opened.warning(
            "no rotation, because of an overlap",
            "Correct the times, or assign these legs to another airplane.",
        );
        converter.output.input_notice(warning);
        Ok(unmoved)
    }
}
