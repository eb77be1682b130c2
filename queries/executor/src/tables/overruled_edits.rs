//! The functions `overruled_edits` and `affected_edits`, which read a committed change from the histories.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AggregateId, Filing, FlightId, Leg, LegId, RotationId, Schedule, leg_of_event,
};
use rotabase_projection::history::Subject;
use rotabase_projection::history::read::states;
use rotabase_projection::history::state::{HistoricalState, newest};
use rotabase_projection::row::undecoded;
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::error::Result;
use rotabase_values::{Datum, PgType};
use uuid::Uuid;

use super::affected_edits::{Change, Edit, LEGS_TOGETHER, Side, overruled_edits, surviving_edits};
use super::history::leg_jsonb;
use crate::exec::{Cancel, ExecContext, Reservation};

pub(super) const AFFECTED_COLUMNS: &[(&str, PgType)] = &[
    ("leg_id", PgType::Uuid),
    ("fields", PgType::Text),
    ("filed", PgType::Jsonb),
    ("before", PgType::Jsonb),
    ("after", PgType::Jsonb),
    ("now_filed", PgType::Jsonb),
    ("outcome", PgType::Text),
];

pub(super) const OVERRULED_COLUMNS: &[(&str, PgType)] = AFFECTED_COLUMNS.split_at(5).0;

/// The memory of a leg's id in a B-tree.
const ID_BYTES: usize = 2 * size_of::<LegId>();

/// The function that a scan implements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Edits {
    Overruled,
    Affected,
}

/// A scan of the edits that one change has affected. The overruled ones come first.
pub(super) struct EditScan {
    change: LoggedChange,
    wanted: Edits,
    /// The number of the change's legs that have been compared.
    compared: usize,
    overruled: BTreeSet<LegId>,
    /// The other edits that have not been returned yet. They are known once all overruled ones are.
    surviving: Option<std::vec::IntoIter<Edit>>,
    memory: Reservation,
}

impl EditScan {
    pub(super) fn new(
        context: &ExecContext,
        id: Uuid,
        wanted: Edits,
        mut memory: Reservation,
    ) -> Result<Self> {
        let change = LoggedChange::read(context, id, &mut memory)?;
        Ok(Self {
            change,
            wanted,
            compared: 0,
            overruled: BTreeSet::new(),
            surviving: None,
            memory,
        })
    }

    /// Returns the next batch of rows, or `None` after the last.
    pub(super) fn next_batch(&mut self) -> Result<Option<Vec<Vec<Datum>>>> {
        if let Some(ids) = self.change.legs[self.compared..].chunks(LEGS_TOGETHER).next() {
            self.compared += ids.len();
            let edits = overruled_edits(&self.change, ids)?;
            if self.wanted == Edits::Affected {
                self.memory.grow(edits.len() * ID_BYTES)?;
                self.overruled.extend(edits.iter().flat_map(Edit::ids));
            }
            return self.rows(&edits).map(Some);
        }

        if self.wanted == Edits::Affected && self.surviving.is_none() {
            let reserve = &mut |bytes| self.memory.grow(bytes);
            let edits = surviving_edits(&self.change, &self.overruled, reserve)?;
            self.surviving = Some(edits.into_iter());
        }
        let edits: Vec<Edit> = self.surviving.iter_mut().flatten().take(LEGS_TOGETHER).collect();
        if edits.is_empty() { Ok(None) } else { self.rows(&edits).map(Some) }
    }

    fn rows(&self, edits: &[Edit]) -> Result<Vec<Vec<Datum>>> {
        let ids: BTreeSet<LegId> = edits.iter().map(|it| it.id).collect();
        let before = self.change.placed_legs(Side::Before, ids.iter().copied())?;
        let after = self.change.placed_legs(Side::After, ids.iter().copied())?;

        let filed = |leg: Option<Leg>| leg.map_or(Datum::Null, |leg| leg_jsonb(None, &leg));
        let stored = |leg: Option<Leg>, placed: &PlacedLegs| {
            let placed = leg.and_then(|leg| placed.get(&leg.id));
            placed.map_or(Datum::Null, |(rotation, leg)| leg_jsonb(*rotation, leg))
        };

        let mut rows = Vec::with_capacity(edits.len());
        for edit in edits {
            let fields: Vec<&str> = edit.fields.iter().map(|it| it.name()).collect();
            let mut row = vec![
                Datum::Uuid(edit.id.0),
                Datum::text(fields.join(", ")),
                filed(edit.filed),
                stored(edit.before, &before),
                stored(edit.after, &after),
            ];
            if self.wanted == Edits::Affected {
                row.extend([filed(edit.now_filed), Datum::text(edit.outcome.name())]);
            }
            rows.push(row);
        }
        Ok(rows)
    }
}

