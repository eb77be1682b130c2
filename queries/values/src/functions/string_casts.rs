//! Casts between string types, and length coercion for `character(n)` and `varchar(n)`.

use super::define::{cheap, f};
use super::limit::{VALUE_BYTES_MAX, too_long};
use super::{Arguments, FunctionTable, ScalarFunction};
use crate::PgType::*;
use crate::error::{Result, bail, error};
use crate::text::{clip_name, read_char, write_char};
use crate::{Datum, typmod};

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// Truncates text to `length` characters. Dropping anything but spaces is an error unless the cast is explicit.
fn cut<'a>(text: &'a str, length: usize, explicit: bool, name: &str) -> Result<&'a str> {
    let Some((end, _)) = text.char_indices().nth(length) else { return Ok(text) };
    let (kept, lost) = text.split_at(end);
    if !explicit && lost.bytes().any(|byte| byte != b' ') {
        bail!(STRING_DATA_RIGHT_TRUNCATION, "value too long for type {name}({length})");
    }
    Ok(kept)
}

fn bpchar(text: &str, modifier: i32, explicit: bool) -> Result<Datum> {
    let Some(length) = typmod::length(modifier) else { return Ok(Datum::text(text)) };
    let kept = cut(text, length, explicit, "character")?;
    let present = kept.chars().count();
    if present == length {
        return Ok(Datum::text(kept));
    }
    if length > VALUE_BYTES_MAX {
        return Err(too_long());
    }
    Ok(format!("{kept}{}", " ".repeat(length - present)).into())
}

fn varchar(text: &str, modifier: i32, explicit: bool) -> Result<Datum> {
    let Some(length) = typmod::length(modifier) else { return Ok(Datum::text(text)) };
    cut(text, length, explicit, "character varying").map(Datum::text)
}

fn name(text: &str) -> Datum {
    Datum::text(clip_name(text))
}

fn of_char(value: u8) -> Datum {
    let mut text = Vec::new();
    write_char(value, &mut text);
    Datum::text(String::from_utf8_lossy(&text))
}

fn char_of_integer(value: i32) -> Result<Datum> {
    i8::try_from(value)
        .map(|it| Datum::Char(it.cast_unsigned()))
        .map_err(|_| error!(NUMERIC_VALUE_OUT_OF_RANGE, "\"char\" out of range"))
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(668, "bpchar", &[Bpchar, Int4, Bool], Bpchar, |_, a| bpchar(a.text(0)?, a.int4(1)?, a.bool(2)?)).enlarging(|a| Ok(typmod::length(a.int4(1)?).unwrap_or_else(|| a.text(0).map_or(0, str::len)))),
    f(669, "varchar", &[Varchar, Int4, Bool], Varchar, |_, a| varchar(a.text(0)?, a.int4(1)?, a.bool(2)?)),
    f(401, "text", &[Bpchar], Text, |_, a| Ok(Datum::text(a.text(0)?.trim_end_matches(' ')))),
    f(406, "text", &[Name], Text, |_, a| Ok(Datum::text(a.text(0)?))),
    f(946, "text", &[Char], Text, |_, a| Ok(of_char(a.char(0)?))),
    f(408, "bpchar", &[Name], Bpchar, |_, a| Ok(Datum::text(a.text(0)?))),
    f(860, "bpchar", &[Char], Bpchar, |_, a| Ok(of_char(a.char(0)?))),
    f(1401, "varchar", &[Name], Varchar, |_, a| Ok(Datum::text(a.text(0)?))),
    f(407, "name", &[Text], Name, |_, a| Ok(name(a.text(0)?))),
    f(1400, "name", &[Varchar], Name, |_, a| Ok(name(a.text(0)?))),
    f(409, "name", &[Bpchar], Name, |_, a| Ok(name(a.text(0)?.trim_end_matches(' ')))),
    f(944, "char", &[Text], Char, |_, a| Ok(Datum::Char(read_char(a.text(0)?)))),
    f(78, "char", &[Int4], Char, |_, a| char_of_integer(a.int4(0)?)),
    f(77, "int4", &[Char], Int4, |_, a| Ok(Datum::Int4(i32::from(a.char(0)?.cast_signed())))),
]);
