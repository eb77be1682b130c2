//! Keeps an outdated export from silently restoring the legs that have been cancelled since.
//!
//! A file none of whose legs is stored is a reload after a deletion, so it only causes a warning.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{FlightDesignator, LegId};
use rotabase_queries::error::{Remedy, Result, error};
use rotabase_queries::sql::CopyConflict;
use rotabase_queries::tables::Target;
use rotabase_queries::types::Datum;
use rotabase_sheets::Rows;
use rotabase_sheets::tables::{ColumnId, TableId};

use super::later_legs::LaterLegs;
use super::row::each_row;
use crate::state::session::api::Severity;
use crate::statement::copy::commands::leg_warnings::LegList;
use crate::statement::copy::conversion::converter::CopyConverter;

/// Checks the rows of a sheet of legs that have an id and a revision. Returns the lines that it has refused.
pub(super) fn check(rows: &Rows, converter: &mut CopyConverter) -> Result<BTreeSet<u64>> {
    let (id @ Some(_), revision @ Some(_)) =
        (rows.position(ColumnId::Id), rows.position(ColumnId::Revision))
    else {
        return Ok(BTreeSet::new());
    };
    let mut cancelled = Vec::new();
    let stored = each_row(rows, converter, |converter, row| {
        let Some(Datum::Uuid(id)) = row.datum(id) else { return Ok(false) };
        let (id, snapshot) = (LegId(*id), &converter.snapshot);
        let is_stored = snapshot.leg(id)?.is_some();
        if !is_stored && row.datum(revision).is_some() && snapshot.has_leg_history(id)? {
            cancelled.extend(row.designator(rows).map(|it| (row.line, it)));
        }
        Ok(is_stored)
    })?;
    if stored > 0 && converter.copy.options.on_conflict == CopyConflict::Update {
        LaterLegs::check_sheet(rows, converter)?;
    }
    let options = &converter.copy.options;
    if stored == 0 || options.ssim.overwrite || options.on_conflict != CopyConflict::Update {
        warn(&cancelled, converter);
        return Ok(BTreeSet::new());
    }
    for (line, designator) in &cancelled {
        let leg = designator.label();
        let error = error!(SERIALIZATION_FAILURE, "leg {leg} was cancelled after it was exported")
            .with_hint("Export the legs again, or add OVERWRITE to restore the leg.")
            .with_remedy(Remedy::IgnoreRevisions);
        converter.fault(error, TableId::Legs.name(), *line);
    }
    Ok(cancelled.into_iter().map(|(line, _)| line).collect())
}

/// Names the cancelled legs that the given lines restore.
pub(super) fn warn(restored: &[(u64, FlightDesignator)], converter: &mut CopyConverter) {
    let mut list = LegList::default();
    for (line, designator) in restored {
        list.add(|| format!("Line {line} restores leg {}.", designator.label()));
    }
    let warning = list.warning(
        "a cancellation that this file reverts",
        "To keep the cancellations, use a new export.",
    );
    if let Some(warning) = warning.filter(|_| converter.output.effects.may_read(Target::Legs)) {
        converter.output.notice(Severity::Warning, warning);
    }
}
