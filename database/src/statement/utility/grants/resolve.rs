//! Resolves the names in a GRANT or REVOKE, and turns the parts that cannot take effect into warnings.

use std::collections::BTreeSet;

use rotabase_queries::catalog::{Entry, PUBLIC, needs_grant_on_legs, needs_no_grant};
use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::sql::{self, Grant, GrantObjects, pgbench_hint};

use super::change::{Action, GrantChange};
use crate::node::roles::Privilege::{
    Connect, Create, Delete, Insert, Select, Temporary, Truncate, Update, Usage,
};
use crate::node::roles::{AclObject, PUBLIC_ROLE, Privilege};
use crate::node::{DATABASE_NAME, is_database_name};
use crate::statement::utility::roles::role_name;
use crate::transaction::StatementContext;

/// Returns the change that a statement makes, and its warnings.
pub(super) fn resolve(
    context: &StatementContext,
    grant: &Grant,
) -> Result<(GrantChange, Vec<SqlError>)> {
    let mut resolver = Resolver { context, grant, warnings: Vec::new() };
    let (targets, privileges) = (resolver.targets()?, resolver.privileges()?);
    let grantees: Vec<String> = grant.roles.iter().map(|name| role_name(context, name)).collect();
    let built_in = &context.database.shared().base;
    let is_built_in = |target: &&AclObject| match target {
        AclObject::Relation(name) => built_in.find(Some(PUBLIC), name, &[]).is_some(),
        _ => false,
    };
    let change = GrantChange {
        action: resolver.action(&grantees)?,
        user: context.names.user().to_owned(),
        built_in: targets.iter().filter(is_built_in).cloned().collect(),
        targets,
        privileges,
        grantees,
    };
    Ok((change, resolver.warnings))
}

struct Resolver<'a> {
    context: &'a StatementContext,
    grant: &'a Grant,
    warnings: Vec<SqlError>,
}

