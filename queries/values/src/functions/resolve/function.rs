//! Function resolution, as in section 10.3 of PostgreSQL's manual.

use super::candidates::{Candidate, Choice, choose};
use super::coerce::{CoercionContext, resolve_cast};
use super::{polymorphic, types_literal};
use crate::error::{Result, SqlError, SqlState};
use crate::functions::registry::{self, Functions, Registered};
use crate::functions::{AggregateFunction, Procedure, ScalarFunction, SetFunction, WindowFunction};
use crate::{Datum, PgType};

/// The target of a call.
#[derive(Clone, Copy, Debug)]
pub enum Callee {
    /// A scalar function.
    Scalar(&'static ScalarFunction),
    /// An aggregate.
    Aggregate(&'static AggregateFunction),
    /// A set-returning function.
    Set(&'static SetFunction),
    /// A window function that is not an aggregate.
    Window(&'static WindowFunction),
    /// A function-style cast, such as `float8('1')`, which explicitly casts its one argument.
    Cast(PgType),
    /// A procedure, which only `CALL` can run.
    Procedure(&'static Procedure),
}

impl Callee {
    /// Returns the name of the function, or of the type for a cast.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Scalar(it) => it.name,
            Self::Aggregate(it) => it.name,
            Self::Set(it) => it.name,
            Self::Window(it) => it.name,
            Self::Cast(ty) => ty.typname(),
            Self::Procedure(it) => it.name,
        }
    }

    /// Returns the OID in `pg_proc`, or 0 if there is none.
    pub fn oid(&self) -> u32 {
        match self {
            Self::Scalar(it) => it.oid,
            Self::Aggregate(it) => it.oid,
            Self::Set(it) => it.oid,
            Self::Window(it) => it.oid,
            Self::Cast(_) => 0,
            Self::Procedure(it) => it.oid,
        }
    }

    /// Returns the declared argument types.
    pub fn arguments(&self) -> &'static [PgType] {
        match self {
            Self::Scalar(it) => it.arguments,
            Self::Aggregate(it) => it.arguments,
            Self::Set(it) => it.arguments,
            Self::Window(it) => it.arguments,
            Self::Cast(_) => &[],
            Self::Procedure(it) => it.arguments,
        }
    }

    /// Whether the last argument is variadic.
    pub fn is_variadic(&self) -> bool {
        match self {
            Self::Scalar(it) => it.variadic,
            Self::Aggregate(it) => it.variadic,
            Self::Set(it) => it.variadic,
            Self::Procedure(it) => it.variadic,
            Self::Window(_) | Self::Cast(_) => false,
        }
    }

    /// Returns the number of trailing arguments that may be omitted.
    fn optional(&self) -> usize {
        if let Self::Procedure(it) = self { it.optional } else { 0 }
    }

    /// Returns the declared result type, which is `record` for a function with several columns.
    pub fn result(&self) -> PgType {
        match self {
            Self::Scalar(it) => it.result,
            Self::Aggregate(it) => it.result,
            Self::Set(it) => match it.columns {
                [(_, ty)] => *ty,
                _ => PgType::Record,
            },
            Self::Window(it) => it.result,
            Self::Cast(ty) => *ty,
            Self::Procedure(_) => PgType::Void,
        }
    }
}

/// The result of resolving a function call.
#[derive(Clone, Debug)]
pub struct ResolvedFunction {
    /// The selected function.
    pub callee: Callee,
    /// The target type of each argument of the call. An argument declared as `any` keeps its type, except that
    /// `unknown` becomes `text`.
    pub arguments: Vec<PgType>,
    /// A literal to pass after the arguments, if the function is [typed](ScalarFunction::typed).
    pub extra: Option<(Datum, PgType)>,
    /// The result type, with polymorphic types resolved.
    pub result: PgType,
    /// The column names and types of a set-returning function, with polymorphic types resolved.
    pub columns: Vec<(&'static str, PgType)>,
    /// Whether the function is variadic and the call passes separate arguments instead of a `VARIADIC` array.
    pub spread: bool,
}

/// Selects the overload in `functions` that best matches the argument types.
///
/// `schema` restricts the search. `variadic_call` means that the last argument is marked `VARIADIC`. For an ordered-set
/// aggregate, pass the direct arguments followed by those of `WITHIN GROUP`.
pub fn resolve_function(
    functions: &Functions,
    schema: Option<&str>,
    name: &str,
    actual: &[PgType],
    variadic_call: bool,
) -> Result<ResolvedFunction> {
    let candidates = candidates(functions, schema, name, actual.len(), variadic_call);
    let same = |it: &&Candidate<(Callee, bool)>| it.arguments == actual;
    if let Some(found) = candidates.iter().find(same) {
        return resolved(found.item, actual, &found.arguments);
    }
    if let Some(ty) = cast_by_name(schema, name, actual) {
        let (callee, arguments) = (Callee::Cast(ty), actual.to_vec());
        return Ok(ResolvedFunction {
            callee,
            arguments,
            extra: None,
            result: ty,
            columns: vec![],
            spread: false,
        });
    }
    match choose(actual, candidates) {
        Choice::One(one) => resolved(one.item, actual, &one.arguments),
        Choice::None => Err(undefined(schema, name, actual)),
        Choice::Ambiguous => {
            let message = format!("function {} is not unique", signature(schema, name, actual));
            Err(SqlError::new(SqlState::AMBIGUOUS_FUNCTION, message).with_hint(
                "Could not choose a best candidate function. \
                 You might need to add explicit type casts.",
            ))
        }
    }
}

/// Returns the overloads that accept `count` arguments, with the type of each. If an expanded variadic function has the
/// same signature as a plain one, the plain one wins.
fn candidates(
    functions: &Functions,
    schema: Option<&str>,
    name: &str,
    count: usize,
    variadic_call: bool,
) -> Vec<Candidate<(Callee, bool)>> {
    let mut found: Vec<Candidate<(Callee, bool)>> = Vec::new();
    let in_schema = |it: &&Registered| match schema {
        Some(schema) => it.schema == schema,
        None => it.schema == "pg_catalog" || it.schema == "public",
    };
    for registered in functions.named(name).iter().filter(in_schema) {
        let callee = registered.callee;
        let declared = callee.arguments();
        let spread = callee.is_variadic() && !variadic_call;
        let arguments = match declared.split_last() {
            Some((last, rest)) if spread && declared.len() <= count => {
                let element =
                    if *last == PgType::Any { PgType::Any } else { last.element_declared() };
                let mut arguments = rest.to_vec();
                arguments.resize(count, element);
                arguments
            }
            _ if (declared.len() - callee.optional()..=declared.len()).contains(&count)
                && !spread
                && (!variadic_call || callee.is_variadic()) =>
            {
                declared[..count].to_vec()
            }
            _ => continue,
        };
        match found.iter_mut().find(|it| it.arguments == arguments) {
            Some(other) if other.item.1 && !spread => {
                *other = Candidate { arguments, item: (callee, spread) }
            }
            Some(_) => {}
            None => found.push(Candidate { arguments, item: (callee, spread) }),
        }
    }
    found
}

impl PgType {
    /// The element type of a declared variadic array, polymorphic ones included.
    fn element_declared(self) -> Self {
        match self {
            Self::AnyArray => Self::AnyElement,
            Self::AnyCompatibleArray => Self::AnyCompatible,
            other => other.element().unwrap_or(other),
        }
    }
}

/// Returns the target type if the call is a function-style cast: a type name with one argument that converts to it
/// without a cast function.
fn cast_by_name(schema: Option<&str>, name: &str, actual: &[PgType]) -> Option<PgType> {
    let [source] = *actual else { return None };
    if schema.is_some_and(|schema| schema != "pg_catalog") {
        return None;
    }
    let target = PgType::from_typname(name).filter(|ty| ty.row().kind == b'b')?;
    if source == PgType::Unknown {
        return Some(target);
    }
    if source == PgType::Record && target.category() == b'S' {
        return None;
    }
    let by_function = registry::cast(source, target).is_some_and(|it| it.function.is_some());
    let array = source.is_array() && target.is_array() && source != target;
    let found = resolve_cast(source, target, CoercionContext::Explicit).is_some();
    (found && !by_function && !array).then_some(target)
}

fn resolved(
    (callee, spread): (Callee, bool),
    actual: &[PgType],
    declared: &[PgType],
) -> Result<ResolvedFunction> {
    let unified = polymorphic::unify(actual, declared)?;
    let arguments: Vec<PgType> = declared
        .iter()
        .zip(actual)
        .map(|(declared, actual)| match (declared, actual) {
            (PgType::Any, PgType::Unknown) => Ok(PgType::Text),
            (PgType::Any, actual) => Ok(*actual),
            _ => unified.resolve(*declared),
        })
        .collect::<Result<_>>()?;
    let result = unified.resolve(callee.result())?;
    let columns = match callee {
        Callee::Set(set) => set
            .columns
            .iter()
            .map(|(name, ty)| Ok((*name, unified.resolve(*ty)?)))
            .collect::<Result<_>>()?,
        _ => vec![],
    };
    let typed = matches!(callee, Callee::Scalar(it) if it.typed);
    // An `any` argument reports its original type, so that `pg_typeof` of a literal is `unknown`. Other arguments
    // report their resolved types.
    let seen = |at: usize| if declared[at] == PgType::Any { actual[at] } else { arguments[at] };
    let seen: Vec<PgType> = (0..arguments.len()).map(seen).collect();
    let extra = typed.then(|| types_literal(&seen, callee.is_variadic() && !spread));
    Ok(ResolvedFunction { callee, arguments, extra, result, columns, spread })
}

/// Formats a call for error messages, as in `foo(integer, unknown)`.
pub fn signature(schema: Option<&str>, name: &str, actual: &[PgType]) -> String {
    let types: Vec<&str> = actual.iter().map(|ty| ty.name()).collect();
    let qualifier = schema.map_or_default(|schema| format!("{schema}."));
    format!("{qualifier}{name}({})", types.join(", "))
}

fn undefined(schema: Option<&str>, name: &str, actual: &[PgType]) -> SqlError {
    let message = format!("function {} does not exist", signature(schema, name, actual));
    SqlError::new(SqlState::UNDEFINED_FUNCTION, message).with_hint(
        "No function matches the given name and argument types. \
         You might need to add explicit type casts.",
    )
}
