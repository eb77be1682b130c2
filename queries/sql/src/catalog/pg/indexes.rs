//! Indexes and constraints.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use rotabase_executor::relation::Index;
use rotabase_values::{Datum, PgType};

use crate::catalog::cell::{
    array, bool, column_numbers, column_vector, int2, letter, list, oid, oids, text,
};
use crate::catalog::generator::RowGenerator;
use crate::catalog::objects::{Class, Objects};
use crate::catalog::static_rows;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::of_names("pg_index", indexes),
    RowGenerator::of_names("pg_constraint", constraints),
];

fn indexes(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in &objects.classes {
        let attributes = objects.attributes(class);
        for index in class.indexes() {
            let types: Vec<PgType> = index.columns.iter().map(|it| attributes[*it].ty).collect();
            rows.push([
                ("indexrelid", oid(index.oid)),
                ("indrelid", oid(class.oid)),
                ("indnatts", int2(types.len())),
                ("indnkeyatts", int2(types.len())),
                ("indisunique", bool(index.unique)),
                ("indisprimary", bool(index.primary)),
                ("indimmediate", bool(true)),
                ("indisvalid", bool(true)),
                ("indisready", bool(true)),
                ("indislive", bool(true)),
                ("indkey", column_vector(&index.columns)),
                ("indcollation", oids(types.iter().map(|ty| ty.row().collation))),
                ("indclass", oids(types.iter().map(|ty| operator_class(*ty)))),
                ("indoption", list(PgType::Int2, vec![int2(0); types.len()], 0)),
            ]);
        }
    }
}

/// Maps a type's OID to the OID of its default btree operator class.
static OPERATOR_CLASSES: LazyLock<BTreeMap<u32, u32>> = LazyLock::new(|| {
    let mut classes = BTreeMap::new();
    for line in static_rows::of("pg_opclass") {
        // oid, opcmethod, opcname, opcnamespace, opcowner, opcfamily, opcintype, opcdefault, opckeytype
        let fields: Vec<&str> = line.split('\t').collect();
        if fields[1] == "403" && fields[7] == "true" {
            let number = |field: &str| field.parse().expect("the field is an OID");
            classes.insert(number(fields[6]), number(fields[0]));
        }
    }
    classes
});

/// Returns the OID of a type's default btree operator class, or 0 if it has none.
fn operator_class(ty: PgType) -> u32 {
    let ty = if ty == PgType::Varchar { PgType::Text } else { ty };
    let any = if ty.is_array() { PgType::AnyArray } else { ty };
    OPERATOR_CLASSES.get(&ty.oid()).or_else(|| OPERATOR_CLASSES.get(&any.oid())).map_or(0, |it| *it)
}

fn constraints(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in &objects.classes {
        if let Some(index) = class.primary_key() {
            primary_key(objects, class, index, rows);
        }
        foreign_keys(objects, class, rows);
    }
}

/// Adds a primary key constraint. It reuses its index's OID, which is still unique among constraints.
fn primary_key(objects: &Objects, class: &Class, index: &Index, rows: &mut TableBuilder<'_>) {
    rows.push([
        ("oid", oid(index.oid)),
        ("conname", text(index.name)),
        ("connamespace", oid(objects.namespace_oid(&class.schema))),
        ("contype", letter(b'p')),
        ("convalidated", bool(true)),
        ("conrelid", oid(class.oid)),
        ("conindid", oid(index.oid)),
        ("confupdtype", letter(b' ')),
        ("confdeltype", letter(b' ')),
        ("confmatchtype", letter(b' ')),
        ("conislocal", bool(true)),
        ("connoinherit", bool(true)),
        ("conkey", column_numbers(&index.columns)),
    ]);
}

/// Adds a table's foreign keys. The delete action is CASCADE or SET NULL, matching the behaviour of the commands.
fn foreign_keys(objects: &Objects, class: &Class, rows: &mut TableBuilder<'_>) {
    for key in class.foreign_keys() {
        let Some(referenced) = objects.public(key.table) else { continue };
        let attributes = objects.attributes(class);
        let equality = |column: &usize| {
            let ty = attributes[*column].ty;
            rotabase_values::functions::resolve_operator("=", Some(ty), ty)
                .map_or(Datum::Null, |resolved| oid(resolved.operator.oid))
        };
        let operators = array(PgType::Oid, key.columns.iter().map(equality).collect());
        rows.push([
            ("oid", oid(key.oid)),
            ("conname", text(key.name)),
            ("connamespace", oid(objects.namespace_oid(&class.schema))),
            ("contype", letter(b'f')),
            ("convalidated", bool(true)),
            ("conrelid", oid(class.oid)),
            ("conindid", oid(referenced.primary_key().map_or(0, |index| index.oid))),
            ("confrelid", oid(referenced.oid)),
            ("confupdtype", letter(b'a')),
            ("confdeltype", letter(if key.cascades { b'c' } else { b'n' })),
            ("confmatchtype", letter(b's')),
            ("conislocal", bool(true)),
            ("connoinherit", bool(true)),
            ("conkey", column_numbers(&key.columns)),
            ("confkey", column_numbers(&key.referenced)),
            ("conpfeqop", operators.clone()),
            ("conppeqop", operators.clone()),
            ("conffeqop", operators),
        ]);
    }
}
