//! The `flight_series` relation: the legs of each flight, grouped into periods and days of operation as in an SSIM
//! export.
//!
//! Nothing is stored. A scan reads and groups one flight at a time, so its cost follows the flights that it selects.
//!
//! A series therefore has no stable id, and filed data without a column can split it into rows that look alike.

mod columns;

use std::ops::{self, RangeBounds as _};
use std::sync::Arc;

use columns::{COLUMNS, SeriesRow};
use rotabase_engine::schedule::{FlightId, LegId};
use rotabase_planning::{needs_airplane, unassigned_legs_relations};
use rotabase_queries::catalog::house_rule_relations;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Cancel, ExecContext};
use rotabase_queries::projection::{Count, Estimates, Projections, Snapshot};
use rotabase_queries::relation::{AccessPath, Bound, Index, Relation, RelationSchema, RowScan};
use rotabase_queries::tables::{self, FlightCursor};
use rotabase_queries::types::Datum;
use rotabase_ssim::{ExportDefaults, flight_series};
use rustc_hash::FxHashSet;

use super::findings::{fleet_requirements, schedule_findings};
use super::known_airports::KnownAirportsRelation;
use super::leg_details::LegDetailsRelation;
use super::published::PublishedAttributes;

/// The position of the index on the flight number alone.
const BY_FLIGHT_NUMBER: usize = 1;

/// The number of columns that identify a flight: carrier, flight number and suffix.
const FLIGHT_COLUMNS: usize = 3;

/// The assumed number of legs per series, for estimates.
const LEGS_PER_SERIES: u64 = 20;

/// Returns the relations over the projections, followed by those that need the file formats. This crate defines
/// the latter, because the query crate does not depend on those formats.
pub(crate) fn all_relations(projections: &Projections) -> Vec<Arc<dyn Relation>> {
    let mut relations = tables::relations(projections);
    let legs = relations.iter().find(|it| it.schema().name == "legs").expect("legs is built in");
    relations.extend(unassigned_legs_relations(legs));
    relations.push(Arc::new(FlightSeriesRelation::new(projections.estimates())));
    relations.push(Arc::new(KnownAirportsRelation::new()));
    relations.push(Arc::new(LegDetailsRelation::new(projections.estimates())));
    relations.extend([schedule_findings(), fleet_requirements()]);
    relations.extend(house_rule_relations());
    relations
}

/// The relation `flight_series`.
#[derive(Debug)]
struct FlightSeriesRelation {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
}

impl FlightSeriesRelation {
    fn new(estimates: &Arc<Estimates>) -> Self {
        let columns = COLUMNS.iter().map(columns::SeriesColumn::definition).collect();
        let schema = RelationSchema {
            indexes: vec![
                Index::plain(16851, "flight_series_flight_idx", &[0, 1, 2, 3]).sharing_first(),
                Index {
                    ordered: false,
                    ..Index::plain(16852, "flight_series_flight_number_idx", &[1])
                },
            ],
            comment: "Legs grouped by period and days of operation, like the records of an SSIM export.",
            read_as: Some("legs"),
            ..RelationSchema::view(16850, "flight_series", columns)
        };
        Self { schema: Arc::new(schema), estimates: Arc::clone(estimates) }
    }
}

impl Relation for FlightSeriesRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        exec: &ExecContext,
        access_path: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let mut scan = SeriesScan {
            snapshot: exec.snapshot.clone(),
            published: PublishedAttributes::new(
                &exec.snapshot,
                &exec.eval.cancel,
                ExportDefaults::default(),
            ),
            cancel: exec.eval.cancel.clone(),
            columns: columns.to_vec(),
            flights: FlightCursor::new(&[], &Bound::Unbounded, &Bound::Unbounded, false)?,
            flight_number: None,
            series_numbers: (ops::Bound::Unbounded, ops::Bound::Unbounded),
            backward: false,
        };
        match access_path {
            AccessPath::Full => {}
            AccessPath::Index { index: BY_FLIGHT_NUMBER, prefix, .. } => {
                scan.flight_number = prefix.first().map(int4).transpose()?;
            }
            AccessPath::Index { prefix, lower, upper, backward, .. } => {
                let flight = &prefix[..prefix.len().min(FLIGHT_COLUMNS)];
                scan.flights = FlightCursor::new(flight, lower, upper, *backward)?;
                scan.backward = *backward;
                if let Some(number) = prefix.get(FLIGHT_COLUMNS) {
                    let number = ops::Bound::Included(int4(number)?);
                    scan.series_numbers = (number, number);
                } else if prefix.len() == FLIGHT_COLUMNS {
                    scan.series_numbers = (int4_bound(lower)?, int4_bound(upper)?);
                }
            }
        }
        Ok(Box::new(scan))
    }

    fn is_expensive(&self) -> bool {
        true
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(Count::Legs).div_ceil(LEGS_PER_SERIES)
    }

    fn has_past(&self) -> bool {
        true
    }
}

fn int4(value: &Datum) -> Result<i32> {
    match value {
        Datum::Int4(number) => Ok(*number),
        _ => Err(SqlError::internal(format!("{value:?} is not a valid key of flight_series"))),
    }
}

fn int4_bound(bound: &Bound) -> Result<ops::Bound<i32>> {
    Ok(match bound {
        Bound::Unbounded => ops::Bound::Unbounded,
        Bound::Included(value) => ops::Bound::Included(int4(value)?),
        Bound::Excluded(value) => ops::Bound::Excluded(int4(value)?),
    })
}

struct SeriesScan {
    snapshot: Snapshot,
    published: PublishedAttributes,
    cancel: Cancel,
    columns: Vec<usize>,
    flights: FlightCursor,
    /// The only flight number to return, for any carrier.
    flight_number: Option<i32>,
    series_numbers: (ops::Bound<i32>, ops::Bound<i32>),
    backward: bool,
}

impl RowScan for SeriesScan {
    /// Returns all series of one flight per call, even if they exceed the row limit.
    fn next(&mut self, _rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        while let Some(flight) = self.flights.advance(&self.snapshot)? {
            self.cancel.check()?;
            if self.flight_number.is_some_and(|number| number != i32::from(flight.number.get())) {
                continue;
            }
            let mut rows = rows_of_flight(&self.snapshot, &mut self.published, flight)?;
            rows.retain(|row| self.series_numbers.contains(&row.number));
            if self.backward {
                rows.reverse();
            }
            for row in &rows {
                out.extend(self.columns.iter().map(|column| (COLUMNS[*column].compute)(row)));
            }
            return Ok(true);
        }
        Ok(false)
    }
}

/// Reads a flight's legs and groups them.
fn rows_of_flight(
    snapshot: &Snapshot,
    published: &mut PublishedAttributes,
    flight: FlightId,
) -> Result<Vec<SeriesRow>> {
    let legs = snapshot.legs_of_flight(flight)?;
    let open = legs.iter().filter(|row| row.rotation().is_none() && needs_airplane(&row.leg));
    let open: FxHashSet<LegId> = open.map(|row| row.leg.id).collect();

    // Legs with different attributes need different records.
    let mut exported = Vec::with_capacity(legs.len());
    for row in &legs {
        exported.push((row.leg, Some(published.of(&row.leg)?.attributes.clone())));
    }

    let numbered = (1..).zip(flight_series(exported));
    let rows = numbered.filter_map(|(number, series)| {
        let (first, last) = (*series.legs.first()?, *series.legs.last()?);
        let open_legs = series.legs.iter().filter(|leg| open.contains(&leg.id)).count();
        Some(SeriesRow { number, first, last, open_legs, series })
    });
    Ok(rows.collect())
}
