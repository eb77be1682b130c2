//! House rules in the catalog: the views that are rules, and the objects `house_rules`, `rule_breaches` and
//! `breaches_of`. The binder expands the last two.

use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_executor::exec::ExecContext;
use rotabase_executor::relation::{AccessPath, Column, Relation, RelationSchema, RowScan};
use rotabase_executor::tables::only_in_from;
use rotabase_values::Datum;
use rotabase_values::PgType::{self, Text, Uuid};
use rotabase_values::error::{Result, SqlError, SqlState};
use rotabase_values::functions::define::rows;
use rotabase_values::functions::{FunctionTable, SetFunction};

use super::cell::text_or_null;
use super::table::TableBuilder;
use super::{Catalog, Entry, PUBLIC, System, View};

/// The start of the name of each view that is a rule.
pub(crate) const PREFIX: &str = "house_rule_";

pub(crate) const BREACHES_OF: &str = "breaches_of";

/// The columns that the view of a rule must have.
pub(crate) const BREACH_COLUMNS: &[(&str, PgType)] = &[("leg_id", Uuid), ("message", Text)];

/// The view with the curfews and bans that planning obeys. It has the restrictions of a rule.
const CLOSURES: &str = "planning_closures";

const HOUSE_RULES: &str = "house_rules";
const RULE_BREACHES: &str = "rule_breaches";

/// The assumed number of rows, for estimates.
const ROWS_ESTIMATE: u64 = 10;

pub(super) static FUNCTIONS: FunctionTable =
    FunctionTable { schema: "public", scalars: &[], aggregates: &[], sets: SETS, windows: &[] };

static SETS: &[SetFunction] =
    &[rows(16925, BREACHES_OF, &[Text], BREACH_COLUMNS, |_, _| only_in_from())];

impl View {
    /// Returns the name of the house rule that this view defines, if any. dbt's intermediate views, such as
    /// `house_rule_curfew__dbt_tmp`, define none.
    pub fn house_rule(&self) -> Option<&str> {
        let rule = self.name.strip_prefix(PREFIX)?;
        let is_rule = self.schema == PUBLIC && !rule.is_empty() && !self.name.contains("__dbt_");
        is_rule.then_some(rule)
    }
}

impl Catalog {
    /// Returns the stored view `planning_closures`, if it exists. Fails with 55000 if a temporary relation hides it.
    pub fn closures(&self) -> Result<Option<&Arc<View>>> {
        if self.find(Some("pg_temp"), CLOSURES, &[]).is_some() {
            let message = "planning cannot obey the temporary relation planning_closures";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .with_hint("Drop it, and create the view without TEMPORARY."));
        }

        Ok(match self.find(Some(PUBLIC), CLOSURES, &[]) {
            Some(Entry::View(view)) => Some(view),
            _ => None,
        })
    }

    /// Returns the name and the view of each house rule, sorted by name.
    pub fn house_rules(&self) -> impl Iterator<Item = (&str, &Arc<View>)> {
        self.entries(PUBLIC).filter_map(|entry| match entry {
            Entry::View(view) => Some((view.house_rule()?, view)),
            Entry::Relation(_) => None,
        })
    }
}

/// Whether `name` is `house_rules` or `rule_breaches`.
pub fn is_house_rule_relation(name: &str) -> bool {
    matches!(name, HOUSE_RULES | RULE_BREACHES)
}

/// Whether a relation is the built-in `rule_breaches`.
pub(crate) fn is_rule_breaches(relation: &RelationSchema) -> bool {
    relation.schema == PUBLIC && relation.name == RULE_BREACHES
}

/// Returns the relations `house_rules` and `rule_breaches`.
pub fn house_rule_relations() -> [Arc<dyn Relation>; 2] {
    let required = |name, ty, comment| Column { comment, ..Column::required(name, ty) };
    let nullable = |name, ty, comment| Column { comment, ..Column::nullable(name, ty) };

    let columns = vec![
        required("name", Text, "Name of the rule's view, without the prefix house_rule_."),
        nullable("description", Text, "Comment on the rule's view."),
        nullable("problem", Text, "Reason why the current role cannot read the rule."),
    ];
    let rules = RelationSchema {
        comment: "The airline's own validations, which are the views named house_rule_NAME.",
        ..RelationSchema::view(16920, HOUSE_RULES, columns)
    };

    let columns = vec![
        required("rule", Text, "Name of the house rule."),
        nullable("leg_id", Uuid, "Id of the leg in breach, if the rule names one."),
        nullable("message", Text, "Description of the breach."),
    ];
    let breaches = RelationSchema {
        comment: "Breaches of all house rules.",
        ..RelationSchema::view(16930, RULE_BREACHES, columns)
    };

    [Arc::new(RuleRelation(Arc::new(rules))), Arc::new(RuleRelation(Arc::new(breaches)))]
}

/// `house_rules`, or the catalog entry of `rule_breaches`.
#[derive(Debug)]
struct RuleRelation(Arc<RelationSchema>);

impl Relation for RuleRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.0
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        if is_rule_breaches(&self.0) {
            return Err(SqlError::internal("rule_breaches was not expanded"));
        }

        let settings = &*context.eval.settings;
        let system = System::of(settings);
        let objects = system.objects();

        let mut table = TableBuilder::new(&self.0);
        for (name, view) in objects.catalog.house_rules() {
            let cancel = context.eval.cancel.clone();
            let budget = PlanningBudget::full(cancel, &context.resources.memory_pool);
            let checked = crate::check_house_rule(&objects.catalog, settings, view, &budget)
                .and_then(|required| system.state().check_privileges(&settings.user, &required));
            budget.check_interrupt()?;

            table.push([
                ("name", Datum::text(name)),
                ("description", text_or_null(view.comments.view.as_deref())),
                ("problem", text_or_null(checked.err().map(|error| error.message))),
            ]);
        }
        Arc::new(table.finish()).scan(access, columns)
    }

    fn is_expensive(&self) -> bool {
        true
    }

    fn estimate(&self) -> u64 {
        ROWS_ESTIMATE
    }

    fn can_be_shadowed(&self) -> bool {
        true
    }

    /// Today's rules apply at every point in time.
    fn has_past(&self) -> bool {
        true
    }
}
