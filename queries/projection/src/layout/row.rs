//! The row types of the projections and their binary encodings. Fields have fixed offsets, so a scan decodes only the
//! columns that it needs. The store adds the checksums.

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::DecodeError;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::LogIndex;
use rotabase_engine::schedule::{
    AggregateId, AircraftType, AirportCode, BlockTime, Carrier, DayOfOrigin, Event,
    FlightDesignator, FlightId, FlightNumber, Leg, LegId, LegLabel, MinimumGroundTime,
    Registration, RotationId, ServiceType, Suffix, TimeZoneName, UtcTime,
};
use uuid::Uuid;

use super::key::{
    DESIGNATOR_BYTES, Key, REGISTRATION_BYTES, designator_bytes, flight_bytes, int4_at, int4_bytes,
    int8_at, int8_bytes,
};
use super::rows::Result;

/// A row of `airports`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AirportRow {
    /// The airport code.
    pub code: AirportCode,
    /// The minimum ground time at this airport.
    pub minimum_ground_time: MinimumGroundTime,
    /// The airport's time zone, if set.
    pub time_zone: Option<TimeZoneName>,
    /// The change counter, for optimistic locking.
    pub revision: i64,
}

/// A row of `airplanes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AirplaneRow {
    /// The registration, which identifies the airplane.
    pub registration: Registration,
    /// The aircraft type, if set.
    pub aircraft_type: Option<AircraftType>,
    /// The airplane's minimum ground time between two legs.
    pub minimum_ground_time: MinimumGroundTime,
    /// The change counter, for optimistic locking.
    pub revision: i64,
}

/// A row of `rotations`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RotationRow {
    /// The rotation's id.
    pub id: RotationId,
    /// The name, which need not be unique.
    pub name: Option<String>,
    /// The change counter, for optimistic locking. A rename increases it and a `Revised` event sets it. Changes to the
    /// rotation's legs do not affect it.
    pub revision: i64,
    /// The number of legs.
    pub legs: u64,
    /// The departure time of the first leg.
    pub first_departure: Option<UtcTime>,
    /// The arrival time of the last leg.
    pub last_arrival: Option<UtcTime>,
}

/// The aggregate that holds a leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LegOwner {
    /// The flight, for an open leg.
    Flight(FlightId),
    /// The rotation that the leg is in.
    Rotation(RotationId),
}

impl LegOwner {
    /// Returns the aggregate as an owner, if it can hold legs.
    #[inline]
    pub(crate) fn of(aggregate: &AggregateId) -> Option<Self> {
        match aggregate {
            AggregateId::Rotation(rotation) => Some(Self::Rotation(*rotation)),
            AggregateId::Flight(flight) => Some(Self::Flight(*flight)),
            AggregateId::Airport(_)
            | AggregateId::Airplane(_)
            | AggregateId::IdempotencyKey(_)
            | AggregateId::Scenario(_) => None,
        }
    }

    /// Returns the owner's aggregate id.
    #[inline]
    pub fn aggregate(self) -> AggregateId {
        match self {
            Self::Flight(flight) => AggregateId::Flight(flight),
            Self::Rotation(rotation) => AggregateId::Rotation(rotation),
        }
    }

    /// Returns the rotation, or `None` for an open leg.
    #[inline]
    pub fn rotation(self) -> Option<RotationId> {
        match self {
            Self::Flight(_) => None,
            Self::Rotation(rotation) => Some(rotation),
        }
    }
}

/// A row of `legs`.
///
/// Moving a leg takes two events, which may be in different shards and be applied in either order. In between, both
/// aggregates or neither appear to hold the leg. Each aggregate that holds it has a *claim*. The newest claim is the
/// visible row, and the others are its *rivals*.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LegRow {
    /// The leg's fields.
    pub leg: Leg,
    /// The aggregate that holds the leg.
    pub owner: LegOwner,
    /// The timestamp at which the owner acquired the leg.
    pub claimed: Timestamp,
    /// The number of other aggregates with a claim on the leg.
    pub rivals: u32,
}

