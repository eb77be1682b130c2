//! Lists `pg_stat_statements` as an installed extension, because monitoring tools look for it before they read the view.

use rotabase_values::Datum;

use super::PG_CATALOG_OID;
use crate::catalog::cell::{bool, int4, letter, oid, text};
use crate::catalog::generator::RowGenerator;
use crate::catalog::objects::Objects;
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::of_names(
        "pg_extension",
        &["oid", "extname", "extowner", "extnamespace", "extversion"],
        installed,
    ),
    RowGenerator::of_names(
        "pg_available_extensions",
        &["name", "default_version", "installed_version", "comment"],
        available,
    ),
    RowGenerator::of_names(
        "pg_available_extension_versions",
        &[
            "name",
            "version",
            "installed",
            "superuser",
            "trusted",
            "relocatable",
            "schema",
            "comment",
        ],
        versions,
    ),
];

const OID: u32 = 16023;
const NAME: &str = "pg_stat_statements";
/// The version in PostgreSQL 15, whose columns the view has.
const VERSION: &str = "1.10";
const COMMENT: &str = "track execution statistics of SQL statements";

/// The OIDs of the system catalogs, as used in `classid`.
const PG_PROC: u32 = 1255;
const PG_CLASS: u32 = 1259;
const PG_EXTENSION: u32 = 3079;

/// The catalog and the OID of the view and of its two functions.
const MEMBERS: [(u32, u32); 3] = [(PG_CLASS, 16020), (PG_PROC, 16021), (PG_PROC, 16022)];

/// Appends a row unless the session is `pg_dump`. The extension is built in, so a dump must not depend on it.
fn push<const N: usize>(objects: &Objects, rows: &mut TableBuilder<'_>, row: [Datum; N]) {
    if !objects.is_dump {
        rows.push(row);
    }
}

fn installed(objects: &Objects, rows: &mut TableBuilder<'_>) {
    let row = [oid(OID), text(NAME), oid(BOOTSTRAP_ROLE.1), oid(PG_CATALOG_OID), text(VERSION)];
    push(objects, rows, row);
}

fn available(objects: &Objects, rows: &mut TableBuilder<'_>) {
    push(objects, rows, [text(NAME), text(VERSION), text(VERSION), text(COMMENT)]);
}

fn versions(objects: &Objects, rows: &mut TableBuilder<'_>) {
    let row = [
        text(NAME),
        text(VERSION),
        bool(true),
        bool(true),
        bool(false),
        bool(false),
        text("pg_catalog"),
        text(COMMENT),
    ];
    push(objects, rows, row);
}

/// Appends the extension's row of `pg_description`.
pub(super) fn description(objects: &Objects, rows: &mut TableBuilder<'_>) {
    push(objects, rows, [oid(OID), oid(PG_EXTENSION), int4(0), text(COMMENT)]);
}

/// Appends the rows of `pg_depend` that name the extension's members.
pub(super) fn members(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for (catalog, member) in MEMBERS {
        let row = [
            oid(catalog),
            oid(member),
            int4(0),
            oid(PG_EXTENSION),
            oid(OID),
            int4(0),
            letter(b'e'),
        ];
        push(objects, rows, row);
    }
}
