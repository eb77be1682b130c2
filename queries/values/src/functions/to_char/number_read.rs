//! `to_number`, which parses a number according to a template, as section 9.8 of PostgreSQL's manual describes.
//!
//! The template is applied from left to right until it or the input ends. Input that does not fit is skipped rather
//! than rejected, so `to_number('1x2', '999')` is 12. The manual leaves most of these cases open, and the rules here
//! are those that PostgreSQL's results show.

use super::number_template::{Element, NumberKeyword, NumberTemplate, PLACED_SIGNS};
use crate::context::EvalContext;
use crate::error::{Result, SqlError, error};
use crate::functions::Arguments;
use crate::numeric::{self, SCALE_MAX, WHOLE_DIGITS_MAX, power_of_ten};
use crate::{Datum, Numeric};

/// The decimal places of a result whose template has `V`.
const SHIFTED_SCALE: u32 = 16;

/// Returns `to_number(text, template)`, which is null for an empty template.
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

    let mut reader =
        NumberReader { template: &template, rest: text.as_bytes(), number: Digits::default() };
    for element in &template.elements {
        reader.apply(*element);
    }

    let value = reader.number.value(template.has_point().then_some(template.whole))?;
    if template.has(NumberKeyword::Shift) {
        return shifted(&value, template.shift).map(Datum::from);
    }
    Ok(value.into())
}

/// Divides an integer by `10^shift`. The result is 0 if the factor `10^-shift` needs more places than the result has.
fn shifted(value: &Numeric, shift: usize) -> Result<Numeric> {
    let spare_places = u32::try_from(shift).ok().and_then(|it| SHIFTED_SCALE.checked_sub(it));
    value.mul(&Numeric::new(spare_places.map_or_default(power_of_ten), SHIFTED_SCALE))
}

/// The parts of the number that have been read.
#[derive(Default)]
struct Digits {
    /// `+` or `-`.
    sign: Option<u8>,
    whole: String,
    /// The digits after the point, or `None` until the point is read.
    fraction: Option<String>,
}

impl Digits {
    fn is_empty(&self) -> bool {
        self.whole.is_empty() && self.fraction.as_ref().is_none_or(String::is_empty)
    }

    /// Converts to a `numeric`. Fails if there is no digit, or more than `whole_max` significant ones before the point.
    fn value(&self, whole_max: Option<usize>) -> Result<Numeric> {
        let sign = char::from(self.sign.unwrap_or(b' '));
        if self.is_empty() {
            // The syntax error quotes the sign alone.
            return numeric::read(&sign.to_string());
        }

        let whole = self.whole.trim_start_matches('0');
        let fraction = self.fraction.as_deref().unwrap_or("");
        if let Some(whole_max) = whole_max.filter(|it| whole.len() > *it) {
            return Err(field_overflow(whole_max, fraction.len()));
        }

        // The conversion takes more than linear time, so the limits of `numeric` are checked before it.
        let fits = u64::try_from(whole.len()).is_ok_and(|it| it <= WHOLE_DIGITS_MAX)
            && u32::try_from(fraction.len()).is_ok_and(|it| it <= SCALE_MAX);
        if !fits {
            return Err(numeric::overflow());
        }
        numeric::read(&format!("{sign}0{whole}.{fraction}"))
    }
}

/// Returns the error for a number that has more than `whole` digits before its point.
fn field_overflow(whole: usize, scale: usize) -> SqlError {
    let bound = if whole == 0 { "1".to_owned() } else { format!("10^{whole}") };
    error!(NUMERIC_VALUE_OUT_OF_RANGE, "numeric field overflow").with_detail(format!(
        "A field with precision {}, scale {scale} must round to an absolute value \
         less than {bound}.",
        whole + scale
    ))
}

/// Applies the elements of a template to the input. No element has an effect at the end of the input.
struct NumberReader<'a> {
    template: &'a NumberTemplate,
    /// The unread input. It can begin inside a character, because a digit position consumes only one byte.
    rest: &'a [u8],
    number: Digits,
}

