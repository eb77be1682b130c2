//! The value types of the schedule. Constructors validate their input. Text is parsed only by `FromStr`, which converts
//! codes to upper case and quotes invalid input in its error.

use std::fmt;
use std::str::FromStr;

use uuid::Uuid;

/// The error for text that is not a valid value of its type.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid {what}: \"{text}\" ({rule})")]
pub struct ValueError {
    /// The name of the value type, such as "airport code".
    pub what: &'static str,
    /// The rejected text.
    pub text: String,
    /// A description of the valid values.
    pub rule: &'static str,
}

/// Defines a code type of `min..=max` upper-case ASCII characters, stored inline.
macro_rules! code {
    ($(#[$doc:meta])* $name:ident, $what:literal, $min:literal..=$max:literal, $allowed:expr, $rule:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name {
            // Padded with zero bytes, so that the derived order is the order of the texts.
            bytes: [u8; $max],
        }

        impl $name {
            /// Returns the code as text.
            pub fn as_str(&self) -> &str {
                let length = self.bytes.iter().position(|byte| *byte == 0).unwrap_or($max);
                std::str::from_utf8(&self.bytes[..length]).expect("the constructor accepts only ASCII")
            }

            /// Decodes a stored code, which must be upper case and may be padded with zero bytes.
            #[inline]
            pub fn from_stored(stored: &[u8]) -> Option<Self> {
                let allowed: fn(u8) -> bool = $allowed;
                // Loops of a fixed length are unrolled, whereas a copy of variable length would call `memcpy`.
                let bytes: [u8; $max] = std::array::from_fn(|at| stored.get(at).copied().unwrap_or(0));
                let is_valid = |at: usize| match bytes[at] {
                    0 => at >= $min,
                    byte => allowed(byte) && !bytes[..at].ends_with(&[0]),
                };
                let is_padded = stored.iter().skip($max).all(|byte| *byte == 0);
                (is_padded && (0..$max).all(is_valid)).then_some(Self { bytes })
            }

            /// Returns the code padded with zero bytes to its full width. The result sorts like the text.
            pub fn stored(&self) -> [u8; $max] {
                self.bytes
            }
        }

        impl FromStr for $name {
            type Err = ValueError;

            fn from_str(text: &str) -> Result<Self, ValueError> {
                let allowed: fn(u8) -> bool = $allowed;
                let mut bytes = [0; $max];
                let fits = ($min..=$max).contains(&text.len());
                if !fits || !text.bytes().all(|byte| allowed(byte.to_ascii_uppercase())) {
                    return Err(ValueError { what: $what, text: text.to_owned(), rule: $rule });
                }
                bytes[..text.len()].copy_from_slice(text.as_bytes());
                bytes.make_ascii_uppercase();
                Ok(Self { bytes })
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

code!(
    /// An airport's IATA code.
    ///
    /// ```
    /// # use rotabase_engine::schedule::AirportCode;
    /// let frankfurt: AirportCode = "fra".parse().unwrap();
    /// assert_eq!(frankfurt.as_str(), "FRA");
    /// assert!("FR".parse::<AirportCode>().is_err());
    /// ```
    AirportCode,
    "airport code",
    3..=3,
    |byte| byte.is_ascii_uppercase(),
    "three letters"
);
code!(
    /// An airplane's registration, also called its tail number.
    ///
    /// ```
    /// # use rotabase_engine::schedule::Registration;
    /// assert_eq!("d-aiza".parse::<Registration>().unwrap().as_str(), "D-AIZA");
    /// ```
    Registration,
    "registration",
    1..=10,
    |byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'-',
    "1 to 10 letters, digits and hyphens"
);
code!(
    /// An airline's designator.
    ///
    /// ```
    /// # use rotabase_engine::schedule::Carrier;
    /// assert_eq!("lh".parse::<Carrier>().unwrap().as_str(), "LH");
    /// assert!("L".parse::<Carrier>().is_err());
    /// ```
    Carrier,
    "carrier",
    2..=3,
    |byte| byte.is_ascii_uppercase() || byte.is_ascii_digit(),
    "2 or 3 letters and digits"
);
code!(
    /// An IATA aircraft type, such as `320` or `77W`.
    ///
    /// ```
    /// # use rotabase_engine::schedule::AircraftType;
    /// assert_eq!("77w".parse::<AircraftType>().unwrap().as_str(), "77W");
    /// ```
    AircraftType,
    "aircraft type",
    1..=4,
    |byte| byte.is_ascii_uppercase() || byte.is_ascii_digit(),
    "1 to 4 letters and digits"
);
code!(
    /// An SSIM service type, such as `J` for a scheduled passenger service.
    ///
    /// ```
    /// # use rotabase_engine::schedule::ServiceType;
    /// assert_eq!("J".parse::<ServiceType>().unwrap().as_str(), "J");
    /// ```
    ServiceType,
    "service type",
    1..=1,
    |byte| byte.is_ascii_uppercase(),
    "one letter"
);

/// The name of a time zone in the IANA database, such as `Europe/Berlin`. Case is preserved.
/// This type does not check that the zone exists.
///
/// ```
/// # use rotabase_engine::schedule::TimeZoneName;
/// assert_eq!("Europe/Berlin".parse::<TimeZoneName>().unwrap().as_str(), "Europe/Berlin");
/// assert!("Mitteleuropäische Zeit".parse::<TimeZoneName>().is_err());
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimeZoneName {
    // Padded with zero bytes.
    bytes: [u8; Self::BYTES_MAX],
}

impl TimeZoneName {
    /// The maximum length of a name. The longest IANA name has 32 characters.
    pub const BYTES_MAX: usize = 40;

    /// Returns the name as text.
    pub fn as_str(&self) -> &str {
        let length = self.bytes.iter().position(|byte| *byte == 0).unwrap_or(Self::BYTES_MAX);
        std::str::from_utf8(&self.bytes[..length]).expect("the constructor accepts only ASCII")
    }

    /// Decodes a stored name. Returns `None` if it is empty, too long or not printable ASCII.
    pub fn from_stored(name: &[u8]) -> Option<Self> {
        let fits = (1..=Self::BYTES_MAX).contains(&name.len());
        if !fits || !name.iter().all(u8::is_ascii_graphic) {
            return None;
        }
        let mut bytes = [0; Self::BYTES_MAX];
        bytes[..name.len()].copy_from_slice(name);
        Some(Self { bytes })
    }
}

impl FromStr for TimeZoneName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        Self::from_stored(text.as_bytes()).ok_or_else(|| ValueError {
            what: "time zone",
            text: text.to_owned(),
            rule: "the name of a zone of the IANA database",
        })
    }
}

impl fmt::Display for TimeZoneName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for TimeZoneName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An operational suffix: one letter, or none.
///
/// ```
/// # use rotabase_engine::schedule::Suffix;
/// assert_eq!("".parse::<Suffix>().unwrap(), Suffix::NONE);
/// assert_eq!("d".parse::<Suffix>().unwrap().letter(), Some('D'));
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Suffix(Option<u8>);

impl Suffix {
    /// No suffix.
    pub const NONE: Self = Self(None);

    /// Returns the letter, if any.
    pub fn letter(self) -> Option<char> {
        self.0.map(char::from)
    }

    /// Decodes a stored suffix: a capital letter, or zero for none.
    pub fn from_stored(byte: u8) -> Option<Self> {
        match byte {
            0 => Some(Self::NONE),
            b'A'..=b'Z' => Some(Self(Some(byte))),
            _ => None,
        }
    }

    /// Returns the stored byte, which sorts like the suffix.
    pub fn stored(self) -> u8 {
        self.0.unwrap_or(0)
    }
}

impl FromStr for Suffix {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text.as_bytes() {
            [] => Ok(Self::NONE),
            [letter] if letter.is_ascii_alphabetic() => Ok(Self(Some(letter.to_ascii_uppercase()))),
            _ => Err(ValueError {
                what: "suffix",
                text: text.to_owned(),
                rule: "empty or one letter",
            }),
        }
    }
}

impl fmt::Display for Suffix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.letter().map_or(Ok(()), |letter| write!(f, "{letter}"))
    }
}

