//! Expands `breaches_of('NAME')` and `rule_breaches` into the views of the house rules, and binds the view
//! `planning_closures` under the same restrictions.
//!
//! A rule is bound like any view, so its reader and its owner need the usual privileges. Unlike other views, it also
//! runs for readers who never named it, and functions run with the reader's privileges. A rule therefore must not call
//! a volatile function, which includes every function with a side effect, or lock rows. It must not choose a point in
//! time either, because it would then miss the state that its reader checks.

use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_executor::exec::Settings;
use rotabase_executor::instant::Instant;
use rotabase_executor::plan::rule_boundary::{enclose, name_rule};
use rotabase_executor::plan::{
    Expr, OutputColumn, Plan, PlanNode, SetOperationKind, Subquery, SubqueryKind, walk,
};
use rotabase_executor::relation::Relation;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::functions::{CoercionContext, Volatility};
use rotabase_values::{ArrayValue, Datum, Interval, PgType};
use sqlparser::ast::{self, FunctionArg, TableAlias};

use super::from::{FromItem, scan};
use crate::bind::binder::{Binder, unsupported};
use crate::bind::privileges::RequiredPrivileges;
use crate::bind::scope::{Clause, NamedRelation};
use crate::bound::Bound;
use crate::catalog::functions::registered::MAX_DELAY_DEFAULT;
use crate::catalog::house_rules::{BREACH_COLUMNS, BREACHES_OF, PREFIX};
use crate::catalog::{Catalog, PG_CATALOG, PUBLIC, View};

const COLUMNS_HINT: &str =
    "A house rule needs the columns leg_id uuid and message text. Use NULL::uuid for no leg.";

const CLOSURE_COLUMNS: &[(&str, PgType)] = &[
    ("airport", PgType::Text),
    ("closes", PgType::Time),
    ("opens", PgType::Time),
    ("aircraft_type", PgType::Text),
    ("registration", PgType::Text),
];

const CLOSURE_COLUMNS_HINT: &str = "The view needs the columns airport text, closes time, opens time, \
    aircraft_type text and registration text.";

/// Binds a query of the rows of `view`, which is [`Catalog::closures`]. Its only column has each row as a record.
pub fn bind_closures(
    catalog: &Catalog,
    settings: &Settings,
    view: &Arc<View>,
    budget: &PlanningBudget,
) -> Result<(Bound, RequiredPrivileges)> {
    let mut binder = Binder::without_text(catalog, settings, budget);
    let plan = binder.bind_closure_records(view)?;

    Ok(binder.finish_query(plan))
}

/// Returns the privileges that reading a house rule requires, or the reason why the view is unusable as a rule.
pub fn check_house_rule(
    catalog: &Catalog,
    settings: &Settings,
    view: &Arc<View>,
    budget: &PlanningBudget,
) -> Result<RequiredPrivileges> {
    let mut binder = Binder::without_text(catalog, settings, budget);
    binder.bind_rule(view, None)?;
    Ok(binder.view.privileges.clone().finish(&Bound::Empty))
}

