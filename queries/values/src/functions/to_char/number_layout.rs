//! Places a number into a template, as the examples in section 9.8 of PostgreSQL's manual show.
//!
//! Each `9`, `0` and decimal point of the template is a column, numbered from 0. A `Layout` aligns the number with the
//! columns, which determines the content of each one and the columns that the sign is attached to.

use std::borrow::Cow;

use super::date::ending;
use super::keyword::{LetterCase, Ordinal};
use super::number_template::{Element, NumberKeyword, NumberTemplate, PLACED_SIGNS};
use crate::error::{Result, bail};

/// The width of `RN` output. A number without a Roman numeral fills it with `#`.
pub(super) const ROMAN_WIDTH: usize = 15;

/// A number in decimal notation.
pub(super) struct Decimal {
    /// The number as in `-12.50`, or `NaN`, `Infinity` or `-Infinity`.
    pub(super) text: String,
    /// The number of the template's decimal places that apply. It is lower for a float that lacks the precision.
    pub(super) places: usize,
}

/// A number aligned with the columns of a template.
struct Layout<'a> {
    negative: bool,
    /// The number without its sign, or `#` characters if its integer part has too few columns.
    text: Cow<'a, str>,
    /// The column in which `text` begins.
    start: usize,
    /// The first column with a leading zero, or `start` if there is none.
    zeros_start: usize,
    /// The index in `text` of the last character to show, if `FM` drops trailing zeros.
    last_shown: Option<usize>,
    /// Whether the integer part is a zero that the template does not ask for, as in `.5`.
    optional_zero: bool,
}

/// The content of a column.
#[derive(Clone, Copy)]
enum Cell {
    /// A digit that a group separator may follow.
    Digit(char),
    Other(char),
    /// A space, or nothing with `FM`.
    Padding,
}

/// A character for the sign, and the column that it is attached to.
#[derive(Clone, Copy)]
struct Mark {
    column: usize,
    character: char,
}

/// Formats a number in decimal notation.
pub(super) fn write_decimal(template: &NumberTemplate, number: &Decimal) -> Result<String> {
    use NumberKeyword::{Comma, Group, LocalePoint, Nine, Point, Zero};

    let layout = Layout::new(template, number);
    let (opening, closing) = layout.marks(template, number.places);
    let has_ending = layout.has_ending(template)?;

    let mut out = String::with_capacity(template.elements.len() + 2);
    let mut column = 0;
    let mut previous = Cell::Padding;
    for element in &template.elements {
        match (*element, previous) {
            (Element::Keyword(keyword @ (Nine | Zero | Point | LocalePoint), _), _) => {
                attach(&mut out, opening, column);

                // The output ends at the first column that the number has no character for.
                let Some(cell) = layout.cell(template, column, keyword) else { break };
                match cell {
                    Cell::Digit(character) | Cell::Other(character) => out.push(character),
                    Cell::Padding => out.push_str(padding(template)),
                }

                attach(&mut out, closing, column);
                previous = cell;
                column += 1;
            }
            (Element::Keyword(Comma, _), Cell::Digit(_)) => out.push(','),
            (Element::Keyword(Group, _), Cell::Digit(_)) => out.push_str(template.locale.group()),
            (Element::Keyword(NumberKeyword::Ordinal, letters), _) if has_ending => {
                let ordinal =
                    if letters == LetterCase::Lower { Ordinal::Lower } else { Ordinal::Upper };
                out.push_str(ending(&layout.text, ordinal));
            }
            (Element::Keyword(keyword, _), _) => {
                out.push_str(symbol(template, keyword, if layout.negative { '-' } else { '+' }));
            }
            (Element::Character('\0'), _) => break,
            (Element::Character(character), _) => out.push(character),
        }
    }
    Ok(out)
}

/// Formats a Roman numeral. It counts as positive, and leaves the columns empty.
pub(super) fn write_roman(template: &NumberTemplate, numeral: &str) -> String {
    let mut out = String::new();
    for element in &template.elements {
        match *element {
            Element::Keyword(NumberKeyword::Roman, letters) => {
                out.extend(std::iter::repeat_n(padding(template), ROMAN_WIDTH - numeral.len()));
                match letters {
                    LetterCase::Lower => out.push_str(&numeral.to_ascii_lowercase()),
                    LetterCase::Upper | LetterCase::Capital => out.push_str(numeral),
                }
            }
            Element::Keyword(keyword, _) => out.push_str(symbol(template, keyword, '+')),
            Element::Character('\0') => break,
            Element::Character(character) => out.push(character),
        }
    }
    out
}

