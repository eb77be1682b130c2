//! Binds and plans statements against the session's catalog and settings, and rebinds prepared statements when these
//! change.

pub(crate) mod current_catalog;
pub(crate) mod planning_thread;
pub(crate) mod templates;

use std::borrow::Cow;
use std::sync::Arc;

use rotabase_queries::budget::PlanningBudget;
use rotabase_queries::catalog::Catalog;
use rotabase_queries::error::{Remedy, Result, SqlError};
use rotabase_queries::exec::Settings;
use rotabase_queries::sql::{self, Bound, ParsedStatement};
use rotabase_queries::types::{Datum, PgType};

use super::bind::planning_thread::{before_statement, briefly, in_background};
use super::bind::templates::remember_verbatim;
use crate::context::api::PLAN_CHANGED;
use crate::context::session_statement::SessionStatement;
use crate::node::bound::{BoundStatement, PlannedTemplate};
use crate::node::running;
use crate::transaction::StatementContext;

/// Binds and plans a statement against the session's current catalog.
pub(crate) async fn bind(
    context: &StatementContext,
    statement: &Arc<ParsedStatement>,
    declared: &[PgType],
) -> Result<Arc<BoundStatement>> {
    let (catalog, generation) = context.names.catalog_with_temporary();
    let names = BindingNames { catalog, generation, settings: context.settings.shared() };
    if let Some(bound) = briefly(|budget| names.bind(statement, declared, budget, || context.now()))
    {
        return bound;
    }
    let (statement, declared) = (Arc::clone(statement), declared.to_vec());
    let clock = Arc::clone(&context.database.shared().config.clock);
    let work = move |budget: &PlanningBudget| {
        names.bind(&statement, &declared, budget, || clock.now_microseconds())
    };
    Box::pin(before_statement(context, work)).await
}

/// The state of a session that binding reads, in a form that another thread can take.
struct BindingNames {
    catalog: Arc<Catalog>,
    generation: u64,
    settings: Arc<Settings>,
}

impl BindingNames {
    fn bind(
        &self,
        statement: &ParsedStatement,
        declared: &[PgType],
        budget: &PlanningBudget,
        now: impl Fn() -> i64,
    ) -> Result<Arc<BoundStatement>> {
        let Self { catalog, generation, settings } = self;
        let (bound, privileges, remarks) =
            sql::bind_with_remarks(catalog, settings, statement, declared, budget)?;
        let mut planned =
            BoundStatement::new((bound, privileges), settings, *generation, declared, budget, now)?;
        planned.remarks = remarks;
        Ok(Arc::new(planned))
    }
}

/// Binds a statement that is being prepared, or reuses the `template` of its text.
pub(crate) async fn bind_prepared(
    context: &StatementContext,
    (text, statement): (&str, &Arc<ParsedStatement>),
    declared: &[PgType],
    template: Option<Arc<PlannedTemplate>>,
) -> Result<Arc<BoundStatement>> {
    if let Some(planned) = template.and_then(|it| briefly(|budget| it.plan(&[], budget))) {
        return planned;
    }
    let bound = bind(context, statement, declared).await?;
    remember_verbatim(context, (text, statement), &bound);
    Ok(bound)
}

/// Returns the bound form of a prepared statement, and rebinds it first if the catalog or the relevant settings have
/// changed. If the best plan depends on the parameters, the statement is planned for their `values`.
///
/// The result is borrowed where possible. Sessions share the `Arc`, so cloning it would contend for the cache line of
/// its reference count.
pub(crate) async fn bound_form<'p>(
    context: &StatementContext,
    prepared: &'p SessionStatement,
    values: &[Datum],
) -> Result<Cow<'p, Arc<BoundStatement>>> {
    let bound = match (current_form(context, prepared), &prepared.bound) {
        (Some(bound), _) => bound,
        (None, Some(before)) => Cow::Owned(Box::pin(bind_again(context, prepared, before)).await?),
        (None, None) => Cow::Owned(bind(context, &prepared.statement, &prepared.declared).await?),
    };
    if bound.depends_on_values
        && let Some(planned) = briefly(|budget| bound.with_values(values, budget))
    {
        return planned.map(Cow::Owned);
    }
    Ok(bound)
}

/// Returns the bound form of a prepared statement, or `None` if it is unbound or stale.
pub(crate) fn current_form<'p>(
    context: &StatementContext,
    prepared: &'p SessionStatement,
) -> Option<Cow<'p, Arc<BoundStatement>>> {
    let bound = prepared.bound.as_ref()?;
    if is_current(context, bound) {
        return Some(Cow::Borrowed(bound));
    }
    prepared.again.lock().clone().filter(|again| is_current(context, again)).map(Cow::Owned)
}

/// Rebinds a prepared statement against the current catalog. The client still uses the original description of the
/// parameters and columns, so this fails if the result columns would change.
async fn bind_again(
    context: &StatementContext,
    prepared: &SessionStatement,
    before: &BoundStatement,
) -> Result<Arc<BoundStatement>> {
    let bound = bind(context, &prepared.statement, before.bound.parameters()).await?;
    let shape = |bound: &Bound| -> Option<Vec<(String, PgType, i32)>> {
        let columns = bound.columns()?;
        Some(columns.iter().map(|it| (it.name.clone(), it.ty, it.typmod)).collect())
    };
    if shape(&bound.bound) != shape(&before.bound) {
        return Err(SqlError::unsupported(PLAN_CHANGED).with_remedy(Remedy::PrepareAgain));
    }
    *prepared.again.lock() = Some(Arc::clone(&bound));
    Ok(bound)
}

/// Plans `part`, a statement nested in the running statement `whole`, such as a data-modifying CTE or the statement
/// under `EXPLAIN`.
pub(crate) async fn plan_part(
    context: &StatementContext,
    whole: &Arc<BoundStatement>,
    statement: &running::StatementGuard,
    part: Bound,
) -> Result<Arc<BoundStatement>> {
    if !whole.is_large
        && let Some(planned) = briefly(|budget| whole.with_bound(part.clone(), budget))
    {
        return planned.map(Arc::new);
    }
    let whole = Arc::clone(whole);
    Box::pin(in_background(context, statement, move |budget| {
        whole.with_bound(part, budget).map(Arc::new)
    }))
    .await
}

/// Returns whether the catalog and the settings that a statement was bound with are still current.
pub(crate) fn is_current(context: &StatementContext, bound: &BoundStatement) -> bool {
    bound.is_current(&context.settings.shared(), context.names.generation())
}
