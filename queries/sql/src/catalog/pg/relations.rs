//! Relations and their columns: `pg_class`, `pg_attribute` and related catalogs.

use rotabase_values::{Datum, PgType};

use super::{PG_CLASS, PG_NAMESPACE, PG_PROC};
use crate::catalog::cell::{bool, int2, int4, letter, oid, text};
use crate::catalog::functions::sizes::sizes;
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::objects::{Attribute, Class, Objects};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::system_columns::{SYSTEM_COLUMNS, SystemColumn};
use crate::catalog::table::{Cell, TableBuilder};
use crate::catalog::{acl_items, procedures};

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::of_names("pg_namespace", namespaces),
    RowGenerator::live("pg_class", classes),
    RowGenerator::of_names("pg_attribute", attributes),
    RowGenerator::of_names("pg_attrdef", defaults),
    RowGenerator::of_names("pg_description", descriptions),
    RowGenerator::of_names("pg_rewrite", rules),
];

fn namespaces(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for schema in &objects.namespaces {
        let is_public = schema.name == crate::catalog::PUBLIC;
        let acl = if is_public { acl_items::of_schema(objects) } else { Datum::Null };
        rows.push([
            ("oid", oid(schema.oid)),
            ("nspname", text(&schema.name)),
            ("nspowner", oid(BOOTSTRAP_ROLE.1)),
            ("nspacl", acl),
        ]);
    }
}

/// The OIDs of the access methods `heap` and `btree`.
const HEAP: u32 = 2;
const BTREE: u32 = 403;

/// The page size in bytes, for `pg_class.relpages`.
const PAGE_BYTES: i64 = 8192;

fn classes(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let objects = scope.objects;
    let pages = |oid: u32| {
        let bytes = objects.found(oid).map_or(0, |found| sizes(scope.state, &found).0);
        int4((bytes + PAGE_BYTES - 1) / PAGE_BYTES)
    };
    for class in &objects.classes {
        let namespace = oid(objects.namespace_oid(&class.schema));
        let table = class.kind == b'r';
        rows.push([
            ("oid", oid(class.oid)),
            ("relname", text(&class.name)),
            ("relnamespace", namespace.clone()),
            ("relowner", oid(class.owner)),
            ("relam", oid(if table { HEAP } else { 0 })),
            ("relfilenode", oid(if table { class.oid } else { 0 })),
            ("reltuples", tuples(class)),
            // `relpages` is 0 because Rotabase's `ctid` values do not correspond to pages. Clients that split a scan by
            // page ranges then read the table in one piece.
            ("relpages", int4(0)),
            ("relhasindex", bool(!class.indexes().is_empty())),
            ("relpersistence", letter(if class.entry.is_temporary() { b't' } else { b'p' })),
            ("relkind", letter(class.kind)),
            ("relnatts", int2(objects.attributes(class).len())),
            ("relhasrules", bool(!table)),
            // `relhastriggers`: psql lists foreign keys, in either direction, only for tables with triggers.
            (
                "relhastriggers",
                bool(!class.foreign_keys().is_empty() || is_referenced(objects, class)),
            ),
            ("relispopulated", bool(true)),
            ("relreplident", letter(if table && !class.is_system() { b'd' } else { b'n' })),
            ("relacl", acl_items::of_class(objects, class)),
            ("reltype", oid(class.row_type())),
        ]);
        for index in class.indexes() {
            rows.push([
                ("oid", oid(index.oid)),
                ("relname", text(index.name)),
                ("relnamespace", namespace.clone()),
                ("relowner", oid(class.owner)),
                ("relam", oid(BTREE)),
                ("relfilenode", oid(index.oid)),
                ("reltuples", tuples(class)),
                ("relpages", pages(index.oid)),
                ("relpersistence", letter(b'p')),
                ("relkind", letter(b'i')),
                ("relnatts", int2(index.columns.len())),
                ("relispopulated", bool(true)),
                ("relreplident", letter(b'n')),
            ]);
        }
    }
}

/// Returns `reltuples`: the estimated row count, -1 if it is unknown, or 0 for a view.
#[expect(
    clippy::as_conversions,
    clippy::cast_precision_loss,
    reason = "the column is a float in PostgreSQL"
)]
fn tuples(class: &Class) -> Datum {
    Datum::Float4(match class.row_estimate() {
        _ if class.kind != b'r' => 0.0,
        Some(rows) => rows as f32,
        None => -1.0,
    })
}

fn is_referenced(objects: &Objects, class: &Class) -> bool {
    let to_it = |other: &Class| other.foreign_keys().iter().any(|key| key.table == class.name);
    class.schema == crate::catalog::PUBLIC && objects.classes.iter().any(to_it)
}

