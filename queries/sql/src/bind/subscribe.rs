//! Binds `SUBSCRIBE`.

use std::sync::Arc;

use rotabase_executor::exec::{ExecContext, evaluate};
use rotabase_executor::plan::references::{columns, has_subquery, is_repeatable, uses_row};
use rotabase_executor::plan::{Expr, OutputColumn, walk};
use rotabase_executor::relation::RelationKind;
use rotabase_executor::subscription::{LEG_CHANGES_COLUMNS, RELATED_COLUMNS, Selection};
use rotabase_executor::tables::{Target, legs};
use rotabase_values::datetime::DateStyle;
use rotabase_values::error::Result;
use rotabase_values::functions::Volatility;
use rotabase_values::{Datum, PgType, text};
use sqlparser::ast;

use super::binder::{Binder, unsupported};
use super::expression::coerce::is_relative;
use super::names::dotted_parts;
use super::query::house_rules::output_columns;
use super::scope::{Clause, Level, NamedColumn, NamedRelation, Namespace};
use crate::bound::{ENTRIES_COLUMNS, Followed, Subscribe};
use crate::catalog::{Entry, PUBLIC};
use crate::statement::SubscribeNode;

/// The functions whose result depends on the clock, with their numbers of arguments.
const CLOCK_FUNCTIONS: [(&str, usize); 8] = [
    ("age", 1),
    ("clock_timestamp", 0),
    ("now", 0),
    ("pg_current_xact_id", 0),
    ("statement_timestamp", 0),
    ("timeofday", 0),
    ("transaction_timestamp", 0),
    ("txid_current", 0),
];

impl Subscribe {
    pub(super) fn new(
        node: &SubscribeNode,
        followed: Followed,
        predicate: Option<Expr>,
        columns: Arc<[OutputColumn]>,
    ) -> Self {
        let source = match &followed {
            Followed::Events => "events",
            Followed::LegChanges { .. } => "leg_changes",
            Followed::Entries => "entries",
            Followed::View(view) => &view.name,
        };

        let tokens = node.condition_tokens.iter().map(String::as_str);

        Self {
            after: node.after.clone(),
            since: node.since.clone(),
            until_current: node.until_current,
            text: Selection::new(source, tokens),
            followed,
            predicate,
            columns,
        }
    }

    /// Returns the hash that binds the subscription's tokens to its source and to the meaning of its condition in this
    /// session. A setting with its default value does not count.
    pub fn selection(&self, context: &ExecContext) -> Result<Selection> {
        let Some(predicate) = &self.predicate else { return Ok(self.text) };
        let settings = &context.eval.settings;
        let uses = |types: &[PgType]| {
            walk::any_expression(predicate, |it| {
                types.contains(&it.ty().element().unwrap_or(it.ty()))
            })
        };

        // These settings decide the meaning of a literal, and a timestamp's date or hour.
        let mut selection = self.text;
        if settings.time_zone_name != "UTC" && uses(&[PgType::TimestampTz]) {
            selection = selection.with(&settings.time_zone_name);
        }
        if settings.date_style != DateStyle::default()
            && uses(&[PgType::Date, PgType::Timestamp, PgType::TimestampTz])
        {
            selection = selection.with(&settings.date_style.name());
        }

        let mut calls = Vec::new();
        walk::visit(predicate, 0, &mut |it, _| calls.extend(reads_session(it).then_some(it)));
        for call in calls {
            let value = evaluate(call, &[], context)?;
            selection = selection.with(&text::to_string(&value, call.ty(), settings));
        }
        Ok(selection)
    }
}

