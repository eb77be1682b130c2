//! Parses an advanced regular expression into a syntax tree. The syntax is that of "Regular Expression Details" through
//! "Regular Expression Metasyntax" in PostgreSQL's manual.

use std::iter::Peekable;
use std::str::Chars;

use super::Options;
use super::class::{Class, Set};
use super::limits::{DEPTH_MAX, ITEMS_MAX, PATTERN_BYTES_MAX, invalid, too_complex};
use crate::context::Meter;
use crate::error::{Result, SqlState};

/// The maximum repetition count in braces.
const COUNT_MAX: usize = 255;

/// The approximate memory of one item of a syntax tree, in bytes.
pub(super) const ITEM_BYTES: usize = 2 * size_of::<Ast>();

/// A length in bytes that the name of no class or collating element reaches.
const NAME_BYTES_MAX: usize = 16;

/// A zero-width assertion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Assertion {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordStart,
    WordEnd,
    WordBoundary,
    NotWordBoundary,
}

/// A quantifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Quantifier {
    pub(super) min: usize,
    pub(super) max: Option<usize>,
    /// Whether the quantifier is non-greedy, or `None` for `{m}`, which has no preference.
    pub(super) shorter: Option<bool>,
}

/// The syntax tree of a regular expression.
#[derive(Clone, Debug)]
pub(super) enum Ast {
    Set(Set),
    Assert(Assertion),
    Look {
        ahead: bool,
        negated: bool,
        inner: Box<Ast>,
    },
    /// A back reference to a group.
    Back(usize),
    /// A parenthesised expression, with its group number if it captures.
    Group(Box<Ast>, Option<usize>),
    Repeat(Box<Ast>, Quantifier),
    Concat(Vec<Ast>),
    Alternate(Vec<Ast>),
}

impl Ast {
    /// Whether this is `(?:)`.
    fn is_empty_group(&self) -> bool {
        let Self::Group(inner, None) = self else { return false };
        matches!(&**inner, Self::Concat(items) if items.is_empty())
    }
}

/// A parsed pattern.
#[derive(Debug)]
pub(super) struct Parsed {
    pub(super) ast: Ast,
    /// The number of capture groups.
    pub(super) groups: usize,
    /// Whether a back reference refers to each group, including group 0.
    pub(super) referenced: Vec<bool>,
    /// The number of atoms, constraints, alternatives and character ranges.
    pub(super) items: usize,
    /// The options after applying any that are embedded at the start of the pattern.
    pub(super) options: Options,
}

struct Parser<'a, 'm> {
    meter: &'a mut Meter<'m>,
    rest: Peekable<Chars<'a>>,
    options: Options,
    groups: usize,
    /// Whether each group is closed. A back reference may refer only to a closed group.
    closed: Vec<bool>,
    referenced: Vec<bool>,
    items: usize,
    depth: usize,
    /// The number of enclosing lookarounds, inside which parentheses do not capture.
    looking: usize,
}

/// Parses a pattern.
pub(super) fn parse(pattern: &str, mut options: Options, meter: &mut Meter<'_>) -> Result<Parsed> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(too_complex(format!("It is longer than {PATTERN_BYTES_MAX} bytes.")));
    }
    let mut rest = pattern;
    if let Some(literal) = rest.strip_prefix("***=") {
        (options.literal, rest) = (true, literal);
    } else if let Some(advanced) = rest.strip_prefix("***:") {
        (options.literal, rest) = (false, advanced);
    } else if rest.starts_with("***") {
        return Err(invalid("quantifier operand invalid"));
    }
    if !options.literal {
        rest = embedded(rest, &mut options)?;
    }
    if options.literal {
        let items = checked_items(rest.chars().count())?;
        meter.count(items * ITEM_BYTES)?;
        let atom = |it| Ast::Set(Set::one(it, options.ignore_case));
        let ast = Ast::Concat(rest.chars().map(atom).collect());
        return Ok(Parsed { ast, groups: 0, referenced: vec![false], items, options });
    }
    let mut parser = Parser {
        meter,
        rest: rest.chars().peekable(),
        options,
        groups: 0,
        closed: vec![true],
        referenced: vec![false],
        items: 0,
        depth: 0,
        looking: 0,
    };
    let ast = parser.alternatives()?;
    if parser.rest.next().is_some() {
        return Err(invalid("parentheses () not balanced"));
    }
    let Parser { groups, referenced, items, .. } = parser;
    Ok(Parsed { ast, groups, referenced, items, options })
}

