//! Number templates: their keywords, as section 9.8 of PostgreSQL's manual lists them, and the invalid combinations.

use NumberKeyword::{
    Blank, Brackets, Comma, Currency, Exponent, Fill, Group, LocalePoint, Minus, Nine, Nothing,
    Ordinal, Plus, PlusOrMinus, Point, Roman, Shift, Sign, Zero,
};

use super::keyword::LetterCase;
use super::locale::NumericLocale;
use super::tokens::{Token, tokens};
use crate::context::Settings;
use crate::error::{Result, SqlError, syntax};

/// A parsed number template. Its digits are the `9` and `0` keywords, except for each `9` after `V`.
#[derive(Default)]
pub(super) struct NumberTemplate {
    pub(super) elements: Vec<Element>,
    /// The separators to read and write.
    pub(super) locale: NumericLocale,
    /// The number of digits before the point.
    pub(super) whole: usize,
    /// The number of digits after the point.
    pub(super) fraction: usize,
    /// The power of ten that `V` multiplies by.
    pub(super) shift: usize,
    /// The digits, in order.
    pub(super) digits: Vec<NumberKeyword>,
    /// The number of digits before `S`, if it occurs.
    pub(super) sign_index: Option<usize>,
    used: KeywordSet,
}

/// A part of a template.
#[derive(Clone, Copy)]
pub(super) enum Element {
    Keyword(NumberKeyword, LetterCase),
    Character(char),
}

/// A keyword of a number template.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NumberKeyword {
    Nine,
    Zero,
    Point,
    LocalePoint,
    Comma,
    /// The locale's group separator.
    Group,
    /// The locale's currency symbol, which is a blank.
    Currency,
    /// A sign anchored to the number.
    Sign,
    Minus,
    Plus,
    PlusOrMinus,
    /// Angle brackets around a negative number.
    Brackets,
    Roman,
    Ordinal,
    /// Multiplies the number by a power of ten.
    Shift,
    Exponent,
    /// Suppresses padding and trailing zeros.
    Fill,
    /// Has no effect, but excludes `EEEE` if it precedes all digits.
    Blank,
    /// Has no effect.
    Nothing,
}

/// A set of keywords, with one bit for each.
#[derive(Clone, Copy, Default)]
pub(super) struct KeywordSet(u32);

/// The keywords, each listed before its prefixes.
const KEYWORDS: &[(&str, NumberKeyword)] = &[
    ("9", Nine),
    ("0", Zero),
    (".", Point),
    (",", Comma),
    ("D", LocalePoint),
    ("G", Group),
    ("L", Currency),
    ("FM", Fill),
    ("MI", Minus),
    ("PL", Plus),
    ("SG", PlusOrMinus),
    ("PR", Brackets),
    ("RN", Roman),
    ("TH", Ordinal),
    ("V", Shift),
    ("EEEE", Exponent),
    ("B", Blank),
    ("C", Nothing),
    ("SP", Nothing),
    ("S", Sign),
];

const POINTS: KeywordSet = set(&[Point, LocalePoint]);

/// The keywords that show the sign at their own position.
pub(super) const PLACED_SIGNS: KeywordSet = set(&[Minus, Plus, PlusOrMinus]);

