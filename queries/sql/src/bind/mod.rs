//! The binder, which turns a parsed [`ParsedStatement`] into a [`Bound`] by resolving names, types and functions.
//!
//! This file has the entry points and dispatches on the kind of statement. Submodules bind expressions, queries and
//! writes.

mod alter_view;
mod binder;
mod copy;
pub(super) mod copy_schedule;
mod definition;
mod expression;
mod fuzzy;
pub(crate) mod hints;
mod lock_table;
mod names;
mod parameters;
pub(crate) mod privileges;
mod procedure;
pub(crate) mod query;
pub(crate) mod remarks;
mod scope;
pub(crate) mod slots;
pub(crate) mod stored_view;
mod subscribe;
mod subscribe_view;
mod system_column;
mod temporary_table;
pub(crate) mod temporary_view;
mod text;
mod truncate;
mod view_literals;
pub(crate) mod write;

use std::sync::Arc;

use binder::{Binder, unsupported};
use parameters::Parameters;
use privileges::RequiredPrivileges;
use query::lock_marker::with_locking;
use query::with_queries::WithContext;
use remarks::Remarks;
use rotabase_executor::budget::PlanningBudget;
use rotabase_executor::exec::Settings;
use rotabase_executor::plan::references::has_subquery;
use rotabase_executor::plan::{Expr, Plan, PlanNode, size};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error};
use rotabase_values::functions::CoercionContext;
use scope::Clause;
use slots::Slots;
use sqlparser::ast::{self, SetExpr};
use text::StatementText;

use super::bound::{
    Bound, BoundQuery, CreateView, DeclareCursor, Delete, Execute, Explain, Insert, Prepare,
    Update, WritingWith,
};
use super::parse::parse_within;
use super::shape::Shape;
use super::statement::{DeclareNode, Node, ParsedStatement, Source, ViewNode, requires_units};
use super::utility::Utility;
use crate::catalog::{Catalog, PUBLIC, TEMPORARY, View, ViewComments};

/// Binds a statement: resolves relations, columns and functions, and infers parameter types.
///
/// `declared` holds the parameter types that the client specified. Missing and [`PgType::Unknown`] types are inferred.
pub fn bind(
    catalog: &Catalog,
    settings: &Settings,
    statement: &ParsedStatement,
    declared: &[PgType],
) -> Result<Bound> {
    let budget = PlanningBudget::default();
    bind_with_privileges(catalog, settings, statement, declared, &budget).map(|(bound, _)| bound)
}

/// Binds a statement as [`bind`] does, with the caller's budget. Also returns the privileges that the caller must check
/// before each execution.
pub fn bind_with_privileges(
    catalog: &Catalog,
    settings: &Settings,
    statement: &ParsedStatement,
    declared: &[PgType],
    budget: &PlanningBudget,
) -> Result<(Bound, RequiredPrivileges)> {
    let (bound, required, _) = bind_with_remarks(catalog, settings, statement, declared, budget)?;
    Ok((bound, required))
}

/// Binds a statement as [`bind_with_privileges`] does. Also returns the remarks that each execution must report.
pub fn bind_with_remarks(
    catalog: &Catalog,
    settings: &Settings,
    statement: &ParsedStatement,
    declared: &[PgType],
    budget: &PlanningBudget,
) -> Result<(Bound, RequiredPrivileges, Option<Arc<Remarks>>)> {
    budget.note_work(statement.text().len());
    budget.check_interrupt()?;
    let text = StatementText::of(&statement.source.positions);
    let mut binder = Binder::new(catalog, settings, budget, text);
    binder.parameters = Parameters::declared(declared);
    for name in &statement.database_qualified {
        binder.check_database(&name[0], name)?;
    }
    let (recorder, remarks) = (binder.view.privileges.clone(), binder.remarks.clone());
    let bound = bind_node(binder, &statement.node, &statement.source)?;
    let required = recorder.finish(&bound);
    let remarks = remarks.finish(&bound, &required);
    Ok((bound, required, remarks))
}