/// An entry in the index of legs by rotation. It has the fields needed to check a leg against its neighbours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RotationLeg {
    /// The rotation that holds the leg.
    pub rotation: RotationId,
    /// The leg's id.
    pub id: LegId,
    /// The departure time.
    pub departure: UtcTime,
    /// The arrival time.
    pub arrival: UtcTime,
    /// The departure airport.
    pub departure_airport: AirportCode,
    /// The arrival airport.
    pub arrival_airport: AirportCode,
    /// The planned aircraft type, which selects the ground time rule after the leg.
    pub aircraft_type: Option<AircraftType>,
}

impl RotationLeg {
    /// Returns the index entry for `leg` in `rotation`.
    pub fn of(rotation: RotationId, leg: &Leg) -> Self {
        Self {
            rotation,
            id: leg.id,
            departure: leg.block.departure(),
            arrival: leg.block.arrival(),
            departure_airport: leg.designator.departure_airport,
            arrival_airport: leg.arrival_airport,
            aircraft_type: leg.aircraft_type,
        }
    }

    pub(crate) fn key(&self) -> Key {
        Key::rotation_leg(self.rotation, self.departure, self.id)
    }

    pub(crate) fn encode(&self) -> Key {
        let row = &mut [0; 18];
        put(row, 0, &int8_bytes(self.arrival.0));
        put(row, 8, &self.departure_airport.stored());
        put(row, 11, &self.arrival_airport.stored());
        put(row, 14, &self.aircraft_type.map_or([0; 4], |it| it.stored()));
        Key::from(row.as_slice())
    }

    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut key = Fields(&key[1..]);
        let mut value = Fields(value);
        Ok(Self {
            rotation: RotationId(key.uuid()?),
            departure: UtcTime(key.int8()?),
            id: LegId(key.uuid()?),
            arrival: UtcTime(value.int8()?),
            departure_airport: value.code(3)?,
            arrival_airport: value.code(3)?,
            aircraft_type: value.optional_code(4)?,
        })
    }
}

/// The fields of a leg that violations depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LegState {
    /// The rotation, or `None` for an open leg.
    pub rotation: Option<RotationId>,
    /// The designator, which contains the departure airport.
    pub designator: FlightDesignator,
    /// The departure time.
    pub departure: UtcTime,
    /// The arrival time.
    pub arrival: UtcTime,
    /// The arrival airport.
    pub arrival_airport: AirportCode,
    /// The planned aircraft type.
    pub aircraft_type: Option<AircraftType>,
}

impl LegState {
    /// Returns the state of `leg` in `rotation`.
    pub fn of(rotation: Option<RotationId>, leg: &Leg) -> Self {
        let Leg { designator, arrival_airport, block, aircraft_type, .. } = *leg;
        let departure = block.departure();
        let arrival = block.arrival();
        Self { rotation, designator, departure, arrival, arrival_airport, aircraft_type }
    }

    pub(crate) fn label(&self) -> LegLabel {
        LegLabel::new(self.designator, self.arrival_airport)
    }

    /// The leg as a member of its rotation; `None` for an open leg.
    pub(crate) fn in_rotation(self, id: LegId) -> Option<RotationLeg> {
        Some(RotationLeg {
            rotation: self.rotation?,
            id,
            departure: self.departure,
            arrival: self.arrival,
            departure_airport: self.designator.departure_airport,
            arrival_airport: self.arrival_airport,
            aircraft_type: self.aircraft_type,
        })
    }
}

/// The value of a row in the designator index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sharing {
    /// The only leg with this designator.
    One(LegId),
    /// The number of legs that share the designator, at least two.
    Many(u64),
}

impl Sharing {
    pub(crate) fn encode(self) -> Key {
        match self {
            Self::One(leg) => Key::default().bytes(&[1]).uuid(leg.0),
            Self::Many(legs) => Key::default().bytes(&[2]).uint8(legs),
        }
    }

