//! Parses and formats integer settings that have a unit of time or memory.

use rotabase_values::datetime::{DAY, HOUR, MINUTE, SECOND};
use rotabase_values::float_casts::{to_f64, truncated};
use rotabase_values::text::trim;

/// The position of the base unit in [`SettingUnit::scale`].
const BASE: usize = 1;

/// The base unit of an integer setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingUnit {
    /// Milliseconds.
    Milliseconds,
    /// Kilobytes.
    Kilobytes,
}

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
        self.scale()[BASE].0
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

    /// Formats a value in this base unit as `SHOW` does, such as `2min` for 120000 milliseconds.
    pub fn show(self, number: i64) -> String {
        let scale = self.scale();
        let total = number * scale[BASE].1;
        match scale.iter().rfind(|(_, size)| total % size == 0) {
            Some((name, size)) if number > 0 => format!("{}{name}", total / size),
            _ => number.to_string(),
        }
    }

    /// Returns the units that a value can have, in ascending order, with their sizes in the smallest one.
    fn scale(self) -> &'static [(&'static str, i64)] {
        match self {
            Self::Milliseconds => {
                &[("us", 1), ("ms", 1000), ("s", SECOND), ("min", MINUTE), ("h", HOUR), ("d", DAY)]
            }
            Self::Kilobytes => {
                &[("B", 1), ("kB", 1 << 10), ("MB", 1 << 20), ("GB", 1 << 30), ("TB", 1 << 40)]
            }
        }
    }

    /// Converts a number with a unit to the base unit. A fraction is rounded to a multiple of the next smaller unit.
    fn convert(self, text: &str) -> Option<f64> {
        let scale = self.scale();
        let size = |index: usize| to_f64(scale[index].1) / to_f64(scale[BASE].1);
        scale.iter().enumerate().find_map(|(index, (name, _))| {
            let value = number(trim(text.strip_suffix(name)?))? * size(index);
            let step = index.checked_sub(1).map(size);
            Some(step.map_or(value, |step| (value / step).round_ties_even() * step))
        })
    }
}

/// Returns the value of an integer setting in its base unit, for any text that `SET` accepts in PostgreSQL. For
/// example, `1.5s` is 1500 milliseconds. The text can have a unit only if `unit` is given.
pub fn read_integer(text: &str, unit: Option<SettingUnit>) -> Result<i64, ParseSettingError> {
    // A number can begin with its decimal point only if nothing precedes that.
    let word = trim(text);
    let digits = text.strip_prefix('.').or_else(|| word.strip_prefix(['+', '-'])).unwrap_or(word);
    if !digits.starts_with(|it: char| it.is_ascii_digit()) {
        return Err(ParseSettingError::Malformed);
    }

    let value = match number(word).or_else(|| unit?.convert(word)) {
        Some(value) if value.is_finite() => value,
        None if let Some(unit) = unit => return Err(ParseSettingError::Unit(unit.hint())),
        _ => return Err(ParseSettingError::Malformed),
    };
    i32::try_from(truncated(value.round_ties_even()))
        .map(i64::from)
        .map_err(|_| ParseSettingError::Range)
}

/// Parses a decimal number, or an integer that is hexadecimal after `0x` or octal after `0`. A number that is too close
/// to zero for a float is NaN.
fn number(text: &str) -> Option<f64> {
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    let integer = |digits: &str, radix: u32| {
        let append = |value: f64, digit: char| {
            Some(value * f64::from(radix) + f64::from(digit.to_digit(radix)?))
        };
        digits.chars().try_fold(0.0, append).filter(|_| !digits.is_empty()).map(|it| it * sign)
    };

    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let whole = unsigned.split(['.', 'e', 'E']).next()?;
    match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => integer(&unsigned[2..], 16),
        // PostgreSQL rejects `08`, but stored defaults can have such values.
        [b'0', ..] if whole == unsigned && !whole.contains(['8', '9']) => integer(unsigned, 8),
        _ => {
            let value: f64 = text.parse().ok()?;
            let is_zero =
                !unsigned.split(['e', 'E']).next()?.contains(|it| matches!(it, '1'..='9'));
            Some(if is_zero || value.is_normal() { value } else { f64::NAN })
        }
    }
}
