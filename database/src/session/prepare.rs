//! Prepared statements, created by the protocol's Parse or SQL's PREPARE, and SQL's EXECUTE.

use std::sync::{Arc, OnceLock};

use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::exec::evaluate;
use rotabase_queries::plan::{Expr, OutputColumn, is_quick_expression};
use rotabase_queries::sql::{self, Bound, Execute, ParsedStatement, Prepare, Utility};
use rotabase_queries::types::text::reject_zero_byte;
use rotabase_queries::types::{Datum, PgType};

use super::client::Session;
use crate::context::api::{Execution, Prepared, in_failed_transaction};
use crate::context::session_statement::SessionStatement;
use crate::context::settings::SessionSettings;
use crate::node::blocking::blocking;
use crate::node::bound::BoundStatement;
use crate::statement::bind::current_catalog::{
    lacks_lease, needs_current_catalog, refresh_for, renew_lease, wait_for_catalog,
};
use crate::statement::bind::planning_thread::{before_statement, briefly, parse};
use crate::statement::bind::templates::find_verbatim;
use crate::statement::bind::{bind, bind_prepared, bound_form, is_current};
use crate::statement::read::exec_context_on;
use crate::transaction::current::Status;

/// Wraps a statement of a simple query, which is bound just before it runs.
pub(crate) fn unbound(statement: SessionStatement) -> Arc<Prepared<SessionStatement>> {
    Arc::new(Prepared {
        parameters: Vec::new(),
        columns: None,
        described: OnceLock::new(),
        command: statement.statement.tag(),
        requires_units: statement.statement.requires_units(),
        statement,
    })
}

impl Session {
    /// Parses and binds one statement, or reuses one that was prepared from the same text.
    pub(crate) async fn prepare_text(
        &mut self,
        text: &str,
        parameter_oids: &[u32],
    ) -> Result<Arc<Prepared<SessionStatement>>> {
        reject_zero_byte(text)?;

        let declared: Result<Vec<PgType>> =
            parameter_oids.iter().map(|oid| declared_type(*oid)).collect();

        let mut template = declared
            .as_ref()
            .ok()
            .and_then(|declared| find_verbatim(&self.context, text, declared));
        let mut statements = match &template {
            Some(planned) => vec![planned.template.statement(text)],
            None => parse(&self.context, text).await?,
        };

        if statements.len() > 1 {
            bail!(SYNTAX_ERROR, "cannot insert multiple commands into a prepared statement");
        }
        let statement = statements.pop().ok_or_else(|| {
            SqlError::internal("parsing returned no statement, not even an empty one")
        })?;

        // A failed transaction takes precedence over an unknown parameter type.
        self.check_not_failed(&statement)?;
        let declared = declared?;

        if needs_current_catalog(&self.context, &statement) {
            Box::pin(wait_for_catalog(&mut self.context)).await?;
        }
        let is_unleased = lacks_lease(&self.context);
        refresh_for(&mut self.context, &statement)?;

        template.take_if(|planned| !is_current(&self.context, &planned.bound));
        if let Some(prepared) = self.prepared_before(text, &declared) {
            return Ok(prepared);
        }

        let statement = Arc::new(statement);
        let context = &mut self.context;
        let mut bound = bind_prepared(context, (text, &statement), &declared, template).await;
        // Each execution checks a statement that could be bound.
        if is_unleased
            && bound.is_err()
            && Box::pin(renew_lease(context, &statement, bound.as_ref())).await?
        {
            bound = bind(context, &statement, &declared).await;
        }
        Ok(Arc::new(self.prepared(statement, declared, bound?)))
    }

    /// Fails with 25P02 if the transaction has failed, unless the statement ends it.
    pub(crate) fn check_not_failed(&self, statement: &ParsedStatement) -> Result<()> {
        if self.context.transaction.status() != Status::Failed
            || statement.ends_failed_transaction()
        {
            return Ok(());
        }
        Err(in_failed_transaction())
    }

    /// Finds a statement that this session prepared from the same text under another name. Clients that share a
    /// connection each prepare their own statements. Reusing one binds it only once and lets their executions be
    /// pipelined together.
    fn prepared_before(
        &self,
        text: &str,
        declared: &[PgType],
    ) -> Option<Arc<Prepared<SessionStatement>>> {
        let settings = self.context.settings.shared();
        let generation = self.context.names.generation();
        let is_same = |prepared: &Prepared<SessionStatement>| {
            let SessionStatement { statement, bound, .. } = &prepared.statement;
            statement.text() == text
                && bound.as_ref().is_some_and(|bound| bound.is_for(&settings, generation, declared))
                && self.with_current_columns(prepared).is_none()
        };

        let mut statements = self.statements.iter().map(|(_, prepared)| prepared);
        statements.find(|prepared| is_same(prepared)).map(Arc::clone)
    }

