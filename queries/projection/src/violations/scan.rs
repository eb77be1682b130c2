//! Reads the violations of a snapshot in batches.

use std::fmt;

use super::kind::Kind;
use super::violation::Violation;
use crate::layout::key::table;
use crate::layout::rows::{Direction, Range, ReadRows, Result};
use crate::rules::maintenance_rows::AirplaneMaintenance;

/// Violations that are computed as they are consumed.
pub type Violations = Box<dyn Iterator<Item = Violation> + Send>;

/// A scan of the violations of some kinds, one kind at a time.
pub struct ViolationScan {
    /// A stack of the tables that remain to be read, each with its unread range.
    left: Vec<(u8, Range)>,
    /// The unread maintenance violations of the current airplane.
    of_airplane: Violations,
}

impl fmt::Debug for ViolationScan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ViolationScan").field("left", &self.left).finish_non_exhaustive()
    }
}

impl ViolationScan {
    /// Starts a scan of all violations.
    pub fn all() -> Self {
        Self::of_tables(Kind::all().map(|kind| kind.table))
    }

    /// Starts a scan of the violations of turns and of designators.
    pub fn of_turns_and_designators() -> Self {
        Self::of_tables(Kind::of_turns().chain([Kind::DESIGNATOR]).map(|kind| kind.table))
    }

    /// Starts a scan of these tables, in this order.
    pub fn of_tables(tables: impl DoubleEndedIterator<Item = u8>) -> Self {
        let left = tables.rev().map(|table| (table, Range::table(table))).collect();
        Self { left, of_airplane: Box::new(std::iter::empty()) }
    }

    /// Returns the next `count` violations, or fewer at the end of the scan.
    pub fn read(&mut self, rows: &impl ReadRows, count: usize) -> Result<Vec<Violation>> {
        let mut found = Vec::new();
        loop {
            found.extend(self.of_airplane.by_ref().take(count - found.len()));
            let Some((table, range)) = self.left.last_mut().filter(|_| found.len() < count) else {
                return Ok(found);
            };
            if range.is_empty() {
                self.left.pop();
            } else if *table != table::MAINTENANCE {
                found.extend(rows.chunk(range, count - found.len(), Violation::decode)?);
            } else if let Some(next) =
                AirplaneMaintenance::read_next(rows, range, Direction::Forward)?
            {
                self.of_airplane = Box::new(next.into_violations().map(Violation::Maintenance));
            } else {
                self.left.pop();
            }
        }
    }
}