    pub fn decode(value: &[u8]) -> Result<Self> {
        let mut fields = Fields(value);
        match fields.byte()? {
            1 => Ok(Self::One(LegId(fields.uuid()?))),
            2 => Ok(Self::Many(fields.uint8()?)),
            _ => Err(corrupted("invalid tag in the designator index")),
        }
    }
}

/// A cursor that decodes bytes field by field. Truncated or invalid input is reported as corruption.
#[derive(Clone, Copy, Debug)]
pub struct Fields<'a>(pub &'a [u8]);

/// A code that keys and rows store zero-padded to a fixed width.
pub trait Code: Sized {
    /// Decodes a padded code, or returns `None` if it is invalid.
    fn from_filled(bytes: &[u8]) -> Option<Self>;
}

macro_rules! codes {
    ($($code:ty),*) => {
        $(impl Code for $code {
            #[inline]
            fn from_filled(bytes: &[u8]) -> Option<Self> {
                Self::from_stored(bytes)
            }
        })*
    };
}

codes!(AircraftType, AirportCode, Carrier, Registration, ServiceType);

impl Code for Suffix {
    fn from_filled(bytes: &[u8]) -> Option<Self> {
        Self::from_stored(*bytes.first()?)
    }
}

/// Returns the corruption error for a row that is invalid although its checksum is correct.
pub fn corrupted(what: &str) -> StoreError {
    StoreError::Corrupted(format!("projection row: {what}"))
}

/// Returns the corruption error for a log entry with an undecodable event.
#[inline]
pub fn undecoded(committed: &CommittedEntry, error: &DecodeError) -> StoreError {
    let LogIndex(index) = committed.index;
    StoreError::Corrupted(format!("entry {index} of shard {}: {error}", committed.shard))
}

impl<'a> Fields<'a> {
    /// Returns a cursor that starts at byte offset `place`.
    #[inline]
    pub fn at(bytes: &'a [u8], place: usize) -> Self {
        Self(bytes.get(place..).unwrap_or_default())
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Result<&'a [u8]> {
        let (bytes, rest) = self.0.split_at_checked(count).ok_or_else(|| corrupted("too short"))?;
        self.0 = rest;
        Ok(bytes)
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let bytes = self.bytes(N)?;
        Ok(bytes.try_into().expect("the slice has N bytes"))
    }

    #[inline]
    pub fn byte(&mut self) -> Result<u8> {
        Ok(self.array::<1>()?[0])
    }

    #[inline]
    pub fn int4(&mut self) -> Result<i32> {
        Ok(int4_at(self.array()?))
    }

    #[inline]
    pub fn int8(&mut self) -> Result<i64> {
        Ok(int8_at(self.array()?))
    }

    #[inline]
    pub fn uint8(&mut self) -> Result<u64> {
        Ok(u64::from_be_bytes(self.array()?))
    }

    #[inline]
    pub fn uuid(&mut self) -> Result<Uuid> {
        Ok(Uuid::from_bytes(self.array()?))
    }

