//! Looks up simple queries and repeatedly prepared statements in the node's [template cache](crate::node::template_cache).

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::{ParsedStatement, Shape, Template};
use rotabase_queries::types::{Datum, PgType};

use super::planning_thread::{briefly, parse};
use crate::context::session_statement::SessionStatement;
use crate::node::bound::{BoundStatement, PlannedTemplate};
use crate::transaction::StatementContext;

/// Parses a query string into unbound statements, omitting empty ones. A text that fits a template is not parsed.
pub(crate) async fn parse_query_string(
    context: &StatementContext,
    text: &str,
) -> Result<Vec<SessionStatement>> {
    let (templates, generation) =
        (&context.database.shared().templates, context.names.generation());
    // The cache is shared, and must not get a plan that names a temporary relation.
    let shape = if context.names.has_temporary() { None } else { Shape::of(text) };
    let found = shape.as_ref().and_then(|shape| {
        templates.find((text, shape), &context.settings.shared(), generation, &[])
    });
    if let Some(planned) = found {
        let statement = SessionStatement::unbound(planned.template.statement(text));
        return Ok(vec![SessionStatement { template: Some(planned).zip(shape), ..statement }]);
    }
    let statements = parse(context, text).await?;
    if let (Some(shape), [statement]) = (&shape, statements.as_slice())
        && templates.note_miss(shape, generation)
        && let Some(planned) = plan_template(context, statement, shape)
    {
        templates.insert(shape, planned);
    }
    Ok(statements.into_iter().filter(|it| !it.is_empty()).map(SessionStatement::unbound).collect())
}

/// Binds and plans a template. Ignores errors, which the statement reports when it is bound with its literals.
fn plan_template(
    context: &StatementContext,
    statement: &ParsedStatement,
    shape: &Shape,
) -> Option<PlannedTemplate> {
    let ((catalog, generation), settings) = (context.names.catalog(), context.settings.shared());
    let planned = briefly(|budget| {
        let (template, bound) = Template::bind(&catalog, &settings, (statement, shape), budget)
            .ok_or_else(|| SqlError::internal("the statement has no template"))?;
        let bound = BoundStatement::new(bound, &settings, generation, &[], budget, || 0)?;
        Ok(PlannedTemplate::new(template, Arc::new(bound)))
    });
    planned?.ok()
}

/// Returns the bound form and the parameters of a statement that fits a template. Returns `None` if the statement must
/// be bound instead, for example to report an invalid literal.
pub(crate) fn instantiate(
    context: &StatementContext,
    statement: &SessionStatement,
) -> Option<(Arc<BoundStatement>, Vec<Datum>)> {
    let (planned, shape) = statement.template.as_ref()?;
    let settings = context.settings.shared();
    if !planned.bound.is_for(&settings, context.names.generation(), &[]) {
        return None;
    }
    let values = planned.template.values((&statement.statement, shape), &settings)?;
    let bound = briefly(|budget| planned.plan(&values, budget))?.ok()?;
    Some((bound, values))
}

/// Returns the template of a text that is being prepared, if the same text was prepared before.
pub(crate) fn find_verbatim(
    context: &StatementContext,
    text: &str,
    declared: &[PgType],
) -> Option<Arc<PlannedTemplate>> {
    let (settings, generation) = (context.settings.shared(), context.names.generation());
    let shape = Shape::verbatim(text)?;
    context.database.shared().templates.find((text, &shape), &settings, generation, declared)
}

/// Keeps a template of a statement that was bound for the protocol's Parse, if its text recurs. Many drivers send an
/// unnamed statement for each execution.
pub(crate) fn remember_verbatim(
    context: &StatementContext,
    (text, statement): (&str, &ParsedStatement),
    bound: &Arc<BoundStatement>,
) {
    let templates = &context.database.shared().templates;
    if !bound.is_large
        && !context.names.has_temporary()
        && let Some(shape) = Shape::verbatim(text)
        && templates.note_miss(&shape, context.names.generation())
        && let Some(template) = Template::verbatim(statement, &bound.bound)
    {
        templates.insert(&shape, PlannedTemplate::new(template, Arc::clone(bound)));
    }
}
