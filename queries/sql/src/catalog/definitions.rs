//! Generates the SQL definitions of objects, for functions such as `pg_get_indexdef`.

use rotabase_executor::names;
use rotabase_executor::relation::{ForeignKey, Index};
use rotabase_values::context::Settings;
use rotabase_values::{PgType, text};

use super::objects::{Class, ClassOrIndex, Objects};

/// Returns the `CREATE INDEX` statement of an index.
pub(crate) fn index(objects: &Objects, oid: u32) -> Option<String> {
    let Some(ClassOrIndex::Index(class, index)) = objects.found(oid) else { return None };
    let unique = if index.unique { "UNIQUE " } else { "" };
    let name = names::quote(index.name);
    let table = names::qualified(&class.schema, &class.name);
    let columns = columns(objects, class, &index.columns);
    Some(format!("CREATE {unique}INDEX {name} ON {table} USING btree ({columns})"))
}

/// Returns the quoted name of an index's column. `number` is 1-based.
pub(crate) fn index_column(objects: &Objects, oid: u32, number: usize) -> Option<String> {
    let Some(ClassOrIndex::Index(class, index)) = objects.found(oid) else { return None };
    let column = *index.columns.get(number.checked_sub(1)?)?;
    Some(names::quote(&objects.attributes(class)[column].name))
}

/// A primary or foreign key constraint, with its table.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Constraint<'a> {
    PrimaryKey(&'a Class, &'a Index),
    ForeignKey(&'a Class, &'a ForeignKey),
}

/// All constraints of all tables.
pub(crate) fn constraints(objects: &Objects) -> impl Iterator<Item = Constraint<'_>> {
    objects.classes.iter().flat_map(|class| {
        let primary = class.primary_key().map(|index| Constraint::PrimaryKey(class, index));
        let foreign = class.foreign_keys().iter().map(|key| Constraint::ForeignKey(class, key));
        primary.into_iter().chain(foreign)
    })
}

/// Returns a constraint's definition: the text that follows `ALTER TABLE ... ADD CONSTRAINT name`.
pub(crate) fn constraint(objects: &Objects, oid: u32, searched: &[String]) -> Option<String> {
    constraints(objects).find_map(|constraint| match constraint {
        Constraint::PrimaryKey(class, index) if index.oid == oid => {
            Some(format!("PRIMARY KEY ({})", columns(objects, class, &index.columns)))
        }
        Constraint::ForeignKey(class, key) if key.oid == oid => {
            let referenced = objects.public(key.table)?;
            Some(format!(
                "FOREIGN KEY ({}) REFERENCES {}({}) ON DELETE {}",
                columns(objects, class, &key.columns),
                shown_name(referenced, searched),
                columns(objects, referenced, &key.referenced),
                key.on_delete(),
            ))
        }
        _ => None,
    })
}

/// Returns a relation's name, schema-qualified unless its schema is on the search path.
fn shown_name(class: &Class, searched: &[String]) -> String {
    if searched.contains(&class.schema) {
        names::quote(&class.name)
    } else {
        names::qualified(&class.schema, &class.name)
    }
}

/// Returns a view's query. A projection or virtual table that appears as a view has no query, so it gets a comment and a
/// `SELECT` of its own columns. A dump could not restore that, and gets a query without rows.
pub(crate) fn view(objects: &Objects, class: &Class, searched: &[String]) -> String {
    if let Some(view) = class.view() {
        let query = objects.view_query(view, searched);
        let query = query.trim().trim_end_matches(';');
        if view.columns.is_empty() {
            return format!(" {query};");
        }
        // The view's column names are not part of its query, so apply them with an alias.
        let columns = names::list(view.columns.iter().map(String::as_str));
        return format!(" SELECT *\n   FROM ({query}) {}({columns});", names::quote(&view.name));
    }
    if objects.is_dump {
        let columns = objects.attributes(class).iter();
        let nulls: Vec<String> =
            columns.map(|it| format!("NULL::{} AS {}", it.ty, names::quote(&it.name))).collect();
        return format!(" SELECT {}\n  WHERE false;", nulls.join(", "));
    }
    let names = objects.attributes(class).iter().map(|column| column.name.as_str());
    let table = names::qualified(&class.schema, &class.name);
    let comment = "-- This view is built in. The server computes its rows without a query.";
    format!("{comment}\n SELECT {}\n   FROM {table};", names::list(names))
}

fn columns(objects: &Objects, class: &Class, places: &[usize]) -> String {
    let attributes = objects.attributes(class);
    names::list(places.iter().map(|place| attributes[*place].name.as_str()))
}

/// Formats a stored expression for a session. An interval constant follows the session's `IntervalStyle`.
pub(crate) fn expression(stored: &str, settings: &Settings) -> String {
    let constant = stored.strip_suffix("'::interval").and_then(|it| it.strip_prefix('\''));
    let context = text::ReadContext { settings, now: 0 };
    match constant.map(|it| text::read(PgType::Interval, it, &context)) {
        Some(Ok(value)) => {
            format!("'{}'::interval", text::to_string(&value, PgType::Interval, settings))
        }
        _ => stored.to_owned(),
    }
}
