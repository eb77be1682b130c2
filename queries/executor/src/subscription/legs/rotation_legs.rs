//! Finds the legs that a rotation has according to the delivered events.

use std::collections::BTreeSet;
use std::collections::hash_map::Entry;
use std::ops::ControlFlow;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{LegId, RotationId};
use rotabase_projection::history::{EventPlace, Row, Subject, state};
use rotabase_projection::rows::{Direction, ReadRows as _};
use rotabase_values::error::Result;
use rustc_hash::FxHashMap;

use super::state::{HistorySource, LegEvent, Period, fetch_events};
use super::transaction::{CHUNK_EVENTS_MAX, Transaction};

/// For some rotations, a superset of their legs.
#[derive(Debug, Default)]
pub(super) struct RotationLegs(FxHashMap<RotationId, BTreeSet<LegId>>);

impl RotationLegs {
    /// Appends the legs of the first rotations, until there are about [`CHUNK_EVENTS_MAX`]. Returns the number of those
    /// rotations.
    pub(super) fn append(
        &mut self,
        source: HistorySource<'_>,
        rotations: impl Iterator<Item = RotationId>,
        out: &mut Vec<LegId>,
    ) -> Result<usize> {
        let (mut count, mut unread) = (0, Vec::new());
        for rotation in rotations {
            if out.len() + unread.len() + count >= CHUNK_EVENTS_MAX {
                break;
            }
            count += 1;

            let legs = match self.0.entry(rotation) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(candidates(source, rotation, &mut unread)?),
            };
            out.extend(legs.iter().copied());
        }

        for event in fetch_events(source.feed, unread)? {
            if let Some(legs) = self.of_owner(&event)
                && legs.insert(event.id)
            {
                out.push(event.id);
            }
        }
        Ok(count)
    }

    /// Records the delivery of an event.
    pub(super) fn apply(&mut self, event: &LegEvent) {
        let Some(legs) = self.of_owner(event) else { return };
        if event.placed_leg().is_some() {
            legs.insert(event.id);
        } else {
            legs.remove(&event.id);
        }
    }

    fn of_owner(&mut self, event: &LegEvent) -> Option<&mut BTreeSet<LegId>> {
        self.0.get_mut(&event.owner.rotation()?)
    }
}

/// Returns some legs, and appends the events whose legs complete them to a superset of the rotation's.
///
/// Each leg has a delivered event in the rotation's history. It is also a leg of the snapshot's rotation, or has an
/// undelivered event there. The choice with fewer events keeps the cost low at both ends of a long log.
fn candidates(
    source: HistorySource<'_>,
    rotation: RotationId,
    unread: &mut Vec<EventPlace>,
) -> Result<BTreeSet<LegId>> {
    let (mut delivered, mut undelivered) = (Vec::new(), Vec::new());
    visit_backward(source, rotation, Period::shown(source.snapshot).last, |row| {
        for place in row.places() {
            if source.is_delivered(place) { &mut delivered } else { &mut undelivered }.push(place);
        }
        !source.is_in_prefix(row.first) || delivered.len() <= undelivered.len()
    })?;

    if delivered.len() <= undelivered.len() {
        unread.extend(delivered);
        return Ok(BTreeSet::new());
    }
    unread.extend(undelivered);
    Ok(source.snapshot.rotation_legs(rotation)?.iter().map(|leg| leg.id).collect())
}

/// Returns the oldest undelivered event of a rotation's legs that precedes a transaction.
pub(super) fn predecessor(
    source: HistorySource<'_>,
    of: &Transaction,
    rotation: RotationId,
) -> Result<Option<EventPlace>> {
    let mut oldest = None;
    visit_backward(source, rotation, of.header.timestamp, |row| {
        oldest = row.places().find(|it| of.follows(*it) && !source.is_delivered(*it)).or(oldest);
        !source.is_in_prefix(row.first)
    })?;
    Ok(oldest)
}

/// Visits the runs of a rotation's leg events up to `last`, from the newest, for as long as `visit` returns true.
fn visit_backward(
    source: HistorySource<'_>,
    rotation: RotationId,
    last: Timestamp,
    mut visit: impl FnMut(Row) -> bool,
) -> Result<()> {
    let range = state::until(Subject::Rotation(rotation), last);
    Ok(source.snapshot.visit(&range, Direction::Backward, &mut |key, value| {
        // A row without a value is an event of the rotation itself.
        let continues = value.is_empty() || visit(Row::decode(key, value)?);
        Ok(if continues { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?)
}
