//! Binds `SELECT`: binds its clauses over the rows of `FROM`, and then assembles the plan.
//!
//! Aggregate, window and set-returning calls need their own plan nodes. They are first bound to placeholder column
//! numbers ([`crate::bind::scope`]). When such a node is added, its placeholders are replaced with the columns
//! that it outputs.

use rotabase_executor::plan::references::{column_at, set_column};
use rotabase_executor::plan::walk::{descend, transform, window_expressions_mut};
use rotabase_executor::plan::{
    Expr, OutputColumn, Plan, PlanNode, ProjectSetItem, SetCall, SortKey, WindowCall,
};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState};
use sqlparser::ast::{self, Distinct, Expr as Ast, NamedWindowExpr, OrderByExpr, Select};

use super::from::FromItem;
use super::group::{GroupRewrite, Groups, aggregated, expand_grouped_set_calls};
use super::postponed::{first_rows, ordered_input_rows, postpones_targets};
use super::row_locking::select_columns;
use super::target::{Target, check_count};
use super::{Limits, Tail, Untyped, check_comparable, group_items, sorted};
use crate::bind::binder::{Binder, QueryColumns, unsupported};
use crate::bind::expression::call::has_placeholder;
use crate::bind::expression::strip;
use crate::bind::expression::window::base_and_exclusion;
use crate::bind::scope::{Clause, Level, NamedWindow, SETS, WINDOWS};

/// The bound clauses of a `SELECT`.
pub(crate) struct SelectClauses {
    /// The select list, followed by the hidden targets of `ORDER BY` and `DISTINCT ON`.
    pub(crate) targets: Vec<Target>,
    /// The number of targets that are not hidden.
    pub(crate) visible: usize,
    pub(crate) filter: Option<Expr>,
    pub(crate) having: Option<Expr>,
    pub(crate) groups: Option<Groups>,
    /// The sort keys, which refer to targets by position.
    order: Vec<SortKey>,
    distinct: DistinctMode,
    limits: Limits,
}

enum DistinctMode {
    None,
    Rows,
    /// The targets of `DISTINCT ON`.
    On(Vec<usize>),
}