    /// Reads a code padded to `width` bytes as a string. An absent code is empty.
    #[inline]
    pub fn code_text(&mut self, width: usize) -> Result<&'a str> {
        let bytes = self.bytes(width)?;
        let length = bytes.iter().position(|byte| *byte == 0).unwrap_or(width);
        std::str::from_utf8(&bytes[..length]).map_err(|_| corrupted("invalid code"))
    }

    /// Reads all remaining bytes as a padded code.
    #[inline]
    pub fn code_text_to_end(mut self) -> Result<&'a str> {
        self.code_text(self.0.len())
    }

    #[inline]
    pub fn code<T: Code>(&mut self, width: usize) -> Result<T> {
        T::from_filled(self.bytes(width)?).ok_or_else(|| corrupted("invalid code"))
    }

    #[inline]
    pub(crate) fn optional_code<T: Code>(&mut self, width: usize) -> Result<Option<T>> {
        match self.bytes(width)? {
            [0, ..] => Ok(None),
            bytes => T::from_filled(bytes).map(Some).ok_or_else(|| corrupted("invalid code")),
        }
    }

    #[inline]
    pub fn flight(&mut self) -> Result<FlightId> {
        let carrier = self.code(3)?;
        let number = FlightNumber::new(self.int4()?.into())
            .ok_or_else(|| corrupted("invalid flight number"))?;
        Ok(FlightId { carrier, number, suffix: self.code(1)? })
    }

    pub(crate) fn designator(&mut self) -> Result<FlightDesignator> {
        let mut fields = Fields(self.bytes(DESIGNATOR_BYTES)?);
        Ok(FlightDesignator {
            flight: fields.flight()?,
            departure_airport: fields.code(3)?,
            day_of_origin: DayOfOrigin(fields.int4()?),
        })
    }

    #[inline]
    pub fn owner(&mut self) -> Result<LegOwner> {
        match self.byte()? {
            0 => Ok(LegOwner::Flight(self.flight()?)),
            1 => Ok(LegOwner::Rotation(RotationId(self.uuid()?))),
            _ => Err(corrupted("invalid leg owner")),
        }
    }

    #[inline]
    pub fn minimum(&mut self) -> Result<MinimumGroundTime> {
        let months = self.int4()?;
        let days = self.int4()?;
        let microseconds = self.int8()?;
        MinimumGroundTime::new(months, days, microseconds)
            .ok_or_else(|| corrupted("invalid minimum ground time"))
    }

    /// Reads a presence byte and a value of `width` bytes. An absent value occupies the same space.
    pub fn optional<T>(
        &mut self,
        width: usize,
        read: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<Option<T>> {
        let there = self.byte()?;
        let mut place = Fields(self.bytes(width)?);
        match there {
            0 => Ok(None),
            _ => read(&mut place).map(Some),
        }
    }
}

/// Encoders for fields that occur only in row values.
impl Key {
    pub(crate) fn minimum(self, minimum: MinimumGroundTime) -> Self {
        let (months, days, microseconds) = minimum.parts();
        self.int4(months).int4(days).int8(microseconds)
    }

    pub(crate) fn optional_time(self, time: Option<UtcTime>) -> Self {
        self.bytes(&[u8::from(time.is_some())]).int8(time.map_or(0, |time| time.0))
    }

    #[must_use]
    #[inline]
    pub fn uint8(self, number: u64) -> Self {
        self.bytes(&number.to_be_bytes())
    }
}

impl AirportRow {
    /// Returns the row of a newly registered airport.
    pub(crate) fn registered(code: AirportCode, minimum_ground_time: MinimumGroundTime) -> Self {
        Self { code, minimum_ground_time, time_zone: None, revision: 1 }
    }

    /// Applies an event to the row of an existing airport.
    pub(crate) fn change(&mut self, event: &Event) {
        match event {
            Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
                self.minimum_ground_time = *minimum_ground_time;
            }
            Event::AirportTimeZoneChanged { time_zone } => self.time_zone = *time_zone,
            Event::Revised { revision } => return self.revision = *revision,
            _ => return,
        }
        self.revision = self.revision.wrapping_add(1);
    }

    pub(crate) fn encode(&self) -> Key {
        let time_zone = self.time_zone.as_ref().map_or("", TimeZoneName::as_str);
        let key = Key::default().minimum(self.minimum_ground_time).int8(self.revision);
        key.bytes(time_zone.as_bytes())
    }

    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut value = Fields(value);
        Ok(Self {
            code: Fields(&key[1..]).code(3)?,
            minimum_ground_time: value.minimum()?,
            revision: value.int8()?,
            time_zone: airport_time_zone(value)?,
        })
    }
}

/// Decodes the time zone, which is the last field of an airport row.
fn airport_time_zone(fields: Fields<'_>) -> Result<Option<TimeZoneName>> {
    match fields.0 {
        [] => Ok(None),
        name => TimeZoneName::from_stored(name)
            .map(Some)
            .ok_or_else(|| corrupted("invalid time zone name")),
    }
}

