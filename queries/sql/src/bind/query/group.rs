//! Binds `GROUP BY` and grouping sets, and builds the `Aggregate` node.
//!
//! Expressions above that node can use only grouping keys and aggregates. A subexpression that equals a key is replaced
//! by a reference to it. Any remaining column is an error, unless the query groups by the primary key of its table.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_executor::plan::equality::{same, same_set_call};
use rotabase_executor::plan::references::{self, column_at, set_column};
use rotabase_executor::plan::walk::{descend, visit};
use rotabase_executor::plan::{
    AggregateCall, Expr, OutputColumn, Plan, PlanNode, ProjectSetItem, SetCall, WindowCall,
};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error};
use sqlparser::ast::{self, Expr as Ast};

use super::check_comparable;
use super::select::{each_window, set_type};
use super::target::{Target, check_count};
use crate::bind::binder::{Binder, unsupported};
use crate::bind::expression::call::{has_placeholder, keyword_call};
use crate::bind::expression::strip;
use crate::bind::scope::{AGGREGATES, Clause, Grouping, Namespace, SETS, WINDOWS};
use crate::parse::clauses::{DISTINCT_SETS, NESTED_SETS};
use crate::parse::rewrite::MARK;

/// The most grouping sets, as in PostgreSQL.
const GROUPING_SETS_MAX: usize = 4096;

/// The number of keys in a grouping set that count as one node of the planning budget.
const KEYS_PER_NODE: usize = 4;

/// The grouping keys of a query, and its grouping sets as lists of key positions.
#[derive(Debug)]
pub(crate) struct Groups {
    expressions: Vec<Expr>,
    /// For each key, the position of the select-list target that it refers to, if any. Two targets with equal
    /// expressions are separate keys, because a grouping set can contain one without the other.
    targets: Vec<Option<usize>>,
    sets: Vec<Vec<usize>>,
}

impl Groups {
    /// Returns the key that satisfies `is_equal`. If several do, prefers the key of the earliest target.
    fn find(&self, is_equal: impl Fn(&Expr) -> bool) -> Option<usize> {
        let equal = (0..self.expressions.len()).filter(|key| is_equal(&self.expressions[*key]));
        equal.min_by_key(|key| self.targets[*key].unwrap_or(usize::MAX))
    }

    /// Returns the key that satisfies `is_equal` for an expression of type `ty`. A cast such as `x::varchar` only changes
    /// the type of `x`, so a key of that type is preferred.
    fn find_typed(&self, ty: PgType, is_equal: impl Fn(&Expr) -> bool) -> Option<usize> {
        self.find(|key| key.ty() == ty && is_equal(key)).or_else(|| self.find(is_equal))
    }

    /// Returns the key that refers to a target, if any.
    fn of_target(&self, target: usize) -> Option<usize> {
        self.targets.iter().position(|it| *it == Some(target))
    }

    fn add(&mut self, expression: Expr, target: Option<usize>) -> usize {
        self.expressions.push(expression);
        self.targets.push(target);
        self.expressions.len() - 1
    }
}

impl Default for Groups {
    /// One empty grouping set, which puts all rows into one group.
    fn default() -> Self {
        Self { expressions: Vec::new(), targets: Vec::new(), sets: vec![vec![]] }
    }
}

/// The inputs for rewriting a query's expressions to refer to the output of its `Aggregate` node.
pub(crate) struct GroupRewrite<'n> {
    pub(crate) names: &'n Namespace,
    pub(crate) groups: Groups,
    pub(crate) aggregates: Vec<AggregateCall>,
    pub(crate) uses: Vec<(usize, Option<usize>)>,
    pub(crate) groupings: Vec<Grouping>,
}

