//! Converts the text of a number to the format of `numeric`, in which a [`Number`] is stored.

use smol_str::ToSmolStr as _;

use super::Number;
use crate::error::Result;
use crate::numeric::{self, WHOLE_DIGITS_MAX};

/// The longest number token that skips the range check of `numeric`.
const PLAIN_NUMBER_BYTES_MAX: usize = 64;

impl Number {
    /// Converts a JSON token. Without an exponent, and except for negative zero, it already has the right format.
    pub(super) fn read_json(token: &str) -> Result<Self> {
        let is_plain = token.len() <= PLAIN_NUMBER_BYTES_MAX
            && !token.starts_with("-0")
            && !token.bytes().any(|byte| matches!(byte, b'e' | b'E'));
        if is_plain { Ok(Self(token.into())) } else { Self::read(token) }
    }

    /// Converts a valid token of JSON or of a JSON path.
    pub(crate) fn read(token: &str) -> Result<Self> {
        match with_appended_zeros(token) {
            Some(text) => Ok(Self(text.into())),
            None => Ok(Self(numeric::read(token)?.to_smolstr())),
        }
    }

    /// Returns the number with the opposite sign. Zero has no sign.
    pub(crate) fn negated(self) -> Self {
        match self.0.strip_prefix('-') {
            Some(magnitude) => Self(magnitude.into()),
            None if self.0.bytes().all(|byte| matches!(byte, b'0' | b'.')) => self,
            None => Self(format!("-{}", self.0).into()),
        }
    }
}

/// Writes out a token whose exponent makes it an integer in the range of `numeric`. Computing and formatting the value
/// would take many milliseconds for a token as short as `1e131071`.
fn with_appended_zeros(token: &str) -> Option<String> {
    let (mantissa, exponent) = token.split_once(['e', 'E'])?;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let zeros = exponent.parse::<usize>().ok()?.checked_sub(fraction.len())?;

    let sign = if whole.starts_with('-') { "-" } else { "" };
    let digits = [whole, fraction].concat();
    let digits = digits.trim_start_matches(['-', '0']);
    let length = u64::try_from(digits.len().checked_add(zeros)?).ok()?;

    (!digits.is_empty() && length <= WHOLE_DIGITS_MAX)
        .then(|| [sign, digits, &"0".repeat(zeros)].concat())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn numbers_have_the_format_of_numeric(
            token in r"-?([0-9]{1,3}(\.[0-9]{0,3})?|\.[0-9]{1,3})([eE][+-]?[0-9]{1,2})?",
        ) {
            let (number, expected) = (Number::read(&token).unwrap(), numeric::read(&token).unwrap());
            prop_assert_eq!(number.to_string(), expected.to_string());
            prop_assert_eq!(number.negated().to_string(), expected.neg().to_string());
        }
    }

    #[test]
    fn numbers_have_the_range_of_numeric() {
        assert_eq!(Number::read("0.99e131072").unwrap().as_str().len(), 131_072);
        assert!(Number::read("1e131072").is_err());
    }
}
