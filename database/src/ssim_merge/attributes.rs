//! Looks up the filed SSIM fields of stored legs: booking classes, configuration, terminals and segment data.
//!
//! A leg that a planner has renumbered stays in the filing of its original flight, which its id encodes.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{FlightId, Leg, LegId};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::Snapshot;
use rotabase_ssim::{ERRORS_MAX, SsimAttributes, flight_of_leg_id};
use rustc_hash::FxHashMap;

use super::filing;
use super::message_input::listed;
use crate::session::api::{Notice, Severity};
use crate::sqlstate::describe;

/// The maximum number of cached filings of the flights from which legs were renumbered.
const ORIGINAL_FLIGHTS_MAX: usize = 16;

type AttributesById = FxHashMap<LegId, SsimAttributes>;

/// A lookup in one snapshot. It caches one flight, so callers pass legs in flight order.
pub(crate) struct FiledAttributes<'a> {
    snapshot: &'a Snapshot,
    flight: Option<FlightId>,
    own: AttributesById,
    originals: BTreeMap<FlightId, AttributesById>,
    /// The descriptions of the first [`ERRORS_MAX`] renumbered legs whose fields were not found.
    missing: BTreeSet<String>,
    missing_count: usize,
}

fn read(snapshot: &Snapshot, flight: FlightId) -> Result<AttributesById> {
    let mut attributes = FxHashMap::default();
    for run in snapshot.filing(flight)?.effective_legs().map_err(filing::malformed)? {
        let of_run = SsimAttributes::from_stored(&run.attributes).map_err(filing::malformed)?;
        attributes.extend(run.dated().map(|leg| (leg.id, of_run.clone())));
    }
    Ok(attributes)
}

impl<'a> FiledAttributes<'a> {
    pub(crate) fn new(snapshot: &'a Snapshot) -> Self {
        Self {
            snapshot,
            flight: None,
            own: FxHashMap::default(),
            originals: BTreeMap::new(),
            missing: BTreeSet::new(),
            missing_count: 0,
        }
    }

    /// Returns the filed attributes of a leg, if any.
    pub(crate) fn of(&mut self, leg: &Leg) -> Result<Option<&SsimAttributes>> {
        let flight = leg.designator.flight;
        if self.flight.replace(flight) != Some(flight) {
            self.own = read(self.snapshot, flight)?;
        }
        if let Some(attributes) = self.own.get(&leg.id) {
            return Ok(Some(attributes));
        }
        let Some(original) = flight_of_leg_id(leg.id).filter(|it| *it != flight) else {
            return Ok(None);
        };
        if !self.originals.contains_key(&original) {
            if self.originals.len() == ORIGINAL_FLIGHTS_MAX {
                self.originals.clear();
            }
            self.originals.insert(original, read(self.snapshot, original)?);
        }
        let attributes = self.originals[&original].get(&leg.id);
        if attributes.is_none() {
            self.missing_count += 1;
            if self.missing.len() < ERRORS_MAX {
                self.missing.insert(describe(leg));
            }
        }
        Ok(attributes)
    }

    /// Returns a warning about the renumbered legs whose attributes were not found, if there are any.
    pub(crate) fn warning(self) -> Option<Notice> {
        if self.missing_count == 0 {
            return None;
        }
        let message =
            "renumbered legs are exported without booking classes, configuration and segment data";
        let legs = listed(self.missing.into_iter().collect(), self.missing_count, "\n");
        let error = SqlError::new(SqlState::WARNING, message)
            .with_detail(format!(
                "Legs that are no longer filed under their original flight:\n{legs}"
            ))
            .with_hint("Import a file or an RPL message with the new flight number.");
        Some(Notice { severity: Severity::Warning, error })
    }
}
