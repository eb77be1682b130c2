//! Binds `WITH` clauses: ordinary, recursive and data-modifying common table expressions (CTEs), and references to
//! them.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_executor::plan::{Inlining, OutputColumn, Plan, PlanNode};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, error};
use sqlparser::ast::{self, Cte, SetExpr, SetOperator, SetQuantifier, With};

use super::recursive_term::check_recursive_term;
use super::search_cycle::{Traversal, split_clauses};
use super::with_queries::{CteState, WithContext};
use super::{Tail, Untyped};
use crate::bind::binder::{Binder, QueryColumns, unsupported};
use crate::bind::scope::NamedRelation;
use crate::bind::write::is_write;
use crate::bound::WritingCte;

impl Binder<'_> {
    /// Binds the CTEs of a `WITH` clause and adds them to the scope, from which the caller must remove them. Returns
    /// the plans of the queries. Data-modifying statements are collected in `self.with` instead.
    pub(crate) fn bind_with(
        &mut self,
        with: &With,
        place_of_with: WithContext,
    ) -> Result<Vec<(usize, Arc<Plan>)>> {
        let mut plans = Vec::with_capacity(with.cte_tables.len());
        let mut names = BTreeSet::new();
        let queries = split_clauses(&with.cte_tables);
        for (cte, _) in queries.iter().skip(1).filter(|_| with.recursive) {
            self.with.show(cte.alias.name.value.clone(), CteState::Later);
        }
        for (cte, traversal) in queries {
            let name = &cte.alias.name;
            if !names.insert(&name.value) {
                let message =
                    format!("WITH query name \"{}\" specified more than once", name.value);
                return Err(
                    SqlError::new(SqlState::DUPLICATE_ALIAS, message).at(self.text.at_ident(name))
                );
            }
            if cte.alias.columns.iter().any(|it| it.data_type.is_some()) {
                self.reject_foreign_syntax("a column type in WITH")?;
            }
            if cte.from.is_some() {
                return Err(unsupported("FROM after a common table expression")
                    .at(self.text.at_ident(name)));
            }
            if is_write(&cte.query.body) {
                self.reject_traversal(cte, traversal)?;
                place_of_with.check(self.text.at_ident(name))?;
                self.bind_writing_cte(cte, &plans)?;
                continue;
            }
            let height = self.scopes.height();
            let plan = if with.recursive {
                self.bind_recursive(cte, traversal)?
            } else {
                self.reject_traversal(cte, traversal)?;
                self.bind_query(&cte.query)?
            };
            let fields = std::mem::take(&mut self.last_columns.fields);
            debug_assert_eq!(height, self.scopes.height(), "every level that is pushed is popped");
            let columns = self.cte_columns(cte, &plan)?;
            let number = self.with.take_number();
            plans.push((number, Arc::new(plan)));
            let inlining = match cte.materialized {
                Some(ast::CteAsMaterialized::Materialized) => Inlining::Never,
                Some(ast::CteAsMaterialized::NotMaterialized) => Inlining::Always,
                None => Inlining::IfReadOnce,
            };
            let state = CteState::Ready { number, columns, fields, unexpanded: 0, inlining };
            self.with.show(name.value.clone(), state);
        }
        Ok(plans)
    }

    /// Binds a data-modifying CTE, which can read the CTEs in `before`.
    fn bind_writing_cte(&mut self, cte: &Cte, before: &[(usize, Arc<Plan>)]) -> Result<()> {
        let query = &cte.query;
        let height = self.with.in_scope.len();
        let own = match &query.with {
            Some(with) => self.bind_with(with, WithContext::Nested)?,
            None => Vec::new(),
        };
        let ctes: Vec<_> = before.iter().chain(&own).cloned().collect();
        let statement = self.bind_write(&query.body, &ctes)?;
        self.with.in_scope.truncate(height);
        let number = self.with.take_number();
        let state = match statement.columns() {
            None => CteState::WithoutReturning,
            Some(columns) => {
                let name = Arc::from(cte.alias.name.value.as_str());
                let inlining = Inlining::Never;
                let node = PlanNode::CteScan { cte: number, name, inlining, rows: None };
                let plan = Plan { node, columns };
                let columns = self.cte_columns(cte, &plan)?;
                CteState::Ready { number, columns, fields: Vec::new(), unexpanded: 0, inlining }
            }
        };
        self.with.writes.push(WritingCte { number, statement });
        self.with.show(cte.alias.name.value.clone(), state);
        Ok(())
    }

    /// Returns a CTE's output columns, renamed by its column list.
    fn cte_columns(&self, cte: &Cte, plan: &Plan) -> Result<Arc<[OutputColumn]>> {
        let mut columns = plan.columns.to_vec();
        let (available, given) = (columns.len(), cte.alias.columns.len());
        if given > available {
            let name = &cte.alias.name;
            let message = format!(
                "WITH query \"{}\" has {available} columns available but {given} columns specified",
                name.value
            );
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
                .at(self.text.at_ident(name)));
        }
        for (column, alias) in columns.iter_mut().zip(&cte.alias.columns) {
            column.name.clone_from(&alias.name.value);
        }
        Ok(Arc::from(columns))
    }

    /// Binds a CTE of a `WITH RECURSIVE` clause, which may refer to itself.
    fn bind_recursive(&mut self, cte: &Cte, traversal: Traversal<'_>) -> Result<Plan> {
        let (name, at) = (&cte.alias.name.value, self.text.at_ident(&cte.alias.name));
        let query = unparenthesized(&cte.query);
        let SetExpr::SetOperation {
            left: start,
            op: SetOperator::Union,
            set_quantifier,
            right: step,
        } = &*query.body
        else {
            let state = CteState::NotAUnion { position: at };
            let plan = self.with_forbidden(cte, state, |binder| binder.bind_query(query))?;
            return self.reject_traversal(cte, traversal).map(|()| plan);
        };
        if query.with.is_some() {
            return Err(unsupported("WITH in a recursive query").at(at));
        }
        let tail = Tail { untyped: Untyped::Text, ..Tail::default() };
        let start_plan = self.with_forbidden(cte, CteState::InNonRecursiveTerm, |binder| {
            binder.bind_body(start, &tail)
        })?;
        let QueryColumns { mut fields, positions } = std::mem::take(&mut self.last_columns);
        let number = self.with.take_number();
        let start_plan = Plan { columns: self.cte_columns(cte, &start_plan)?, ..start_plan };
        let tracking = self.bind_traversal(traversal, &start_plan.columns, &mut fields)?;
        let start_plan = self.track_start(&tracking, start_plan)?;
        let (columns, unexpanded) = (Arc::clone(&start_plan.columns), tracking.added_columns());
        let inlining = Inlining::Never;
        let state =
            CteState::Ready { number, columns, fields: fields.clone(), unexpanded, inlining };
        self.with.show(name.clone(), state);
        let extended = tracking.extend_term(cte, step);
        let step_plan = self.bind_body(extended.as_ref().unwrap_or(step), &Tail::default());
        let reads = self.with.in_scope.pop().map_or(0, |entry| entry.reads);
        let step_plan = step_plan?;
        if reads == 0 {
            self.reject_traversal(cte, traversal)?;
            return self.bind_query(query);
        }
        if reads > 1 {
            let message =
                format!("recursive reference to query \"{name}\" must not appear more than once");
            return Err(SqlError::new(SqlState::INVALID_RECURSION, message).at(at));
        }
        check_recursive_tail(query)?;
        check_recursive_term(&step_plan, number, name).map_err(|error| error.at(at))?;
        if unexpanded > 0 && extended.is_none() {
            let message = format!(
                "with a SEARCH or CYCLE clause, the recursive reference to WITH query \"{name}\" must be at the top \
                 level of its right-hand SELECT"
            );
            return Err(SqlError::unsupported(message));
        }
        let own_columns = fields.len() - unexpanded;
        for (known, other) in fields[..own_columns].iter_mut().zip(&self.last_columns.fields) {
            *known = std::mem::take(known).merge(other.clone());
        }
        let step_plan = self.match_step(cte, step_plan, &start_plan, &positions)?;
        let step_plan = self.track_step(&tracking, step_plan)?;
        self.last_columns = QueryColumns { fields, positions };
        let distinct = !matches!(set_quantifier, SetQuantifier::All);
        let columns = Arc::clone(&start_plan.columns);
        let (start, step) = (Box::new(start_plan), Box::new(step_plan));
        Ok(Plan { node: PlanNode::RecursiveUnion { cte: number, start, step, distinct }, columns })
    }

    /// Runs `bind` in a context where a reference to `cte` is an error. `state` selects the error.
    fn with_forbidden(
        &mut self,
        cte: &Cte,
        state: CteState,
        bind: impl FnOnce(&mut Self) -> Result<Plan>,
    ) -> Result<Plan> {
        self.with.show(cte.alias.name.value.clone(), state);
        let bound = bind(self);
        self.with.in_scope.pop();
        bound
    }

    /// Checks the recursive term's columns against those of the non-recursive term, and coerces them to the same types.
    fn match_step(
        &mut self,
        cte: &Cte,
        step: Plan,
        start: &Plan,
        start_positions: &[Option<usize>],
    ) -> Result<Plan> {
        if step.columns.len() != start.columns.len() {
            let message = "each UNION query must have the same number of columns";
            let at = self.last_columns.position(0);
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(at));
        }
        for (place, (wanted, found)) in start.columns.iter().zip(step.columns.iter()).enumerate() {
            let overall = rotabase_values::functions::common_type(&[wanted.ty, found.ty], "UNION")
                .map_err(|error| error.at(self.last_columns.position(place)))?;
            if overall != wanted.ty {
                let (name, number, ty) = (&cte.alias.name.value, place + 1, wanted.ty);
                let message = format!(
                    "recursive query \"{name}\" column {number} has type {ty} in non-recursive term \
                     but type {overall} overall"
                );
                return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message)
                    .with_hint("Cast the output of the non-recursive term to the correct type.")
                    .at(start_positions.get(place).copied().flatten()));
            }
        }
        let types: Vec<PgType> = start.columns.iter().map(|column| column.ty).collect();
        self.retype_plan(step, &types)
    }

    /// Binds a reference to a CTE, or returns `None` if no CTE in scope has this name.
    pub(crate) fn bind_cte_reference(
        &mut self,
        name: &ast::Ident,
    ) -> Result<Option<(Plan, NamedRelation)>> {
        let at = self.text.at_ident(name);
        let Some(entry) =
            self.with.in_scope.iter_mut().rev().find(|entry| entry.name == name.value)
        else {
            return Ok(None);
        };
        entry.reads += 1;
        match &entry.state {
            CteState::Ready { number, columns, fields, unexpanded, inlining } => {
                let (cte, inlining) = (*number, *inlining);
                let node = PlanNode::CteScan {
                    cte,
                    name: name.value.as_str().into(),
                    inlining,
                    rows: None,
                };
                let plan = Plan { node, columns: Arc::clone(columns) };
                let mut relation =
                    NamedRelation::of_plan(name.value.clone(), &plan).with_fields(fields);
                for column in relation.columns.iter_mut().rev().take(*unexpanded) {
                    column.in_star = false;
                }
                Ok(Some((plan, relation)))
            }
            CteState::Later => {
                Err(unsupported(format!("a reference to the later WITH query \"{}\"", name.value))
                    .with_hint("Define each WITH query before the queries that read it.")
                    .at(at))
            }
            CteState::WithoutReturning => {
                let message =
                    format!("WITH query \"{}\" does not have a RETURNING clause", name.value);
                Err(SqlError::unsupported(message).at(at))
            }
            CteState::NotAUnion { position } => {
                let form = "non-recursive-term UNION [ALL] recursive-term";
                let message =
                    format!("recursive query \"{}\" does not have the form {form}", name.value);
                Err(SqlError::new(SqlState::INVALID_RECURSION, message).at(*position))
            }
            CteState::InNonRecursiveTerm => Err(error!(
                INVALID_RECURSION,
                "recursive reference to query \"{}\" must not appear within its non-recursive term",
                name.value
            )
            .at(at)),
        }
    }
}

/// Removes the parentheses that enclose a whole query. Stops at a level that has its own `WITH`, `ORDER BY`, limit or
/// locking clause.
fn unparenthesized(mut query: &ast::Query) -> &ast::Query {
    while let SetExpr::Query(inner) = &*query.body
        && query.with.is_none()
        && check_recursive_tail(query).is_ok()
    {
        query = inner;
    }
    query
}

fn check_recursive_tail(query: &ast::Query) -> Result<()> {
    let clause = if query.order_by.is_some() {
        "ORDER BY"
    } else if query.limit_clause.is_some() || query.fetch.is_some() {
        "LIMIT"
    } else if !query.locks.is_empty() {
        "FOR UPDATE/SHARE"
    } else {
        return Ok(());
    };
    Err(SqlError::unsupported(format!("{clause} in a recursive query is not implemented")))
}
