//! Roles, privileges and character sets.

use rotabase_values::Datum;

use super::{database, visible};
use crate::catalog::cell::{text, yes_or_no};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::objects::Class;
use crate::catalog::privileges::{self, TABLE_PRIVILEGES};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("enabled_roles", &["role_name"], |scope, rows| {
        for role in privileges::effective_roles(scope.state, &scope.settings.user, true) {
            rows.push([text(role)]);
        }
    }),
    RowGenerator::live("applicable_roles", APPLICABLE_ROLE, |scope, rows| {
        applicable_roles(scope, rows, false);
    }),
    RowGenerator::live("administrable_role_authorizations", APPLICABLE_ROLE, |scope, rows| {
        applicable_roles(scope, rows, true);
    }),
    RowGenerator::live("character_sets", CHARACTER_SET, |scope, rows| {
        let database = || database(scope);
        rows.push([
            text("UTF8"),
            text("UCS"),
            text("UTF8"),
            database(),
            text("pg_catalog"),
            text("ucs_basic"),
        ]);
    }),
    RowGenerator::live("collations", COLLATION, |scope, rows| {
        for name in COLLATIONS {
            rows.push([database(scope), text("pg_catalog"), text(name), text("NO PAD")]);
        }
    }),
    RowGenerator::live("collation_character_set_applicability", APPLICABILITY, |scope, rows| {
        for name in COLLATIONS {
            rows.push([database(scope), text("pg_catalog"), text(name), text("UTF8")]);
        }
    }),
    RowGenerator::live("table_privileges", TABLE_PRIVILEGE, |scope, rows| {
        grants(scope, rows, true);
    }),
    RowGenerator::live("role_table_grants", TABLE_PRIVILEGE, |scope, rows| {
        grants(scope, rows, false);
    }),
    RowGenerator::live("column_privileges", COLUMN_PRIVILEGE, |scope, rows| {
        column_grants(scope, rows, true);
    }),
    RowGenerator::live("role_column_grants", COLUMN_PRIVILEGE, |scope, rows| {
        column_grants(scope, rows, false);
    }),
];

const APPLICABLE_ROLE: &[&str] = &["grantee", "role_name", "is_grantable"];

/// Lists the current user's direct and indirect role memberships. `administrable` keeps those with the admin option.
fn applicable_roles(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, administrable: bool) {
    let held = privileges::effective_roles(scope.state, &scope.settings.user, true);
    for role in scope.state.roles().iter().filter(|role| held.contains(&role.name)) {
        for (of, is_admin) in role.member_of.iter().filter(|it| it.1 || !administrable) {
            rows.push([text(&role.name), text(of), yes_or_no(*is_admin)]);
        }
    }
}

const COLLATIONS: [&str; 4] = ["default", "C", "POSIX", "ucs_basic"];
const COLLATION: &[&str] =
    &["collation_catalog", "collation_schema", "collation_name", "pad_attribute"];
const APPLICABILITY: &[&str] =
    &["collation_catalog", "collation_schema", "collation_name", "character_set_name"];
const CHARACTER_SET: &[&str] = &[
    "character_set_name",
    "character_repertoire",
    "form_of_use",
    "default_collate_catalog",
    "default_collate_schema",
    "default_collate_name",
];
const TABLE_PRIVILEGE: &[&str] = &[
    "grantor",
    "grantee",
    "table_catalog",
    "table_schema",
    "table_name",
    "privilege_type",
    "is_grantable",
    "with_hierarchy",
];
const COLUMN_PRIVILEGE: &[&str] = &[
    "grantor",
    "grantee",
    "table_catalog",
    "table_schema",
    "table_name",
    "column_name",
    "privilege_type",
    "is_grantable",
];

/// Returns the (grantor, grantee, privilege, grantable) entries on a relation that the current user may see. The owner has every
/// applicable privilege. Grants to PUBLIC are included only if `everyone` is true.
fn privileges_on(
    scope: &Scope<'_>,
    class: &Class,
    everyone: bool,
) -> Vec<(String, String, &'static str, bool)> {
    let mut found = Vec::new();
    let roles = scope.state.roles();
    let owner = roles.iter().find(|role| crate::catalog::role_oid(&role.name) == class.owner);
    let owner = owner.map_or(BOOTSTRAP_ROLE.0, |role| &role.name);
    for privilege in TABLE_PRIVILEGES {
        if privilege == "SELECT" || class.is_writable() {
            found.push((owner.to_owned(), owner.to_owned(), privilege, true));
        }
    }
    if everyone && class.is_system() {
        found.push((owner.to_owned(), "PUBLIC".to_owned(), "SELECT", false));
    }
    for grant in scope.objects.grants_on(class) {
        let to_everyone = grant.role == "public";
        if everyone || !to_everyone {
            let grantee = if to_everyone { "PUBLIC" } else { &grant.role };
            let grantor = grant.grantor.as_deref().unwrap_or(owner).to_owned();
            found.push((grantor, grantee.to_owned(), grant.privilege, grant.is_grantable));
        }
    }
    let user = &scope.settings.user;
    let superuser = privileges::is_superuser(scope.state, user);
    let held = privileges::effective_roles(scope.state, user, true);
    found.retain(|(grantor, grantee, _, _)| {
        superuser || held.contains(grantor) || held.contains(grantee) || grantee == "PUBLIC"
    });
    found
}

fn grants(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, everyone: bool) {
    for class in visible(scope) {
        for (grantor, grantee, privilege, grantable) in privileges_on(scope, class, everyone) {
            rows.push([
                text(&grantor),
                text(grantee),
                database(scope),
                text(&class.schema),
                text(&class.name),
                text(privilege),
                yes_or_no(grantable),
                yes_or_no(privilege == "SELECT"),
            ]);
        }
    }
}

fn column_grants(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, everyone: bool) {
    for class in visible(scope) {
        for (grantor, grantee, privilege, grantable) in privileges_on(scope, class, everyone) {
            if matches!(privilege, "DELETE" | "TRUNCATE") {
                continue;
            }
            for column in scope.objects.attributes(class) {
                let row: [Datum; 8] = [
                    text(&grantor),
                    text(&grantee),
                    database(scope),
                    text(&class.schema),
                    text(&class.name),
                    text(&column.name),
                    text(privilege),
                    yes_or_no(grantable),
                ];
                rows.push(row);
            }
        }
    }
}