impl Binder<'_> {
    /// Binds a `SELECT` with its `ORDER BY` and limits.
    pub(crate) fn bind_select(&mut self, select: &Select, tail: &Tail<'_>) -> Result<Plan> {
        check_select(select)?;
        let (from, namespace) = self.bind_from(&select.from)?;
        let mut level = Level::new(namespace, Clause::Select);
        level.named_windows = self.named_windows(select)?;
        let (parts, mut level) =
            self.with_level(level, |binder| binder.bind_parts(select, tail))?;
        // Apply the limit on select-list entries to set-returning and window calls, because they too are compared
        // pairwise.
        check_count(level.sets.len().max(level.windows.len()))?;
        let names = std::mem::take(&mut level.namespace);
        self.assemble((from, names), parts, level)
    }

    fn named_windows(&self, select: &Select) -> Result<Vec<NamedWindow>> {
        check_count(select.named_window.len())?;
        let mut windows: Vec<NamedWindow> = Vec::new();
        for ast::NamedWindowDefinition(name, window) in &select.named_window {
            if windows.iter().any(|other| other.name == name.value) {
                let message = format!("window \"{}\" is already defined", name.value);
                return Err(
                    SqlError::new(SqlState::WINDOWING_ERROR, message).at(self.text.at_ident(name))
                );
            }
            let spec = match window {
                NamedWindowExpr::WindowSpec(spec) => spec.clone(),
                NamedWindowExpr::NamedWindow(name) => {
                    return Err(unsupported("a window defined as another window's name")
                        .at(self.text.at_ident(name)));
                }
            };
            // A window can only copy an earlier one, which also rules out cycles.
            if let (Some(base), _) = base_and_exclusion(spec.window_name.as_ref())
                && !windows.iter().any(|other| other.name == base.value)
            {
                let message = format!("window \"{}\" does not exist", base.value);
                let at = self.text.at_before(base.span.start, "(");
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message).at(at));
            }
            windows.push(NamedWindow { name: name.value.clone(), spec });
        }
        Ok(windows)
    }

    /// Binds the clauses in PostgreSQL's order, which decides the types of parameters.
    fn bind_parts(&mut self, select: &Select, tail: &Tail<'_>) -> Result<SelectClauses> {
        let mut targets = self.bind_targets(&select.projection)?;
        let visible = targets.len();
        let filter = self.bind_clause(Clause::Where, select.selection.as_ref())?;
        let having = self.bind_clause(Clause::Having, select.having.as_ref())?;
        let mut order = Vec::with_capacity(tail.order.len());
        for key in tail.order {
            let place = self.in_clause(Clause::OrderBy, |binder| {
                binder.output_target(&key.expr, &mut targets, "ORDER BY")
            })?;
            let column = Expr::Column(place, targets[place].expr.ty());
            order.push(self.sort_key(column, key)?);
        }
        let groups = self.bind_groups(group_items(&select.group_by)?, &mut targets)?;
        let distinct =
            self.bind_distinct_clause(select, &mut targets, visible, &order, tail.order)?;
        let limits = self.bind_limits(tail)?;
        let compared = matches!(distinct, DistinctMode::Rows);
        self.type_targets(&mut targets, if compared { Untyped::Text } else { tail.untyped })?;
        Ok(SelectClauses { targets, visible, filter, having, groups, order, distinct, limits })
    }

    /// Coerces the targets of type `unknown` as `untyped` specifies.
    fn type_targets(&mut self, targets: &mut [Target], untyped: Untyped<'_>) -> Result<()> {
        for (place, target) in targets.iter_mut().enumerate() {
            let (ty, typmod) = match untyped {
                _ if target.expr.ty() != PgType::Unknown => continue,
                Untyped::Kept => return Ok(()),
                Untyped::Text => (PgType::Text, -1),
                Untyped::Assigned(types) => types.get(place).copied().unwrap_or((PgType::Text, -1)),
            };
            let undecided = std::mem::replace(&mut target.expr, Expr::Row(Vec::new()));
            let decided = self
                .with_interval_fields(undecided, (ty, typmod), None)
                .and_then(|expr| self.coerce(expr, ty, None));
            target.expr = decided.map_err(|error| error.at(target.position))?;
        }
        Ok(())
    }

    /// Resolves an `ORDER BY` or `DISTINCT ON` item to a target by number, name or equal expression. Adds a hidden
    /// target if none matches.
    fn output_target(
        &mut self,
        key: &Ast,
        targets: &mut Vec<Target>,
        clause: &str,
    ) -> Result<usize> {
        let visible = targets.iter().filter(|target| !target.hidden).count();
        let found = match self.ordinal(key, visible, clause)? {
            Some(place) => Some(place),
            None => self.named_target(key, targets, clause)?,
        };
        let place = found.map_or_else(|| self.equal_or_hidden_target(key, targets), Ok)?;
        check_count(targets.len())?;
        self.default_to_text(&mut targets[place].expr)?;
        Ok(place)
    }

    /// Returns the target that equals `key`, or else adds a hidden one.
    fn equal_or_hidden_target(&mut self, key: &Ast, targets: &mut Vec<Target>) -> Result<usize> {
        let level = self.scopes.level();
        let (aggregates, windows) = (level.aggregates.len(), level.windows.len());
        let target = self.bind_target(key, "?column?".to_owned())?;

        let level = self.scopes.level();
        let Some(known) = targets.iter().position(|it| level.same(&it.expr, &target.expr)) else {
            targets.push(Target { hidden: true, ..target });
            return Ok(targets.len() - 1);
        };

        // The known target has its own calls, so those of the key need not be computed.
        level.aggregates.truncate(aggregates);
        level.windows.truncate(windows);
        Ok(known)
    }

    /// Returns the target that `key` names, if any. Fails if different expressions have that name.
    pub(crate) fn named_target(
        &self,
        key: &Ast,
        targets: &[Target],
        clause: &str,
    ) -> Result<Option<usize>> {
        let Ast::Identifier(ident) = strip(key) else { return Ok(None) };
        let same = |left, right| self.scopes.enclosing(0).is_some_and(|it| it.same(left, right));

        let mut found: Option<usize> = None;
        for (place, target) in
            targets.iter().enumerate().filter(|(_, it)| !it.hidden && it.name == ident.value)
        {
            match found {
                Some(other) if !same(&targets[other].expr, &target.expr) => {
                    let message = format!("{clause} \"{}\" is ambiguous", ident.value);
                    return Err(SqlError::new(SqlState::AMBIGUOUS_COLUMN, message)
                        .at(self.text.at_ident(ident)));
                }
                Some(_) => {}
                None => found = Some(place),
            }
        }
        Ok(found)
    }

    fn bind_distinct_clause(
        &mut self,
        select: &Select,
        targets: &mut Vec<Target>,
        visible: usize,
        order: &[SortKey],
        order_asts: &[OrderByExpr],
    ) -> Result<DistinctMode> {
        let on = match &select.distinct {
            None | Some(Distinct::All) => return Ok(DistinctMode::None),
            Some(Distinct::Distinct) => {
                for (key, ast) in order.iter().zip(order_asts) {
                    if matches!(key.expression, Expr::Column(place, _) if place >= visible) {
                        let message =
                            "for SELECT DISTINCT, ORDER BY expressions must appear in select list";
                        return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
                            .at(self.text.at_expr(&ast.expr)));
                    }
                }
                for target in &targets[..visible] {
                    check_comparable(target.expr.ty(), "equality")
                        .map_err(|error| error.at(target.position))?;
                }
                return Ok(DistinctMode::Rows);
            }
            Some(Distinct::On(on)) => on,
        };
        let mut places = Vec::with_capacity(on.len());
        for key in on {
            let place = self.in_clause(Clause::DistinctOn, |binder| {
                binder.output_target(key, targets, "SELECT DISTINCT ON")
            })?;
            check_comparable(targets[place].expr.ty(), "equality")
                .map_err(|error| error.at(self.text.at_expr(key)))?;
            if !places.contains(&place) {
                places.push(place);
            }
        }
        self.check_distinct_on(on, &places, order)?;
        Ok(DistinctMode::On(places))
    }

    /// Checks that the `DISTINCT ON` expressions match the leading `ORDER BY` keys.
    fn check_distinct_on(&self, on: &[Ast], places: &[usize], order: &[SortKey]) -> Result<()> {
        let mut skipped = false;
        let mut matched = vec![false; places.len()];
        let at = |place: usize| on.get(place).and_then(|it| self.text.at_expr(it));
        for key in order {
            let Expr::Column(target, _) = key.expression else { continue };
            match places.iter().position(|place| *place == target) {
                // Only the first occurrence of a repeated sort key matters.
                Some(place) if matched[place] => {}
                Some(place) if skipped => return Err(distinct_on_mismatch(at(place))),
                Some(place) => matched[place] = true,
                None => skipped = true,
            }
        }
        match matched.iter().position(|matched| !matched) {
            Some(place) if skipped => Err(distinct_on_mismatch(at(place))),
            _ => Ok(()),
        }
    }

    /// Builds the plan from the `FROM` item and the bound clauses.
    fn assemble(
        &mut self,
        (from, names): FromItem,
        parts: SelectClauses,
        level: Level,
    ) -> Result<Plan> {
        let Level { aggregates, mut windows, mut sets, uses, groupings, .. } = level;
        let SelectClauses {
            mut targets,
            visible,
            filter,
            mut having,
            groups,
            order,
            distinct,
            limits,
        } = parts;
        let mut plan = match filter {
            Some(predicate) => filtered(from, predicate),
            None => from,
        };
        let grouped =
            groups.is_some() || having.is_some() || !aggregates.is_empty() || !groupings.is_empty();
        if grouped {
            let mut groups = groups.unwrap_or_default();
            plan =
                expand_grouped_set_calls(plan, &mut groups, &mut targets, &mut windows, &mut sets)?;
            let regroup = GroupRewrite { names: &names, groups, aggregates, uses, groupings };
            plan =
                aggregated(plan, regroup, &mut targets, having.as_mut(), &mut windows, &mut sets)?;
        }
        if let Some(having) = having {
            plan = filtered(plan, having);
        }
        if !windows.is_empty() {
            plan = windowed(plan, windows, &mut targets, &mut sets);
        }
        let columns: Vec<OutputColumn> = targets.iter().map(Target::column).collect();
        let positions: Vec<Option<usize>> =
            targets[..visible].iter().map(|target| target.position).collect();
        let fields =
            targets[..visible].iter_mut().map(|it| std::mem::take(&mut it.fields)).collect();
        let on = match &distinct {
            DistinctMode::None => Some(&[][..]),
            DistinctMode::On(on) => Some(on.as_slice()),
            DistinctMode::Rows => None,
        };
        plan = if let Some(on) = on.filter(|on| postpones_targets(&targets, on, &order)) {
            let ordered = ordered_input_rows(plan, &mut targets, on, &order);
            limits.of(projected(ordered, targets, columns, sets), order)
        } else {
            let plan = projected(plan, targets, columns, sets);
            apply_distinct_order_limit(plan, distinct, order, visible, limits)
        };
        self.last_columns = QueryColumns { fields, positions };
        let has_hidden = plan.columns.len() > visible;
        Ok(if has_hidden { select_columns(plan, 0..visible) } else { plan })
    }
}

