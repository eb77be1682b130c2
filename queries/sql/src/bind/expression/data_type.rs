//! Resolves type names such as `varchar(3)`, `timestamp with time zone` and `pg_catalog.int4[]` to a type and a type
//! modifier.

use rotabase_values::error::{Result, SqlError, SqlState, error, invalid};
use rotabase_values::{PgType, typmod};
use sqlparser::ast::{
    ArrayElemTypeDef, CharLengthUnits, CharacterLength, DataType, ExactNumberInfo, IntervalFields,
    ObjectName, TimezoneInfo, TypeModifier,
};

use crate::bind::binder::{Binder, unsupported};

/// The type modifier of a type without one.
const NONE: i32 = -1;
/// PostgreSQL's `VARHDRSZ`, which it adds to lengths in type modifiers for historical reasons.
const HEADER: i32 = 4;

impl Binder<'_> {
    /// Resolves a type name to the type and its modifier.
    pub(crate) fn data_type(&self, data_type: &DataType) -> Result<(PgType, i32)> {
        if has_foreign_modifier(data_type) {
            self.reject_foreign_syntax(&format!("the modifier of type {data_type}"))?;
        }
        match data_type {
            DataType::Array(element) => self.array_type(element),
            DataType::Custom(name, modifiers) => self.custom_type(name, modifiers),
            other => keyword_type(other),
        }
    }

    /// Resolves the type of `type 'literal'`. Unlike in a cast, `char` has no default length there.
    pub(crate) fn literal_type(&self, data_type: &DataType) -> Result<(PgType, i32)> {
        match data_type {
            DataType::Character(None) | DataType::Char(None) => Ok((PgType::Bpchar, NONE)),
            _ => self.data_type(data_type),
        }
    }

    fn array_type(&self, element: &ArrayElemTypeDef) -> Result<(PgType, i32)> {
        let (ArrayElemTypeDef::SquareBracket(element, _) | ArrayElemTypeDef::Qualified(element, _)) =
            element
        else {
            return Err(unsupported("this array type"));
        };
        let (element, typmod) = self.data_type(element)?;
        // The number of dimensions is not part of an array's type.
        if element.is_array() {
            return Ok((element, typmod));
        }
        let array = element.array().ok_or_else(|| no_such_type(&format!("{element}[]")))?;
        Ok((array, typmod))
    }

    fn custom_type(&self, name: &ObjectName, modifiers: &[TypeModifier]) -> Result<(PgType, i32)> {
        let parts: Vec<_> = name.0.iter().filter_map(|part| part.as_ident()).collect();
        let at = self.text.at_name(name);
        let (schema, ident) = match parts.as_slice() {
            [ident] => (None, ident),
            [schema, ident] => (Some(schema.value.as_str()), ident),
            _ => return Err(no_such_type(&name.to_string()).at(at)),
        };
        let found = if schema.is_some() || ident.quote_style.is_some() {
            PgType::from_typname(&ident.value)
        } else {
            PgType::from_name(&ident.value)
        };
        let known_schema = schema.is_none_or(|schema| schema == "pg_catalog");
        let Some(ty) = found.filter(|_| known_schema) else {
            // The name of a table or view also denotes its row type.
            let path = &self.settings.search_path;
            if self.catalog.find(schema, &ident.value, path).is_some() {
                return Ok((PgType::Record, NONE));
            }
            let full = parts.iter().map(|part| part.value.as_str()).collect::<Vec<_>>().join(".");
            return Err(no_such_type(&full).at(at));
        };
        let number = |modifier: &TypeModifier| match modifier {
            TypeModifier::Number(text, _) | TypeModifier::String(text) => {
                text.trim().parse::<i32>()
            }
            TypeModifier::Identifier(ident) => ident.value.parse(),
        };
        let modifiers = modifiers.iter().map(number).collect::<Result<Vec<_>, _>>();
        let modifiers = modifiers.map_err(|_| {
            error!(SYNTAX_ERROR, "type modifiers must be simple constants or identifiers").at(at)
        })?;
        match (ty, modifiers.as_slice()) {
            (_, []) => Ok((ty, NONE)),
            (PgType::Numeric, [precision, scale @ ..]) if scale.len() <= 1 => {
                let precision = u64::try_from(*precision).unwrap_or(0);
                let scale = scale.first().copied().map_or(0, i64::from);
                Ok((ty, numeric_modifier(ExactNumberInfo::PrecisionAndScale(precision, scale))?))
            }
            (PgType::Varchar | PgType::Bpchar, [length]) => {
                Ok((ty, HEADER.saturating_add(*length)))
            }
            (
                PgType::Timestamp | PgType::TimestampTz | PgType::Time | PgType::TimeTz,
                [precision],
            ) => Ok((ty, (*precision).clamp(0, 6))),
            _ => {
                let message = format!("type modifier is not allowed for type \"{}\"", ty.typname());
                Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(at))
            }
        }
    }
}