fn attributes(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in &objects.classes {
        let attributes = objects.attributes(class);
        for (place, attribute) in attributes.iter().enumerate() {
            push_attribute(rows, class.oid, place, attribute);
        }
        if class.kind == b'r' {
            for column in &SYSTEM_COLUMNS {
                push_system_column(rows, class.oid, column);
            }
        }
        for index in class.indexes() {
            for (place, column) in index.columns.iter().enumerate() {
                let column = attributes[*column].clone();
                let attribute =
                    Attribute { not_null: false, default: None, generated: None, ..column };
                push_attribute(rows, index.oid, place, &attribute);
            }
        }
    }
}

/// Returns the values of `pg_attribute` that ordinary columns and system columns both have.
fn attribute_cells(relation: u32, name: &str, ty: PgType) -> [Cell; 10] {
    let row = ty.row();
    [
        ("attrelid", oid(relation)),
        ("attname", text(name)),
        ("atttypid", oid(ty.oid())),
        ("attlen", int2(row.length)),
        ("attcacheoff", int4(-1)),
        ("attbyval", bool(row.by_value)),
        ("attalign", letter(row.align)),
        ("attstorage", letter(row.storage)),
        ("attislocal", bool(true)),
        ("attcollation", oid(row.collation)),
    ]
}

fn push_attribute(rows: &mut TableBuilder<'_>, relation: u32, place: usize, attribute: &Attribute) {
    rows.push(attribute_cells(relation, &attribute.name, attribute.ty).into_iter().chain([
        ("attstattarget", int4(-1)),
        ("attnum", int2(place + 1)),
        ("attndims", int4(i32::from(attribute.ty.is_array()))),
        ("atttypmod", int4(attribute.typmod)),
        ("attnotnull", bool(attribute.not_null)),
        ("atthasdef", bool(attribute.default.is_some() || attribute.generated.is_some())),
        ("attgenerated", letter(if attribute.generated.is_some() { b's' } else { 0 })),
    ]));
}

fn push_system_column(rows: &mut TableBuilder<'_>, relation: u32, column: &SystemColumn) {
    let own =
        [("attnum", int2(column.number)), ("atttypmod", int4(-1)), ("attnotnull", bool(true))];
    rows.push(attribute_cells(relation, column.name, column.ty).into_iter().chain(own));
}

/// Derives a unique OID for a column default from the relation's OID and the column index.
fn default_oid(class: &Class, place: usize) -> u32 {
    let number = u32::try_from(place).expect("a relation has few columns");
    class.oid.wrapping_mul(64).wrapping_add(number)
}

fn defaults(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in &objects.classes {
        for (place, attribute) in objects.attributes(class).iter().enumerate() {
            let default = attribute.default.as_deref().or(attribute.generated.as_deref());
            let Some(default) = default else { continue };
            rows.push([
                ("oid", oid(default_oid(class, place))),
                ("adrelid", oid(class.oid)),
                ("adnum", int2(place + 1)),
                ("adbin", text(default)),
            ]);
        }
    }
}

fn descriptions(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in &objects.classes {
        if let Some(comment) = class.comment() {
            describe(rows, (PG_CLASS, class.oid, 0), comment);
        }
        for (place, attribute) in objects.attributes(class).iter().enumerate() {
            if !attribute.comment.is_empty() {
                describe(rows, (PG_CLASS, class.oid, place + 1), &attribute.comment);
            }
        }
    }
    for procedure in procedures::signatures() {
        describe(rows, (PG_PROC, procedure.oid, 0), procedure.description);
    }
    for schema in objects.namespaces.iter().filter(|schema| !schema.comment.is_empty()) {
        describe(rows, (PG_NAMESPACE, schema.oid, 0), schema.comment);
    }
    super::extensions::description(objects, rows);
}

/// Appends a row of `pg_description`. The column number is 0 for the object itself.
pub(super) fn describe(
    rows: &mut TableBuilder<'_>,
    (catalog, object, column): (u32, u32, usize),
    comment: &str,
) {
    rows.push([
        ("objoid", oid(object)),
        ("classoid", oid(catalog)),
        ("objsubid", int4(column)),
        ("description", text(comment)),
    ]);
}

/// Lists one `_RETURN` rule per view, as in PostgreSQL.
fn rules(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in objects.classes.iter().filter(|class| class.kind == b'v') {
        rows.push([
            ("oid", oid(class.oid)),
            ("rulename", text("_RETURN")),
            ("ev_class", oid(class.oid)),
            ("ev_type", letter(b'1')),
            ("ev_enabled", letter(b'O')),
            ("is_instead", bool(true)),
        ]);
    }
}
