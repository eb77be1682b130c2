//! Functions and operators over regular expressions.

use std::sync::Arc;

use super::arrays::flat;
use super::define::{RowIterator, f, rows};
use super::output::{ListOutput, TextOutput};
use super::{Arguments, FunctionTable, ScalarFunction, SetFunction};
use crate::Datum;
use crate::PgType::*;
use crate::context::{EvalContext, Meter};
use crate::error::{Result, bail, error};
use crate::regex::{Match, Options, Pattern, compile};

pub(super) static TABLE: FunctionTable =
    FunctionTable { sets: SETS, ..FunctionTable::scalars(FUNCTIONS) };

fn test(c: &EvalContext, a: &[Datum], ignore_case: bool, wanted: bool) -> Result<Datum> {
    let pattern = compile(c, a.text(1)?, Options::with_case(ignore_case))?;
    Ok(Datum::Bool(pattern.is_match(c, a.text(0)?)? == wanted))
}

/// Parses the flags argument at `place`, or returns the defaults if it is absent.
fn options(a: &[Datum], place: usize) -> Result<Options> {
    if a.len() > place { Options::parse(a.text(place)?) } else { Ok(Options::default()) }
}

fn no_global(options: Options, function: &str) -> Result<Options> {
    if !options.global {
        return Ok(options);
    }
    let error =
        error!(INVALID_PARAMETER_VALUE, "{function}() does not support the \"global\" option");
    Err(if function == "regexp_match" {
        error.with_hint("Use the regexp_matches function instead.")
    } else {
        error
    })
}

/// Returns the text of a capture group, or null if the group did not participate in the match.
fn group(text: &str, found: &Match, number: usize) -> Datum {
    found.group(number).map_or(Datum::Null, |(start, end)| Datum::text(&text[start..end]))
}

/// Returns the capture groups as a `text[]`, or the whole match if the pattern has no groups.
fn groups(c: &EvalContext, text: &str, pattern: &Pattern, found: &Match) -> Result<Datum> {
    let numbers = usize::from(pattern.groups() > 0)..=pattern.groups();
    let parts = ListOutput::collect(c, numbers.map(|number| group(text, found, number)))?;
    Ok(flat(Text, parts.finish()))
}

fn first_match(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let pattern = compile(c, a.text(1)?, no_global(options(a, 2)?, "regexp_match")?)?;
    let text = a.text(0)?;
    let found = pattern.find(c, text, 0)?;
    found.map_or(Ok(Datum::Null), |found| groups(c, text, &pattern, &found))
}

/// The maximum number of rows that `regexp_matches` returns.
const MATCHES_MAX: usize = 1 << 22;

fn all_matches(c: &EvalContext, a: &[Datum]) -> Result<RowIterator> {
    let options = options(a, 2)?;
    let pattern = compile(c, a.text(1)?, options)?;
    let text = a.text(0)?;
    let (mut rows, mut count) = (ListOutput::new(c), 0);
    pattern.each(c, text, 0, |found| {
        count += 1;
        if count > MATCHES_MAX {
            bail!(PROGRAM_LIMIT_EXCEEDED, "too many regular expression matches");
        }
        rows.push(groups(c, text, &pattern, found)?)?;
        Ok(options.global)
    })?;
    Ok(rows.into_rows(1))
}

/// Implements `substring(text from pattern)`: returns the first group, or the whole match if there are no groups.
fn substring(c: &EvalContext, text: &str, pattern: &str) -> Result<Datum> {
    let pattern = compile(c, pattern, Options::default())?;
    let number = usize::from(pattern.groups() > 0);
    let found = pattern.find(c, text, 0)?;
    Ok(found.map_or(Datum::Null, |found| group(text, &found, number)))
}