impl Binder<'_> {
    /// Resolves the relation and binds the `WHERE` condition.
    pub(crate) fn bind_subscribe(&mut self, node: &SubscribeNode) -> Result<Subscribe> {
        self.view.privileges.event_names().require_check();
        let name = dotted_parts(&node.relation);
        if matches!(name.as_slice(), ["leg_changes"] | [PUBLIC, "leg_changes"]) {
            return self.bind_leg_changes(node);
        }
        if name == ["rotabase", "entries"] {
            self.reject_snapshot(node)?;
            self.reject_bounds(node)?;
            if node.predicate.is_some() {
                return Err(unsupported("a condition on rotabase.entries"));
            }
            let columns = output_columns(&ENTRIES_COLUMNS);
            return Ok(Subscribe::new(node, Followed::Entries, None, columns));
        }
        let relation = match self.find_entry(&node.relation)? {
            Entry::Relation(relation) => relation,
            Entry::View(view) => return self.bind_view_subscription(node, &view.name),
        };
        let schema = relation.schema();
        let is_events = schema.schema == PUBLIC && schema.name == "events";
        if !is_events && schema.kind != RelationKind::View {
            return Err(unsupported(format!("SUBSCRIBE TO table \"{}\"", schema.name))
                .with_hint("Subscribe to events, to leg_changes, or to a view of the table.")
                .at(self.text.at_name(&node.relation)));
        }
        if !is_events {
            return self.bind_view_subscription(node, &schema.name);
        }
        self.reject_snapshot(node)?;
        let columns = super::query::from::scan(&relation).0.columns;
        let row = NamedRelation::of_relation(&relation);
        let predicate = self.bind_subscription_condition(row, node.predicate.as_ref())?;
        Ok(Subscribe::new(node, Followed::Events, predicate, columns))
    }

    fn reject_snapshot(&self, node: &SubscribeNode) -> Result<()> {
        if !node.with_snapshot {
            return Ok(());
        }
        Err(unsupported(format!("SUBSCRIBE TO {} WITH SNAPSHOT", node.relation))
            .with_hint("Only leg_changes and views can start with a snapshot.")
            .at(self.text.at_name(&node.relation)))
    }

    /// Rejects `SINCE` and `UNTIL CURRENT`.
    pub(super) fn reject_bounds(&self, node: &SubscribeNode) -> Result<()> {
        if node.since.is_none() && !node.until_current {
            return Ok(());
        }

        let clause = if node.since.is_some() { "SINCE" } else { "UNTIL CURRENT" };
        Err(unsupported(format!("{clause} in a subscription to {}", node.relation))
            .with_hint("Only events and leg_changes have this clause.")
            .at(self.text.at_name(&node.relation)))
    }

    fn bind_leg_changes(&mut self, node: &SubscribeNode) -> Result<Subscribe> {
        let relation = self.table(Target::Legs)?;

        let mut row = NamedRelation { relation: None, ..NamedRelation::of_relation(&relation) };
        for (name, ty) in RELATED_COLUMNS {
            row.columns.push(NamedColumn::new(name, row.columns.len(), ty));
        }
        let predicate = self.bind_subscription_condition(row, node.predicate.as_ref())?;

        // A leg must start or stop matching only through a change of its own, or the consumer would miss it.
        if predicate.as_ref().is_some_and(|it| columns(it).contains(&legs::VERSION)) {
            return Err(unsupported("column \"version\" in the condition of SUBSCRIBE")
                .with_detail("The version also changes with other legs of the rotation or flight.")
                .with_hint("Use the column revision, which counts the changes of one leg."));
        }
        if predicate.as_ref().is_some_and(|it| !is_repeatable(it)) {
            return Err(unsupported("a volatile function in the condition of SUBSCRIBE")
                .with_hint("Replace the function call with a constant."));
        }

        let followed = Followed::LegChanges { with_snapshot: node.with_snapshot };
        let columns = output_columns(&LEG_CHANGES_COLUMNS);
        Ok(Subscribe::new(node, followed, predicate, columns))
    }

    fn bind_subscription_condition(
        &mut self,
        row: NamedRelation,
        condition: Option<&ast::Expr>,
    ) -> Result<Option<Expr>> {
        let Some(condition) = condition else { return Ok(None) };
        let level = Level::new(Namespace::of(row), Clause::Subscribe);
        let (bound, _) =
            self.with_level(level, |binder| binder.bind_boolean(condition, "WHERE"))?;
        // A subscription outlives any snapshot, so a subquery would have no consistent state to read.
        if has_subquery(&bound) {
            return Err(unsupported("a subquery in the condition of SUBSCRIBE"));
        }
        if walk::any_expression(&bound, reads_clock) {
            return Err(unsupported("the current time in the condition of SUBSCRIBE")
                .with_detail("The condition would select other rows after each resumption.")
                .with_hint("Use a constant, or start the subscription at a time with SINCE."));
        }
        Ok(Some(bound))
    }
}

/// Returns whether an expression is a call that reads the clock. A literal such as `'today'` is bound as a cast.
fn reads_clock(expr: &Expr) -> bool {
    let Expr::Call(call) = expr else { return false };
    match (call.function.name, call.arguments.as_slice()) {
        ("cast", [Expr::Literal(Datum::Text(text), _)]) => is_relative(text, call.ty),
        (name, arguments) => CLOCK_FUNCTIONS.contains(&(name, arguments.len())),
    }
}

/// Returns whether an expression has one value for all rows, which can differ between sessions, as `current_user` does.
/// Arithmetic of times and casts of literals depend only on the time zone and the date style.
fn reads_session(expr: &Expr) -> bool {
    let Expr::Call(call) = expr else { return false };
    let is_literal =
        matches!((call.function.name, call.arguments.as_slice()), ("cast", [Expr::Literal(..)]));
    let has_time = call
        .arguments
        .iter()
        .any(|it| matches!(it.ty(), PgType::Date | PgType::Timestamp | PgType::TimestampTz));
    call.function.volatility == Volatility::Stable
        && !(is_literal || has_time || uses_row(expr))
        && is_repeatable(expr)
}
