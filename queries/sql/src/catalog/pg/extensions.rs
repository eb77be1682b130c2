//! Lists `pg_stat_statements` as an installed extension, because monitoring tools look for it before they read the view.

use super::dependencies::depend;
use super::relations::describe;
use super::{PG_CATALOG_OID, PG_CLASS, PG_EXTENSION, PG_PROC};
use crate::catalog::cell::{bool, oid, text};
use crate::catalog::generator::RowGenerator;
use crate::catalog::objects::Objects;
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::{Cell, TableBuilder};

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::of_names("pg_extension", installed),
    RowGenerator::of_names("pg_available_extensions", available),
    RowGenerator::of_names("pg_available_extension_versions", versions),
];

const OID: u32 = 16023;
const NAME: &str = "pg_stat_statements";
/// The version in PostgreSQL 15, whose columns the view has.
const VERSION: &str = "1.10";
const COMMENT: &str = "track execution statistics of SQL statements";

/// The catalog and the OID of the view and of its two functions.
const MEMBERS: [(u32, u32); 3] = [(PG_CLASS, 16020), (PG_PROC, 16021), (PG_PROC, 16022)];

/// Appends a row unless the session is `pg_dump`. The extension is built in, so a dump must not depend on it.
fn push<const N: usize>(objects: &Objects, rows: &mut TableBuilder<'_>, row: [Cell; N]) {
    if !objects.is_dump {
        rows.push(row);
    }
}

fn installed(objects: &Objects, rows: &mut TableBuilder<'_>) {
    let row = [
        ("oid", oid(OID)),
        ("extname", text(NAME)),
        ("extowner", oid(BOOTSTRAP_ROLE.1)),
        ("extnamespace", oid(PG_CATALOG_OID)),
        ("extversion", text(VERSION)),
    ];
    push(objects, rows, row);
}

fn available(objects: &Objects, rows: &mut TableBuilder<'_>) {
    push(
        objects,
        rows,
        [
            ("name", text(NAME)),
            ("default_version", text(VERSION)),
            ("installed_version", text(VERSION)),
            ("comment", text(COMMENT)),
        ],
    );
}

fn versions(objects: &Objects, rows: &mut TableBuilder<'_>) {
    let row = [
        ("name", text(NAME)),
        ("version", text(VERSION)),
        ("installed", bool(true)),
        ("superuser", bool(true)),
        ("trusted", bool(false)),
        ("relocatable", bool(false)),
        ("schema", text("pg_catalog")),
        ("comment", text(COMMENT)),
    ];
    push(objects, rows, row);
}

/// Appends the extension's row of `pg_description`.
pub(super) fn description(objects: &Objects, rows: &mut TableBuilder<'_>) {
    if !objects.is_dump {
        describe(rows, (PG_EXTENSION, OID, 0), COMMENT);
    }
}

/// Appends the rows of `pg_depend` that name the extension's members.
pub(super) fn members(objects: &Objects, rows: &mut TableBuilder<'_>) {
    if !objects.is_dump {
        for (catalog, member) in MEMBERS {
            depend(rows, (catalog, member, None), (PG_EXTENSION, OID, None), b'e');
        }
    }
}