/// Byte offsets of the fields in an airport row.
pub mod airport {
    pub const MINIMUM: usize = 0;
    pub const REVISION: usize = 16;
    pub const TIME_ZONE: usize = 24;
}

/// Byte offsets of the fields in an airplane row.
pub mod airplane {
    pub const TYPE: usize = 0;
    pub const MINIMUM: usize = 4;
    pub const REVISION: usize = 20;
}

impl AirplaneRow {
    /// Applies an event to the row of an existing airplane.
    pub(crate) fn change(&mut self, event: &Event) {
        match event {
            Event::AirplaneChanged { aircraft_type, minimum_ground_time } => {
                self.aircraft_type = *aircraft_type;
                self.minimum_ground_time = *minimum_ground_time;
            }
            Event::RotationAssigned { .. } | Event::RotationUnassigned { .. } => {}
            Event::Revised { revision } => return self.revision = *revision,
            _ => return,
        }
        self.revision = self.revision.wrapping_add(1);
    }

    pub(crate) fn encode(&self) -> Key {
        let key =
            Key::default().code(self.aircraft_type.as_ref().map_or("", AircraftType::as_str), 4);
        key.minimum(self.minimum_ground_time).int8(self.revision)
    }

    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut fields = Fields(value);
        Ok(Self {
            registration: Fields(&key[1..]).code(REGISTRATION_BYTES)?,
            aircraft_type: fields.optional_code(4)?,
            minimum_ground_time: fields.minimum()?,
            revision: fields.int8()?,
        })
    }
}

/// Byte offsets of the fields in a rotation row.
pub mod rotation {
    pub const LEGS: usize = 0;
    pub const FIRST_DEPARTURE: usize = 8;
    pub const LAST_ARRIVAL: usize = 17;
    pub const REVISION: usize = 26;
    pub const NAME: usize = 34;
}

impl RotationRow {
    pub(crate) fn encode(&self) -> Key {
        let key = Key::default()
            .uint8(self.legs)
            .optional_time(self.first_departure)
            .optional_time(self.last_arrival)
            .int8(self.revision);
        key.bytes(&[u8::from(self.name.is_some())])
            .bytes(self.name.as_deref().unwrap_or("").as_bytes())
    }

    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut fields = Fields(value);
        Ok(Self {
            id: RotationId(Fields(&key[1..]).uuid()?),
            legs: fields.uint8()?,
            first_departure: fields.optional(8, Fields::int8)?.map(UtcTime),
            last_arrival: fields.optional(8, Fields::int8)?.map(UtcTime),
            revision: fields.int8()?,
            name: rotation_name(fields)?.map(str::to_owned),
        })
    }
}

/// Decodes the name, which is the last field of a rotation row.
#[inline]
pub fn rotation_name(mut fields: Fields<'_>) -> Result<Option<&str>> {
    match fields.byte()? {
        0 => Ok(None),
        _ => std::str::from_utf8(fields.0).map(Some).map_err(|_| corrupted("invalid name")),
    }
}

/// Byte offsets of the fields in a leg row.
pub mod leg {
    pub const OWNER: usize = 0;
    pub(crate) const CLAIMED: usize = 17;
    pub(crate) const RIVALS: usize = 25;
    pub(crate) const DESIGNATOR: usize = 29;
    pub const CARRIER: usize = DESIGNATOR;
    pub const FLIGHT_NUMBER: usize = DESIGNATOR + 3;
    pub const SUFFIX: usize = DESIGNATOR + 7;
    pub const DEPARTURE_AIRPORT: usize = DESIGNATOR + 8;
    pub const DAY_OF_ORIGIN: usize = DESIGNATOR + 11;
    pub const ARRIVAL_AIRPORT: usize = DESIGNATOR + 15;
    pub const DEPARTURE: usize = 47;
    pub const ARRIVAL: usize = 55;
    pub const DEPARTURE_OFFSET: usize = 63;
    pub const ARRIVAL_OFFSET: usize = 67;
    pub const SEQUENCE: usize = 71;
    pub const VARIATION: usize = 75;
    pub const SERVICE_TYPE: usize = 79;
    pub const AIRCRAFT_TYPE: usize = 80;
    pub const OPERATING_CARRIER: usize = 84;
    pub const REVISION: usize = 87;
    pub const IS_PINNED: usize = 95;
    pub(crate) const BYTES: usize = 96;
}

