//! `EXPLAIN`: a plan as PostgreSQL shows it, as text or as a document; with `ANALYZE` also what happened.
//!
//! [`tree`] goes through the plan, with the words of [`node`], the expressions of [`expression`] and the guesses of
//! [`cost`], called by [`names`], and makes what [`format`] writes, with [`document`] where it is no plain text. With `ANALYZE` the operators of the running plan count into
//! [`analysis`].
//!
//! It must never know what a statement does with the rows: of a command only its name is shown.

mod analysis;
mod cost;
mod document;
mod expression;
mod format;
mod names;
mod node;
mod tree;

use std::sync::Arc;

use crate::error::Result;
use crate::exec::{Cursor, ExecContext};
use crate::plan::Plan;
use crate::relation::RelationSchema;

pub(crate) use analysis::{Analysis, Counters};
use tree::Described;

/// What `EXPLAIN` was asked for.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are the statement's options")]
pub struct ExplainOptions {
    /// `ANALYZE`: run the plan and say what happened.
    pub analyze: bool,
    /// `VERBOSE`: the output expressions too.
    pub verbose: bool,
    /// `COSTS`: estimated costs, rows and widths.
    pub costs: bool,
    /// `TIMING`: times of nodes, with `ANALYZE`.
    pub timing: bool,
    /// `SUMMARY`: how long planning took and, with `ANALYZE`, running.
    pub summary: bool,
    /// `FORMAT`.
    pub format: Format,
    /// How many microseconds the plan took to make.
    pub planning_microseconds: i64,
    /// `Insert`, `Update` or `Delete`, and the table, if the rows of the plan are changed.
    pub command: Option<(&'static str, Arc<RelationSchema>)>,
}

/// How a plan is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are PostgreSQL's")]
pub enum Format {
    #[default]
    Text,
    Xml,
    Json,
    Yaml,
}

impl ExplainOptions {
    /// PostgreSQL's defaults for `EXPLAIN` and `EXPLAIN ANALYZE`.
    pub fn new(analyze: bool) -> Self {
        Self { analyze, costs: true, timing: true, summary: analyze, ..Self::default() }
    }
}

/// How long a statement took, in microseconds.
#[derive(Clone, Copy, Debug)]
struct Summary {
    planning: i64,
    execution: Option<i64>,
}

/// What the operators of a plan do in a run.
#[derive(Debug)]
pub struct Measured {
    plan: Arc<Plan>,
    analysis: Analysis,
}

impl Measured {
    /// Runs a plan so that its operators are measured.
    pub fn open(plan: Arc<Plan>, context: ExecContext) -> Result<(Cursor, Self)> {
        let mut analysis = Analysis::default();
        let cursor = Cursor::open_analyzed(Arc::clone(&plan), context, &mut analysis)?;
        Ok((cursor, Self { plan, analysis }))
    }

    /// The lines of `EXPLAIN ANALYZE` after the run, which took so many microseconds.
    pub fn explain(
        &self,
        context: &ExecContext,
        options: &ExplainOptions,
        microseconds: i64,
    ) -> Vec<String> {
        lines(&self.plan, context, options, Some((&self.analysis, microseconds)))
    }
}

/// The lines of `EXPLAIN` for an optimised plan; with [`ExplainOptions::analyze`] it is run first.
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
    let described = Described::new(plan, Some(context), run, options);
    let (planning, execution) = (options.planning_microseconds, run.map(|run| run.1));
    let summary = options.summary.then_some(Summary { planning, execution });
    match options.format {
        Format::Text => format::text(&described, options, summary),
        format => vec![format::document(&described, options, summary).write(format)],
    }
}

/// The lines of an `EXPLAIN (COSTS off)` of a plan.
pub fn text(plan: &Plan, verbose: bool) -> Vec<String> {
    let options = ExplainOptions { verbose, ..ExplainOptions::default() };
    format::text(&Described::new(plan, None, None, &options), &options, None)
}