impl Binder<'_> {
    /// Expands `rule_breaches`, whose catalog entry is `relation`.
    pub(crate) fn bind_rule_breaches(
        &mut self,
        relation: &Arc<dyn Relation>,
        instant: Option<&Arc<Instant>>,
    ) -> Result<(Plan, NamedRelation)> {
        if !self.view.rules.is_empty() {
            return Err(reads_itself());
        }

        let (Plan { columns, .. }, mut named) = scan(relation);
        named.relation = None;
        if self.view.only_describes {
            return Ok((union_all(Vec::new(), &columns), named));
        }

        let catalog = self.catalog;
        let mut branches = Vec::new();
        for (rule, view) in catalog.house_rules() {
            let plan = self.bind_rule(view, instant).map_err(|error| name_rule(error, rule))?;
            self.view.privileges.note_rules_read();

            let input = enclose(plan, rule, self.with.take_number());
            let expressions = vec![
                Expr::Literal(Datum::text(rule), PgType::Text),
                Expr::Column(0, PgType::Uuid),
                Expr::Column(1, PgType::Text),
            ];
            branches.push(input.project(expressions, Arc::clone(&columns)));
        }
        Ok((union_all(branches, &columns), named))
    }

    /// Whether `name` refers to the function `breaches_of`.
    pub(super) fn is_breaches_of(&self, name: &ast::ObjectName) -> bool {
        self.call_name(name).is_ok_and(|call| {
            call.name == BREACHES_OF && matches!(call.schema, None | Some(PUBLIC | PG_CATALOG))
        })
    }

    /// Expands a call of `breaches_of`.
    pub(super) fn bind_breaches_of(
        &mut self,
        name: &ast::ObjectName,
        arguments: &[FunctionArg],
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        let rule = self.rule_argument(name, arguments)?;

        let catalog = self.catalog;
        let plan = if self.view.only_describes {
            Plan::new(PlanNode::Values(Vec::new()), output_columns(BREACH_COLUMNS))
        } else if let Some((_, view)) = catalog.house_rules().find(|(it, _)| *it == rule) {
            self.bind_rule(view, None)?
        } else {
            let hint = format!("Use a name from house_rules, which omits the prefix {PREFIX}.");
            return Err(error!(UNDEFINED_OBJECT, "house rule \"{rule}\" does not exist")
                .with_hint(hint)
                .at(self.text.at_name(name)));
        };

        let named = NamedRelation::of_plan(BREACHES_OF.to_owned(), &plan);
        self.finish(plan, named, alias)
    }

    /// Returns the arguments of the relation of `suggest_fixes`: those of the call with their defaults, and an array of
    /// the closures.
    pub(super) fn fix_arguments(&mut self, given: &[Expr]) -> Result<Vec<Expr>> {
        let max_delay =
            Datum::Interval(Interval { microseconds: MAX_DELAY_DEFAULT, ..Interval::default() });
        let max_delay = given.get(2).cloned().unwrap_or(Expr::Literal(max_delay, PgType::Interval));

        // A null in an index key selects no rows, so `infinity` denotes the default of `not_before`.
        let default = Expr::Literal(Datum::TimestampTz(i64::MAX), PgType::TimestampTz);
        let not_before = given.get(3).cloned().into_iter().chain([default]).collect();
        let not_before = Expr::Coalesce(not_before, PgType::TimestampTz);

        let (catalog, ty) = (self.catalog, PgType::RecordArray);
        let view = if self.view.only_describes { None } else { catalog.closures()? };
        let closures = match view {
            Some(view) => {
                let plan = self.bind_closure_records(view)?;
                let kind = SubqueryKind::Array;
                Expr::Subquery(Box::new(Subquery { plan, kind, correlated: false, ty }))
            }
            None => {
                Expr::Literal(Datum::Array(ArrayValue::list(PgType::Record, Vec::new()).into()), ty)
            }
        };
        Ok(given.iter().take(2).cloned().chain([max_delay, not_before, closures]).collect())
    }

    /// Returns the plan for the rows of `planning_closures`, each as one record.
    fn bind_closure_records(&mut self, view: &Arc<View>) -> Result<Plan> {
        let plan = self.bind_restricted(view, None)?;
        let plan = self.select_columns(view, plan, CLOSURE_COLUMNS, CLOSURE_COLUMNS_HINT)?;
        let record = Expr::Row(plan.row());
        Ok(plan.project(vec![record], output_columns(&[("closure", PgType::Record)])))
    }

    /// Fails with 0A000 if a house rule is being expanded.
    pub(super) fn refuse_in_rule(&self, feature: &str) -> Result<()> {
        if self.view.rules.is_empty() { Ok(()) } else { Err(not_in_rule(feature)) }
    }

    /// Returns the argument of `breaches_of`.
    fn rule_argument(
        &mut self,
        name: &ast::ObjectName,
        arguments: &[FunctionArg],
    ) -> Result<String> {
        let call = self.call_name(name)?;

        // The argument selects the plan, so a template must not replace it with a slot.
        let slots = self.slots.take();
        let bound = self.without_columns(Clause::FromFunction, |binder| {
            let arguments = binder.bind_argument_list(arguments, &call)?;
            binder.resolve_call(&call, &arguments)?;
            Ok(arguments.values)
        });
        self.slots = slots;

        let values = bound?;
        let [Expr::Literal(Datum::Text(rule), _)] = values.as_slice() else {
            return Err(SqlError::unsupported("argument of breaches_of must be a string literal")
                .with_hint("Select from rule_breaches with a condition on its column rule.")
                .at(call.position));
        };
        Ok(rule.as_str().to_owned())
    }

    /// Returns the plan for the columns `leg_id` and `message` of a rule.
    fn bind_rule(&mut self, view: &Arc<View>, instant: Option<&Arc<Instant>>) -> Result<Plan> {
        let plan = self.bind_restricted(view, instant)?;
        self.select_columns(view, plan, BREACH_COLUMNS, COLUMNS_HINT)
    }

    /// Binds a view under the restrictions of a rule.
    fn bind_restricted(
        &mut self,
        view: &Arc<View>,
        instant: Option<&Arc<Instant>>,
    ) -> Result<Plan> {
        if self.view.rules.iter().any(|it| Arc::ptr_eq(it, view)) {
            return Err(reads_itself());
        }

        self.view.rules.push(Arc::clone(view));
        let plan = self.bind_view(view, instant);
        self.view.rules.pop();

        let plan = plan?;
        self.check_depth(&plan)?;
        if let Some(function) = volatile_function(&plan) {
            return Err(not_in_rule(&format!("volatile function {function}")));
        }
        Ok(plan)
    }

    /// Returns some columns of the plan of a view, with these types. An error gets the `hint`.
    fn select_columns(
        &mut self,
        view: &View,
        plan: Plan,
        columns: &[(&str, PgType)],
        hint: &str,
    ) -> Result<Plan> {
        let (view, mut expressions) = (&view.name, Vec::new());
        for &(name, ty) in columns {
            let Some(position) = plan.columns.iter().position(|it| it.name == name) else {
                return Err(error!(UNDEFINED_COLUMN, "view {view} has no column \"{name}\"")
                    .with_hint(hint));
            };

            // A column of VALUES is text if all its entries are null or quoted.
            let found = plan.columns[position].ty;
            let context = match (found, ty) {
                (PgType::Text, PgType::Time) => CoercionContext::Explicit,
                _ => CoercionContext::Implicit,
            };
            let column = self.try_coerce(Expr::Column(position, found), ty, context, None)?;
            expressions.push(column.ok_or_else(|| {
                error!(DATATYPE_MISMATCH, "column \"{name}\" of view {view} is {found}, not {ty}")
                    .with_hint(hint)
            })?);
        }
        Ok(plan.project(expressions, output_columns(columns)))
    }
}