/// Binds a statement as [`bind_with_privileges`] does, with slots in place of the literals that may vary. Returns `None`
/// on any error, and for a statement with [`Remarks`].
pub(super) fn bind_with_slots(
    catalog: &Catalog,
    settings: &Settings,
    statement: &ParsedStatement,
    shape: &Shape,
    budget: &PlanningBudget,
) -> Option<((Bound, RequiredPrivileges), Slots)> {
    let positions = &statement.source.positions;
    let mut slots = Slots::new(positions, shape);
    let mut binder = Binder::new(catalog, settings, budget, StatementText::of(positions));
    (binder.parameters, binder.slots) = (Parameters::forbidden(), Some(&mut slots));
    let (recorder, remarks) = (binder.view.privileges.clone(), binder.remarks.clone());
    let bound = bind_node(binder, &statement.node, &statement.source).ok()?;
    let required = recorder.finish(&bound);
    remarks.finish(&bound, &required).is_none().then_some(((bound, required), slots))
}

/// Binds the arguments of an `EXECUTE` and coerces them to the prepared statement's parameter types. The resulting
/// expressions refer to no columns. `requires_units` is [`ParsedStatement::requires_units`] of that statement.
pub fn bind_arguments(
    catalog: &Catalog,
    settings: &Settings,
    execute: &Execute,
    types: &[PgType],
    requires_units: bool,
    budget: &PlanningBudget,
) -> Result<Vec<Expr>> {
    let Execute { name, arguments } = execute;
    budget.note_work(arguments.source.range.len());
    if arguments.expressions.len() != types.len() {
        let message = format!("wrong number of parameters for prepared statement \"{name}\"");
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).with_detail(format!(
            "Expected {} parameters but got {}.",
            types.len(),
            arguments.expressions.len()
        )));
    }
    let mut binder =
        Binder::new(catalog, settings, budget, StatementText::of(&arguments.source.positions));
    binder.parameters = Parameters::forbidden();
    binder.requires_units = requires_units;
    binder.without_columns(Clause::Arguments, |binder| {
        let mut bound = Vec::with_capacity(types.len());
        for (n, (ast, ty)) in arguments.expressions.iter().zip(types).enumerate() {
            let value = binder.bind_expr(ast)?;
            // No privileges are checked for the arguments, so they must not read relations.
            if has_subquery(&value) {
                let message = "cannot use subquery in EXECUTE parameter";
                return Err(SqlError::unsupported(message).at(binder.text.at_expr(ast)));
            }
            let from = value.ty();
            let converted =
                binder.try_coerce(value, *ty, CoercionContext::Assignment, Some(ast))?;
            bound.push(converted.ok_or_else(|| {
                let message = format!(
                    "parameter ${} of type {from} cannot be coerced to the expected type {ty}",
                    n + 1
                );
                SqlError::new(SqlState::DATATYPE_MISMATCH, message)
                    .with_hint("You will need to rewrite or cast the expression.")
                    .at(binder.text.at_expr(ast))
            })?);
        }
        Ok(bound)
    })
}

fn bind_node(mut binder: Binder<'_>, node: &Node, source: &Source) -> Result<Bound> {
    binder.requires_units = requires_units(node);
    match node {
        Node::Empty => Ok(Bound::Empty),
        Node::Unparsed(_) => match parse_within(&source.text, binder.budget)?.as_slice() {
            [statement] => bind_node(binder, &statement.node, source),
            _ => Err(SqlError::internal("the text of a template has several statements")),
        },
        Node::Utility(Utility::DropView { views, if_exists, cascade }) => {
            binder.bind_drop_view(views, *if_exists, *cascade)
        }
        Node::Utility(utility @ Utility::Listen(channel)) => {
            if let Some(warning) = hints::listen_warning(channel) {
                binder.remarks.warn(warning);
            }
            Ok(Bound::Utility(utility.clone()))
        }
        Node::Utility(utility) => Ok(Bound::Utility(utility.clone())),
        Node::AlterView(alter) => binder.bind_alter_view(alter),
        Node::CreateTable(table) => binder.bind_create_table(table),
        Node::Truncate(truncate) => binder.bind_truncate(truncate),
        Node::LockTable(names) => binder.bind_lock_table(names),
        Node::Call(function) => binder.bind_call_statement(function),
        Node::Definition(definition) => binder.bind_definition(definition),
        Node::Query(query) if write::is_write(&query.body) => bind_write_with_ctes(binder, query),
        Node::Query(query) => {
            binder.with.expect(WithContext::Top);
            let plan = binder.bind_query(query)?;
            let locks = binder.locks;
            let bound = BoundQuery { plan, parameters: Vec::new(), locks, locking: None };
            with_locking(finish_statement(binder, Bound::Query(bound))?)
        }
        Node::Insert(insert) => {
            if let Some(skipped) = binder.skipped_insert(insert) {
                return Ok(Bound::Skipped(skipped));
            }
            let bound = Bound::Insert(binder.bind_insert(insert)?);
            finish_statement(binder, bound)
        }
        Node::Update(update) => {
            let bound = Bound::Update(binder.bind_update(update)?);
            finish_statement(binder, bound)
        }
        Node::Delete(delete) => {
            let bound = Bound::Delete(binder.bind_delete(delete)?);
            finish_statement(binder, bound)
        }
        Node::Copy(copy) => binder.bind_copy(copy),
        Node::Subscribe(subscribe) => Ok(Bound::Subscribe(binder.bind_subscribe(subscribe)?)),
        Node::Explain(options, inner) => {
            let statement = Box::new(bind_node(binder, inner, source)?);
            Ok(Bound::Explain(Explain { options: *options, statement }))
        }
        Node::DeclareCursor(declare) => bind_declare(binder, declare),
        Node::Prepare { name, types, statement } => {
            let types =
                types.iter().map(|ty| Ok(binder.data_type(ty)?.0)).collect::<Result<_>>()?;
            Ok(Bound::Prepare(Prepare {
                name: name.clone(),
                types,
                statement: Arc::clone(statement),
            }))
        }
        Node::Execute { name, arguments } => {
            Ok(Bound::Execute(Execute { name: name.clone(), arguments: Arc::clone(arguments) }))
        }
        Node::CreateView(view) => bind_create_view(binder, view, source),
    }
}

