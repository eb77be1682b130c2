//! Schemas, tables and views.

use std::collections::BTreeSet;

use super::{database, visible};
use crate::catalog::cell::{text, yes_or_no};
use crate::catalog::definitions;
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("information_schema_catalog_name", |scope, rows| {
        rows.push([("catalog_name", database(scope))]);
    }),
    RowGenerator::live("schemata", schemata),
    RowGenerator::live("tables", tables),
    RowGenerator::live("views", views),
    RowGenerator::live("view_table_usage", view_table_usage),
];

fn schemata(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for schema in &scope.objects.namespaces {
        rows.push([
            ("catalog_name", database(scope)),
            ("schema_name", text(&schema.name)),
            ("schema_owner", text(BOOTSTRAP_ROLE.0)),
        ]);
    }
}

fn tables(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in visible(scope) {
        rows.push([
            ("table_catalog", database(scope)),
            ("table_schema", text(&class.schema)),
            ("table_name", text(&class.name)),
            (
                "table_type",
                text(match class.kind {
                    _ if class.entry.is_temporary() => "LOCAL TEMPORARY",
                    b'r' => "BASE TABLE",
                    _ => "VIEW",
                }),
            ),
            ("is_insertable_into", yes_or_no(class.is_writable())),
            ("is_typed", yes_or_no(false)),
        ]);
    }
}

fn views(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in visible(scope).into_iter().filter(|class| class.kind == b'v') {
        rows.push([
            ("table_catalog", database(scope)),
            ("table_schema", text(&class.schema)),
            ("table_name", text(&class.name)),
            (
                "view_definition",
                text(definitions::view(scope.objects, class, &scope.settings.search_path)),
            ),
            ("check_option", text("NONE")),
            ("is_updatable", yes_or_no(false)),
            ("is_insertable_into", yes_or_no(false)),
            ("is_trigger_updatable", yes_or_no(false)),
            ("is_trigger_deletable", yes_or_no(false)),
            ("is_trigger_insertable_into", yes_or_no(false)),
        ]);
    }
}

/// Lists the relations that each visible view reads directly.
fn view_table_usage(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for view in visible(scope) {
        let read: BTreeSet<u32> = scope.objects.view_dependencies(view).into_iter().collect();
        for table in read.into_iter().filter_map(|oid| scope.objects.class(oid)) {
            rows.push([
                ("view_catalog", database(scope)),
                ("view_schema", text(&view.schema)),
                ("view_name", text(&view.name)),
                ("table_catalog", database(scope)),
                ("table_schema", text(&table.schema)),
                ("table_name", text(&table.name)),
            ]);
        }
    }
}
