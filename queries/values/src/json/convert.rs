//! Converts between [`Jsonb`] and Rust's scalars, `serde_json::Value` and serde's data model.
//!
//! SQL execution does not pass through serde. These conversions serve embedding programs, and work with any features of
//! `serde_json`.

use std::str::FromStr;

use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use smol_str::ToSmolStr as _;

use super::parse::read_to_depth;
use super::{Jsonb, Number, number, object};
use crate::context::Meter;
use crate::error::SqlError;
use crate::numeric;

/// The maximum nesting of a value that a program parses. Its threads have smaller stacks than those of statements.
const PROGRAM_DEPTH_MAX: usize = 1000;

macro_rules! integers {
    ($($integer:ty)*) => {$(
        impl From<$integer> for Jsonb {
            fn from(value: $integer) -> Self {
                Self::Number(Number(value.to_smolstr()))
            }
        }

        impl PartialEq<$integer> for Jsonb {
            fn eq(&self, other: &$integer) -> bool {
                self.as_number().is_some_and(|it| it.as_str().parse::<$integer>() == Ok(*other))
            }
        }
    )*};
}

integers!(i8 i16 i32 i64 isize u8 u16 u32 u64 usize);

/// NaN and the infinities become `null`.
impl From<f64> for Jsonb {
    fn from(value: f64) -> Self {
        Value::from(value).into()
    }
}

impl From<bool> for Jsonb {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<String> for Jsonb {
    fn from(value: String) -> Self {
        Self::String(value)
    }
}

impl From<&str> for Jsonb {
    fn from(value: &str) -> Self {
        Self::String(value.to_owned())
    }
}

impl PartialEq<bool> for Jsonb {
    fn eq(&self, other: &bool) -> bool {
        self.as_bool() == Some(*other)
    }
}

impl PartialEq<str> for Jsonb {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == Some(other)
    }
}

impl PartialEq<&str> for Jsonb {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == Some(*other)
    }
}

impl PartialEq<String> for Jsonb {
    fn eq(&self, other: &String) -> bool {
        self.as_str() == Some(other.as_str())
    }
}

impl PartialEq<Value> for Jsonb {
    fn eq(&self, other: &Value) -> bool {
        let other = Self::from(other.clone());
        *self == other
    }
}

/// Sorts the keys and formats the numbers like `numeric`.
impl From<Value> for Jsonb {
    fn from(value: Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(it) => Self::Bool(it),
            Value::Number(it) => {
                let text = it.to_smolstr();
                // With `arbitrary_precision`, a number can exceed the range of `numeric`. It then keeps its text.
                numeric::read(&text).map_or(Self::Number(Number(text)), |it| number(&it))
            }
            Value::String(it) => Self::String(it),
            Value::Array(items) => Self::Array(items.into_iter().map(Self::from).collect()),
            Value::Object(fields) => {
                object(fields.into_iter().map(|(key, value)| (key, value.into())).collect())
            }
        }
    }
}

/// Parses JSON text as the cast to `jsonb` does, keeping every digit. The text may be nested 1,000 levels deep.
impl FromStr for Jsonb {
    type Err = SqlError;

    fn from_str(text: &str) -> Result<Self, SqlError> {
        read_to_depth(text, PROGRAM_DEPTH_MAX, &mut Meter::for_input(text.len()))
    }
}

/// Integers of up to 64 bits are exact. Other numbers are rounded to `f64`, and fail beyond its range, unless the
/// program enables the feature `arbitrary_precision` of `serde_json`. `to_string` is always exact.
impl Serialize for Jsonb {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Bool(it) => serializer.serialize_bool(*it),
            Self::Number(it) => {
                let number = serde_json::Number::from_str(it.as_str()).map_err(S::Error::custom)?;
                number.serialize(serializer)
            }
            Self::String(it) => serializer.serialize_str(it),
            Self::Array(items) => serializer.collect_seq(items),
            Self::Object(fields) => serializer.collect_map(fields),
        }
    }
}

/// Numbers have the precision of `serde_json::Value`. `str::parse` is always exact.
impl<'de> Deserialize<'de> for Jsonb {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(Self::from)
    }
}