/// Applies `DISTINCT`, `ORDER BY` and `LIMIT` to a plan that returns the targets.
fn apply_distinct_order_limit(
    mut plan: Plan,
    distinct: DistinctMode,
    order: Vec<SortKey>,
    visible: usize,
    limits: Limits,
) -> Plan {
    match distinct {
        DistinctMode::None => {}
        DistinctMode::Rows => {
            debug_assert!(plan.columns.len() == visible, "SELECT DISTINCT has no hidden targets");
            plan = plan.wrap(|input| PlanNode::Distinct { input, on: None });
        }
        DistinctMode::On(places) => {
            let (plan, order) = first_rows(plan, &places, order);
            return limits.of(plan, order);
        }
    }
    if !order.is_empty() {
        plan = sorted(plan, order.clone());
    }
    limits.of(plan, order)
}

fn distinct_on_mismatch(at: Option<usize>) -> SqlError {
    let message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
    SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message).at(at)
}

/// Adds a `Filter` node above `plan`.
pub(crate) fn filtered(plan: Plan, predicate: Expr) -> Plan {
    plan.wrap(|input| PlanNode::Filter { input, predicate })
}

/// Replaces the `count` placeholder columns that start at `from` with the real columns that start at `to`.
fn replace_calls(expr: &mut Expr, from: usize, to: usize, count: usize) {
    transform(expr, 0, &mut |expr, level| {
        if let Some((column, _)) = column_at(expr, level)
            && (from..from + count).contains(&column)
        {
            set_column(expr, column - from + to);
        }
    });
}

