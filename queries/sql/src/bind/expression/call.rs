//! Binds function calls, and constructs with call syntax such as `COALESCE`. Aggregate and window calls are passed on
//! to their own modules.

use std::ops::RangeBounds;

use rotabase_executor::plan::equality::same_set_call;
use rotabase_executor::plan::references::{column_at, is_repeatable, uses_row};
use rotabase_executor::plan::walk::visit;
use rotabase_executor::plan::{Expr, SetCall};
use rotabase_values::error::{Result, SqlError, SqlState, error, syntax};
use rotabase_values::functions::resolve::signature;
use rotabase_values::functions::{
    Callee, Functions, ResolvedFunction, resolve_function, resolve_operator,
};
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{
    self, DuplicateTreatment, Expr as Ast, FunctionArg, FunctionArgExpr, FunctionArgOperator,
    FunctionArgumentClause, FunctionArguments, ObjectNamePart,
};

use super::operands::SharedOperands;
use crate::bind::binder::{Binder, unsupported};
use crate::bind::definition::no_schema;
use crate::bind::scope::{AGGREGATES, Clause, Grouping, SETS};
use crate::catalog::functions::is_schedule_function;
use crate::parse::dialect::VARIADIC;

/// The most arguments that a call may have, as in PostgreSQL.
const ARGUMENTS_MAX: usize = 100;

/// The hint for a misplaced set-returning function.
pub(super) const LATERAL_HINT: &str =
    "You might be able to move the set-returning function into a LATERAL FROM item.";

/// The bound arguments of a call.
pub(crate) struct BoundArguments<'e> {
    pub(crate) values: Vec<Expr>,
    pub(crate) origins: Vec<&'e Ast>,
    /// Whether the last argument is marked `VARIADIC`.
    pub(crate) variadic: bool,
    /// Whether the argument list is `(*)`.
    pub(crate) star: bool,
}

/// The function name of a call, with its text position.
pub(crate) struct CallName<'e> {
    pub(crate) schema: Option<&'e str>,
    pub(crate) name: &'e str,
    pub(crate) quoted: bool,
    pub(crate) position: Option<usize>,
}

impl CallName<'_> {
    /// Returns the error for a call that does not fit the kind of its function (SQLSTATE 42809).
    pub(crate) fn misuse(&self, message: String) -> SqlError {
        SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).at(self.position)
    }
}

