//! Roles and the database.

use rotabase_values::{Datum, PgType};

use crate::catalog::cell::{array, bool, int4, letter, oid, text, text_or_null, time};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::state::{BOOTSTRAP_ROLE, RoleRow, role_oid};
use crate::catalog::table::TableBuilder;
use crate::catalog::{acl_items, privileges};

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_roles", ROLE_WITH_SETTINGS, |scope, rows| {
        for role in scope.state.roles() {
            let mut row = cells(&role, text("********"));
            row.push(settings(&role.settings));
            rows.push_row(row);
        }
    }),
    RowGenerator::live("pg_authid", ROLE, |scope, rows| {
        for role in scope.state.roles() {
            rows.push_row(cells(&role, verifier(scope, &role)));
        }
    }),
    RowGenerator::live("pg_user", USER, |scope, rows| users(scope, rows, |_| text("********"))),
    RowGenerator::live("pg_shadow", USER, |scope, rows| {
        users(scope, rows, |it| verifier(scope, it));
    }),
    RowGenerator::live("pg_group", &["groname", "grosysid", "grolist"], groups),
    RowGenerator::live("pg_auth_members", MEMBERSHIP, memberships),
    RowGenerator::live("pg_db_role_setting", &["setdatabase", "setrole", "setconfig"], defaults),
    RowGenerator::live("pg_database", DATABASE, databases),
];

/// The columns of `pg_authid`: those of `pg_roles` without `rolconfig`.
const ROLE: &[&str] = ROLE_WITH_SETTINGS.split_at(ROLE_WITH_SETTINGS.len() - 1).0;

const ROLE_WITH_SETTINGS: &[&str] = &[
    "oid",
    "rolname",
    "rolsuper",
    "rolinherit",
    "rolcreaterole",
    "rolcreatedb",
    "rolcanlogin",
    "rolreplication",
    "rolconnlimit",
    "rolpassword",
    "rolbypassrls",
    "rolvaliduntil",
    "rolconfig",
];

/// Whether a role has a permission attribute. A superuser has all of them.
fn has(role: &RoleRow, attribute: &str) -> Datum {
    bool(role.superuser || role.attributes.contains(&attribute))
}

fn cells(role: &RoleRow, password: Datum) -> Vec<Datum> {
    vec![
        oid(role_oid(&role.name)),
        text(&role.name),
        bool(role.superuser),
        bool(!role.attributes.contains(&"NOINHERIT")),
        has(role, "CREATEROLE"),
        has(role, "CREATEDB"),
        bool(role.login),
        has(role, "REPLICATION"),
        role.connection_limit.map_or(int4(-1), int4),
        password,
        has(role, "BYPASSRLS"),
        time(role.valid_until),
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

const USER: &[&str] = &[
    "usename",
    "usesysid",
    "usecreatedb",
    "usesuper",
    "userepl",
    "usebypassrls",
    "passwd",
    "valuntil",
    "useconfig",
];

fn users(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, password: impl Fn(&RoleRow) -> Datum) {
    for role in scope.state.roles().into_iter().filter(|it| it.login) {
        rows.push([
            text(&role.name),
            oid(role_oid(&role.name)),
            has(&role, "CREATEDB"),
            bool(role.superuser),
            has(&role, "REPLICATION"),
            has(&role, "BYPASSRLS"),
            password(&role),
            time(role.valid_until),
            settings(&role.settings),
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
        rows.push([text(&group.name), oid(role_oid(&group.name)), members]);
    }
}

const MEMBERSHIP: &[&str] = &["roleid", "member", "grantor", "admin_option"];

fn memberships(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for role in scope.state.roles() {
        for (of, is_admin) in &role.member_of {
            rows.push([
                oid(role_oid(of)),
                oid(role_oid(&role.name)),
                oid(BOOTSTRAP_ROLE.1),
                bool(*is_admin),
            ]);
        }
    }
}

fn defaults(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let everybody = scope.state.session_defaults();
    if !everybody.is_empty() {
        rows.push([oid(0), oid(0), settings(&everybody)]);
    }
    for role in scope.state.roles().iter().filter(|role| !role.settings.is_empty()) {
        rows.push([oid(0), oid(role_oid(&role.name)), settings(&role.settings)]);
    }
}

/// The database's OID, regardless of the name that a client uses. Tools treat OIDs below 16384 as system databases.
pub(in crate::catalog) const DATABASE_OID: u32 = 32_768;

const DATABASE: &[&str] = &[
    "oid",
    "datname",
    "datdba",
    "encoding",
    "datlocprovider",
    "datallowconn",
    "datconnlimit",
    "dattablespace",
    "datcollate",
    "datctype",
    "datacl",
];

/// Lists the node's only database, under the name that the client connected to.
fn databases(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    rows.push([
        oid(DATABASE_OID),
        text(&scope.settings.database),
        oid(BOOTSTRAP_ROLE.1),
        int4(6),
        letter(b'c'),
        bool(true),
        int4(-1),
        oid(1663),
        text("C"),
        text("C.UTF-8"),
        acl_items::of_database(scope.objects),
    ]);
}
