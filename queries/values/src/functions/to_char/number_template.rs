//! The keywords of number templates, and the template parser.

use super::locale::NumericLocale;
use crate::context::Settings;
use crate::error::{Result, syntax};
use crate::functions::limit::check_template;

/// A keyword of a number template.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NumberKeyword {
    Comma,
    Point,
    Zero,
    Nine,
    /// `B`.
    Blank,
    /// `C` and `SP`, which have no effect.
    Nothing,
    /// `D`: the locale's decimal point.
    LocalePoint,
    Exponent,
    /// `FM`.
    Fill,
    /// `G`: the thousands separator of the locale.
    Group,
    /// `L`: the currency symbol of the locale, which is a blank.
    Currency,
    Minus,
    Plus,
    Brackets,
    Roman {
        lower: bool,
    },
    PlusOrMinus,
    /// `S`: a sign anchored to the number.
    Sign,
    Ordinal {
        lower: bool,
    },
    /// `V`: multiplies the number by a power of ten.
    Shift,
}

/// The keywords, each listed before its prefixes.
const KEYWORDS: &[(&str, NumberKeyword)] = &[
    (",", NumberKeyword::Comma),
    (".", NumberKeyword::Point),
    ("0", NumberKeyword::Zero),
    ("9", NumberKeyword::Nine),
    ("B", NumberKeyword::Blank),
    ("C", NumberKeyword::Nothing),
    ("D", NumberKeyword::LocalePoint),
    ("EEEE", NumberKeyword::Exponent),
    ("FM", NumberKeyword::Fill),
    ("G", NumberKeyword::Group),
    ("L", NumberKeyword::Currency),
    ("MI", NumberKeyword::Minus),
    ("PL", NumberKeyword::Plus),
    ("PR", NumberKeyword::Brackets),
    ("RN", NumberKeyword::Roman { lower: false }),
    ("SG", NumberKeyword::PlusOrMinus),
    ("SP", NumberKeyword::Nothing),
    ("S", NumberKeyword::Sign),
    ("TH", NumberKeyword::Ordinal { lower: false }),
    ("V", NumberKeyword::Shift),
];

/// A part of a template.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PictureElement {
    Mark(NumberKeyword),
    /// A literal character.
    Character(char),
}

/// The position of the `S` sign relative to the number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum SignPlace {
    #[default]
    Nowhere,
    Before,
    After,
}

/// A parsed number template: its elements, and the digit counts and flags derived from them.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a key word of its own")]
pub(super) struct NumberTemplate {
    pub(super) parts: Vec<PictureElement>,
    /// The separators to read and write.
    pub(super) locale: NumericLocale,
    /// Digits before the point.
    pub(super) whole: usize,
    /// Digits after the point.
    pub(super) fraction: usize,
    /// Digits after `V`.
    pub(super) shift: usize,
    /// The 1-based position of the first `0`, or 0 if there is none.
    pub(super) zeros_from: usize,
    /// The number of digit positions up to and including the last `0`.
    pub(super) zeros_to: usize,
    pub(super) sign: SignPlace,
    /// The number of digit positions before `S`.
    pub(super) before_sign: usize,
    pub(super) point: bool,
    pub(super) fill: bool,
    pub(super) zero: bool,
    pub(super) blank: bool,
    pub(super) brackets: bool,
    pub(super) minus: bool,
    pub(super) plus: bool,
    pub(super) roman: bool,
    pub(super) shifted: bool,
    pub(super) exponent: bool,
}

/// Matches an all-upper-case or all-lower-case keyword at the start of `text`. Returns it and its length.
fn keyword(text: &str) -> Option<(NumberKeyword, usize)> {
    KEYWORDS.iter().find_map(|(word, mark)| {
        let found = text.get(..word.len())?;
        let lower = found != *word;
        if lower && found != word.to_ascii_lowercase() {
            return None;
        }
        let mark = match mark {
            NumberKeyword::Roman { .. } => NumberKeyword::Roman { lower },
            NumberKeyword::Ordinal { .. } => NumberKeyword::Ordinal { lower },
            other => *other,
        };
        Some((mark, word.len()))
    })
}

impl NumberTemplate {
    /// Parses a number template.
    pub(super) fn parse(template: &str, settings: &Settings) -> Result<Self> {
        check_template(template)?;
        let mut picture = Self::default();
        let mut rest = template;
        while let Some(first) = rest.chars().next() {
            if let Some((mark, length)) = keyword(rest) {
                rest = &rest[length..];
                picture.take(mark)?;
                picture.parts.push(PictureElement::Mark(mark));
            } else if first == '"' {
                rest = picture.quoted(&rest[1..]);
            } else {
                // Outside of quotes a backslash only escapes a quote.
                let escaped = rest.starts_with("\\\"");
                let character = if escaped { '"' } else { first };
                picture.parts.push(PictureElement::Character(character));
                rest = &rest[if escaped { 2 } else { first.len_utf8() }..];
            }
        }
        picture.select_locale(settings);
        Ok(picture)
    }

