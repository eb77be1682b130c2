//! Types and casts.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use rotabase_values::functions::registry;
use rotabase_values::functions::tables::casts::{Context, Method};
use rotabase_values::text::clip_name;
use rotabase_values::{PgType, type_table};

use super::PG_CATALOG_OID;
use crate::catalog::cell::{bool, int2, int4, letter, oid, text};
use crate::catalog::generator::RowGenerator;
use crate::catalog::objects::{Class, Objects};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::of_names("pg_type", TYPE, types),
    RowGenerator::of_names(
        "pg_cast",
        &["oid", "castsource", "casttarget", "castfunc", "castcontext", "castmethod"],
        casts,
    ),
];

const TYPE: &[&str] = &[
    "oid",
    "typname",
    "typnamespace",
    "typowner",
    "typlen",
    "typbyval",
    "typtype",
    "typcategory",
    "typispreferred",
    "typisdefined",
    "typdelim",
    "typsubscript",
    "typelem",
    "typarray",
    "typinput",
    "typoutput",
    "typreceive",
    "typsend",
    "typmodin",
    "typmodout",
    "typanalyze",
    "typalign",
    "typstorage",
    "typtypmod",
    "typcollation",
    "typrelid",
];

fn types(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for row in type_table::ROWS {
        let [input, output, receive, send, modin, modout, analyze, subscript] =
            row.functions.map(|(function, _)| oid(function));
        rows.push([
            oid(row.ty.oid()),
            text(row.name),
            oid(PG_CATALOG_OID),
            oid(BOOTSTRAP_ROLE.1),
            int2(row.length),
            bool(row.by_value),
            letter(row.kind),
            letter(row.category),
            bool(row.preferred),
            bool(true),
            letter(row.delimiter),
            subscript,
            oid(row.element),
            oid(row.array),
            input,
            output,
            receive,
            send,
            modin,
            modout,
            analyze,
            letter(row.align),
            letter(row.storage),
            int4(-1),
            oid(row.collation),
            oid(0),
        ]);
    }
    for class in &objects.classes {
        row_type(objects, class, rows);
    }
}

/// Adds a relation's row type and its array type.
fn row_type(objects: &Objects, class: &Class, rows: &mut TableBuilder<'_>) {
    let (record, records) = (PgType::Record.row(), PgType::RecordArray.row());
    let namespace = objects.namespace_oid(&class.schema);
    for (is_array, like) in [(false, record), (true, records)] {
        let [input, output, receive, send, modin, modout, analyze, subscript] =
            like.functions.map(|(function, _)| oid(function));
        let own = if is_array { class.row_array_type() } else { class.row_type() };
        let name = if is_array { format!("_{}", class.name) } else { class.name.clone() };
        rows.push([
            oid(own),
            text(clip_name(&name)),
            oid(namespace),
            oid(class.owner),
            int2(like.length),
            bool(like.by_value),
            letter(if is_array { b'b' } else { b'c' }),
            letter(if is_array { b'A' } else { b'C' }),
            bool(false),
            bool(true),
            letter(like.delimiter),
            subscript,
            oid(if is_array { class.row_type() } else { 0 }),
            oid(if is_array { 0 } else { class.row_array_type() }),
            input,
            output,
            receive,
            send,
            modin,
            modout,
            analyze,
            letter(like.align),
            letter(like.storage),
            int4(-1),
            oid(0),
            oid(if is_array { 0 } else { class.oid }),
        ]);
    }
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
            oid(cast.oid),
            oid(cast.source.oid()),
            oid(cast.target.oid()),
            oid(registered.function.map_or(0, |function| function.oid)),
            letter(context),
            letter(method),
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
