//! The keywords of date and interval input.
//!
//! Matches "Date/Time Key Words", "Special Values" and "Interval Input" in PostgreSQL's manual, and the field names of
//! `extract`. Only the first ten letters of a word are significant.

/// The number of significant letters in a keyword.
const LETTERS: usize = 10;

/// A unit of an interval or a field of a timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Quarter,
    Year,
    Decade,
    Century,
    Millennium,
    DayOfWeek,
    IsoDayOfWeek,
    DayOfYear,
    IsoYear,
    Julian,
    Epoch,
    Zone,
    ZoneHour,
    ZoneMinute,
    /// The `t` before an ISO time.
    Time,
}

/// A special input value, such as `now` or `infinity`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SpecialValue {
    Now,
    Yesterday,
    Today,
    Tomorrow,
    Midnight,
    Epoch,
    Infinity,
    MinusInfinity,
}

/// The meaning of a keyword in date or time input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token {
    Named(SpecialValue),
    Month(i64),
    Weekday,
    Afternoon(bool),
    BeforeChrist(bool),
    Daylight,
    Unit(Unit),
    IsoTime,
    Ignore,
}

fn clip(word: &str) -> &str {
    word.get(..LETTERS).unwrap_or(word)
}

/// Looks up a lower-case keyword of date or time input.
pub(super) fn find(word: &str) -> Option<Token> {
    const MONTHS: [&str; 12] = [
        "january",
        "february",
        "march",
        "april",
        "may",
        "june",
        "july",
        "august",
        "september",
        "october",
        "november",
        "december",
    ];
    let word = clip(word);
    for (place, name) in (1..).zip(MONTHS) {
        if word == name || word == &name[..3] || (word == "sept" && place == 9) {
            return Some(Token::Month(place));
        }
    }
    Some(match word {
        "infinity" | "+infinity" => Token::Named(SpecialValue::Infinity),
        "-infinity" => Token::Named(SpecialValue::MinusInfinity),
        "allballs" => Token::Named(SpecialValue::Midnight),
        "epoch" => Token::Named(SpecialValue::Epoch),
        "now" => Token::Named(SpecialValue::Now),
        "today" => Token::Named(SpecialValue::Today),
        "tomorrow" => Token::Named(SpecialValue::Tomorrow),
        "yesterday" => Token::Named(SpecialValue::Yesterday),
        "ad" => Token::BeforeChrist(false),
        "bc" => Token::BeforeChrist(true),
        "am" => Token::Afternoon(false),
        "pm" => Token::Afternoon(true),
        "at" | "on" => Token::Ignore,
        "d" => Token::Unit(Unit::Day),
        "dow" => Token::Unit(Unit::DayOfWeek),
        "doy" => Token::Unit(Unit::DayOfYear),
        "dst" => Token::Daylight,
        "h" => Token::Unit(Unit::Hour),
        "isodow" => Token::Unit(Unit::IsoDayOfWeek),
        "isoyear" => Token::Unit(Unit::IsoYear),
        "j" | "jd" | "julian" => Token::Unit(Unit::Julian),
        "m" => Token::Unit(Unit::Month),
        "mm" => Token::Unit(Unit::Minute),
        "s" => Token::Unit(Unit::Second),
        "y" => Token::Unit(Unit::Year),
        "t" => Token::IsoTime,
        "sun" | "sunday" | "mon" | "monday" | "tue" | "tues" | "tuesday" | "wed" | "weds"
        | "wednesday" | "thu" | "thur" | "thurs" | "thursday" | "fri" | "friday" | "sat"
        | "saturday" => Token::Weekday,
        _ => return None,
    })
}

/// Looks up an interval unit, or a field name for functions such as `extract`.
pub(crate) fn unit(word: &str) -> Option<Unit> {
    Some(match clip(word) {
        "c" | "cent" | "centuries" | "century" => Unit::Century,
        "d" | "day" | "days" => Unit::Day,
        "dec" | "decade" | "decades" | "decs" => Unit::Decade,
        "h" | "hour" | "hours" | "hr" | "hrs" => Unit::Hour,
        "m" | "min" | "mins" | "minute" | "minutes" => Unit::Minute,
        "microsecon" | "us" | "usec" | "usecond" | "useconds" | "usecs" => Unit::Microsecond,
        "mil" | "millennia" | "millennium" | "mils" => Unit::Millennium,
        "millisecon" | "ms" | "msec" | "msecond" | "mseconds" | "msecs" => Unit::Millisecond,
        "mon" | "mons" | "month" | "months" => Unit::Month,
        "qtr" | "quarter" => Unit::Quarter,
        "s" | "sec" | "second" | "seconds" | "secs" => Unit::Second,
        "timezone" => Unit::Zone,
        "timezone_h" => Unit::ZoneHour,
        "timezone_m" => Unit::ZoneMinute,
        "w" | "week" | "weeks" => Unit::Week,
        "y" | "year" | "years" | "yr" | "yrs" => Unit::Year,
        _ => return None,
    })
}

/// Looks up the timestamp field names that are not interval units, such as `dow` and `epoch`.
pub(crate) fn field(word: &str) -> Option<Unit> {
    Some(match word {
        "dow" => Unit::DayOfWeek,
        "doy" => Unit::DayOfYear,
        "isodow" => Unit::IsoDayOfWeek,
        "isoyear" => Unit::IsoYear,
        "j" | "jd" | "julian" => Unit::Julian,
        "epoch" => Unit::Epoch,
        _ => return None,
    })
}
