//! Raises the conflicts of a maintenance list in which a check may have moved.

use rotabase_engine::schedule::{AggregateId, ChildKey, Command, Registration};
use rotabase_merge::{ConflictKind, Decision};
use rotabase_queries::error::Result;
use rotabase_queries::sql::CopyConflict;
use rotabase_queries::types::datetime::DAY;
use rotabase_queries::types::wording::utc;
use rotabase_raft::Request;
use rotabase_sheets::{MovedPeriod, Rows, moved_periods};

use crate::statement::copy::conversion::converter::CopyConverter;
use crate::statement::copy::conversion::identity::period_of;

/// Records the conflicts, and removes the periods that `ACCEPT` replaces.
pub(super) fn decide(rows: &Rows, converter: &mut CopyConverter) -> Result<()> {
    let periods = |airplane: Registration| {
        converter.cancel.check()?;
        let children = converter.snapshot.children(AggregateId::Airplane(airplane))?;
        Ok(children.rows().filter_map(period_of).cloned().collect())
    };
    let by_start = converter.copy.options.on_conflict != CopyConflict::Refuse;

    for MovedPeriod { airplane, stored, line, start } in moved_periods(rows, by_start, periods)? {
        let old = stored.time.departure().0;
        let cause = || {
            let name = stored.description.as_ref().map_or_default(|it| format!(" \"{it}\""));
            let (new, old) = (utc(start), utc(old));
            format!("The file adds a period at {new}, and omits the period{name} at {old}.")
        };
        let day = i32::try_from(old.div_euclid(DAY)).unwrap_or_default();
        let conflicts = &mut converter.output.conflicts;
        if conflicts.decide(ConflictKind::Maintenance, &[airplane], day, cause)?
            == Some(Decision::Accept)
        {
            let command = Command::RemoveChild(ChildKey::Period(stored.id));
            converter
                .output
                .send(line, [Request::new(AggregateId::Airplane(airplane), command)])?;
        }
    }
    Ok(())
}
