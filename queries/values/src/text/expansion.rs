//! Predicts the memory and the time for parsing a text, where its length does not reveal them.

use crate::PgType;

/// The largest exponent that a `numeric` accepts.
const EXPONENT_MAX: usize = 131_072;

/// The steps up to which parsing takes a few microseconds more than its text suggests. They cover any float's exponent.
const CHEAP_STEPS_MAX: usize = 400;

/// The steps of a JSON path that may contain a regular expression, whose compilation has no useful bound.
const PATTERN_STEPS: usize = 1 << 20;

/// An array's text of at most this many bytes has too few elements to need a reservation.
const SHORT_ARRAY_BYTES_MAX: usize = 1024;

/// The bytes of an array's element, without its allocation.
const ELEMENT_BYTES: usize = size_of::<crate::Datum>();

/// The bytes of a `numeric` or of a value in a `jsonb` tree, without its digits or text.
const NODE_BYTES: usize = 48;

/// The cost of parsing one text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Expansion {
    /// The estimated size of the value. It is 0 for the types whose values are no larger than their text.
    pub bytes: usize,
    /// The work beyond scanning the text. Each digit that an exponent adds, as in `1e100000`, is one step.
    pub steps: usize,
}

impl Expansion {
    /// Predicts the cost of parsing `text` as a value of type `ty`.
    #[inline]
    pub fn of(ty: PgType, text: &str) -> Self {
        match ty {
            PgType::Numeric | PgType::NumericArray => {
                let Counts { parts, zeros } = Counts::of(unquoted(text));
                Self { bytes: parts * (ELEMENT_BYTES + NODE_BYTES) + zeros / 2, steps: zeros }
            }
            PgType::Jsonb => Counts::of(outside_strings(text.bytes())).as_jsonb(text),
            PgType::JsonbArray => Counts::of(outside_strings(unquoted(text))).as_jsonb(text),
            PgType::Jsonpath | PgType::JsonpathArray => {
                let zeros = Counts::of(text.bytes()).zeros;
                let may_compile =
                    text.contains('\\') || text.to_ascii_lowercase().contains("like_regex");
                let steps = zeros + if may_compile { PATTERN_STEPS } else { 0 };
                Self { bytes: text.len() + zeros, steps }
            }
            PgType::Int2Vector | PgType::OidVector => {
                Self { bytes: text.len() / 2 * ELEMENT_BYTES, steps: 0 }
            }
            _ if ty.is_array() => {
                let parts = Counts::of(outside_strings(text.bytes())).parts;
                Self { bytes: parts * ELEMENT_BYTES + text.len(), steps: 0 }
            }
            _ => Self::default(),
        }
    }

    /// Like [`Expansion::of`], but without the bytes of a `jsonb` tree, which the parser's meter counts exactly. A caller
    /// that keeps the value adds them afterwards.
    #[inline]
    pub fn before_parsing(ty: PgType, text: &str) -> Self {
        if ty == PgType::Jsonb {
            Self { bytes: 0, steps: Self::steps_of(ty, text) }
        } else {
            Self::of(ty, text)
        }
    }

    /// Whether the length of the text bounds the time for parsing it.
    pub fn is_cheap(self) -> bool {
        self.steps <= CHEAP_STEPS_MAX
    }

    /// Like [`Expansion::is_cheap`], for a text whose size in memory is not needed.
    #[inline]
    pub fn is_cheap_text(ty: PgType, text: &str) -> bool {
        Self::steps_of(ty, text) <= CHEAP_STEPS_MAX
    }

    /// Returns only the [steps](Self::steps), which are 0 for most texts without counting their parts.
    #[inline]
    pub(crate) fn steps_of(ty: PgType, text: &str) -> usize {
        let may_expand = match ty {
            PgType::Numeric | PgType::Jsonb => may_have_exponent(text),
            PgType::NumericArray | PgType::JsonbArray => true,
            PgType::Jsonpath | PgType::JsonpathArray => true,
            _ => false,
        };
        if may_expand { Self::of(ty, text).steps } else { 0 }
    }

