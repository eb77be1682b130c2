//! The entities that have a history, and the key prefixes of their history rows.

use std::fmt;

use rotabase_engine::schedule::{
    AggregateId, AirportCode, Event, FlightId, LegId, Registration, RotationId,
};

use super::key::{FLIGHT_BYTES, Key, REGISTRATION_BYTES, table};
use super::row::{Fields, corrupted};
use super::rows::Result;

/// An entity that has a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Airport(AirportCode),
    Airplane(Registration),
    Rotation(RotationId),
    Leg(LegId),
    /// A flight's filing: the values from its latest SSIM import.
    Filing(FlightId),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Airport(code) => write!(f, "airport {code}"),
            Self::Airplane(registration) => write!(f, "airplane {registration}"),
            Self::Rotation(id) => write!(f, "rotation {id}"),
            Self::Leg(id) => write!(f, "leg {id}"),
            Self::Filing(flight) => write!(f, "flight {}", AggregateId::Flight(*flight)),
        }
    }
}

impl Subject {
    /// Returns the subject that an event of `aggregate` changes, if any.
    pub fn of(aggregate: &AggregateId, event: &Event) -> Option<Self> {
        event.leg_id().map(Self::Leg).or_else(|| Self::of_aggregate(aggregate))
    }

    /// Returns the subject of the aggregate's own events, as opposed to its leg events. Idempotency keys and scenarios
    /// have no history.
    pub fn of_aggregate(aggregate: &AggregateId) -> Option<Self> {
        Some(match aggregate {
            AggregateId::Airport(code) => Self::Airport(*code),
            AggregateId::Airplane(registration) => Self::Airplane(*registration),
            AggregateId::Rotation(id) => Self::Rotation(*id),
            AggregateId::Flight(flight) => Self::Filing(*flight),
            AggregateId::IdempotencyKey(_) | AggregateId::Scenario(_) => return None,
        })
    }

    /// Returns the table that stores this subject's history.
    pub fn table(self) -> u8 {
        match self {
            Self::Airport(_) => table::AIRPORT_HISTORY,
            Self::Airplane(_) => table::AIRPLANE_HISTORY,
            Self::Rotation(_) => table::ROTATION_HISTORY,
            Self::Leg(_) => table::LEG_HISTORY,
            Self::Filing(_) => table::FILING_HISTORY,
        }
    }

    /// Returns the key prefix of this subject's history rows.
    pub fn key(self) -> Key {
        let key = Key::table(self.table());
        match self {
            Self::Airport(code) => key.code(code.as_str(), 3),
            Self::Airplane(registration) => key.code(registration.as_str(), REGISTRATION_BYTES),
            Self::Rotation(RotationId(id)) | Self::Leg(LegId(id)) => key.uuid(id),
            Self::Filing(flight) => key.flight(flight),
        }
    }

    /// Returns the length of [`Self::key`] in a table, in bytes, excluding the table prefix.
    pub fn width(table: u8) -> usize {
        match table {
            table::AIRPORT_HISTORY => 3,
            table::AIRPLANE_HISTORY => REGISTRATION_BYTES,
            table::FILING_HISTORY => FLIGHT_BYTES,
            _ => 16,
        }
    }

    /// Decodes the subject at the start of a history key.
    pub fn read(fields: &mut Fields<'_>) -> Result<Self> {
        Ok(match fields.byte()? {
            table::AIRPORT_HISTORY => Self::Airport(fields.code(3)?),
            table::AIRPLANE_HISTORY => Self::Airplane(fields.code(REGISTRATION_BYTES)?),
            table::ROTATION_HISTORY => Self::Rotation(RotationId(fields.uuid()?)),
            table::LEG_HISTORY => Self::Leg(LegId(fields.uuid()?)),
            table::FILING_HISTORY => Self::Filing(fields.flight()?),
            _ => return Err(corrupted("invalid history subject")),
        })
    }
}
