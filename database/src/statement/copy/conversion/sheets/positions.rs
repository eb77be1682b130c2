//! Stores the positions in a fleet list. A position is a past maintenance period, from whose airport planning starts
//! an airplane without legs.

use rotabase_engine::schedule::{
    AggregateId, AirportCode, BlockTime, ChildRow, Command, MaintenancePeriod, Registration,
    UtcTime,
};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::sql::CopyConflict;
use rotabase_queries::types::datetime::MINUTE;
use rotabase_queries::types::wording::{counted_plain, listed};
use rotabase_raft::Request;
use rotabase_sheets::Rows;
use rotabase_sheets::tables::{ColumnId, POSITION_DESCRIPTION};

use super::row::SheetRow;
use crate::context::api::Severity;
use crate::context::notice_cause::NoticeCause;
use crate::statement::copy::conversion::converter::CopyConverter;
use crate::statement::copy::conversion::identity::{RowIds, period_of};

/// The maximum number of airplanes that one message names.
const NAMED_MAX: usize = 20;

/// The airport that a row of a fleet list gives its airplane.
#[derive(Clone, Copy)]
pub(super) struct Position {
    line: u64,
    airplane: Registration,
    airport: AirportCode,
}

impl Position {
    /// Returns the position in a row, if it has one.
    pub(super) fn of(rows: &Rows, row: &SheetRow<'_>) -> Option<Self> {
        let airport = row.text(rows.position(ColumnId::Position))?.parse().ok()?;
        let airplane = row.text(rows.position(ColumnId::Registration))?.parse().ok()?;
        Some(Self { line: row.line, airplane, airport })
    }
}

/// The effect of one position.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Stored,
    Unchanged,
    /// It is skipped, because the legs decide where the airplane is.
    HasLegs,
    /// It is skipped, because periods at two airports without a leg between them would ground the airplane.
    HasOtherCheck,
}

/// Sends the commands that store the positions, and queues the messages about them.
pub(super) fn store(positions: &[Position], converter: &mut CopyConverter) -> Result<()> {
    let mut outcomes = Vec::new();
    for position in positions {
        converter.cancel.check()?;
        outcomes.push((store_one(*position, converter)?, position));
    }

    let with = |wanted: Outcome| -> Vec<String> {
        let selected = outcomes.iter().filter(|(outcome, _)| *outcome == wanted);
        selected.map(|(_, it)| format!("{} at {}", it.airplane, it.airport)).collect()
    };
    let skipped = [
        (
            Outcome::HasLegs,
            "legs",
            "The legs of an airplane determine where it is. If they are wrong, correct them.",
        ),
        (
            Outcome::HasOtherCheck,
            "an earlier check at another airport",
            "Add the flight from that check, or delete the check and repeat the import.",
        ),
    ];
    for (outcome, cause, hint) in skipped {
        let names = with(outcome);
        if !names.is_empty() {
            let count = counted_plain(names.len(), "airplane that has", "airplanes that have");
            let names = listed(names.iter(), NAMED_MAX);
            let notice =
                error!(SUCCESSFUL_COMPLETION, "skipped the position of {count} {cause}: {names}");
            let cause =
                (outcome == Outcome::HasLegs).then_some(NoticeCause::PositionsWithLegs(names));
            converter.output.input_notice_with_cause(notice.with_hint(hint), cause);
        }
    }

    let stored = with(Outcome::Stored);
    if !stored.is_empty() {
        let count = counted_plain(stored.len(), "new position", "new positions");
        let names = listed(stored.iter(), NAMED_MAX);
        let hint = format!(
            "A position is a past maintenance period with the description \"{POSITION_DESCRIPTION}\"."
        );
        let notice = error!(SUCCESSFUL_COMPLETION, "{count}: {names}");
        converter.output.notice(Severity::Notice, notice.with_hint(hint));
    }
    Ok(())
}

fn store_one(position: Position, converter: &mut CopyConverter) -> Result<Outcome> {
    let Position { line, airplane, airport } = position;
    if converter.snapshot.rotations_of_airplane(airplane)?.iter().any(|it| it.ends.is_some()) {
        return Ok(Outcome::HasLegs);
    }

    let owner = AggregateId::Airplane(airplane);
    let children = converter.snapshot.children(owner)?;
    let periods = children.rows().filter_map(period_of);
    let begun: Vec<_> =
        periods.filter(|it| it.time.departure().0 <= converter.fields.now).collect();
    let former = begun.iter().find(|it| it.description.as_deref() == Some(POSITION_DESCRIPTION));
    let is_elsewhere = |period: &MaintenancePeriod| period.airport.is_some_and(|it| it != airport);
    if begun.iter().any(|it| Some(it) != former && is_elsewhere(it)) {
        return Ok(Outcome::HasOtherCheck);
    }
    if former.is_some_and(|it| it.airport == Some(airport)) {
        return Ok(Outcome::Unchanged);
    }

    // Forms and spreadsheets have no seconds.
    let end = converter.fields.now.div_euclid(MINUTE) * MINUTE;
    let time = BlockTime::new(UtcTime(end - MINUTE), UtcTime(end))
        .ok_or_else(|| SqlError::internal("a position has no duration"))?;
    let row = |id, revision| {
        let description = Some(POSITION_DESCRIPTION.to_owned());
        let period = MaintenancePeriod { id, airport: Some(airport), time, description, revision };
        Box::new(ChildRow::Period(period))
    };
    let command = if let Some(former) = former {
        Command::ChangeChild(row(former.id, former.revision.wrapping_add(1)))
    } else {
        let mut ids = RowIds::new(converter.snapshot.clone(), CopyConflict::Refuse, false);
        Command::AddChild(row(ids.position_id(airplane)?, 1))
    };
    converter.output.send(line, [Request::new(owner, command)])?;
    Ok(Outcome::Stored)
}