pub(crate) fn output_columns(columns: &[(&str, PgType)]) -> Arc<[OutputColumn]> {
    columns.iter().map(|(name, ty)| OutputColumn::computed(*name, *ty)).collect()
}

/// Combines plans in a balanced tree, so that many rules do not exceed the limit on a plan's depth.
fn union_all(mut branches: Vec<Plan>, columns: &Arc<[OutputColumn]>) -> Plan {
    let node = if branches.len() > 1 {
        let right = Box::new(union_all(branches.split_off(branches.len() / 2), columns));
        let left = Box::new(union_all(branches, columns));
        PlanNode::SetOperation { kind: SetOperationKind::Union, all: true, left, right }
    } else {
        branches.pop().map_or(PlanNode::Values(Vec::new()), |only| only.node)
    };
    Plan { node, columns: Arc::clone(columns) }
}

/// Returns the name of a volatile function that a plan calls.
fn volatile_function(plan: &Plan) -> Option<&'static str> {
    let mut found = None;
    walk::visit_plan(plan, 0, &mut |expr, _| {
        if let Expr::Call(call) = expr
            && call.function.volatility == Volatility::Volatile
        {
            found = Some(call.function.name);
        }
    });
    found
}

fn not_in_rule(feature: &str) -> SqlError {
    unsupported(format!("{feature} in a house rule"))
        .with_detail("A rule runs in the sessions of other roles, on the state that they read.")
        .with_hint("Remove it from the rule and from the views that the rule reads.")
}

fn reads_itself() -> SqlError {
    error!(INVALID_RECURSION, "a house rule cannot read its own breaches")
        .with_hint("Read the views of the other rules instead.")
}
