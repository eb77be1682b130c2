//! Keeps an outdated export from restoring the legs that have been deleted since.
//!
//! A file none of whose legs is stored is a reload after a deletion, and restores them all.

use rotabase_engine::schedule::{FlightDesignator, LegId};
use rotabase_queries::error::{Remedy, Result, error};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::Target;

use super::converter::CopyConverter;

/// The rows with a leg's id, compared with the stored legs.
#[derive(Default)]
pub(super) struct DeletedLegs {
    /// The rows of deleted legs, each with its line. The limit on the size of a statement bounds them.
    pub(super) rows: Vec<(u64, FlightDesignator)>,
    pub(super) has_stored_leg: bool,
}

impl DeletedLegs {
    /// Adds a row. `exported` is its designator if it has a revision, which only an export supplies.
    pub(super) fn add(
        &mut self,
        snapshot: &Snapshot,
        (line, id): (u64, LegId),
        exported: Option<FlightDesignator>,
    ) -> Result<()> {
        if snapshot.leg(id)?.is_some() {
            self.has_stored_leg = true;
        } else if let Some(designator) = exported
            && snapshot.has_leg_history(id)?
        {
            self.rows.push((line, designator));
        }
        Ok(())
    }

    /// Records the rows of deleted legs as bad records, unless the file is a reload. Returns whether it has.
    pub(super) fn refuse(&self, converter: &mut CopyConverter, hint: &str) -> bool {
        for (line, designator) in self.rows.iter().filter(|_| self.has_stored_leg) {
            let leg = designator.label();
            let error =
                error!(SERIALIZATION_FAILURE, "leg {leg} was cancelled after it was exported");
            let error = error.with_hint(hint).with_remedy(Remedy::IgnoreRevisions);
            converter.fault(error, Target::Legs.table(), *line);
        }
        self.has_stored_leg
    }
}
