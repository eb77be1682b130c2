//! `pg_tables`, `pg_views` and `pg_indexes`.

use rotabase_values::Datum;

use crate::catalog::cell::{bool, text, text_or_null};
use crate::catalog::definitions;
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::state::{BOOTSTRAP_ROLE, role_oid};
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_tables", tables),
    RowGenerator::live("pg_views", views),
    RowGenerator::of_names("pg_indexes", |objects, rows| {
        for class in &objects.classes {
            for index in class.indexes() {
                rows.push([
                    ("schemaname", text(&class.schema)),
                    ("tablename", text(&class.name)),
                    ("indexname", text(index.name)),
                    ("indexdef", text_or_null(definitions::index(objects, index.oid))),
                ]);
            }
        }
    }),
];

/// Returns the name of the role with the OID `owner`, or null if there is no such role.
fn owner(scope: &Scope<'_>, owner: u32) -> Datum {
    if owner == BOOTSTRAP_ROLE.1 {
        return text(BOOTSTRAP_ROLE.0);
    }
    let mut roles = scope.state.roles().into_iter();
    text_or_null(roles.find(|role| role_oid(&role.name) == owner).map(|role| role.name))
}

fn tables(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in scope.objects.classes.iter().filter(|class| class.kind == b'r') {
        rows.push([
            ("schemaname", text(&class.schema)),
            ("tablename", text(&class.name)),
            ("tableowner", owner(scope, class.owner)),
            ("hasindexes", bool(!class.indexes().is_empty())),
            ("hasrules", bool(false)),
            ("hastriggers", bool(!class.foreign_keys().is_empty())),
            ("rowsecurity", bool(false)),
        ]);
    }
}

fn views(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in scope.objects.classes.iter().filter(|class| class.kind == b'v') {
        rows.push([
            ("schemaname", text(&class.schema)),
            ("viewname", text(&class.name)),
            ("viewowner", owner(scope, class.owner)),
            (
                "definition",
                text(definitions::view(scope.objects, class, &scope.settings.search_path)),
            ),
        ]);
    }
}
