//! `unnest`, `generate_subscripts` and `string_to_table`.

use std::sync::Arc;

use crate::Datum;
use crate::PgType::*;
use crate::context::EvalContext;
use crate::error::Result;
use crate::functions::arrays::strings::parts;
use crate::functions::define::{RowIterator, rows};
use crate::functions::{Arguments, FunctionTable, SetFunction};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::sets(FUNCTIONS);

fn unnest(a: &[Datum]) -> Result<RowIterator> {
    let array = Arc::clone(a.array(0)?);
    Ok(Box::new(
        (0..array.elements.len()).map(move |place| Ok(vec![array.elements[place].clone()])),
    ))
}

fn subscripts(a: &[Datum]) -> Result<RowIterator> {
    let array = a.array(0)?;
    let backward = a.len() > 2 && a.bool(2)?;
    let dimension = usize::try_from(a.int4(1)?).ok().and_then(|it| it.checked_sub(1));
    let Some((length, lower)) = dimension.and_then(|it| array.dimensions.get(it)).copied() else {
        return Ok(Box::new(std::iter::empty()));
    };
    let upper = lower.saturating_add(i32::try_from(length).unwrap_or(i32::MAX));
    let row = |place: i32| Ok(vec![Datum::Int4(place)]);
    Ok(if backward {
        Box::new((lower..upper).rev().map(row))
    } else {
        Box::new((lower..upper).map(row))
    })
}

fn string_parts(c: &EvalContext, a: &[Datum]) -> Result<RowIterator> {
    Ok(parts(c, a)?.into_rows(1))
}

#[rustfmt::skip]
static FUNCTIONS: &[SetFunction] = &[
    rows(2331, "unnest", &[AnyArray], &[("", AnyElement)], |_, a| unnest(a)).cheap(),
    rows(1192, "generate_subscripts", &[AnyArray, Int4], &[("", Int4)], |_, a| subscripts(a)).cheap(),
    rows(1191, "generate_subscripts", &[AnyArray, Int4, Bool], &[("", Int4)], |_, a| subscripts(a)).cheap(),
    rows(6160, "string_to_table", &[Text, Text], &[("", Text)], string_parts).lax().cheap(),
    rows(6161, "string_to_table", &[Text, Text, Text], &[("", Text)], string_parts).lax().cheap(),
];
