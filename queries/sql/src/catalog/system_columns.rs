//! The system columns of tables, such as `ctid` and `xmin`.
//!
//! They are not stored. A statement that refers to one computes it from the row's ordinary columns.

use rotabase_values::PgType::{self, *};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments, ScalarFunction};
use rotabase_values::{Datum, hash};
use rustc_hash::FxHasher;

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
})
.cheap();