/// Resolves a type that has keywords of its own in the grammar, such as `double precision`.
pub(crate) fn keyword_type(data_type: &DataType) -> Result<(PgType, i32)> {
    use DataType as D;
    let plain = |ty: PgType| Ok((ty, NONE));
    match data_type {
        D::Character(length) | D::Char(length) => {
            Ok((PgType::Bpchar, length_modifier(length.as_ref(), "char")?.max(HEADER + 1)))
        }
        D::CharacterVarying(length) | D::CharVarying(length) | D::Varchar(length) => {
            Ok((PgType::Varchar, length_modifier(length.as_ref(), "varchar")?))
        }
        D::Numeric(info) | D::Decimal(info) | D::Dec(info) => {
            Ok((PgType::Numeric, numeric_modifier(*info)?))
        }
        D::Float(ExactNumberInfo::Precision(bits)) => float_type(*bits),
        D::Float(_) | D::Float8 | D::DoublePrecision | D::Double(_) => plain(PgType::Float8),
        D::Float4 | D::Real => plain(PgType::Float4),
        D::SmallInt(None) | D::Int2(None) => plain(PgType::Int2),
        D::Int(None) | D::Integer(None) | D::Int4(None) => plain(PgType::Int4),
        D::BigInt(None) | D::Int8(None) => plain(PgType::Int8),
        D::Bool | D::Boolean => plain(PgType::Bool),
        D::Text => plain(PgType::Text),
        D::Uuid => plain(PgType::Uuid),
        D::Bytea => plain(PgType::Bytea),
        D::JSON => plain(PgType::Json),
        D::JSONB => plain(PgType::Jsonb),
        D::Date => plain(PgType::Date),
        D::Regclass => plain(PgType::Regclass),
        D::Time(precision, zone) => {
            let ty = if has_zone(*zone) { PgType::TimeTz } else { PgType::Time };
            Ok((ty, time_modifier(*precision)))
        }
        D::Timestamp(precision, zone) => {
            let ty = if has_zone(*zone) { PgType::TimestampTz } else { PgType::Timestamp };
            Ok((ty, time_modifier(*precision)))
        }
        D::Interval { fields: None, precision: None } => plain(PgType::Interval),
        D::Interval { fields, precision } => interval_type(fields.as_ref(), *precision),
        other => Err(no_such_type(&other.to_string().to_ascii_lowercase())),
    }
}

/// Returns the default name that PostgreSQL gives to an output column that is a cast to `ty`.
pub(crate) fn type_column_name(ty: PgType) -> &'static str {
    // An array cast is named after its element type, because PostgreSQL's grammar stores the brackets separately.
    ty.element().filter(|_| ty.is_array()).unwrap_or(ty).typname()
}

fn no_such_type(name: &str) -> SqlError {
    error!(UNDEFINED_OBJECT, "type \"{name}\" does not exist")
}

pub(crate) fn has_zone(zone: TimezoneInfo) -> bool {
    matches!(zone, TimezoneInfo::WithTimeZone | TimezoneInfo::Tz)
}

fn time_modifier(precision: Option<u64>) -> i32 {
    precision.map_or(NONE, |precision| i32::try_from(precision.min(6)).unwrap_or(6))
}

/// Returns whether a type has a modifier from another SQL dialect.
fn has_foreign_modifier(data_type: &DataType) -> bool {
    use DataType as D;
    use ExactNumberInfo::{Precision, PrecisionAndScale};
    match data_type {
        D::Float(PrecisionAndScale(..)) | D::Double(Precision(_) | PrecisionAndScale(..)) => true,
        D::Character(length)
        | D::Char(length)
        | D::CharacterVarying(length)
        | D::CharVarying(length)
        | D::Varchar(length) => matches!(
            length,
            Some(CharacterLength::IntegerLength { unit: Some(CharLengthUnits::Octets), .. })
        ),
        _ => false,
    }
}

fn length_modifier(length: Option<&CharacterLength>, name: &str) -> Result<i32> {
    match length {
        None => Ok(NONE),
        Some(CharacterLength::Max) => Err(unsupported("varchar(max)")),
        Some(CharacterLength::IntegerLength { length: 0, .. }) => {
            Err(invalid(format!("length for type {name} must be at least 1")))
        }
        Some(CharacterLength::IntegerLength { length, .. }) => {
            let length = i32::try_from(*length).ok().filter(|length| *length <= 10_485_760);
            let length = length
                .ok_or_else(|| invalid(format!("length for type {name} cannot exceed 10485760")))?;
            Ok(length + HEADER)
        }
    }
}

fn numeric_modifier(info: ExactNumberInfo) -> Result<i32> {
    let (precision, scale) = match info {
        ExactNumberInfo::None => return Ok(NONE),
        ExactNumberInfo::Precision(precision) => (precision, 0),
        ExactNumberInfo::PrecisionAndScale(precision, scale) => (precision, scale),
    };
    let checked = i32::try_from(precision).ok().filter(|it| (1..=1000).contains(it));
    let Some(precision) = checked else {
        return Err(invalid(format!("NUMERIC precision {precision} must be between 1 and 1000")));
    };
    let checked = i32::try_from(scale).ok().filter(|it| (-1000..=1000).contains(it));
    let Some(scale) = checked else {
        return Err(invalid(format!("NUMERIC scale {scale} must be between -1000 and 1000")));
    };
    Ok(((precision << 16) | (scale & 0x7ff)) + HEADER)
}

/// Resolves an interval type with fields or a precision, such as `interval day to second(3)`.
fn interval_type(fields: Option<&IntervalFields>, precision: Option<u64>) -> Result<(PgType, i32)> {
    let fields = match fields {
        None => typmod::IntervalFields::FULL,
        Some(fields) => {
            let written = fields.to_string().to_ascii_lowercase();
            let (first, last) = match written.split_once(" to ") {
                Some((first, last)) => (first, Some(last)),
                None => (written.as_str(), None),
            };
            typmod::IntervalFields::from_names(first, last)
                .ok_or_else(|| error!(SYNTAX_ERROR, "syntax error"))?
        }
    };
    let places = precision.map(|it| i32::try_from(it).unwrap_or(i32::MAX));
    Ok((PgType::Interval, fields.typmod(places)?))
}

fn float_type(bits: u64) -> Result<(PgType, i32)> {
    match bits {
        0 => Err(invalid("precision for type float must be at least 1 bit")),
        1..=24 => Ok((PgType::Float4, NONE)),
        25..=53 => Ok((PgType::Float8, NONE)),
        _ => Err(invalid("precision for type float must be less than 54 bits")),
    }
}
