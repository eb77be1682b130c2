//! Derives leg ids from SSIM records, so that a leg has the same id in every file
//! ("Leg ids" in `docs/internals/imports.md`).
//!
//! An id is a UUID version 8 that encodes the leg's identity. Ids therefore cannot collide, and the legs of one flight
//! are adjacent in id order:
//!
//! ```text
//! 13 bits   hash of the flight, so that equal id ranges hold similar numbers of legs
//! 16        carrier, three letters or digits in base 37
//! 14        flight number
//!  5        operational suffix, 0 for none
//! 20        day of origin, counted from 2^19 days before 2000-01-01
//!  7        leg sequence number
//! 10        itinerary variation
//! 15        departure airport, three letters in base 26
//! 22        zero
//! ```
//!
//! Older databases contain hashed ids (UUID version 5), which [`LegIds::named`] computes.
//!
//! While such ids remain, COPY looks for both forms.

use rotabase_engine::schedule::{
    DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Leg, LegId,
};
use uuid::{Builder, Uuid};

/// The UUID namespace of hashed ids. It must never change, or a reload would not find existing legs.
const NAMESPACE: Uuid = Uuid::from_u128(0x6f1d_8a52_3c5e_4b0e_9a41_7d2c_4be0_f913);

/// The range of days of origin that an id can encode, before and after 2000-01-01.
const DAYS: i32 = 1 << 19;

/// Generates the ids of legs that differ only in their day of origin.
#[derive(Clone, Copy, Debug)]
pub(super) struct LegIds {
    designator: FlightDesignator,
    leg_sequence: i32,
    itinerary_variation: i32,
    // The id without the day of origin. `None` if a field is too large to encode.
    bits: Option<u128>,
}

impl LegIds {
    pub(super) fn new(
        designator: FlightDesignator,
        leg_sequence: i32,
        itinerary_variation: i32,
    ) -> Self {
        let sequence = u8::try_from(leg_sequence).ok().filter(|it| *it < 1 << 7);
        let variation = u16::try_from(itinerary_variation).ok().filter(|it| *it < 1 << 10);
        let airport = designator.departure_airport.stored();
        let airport = airport.iter().fold(0, |all, letter| all * 26 + u128::from(letter - b'A'));
        let bits = sequence.zip(variation).map(|(sequence, variation)| {
            flight_bits(&designator.flight) << 80
                | u128::from(sequence) << 47
                | u128::from(variation) << 37
                | airport << 22
        });
        Self { designator, leg_sequence, itinerary_variation, bits }
    }

    /// Returns the id of the leg with this day of origin.
    pub(super) fn on(&self, day_of_origin: DayOfOrigin) -> LegId {
        let day = u32::try_from(day_of_origin.0.saturating_add(DAYS)).ok();
        let day = day.filter(|day| *day < 1 << 20).map(u128::from);
        // Values outside the encodable range occur in no file. A hash gives such a leg a unique id.
        let Some((bits, day)) = self.bits.zip(day) else { return self.named(day_of_origin) };
        // The day is split around the UUID's variant bits.
        let bits = bits | (day >> 8) << 64 | (day & 0xff) << 54;
        LegId(Builder::from_custom_bytes(bits.to_be_bytes()).into_uuid())
    }

    /// Returns the hashed id of the leg with this day of origin. The hash input looks like `LH400D FRA 2026-03-29 1 2`.
    pub(super) fn named(&self, day_of_origin: DayOfOrigin) -> LegId {
        let Self { designator, leg_sequence, itinerary_variation, .. } = self;
        let FlightId { carrier, number, suffix } = designator.flight;
        let airport = designator.departure_airport;
        let name = format!(
            "{carrier}{number}{suffix} {airport} {day_of_origin} {leg_sequence} {itinerary_variation}"
        );
        LegId(Uuid::new_v5(&NAMESPACE, name.as_bytes()))
    }
}

/// Returns the inclusive range of the ids of a flight's imported legs.
pub fn leg_id_bounds(flight: &FlightId) -> (LegId, LegId) {
    let first = flight_bits(flight) << 80;
    (LegId(Uuid::from_u128(first)), LegId(Uuid::from_u128(first | ((1 << 80) - 1))))
}

/// Whether an id is a structured id of this flight.
pub(super) fn is_of(LegId(id): LegId, flight: &FlightId) -> bool {
    id.get_version_num() == 8 && id.as_u128() >> 80 == flight_bits(flight)
}

/// Returns the flight that a structured id encodes. A renumbered leg keeps the id of its original flight.
pub fn flight_of_leg_id(id: LegId) -> Option<FlightId> {
    let bits = id.0.as_u128() >> 80;
    let character = |alphabet: &str, code: u128| {
        alphabet.chars().nth(usize::try_from(code.checked_sub(1)?).ok()?)
    };
    let carrier = (bits >> 19) & 0xffff;
    let carrier: String = [carrier / (37 * 37), carrier / 37 % 37, carrier % 37]
        .into_iter()
        .filter_map(|code| character("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ", code))
        .collect();
    let suffix: String = character("ABCDEFGHIJKLMNOPQRSTUVWXYZ", bits & 0x1f).into_iter().collect();
    let flight = FlightId {
        carrier: carrier.parse().ok()?,
        number: FlightNumber::new(i64::try_from((bits >> 5) & 0x3fff).ok()?)?,
        suffix: suffix.parse().ok()?,
    };
    is_of(id, &flight).then_some(flight)
}

/// Returns the first 48 bits of the ids of a flight's legs.
fn flight_bits(flight: &FlightId) -> u128 {
    let carrier = flight.carrier.stored().iter().fold(0, |all, letter| {
        all * 37
            + match letter {
                b'0'..=b'9' => u64::from(letter - b'0') + 1,
                b'A'..=b'Z' => u64::from(letter - b'A') + 11,
                _ => 0,
            }
    });
    let suffix = flight.suffix.letter().map_or(0, |letter| u64::from(u32::from(letter)) - 64);
    let flight = carrier << 19 | u64::from(flight.number.get()) << 5 | suffix;
    // Fibonacci hashing (Knuth, The Art of Computer Programming, volume 3, 6.4).
    let spread = flight.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 51;
    u128::from(spread << 35 | flight)
}

/// Returns the id of an imported leg. It encodes the flight, departure airport, day of origin, leg sequence and
/// itinerary variation.
pub fn leg_id(designator: &FlightDesignator, leg_sequence: i32, itinerary_variation: i32) -> LegId {
    LegIds::new(*designator, leg_sequence, itinerary_variation).on(designator.day_of_origin)
}

/// Returns the hashed id (UUID version 5) that older releases gave to the same leg.
pub fn named_leg_id(
    designator: &FlightDesignator,
    leg_sequence: i32,
    itinerary_variation: i32,
) -> LegId {
    LegIds::new(*designator, leg_sequence, itinerary_variation).named(designator.day_of_origin)
}

/// Whether a leg's id is a structured or hashed id that an SSIM import gives to its flight on its day of origin.
pub fn has_id_of_its_day(leg: &Leg) -> bool {
    let flight_and_day = |id: LegId| id.0.as_u128() >> 54;
    flight_and_day(leg.id) == flight_and_day(leg_id(&leg.designator, 1, 1))
        || named_leg_id(&leg.designator, leg.leg_sequence, leg.itinerary_variation) == leg.id
}