    /// Applies `lc_numeric` to `D` and `G`. A literal `.` is the same in every locale.
    fn select_locale(&mut self, settings: &Settings) {
        let has = |mark| self.parts.contains(&PictureElement::Mark(mark));
        let has_point = has(NumberKeyword::LocalePoint);
        if has_point || has(NumberKeyword::Group) {
            let name = settings.all.get("lc_numeric");
            self.locale = name.and_then(|it| NumericLocale::find(it)).unwrap_or_default();
        }
        if !has_point {
            self.locale.point = b'.';
        }
    }

    fn quoted<'a>(&mut self, text: &'a str) -> &'a str {
        let mut rest = text.chars();
        while let Some(character) = rest.next() {
            let literal = match character {
                '"' => break,
                '\\' => rest.next().unwrap_or('\\'),
                other => other,
            };
            self.parts.push(PictureElement::Character(literal));
        }
        rest.as_str()
    }

    /// Applies a keyword to the counts and flags, rejecting invalid combinations.
    fn take(&mut self, mark: NumberKeyword) -> Result<()> {
        if self.exponent && mark != NumberKeyword::Exponent {
            return Err(syntax("\"EEEE\" must be the last pattern used"));
        }
        match mark {
            NumberKeyword::Nine | NumberKeyword::Zero => self.digit(mark == NumberKeyword::Zero)?,
            NumberKeyword::Blank => {
                self.blank |= self.whole == 0 && self.fraction == 0 && !self.zero;
            }
            NumberKeyword::LocalePoint | NumberKeyword::Point => {
                if self.point {
                    return Err(syntax("multiple decimal points"));
                }
                if self.shifted {
                    return Err(syntax("cannot use \"V\" and decimal point together"));
                }
                self.point = true;
            }
            NumberKeyword::Fill => self.fill = true,
            NumberKeyword::Sign => self.take_sign()?,
            NumberKeyword::Minus => {
                self.no_sign_beside("MI")?;
                self.minus = true;
            }
            NumberKeyword::Plus => {
                self.no_sign_beside("PL")?;
                self.plus = true;
            }
            NumberKeyword::PlusOrMinus => {
                self.no_sign_beside("SG")?;
                (self.minus, self.plus) = (true, true);
            }
            NumberKeyword::Brackets => {
                if self.has_sign() || self.plus || self.minus {
                    return Err(syntax(
                        "cannot use \"PR\" and \"S\"/\"PL\"/\"MI\"/\"SG\" together",
                    ));
                }
                self.brackets = true;
            }
            NumberKeyword::Roman { .. } => self.roman = true,
            NumberKeyword::Shift => {
                if self.point {
                    return Err(syntax("cannot use \"V\" and decimal point together"));
                }
                self.shifted = true;
            }
            NumberKeyword::Exponent => self.take_exponent()?,
            NumberKeyword::Comma
            | NumberKeyword::Nothing
            | NumberKeyword::Group
            | NumberKeyword::Currency
            | NumberKeyword::Ordinal { .. } => {}
        }
        Ok(())
    }

    /// Whether the template contains `S`.
    pub(super) fn has_sign(&self) -> bool {
        self.sign != SignPlace::Nowhere
    }

    fn digit(&mut self, zero: bool) -> Result<()> {
        if self.brackets {
            let digit = if zero { "0" } else { "9" };
            return Err(syntax(format!("\"{digit}\" must be ahead of \"PR\"")));
        }
        if zero {
            if !self.zero && !self.point {
                self.zero = true;
                self.zeros_from = self.whole + 1;
            }
        } else if self.shifted {
            self.shift += 1;
            return Ok(());
        }
        if self.point {
            self.fraction += 1;
        } else {
            self.whole += 1;
        }
        if zero {
            self.zeros_to = self.whole + self.fraction;
        }
        Ok(())
    }

    fn take_sign(&mut self) -> Result<()> {
        if self.has_sign() {
            return Err(syntax("cannot use \"S\" twice"));
        }
        if self.plus || self.minus || self.brackets {
            return Err(syntax("cannot use \"S\" and \"PL\"/\"MI\"/\"SG\"/\"PR\" together"));
        }
        if self.point {
            self.sign = SignPlace::After;
        } else {
            self.sign = SignPlace::Before;
            self.before_sign = self.whole;
        }
        Ok(())
    }

    fn no_sign_beside(&self, word: &str) -> Result<()> {
        if self.has_sign() {
            return Err(syntax(format!("cannot use \"S\" and \"{word}\" together")));
        }
        Ok(())
    }

    fn take_exponent(&mut self) -> Result<()> {
        if self.exponent {
            return Err(syntax("cannot use \"EEEE\" twice"));
        }
        let others = self.blank
            || self.fill
            || self.has_sign()
            || self.brackets
            || self.minus
            || self.plus
            || self.roman
            || self.shifted;
        if others {
            return Err(syntax("\"EEEE\" is incompatible with other formats").with_detail(
                "\"EEEE\" may only be used together with digit and decimal point patterns.",
            ));
        }
        self.exponent = true;
        Ok(())
    }
}
