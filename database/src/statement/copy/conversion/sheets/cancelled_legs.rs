//! Finds the rows of an exported sheet whose legs have been cancelled since.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{FlightDesignator, LegId};
use rotabase_queries::error::Result;
use rotabase_queries::projection::LegReader;
use rotabase_queries::sql::CopyConflict;
use rotabase_queries::types::Datum;
use rotabase_sheets::Rows;
use rotabase_sheets::tables::ColumnId;

use super::later_legs::LaterLegs;
use super::row::each_row;
use crate::context::api::Severity;
use crate::statement::copy::commands::leg_warnings::LegList;
use crate::statement::copy::conversion::converter::CopyConverter;
use crate::statement::copy::conversion::deleted_legs::DeletedLegs;

/// Checks the rows of a sheet of legs that have an id and a revision. Returns the lines that it has refused.
pub(super) fn check(rows: &Rows, converter: &mut CopyConverter) -> Result<BTreeSet<u64>> {
    let (id @ Some(_), revision @ Some(_)) =
        (rows.position(ColumnId::Id), rows.position(ColumnId::Revision))
    else {
        return Ok(BTreeSet::new());
    };
    let mut listed = Vec::with_capacity(rows.count());
    each_row(rows, converter, |_, row| {
        let Some(Datum::Uuid(id)) = row.datum(id) else { return Ok(false) };
        listed.push((LegId(*id), row.line, row.datum(revision).and_then(|_| row.designator(rows))));
        Ok(true)
    })?;

    listed.sort_unstable_by_key(|it| it.0);
    let (mut deleted, mut legs) =
        (DeletedLegs::default(), LegReader::new(converter.snapshot.clone()));
    for (id, line, exported) in listed {
        converter.cancel.check()?;
        deleted.add((line, id), legs.leg(id)?.is_some(), exported);
    }
    if deleted.has_stored_leg && converter.copy.options.on_conflict == CopyConflict::Update {
        LaterLegs::check_sheet(rows, converter)?;
    }

    let hint = "Export the legs again, or add OVERWRITE to restore the leg.";
    if !converter.copy.options.ssim.overwrite && deleted.has_stored_leg {
        return deleted.refuse(converter, hint);
    }
    report(&deleted.rows(&converter.snapshot)?, converter);
    Ok(BTreeSet::new())
}

/// Names the cancelled legs that the given lines restore.
pub(super) fn report(restored: &[(u64, FlightDesignator)], converter: &mut CopyConverter) {
    let mut list = LegList::default();
    for (line, designator) in restored {
        list.add(|| format!("Line {line} restores leg {}.", designator.label()));
    }
    let notice = list.notice(
        "a cancellation that this file reverts",
        "To keep the cancellations, use a new export.",
    );
    converter.output.notice(Severity::Notice, notice);
}
