//! The `information_schema` views of constraints and their columns.

use rotabase_executor::relation::ForeignKey;
use rotabase_values::Datum;

use super::{database, visible};
use crate::catalog::PUBLIC;
use crate::catalog::cell::{int4, text, yes_or_no};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::objects::Class;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("table_constraints", table_constraints),
    RowGenerator::live("check_constraints", check_constraints),
    RowGenerator::live("key_column_usage", key_columns),
    RowGenerator::live("constraint_column_usage", used_columns),
    RowGenerator::live("constraint_table_usage", used_tables),
    RowGenerator::live("referential_constraints", references),
];

/// Returns the visible relations that appear as tables.
fn tables<'a>(scope: &Scope<'a>) -> impl Iterator<Item = &'a Class> {
    visible(scope).into_iter().filter(|class| class.kind == b'r')
}

/// Returns the constraint name that PostgreSQL generates for each NOT NULL column, with the column's name.
fn not_null(scope: &Scope<'_>, class: &Class) -> Vec<(String, String)> {
    let schema = scope.objects.namespace_oid(&class.schema);
    let columns = scope.objects.attributes(class).iter().enumerate();
    columns
        .filter(|(_, column)| column.not_null)
        .map(|(place, column)| {
            (format!("{schema}_{}_{}_not_null", class.oid, place + 1), column.name.clone())
        })
        .collect()
}

fn table_constraints(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in tables(scope) {
        let mut add = |name: &str, kind: &str, nulls_distinct: Datum| {
            rows.push([
                ("constraint_catalog", database(scope)),
                ("constraint_schema", text(&class.schema)),
                ("constraint_name", text(name)),
                ("table_catalog", database(scope)),
                ("table_schema", text(&class.schema)),
                ("table_name", text(&class.name)),
                ("constraint_type", text(kind)),
                ("is_deferrable", yes_or_no(false)),
                ("initially_deferred", yes_or_no(false)),
                ("enforced", yes_or_no(true)),
                ("nulls_distinct", nulls_distinct),
            ]);
        };
        if let Some(index) = class.primary_key() {
            add(index.name, "PRIMARY KEY", yes_or_no(true));
        }
        class.foreign_keys().iter().for_each(|key| add(key.name, "FOREIGN KEY", Datum::Null));
        for (name, _) in not_null(scope, class) {
            add(&name, "CHECK", Datum::Null);
        }
    }
}

fn check_constraints(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in tables(scope) {
        for (name, column) in not_null(scope, class) {
            let clause = text(format!("{column} IS NOT NULL"));
            rows.push([
                ("constraint_catalog", database(scope)),
                ("constraint_schema", text(&class.schema)),
                ("constraint_name", text(name)),
                ("check_clause", clause),
            ]);
        }
    }
}

fn key_columns(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in tables(scope) {
        let attributes = scope.objects.attributes(class);
        let mut add = |name: &str, columns: &[usize], referenced: Option<&ForeignKey>| {
            for (place, column) in columns.iter().enumerate() {
                rows.push([
                    ("constraint_catalog", database(scope)),
                    ("constraint_schema", text(&class.schema)),
                    ("constraint_name", text(name)),
                    ("table_catalog", database(scope)),
                    ("table_schema", text(&class.schema)),
                    ("table_name", text(&class.name)),
                    ("column_name", text(&attributes[*column].name)),
                    ("ordinal_position", int4(place + 1)),
                    (
                        "position_in_unique_constraint",
                        referenced.map_or(Datum::Null, |_| int4(place + 1)),
                    ),
                ]);
            }
        };
        if let Some(index) = class.primary_key() {
            add(index.name, &index.columns, None);
        }
        class.foreign_keys().iter().for_each(|key| add(key.name, &key.columns, Some(key)));
    }
}

/// Returns each primary or foreign key as (owning table, table used, constraint name, columns used). A primary key uses
/// its own table and columns. A foreign key uses the referenced table and columns.
fn used<'a>(scope: &Scope<'a>) -> Vec<(&'a Class, &'a Class, &'a str, &'a [usize])> {
    let mut used: Vec<(&Class, &Class, &str, &[usize])> = Vec::new();
    for class in tables(scope) {
        if let Some(index) = class.primary_key() {
            used.push((class, class, index.name, &index.columns));
        }
        for key in class.foreign_keys() {
            if let Some(referenced) = scope.objects.public(key.table) {
                used.push((class, referenced, key.name, &key.referenced));
            }
        }
    }
    used
}

fn used_columns(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for (class, table, name, columns) in used(scope) {
        for column in columns {
            rows.push([
                ("table_catalog", database(scope)),
                ("table_schema", text(&table.schema)),
                ("table_name", text(&table.name)),
                ("column_name", text(&scope.objects.attributes(table)[*column].name)),
                ("constraint_catalog", database(scope)),
                ("constraint_schema", text(&class.schema)),
                ("constraint_name", text(name)),
            ]);
        }
    }
}

fn used_tables(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for (class, table, name, _) in used(scope) {
        rows.push([
            ("table_catalog", database(scope)),
            ("table_schema", text(&table.schema)),
            ("table_name", text(&table.name)),
            ("constraint_catalog", database(scope)),
            ("constraint_schema", text(&class.schema)),
            ("constraint_name", text(name)),
        ]);
    }
}

fn references(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in tables(scope) {
        for key in class.foreign_keys() {
            let referenced = scope.objects.public(key.table).and_then(Class::primary_key);
            let Some(referenced) = referenced else { continue };
            rows.push([
                ("constraint_catalog", database(scope)),
                ("constraint_schema", text(&class.schema)),
                ("constraint_name", text(key.name)),
                ("unique_constraint_catalog", database(scope)),
                ("unique_constraint_schema", text(PUBLIC)),
                ("unique_constraint_name", text(referenced.name)),
                ("match_option", text("NONE")),
                ("update_rule", text("NO ACTION")),
                ("delete_rule", text(key.on_delete())),
            ]);
        }
    }
}