/// A flight number, 1 to 9999.
///
/// ```
/// # use rotabase_engine::schedule::FlightNumber;
/// assert_eq!(FlightNumber::new(400).unwrap().get(), 400);
/// assert_eq!(FlightNumber::new(0), None);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FlightNumber(u16);

impl FlightNumber {
    /// Returns the flight number, or `None` if it is out of range.
    pub fn new(number: i64) -> Option<Self> {
        u16::try_from(number).ok().filter(|number| (1..=9999).contains(number)).map(Self)
    }

    /// Returns the number as an integer.
    pub fn get(self) -> u16 {
        self.0
    }
}

impl fmt::Display for FlightNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The local date on which a flight's first leg departs, in days since 2000-01-01 like PostgreSQL's `date`.
///
/// ```
/// # use rotabase_engine::schedule::DayOfOrigin;
/// let day = DayOfOrigin::from_calendar(2026, 3, 29).unwrap();
/// assert_eq!(day.to_string(), "2026-03-29");
/// assert_eq!(DayOfOrigin::from_calendar(2026, 2, 30), None);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DayOfOrigin(pub i32);

/// A timestamp in microseconds since 2000-01-01 00:00 UTC, like PostgreSQL's `timestamptz`.
///
/// ```
/// # use rotabase_engine::schedule::{DayOfOrigin, UtcTime};
/// let day = DayOfOrigin::from_calendar(2026, 3, 29).unwrap();
/// assert_eq!(UtcTime::at_minute(day, 8 * 60 + 25).unwrap().to_string(), "2026-03-29T08:25:00Z");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UtcTime(pub i64);