impl Binder<'_> {
    /// Binds the items of a `GROUP BY`. Returns `None` if there are none.
    pub(crate) fn bind_groups(
        &mut self,
        items: &[Ast],
        targets: &mut Vec<Target>,
    ) -> Result<Option<Groups>> {
        if items.is_empty() {
            return Ok(None);
        }
        let (distinct, items) = match items {
            [Ast::Identifier(first), rest @ ..]
                if first.quote_style == Some(MARK) && first.value == DISTINCT_SETS =>
            {
                (true, rest)
            }
            all => (false, all),
        };
        let mut groups = Groups::default();
        for item in items {
            let sets = self.bind_group_item(item, targets, &mut groups)?;
            // The grouping sets are the cross product of the sets of all items.
            if groups.sets.len() * sets.len() > GROUPING_SETS_MAX {
                return Err(too_many_sets().at(self.text.at_expr(item)));
            }
            let mut product = Vec::with_capacity(groups.sets.len() * sets.len());
            for left in &groups.sets {
                self.budget
                    .charge(sets.len() * groups.expressions.len().div_ceil(KEYS_PER_NODE))?;
                for right in &sets {
                    let mut both = left.clone();
                    both.extend(right.iter().filter(|place| !left.contains(place)));
                    product.push(both);
                }
            }
            groups.sets = product;
        }
        if distinct {
            let mut seen = BTreeSet::new();
            groups.sets.retain(|set| seen.insert(set.iter().copied().collect::<BTreeSet<_>>()));
        }
        // Each `GROUPING` call becomes an array with one element per grouping set, so charge those elements to the
        // budget.
        self.budget.charge(self.scopes.level().groupings.len() * groups.sets.len())?;
        Ok(Some(groups))
    }

    /// Returns the grouping sets that one `GROUP BY` item expands to.
    fn bind_group_item(
        &mut self,
        item: &Ast,
        targets: &mut Vec<Target>,
        groups: &mut Groups,
    ) -> Result<Vec<Vec<usize>>> {
        match item {
            Ast::Rollup(parts) => {
                let parts = self.bind_group_parts(parts, targets, groups)?;
                if parts.len() >= GROUPING_SETS_MAX {
                    return Err(too_many_sets().at(self.text.at_expr(item)));
                }
                let keys: usize = parts.iter().map(Vec::len).sum();
                self.budget.charge(parts.len() * keys / KEYS_PER_NODE)?;
                Ok((0..=parts.len()).rev().map(|count| parts[..count].concat()).collect())
            }
            Ast::Cube(parts) => {
                if parts.len() > 12 {
                    return Err(error!(TOO_MANY_COLUMNS, "CUBE is limited to 12 elements")
                        .at(self.text.at_expr(item)));
                }
                let parts = self.bind_group_parts(parts, targets, groups)?;
                let count = parts.len();
                let chosen = |mask: usize| {
                    let inside = |bit: &usize| mask >> (count - 1 - bit) & 1 == 1;
                    (0..count).filter(inside).flat_map(|bit| parts[bit].iter().copied()).collect()
                };
                Ok((0..1_usize << count).rev().map(chosen).collect())
            }
            Ast::GroupingSets(sets) => {
                let mut all = Vec::new();
                for set in sets {
                    match set.as_slice() {
                        [nested @ (Ast::Rollup(_) | Ast::Cube(_) | Ast::GroupingSets(_))] => {
                            all.extend(self.bind_group_item(nested, targets, groups)?);
                        }
                        [Ast::Function(call)] if let Some(nested) = nested_set(call) => {
                            all.extend(self.bind_group_item(&nested, targets, groups)?);
                        }
                        plain => all.push(self.bind_group_set(plain, targets, groups)?),
                    }
                    if all.len() > GROUPING_SETS_MAX {
                        return Err(too_many_sets().at(self.text.at_expr(item)));
                    }
                }
                Ok(all)
            }
            Ast::Tuple(parts) => Ok(vec![self.bind_group_set(parts, targets, groups)?]),
            plain => Ok(vec![vec![self.bind_group(plain, targets, groups)?]]),
        }
    }

    fn bind_group_parts(
        &mut self,
        parts: &[Vec<Ast>],
        targets: &mut Vec<Target>,
        groups: &mut Groups,
    ) -> Result<Vec<Vec<usize>>> {
        parts.iter().map(|part| self.bind_group_set(part, targets, groups)).collect()
    }

    fn bind_group_set(
        &mut self,
        set: &[Ast],
        targets: &mut Vec<Target>,
        groups: &mut Groups,
    ) -> Result<Vec<usize>> {
        let mut places = Vec::with_capacity(set.len());
        for item in set {
            if let Ast::Tuple(parts) = item {
                places.extend(self.bind_group_set(parts, targets, groups)?);
            } else {
                places.push(self.bind_group(item, targets, groups)?);
            }
        }
        // A key counts once, however often the set lists it.
        let mut seen = BTreeSet::new();
        places.retain(|place| seen.insert(*place));
        Ok(places)
    }

    /// Binds one grouping key and returns its position. The item is a target's number, a name or an expression. An
    /// input column takes precedence over a target of the same name.
    fn bind_group(
        &mut self,
        item: &Ast,
        targets: &mut [Target],
        groups: &mut Groups,
    ) -> Result<usize> {
        let visible = targets.iter().filter(|target| !target.hidden).count();
        let target = match self.ordinal(item, visible, "GROUP BY")? {
            Some(place) => Some(place),
            None if self.is_local_column(item) => None,
            None => self.named_target(item, targets, "GROUP BY")?,
        };
        let bound = if let Some(place) = target {
            self.default_to_text(&mut targets[place].expr)?;
            self.budget.charge(1)?;
            self.reuse_operand(&targets[place].expr)
        } else {
            let bound = self.in_clause(Clause::GroupBy, |binder| binder.bind_expr(item))?;
            self.unknown_to_text(bound, Some(item))?
        };
        let at = self.text.at_expr(item);
        check_group_calls(&bound, &self.scopes.level().sets).map_err(|error| error.at(at))?;
        check_comparable(bound.ty(), "equality").map_err(|error| error.at(at))?;
        let is_key = |expr: &Expr| expr.ty() == bound.ty() && same(expr, &bound);
        let target = target.or_else(|| targets.iter().position(|it| is_key(&it.expr)));
        let known = match target {
            Some(target) => groups.of_target(target),
            None => groups.find(is_key),
        };
        let key = known.unwrap_or_else(|| groups.add(bound, target));
        check_count(groups.expressions.len())?;
        Ok(key)
    }

    fn is_local_column(&mut self, item: &Ast) -> bool {
        let Ast::Identifier(ident) = strip(item) else { return false };
        self.scopes.level().namespace.columns.iter().any(|column| column.name == ident.value)
    }
}

