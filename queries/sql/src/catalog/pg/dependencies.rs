//! The rows of `pg_depend`. Views depend on the relations that they query, and keys and indexes on their columns.

use std::collections::BTreeSet;

use super::{PG_CLASS, PG_CONSTRAINT, PG_NAMESPACE, PG_PROC, PG_REWRITE};
use crate::catalog::PUBLIC;
use crate::catalog::all_functions;
use crate::catalog::cell::{int4, letter, oid};
use crate::catalog::generator::RowGenerator;
use crate::catalog::objects::{Class, Objects};
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] =
    &[RowGenerator::of_names("pg_depend", dependencies)];

/// Generates all dependencies. As in PostgreSQL, a view's rule depends on the view and on the relations in its query.
fn dependencies(objects: &Objects, rows: &mut TableBuilder<'_>) {
    for class in objects.classes.iter().filter(|class| class.view().is_some()) {
        let rule = (PG_REWRITE, class.oid, None);
        depend(rows, rule, (PG_CLASS, class.oid, None), b'i');
        let named: BTreeSet<u32> = objects.view_dependencies(class).into_iter().collect();
        for relation in named {
            depend(rows, rule, (PG_CLASS, relation, None), b'n');
        }
    }
    // Give each function and procedure an internal dependency on the `public` schema, so that `pg_dump` omits it.
    let schema = (PG_NAMESPACE, objects.namespace_oid(PUBLIC), None);
    for function in all_functions().all().iter().filter(|it| it.schema == PUBLIC) {
        depend(rows, (PG_PROC, function.callee.oid(), None), schema, b'i');
    }
    for class in objects.classes.iter().filter(|class| class.schema == PUBLIC) {
        indexes(class, rows);
        foreign_keys(objects, class, rows);
    }
    super::extensions::members(objects, rows);
}

/// A catalog OID, an object OID and an optional 0-based column index.
type Object = (u32, u32, Option<usize>);

pub(super) fn depend(rows: &mut TableBuilder<'_>, object: Object, on: Object, how: u8) {
    let number = |place: Option<usize>| int4(place.map_or(0, |place| place + 1));
    rows.push([
        ("classid", oid(object.0)),
        ("objid", oid(object.1)),
        ("objsubid", number(object.2)),
        ("refclassid", oid(on.0)),
        ("refobjid", oid(on.1)),
        ("refobjsubid", number(on.2)),
        ("deptype", letter(how)),
    ]);
}

/// Adds the dependencies of a table's indexes. An ordinary index depends on its columns. For a primary key, the
/// constraint depends on the columns, and the index has an internal dependency on the constraint.
fn indexes(class: &Class, rows: &mut TableBuilder<'_>) {
    for index in class.indexes() {
        let of = if index.primary { PG_CONSTRAINT } else { PG_CLASS };
        for column in &index.columns {
            let column = (PG_CLASS, class.oid, Some(*column));
            depend(rows, (of, index.oid, None), column, b'a');
        }
        if index.primary {
            depend(rows, (PG_CLASS, index.oid, None), (of, index.oid, None), b'i');
        }
    }
}

/// A foreign key has an automatic dependency on its own columns, and a normal one on the referenced columns and their
/// index.
fn foreign_keys(objects: &Objects, class: &Class, rows: &mut TableBuilder<'_>) {
    for key in class.foreign_keys() {
        let Some(referenced) = objects.public(key.table) else { continue };
        let constraint = (PG_CONSTRAINT, key.oid, None);
        for column in &key.columns {
            depend(rows, constraint, (PG_CLASS, class.oid, Some(*column)), b'a');
        }
        for column in &key.referenced {
            depend(rows, constraint, (PG_CLASS, referenced.oid, Some(*column)), b'n');
        }
        if let Some(index) = referenced.primary_key() {
            depend(rows, constraint, (PG_CLASS, index.oid, None), b'n');
        }
    }
}
