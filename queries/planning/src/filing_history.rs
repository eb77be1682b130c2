//! Searches the earlier filings of a flight.

use std::collections::BTreeSet;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, FiledLegs, FlightId, LegId};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_projection::history::read::records;
use rotabase_projection::history::state::until;
use rotabase_projection::history::{Row, Subject};
use rotabase_projection::row::corrupted;
use rotabase_projection::rows::ReadRows as _;
use rotabase_values::error::Result;

/// The number of filings that are read from the log at a time.
const FILINGS_TOGETHER: usize = 4;

/// Returns the `ids` that no committed filing of `flight` has ever contained.
pub fn never_filed(
    snapshot: &Snapshot,
    cancel: &Cancel,
    flight: FlightId,
    mut ids: BTreeSet<LegId>,
) -> Result<BTreeSet<LegId>> {
    let plan = snapshot.plan();
    let Some(feed) = plan.feed() else { return Ok(ids) };

    let mut history = until(Subject::Filing(flight), Timestamp(u64::MAX));
    while !ids.is_empty() && !history.is_empty() {
        cancel.check()?;
        let rows = plan.chunk(&mut history, FILINGS_TOGETHER, Row::decode)?;
        for (_, record) in records(&**feed, &rows)? {
            let Event::FlightFiled(filing) = record.event else { continue };
            let runs = filing.effective_legs().map_err(|error| corrupted(&error.to_string()))?;
            for leg in runs.iter().flat_map(FiledLegs::dated) {
                ids.remove(&leg.id);
            }
        }
    }
    Ok(ids)
}
