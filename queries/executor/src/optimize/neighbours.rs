//! Recognises a lateral subquery that finds the next or previous row of the same table, such as the next leg of a
//! rotation, and replaces it with `lead` or `lag`. One sort is then enough for all rows.
//!
//! The planning views find neighbouring legs with `LATERAL … LIMIT 1`, because a filter could not pass below a window
//! function. If many legs remain, the optimiser substitutes `lead` or `lag`.

use std::sync::Arc;

use rotabase_values::Datum;
use rotabase_values::functions::{WindowKind, registry};

use super::nulls::{is_of, rejects_nulls};
use super::predicate::{Restriction, Test, flat_conjuncts};
use super::shape;
use crate::exec::expression::comparison::Comparison;
use crate::plan::{
    Expr, Frame, FrameBound, FrameExclusion, FrameUnit, JoinKind, Plan, PlanNode, ScanAccess,
    SortKey, WindowCall, WindowCallee, references, walk,
};
use crate::relation::Relation;

/// The two inputs of `t, LATERAL (SELECT .. FROM t WHERE p = t.p AND o > t.o ORDER BY o LIMIT 1)`, or of the same
/// with `<` and `DESC`. No two rows of the table have the same `p` and `o`.
pub(super) struct NeighbourLookup<'p> {
    left: &'p Plan,
    relation: &'p Arc<dyn Relation>,
    /// The positions of `p` and `o` in the left row.
    partition: usize,
    order: usize,
    is_next: bool,
    /// The relation's column behind each output column of the subquery.
    outputs: Vec<usize>,
}

/// Skips the projections on top of a plan, and maps `columns` to the plan below. Returns `None` if one is computed.
fn below_projections<'p>(mut plan: &'p Plan, columns: &mut [usize]) -> Option<&'p Plan> {
    while let PlanNode::Project { input, expressions } = &plan.node {
        for column in &mut *columns {
            *column = references::column_at(expressions.get(*column)?, 0)?.0;
        }
        plan = input;
    }
    Some(plan)
}

fn is_one(count: &Expr) -> bool {
    match count {
        Expr::Call(cast) if cast.function.name == "int8" => cast.arguments.iter().all(is_one),
        _ => matches!(count, Expr::Literal(Datum::Int4(1) | Datum::Int8(1), _)),
    }
}

fn is_same_table(left: &dyn Relation, right: &dyn Relation) -> bool {
    left.schema().oid == right.schema().oid
        && left.instant().map(Arc::as_ptr) == right.instant().map(Arc::as_ptr)
}

impl<'p> NeighbourLookup<'p> {
    pub(super) fn of(left: &'p Plan, right: &Plan) -> Option<Self> {
        let PlanNode::Scan { relation, columns: left_columns, access: ScanAccess::Full, .. } =
            &left.node
        else {
            return None;
        };
        let mut columns: Vec<usize> = (0..right.columns.len()).collect();
        let PlanNode::Limit { input, limit: Some(limit), offset: None, ties: None } =
            &below_projections(right, &mut columns)?.node
        else {
            return None;
        };
        let PlanNode::Sort { input, keys } = &below_projections(input, &mut columns)?.node else {
            return None;
        };
        let key = keys.first().filter(|_| is_one(limit))?;
        columns.push(references::column_at(&key.expression, 0)?.0);
        let PlanNode::Scan {
            relation: other, columns: read, access: ScanAccess::Full, filter, ..
        } = &below_projections(input, &mut columns)?.node
        else {
            return None;
        };
        let conditions @ [_, _] = flat_conjuncts(filter.as_ref()) else { return None };
        let compared = |wanted: Comparison| {
            conditions.iter().filter_map(Restriction::of).find_map(|it| match it.test {
                Test::Compared(comparison, Expr::Outer { depth: 1, column, .. })
                    if comparison == wanted && left_columns.get(*column) == read.get(it.column) =>
                {
                    Some(*column)
                }
                _ => None,
            })
        };
        let partition = compared(Comparison::Equal)?;
        let order = compared(if key.descending { Comparison::Less } else { Comparison::Greater })?;
        let mut outputs: Vec<usize> = columns.into_iter().map(|column| read[column]).collect();
        let is_valid = outputs.pop() == Some(left_columns[order])
            && is_same_table(&**relation, &**other)
            && relation.schema().columns[left_columns[order]].not_null
            && relation.is_unique(&[left_columns[partition], left_columns[order]]);
        is_valid.then_some(Self {
            left,
            relation,
            partition,
            order,
            is_next: !key.descending,
            outputs,
        })
    }