impl Binder<'_> {
    /// Splits a function name into its schema and name.
    pub(crate) fn call_name<'e>(&self, name: &'e ast::ObjectName) -> Result<CallName<'e>> {
        let position = self.text.at_name(name);
        let (schema, ident) = match name.0.as_slice() {
            [ObjectNamePart::Identifier(ident)] => (None, ident),
            [ObjectNamePart::Identifier(schema), ObjectNamePart::Identifier(ident)] => {
                (Some(schema.value.as_str()), ident)
            }
            _ => return Err(unsupported(format!("function name {name}")).at(position)),
        };
        let overloads = self.catalog.functions().named(&ident.value);
        let is_own = |schema: &str| overloads.iter().any(|it| is_schedule_function(it, schema));
        let schema = schema.filter(|schema| !is_own(schema));
        Ok(CallName { schema, name: &ident.value, quoted: ident.quote_style.is_some(), position })
    }

    /// Binds any expression with call syntax.
    pub(crate) fn bind_function(&mut self, whole: &Ast, function: &ast::Function) -> Result<Expr> {
        let name = self.call_name(&function.name)?;
        let unsuitable =
            function.uses_odbc_syntax || !matches!(function.parameters, FunctionArguments::None);
        if unsuitable || function.null_treatment.is_some() {
            return Err(unsupported("this function call syntax").at(name.position));
        }
        let list = match &function.args {
            FunctionArguments::List(list) => list,
            FunctionArguments::Subquery(query) if name.name == "array" && !name.quoted => {
                return self.bind_array_subquery(query, whole);
            }
            FunctionArguments::Subquery(_) => {
                return Err(syntax("syntax error at or near \"SELECT\"").at(name.position));
            }
            FunctionArguments::None => {
                let ident = function.name.0.first().and_then(|part| part.as_ident());
                let bound =
                    ident.map(|ident| self.bind_value_function(ident, None)).transpose()?.flatten();
                return bound.ok_or_else(|| syntax("syntax error").at(name.position));
            }
        };
        let plain = function.over.is_none()
            && function.filter.is_none()
            && function.within_group.is_empty();
        if plain
            && !name.quoted
            && name.schema.is_none()
            && let Some(bound) = self.bind_construct(&name, list, function)?
        {
            return Ok(bound);
        }
        self.bind_plain_call(&name, list, function)
    }

    /// Binds a construct with call syntax and special rules, such as `COALESCE`. Returns `None` for an ordinary
    /// function.
    fn bind_construct(
        &mut self,
        name: &CallName<'_>,
        list: &ast::FunctionArgumentList,
        function: &ast::Function,
    ) -> Result<Option<Expr>> {
        let plain = || plain_arguments(list, name);
        Ok(Some(match name.name {
            "row" => Expr::Row(self.bind_row(plain()?)?),
            "coalesce" => {
                let (values, ty) = self.bind_unified(&plain()?, "COALESCE", name)?;
                Expr::Coalesce(values, ty)
            }
            "greatest" | "least" => {
                let greatest = name.name == "greatest";
                let construct = if greatest { "GREATEST" } else { "LEAST" };
                let (inputs, ty) = self.bind_unified(&plain()?, construct, name)?;
                Expr::Extreme { inputs, greatest, ty }
            }
            "nullif" => {
                let arguments = plain()?;
                let [left_ast, right_ast] = arguments.as_slice() else {
                    return Err(syntax("syntax error at or near \")\"").at(name.position));
                };
                self.bind_nullif(left_ast, right_ast)?
            }
            "values" => {
                return Err(unsupported("VALUES as a scalar subquery")
                    .with_hint("Use SELECT.")
                    .at(name.position));
            }
            "normalize" | "xmlconcat" | "xmlparse" => {
                return Err(unsupported(name.name.to_ascii_uppercase()).at(name.position));
            }
            "grouping" => self.bind_grouping(&plain()?, name.position)?,
            "current_timestamp" | "current_time" | "localtime" | "localtimestamp" => {
                let arguments = plain()?;
                let precision = match arguments.as_slice() {
                    [Ast::Value(it)] if let ast::Value::Number(digits, _) = &it.value => {
                        digits.parse::<i32>().ok()
                    }
                    _ => None,
                };
                let Some(precision) = precision else {
                    return Err(syntax("syntax error at or near \"(\"").at(name.position));
                };
                let ident = function.name.0.first().and_then(|part| part.as_ident());
                let bound =
                    ident.map(|it| self.bind_value_function(it, Some(precision))).transpose()?;
                return Ok(bound.flatten());
            }
            _ => return Ok(None),
        }))
    }

    /// Binds the arguments and coerces them to their common type.
    fn bind_unified(
        &mut self,
        arguments: &[&Ast],
        construct: &'static str,
        name: &CallName<'_>,
    ) -> Result<(Vec<Expr>, PgType)> {
        if arguments.is_empty() {
            return Err(syntax("syntax error at or near \")\"").at(name.position));
        }
        let before = self.scopes.level().no_sets;
        if construct == "COALESCE" {
            self.scopes.level().no_sets = Some(construct);
        }
        let bound = arguments.iter().map(|it| self.bind_expr(it)).collect::<Result<Vec<_>>>()?;
        self.scopes.level().no_sets = before;
        self.unify(bound, construct, arguments)
    }

    /// Binds `NULLIF(a, b)` as `CASE WHEN a = b THEN NULL ELSE a END`, evaluating `a` once. The result has the type
    /// to which `=` converts `a`.
    fn bind_nullif(&mut self, left_ast: &Ast, right_ast: &Ast) -> Result<Expr> {
        let bound = self.bind_expr(left_ast)?;
        let right = self.bind_expr(right_ast)?;
        let resolved = resolve_operator("=", Some(bound.ty()), right.ty())
            .map_err(|error| error.at(self.text.at_prefix(left_ast, "nullif")))?;
        let left = self.coerce(bound, resolved.arguments[0], Some(left_ast))?;

        let mut operands = SharedOperands::default();
        let left = operands.share(left);
        let equal = self.operator("=", left.clone(), left_ast, right, right_ast)?;
        let ty = left.ty();
        let null = Expr::Literal(Datum::Null, ty);
        Ok(operands.around(Expr::Case {
            branches: vec![(equal, null)],
            otherwise: Box::new(left),
            ty,
        }))
    }

    fn bind_grouping(&mut self, arguments: &[&Ast], position: Option<usize>) -> Result<Expr> {
        let clause = self.scopes.level().clause;
        clause.check_aggregates("grouping operations").map_err(|error| error.at(position))?;
        if arguments.len() > 31 {
            return Err(error!(TOO_MANY_ARGUMENTS, "GROUPING must have fewer than 32 arguments")
                .at(position));
        }
        let uses = self.scopes.level().uses.len();
        let positions = arguments.iter().map(|it| self.text.at_expr(it)).collect();
        let (arguments, is_outer) = self.track_correlation(|binder| {
            arguments.iter().map(|it| binder.bind_expr(it)).collect::<Result<Vec<_>>>()
        })?;
        if is_outer && !arguments.iter().any(uses_row) {
            return Err(unsupported("GROUPING of an outer query's columns")
                .with_hint("Compute GROUPING in the query that has the GROUP BY.")
                .at(position));
        }
        let level = self.scopes.level();
        level.uses.truncate(uses);
        level.groupings.push(Grouping { arguments, positions });
        // Return a placeholder. It is replaced by positions among the group expressions once those expressions are
        // known.
        Ok(Expr::Grouping(vec![AGGREGATES + level.groupings.len() - 1]))
    }

    /// Binds a call of a scalar, aggregate, window or set-returning function.
    fn bind_plain_call(
        &mut self,
        name: &CallName<'_>,
        list: &ast::FunctionArgumentList,
        function: &ast::Function,
    ) -> Result<Expr> {
        // The kind of function determines the clause in which the arguments are bound, so look it up by name first.
        if let Some(over) = &function.over {
            return self.bind_window_call(name, list, function, over);
        }
        let functions = self.catalog.functions();
        let ranked = !function.within_group.is_empty() || !is_window(functions, name);
        if is_aggregate(functions, name) && ranked {
            return self.bind_aggregate_call(name, list, function);
        }
        let not_aggregate = |what: &str| {
            Err(name.misuse(format!(
                "{what} specified, but {} is not an aggregate function",
                name.name
            )))
        };
        if function.filter.is_some() {
            return not_aggregate("FILTER");
        }
        if !function.within_group.is_empty() {
            return not_aggregate("WITHIN GROUP");
        }
        if list.duplicate_treatment == Some(DuplicateTreatment::Distinct) {
            return not_aggregate("DISTINCT");
        }
        match list.clauses.first() {
            None => {}
            Some(FunctionArgumentClause::OrderBy(_)) => return not_aggregate("ORDER BY"),
            Some(other) => return Err(unsupported(format!("{other} in a call")).at(name.position)),
        }
        let arguments = self.bind_argument_list(&list.args, name)?;
        let resolved = self.resolve_call(name, &arguments)?;
        if arguments.star {
            return not_aggregate(&format!("{}(*)", name.name));
        }
        self.finish_call(name, &resolved, arguments)
    }

    /// Binds an argument list and moves named arguments to their declared positions.
    pub(crate) fn bind_argument_list<'e>(
        &mut self,
        list: &'e [FunctionArg],
        name: &CallName<'_>,
    ) -> Result<BoundArguments<'e>> {
        let (mut arguments, names) = self.bind_written_arguments(list, name)?;
        if !names.is_empty() {
            let functions = self.catalog.functions();
            super::named_argument::place(functions, name, &mut arguments, &names)?;
        }
        Ok(arguments)
    }

    /// Binds arguments in their written order. Also returns the names of the trailing named arguments.
    pub(crate) fn bind_written_arguments<'e>(
        &mut self,
        list: &'e [FunctionArg],
        name: &CallName<'_>,
    ) -> Result<(BoundArguments<'e>, Vec<String>)> {
        if list.len() > ARGUMENTS_MAX {
            let message = format!("cannot pass more than {ARGUMENTS_MAX} arguments to a function");
            return Err(SqlError::new(SqlState::TOO_MANY_ARGUMENTS, message).at(name.position));
        }
        let mut arguments =
            BoundArguments { values: vec![], origins: vec![], variadic: false, star: false };
        let count = list.len();
        let mut names: Vec<String> = Vec::new();
        for (place, argument) in list.iter().enumerate() {
            let expr = match argument {
                FunctionArg::ExprNamed {
                    name: Ast::Identifier(label),
                    arg: FunctionArgExpr::Expr(expr),
                    operator: FunctionArgOperator::RightArrow | FunctionArgOperator::Assignment,
                } => {
                    if names.contains(&label.value) {
                        let message =
                            format!("argument name \"{}\" used more than once", label.value);
                        return Err(syntax(message).at(self.text.at_ident(label)));
                    }
                    names.push(label.value.clone());
                    expr
                }
                FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) if !names.is_empty() => {
                    let message = "positional argument cannot follow named argument";
                    return Err(syntax(message).at(self.text.at_expr(expr)));
                }
                FunctionArg::Unnamed(FunctionArgExpr::Expr(Ast::Named { expr, name: mark }))
                    if mark.value == VARIADIC && place + 1 == count =>
                {
                    arguments.variadic = true;
                    expr
                }
                FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => expr,
                FunctionArg::Unnamed(FunctionArgExpr::Wildcard) if count == 1 => {
                    arguments.star = true;
                    continue;
                }
                FunctionArg::Named { .. } | FunctionArg::ExprNamed { .. } => {
                    return Err(syntax("syntax error in a named argument").at(name.position));
                }
                FunctionArg::Unnamed(_) => {
                    return Err(syntax("syntax error at or near \"*\"").at(name.position));
                }
            };
            arguments.values.push(self.bind_expr(expr)?);
            arguments.origins.push(expr);
        }
        Ok((arguments, names))
    }

    /// Chooses the function overload for a call's argument types.
    pub(crate) fn resolve_call(
        &self,
        name: &CallName<'_>,
        arguments: &BoundArguments<'_>,
    ) -> Result<ResolvedFunction> {
        if let Some(schema) = name.schema
            && !self.catalog.has_schema(schema)
        {
            return Err(no_schema(schema).at(name.position));
        }
        let types: Vec<PgType> = arguments.values.iter().map(Expr::ty).collect();
        let functions = self.catalog.functions();
        resolve_function(functions, name.schema, name.name, &types, arguments.variadic)
            .map_err(|error| self.hint_function(error, name.name).at(name.position))
    }

    /// Coerces the arguments to the resolved function's argument types, and appends the extra constant argument that
    /// resolution may have added.
    pub(crate) fn convert_arguments(
        &mut self,
        resolved: &ResolvedFunction,
        arguments: BoundArguments<'_>,
    ) -> Result<Vec<Expr>> {
        let BoundArguments { values, origins, .. } = arguments;
        let mut converted = Vec::with_capacity(values.len() + 1);
        for (place, value) in values.into_iter().enumerate() {
            let origin = origins.get(place).copied();
            let value = match resolved.arguments.get(place) {
                Some(ty) => self.coerce(value, *ty, origin)?,
                None => value,
            };
            converted.push(match resolved.callee {
                Callee::Scalar(function) => self.json_argument(function.name, value)?,
                Callee::Aggregate(function) => self.json_argument(function.name, value)?,
                _ => value,
            });
        }
        converted.extend(resolved.extra.clone().map(|(value, ty)| Expr::Literal(value, ty)));
        if let Callee::Scalar(function) = resolved.callee {
            match function.name {
                "set_config" => self.remarks.set_config(&converted),
                "current_setting" => self.remarks.current_setting(),
                _ => {}
            }
        }
        Ok(converted)
    }

    fn finish_call(
        &mut self,
        name: &CallName<'_>,
        resolved: &ResolvedFunction,
        arguments: BoundArguments<'_>,
    ) -> Result<Expr> {
        match resolved.callee {
            Callee::Scalar(function) => Ok(Expr::call(
                function,
                self.convert_arguments(resolved, arguments)?,
                resolved.result,
            )),
            Callee::Cast(ty) => {
                let BoundArguments { mut values, origins, .. } = arguments;
                let position = name.position;
                self.cast(values.remove(0), (ty, -1), origins.first().copied(), |_| position)
            }
            Callee::Set(function) => {
                self.check_sets_allowed(name.position)?;
                if function.columns.is_empty() {
                    let message =
                        format!("could not determine row type for result of {}", name.name);
                    return Err(SqlError::unsupported(message).with_hint(
                        "Provide a non-null record argument, or call the function in the \
                         FROM clause using a column definition list.",
                    ));
                }
                let ty = resolved.result;
                let columns =
                    resolved.columns.iter().map(|(name, ty)| ((*name).to_owned(), *ty)).collect();
                let arguments = self.convert_arguments(resolved, arguments)?;
                // Equal calls share one column, so that ORDER BY and DISTINCT ON find their target. Calls with a
                // volatile argument are not shared.
                let call = SetCall { function, arguments, columns };
                let sets = &mut self.scopes.level().sets;
                let known = sets.iter().position(|it| same_set_call(it, &call));
                let place = known.filter(|_| call.arguments.iter().all(is_repeatable));
                let place = place.unwrap_or_else(|| {
                    sets.push(call);
                    sets.len() - 1
                });
                Ok(Expr::Column(SETS + place, ty))
            }
            Callee::Window(_) => {
                Err(name.misuse(format!("window function {} requires an OVER clause", name.name)))
            }
            // An aggregate reaches this point only if it shares its name with a window function, as `rank` does.
            Callee::Aggregate(_) => {
                let message =
                    format!("WITHIN GROUP is required for ordered-set aggregate {}", name.name);
                Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).at(name.position))
            }
            Callee::Procedure(_) => Err(is_procedure(name, &resolved.arguments)),
        }
    }

    fn check_sets_allowed(&mut self, position: Option<usize>) -> Result<()> {
        let level = self.scopes.level();
        if let Some(construct) = level.no_sets {
            let message = format!("set-returning functions are not allowed in {construct}");
            return Err(SqlError::unsupported(message).with_hint(LATERAL_HINT).at(position));
        }
        if level.clause == Clause::AggregateArguments {
            let message = "aggregate function calls cannot contain set-returning function calls";
            return Err(SqlError::unsupported(message).with_hint(LATERAL_HINT).at(position));
        }
        if !level.clause.allows_sets() {
            let message =
                format!("set-returning functions are not allowed in {}", level.clause.name());
            return Err(SqlError::unsupported(message).at(position));
        }
        Ok(())
    }

    /// Binds a call of the scalar function that implements a special syntax, such as `EXTRACT`.
    pub(crate) fn call_scalar(
        &mut self,
        name: &str,
        values: Vec<Expr>,
        origins: &[&Ast],
        position: Option<usize>,
    ) -> Result<Expr> {
        let name = CallName { schema: Some("pg_catalog"), name, quoted: false, position };
        let arguments =
            BoundArguments { values, origins: origins.to_vec(), variadic: false, star: false };
        let resolved = self.resolve_call(&name, &arguments)?;
        self.finish_call(&name, &resolved, arguments)
    }
}

