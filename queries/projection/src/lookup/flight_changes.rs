//! Finds the flights that have changed since a past snapshot, and the values that legs no longer have.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AggregateId, FlightId, Leg, LegId, Schedule, leg_of_event};

use crate::history::read::records;
use crate::history::{EventPlace, Row, Subject, between};
use crate::layout::encoded::ChangeKey;
use crate::layout::key::table;
use crate::layout::row::{Fields, corrupted};
use crate::layout::rows::{Range, ReadRows as _, Result};
use crate::store::snapshot::Snapshot;

/// The number of log entries that are looked up per read of the time index.
const ENTRIES_TOGETHER: usize = 1024;

/// The number of history rows that are examined at a time.
const ROWS_TOGETHER: usize = 1 << 14;

/// The maximum number of deleted legs that are read from the log.
const DELETED_LEGS_MAX: usize = 100_000;

/// The maximum number of superseded leg events that are read from the log.
const SUPERSEDED_EVENTS_MAX: usize = 200_000;

impl Snapshot {
    /// Returns the flights whose legs or filed values may differ from those in `past`, the snapshot at time `at`. The
    /// cost depends on the number of events since then. The result is incomplete if `stopped` returns true.
    ///
    /// A renumbered leg stays in the filing of its former flight, so its filed values can change without an event of
    /// the leg or its current flight. Those values always come from a filing that has the leg's id. It therefore
    /// suffices to add the flights of the legs in both versions of each changed filing.
    pub fn flights_changed_since(
        &self,
        past: &Self,
        at: Timestamp,
        stopped: &dyn Fn() -> bool,
    ) -> Result<BTreeSet<FlightId>> {
        let written = self.flights_written_since(past, at, stopped)?;

        let mut flights = written.clone();
        for flight in written.into_iter().take_while(|_| !stopped()) {
            let filings = [past.filing(flight)?, self.filing(flight)?];
            if filings[0] == filings[1] {
                continue;
            }

            let mut ids = Vec::new();
            for filing in filings {
                let runs = filing.effective_legs().map_err(|it| corrupted(&it.to_string()))?;
                for run in runs {
                    ids.extend(run.dated().map(|leg| leg.id));
                }
            }

            // A leg that had another flight in `past` has an event, so that flight is already included.
            let rows = self.legs(&ids)?.into_iter().flatten();
            flights.extend(rows.map(|row| row.leg.designator.flight));
        }
        Ok(flights)
    }

