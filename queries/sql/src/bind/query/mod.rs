//! Binds queries. This file handles `VALUES`, `ORDER BY` and `LIMIT`, and dispatches `WITH`, `SELECT` and set
//! operations to submodules.

mod cte;
pub(crate) mod from;
mod group;
pub(crate) mod house_rules;
mod join_columns;
pub(crate) mod lock_marker;
mod locking;
mod null_extension;
mod postponed;
mod recursive_term;
pub(crate) mod row_locking;
mod same_calls;
mod search_cycle;
pub(crate) mod select;
mod set_operation;
pub(crate) mod system_time;
mod table_function;
pub(crate) mod target;
pub(crate) mod with_queries;

use rotabase_executor::plan::references::uses_row;
use rotabase_executor::plan::{Expr, OutputColumn, Plan, PlanNode, SortKey};
use rotabase_values::error::{Result, SqlError, SqlState, error, syntax};
use rotabase_values::functions::common_type;
use rotabase_values::functions::row_fields::RowFields;
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{
    self, Expr as Ast, Fetch, GroupByExpr, LimitClause, OrderBy, OrderByExpr, OrderByKind,
    OrderBySort, SetExpr,
};

use super::binder::{Binder, QueryColumns, unsupported};
use super::expression::strip;
use super::scope::{Clause, Level, NamedRelation, Namespace};
use crate::parse::clauses::WITH_TIES;

/// The cost of binding a query, apart from its expressions and columns, in nodes of the planning budget.
const QUERY_NODES: usize = 32;

/// The clauses that follow a query's body: `ORDER BY`, `LIMIT`, `OFFSET` and `FETCH`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tail<'q> {
    pub(crate) order: &'q [OrderByExpr],
    pub(crate) limit: Option<&'q Ast>,
    pub(crate) offset: Option<&'q Ast>,
    pub(crate) fetch: Option<&'q Fetch>,
    pub(crate) with_ties: bool,
    /// How to type the output columns of type `unknown`.
    pub(crate) untyped: Untyped<'q>,
}

/// How to type a query's output columns of type `unknown`, that is, untyped literals and parameters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Untyped<'q> {
    /// Leaves them `unknown` for the enclosing statement to resolve.
    #[default]
    Kept,
    /// Coerces them to `text`.
    Text,
    /// Coerces them to the types and modifiers of an INSERT's target columns, unless the query compares their values.
    Assigned(&'q [(PgType, i32)]),
}

impl Tail<'_> {
    /// Whether none of the clauses is present.
    pub(crate) fn is_empty(&self) -> bool {
        self.order.is_empty()
            && self.limit.is_none()
            && self.offset.is_none()
            && self.fetch.is_none()
    }

    /// Adds the clauses that follow the query's parentheses. Returns `None` if a clause occurs in both places.
    fn merged(self, outer: Self) -> Option<Self> {
        let has_count = |it: &Self| it.limit.is_some() || it.fetch.is_some();
        let is_repeated = (has_count(&self) && has_count(&outer))
            || (self.offset.is_some() && outer.offset.is_some())
            || (!self.order.is_empty() && !outer.order.is_empty());

        (!is_repeated).then_some(Self {
            order: if self.order.is_empty() { outer.order } else { self.order },
            limit: self.limit.or(outer.limit),
            offset: self.offset.or(outer.offset),
            fetch: self.fetch.or(outer.fetch),
            with_ties: self.with_ties || outer.with_ties,
            untyped: outer.untyped,
        })
    }
}

