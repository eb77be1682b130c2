//! The `maintenance_violations` relation, which lists the violations of one airplane at a time.

use std::sync::Arc;

use rotabase_projection::count::{Count, Estimates};
use rotabase_projection::key::{Key, REGISTRATION_BYTES, table};
use rotabase_projection::rows::{self, Direction, Range};
use rotabase_projection::{AirplaneMaintenance, MaintenanceViolation, Snapshot};
use rotabase_values::Datum;
use rotabase_values::PgType::{Text, TimestampTz, Uuid};
use rotabase_values::error::Result;

use super::changes::direction;
use super::stored::no_column;
use super::stored::range::{KeyPart, range};
use crate::exec::ExecContext;
use crate::relation::{AccessPath, Column, Index, Relation, RelationSchema, RowScan};

/// The relation `maintenance_violations`.
#[derive(Debug)]
pub(super) struct MaintenanceViolationsRelation {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
}

fn schema() -> Arc<RelationSchema> {
    let columns = vec![
        Column::required("registration", Text),
        Column::required("period_id", Uuid),
        Column::required("rotation_id", Uuid),
        Column::required("leg_id", Uuid),
        Column::required("problem", Text),
        Column::nullable("airport", Text),
        Column::required("starts_at", TimestampTz),
        Column::required("ends_at", TimestampTz),
    ];
    Arc::new(RelationSchema {
        indexes: vec![Index::plain(16561, "maintenance_violations_registration_idx", &[0])],
        comment: "Legs that overlap a maintenance period of their airplane, or that leave it at another airport.",
        read_as: Some("legs"),
        ..RelationSchema::view(16560, "maintenance_violations", columns)
    })
}

impl MaintenanceViolationsRelation {
    pub(super) fn of(estimates: &Arc<Estimates>) -> Self {
        Self { schema: schema(), estimates: Arc::clone(estimates) }
    }
}

impl Relation for MaintenanceViolationsRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let start = Key::table(table::MAINTENANCE);
        let left = match access {
            AccessPath::Full => Some(Range::prefix(start)),
            AccessPath::Index { prefix, lower, upper, .. } => {
                range(start, &[KeyPart::Code(REGISTRATION_BYTES)], prefix, lower, upper)?
            }
        };
        Ok(Box::new(AirplaneScan {
            snapshot: context.snapshot.clone(),
            columns: columns.to_vec(),
            left,
            direction: direction(access),
            of_airplane: Box::new(std::iter::empty()),
        }))
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        Ok(Some(context.snapshot.count(Count::MaintenanceViolations)?))
    }

    fn is_expensive(&self) -> bool {
        true
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(Count::MaintenanceViolations)
    }

    fn can_be_shadowed(&self) -> bool {
        true
    }

    fn has_past(&self) -> bool {
        true
    }
}

/// A scan of the violations of a range of airplanes.
struct AirplaneScan {
    snapshot: Snapshot,
    columns: Vec<usize>,
    /// The keys of the airplanes after the current one, or `None` if no key can match.
    left: Option<Range>,
    direction: Direction,
    of_airplane: Box<dyn Iterator<Item = MaintenanceViolation> + Send>,
}

impl RowScan for AirplaneScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let Some(left) = &mut self.left else { return Ok(false) };
        let mut rows = 0;
        while rows < rows_max.max(1) {
            let Some(violation) = self.of_airplane.next() else {
                match AirplaneMaintenance::read_next(&self.snapshot, left, self.direction)? {
                    Some(airplane) => self.of_airplane = Box::new(airplane.into_violations()),
                    None => return Ok(false),
                }
                continue;
            };
            for column in &self.columns {
                out.push(value(&violation, *column)?);
            }
            rows += 1;
        }
        Ok(true)
    }
}

fn value(violation: &MaintenanceViolation, column: usize) -> rows::Result<Datum> {
    let MaintenanceViolation { period, rotation, leg, problem, .. } = violation;
    Ok(match column {
        0 => Datum::text(period.registration.as_str()),
        1 => Datum::Uuid(period.id.0),
        2 => Datum::Uuid(rotation.0),
        3 => Datum::Uuid(leg.0),
        4 => Datum::text(problem.name()),
        5 => period.airport.map_or(Datum::Null, |airport| Datum::text(airport.as_str())),
        6 => Datum::TimestampTz(period.starts().0),
        7 => Datum::TimestampTz(period.ends().0),
        _ => return Err(no_column(column)),
    })
}
