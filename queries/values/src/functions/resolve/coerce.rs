//! Determines whether a cast is allowed in a context, and which function calls perform it.
//!
//! Matches the casts that PostgreSQL's manual describes under `CREATE CAST` and `pg_cast`, and the sizing casts of
//! section 10.4.

use smallvec::SmallVec;

use super::polymorphic;
use crate::functions::registry;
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
    pub extra: SmallVec<(Datum, PgType), 2>,
    /// The step's result type.
    pub result: PgType,
}

/// The calls that convert a value to another type. Without steps, the value is only relabelled.
#[derive(Clone, Debug, Default)]
pub struct Coercion {
    /// The steps, innermost first.
    pub steps: SmallVec<CoercionStep, 2>,
}

/// The classes of types that determine which casts exist without a row in `pg_cast`.
enum TypeClass {
    /// A type of the string category, such as `text` or `name`.
    String,
    /// An array, with its element type.
    Array(PgType),
    /// `int2vector` or `oidvector`, with its element type.
    Vector(PgType),
    /// A pseudo-type other than `record` and `record[]`.
    Pseudo,
    /// Any other type.
    Plain,
}

impl TypeClass {
    fn of(ty: PgType) -> Self {
        let row = ty.row();
        let element = if row.element == 0 { None } else { ty.element() };
        match element {
            Some(element) if ty.is_vector() => Self::Vector(element),
            Some(element) => Self::Array(element),
            None if row.category == b'S' => Self::String,
            None if row.kind == b'p' && ty != PgType::Record => Self::Pseudo,
            None => Self::Plain,
        }
    }
}

impl CoercionContext {
    /// Whether a cast between the types exists and applies in this context.
    fn allows(self, from: PgType, to: PgType) -> bool {
        Self::required(from, to).is_some_and(|required| self >= required)
    }

    /// Returns the first context in which a cast applies, or `None` if the cast does not exist.
    fn required(from: PgType, to: PgType) -> Option<Self> {
        use TypeClass::{Array, Plain, String, Vector};

        if from == to {
            return Some(Self::Implicit);
        }
        if let Some(declared) = registry::cast(from, to) {
            return Some(match declared.cast.context {
                Context::Implicit => Self::Implicit,
                Context::Assignment => Self::Assignment,
                Context::Explicit => Self::Explicit,
            });
        }

        match (TypeClass::of(from), TypeClass::of(to)) {
            (String | Array(_) | Vector(_) | Plain, String) => Some(Self::Assignment),
            (String, Array(_) | Vector(_) | Plain) => Some(Self::Explicit),
            // The target cannot be a vector, because its lower bound has to be 0.
            (Array(from) | Vector(from), Array(to)) => Self::required(from, to),
            _ => None,
        }
    }
}

/// Whether each type in `from` can be coerced to its counterpart in `to`. `unknown` can be coerced to any type.
pub fn can_coerce(from: &[PgType], to: &[PgType], context: CoercionContext) -> bool {
    let is_concrete = |ty: PgType| ty != PgType::Any && !ty.is_polymorphic();
    let mut casts =
        from.iter().zip(to).filter(|(from, to)| **from != PgType::Unknown && is_concrete(**to));
    casts.all(|(from, to)| context.allows(*from, *to)) && polymorphic::unify(from, to).is_ok()
}

/// Returns the coercion from one type to another, if the context allows it. Apply the target's modifier afterwards with
/// [`length_coercion`]. `unknown` counts as `text` here, because literals are parsed and not cast.
pub fn resolve_cast(from: PgType, to: PgType, context: CoercionContext) -> Option<Coercion> {
    let from = if from == PgType::Unknown { PgType::Text } else { from };
    let mut coercion = Coercion::default();
    if from == to {
        return Some(coercion);
    }
    if !context.allows(from, to) {
        return None;
    }

    if let Some(declared) = registry::cast(from, to)
        && declared.cast.method != Method::InOut
    {
        if let Some(function) = declared.function {
            coercion.push(function, cast_extras(function, -1, context), function.result);
        }
        coercion.reinterpret(declared.function.map_or(from, |it| it.result), to);
    } else if let (Some(from_element), Some(to_element)) = (from.element(), to.element()) {
        let literal = |ty: PgType| (Datum::Oid(ty.oid()), PgType::Oid);
        let explicit = (Datum::Bool(context == CoercionContext::Explicit), PgType::Bool);
        let extra = [literal(from_element), literal(to_element), explicit];
        coercion.push(&io::ARRAY_CAST, extra.into_iter().collect(), to);
    } else {
        coercion.convert_through_text(from, to);
    }
    Some(coercion)
}

/// Returns the extra arguments that a cast function takes: the modifier, and whether the cast is explicit.
fn cast_extras(
    function: &ScalarFunction,
    typmod: i32,
    context: CoercionContext,
) -> SmallVec<(Datum, PgType), 2> {
    let all = [
        (Datum::Int4(typmod), PgType::Int4),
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
    if ty.is_array() {
        let element = ty.element()?;
        registry::cast(element, element)?;
        let extra = [
            (Datum::Oid(element.oid()), PgType::Oid),
            (Datum::Int4(typmod), PgType::Int4),
            (Datum::Bool(context == CoercionContext::Explicit), PgType::Bool),
        ];
        let extra = extra.into_iter().collect();
        return Some(CoercionStep { function: &io::ARRAY_LENGTH, extra, result: ty });
    }
    let function = registry::cast(ty, ty)?.function?;
    Some(CoercionStep { function, extra: cast_extras(function, typmod, context), result: ty })
}

impl Coercion {
    fn push(
        &mut self,
        function: &'static ScalarFunction,
        extra: SmallVec<(Datum, PgType), 2>,
        result: PgType,
    ) {
        self.steps.push(CoercionStep { function, extra, result });
    }

    /// Adds the steps that format the value as text and parse it as the target type.
    fn convert_through_text(&mut self, from: PgType, to: PgType) {
        if from.category() != b'S' {
            self.push(io::output_function(from), SmallVec::new(), PgType::Text);
        }
        if to.category() != b'S' || to == PgType::Name {
            self.push(io::input_function(to), SmallVec::new(), to);
        }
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