/// Returns a pattern's number of items, or an error if it has too many.
fn checked_items(items: usize) -> Result<usize> {
    if items > ITEMS_MAX {
        return Err(too_complex(format!("It has more than {ITEMS_MAX} items.")));
    }
    Ok(items)
}

/// Applies leading embedded options such as `(?i)`, and returns the rest of the pattern.
fn embedded<'a>(pattern: &'a str, options: &mut Options) -> Result<&'a str> {
    let Some(inner) = pattern.strip_prefix("(?") else { return Ok(pattern) };
    let letters = inner.len() - inner.trim_start_matches(|it: char| it.is_ascii_alphabetic()).len();
    if letters == 0 {
        return Ok(pattern);
    }
    let (letters, rest) = inner.split_at(letters);
    for letter in letters.chars() {
        options.letter(letter).map_err(|error| match error.state {
            SqlState::FEATURE_NOT_SUPPORTED => error,
            _ => invalid("invalid embedded option"),
        })?;
    }
    rest.strip_prefix(')').ok_or_else(|| invalid("invalid embedded option"))
}

impl Parser<'_, '_> {
    /// Counts items, and their memory.
    fn add_items(&mut self, count: usize) -> Result<()> {
        self.items = checked_items(self.items + count)?;
        self.meter.count(count * ITEM_BYTES)
    }

    /// Skips comments, and also whitespace in expanded mode.
    fn skip(&mut self) {
        loop {
            match self.rest.peek() {
                Some(it) if self.options.expanded && it.is_ascii_whitespace() => {
                    self.rest.next();
                }
                Some('#') if self.options.expanded => {
                    while self.rest.next_if(|it| *it != '\n').is_some() {}
                }
                Some('(') => {
                    let mut ahead = self.rest.clone();
                    ahead.next();
                    if ahead.next() != Some('?') || ahead.next() != Some('#') {
                        return;
                    }
                    while self.rest.next().is_some_and(|it| it != ')') {}
                }
                _ => return,
            }
        }
    }

    fn peek(&mut self) -> Option<char> {
        self.skip();
        self.rest.peek().copied()
    }

