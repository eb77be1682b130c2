//! Finding, removing and replacing elements, and comparing arrays as sets.

use super::{flat, flat_from, one_dimension, subscripts};
use crate::PgType::*;
use crate::error::{Result, bail};
use crate::functions::compare::no_operator;
use crate::functions::define::f;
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

/// Returns the subscripts of the elements that equal `wanted`.
fn places<'a>(array: &'a ArrayValue, wanted: &'a Datum) -> Result<impl Iterator<Item = i32> + 'a> {
    one_dimension(array, "searching for elements in")?;
    let order = order(array)?;
    let lower = array.dimensions.first().map_or(1, |(_, lower)| *lower);
    let places = (i64::from(lower)..).map(|place| i32::try_from(place).unwrap_or(i32::MAX));
    let found = places.zip(&array.elements);
    Ok(found.filter(move |(_, it)| same(order, it, wanted)).map(|(place, _)| place))
}

fn position(a: &[Datum]) -> Result<Datum> {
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
    let found = places(a.array(0)?, &a[1])?.find(|place| *place >= start);
    Ok(found.map_or(Datum::Null, Datum::Int4))
}

fn positions(a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    Ok(flat(Int4, places(a.array(0)?, &a[1])?.map(Datum::Int4).collect()))
}

fn remove(a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    let array: &ArrayValue = a.array(0)?;
    one_dimension(array, "removing elements from")?;
    let order = order(array)?;
    let kept =
        array.elements.iter().filter(|element| !same(order, element, &a[1])).cloned().collect();
    let lower = array.dimensions.first().map_or(1, |(_, lower)| *lower);
    Ok(flat_from(array.element, kept, lower))
}

fn replace(a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    let array: &ArrayValue = a.array(0)?;
    let order = order(array)?;
    let swap =
        |element: &Datum| if same(order, element, &a[1]) { a[2].clone() } else { element.clone() };
    let elements = array.elements.iter().map(swap).collect();
    let (element, dimensions) = (array.element, array.dimensions.clone());
    Ok(Datum::Array(ArrayValue { element, dimensions, elements }.into()))
}

/// Up to this many searches scan the array. For more, sorting it first is cheaper.
const SCANS_MAX: usize = 16;

/// Returns, for each element of `wanted`, whether `array` contains it. A null is never contained.
fn found<'a>(
    array: &'a ArrayValue,
    wanted: &'a ArrayValue,
) -> Result<impl Iterator<Item = bool> + 'a> {
    let order = order(array)?;
    let present = || array.elements.iter().filter(|it| !it.is_null());
    let sorted = (wanted.elements.len() > SCANS_MAX).then(|| {
        let mut sorted: Vec<&Datum> = present().collect();
        sorted.sort_unstable_by(|one, other| order(one, other));
        sorted
    });
    Ok(wanted.elements.iter().map(move |wanted| match &sorted {
        _ if wanted.is_null() => false,
        Some(sorted) => sorted.binary_search_by(|it| order(it, wanted)).is_ok(),
        None => present().any(|it| order(it, wanted).is_eq()),
    }))
}

fn contains(all: &ArrayValue, part: &ArrayValue) -> Result<Datum> {
    Ok(Datum::Bool(found(all, part)?.all(|is_found| is_found)))
}

fn overlap(left: &ArrayValue, right: &ArrayValue) -> Result<Datum> {
    Ok(Datum::Bool(found(left, right)?.any(|is_found| is_found)))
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
static FUNCTIONS: &[ScalarFunction] = &[
    f(3277, "array_position", &[AnyCompatibleArray, AnyCompatible], Int4, |_, a| position(a)).lax(),
    f(3278, "array_position", &[AnyCompatibleArray, AnyCompatible, Int4], Int4, |_, a| position(a)).lax(),
    f(3279, "array_positions", &[AnyCompatibleArray, AnyCompatible], Int4Array, |_, a| positions(a)).lax(),
    f(3167, "array_remove", &[AnyCompatibleArray, AnyCompatible], AnyCompatibleArray, |_, a| remove(a)).lax(),
    f(3168, "array_replace", &[AnyCompatibleArray, AnyCompatible, AnyCompatible], AnyCompatibleArray, |_, a| replace(a)).lax(),
    f(2748, "arraycontains", &[AnyArray, AnyArray], Bool, |_, a| contains(a.array(0)?, a.array(1)?)),
    f(2749, "arraycontained", &[AnyArray, AnyArray], Bool, |_, a| contains(a.array(1)?, a.array(0)?)),
    f(2747, "arrayoverlap", &[AnyArray, AnyArray], Bool, |_, a| overlap(a.array(0)?, a.array(1)?)),
    f(3218, "width_bucket", &[AnyCompatible, AnyCompatibleArray], Int4, |_, a| width_bucket(a)),
];
