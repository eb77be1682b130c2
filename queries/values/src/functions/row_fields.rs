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
    f(0, "declare_fields", &[PgType::Any, PgType::Record], PgType::Any, |_, a| Ok(a[0].clone()));

/// Appends the declared names to every record in its first argument, as one trailing field of type `internal`.
/// Only functions that build JSON may receive the result.
pub static ATTACH_FIELD_NAMES: ScalarFunction =
    f(0, "attach_field_names", &[PgType::Any, PgType::Record], PgType::Any, |_, a| {
        Ok(attach_names(&a[0], &RowFields::from_datum(&a[1])))
    });

/// Whether a function is [`DECLARE_FIELDS`] or [`ATTACH_FIELD_NAMES`].
pub fn carries_field_names(function: &ScalarFunction) -> bool {
    [&DECLARE_FIELDS, &ATTACH_FIELD_NAMES].into_iter().any(|it| std::ptr::eq(function, it))
}

/// The fields of a record, or of the records in an array. The default value means that they are unknown.
///
/// Each entry holds a field's type and a pair of the field's name and its own fields. Clones share all entries.
#[derive(Clone, Debug, Default)]
pub struct RowFields(Option<Arc<[TypedValue]>>);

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
        Self(Some(fields.into_iter().map(entry).collect()))
    }
}

impl RowFields {
    /// Whether the fields are known. A record can be known to have no fields.
    pub fn is_known(&self) -> bool {
        self.0.is_some()
    }

    /// The fields in order; none if they are unknown.
    pub fn list(&self) -> Vec<RowField> {
        let field = |(ty, entry): &TypedValue| RowField {
            name: name_of(entry).to_owned(),
            ty: *ty,
            fields: nested(entry),
        };
        self.entries().iter().map(field).collect()
    }

    /// The fields of a value that comes from one of two sources: the names of the first source with known fields.
    /// `None` if the sources have different field types.
    pub fn merge(self, other: Self) -> Option<Self> {
        let (Some(left), Some(right)) = (&self.0, &other.0) else {
            return Some(Self(self.0.or(other.0)));
        };
        left.iter().map(|it| it.0).eq(right.iter().map(|it| it.0)).then_some(self)
    }

    /// Whether there are at most `limit` fields, nested ones included. Visits no more than that many.
    pub fn is_within(&self, limit: usize) -> bool {
        let (mut count, mut pending) = (0, vec![self.clone()]);
        while let Some(next) = pending.pop() {
            count += next.entries().len();
            if count > limit {
                return false;
            }
            pending.extend(next.entries().iter().map(|it| nested(&it.1)).filter(Self::is_known));
        }
        true
    }

    /// The fields as a constant of a plan.
    pub fn to_datum(&self) -> Datum {
        self.0.clone().map_or(Datum::Null, Datum::Record)
    }

    /// The inverse of [`Self::to_datum`].
    pub fn from_datum(value: &Datum) -> Self {
        match value {
            Datum::Record(entries) => Self(Some(Arc::clone(entries))),
            _ => Self(None),
        }
    }

    fn entries(&self) -> &[TypedValue] {
        self.0.as_deref().unwrap_or_default()
    }
}

fn name_of(entry: &Datum) -> &str {
    let Datum::Record(pair) = entry else { return "" };
    if let Some((_, Datum::Text(name))) = pair.first() { name } else { "" }
}

fn nested(entry: &Datum) -> RowFields {
    let Datum::Record(pair) = entry else { return RowFields::default() };
    pair.get(1).map(|(_, fields)| RowFields::from_datum(fields)).unwrap_or_default()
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
        None => (format!("f{}", place + 1), value),
    })
}