impl Binder<'_> {
    /// Binds a query. Its output columns of type `unknown` become `text`.
    pub(crate) fn bind_query(&mut self, query: &ast::Query) -> Result<Plan> {
        self.bind_query_typing(query, Untyped::Text)
    }

    /// Binds a query and types its `unknown` output columns as `untyped` specifies.
    pub(crate) fn bind_query_typing(
        &mut self,
        query: &ast::Query,
        untyped: Untyped<'_>,
    ) -> Result<Plan> {
        let tail = Tail { untyped, ..self.tail_of(query)? };
        self.bind_with_tail(query, tail)
    }

    /// Binds a query with `tail` in place of its own `ORDER BY` and limits.
    fn bind_with_tail(&mut self, query: &ast::Query, tail: Tail<'_>) -> Result<Plan> {
        self.enclosing_queries += 1;
        let plan = self.bind_query_clauses(query, tail);
        self.enclosing_queries -= 1;
        let plan = plan?;
        if self.enclosing_queries == 0 {
            self.check_depth(&plan)?;
        }
        Ok(plan)
    }

    fn bind_query_clauses(&mut self, query: &ast::Query, mut tail: Tail<'_>) -> Result<Plan> {
        let ast::Query {
            with,
            body,
            order_by: _,
            limit_clause: _,
            fetch: _,
            locks: _,
            for_clause,
            settings,
            format_clause,
            pipe_operators,
        } = query;
        if for_clause.is_some()
            || settings.is_some()
            || format_clause.is_some()
            || !pipe_operators.is_empty()
        {
            return Err(unsupported("a clause of this query"));
        }
        // Locked rows are materialised, so their types cannot be decided later.
        if !query.locks.is_empty() && tail.untyped == Untyped::Kept {
            tail.untyped = Untyped::Text;
        }
        let place = self.with.take_context();
        let Some(with) = with else {
            let plan = self.bind_body(body, &tail)?;
            return self.bind_locks(query, plan);
        };
        let height = self.with.in_scope.len();
        let ctes = self.bind_with(with, place)?;
        let body = self.bind_body(body, &tail);
        self.with.in_scope.truncate(height);
        Ok(self.bind_locks(query, body?)?.wrap(|body| PlanNode::With { ctes, body }))
    }

    fn tail_of<'q>(&self, query: &'q ast::Query) -> Result<Tail<'q>> {
        let (order, fetch) = (order_keys(query.order_by.as_ref())?, query.fetch.as_ref());
        let (limit, offset) = self.limits(query.limit_clause.as_ref())?;
        if limit.is_some() && fetch.is_some() {
            return Err(syntax("multiple LIMIT clauses not allowed"));
        }

        let (limit, with_ties) = match limit {
            Some(Ast::Named { expr, name }) if name.value == WITH_TIES => (Some(&**expr), true),
            _ => (limit, fetch.is_some_and(|fetch| fetch.with_ties)),
        };
        Ok(Tail { order, limit, offset, fetch, with_ties, untyped: Untyped::Kept })
    }

    /// Binds a query in parentheses. As in PostgreSQL, the clauses after them belong to that query:
    /// `(.. LIMIT 3) OFFSET 1` returns three rows.
    ///
    /// PostgreSQL rejects a repeated clause, and a sort key that is valid only over the output columns. Earlier
    /// releases accept both, so such clauses apply to the query's result.
    fn bind_parenthesized(&mut self, query: &ast::Query, outer: &Tail<'_>) -> Result<Plan> {
        let merged = self.tail_of(query)?.merged(*outer);
        let rejection = match merged.map(|tail| self.bind_with_tail(query, tail)) {
            Some(Err(error)) if !outer.order.is_empty() => Some(error),
            Some(bound) => return bound,
            None => None,
        };

        let untyped = match outer.untyped {
            Untyped::Assigned(_) if outer.order.is_empty() => outer.untyped,
            _ => Untyped::Text,
        };
        self.bind_query_typing(query, untyped)
            .and_then(|plan| self.order_and_limit(plan, outer, false))
            .map_err(|error| rejection.unwrap_or(error))
    }

    /// Returns the `LIMIT` and `OFFSET` expressions.
    fn limits<'q>(
        &self,
        clause: Option<&'q LimitClause>,
    ) -> Result<(Option<&'q Ast>, Option<&'q Ast>)> {
        match clause {
            None => Ok((None, None)),
            Some(LimitClause::LimitOffset { limit, offset, limit_by }) if limit_by.is_empty() => {
                Ok((limit.as_ref(), offset.as_ref().map(|offset| &offset.value)))
            }
            Some(LimitClause::LimitOffset { .. }) => Err(syntax("syntax error at or near \"BY\"")),
            Some(LimitClause::OffsetCommaLimit { limit, .. }) => {
                Err(syntax("LIMIT #,# syntax is not supported")
                    .with_hint("Use separate LIMIT and OFFSET clauses.")
                    .at(self.text.at_expr(limit)))
            }
        }
    }

    /// Binds a query's body together with its `ORDER BY` and limits.
    pub(crate) fn bind_body(&mut self, body: &SetExpr, tail: &Tail<'_>) -> Result<Plan> {
        // Name lookup searches all CTEs in scope, so the cost grows with their number.
        self.budget.charge(QUERY_NODES + self.with.in_scope.len() / QUERY_NODES)?;
        match body {
            SetExpr::Select(select) => self.bind_select(select, tail),
            SetExpr::Query(inner) => self.bind_parenthesized(inner, tail),
            SetExpr::SetOperation { .. } => {
                let plan = self.bind_set_operation(body)?;
                self.order_and_limit(plan, tail, true)
            }
            SetExpr::Values(values) => {
                let plan =
                    self.bind_values(values, tail.untyped != Untyped::Kept || !tail.is_empty())?;
                self.order_and_limit(plan, tail, false)
            }
            SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_) => {
                Err(unsupported("a data-modifying statement in WITH"))
            }
            SetExpr::Table(_) => Err(SqlError::internal("TABLE is rewritten before it is parsed")),
        }
    }

    /// Binds `VALUES`. The columns are named `column1`, `column2` and so on, and each has the common type of its
    /// values.
    fn bind_values(&mut self, values: &ast::Values, decide_types: bool) -> Result<Plan> {
        let rows: Vec<&[Ast]> = values.rows.iter().map(|row| row.content.as_slice()).collect();
        let (mut bound, fields) =
            self.without_columns(Clause::Values, |binder| binder.bind_value_rows(&rows))?;
        let width = fields.len();
        // An entry has no expression of its own if the row contains `x.*`.
        let origin = |row: usize, place: usize| rows[row].get(place);
        let mut columns = Vec::with_capacity(width);
        for place in 0..width {
            let types: Vec<PgType> = bound.iter().map(|row| row[place].ty()).collect();
            let undecided = !decide_types && types.iter().all(|ty| *ty == PgType::Unknown);
            let ty = if undecided {
                PgType::Unknown
            } else {
                common_type(&types, "VALUES").map_err(|error| {
                    let unfit =
                        types.iter().position(|ty| common_type(&[types[0], *ty], "").is_err());
                    error.at(unfit.and_then(|row| self.text.at_expr(origin(row, place)?)))
                })?
            };
            if !undecided {
                for (number, row) in bound.iter_mut().enumerate() {
                    let value = std::mem::replace(&mut row[place], Expr::Literal(Datum::Null, ty));
                    row[place] = self.coerce(value, ty, origin(number, place))?;
                }
            }
            columns.push(OutputColumn::computed(format!("column{}", place + 1), ty));
        }
        let first = rows.first().into_iter().copied().flatten();
        let positions = first.map(|value| self.text.at_expr(value)).collect();
        self.last_columns = QueryColumns { fields, positions };
        Ok(Plan::new(PlanNode::Values(bound), columns))
    }

    /// Binds the rows of `VALUES`. Also returns each column's record fields, which are unknown for a column that is not
    /// a record.
    fn bind_value_rows(&mut self, rows: &[&[Ast]]) -> Result<(Vec<Vec<Expr>>, Vec<RowFields>)> {
        let mut bound: Vec<Vec<Expr>> = Vec::with_capacity(rows.len());
        for row in rows {
            let values = self.bind_row(*row)?;
            if bound.first().is_some_and(|first| first.len() != values.len()) {
                let at = row.first().and_then(|it| self.text.at_expr(it));
                return Err(syntax("VALUES lists must all be the same length").at(at));
            }
            bound.push(values);
        }
        let column = |place: usize| self.common_fields(bound.iter().map(|row| &row[place]), 0);
        let fields = (0..bound.first().map_or(0, Vec::len)).map(column).collect();
        Ok((bound, fields))
    }

    /// Applies `ORDER BY` and limits to a complete plan. Sort keys can refer only to its output columns.
    fn order_and_limit(
        &mut self,
        mut plan: Plan,
        tail: &Tail<'_>,
        set_operation: bool,
    ) -> Result<Plan> {
        // Save `last_columns`, because subqueries in the keys and limits overwrite it.
        let described = std::mem::take(&mut self.last_columns);
        let mut keys = Vec::with_capacity(tail.order.len());
        for key in tail.order {
            let expression = self.output_key(&plan, &key.expr, set_operation)?;
            keys.push(self.sort_key(expression, key)?);
        }
        if !keys.is_empty() {
            plan = sorted(plan, keys.clone());
        }
        let limits = self.without_columns(Clause::Limit, |binder| binder.bind_limits(tail))?;
        self.last_columns = described;
        Ok(limits.of(plan, keys))
    }

    /// Binds an `ORDER BY` key over a plan's output columns. A set operation allows only a column name or number.
    fn output_key(&mut self, plan: &Plan, key: &Ast, set_operation: bool) -> Result<Expr> {
        if let Some(place) = self.ordinal(key, plan.columns.len(), "ORDER BY")? {
            return Ok(Expr::Column(place, plan.columns[place].ty));
        }
        if let Ast::Identifier(ident) = strip(key) {
            let mut found =
                plan.columns.iter().enumerate().filter(|(_, column)| column.name == ident.value);
            if let Some((place, column)) = found.next() {
                if found.next().is_some() {
                    let message = format!("ORDER BY \"{}\" is ambiguous", ident.value);
                    return Err(SqlError::new(SqlState::AMBIGUOUS_COLUMN, message)
                        .at(self.text.at_ident(ident)));
                }
                return Ok(Expr::Column(place, column.ty));
            }
        }
        let names = Namespace::of(NamedRelation::of_plan(String::new(), plan));
        let (bound, _) =
            self.with_level(Level::new(names, Clause::Limit), |binder| binder.bind_expr(key))?;
        if set_operation {
            return Err(SqlError::unsupported("invalid UNION/INTERSECT/EXCEPT ORDER BY clause")
                .with_detail("Only result column names can be used, not expressions or functions.")
                .with_hint(
                    "Add the expression/function to every SELECT, or move the UNION into a \
                     FROM clause.",
                )
                .at(self.text.at_expr(key)));
        }
        Ok(bound)
    }

    /// Returns the 0-based output column that a number in `ORDER BY` or `GROUP BY` denotes, or `None` if `key` is not a
    /// constant. Fails for a constant that is not an integer from 1 to `count`.
    pub(crate) fn ordinal(
        &mut self,
        key: &Ast,
        count: usize,
        clause: &str,
    ) -> Result<Option<usize>> {
        let (value, sign) = match strip(key) {
            Ast::Value(value) => (value, 1),
            Ast::UnaryOp { op: ast::UnaryOperator::Minus, expr } => match strip(expr) {
                Ast::Value(value) if matches!(value.value, ast::Value::Number(..)) => (value, -1),
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        let at = self.text.at_expr(key);
        match &value.value {
            ast::Value::Number(digits, _) => {
                if let Ok(number) = digits.parse::<i64>().map(|number| sign * number) {
                    let place = usize::try_from(number).ok().and_then(|it| it.checked_sub(1));
                    return place.filter(|place| *place < count).map(Some).ok_or_else(|| {
                        let message = format!("{clause} position {number} is not in select list");
                        SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message).at(at)
                    });
                }
            }
            ast::Value::Placeholder(_) => return Ok(None),
            _ => {}
        }
        Err(syntax(format!("non-integer constant in {clause}")).at(at))
    }

    /// Binds a sort key of an aggregate or a window, which cannot refer to the select list.
    pub(crate) fn bind_sort_key(&mut self, key: &OrderByExpr) -> Result<SortKey> {
        let bound = self.bind_expr(&key.expr)?;
        let expression = self.unknown_to_text(bound, Some(&key.expr))?;
        self.sort_key(expression, key)
    }

    /// Builds a sort key with the direction and null ordering of `key`.
    pub(crate) fn sort_key(&mut self, expression: Expr, key: &OrderByExpr) -> Result<SortKey> {
        if key.with_fill.is_some() {
            return Err(unsupported("WITH FILL").at(self.text.at_expr(&key.expr)));
        }
        let descending = match &key.options.sort {
            None | Some(OrderBySort::Asc) => false,
            Some(OrderBySort::Desc) => true,
            Some(OrderBySort::Using(operator)) => {
                match operator.to_string().trim_start_matches("pg_catalog.") {
                    "<" => false,
                    ">" => true,
                    other => {
                        let message = format!("operator {other} is not a valid ordering operator");
                        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
                            .with_hint(
                                "Ordering operators must be \"<\" or \">\" members of btree \
                                 operator families.",
                            )
                            .at(self.text.at_expr(&key.expr)));
                    }
                }
            }
        };
        check_comparable(expression.ty(), "ordering")
            .map_err(|error| error.at(self.text.at_expr(&key.expr)))?;
        let nulls_first = key.options.nulls_first.unwrap_or(descending);
        Ok(SortKey { expression, descending, nulls_first })
    }

    /// Binds `LIMIT`, `OFFSET` and `FETCH`, which must not refer to columns of the innermost scope.
    pub(crate) fn bind_limits(&mut self, tail: &Tail<'_>) -> Result<Limits> {
        if tail.with_ties && tail.order.is_empty() {
            return Err(syntax("WITH TIES cannot be specified without ORDER BY clause"));
        }

        let offset =
            tail.offset.map(|offset| self.row_count(offset, Clause::Offset)).transpose()?;
        let limit = match (tail.limit, tail.fetch) {
            (Some(limit), _) => Some(self.row_count(limit, Clause::Limit)?),
            (None, Some(Fetch { percent: true, .. })) => {
                return Err(unsupported("FETCH FIRST .. PERCENT"));
            }
            (None, Some(Fetch { quantity: Some(quantity), .. })) => {
                Some(self.row_count(quantity, Clause::Limit)?)
            }
            (None, Some(Fetch { quantity: None, .. })) => {
                Some(Expr::Literal(Datum::Int8(1), PgType::Int8))
            }
            (None, None) => None,
        };
        Ok(Limits { limit, offset, with_ties: tail.with_ties })
    }

    fn row_count(&mut self, count: &Ast, clause: Clause) -> Result<Expr> {
        let bound = self.in_clause(clause, |binder| {
            let bound = binder.bind_expr(count)?;
            binder.coerce_argument(bound, PgType::Int8, clause.name(), count)
        })?;
        if uses_row(&bound) {
            let message = format!("argument of {} must not contain variables", clause.name());
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
                .at(self.text.at_expr(count)));
        }
        Ok(bound)
    }
}

