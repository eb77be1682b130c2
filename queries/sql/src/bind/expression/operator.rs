//! Resolves operators to their functions, and expands row comparisons into comparisons of their fields.

use rotabase_executor::plan::Expr;
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, error, syntax};
use rotabase_values::functions::{
    ScalarFunction, check_array_comparison, common_type, resolve_operator,
};
use sqlparser::ast::{BinaryOperator, Expr as Ast};

use super::operands::SharedOperands;
use crate::bind::binder::{Binder, unsupported};

/// Returns the `pg_operator` name of an infix operator, or `None` if the syntax is not such an operator.
pub(crate) fn operator_name(op: &BinaryOperator) -> Option<String> {
    use BinaryOperator as B;
    Some(match op {
        B::NotEq => "<>".to_owned(),
        B::Custom(name) => normal(name).to_owned(),
        B::PGCustomBinaryOperator(parts) => match parts.as_slice() {
            [name] => normal(name).to_owned(),
            [schema, name] if schema.eq_ignore_ascii_case("pg_catalog") => normal(name).to_owned(),
            _ => return None,
        },
        B::And | B::Or | B::Xor | B::Overlaps | B::Match | B::Regexp | B::Glob | B::Assignment => {
            return None;
        }
        other => other.to_string(),
    })
}

fn normal(name: &str) -> &str {
    if name == "!=" { "<>" } else { name }
}

