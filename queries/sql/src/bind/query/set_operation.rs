//! Binds `UNION`, `INTERSECT` and `EXCEPT`.
//!
//! A chain of one associative operation becomes a balanced tree, so that a thousand branches nest only ten levels deep.

use std::sync::Arc;

use rotabase_executor::plan::{
    Expr, OutputColumn, Plan, PlanNode, ProjectSetItem, SetOperationKind,
};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, error, syntax};
use rotabase_values::functions::common_type;
use sqlparser::ast::{SetExpr, SetOperator, SetQuantifier};

use super::{Tail, check_comparable};
use crate::bind::binder::{Binder, unsupported};
use crate::parse::dialect::reduce_balanced;

/// Consecutive branches of the same set operation that are not yet combined.
struct Run {
    branches: Vec<Plan>,
    kind: SetOperationKind,
    all: bool,
}

impl Binder<'_> {
    /// Binds a left-associative chain of set operations. A column that is untyped on both sides of an operation becomes
    /// `text`, even if a later branch has a type.
    pub(crate) fn bind_set_operation(&mut self, body: &SetExpr) -> Result<Plan> {
        let mut chain = Vec::new();
        let mut leftmost = body;
        while let SetExpr::SetOperation { left, op, set_quantifier, right } = leftmost {
            chain.push((operation(*op)?, all(*set_quantifier)?, right));
            leftmost = left;
        }
        // The default tail leaves untyped literals `unknown` until the column types are resolved.
        let first = self.bind_body(leftmost, &Tail::default())?;
        let mut first_columns = std::mem::take(&mut self.last_columns);
        let mut columns: Vec<OutputColumn> = first.columns.to_vec();
        let mut run = Run { branches: vec![first], kind: SetOperationKind::Union, all: true };
        for (place, (kind, all, right)) in chain.into_iter().rev().enumerate() {
            let right = self.bind_body(right, &Tail::default())?;
            if place > 0 && (kind != run.kind || all != run.all) {
                let left = self.combine(run, &columns)?;
                run = Run { branches: vec![left], kind, all };
            }
            (run.kind, run.all) = (kind, all);
            self.unify_columns(&mut columns, &right, kind)?;
            for (known, other) in first_columns.fields.iter_mut().zip(&self.last_columns.fields) {
                *known = std::mem::take(known).merge(other.clone());
            }
            if !all {
                for column in &columns {
                    check_comparable(column.ty, "equality")?;
                }
            }
            run.branches.push(right);
        }
        let plan = self.combine(run, &columns)?;
        self.last_columns = first_columns;
        Ok(plan)
    }

    /// Updates `columns` to the common types of the branches so far and `right`.
    fn unify_columns(
        &self,
        columns: &mut [OutputColumn],
        right: &Plan,
        kind: SetOperationKind,
    ) -> Result<()> {
        let name = match kind {
            SetOperationKind::Union => "UNION",
            SetOperationKind::Intersect => "INTERSECT",
            SetOperationKind::Except => "EXCEPT",
        };
        let place = |n: usize| self.last_columns.position(n);
        if columns.len() != right.columns.len() {
            let message = format!("each {name} query must have the same number of columns");
            return Err(syntax(message).at(place(0)));
        }
        for (n, (column, other)) in columns.iter_mut().zip(right.columns.iter()).enumerate() {
            let ty =
                common_type(&[column.ty, other.ty], name).map_err(|error| error.at(place(n)))?;
            let typmod = if column.typmod == other.typmod && column.ty == other.ty {
                column.typmod
            } else {
                -1
            };
            *column =
                OutputColumn { name: std::mem::take(&mut column.name), ty, typmod, origin: (0, 0) };
        }
        Ok(())
    }

    /// Coerces the branches of a run to the column types and combines them into one plan.
    fn combine(&mut self, run: Run, columns: &[OutputColumn]) -> Result<Plan> {
        let types: Vec<PgType> = columns.iter().map(|column| column.ty).collect();
        let mut branches = Vec::with_capacity(run.branches.len());
        for branch in run.branches {
            branches.push(self.retype_plan(branch, &types)?);
        }
        let output: Arc<[OutputColumn]> = Arc::from(columns.to_vec());
        let pair = |left: Plan, right: Plan| Plan {
            node: PlanNode::SetOperation {
                kind: run.kind,
                all: run.all,
                left: Box::new(left),
                right: Box::new(right),
            },
            columns: Arc::clone(&output),
        };
        let combined = match run.kind {
            SetOperationKind::Except => branches.into_iter().reduce(pair),
            _ => reduce_balanced(branches, pair),
        };
        combined.ok_or_else(|| SqlError::internal("a set operation without branches"))
    }

    /// Coerces a plan's columns to `types`. Where possible it coerces the expressions in place, so that untyped
    /// literals are parsed as the target type.
    pub(crate) fn retype_plan(&mut self, mut plan: Plan, types: &[PgType]) -> Result<Plan> {
        for (position, ty) in types.iter().enumerate() {
            self.type_unknown_column(&mut plan, position, *ty)?;
        }
        if plan.columns.iter().zip(types).all(|(column, ty)| column.ty == *ty) {
            return Ok(plan);
        }
        match &mut plan.node {
            PlanNode::Project { expressions, .. } => self.retype_all(expressions, types)?,
            PlanNode::Values(rows) => {
                for row in rows {
                    self.retype_all(row, types)?;
                }
            }
            _ => return self.coerce_plan(plan, types),
        }
        let columns = plan.columns.iter().zip(types).map(|(column, ty)| {
            if column.ty == *ty {
                column.clone()
            } else {
                OutputColumn::computed(column.name.clone(), *ty)
            }
        });
        plan.columns = columns.collect();
        Ok(plan)
    }

    /// Coerces the literal or parameter behind an output column of type `unknown`, which can be several nodes below.
    /// Returns whether the column has changed.
    fn type_unknown_column(
        &mut self,
        plan: &mut Plan,
        position: usize,
        ty: PgType,
    ) -> Result<bool> {
        if plan.columns.get(position).is_none_or(|column| column.ty != PgType::Unknown) {
            return Ok(false);
        }
        let is_typed = match &mut plan.node {
            PlanNode::Project { input, expressions } => {
                self.type_unknown_target(input, &mut expressions[position], ty)?
            }
            PlanNode::ProjectSet { input, items } => match &mut items[position] {
                ProjectSetItem::Expr(target) => self.type_unknown_target(input, target, ty)?,
                ProjectSetItem::Set(_) => false,
            },
            PlanNode::Sort { input, .. }
            | PlanNode::Limit { input, .. }
            | PlanNode::Distinct { input, .. }
            | PlanNode::With { body: input, .. } => {
                self.type_unknown_column(input, position, ty)?
            }
            _ => false,
        };
        if is_typed {
            Arc::make_mut(&mut plan.columns)[position].ty = ty;
        }
        Ok(is_typed)
    }

    fn type_unknown_target(
        &mut self,
        input: &mut Plan,
        target: &mut Expr,
        ty: PgType,
    ) -> Result<bool> {
        if let Expr::Column(position, column_type) = target {
            if !self.type_unknown_column(input, *position, ty)? {
                return Ok(false);
            }
            *column_type = ty;
        } else {
            self.retype_all(std::slice::from_mut(target), &[ty])?;
        }
        Ok(true)
    }

    fn retype_all(&mut self, expressions: &mut [Expr], types: &[PgType]) -> Result<()> {
        for (expr, ty) in expressions.iter_mut().zip(types) {
            if expr.ty() != *ty {
                let untyped = std::mem::replace(expr, Expr::Row(Vec::new()));
                *expr = self.coerce(untyped, *ty, None)?;
            }
        }
        Ok(())
    }
}

fn operation(op: SetOperator) -> Result<SetOperationKind> {
    match op {
        SetOperator::Union => Ok(SetOperationKind::Union),
        SetOperator::Intersect => Ok(SetOperationKind::Intersect),
        SetOperator::Except => Ok(SetOperationKind::Except),
        SetOperator::Minus => Err(error!(SYNTAX_ERROR, "syntax error at or near \"MINUS\"")),
    }
}

fn all(quantifier: SetQuantifier) -> Result<bool> {
    match quantifier {
        SetQuantifier::All => Ok(true),
        SetQuantifier::Distinct | SetQuantifier::None => Ok(false),
        SetQuantifier::ByName | SetQuantifier::AllByName | SetQuantifier::DistinctByName => {
            Err(unsupported("a set operation BY NAME"))
        }
    }
}