impl NumberReader<'_> {
    fn apply(&mut self, element: Element) {
        use NumberKeyword::*;

        let Element::Keyword(keyword, _) = element else { return self.skip_character() };
        match keyword {
            Nine | Zero => {
                self.take(b" ");
                self.leading_sign();
                self.position();
            }
            Point | LocalePoint => {
                self.take(b" ");
                self.position();
            }
            Minus => self.placed_sign(b"-"),
            Plus => self.placed_sign(b"+"),
            PlusOrMinus => self.placed_sign(b"+-"),
            Comma => self.group_separator(","),
            Group => self.group_separator(self.template.locale.group()),
            Currency => self.skip_decoration(),
            // A number with a point has no ordinal suffix.
            Ordinal if !self.template.has_point() => {
                self.skip_decoration();
                self.skip_decoration();
            }
            // The digit positions read the signs for `S` and `PR`, wherever these keywords are.
            Sign | Brackets => {}
            Ordinal | Roman | Shift | Exponent | Fill | Blank | Nothing => {}
        }
    }

    /// Reads a sign before the first digit, which needs no keyword and no position of its own. With `PR`, `<` is a
    /// minus.
    fn leading_sign(&mut self) {
        if self.number.sign.is_none() && self.number.is_empty() {
            let has_brackets = self.template.has(NumberKeyword::Brackets);
            let bracket = if has_brackets { self.take(b"<") } else { None };
            self.number.sign = bracket.map(|_| b'-').or_else(|| self.take(b"+-"));
        }
    }

    /// Consumes one byte for a digit or point of the template. Either of them accepts both a digit and the point.
    ///
    /// After the first digit, the position can also supply a missing sign. With `S`, that sign must directly follow the
    /// accepted byte, as in `12-` for `99S`. With `MI`, `PL` or `SG`, it is the byte itself, as in `12-` for `999MI`.
    fn position(&mut self) {
        let Some(byte) = self.rest.split_off_first() else { return };
        let is_accepted = self.accept(*byte);
        if self.number.sign.is_some() || self.number.is_empty() {
            return;
        }

        if is_accepted && self.template.has(NumberKeyword::Sign) {
            self.number.sign = self.take(b"+-");
        } else if self.template.has_any(PLACED_SIGNS) && b"+-".contains(byte) {
            self.number.sign = Some(*byte);
        }
    }

    /// Adds a digit or the point to the number, and returns whether it did.
    ///
    /// The point counts once, and only if the template has one. Decimal places beyond the template's are dropped.
    fn accept(&mut self, byte: u8) -> bool {
        let template = self.template;
        match (&mut self.number.fraction, byte.is_ascii_digit()) {
            (None, true) => self.number.whole.push(char::from(byte)),
            (Some(places), true) if places.len() < template.fraction => {
                places.push(char::from(byte));
            }
            (None, false) if template.has_point() && byte == template.locale.point => {
                self.number.fraction = Some(String::new());
            }
            _ => return false,
        }
        true
    }

    /// Reads one of `signs`, which replaces an earlier sign. Otherwise skips the blank or other filler in its place.
    fn placed_sign(&mut self, signs: &[u8]) {
        match self.take(signs) {
            Some(sign) => self.number.sign = Some(sign),
            None => self.skip_decoration(),
        }
    }

    /// Skips a group separator if the input has one. With `FM`, it is left for the next digit position to consume.
    fn group_separator(&mut self, separator: &str) {
        if !self.template.has(NumberKeyword::Fill) {
            self.rest = self.rest.strip_prefix(separator.as_bytes()).unwrap_or(self.rest);
        }
    }

    /// Skips a character unless it can be part of a number.
    fn skip_decoration(&mut self) {
        if !matches!(self.rest.first(), Some(b'0'..=b'9' | b'+' | b'-' | b'.' | b',')) {
            self.skip_character();
        }
    }

    /// Skips a character, or the remainder of one.
    fn skip_character(&mut self) {
        self.rest.split_off_first();
        while let [0x80..0xc0, after @ ..] = self.rest {
            self.rest = after;
        }
    }

    /// Consumes and returns the next byte if it is one of `choices`.
    fn take(&mut self, choices: &[u8]) -> Option<u8> {
        let (byte, after) = self.rest.split_first().filter(|(it, _)| choices.contains(it))?;
        self.rest = after;
        Some(*byte)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// PostgreSQL 15 returns 0 for 1,024 places.
    #[test]
    fn all_places_are_kept_up_to_the_limit_of_numeric() {
        let value = |places| {
            Digits { fraction: Some("7".repeat(places)), ..Digits::default() }.value(Some(0))
        };
        assert_eq!(value(1024).unwrap().to_string(), format!("0.{}", "7".repeat(1024)));
        assert_eq!(value(1 << 20).unwrap_err().message, numeric::overflow().message);
    }
}
