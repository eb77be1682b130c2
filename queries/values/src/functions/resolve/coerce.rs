//! Determines whether a cast is allowed in a context, and which function calls perform it.
//!
//! Source: `parse_coerce.c` (`find_coercion_pathway`, `can_coerce_type`, `find_typmod_coercion_function`).

use smallvec::SmallVec;

use super::polymorphic;
use crate::functions::registry::{self, RegisteredCast};
use crate::functions::tables::casts::{Context, Method};
use crate::functions::{ScalarFunction, io};
use crate::{Datum, PgType};

/// The context of a cast. Each context also allows the casts of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CoercionContext {
    /// An implicit cast in an expression.
    Implicit,
    /// An assignment to a column.
    Assignment,
    /// An explicit `CAST` or `::`.
    Explicit,
}

/// One function call in a coercion. The function receives the value, followed by the extra arguments.
#[derive(Clone, Debug)]
pub struct CoercionStep {
    /// The function.
    pub function: &'static ScalarFunction,
    /// The constant arguments that follow the value.
    pub extra: SmallVec<[(Datum, PgType); 2]>,
    /// The step's result type.
    pub result: PgType,
}

/// The calls that convert a value to another type. Without steps, the value is only relabelled.
#[derive(Clone, Debug, Default)]
pub struct Coercion {
    /// The steps, innermost first.
    pub steps: SmallVec<[CoercionStep; 2]>,
}