    /// Splits the left input into a scan of whole partitions, and the conditions that select rows within them.
    fn split(&self) -> (Plan, Vec<Expr>) {
        let (mut scan, mut rest) = (self.left.clone(), Vec::new());
        if let PlanNode::Scan { filter, .. } = &mut scan.node {
            let conditions = filter.take().map_or_default(walk::conjuncts);
            let whole;
            (whole, rest) = conditions
                .into_iter()
                .partition(|it| is_of(it, &|column| column == self.partition));
            *filter = walk::conjunction(whole);
        }
        (scan, rest)
    }

    /// Returns the scan that the window function would read.
    pub(super) fn scan(&self) -> Plan {
        self.split().0
    }

    /// Returns the equivalent of an inner or left join of the two inputs, without a condition.
    pub(super) fn as_window(&self, join: &Plan, kind: JoinKind) -> Option<Plan> {
        let (mut scan, mut conditions) = self.split();
        let PlanNode::Scan { columns: read, filter, .. } = &mut scan.node else { return None };
        let schema = self.relation.schema();
        let has_partition = schema.columns[read[self.partition]].not_null
            || filter
                .as_ref()
                .is_some_and(|it| rejects_nulls(it, &|column| column == self.partition));
        let mut arguments = Vec::new();
        for column in &self.outputs {
            arguments.push(read.iter().position(|it| it == column).unwrap_or_else(|| {
                read.push(*column);
                read.len() - 1
            }));
        }
        let added =
            shape::unnamed(read[scan.columns.len()..].iter().map(|it| schema.columns[*it].ty));
        scan.columns = scan.columns.iter().chain(&*added).cloned().collect();
        // The order column is never null, so its neighbour shows whether there is a row.
        arguments.extend((kind == JoinKind::Inner).then_some(self.order));
        let inputs = scan.row();
        let calls: Vec<WindowCall> =
            arguments.iter().map(|it| self.call(&inputs, *it)).collect::<Option<_>>()?;
        let results = shape::unnamed(calls.iter().map(|call| call.ty));
        let columns: Vec<_> = scan.columns.iter().chain(&*results).cloned().collect();
        let node = PlanNode::Window { input: Box::new(scan), calls, sorted_keys: None };
        let window = Plan::new(node, columns);
        let mut neighbours = window.row().split_off(inputs.len());
        if kind == JoinKind::Inner {
            conditions.extend(neighbours.pop().map(|it| Expr::IsNotNull(Box::new(it))));
        }
        // Null equals no partition, although the window groups all nulls together.
        let in_partition = Expr::IsNotNull(Box::new(inputs[self.partition].clone()));
        if !has_partition && kind == JoinKind::Inner {
            conditions.push(in_partition);
        } else if !has_partition {
            for value in &mut neighbours {
                let (branches, ty) = (vec![(in_partition.clone(), value.clone())], value.ty());
                *value = Expr::Case {
                    branches,
                    otherwise: Box::new(Expr::Literal(Datum::Null, ty)),
                    ty,
                };
            }
        }
        let expressions = [self.left.row(), neighbours].concat();
        Some(shape::filter(window, conditions).project(expressions, Arc::clone(&join.columns)))
    }

    fn call(&self, inputs: &[Expr], argument: usize) -> Option<WindowCall> {
        let kind = if self.is_next { WindowKind::Lead } else { WindowKind::Lag };
        let mut functions = registry::TABLES.iter().flat_map(|table| table.windows);
        let function = functions.find(|it| it.kind == kind && it.arguments.len() == 1)?;
        let expression = inputs[self.order].clone();
        Some(WindowCall {
            function: WindowCallee::Window(function),
            arguments: vec![inputs[argument].clone()],
            filter: None,
            partition: vec![inputs[self.partition].clone()],
            order: vec![SortKey::ascending(expression)],
            frame: Frame {
                unit: FrameUnit::Range,
                start: FrameBound::UnboundedPreceding,
                end: FrameBound::CurrentRow,
                exclusion: FrameExclusion::NoOthers,
            },
            ty: inputs[argument].ty(),
        })
    }
}
