//! Conversions between Rust values and SQL values.
//!
//! The traits are those of [`postgres-types`](https://docs.rs/postgres-types), so every type that works with
//! `tokio-postgres` works here.
//!
//! | SQL type | Rust type |
//! | --- | --- |
//! | `bool`, `int2`, `int4`, `int8`, `float4`, `float8` | `bool`, `i16`, `i32`, `i64`, `f32`, `f64` |
//! | `text`, `bytea` | `String` or `&str`, `Vec<u8>` or `&[u8]` |
//! | `uuid` | [`Uuid`] |
//! | `json`, `jsonb` | [`JsonValue`], or [`Json`] around a type that implements serde's traits |
//! | `timestamptz` | `SystemTime`, `jiff::Timestamp`, `chrono::DateTime<Utc>` |
//! | `date` | `jiff::civil::Date`, `chrono::NaiveDate` |
//! | `interval` | [`Interval`] |
//! | Arrays, NULL | `Vec<T>`, `Option<T>` |
//!
//! For jiff or chrono, enable the feature in your own manifest:
//!
//! ```toml
//! postgres-types = { version = "0.2", features = ["with-jiff-0_2", "with-chrono-0_4"] }
//! ```

use std::error::Error;

use bytes::{Buf as _, BufMut as _, BytesMut};
#[doc(no_inline)]
pub use postgres_types::{FromSql, FromSqlOwned, IsNull, Json, ToSql, Type};
use postgres_types::{accepts, to_sql_checked};
#[doc(no_inline)]
pub use serde_json::Value as JsonValue;
#[doc(no_inline)]
pub use uuid::Uuid;

/// An SQL `interval`, such as a ground time. Its three parts are independent, because months and days vary in length.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Interval {
    /// The number of months.
    pub months: i32,
    /// The number of days.
    pub days: i32,
    /// The time part in microseconds.
    pub microseconds: i64,
}

impl Interval {
    /// Creates an interval that has only a time part.
    pub fn from_minutes(minutes: i32) -> Self {
        Self { microseconds: i64::from(minutes) * 60_000_000, ..Self::default() }
    }
}

impl FromSql<'_> for Interval {
    fn from_sql(_: &Type, mut raw: &[u8]) -> Result<Self, Box<dyn Error + Sync + Send>> {
        let (microseconds, days) = (raw.try_get_i64()?, raw.try_get_i32()?);
        Ok(Self { months: raw.try_get_i32()?, days, microseconds })
    }

    accepts!(INTERVAL);
}

impl ToSql for Interval {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        out.put_i64(self.microseconds);
        out.put_i32(self.days);
        out.put_i32(self.months);
        Ok(IsNull::No)
    }

    accepts!(INTERVAL);
    to_sql_checked!();
}