/// The method that converts one type to another.
enum Pathway {
    Relabel,
    Function(&'static ScalarFunction),
    Array,
    ThroughText,
}

fn pathway(from: PgType, to: PgType, context: CoercionContext) -> Option<Pathway> {
    if from == to {
        return Some(Pathway::Relabel);
    }
    if let Some(found) = registry::cast(from, to) {
        return allowed(found, context).then(|| by_row(found));
    }
    // PostgreSQL refuses conversions to the vector types, because their lower bound has to be 0.
    if !to.is_vector()
        && let (Some(from_element), Some(to_element)) = (from.element(), to.element())
        && pathway(from_element, to_element, context).is_some()
    {
        return Some(Pathway::Array);
    }
    let to_string = context >= CoercionContext::Assignment && to.category() == b'S';
    let from_string = context >= CoercionContext::Explicit && from.category() == b'S';
    let pseudo =
        |ty: PgType| ty.row().kind == b'p' && !matches!(ty, PgType::Record | PgType::RecordArray);
    ((to_string && !pseudo(from)) || (from_string && !pseudo(to))).then_some(Pathway::ThroughText)
}

fn allowed(found: &RegisteredCast, context: CoercionContext) -> bool {
    let needed = match found.cast.context {
        Context::Implicit => CoercionContext::Implicit,
        Context::Assignment => CoercionContext::Assignment,
        Context::Explicit => CoercionContext::Explicit,
    };
    context >= needed
}

fn by_row(found: &RegisteredCast) -> Pathway {
    match (found.cast.method, found.function) {
        (Method::Function(_), Some(function)) => Pathway::Function(function),
        (Method::InOut, _) => Pathway::ThroughText,
        (Method::Binary | Method::Function(_), _) => Pathway::Relabel,
    }
}

/// Whether each type in `from` can be coerced to its counterpart in `to`. `unknown` can be coerced to any type.
pub fn can_coerce(from: &[PgType], to: &[PgType], context: CoercionContext) -> bool {
    let one = |(from, to): (&PgType, &PgType)| {
        from == to
            || *from == PgType::Unknown
            || *to == PgType::Any
            || to.is_polymorphic()
            || (*to == PgType::RecordArray && from.element() == Some(PgType::Record))
            || pathway(*from, *to, context).is_some()
    };
    let generic = to.iter().any(|ty| ty.is_polymorphic());
    from.iter().zip(to).all(one) && (!generic || polymorphic::unify(from, to).is_ok())
}

/// Returns the coercion from one type to another, if the context allows it. Apply the target's modifier afterwards with
/// [`length_coercion`]. `unknown` counts as `text` here, because literals are parsed and not cast.
pub fn resolve_cast(from: PgType, to: PgType, context: CoercionContext) -> Option<Coercion> {
    let from = if from == PgType::Unknown { PgType::Text } else { from };
    let mut coercion = Coercion::default();
    match pathway(from, to, context)? {
        Pathway::Relabel => coercion.reinterpret(from, to),
        Pathway::Function(function) => {
            coercion.push(function, cast_extras(function, context), function.result);
            coercion.reinterpret(function.result, to);
        }
        Pathway::ThroughText => {
            if from.category() != b'S' {
                coercion.push(io::output_function(from), SmallVec::new(), PgType::Text);
            }
            if to.category() != b'S' || to == PgType::Name {
                coercion.push(io::input_function(to), SmallVec::new(), to);
            }
        }
        Pathway::Array => {
            let types = [from.element()?, to.element()?];
            let literal = |oid: u32| (Datum::Oid(oid), PgType::Oid);
            let explicit = (Datum::Bool(context == CoercionContext::Explicit), PgType::Bool);
            let extra = [literal(types[0].oid()), literal(types[1].oid()), explicit];
            coercion.push(&io::ARRAY_CAST, extra.into_iter().collect(), to);
        }
    }
    Some(coercion)
}

/// Returns the extra arguments that a cast function takes: the modifier -1, and whether the cast is explicit.
fn cast_extras(
    function: &ScalarFunction,
    context: CoercionContext,
) -> SmallVec<[(Datum, PgType); 2]> {
    let all = [
        (Datum::Int4(-1), PgType::Int4),
        (Datum::Bool(context == CoercionContext::Explicit), PgType::Bool),
    ];
    all.into_iter().take(function.arguments.len() - 1).collect()
}

/// Returns the call that applies a type modifier, as in `varchar(3)`, `numeric(10,2)` or `timestamp(0)`, or `None` if
/// none is needed. An overlong string is an error unless the cast is explicit.
pub fn length_coercion(ty: PgType, typmod: i32, context: CoercionContext) -> Option<CoercionStep> {
    if typmod < 0 {
        return None;
    }
    let explicit = context == CoercionContext::Explicit;
    if ty.is_array() {
        let element = ty.element()?;
        registry::cast(element, element)?;
        let extra = [
            (Datum::Oid(element.oid()), PgType::Oid),
            (Datum::Int4(typmod), PgType::Int4),
            (Datum::Bool(explicit), PgType::Bool),
        ];
        return Some(CoercionStep {
            function: &io::ARRAY_LENGTH,
            extra: extra.into_iter().collect(),
            result: ty,
        });
    }
    let function = registry::cast(ty, ty)?.function?;
    let all = [(Datum::Int4(typmod), PgType::Int4), (Datum::Bool(explicit), PgType::Bool)];
    let extra = all.into_iter().take(function.arguments.len() - 1).collect();
    Some(CoercionStep { function, extra, result: ty })
}

impl Coercion {
    fn push(
        &mut self,
        function: &'static ScalarFunction,
        extra: SmallVec<[(Datum, PgType); 2]>,
        result: PgType,
    ) {
        self.steps.push(CoercionStep { function, extra, result });
    }

    /// Adds a step between `integer` and the OID types. They are binary-coercible in PostgreSQL, but different `Datum`
    /// variants here.
    fn reinterpret(&mut self, from: PgType, to: PgType) {
        let oid_like = |ty: PgType| ty == PgType::Oid || ty.is_reg();
        if from == PgType::Int4 && oid_like(to) {
            self.push(&io::INT4_TO_OID, SmallVec::new(), to);
        } else if oid_like(from) && to == PgType::Int4 {
            self.push(&io::OID_TO_INT4, SmallVec::new(), to);
        }
    }
}
