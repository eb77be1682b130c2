//! Roles and the database.

use rotabase_values::{Datum, PgType};

use crate::catalog::cell::{array, bool, int4, letter, oid, text, text_or_null, time};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::state::{BOOTSTRAP_ROLE, RoleRow, role_oid};
use crate::catalog::table::{Cell, TableBuilder};
use crate::catalog::{acl_items, privileges};

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_roles", |scope, rows| {
        for role in scope.state.roles() {
            let config = ("rolconfig", settings(&role.settings));
            rows.push(cells(&role, text("********")).into_iter().chain([config]));
        }
    }),
    RowGenerator::live("pg_authid", |scope, rows| {
        for role in scope.state.roles() {
            rows.push(cells(&role, verifier(scope, &role)));
        }
    }),
    RowGenerator::live("pg_user", |scope, rows| users(scope, rows, |_| text("********"))),
    RowGenerator::live("pg_shadow", |scope, rows| {
        users(scope, rows, |it| verifier(scope, it));
    }),
    RowGenerator::live("pg_group", groups),
    RowGenerator::live("pg_auth_members", memberships),
    RowGenerator::live("pg_db_role_setting", defaults),
    RowGenerator::live("pg_database", databases),
];

/// Whether a role has a permission attribute. A superuser has all of them.
fn has(role: &RoleRow, attribute: &str) -> Datum {
    bool(role.superuser || role.attributes.contains(&attribute))
}

/// Returns a row of `pg_authid`, which `pg_roles` extends.
fn cells(role: &RoleRow, password: Datum) -> [Cell; 12] {
    [
        ("oid", oid(role_oid(&role.name))),
        ("rolname", text(&role.name)),
        ("rolsuper", bool(role.superuser)),
        ("rolinherit", bool(!role.attributes.contains(&"NOINHERIT"))),
        ("rolcreaterole", has(role, "CREATEROLE")),
        ("rolcreatedb", has(role, "CREATEDB")),
        ("rolcanlogin", bool(role.login)),
        ("rolreplication", has(role, "REPLICATION")),
        ("rolconnlimit", role.connection_limit.map_or(int4(-1), int4)),
        ("rolpassword", password),
        ("rolbypassrls", has(role, "BYPASSRLS")),
        ("rolvaliduntil", time(role.valid_until)),
    ]
}

/// Returns a role's password verifier, or null unless the current user is a superuser.
fn verifier(scope: &Scope<'_>, role: &RoleRow) -> Datum {
    let is_shown = privileges::is_superuser(scope.state, &scope.settings.user);
    text_or_null(role.verifier.as_ref().filter(|_| is_shown))
}

fn settings(settings: &[String]) -> Datum {
    if settings.is_empty() {
        return Datum::Null;
    }
    array(PgType::Text, settings.iter().map(text).collect())
}

fn users(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, password: impl Fn(&RoleRow) -> Datum) {
    for role in scope.state.roles().into_iter().filter(|it| it.login) {
        rows.push([
            ("usename", text(&role.name)),
            ("usesysid", oid(role_oid(&role.name))),
            ("usecreatedb", has(&role, "CREATEDB")),
            ("usesuper", bool(role.superuser)),
            ("userepl", has(&role, "REPLICATION")),
            ("usebypassrls", has(&role, "BYPASSRLS")),
            ("passwd", password(&role)),
            ("valuntil", time(role.valid_until)),
            ("useconfig", settings(&role.settings)),
        ]);
    }
}

/// Lists the roles that cannot log in, with their members.
fn groups(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let roles = scope.state.roles();
    for group in roles.iter().filter(|role| !role.login) {
        let is_member = |role: &&RoleRow| role.member_of.iter().any(|(of, _)| *of == group.name);
        let members = roles.iter().filter(is_member).map(|role| oid(role_oid(&role.name)));
        let members = array(PgType::Oid, members.collect());
        rows.push([
            ("groname", text(&group.name)),
            ("grosysid", oid(role_oid(&group.name))),
            ("grolist", members),
        ]);
    }
}

fn memberships(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for role in scope.state.roles() {
        for (of, is_admin) in &role.member_of {
            rows.push([
                ("roleid", oid(role_oid(of))),
                ("member", oid(role_oid(&role.name))),
                ("grantor", oid(BOOTSTRAP_ROLE.1)),
                ("admin_option", bool(*is_admin)),
            ]);
        }
    }
}

fn defaults(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let everybody = scope.state.session_defaults();
    if !everybody.is_empty() {
        rows.push([
            ("setdatabase", oid(0)),
            ("setrole", oid(0)),
            ("setconfig", settings(&everybody)),
        ]);
    }
    for role in scope.state.roles().iter().filter(|role| !role.settings.is_empty()) {
        rows.push([
            ("setdatabase", oid(0)),
            ("setrole", oid(role_oid(&role.name))),
            ("setconfig", settings(&role.settings)),
        ]);
    }
}

/// The database's OID, regardless of the name that a client uses. Tools treat OIDs below 16384 as system databases.
pub(in crate::catalog) const DATABASE_OID: u32 = 32_768;

/// Lists the node's only database, under the name that the client connected to.
fn databases(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    rows.push([
        ("oid", oid(DATABASE_OID)),
        ("datname", text(&scope.settings.database)),
        ("datdba", oid(BOOTSTRAP_ROLE.1)),
        ("encoding", int4(6)),
        ("datlocprovider", letter(b'c')),
        ("datallowconn", bool(true)),
        ("datconnlimit", int4(-1)),
        ("dattablespace", oid(1663)),
        ("datcollate", text("C")),
        ("datctype", text("C.UTF-8")),
        ("datacl", acl_items::of_database(scope.objects)),
    ]);
}
