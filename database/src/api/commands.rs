//! The arguments and results of [`Database::execute_commands`](crate::Database::execute_commands), which changes the
//! schedule without SQL.
//!
//! A [`Request`] addresses a [`Command`] to one aggregate, such as an airport or a rotation. The type parameter of
//! [`Request`] and [`WriteError`] is always [`Schedule`]. Create codes, such as an [`AirportCode`], with [`str::parse`].
//!
//! This program creates a rotation with one leg, and then renames it twice with the same expected version:
//!
//! ```
//! use rotabase_database::Uuid;
//! use rotabase_database::commands::*;
//!
//! # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let db = rotabase_database::Database::temporary().await?;
//! let day_of_origin = DayOfOrigin::from_calendar(2027, 3, 28).ok_or("invalid date")?;
//! let at = |hour: i64| UtcTime::at_minute(day_of_origin, hour * 60).ok_or("invalid time");
//! let number = FlightNumber::new(100).ok_or("invalid flight number")?;
//! let flight = FlightId { carrier: "LH".parse()?, number, suffix: Suffix::NONE };
//! let designator = FlightDesignator { flight, departure_airport: "FRA".parse()?, day_of_origin };
//! let block = BlockTime::new(at(8)?, at(9)?).ok_or("invalid block time")?;
//! let mut leg = Leg::new(LegId(Uuid::from_u128(1)), designator, "MUC".parse()?, block);
//! leg.departure_utc_offset_minutes = 120;
//! leg.arrival_utc_offset_minutes = 120;
//! leg.aircraft_type = Some("320".parse()?);
//!
//! let rotation = AggregateId::Rotation(RotationId(Uuid::from_u128(2)));
//! let requests: Vec<Request<Schedule>> = vec![
//!     Request::new(rotation, Command::CreateRotation(None)),
//!     Request::new(rotation, Command::AddLeg(Box::new(leg))),
//! ];
//! let Outcome { versions, .. } = db.execute_commands(requests, Metadata::default()).await?;
//! assert_eq!(versions, [Version(1), Version(2)]);
//!
//! let rename = Command::RenameRotation(Some("R1".into()));
//! let rename = Request::new(rotation, rename).expecting(Some(Version(2)));
//! db.execute_commands(vec![rename.clone()], Metadata::default()).await?;
//! let stale = db.execute_commands(vec![rename], Metadata::default()).await;
//! assert!(matches!(stale, Err(WriteError::VersionMismatch { .. })));
//! # Ok(()) }
//! ```
//!
//! Imports and scenarios have no commands here. Use SQL for them, and [`Database::events`](crate::Database::events) to
//! read events.
//!
//! # Stability
//!
//! These types grow with the domain: a release can add variants to the enums, and fields to the structs and variants.
//! Create a leg with [`Leg::new`], end a struct's pattern with `..`, and give each `match` a wildcard arm.

#[doc(inline)]
pub use rotabase_engine::entry::Metadata;
#[doc(inline)]
pub use rotabase_engine::position::Version;
#[doc(inline)]
pub use rotabase_engine::schedule::{
    AggregateId, AircraftType, AirportCode, BlockTime, Carrier, ChildKey, ChildRow, Command,
    DayOfOrigin, FlightDesignator, FlightId, FlightNumber, GroundTimeRule, Leg, LegId,
    MaintenancePeriod, MinimumGroundTime, PeriodId, Refusal, Registration, RotationId, Schedule,
    ServiceType, Suffix, TimeZoneName, UtcTime,
};
#[doc(inline)]
pub use rotabase_raft::{KeyError, Outcome, Request, WriteError};
