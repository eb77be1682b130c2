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
