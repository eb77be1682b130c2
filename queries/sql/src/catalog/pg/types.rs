//! Types and casts.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use rotabase_values::functions::registry;
use rotabase_values::functions::tables::casts::{Context, Method};
use rotabase_values::text::clip_name;
use rotabase_values::type_table::TypeRow;
use rotabase_values::{PgType, type_table};

use super::PG_CATALOG_OID;
use crate::catalog::cell::{bool, int2, int4, letter, oid, text};
use crate::catalog::generator::RowGenerator;
use crate::catalog::objects::{Class, Objects};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::{Cell, TableBuilder};

pub(super) static GENERATORS: &[RowGenerator] =
    &[RowGenerator::of_names("pg_type", types), RowGenerator::of_names("pg_cast", casts)];

/// The columns of `pg_type` for a type's support functions, in the order of [`TypeRow::functions`].
const SUPPORT_FUNCTIONS: [&str; 8] = [
    "typinput",
    "typoutput",
    "typreceive",
    "typsend",
    "typmodin",
    "typmodout",
    "typanalyze",
    "typsubscript",
];

/// Returns the values that describe a type's representation. A row type shares them with `record`.
fn representation(row: &TypeRow) -> impl Iterator<Item = Cell> {
    let layout = [
        ("typlen", int2(row.length)),
        ("typbyval", bool(row.by_value)),
        ("typisdefined", bool(true)),
        ("typdelim", letter(row.delimiter)),
        ("typalign", letter(row.align)),
        ("typstorage", letter(row.storage)),
        ("typtypmod", int4(-1)),
    ];
    let functions = row.functions.map(|(function, _)| oid(function));
    SUPPORT_FUNCTIONS.into_iter().zip(functions).chain(layout)
}

fn types(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for row in type_table::ROWS {
        rows.push(representation(row).chain([
            ("oid", oid(row.ty.oid())),
            ("typname", text(row.name)),
            ("typnamespace", oid(PG_CATALOG_OID)),
            ("typowner", oid(BOOTSTRAP_ROLE.1)),
            ("typtype", letter(row.kind)),
            ("typcategory", letter(row.category)),
            ("typispreferred", bool(row.preferred)),
            ("typelem", oid(row.element)),
            ("typarray", oid(row.array)),
            ("typcollation", oid(row.collation)),
        ]));
    }
    for class in &objects.classes {
        row_type(objects, class, rows);
    }
}

/// Adds a relation's row type and its array type.
fn row_type(objects: &Objects, class: &Class, rows: &mut TableBuilder<'_>) {
    let namespace = objects.namespace_oid(&class.schema);
    let owners = [("typnamespace", oid(namespace)), ("typowner", oid(class.owner))];
    rows.push(representation(PgType::Record.row()).chain(owners.clone()).chain([
        ("oid", oid(class.row_type())),
        ("typname", text(clip_name(&class.name))),
        ("typtype", letter(b'c')),
        ("typcategory", letter(b'C')),
        ("typarray", oid(class.row_array_type())),
        ("typrelid", oid(class.oid)),
    ]));
    rows.push(representation(PgType::RecordArray.row()).chain(owners).chain([
        ("oid", oid(class.row_array_type())),
        ("typname", text(clip_name(&format!("_{}", class.name)))),
        ("typtype", letter(b'b')),
        ("typcategory", letter(b'A')),
        ("typelem", oid(class.row_type())),
    ]));
}

fn casts(_: &Objects, rows: &mut TableBuilder<'_>) {
    for registered in registry::casts() {
        let cast = registered.cast;
        let context = match cast.context {
            Context::Implicit => b'i',
            Context::Assignment => b'a',
            Context::Explicit => b'e',
        };
        let method = match cast.method {
            Method::Function(_) => b'f',
            Method::Binary => b'b',
            Method::InOut => b'i',
        };
        rows.push([
            ("oid", oid(cast.oid)),
            ("castsource", oid(cast.source.oid())),
            ("casttarget", oid(cast.target.oid())),
            ("castfunc", oid(registered.function.map_or(0, |function| function.oid))),
            ("castcontext", letter(context)),
            ("castmethod", letter(method)),
        ]);
    }
}

/// The name, argument types and result type of a type support function, such as `int4in`.
pub(in crate::catalog) type Conversion = (&'static str, Vec<PgType>, PgType);

/// Returns the support functions that `pg_type` refers to, by OID. They are not callable, but tools look them up in
/// `pg_proc`.
pub(in crate::catalog) fn conversions() -> &'static BTreeMap<u32, Conversion> {
    static CONVERSIONS: LazyLock<BTreeMap<u32, Conversion>> = LazyLock::new(find_conversions);
    &CONVERSIONS
}

/// The index of `typmodin` among a type's support functions.
const TYPMOD_IN: usize = 4;

fn find_conversions() -> BTreeMap<u32, Conversion> {
    let mut found = BTreeMap::new();
    for row in type_table::ROWS {
        let ty = if row.ty.is_array() { PgType::AnyArray } else { row.ty };
        // Input functions for arrays, records and types with a modifier also take a type OID and a modifier.
        let is_listed =
            row.ty.is_array() || row.ty == PgType::Record || row.functions[TYPMOD_IN].0 != 0;
        let typed = |source| {
            if is_listed { vec![source, PgType::Oid, PgType::Int4] } else { vec![source] }
        };
        let signatures = [
            (typed(PgType::Cstring), ty),
            (vec![ty], PgType::Cstring),
            (typed(PgType::Internal), ty),
            (vec![ty], PgType::Bytea),
            (vec![PgType::CstringArray], PgType::Int4),
            (vec![PgType::Int4], PgType::Cstring),
            (vec![PgType::Internal], PgType::Bool),
            (vec![PgType::Internal], PgType::Internal),
        ];
        for ((function, name), (arguments, result)) in row.functions.iter().zip(signatures) {
            if *function != 0 {
                found.entry(*function).or_insert((*name, arguments, result));
            }
        }
    }
    found
}
