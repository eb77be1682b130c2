//! The bulk fold's leg stage: computes each leg's claims before and after its events, and the index changes that
//! result. A *claim* is one aggregate's hold on a leg (see [`LegRow`]).

use std::ops::ControlFlow;

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, Leg, LegId};
use rotabase_engine::threshold::Threshold;
use smallvec::SmallVec;

use super::designators::{DesignatorChange, DesignatorLegKey, former_holder_key};
use super::event_refs::{EventRef, PREFETCH_LEGS, by_subject, prefetch, work_items};
use super::rotations::LegMove;
use super::{owner_of, read_event};
use crate::fold::Fold;
use crate::layout::count::Count;
use crate::layout::key::{Key, LegKey, int8_bytes, leg_key, table};
use crate::layout::row::{LegOwner, LegRow, RotationLeg, leg as leg_row};
use crate::layout::rows::{Range, ReadRows, Result};
use crate::resources::parallel::threads_for;
use crate::store::batch::Batched;
use crate::store::sorted_changes::SortedChanges;

/// A key of the departures index.
pub(super) type DepartureKey = [u8; 28];

/// The number of events per work item, which bounds the leg rows that a thread holds in memory.
const EVENTS_AT_ONCE: Threshold = Threshold::new(if cfg!(test) { 8 } else { 1 << 14 }, 1);

/// The events of one leg in the batch.
#[derive(Debug)]
struct LegEvents<'a> {
    id: LegId,
    key: LegKey,
    events: &'a [EventRef],
}

impl<'a> LegEvents<'a> {
    fn new(events: &'a [EventRef]) -> Self {
        let id = LegId(events[0].subject());
        Self { id, key: leg_key(id), events }
    }
}

impl AsRef<[u8]> for LegEvents<'_> {
    fn as_ref(&self) -> &[u8] {
        &self.key
    }
}

/// The index changes that result from changed leg rows. A true flag marks an insertion, and a false flag a removal.
#[derive(Debug, Default)]
pub(super) struct IndexChanges {
    pub(super) departures: Vec<(DepartureKey, bool)>,
    pub(super) sharers: Vec<DesignatorChange>,
    pub(super) places: Vec<LegMove>,
    /// Rows of the index of former designators. A key may occur more than once.
    pub(super) former_holders: Vec<DesignatorLegKey>,
}

/// All claims on a leg. The newest one is visible.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct LegClaims {
    shown: Option<LegRow>,
    rivals: SmallVec<LegRow, 1>,
}

impl LegClaims {
    fn apply(&mut self, owner: LegOwner, timestamp: Timestamp, event: &Event) {
        match event {
            Event::LegAdded(leg) | Event::OpenLegScheduled(leg) => {
                self.claim(LegRow { leg: **leg, owner, claimed: timestamp, rivals: 0 });
            }
            Event::LegRescheduled(leg)
            | Event::OpenLegRescheduled(leg)
            | Event::LegRedesignated(leg)
            | Event::OpenLegRedesignated(leg) => self.amend(owner, leg),
            Event::LegRemoved { .. } | Event::OpenLegRemoved { .. } => self.release(owner),
            _ => {}
        }
    }

    /// Returns the leg of `owner`'s claim if `event` ends the claim or changes its designator.
    fn losing_designator(&self, owner: LegOwner, event: &Event) -> Option<&Leg> {
        let held = &self.shown.iter().chain(&self.rivals).find(|claim| claim.owner == owner)?.leg;
        event.leg().is_none_or(|leg| leg.designator != held.designator).then_some(held)
    }

    fn claim(&mut self, claim: LegRow) {
        let Some(shown) = &mut self.shown else {
            self.shown = Some(claim);
            return;
        };
        if shown.owner == claim.owner {
            *shown = claim;
            return;
        }
        self.rivals.retain(|rival| rival.owner != claim.owner);
        let newer = (claim.claimed, claim.owner) > (shown.claimed, shown.owner);
        self.rivals.push(if newer { std::mem::replace(shown, claim) } else { claim });
    }

    fn amend(&mut self, owner: LegOwner, leg: &Leg) {
        let claims = self.shown.iter_mut().chain(&mut self.rivals);
        for claim in claims.filter(|claim| claim.owner == owner) {
            claim.leg = *leg;
        }
    }

    fn release(&mut self, owner: LegOwner) {
        if self.shown.as_ref().is_none_or(|shown| shown.owner != owner) {
            self.rivals.retain(|rival| rival.owner != owner);
            return;
        }
        let newest = self.rivals.iter().enumerate().max_by_key(|(_, it)| (it.claimed, it.owner));
        self.shown = newest.map(|(place, _)| place).map(|place| self.rivals.remove(place));
    }

