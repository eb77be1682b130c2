//! Finds the flights that have changed since a past snapshot, and the earlier edits of their legs.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{AggregateId, FlightId, Leg, LegId, Schedule, leg_of_event};

use super::history::read::records;
use super::history::state::until;
use super::history::{Row, Subject, between};
use super::key::{Key, table};
use super::row::{Fields, corrupted};
use super::rows::{Direction, Range, ReadRows as _, Result};
use super::snapshot::Snapshot;

/// The number of log entries that are looked up per read of the time index.
const ENTRIES_TOGETHER: usize = 1024;

/// A value that a leg had from some point in time.
#[derive(Clone, Copy, Debug)]
pub struct LegEdit {
    /// The timestamp of the change.
    pub timestamp: Timestamp,
    /// The leg after the change.
    pub leg: Leg,
}

impl Snapshot {
    /// Returns the flights whose legs or filing may differ from those in `past`, the snapshot at time `at`. The cost
    /// depends on the number of events since then. The result is incomplete if `stopped` returns true.
    pub fn flights_changed_since(
        &self,
        past: &Self,
        at: Timestamp,
        stopped: &dyn Fn() -> bool,
    ) -> Result<BTreeSet<FlightId>> {
        let mut flights = BTreeSet::new();
        let add = |flights: &mut BTreeSet<FlightId>, ids: &[LegId]| -> Result<()> {
            let rows = past.legs(ids)?.into_iter().chain(self.legs(ids)?).flatten();
            flights.extend(rows.map(|row| row.leg.designator.flight));
            Ok(())
        };
        // A transaction's own changes are not in the log.
        let legs = Range::prefix(Key::table(table::LEGS));
        let own: Result<Vec<LegId>> =
            self.own(&legs).map(|(key, _)| Fields(&key[1..]).uuid().map(LegId)).collect();
        add(&mut flights, &own?)?;
        for (key, _) in self.own(&Range::prefix(Key::table(table::FILINGS))) {
            flights.insert(Fields(&key[1..]).flight()?);
        }
        let Some(feed) = self.feed() else { return Ok(flights) };
        let end = self.as_of().unwrap_or_else(|| self.newest()).0.saturating_add(1);
        let (from, to) = (at.0.saturating_add(1).min(end), at.0.saturating_add(1).max(end));
        let mut left = between(Timestamp(from), self.as_of().map(|_| Timestamp(to)));
        while !left.is_empty() && !stopped() {
            let locations = self.chunk(&mut left, ENTRIES_TOGETHER, |key, _| {
                let mut fields = Fields(&key[1..]);
                fields.uint8()?;
                Ok((ShardId(u16::from_be_bytes(fields.array()?)), LogIndex(fields.uint8()?)))
            })?;
            for (shard, index) in locations.into_iter().take_while(|_| !stopped()) {
                let committed = feed.entry(shard, index)?;
                let committed =
                    committed.ok_or_else(|| corrupted("an index refers to a missing log entry"))?;
                let mut ids = Vec::new();
                for event in committed.entry.events.iter() {
                    match Schedule::decode_id(event.aggregate) {
                        Ok(AggregateId::Flight(flight)) => flights.extend([flight]),
                        _ => ids.extend(leg_of_event(event.kind, event.payload)),
                    }
                }
                add(&mut flights, &ids)?;
            }
        }
        Ok(flights)
    }

    /// Returns the values that the legs `ids` have had up to time `at`, leg by leg and in time order.
    pub fn leg_edits(
        &self,
        ids: impl Iterator<Item = LegId>,
        at: Timestamp,
    ) -> Result<Vec<LegEdit>> {
        let Some(feed) = self.feed() else { return Ok(Vec::new()) };
        let mut rows = Vec::new();
        for id in ids {
            self.visit(&until(Subject::Leg(id), at), Direction::Forward, &mut |key, value| {
                rows.push(Row::decode(key, value)?);
                Ok(ControlFlow::Continue(()))
            })?;
        }
        let records = records(&**feed, &rows)?.into_iter();
        Ok(records
            .filter_map(|(_, it)| Some(LegEdit { timestamp: it.timestamp, leg: *it.event.leg()? }))
            .collect())
    }
}
