//! Binds `DROP VIEW`, and `CREATE` and `DROP` of objects that the fixed schema does not let users create or drop.
//!
//! A statement that `IF EXISTS` or `IF NOT EXISTS` turns into a no-op succeeds with PostgreSQL's notice. One that would
//! have to create or drop such an object fails.

use rotabase_executor::relation::RelationKind;
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error};
use sqlparser::ast;

use super::binder::Binder;
use super::names::dotted_parts;
use crate::bound::{Bound, Skipped};
use crate::catalog::{Entry, PG_CATALOG, PUBLIC};
use crate::pgbench::pgbench_hint;
use crate::statement::{Definition, DefinitionNode, DroppedFunction, ObjectClass, ObjectKind};
use crate::utility::Utility;

/// The extensions that count as installed. Scripts for PostgreSQL refer to them.
const EXTENSIONS: [&str; 2] = ["pg_stat_statements", "plpgsql"];

/// An optional schema and an object name.
pub(super) type Name<'a> = (Option<&'a str>, &'a str);

impl Binder<'_> {
    pub(super) fn bind_definition(&self, node: &DefinitionNode) -> Result<Bound> {
        let DefinitionNode { kind, conditional, definition, refusal } = node;
        let mut notices = Vec::new();
        let mut skip = |reason: SqlError| skipped(reason, *conditional, &mut notices);
        let tag = match definition {
            Definition::Create { name, table } => {
                match self.existing(kind, name, table.as_ref())? {
                    Some(reason) => skip(reason)?,
                    None => return Err(refusal.clone()),
                }
                kind.create
            }
            Definition::Drop { names, cascade } => {
                let (is_table, mut dropped) = (kind.noun == "table", Vec::new());
                for name in names {
                    let name = self.name_parts(name)?;
                    match (self.missing(kind, name)?, self.find_temporary(name)) {
                        (Some(reason), _) => skip(reason)?,
                        (None, Some(table)) if is_table => dropped.push(table),
                        (None, _) => return Err(refusal.clone()),
                    }
                }
                if is_table {
                    return self.bind_temporary_drop(kind.drop, &dropped, *cascade, notices);
                }
                kind.drop
            }
            Definition::DropOfTable { name, table } => {
                skip(self.missing_of_table(kind, name, table, *conditional))?;
                kind.drop
            }
            Definition::DropFunctions(functions) => {
                for function in functions {
                    skip(self.missing_function(kind, function, *conditional)?)?;
                }
                kind.drop
            }
        };
        Ok(Bound::Skipped(Skipped { tag, notices, rest: None }))
    }

    /// Binds `DROP VIEW`. A missing view is a notice with `IF EXISTS` and otherwise an error. A built-in view is an
    /// error, unless `IF EXISTS` can mean a user's view of that name. The result drops the remaining views.
    pub(super) fn bind_drop_view(
        &self,
        views: &[(Option<String>, String)],
        if_exists: bool,
        cascade: bool,
    ) -> Result<Bound> {
        const VIEW: ObjectKind = ObjectKind {
            create: "CREATE VIEW",
            drop: "DROP VIEW",
            noun: "view",
            class: ObjectClass::Relation,
            missing: SqlState::UNDEFINED_TABLE,
        };
        let (mut notices, mut left) = (Vec::new(), Vec::new());
        for (schema, name) in views {
            match self.missing(&VIEW, (schema.as_deref(), name))? {
                Some(reason) => skipped(reason, if_exists, &mut notices)?,
                None if if_exists && self.can_be_shadowed((schema.as_deref(), name)) => {
                    notices.push(error!(
                        SUCCESSFUL_COMPLETION,
                        "view \"{name}\" is built in, skipping"
                    ));
                }
                None if self.is_built_in((schema.as_deref(), name)) => {
                    bail!(
                        DEPENDENT_OBJECTS_STILL_EXIST,
                        "cannot drop view {name} because it is required by the database system"
                    );
                }
                None => left.push((schema.clone(), name.clone())),
            }
        }
        let temporary: Vec<Entry> = left
            .iter()
            .filter_map(|(schema, name)| self.find_temporary((schema.as_deref(), name)))
            .collect();
        // Dropping nothing is no write, so a script can replace its temporary view on a replica too.
        if temporary.len() == left.len() {
            return self.bind_temporary_drop(VIEW.drop, &temporary, cascade, notices);
        }
        let rest = Utility::DropView { views: left, if_exists, cascade };
        Ok(Bound::Skipped(Skipped { tag: VIEW.drop, notices, rest: Some(rest) }))
    }

    /// Returns the "already exists" error for an object to be created, or `None` if the object does not exist. Fails
    /// for errors that `IF NOT EXISTS` does not suppress, such as a missing schema or a reserved name.
    fn existing(
        &self,
        kind: &ObjectKind,
        name: &ast::ObjectName,
        table: Option<&ast::ObjectName>,
    ) -> Result<Option<SqlError>> {
        let (schema, own) = self.name_parts(name)?;
        let there = |state, what: &str| {
            Some(SqlError::new(state, format!("{what} \"{own}\" already exists")))
        };
        let target = schema.unwrap_or(PUBLIC);
        match kind.class {
            ObjectClass::Schema if own.starts_with("pg_") => {
                Err(error!(RESERVED_NAME, "unacceptable schema name \"{own}\"")
                    .with_detail("The prefix \"pg_\" is reserved for system schemas."))
            }
            ObjectClass::Schema if self.catalog.has_schema(own) => {
                Ok(there(SqlState::DUPLICATE_SCHEMA, "schema"))
            }
            ObjectClass::Extension if EXTENSIONS.contains(&own) => {
                Ok(there(SqlState::DUPLICATE_OBJECT, "extension"))
            }
            ObjectClass::Extension => {
                Err(SqlError::unsupported(format!("extension \"{own}\" is not available"))
                    .with_hint("All available functions are built in."))
            }
            ObjectClass::Relation | ObjectClass::Type => {
                if !self.catalog.has_schema(target) {
                    return Err(no_schema(target).at(self.text.at_name(name)));
                }
                if let Some(table) = table {
                    let found = self.find_entry(table);
                    found.map_err(|error| SqlError { position: None, ..error })?;
                }
                let is_there = self.relation_kind((Some(target), own)).is_some();
                Ok(match kind.class {
                    _ if !is_there => None,
                    ObjectClass::Type => there(SqlState::DUPLICATE_OBJECT, "type"),
                    _ => there(SqlState::DUPLICATE_TABLE, "relation"),
                })
            }
            _ => Ok(None),
        }
    }

    /// Returns the "does not exist" error for an object to be dropped, or `None` if the object exists. Fails for errors
    /// that `IF EXISTS` does not suppress: the relation is of another kind, or the type is built in or a row type.
    fn missing(&self, kind: &ObjectKind, (schema, own): Name<'_>) -> Result<Option<SqlError>> {
        let missing = || {
            let message = format!("{} \"{own}\" does not exist", kind.noun);
            Some(SqlError { hint: pgbench_hint(own), ..SqlError::new(kind.missing, message) })
        };
        if let Some(schema) = schema.filter(|schema| !self.catalog.has_schema(schema)) {
            return Ok(Some(no_schema(schema)));
        }
        Ok(match kind.class {
            ObjectClass::Schema if self.catalog.has_schema(own) => None,
            ObjectClass::Extension if EXTENSIONS.contains(&own) => None,
            ObjectClass::Relation => match self.relation_kind((schema, own)) {
                None => missing(),
                Some(found) if found == kind.noun => None,
                Some(found) => return Err(wrong_kind(own, kind.noun, found)),
            },
            ObjectClass::Type => {
                let built_in = PgType::from_name(own)
                    .filter(|_| schema.is_none_or(|schema| schema == PG_CATALOG));
                if let Some(ty) = built_in {
                    bail!(
                        DEPENDENT_OBJECTS_STILL_EXIST,
                        "cannot drop type {ty} because it is required by the database system"
                    );
                }
                if let Some(relation) =
                    self.relation_kind((schema, own)).filter(|it| *it != "index")
                {
                    let message =
                        format!("cannot drop type {own} because {relation} {own} requires it");
                    return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
                        .with_hint(format!("You can drop {relation} {own} instead.")));
                }
                missing()
            }
            _ => missing(),
        })
    }

    /// Returns "table", "view" or "index" for the relation with this name, or `None` if there is none. Every read-only
    /// relation counts as a view here, even one that `pg_class` shows as a table.
    pub(super) fn relation_kind(&self, (schema, name): Name<'_>) -> Option<&'static str> {
        let path = &self.settings.search_path;
        if let Some(entry) = self.catalog.find(schema, name, path) {
            return Some(match entry {
                Entry::Relation(it) if it.schema().kind == RelationKind::Table => "table",
                Entry::Relation(_) | Entry::View(_) => "view",
            });
        }
        let mut schemas = self.catalog.schemas().filter(|it| match schema {
            Some(schema) => schema == *it,
            None => path.iter().any(|searched| searched == it),
        });
        let has_index = |entry: &Entry| match entry {
            Entry::Relation(it) => it.schema().indexes.iter().any(|index| index.name == name),
            Entry::View(_) => false,
        };
        schemas.any(|schema| self.catalog.entries(schema).any(has_index)).then_some("index")
    }

    /// Splits a name into its optional schema and the object name. A database in front must be the current one.
    pub(super) fn name_parts<'n>(&self, name: &'n ast::ObjectName) -> Result<Name<'n>> {
        let parts = dotted_parts(name);
        match parts.as_slice() {
            [name] => Ok((None, name)),
            [schema, name] => Ok((Some(schema), name)),
            [database, schema, name] if *database == self.settings.database => {
                Ok((Some(schema), name))
            }
            _ => Err(SqlError::unsupported(format!(
                "cross-database references are not implemented: {}",
                parts.join(".")
            ))),
        }
    }

    /// Whether the name denotes a built-in relation, but a user's view can have it too.
    fn can_be_shadowed(&self, (schema, name): Name<'_>) -> bool {
        let entry = self.catalog.find(schema, name, &self.settings.search_path);
        matches!(entry, Some(Entry::Relation(it)) if it.can_be_shadowed())
    }

    fn is_built_in(&self, (schema, name): Name<'_>) -> bool {
        let entry = self.catalog.find(schema, name, &self.settings.search_path);
        entry.is_some_and(Entry::is_built_in)
    }

    /// Returns the "does not exist" error for a trigger, rule or policy, or for its table if that is missing.
    fn missing_of_table(
        &self,
        kind: &ObjectKind,
        name: &str,
        table: &ast::ObjectName,
        conditional: bool,
    ) -> SqlError {
        let entry = match self.find_entry(table) {
            Ok(entry) => entry,
            Err(error) => return SqlError { position: None, ..error },
        };
        let of = if conditional || kind.noun == "rule" { "relation" } else { "table" };
        let (noun, table) = (kind.noun, entry.name());
        SqlError::new(
            kind.missing,
            format!("{noun} \"{name}\" for {of} \"{table}\" does not exist"),
        )
    }

    /// Returns the "does not exist" error for a function to be dropped, or for its schema or an argument type if that
    /// is missing. Fails if a built-in function with any signature has this name.
    fn missing_function(
        &self,
        kind: &ObjectKind,
        function: &DroppedFunction,
        conditional: bool,
    ) -> Result<SqlError> {
        let (schema, name) = self.name_parts(&function.name)?;
        if let Some(schema) = schema.filter(|schema| !self.catalog.has_schema(schema)) {
            return Ok(no_schema(schema));
        }
        if !self.catalog.functions().named(name).is_empty() {
            bail!(
                DEPENDENT_OBJECTS_STILL_EXIST,
                "cannot drop function {name} because it is required by the database system"
            );
        }
        let mut types = Vec::new();
        for argument in function.arguments.iter().flatten() {
            match self.data_type(&argument.ty) {
                Ok((ty, _)) if !conditional => types.push(ty.to_string()),
                Ok((ty, _)) if argument.named => types.push(ty.typname().to_owned()),
                Ok((ty, _)) => types.push(format!("pg_catalog.{}", ty.typname())),
                Err(error) => return Ok(SqlError { position: None, ..error }),
            }
        }
        let noun = if kind.noun == "routine" && !conditional { "function" } else { kind.noun };
        let message = match &function.arguments {
            None if !conditional => format!("could not find a {} named \"{name}\"", kind.noun),
            _ => {
                let comma = if conditional { "," } else { ", " };
                format!("{noun} {name}({}) does not exist", types.join(comma))
            }
        };
        Ok(SqlError::new(kind.missing, message))
    }
}