fn windowed(
    plan: Plan,
    windows: Vec<WindowCall>,
    targets: &mut [Target],
    sets: &mut [SetCall],
) -> Plan {
    let (width, count) = (plan.columns.len(), windows.len());
    for target in targets {
        replace_calls(&mut target.expr, WINDOWS, width, count);
    }
    for argument in sets.iter_mut().flat_map(|set| &mut set.arguments) {
        replace_calls(argument, WINDOWS, width, count);
    }
    let added = windows.iter().map(|call| OutputColumn::computed(name_of(call), call.ty));
    let columns: Vec<OutputColumn> = plan.columns.iter().cloned().chain(added).collect();
    let node = PlanNode::Window { input: Box::new(plan), calls: windows, sorted_keys: None };
    Plan::new(node, columns)
}

fn name_of(call: &WindowCall) -> &'static str {
    match call.function {
        rotabase_executor::plan::WindowCallee::Window(function) => function.name,
        rotabase_executor::plan::WindowCallee::Aggregate(function) => function.name,
    }
}

/// Adds the nodes that compute the targets, including a `ProjectSet` for each nesting level of set-returning calls.
fn projected(
    mut plan: Plan,
    mut targets: Vec<Target>,
    columns: Vec<OutputColumn>,
    mut sets: Vec<SetCall>,
) -> Plan {
    let whole = |expr: &Expr| matches!(expr, Expr::Column(place, _) if *place >= SETS);
    let nested = sets.iter().flat_map(|set| &set.arguments).any(|it| has_placeholder(it, SETS..));
    let direct = !nested
        && targets
            .iter()
            .all(|target| whole(&target.expr) || !has_placeholder(&target.expr, SETS..));
    if direct && !sets.is_empty() {
        let items = targets.into_iter().map(|target| match target.expr {
            Expr::Column(place, _) if place >= SETS => {
                ProjectSetItem::Set(sets[place - SETS].clone())
            }
            expr => ProjectSetItem::Expr(expr),
        });
        let items = items.collect();
        return Plan::new(PlanNode::ProjectSet { input: Box::new(plan), items }, columns);
    }
    // Evaluate inner calls first. Each round appends the columns of its calls to the row.
    let mut done = vec![false; sets.len()];
    while let Some(round) = next_round(&sets, &done) {
        let width = plan.columns.len();
        let mut items: Vec<_> = plan.row().into_iter().map(ProjectSetItem::Expr).collect();
        let mut output = plan.columns.to_vec();
        for (nth, place) in round.iter().enumerate() {
            items.push(ProjectSetItem::Set(sets[*place].clone()));
            output
                .push(OutputColumn::computed(sets[*place].function.name, set_type(&sets[*place])));
            done[*place] = true;
            for target in &mut targets {
                replace_calls(&mut target.expr, SETS + place, width + nth, 1);
            }
            for argument in sets.iter_mut().flat_map(|set| &mut set.arguments) {
                replace_calls(argument, SETS + place, width + nth, 1);
            }
        }
        plan = Plan::new(PlanNode::ProjectSet { input: Box::new(plan), items }, output);
    }
    plan.project(targets.into_iter().map(|target| target.expr).collect(), columns)
}

