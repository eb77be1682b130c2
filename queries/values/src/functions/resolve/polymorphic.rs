//! Resolves polymorphic types, such as `anyelement` and `anycompatible`, to the concrete types of a call.
//!
//! Matches section 38.2.5 of PostgreSQL's manual. A signature has two type variables, one for each [`Family`]. Each
//! polymorphic argument proposes a value for its family's variable: an `integer[]` that is passed as `anyarray`
//! proposes `integer`. The family then combines its proposals.

use super::coerce::{CoercionContext, can_coerce};
use super::common::select_common_type;
use crate::PgType;
use crate::error::{Result, SqlError, error};

/// The concrete types that a call's arguments assign to the polymorphic types.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Unified {
    simple: Option<Binding>,
    common: Option<Binding>,
}

/// A group of polymorphic types that share one type variable.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    /// The proposals must be identical.
    Simple,
    /// The proposals must have a common type, as in a `UNION`.
    Common,
}

/// The relation of a polymorphic type to its family's variable.
#[derive(Clone, Copy)]
enum Shape {
    /// The variable itself.
    Element,
    /// The variable itself, which must not be an array.
    NonArray,
    /// An array of the variable.
    Array,
}

/// A proposed or final value of a type variable.
#[derive(Clone, Copy, Debug)]
struct Binding {
    element: PgType,
    /// The array type, if an argument fixes it. `element` does not imply it: `int2vector` also holds `smallint`.
    array: Option<PgType>,
}

/// Infers the polymorphic types from the argument types, and fails if they are inconsistent.
pub(super) fn unify(actual: &[PgType], declared: &[PgType]) -> Result<Unified> {
    if !declared.iter().any(|ty| ty.is_polymorphic()) {
        return Ok(Unified::default());
    }

    let proposals = |wanted: Family| {
        actual.iter().zip(declared).filter_map(move |(&actual, &declared)| {
            let (family, shape) = classify(declared)?;
            (family == wanted).then(|| Binding::propose(actual, declared, shape))
        })
    };
    let simple = proposals(Family::Simple).reduce(|left, right| left?.merge(right?)).transpose()?;
    let elements: Vec<PgType> =
        proposals(Family::Common).map(|it| Ok(it?.element)).collect::<Result<_>>()?;
    let common = if elements.is_empty() { None } else { Some(Binding::common(&elements)?) };
    Ok(Unified { simple, common })
}

impl Unified {
    /// Returns the concrete type for a declared type, which may be polymorphic.
    pub(super) fn resolve(self, declared: PgType) -> Result<PgType> {
        let Some((family, shape)) = classify(declared) else { return Ok(declared) };
        let binding = match family {
            Family::Simple => self.simple,
            Family::Common => self.common,
        };
        let Some(Binding { element, array }) = binding.filter(|it| it.element != PgType::Unknown)
        else {
            return Err(error!(
                DATATYPE_MISMATCH,
                "could not determine polymorphic type because input has type unknown"
            ));
        };

        match shape {
            Shape::Element | Shape::NonArray => Ok(element),
            Shape::Array => array.or_else(|| element.array()).ok_or_else(|| {
                error!(UNDEFINED_OBJECT, "could not find array type for data type {element}")
            }),
        }
    }
}

/// Returns the family and shape of a polymorphic type, or `None` for any other type.
fn classify(declared: PgType) -> Option<(Family, Shape)> {
    Some(match declared {
        PgType::AnyElement => (Family::Simple, Shape::Element),
        PgType::AnyNonArray => (Family::Simple, Shape::NonArray),
        PgType::AnyArray => (Family::Simple, Shape::Array),
        PgType::AnyCompatible => (Family::Common, Shape::Element),
        PgType::AnyCompatibleNonArray => (Family::Common, Shape::NonArray),
        PgType::AnyCompatibleArray => (Family::Common, Shape::Array),
        _ => return None,
    })
}

impl Binding {
    /// Returns the proposal of one argument. An `unknown` argument fits every shape, and proposes `unknown`.
    fn propose(actual: PgType, declared: PgType, shape: Shape) -> Result<Self> {
        match shape {
            Shape::Array if actual != PgType::Unknown => match actual.element() {
                Some(element) => Ok(Self { element, array: Some(actual) }),
                None => Err(error!(
                    DATATYPE_MISMATCH,
                    "argument declared {declared} is not an array but type {actual}"
                )),
            },
            Shape::NonArray if actual.is_array() => Err(error!(
                DATATYPE_MISMATCH,
                "type matched to {declared} is an array type: {actual}"
            )),
            Shape::Element | Shape::NonArray | Shape::Array => {
                Ok(Self { element: actual, array: None })
            }
        }
    }

    /// Combines two proposals of the simple family.
    fn merge(self, other: Self) -> Result<Self> {
        const ARRAYS: &str = "arguments declared \"anyarray\" are not all alike";
        const ELEMENTS: &str = "arguments declared \"anyelement\" are not all alike";
        const MIXED: &str =
            "argument declared anyarray is not consistent with argument declared anyelement";

        if self.element == PgType::Unknown {
            return Ok(other);
        }

        let agree = other.element == self.element || other.element == PgType::Unknown;
        match (self.array, other.array) {
            (Some(left), Some(right)) if left != right => Err(conflict(ARRAYS, left, right)),
            (left, right) if agree => Ok(Self { element: self.element, array: left.or(right) }),
            (Some(array), _) => Err(conflict(MIXED, array, other.element)),
            (None, Some(array)) => Err(conflict(MIXED, array, self.element)),
            (None, None) => Err(conflict(ELEMENTS, self.element, other.element)),
        }
    }

    /// Combines the proposals of the common family. If all are `unknown`, the result is `text`.
    fn common(elements: &[PgType]) -> Result<Self> {
        // An argument can itself have a polymorphic type, which `can_coerce` would pass back to this function.
        let converts =
            |from, to| from == to || can_coerce(&[from], &[to], CoercionContext::Implicit);
        match select_common_type(elements) {
            Ok(element) if elements.iter().all(|ty| converts(*ty, element)) => {
                Ok(Self { element, array: None })
            }
            _ => Err(error!(
                DATATYPE_MISMATCH,
                "arguments of anycompatible family cannot be cast to a common type"
            )),
        }
    }
}

fn conflict(message: &str, left: PgType, right: PgType) -> SqlError {
    error!(DATATYPE_MISMATCH, "{message}").with_detail(format!("{left} versus {right}"))
}