/// Copies `field` into `row` at offset `at`.
fn put(row: &mut [u8], at: usize, field: &[u8]) {
    row[at..at + field.len()].copy_from_slice(field);
}

impl LegRow {
    /// Returns the leg's rotation, or `None` for an open leg.
    #[inline]
    pub fn rotation(&self) -> Option<RotationId> {
        self.owner.rotation()
    }

    /// Appends the encoded row value to `out`.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let row = &mut [0; leg::BYTES];
        match self.owner {
            LegOwner::Flight(id) => put(row, leg::OWNER + 1, &flight_bytes(&id)),
            LegOwner::Rotation(id) => {
                row[leg::OWNER] = 1;
                put(row, leg::OWNER + 1, id.0.as_bytes());
            }
        }
        put(row, leg::CLAIMED, &self.claimed.0.to_be_bytes());
        put(row, leg::RIVALS, &self.rivals.to_be_bytes());
        let Leg { designator, arrival_airport, block, .. } = &self.leg;
        put(row, leg::DESIGNATOR, &designator_bytes(designator));
        put(row, leg::ARRIVAL_AIRPORT, &arrival_airport.stored());
        put(row, leg::DEPARTURE, &int8_bytes(block.departure().0));
        put(row, leg::ARRIVAL, &int8_bytes(block.arrival().0));
        put(row, leg::DEPARTURE_OFFSET, &int4_bytes(self.leg.departure_utc_offset_minutes));
        put(row, leg::ARRIVAL_OFFSET, &int4_bytes(self.leg.arrival_utc_offset_minutes));
        put(row, leg::SEQUENCE, &int4_bytes(self.leg.leg_sequence));
        put(row, leg::VARIATION, &int4_bytes(self.leg.itinerary_variation));
        put(row, leg::SERVICE_TYPE, &self.leg.service_type.stored());
        let aircraft_type = self.leg.aircraft_type.map_or([0; 4], |it| it.stored());
        put(row, leg::AIRCRAFT_TYPE, &aircraft_type);
        let operating_carrier = self.leg.operating_carrier.map_or([0; 3], |it| it.stored());
        put(row, leg::OPERATING_CARRIER, &operating_carrier);
        put(row, leg::REVISION, &int8_bytes(self.leg.revision));
        row[leg::IS_PINNED] = u8::from(self.leg.is_pinned);
        out.extend_from_slice(row);
    }

    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let id = LegId(Fields(key.get(1..).unwrap_or_default()).uuid()?);
        let mut fields = Fields(value);
        let owner = Fields(fields.bytes(17)?).owner()?;
        let claimed = Timestamp(fields.uint8()?);
        let rivals = u32::from_be_bytes(fields.array()?);
        let leg = Leg {
            id,
            designator: fields.designator()?,
            arrival_airport: fields.code(3)?,
            block: {
                let departure = UtcTime(fields.int8()?);
                let arrival = UtcTime(fields.int8()?);
                BlockTime::new(departure, arrival).ok_or_else(|| corrupted("invalid block time"))?
            },
            departure_utc_offset_minutes: fields.int4()?,
            arrival_utc_offset_minutes: fields.int4()?,
            leg_sequence: fields.int4()?,
            itinerary_variation: fields.int4()?,
            service_type: fields.code(1)?,
            aircraft_type: fields.optional_code(4)?,
            operating_carrier: fields.optional_code(3)?,
            revision: fields.int8()?,
            is_pinned: fields.byte()? != 0,
        };
        Ok(Self { leg, owner, claimed, rivals })
    }
}
