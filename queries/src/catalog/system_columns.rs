//! The system columns of tables, such as `ctid` and `xmin`.
//!
//! They are not stored. A statement that refers to one computes it from the row's ordinary columns.

use std::sync::Arc;

use rustc_hash::FxHasher;

use super::cell::array;
use super::ctid::{self, Row};
use crate::error::Result;
use crate::types::PgType::{self, *};
use crate::types::functions::define::f;
use crate::types::functions::{Arguments, ScalarFunction};
use crate::types::{Datum, hash};

/// A system column.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SystemColumn {
    pub(crate) name: &'static str,
    /// `pg_attribute.attnum`.
    pub(crate) number: i16,
    pub(crate) ty: PgType,
}

const fn column(name: &'static str, number: i16, ty: PgType) -> SystemColumn {
    SystemColumn { name, number, ty }
}

/// All system columns, ordered by `attnum`.
pub(crate) static SYSTEM_COLUMNS: [SystemColumn; 6] = [
    column("tableoid", -6, Oid),
    column("cmax", -5, Cid),
    column("xmax", -4, Xid),
    column("cmin", -3, Cid),
    column("xmin", -2, Xid),
    column("ctid", -1, Tid),
];

impl SystemColumn {
    /// Looks up a system column by name.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        SYSTEM_COLUMNS.iter().find(|column| column.name == name)
    }
}

/// The lowest normal transaction id. PostgreSQL reserves the ones below it.
const FIRST_XID: u32 = 3;

/// Computes `xmin` as a hash of a row's writable columns, so that it changes only when they do.
pub(crate) static XMIN: ScalarFunction = f(0, "xmin", &[Record], Xid, |_, a| {
    let fields = a.record(0)?;
    // All nulls means that an outer join found no matching row.
    if fields.iter().all(|(_, value)| value.is_null()) {
        return Ok(Datum::Null);
    }
    let mut state = FxHasher::default();
    for (ty, value) in fields {
        hash(*ty)(value, &mut state);
        std::hash::Hasher::write_u8(&mut state, u8::MAX);
    }
    let mixed = std::hash::Hasher::finish(&state).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let number = u32::try_from(mixed >> 32).unwrap_or(u32::MAX);
    Ok(Datum::Oid(number.max(FIRST_XID)))
});

/// Computes `ctid` from a table's OID and a row's primary key.
pub(crate) static CTID: ScalarFunction = f(0, "ctid", &[Oid, Record], Tid, |c, a| {
    let (table, Datum::Record(key)) = (a.oid(0)?, &a[1]) else { return Ok(Datum::Null) };
    if key.iter().all(|(_, value)| value.is_null()) {
        return Ok(Datum::Null);
    }
    Ok(ctid::place(Row { table, key: Arc::clone(key) }, || c.sources.random()))
})
.stable();

/// Returns the primary key that a `ctid` identifies in a table, or null if there is none. Fails if the `ctid` has
/// expired.
pub(crate) static ROW_KEY: ScalarFunction = f(0, "row_key", &[Oid, Tid], Record, |_, a| {
    Ok(ctid::key(a.oid(0)?, a.int8(1)?)?.map_or(Datum::Null, Datum::Record))
})
.stable();

/// Returns the keys for an array of `ctid` values, in a table with a single-column key. Unknown `ctid` values are
/// skipped, and an expired one is an error. The third argument is the OID of the key's type.
pub(crate) static ROW_KEYS: ScalarFunction =
    f(0, "row_keys", &[Oid, TidArray, Oid], AnyArray, |_, a| keys(a)).stable();

fn keys(a: &[Datum]) -> Result<Datum> {
    let (table, element) = (a.oid(0)?, PgType::from_oid(a.oid(2)?).unwrap_or(Text));
    let mut found = Vec::new();
    for place in &a.array(1)?.elements {
        if let Datum::Int8(place) = place
            && let Some(key) = ctid::key(table, *place)?
        {
            found.extend(key.first().map(|(_, value)| value.clone()));
        }
    }
    Ok(array(element, found))
}
