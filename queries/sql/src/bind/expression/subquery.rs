//! Binds subqueries in expressions: scalar subqueries, `EXISTS` and `ARRAY(..)`.

use std::cmp::Ordering;
use std::sync::Arc;

use rotabase_executor::plan::{Expr, OutputColumn, Plan, Subquery, SubqueryKind};
use rotabase_values::PgType;
use rotabase_values::error::{Result, error, syntax};
use sqlparser::ast::{self, Expr as Ast};

use super::operands::SharedOperands;
use super::record::declare_fields;
use crate::bind::binder::Binder;

impl Binder<'_> {
    /// Binds the query of a subquery expression. Returns its plan and whether it is correlated.
    pub(crate) fn bind_subplan(&mut self, query: &ast::Query) -> Result<(Plan, bool)> {
        self.track_correlation(|binder| binder.bind_query(query))
    }

    /// Binds `EXISTS (SELECT ..)`.
    pub(crate) fn bind_exists(&mut self, query: &ast::Query) -> Result<Expr> {
        let (plan, correlated) = self.bind_subplan(query)?;
        let kind = SubqueryKind::Exists;
        Ok(Expr::Subquery(Box::new(Subquery { plan, kind, correlated, ty: PgType::Bool })))
    }

    /// Binds `(a, b) op (SELECT ..)`. The subquery's row becomes one record, whose fields are null if there is no row.
    pub(super) fn compare_row_with_query(
        &mut self,
        name: &str,
        left: Vec<Expr>,
        query: &ast::Query,
        [left_ast, right_ast]: [&Ast; 2],
    ) -> Result<Expr> {
        let (plan, correlated) = self.bind_subplan(query)?;
        let types: Vec<PgType> = plan.columns.iter().map(|column| column.ty).collect();
        // PostgreSQL rejects a subquery that returns the whole row as one record, but stored views can have one.
        if types == [PgType::Record] && !left.iter().map(Expr::ty).eq([PgType::Record]) {
            let right = self.scalar_subquery(plan, correlated, right_ast)?;
            return self.operator(name, Expr::Row(left), left_ast, right, right_ast);
        }
        check_width(&plan, left.len()).map_err(|error| error.at(self.at_binary(name, left_ast)))?;

        let row = Expr::Row(plan.row());
        let plan = plan.project(vec![row], [OutputColumn::computed("row", PgType::Record)]);
        let subquery =
            Subquery { plan, kind: SubqueryKind::Scalar, correlated, ty: PgType::Record };

        let mut operands = SharedOperands::default();
        let record = operands.share(Expr::Subquery(Box::new(subquery)));
        let field = |(field, ty)| Expr::Field { record: Box::new(record.clone()), field, ty };
        let right = types.into_iter().enumerate().map(field).collect();
        Ok(operands.around(self.compare_rows(name, left, left_ast, right, right_ast)?))
    }

    /// Binds `(SELECT ..)` as a scalar value.
    pub(crate) fn bind_scalar_subquery(&mut self, query: &ast::Query, whole: &Ast) -> Result<Expr> {
        let (plan, correlated) = self.bind_subplan(query)?;
        self.scalar_subquery(plan, correlated, whole)
    }

    fn scalar_subquery(&mut self, plan: Plan, correlated: bool, whole: &Ast) -> Result<Expr> {
        let [column] = plan.columns.as_ref() else {
            return Err(syntax("subquery must return only one column").at(self.before_query(whole)));
        };
        let ty = column.ty;
        self.subquery_value(Subquery { plan, kind: SubqueryKind::Scalar, correlated, ty })
    }

    /// Binds `ARRAY(SELECT ..)`.
    pub(crate) fn bind_array_subquery(&mut self, query: &ast::Query, whole: &Ast) -> Result<Expr> {
        let (plan, correlated) = self.bind_subplan(query)?;
        let [column] = plan.columns.as_ref() else {
            return Err(syntax("subquery must return only one column").at(self.text.at_expr(whole)));
        };
        let ty = if column.ty.is_array() { Some(column.ty) } else { column.ty.array() };
        let ty = ty.ok_or_else(|| {
            error!(UNDEFINED_OBJECT, "could not find array type for data type {}", column.ty)
                .at(self.text.at_expr(whole))
        })?;
        self.subquery_value(Subquery { plan, kind: SubqueryKind::Array, correlated, ty })
    }

    /// Wraps the most recently bound one-column subquery in an expression that keeps the column's record fields.
    fn subquery_value(&mut self, subquery: Subquery) -> Result<Expr> {
        let fields = self.last_columns.fields.pop().unwrap_or_default();
        declare_fields(Expr::Subquery(Box::new(subquery)), &fields)
    }

    /// Returns the text position of a subquery's opening parenthesis.
    fn before_query(&self, whole: &Ast) -> Option<usize> {
        self.text.at_prefix(whole, "(").or_else(|| self.text.at_expr(whole))
    }

    /// Coerces a plan's output columns to `types`, adding a projection if needed.
    pub(crate) fn coerce_plan(&mut self, plan: Plan, types: &[PgType]) -> Result<Plan> {
        let mut expressions = Vec::with_capacity(types.len());
        for (position, (column, ty)) in plan.columns.iter().zip(types).enumerate() {
            expressions.push(self.coerce(Expr::Column(position, column.ty), *ty, None)?);
        }
        Ok(with_outputs(plan, expressions))
    }
}

/// Fails unless a subquery has one column for each of the `fields` that it is compared with.
pub(super) fn check_width(plan: &Plan, fields: usize) -> Result<()> {
    match plan.columns.len().cmp(&fields) {
        Ordering::Less => Err(syntax("subquery has too few columns")),
        Ordering::Equal => Ok(()),
        Ordering::Greater => Err(syntax("subquery has too many columns")),
    }
}

/// Replaces each column of a plan by its conversion in `expressions`, adding a projection if any column changes.
pub(super) fn with_outputs(plan: Plan, expressions: Vec<Expr>) -> Plan {
    let is_unchanged =
        |column: &OutputColumn, it: &Expr| matches!(it, Expr::Column(_, ty) if *ty == column.ty);
    let pairs = plan.columns.iter().zip(&expressions);
    if pairs.clone().all(|(column, it)| is_unchanged(column, it)) {
        return plan;
    }

    let columns = pairs.map(|(column, it)| {
        if is_unchanged(column, it) {
            column.clone()
        } else {
            OutputColumn::computed(column.name.clone(), it.ty())
        }
    });
    let columns: Arc<[OutputColumn]> = columns.collect();
    plan.project(expressions, columns)
}