/// The type of a set-returning call's values.
pub(crate) fn set_type(set: &SetCall) -> PgType {
    match set.columns.as_slice() {
        [(_, ty)] => *ty,
        _ => PgType::Record,
    }
}

/// Returns the indexes of the pending set-returning calls whose arguments contain no other pending call, or `None` if
/// there are none.
fn next_round(sets: &[SetCall], done: &[bool]) -> Option<Vec<usize>> {
    let ready =
        |set: &SetCall| !set.arguments.iter().any(|argument| has_placeholder(argument, SETS..));
    let round: Vec<usize> =
        (0..sets.len()).filter(|place| !done[*place] && ready(&sets[*place])).collect();
    (!round.is_empty()).then_some(round)
}

/// Rejects `SELECT INTO`, and clauses that `sqlparser` accepts for other SQL dialects.
fn check_select(select: &Select) -> Result<()> {
    let Select {
        select_token: _,
        optimizer_hints: _,
        distinct: _,
        select_modifiers,
        top,
        top_before_distinct: _,
        projection: _,
        exclude,
        into,
        from: _,
        lateral_views,
        prewhere,
        selection: _,
        connect_by,
        group_by: _,
        cluster_by,
        distribute_by,
        sort_by,
        having: _,
        named_window: _,
        qualify,
        window_before_qualify: _,
        value_table_mode,
        flavor,
    } = select;
    if into.is_some() {
        return Err(unsupported("SELECT INTO"));
    }
    let foreign = [
        (select_modifiers.is_some(), "a modifier of SELECT"),
        (top.is_some(), "TOP"),
        (exclude.is_some(), "EXCLUDE"),
        (!lateral_views.is_empty(), "LATERAL VIEW"),
        (prewhere.is_some(), "PREWHERE"),
        (!connect_by.is_empty(), "CONNECT BY"),
        (!cluster_by.is_empty(), "CLUSTER BY"),
        (!distribute_by.is_empty(), "DISTRIBUTE BY"),
        (!sort_by.is_empty(), "SORT BY"),
        (qualify.is_some(), "QUALIFY"),
        (value_table_mode.is_some(), "SELECT AS"),
        (!matches!(flavor, ast::SelectFlavor::Standard), "FROM before SELECT"),
    ];
    match foreign.into_iter().find(|(present, _)| *present) {
        Some((_, what)) => Err(unsupported(what)),
        None => Ok(()),
    }
}

/// Applies `visit` top-down to all expressions of the window calls.
pub(crate) fn each_window(
    windows: &mut [WindowCall],
    visit: &mut dyn FnMut(&mut Expr, usize) -> bool,
) {
    for call in windows {
        window_expressions_mut(call, &mut |expr| descend(expr, 0, visit));
    }
}