/// Completes a bound statement with its inferred parameter types and the data-modifying statements of its `WITH`
/// clause.
fn finish_statement(binder: Binder<'_>, mut bound: Bound) -> Result<Bound> {
    let found = binder.parameters.finish()?;
    let writes = binder.with.writes;
    if !writes.is_empty() {
        return Ok(Bound::With(WritingWith { writes, body: Box::new(bound), parameters: found }));
    }
    match &mut bound {
        Bound::Query(BoundQuery { parameters, .. })
        | Bound::Insert(Insert { parameters, .. })
        | Bound::Update(Update { parameters, .. })
        | Bound::Delete(Delete { parameters, .. }) => *parameters = found,
        _ => {}
    }
    Ok(bound)
}

fn bind_declare(mut binder: Binder<'_>, declare: &DeclareNode) -> Result<Bound> {
    binder.with.expect(WithContext::Cursor);
    let plan = binder.bind_query(&declare.query)?;
    let locks = binder.locks;
    if let Some(lock) = locks {
        check_read_only(declare, lock)?;
    }
    let parameters = binder.parameters.finish()?;
    let query = BoundQuery { plan, parameters, locks, locking: None };
    let DeclareNode { name, binary, scroll, hold, .. } = declare;
    let (name, binary, scroll, hold) = (name.clone(), *binary, *scroll, *hold);
    Ok(Bound::DeclareCursor(DeclareCursor { name, binary, scroll, hold, query }))
}

/// Rejects the locking clause `lock` if the cursor must be read-only.
fn check_read_only(declare: &DeclareNode, lock: &str) -> Result<()> {
    let (error, kind) = if declare.hold {
        (unsupported(format!("DECLARE CURSOR WITH HOLD ... {lock}")), "Holdable")
    } else if declare.scroll == Some(true) {
        (unsupported(format!("DECLARE SCROLL CURSOR ... {lock}")), "Scrollable")
    } else if declare.insensitive {
        let message = format!("DECLARE INSENSITIVE CURSOR ... {lock} is not valid");
        (SqlError::new(SqlState::INVALID_CURSOR_DEFINITION, message), "Insensitive")
    } else {
        return Ok(());
    };
    Err(error.with_detail(format!("{kind} cursors must be READ ONLY.")))
}

/// Binds an INSERT, UPDATE or DELETE that has a `WITH` clause.
fn bind_write_with_ctes(mut binder: Binder<'_>, query: &ast::Query) -> Result<Bound> {
    let ctes = match &query.with {
        Some(with) => binder.bind_with(with, WithContext::Top)?,
        None => Vec::new(),
    };
    let bound = binder.bind_write(&query.body, &ctes)?;
    finish_statement(binder, bound)
}

