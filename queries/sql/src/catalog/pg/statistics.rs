//! The statistics views and `pg_locks`. Tools expect a row for each table, so untracked counters are reported as zero.

use rotabase_values::Datum;

use super::roles::DATABASE_OID;
use crate::catalog::cell::{bool, int4, int8, oid, text};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::objects::Class;
use crate::catalog::table::{Cell, TableBuilder};

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_stat_all_tables", |scope, rows| tables(scope, rows, |_| true)),
    RowGenerator::live("pg_stat_user_tables", |scope, rows| tables(scope, rows, is_user)),
    RowGenerator::live("pg_stat_sys_tables", |scope, rows| tables(scope, rows, is_system)),
    RowGenerator::live("pg_statio_all_tables", |scope, rows| tables_io(scope, rows, |_| true)),
    RowGenerator::live("pg_statio_user_tables", |scope, rows| tables_io(scope, rows, is_user)),
    RowGenerator::live("pg_statio_sys_tables", |scope, rows| tables_io(scope, rows, is_system)),
    RowGenerator::live("pg_stat_all_indexes", |scope, rows| indexes(scope, rows, |_| true)),
    RowGenerator::live("pg_stat_user_indexes", |scope, rows| indexes(scope, rows, is_user)),
    RowGenerator::live("pg_stat_sys_indexes", |scope, rows| indexes(scope, rows, is_system)),
    RowGenerator::live("pg_statio_all_indexes", |scope, rows| indexes(scope, rows, |_| true)),
    RowGenerator::live("pg_statio_user_indexes", |scope, rows| indexes(scope, rows, is_user)),
    RowGenerator::live("pg_statio_sys_indexes", |scope, rows| indexes(scope, rows, is_system)),
    RowGenerator::live("pg_stat_xact_all_tables", |scope, rows| names(scope, rows, |_| true)),
    RowGenerator::live("pg_stat_xact_user_tables", |scope, rows| names(scope, rows, is_user)),
    RowGenerator::live("pg_stat_xact_sys_tables", |scope, rows| names(scope, rows, is_system)),
    RowGenerator::live("pg_stat_database", databases),
    RowGenerator::live("pg_locks", locks),
];

fn is_system(class: &Class) -> bool {
    class.is_system()
}

fn is_user(class: &Class) -> bool {
    !class.is_system()
}

fn kept<'a>(scope: &Scope<'a>, keep: fn(&Class) -> bool) -> impl Iterator<Item = &'a Class> {
    scope.objects.classes.iter().filter(move |class| class.kind == b'r' && keep(class))
}

/// Returns the values that identify a table in all these views.
fn identity(class: &Class) -> impl Iterator<Item = Cell> {
    [("relid", oid(class.oid)), ("schemaname", text(&class.schema)), ("relname", text(&class.name))]
        .into_iter()
}

fn tables(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, keep: fn(&Class) -> bool) {
    for class in kept(scope, keep) {
        let live = ("n_live_tup", int8(class.row_estimate().unwrap_or(0)));
        rows.push_counts(identity(class).chain([live]));
    }
}

/// Lists tables for the `pg_stat_xact_*` views, with all counters zero.
fn names(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, keep: fn(&Class) -> bool) {
    for class in kept(scope, keep) {
        rows.push_counts(identity(class));
    }
}

fn tables_io(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, keep: fn(&Class) -> bool) {
    let counters = ["heap_blks_read", "heap_blks_hit", "idx_blks_read", "idx_blks_hit"];
    for class in kept(scope, keep) {
        rows.push(identity(class).chain(counters.map(|name| (name, int8(0)))));
    }
}

fn indexes(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, keep: fn(&Class) -> bool) {
    for class in kept(scope, keep) {
        for index in class.indexes() {
            let own = [("indexrelid", oid(index.oid)), ("indexrelname", text(index.name))];
            rows.push_counts(identity(class).chain(own));
        }
    }
}

fn databases(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let activity = scope.state.activity();
    rows.push_counts([
        ("datid", oid(DATABASE_OID)),
        ("datname", text(&scope.settings.database)),
        ("numbackends", int4(scope.state.sessions().len())),
        ("xact_commit", int8(activity.committed)),
        ("xact_rollback", int8(activity.rolled_back)),
        ("sessions", int8(activity.sessions)),
        ("checksum_failures", Datum::Null),
    ]);
}

/// Lists the advisory locks, which are the only locks that `pg_locks` shows.
fn locks(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for lock in scope.state.advisory_locks() {
        rows.push([
            ("locktype", text("advisory")),
            ("database", oid(DATABASE_OID)),
            ("classid", oid(lock.key.class)),
            ("objid", oid(lock.key.object)),
            ("objsubid", Datum::Int2(lock.key.kind)),
            ("virtualtransaction", text(format!("{}/1", lock.pid))),
            ("pid", int4(lock.pid)),
            ("mode", text(if lock.shared { "ShareLock" } else { "ExclusiveLock" })),
            ("granted", bool(lock.granted)),
            ("fastpath", bool(false)),
        ]);
    }
}
