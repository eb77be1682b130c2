//! Casts that have no `pg_proc` entry: through the text format, element by element for arrays, and between `integer`
//! and the OID types, which are binary-coercible in PostgreSQL.

use std::sync::{Arc, LazyLock};

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::define::f;
use super::estimate::{as_text, limited};
use super::limit::{is_within_size_limit, too_long};
use super::output::ListOutput;
use super::resolve::{CoercionContext, length_coercion, resolve_cast};
use super::{Arguments, ScalarFunction};
use crate::context::{EvalContext, Meter};
use crate::error::{Result, SqlError};
use crate::text::{self, Expansion, ReadContext};
use crate::{ArrayValue, Datum, PgType};

/// Casts `integer` to `oid` or a `reg*` type.
pub(crate) static INT4_TO_OID: ScalarFunction =
    f(0, "oid", &[PgType::Int4], PgType::Oid, |_, a| Ok(Datum::Oid(a.int4(0)?.cast_unsigned())))
        .cheap();

/// Casts `oid` or a `reg*` type to `integer`.
pub(crate) static OID_TO_INT4: ScalarFunction =
    f(0, "int4", &[PgType::Oid], PgType::Int4, |_, a| Ok(Datum::Int4(a.oid(0)?.cast_signed())))
        .cheap();

/// Casts each element of an array. The extra arguments are the OIDs of the source and target element types, and whether
/// the cast is explicit.
pub(crate) static ARRAY_CAST: ScalarFunction = f(
    0,
    "array_coerce",
    &[PgType::AnyArray, PgType::Oid, PgType::Oid, PgType::Bool],
    PgType::AnyArray,
    array_cast,
)
.stable()
.cheap_if(is_cheap_array_cast);

/// Applies a type modifier to each element of an array. The extra arguments are the element type's OID, the modifier,
/// and whether the cast is explicit.
pub(crate) static ARRAY_LENGTH: ScalarFunction = f(
    0,
    "array_coerce_length",
    &[PgType::AnyArray, PgType::Oid, PgType::Int4, PgType::Bool],
    PgType::AnyArray,
    array_length,
)
// Only `character(n)` pads its elements.
.cheap_if(|a| {
    a.oid(1).is_ok_and(|it| it != PgType::Bpchar.oid()) || a.int4(2).is_ok_and(|it| it < 256)
});

/// Returns the function that formats values of `ty` as text.
pub(crate) fn output_function(ty: PgType) -> &'static ScalarFunction {
    FUNCTIONS.get(&ty).map_or(&FALLBACK, |pair| &pair[0])
}

/// Returns the function that parses values of `ty` from text.
pub(crate) fn input_function(ty: PgType) -> &'static ScalarFunction {
    FUNCTIONS.get(&ty).map_or(&FALLBACK, |pair| &pair[1])
}

fn output(context: &EvalContext, arguments: &[Datum], ty: PgType) -> Result<Datum> {
    let value = arguments.first().unwrap_or(&Datum::Null);
    Ok(Datum::text(text::to_string_in(context, value, ty)?))
}

fn input(context: &EvalContext, arguments: &[Datum], ty: PgType) -> Result<Datum> {
    text::read_metered(ty, arguments.text(0)?, &ReadContext::of(context), &mut Meter::new(context))
}

macro_rules! conversions {
    ($($ty:ident)*) => {
        static PAIRS: &[(PgType, [ScalarFunction; 2])] = &[$((PgType::$ty, [
            f(0, "text", &[PgType::$ty], PgType::Text, |c, a| output(c, a, PgType::$ty)).stable().cheap().enlarging(as_text),
            f(0, "cast", &[PgType::Text], PgType::$ty, |c, a| input(c, a, PgType::$ty))
                .stable()
                .cheap_if(|a| Expansion::is_cheap_text(PgType::$ty, a.text(0).unwrap_or_default()))
                .enlarging(|a| limited(Expansion::unmetered_bytes(PgType::$ty, a.text(0)?))),
        ])),*];
    };
}

