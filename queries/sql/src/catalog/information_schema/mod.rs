//! The rows of `information_schema`, the SQL standard's description of tables, columns and keys.
//!
//! A role sees the relations on which it has any privilege. A superuser sees all of them.

mod columns;
mod constraints;
mod roles;
mod routines;
mod tables;

use rotabase_values::Datum;

use super::cell::text;
use super::generator::{RowGenerator, Scope};
use super::objects::Class;
use super::privileges::{self, TABLE_PRIVILEGES};

/// The row generators. A relation without one is empty.
pub(super) static GENERATORS: &[&[RowGenerator]] = &[
    columns::GENERATORS,
    constraints::GENERATORS,
    roles::GENERATORS,
    routines::GENERATORS,
    tables::GENERATORS,
];

/// Returns the database name, which the standard calls the catalog name.
fn database(scope: &Scope<'_>) -> Datum {
    text(&scope.settings.database)
}

/// Returns the relations on which the current user has any privilege.
fn visible<'a>(scope: &Scope<'a>) -> Vec<&'a Class> {
    let (state, objects, user) = (scope.state, scope.objects, &scope.settings.user);
    let superuser = privileges::is_superuser(state, user);
    let may = |class: &&Class| {
        let any = |privilege: &&str| privileges::allows(state, objects, user, class, privilege);
        superuser || TABLE_PRIVILEGES.iter().any(any)
    };
    objects.classes.iter().filter(may).collect()
}