/// Legs by their id, each with its rotation, if any.
type PlacedLegs = BTreeMap<LegId, (Option<RotationId>, Leg)>;

/// A committed change.
struct LoggedChange {
    snapshot: Snapshot,
    cancel: Cancel,
    timestamp: Timestamp,
    /// The legs that have an event, in ascending order.
    legs: Vec<LegId>,
    /// The flights whose filing has an event.
    flights: BTreeSet<FlightId>,
}

impl LoggedChange {
    /// Reads the events of a change. An unknown change has none.
    fn read(context: &ExecContext, id: Uuid, memory: &mut Reservation) -> Result<Self> {
        let snapshot = context.snapshot.committed_plan();
        let cancel = context.eval.cancel.clone();
        let (mut legs, mut flights) = (BTreeSet::new(), BTreeSet::new());
        let change = snapshot.change(id)?;

        if let Some(change) = &change {
            snapshot.visit_change(change, &mut |committed| {
                cancel.check()?;
                let known = legs.len() + flights.len();
                for event in committed.entry.events.iter() {
                    let metadata = committed.entry.metadata.get(usize::from(event.metadata));
                    if metadata.is_none_or(|it| it.transaction != Some(id)) {
                        continue;
                    }

                    if let Some(leg) = leg_of_event(event.kind, event.payload) {
                        legs.insert(leg);
                    } else if let AggregateId::Flight(flight) = Schedule::decode_id(event.aggregate)
                        .map_err(|error| undecoded(committed, &error))?
                    {
                        flights.insert(flight);
                    }
                }
                memory.grow((legs.len() + flights.len() - known) * ID_BYTES)
            })?;
        }

        let timestamp = change.map_or(Timestamp(0), |it| it.timestamp);
        Ok(Self { snapshot, cancel, timestamp, legs: legs.into_iter().collect(), flights })
    }

    fn states(
        &self,
        side: Side,
        subjects: impl Iterator<Item = Subject>,
    ) -> Result<BTreeMap<Subject, HistoricalState>> {
        let Some(feed) = self.snapshot.feed() else { return Ok(BTreeMap::new()) };
        let at = match side {
            Side::Before => Timestamp(self.timestamp.0.saturating_sub(1)),
            Side::After => self.timestamp,
        };

        let found =
            states(&self.snapshot, &**feed, subjects, at, &|| self.cancel.check().is_err())?;
        self.cancel.check()?;
        Ok(found.unwrap_or_default())
    }

    fn placed_legs(&self, side: Side, ids: impl Iterator<Item = LegId>) -> Result<PlacedLegs> {
        let placed = |state| match state {
            HistoricalState::Leg(claims) => {
                newest(&claims).map(|(owner, _, leg)| (leg.id, (owner.rotation(), leg)))
            }
            _ => None,
        };
        Ok(self.states(side, ids.map(Subject::Leg))?.into_values().filter_map(placed).collect())
    }
}

impl Change for LoggedChange {
    fn legs(&self, side: Side, ids: &[LegId]) -> Result<BTreeMap<LegId, Leg>> {
        let placed = self.placed_legs(side, ids.iter().copied())?;
        Ok(placed.into_iter().map(|(id, (_, leg))| (id, leg)).collect())
    }

    fn filings(&self, side: Side, flights: &BTreeSet<FlightId>) -> Result<Vec<Filing>> {
        let filing = |state| match state {
            HistoricalState::Filing(filing) => Some(filing),
            _ => None,
        };
        let states = self.states(side, flights.iter().copied().map(Subject::Filing))?;
        Ok(states.into_values().filter_map(filing).collect())
    }

    fn refiled_flights(&self) -> Vec<FlightId> {
        self.flights.iter().copied().collect()
    }

    fn writes_leg(&self, id: LegId) -> bool {
        self.legs.binary_search(&id).is_ok()
    }
}
