//! The `unregistered_airports` relation: airports that legs use but that have no row in `airports`, and therefore no
//! minimum ground time.

use std::sync::Arc;

use rotabase_engine::schedule::AirportCode;
use rotabase_projection::column::{ColumnSource, Values, code, code_text};
use rotabase_projection::count::{Count, Estimates};
use rotabase_projection::row::corrupted;
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Text};
use rotabase_values::error::Result;
use rotabase_values::functions::define::RowIterator;
use rustc_hash::FxHashMap;

use super::functions::{Scan, batches};
use super::legs::{ARRIVAL_AIRPORT, DEPARTURE_AIRPORT, Legs};
use super::stored::TableRelation;
use crate::exec::{BATCH_ROWS, Cancel, ExecContext};
use crate::relation::{AccessPath, Column, Relation, RelationSchema, RowScan};

/// The positions of `departure_airport` and `arrival_airport` in `legs`.
const AIRPORTS: [usize; 2] = [DEPARTURE_AIRPORT, ARRIVAL_AIRPORT];

/// The relation `unregistered_airports`.
#[derive(Debug)]
pub(super) struct UnregisteredAirportsRelation {
    schema: Arc<RelationSchema>,
    legs: TableRelation<Legs>,
    estimates: Arc<Estimates>,
}

fn schema() -> Arc<RelationSchema> {
    let columns = vec![
        Column { comment: "Three-letter IATA airport code.", ..Column::required("code", Text) },
        Column {
            comment: "Number of legs that depart from or arrive at the airport.",
            ..Column::required("legs", Int8)
        },
    ];
    Arc::new(RelationSchema {
        comment: "Airports that legs use but that are not registered. Only airplanes' minimum ground times apply there.",
        ..RelationSchema::view(16510, "unregistered_airports", columns)
    })
}

impl UnregisteredAirportsRelation {
    pub(super) fn of(estimates: &Arc<Estimates>) -> Self {
        let (schema, legs) = (schema(), TableRelation::of(estimates));
        Self { schema, legs, estimates: Arc::clone(estimates) }
    }
}

impl Relation for UnregisteredAirportsRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        _: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let legs = match Relation::columns(&self.legs, context, &AIRPORTS)? {
            Some(columns) => LegAirports::Columns(columns),
            None => LegAirports::Rows(self.legs.scan(context, &AccessPath::Full, &AIRPORTS)?),
        };
        let (snapshot, cancel) = (context.snapshot.clone(), context.eval.cancel.clone());
        let mut legs = Some(legs);
        let rows = batches(move || {
            legs.take().map(|legs| unregistered(&snapshot, used(legs, &cancel)?)).transpose()
        });
        Ok(Box::new(Scan { rows, columns: columns.to_vec() }))
    }

    fn estimate(&self) -> u64 {
        // Usually no airport is unregistered, and a schedule without legs has no such rows at all.
        self.estimates.get(Count::Legs).min(10)
    }

    fn has_past(&self) -> bool {
        true
    }
}

/// The departure and arrival airports of all legs, read from the packed copy if possible.
enum LegAirports {
    Columns(Arc<dyn ColumnSource>),
    Rows(Box<dyn RowScan>),
}

/// Counts the legs that depart from or arrive at each airport.
fn used(legs: LegAirports, cancel: &Cancel) -> Result<FxHashMap<u32, i64>> {
    let mut used: FxHashMap<u32, i64> = FxHashMap::default();
    let mut both = |departure: u32, arrival: u32| {
        *used.entry(departure).or_default() += 1;
        if arrival != departure {
            *used.entry(arrival).or_default() += 1;
        }
    };
    match legs {
        LegAirports::Columns(source) => {
            let mut pieces = source.pieces();
            while let Some(piece) = pieces.pop_front() {
                cancel.check()?;
                let (batch, rest) = source.read(piece)?;
                let [Values::Code(from), Values::Code(to)] =
                    [0, 1].map(|at| &batch.columns[at].values)
                else {
                    return Err(
                        corrupted("airport columns of legs do not contain airport codes").into()
                    );
                };
                from.iter().zip(to).for_each(|(from, to)| both(*from, *to));
                if let Some(rest) = rest {
                    pieces.push_front(rest);
                }
            }
        }
        LegAirports::Rows(mut rows) => {
            let (mut values, mut more) = (Vec::new(), true);
            while more {
                cancel.check()?;
                values.clear();
                more = rows.next(BATCH_ROWS, &mut values)?;
                for row in values.as_chunks::<{ AIRPORTS.len() }>().0 {
                    if let [Datum::Text(from), Datum::Text(to)] = row
                        && let Some((from, to)) = code(from).zip(code(to))
                    {
                        both(from, to);
                    }
                }
            }
        }
    }
    Ok(used)
}

/// Returns the rows of the unregistered airports among `used`, in the order of their codes.
fn unregistered(snapshot: &Snapshot, used: FxHashMap<u32, i64>) -> Result<RowIterator> {
    let mut used: Vec<(u32, i64)> = used.into_iter().collect();
    used.sort_unstable();
    let mut rows = Vec::new();
    for (airport, legs) in used {
        let [a, b, c, _] = airport.to_be_bytes();
        let known = AirportCode::from_stored(&[a, b, c])
            .ok_or_else(|| corrupted("invalid airport code"))?;
        if snapshot.airport(known)?.is_none() {
            rows.push(Ok(vec![code_text(airport), Datum::Int8(legs)]));
        }
    }
    Ok(Box::new(rows.into_iter()))
}
