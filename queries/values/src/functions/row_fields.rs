//! The names and types of a record's fields.
//!
//! A record value stores no field names. The binder tracks them as [`RowFields`] and stores them in a plan as the
//! constant argument of two functions: [`DECLARE_FIELDS`] and [`ATTACH_FIELD_NAMES`].

use std::sync::Arc;

use super::ScalarFunction;
use super::define::f;
use crate::{ArrayValue, Datum, PgType};

/// A field of a record value: its type and its value.
type TypedValue = (PgType, Datum);

/// Returns its first argument. The second argument declares the fields of that record or array of records.
pub static DECLARE_FIELDS: ScalarFunction =
    f(0, "declare_fields", &[PgType::Any, PgType::Record], PgType::Any, |_, a| Ok(a[0].clone()))
        .cheap();

/// Appends the declared names to every record in its first argument, as one trailing field of type `internal`.
/// Only functions that build JSON may receive the result.
pub static ATTACH_FIELD_NAMES: ScalarFunction =
    f(0, "attach_field_names", &[PgType::Any, PgType::Record], PgType::Any, |_, a| {
        Ok(attach_names(&a[0], &RowFields::from_datum(&a[1])))
    })
    .cheap();

/// Whether a function is [`DECLARE_FIELDS`] or [`ATTACH_FIELD_NAMES`].
pub fn carries_field_names(function: &ScalarFunction) -> bool {
    [&DECLARE_FIELDS, &ATTACH_FIELD_NAMES].into_iter().any(|it| std::ptr::eq(function, it))
}

/// The most fields that a named record may have, nested fields included. Each level of subqueries can double them.
pub const FIELDS_MAX: usize = 16_384;

/// The fields of a record, or of the records in an array.
#[derive(Clone, Debug, Default)]
pub enum RowFields {
    /// The fields are unknown, as for a null constant or a parameter.
    #[default]
    Unknown,
    /// Each entry holds a field's type and a pair of the field's name and its own fields. The type is `any` if it
    /// differs between rows.
    Known(Arc<[TypedValue]>),
    /// The fields differ between rows, and all of them have default names such as `f1`.
    MixedAnonymous,
    /// The field names differ between rows.
    MixedNames,
}

/// One field of [`RowFields`].
#[derive(Clone, Debug)]
pub struct RowField {
    /// The field's name.
    pub name: String,
    /// The field's type.
    pub ty: PgType,
    /// The nested fields, if the field is a record or an array of records.
    pub fields: RowFields,
}

impl FromIterator<RowField> for RowFields {
    fn from_iter<I: IntoIterator<Item = RowField>>(fields: I) -> Self {
        let entry = |RowField { name, ty, fields }| {
            let pair = [(PgType::Text, Datum::text(name)), (PgType::Record, fields.to_datum())];
            (ty, Datum::Record(pair.into()))
        };
        Self::Known(fields.into_iter().map(entry).collect())
    }
}

impl RowFields {
    /// Whether the fields are known. A record can be known to have no fields.
    pub fn is_known(&self) -> bool {
        matches!(self, Self::Known(_))
    }

    /// Returns the fields in order, or an empty list if they are unknown.
    pub fn list(&self) -> Vec<RowField> {
        let field = |(ty, entry): &TypedValue| RowField {
            name: name_of(entry).to_owned(),
            ty: *ty,
            fields: nested(entry),
        };
        self.entries().iter().map(field).collect()
    }

    /// Whether the fields are known and each has the same type in every row.
    pub fn has_fixed_types(&self) -> bool {
        self.is_known() && self.entries().iter().all(|(ty, _)| *ty != PgType::Any)
    }