/// Evaluates the set-returning calls in `GROUP BY` below the grouping, with a `ProjectSet` that appends their values to
/// the row. Equal calls elsewhere in the query are redirected to those columns.
pub(crate) fn expand_grouped_set_calls(
    plan: Plan,
    groups: &mut Groups,
    targets: &mut [Target],
    windows: &mut [WindowCall],
    sets: &mut Vec<SetCall>,
) -> Result<Plan> {
    let grouped = |place: usize| {
        groups.expressions.iter().any(|expr| has_placeholder(expr, SETS + place..=SETS + place))
    };
    let run: Vec<usize> = (0..sets.len()).filter(|place| grouped(*place)).collect();
    if run.is_empty() {
        return Ok(plan);
    }
    if run.iter().any(|place| sets[*place].arguments.iter().any(|it| has_placeholder(it, SETS..))) {
        return Err(unsupported("nested set-returning functions in GROUP BY"));
    }
    let width = plan.columns.len();
    let mut items: Vec<_> = plan.row().into_iter().map(ProjectSetItem::Expr).collect();
    let mut columns = plan.columns.to_vec();
    for place in &run {
        let call = &sets[*place];
        columns.push(OutputColumn::computed(call.function.name, set_type(call)));
        items.push(ProjectSetItem::Set(call.clone()));
    }
    // `moved` holds the new column of each set-returning call. The calls that remain placeholders are renumbered.
    let (mut moved, mut kept) = (Vec::with_capacity(sets.len()), Vec::new());
    for set in sets.iter() {
        let alike = |place: &usize| same_set_call(&sets[*place], set);
        moved.push(match run.iter().position(alike) {
            Some(nth) => width + nth,
            None => {
                kept.push(set.clone());
                SETS + kept.len() - 1
            }
        });
    }
    let mut follow = |expr: &mut Expr, level: usize| {
        let column = column_at(expr, level);
        if let Some(to) = column.and_then(|(it, _)| moved.get(it.checked_sub(SETS)?).copied()) {
            set_column(expr, to);
        }
        true
    };
    for expr in &mut groups.expressions {
        descend(expr, 0, &mut follow);
    }
    for target in targets.iter_mut() {
        descend(&mut target.expr, 0, &mut follow);
    }
    for argument in kept.iter_mut().flat_map(|set| &mut set.arguments) {
        descend(argument, 0, &mut follow);
    }
    each_window(windows, &mut follow);
    *sets = kept;
    Ok(Plan::new(PlanNode::ProjectSet { input: Box::new(plan), items }, columns))
}

/// Rejects aggregates and window calls in a group expression, and in the arguments of its set-returning calls.
fn check_group_calls(key: &Expr, sets: &[SetCall]) -> Result<()> {
    let (mut pending, mut seen) = (vec![key], BTreeSet::new());
    while let Some(expr) = pending.pop() {
        if has_placeholder(expr, WINDOWS..SETS) {
            bail!(WINDOWING_ERROR, "window functions are not allowed in GROUP BY");
        }
        let mut has_grouping = false;
        visit(expr, 0, &mut |it, level| {
            has_grouping |= level == 0 && matches!(it, Expr::Grouping(_));
        });
        if has_grouping || has_placeholder(expr, AGGREGATES..WINDOWS) {
            bail!(GROUPING_ERROR, "aggregate functions are not allowed in GROUP BY");
        }
        let calls = references::columns(expr).split_off(&SETS);
        let unseen = calls.into_iter().filter(|call| seen.insert(*call));
        pending.extend(unseen.flat_map(|call| &sets[call - SETS].arguments));
    }
    Ok(())
}

