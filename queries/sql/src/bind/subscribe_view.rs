//! Binds `SUBSCRIBE TO view`, and the query that such a subscription runs repeatedly.

use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_executor::exec::Settings;
use rotabase_executor::plan::{Expr, OutputColumn, Plan, walk};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError};

use super::binder::{Binder, unsupported};
use super::parameters::Parameters;
use super::privileges::RequiredPrivileges;
use super::query::lock_marker::count_markers;
use super::query::select::filtered;
use super::scope::{Clause, Level};
use crate::bound::{Bound, Followed, FollowedView, Subscribe};
use crate::catalog::Catalog;
use crate::statement::SubscribeNode;

/// The functions that take effect only when their statement completes.
const DEFERRED_FUNCTIONS: [&str; 2] = ["pg_notify", "set_config"];

impl FollowedView {
    /// Binds the query for the view's rows that satisfy the condition. Also returns the privileges that it requires.
    pub fn bind_query(
        &self,
        catalog: &Catalog,
        settings: &Settings,
        budget: &PlanningBudget,
    ) -> Result<(Bound, RequiredPrivileges)> {
        let mut binder = Binder::without_text(catalog, settings, budget);
        binder.parameters = Parameters::forbidden();
        let plan = binder.bind_followed_rows(&self.node)?;
        Ok(binder.finish_query(plan))
    }
}

impl Binder<'_> {
    /// Binds a subscription to the view `name`.
    pub(super) fn bind_view_subscription(
        &mut self,
        node: &SubscribeNode,
        name: &str,
    ) -> Result<Subscribe> {
        if node.after.is_some() {
            return Err(unsupported("AFTER in a subscription to a view")
                .with_detail("The changes of a view are not stored.")
                .with_hint("Use WITH SNAPSHOT, and replace the rows that you have.")
                .at(self.text.at_name(&node.relation)));
        }
        self.reject_bounds(node)?;

        let plan = self.bind_followed_rows(node)?;
        let op = OutputColumn::computed("op", PgType::Text);
        let columns = std::iter::once(op).chain(plan.columns.iter().cloned()).collect();
        let (name, with_snapshot) = (name.to_owned(), node.with_snapshot);
        let view = FollowedView { name, with_snapshot, node: Arc::new(node.clone()) };
        Ok(Subscribe::new(node, Followed::View(view), None, columns))
    }

    fn bind_followed_rows(&mut self, node: &SubscribeNode) -> Result<Plan> {
        let (mut plan, names) = self.bind_table(&node.relation, None, None)?;
        if let Some(condition) = &node.predicate {
            let level = Level::new(names, Clause::Where);
            let (predicate, _) =
                self.with_level(level, |binder| binder.bind_boolean(condition, "WHERE"))?;
            plan = filtered(plan, predicate);
        }
        self.check_depth(&plan)?;
        if count_markers(&plan) > 0 {
            return Err(needs_completion("a locking clause"));
        }
        match DEFERRED_FUNCTIONS.iter().find(|name| calls(&plan, name)) {
            Some(name) => Err(needs_completion(&format!("function {name}"))),
            None => Ok(plan),
        }
    }
}

/// Returns whether a plan calls the scalar function `name`.
fn calls(plan: &Plan, name: &str) -> bool {
    let is_call = |expr: &Expr| matches!(expr, Expr::Call(call) if call.function.name == name);
    walk::any_node(plan, |node| {
        let mut found = false;
        walk::expressions(node, &mut |expr| found |= walk::any_expression(expr, is_call));
        found
    })
}

fn needs_completion(feature: &str) -> SqlError {
    unsupported(format!("{feature} in a subscription to a view"))
        .with_detail("A subscription runs its query repeatedly, and never commits.")
        .with_hint("Remove it from the view or the condition.")
}
