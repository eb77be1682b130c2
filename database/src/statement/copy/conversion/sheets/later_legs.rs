//! Reports the legs that were added to a flight after its export and that the file lacks.
//!
//! An earlier import of the same file may have added them, so that the user now expects their cancellation. They can equally
//! be a colleague's, so the import keeps them.

use std::collections::BTreeSet;

use rotabase_engine::schedule::LegId;
use rotabase_queries::error::Result;
use rotabase_queries::projection::LegRow;
use rotabase_queries::types::Datum;
use rotabase_sheets::Rows;
use rotabase_sheets::tables::ColumnId;

use super::row::each_row;
use crate::context::api::Severity;
use crate::statement::copy::commands::leg_warnings::LegList;
use crate::statement::copy::conversion::converter::CopyConverter;

#[derive(Default)]
pub(super) struct LaterLegs(LegList);

impl LaterLegs {
    /// Checks the flights of an exported sheet of legs.
    pub(super) fn check_sheet(rows: &Rows, converter: &mut CopyConverter) -> Result<()> {
        let (mut ids, mut in_file, id) =
            (BTreeSet::new(), BTreeSet::new(), rows.position(ColumnId::Id));
        each_row(rows, converter, |_, row| {
            if let Some(Datum::Uuid(id)) = row.datum(id) {
                ids.insert(LegId(*id));
            }
            in_file.extend(row.designator(rows));
            Ok(true)
        })?;
        let mut this = Self::default();
        for flight in in_file.iter().map(|it| it.flight).collect::<BTreeSet<_>>() {
            converter.cancel.check()?;
            let stored = converter.snapshot.legs_of_flight(flight)?;
            let (exported, mut others): (Vec<_>, Vec<&LegRow>) =
                stored.iter().partition(|it| ids.contains(&it.leg.id));
            others.retain(|it| !in_file.contains(&it.leg.designator));
            this.add(&exported, others, converter)?;
        }
        this.report(converter);
        Ok(())
    }

    /// Lists the `omitted` legs of a flight. A leg that is as old as the `exported` ones was only outside the exported period.
    pub(super) fn add(
        &mut self,
        exported: &[&LegRow],
        mut omitted: Vec<&LegRow>,
        converter: &CopyConverter,
    ) -> Result<()> {
        if omitted.is_empty() {
            return Ok(());
        }
        let snapshot = &converter.snapshot;
        let times = snapshot.legs_created(exported.iter().map(|it| it.leg.id))?;
        let oldest = times.into_iter().flatten().min();
        omitted.sort_by_key(|it| it.leg.block.departure());
        for (row, created) in
            omitted.iter().zip(snapshot.legs_created(omitted.iter().map(|it| it.leg.id))?)
        {
            if created.is_none_or(|time| Some(time) > oldest) {
                self.0.add(|| format!("Leg {} is not cancelled.", row.leg.label()));
            }
        }
        Ok(())
    }

    pub(super) fn report(self, converter: &mut CopyConverter) {
        let notice = self.0.notice(
            "been added later than the exported legs, and the import keeps such legs",
            "An edited timetable cancels only legs that existed when it was exported. To cancel \
             later ones, export the timetable again and edit that file.",
        );
        converter.output.notice(Severity::Notice, notice);
    }
}