    fn rivals_has(&self, owner: LegOwner) -> bool {
        self.rivals.iter().any(|rival| rival.owner == owner)
    }

    /// Returns the visible row with its rival count, as it is stored.
    fn row(&self) -> Option<LegRow> {
        let rivals = u32::try_from(self.rivals.len()).expect("fewer than 2^32 legs share an id");
        self.shown.map(|shown| LegRow { rivals, ..shown })
    }
}

/// The row changes that one work item of leg events produces.
#[derive(Debug, Default)]
struct LegClaimChanges {
    legs: SortedChanges,
    rivals: SortedChanges,
    // `more` is the net change in the number of legs. `more_named` is the net change in the number of legs with
    // name-based ids.
    more: i64,
    more_named: i64,
    follows: IndexChanges,
}

impl<B: ReadRows + Sync> Fold<Batched<B>> {
    /// Applies the leg events to the leg rows, and returns the index changes that remain to be applied.
    pub(super) fn fold_claims(
        &mut self,
        entries: &[CommittedEntry],
        events: &[EventRef],
    ) -> Result<IndexChanges> {
        let base = &self.rows.base;
        let crew = threads_for(events.len());
        let size = EVENTS_AT_ONCE.get().min(events.len().div_ceil(crew.threads()));
        let claimed =
            crew.each(work_items(events, size), |piece| LegClaimChanges::of(base, entries, piece));
        let claimed = claimed.into_iter().collect::<Result<Vec<LegClaimChanges>>>()?;
        let mut follows =
            IndexChanges::with_capacity(claimed.iter().map(|claimed| &claimed.follows));
        for LegClaimChanges { legs, rivals, more, more_named, follows: of_piece } in claimed {
            self.rows.batch.push_run(legs);
            self.rows.batch.push_run(rivals);
            self.count(Count::Legs, more);
            self.count(Count::NamedLegs, more_named);
            follows.append(of_piece);
        }
        Ok(follows)
    }
}

impl LegClaimChanges {
    fn of(rows: &impl ReadRows, entries: &[CommittedEntry], events: &[EventRef]) -> Result<Self> {
        let legs: Vec<LegEvents<'_>> = by_subject(events).map(LegEvents::new).collect();
        let room = SortedChanges::with_capacity(
            legs.len(),
            legs.len() * (size_of::<LegKey>() + leg_row::BYTES),
        );
        let mut claimed = Self { legs: room, ..Self::default() };

        // The stored rows are in the order of `legs`, so one pass merges the three lists.
        let stored = stored_legs(rows, &legs)?;
        let mut rivals = stored_rivals(rows, &stored)?.into_iter().peekable();
        let mut stored = stored.into_iter().peekable();
        for (number, leg) in legs.iter().enumerate() {
            if number % PREFETCH_LEGS.get() == 0 {
                let few = &legs[number..legs.len().min(number + PREFETCH_LEGS.get())];
                prefetch(entries, few.iter().flat_map(|leg| leg.events));
            }

            let row = stored.next_if(|(of, _)| *of == number).map(|(_, row)| row);
            let mut before = LegClaims { shown: row, rivals: SmallVec::new() };
            while let Some((_, rival)) = rivals.next_if(|(of, _)| *of == number) {
                before.rivals.push(rival);
            }

            let mut after = before.clone();
            for event in leg.events {
                let (entry, ordinal) = event.place();
                let (aggregate, event) = read_event(&entries[entry], ordinal)?;
                let owner = owner_of(&aggregate)?;
                let former = after.losing_designator(owner, &event).map(former_holder_key);
                claimed.follows.former_holders.extend(former);
                after.apply(owner, entries[entry].entry.timestamp, &event);
            }
            claimed.change(leg, &before, &after);
        }
        Ok(claimed)
    }

    fn change(&mut self, leg: &LegEvents<'_>, before: &LegClaims, after: &LegClaims) {
        let was = before.row();
        let is = after.row();
        match &is {
            Some(is) if was.as_ref() != Some(is) => {
                self.legs.put_with(&leg.key, |out| is.encode(out));
            }
            None if was.is_some() => self.legs.delete(&leg.key),
            _ => {}
        }
        self.change_rivals(leg.id, before, after);
        let more = i64::from(is.is_some()) - i64::from(was.is_some());
        self.more += more;
        self.more_named += more * Count::named(leg.id);
        self.follows.change(was.as_ref(), is.as_ref());
    }

