//! Roles, privileges and character sets.

use super::{database, visible};
use crate::catalog::cell::{text, yes_or_no};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::objects::Class;
use crate::catalog::privileges::{self, TABLE_PRIVILEGES};
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("enabled_roles", |scope, rows| {
        for role in privileges::effective_roles(scope.state, &scope.settings.user, true) {
            rows.push([("role_name", text(role))]);
        }
    }),
    RowGenerator::live("applicable_roles", |scope, rows| {
        applicable_roles(scope, rows, false);
    }),
    RowGenerator::live("administrable_role_authorizations", |scope, rows| {
        applicable_roles(scope, rows, true);
    }),
    RowGenerator::live("character_sets", |scope, rows| {
        rows.push([
            ("character_set_name", text("UTF8")),
            ("character_repertoire", text("UCS")),
            ("form_of_use", text("UTF8")),
            ("default_collate_catalog", database(scope)),
            ("default_collate_schema", text("pg_catalog")),
            ("default_collate_name", text("ucs_basic")),
        ]);
    }),
    RowGenerator::live("collations", |scope, rows| {
        for name in COLLATIONS {
            rows.push([
                ("collation_catalog", database(scope)),
                ("collation_schema", text("pg_catalog")),
                ("collation_name", text(name)),
                ("pad_attribute", text("NO PAD")),
            ]);
        }
    }),
    RowGenerator::live("collation_character_set_applicability", |scope, rows| {
        for name in COLLATIONS {
            rows.push([
                ("collation_catalog", database(scope)),
                ("collation_schema", text("pg_catalog")),
                ("collation_name", text(name)),
                ("character_set_name", text("UTF8")),
            ]);
        }
    }),
    RowGenerator::live("table_privileges", |scope, rows| {
        grants(scope, rows, true);
    }),
    RowGenerator::live("role_table_grants", |scope, rows| {
        grants(scope, rows, false);
    }),
    RowGenerator::live("column_privileges", |scope, rows| {
        column_grants(scope, rows, true);
    }),
    RowGenerator::live("role_column_grants", |scope, rows| {
        column_grants(scope, rows, false);
    }),
];

/// Lists the current user's direct and indirect role memberships. `administrable` keeps those with the admin option.
fn applicable_roles(scope: &Scope<'_>, rows: &mut TableBuilder<'_>, administrable: bool) {
    let held = privileges::effective_roles(scope.state, &scope.settings.user, true);
    for role in scope.state.roles().iter().filter(|role| held.contains(&role.name)) {
        for (of, is_admin) in role.member_of.iter().filter(|it| it.1 || !administrable) {
            rows.push([
                ("grantee", text(&role.name)),
                ("role_name", text(of)),
                ("is_grantable", yes_or_no(*is_admin)),
            ]);
        }
    }
}

const COLLATIONS: [&str; 4] = ["default", "C", "POSIX", "ucs_basic"];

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
                ("grantor", text(&grantor)),
                ("grantee", text(grantee)),
                ("table_catalog", database(scope)),
                ("table_schema", text(&class.schema)),
                ("table_name", text(&class.name)),
                ("privilege_type", text(privilege)),
                ("is_grantable", yes_or_no(grantable)),
                ("with_hierarchy", yes_or_no(privilege == "SELECT")),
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
                rows.push([
                    ("grantor", text(&grantor)),
                    ("grantee", text(&grantee)),
                    ("table_catalog", database(scope)),
                    ("table_schema", text(&class.schema)),
                    ("table_name", text(&class.name)),
                    ("column_name", text(&column.name)),
                    ("privilege_type", text(privilege)),
                    ("is_grantable", yes_or_no(grantable)),
                ]);
            }
        }
    }
}