/// Returns the argument expressions. Rejects `*`, named arguments, `DISTINCT` and `ORDER BY`.
fn plain_arguments<'e>(
    list: &'e ast::FunctionArgumentList,
    name: &CallName<'_>,
) -> Result<Vec<&'e Ast>> {
    let plain = list.duplicate_treatment.is_none() && list.clauses.is_empty();
    unnamed_arguments(list).filter(|_| plain).ok_or_else(|| {
        syntax(format!("syntax error in {}", name.name.to_ascii_uppercase())).at(name.position)
    })
}

/// Returns the expressions of an argument list, unless it has `*` or a named argument.
fn unnamed_arguments(list: &ast::FunctionArgumentList) -> Option<Vec<&Ast>> {
    let each = list.args.iter().map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
        _ => None,
    });
    each.collect()
}

/// Splits syntax that `sqlparser` parses as a call, such as `ROW(..)`, into its keyword and its operands.
pub(crate) fn keyword_call(call: &ast::Function) -> Option<(&ast::Ident, Vec<&Ast>)> {
    let [ObjectNamePart::Identifier(name)] = call.name.0.as_slice() else { return None };
    let FunctionArguments::List(list) = &call.args else { return None };
    Some((name, unnamed_arguments(list)?))
}

/// Returns the error for calling a procedure as a function (SQLSTATE 42809).
pub(crate) fn is_procedure(name: &CallName<'_>, types: &[PgType]) -> SqlError {
    name.misuse(format!("{} is a procedure", signature(name.schema, name.name, types)))
        .with_hint("To call a procedure, use CALL.")
}

/// Whether an aggregate function has this name.
fn is_aggregate(functions: &Functions, name: &CallName<'_>) -> bool {
    if name.schema.is_some_and(|schema| schema != "pg_catalog") {
        return false;
    }
    let mut found = functions.named(name.name).iter();
    found.any(|it| matches!(it.callee, Callee::Aggregate(_)))
}

/// Whether a name is that of a window function.
fn is_window(functions: &Functions, name: &CallName<'_>) -> bool {
    let mut found = functions.named(name.name).iter();
    found.any(|it| matches!(it.callee, Callee::Window(_)))
}

/// Whether an expression refers to a placeholder column in `columns`, that is, to an aggregate, window or set-returning
/// call of its level.
pub(crate) fn has_placeholder(expr: &Expr, columns: impl RangeBounds<usize>) -> bool {
    let mut found = false;
    visit(expr, 0, &mut |expr, level| {
        found |= column_at(expr, level).is_some_and(|(column, _)| columns.contains(&column));
    });
    found
}