fn too_many_sets() -> SqlError {
    error!(STATEMENT_TOO_COMPLEX, "too many grouping sets present (maximum {GROUPING_SETS_MAX})")
}

/// Adds the `Aggregate` node above `plan`, and rewrites the targets, `HAVING`, window calls and set-returning calls to
/// refer to its output.
pub(crate) fn aggregated(
    plan: Plan,
    mut regroup: GroupRewrite<'_>,
    targets: &mut [Target],
    having: Option<&mut Expr>,
    windows: &mut [WindowCall],
    sets: &mut [SetCall],
) -> Result<Plan> {
    let ordered = regroup.aggregates.iter().filter(|call| call.function.ordered_set);
    let direct: Vec<Expr> = ordered.flat_map(|call| call.arguments.clone()).collect();
    regroup.uses.extend(direct.iter().flat_map(references::columns).map(|column| (column, None)));
    regroup.add_dependent();
    for argument in direct {
        regroup.check_direct_argument(argument)?;
    }
    for (number, target) in targets.iter_mut().enumerate() {
        if let Some(place) = regroup.groups.of_target(number) {
            target.expr = Expr::Column(place, target.expr.ty());
            continue;
        }
        let uses = regroup.uses.get(target.uses.clone()).unwrap_or_default().to_vec();
        regroup.apply(&uses, |visit| descend(&mut target.expr, 0, visit))?;
    }
    let uses = regroup.uses.clone();
    if let Some(having) = having {
        regroup.apply(&uses, |visit| descend(having, 0, visit))?;
    }
    regroup.apply(&uses, |visit| each_window(windows, visit))?;
    let arguments = sets.iter_mut().flat_map(|set| &mut set.arguments);
    regroup.apply(&uses, |visit| arguments.for_each(|argument| descend(argument, 0, visit)))?;
    let GroupRewrite { groups: Groups { expressions, sets, .. }, aggregates, .. } = regroup;
    let keys = expressions.iter().map(|expr| OutputColumn::computed("", expr.ty()));
    let values = aggregates.iter().map(|call| OutputColumn::computed(call.function.name, call.ty));
    let number = (sets.len() > 1).then(|| OutputColumn::computed("grouping set", PgType::Int4));
    let columns: Arc<[OutputColumn]> = keys.chain(values).chain(number).collect();
    let input = Box::new(plan);
    let node = PlanNode::Aggregate { input, group: expressions, grouping_sets: sets, aggregates };
    Ok(Plan { node, columns })
}

