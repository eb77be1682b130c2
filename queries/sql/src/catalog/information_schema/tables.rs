//! Schemas, tables and views.

use std::collections::BTreeSet;

use super::{database, visible};
use crate::catalog::cell::{text, yes_or_no};
use crate::catalog::definitions;
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("information_schema_catalog_name", &["catalog_name"], |scope, rows| {
        rows.push([database(scope)]);
    }),
    RowGenerator::live("schemata", &["catalog_name", "schema_name", "schema_owner"], schemata),
    RowGenerator::live(
        "tables",
        &[
            "table_catalog",
            "table_schema",
            "table_name",
            "table_type",
            "is_insertable_into",
            "is_typed",
        ],
        tables,
    ),
    RowGenerator::live("views", VIEW, views),
    RowGenerator::live(
        "view_table_usage",
        &[
            "view_catalog",
            "view_schema",
            "view_name",
            "table_catalog",
            "table_schema",
            "table_name",
        ],
        view_table_usage,
    ),
];

fn schemata(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for schema in &scope.objects.namespaces {
        rows.push([database(scope), text(&schema.name), text(BOOTSTRAP_ROLE.0)]);
    }
}

fn tables(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in visible(scope) {
        rows.push([
            database(scope),
            text(&class.schema),
            text(&class.name),
            text(match class.kind {
                _ if class.entry.is_temporary() => "LOCAL TEMPORARY",
                b'r' => "BASE TABLE",
                _ => "VIEW",
            }),
            yes_or_no(class.is_writable()),
            yes_or_no(false),
        ]);
    }
}

const VIEW: &[&str] = &[
    "table_catalog",
    "table_schema",
    "table_name",
    "view_definition",
    "check_option",
    "is_updatable",
    "is_insertable_into",
    "is_trigger_updatable",
    "is_trigger_deletable",
    "is_trigger_insertable_into",
];

fn views(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in visible(scope).into_iter().filter(|class| class.kind == b'v') {
        let no = || yes_or_no(false);
        rows.push([
            database(scope),
            text(&class.schema),
            text(&class.name),
            text(definitions::view(scope.objects, class, &scope.settings.search_path)),
            text("NONE"),
            no(),
            no(),
            no(),
            no(),
            no(),
        ]);
    }
}

/// Lists the relations that each visible view reads directly.
fn view_table_usage(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for view in visible(scope) {
        let read: BTreeSet<u32> = scope.objects.view_dependencies(view).into_iter().collect();
        for table in read.into_iter().filter_map(|oid| scope.objects.class(oid)) {
            rows.push([
                database(scope),
                text(&view.schema),
                text(&view.name),
                database(scope),
                text(&table.schema),
                text(&table.name),
            ]);
        }
    }
}