conversions! {
    Bool Bytea Char Name Int8 Int2 Int2Vector Int4 Regproc Text Oid Tid Xid Cid OidVector Json
    PgNodeTree JsonArray Xid8Array Float4 Float8 Unknown BoolArray ByteaArray CharArray NameArray
    Int2Array Int2VectorArray Int4Array RegprocArray TextArray TidArray XidArray CidArray
    OidVectorArray BpcharArray VarcharArray Int8Array Float4Array Float8Array OidArray AclItem
    AclItemArray Bpchar Varchar Date Time Timestamp TimestampArray DateArray TimeArray TimestampTz
    TimestampTzArray Interval IntervalArray NumericArray CstringArray TimeTz TimeTzArray Numeric
    Regprocedure Regoper Regoperator Regclass Regtype RegprocedureArray RegoperArray
    RegoperatorArray RegclassArray RegtypeArray Record Cstring Void RecordArray Uuid UuidArray
    Regconfig RegconfigArray Regdictionary RegdictionaryArray Jsonb JsonbArray Jsonpath
    JsonpathArray Regnamespace
    RegnamespaceArray Regrole RegroleArray Regcollation RegcollationArray Xid8
    Inet InetArray Cidr CidrArray PgLsn PgLsnArray
}

static FALLBACK: ScalarFunction =
    f(0, "text", &[PgType::Text], PgType::Text, |_, a| Ok(Datum::text(a.text(0)?))).cheap();

static FUNCTIONS: LazyLock<FxHashMap<PgType, &'static [ScalarFunction; 2]>> =
    LazyLock::new(|| PAIRS.iter().map(|(ty, pair)| (*ty, pair)).collect());

fn element_type(arguments: &[Datum], place: usize) -> Result<PgType> {
    PgType::from_oid(arguments.oid(place)?)
        .ok_or_else(|| SqlError::internal("no such element type"))
}

fn context_of(explicit: bool) -> CoercionContext {
    if explicit { CoercionContext::Explicit } else { CoercionContext::Assignment }
}

fn array_cast(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let array = arguments.array(0)?;
    let (from, to) = (element_type(arguments, 1)?, element_type(arguments, 2)?);
    let coercion = resolve_cast(from, to, context_of(arguments.bool(3)?))
        .ok_or_else(|| SqlError::internal(format!("no conversion from {from} to {to}")))?;
    let convert = |element: &Datum| {
        coercion.steps.iter().try_fold(element.clone(), |value, step| apply(context, step, value))
    };
    map_elements(context, array, to, convert)
}

/// Whether an array cast needs no parsing of numbers, documents or paths, whose cost the text does not reveal.
fn is_cheap_array_cast(arguments: &[Datum]) -> bool {
    let (Ok(array), Ok(to)) = (arguments.array(0), element_type(arguments, 2)) else { return true };
    array.elements.iter().all(|element| match element {
        Datum::Text(text) => Expansion::is_cheap_text(to, text),
        _ => true,
    })
}

/// Converts each element of an array to the type `element`.
fn map_elements(
    context: &EvalContext,
    array: &ArrayValue,
    element: PgType,
    convert: impl Fn(&Datum) -> Result<Datum>,
) -> Result<Datum> {
    let mut elements = ListOutput::new(context);
    for value in &array.elements {
        context.cancel.check()?;
        elements.push(convert(value)?)?;
    }

    let (dimensions, elements) = (array.dimensions.clone(), elements.finish());
    Ok(Datum::Array(Arc::new(ArrayValue { element, dimensions, elements })))
}

fn array_length(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let array = arguments.array(0)?;
    let element = element_type(arguments, 1)?;
    let Some(step) = length_coercion(element, arguments.int4(2)?, context_of(arguments.bool(3)?))
    else {
        return Ok(Datum::Array(Arc::clone(array)));
    };
    map_elements(context, array, element, |it| apply(context, &step, it.clone()))
}

/// Applies one step of a coercion to a value, and checks the size of the result.
pub(crate) fn apply(
    context: &EvalContext,
    step: &super::CoercionStep,
    value: Datum,
) -> Result<Datum> {
    if value.is_null() && step.function.strict {
        return Ok(Datum::Null);
    }
    let extra = step.extra.iter().map(|(literal, _)| literal.clone());
    let arguments: SmallVec<Datum, 4> = std::iter::once(value).chain(extra).collect();

    let _memory =
        Meter::reserving(context, step.function.estimated_bytes(&arguments)?.unwrap_or(0))?;
    let value = (step.function.call)(context, &arguments)?;
    if is_within_size_limit(&value) { Ok(value) } else { Err(too_long()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::type_table;

    #[test]
    fn every_type_with_values_converts_through_text() {
        for row in type_table::ROWS.iter().filter(|row| row.kind == b'b') {
            assert!(FUNCTIONS.contains_key(&row.ty), "{row:?}");
        }
    }
}
