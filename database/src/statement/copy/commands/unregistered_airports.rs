//! The notices about airports that a statement uses, but that are not registered.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AirportCode, ChildRow, Command, Leg};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::projection::Snapshot;

use crate::context::notice_cause::NoticeCause;
use crate::context::notices::TypedNotice;

/// The maximum number of airports listed in a notice.
const AIRPORTS_NAMED: usize = 20;

const LETTERS: usize = 26;

/// The airports of the maintenance periods that a statement writes.
#[derive(Debug, Default)]
pub(crate) struct MaintenanceAirports(BTreeSet<AirportCode>);

impl MaintenanceAirports {
    /// Adds the airport of the period that `command` writes, if any.
    pub(crate) fn note(&mut self, command: &Command) {
        if let Command::AddChild(row) | Command::ChangeChild(row) = command
            && let ChildRow::Period(period) = &**row
        {
            self.0.extend(period.airport);
        }
    }

    /// Returns a notice that lists the unregistered airports, if there are any.
    pub(crate) fn notice(&self, snapshot: &Snapshot) -> Result<Option<TypedNotice>> {
        let Some((count, named)) = unregistered(self.0.iter().copied(), snapshot)? else {
            return Ok(None);
        };
        let airports = if count == 1 { "airport is" } else { "airports are" };
        let error =
            error!(SUCCESSFUL_COMPLETION, "{count} maintenance {airports} not registered: {named}")
                .with_hint("Correct maintenance_periods.airport, or add the airport to airports.");
        Ok(Some(TypedNotice::new(error, Some(NoticeCause::UnregisteredMaintenanceAirports(named)))))
    }
}

/// Returns the number of unregistered airports among `codes` and a list of the first ones, or `None` if there are none.
fn unregistered(
    codes: impl Iterator<Item = AirportCode>,
    snapshot: &Snapshot,
) -> Result<Option<(usize, String)>> {
    let mut missing = Vec::new();
    for code in codes {
        if snapshot.airport(code)?.is_none() {
            missing.push(code);
        }
    }
    let named: Vec<&str> = missing.iter().take(AIRPORTS_NAMED).map(AirportCode::as_str).collect();
    let more = if missing.len() > AIRPORTS_NAMED { ", …" } else { "" };
    Ok((!missing.is_empty()).then(|| (missing.len(), named.join(", ") + more)))
}

/// The airports that the input uses.
#[derive(Debug)]
pub(crate) struct Airports {
    /// The airports of legs, as a bit set over all three-letter codes.
    of_legs: [u64; LETTERS * LETTERS * LETTERS / 64 + 1],
    pub(crate) of_periods: MaintenanceAirports,
}

impl Default for Airports {
    fn default() -> Self {
        Self { of_legs: [0; _], of_periods: MaintenanceAirports::default() }
    }
}

impl Airports {
    /// Adds a leg's departure and arrival airports.
    pub(crate) fn note(&mut self, leg: &Leg) {
        for code in [leg.designator.departure_airport, leg.arrival_airport] {
            let letter = |byte: u8| usize::from(byte.wrapping_sub(b'A')) % LETTERS;
            let index = code.stored().iter().fold(0, |index, byte| index * LETTERS + letter(*byte));
            self.of_legs[index / 64] |= 1 << (index % 64);
        }
    }

    /// Returns a notice that lists the unregistered airports, if there are any.
    pub(crate) fn notice(&self, snapshot: &Snapshot) -> Result<Option<TypedNotice>> {
        let is_used = |index: &usize| self.of_legs[index / 64] >> (index % 64) & 1 == 1;
        let codes = (0..LETTERS * LETTERS * LETTERS).filter(is_used).filter_map(|index| {
            let letters = [index / LETTERS / LETTERS, index / LETTERS % LETTERS, index % LETTERS];
            AirportCode::from_stored(&letters.map(|it| b'A' + u8::try_from(it).unwrap_or_default()))
        });
        let Some((count, named)) = unregistered(codes, snapshot)? else {
            // One input has either legs or periods.
            return self.of_periods.notice(snapshot);
        };
        let airports = if count == 1 { "airport is" } else { "airports are" };
        let message = format!(
            "{count} {airports} not registered, so only airplanes' minimum ground times apply there: {named}"
        );
        let mut error = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message)
            .with_hint("The view unregistered_airports lists all such airports.");
        error.table = Some("unregistered_airports".into());
        Ok(Some(TypedNotice::new(error, Some(NoticeCause::UnregisteredAirports(named)))))
    }
}
