//! Binds the `SET` assignments of `UPDATE` and `ON CONFLICT DO UPDATE`.

use rotabase_executor::plan::{Expr, Subquery, SubqueryKind};
use rotabase_executor::relation::RelationSchema;
use rotabase_values::error::{Result, SqlError, syntax};
use sqlparser::ast::{self, Assignment, AssignmentTarget, Expr as Ast, ObjectNamePart, Spanned};

use super::insert::is_default;
use super::writable::{is_maintained, with_typmod};
use crate::bind::binder::{Binder, unsupported};
use crate::bind::expression::call::keyword_call;
use crate::bind::expression::strip;
use crate::bind::query::row_locking::select_columns;

/// The right-hand side of an assignment, or `None` for `DEFAULT`.
type Value = Option<Expr>;

/// Column positions with their new values.
type Assigned = Vec<(usize, Expr)>;

impl Binder<'_> {
    /// Binds assignments and substitutes the column default for `DEFAULT`. Also returns the columns that were set to
    /// `DEFAULT`. A generated column that is set to `DEFAULT` appears in neither list.
    pub(super) fn bind_all_assigned(
        &mut self,
        assignments: &[Assignment],
        schema: &RelationSchema,
    ) -> Result<(Assigned, Vec<usize>)> {
        let (mut assigned, mut defaulted) = (Vec::new(), Vec::new());
        for (place, value) in self.bind_assignments(assignments, schema)? {
            defaulted.extend(value.is_none().then_some(place));
            let value = value.map_or_else(|| self.default_value(schema, place), Ok)?;
            assigned.push((place, with_typmod(value, &schema.columns[place])));
        }
        Ok((assigned, defaulted))
    }

    /// Binds assignments in the innermost scope and coerces each value to its column's type. Rejects a column that is
    /// assigned twice.
    fn bind_assignments(
        &mut self,
        assignments: &[Assignment],
        schema: &RelationSchema,
    ) -> Result<Vec<(usize, Value)>> {
        let mut bound: Vec<(usize, Value)> = Vec::with_capacity(assignments.len());
        for assignment in assignments {
            let columns = match &assignment.target {
                AssignmentTarget::ColumnName(name) => vec![self.assigned_column(name, schema)?],
                AssignmentTarget::Tuple(names) => names
                    .iter()
                    .map(|name| self.assigned_column(name, schema))
                    .collect::<Result<_>>()?,
            };
            for (place, ident) in &columns {
                if bound.iter().any(|(other, _)| other == place)
                    || columns.iter().filter(|(other, _)| other == place).count() > 1
                {
                    let message =
                        format!("multiple assignments to same column \"{}\"", ident.value);
                    return Err(syntax(message));
                }
            }
            let values = match &assignment.target {
                AssignmentTarget::ColumnName(_) => {
                    vec![self.assigned_value(&assignment.value, schema, &columns[0])?]
                }
                AssignmentTarget::Tuple(_) => {
                    self.assigned_values(&assignment.value, schema, &columns)?
                }
            };
            for ((place, _), value) in columns.into_iter().zip(values) {
                // Setting a generated column to `DEFAULT` is a no-op.
                if value.is_none() && is_maintained(schema, place) {
                    continue;
                }
                bound.push((place, value));
            }
        }
        Ok(bound)
    }

    fn assigned_column(
        &self,
        name: &ast::ObjectName,
        schema: &RelationSchema,
    ) -> Result<(usize, ast::Ident)> {
        match name.0.as_slice() {
            [ObjectNamePart::Identifier(ident)] => {
                Ok((self.column_position(schema, ident)?, ident.clone()))
            }
            [ObjectNamePart::Identifier(first), ..] => {
                // PostgreSQL interprets `table.column` here as a field of a column named `table`.
                let place = self.column_position(schema, first);
                Err(place.err().unwrap_or_else(|| {
                    unsupported("a field of a column").at(self.text.at_name(name))
                }))
            }
            _ => Err(unsupported("this assignment").at(self.text.at_name(name))),
        }
    }

    fn assigned_value(
        &mut self,
        value: &Ast,
        schema: &RelationSchema,
        (place, _): &(usize, ast::Ident),
    ) -> Result<Value> {
        if is_default(value) {
            return Ok(None);
        }
        let column = &schema.columns[*place];
        let bound = self.bind_expr(value)?;
        Ok(Some(self.assign(bound, column, Some(value))?))
    }

    /// Binds a multi-column assignment: `(a, b) = (x, y)`, `= ROW(x, y)` or `= (SELECT ..)`.
    fn assigned_values(
        &mut self,
        value: &Ast,
        schema: &RelationSchema,
        columns: &[(usize, ast::Ident)],
    ) -> Result<Vec<Value>> {
        let stripped = strip(value);
        let fields: Vec<&Ast> = match stripped {
            Ast::Tuple(fields) => fields.iter().collect(),
            Ast::Subquery(query) => return self.assigned_query(query, value, schema, columns),
            Ast::Function(function) => row_fields(function).ok_or_else(|| self.not_a_row(value))?,
            other if columns.len() == 1 => vec![other],
            _ => return Err(self.not_a_row(value)),
        };
        if fields.len() != columns.len() {
            return Err(self.column_count_mismatch(value));
        }
        let pairs = fields.into_iter().zip(columns);
        pairs.map(|(field, column)| self.assigned_value(field, schema, column)).collect()
    }

    fn column_count_mismatch(&self, value: &Ast) -> SqlError {
        let at = self.text.at_before(value.span().start, "(").or_else(|| self.text.at_expr(value));
        syntax("number of columns does not match number of values").at(at)
    }

    fn not_a_row(&self, value: &Ast) -> SqlError {
        let message =
            "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression";
        SqlError::unsupported(message).at(self.text.at_expr(value))
    }

    /// Binds `(a, b) = (SELECT ..)` as one scalar subquery per column.
    fn assigned_query(
        &mut self,
        query: &ast::Query,
        value: &Ast,
        schema: &RelationSchema,
        columns: &[(usize, ast::Ident)],
    ) -> Result<Vec<Value>> {
        let (plan, correlated) = self.bind_subplan(query)?;
        if plan.columns.len() != columns.len() {
            return Err(self.column_count_mismatch(value));
        }
        let mut values = Vec::with_capacity(columns.len());
        for (n, (place, _)) in columns.iter().enumerate() {
            self.budget.charge(rotabase_executor::plan::size::of_plan(&plan))?;
            let ty = plan.columns[n].ty;
            let plan = select_columns(plan.clone(), std::iter::once(n));
            let subquery = Subquery { plan, kind: SubqueryKind::Scalar, correlated, ty };
            let column = &schema.columns[*place];
            let bound = Expr::Subquery(Box::new(subquery));
            values.push(Some(self.assign(bound, column, Some(value))?));
        }
        Ok(values)
    }
}

/// Returns the arguments if the call is `ROW(..)`.
fn row_fields(function: &ast::Function) -> Option<Vec<&Ast>> {
    let (name, fields) = keyword_call(function)?;
    (name.value == "row" && name.quote_style.is_none()).then_some(fields)
}
