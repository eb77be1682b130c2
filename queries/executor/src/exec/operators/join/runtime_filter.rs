//! Runtime filters: once one side of a join is known to be small, its values restrict the scan of the other side.
//!
//! The scan is compiled again with ordinary predicates on constants, so it uses them as it uses those of a `WHERE`
//! clause. The predicates follow from the join condition, which the join still evaluates.

use std::sync::Arc;

use rotabase_values::error::Result;
use rotabase_values::functions::resolve_operator;
use rotabase_values::{Datum, PgType};

use crate::exec::builder::{Builder, DeferredBuilder};
use crate::exec::environment::Env;
use crate::exec::explain::Counters;
use crate::exec::expression::comparison::{Comparison, comparison, datetime_comparison};
use crate::exec::key::compare;
use crate::exec::operators::BoxOperator;
use crate::exec::operators::measure::Measure;
use crate::optimize::histories;
use crate::plan::references::is_self_contained;
use crate::plan::{Call, Expr, Plan, PlanNode, ScanAccess, references, walk};

/// The maximum number of rows from which a runtime filter is derived.
pub(crate) const SMALL_SIDE_ROWS_MAX: usize = 4096;

/// The maximum number of distinct keys that a filter lists. Beyond it, only their range is used.
const LISTED_KEYS_MAX: usize = 1024;

/// The maximum number of comparisons that one filter uses.
const TERMS_MAX: usize = 8;

/// The minimum number of rows in a table for which compiling the scan again pays off.
const TABLE_ROWS_MIN: u64 = 4096;

/// A scan of a large table, and the comparisons of its columns with the other side of a join.
pub(crate) struct RuntimeFilter {
    /// The scan, or a projection of it.
    plan: Plan,
    terms: Vec<Term>,
    builder: DeferredBuilder,
    counters: Option<Arc<Counters>>,
}

/// The conjunct `column comparison value`.
struct Term {
    /// A column of the scan.
    column: Expr,
    comparison: Comparison,
    /// An expression over the row of the other side.
    value: Expr,
}

impl RuntimeFilter {
    /// Returns the filter for one input of a join, whose columns start at `first` in the concatenated row. Returns
    /// `None` unless the input scans a large table, can be restarted, and has a column that `on` compares.
    pub(crate) fn new(
        builder: &mut Builder<'_>,
        plan: &Plan,
        first: usize,
        on: Option<&Expr>,
    ) -> Option<Self> {
        let (scan, outputs) = match &plan.node {
            PlanNode::Project { input, expressions } => (&**input, Some(expressions)),
            _ => (plan, None),
        };
        let PlanNode::Scan { relation, columns, .. } = &scan.node else { return None };
        if columns.is_empty() || relation.estimate() < TABLE_ROWS_MIN || !is_self_contained(plan) {
            return None;
        }
        let own = first..first + plan.columns.len();
        let term = |column: &Expr, comparison: Comparison, value: &Expr| {
            let (at, ty) = references::column_at(column, 0).filter(|(at, _)| own.contains(at))?;
            let at = match outputs {
                Some(outputs) => references::column_at(&outputs[at - first], 0)?.0,
                None => at - first,
            };
            let used = references::columns(value);
            if used.is_empty() || used.iter().any(|it| own.contains(it)) {
                return None;
            }
            // Around a clock change, the earliest local time is not always the earliest point in time.
            let is_monotonic = value.ty() != PgType::Timestamp || ty != PgType::TimestampTz;
            if !is_monotonic || !references::is_repeatable(value) || references::has_subquery(value)
            {
                return None;
            }
            let mut value = value.clone();
            references::renumber(&mut value, &|it| if first == 0 { it - own.end } else { it });
            Some(Term { column: Expr::Column(at, ty), comparison, value })
        };
        let terms = walk::conjuncts_of(on?).into_iter().filter_map(|conjunct| {
            let Expr::Call(Call { function, arguments, .. }) = conjunct else { return None };
            let [one, other] = &**arguments else { return None };
            let operator = comparison(function).or_else(|| datetime_comparison(function));
            let operator = operator.filter(|it| *it != Comparison::NotEqual)?;
            term(one, operator, other).or_else(|| term(other, operator.commuted(), one))
        });
        let terms: Vec<Term> = terms.take(TERMS_MAX).collect();
        if terms.is_empty() {
            return None;
        }
        let counters = builder.counters(plan);
        Some(Self { plan: plan.clone(), terms, builder: builder.deferred(), counters })
    }

