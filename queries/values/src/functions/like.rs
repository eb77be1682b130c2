//! `LIKE` and `ILIKE` matching, and the translation of `SIMILAR TO` patterns to regular expressions.

use std::iter::Peekable;

use super::define::{cheap, f};
use super::estimate::limited;
use super::{Arguments, FunctionTable, ScalarFunction};
use crate::Datum;
use crate::PgType::*;
use crate::context::Cancel;
use crate::error::{Result, SqlError, error};
use crate::text::case::lower;

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn ends_with_escape() -> SqlError {
    error!(INVALID_ESCAPE_SEQUENCE, "LIKE pattern must not end with escape character")
}

/// Returns the byte length of the UTF-8 character at `at`, or 1 when matching bytes.
fn width(text: &[u8], at: usize, characters: bool) -> usize {
    if !characters {
        return 1;
    }
    match text[at] {
        0xf0.. => 4,
        0xe0.. => 3,
        0xc0.. => 2,
        _ => 1,
    }
}

/// Whether `text` matches a `LIKE` pattern. `%` matches any string, `_` matches one character, and `\` escapes.
///
/// Backtracking to the most recent `%` suffices, because it can absorb any text that an earlier one could.
fn matches(cancel: &Cancel, text: &[u8], pattern: &[u8], characters: bool) -> Result<bool> {
    let (mut t, mut p) = (0, 0);
    let mut retry: Option<(usize, usize)> = None;
    loop {
        match pattern.get(p) {
            Some(b'%') => {
                p += 1;
                if p == pattern.len() {
                    return Ok(true);
                }
                retry = Some((t, p));
                continue;
            }
            None if t == text.len() => return Ok(true),
            Some(b'_') if t < text.len() => {
                t += width(text, t, characters);
                p += 1;
                continue;
            }
            Some(b'\\') if t < text.len() => {
                let literal = pattern.get(p + 1).ok_or_else(ends_with_escape)?;
                if text.get(t) == Some(literal) {
                    (t, p) = (t + 1, p + 2);
                    continue;
                }
            }
            Some(literal) if text.get(t) == Some(literal) => {
                (t, p) = (t + 1, p + 1);
                continue;
            }
            _ => {}
        }
        let Some((from, after)) = retry else { return Ok(false) };
        if from >= text.len() {
            return Ok(false);
        }
        cancel.check()?;
        t = from + width(text, from, characters);
        p = after;
        retry = Some((t, p));
    }
}

fn like(cancel: &Cancel, arguments: &[Datum], wanted: bool) -> Result<Datum> {
    let found =
        matches(cancel, arguments.text(0)?.as_bytes(), arguments.text(1)?.as_bytes(), true)?;
    Ok(Datum::Bool(found == wanted))
}

fn bytea_like(cancel: &Cancel, arguments: &[Datum], wanted: bool) -> Result<Datum> {
    Ok(Datum::Bool(matches(cancel, arguments.bytea(0)?, arguments.bytea(1)?, false)? == wanted))
}

fn ilike(cancel: &Cancel, arguments: &[Datum], wanted: bool) -> Result<Datum> {
    let fold = |text: &str| -> String { text.chars().map(|it| lower(it).unwrap_or(it)).collect() };
    let (text, pattern) = (fold(arguments.text(0)?), fold(arguments.text(1)?));
    Ok(Datum::Bool(matches(cancel, text.as_bytes(), pattern.as_bytes(), true)? == wanted))
}

fn escape_character(escape: &str) -> Result<Option<char>> {
    let mut characters = escape.chars();
    let first = characters.next();
    if characters.next().is_some() {
        return Err(error!(INVALID_ESCAPE_SEQUENCE, "invalid escape string")
            .with_hint("Escape string must be empty or one character."));
    }
    Ok(first)
}

