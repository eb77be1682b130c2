//! Relations and their columns: `pg_class`, `pg_attribute` and related catalogs.

use rotabase_values::Datum;

use crate::catalog::cell::{bool, int2, int4, letter, oid, text};
use crate::catalog::functions::sizes::sizes;
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::objects::{Attribute, Class, Objects};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::system_columns::{SYSTEM_COLUMNS, SystemColumn};
use crate::catalog::table::TableBuilder;
use crate::catalog::{acl_items, procedures};

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::of_names("pg_namespace", &["oid", "nspname", "nspowner", "nspacl"], namespaces),
    RowGenerator::live("pg_class", CLASS, classes),
    RowGenerator::of_names("pg_attribute", ATTRIBUTE, attributes),
    RowGenerator::of_names("pg_attrdef", &["oid", "adrelid", "adnum", "adbin"], defaults),
    RowGenerator::of_names(
        "pg_description",
        &["objoid", "classoid", "objsubid", "description"],
        descriptions,
    ),
    RowGenerator::of_names(
        "pg_rewrite",
        &["oid", "rulename", "ev_class", "ev_type", "ev_enabled", "is_instead"],
        rules,
    ),
];

fn namespaces(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for schema in &objects.namespaces {
        let is_public = schema.name == crate::catalog::PUBLIC;
        let acl = if is_public { acl_items::of_schema(objects) } else { Datum::Null };
        rows.push([oid(schema.oid), text(&schema.name), oid(BOOTSTRAP_ROLE.1), acl]);
    }
}

const CLASS: &[&str] = &[
    "oid",
    "relname",
    "relnamespace",
    "relowner",
    "relam",
    "relfilenode",
    "reltuples",
    "relpages",
    "relhasindex",
    "relpersistence",
    "relkind",
    "relnatts",
    "relhasrules",
    "relhastriggers",
    "relispopulated",
    "relreplident",
    "relacl",
    "reltype",
];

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
            oid(class.oid),
            text(&class.name),
            namespace.clone(),
            oid(class.owner),
            oid(if table { HEAP } else { 0 }),
            oid(if table { class.oid } else { 0 }),
            tuples(class),
            // `relpages` is 0 because Rotabase's `ctid` values do not correspond to pages. Clients that split a scan by
            // page ranges then read the table in one piece.
            int4(0),
            bool(!class.indexes().is_empty()),
            letter(if class.entry.is_temporary() { b't' } else { b'p' }),
            letter(class.kind),
            int2(objects.attributes(class).len()),
            bool(!table),
            // `relhastriggers`: psql lists foreign keys, in either direction, only for tables with triggers.
            bool(!class.foreign_keys().is_empty() || is_referenced(objects, class)),
            bool(true),
            letter(if table && !class.is_system() { b'd' } else { b'n' }),
            acl_items::of_class(objects, class),
            oid(class.row_type()),
        ]);
        for index in class.indexes() {
            rows.push([
                oid(index.oid),
                text(index.name),
                namespace.clone(),
                oid(class.owner),
                oid(BTREE),
                oid(index.oid),
                tuples(class),
                pages(index.oid),
                bool(false),
                letter(b'p'),
                letter(b'i'),
                int2(index.columns.len()),
                bool(false),
                bool(false),
                bool(true),
                letter(b'n'),
                Datum::Null,
                oid(0),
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

const ATTRIBUTE: &[&str] = &[
    "attrelid",
    "attname",
    "atttypid",
    "attstattarget",
    "attlen",
    "attnum",
    "attndims",
    "attcacheoff",
    "atttypmod",
    "attbyval",
    "attalign",
    "attstorage",
    "attnotnull",
    "atthasdef",
    "attislocal",
    "attcollation",
    "attgenerated",
];

fn attributes(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in &objects.classes {
        let attributes = objects.attributes(class);
        for (place, attribute) in attributes.iter().enumerate() {
            push_attribute(rows, class.oid, place, attribute, attribute.not_null);
        }
        if class.kind == b'r' {
            for column in &SYSTEM_COLUMNS {
                push_system_column(rows, class.oid, column);
            }
        }
        for index in class.indexes() {
            for (place, column) in index.columns.iter().enumerate() {
                let attribute =
                    Attribute { default: None, generated: None, ..attributes[*column].clone() };
                push_attribute(rows, index.oid, place, &attribute, false);
            }
        }
    }
}

fn push_attribute(
    rows: &mut TableBuilder<'_>,
    relation: u32,
    place: usize,
    attribute: &Attribute,
    not_null: bool,
) {
    let ty = attribute.ty.row();
    rows.push([
        oid(relation),
        text(&attribute.name),
        oid(attribute.ty.oid()),
        int4(-1),
        int2(ty.length),
        int2(place + 1),
        int4(i32::from(attribute.ty.is_array())),
        int4(-1),
        int4(attribute.typmod),
        bool(ty.by_value),
        letter(ty.align),
        letter(ty.storage),
        bool(not_null),
        bool(attribute.default.is_some() || attribute.generated.is_some()),
        bool(true),
        oid(ty.collation),
        letter(if attribute.generated.is_some() { b's' } else { 0 }),
    ]);
}

fn push_system_column(rows: &mut TableBuilder<'_>, relation: u32, column: &SystemColumn) {
    let ty = column.ty.row();
    rows.push([
        oid(relation),
        text(column.name),
        oid(column.ty.oid()),
        int4(0),
        int2(ty.length),
        int2(column.number),
        int4(0),
        int4(-1),
        int4(-1),
        bool(ty.by_value),
        letter(ty.align),
        letter(ty.storage),
        bool(true),
        bool(false),
        bool(true),
        oid(ty.collation),
        letter(0),
    ]);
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
                oid(default_oid(class, place)),
                oid(class.oid),
                int2(place + 1),
                text(default),
            ]);
        }
    }
}

/// The OIDs of the system catalogs, as used in `classoid`.
const PG_PROC: u32 = 1255;
const PG_CLASS: u32 = 1259;
const PG_NAMESPACE: u32 = 2615;

fn descriptions(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in &objects.classes {
        if let Some(comment) = class.comment() {
            rows.push([oid(class.oid), oid(PG_CLASS), int4(0), text(comment)]);
        }
        for (place, attribute) in objects.attributes(class).iter().enumerate() {
            if !attribute.comment.is_empty() {
                rows.push([
                    oid(class.oid),
                    oid(PG_CLASS),
                    int4(place + 1),
                    text(&attribute.comment),
                ]);
            }
        }
    }
    for procedure in procedures::signatures() {
        rows.push([oid(procedure.oid), oid(PG_PROC), int4(0), text(procedure.description)]);
    }
    for schema in objects.namespaces.iter().filter(|schema| !schema.comment.is_empty()) {
        rows.push([oid(schema.oid), oid(PG_NAMESPACE), int4(0), text(schema.comment)]);
    }
    super::extensions::description(objects, rows);
}

/// Lists one `_RETURN` rule per view, as in PostgreSQL.
fn rules(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in objects.classes.iter().filter(|class| class.kind == b'v') {
        rows.push([
            oid(class.oid),
            text("_RETURN"),
            oid(class.oid),
            letter(b'1'),
            letter(b'O'),
            bool(true),
        ]);
    }
}
