//! Finding, removing and replacing elements, and comparing arrays as sets.

use super::{flat, flat_from, one_dimension, subscripts};
use crate::PgType::*;
use crate::context::{Cancel, EvalContext};
use crate::error::{Result, bail};
use crate::functions::compare::no_operator;
use crate::functions::define::{cheap, f};
use crate::functions::output::ListOutput;
use crate::functions::{Arguments, CompareFn, FunctionTable, ScalarFunction};
use crate::{ArrayValue, Datum, compare, is_comparable};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// Returns the comparison function for the elements, or an error if their type has no equality.
fn order(array: &ArrayValue) -> Result<CompareFn> {
    if !is_comparable(array.element) {
        return Err(no_operator(array.element, "an equality operator"));
    }
    Ok(compare(array.element))
}

/// Compares like `IS NOT DISTINCT FROM`, so that null equals null.
fn same(order: CompareFn, element: &Datum, wanted: &Datum) -> bool {
    match (element.is_null(), wanted.is_null()) {
        (false, false) => order(element, wanted).is_eq(),
        (left, right) => left == right,
    }
}

/// Returns the subscripts of the elements that equal `wanted`. After a cancellation they are incomplete.
fn places<'a>(
    cancel: &'a Cancel,
    array: &'a ArrayValue,
    wanted: &'a Datum,
) -> Result<impl Iterator<Item = i32> + 'a> {
    one_dimension(array, "searching for elements in")?;
    let order = order(array)?;
    let lower = array.dimensions.first().map_or(1, |(_, lower)| *lower);
    let places = (i64::from(lower)..).map(|place| i32::try_from(place).unwrap_or(i32::MAX));
    let found = places.zip(elements(cancel, array));
    Ok(found.filter(move |(_, it)| same(order, it, wanted)).map(|(place, _)| place))
}

/// Returns the elements until the statement is cancelled. The caller must check for that before it returns a result.
fn elements<'a>(cancel: &'a Cancel, array: &'a ArrayValue) -> impl Iterator<Item = &'a Datum> {
    /// The number of elements between two checks.
    const CHUNK: usize = 64;
    array.elements.chunks(CHUNK).take_while(|_| cancel.check().is_ok()).flatten()
}

/// Runs a search, and discards its result if the statement was cancelled.
fn search(c: &EvalContext, work: impl FnOnce(&Cancel) -> Result<Datum>) -> Result<Datum> {
    let result = work(&c.cancel)?;
    c.cancel.check().map(|()| result)
}

fn position(cancel: &Cancel, a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    let start = if a.len() > 2 {
        if a.null(2) {
            bail!(NULL_VALUE_NOT_ALLOWED, "initial position must not be null");
        }
        a.int4(2)?
    } else {
        i32::MIN
    };
    let found = places(cancel, a.array(0)?, &a[1])?.find(|place| *place >= start);
    Ok(found.map_or(Datum::Null, Datum::Int4))
}

fn positions(cancel: &Cancel, a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    Ok(flat(Int4, places(cancel, a.array(0)?, &a[1])?.map(Datum::Int4).collect()))
}

fn remove(cancel: &Cancel, a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    let array: &ArrayValue = a.array(0)?;
    one_dimension(array, "removing elements from")?;
    let order = order(array)?;
    let kept =
        elements(cancel, array).filter(|element| !same(order, element, &a[1])).cloned().collect();
    let lower = array.dimensions.first().map_or(1, |(_, lower)| *lower);
    Ok(flat_from(array.element, kept, lower))
}

fn replace(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    let array: &ArrayValue = a.array(0)?;
    let order = order(array)?;
    let swap =
        |element: &Datum| if same(order, element, &a[1]) { a[2].clone() } else { element.clone() };
    let elements = ListOutput::collect(c, elements(&c.cancel, array).map(swap))?.finish();
    c.cancel.check()?;
    let (element, dimensions) = (array.element, array.dimensions.clone());
    Ok(Datum::Array(ArrayValue { element, dimensions, elements }.into()))
}

/// Up to this many searches scan the array. For more, sorting it first is cheaper.
const SCANS_MAX: usize = 16;

/// Returns, for each element of `wanted`, whether `array` contains it. A null is never contained.
fn found<'a>(
    cancel: &'a Cancel,
    array: &'a ArrayValue,
    wanted: &'a ArrayValue,
) -> Result<impl Iterator<Item = bool> + 'a> {
    let order = order(array)?;
    let present = || elements(cancel, array).filter(|it| !it.is_null());
    let sorted = (wanted.elements.len() > SCANS_MAX).then(|| {
        let mut sorted: Vec<&Datum> = present().collect();
        sorted.sort_unstable_by(|one, other| order(one, other));
        sorted
    });
    Ok(elements(cancel, wanted).map(move |wanted| match &sorted {
        _ if wanted.is_null() => false,
        Some(sorted) => sorted.binary_search_by(|it| order(it, wanted)).is_ok(),
        None => present().any(|it| order(it, wanted).is_eq()),
    }))
}

fn contains(cancel: &Cancel, all: &ArrayValue, part: &ArrayValue) -> Result<Datum> {
    Ok(Datum::Bool(found(cancel, all, part)?.all(|is_found| is_found)))
}

fn overlap(cancel: &Cancel, left: &ArrayValue, right: &ArrayValue) -> Result<Datum> {
    Ok(Datum::Bool(found(cancel, left, right)?.any(|is_found| is_found)))
}

/// Returns the number of the bucket that contains the operand, given sorted lower bounds.
fn width_bucket(a: &[Datum]) -> Result<Datum> {
    let thresholds: &ArrayValue = a.array(1)?;
    if thresholds.dimensions.len() > 1 {
        return Err(subscripts("thresholds must be one-dimensional array"));
    }
    if thresholds.elements.iter().any(Datum::is_null) {
        bail!(NULL_VALUE_NOT_ALLOWED, "thresholds array must not contain NULLs");
    }
    let order = compare(thresholds.element);
    let bucket = thresholds.elements.partition_point(|it| order(it, &a[0]).is_le());
    Ok(Datum::Int4(i32::try_from(bucket).unwrap_or(i32::MAX)))
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(3277, "array_position", &[AnyCompatibleArray, AnyCompatible], Int4, |c, a| search(c, |it| position(it, a))).lax(),
    f(3278, "array_position", &[AnyCompatibleArray, AnyCompatible, Int4], Int4, |c, a| search(c, |it| position(it, a))).lax(),
    f(3279, "array_positions", &[AnyCompatibleArray, AnyCompatible], Int4Array, |c, a| search(c, |it| positions(it, a))).lax(),
    f(3167, "array_remove", &[AnyCompatibleArray, AnyCompatible], AnyCompatibleArray, |c, a| search(c, |it| remove(it, a))).lax(),
    f(3168, "array_replace", &[AnyCompatibleArray, AnyCompatible, AnyCompatible], AnyCompatibleArray, replace).lax(),
    f(2748, "arraycontains", &[AnyArray, AnyArray], Bool, |c, a| search(c, |it| contains(it, a.array(0)?, a.array(1)?))),
    f(2749, "arraycontained", &[AnyArray, AnyArray], Bool, |c, a| search(c, |it| contains(it, a.array(1)?, a.array(0)?))),
    f(2747, "arrayoverlap", &[AnyArray, AnyArray], Bool, |c, a| search(c, |it| overlap(it, a.array(0)?, a.array(1)?))),
    f(3218, "width_bucket", &[AnyCompatible, AnyCompatibleArray], Int4, |_, a| width_bucket(a)),
]);