/// Returns the schema and the name of a new stored view.
fn stored_view_name<'n>(binder: &Binder<'_>, node: &'n ViewNode) -> Result<(String, &'n str)> {
    let (schema, name) =
        binder.name_parts(&node.name).map_err(|error| error.at(binder.text.at_name(&node.name)))?;
    let path = binder.settings.search_path.iter();
    let schema = schema
        .map(str::to_owned)
        .or_else(|| path.clone().find(|schema| binder.catalog.has_schema(schema)).cloned())
        .ok_or_else(|| error!(INVALID_SCHEMA_NAME, "no schema has been selected to create in"))?;
    if !binder.catalog.has_schema(&schema) {
        return Err(definition::no_schema(&schema).at(binder.text.at_name(&node.name)));
    }
    if schema != PUBLIC {
        return Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied for schema {schema}")
            .at(binder.text.at_name(&node.name)));
    }
    Ok((schema, name))
}

fn bind_create_view(mut binder: Binder<'_>, node: &ViewNode, source: &Source) -> Result<Bound> {
    binder.parameters = Parameters::forbidden();
    let (schema, name) = if binder.is_temporary_view(node) {
        (TEMPORARY.to_owned(), binder.temporary_name(&node.name)?)
    } else {
        binder.catalog = binder.catalog.permanent();
        stored_view_name(&binder, node)?
    };
    binder.with.expect(WithContext::View);
    binder.view.only_describes = true;
    let plan = binder.bind_query(&node.query)?;
    let mut columns = plan.columns.to_vec();
    if node.columns.len() > columns.len() {
        bail!(SYNTAX_ERROR, "CREATE VIEW specifies more column names than columns");
    }
    for (column, given) in columns.iter_mut().zip(&node.columns) {
        column.name.clone_from(&given.value);
    }
    for (n, column) in columns.iter().enumerate() {
        if columns[..n].iter().any(|other| other.name == column.name) {
            bail!(DUPLICATE_COLUMN, "column \"{}\" specified more than once", column.name);
        }
    }
    debug_assert!(source.text.contains(&node.text), "a view stores its original query text");
    let view = View {
        oid: 0,
        schema,
        name: name.to_owned(),
        columns: columns.iter().map(|column| column.name.clone()).collect(),
        query: node.text.clone(),
        owner: binder.settings.user.clone(),
        built_in: None,
        comments: ViewComments::default(),
    };
    let create = CreateView { view, replace: node.replace, columns: Arc::from(columns) };
    if create.view.is_temporary() {
        return binder.finish_temporary_view(node, create);
    }
    Ok(Bound::CreateView(create))
}

impl Binder<'_> {
    /// Completes a query without parameters or locks. Also returns the privileges that it requires.
    pub(crate) fn finish_query(self, plan: Plan) -> (Bound, RequiredPrivileges) {
        let bound =
            Bound::Query(BoundQuery { plan, parameters: Vec::new(), locks: None, locking: None });
        let required = self.view.privileges.finish(&bound);
        (bound, required)
    }
    /// Binds an INSERT, UPDATE or DELETE that can read `ctes`.
    pub(crate) fn bind_write(
        &mut self,
        body: &SetExpr,
        ctes: &[(usize, Arc<Plan>)],
    ) -> Result<Bound> {
        // Each data-modifying statement is planned with its own copy of the preceding CTEs, so charge the copy to the
        // budget.
        self.budget.charge(ctes.iter().map(|(_, plan)| size::of_plan(plan)).sum())?;
        let mut bound = match body {
            SetExpr::Insert(ast::Statement::Insert(it)) => Bound::Insert(self.bind_insert(it)?),
            SetExpr::Update(ast::Statement::Update(it)) => Bound::Update(self.bind_update(it)?),
            SetExpr::Delete(ast::Statement::Delete(it)) => Bound::Delete(self.bind_delete(it)?),
            _ => return Err(unsupported("this statement")),
        };
        if let Bound::Insert(Insert { source, returning, .. })
        | Bound::Update(Update { source, returning, .. })
        | Bound::Delete(Delete { source, returning, .. }) = &mut bound
        {
            if !ctes.is_empty() {
                if let Some(returning) = returning {
                    returning.ctes = ctes.to_vec();
                }
                *source = source.take().wrap(|body| PlanNode::With { ctes: ctes.to_vec(), body });
            }
            self.check_depth(source)?;
        }
        Ok(bound)
    }
}
