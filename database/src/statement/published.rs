//! Looks up the attributes with which stored legs are published. Files, messages and `flight_series` share them.

use rotabase_engine::schedule::{AircraftType, AirportCode, FiledLegs, Leg, OnwardFlight};
use rotabase_merge::FiledAttributes;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::ScheduleExport;
use rotabase_ssim::{ExportDefaults, InvalidDefault, SsimAttributes, SsimDetails};
use rustc_hash::FxHashMap;

use crate::context::notices::TypedNotice;

/// The maximum number of cached results.
const CACHED_MAX: usize = 1024;

/// The attributes of a leg in an export.
#[derive(Clone, Debug)]
pub(super) struct Published {
    pub(super) attributes: SsimAttributes,
    pub(super) has_seats: bool,
    pub(super) onward: Option<OnwardFlight>,
}

/// The values of a leg on which its seats and terminals depend.
type TypeAndRoute = (Option<AircraftType>, [AirportCode; 2]);

/// The values that determine a [`Published`].
#[derive(PartialEq, Eq, Hash)]
struct Inputs {
    current: TypeAndRoute,
    filed: Option<(TypeAndRoute, SsimAttributes)>,
}

/// A lookup in one snapshot. It caches one flight, so callers pass legs in flight order.
pub(super) struct PublishedAttributes {
    filed: FiledAttributes,
    defaults: ExportDefaults,
    cache: FxHashMap<Inputs, Published>,
}

impl PublishedAttributes {
    pub(super) fn new(snapshot: &Snapshot, cancel: &Cancel, defaults: ExportDefaults) -> Self {
        Self {
            filed: FiledAttributes::new(snapshot, cancel),
            defaults,
            cache: FxHashMap::default(),
        }
    }

    pub(super) fn of(&mut self, leg: &Leg) -> Result<&Published> {
        let filed = self.filed.run_of(leg)?.map(|run| (run.first_leg(), &run.attributes));
        let inputs = Inputs {
            current: type_and_route(leg),
            filed: filed.map(|(leg, attributes)| (type_and_route(leg), attributes.clone())),
        };

        if self.cache.len() == CACHED_MAX {
            self.cache.clear();
        }
        Ok(self.cache.entry(inputs).or_insert_with(|| {
            let attributes = self.defaults.resolve(leg, filed);
            let has_seats = SsimDetails::of(&attributes).seats.is_some();
            Published { has_seats, onward: attributes.onward_flight(), attributes }
        }))
    }

    /// Returns the filing of the flight whose leg was looked up last.
    pub(super) fn current_filing(&self) -> impl Iterator<Item = &FiledLegs> {
        self.filed.current_filing()
    }

    /// Returns a notice about the renumbered legs whose filed attributes were not found, if there are any.
    pub(super) fn notice(self) -> Option<TypedNotice> {
        self.filed.notice().map(|error| TypedNotice::new(error, None))
    }
}

fn type_and_route(leg: &Leg) -> TypeAndRoute {
    (leg.aircraft_type, [leg.designator.departure_airport, leg.arrival_airport])
}

/// Parses the options `CONFIGURATIONS` and `TERMINALS`.
pub(super) fn parse_defaults(options: &ScheduleExport) -> Result<ExportDefaults> {
    let mut defaults = ExportDefaults::default();
    if let Some(list) = &options.configurations {
        let parsed = defaults.set_configurations(list);
        parsed.map_err(|cause| invalid_list("CONFIGURATIONS", "320=C12Y156, 321=Y220", &cause))?;
    }
    if let Some(list) = &options.terminals {
        let parsed = defaults.set_terminals(list);
        parsed.map_err(|cause| invalid_list("TERMINALS", "FRA=1, CDG=2F", &cause))?;
    }
    Ok(defaults)
}

fn invalid_list(option: &str, example: &str, cause: &InvalidDefault) -> SqlError {
    let mut error = error!(INVALID_PARAMETER_VALUE, "invalid value for COPY {option}");
    error.column = Some(option.to_lowercase());
    error
        .with_detail(format!("The {cause}."))
        .with_hint(format!("Write a list such as '{example}'."))
}