    /// Returns the bytes to reserve before [`read_metered`](super::read_metered). They exclude `jsonb` trees, which
    /// its meter counts. For a path, the meter counts the syntax tree, and these bytes cover the text written from it.
    #[inline]
    pub(crate) fn unmetered_bytes(ty: PgType, text: &str) -> usize {
        let bytes = match ty {
            PgType::Jsonb => return 0,
            PgType::Numeric => Self::steps_of(ty, text) / 2,
            PgType::NumericArray | PgType::Jsonpath | PgType::JsonpathArray => {
                Self::of(ty, text).bytes
            }
            _ if text.len() <= SHORT_ARRAY_BYTES_MAX => 0,
            PgType::JsonbArray => Self::of(PgType::TextArray, text).bytes,
            _ => Self::of(ty, text).bytes,
        };
        bytes.max(text.len())
    }
}

/// Whether an `e` follows a digit or a decimal point anywhere in the text.
fn may_have_exponent(text: &str) -> bool {
    let mut rest = text.as_bytes();
    while let [first, tail @ ..] = rest {
        if matches!((first, tail), (b'0'..=b'9' | b'.', [b'e' | b'E', ..])) {
            return true;
        }
        rest = tail;
    }
    false
}

/// Returns the bytes of an array's text without the quotes and escapes of its elements.
fn unquoted(text: &str) -> impl Iterator<Item = u8> {
    let mut is_escaped = false;
    text.bytes().filter(move |byte| {
        let was_escaped = is_escaped;
        is_escaped = !was_escaped && *byte == b'\\';
        was_escaped || !matches!(byte, b'"' | b'\\')
    })
}

/// Skips the strings in double quotes, and all escaped bytes.
fn outside_strings(bytes: impl Iterator<Item = u8>) -> impl Iterator<Item = u8> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    bytes.filter(move |byte| {
        let was_escaped = is_escaped;
        is_escaped = !was_escaped && *byte == b'\\';
        is_quoted ^= !was_escaped && *byte == b'"';
        !is_quoted && !was_escaped
    })
}

#[derive(Default)]
struct Counts {
    /// The number of elements, keys and values.
    parts: usize,
    /// The sum of the exponents' magnitudes.
    zeros: usize,
}

impl Counts {
    fn of(bytes: impl Iterator<Item = u8>) -> Self {
        let (mut counts, mut exponent) = (Self::default(), None);
        for byte in bytes {
            match (byte, exponent) {
                (b'0'..=b'9', Some(value)) => {
                    exponent = Some(EXPONENT_MAX.min(value * 10 + usize::from(byte - b'0')));
                }
                (b'+' | b'-', Some(0)) => {}
                _ => {
                    counts.zeros += exponent.unwrap_or(0);
                    counts.parts += usize::from(matches!(byte, b',' | b':' | b'[' | b'{'));
                    exponent = matches!(byte, b'e' | b'E').then_some(0);
                }
            }
        }
        counts.zeros += exponent.unwrap_or(0);
        counts
    }

    fn as_jsonb(&self, text: &str) -> Expansion {
        Expansion { bytes: self.parts * NODE_BYTES + text.len() + self.zeros, steps: self.zeros }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exponents_count_only_where_they_are_numbers() {
        for (ty, text, steps) in [
            (PgType::Numeric, "1e5000", 5000),
            (PgType::Numeric, "1.E600", 600),
            (PgType::Jsonb, r#"{"e5": [true, 12.5]}"#, 0),
            (PgType::NumericArray, r#"{1E+20,"1e-300",1\e4\000}"#, 4320),
            (PgType::Jsonb, r#"{"1e999\"1e999": [true, 1e70]}"#, 70),
            (PgType::JsonbArray, r#"{1e5,"[\"1e999\", 1e20]"}"#, 25),
            (PgType::TextArray, "{1e999}", 0),
        ] {
            assert_eq!(Expansion::of(ty, text).steps, steps, "{text}");
            assert_eq!(Expansion::steps_of(ty, text), steps, "{text}");
        }
    }
}