/// The bound `LIMIT`, `OFFSET` and `WITH TIES` of a query.
#[derive(Debug)]
pub(crate) struct Limits {
    limit: Option<Expr>,
    offset: Option<Expr>,
    with_ties: bool,
}

impl Limits {
    /// Adds a `Limit` node above `plan` if needed. `keys` are the plan's sort keys, for `WITH TIES`.
    pub(crate) fn of(self, plan: Plan, keys: Vec<SortKey>) -> Plan {
        let Self { limit, offset, with_ties } = self;
        if limit.is_none() && offset.is_none() {
            return plan;
        }
        let ties = with_ties.then_some(keys);
        plan.wrap(|input| PlanNode::Limit { input, limit, offset, ties })
    }
}

/// Adds a `Sort` node above `plan`.
pub(crate) fn sorted(plan: Plan, keys: Vec<SortKey>) -> Plan {
    plan.wrap(|input| PlanNode::Sort { input, keys })
}

fn order_keys(order: Option<&OrderBy>) -> Result<&[OrderByExpr]> {
    match order {
        None => Ok(&[]),
        Some(OrderBy { kind: OrderByKind::Expressions(keys), interpolate: None }) => Ok(keys),
        Some(_) => Err(unsupported("this ORDER BY")),
    }
}

/// Checks that a type has the operator that `what` names: "ordering" or "equality".
pub(crate) fn check_comparable(ty: PgType, what: &str) -> Result<()> {
    let base = ty.element().unwrap_or(ty);
    let unordered = matches!(base, PgType::Json | PgType::Void | PgType::AclItem);
    if !unordered || (base == PgType::AclItem && what == "equality") {
        return Ok(());
    }
    let error = error!(UNDEFINED_FUNCTION, "could not identify an {what} operator for type {ty}");
    Err(if what == "ordering" {
        error.with_hint("Use an explicit ordering operator or modify the query.")
    } else {
        error
    })
}

/// The items of a `GROUP BY`.
pub(crate) fn group_items(group: &GroupByExpr) -> Result<&[Ast]> {
    match group {
        GroupByExpr::Expressions(items, modifiers) if modifiers.is_empty() => Ok(items),
        GroupByExpr::Expressions(..) => Err(syntax("syntax error at or near \"WITH\"")),
        GroupByExpr::All(_) => Err(unsupported("GROUP BY ALL")),
    }
}