/// Expands a replacement string. `\1` to `\9` are groups, `\&` is the whole match, and `\\` is a backslash.
fn expand(replacement: &str, text: &str, found: &Match, out: &mut TextOutput<'_>) -> Result<()> {
    let part = |number: u8| found.group(number.into()).map_or("", |(start, end)| &text[start..end]);

    let mut rest = replacement;
    while let Some((literal, escaped)) = rest.split_once('\\') {
        let (expansion, length) = match escaped.bytes().next() {
            Some(digit @ b'1'..=b'9') => (part(digit - b'0'), 1),
            Some(b'&') => (part(0), 1),
            Some(b'\\') => ("\\", 1),
            _ => ("\\", 0),
        };
        out.push(literal)?;
        out.push(expansion)?;
        rest = &escaped[length..];
    }
    out.push(rest)
}

/// Replaces the matches from byte offset `from`: all of them, or only the one with the 1-based `number`.
fn replace(
    c: &EvalContext,
    text: &str,
    pattern: &Arc<Pattern>,
    replacement: &str,
    from: usize,
    number: Option<usize>,
) -> Result<Datum> {
    let mut out = TextOutput::new(c);
    let (mut end, mut count) = (0, 0);
    pattern.each(c, text, from, |found| {
        count += 1;
        if number.is_some_and(|number| count != number) {
            return Ok(true);
        }
        c.cancel.check()?;
        out.push(&text[end..found.start()])?;
        expand(replacement, text, found, &mut out)?;
        end = found.end();
        Ok(number.is_none())
    })?;
    out.push(&text[end..])?;
    Ok(out.finish())
}

fn positive(a: &[Datum], place: usize, name: &str, least: i32) -> Result<usize> {
    let value = a.int4(place)?;
    if value < least {
        bail!(INVALID_PARAMETER_VALUE, "invalid value for parameter \"{name}\": {value}");
    }
    Ok(usize::try_from(value).unwrap_or(0))
}

/// Implements `regexp_replace(text, pattern, replacement [, flags])`.
///
/// If the flags start with a digit, the error has PostgreSQL's hint about the `start` parameter.
fn replace_simple(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let mut options = options(a, 3).map_err(|error| match a.text(3).map(str::as_bytes) {
        Ok([b'0'..=b'9', ..]) => error.with_hint(
            "If you meant to use regexp_replace() with a start parameter, \
             cast the fourth argument to integer explicitly.",
        ),
        _ => error,
    })?;
    let is_global = std::mem::take(&mut options.global);
    let pattern = compile(c, a.text(1)?, options)?;
    replace(c, a.text(0)?, &pattern, a.text(2)?, 0, (!is_global).then_some(1))
}

/// `regexp_replace(text, pattern, replacement, start, n, flags)`.
fn replace_at(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let from = start(a, 3)?;
    let mut options = options(a, 5)?;
    let number = if a.len() > 4 {
        Some(positive(a, 4, "n", 0)?).filter(|number| *number != 0)
    } else {
        (!options.global).then_some(1)
    };
    options.global = false;
    let text = a.text(0)?;
    let Some(from) = from else { return Ok(a[0].clone()) };
    replace(c, text, &compile(c, a.text(1)?, options)?, a.text(2)?, from, number)
}

/// Returns the parts of a string between the matches of a pattern. The arguments are `text, pattern [, flags]`.
///
/// An empty match does not split at either end of the string, or directly after another match. The flag `g` is an
/// error that names `function`.
fn split<'a>(c: &'a EvalContext, a: &[Datum], function: &str) -> Result<ListOutput<'a>> {
    let pattern = compile(c, a.text(1)?, no_global(options(a, 2)?, function)?)?;
    let text = a.text(0)?;

    let (mut parts, mut from) = (ListOutput::new(c), 0);
    pattern.each(c, text, 0, |found| {
        if found.end() > from && found.start() < text.len() {
            parts.push(Datum::text(&text[from..found.start()]))?;
            from = found.end();
        }
        Ok(true)
    })?;
    parts.push(Datum::text(&text[from..]))?;
    Ok(parts)
}

/// Converts the 1-based `start` argument to a byte offset. Returns `None` if it is beyond the end of the string.
fn start(a: &[Datum], place: usize) -> Result<Option<usize>> {
    let text = a.text(0)?;
    if a.len() <= place {
        return Ok(Some(0));
    }
    let start = positive(a, place, "start", 1)? - 1;
    let mut places = text.char_indices().map(|(place, _)| place).chain([text.len()]);
    Ok(places.nth(start))
}