/// Rewrites a pattern with a custom escape character to use the backslash.
///
/// With `#` as the escape character, `a\b#%` becomes `a\\b\%`. An empty `escape` specifies no escape character. An
/// escape character at the end of the pattern becomes a single backslash, which matching rejects.
fn like_escape(pattern: &str, escape: &str) -> Result<Datum> {
    let escape = escape_character(escape)?;
    let mut out = String::with_capacity(pattern.len());
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        if Some(character) == escape {
            out.push('\\');
            out.extend(characters.next());
        } else {
            Symbol::Plain(character).write(&mut out);
        }
    }
    Ok(out.into())
}

/// A character of a `SIMILAR TO` pattern.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Symbol {
    Plain(char),
    /// A character after the escape character.
    Escaped(char),
}

impl Symbol {
    /// Appends the symbol to a regular expression, where the backslash is the escape character.
    fn write(self, out: &mut String) {
        match self {
            Self::Escaped(character) | Self::Plain(character @ '\\') => {
                out.extend(['\\', character]);
            }
            Self::Plain(character) => out.push(character),
        }
    }
}

/// Returns the symbols of a pattern. An escape character at its end is ignored.
fn symbols(pattern: &str, escape: Option<char>) -> impl Iterator<Item = Symbol> {
    let mut characters = pattern.chars();
    std::iter::from_fn(move || match characters.next()? {
        first if Some(first) == escape => characters.next().map(Symbol::Escaped),
        first => Some(Symbol::Plain(first)),
    })
}

/// Returns the regular expression for a `SIMILAR TO` pattern. The default escape character is the backslash.
///
/// `%` and `_` are wildcards, `.`, `^` and `$` are ordinary characters, and parentheses do not capture. Up to two
/// escaped double quotes divide the pattern into sections. `substring` returns the match of the second section, and the
/// first one matches as little as possible. `similar_to_escape` returns the expression, so its spelling is
/// PostgreSQL's.
pub(super) fn similar(pattern: &str, escape: Option<&str>) -> Result<Datum> {
    let mut symbols = symbols(pattern, escape_character(escape.unwrap_or("\\"))?).peekable();
    let mut section_breaks = ["){1,1}?(", "){1,1}(?:"].into_iter();

    let mut out = String::from("^(?:");
    while let Some(symbol) = symbols.next() {
        match symbol {
            Symbol::Plain('%') => out.push_str(".*"),
            Symbol::Plain('_') => out.push('.'),
            Symbol::Plain('(') => out.push_str("(?:"),
            Symbol::Plain('[') => copy_bracket_expression(&mut symbols, &mut out),
            Symbol::Plain(character @ ('.' | '^' | '$')) => {
                Symbol::Escaped(character).write(&mut out);
            }
            Symbol::Escaped('"') => {
                out.push_str(section_breaks.next().ok_or_else(too_many_sections)?);
            }
            _ => symbol.write(&mut out),
        }
    }
    out.push_str(")$");
    Ok(out.into())
}

/// Copies a bracket expression whose `[` has been consumed. Wildcards and section separators have no meaning in it.
///
/// As in a regular expression, a `]` does not end it if it is the first member, as in `[^]a]`, or if it closes an
/// element such as `[:digit:]`.
fn copy_bracket_expression(symbols: &mut Peekable<impl Iterator<Item = Symbol>>, out: &mut String) {
    out.push('[');
    for optional in ['^', ']'] {
        out.extend(symbols.next_if_eq(&Symbol::Plain(optional)).map(|_| optional));
    }

    let mut is_in_element = false;
    while let Some(symbol) = symbols.next() {
        symbol.write(out);
        match (symbol, symbols.peek()) {
            (Symbol::Plain('['), Some(Symbol::Plain(':' | '.' | '='))) => is_in_element = true,
            (Symbol::Plain(']'), _) if is_in_element => is_in_element = false,
            (Symbol::Plain(']'), _) => return,
            _ => {}
        }
    }
}

fn too_many_sections() -> SqlError {
    error!(
        INVALID_USE_OF_ESCAPE_CHARACTER,
        "SQL regular expression may not contain more than two escape-double-quote separators"
    )
}

