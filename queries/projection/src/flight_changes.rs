//! Finds the flights that have changed since a past snapshot, and the legs that have been deleted.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{AggregateId, FlightId, Leg, LegId, Schedule, leg_of_event};

use super::history::read::records;
use super::history::{Row, Subject, between};
use super::key::{Key, table};
use super::row::{Fields, corrupted};
use super::rows::{Range, ReadRows as _, Result};
use super::snapshot::Snapshot;

/// The number of log entries that are looked up per read of the time index.
const ENTRIES_TOGETHER: usize = 1024;

/// The number of history rows that are examined at a time.
const ROWS_TOGETHER: usize = 1 << 14;

/// The maximum number of deleted legs that are read from the log.
const DELETED_LEGS_MAX: usize = 100_000;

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

    /// Returns the last values of the [`DELETED_LEGS_MAX`] most recently deleted legs. It scans the history index. The
    /// result is incomplete if `stopped` returns true.
    pub fn deleted_legs(&self, stopped: &dyn Fn() -> bool) -> Result<Vec<Leg>> {
        let Some(feed) = self.feed() else { return Ok(Vec::new()) };
        let mut left = Range::prefix(Key::table(table::LEG_HISTORY));
        // A transaction's deletions are not in the history, so its legs can end with any event.
        let has_own_legs = self.own(&Range::prefix(Key::table(table::LEGS))).next().is_some();
        let (mut rows, mut deleted): (Vec<Row>, Vec<Vec<Row>>) = Default::default();
        while !left.is_empty() && !stopped() {
            rows.append(&mut self.chunk(&mut left, ROWS_TOGETHER, Row::decode)?);
            rows.retain(|row| self.as_of().is_none_or(|at| row.first.timestamp <= at));
            let mut histories: Vec<&[Row]> = rows.chunk_by(|a, b| a.subject == b.subject).collect();
            // The last leg can have more rows in the next chunk.
            let unfinished =
                histories.pop_if(|_| !left.is_empty()).map(last_rows).unwrap_or_default();
            histories.retain(|history| history.len() > 1 || has_own_legs);
            let id = |history: &&[Row]| {
                if let Subject::Leg(id) = history[0].subject { Some(id) } else { None }
            };
            let stored = self.legs(&histories.iter().filter_map(id).collect::<Vec<_>>())?;
            let missing = histories.into_iter().zip(stored).filter(|(_, leg)| leg.is_none());
            deleted.extend(missing.map(|(history, _)| last_rows(history)));
            if deleted.len() > 2 * DELETED_LEGS_MAX || left.is_empty() {
                deleted.sort_unstable_by_key(|rows| Reverse(rows.last().map(|row| row.first)));
                deleted.truncate(DELETED_LEGS_MAX);
            }
            rows = unfinished;
        }
        let mut legs = BTreeMap::new();
        for together in deleted.chunks(ROWS_TOGETHER).take_while(|_| !stopped()) {
            let records = records(&**feed, &together.concat())?;
            legs.extend(
                records.iter().filter_map(|(_, it)| it.event.leg()).map(|leg| (leg.id, *leg)),
            );
        }
        Ok(legs.into_values().collect())
    }
}

/// Returns the rows of a leg's history that include its last value. A move and a deletion can each add a later removal.
fn last_rows(history: &[Row]) -> Vec<Row> {
    history[history.len().saturating_sub(3)..].to_vec()
}
