//! Binds aggregate calls: validates their syntax and assigns each to the query level that it aggregates.

use rotabase_executor::plan::equality::same;
use rotabase_executor::plan::walk::{
    aggregate_expressions, aggregate_expressions_mut, transform, visit,
};
use rotabase_executor::plan::{AggregateCall, Expr, SortKey};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState};
use rotabase_values::functions::resolve::signature;
use rotabase_values::functions::{AggregateFunction, Callee, Functions};
use sqlparser::ast::{self, DuplicateTreatment, Expr as Ast, FunctionArgumentClause};

use super::call::{BoundArguments, CallName};
use super::record::unannotated;
use crate::bind::binder::{Binder, unsupported};
use crate::bind::query::check_comparable;
use crate::bind::scope::{AGGREGATES, Clause};

impl Binder<'_> {
    pub(crate) fn bind_aggregate_call(
        &mut self,
        name: &CallName<'_>,
        list: &ast::FunctionArgumentList,
        function: &ast::Function,
    ) -> Result<Expr> {
        let uses = self.scopes.level().uses.len();
        let no_sets = self.scopes.level().no_sets.take();
        let call = self.in_clause(Clause::AggregateArguments, |binder| {
            binder.bind_aggregate(name, list, &function.within_group, function.filter.as_deref())
        });
        self.scopes.level().no_sets = no_sets;
        let call = call?;
        self.scopes.level().uses.truncate(uses);
        self.place_aggregate(call, name.position)
    }

    /// Binds an aggregate call with its arguments, `DISTINCT`, `ORDER BY`, `WITHIN GROUP` and `FILTER`.
    pub(crate) fn bind_aggregate(
        &mut self,
        name: &CallName<'_>,
        list: &ast::FunctionArgumentList,
        within_group: &[ast::OrderByExpr],
        filter: Option<&Ast>,
    ) -> Result<AggregateCall> {
        let mut arguments = self.bind_argument_list(&list.args, name)?;
        let mut order_asts: &[ast::OrderByExpr] = &[];
        for clause in &list.clauses {
            match clause {
                FunctionArgumentClause::OrderBy(keys) => order_asts = keys,
                other => return Err(unsupported(format!("{other} in a call")).at(name.position)),
            }
        }
        let direct = arguments.values.len();
        for key in within_group {
            arguments.values.push(self.bind_expr(&key.expr)?);
            arguments.origins.push(&key.expr);
        }
        if hypothetical(self.catalog.functions(), name) && !within_group.is_empty() {
            self.unify_hypothetical(name, &mut arguments, direct)?;
        }
        let resolved = self.resolve_call(name, &arguments)?;
        let Callee::Aggregate(function) = resolved.callee else {
            return Err(name.misuse(format!("{} is not an aggregate function", name.name)));
        };
        Self::check_aggregate_form(name, function, &arguments, within_group, list)?;
        let distinct = list.duplicate_treatment == Some(DuplicateTreatment::Distinct);
        let mut values = self.convert_arguments(&resolved, arguments)?;
        if distinct && values.is_empty() {
            self.reject_foreign_syntax("DISTINCT before *")?;
        }
        let mut order = Vec::new();
        if function.ordered_set {
            let sorted = values.split_off(direct);
            for (expression, key) in sorted.into_iter().zip(within_group) {
                order.push(self.sort_key(expression, key)?);
            }
        } else {
            for key in order_asts {
                order.push(self.bind_sort_key(key)?);
            }
        }
        if distinct {
            Self::check_distinct_order(&values, &order, name.position)?;
            for value in &values {
                check_comparable(value.ty(), "equality")
                    .map_err(|error| error.at(name.position))?;
            }
        }
        let filter = self.bind_clause(Clause::Filter, filter)?;
        let ty = resolved.result;
        Ok(AggregateCall { function, arguments: values, distinct, order, filter, ty })
    }

    /// Coerces each direct argument of a hypothetical-set aggregate and its `WITHIN GROUP` column to a common type.
    fn unify_hypothetical(
        &mut self,
        name: &CallName<'_>,
        arguments: &mut BoundArguments<'_>,
        direct: usize,
    ) -> Result<()> {
        let sorted = arguments.values.len() - direct;
        if direct != sorted {
            let types: Vec<PgType> = arguments.values.iter().map(Expr::ty).collect();
            let message =
                format!("function {} does not exist", signature(name.schema, name.name, &types));
            let hint = format!(
                "To use the hypothetical-set aggregate {}, the number of hypothetical direct arguments (here {direct}) must match the number of ordering columns (here {sorted}).",
                name.name
            );
            return Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, message)
                .with_hint(hint)
                .at(name.position));
        }
        for place in 0..direct {
            let pair = [direct + place, place];
            let values = pair.map(|it| arguments.values[it].clone()).to_vec();
            let origins = pair.map(|it| arguments.origins[it]);
            let (values, _) = self.unify(values, "WITHIN GROUP", &origins)?;
            for (it, value) in pair.into_iter().zip(values) {
                arguments.values[it] = value;
            }
        }
        Ok(())
    }

    fn check_aggregate_form(
        name: &CallName<'_>,
        function: &AggregateFunction,
        arguments: &BoundArguments<'_>,
        within_group: &[ast::OrderByExpr],
        list: &ast::FunctionArgumentList,
    ) -> Result<()> {
        let wrong = |message: String| Err(name.misuse(message));
        let called = name.name;
        if arguments.values.is_empty() && !arguments.star && !function.ordered_set {
            return wrong(format!(
                "{called}(*) must be used to call a parameterless aggregate function"
            ));
        }
        if function.ordered_set && within_group.is_empty() {
            return wrong(format!("WITHIN GROUP is required for ordered-set aggregate {called}"));
        }
        if !function.ordered_set && !within_group.is_empty() {
            return wrong(format!(
                "{called} is not an ordered-set aggregate, so it cannot have WITHIN GROUP"
            ));
        }
        if !within_group.is_empty() && !list.clauses.is_empty() {
            let message = "cannot use multiple ORDER BY clauses with WITHIN GROUP";
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(name.position));
        }
        if function.ordered_set && list.duplicate_treatment == Some(DuplicateTreatment::Distinct) {
            return wrong("cannot use DISTINCT with WITHIN GROUP".to_owned());
        }
        Ok(())
    }

    /// Checks that an aggregate with `DISTINCT` is ordered only by its arguments.
    fn check_distinct_order(
        values: &[Expr],
        order: &[SortKey],
        position: Option<usize>,
    ) -> Result<()> {
        let listed = |key: &SortKey| {
            values.iter().any(|value| same(unannotated(value), unannotated(&key.expression)))
        };
        if order.iter().all(listed) {
            return Ok(());
        }
        let message =
            "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
        Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message).at(position))
    }

    /// Adds an aggregate to the innermost query level that the call refers to, or to the current level if it refers to
    /// no column. Returns its placeholder column.
    fn place_aggregate(
        &mut self,
        mut call: AggregateCall,
        position: Option<usize>,
    ) -> Result<Expr> {
        // The nearest level that the call refers to, and the nearest level with an aggregate inside the call.
        let (mut nearest, mut nested): (Option<usize>, Option<usize>) = (None, None);
        let mut look = |expr: &Expr, level: usize| {
            let (out, column) = match expr {
                Expr::Column(column, _) if level == 0 => (Some(0), *column),
                Expr::Outer { depth, column, .. } => (depth.checked_sub(level), *column),
                _ => return,
            };
            nearest = [nearest, out].into_iter().flatten().min();
            if column >= AGGREGATES {
                nested = [nested, out].into_iter().flatten().min();
            }
        };
        aggregate_expressions(&call, &mut |expr| visit(expr, 0, &mut look));
        if nested.is_some() && nested == nearest {
            let message = "aggregate function calls cannot be nested";
            return Err(SqlError::new(SqlState::GROUPING_ERROR, message).at(position));
        }
        let depth = nearest.unwrap_or(0);
        let ty = call.ty;
        if depth > 0 {
            let mut bring = |expr: &mut Expr, level: usize| {
                if let Expr::Outer { depth: far, column, ty } = expr
                    && *far > level
                {
                    *far -= depth;
                    if *far == 0 {
                        *expr = Expr::Column(*column, *ty);
                    }
                }
            };
            aggregate_expressions_mut(&mut call, &mut |expr| transform(expr, 0, &mut bring));
        }
        let place = self.scopes.height() - 1 - depth;
        let clause = self.scopes.clause(place);
        clause.check_aggregates("aggregate functions").map_err(|error| error.at(position))?;
        let aggregates = &mut self.scopes.touch(place).aggregates;
        aggregates.push(call);
        let column = AGGREGATES + aggregates.len() - 1;
        Ok(if depth == 0 { Expr::Column(column, ty) } else { Expr::Outer { depth, column, ty } })
    }
}

/// Whether a name is that of a hypothetical-set aggregate.
fn hypothetical(functions: &Functions, name: &CallName<'_>) -> bool {
    let mut found = functions.named(name.name).iter();
    found.any(|it| matches!(it.callee, Callee::Aggregate(it) if it.hypothetical.is_some()))
}