/// The interval from a leg's departure to its arrival. The departure is always earlier.
///
/// ```
/// # use rotabase_engine::schedule::{BlockTime, UtcTime};
/// let block = |departure, arrival| BlockTime::new(UtcTime(departure), UtcTime(arrival));
/// assert!(block(8, 8).is_none(), "arrival is after departure");
/// assert!(block(8, 10).unwrap().overlaps(block(9, 11).unwrap()));
/// assert!(!block(8, 10).unwrap().overlaps(block(10, 11).unwrap()), "touching is no overlap");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BlockTime {
    departure: UtcTime,
    arrival: UtcTime, // Invariant: after `departure`.
}

impl BlockTime {
    /// Returns the block time, or `None` unless `departure` is before `arrival`.
    pub fn new(departure: UtcTime, arrival: UtcTime) -> Option<Self> {
        (departure < arrival).then_some(Self { departure, arrival })
    }

    /// Returns the departure time.
    pub fn departure(self) -> UtcTime {
        self.departure
    }

    /// Returns the arrival time.
    pub fn arrival(self) -> UtcTime {
        self.arrival
    }

    /// Returns whether the intervals overlap. Intervals that only touch do not.
    pub fn overlaps(self, other: Self) -> bool {
        self.departure < other.arrival && other.departure < self.arrival
    }
}

/// The minimum time on the ground between two legs, as a non-negative PostgreSQL `interval`.
/// Months, days and microseconds are stored separately, so `1 day` does not become `24:00:00`.
///
/// ```
/// # use rotabase_engine::schedule::MinimumGroundTime;
/// let minutes = |minutes: i64| MinimumGroundTime::new(0, 0, minutes * 60_000_000);
/// assert_eq!(minutes(45).unwrap().to_string(), "00:45:00");
/// assert!(minutes(-1).is_none(), "a ground time is not negative");
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct MinimumGroundTime {
    months: i32,
    days: i32,
    microseconds: i64,
}

impl MinimumGroundTime {
    /// Returns the ground time, or `None` if it is negative or its total microseconds overflow an `i64`.
    pub fn new(months: i32, days: i32, microseconds: i64) -> Option<Self> {
        let ground_time = Self { months, days, microseconds };
        let total = ground_time.total();
        (total >= 0 && i64::try_from(total).is_ok()).then_some(ground_time)
    }

    /// Returns the months, days and microseconds as they were specified.
    pub fn parts(self) -> (i32, i32, i64) {
        (self.months, self.days, self.microseconds)
    }

    /// Returns the total microseconds, counting 24 hours per day and 30 days per month, as PostgreSQL does to compare
    /// intervals.
    pub fn microseconds(self) -> i64 {
        i64::try_from(self.total()).expect("validated by the constructor")
    }

    fn total(self) -> i128 {
        const DAY: i128 = 86_400_000_000;
        (i128::from(self.months) * 30 + i128::from(self.days)) * DAY + i128::from(self.microseconds)
    }
}

/// Defines an id type that wraps a UUID.
macro_rules! uuid_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub Uuid);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

uuid_id!(
    /// The id of a leg. It does not change when the leg is rescheduled or moves to another rotation.
    ///
    /// ```
    /// # use rotabase_engine::schedule::LegId;
    /// let id = LegId(uuid::Uuid::from_u128(7));
    /// assert_eq!(id.to_string(), "00000000-0000-0000-0000-000000000007");
    /// ```
    LegId
);
uuid_id!(
    /// The id of a rotation. Unlike the name, it never changes.
    ///
    /// ```
    /// # use rotabase_engine::schedule::{AggregateId, RotationId};
    /// let rotation = AggregateId::Rotation(RotationId(uuid::Uuid::from_u128(7)));
    /// assert_eq!(rotation.type_name(), "Rotation");
    /// ```
    RotationId
);
uuid_id!(
    /// The id of a maintenance period.
    PeriodId
);