    fn alternatives(&mut self) -> Result<Ast> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(too_complex(format!("It has {DEPTH_MAX} or more levels of parentheses.")));
        }
        let mut branches = vec![self.branch()?];
        while self.peek() == Some('|') {
            self.rest.next();
            self.add_items(1)?;
            branches.push(self.branch()?);
        }
        self.depth -= 1;
        Ok(match branches.pop() {
            Some(only) if branches.is_empty() => only,
            last => {
                branches.extend(last);
                Ast::Alternate(branches)
            }
        })
    }

    fn branch(&mut self) -> Result<Ast> {
        let mut atoms = Vec::new();
        while let Some(next) = self.peek() {
            if next == '|' || next == ')' {
                if next == ')' && self.depth == 1 {
                    return Err(invalid("parentheses () not balanced"));
                }
                break;
            }
            self.rest.next();
            let atom = self.atom(next)?;
            let constraint = matches!(atom, Ast::Assert(_) | Ast::Look { .. });
            let quantifier = if constraint { None } else { self.quantifier()? };
            // `(?:)` has no effect, unless its quantifier has a preference.
            if atom.is_empty_group() && quantifier.is_none_or(|it| it.shorter.is_none()) {
                continue;
            }
            self.add_items(1)?;
            atoms.push(match quantifier {
                Some(quantifier) => Ast::Repeat(Box::new(atom), quantifier),
                None => atom,
            });
        }
        atoms.shrink_to_fit();
        Ok(Ast::Concat(atoms))
    }

    fn one(&self, it: char) -> Ast {
        Ast::Set(Set::one(it, self.options.ignore_case))
    }

    fn atom(&mut self, first: char) -> Result<Ast> {
        Ok(match first {
            '\\' => self.escape()?,
            '[' => self.bracket()?,
            '(' => self.group()?,
            '*' | '+' | '?' => return Err(invalid("quantifier operand invalid")),
            '{' if self.rest.peek().is_some_and(char::is_ascii_digit) => {
                self.bounds()?;
                return Err(invalid("quantifier operand invalid"));
            }
            '^' if self.options.lines => Ast::Assert(Assertion::LineStart),
            '^' => Ast::Assert(Assertion::TextStart),
            '$' if self.options.lines => Ast::Assert(Assertion::LineEnd),
            '$' => Ast::Assert(Assertion::TextEnd),
            '.' if self.options.stop_at_newline => Ast::Set(Set::not_newline()),
            '.' => Ast::Set(Set { negated: true, ..Set::default() }),
            it => self.one(it),
        })
    }

    fn quantifier(&mut self) -> Result<Option<Quantifier>> {
        let (min, max) = match self.peek() {
            Some('*') => (0, None),
            Some('+') => (1, None),
            Some('?') => (0, Some(1)),
            Some('{') => {
                let mut ahead = self.rest.clone();
                ahead.next();
                if !ahead.peek().is_some_and(char::is_ascii_digit) {
                    return Ok(None);
                }
                self.rest.next();
                let bounds = self.bounds()?;
                return self.checked(bounds).map(Some);
            }
            _ => return Ok(None),
        };
        self.rest.next();
        let shorter = self.rest.next_if_eq(&'?').is_some();
        self.checked(Quantifier { min, max, shorter: Some(shorter) }).map(Some)
    }

    /// Returns the quantifier, or an error if another one follows directly.
    fn checked(&mut self, quantifier: Quantifier) -> Result<Quantifier> {
        let another = match self.peek() {
            Some('*' | '+' | '?') => true,
            Some('{') => {
                let mut ahead = self.rest.clone();
                ahead.next();
                ahead.peek().is_some_and(char::is_ascii_digit)
            }
            _ => false,
        };
        if another { Err(invalid("quantifier operand invalid")) } else { Ok(quantifier) }
    }

    /// Parses `m}`, `m,}` or `m,n}` and an optional trailing `?`.
    fn bounds(&mut self) -> Result<Quantifier> {
        let min = self.count()?.unwrap_or(0);
        let comma = self.rest.next_if_eq(&',').is_some();
        let max = if comma { self.count()? } else { Some(min) };
        match self.rest.next() {
            Some('}') => {}
            Some(_) => return Err(invalid("invalid repetition count(s)")),
            None => return Err(invalid("braces {} not balanced")),
        }
        if max.is_some_and(|max| max < min) {
            return Err(invalid("invalid repetition count(s)"));
        }
        let shorter = self.rest.next_if_eq(&'?').is_some();
        // `{m}` has no greediness of its own, whereas `{m,m}` does.
        Ok(Quantifier { min, max, shorter: comma.then_some(shorter) })
    }

    fn count(&mut self) -> Result<Option<usize>> {
        let mut found = None;
        while let Some(digit) = self.rest.peek().and_then(|it| it.to_digit(10)) {
            self.rest.next();
            let value = found.unwrap_or(0) * 10 + usize::try_from(digit).unwrap_or(0);
            if value > COUNT_MAX {
                return Err(invalid("invalid repetition count(s)"));
            }
            found = Some(value);
        }
        Ok(found)
    }

    fn group(&mut self) -> Result<Ast> {
        let mut look = None;
        let mut counts = self.looking == 0;
        if self.rest.next_if_eq(&'?').is_some() {
            counts = false;
            let mut next = || self.rest.next();
            look = match next() {
                Some(':') => None,
                Some('=') => Some((true, false)),
                Some('!') => Some((true, true)),
                Some('<') => match next() {
                    Some('=') => Some((false, false)),
                    Some('!') => Some((false, true)),
                    _ => return Err(invalid("quantifier operand invalid")),
                },
                _ => return Err(invalid("quantifier operand invalid")),
            };
        }
        let number = counts.then(|| {
            self.groups += 1;
            self.closed.push(false);
            self.referenced.push(false);
            self.groups
        });
        self.looking += usize::from(look.is_some());
        let inner = Box::new(self.alternatives()?);
        self.looking -= usize::from(look.is_some());
        if self.rest.next() != Some(')') {
            return Err(invalid("parentheses () not balanced"));
        }
        if let Some(number) = number {
            self.closed[number] = true;
        }
        Ok(match look {
            Some((ahead, negated)) => Ast::Look { ahead, negated, inner },
            None => Ast::Group(inner, number),
        })
    }

    fn escape(&mut self) -> Result<Ast> {
        let Some(character) = self.rest.next() else {
            return Err(invalid("invalid escape \\ sequence"));
        };
        if let Some((class, holds)) = shorthand(character) {
            return Ok(Ast::Set(Set::class(class, holds)));
        }
        Ok(match character {
            'm' => Ast::Assert(Assertion::WordStart),
            'M' => Ast::Assert(Assertion::WordEnd),
            'y' => Ast::Assert(Assertion::WordBoundary),
            'Y' => Ast::Assert(Assertion::NotWordBoundary),
            'A' => Ast::Assert(Assertion::TextStart),
            'Z' => Ast::Assert(Assertion::TextEnd),
            '1'..='9' => return self.back_reference(character),
            it => {
                let literal = self.character(it)?;
                self.one(literal)
            }
        })
    }

    /// Parses a back reference such as `\1`. A multi-digit number above the group count is an octal escape instead.
    fn back_reference(&mut self, first: char) -> Result<Ast> {
        let mut ahead = self.rest.clone();
        let mut number = first.to_digit(10).unwrap_or(0);
        let mut digits = 1;
        while let Some(digit) = ahead.peek().and_then(|it| it.to_digit(10)) {
            ahead.next();
            digits += 1;
            number = number.saturating_mul(10).saturating_add(digit);
        }
        let number = usize::try_from(number).unwrap_or(usize::MAX);
        if digits > 1 && number > self.groups {
            let literal = self.octal(first)?;
            return Ok(self.one(literal));
        }
        self.rest = ahead;
        if self.looking > 0 || !self.closed.get(number).copied().unwrap_or(false) {
            return Err(invalid("invalid backreference number"));
        }
        self.referenced[number] = true;
        Ok(Ast::Back(number))
    }

    /// Parses an octal escape of up to three digits, whose first digit is already consumed.
    fn octal(&mut self, first: char) -> Result<char> {
        let escape = || invalid("invalid escape \\ sequence");
        let mut value = first.to_digit(8).ok_or_else(escape)?;
        for _ in 0..2 {
            let Some(digit) = self.rest.peek().and_then(|it| it.to_digit(8)) else { break };
            if value * 8 + digit > 0xff {
                break;
            }
            value = value * 8 + digit;
            self.rest.next();
        }
        char::from_u32(value).ok_or_else(escape)
    }

    /// Parses an escape that denotes a single character.
    fn character(&mut self, escape: char) -> Result<char> {
        let failed = || invalid("invalid escape \\ sequence");
        let mut code = |digits: usize| -> Result<char> {
            let mut value = 0;
            for _ in 0..digits {
                let digit = self.rest.next().and_then(|it| it.to_digit(16));
                value = value * 16 + digit.ok_or_else(failed)?;
            }
            char::from_u32(value).ok_or_else(failed)
        };
        Ok(match escape {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'B' => '\\',
            'c' => {
                let control = self.rest.next().ok_or_else(failed)?;
                char::from_u32(u32::from(control) & 0x1f).ok_or_else(failed)?
            }
            'e' => '\u{1b}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            'u' => code(4)?,
            'U' => code(8)?,
            'x' => {
                let first = self.rest.next().and_then(|it| it.to_digit(16));
                let mut value = first.ok_or_else(failed)?;
                while let Some(digit) = self.rest.peek().and_then(|it| it.to_digit(16)) {
                    value = value
                        .checked_mul(16)
                        .and_then(|it| it.checked_add(digit))
                        .ok_or_else(failed)?;
                    self.rest.next();
                }
                char::from_u32(value).ok_or_else(failed)?
            }
            '0' => self.octal('0')?,
            it if it.is_ascii_alphanumeric() => return Err(failed()),
            it => it,
        })
    }

    /// Parses a bracket expression after its `[`.
    fn bracket(&mut self) -> Result<Ast> {
        let ahead: String = self.rest.clone().take(6).collect();
        for (word, assertion) in [("[:<:]]", Assertion::WordStart), ("[:>:]]", Assertion::WordEnd)]
        {
            if ahead == word {
                self.rest.nth(5);
                return Ok(Ast::Assert(assertion));
            }
        }
        let mut set = Set { negated: self.rest.next_if_eq(&'^').is_some(), ..Set::default() };
        let (mut first, mut merged) = (true, 0);
        loop {
            match self.element(first)? {
                Element::End => break,
                Element::Class(class, holds) if set.classes.contains(&(class, holds)) => {}
                Element::Class(class, holds) => set.classes.push((class, holds)),
                Element::Hyphen => return Err(invalid("invalid character range")),
                Element::Character(low) => {
                    let high = self.range_end(low)?;
                    if high < low {
                        return Err(invalid("invalid character range"));
                    }
                    set.ranges.push((low, high));
                }
            }
            first = false;

            // Merging whenever the list has doubled keeps repeated characters from using memory.
            if set.ranges.len() > 2 * merged + 64 {
                set.merge_ranges();
                self.meter.count(
                    2 * set.ranges.len().saturating_sub(merged) * size_of::<(char, char)>(),
                )?;
                merged = set.ranges.len();
                checked_items(self.items + merged)?;
            }
        }
        if set.negated && self.options.stop_at_newline {
            set.ranges.push(('\n', '\n'));
        }
        set.merge_ranges();
        if self.options.ignore_case {
            set.add_other_cases(self.meter)?;
        }
        set.ranges.shrink_to_fit();
        self.add_items(set.ranges.len())?;
        Ok(Ast::Set(set))
    }

    /// Parses the upper end of a range, or returns `low` if no range follows.
    fn range_end(&mut self, low: char) -> Result<char> {
        let mut ahead = self.rest.clone();
        if ahead.next() != Some('-') || ahead.peek() == Some(&']') {
            return Ok(low);
        }
        self.rest = ahead;
        match self.element(false)? {
            Element::Character(high) => Ok(high),
            Element::Hyphen => Ok('-'),
            _ => Err(invalid("invalid character range")),
        }
    }

    fn element(&mut self, first: bool) -> Result<Element> {
        let next = self.rest.next().ok_or_else(|| invalid("brackets [] not balanced"))?;
        Ok(match next {
            ']' if !first => Element::End,
            '-' if !first && self.rest.peek() != Some(&']') => Element::Hyphen,
            '[' if matches!(self.rest.peek(), Some(':' | '.' | '=')) => self.named()?,
            '\\' => {
                let escape =
                    self.rest.next().ok_or_else(|| invalid("invalid escape \\ sequence"))?;
                match shorthand(escape) {
                    Some((class, holds)) => Element::Class(class, holds),
                    None if matches!(escape, '1'..='9') => Element::Character(self.octal(escape)?),
                    None => Element::Character(self.character(escape)?),
                }
            }
            it => Element::Character(it),
        })
    }

    /// Parses `[:alpha:]`, `[.-.]` or `[=a=]` after its `[`.
    fn named(&mut self) -> Result<Element> {
        let kind = self.rest.next().unwrap_or(':');
        let mut name = String::new();
        loop {
            let character = self.rest.next().ok_or_else(|| invalid("brackets [] not balanced"))?;
            if character == kind && self.rest.next_if_eq(&']').is_some() {
                break;
            }
            if name.len() < NAME_BYTES_MAX {
                name.push(character);
            }
        }
        if kind == ':' {
            let class = Class::named(&name);
            return class
                .map(|class| Element::Class(class, true))
                .ok_or_else(|| invalid("invalid character class"));
        }
        let mut characters = name.chars();
        match (characters.next(), characters.next()) {
            (Some(one), None) => Ok(Element::Character(one)),
            _ => Err(invalid("invalid collating element")),
        }
    }
}

/// A part of a bracket expression.
enum Element {
    End,
    Hyphen,
    Character(char),
    Class(Class, bool),
}

fn shorthand(escape: char) -> Option<(Class, bool)> {
    Some(match escape {
        'd' => (Class::Digit, true),
        'D' => (Class::Digit, false),
        'w' => (Class::Word, true),
        'W' => (Class::Word, false),
        's' => (Class::Space, true),
        'S' => (Class::Space, false),
        _ => return None,
    })
}