impl Binder<'_> {
    /// Binds an operator between two bound operands.
    pub(crate) fn binary(
        &mut self,
        op: &BinaryOperator,
        left: Expr,
        left_ast: &Ast,
        right: Expr,
        right_ast: &Ast,
    ) -> Result<Expr> {
        if *op == BinaryOperator::Overlaps {
            return self.overlaps(left, left_ast, right, right_ast);
        }
        let Some(name) = operator_name(op) else {
            let message = match op {
                BinaryOperator::PGCustomBinaryOperator(parts) => {
                    format!("operator {}", parts.join("."))
                }
                other => format!("operator {other}"),
            };
            return Err(unsupported(message).at(self.text.at_expr(left_ast)));
        };
        match (left, right) {
            (Expr::Row(left), Expr::Row(right)) if is_comparison(&name) => {
                self.compare_rows(&name, left, left_ast, right, right_ast)
            }
            (left, right) => self.operator(&name, left, left_ast, right, right_ast),
        }
    }

    /// Binds an operator by its name.
    pub(crate) fn operator(
        &mut self,
        name: &str,
        left: Expr,
        left_ast: &Ast,
        right: Expr,
        right_ast: &Ast,
    ) -> Result<Expr> {
        let resolved = resolve_operator(name, Some(left.ty()), right.ty())
            .map_err(|error| error.at(self.at_binary(name, left_ast)))?;
        check_array_comparison(resolved.function, resolved.arguments[0])?;
        let left = self
            .coerce(left, resolved.arguments[0], Some(left_ast))
            .map_err(|error| self.hint_name_columns(error, &right))?;
        let right = self
            .coerce(right, resolved.arguments[1], Some(right_ast))
            .map_err(|error| self.hint_name_columns(error, &left))?;
        let extra = resolved.extra.map(|(value, ty)| Expr::Literal(value, ty));
        let arguments = [left, right].into_iter().chain(extra).collect();
        Ok(Expr::call(resolved.function, arguments, resolved.result))
    }

    /// Returns the text position of an infix operator. This tokenises the text again, so call it only for an error.
    pub(crate) fn at_binary(&self, name: &str, left: &Ast) -> Option<usize> {
        let spellings: &[&str] = match name {
            "<>" => &["<>", "!="],
            "~~" => &["~~", "like"],
            "!~~" => &["!~~", "not"],
            "~~*" => &["~~*", "ilike"],
            "!~~*" => &["!~~*", "not"],
            "~" => &["~", "similar"],
            "!~" => &["!~", "not"],
            "=" => &["=", "in", "is"],
            "<=" => &["<=", "between", "and"],
            ">=" => &[">=", "between"],
            _ => return self.text.at_operator(left, &[name, "operator"]),
        };
        self.text.at_operator(left, spellings)
    }

    /// Binds a prefix operator.
    pub(crate) fn prefix_operator(
        &mut self,
        name: &str,
        operand: Expr,
        operand_ast: &Ast,
    ) -> Result<Expr> {
        let resolved = resolve_operator(name, None, operand.ty())
            .map_err(|error| error.at(self.text.at_prefix(operand_ast, name)))?;
        let operand = self.coerce(operand, resolved.arguments[0], Some(operand_ast))?;
        let extra = resolved.extra.map(|(value, ty)| Expr::Literal(value, ty));
        let arguments = std::iter::once(operand).chain(extra).collect();
        Ok(Expr::call(resolved.function, arguments, resolved.result))
    }

    /// Resolves the operator `name` for two operands of type `ty`. Returns its function.
    pub(crate) fn comparison_of(
        &self,
        name: &str,
        ty: PgType,
        left_ast: &Ast,
    ) -> Result<&'static ScalarFunction> {
        let resolved = resolve_operator(name, Some(ty), ty)
            .map_err(|error| error.at(self.at_binary(name, left_ast)))?;
        Ok(resolved.function)
    }

    /// Coerces two values to a common type that has an equality operator.
    pub(crate) fn comparable(
        &mut self,
        left: Expr,
        left_ast: &Ast,
        right: Expr,
        right_ast: &Ast,
    ) -> Result<(Expr, Expr)> {
        let resolved = resolve_operator("=", Some(left.ty()), right.ty())
            .map_err(|error| error.at(self.at_binary("=", left_ast)))?;
        let ty = common_type(&resolved.arguments, "=")?;
        Ok((self.coerce(left, ty, Some(left_ast))?, self.coerce(right, ty, Some(right_ast))?))
    }

    /// Binds a comparison in which row constructors are record values, so that their null fields equal each other.
    /// This applies to the operand of `CASE` and to a row within a row.
    pub(super) fn compare_values(
        &mut self,
        name: &str,
        operands: (Expr, Expr),
        origins: [&Ast; 2],
    ) -> Result<Expr> {
        let (left, right) = match operands {
            (Expr::Row(_), Expr::Row(_)) => self.with_common_types(operands, origins)?,
            _ => operands,
        };
        self.operator(name, left, origins[0], right, origins[1])
    }

    /// Like [`Self::comparable`], but coerces two row constructors field by field.
    fn with_common_types(
        &mut self,
        operands: (Expr, Expr),
        origins: [&Ast; 2],
    ) -> Result<(Expr, Expr)> {
        match operands {
            (Expr::Row(left), Expr::Row(right)) if left.len() == right.len() => {
                let pairs =
                    left.into_iter().zip(right).map(|pair| self.with_common_types(pair, origins));
                let (left, right): (Vec<Expr>, Vec<Expr>) = pairs.collect::<Result<_>>()?;
                Ok((Expr::Row(left), Expr::Row(right)))
            }
            (left, right) => self.comparable(left, origins[0], right, origins[1]),
        }
    }

    /// Binds the row comparison `(a, b) op (c, d)`. `=` and `<>` compare all fields, and the other operators compare
    /// lexicographically.
    pub(crate) fn compare_rows(
        &mut self,
        name: &str,
        left: Vec<Expr>,
        left_ast: &Ast,
        right: Vec<Expr>,
        right_ast: &Ast,
    ) -> Result<Expr> {
        if left.len() != right.len() {
            let at = self.at_binary(name, left_ast);
            return Err(error!(SYNTAX_ERROR, "unequal number of entries in row expressions").at(at));
        }
        if left.is_empty() {
            let at = self.at_binary(name, left_ast);
            return Err(SqlError::unsupported("cannot compare rows of zero length").at(at));
        }
        let pairs: Vec<(Expr, Expr)> = left.into_iter().zip(right).collect();
        let (left_asts, right_asts) = (parts(left_ast, pairs.len()), parts(right_ast, pairs.len()));
        let each = |binder: &mut Self, name: &str, n: usize, pair: (Expr, Expr)| {
            binder.compare_values(name, pair, [left_asts[n], right_asts[n]])
        };
        if matches!(name, "=" | "<>") {
            let mut fields = Vec::with_capacity(pairs.len());
            for (n, pair) in pairs.into_iter().enumerate() {
                fields.push(each(self, name, n, pair)?);
            }
            return Ok(match fields.len() {
                1 => fields.remove(0),
                _ if name == "=" => Expr::And(fields),
                _ => Expr::Or(fields),
            });
        }
        // The first pair of fields that is not equal decides, or else the last pair. A flat CASE keeps the depth of the
        // expression independent of the width of the rows.
        let strict = if name.starts_with('<') { "<" } else { ">" };
        let (mut operands, mut branches, last) =
            (SharedOperands::default(), vec![], pairs.len() - 1);
        for (n, (left, right)) in pairs.into_iter().enumerate() {
            let pair = (operands.share_fields(left), operands.share_fields(right));
            if n == last {
                let otherwise = each(self, name, n, pair)?;
                return Ok(operands.around(first_decisive(branches, otherwise)));
            }
            let decision = each(self, strict, n, pair.clone())?;
            let pair = (self.reuse_operand(&pair.0), self.reuse_operand(&pair.1));
            let input = Box::new(each(self, "=", n, pair)?);
            branches.push((Expr::IsBool { input, value: true, negated: true }, decision));
            self.budget.charge(2)?;
        }
        Err(SqlError::internal("a row comparison has no last field"))
    }

    /// Binds `(start, end) OVERLAPS (start, end)`.
    fn overlaps(
        &mut self,
        left: Expr,
        left_ast: &Ast,
        right: Expr,
        right_ast: &Ast,
    ) -> Result<Expr> {
        let (Expr::Row(left), Expr::Row(right)) = (left, right) else {
            let at = self.text.at_expr(left_ast);
            return Err(syntax("syntax error at or near \"OVERLAPS\"").at(at));
        };
        for (row, ast, side) in [(&left, left_ast, "left"), (&right, right_ast, "right")] {
            if row.len() != 2 {
                let message =
                    format!("wrong number of parameters on {side} side of OVERLAPS expression");
                return Err(
                    SqlError::new(SqlState::SYNTAX_ERROR, message).at(self.text.at_expr(ast))
                );
            }
        }
        let origins = [parts(left_ast, 2), parts(right_ast, 2)].concat();
        let arguments = left.into_iter().chain(right).collect();
        self.call_scalar("overlaps", arguments, &origins, self.text.at_expr(left_ast))
    }
}

/// Returns a boolean `CASE`, or just `otherwise` if there are no branches.
fn first_decisive(branches: Vec<(Expr, Expr)>, otherwise: Expr) -> Expr {
    if branches.is_empty() {
        return otherwise;
    }
    Expr::Case { branches, otherwise: Box::new(otherwise), ty: PgType::Bool }
}

/// Whether an operator is one of the six that compare rows.
pub(super) fn is_comparison(name: &str) -> bool {
    matches!(name, "=" | "<>" | "<" | "<=" | ">" | ">=")
}

/// Returns the syntax of each field of a row, for error positions. If the row is not a tuple of `count` fields, repeats
/// the row itself.
pub(crate) fn parts(row: &Ast, count: usize) -> Vec<&Ast> {
    match super::strip(row) {
        Ast::Tuple(fields) if fields.len() == count => fields.iter().collect(),
        _ => vec![row; count],
    }
}
