//! The `leg_details` relation: the seats, terminals and other filed SSIM fields of each leg.
//!
//! Nothing is stored. A scan reads one flight at a time, and finds each leg's fields as the SSIM export does.

mod columns;

use std::sync::Arc;

use rotabase_engine::schedule::LegId;
use rotabase_merge::FiledAttributes;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::ExecContext;
use rotabase_queries::projection::{Count, Estimates, LegRow, Snapshot};
use rotabase_queries::relation::{AccessPath, Bound, Index, Relation, RelationSchema, RowScan};
use rotabase_queries::tables::FlightCursor;
use rotabase_queries::types::Datum;

/// The relation `leg_details`.
#[derive(Debug)]
pub(super) struct LegDetailsRelation {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
}

impl LegDetailsRelation {
    pub(super) fn new(estimates: &Arc<Estimates>) -> Self {
        // With a primary key, the catalog would list the relation as a table.
        let by_id =
            Index { primary: false, ..Index::unordered(16871, "leg_details_leg_id_idx", &[0]) };
        let schema = RelationSchema {
            indexes: vec![by_id],
            comment: "Seats, terminals, passenger times and code shares of each leg, from SSIM files and messages.",
            read_as: Some("legs"),
            ..RelationSchema::view(16870, "leg_details", columns::definitions())
        };
        Self { schema: Arc::new(schema), estimates: Arc::clone(estimates) }
    }
}

impl Relation for LegDetailsRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        exec: &ExecContext,
        access_path: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let snapshot = exec.snapshot.clone();
        let key = match access_path {
            AccessPath::Full => None,
            AccessPath::Index { prefix, .. } => prefix.first(),
        };
        let (flights, leg) = match key {
            None => {
                (Some(FlightCursor::new(&[], &Bound::Unbounded, &Bound::Unbounded, false)?), None)
            }
            Some(Datum::Uuid(id)) => (None, snapshot.leg(LegId(*id))?),
            Some(other) => return Err(SqlError::internal(format!("{other:?} is not a leg id"))),
        };
        Ok(Box::new(DetailsScan {
            filed: FiledAttributes::new(&snapshot, &exec.eval.cancel),
            snapshot,
            columns: columns.to_vec(),
            flights,
            legs: Vec::from_iter(leg).into_iter(),
        }))
    }

    /// The lookup of a moved or renumbered leg reads the log.
    fn is_expensive(&self) -> bool {
        true
    }

    fn count(&self, exec: &ExecContext) -> Result<Option<u64>> {
        Ok(Some(exec.snapshot.count(Count::Legs)?))
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(Count::Legs)
    }

    fn can_be_shadowed(&self) -> bool {
        true
    }

    fn has_past(&self) -> bool {
        true
    }
}

struct DetailsScan {
    snapshot: Snapshot,
    filed: FiledAttributes,
    columns: Vec<usize>,
    /// The unread flights, or `None` in a lookup of one leg.
    flights: Option<FlightCursor>,
    /// The remaining legs of the current flight.
    legs: std::vec::IntoIter<LegRow>,
}

impl DetailsScan {
    fn next_leg(&mut self) -> Result<Option<LegRow>> {
        while self.legs.as_slice().is_empty()
            && let Some(flights) = &mut self.flights
            && let Some(flight) = flights.advance(&self.snapshot)?
        {
            self.legs = self.snapshot.legs_of_flight(flight)?.into_iter();
        }
        Ok(self.legs.next())
    }
}

impl RowScan for DetailsScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        for _ in 0..rows_max {
            let Some(row) = self.next_leg()? else { return Ok(false) };
            let run = self.filed.run_of(&row.leg)?;
            for column in &self.columns {
                out.push(columns::value(*column, &row.leg, run)?);
            }
        }
        Ok(true)
    }
}