impl GroupRewrite<'_> {
    /// Adds the used columns that are functionally dependent on a grouped primary key as further keys. The primary key
    /// must be in every grouping set.
    fn add_dependent(&mut self) {
        let is_group = |column: usize| {
            let groups = &self.groups;
            let found = groups.expressions.iter().position(|it| it.column() == Some(column));
            found.is_some_and(|found| groups.sets.iter().all(|set| set.contains(&found)))
        };
        let mut dependent = Vec::new();
        for named in &self.names.relations {
            let Some(relation) = &named.relation else { continue };
            let Some(key) = relation.schema().indexes.iter().find(|index| index.primary) else {
                continue;
            };
            let place = |column: usize| named.columns.get(column)?.expr.column();
            if key.columns.iter().all(|it| place(*it).is_some_and(is_group)) {
                dependent.extend(named.columns.iter().map(|column| column.expr.clone()));
            }
        }
        for expr in dependent {
            let Expr::Column(column, _) = expr else { continue };
            let used = self.uses.iter().any(|(used, _)| *used == column);
            let known = self.groups.expressions.iter().any(|it| same(it, &expr));
            if used && !known {
                let place = self.groups.add(expr, None);
                self.groups.sets.iter_mut().for_each(|set| set.push(place));
            }
        }
    }

    /// A direct argument of an ordered-set aggregate has one value per group. The executor takes it from an input
    /// row, so it must not depend on a key that some grouping set replaces by null.
    fn check_direct_argument(&self, mut argument: Expr) -> Result<()> {
        self.apply(&self.uses, |visit| descend(&mut argument, 0, visit)).map_err(|error| {
            error.with_detail(
                "Direct arguments of an ordered-set aggregate must use only grouped columns.",
            )
        })?;
        let in_every_set = |key: &usize| self.groups.sets.iter().all(|set| set.contains(key));
        if references::columns(&argument).iter().all(in_every_set) {
            return Ok(());
        }
        Err(SqlError::unsupported(
            "direct arguments of an ordered-set aggregate must use only columns of every \
             grouping set",
        )
        .with_hint("Compute each grouping set in its own query, and combine them with UNION ALL."))
    }

    /// Rewrites the expressions that `walk` visits to refer to the grouping keys and aggregates. Fails for an ungrouped
    /// column.
    fn apply(
        &self,
        uses: &[(usize, Option<usize>)],
        walk: impl FnOnce(&mut dyn FnMut(&mut Expr, usize) -> bool),
    ) -> Result<()> {
        let groups = &self.groups.expressions;
        let mut failed: Option<SqlError> = None;
        walk(&mut |expr, level| {
            if failed.is_some() {
                return false;
            }
            if let Expr::Grouping(places) = expr {
                match self.grouping(places) {
                    Ok(found) => *places = found,
                    Err(error) => failed = Some(error),
                }
                return false;
            }
            let column = column_at(expr, level).map(|(column, _)| column);
            match column {
                Some(column) if column >= WINDOWS => return true,
                Some(column) if column >= AGGREGATES => {
                    set_column(expr, groups.len() + column - AGGREGATES);
                    return false;
                }
                _ => {}
            }
            let found = match column {
                Some(column) => self.groups.find_typed(expr.ty(), |it| it.column() == Some(column)),
                None if level == 0 && !matches!(expr, Expr::Literal(..) | Expr::Parameter(..)) => {
                    self.groups.find_typed(expr.ty(), |group| same(group, expr))
                }
                None => None,
            };
            match (found, column) {
                (Some(place), Some(_)) => set_column(expr, place),
                (Some(place), None) => *expr = Expr::Column(place, expr.ty()),
                (None, Some(column)) => failed = Some(self.ungrouped(column, level, uses)),
                (None, None) => return true,
            }
            false
        });
        failed.map_or(Ok(()), Err)
    }

    /// Resolves a `GROUPING` placeholder to the key positions of its arguments.
    fn grouping(&self, places: &[usize]) -> Result<Vec<usize>> {
        let grouping =
            places.first().and_then(|place| self.groupings.get(place.checked_sub(AGGREGATES)?));
        let Some(grouping) = grouping else { return Ok(places.to_vec()) };
        let mut found = Vec::with_capacity(grouping.arguments.len());
        for (argument, at) in grouping.arguments.iter().zip(&grouping.positions) {
            let place = self.groups.find_typed(argument.ty(), |group| same(group, argument));
            found.push(place.ok_or_else(|| {
                let message = "arguments to GROUPING must be grouping expressions of the \
                               associated query level";
                SqlError::new(SqlState::GROUPING_ERROR, message).at(*at)
            })?);
        }
        Ok(found)
    }

    /// Returns the error for a column that is neither grouped nor aggregated.
    fn ungrouped(&self, column: usize, level: usize, uses: &[(usize, Option<usize>)]) -> SqlError {
        let is_it = |expr: &Expr| matches!(expr, Expr::Column(place, _) if *place == column);
        let found = self.names.relations.iter().find_map(|relation| {
            if relation.is_temporary_table() && relation.presence.as_ref().is_some_and(is_it) {
                return Some(format!("{}.ctid", relation.name));
            }
            let column = relation.columns.iter().find(|column| is_it(&column.expr))?;
            Some(format!("{}.{}", relation.name, column.name))
        });
        let name = found.unwrap_or_default();
        let message = if level == 0 {
            format!(
                "column \"{name}\" must appear in the GROUP BY clause or be used in an aggregate function"
            )
        } else {
            format!("subquery uses ungrouped column \"{name}\" from outer query")
        };
        let at = uses.iter().find(|(used, _)| *used == column).and_then(|(_, at)| *at);
        SqlError::new(SqlState::GROUPING_ERROR, message).at(at)
    }
}

/// Recognises a `ROLLUP`, `CUBE` or `GROUPING SETS` nested in `GROUPING SETS`, which `sqlparser` parses as a function
/// call.
fn nested_set(call: &ast::Function) -> Option<Ast> {
    let (name, operands) = keyword_call(call)?;
    let part = |operand: &Ast| match operand {
        Ast::Tuple(parts) => parts.clone(),
        part => vec![part.clone()],
    };
    let parts = operands.into_iter().map(part).collect();
    match (name.quote_style, name.value.as_str()) {
        (None, "rollup") => Some(Ast::Rollup(parts)),
        (None, "cube") => Some(Ast::Cube(parts)),
        (Some(MARK), NESTED_SETS) => Some(Ast::GroupingSets(parts)),
        _ => None,
    }
}
