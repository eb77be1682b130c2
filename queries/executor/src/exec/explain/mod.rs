//! `EXPLAIN` and `EXPLAIN ANALYZE`, in PostgreSQL's text, JSON, XML and YAML formats.
//!
//! [`tree`] converts a plan into a tree of described nodes. It takes node titles from [`node`], expression text from
//! [`expression`], relation and column names from [`names`], and estimates from [`cost`]. [`format`] renders that tree,
//! using [`document`] for the structured formats. With `ANALYZE`, the running operators record their statistics in
//! [`analysis`].
//!
//! For a write statement, only the name of the command and its table are shown above the plan of its input rows.

mod analysis;
mod cost;
mod document;
mod expression;
mod format;
mod names;
mod node;
mod tree;

use std::sync::Arc;

pub(crate) use analysis::{Analysis, Counters};
use rotabase_values::error::Result;
use tree::ExplainNode;

use crate::exec::environment::ExecState;
use crate::exec::{Cursor, ExecContext};
use crate::plan::Plan;
use crate::relation::RelationSchema;

/// The options of an `EXPLAIN` statement.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "each flag is an independent EXPLAIN option")]
pub struct ExplainOptions {
    /// `ANALYZE`: execute the plan and report actual rows and times.
    pub analyze: bool,
    /// `VERBOSE`: also show the output expressions.
    pub verbose: bool,
    /// `COSTS`: estimated costs, rows and widths.
    pub costs: bool,
    /// `TIMING`: show the time spent in each node, with `ANALYZE`.
    pub timing: bool,
    /// `SUMMARY`: show the planning time and, with `ANALYZE`, the execution time.
    pub summary: bool,
    /// `FORMAT`.
    pub format: Format,
    /// The planning time in microseconds.
    pub planning_microseconds: i64,
    /// For a write statement, its operation (`Insert`, `Update` or `Delete`) and target table.
    pub command: Option<(&'static str, Arc<RelationSchema>)>,
}

/// The output format of `EXPLAIN`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match PostgreSQL's")]
pub enum Format {
    #[default]
    Text,
    Xml,
    Json,
    Yaml,
}

/// The planning and execution time of a statement, in microseconds.
#[derive(Clone, Copy, Debug)]
struct Summary {
    planning: i64,
    execution: Option<i64>,
}

/// A plan with the statistics that its operators record for `EXPLAIN ANALYZE`.
#[derive(Debug)]
pub struct Measured {
    plan: Arc<Plan>,
    analysis: Analysis,
}

impl Measured {
    /// Opens an instrumented cursor, and returns it with the statistics that it will update.
    pub fn open(plan: Arc<Plan>, context: ExecContext) -> Result<(Cursor, Self)> {
        let mut analysis = Analysis::default();
        let statement = ExecState::new(context);
        let cursor = Cursor::open_with(Arc::clone(&plan), statement, Some(&mut analysis))?;
        Ok((cursor, Self { plan, analysis }))
    }

    /// Returns the output of `EXPLAIN ANALYZE` after execution, which took `microseconds`.
    pub fn explain(
        &self,
        context: &ExecContext,
        options: &ExplainOptions,
        microseconds: i64,
    ) -> Vec<String> {
        lines(&self.plan, context, options, Some((&self.analysis, microseconds)))
    }
}

/// Returns the `EXPLAIN` output for an optimised plan. With [`ExplainOptions::analyze`], executes the plan first.
pub fn explain(
    plan: &Arc<Plan>,
    context: &ExecContext,
    options: &ExplainOptions,
) -> Result<Vec<String>> {
    if !options.analyze {
        let lines = lines(plan, context, options, None);
        return context.eval.cancel.check().map(|()| lines);
    }
    let start = context.resources.clock.now_microseconds();
    let (mut cursor, measured) = Measured::open(Arc::clone(plan), context.clone())?;
    while cursor.next()?.is_some() {}
    let microseconds = context.resources.clock.now_microseconds().saturating_sub(start);
    let lines = measured.explain(context, options, microseconds);
    context.eval.cancel.check().map(|()| lines)
}

fn lines(
    plan: &Plan,
    context: &ExecContext,
    options: &ExplainOptions,
    run: Option<(&Analysis, i64)>,
) -> Vec<String> {
    let described = ExplainNode::new(plan, Some(context), run, options);
    let (planning, execution) = (options.planning_microseconds, run.map(|run| run.1));
    let summary = options.summary.then_some(Summary { planning, execution });
    match options.format {
        Format::Text => format::text(&described, options, summary),
        format => vec![format::document(&described, options, summary).write(format)],
    }
}

/// Returns the output of `EXPLAIN (COSTS off)` for a plan.
pub fn text(plan: &Plan, verbose: bool) -> Vec<String> {
    let options = ExplainOptions { verbose, ..ExplainOptions::default() };
    format::text(&ExplainNode::new(plan, None, None, &options), &options, None)
}