    /// Returns the fields of a value that can come from either of two sources.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        match [self, other] {
            // Return oversized fields without merging them. The caller rejects them wherever it uses them.
            [large, _] | [_, large] if !large.is_within_limit() => large,
            [left, right] => left.merge_bounded(right),
        }
    }

    fn merge_bounded(self, other: Self) -> Self {
        let names = |fields: &Self| fields.list().into_iter().map(|field| field.name);
        match [self, other] {
            [Self::Unknown, only] | [only, Self::Unknown] => only,
            [left @ Self::Known(_), right @ Self::Known(_)] if names(&left).eq(names(&right)) => {
                let field = |(left, right): (RowField, RowField)| RowField {
                    name: left.name,
                    ty: if left.ty == right.ty { left.ty } else { PgType::Any },
                    fields: left.fields.merge_bounded(right.fields),
                };
                left.list().into_iter().zip(right.list()).map(field).collect()
            }
            [left, right] if left.is_anonymous() && right.is_anonymous() => Self::MixedAnonymous,
            _ => Self::MixedNames,
        }
    }

    /// Whether all fields, nested ones included, have the default names `f1`, `f2` and so on.
    fn is_anonymous(&self) -> bool {
        let is_default = |(place, (_, entry)): (usize, &TypedValue)| {
            name_of(entry) == default_name(place) && nested(entry).is_anonymous()
        };
        !matches!(self, Self::MixedNames) && self.entries().iter().enumerate().all(is_default)
    }

    /// Whether the names of these fields, or of nested fields, differ between rows. The caller must first check
    /// [`Self::is_within_limit`].
    pub fn has_mixed_names(&self) -> bool {
        matches!(self, Self::MixedNames)
            || self.entries().iter().any(|(_, entry)| nested(entry).has_mixed_names())
    }

    /// Whether there are at most [`FIELDS_MAX`] fields. Visits no more than that many.
    pub fn is_within_limit(&self) -> bool {
        let (mut count, mut pending) = (0, Vec::new());
        let mut next = Some(self.clone());
        while let Some(fields) = next {
            count += fields.entries().len();
            if count > FIELDS_MAX {
                return false;
            }
            pending.extend(fields.entries().iter().map(|it| nested(&it.1)).filter(Self::is_known));
            next = pending.pop();
        }
        true
    }

    /// Encodes the fields as a constant for a plan.
    pub fn to_datum(&self) -> Datum {
        match self {
            Self::Unknown => Datum::Null,
            Self::Known(entries) => Datum::Record(Arc::clone(entries)),
            Self::MixedAnonymous => Datum::Bool(false),
            Self::MixedNames => Datum::Bool(true),
        }
    }

    /// The inverse of [`Self::to_datum`].
    pub fn from_datum(value: &Datum) -> Self {
        match value {
            Datum::Record(entries) => Self::Known(Arc::clone(entries)),
            Datum::Bool(false) => Self::MixedAnonymous,
            Datum::Bool(true) => Self::MixedNames,
            _ => Self::Unknown,
        }
    }

    fn entries(&self) -> &[TypedValue] {
        if let Self::Known(entries) = self { entries } else { &[] }
    }
}

/// Returns the default name of the field at a 0-based position: `f1`, `f2` and so on.
pub fn default_name(place: usize) -> String {
    format!("f{}", place + 1)
}

fn name_of(entry: &Datum) -> &str {
    let Datum::Record(pair) = entry else { return "" };
    if let Some((_, Datum::Text(name))) = pair.first() { name } else { "" }
}

fn nested(entry: &Datum) -> RowFields {
    let Datum::Record(pair) = entry else { return RowFields::default() };
    pair.get(1).map_or_default(|(_, fields)| RowFields::from_datum(fields))
}

fn attach_names(value: &Datum, fields: &RowFields) -> Datum {
    match value {
        Datum::Array(array) if fields.is_known() => Datum::Array(Arc::new(ArrayValue {
            element: array.element,
            dimensions: array.dimensions.clone(),
            elements: array.elements.iter().map(|it| attach_names(it, fields)).collect(),
        })),
        Datum::Record(values) if fields.is_known() && values.len() == fields.entries().len() => {
            let pairs = values.iter().zip(fields.entries());
            let values =
                pairs.map(|((ty, it), (_, entry))| (*ty, attach_names(it, &nested(entry))));
            Datum::Record(values.chain([(PgType::Internal, fields.to_datum())]).collect())
        }
        other => other.clone(),
    }
}

/// The fields of a record with their JSON keys: the attached names, or else `f1`, `f2` and so on.
pub(crate) fn keyed_fields(record: &[TypedValue]) -> impl Iterator<Item = (String, &TypedValue)> {
    let (values, names) = match record {
        [values @ .., (PgType::Internal, Datum::Record(names))] => (values, &**names),
        values => (values, &[][..]),
    };
    values.iter().enumerate().map(move |(place, value)| match names.get(place) {
        Some((_, entry)) => (name_of(entry).to_owned(), value),
        None => (default_name(place), value),
    })
}