impl<'a> Layout<'a> {
    fn new(template: &NumberTemplate, number: &'a Decimal) -> Self {
        let negative = number.text.starts_with('-');
        let digits = number.text.trim_start_matches('-');
        let width = template.whole + template.shift;
        let (start, text) = match width.checked_sub(digits.find('.').unwrap_or(digits.len())) {
            Some(start) => (start, Cow::Borrowed(digits)),
            None => (0, format!("{}.{}", "#".repeat(width), "#".repeat(number.places)).into()),
        };

        let is_zero = |digit: &NumberKeyword| *digit == NumberKeyword::Zero;
        let first_zero = template.digits[..template.whole].iter().position(is_zero);
        let zeros_start = first_zero.map_or(start, |it| it.min(start));
        let optional_zero = first_zero.is_none() && number.places > 0 && text.starts_with('0');

        let trims = template.has(NumberKeyword::Fill) && template.has_point() && text.contains('.');
        let last_shown = trims.then(|| {
            let last_zero = template.digits.iter().rposition(is_zero);

            // The point has a column too, so a `0` after it is one column further than its index.
            let required = last_zero.map_or(0, |it| (it + 1).saturating_sub(start));
            (required + 1).clamp(text.trim_end_matches('0').len(), text.len()) - 1
        });
        Self { negative, text, start, zeros_start, last_shown, optional_zero }
    }

    /// Returns the content of the column of `keyword`, or `None` if the number ends before it.
    fn cell(
        &self,
        template: &NumberTemplate,
        column: usize,
        keyword: NumberKeyword,
    ) -> Option<Cell> {
        let Some(index) = column.checked_sub(self.start) else {
            return Some(if column < self.zeros_start { Cell::Padding } else { Cell::Digit('0') });
        };
        if keyword != NumberKeyword::Zero && self.last_shown.is_some_and(|last| index > last) {
            return Some(Cell::Padding);
        }

        Some(match char::from(*self.text.as_bytes().get(index)?) {
            '.' => Cell::Other(char::from(template.locale.point)),
            _ if index == 0 && self.hides_zero() => Cell::Padding,
            zero if index == 0 && self.optional_zero => Cell::Other(zero),
            digit => Cell::Digit(digit),
        })
    }

    /// Whether the zero before the point is left out. It stays if no digit follows the point, as in `0.`.
    fn hides_zero(&self) -> bool {
        self.optional_zero && self.last_shown != Some("0".len())
    }

    /// Returns the marks before and after the number.
    fn marks(&self, template: &NumberTemplate, places: usize) -> (Option<Mark>, Option<Mark>) {
        let (opening, closing) = self.sign_characters(template);
        let first = self.zeros_start + usize::from(self.hides_zero());
        let digits = template.whole + template.shift + places;
        let last = digits.saturating_sub(1) + usize::from(template.has_point());
        let mark = |column, character: Option<char>| Some(Mark { column, character: character? });

        if !template.has(NumberKeyword::Minus) && !template.has(NumberKeyword::PlusOrMinus) {
            return (mark(first, opening), mark(last, closing));
        }

        // `MI` and `SG` replace the opening mark. If `PR` precedes them and the number fills the first column, the
        // closing bracket comes one column early, or is lost if `FM` shows every decimal place.
        let column = match self.start {
            0 if self.last_shown == Some(last) => None,
            0 => last.checked_sub(1),
            _ => Some(last),
        };
        (None, column.and_then(|it| mark(it, closing)))
    }

    /// Returns the characters that show the sign before and after the number.
    fn sign_characters(&self, template: &NumberTemplate) -> (Option<char>, Option<char>) {
        if let Some(index) = template.sign_index {
            let sign = Some(if self.negative { '-' } else { '+' });
            let leads = index < template.whole + template.shift;
            return if leads { (sign, None) } else { (None, sign) };
        }

        let blank = if template.has(NumberKeyword::Fill) { None } else { Some(' ') };
        match (template.has(NumberKeyword::Brackets), self.negative) {
            (false, true) => (Some('-'), None),
            (false, false) => (blank, None),
            (true, true) => (Some('<'), Some('>')),
            (true, false) if template.has_any(PLACED_SIGNS) => (Some(' '), Some(' ')),
            (true, false) => (blank, blank),
        }
    }

    /// Whether `TH` adds an ordinal suffix. It does so only for a non-negative integer that fits the template.
    fn has_ending(&self, template: &NumberTemplate) -> Result<bool> {
        let text = &self.text;
        let is_count = !self.negative && !template.has_point() && !text.starts_with('#');
        let has_ending = is_count && template.has(NumberKeyword::Ordinal);
        if has_ending && !text.ends_with(|it: char| it.is_ascii_digit()) {
            bail!(INVALID_TEXT_REPRESENTATION, "\"{text}\" is not a number");
        }
        Ok(has_ending)
    }
}

/// Writes a mark if it belongs to `column`.
fn attach(out: &mut String, mark: Option<Mark>, column: usize) {
    if let Some(mark) = mark
        && mark.column == column
    {
        out.push(mark.character);
    }
}

/// Returns the output of a keyword that depends on nothing but the number's sign, `+` or `-`.
fn symbol(template: &NumberTemplate, keyword: NumberKeyword, sign: char) -> &'static str {
    use NumberKeyword::{Comma, Currency, Group, Minus, Plus, PlusOrMinus};

    match (keyword, sign) {
        (Minus | PlusOrMinus, '-') => "-",
        (Plus | PlusOrMinus, '+') => "+",
        (Minus | Plus | Comma | Group, _) => padding(template),
        (Currency, _) => " ",
        _ => "",
    }
}

fn padding(template: &NumberTemplate) -> &'static str {
    if template.has(NumberKeyword::Fill) { "" } else { " " }
}
