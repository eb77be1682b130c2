//! The rows of `pg_catalog`.

mod activity;
mod dependencies;
mod extensions;
mod functions;
mod indexes;
mod monitoring;
mod relations;
mod replication;
mod roles;
mod statements;
mod statistics;
mod types;
mod views;

pub(in crate::catalog) use activity::{described_settings, time_zones};
pub(in crate::catalog) use roles::DATABASE_OID;
pub(in crate::catalog) use types::{Conversion, conversions};

use super::generator::RowGenerator;

/// The row generators. A relation without one has only its static rows, if any.
pub(super) static GENERATORS: &[&[RowGenerator]] = &[
    activity::GENERATORS,
    dependencies::GENERATORS,
    extensions::GENERATORS,
    functions::GENERATORS,
    indexes::GENERATORS,
    monitoring::GENERATORS,
    relations::GENERATORS,
    replication::GENERATORS,
    roles::GENERATORS,
    statements::GENERATORS,
    statistics::GENERATORS,
    types::GENERATORS,
    views::GENERATORS,
];

/// The OID of schema `pg_catalog`.
const PG_CATALOG_OID: u32 = 11;

// The OIDs of the system catalogs, as used in `classid` and `classoid`.
pub(super) const PG_TYPE: u32 = 1247;
pub(super) const PG_PROC: u32 = 1255;
pub(super) const PG_CLASS: u32 = 1259;
pub(super) const PG_NAMESPACE: u32 = 2615;
const PG_CONSTRAINT: u32 = 2606;
const PG_REWRITE: u32 = 2618;
const PG_EXTENSION: u32 = 3079;
