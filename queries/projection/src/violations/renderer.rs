//! Renders many violations as rows of `schedule_violations`, without a seek for each.

use std::cell::{Cell, RefCell};

use rotabase_engine::schedule::{FlightDesignator, LegId, Registration, RotationId};
use rotabase_engine::threshold::Threshold;
use rotabase_values::Datum;
use rustc_hash::FxHashMap;

use super::violation::{SharedDesignator, Violation, ViolationContext};
use crate::layout::row::LegState;
use crate::layout::rows::{ReadRows, Result};

/// The number of rotations at which a renderer forgets their airplanes.
const REMEMBERED_ROTATIONS_MAX: Threshold = Threshold::new(1 << 13, 2);

/// The columns of a scan, and the lookups that its rows repeat. All calls must pass the rows of the same snapshot.
#[derive(Debug, Default)]
pub struct ViolationRenderer {
    columns: Vec<usize>,
    airplanes: RefCell<FxHashMap<RotationId, Option<Registration>>>,
    last_leg: Cell<Option<(LegId, LegState)>>,
    last_designator: Cell<Option<(FlightDesignator, Option<SharedDesignator>)>>,
}

impl ViolationRenderer {
    /// Creates a renderer for these positions in [`Violation::COLUMNS`].
    pub fn new(columns: &[usize]) -> Self {
        Self { columns: columns.to_vec(), ..Self::default() }
    }

    /// Appends the row of one violation.
    pub fn write(
        &self,
        rows: &impl ReadRows,
        violation: &Violation,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let context = RememberingContext { rows, known: self };
        for column in &self.columns {
            out.push(violation.value(*column, &context)?);
        }
        Ok(())
    }

    /// Appends the rows of an unfiltered batch of a [`ViolationScan`](super::scan::ViolationScan), in which the
    /// legs of a designator are adjacent and ordered by id.
    pub fn write_scanned(
        &self,
        rows: &impl ReadRows,
        batch: &[Violation],
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        out.reserve(batch.len() * self.columns.len());
        let mut start = 0;
        for group in batch.chunk_by(share_designator) {
            // A group at either end may have further legs in another batch.
            let is_complete = start > 0 && start + group.len() < batch.len();
            if is_complete && let [Violation::Designator(first), second, ..] = group {
                let legs = u64::try_from(group.len()).expect("usize fits in u64");
                let shared = SharedDesignator { legs, first_two: [first.leg, second.leg()] };
                self.last_designator.set(Some((first.designator, Some(shared))));
            }

            group.iter().try_for_each(|violation| self.write(rows, violation, out))?;
            start += group.len();
        }
        Ok(())
    }
}

fn share_designator(one: &Violation, other: &Violation) -> bool {
    match (one, other) {
        (Violation::Designator(one), Violation::Designator(other)) => {
            one.designator == other.designator
        }
        _ => false,
    }
}

struct RememberingContext<'a, R> {
    rows: &'a R,
    known: &'a ViolationRenderer,
}

impl<R: ReadRows> ViolationContext for RememberingContext<'_, R> {
    fn leg_state(&self, leg: LegId) -> Result<LegState> {
        last_or_read(&self.known.last_leg, leg, || self.rows.leg_state(leg))
    }

    fn first_airplane(&self, rotation: RotationId) -> Result<Option<Registration>> {
        let mut airplanes = self.known.airplanes.borrow_mut();
        if let Some(airplane) = airplanes.get(&rotation) {
            return Ok(*airplane);
        }

        let airplane = self.rows.first_airplane(rotation)?;
        if airplanes.len() >= REMEMBERED_ROTATIONS_MAX.get() {
            airplanes.clear();
        }
        airplanes.insert(rotation, airplane);
        Ok(airplane)
    }

    fn shared(&self, designator: &FlightDesignator) -> Result<Option<SharedDesignator>> {
        last_or_read(&self.known.last_designator, *designator, || self.rows.shared(designator))
    }
}

/// Returns the value in `last` if it belongs to `key`. Otherwise reads the value, and stores it there.
fn last_or_read<K: Copy + Eq, V: Copy>(
    last: &Cell<Option<(K, V)>>,
    key: K,
    read: impl FnOnce() -> Result<V>,
) -> Result<V> {
    match last.get() {
        Some((known, value)) if known == key => Ok(value),
        _ => read().inspect(|value| last.set(Some((key, *value)))),
    }
}