    /// Describes a FETCH or an EXECUTE again. Returns `None` if its columns are unchanged, or if the cursor or the
    /// statement is missing, which the execution reports.
    pub(super) fn with_current_columns(
        &self,
        prepared: &Prepared<SessionStatement>,
    ) -> Option<Prepared<SessionStatement>> {
        let SessionStatement { statement, bound, declared, .. } = &prepared.statement;
        let bound = bound.as_ref()?;
        let has_target = match &bound.bound {
            Bound::Utility(Utility::Fetch(fetch)) => self.portals.shape(&fetch.cursor).is_ok(),
            Bound::Execute(execute) => self.statements.get(&execute.name).is_ok(),
            _ => false,
        };
        if !has_target || self.columns(&bound.bound) == prepared.columns {
            return None;
        }

        Some(self.prepared(Arc::clone(statement), declared.clone(), Arc::clone(bound)))
    }

    fn prepared(
        &self,
        statement: Arc<ParsedStatement>,
        declared: Vec<PgType>,
        bound: Arc<BoundStatement>,
    ) -> Prepared<SessionStatement> {
        Prepared {
            parameters: bound.bound.parameters().to_vec(),
            columns: self.columns(&bound.bound),
            described: OnceLock::new(),
            command: bound.bound.tag(),
            requires_units: statement.requires_units(),
            statement: SessionStatement {
                bound: Some(bound),
                declared,
                prepared_at: self.context.now(),
                ..SessionStatement::unbound(statement)
            },
        }
    }

    /// Returns a statement's result columns. Those of FETCH and EXECUTE depend on the session's state.
    fn columns(&self, bound: &Bound) -> Option<Arc<[OutputColumn]>> {
        match bound {
            Bound::Utility(Utility::Fetch(fetch)) => self.portals.shape(&fetch.cursor).ok()?.0,
            Bound::Utility(Utility::Show(name)) => {
                let name = SessionSettings::column_name(name);
                Some(Arc::from([OutputColumn::computed(name, PgType::Text)]))
            }
            Bound::Execute(execute) => self.statements.get(&execute.name).ok()?.columns.clone(),
            bound => bound.columns(),
        }
    }

    /// Executes PREPARE.
    pub(crate) async fn prepare_named(&mut self, prepare: &Prepare) -> Result<Execution> {
        self.statements.check_free(&prepare.name)?;
        let statement = Arc::clone(&prepare.statement);
        let declared = prepare.types.clone();
        let bound = bind(&self.context, &statement, &declared).await?;
        let mut prepared = self.prepared(statement, declared, bound);
        prepared.statement.from_sql = true;
        self.statements.insert(&prepare.name, Arc::new(prepared))?;
        Ok(Execution::Done("PREPARE".to_owned()))
    }

    /// Resolves an EXECUTE to its bound statement and the values of its arguments.
    pub(crate) async fn named(
        &mut self,
        execute: &Execute,
    ) -> Result<(Arc<BoundStatement>, Vec<Datum>)> {
        let prepared = Arc::clone(self.statements.get(&execute.name)?);
        let arguments = self.bind_arguments(execute, &prepared).await?;
        let statement = self.context.begin_statement();
        // Arguments read no table. The statement itself must take a transaction's first snapshot, after its waits.
        let snapshot = self.context.database.projections().snapshot();
        let exec = exec_context_on(&self.context, snapshot, &statement, Vec::new());
        let is_quick = arguments.iter().all(is_quick_expression);
        let work =
            move || arguments.iter().map(|argument| evaluate(argument, &[], &exec)).collect();
        let values: Result<Vec<Datum>> = if is_quick { work() } else { blocking(work).await };
        let values = values.map_err(|error| statement.explain(error))?;
        statement.carry_time_over();

        let context = &mut self.context;
        let named = &prepared.statement;
        let is_unleased = lacks_lease(context);
        let mut bound = bound_form(context, named, &values).await;
        if is_unleased && renew_lease(context, &named.statement, bound.as_deref()).await? {
            bound = bound_form(context, named, &values).await;
        }
        Ok((bound?.into_owned(), values))
    }

    /// Binds the arguments of an EXECUTE.
    async fn bind_arguments(
        &mut self,
        execute: &Execute,
        prepared: &Prepared<SessionStatement>,
    ) -> Result<Vec<Expr>> {
        let (types, requires_units) = (&prepared.parameters, prepared.requires_units);
        let (catalog, _) = self.context.names.catalog();
        let settings = self.context.settings.shared();
        let bound = briefly(|budget| {
            sql::bind_arguments(&catalog, &settings, execute, types, requires_units, budget)
        });
        if let Some(bound) = bound {
            return bound;
        }

        let execute = execute.clone();
        let types = types.clone();
        before_statement(&self.context, move |budget| {
            sql::bind_arguments(&catalog, &settings, &execute, &types, requires_units, budget)
        })
        .await
    }
}

/// Converts a declared parameter OID to a type. OID 0 means that the type is inferred.
fn declared_type(oid: u32) -> Result<PgType> {
    match oid {
        0 => Ok(PgType::Unknown),
        oid => PgType::from_oid(oid)
            .ok_or_else(|| error!(UNDEFINED_OBJECT, "type with OID {oid} does not exist")),
    }
}