fn count(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let from = start(a, 2)?;
    let pattern = compile(c, a.text(1)?, no_global(options(a, 3)?, "regexp_count")?)?;
    let mut count = 0;
    if let Some(from) = from {
        pattern.each(c, a.text(0)?, from, |_| {
            count += 1;
            Ok(true)
        })?;
    }
    Ok(super::strings::count(count))
}

fn like(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let pattern = compile(c, a.text(1)?, no_global(options(a, 2)?, "regexp_like")?)?;
    Ok(Datum::Bool(pattern.is_match(c, a.text(0)?)?))
}

/// Returns the byte range of `group` in the match with the 1-based `number`.
fn numbered(
    c: &EvalContext,
    pattern: &Arc<Pattern>,
    text: &str,
    from: Option<usize>,
    number: usize,
    group: usize,
) -> Result<Option<(usize, usize)>> {
    let Some(from) = from else { return Ok(None) };
    let (mut count, mut part) = (0, None);
    pattern.each(c, text, from, |found| {
        count += 1;
        if count == number {
            part = found.group(group);
        }
        Ok(count < number)
    })?;
    Ok(part)
}

/// `regexp_instr(text, pattern, start, n, endoption, flags, subexpr)`.
fn place(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let from = start(a, 2)?;
    let number = if a.len() > 3 { positive(a, 3, "n", 1)? } else { 1 };
    let at_end = a.len() > 4 && {
        let option = a.int4(4)?;
        if option != 0 && option != 1 {
            bail!(INVALID_PARAMETER_VALUE, "invalid value for parameter \"endoption\": {option}");
        }
        option == 1
    };
    let group = if a.len() > 6 { positive(a, 6, "subexpr", 0)? } else { 0 };
    let pattern = compile(c, a.text(1)?, no_global(options(a, 5)?, "regexp_instr")?)?;
    let text = a.text(0)?;
    let Some((start, end)) = numbered(c, &pattern, text, from, number, group)? else {
        return Ok(Datum::Int4(0));
    };
    let byte = if at_end { end } else { start };
    Ok(super::strings::count(text[..byte].chars().count() + 1))
}

/// `regexp_substr(text, pattern, start, n, flags, subexpr)`.
fn part(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let from = start(a, 2)?;
    let number = if a.len() > 3 { positive(a, 3, "n", 1)? } else { 1 };
    let group = if a.len() > 5 { positive(a, 5, "subexpr", 0)? } else { 0 };
    let pattern = compile(c, a.text(1)?, no_global(options(a, 4)?, "regexp_substr")?)?;
    let text = a.text(0)?;
    Ok(numbered(c, &pattern, text, from, number, group)?
        .map_or(Datum::Null, |(start, end)| Datum::text(&text[start..end])))
}