    fn change_rivals(&mut self, leg: LegId, before: &LegClaims, after: &LegClaims) {
        if before.rivals == after.rivals {
            return;
        }
        let gone = before.rivals.iter().filter(|rival| !after.rivals_has(rival.owner));
        let come = after.rivals.iter().filter(|rival| !before.rivals.contains(rival));
        let gone = gone.map(|rival| (Key::rival(leg, rival.owner), None));
        let come = come.map(|rival| (Key::rival(leg, rival.owner), Some(rival)));
        let mut changes: SmallVec<(Key, Option<&LegRow>), 2> = gone.chain(come).collect();
        changes.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        for (key, rival) in changes {
            match rival {
                Some(rival) => {
                    let rival = LegRow { rivals: 0, ..*rival };
                    self.rivals.put_with(&key, |out| rival.encode(out));
                }
                None => self.rivals.delete(&key),
            }
        }
    }
}

/// Reads the stored rows of `legs`, each with its index in `legs`.
fn stored_legs(rows: &impl ReadRows, legs: &[LegEvents<'_>]) -> Result<Vec<(usize, LegRow)>> {
    let mut stored = Vec::new();
    rows.walk(legs, &mut |number, value| {
        stored.push((number, LegRow::decode(&legs[number].key, value)?));
        Ok(())
    })?;
    Ok(stored)
}

/// Reads the rival claims of the stored legs, each with its leg's index.
fn stored_rivals(rows: &impl ReadRows, stored: &[(usize, LegRow)]) -> Result<Vec<(usize, LegRow)>> {
    let contested = stored.iter().filter(|(_, row)| row.rivals > 0);
    let (numbers, ranges): (Vec<usize>, Vec<Range>) =
        contested.map(|(number, row)| (*number, Range::prefix(Key::rivals(row.leg.id)))).unzip();
    let mut rivals = Vec::new();
    rows.walk_ranges(&ranges, &mut |at, key, value| {
        rivals.push((numbers[at], LegRow::decode(&key[..17], value)?));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(rivals)
}

impl IndexChanges {
    /// Creates empty lists with enough capacity to append everything in `all`.
    fn with_capacity<'f>(all: impl Iterator<Item = &'f Self> + Clone) -> Self {
        Self {
            departures: Vec::with_capacity(all.clone().map(|it| it.departures.len()).sum()),
            sharers: Vec::with_capacity(all.clone().map(|it| it.sharers.len()).sum()),
            places: Vec::with_capacity(all.clone().map(|it| it.places.len()).sum()),
            former_holders: Vec::with_capacity(all.map(|it| it.former_holders.len()).sum()),
        }
    }

    fn append(&mut self, mut other: Self) {
        self.departures.append(&mut other.departures);
        self.sharers.append(&mut other.sharers);
        self.places.append(&mut other.places);
        self.former_holders.append(&mut other.former_holders);
    }

    /// Records the index changes for a leg whose visible row changes from `was` to `is`.
    fn change(&mut self, was: Option<&LegRow>, is: Option<&LegRow>) {
        let departure = |row: &LegRow| departure_key(&row.leg);
        let (old, new) = (was.map(departure), is.map(departure));
        if old != new {
            self.departures.extend(old.map(|key| (key, false)));
            self.departures.extend(new.map(|key| (key, true)));
        }
        let sharer = |row: &LegRow| (row.leg.designator, row.leg.id);
        if was.map(sharer) != is.map(sharer) {
            self.sharers.extend(was.map(|row| DesignatorChange::of(&row.leg, false)));
            self.sharers.extend(is.map(|row| DesignatorChange::of(&row.leg, true)));
        }
        let place = |row: &LegRow| row.rotation().map(|it| RotationLeg::of(it, &row.leg));
        let was = was.and_then(place);
        let is = is.and_then(place);
        if was != is {
            self.places.extend(was.map(|leg| LegMove { leg, is_insertion: false }));
            self.places.extend(is.map(|leg| LegMove { leg, is_insertion: true }));
        }
    }
}

fn departure_key(leg: &Leg) -> DepartureKey {
    let airport = leg.designator.departure_airport;
    let mut key = [table::DEPARTURES; 28];
    key[1..4].copy_from_slice(&airport.stored());
    key[4..12].copy_from_slice(&int8_bytes(leg.block.departure().0));
    key[12..].copy_from_slice(leg.id.0.as_bytes());
    key
}