    /// Returns the flights whose own legs or filing have an event after `at`, or an uncommitted change.
    fn flights_written_since(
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
        add(&mut flights, &self.own_leg_ids()?)?;
        for (key, _) in self.own(&Range::table(table::FILINGS)) {
            flights.insert(Fields(&key[1..]).flight()?);
        }

        let Some(feed) = self.feed() else { return Ok(flights) };
        let end = self.as_of().unwrap_or_else(|| self.newest()).0.saturating_add(1);
        let from = at.0.saturating_add(1).min(end);
        let to = at.0.saturating_add(1).max(end);
        let mut left = between(Timestamp(from), self.as_of().map(|_| Timestamp(to)));
        while !left.is_empty() && !stopped() {
            let locations =
                self.chunk(&mut left, ENTRIES_TOGETHER, |key, _| ChangeKey(key).entry())?;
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

    /// Returns the legs that a transaction or a scenario has changed, in key order.
    fn own_leg_ids(&self) -> Result<Vec<LegId>> {
        let legs = Range::table(table::LEGS);
        self.own(&legs).map(|(key, _)| Fields(&key[1..]).uuid().map(LegId)).collect()
    }

    /// Passes former values of legs to `visit`, in no order and possibly twice: the last values of the
    /// [`DELETED_LEGS_MAX`] most recently deleted legs, and those of the [`SUPERSEDED_EVENTS_MAX`] most recently
    /// superseded events. It scans the history index, and ends early if `stopped` returns true. With `legs`, it reads
    /// only their histories.
    pub fn visit_former_values<E: From<StoreError>>(
        &self,
        legs: Option<&BTreeSet<LegId>>,
        stopped: &dyn Fn() -> bool,
        visit: &mut dyn FnMut(&Leg) -> Result<(), E>,
    ) -> Result<(), E> {
        let histories = match legs {
            Some(legs) => legs.iter().map(|id| Range::prefix(Subject::Leg(*id).key())).collect(),
            None => vec![Range::table(table::LEG_HISTORY)],
        };

        let Some(feed) = self.feed() else { return Ok(()) };
        for together in self.former_leg_rows(histories, stopped)?.chunks(ROWS_TOGETHER) {
            if stopped() {
                break;
            }
            let records = records(&**feed, together)?;
            records.iter().filter_map(|(_, it)| it.event.leg()).try_for_each(&mut *visit)?;
        }
        Ok(())
    }

    /// Returns the history rows for [`Self::visit_former_values`] within `ranges`, in log order.
    fn former_leg_rows(&self, ranges: Vec<Range>, stopped: &dyn Fn() -> bool) -> Result<Vec<Row>> {
        // A transaction's changes are not in the history, so they can supersede or delete any last event.
        let own: BTreeSet<LegId> = self.own_leg_ids()?.into_iter().collect();
        let id = |row: &Row| if let Subject::Leg(id) = row.subject { Some(id) } else { None };
        let is_own = |row: &Row| id(row).is_some_and(|id| own.contains(&id));

        let mut rows: Vec<Row> = Vec::new();
        let mut deleted: Vec<Vec<Row>> = Vec::new();
        // Each row with the event that superseded it. `None` represents the transaction, and sorts first.
        let mut superseded: Vec<(Option<Reverse<EventPlace>>, Row)> = Vec::new();
        let mut left = self.chunks(ranges, ROWS_TOGETHER, Row::decode).peekable();
        while left.peek().is_some() && !stopped() {
            let known = rows.len().saturating_sub(1);
            while rows.len() < ROWS_TOGETHER
                && let Some(chunk) = left.next()
            {
                rows.append(&mut chunk?);
            }
            rows.retain(|row| self.as_of().is_none_or(|at| row.first.timestamp <= at));

            let pairs = rows[known..].windows(2).filter(|it| it[0].subject == it[1].subject);
            superseded.extend(pairs.map(|it| (Some(Reverse(it[1].first)), it[0])));

            let mut histories: Vec<&[Row]> = rows.chunk_by(|a, b| a.subject == b.subject).collect();
            // The last leg can have more rows in the next chunk.
            let unfinished = histories.pop_if(|_| left.peek().is_some()).map_or_default(last_rows);
            histories.retain(|history| history.len() > 1 || is_own(&history[0]));
            let latest = histories.iter().filter_map(|history| history.last());
            superseded.extend(latest.filter(|row| is_own(row)).map(|row| (None, *row)));

            let ids: Vec<LegId> = histories.iter().filter_map(|history| id(&history[0])).collect();
            let stored = self.legs(&ids)?;
            let missing = histories.into_iter().zip(stored).filter(|(_, leg)| leg.is_none());
            deleted.extend(missing.map(|(history, _)| last_rows(history)));

            // Both lists keep only their most recent items.
            if deleted.len() > 2 * DELETED_LEGS_MAX || left.peek().is_none() {
                deleted.sort_unstable_by_key(|rows| Reverse(rows.last().map(|row| row.first)));
                deleted.truncate(DELETED_LEGS_MAX);
            }
            if superseded.len() > SUPERSEDED_EVENTS_MAX {
                superseded.select_nth_unstable_by_key(SUPERSEDED_EVENTS_MAX, |(by, _)| *by);
                superseded.truncate(SUPERSEDED_EVENTS_MAX);
            }
            rows = unfinished;
        }

        let mut rows = deleted.concat();
        rows.extend(superseded.into_iter().map(|(_, row)| row));
        rows.sort_unstable_by_key(|row| (row.first.shard, row.first.position));
        rows.dedup();
        Ok(rows)
    }
}

/// Returns the rows of a leg's history that include its last value. A move and a deletion can each add a later removal.
fn last_rows(history: &[Row]) -> Vec<Row> {
    history[history.len().saturating_sub(3)..].to_vec()
}
