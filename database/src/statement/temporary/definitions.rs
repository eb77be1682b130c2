//! Creates, truncates and drops temporary relations.

use std::sync::Arc;

use rotabase_queries::catalog::{Entry, View};
use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::relation::{Relation as _, RelationSchema};
use rotabase_queries::sql::{
    self, Bound, CreateTable, CreateTemporaryView, OnCommit, TemporaryStatement,
};
use rotabase_queries::temporary::{TableRows, TemporaryTable};
use rotabase_queries::types::Datum;
use rotabase_raft::offload;

use super::rows::initial_rows;
use crate::state::roles::Privilege;
use crate::state::session::api::{Execution, Severity};
use crate::state::session::bound::BoundStatement;
use crate::state::session::running;
use crate::state::session::temporary::TemporaryRelation;
use crate::transaction::Access;

/// The maximum number of temporary tables and views in a session.
const RELATIONS_MAX: usize = 1000;
/// The estimated memory of a column's definition, with its rows in the system catalog.
const COLUMN_BYTES: usize = 2048;
/// The estimated memory of a bound default for each byte of its text.
const BYTES_PER_DEFAULT_BYTE: usize = 64;

/// Executes a CREATE or a DROP.
pub(super) async fn define(
    access: &mut Access,
    bound: &BoundStatement,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    let tag = bound.bound.tag();
    check_not_read_only(access, tag)?;
    match &bound.bound {
        Bound::Temporary(TemporaryStatement::CreateTable(create)) => {
            return create_table(access, create, bound, statement, parameters)
                .await
                .map(Execution::Done);
        }
        Bound::Temporary(TemporaryStatement::CreateView(create)) => create_view(access, create)?,
        Bound::Temporary(TemporaryStatement::Drop { names, notices, .. }) => {
            access.notices.add_all(notices);
            access.change_temporary(|schema| schema.remove(names));
        }
        _ => return Err(SqlError::internal("statement defines no temporary relation")),
    }
    Ok(Execution::Done(tag.to_owned()))
}

/// Removes all rows of a table.
pub(crate) fn truncate(access: &mut Access, table: &RelationSchema) -> Result<()> {
    check_not_read_only(access, "TRUNCATE TABLE")?;
    access.change_temporary(|schema| schema.rows.set(table.oid, TableRows::default()));
    Ok(())
}

/// Fails with 25006 in a read-only transaction, as PostgreSQL does. A replica is exempt, because it has no other kind.
fn check_not_read_only(access: &Access, command: &str) -> Result<()> {
    let open = access.transaction.open();
    let is_read_only =
        open.map_or_else(|| access.settings.is_read_only(), |txn| txn.modes.read_only);
    if is_read_only && access.database.replica().is_none() {
        bail!(READ_ONLY_SQL_TRANSACTION, "cannot execute {command} in a read-only transaction");
    }
    Ok(())
}

/// Creates a table, and returns the command tag.
async fn create_table(
    access: &mut Access,
    create: &CreateTable,
    bound: &BoundStatement,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<String> {
    let CreateTable { name, columns, .. } = create;
    if create.if_not_exists && access.temporary.current().find(name).is_some() {
        let notice = error!(DUPLICATE_TABLE, "relation \"{name}\" already exists, skipping");
        access.notices.add(Severity::Notice, notice);
        return Ok(create.tag.to_owned());
    }
    let oid = new_oid(access, name)?;
    let table =
        TemporaryTable::new(oid, name.clone(), columns.clone(), access.names.user().to_owned());
    let rows = match &bound.rows {
        Some(planned) => {
            initial_rows(access, table.schema(), planned, statement, parameters).await?
        }
        None => TableRows::default(),
    };
    let tag = if bound.rows.is_some() {
        format!("SELECT {}", rows.count())
    } else {
        create.tag.to_owned()
    };
    let defaults: usize = columns.iter().filter_map(|it| it.default.as_deref()).map(str::len).sum();
    let bytes = table.schema().columns.len() * COLUMN_BYTES + defaults * BYTES_PER_DEFAULT_BYTE;
    let relation = charged(access, Entry::Relation(Arc::new(table)), create.on_commit, bytes)?;
    access.change_temporary(|schema| {
        schema.define(relation);
        schema.rows.set(oid, rows);
    });
    Ok(tag)
}

fn create_view(access: &mut Access, create: &CreateTemporaryView) -> Result<()> {
    let (view, name) = (&create.view, &create.view.name);
    if create.is_implicit {
        let notice = error!(SUCCESSFUL_COMPLETION, "view \"{name}\" will be a temporary view");
        access.notices.add(Severity::Notice, notice);
    }
    let oid = match access.temporary.current().find(name).filter(|_| create.replace) {
        Some(Entry::View(replaced)) => replaced.oid,
        Some(Entry::Relation(_)) => bail!(WRONG_OBJECT_TYPE, "\"{name}\" is not a view"),
        None => new_oid(access, name)?,
    };
    let query = offload::run(|| resolved_query(access, &view.query))?;
    let bytes = view.columns.len() * COLUMN_BYTES + query.len();
    let entry = Entry::View(Arc::new(View { oid, query, ..view.clone() }));
    let relation = charged(access, entry, OnCommit::PreserveRows, bytes)?;
    access.change_temporary(|schema| schema.define(relation));
    Ok(())
}

/// Returns a view's query in a form that keeps its meaning if settings, or the columns of a stored view, change.
fn resolved_query(access: &mut Access, query: &str) -> Result<String> {
    let ((catalog, _), settings) =
        (access.names.catalog_with_temporary(), access.settings.shared());
    let sql::ResolvedQuery { mut text, inputs, warning, .. } =
        sql::resolve_view_query(&catalog, &settings, query, access.transaction_time())?;
    for input in inputs.iter().filter(|input| !input.is_temporary()) {
        let columns = sql::view_columns(&catalog, &settings, input)?;
        let names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
        text = sql::pin_columns(&catalog, &text, &input.name, &names)?;
    }
    if let Some(warning) = warning {
        access.notices.add(Severity::Warning, warning);
    }
    Ok(text)
}

/// Checks that the session can have a further relation with this name, and returns its OID.
fn new_oid(access: &mut Access, name: &str) -> Result<u32> {
    let (names, settings) = (&access.names, access.settings.shared());
    names.objects().check_database(names.user(), Privilege::Temporary, &settings.database)?;
    let schema = access.temporary.current();
    if schema.find(name).is_some() {
        bail!(DUPLICATE_TABLE, "relation \"{name}\" already exists");
    }
    if schema.relations().count() >= RELATIONS_MAX {
        return Err(error!(
            PROGRAM_LIMIT_EXCEEDED,
            "a session can have at most {RELATIONS_MAX} temporary tables and views"
        )
        .with_hint("Drop some of them, or run DISCARD TEMP."));
    }
    access.temporary.new_oid()
}

/// Draws the memory of a definition from the node's pool, or fails with 53200.
fn charged(
    access: &Access,
    entry: Entry,
    on_commit: OnCommit,
    bytes: usize,
) -> Result<TemporaryRelation> {
    let mut memory = PoolShare::new(&access.resources.memory_pool);
    memory.grow(bytes)?;
    Ok(TemporaryRelation { entry, on_commit, _memory: memory })
}