/// Implements `substring(text from pattern for escape)`: returns the text matched between the two escaped quotes.
fn substring_similar(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    // The translation has up to three bytes for each byte of the pattern.
    let mut meter = Meter::new(c);
    meter.count(3 * a.text(1)?.len())?;
    match super::like::similar(a.text(1)?, Some(a.text(2)?))? {
        Datum::Text(pattern) => substring(c, a.text(0)?, &pattern),
        other => Ok(other),
    }
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(1254, "textregexeq", &[Text, Text], Bool, |c, a| test(c, a, false, true)),
    f(1256, "textregexne", &[Text, Text], Bool, |c, a| test(c, a, false, false)),
    f(1238, "texticregexeq", &[Text, Text], Bool, |c, a| test(c, a, true, true)),
    f(1239, "texticregexne", &[Text, Text], Bool, |c, a| test(c, a, true, false)),
    f(79, "nameregexeq", &[Name, Text], Bool, |c, a| test(c, a, false, true)),
    f(1252, "nameregexne", &[Name, Text], Bool, |c, a| test(c, a, false, false)),
    f(1240, "nameicregexeq", &[Name, Text], Bool, |c, a| test(c, a, true, true)),
    f(1241, "nameicregexne", &[Name, Text], Bool, |c, a| test(c, a, true, false)),
    f(1658, "bpcharregexeq", &[Bpchar, Text], Bool, |c, a| test(c, a, false, true)),
    f(1659, "bpcharregexne", &[Bpchar, Text], Bool, |c, a| test(c, a, false, false)),
    f(1656, "bpcharicregexeq", &[Bpchar, Text], Bool, |c, a| test(c, a, true, true)),
    f(1657, "bpcharicregexne", &[Bpchar, Text], Bool, |c, a| test(c, a, true, false)),
    f(3396, "regexp_match", &[Text, Text], TextArray, first_match),
    f(3397, "regexp_match", &[Text, Text, Text], TextArray, first_match),
    f(2284, "regexp_replace", &[Text, Text, Text], Text, replace_simple),
    f(2285, "regexp_replace", &[Text, Text, Text, Text], Text, replace_simple),
    f(6253, "regexp_replace", &[Text, Text, Text, Int4], Text, replace_at),
    f(6252, "regexp_replace", &[Text, Text, Text, Int4, Int4], Text, replace_at),
    f(6251, "regexp_replace", &[Text, Text, Text, Int4, Int4, Text], Text, replace_at),
    f(2767, "regexp_split_to_array", &[Text, Text], TextArray, |c, a| Ok(flat(Text, split(c, a, "regexp_split_to_array")?.finish()))),
    f(2768, "regexp_split_to_array", &[Text, Text, Text], TextArray, |c, a| Ok(flat(Text, split(c, a, "regexp_split_to_array")?.finish()))),
    f(6254, "regexp_count", &[Text, Text], Int4, count),
    f(6255, "regexp_count", &[Text, Text, Int4], Int4, count),
    f(6256, "regexp_count", &[Text, Text, Int4, Text], Int4, count),
    f(6263, "regexp_like", &[Text, Text], Bool, like),
    f(6264, "regexp_like", &[Text, Text, Text], Bool, like),
    f(6257, "regexp_instr", &[Text, Text], Int4, place),
    f(6258, "regexp_instr", &[Text, Text, Int4], Int4, place),
    f(6259, "regexp_instr", &[Text, Text, Int4, Int4], Int4, place),
    f(6260, "regexp_instr", &[Text, Text, Int4, Int4, Int4], Int4, place),
    f(6261, "regexp_instr", &[Text, Text, Int4, Int4, Int4, Text], Int4, place),
    f(6262, "regexp_instr", &[Text, Text, Int4, Int4, Int4, Text, Int4], Int4, place),
    f(6265, "regexp_substr", &[Text, Text], Text, part),
    f(6266, "regexp_substr", &[Text, Text, Int4], Text, part),
    f(6267, "regexp_substr", &[Text, Text, Int4, Int4], Text, part),
    f(6268, "regexp_substr", &[Text, Text, Int4, Int4, Text], Text, part),
    f(6269, "regexp_substr", &[Text, Text, Int4, Int4, Text, Int4], Text, part),
    f(2073, "substring", &[Text, Text], Text, |c, a| substring(c, a.text(0)?, a.text(1)?)),
    f(2074, "substring", &[Text, Text, Text], Text, substring_similar),
];

fn split_rows(c: &EvalContext, a: &[Datum]) -> Result<RowIterator> {
    Ok(split(c, a, "regexp_split_to_table")?.into_rows(1))
}

#[rustfmt::skip]
static SETS: &[SetFunction] = &[
    rows(2763, "regexp_matches", &[Text, Text], &[("", TextArray)], all_matches),
    rows(2764, "regexp_matches", &[Text, Text, Text], &[("", TextArray)], all_matches),
    rows(2765, "regexp_split_to_table", &[Text, Text], &[("", Text)], split_rows),
    rows(2766, "regexp_split_to_table", &[Text, Text, Text], &[("", Text)], split_rows),
];
