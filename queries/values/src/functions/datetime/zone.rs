//! `AT TIME ZONE`.

use std::cell::RefCell;
use std::rc::Rc;

use jiff::tz::{Offset, TimeZone};
use rustc_hash::FxHashMap;

use crate::PgType::{self, Text, TimeTz, Timestamp, TimestampTz};
use crate::context::EvalContext;
use crate::datetime::abbreviation::{self, Abbreviation};
use crate::datetime::arithmetic::{checked, is_finite};
use crate::datetime::{DAY, SECOND, zone};
use crate::error::{Result, bail, error};
use crate::functions::define::{cheap, f};
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::{Datum, Interval};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// The maximum number of zone names cached per thread. A schedule's airports lie in a few hundred zones.
const CACHED_ZONES_MAX: usize = 512;
/// The maximum length of a cached zone name, in bytes.
const CACHED_NAME_BYTES_MAX: usize = 64;

thread_local! {
    static ZONES: RefCell<FxHashMap<String, Rc<NamedZone>>> = RefCell::default();
}

/// A time zone given as a function argument.
#[derive(Debug)]
pub(crate) enum NamedZone {
    /// Seconds east of UTC.
    Fixed(i64),
    /// A tz database zone or a POSIX zone.
    Zone(TimeZone),
    /// An abbreviation whose offset has changed over time, with its zone.
    Abbreviation(TimeZone, String),
}

/// Looks up a time zone abbreviation or name, or returns it from the thread's cache.
pub(crate) fn zone_of(name: &str) -> Result<Rc<NamedZone>> {
    if let Some(zone) = ZONES.with_borrow(|zones| zones.get(name).cloned()) {
        return Ok(zone);
    }
    let zone = Rc::new(look_up(name)?);
    if name.len() <= CACHED_NAME_BYTES_MAX {
        ZONES.with_borrow_mut(|zones| {
            if zones.len() == CACHED_ZONES_MAX {
                zones.clear();
            }
            zones.insert(name.to_owned(), Rc::clone(&zone));
        });
    }
    Ok(zone)
}

/// Looks up a time zone abbreviation or name. Abbreviations take precedence.
fn look_up(name: &str) -> Result<NamedZone> {
    let lower = name.to_ascii_lowercase();
    match abbreviation::find(&lower) {
        Some(Abbreviation::Fixed(seconds, _)) => return Ok(NamedZone::Fixed(i64::from(seconds))),
        Some(Abbreviation::Zone(zone)) => {
            if let Some(zone) = zone::find(zone) {
                return Ok(NamedZone::Abbreviation(zone, lower));
            }
        }
        None => {}
    }
    zone::find(name)
        .map(NamedZone::Zone)
        .ok_or_else(|| error!(INVALID_PARAMETER_VALUE, "time zone \"{name}\" not recognized"))
}

/// A zone given as an interval east of UTC.
fn zone_of_interval(it: Interval) -> Result<NamedZone> {
    if it.months != 0 || it.days != 0 {
        let mut text = Vec::new();
        crate::datetime::write_interval(it, &mut text);
        bail!(
            INVALID_PARAMETER_VALUE,
            "interval time zone \"{}\" must not include months or days",
            String::from_utf8_lossy(&text)
        );
    }
    Ok(NamedZone::Fixed(it.microseconds / SECOND))
}

impl NamedZone {
    /// Returns the zone's rules, or `None` for an abbreviation whose offset has changed over time.
    pub(super) fn time_zone(&self) -> Option<TimeZone> {
        match self {
            Self::Fixed(seconds) => {
                Offset::from_seconds(i32::try_from(*seconds).ok()?).ok().map(TimeZone::fixed)
            }
            Self::Zone(zone) => Some(zone.clone()),
            Self::Abbreviation(..) => None,
        }
    }

    /// Converts a local timestamp to UTC.
    pub(crate) fn to_utc(&self, local: i64) -> i64 {
        let offset = match self {
            Self::Fixed(seconds) => *seconds,
            Self::Zone(zone) => zone::offset_of_local(zone, local),
            Self::Abbreviation(zone, name) => zone::offset_of_abbreviation(zone, name, local),
        };
        local.saturating_sub(offset * SECOND)
    }

    /// Returns the offset in seconds east of UTC at a UTC timestamp.
    fn offset_at(&self, utc: i64) -> i64 {
        match self {
            Self::Fixed(seconds) => *seconds,
            Self::Zone(zone) => zone::offset_at(zone, utc),
            Self::Abbreviation(zone, name) => zone::abbreviation_offset_at(zone, name, utc)
                .unwrap_or_else(|| zone::offset_at(zone, utc)),
        }
    }
}

fn to_local(zone: &NamedZone, utc: i64) -> Result<Datum> {
    if !is_finite(utc) {
        return Ok(Datum::Timestamp(utc));
    }
    checked(utc.checked_add(zone.offset_at(utc) * SECOND)).map(Datum::Timestamp)
}

fn to_utc(zone: &NamedZone, local: i64) -> Result<Datum> {
    if !is_finite(local) {
        return Ok(Datum::TimestampTz(local));
    }
    checked(Some(zone.to_utc(local))).map(Datum::TimestampTz)
}

fn time(context: &EvalContext, zone: &NamedZone, (time, west): (i64, i32)) -> Datum {
    let offset = zone.offset_at(context.transaction_time);
    // An interval offset can span many days. Whole days do not affect the time of day, so drop them first.
    let moved = time + (i64::from(west) + offset) % (DAY / SECOND) * SECOND;
    Datum::TimeTz(moved.rem_euclid(DAY), i32::try_from(-offset).unwrap_or(0))
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(1159, "timezone", &[Text, TimestampTz], Timestamp, |_, a| to_local(&*zone_of(a.text(0)?)?, a.timestamp_tz(1)?)),
    f(2069, "timezone", &[Text, Timestamp], TimestampTz, |_, a| to_utc(&*zone_of(a.text(0)?)?, a.timestamp(1)?)),
    f(1026, "timezone", &[PgType::Interval, TimestampTz], Timestamp, |_, a| to_local(&zone_of_interval(a.interval(0)?)?, a.timestamp_tz(1)?)),
    f(2070, "timezone", &[PgType::Interval, Timestamp], TimestampTz, |_, a| to_utc(&zone_of_interval(a.interval(0)?)?, a.timestamp(1)?)),
    f(2037, "timezone", &[Text, TimeTz], TimeTz, |c, a| Ok(time(c, &*zone_of(a.text(0)?)?, a.time_tz(1)?))).stable(),
    f(2038, "timezone", &[PgType::Interval, TimeTz], TimeTz, |c, a| Ok(time(c, &zone_of_interval(a.interval(0)?)?, a.time_tz(1)?))),
]);