/// Keywords, the keywords that they must not follow, and the error message. The rules for `EEEE` are in `conflict`.
#[rustfmt::skip]
const CONFLICTS: &[(KeywordSet, KeywordSet, &str)] = &[
    (POINTS, POINTS, "multiple decimal points"),
    (POINTS, set(&[Shift]), r#"cannot use "V" and decimal point together"#),
    (set(&[Shift]), POINTS, r#"cannot use "V" and decimal point together"#),
    (set(&[Sign]), set(&[Sign]), r#"cannot use "S" twice"#),
    (set(&[Minus]), set(&[Sign]), r#"cannot use "S" and "MI" together"#),
    (set(&[Plus]), set(&[Sign]), r#"cannot use "S" and "PL" together"#),
    (set(&[PlusOrMinus]), set(&[Sign]), r#"cannot use "S" and "SG" together"#),
    (set(&[Sign]), set(&[Plus, Minus, PlusOrMinus, Brackets]), r#"cannot use "S" and "PL"/"MI"/"SG"/"PR" together"#),
    (set(&[Brackets]), set(&[Sign, Plus, Minus, PlusOrMinus]), r#"cannot use "PR" and "S"/"PL"/"MI"/"SG" together"#),
    (set(&[Nine]), set(&[Brackets]), r#""9" must be ahead of "PR""#),
    (set(&[Zero]), set(&[Brackets]), r#""0" must be ahead of "PR""#),
];

/// The keywords that `EEEE` must not follow.
const NOT_SCIENTIFIC: KeywordSet =
    set(&[Sign, Minus, Plus, PlusOrMinus, Brackets, Roman, Shift, Fill, Blank]);

impl NumberTemplate {
    /// Parses a number template.
    pub(super) fn parse(text: &str, settings: &Settings) -> Result<Self> {
        let mut template = Self { elements: Vec::with_capacity(text.len()), ..Self::default() };
        for token in tokens(text, take_keyword)? {
            let element = match token {
                Token::Keyword((keyword, letters)) => {
                    template.add(keyword)?;
                    Element::Keyword(keyword, letters)
                }
                Token::Character { character, .. } => Element::Character(character),
                Token::LoneEscape => Element::Character('\\'),
            };
            template.elements.push(element);
        }

        template.fraction = template.digits.len() - template.whole;
        template.locale = template.locale_in(settings);
        Ok(template)
    }

    pub(super) fn has(&self, keyword: NumberKeyword) -> bool {
        self.used.0 & keyword.bit() != 0
    }

    pub(super) fn has_any(&self, keywords: KeywordSet) -> bool {
        self.used.0 & keywords.0 != 0
    }

    pub(super) fn has_point(&self) -> bool {
        self.has_any(POINTS)
    }

    fn add(&mut self, keyword: NumberKeyword) -> Result<()> {
        if let Some(error) = self.conflict(keyword) {
            return Err(error);
        }

        match keyword {
            Nine if self.has(Shift) => self.shift += 1,
            Nine | Zero => self.digits.push(keyword),
            Sign => self.sign_index = Some(self.digits.len()),
            Blank if !self.digits.is_empty() => return Ok(()),
            _ => {}
        }
        if !self.has_point() {
            self.whole = self.digits.len();
        }
        self.used.0 |= keyword.bit();
        Ok(())
    }

    /// Returns the error for `keyword`, if it must not follow the keywords so far.
    fn conflict(&self, keyword: NumberKeyword) -> Option<SqlError> {
        match (keyword, self.has(Exponent)) {
            (Exponent, true) => Some(syntax(r#"cannot use "EEEE" twice"#)),
            (_, true) => Some(syntax(r#""EEEE" must be the last pattern used"#)),
            (Exponent, false) => self.has_any(NOT_SCIENTIFIC).then(|| {
                syntax(r#""EEEE" is incompatible with other formats"#).with_detail(
                    r#""EEEE" may only be used together with digit and decimal point patterns."#,
                )
            }),
            (_, false) => CONFLICTS
                .iter()
                .find(|(later, earlier, _)| self.has_any(*earlier) && later.0 & keyword.bit() != 0)
                .map(|(_, _, message)| syntax(*message)),
        }
    }

    /// Applies `lc_numeric` to `D` and `G`. A literal `.` is the same in every locale.
    fn locale_in(&self, settings: &Settings) -> NumericLocale {
        let mut locale = NumericLocale::default();
        if self.has(LocalePoint) || self.has(Group) {
            let name = settings.all.get("lc_numeric");
            locale = name.and_then(|it| NumericLocale::find(it)).unwrap_or_default();
        }
        if !self.has(LocalePoint) {
            locale.point = b'.';
        }
        locale
    }
}

impl NumberKeyword {
    #[rustfmt::skip]
    const fn bit(self) -> u32 {
        1 << match self {
            Nine => 0, Zero => 1, Point => 2, LocalePoint => 3, Comma => 4, Group => 5, Currency => 6, Sign => 7,
            Minus => 8, Plus => 9, PlusOrMinus => 10, Brackets => 11, Roman => 12, Ordinal => 13, Shift => 14,
            Exponent => 15, Fill => 16, Blank => 17, Nothing => 18,
        }
    }
}

const fn set(keywords: &[NumberKeyword]) -> KeywordSet {
    match keywords {
        [] => KeywordSet(0),
        [first, rest @ ..] => KeywordSet(first.bit() | set(rest).0),
    }
}

/// Consumes a keyword that is all in upper case or all in lower case.
fn take_keyword(rest: &mut &str) -> Option<(NumberKeyword, LetterCase)> {
    KEYWORDS.iter().find_map(|&(word, keyword)| {
        let letters = LetterCase::of(rest, word).filter(|it| *it != LetterCase::Capital)?;
        *rest = &rest[word.len()..];
        Some((keyword, letters))
    })
}
