//! `to_number`, which parses a number according to a template, as section 9.8 of PostgreSQL's manual describes.

use super::number_template::{Element, NumberKeyword, NumberTemplate, PLACED_SIGNS};
use crate::context::EvalContext;
use crate::error::{Result, SqlError};
use crate::functions::Arguments;
use crate::functions::numerics::fit;
use crate::numeric::read;
use crate::{Datum, Numeric};

/// The largest precision or scale that is encoded in the result's type modifier.
const DIGITS_MAX: usize = 0x7ff;

/// The maximum `V` shift. Any larger shift also yields zero, so it is clamped.
const SHIFT_MAX: usize = 10_000;

/// The input that an element of the template consumes.
#[derive(Clone, Copy)]
enum Pattern {
    /// One byte for the number, with an optional space before it. It can include a sign before the first digit.
    Digit,
    /// Like `Digit`, but without a sign before it.
    Point,
    /// This text, if it is next.
    Optional(&'static str),
    /// Up to this many characters that cannot be part of a number.
    Filler(usize),
    /// One of these signs, or else one character of filler.
    Sign(&'static [u8]),
    AnyCharacter,
}

impl Pattern {
    fn of(template: &NumberTemplate, element: Element) -> Self {
        let Element::Keyword(keyword, _) = element else { return Self::AnyCharacter };
        let has_groups = !template.has(NumberKeyword::Fill);
        match keyword {
            NumberKeyword::Nine | NumberKeyword::Zero => Self::Digit,
            NumberKeyword::Point | NumberKeyword::LocalePoint => Self::Point,
            NumberKeyword::Minus => Self::Sign(b"-"),
            NumberKeyword::Plus => Self::Sign(b"+"),
            NumberKeyword::PlusOrMinus => Self::Sign(b"+-"),
            NumberKeyword::Comma if has_groups => Self::Optional(","),
            NumberKeyword::Group if has_groups => Self::Optional(template.locale.group()),
            NumberKeyword::Currency => Self::Filler(1),
            NumberKeyword::Ordinal if !template.has_point() => Self::Filler(2),
            _ => Self::Filler(0),
        }
    }
}

/// The parts of a number, as far as they have been read.
#[derive(Default)]
struct Numeral {
    sign: Option<u8>,
    whole: String,
    /// The digits after the point, or `None` before the point.
    fraction: Option<String>,
}

impl Numeral {
    /// Matches a pattern at the start of `input`, and returns the remaining input.
    fn consume<'a>(
        &mut self,
        template: &NumberTemplate,
        pattern: Pattern,
        input: &'a [u8],
    ) -> &'a [u8] {
        match (pattern, input) {
            (Pattern::Digit | Pattern::Point, [b' ', rest @ ..] | rest) => {
                self.consume_column(template, pattern, rest)
            }
            (Pattern::Optional(text), _) => input.strip_prefix(text.as_bytes()).unwrap_or(input),
            (Pattern::Sign(signs), [sign, rest @ ..]) if signs.contains(sign) => {
                self.sign = Some(*sign);
                rest
            }
            (Pattern::Sign(_), _) => after_filler(input),
            (Pattern::Filler(count), _) => (0..count).fold(input, |rest, _| after_filler(rest)),
            (Pattern::AnyCharacter, _) => after_character(input),
        }
    }

