//! Bound statements: what is known of a statement before it runs, and kept with it while it is prepared.
//!
//! A statement is bound against the catalog and the settings as they are ([`super::bind`]); its plan is optimised,
//! and what its runs would otherwise find out each time is found out once ([`Planned`]). A bound statement whose names
//! have changed since is bound anew.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_queries::as_of::{Instant, instants};
use rotabase_queries::budget::PlanningBudget;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{DirectPlan, Settings, direct};
use rotabase_queries::optimize::{optimize_within, relations};
use rotabase_queries::plan::{Plan, PlanNode, is_quick_to_compute};
use rotabase_queries::relation::RelationSchema;
use rotabase_queries::sql::{self, Bound, RequiredPrivileges, Statement};
use rotabase_queries::types::PgType;
use rotabase_queries::types::datetime::{DateStyle, IntervalStyle};

/// A statement as a session keeps it.
#[derive(Debug)]
pub struct SessionStatement {
    /// What was parsed.
    pub(crate) statement: Arc<Statement>,
    /// What it was bound to, if it was prepared.
    pub(crate) bound: Option<Arc<BoundStatement>>,
    /// The types that the client declared.
    pub(crate) declared: Vec<PgType>,
    /// What it was bound to anew, since names have changed.
    pub(crate) again: Mutex<Option<Arc<BoundStatement>>>,
    /// When it was prepared.
    pub(crate) prepared_at: i64,
    /// Whether it was prepared by `PREPARE`.
    pub(crate) from_sql: bool,
}

impl SessionStatement {
    /// A statement of a text that is executed once.
    pub(crate) fn unbound(statement: Statement) -> Self {
        let (statement, again) = (Arc::new(statement), Mutex::default());
        let (prepared_at, from_sql) = (0, false);
        Self { statement, bound: None, declared: Vec::new(), again, prepared_at, from_sql }
    }
}

/// A bound statement, ready to run.
#[derive(Debug)]
pub(crate) struct BoundStatement {
    pub(crate) bound: Bound,
    /// The privileges that are checked before each execution.
    pub(crate) privileges: Arc<RequiredPrivileges>,
    /// The rows of a query, or those that a command works on.
    pub(crate) rows: Option<Planned>,
    /// Whether it contains locking queries, which run before the rest of it.
    pub(crate) has_locking_queries: bool,
    /// How many microseconds the optimiser took.
    pub(crate) planning_microseconds: i64,
    /// Whether it was too large to be planned on the connection's task.
    pub(crate) is_large: bool,
    with: BoundWith,
}

/// What a statement was bound with, beside its text.
#[derive(Clone, Debug, PartialEq, Eq)]
struct BoundWith {
    /// The generation of the catalog.
    generation: u64,
    declared: Vec<PgType>,
    search_path: Vec<String>,
    time_zone: String,
    date_style: DateStyle,
    interval_style: IntervalStyle,
    database: String,
}

impl BoundWith {
    fn new(settings: &Settings, generation: u64, declared: &[PgType]) -> Self {
        Self {
            generation,
            declared: declared.to_vec(),
            search_path: settings.search_path.clone(),
            time_zone: settings.time_zone_name.clone(),
            date_style: settings.date_style,
            interval_style: settings.interval_style,
            database: settings.database.clone(),
        }
    }
}

/// An optimised plan, and what can be said of it before it runs.
#[derive(Debug)]
pub(crate) struct Planned {
    pub(crate) plan: Arc<Plan>,
    /// The plan's short cut, if it has one.
    pub(crate) direct: Option<DirectPlan>,
    /// Whether it reads nothing: rows that stand in the statement, without a subquery over a relation.
    pub(crate) literal: bool,
    /// Whether its rows are literal and so quick to compute that the connection's task can do it.
    pub(crate) inline: bool,
    /// What it reads.
    pub(crate) relations: Vec<Arc<RelationSchema>>,
    /// The past instants that it reads as of.
    pub(crate) instants: Vec<Arc<Instant>>,
}

