//! Parses and formats integer settings that have a unit of time or memory.

/// The base unit of an integer setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingUnit {
    /// Milliseconds.
    Milliseconds,
    /// Kilobytes.
    Kilobytes,
}

/// A unit's name and its size in the setting's base unit.
type Factor = (&'static str, f64);

const TIMES: &[Factor] = &[
    ("d", 86_400_000.0),
    ("h", 3_600_000.0),
    ("min", 60_000.0),
    ("s", 1000.0),
    ("ms", 1.0),
    ("us", 0.001),
];
const SIZES: &[Factor] = &[
    ("TB", 1_073_741_824.0),
    ("GB", 1_048_576.0),
    ("MB", 1024.0),
    ("kB", 1.0),
    ("B", 1.0 / 1024.0),
];

/// The reason why an integer setting could not be parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ParseSettingError {
    /// The text is not a number.
    Malformed,
    /// The unit is unknown. The string is a hint that lists the valid units.
    Unit(&'static str),
    /// The value does not fit in a 32-bit integer.
    Range,
}

impl ParseSettingError {
    /// Returns PostgreSQL's hint for this error, if any.
    pub fn hint(self) -> Option<&'static str> {
        match self {
            Self::Malformed => None,
            Self::Unit(hint) => Some(hint),
            Self::Range => Some("Value exceeds integer range."),
        }
    }
}

impl SettingUnit {
    /// Returns the unit's name in `pg_settings`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Milliseconds => "ms",
            Self::Kilobytes => "kB",
        }
    }

    fn factors(self) -> &'static [Factor] {
        match self {
            Self::Milliseconds => TIMES,
            Self::Kilobytes => SIZES,
        }
    }

    fn hint(self) -> &'static str {
        match self {
            Self::Milliseconds => {
                "Valid units for this parameter are \"us\", \"ms\", \"s\", \"min\", \"h\", and \"d\"."
            }
            Self::Kilobytes => {
                "Valid units for this parameter are \"B\", \"kB\", \"MB\", \"GB\", and \"TB\"."
            }
        }
    }

    /// Formats a value as `SHOW` does, in the largest unit that divides it evenly.
    pub fn show(self, number: i64) -> String {
        if number == 0 {
            return "0".to_owned();
        }
        let whole = self.factors().iter().filter(|(_, factor)| *factor >= 1.0);
        let mut whole = whole.map(|(name, factor)| (name, integer(*factor).unwrap_or(1)));
        match whole.find(|(_, factor)| number % factor == 0) {
            Some((name, factor)) => format!("{}{name}", number / factor),
            None => number.to_string(),
        }
    }
}

/// Parses an integer setting into its base unit. Accepts decimal, hexadecimal and octal as in C, rounds fractions, and
/// allows a unit suffix if `unit` is given.
pub fn read_integer(text: &str, unit: Option<SettingUnit>) -> Result<i64, ParseSettingError> {
    let text = text.trim_start();
    let (number, rest) = number(text).ok_or(ParseSettingError::Malformed)?;
    let rest = rest.trim();
    let factor = match (rest, unit) {
        ("", _) => 1.0,
        (_, None) => return Err(ParseSettingError::Malformed),
        (name, Some(unit)) => {
            let found = unit.factors().iter().find(|(known, _)| *known == name);
            found.ok_or(ParseSettingError::Unit(unit.hint()))?.1
        }
    };
    integer((number * factor).round_ties_even())
        .filter(|it| i32::try_from(*it).is_ok())
        .ok_or(ParseSettingError::Range)
}

/// Parses a leading number. Returns it and the remaining text.
fn number(text: &str) -> Option<(f64, &str)> {
    let digits = text.trim_start_matches(['+', '-']);
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    if text.len() - digits.len() > 1 {
        return None;
    }
    for (prefix, radix) in [("0x", 16), ("0X", 16), ("0", 8)] {
        let Some(body) = digits.strip_prefix(prefix) else { continue };
        let end = body.find(|it: char| !it.is_digit(radix)).unwrap_or(body.len());
        let fraction = body[end..].starts_with(['.', 'e', 'E']);
        if end > 0 && !fraction {
            let value = u32::from_str_radix(&body[..end], radix).map_or(f64::INFINITY, f64::from);
            return Some((sign * value, &body[end..]));
        }
    }
    let mut end = digits.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(digits.len());
    if let Some(exponent) = digits[end..].strip_prefix(['e', 'E']) {
        let after = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        let length = after.bytes().take_while(u8::is_ascii_digit).count();
        if length > 0 {
            end = digits.len() - after.len() + length;
        }
    }
    let value: f64 = digits[..end].parse().ok()?;
    Some((sign * value, &digits[end..]))
}

/// Converts a whole float to an integer, or returns `None` if it is too large to be exact.
fn integer(value: f64) -> Option<i64> {
    if value.abs() > 9e15 {
        return None;
    }
    format!("{value:.0}").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_units_and_formats_with_the_largest_exact_unit() {
        let time = |text| read_integer(text, Some(SettingUnit::Milliseconds));
        for (text, shown) in [
            ("1500ms", "1500ms"),
            ("1.5s", "1500ms"),
            ("90 s", "90s"),
            (" 1 d ", "1d"),
            ("1000us", "1ms"),
            ("0x10", "16ms"),
            ("1e3", "1s"),
            ("0.4", "0"),
            ("120000", "2min"),
        ] {
            let read = time(text).unwrap();
            assert_eq!(SettingUnit::Milliseconds.show(read), shown, "{text}");
            assert_eq!(time(shown), Ok(read));
        }
        for text in ["1 sec", "1kB"] {
            assert!(matches!(time(text), Err(ParseSettingError::Unit(_))), "{text}");
        }
        assert_eq!(time("30d"), Err(ParseSettingError::Range));
        assert_eq!(time(""), Err(ParseSettingError::Malformed));
        assert_eq!(time("soon"), Err(ParseSettingError::Malformed));
        let size = |text| read_integer(text, Some(SettingUnit::Kilobytes));
        assert_eq!(
            size("1.5MB").map(|it| SettingUnit::Kilobytes.show(it)),
            Ok("1536kB".to_owned())
        );
        assert_eq!(size("65536B"), Ok(64));
        assert!(size("64mb").is_err());
        assert_eq!(read_integer("3ms", None), Err(ParseSettingError::Malformed));
    }
}