    /// Consumes the byte for a digit or point, and a sign next to it. A byte that the number has no use for is dropped.
    ///
    /// Source: `NUM_numpart_from_char` in PostgreSQL's `formatting.c`, for the places in which a sign is accepted.
    fn consume_column<'a>(
        &mut self,
        template: &NumberTemplate,
        pattern: Pattern,
        mut input: &'a [u8],
    ) -> &'a [u8] {
        if matches!(pattern, Pattern::Digit) && !self.has_digits() {
            let signs: &[u8] = if template.has(NumberKeyword::Brackets) { b"+-<" } else { b"+-" };
            input = self.consume_sign(signs, input);
        }

        let Some((&byte, rest)) = input.split_first() else { return input };
        match (self.push(template, byte), self.has_digits()) {
            (true, true) if template.has(NumberKeyword::Sign) => self.consume_sign(b"+-", rest),
            // With `FM9.999MI`, the sign of `5.01-` is in the place of a digit.
            (false, true) if template.has_any(PLACED_SIGNS) => {
                self.consume_sign(b"+-", input);
                rest
            }
            _ => rest,
        }
    }

    /// Consumes one of `signs`, unless the number has a sign already.
    fn consume_sign<'a>(&mut self, signs: &[u8], input: &'a [u8]) -> &'a [u8] {
        match input {
            [sign, rest @ ..] if self.sign.is_none() && signs.contains(sign) => {
                self.sign = Some(if *sign == b'+' { b'+' } else { b'-' });
                rest
            }
            _ => input,
        }
    }

    /// Appends a digit or the point. Returns `false` for any other byte, or if the template has no place for it.
    fn push(&mut self, template: &NumberTemplate, byte: u8) -> bool {
        match (&mut self.fraction, byte) {
            (None, b'0'..=b'9') => self.whole.push(char::from(byte)),
            (Some(digits), b'0'..=b'9') if digits.len() < template.fraction => {
                digits.push(char::from(byte));
            }
            (None, _) if byte == template.locale.point && template.has_point() => {
                self.fraction = Some(String::new());
            }
            _ => return false,
        }
        true
    }

    fn has_digits(&self) -> bool {
        !self.whole.is_empty() || self.scale() > 0
    }

    fn scale(&self) -> usize {
        self.fraction.as_ref().map_or(0, String::len)
    }

    /// Returns the value. Without digits, the error quotes the sign, or a space if there is none.
    fn value(&self) -> Result<Numeric> {
        let sign = self.sign.map_or(' ', char::from);
        let point = if self.scale() > 0 { "." } else { "" };
        read(&format!("{sign}{}{point}{}", self.whole, self.fraction.as_deref().unwrap_or("")))
    }
}

/// Skips one character, unless it can be part of a number.
fn after_filler(input: &[u8]) -> &[u8] {
    match input {
        [b'0'..=b'9' | b'.' | b',' | b'+' | b'-', ..] => input,
        _ => after_character(input),
    }
}

/// Skips one UTF-8 character, or the remainder of one.
fn after_character(input: &[u8]) -> &[u8] {
    let Some((_, rest)) = input.split_first() else { return input };
    &rest[rest.iter().take_while(|byte| *byte & 0xc0 == 0x80).count()..]
}

/// `to_number(text, template)`.
///
/// Source: `numeric_to_number` in PostgreSQL's `formatting.c`, for the precision and scale of the result.
pub(super) fn to_number(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let (text, template) = (a.text(0)?, a.text(1)?);
    if template.is_empty() {
        return Ok(Datum::Null);
    }

    let template = NumberTemplate::parse(template, &context.settings)?;
    for (keyword, name) in [(NumberKeyword::Exponent, "EEEE"), (NumberKeyword::Roman, "RN")] {
        if template.has(keyword) {
            return Err(SqlError::unsupported(format!("\"{name}\" not supported for input")));
        }
    }

    let mut numeral = Numeral::default();
    let mut input = text.as_bytes();
    for element in &template.elements {
        input = numeral.consume(&template, Pattern::of(&template, *element), input);
    }

    let value = numeral.value()?;
    let scale = numeral.scale();
    let precision = template.whole + template.shift + scale;
    let bits = |digits: usize| i32::try_from(digits.min(DIGITS_MAX)).unwrap_or(0);
    let fitted = fit(&value, (bits(precision) << 16 | bits(scale)) + 4)?;
    if !template.has(NumberKeyword::Shift) {
        return Ok(fitted.into());
    }

    let exponent = -i64::try_from(template.shift.min(SHIFT_MAX)).unwrap_or(0);
    let factor = Numeric::from(10_i64).power(&Numeric::from(exponent))?;
    Ok(fitted.mul(&factor)?.into())
}
