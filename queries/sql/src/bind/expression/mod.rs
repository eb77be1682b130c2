//! Binds scalar expressions. This file dispatches on the syntax and handles `CASE`, casts, subscripts and arrays.
//! Submodules handle the other forms.

mod aggregate;
pub(crate) mod call;
pub(super) mod coerce;
pub(crate) mod data_type;
pub(super) mod literal;
pub(crate) mod named_argument;
mod operands;
mod operator;
mod predicate;
pub(crate) mod record;
pub(crate) mod special;
mod subquery;
pub(crate) mod window;

use operands::SharedOperands;
use operator::{is_comparison, operator_name};
use rotabase_executor::plan::Expr;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error, syntax};
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{
    self, AccessExpr, BinaryOperator, CastKind, Expr as Ast, Subscript, UnaryOperator,
};

use super::binder::{Binder, unsupported};
use super::scope::Clause;
use crate::parse::dialect::{SYMMETRIC, VARIADIC};

impl Binder<'_> {
    /// Binds an expression in the innermost scope.
    pub(crate) fn bind_expr(&mut self, expr: &Ast) -> Result<Expr> {
        self.budget.charge(1)?;
        match expr {
            Ast::Nested(inner) => self.bind_expr(inner),
            Ast::Identifier(ident) => match self.bind_bare_word(ident)? {
                Some(bound) => Ok(bound),
                None => self.bind_name(ident),
            },
            Ast::CompoundIdentifier(parts) => self.bind_qualified_name(parts),
            Ast::CompoundFieldAccess { root, access_chain } => self.bind_access(root, access_chain),
            Ast::Value(value) => self.bind_value(value),
            Ast::BinaryOp { .. } => self.bind_binary(expr),
            Ast::UnaryOp { op, expr: operand } => self.bind_unary(expr, *op, operand),
            Ast::IsTrue(input) => self.bind_is_bool(input, "IS TRUE", true, false),
            Ast::IsNotTrue(input) => self.bind_is_bool(input, "IS NOT TRUE", true, true),
            Ast::IsFalse(input) => self.bind_is_bool(input, "IS FALSE", false, false),
            Ast::IsNotFalse(input) => self.bind_is_bool(input, "IS NOT FALSE", false, true),
            Ast::IsUnknown(input) => {
                let bound = self.bind_boolean(input, "IS UNKNOWN")?;
                Ok(Expr::IsNull(Box::new(bound)))
            }
            Ast::IsNotUnknown(input) => {
                let bound = self.bind_boolean(input, "IS NOT UNKNOWN")?;
                Ok(Expr::IsNotNull(Box::new(bound)))
            }
            Ast::IsNull(input) => Ok(Expr::IsNull(Box::new(self.bind_expr(input)?))),
            Ast::IsNotNull(input) => Ok(Expr::IsNotNull(Box::new(self.bind_expr(input)?))),
            Ast::Cast { .. } | Ast::TypedString(_) => self.bind_cast(expr),
            Ast::Function(function) => self.bind_function(expr, function),
            Ast::Case { operand, conditions, else_result, .. } => {
                self.bind_case(operand.as_deref(), conditions, else_result.as_deref())
            }
            Ast::Exists { subquery, negated } => {
                Ok(negate_if(self.bind_exists(subquery)?, *negated))
            }
            Ast::Subquery(query) => self.bind_scalar_subquery(query, expr),
            Ast::Tuple(fields) => Ok(Expr::Row(self.bind_row(fields)?)),
            Ast::Array(array) => self.bind_array(array, None, expr),
            Ast::Named { name, .. } if name.value == VARIADIC => {
                Err(syntax("syntax error at or near \"VARIADIC\"").at(self.text.at_expr(expr)))
            }
            Ast::Named { name, .. } if name.value == SYMMETRIC => {
                Err(syntax("syntax error at or near \"SYMMETRIC\"").at(self.text.at_expr(expr)))
            }
            _ => match self.bind_predicate(expr)? {
                Some(bound) => Ok(bound),
                None => self.bind_special(expr),
            },
        }
    }

    /// Binds an expression and coerces it to `bool`. `construct` names the context in errors.
    pub(crate) fn bind_boolean(&mut self, expr: &Ast, construct: &str) -> Result<Expr> {
        let bound = self.bind_expr(expr)?;
        self.coerce_argument(bound, PgType::Bool, construct, expr)
    }

    /// Binds the condition of an optional `WHERE`, `HAVING` or `FILTER` clause.
    pub(crate) fn bind_clause(
        &mut self,
        clause: Clause,
        condition: Option<&Ast>,
    ) -> Result<Option<Expr>> {
        let Some(condition) = condition else { return Ok(None) };
        self.in_clause(clause, |binder| binder.bind_boolean(condition, clause.name())).map(Some)
    }

    fn bind_is_bool(
        &mut self,
        input: &Ast,
        construct: &str,
        value: bool,
        negated: bool,
    ) -> Result<Expr> {
        let input = Box::new(self.bind_boolean(input, construct)?);
        Ok(Expr::IsBool { input, value, negated })
    }

    /// Binds a left-associative chain of binary operators in a loop, so that long chains do not overflow the stack.
    fn bind_binary(&mut self, expr: &Ast) -> Result<Expr> {
        let mut chain = Vec::new();
        let mut leftmost = expr;
        while let Ast::BinaryOp { left, op, right } = leftmost {
            if matches!(op, BinaryOperator::And | BinaryOperator::Or) {
                break;
            }
            chain.push((left, op, right));
            leftmost = left;
        }
        let mut bound = match leftmost {
            Ast::BinaryOp { op, .. } => self.bind_connective(leftmost, op)?,
            other => self.bind_expr(other)?,
        };
        for (left_ast, op, right_ast) in chain.into_iter().rev() {
            bound = match (bound, strip(right_ast)) {
                (Expr::Row(fields), Ast::Subquery(query))
                    if let Some(name) = operator_name(op).filter(|it| is_comparison(it)) =>
                {
                    self.compare_row_with_query(&name, fields, query, [left_ast, right_ast])?
                }
                (left, _) => {
                    let right = self.bind_expr(right_ast)?;
                    self.binary(op, left, left_ast, right, right_ast)?
                }
            };
        }
        Ok(bound)
    }

    /// Flattens a tree of `AND` or of `OR` operators into one node.
    fn bind_connective(&mut self, expr: &Ast, connective: &BinaryOperator) -> Result<Expr> {
        let construct = if *connective == BinaryOperator::And { "AND" } else { "OR" };
        let mut operands = Vec::new();
        let mut pending = vec![expr];
        while let Some(next) = pending.pop() {
            match next {
                Ast::BinaryOp { left, op, right } if op == connective => {
                    pending.push(right);
                    pending.push(left);
                }
                operand => operands.push(self.bind_boolean(operand, construct)?),
            }
        }
        Ok(if *connective == BinaryOperator::And {
            Expr::And(operands)
        } else {
            Expr::Or(operands)
        })
    }

    fn bind_unary(&mut self, whole: &Ast, op: UnaryOperator, operand: &Ast) -> Result<Expr> {
        let name = match op {
            UnaryOperator::Not => {
                let bound = self.bind_boolean(operand, "NOT")?;
                return Ok(Expr::Not(Box::new(bound)));
            }
            UnaryOperator::Minus => {
                if let Ast::Value(value) = operand
                    && let ast::Value::Number(digits, _) = &value.value
                {
                    return self.bind_number(&format!("-{digits}"), value.span);
                }
                "-"
            }
            UnaryOperator::Plus => "+",
            UnaryOperator::BitwiseNot => "~",
            UnaryOperator::PGAbs => "@",
            UnaryOperator::PGSquareRoot => "|/",
            UnaryOperator::PGCubeRoot => "||/",
            other => {
                return Err(unsupported(format!("operator {other}")).at(self.text.at_expr(whole)));
            }
        };
        let bound = self.bind_expr(operand)?;
        self.prefix_operator(name, bound, operand)
    }

    /// Binds `CASE`. The simple form becomes equality tests of the operand against each value.
    fn bind_case(
        &mut self,
        operand: Option<&Ast>,
        conditions: &[ast::CaseWhen],
        otherwise: Option<&Ast>,
    ) -> Result<Expr> {
        let before = self.scopes.level().no_sets.replace("CASE");
        let mut operands = SharedOperands::default();
        let subject = match operand {
            Some(operand) => {
                let bound = self.bind_expr(operand)?;
                Some((operands.share_fields(self.unknown_to_text(bound, Some(operand))?), operand))
            }
            None => None,
        };
        let (mut tests, mut results, mut origins) = (Vec::new(), Vec::new(), Vec::new());
        for when in conditions {
            tests.push(match &subject {
                Some((subject, origin)) => {
                    let value = self.bind_expr(&when.condition)?;
                    let operands = (self.reuse_operand(subject), value);
                    let test = self.compare_values("=", operands, [*origin, &when.condition])?;
                    self.coerce_argument(test, PgType::Bool, "CASE/WHEN", &when.condition)?
                }
                None => self.bind_boolean(&when.condition, "CASE/WHEN")?,
            });
            results.push(self.bind_expr(&when.result)?);
            origins.push(&when.result);
        }
        let last = match otherwise {
            Some(otherwise) => self.bind_expr(otherwise)?,
            None => Expr::Literal(Datum::Null, PgType::Unknown),
        };
        self.scopes.level().no_sets = before;
        // PostgreSQL considers the type of `ELSE` first.
        let types: Vec<PgType> =
            std::iter::once(last.ty()).chain(results.iter().map(Expr::ty)).collect();
        let all_origins = [&[otherwise.unwrap_or_else(|| origins[0])], &origins[..]].concat();
        let ty = self.branch_type(&types, "CASE", &all_origins)?;
        let mut branches = Vec::with_capacity(tests.len());
        for ((test, result), origin) in tests.into_iter().zip(results).zip(origins) {
            branches.push((test, self.coerce(result, ty, Some(origin))?));
        }
        let otherwise = Box::new(self.coerce(last, ty, otherwise)?);
        Ok(operands.around(Expr::Case { branches, otherwise, ty }))
    }

    /// Binds `x::type`, `CAST(x AS type)` and `type 'literal'`.
    fn bind_cast(&mut self, expr: &Ast) -> Result<Expr> {
        match expr {
            Ast::TypedString(typed) => {
                let target = self.literal_type(&typed.data_type)?;
                let literal = self.bind_value(&typed.value)?;
                let origin = Ast::Value(typed.value.clone());
                self.cast(literal, target, Some(&origin), |_| None)
            }
            Ast::Cast {
                kind: CastKind::Cast | CastKind::DoubleColon,
                expr: inner,
                data_type,
                format: None,
            } => {
                let colons = matches!(expr, Ast::Cast { kind: CastKind::DoubleColon, .. });
                let at_type = |error: SqlError, binder: &Self| match error.position {
                    None if colons => {
                        error.at(binder.text.at_operator(inner, &["::"]).map(|at| at + 2))
                    }
                    _ => error,
                };
                let target = self.data_type(data_type).map_err(|error| at_type(error, self))?;
                // Cast each array element separately, so that untyped literals are parsed as the element type.
                if let (Ast::Array(array), Some(element)) = (strip(inner), target.0.element()) {
                    let bound = self.bind_array(array, Some(element), inner)?;
                    return self
                        .cast(bound, target, Some(inner), |binder| binder.text.at_expr(inner));
                }
                let bound = self.bind_expr(inner)?;
                if let Some(table) = self.row_type(data_type) {
                    return self.cast_to_row_type(bound, table.schema(), inner);
                }
                self.cast(bound, target, Some(inner), |binder| {
                    if colons {
                        binder.text.at_operator(inner, &["::"])
                    } else {
                        binder.text.at_prefix(inner, "cast")
                    }
                })
            }
            _ => Err(syntax("syntax error in CAST").at(self.text.at_expr(expr))),
        }
    }

    /// Binds `x[1]`, `x[1:2]`, `(x).field` and chains of these.
    pub(crate) fn bind_access(&mut self, root: &Ast, chain: &[AccessExpr]) -> Result<Expr> {
        // For `table.column[1]`, `sqlparser` puts the column name into the access chain.
        let mut names = Vec::new();
        let mut rest = chain;
        if let Ast::Identifier(first) = root {
            names.push(first.clone());
            while let [AccessExpr::Dot(Ast::Identifier(next)), after @ ..] = rest {
                names.push(next.clone());
                rest = after;
            }
        } else if let [AccessExpr::Dot(Ast::Identifier(column)), after @ ..] = rest
            && let Some(relation) = self.whole_row_name(root)
        {
            // `(t).column` is `t.column`.
            names = vec![relation.clone(), column.clone()];
            rest = after;
        }
        let mut bound = match names.as_slice() {
            [] | [_] => self.bind_expr(root)?,
            several => self.bind_qualified_name(several)?,
        };
        while let Some(next) = rest.first() {
            match next {
                AccessExpr::Dot(Ast::Identifier(field)) => {
                    bound = self.bind_field(bound, root, field)?;
                    rest = &rest[1..];
                }
                AccessExpr::Dot(_) => {
                    return Err(unsupported("this field access").at(self.text.at_expr(root)));
                }
                AccessExpr::Subscript(_) => {
                    let count =
                        rest.iter().take_while(|it| matches!(it, AccessExpr::Subscript(_))).count();
                    let (subscripts, after) = rest.split_at(count);
                    bound = self.bind_subscripts(bound, root, subscripts)?;
                    rest = after;
                }
            }
        }
        Ok(bound)
    }

    /// Binds consecutive array subscripts as one multidimensional access. If any of them is a slice, all are.
    fn bind_subscripts(
        &mut self,
        array: Expr,
        root: &Ast,
        subscripts: &[AccessExpr],
    ) -> Result<Expr> {
        let ty = array.ty();
        let subscripts = subscripts.iter().filter_map(|it| match it {
            AccessExpr::Subscript(subscript) => Some(subscript),
            AccessExpr::Dot(_) => None,
        });
        if ty == PgType::Jsonb {
            return self.bind_jsonb_subscripts(array, root, subscripts);
        }
        // A `name` is subscripted as a zero-based array of `"char"`.
        let element = if ty == PgType::Name { Some(PgType::Char) } else { ty.element() };
        let Some(element) = element else {
            let message =
                format!("cannot subscript type {ty} because it does not support subscripting");
            return Err(
                SqlError::new(SqlState::DATATYPE_MISMATCH, message).at(self.text.at_expr(root))
            );
        };
        let subscripts: Vec<&Subscript> = subscripts.collect();
        if subscripts.iter().any(|it| matches!(it, Subscript::Slice { .. })) {
            if ty == PgType::Name {
                let message = "slices of fixed-length arrays not implemented";
                return Err(SqlError::unsupported(message).at(self.text.at_expr(root)));
            }
            let mut bounds = Vec::new();
            for subscript in subscripts {
                bounds.push(match subscript {
                    // Among slices, a plain subscript `[n]` means `[1:n]`.
                    Subscript::Index { index } => {
                        let one = Expr::Literal(Datum::Int4(1), PgType::Int4);
                        (Some(one), Some(self.bind_index(index)?))
                    }
                    Subscript::Slice { stride: Some(stride), .. } => {
                        return Err(
                            syntax("syntax error at or near \":\"").at(self.text.at_expr(stride))
                        );
                    }
                    Subscript::Slice { lower_bound, upper_bound, .. } => {
                        let mut bind =
                            |it: Option<&Ast>| it.map(|it| self.bind_index(it)).transpose();
                        (bind(lower_bound.as_ref())?, bind(upper_bound.as_ref())?)
                    }
                });
            }
            return Ok(Expr::Slice { array: Box::new(array), bounds, ty });
        }
        let mut indexes = Vec::new();
        for subscript in subscripts {
            if let Subscript::Index { index } = subscript {
                indexes.push(self.bind_index(index)?);
            }
        }
        Ok(Expr::Subscript { array: Box::new(array), indexes, ty: element })
    }

    fn bind_index(&mut self, index: &Ast) -> Result<Expr> {
        let bound = self.bind_expr(index)?;
        let from = bound.ty();
        let context = rotabase_values::functions::CoercionContext::Assignment;
        self.try_coerce(bound, PgType::Int4, context, Some(index))?.ok_or_else(|| {
            error!(DATATYPE_MISMATCH, "array subscript must have type integer, not {from}")
                .at(self.text.at_expr(index))
        })
    }

    /// Binds `jsonb['key'][0]` as a `#>` path lookup. Each step is an object key or an array index.
    fn bind_jsonb_subscripts<'s>(
        &mut self,
        value: Expr,
        root: &Ast,
        subscripts: impl Iterator<Item = &'s Subscript>,
    ) -> Result<Expr> {
        let mut elements = Vec::new();
        for subscript in subscripts {
            let Subscript::Index { index } = subscript else {
                bail!(DATATYPE_MISMATCH, "jsonb subscript does not support slices");
            };
            let bound = self.bind_expr(index)?;
            let ty = bound.ty();
            if !matches!(ty, PgType::Int2 | PgType::Int4 | PgType::Unknown) && ty.category() != b'S'
            {
                return Err(error!(DATATYPE_MISMATCH, "subscript type {ty} is not supported")
                    .with_hint("jsonb subscript must be coercible to either integer or text.")
                    .at(self.text.at_expr(index)));
            }
            elements.push(self.cast(bound, (PgType::Text, -1), Some(index), |_| None)?);
        }
        self.operator("#>", value, root, Expr::Array { elements, ty: PgType::TextArray }, root)
    }

    /// Binds `ARRAY[..]`. The elements are cast to `wanted` if it is given, and otherwise coerced to their common type.
    pub(crate) fn bind_array(
        &mut self,
        array: &ast::Array,
        wanted: Option<PgType>,
        whole: &Ast,
    ) -> Result<Expr> {
        if !array.named {
            return Err(syntax("syntax error at or near \"[\"").at(self.text.at_expr(whole)));
        }
        let mut elements = Vec::with_capacity(array.elem.len());
        for element in &array.elem {
            // An inner list in brackets is an array too.
            elements.push(match element {
                Ast::Array(inner) => {
                    let inner = ast::Array { elem: inner.elem.clone(), named: true };
                    self.bind_array(&inner, wanted, element)?
                }
                other => self.bind_expr(other)?,
            });
        }
        let origins: Vec<&Ast> = array.elem.iter().collect();
        let nested = elements.iter().any(|element| element.ty().is_array());
        let element = match wanted {
            Some(element) if nested => element.array().unwrap_or(element),
            Some(element) => element,
            None if elements.is_empty() => {
                return Err(error!(INDETERMINATE_DATATYPE, "cannot determine type of empty array")
                    .with_hint(
                        "Explicitly cast to the desired type, for example ARRAY[]::integer[].",
                    )
                    .at(self.text.at_expr(whole)));
            }
            None => {
                let types: Vec<PgType> = elements.iter().map(Expr::ty).collect();
                self.branch_type(&types, "ARRAY", &origins)?
            }
        };
        let mut converted = Vec::with_capacity(elements.len());
        for (bound, origin) in elements.into_iter().zip(origins) {
            converted.push(match wanted {
                Some(_) => self.cast(bound, (element, -1), Some(origin), |binder| {
                    binder.text.at_expr(origin)
                })?,
                None => self.coerce(bound, element, Some(origin))?,
            });
        }
        let ty = if element.is_array() {
            element
        } else {
            element.array().ok_or_else(|| {
                error!(UNDEFINED_OBJECT, "could not find array type for data type {element}")
                    .at(self.text.at_expr(whole))
            })?
        };
        Ok(Expr::Array { elements: converted, ty })
    }
}

/// Returns an expression without its enclosing parentheses.
pub(crate) fn strip(expr: &Ast) -> &Ast {
    let mut inner = expr;
    while let Ast::Nested(next) = inner {
        inner = next;
    }
    inner
}

/// Wraps `expr` in `NOT` if `negated`.
pub(crate) fn negate_if(expr: Expr, negated: bool) -> Expr {
    if negated { Expr::Not(Box::new(expr)) } else { expr }
}