    /// Whether the input reads a whole history unless it is restricted.
    pub(crate) fn spares_history(&self) -> bool {
        walk::any_node(&self.plan, |node| {
            matches!(node, PlanNode::Scan { relation, access: ScanAccess::Full, .. }
                if relation.is_history())
        })
    }

    /// Builds the operator of the input, restricted to the rows that may match one of `others`. Returns `None` if
    /// there is no such restriction.
    pub(crate) fn operator<'r>(
        &self,
        others: impl Iterator<Item = &'r [Datum]> + Clone,
        env: &Env<'_>,
    ) -> Result<Option<BoxOperator>> {
        let mut conjuncts = Vec::new();
        for term in &self.terms {
            let value = self.builder.builder().expression(&term.value)?;
            let values = others.clone().map(|row| Ok(value.eval(row, env)?.into_owned()));
            // An earlier conjunct may guard the expression against an error, so the join decides whether to report it.
            if let Ok(values) = values.collect::<Result<Vec<Datum>>>() {
                term.add_conjuncts(values, &mut conjuncts);
            }
        }
        if conjuncts.is_empty() {
            return Ok(None);
        }
        let mut plan = self.plan.clone();
        let scan = match &mut plan.node {
            PlanNode::Project { input, .. } => &mut input.node,
            node => node,
        };
        if let PlanNode::Scan { filter, .. } = scan {
            conjuncts.extend(filter.take().map_or_default(walk::conjuncts));
            *filter = walk::conjunction(conjuncts);
        }
        histories::look_up_keys(scan);
        let operator = self.builder.builder().operator(&plan)?;
        Ok(Some(match &self.counters {
            Some(counters) => Box::new(Measure::new(operator, Arc::clone(counters))),
            None => operator,
        }))
    }
}

impl Term {
    /// Adds predicates that hold for each row that satisfies the term with one of `values`.
    fn add_conjuncts(&self, mut values: Vec<Datum>, conjuncts: &mut Vec<Expr>) {
        values.retain(|value| !value.is_null());
        values.sort_unstable_by(compare);
        values.dedup_by(|left, right| compare(left, right).is_eq());
        let ty = self.value.ty();
        let (Some(least), Some(greatest)) = (values.first(), values.last()) else {
            conjuncts.push(Expr::Literal(Datum::Bool(false), PgType::Bool));
            return;
        };
        let is_equality = self.comparison == Comparison::Equal;
        if is_equality && values.len() == 1 {
            conjuncts.extend(self.compared("=", least));
        } else if is_equality && values.len() <= LISTED_KEYS_MAX && ty == self.column.ty() {
            let items = values.into_iter().map(|value| Expr::Literal(value, ty)).collect();
            let input = Box::new(self.column.clone());
            conjuncts.push(Expr::InList { input, items, negated: false });
        } else {
            if self.comparison.has_lower_limit() {
                conjuncts.extend(self.compared(">=", least));
            }
            if self.comparison.has_upper_limit() {
                conjuncts.extend(self.compared("<=", greatest));
            }
        }
    }

    /// Returns the predicate `column operator value`, if the operator exists for the two types without a cast.
    fn compared(&self, operator: &str, value: &Datum) -> Option<Expr> {
        let types = [self.column.ty(), self.value.ty()];
        let resolved = resolve_operator(operator, Some(types[0]), types[1]).ok()?;
        let arguments = vec![self.column.clone(), Expr::Literal(value.clone(), types[1])];
        let call = Expr::call(resolved.function, arguments, PgType::Bool);
        (resolved.arguments == types && resolved.extra.is_none()).then_some(call)
    }
}