impl Planned {
    fn new(plan: &Plan, budget: &PlanningBudget) -> Result<Self> {
        let plan = Arc::new(optimize_within(plan.clone(), budget)?);
        let relations = relations(&plan);
        let literal = has_literal_shape(&plan) && relations.is_empty();
        Ok(Self {
            direct: direct(&plan),
            literal,
            inline: literal && budget.is_brief() && is_quick_to_compute(&plan),
            instants: instants(&plan),
            relations,
            plan,
        })
    }
}

fn has_literal_shape(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Values(_) => true,
        PlanNode::Project { input, .. } => has_literal_shape(input),
        _ => false,
    }
}

impl BoundStatement {
    /// What a statement was bound to, with an optimised plan; `now` tells the time that this takes.
    pub(crate) fn new(
        (bound, privileges): (Bound, RequiredPrivileges),
        settings: &Settings,
        generation: u64,
        declared: &[PgType],
        budget: &PlanningBudget,
        now: impl Fn() -> i64,
    ) -> Result<Self> {
        let started = now();
        let rows = plan_of(&bound).map(|plan| Planned::new(plan, budget)).transpose()?;
        let planning_microseconds = now().saturating_sub(started);
        let with = BoundWith::new(settings, generation, declared);
        let has_locking_queries = bound.has_locking_queries();
        let (privileges, is_large) = (Arc::new(privileges), !budget.is_brief());
        Ok(Self {
            bound,
            privileges,
            rows,
            has_locking_queries,
            planning_microseconds,
            is_large,
            with,
        })
    }

    /// Whether nothing has changed of what it was bound with.
    pub(crate) fn is_current(&self, settings: &Settings, generation: u64) -> bool {
        self.with.generation == generation
            && self.with.search_path == settings.search_path
            && self.with.time_zone == settings.time_zone_name
    }

    /// The rows that it gives or works on; a statement of a kind that has none is a bug.
    pub(crate) fn rows(&self) -> Result<&Planned> {
        self.rows.as_ref().ok_or_else(|| SqlError::internal("the statement works on no rows"))
    }

    /// Another statement, bound with the same names and settings.
    pub(crate) fn with_bound(&self, bound: Bound, budget: &PlanningBudget) -> Result<Self> {
        Ok(Self {
            rows: plan_of(&bound).map(|plan| Planned::new(plan, budget)).transpose()?,
            has_locking_queries: bound.has_locking_queries(),
            bound,
            privileges: Arc::clone(&self.privileges),
            planning_microseconds: self.planning_microseconds,
            is_large: self.is_large,
            with: self.with.clone(),
        })
    }

    /// Whether binding the same text would give the same.
    pub(crate) fn is_for(&self, settings: &Settings, generation: u64, declared: &[PgType]) -> bool {
        self.with.generation == generation
            && self.with == BoundWith::new(settings, generation, declared)
    }

    /// Whether it has nothing to do with the session that has prepared it.
    pub(crate) fn can_be_shared(&self) -> bool {
        matches!(
            self.bound,
            Bound::Query(_) | Bound::Insert(_) | Bound::Update(_) | Bound::Delete(_)
        )
    }
}

/// The plan that a statement runs, if it runs one.
fn plan_of(bound: &Bound) -> Option<&Plan> {
    match bound {
        Bound::Query(query) => Some(&query.plan),
        Bound::Insert(insert) => Some(&insert.source),
        Bound::Update(update) => Some(&update.source),
        Bound::Delete(delete) => Some(&delete.source),
        Bound::CopyTo(copy) => match &copy.source {
            sql::CopySource::Plan(plan) => Some(plan),
            sql::CopySource::Ssim(_) | sql::CopySource::Subscribe(_) => None,
        },
        Bound::Explain(explain) => plan_of(&explain.statement),
        Bound::DeclareCursor(declare) => Some(&declare.query.plan),
        Bound::Empty
        | Bound::With(_)
        | Bound::CopyFrom(_)
        | Bound::Subscribe(_)
        | Bound::Prepare(_)
        | Bound::Execute(_)
        | Bound::CreateView(_)
        | Bound::Truncate(_)
        | Bound::Call(_)
        | Bound::Skipped(_)
        | Bound::Utility(_) => None,
    }
}