/// Adds `reason` to `notices` as a "skipping" notice if `allowed`. Otherwise returns it as an error.
fn skipped(reason: SqlError, allowed: bool, notices: &mut Vec<SqlError>) -> Result<()> {
    if !allowed {
        return Err(reason);
    }
    // As in PostgreSQL, an "already exists" notice keeps its SQLSTATE, and a "does not exist" notice has 00000.
    let exists = matches!(
        reason.state,
        SqlState::DUPLICATE_SCHEMA | SqlState::DUPLICATE_OBJECT | SqlState::DUPLICATE_TABLE
    );
    let state = if exists { reason.state } else { SqlState::SUCCESSFUL_COMPLETION };
    notices.push(SqlError::new(state, format!("{}, skipping", reason.message)));
    Ok(())
}

/// Returns the error for a missing schema (SQLSTATE 3F000).
pub(super) fn no_schema(name: &str) -> SqlError {
    error!(INVALID_SCHEMA_NAME, "schema \"{name}\" does not exist")
}

/// Returns the error for dropping a relation as the wrong kind, such as `DROP TABLE` of a view.
fn wrong_kind(name: &str, wanted: &str, found: &str) -> SqlError {
    let article = |noun: &str| if noun.starts_with('i') { "an" } else { "a" };
    let message = format!("\"{name}\" is not {} {wanted}", article(wanted));
    let hint =
        format!("Use DROP {} to remove {} {found}.", found.to_ascii_uppercase(), article(found));
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).with_hint(hint)
}