impl Resolver<'_> {
    fn verb(&self) -> &'static str {
        if self.grant.grant { "GRANT" } else { "REVOKE" }
    }

    /// Warns that a valid `part` of the statement has no effect.
    fn warn(&mut self, part: &str, reason: &str) {
        let message = format!("{} {part} has no effect", self.verb());
        self.warnings.push(SqlError::new(SqlState::WARNING, message).with_detail(reason));
    }

    fn action(&mut self, grantees: &[String]) -> Result<Action> {
        let Grant { grant, grant_option, cascade, .. } = *self.grant;
        if !grant {
            return Ok(Action::Revoke { only_option: grant_option, cascade });
        }
        if grant_option && grantees.iter().any(|it| it == PUBLIC_ROLE) {
            bail!(INVALID_GRANT_OPERATION, "grant options can only be granted to roles");
        }
        Ok(Action::Grant { with_option: grant_option })
    }

    fn privileges(&mut self) -> Result<BTreeSet<Privilege>> {
        let (kind, valid) = privileges_on(&self.grant.objects);
        let Some(named) = &self.grant.privileges else {
            // DELETE implies TRUNCATE, so only REVOKE ALL must name it.
            let all = valid.iter().copied();
            return Ok(all.filter(|it| *it != Truncate || !self.grant.grant).collect());
        };

        let mut privileges = BTreeSet::new();
        for privilege in named {
            let keyword = privilege.keyword();
            let is_unused =
                matches!(privilege, sql::Privilege::References | sql::Privilege::Trigger);
            match Privilege::from_sql(*privilege).filter(|it| valid.contains(it)) {
                Some(privilege) => _ = privileges.insert(privilege),
                None if is_unused && valid.contains(&Select) => {
                    self.warn(keyword, "No role can create foreign keys or triggers.");
                }
                None => {
                    bail!(INVALID_GRANT_OPERATION, "invalid privilege type {keyword} for {kind}")
                }
            }
        }

        let is_database = matches!(self.grant.objects, GrantObjects::Databases(_));
        if self.grant.grant && is_database && privileges.contains(&Create) {
            let reason = "No role can create schemas. CREATE VIEW needs CREATE on schema public.";
            self.warn("CREATE ON DATABASE", reason);
        }

        Ok(privileges)
    }

    fn targets(&mut self) -> Result<BTreeSet<AclObject>> {
        let mut targets = BTreeSet::new();
        match &self.grant.objects {
            GrantObjects::Tables(tables) => {
                for (schema, name) in tables {
                    targets.extend(self.relation(schema.as_deref(), name)?);
                }
            }
            GrantObjects::AllTablesInSchemas(schemas) => {
                let (catalog, _) = self.context.names.catalog();
                for schema in schemas {
                    self.is_public_schema(schema, "on the system relations of")?;
                    targets.extend(catalog.entries(schema).filter_map(restricted));
                }
            }
            GrantObjects::Schemas(schemas) => {
                for schema in schemas {
                    if self.is_public_schema(schema, "on")? {
                        targets.insert(AclObject::Schema);
                    }
                }
            }
            GrantObjects::Databases(names) => {
                for name in names {
                    if self.is_the_database(name)? {
                        targets.insert(AclObject::Database);
                    }
                }
            }
        }

        Ok(targets)
    }

    fn relation(&mut self, schema: Option<&str>, name: &str) -> Result<Option<AclObject>> {
        let (catalog, _) = self.context.names.catalog_with_temporary();
        let settings = self.context.settings.shared();
        let entry = catalog.find(schema, name, &settings.search_path).ok_or_else(|| SqlError {
            hint: pgbench_hint(name),
            ..error!(UNDEFINED_TABLE, "relation \"{name}\" does not exist")
        })?;
        if entry.is_temporary() {
            let message = format!("privileges on temporary relation \"{name}\" are not supported");
            return Err(SqlError::unsupported(message)
                .with_detail("Every role of its session can use it, and no other session can."));
        }
        let (target, part) = (restricted(entry), format!("on \"{name}\""));
        if needs_grant_on_legs(name) && entry.is_built_in() {
            self.warn(&part, "The SELECT privilege on legs allows reading this relation.");
        } else if target.is_none() {
            self.warn(&part, "The privileges on relations outside schema public are fixed.");
        } else if !self.grant.grant && needs_no_grant(name) && matches!(entry, Entry::Relation(_)) {
            self.warn(&part, "Every role can read this relation.");
        } else if self.grants_writes() && is_read_only(entry) {
            let warning = error!(WARNING, "relation \"{name}\" is read-only");
            self.warnings
                .push(warning.with_detail("The privileges are stored, but allow no writes."));
        }
        Ok(target)
    }

    /// Returns whether the statement grants a privilege to write by its name, and not as part of ALL.
    fn grants_writes(&self) -> bool {
        let mut named = self.grant.privileges.iter().flatten().copied().map(Privilege::from_sql);
        self.grant.grant && named.any(|it| matches!(it, Some(Insert | Update | Delete | Truncate)))
    }

    /// Returns whether `name` is the only schema that has grants, and warns of a system schema.
    fn is_public_schema(&mut self, name: &str, preposition: &str) -> Result<bool> {
        if !self.context.names.catalog().0.has_schema(name) {
            let error = error!(INVALID_SCHEMA_NAME, "schema \"{name}\" does not exist");
            return Err(error.with_hint("The schedule and all views are in schema public."));
        }
        if name != PUBLIC {
            let reason = "Every role can read the system schemas, and no role can change them.";
            self.warn(&format!("{preposition} schema \"{name}\""), reason);
        }
        Ok(name == PUBLIC)
    }

    /// Returns whether `name` is the database's own name, and warns of an alias. Scripts for PostgreSQL revoke CONNECT on
    /// its maintenance databases, whose names are aliases here. That must not lock every role out.
    fn is_the_database(&mut self, name: &str) -> Result<bool> {
        let fact = format!("This server has one database: \"{DATABASE_NAME}\".");
        if !is_database_name(name) {
            let error = error!(INVALID_CATALOG_NAME, "database \"{name}\" does not exist");
            return Err(error.with_hint(fact));
        }
        if name != DATABASE_NAME {
            let verb = self.verb();
            let warning = sql::no_effect(&format!("{verb} on the alias \"{name}\""), &fact);
            self.warnings.push(warning.with_hint(format!(
                "Use {verb} ... ON DATABASE {DATABASE_NAME}, which also applies to its aliases."
            )));
        }
        Ok(name == DATABASE_NAME)
    }
}

/// Returns the kind of a statement's objects, and the privileges that this kind has.
pub(super) fn privileges_on(objects: &GrantObjects) -> (&'static str, &'static [Privilege]) {
    match objects {
        GrantObjects::Databases(_) => ("database", &[Create, Connect, Temporary]),
        GrantObjects::Schemas(_) => ("schema", &[Create, Usage]),
        _ => ("table", &[Select, Insert, Update, Delete, Truncate]),
    }
}

/// Returns the object that has a relation's grants. Grants are stored by name, so most relations outside schema `public`
/// have none: a grant on `rotabase.sessions` must not apply to a view named `sessions`.
fn restricted(entry: &Entry) -> Option<AclObject> {
    if needs_grant_on_legs(entry.name()) && entry.is_built_in() {
        return None;
    }

    let shows_schedule = matches!(entry, Entry::Relation(it) if it.schema().read_as.is_some());
    (shows_schedule || entry.schema() == PUBLIC)
        .then(|| AclObject::Relation(entry.name().to_owned()))
}

/// Returns whether no privilege allows a write to a relation. Those on `scenarios` allow its procedures.
fn is_read_only(entry: &Entry) -> bool {
    match entry {
        Entry::View(_) => true,
        Entry::Relation(it) => sql::dump::is_read_only(it.schema()) && entry.name() != "scenarios",
    }
}