/// Implements `similar_escape`, for which a null escape means the default.
fn similar_or_null(arguments: &[Datum]) -> Result<Datum> {
    if arguments.null(0) {
        return Ok(Datum::Null);
    }
    let escape = if arguments.null(1) { None } else { Some(arguments.text(1)?) };
    similar(arguments.text(0)?, escape)
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(850, "textlike", &[Text, Text], Bool, |c, a| like(&c.cancel, a, true)),
    f(851, "textnlike", &[Text, Text], Bool, |c, a| like(&c.cancel, a, false)),
    f(1569, "like", &[Text, Text], Bool, |c, a| like(&c.cancel, a, true)),
    f(1570, "notlike", &[Text, Text], Bool, |c, a| like(&c.cancel, a, false)),
    f(858, "namelike", &[Name, Text], Bool, |c, a| like(&c.cancel, a, true)),
    f(859, "namenlike", &[Name, Text], Bool, |c, a| like(&c.cancel, a, false)),
    f(1571, "like", &[Name, Text], Bool, |c, a| like(&c.cancel, a, true)),
    f(1572, "notlike", &[Name, Text], Bool, |c, a| like(&c.cancel, a, false)),
    f(1631, "bpcharlike", &[Bpchar, Text], Bool, |c, a| like(&c.cancel, a, true)),
    f(1632, "bpcharnlike", &[Bpchar, Text], Bool, |c, a| like(&c.cancel, a, false)),
    f(2005, "bytealike", &[Bytea, Bytea], Bool, |c, a| bytea_like(&c.cancel, a, true)),
    f(2006, "byteanlike", &[Bytea, Bytea], Bool, |c, a| bytea_like(&c.cancel, a, false)),
    f(2007, "like", &[Bytea, Bytea], Bool, |c, a| bytea_like(&c.cancel, a, true)),
    f(2008, "notlike", &[Bytea, Bytea], Bool, |c, a| bytea_like(&c.cancel, a, false)),
    f(1633, "texticlike", &[Text, Text], Bool, |c, a| ilike(&c.cancel, a, true)),
    f(1634, "texticnlike", &[Text, Text], Bool, |c, a| ilike(&c.cancel, a, false)),
    f(1635, "nameiclike", &[Name, Text], Bool, |c, a| ilike(&c.cancel, a, true)),
    f(1636, "nameicnlike", &[Name, Text], Bool, |c, a| ilike(&c.cancel, a, false)),
    f(1660, "bpchariclike", &[Bpchar, Text], Bool, |c, a| ilike(&c.cancel, a, true)),
    f(1661, "bpcharicnlike", &[Bpchar, Text], Bool, |c, a| ilike(&c.cancel, a, false)),
    f(1637, "like_escape", &[Text, Text], Text, |_, a| like_escape(a.text(0)?, a.text(1)?)).enlarging(|a| limited(2 * a.text(0)?.len())),
    f(1623, "similar_escape", &[Text, Text], Text, |_, a| similar_or_null(a)).lax().enlarging(|a| limited(3 * a.text(0)?.len())),
    f(1987, "similar_to_escape", &[Text], Text, |_, a| similar(a.text(0)?, None)).enlarging(|a| limited(3 * a.text(0)?.len())),
    f(1986, "similar_to_escape", &[Text, Text], Text, |_, a| similar(a.text(0)?, Some(a.text(1)?))).enlarging(|a| limited(3 * a.text(0)?.len())),
]);

#[cfg(test)]
mod tests {
    use super::*;

    /// PostgreSQL 15.20 leaves these wildcards untranslated, although its manual specifies the brackets of POSIX.
    #[test]
    fn a_plain_bracket_in_a_bracket_expression_does_not_nest() {
        for (pattern, expected) in [("[[]_", "^(?:[[].)$"), ("[^a[]%", "^(?:[^a[].*)$")] {
            assert_eq!([similar(pattern, None).unwrap()].text(0).unwrap(), expected);
        }
    }
}
