//! Binds the predicates `IN`, `BETWEEN`, `LIKE`, `SIMILAR TO`, `IS DISTINCT FROM`, `ANY` and `ALL`.

use rotabase_executor::plan::{Expr, Subquery, SubqueryKind};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, error, syntax};
use rotabase_values::functions::{
    KeyComparison, check_array_comparison, common_type, resolve_operator,
};
use sqlparser::ast::{self, BinaryOperator, Expr as Ast, InTarget};

use super::call::keyword_call;
use super::operands::SharedOperands;
use super::operator::{is_comparison, operator_name};
use super::subquery::{check_width, with_outputs};
use super::{negate_if, strip};
use crate::bind::binder::{Binder, unsupported};
use crate::parse::dialect::SYMMETRIC;

impl Binder<'_> {
    /// Binds a predicate, or returns `None` if the expression is not one.
    pub(crate) fn bind_predicate(&mut self, expr: &Ast) -> Result<Option<Expr>> {
        Ok(Some(match expr {
            Ast::IsDistinctFrom(left, right) => self.bind_distinct(left, right, false)?,
            Ast::IsNotDistinctFrom(left, right) => self.bind_distinct(left, right, true)?,
            Ast::In { expr: input, target: InTarget::List(list), negated, global: false } => {
                self.bind_in_list(input, list, *negated)?
            }
            Ast::In {
                expr: input,
                target: InTarget::Subquery(subquery),
                negated,
                global: false,
            } => {
                let bound = self.bind_quantified_query(input, "=", subquery, false)?;
                negate_if(bound, *negated)
            }
            Ast::Between { expr: input, negated, low, high } => {
                self.bind_between(input, low, high, *negated)?
            }
            Ast::Like { negated, any, expr: input, pattern, escape_char } => {
                let name = if *negated { "!~~" } else { "~~" };
                self.bind_like(name, input, pattern, escape_char.as_deref(), *any)?
            }
            Ast::ILike { negated, any, expr: input, pattern, escape_char } => {
                let name = if *negated { "!~~*" } else { "~~*" };
                self.bind_like(name, input, pattern, escape_char.as_deref(), *any)?
            }
            Ast::SimilarTo { negated, expr: input, pattern, escape_char } => {
                self.bind_similar(input, pattern, escape_char.as_deref(), *negated)?
            }
            Ast::AnyOp { left, compare_op, right, .. } => {
                self.bind_quantified(left, compare_op, right, false)?
            }
            Ast::AllOp { left, compare_op, right } => {
                self.bind_quantified(left, compare_op, right, true)?
            }
            _ => return Ok(None),
        }))
    }

    fn bind_distinct(&mut self, left_ast: &Ast, right_ast: &Ast, negated: bool) -> Result<Expr> {
        let left = self.bind_expr(left_ast)?;
        let right = self.bind_expr(right_ast)?;
        let distinct = |left, right| Expr::IsDistinct {
            left: Box::new(left),
            right: Box::new(right),
            negated,
        };
        if let (Expr::Row(left), Expr::Row(right)) = (&left, &right) {
            if left.len() != right.len() {
                return Err(syntax("unequal number of entries in row expressions")
                    .at(self.text.at_expr(left_ast)));
            }
            let mut fields = Vec::with_capacity(left.len());
            for (left, right) in left.iter().zip(right) {
                let (left, right) =
                    self.comparable(left.clone(), left_ast, right.clone(), right_ast)?;
                fields.push(distinct(left, right));
            }
            return Ok(match (fields.len(), negated) {
                (1, _) => fields.remove(0),
                (_, true) => Expr::And(fields),
                (_, false) => Expr::Or(fields),
            });
        }
        // A comparison with the NULL literal is a null test, except for records: a row whose fields are all null is
        // still distinct from NULL.
        for (null, other) in [(&right, &left), (&left, &right)] {
            if matches!(null, Expr::Literal(rotabase_values::Datum::Null, _)) {
                if other.ty() == PgType::Record {
                    return Ok(distinct(other.clone(), null.clone()));
                }
                let other = Box::new(other.clone());
                return Ok(if negated { Expr::IsNull(other) } else { Expr::IsNotNull(other) });
            }
        }
        let (left, right) = self.comparable(left, left_ast, right, right_ast)?;
        Ok(distinct(left, right))
    }

    fn bind_in_list(&mut self, input_ast: &Ast, list: &[Ast], negated: bool) -> Result<Expr> {
        // `IN ((SELECT ..))` with a single item means `IN (SELECT ..)`.
        if let [Ast::Subquery(query)] = list {
            let bound = self.bind_quantified_query(input_ast, "=", query, false)?;
            return Ok(negate_if(bound, negated));
        }
        let input = self.bind_expr(input_ast)?;
        if let Expr::Row(fields) = input {
            return Ok(negate_if(self.bind_in_rows(fields, input_ast, list)?, negated));
        }
        let mut items = list.iter().map(|it| self.bind_expr(it)).collect::<Result<Vec<_>>>()?;
        if let [_] = items.as_slice() {
            let item = items.remove(0);
            let name = if negated { "<>" } else { "=" };
            return self.operator(name, input, input_ast, item, &list[0]);
        }
        let types: Vec<PgType> =
            std::iter::once(input.ty()).chain(items.iter().map(Expr::ty)).collect();
        let Ok(ty) = common_type(&types, "IN") else {
            return self.bind_in_mixed_list(input, input_ast, items, list, negated);
        };
        self.comparison_of("=", ty, input_ast)?;
        let input = self.coerce(input, ty, Some(input_ast))?;
        let mut converted = Vec::with_capacity(items.len());
        for (item, origin) in items.into_iter().zip(list) {
            let item = self.coerce(item, ty, Some(origin));
            converted.push(item.map_err(|error| self.hint_name_columns(error, &input))?);
        }
        Ok(Expr::InList { input: Box::new(input), items: converted, negated })
    }

    /// Binds `(a, b) IN ((..), (..))` as an `OR` of row comparisons.
    fn bind_in_rows(
        &mut self,
        mut fields: Vec<Expr>,
        input_ast: &Ast,
        list: &[Ast],
    ) -> Result<Expr> {
        let mut operands = SharedOperands::default();
        if list.len() > 1 {
            fields = fields.into_iter().map(|field| operands.share_fields(field)).collect();
        }
        let mut matches = Vec::with_capacity(list.len());
        for item in list {
            let bound = self.bind_expr(item)?;
            let fields = fields.iter().map(|field| self.reuse_operand(field)).collect();
            let row = Expr::Row(fields);
            matches.push(self.binary(&BinaryOperator::Eq, row, input_ast, bound, item)?);
        }
        Ok(operands.around(if matches.len() == 1 { matches.remove(0) } else { Expr::Or(matches) }))
    }

    /// Binds an `IN` list whose items have no common type as separate comparisons.
    fn bind_in_mixed_list(
        &mut self,
        input: Expr,
        input_ast: &Ast,
        items: Vec<Expr>,
        list: &[Ast],
        negated: bool,
    ) -> Result<Expr> {
        let name = if negated { "<>" } else { "=" };
        let mut comparisons = Vec::with_capacity(items.len());
        let mut operands = SharedOperands::default();
        let input = operands.share(input);
        for (item, origin) in items.into_iter().zip(list) {
            self.budget.charge(1)?;
            let input = self.reuse_operand(&input);
            comparisons.push(self.operator(name, input, input_ast, item, origin)?);
        }
        Ok(operands.around(if negated { Expr::And(comparisons) } else { Expr::Or(comparisons) }))
    }

    fn bind_between(
        &mut self,
        input_ast: &Ast,
        low_ast: &Ast,
        high_ast: &Ast,
        negated: bool,
    ) -> Result<Expr> {
        let (symmetric, low_ast) = match low_ast {
            Ast::Named { expr, name } if name.value == SYMMETRIC => (true, expr.as_ref()),
            other => (false, other),
        };
        let mut operands = SharedOperands::default();
        let input = operands.share_unless_small(self.bind_expr(input_ast)?);
        let (mut low, mut high) = (self.bind_expr(low_ast)?, self.bind_expr(high_ast)?);
        if symmetric {
            (low, high) = (operands.share_unless_small(low), operands.share_unless_small(high));
        }
        let mut between = |low: &Expr, low_ast: &Ast, high: &Expr, high_ast: &Ast| {
            let (value, bound) = (self.reuse_operand(&input), self.reuse_operand(low));
            let above = self.binary(&BinaryOperator::GtEq, value, input_ast, bound, low_ast)?;
            let (value, bound) = (self.reuse_operand(&input), self.reuse_operand(high));
            let below = self.binary(&BinaryOperator::LtEq, value, input_ast, bound, high_ast)?;
            Ok::<_, SqlError>(Expr::And(vec![above, below]))
        };
        let mut bound = between(&low, low_ast, &high, high_ast)?;
        if symmetric {
            let turned = between(&high, high_ast, &low, low_ast)?;
            bound = Expr::Or(vec![bound, turned]);
        }
        Ok(negate_if(operands.around(bound), negated))
    }

    fn bind_like(
        &mut self,
        name: &str,
        input_ast: &Ast,
        pattern_ast: &Ast,
        escape: Option<&Ast>,
        any: bool,
    ) -> Result<Expr> {
        if escape.is_some() && (any || all_argument(pattern_ast).is_some()) {
            self.reject_foreign_syntax("ESCAPE with ANY or ALL")?;
        }
        if any {
            return self.bind_quantified_named(input_ast, name, pattern_ast, false);
        }
        let input = self.bind_expr(input_ast)?;
        // `sqlparser` parses the `ALL (..)` of `LIKE ALL (..)` as a function call.
        if let Some(array) = all_argument(pattern_ast) {
            return self.bind_quantified_array(input, input_ast, name, array, true);
        }
        let mut pattern = self.bind_expr(pattern_ast)?;
        if let Some(escape_ast) = escape {
            let escape = self.bind_expr(escape_ast)?;
            let (origins, at) = ([pattern_ast, escape_ast], self.text.at_expr(pattern_ast));
            pattern = self.call_scalar("like_escape", vec![pattern, escape], &origins, at)?;
        }
        self.operator(name, input, input_ast, pattern, pattern_ast)
    }

    fn bind_similar(
        &mut self,
        input_ast: &Ast,
        pattern_ast: &Ast,
        escape: Option<&Ast>,
        negated: bool,
    ) -> Result<Expr> {
        let input = self.bind_expr(input_ast)?;
        let mut arguments = vec![self.bind_expr(pattern_ast)?];
        let mut origins = vec![pattern_ast];
        if let Some(escape) = escape {
            arguments.push(self.bind_expr(escape)?);
            origins.push(escape);
        }
        let at = self.text.at_expr(pattern_ast);
        let pattern = self.call_scalar("similar_to_escape", arguments, &origins, at)?;
        self.operator(if negated { "!~" } else { "~" }, input, input_ast, pattern, pattern_ast)
    }

    /// Binds `left op ANY (..)` or `left op ALL (..)`.
    fn bind_quantified(
        &mut self,
        left: &Ast,
        op: &BinaryOperator,
        right: &Ast,
        all: bool,
    ) -> Result<Expr> {
        let Some(name) = operator_name(op) else {
            return Err(unsupported(format!("operator {op}")).at(self.text.at_expr(left)));
        };
        self.bind_quantified_named(left, &name, right, all)
    }

    fn bind_quantified_named(
        &mut self,
        left_ast: &Ast,
        name: &str,
        right: &Ast,
        all: bool,
    ) -> Result<Expr> {
        if let Ast::Subquery(query) = strip(right) {
            return self.bind_quantified_query(left_ast, name, query, all);
        }
        let left = self.bind_expr(left_ast)?;
        self.bind_quantified_array(left, left_ast, name, right, all)
    }

    fn bind_quantified_array(
        &mut self,
        left: Expr,
        left_ast: &Ast,
        name: &str,
        array_ast: &Ast,
        all: bool,
    ) -> Result<Expr> {
        let array = self.bind_expr(array_ast)?;
        let element = match array.ty() {
            PgType::Unknown => PgType::Unknown,
            ty => ty.element().ok_or_else(|| {
                error!(WRONG_OBJECT_TYPE, "op ANY/ALL (array) requires array on right side")
                    .at(self.at_binary(name, left_ast))
            })?,
        };
        let resolved = resolve_operator(name, Some(left.ty()), element)
            .map_err(|error| error.at(self.at_binary(name, left_ast)))?;
        if resolved.result != PgType::Bool {
            let message = "op ANY/ALL (array) requires operator to yield boolean";
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
                .at(self.at_binary(name, left_ast)));
        }
        let [left_type, element_type] = [resolved.arguments[0], resolved.arguments[1]];
        let left = self.coerce(left, left_type, Some(left_ast))?;
        let array_type = element_type.array().ok_or_else(|| {
            error!(UNDEFINED_OBJECT, "could not find array type for data type {element_type}")
                .at(self.at_binary(name, left_ast))
        })?;
        // An `oidvector` or `int2vector` is already an array of its elements and needs no cast.
        let array = if array.ty().is_vector() && array.ty().element() == Some(element_type) {
            array
        } else {
            self.coerce(array, array_type, Some(array_ast))?
        };
        let (left, array) = (Box::new(left), Box::new(array));
        Ok(Expr::Quantified { left, operator: resolved.function, array, all })
    }

    /// Binds `left op ANY (SELECT ..)`, its `ALL` form, and `IN (SELECT ..)`.
    pub(crate) fn bind_quantified_query(
        &mut self,
        left_ast: &Ast,
        name: &str,
        query: &ast::Query,
        all: bool,
    ) -> Result<Expr> {
        let bound = self.bind_expr(left_ast)?;
        let left = match bound {
            Expr::Row(fields) => fields,
            one => vec![one],
        };
        let (plan, correlated) = self.bind_subplan(query)?;
        let at = || self.at_binary(name, left_ast);
        check_width(&plan, left.len()).map_err(|error| error.at(at()))?;
        if left.len() > 1 && !is_comparison(name) {
            return Err(
                unsupported("a comparison of rows with a subquery by this operator").at(at())
            );
        }

        let (mut converted, mut operators, mut outputs) = (Vec::new(), Vec::new(), Vec::new());
        for (position, (value, column)) in left.into_iter().zip(plan.columns.iter()).enumerate() {
            let resolved = resolve_operator(name, Some(value.ty()), column.ty)
                .map_err(|error| error.at(self.at_binary(name, left_ast)))?;
            check_array_comparison(resolved.function, resolved.arguments[0])?;
            let value = self.coerce(value, resolved.arguments[0], Some(left_ast))?;
            let output =
                self.coerce(Expr::Column(position, column.ty), resolved.arguments[1], None)?;

            // The executor hashes and orders the subquery's rows in the default order.
            let keys = KeyComparison::of(resolved.function);
            converted.push(value.converted(keys.and_then(|it| it.conversions[0])));
            outputs.push(output.converted(keys.and_then(|it| it.conversions[1])));
            operators.push(keys.map_or(resolved.function, |it| it.function));
        }

        let plan = with_outputs(plan, outputs);
        let kind = SubqueryKind::Quantified { left: converted, operators, all };
        Ok(Expr::Subquery(Box::new(Subquery { plan, kind, correlated, ty: PgType::Bool })))
    }
}

/// Returns the array of an `ALL (array)` that `sqlparser` parsed as a function call.
fn all_argument(pattern: &Ast) -> Option<&Ast> {
    let Ast::Function(function) = pattern else { return None };
    let (name, operands) = keyword_call(function)?;
    let [array] = operands[..] else { return None };
    (name.quote_style.is_none() && name.value == "all").then_some(array)
}
