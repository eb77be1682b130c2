//! The hash join. It loads the right input into a [`JoinTable`] and probes it with the left input. Without an equality,
//! the table has one bucket, and the join is a range search or a nested loop.
//!
//! The join does not trust the estimated sizes of its inputs. It reads ahead to find a small side, whose values then
//! restrict the other side ([`super::runtime_filter`]). An empty side skips the other.
//!
//! If the table does not fit in memory, both inputs are spilled into partitions by key hash, and each pair of
//! partitions is joined separately (Grace hash join).

use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::joined_reads::CarriedKeys;
use crate::exec::operators::join::condition::{JoinCondition, Search};
use crate::exec::operators::join::input::Input;
use crate::exec::operators::join::pair::Layout;
use crate::exec::operators::join::runtime_filter::{RuntimeFilter, SMALL_SIDE_ROWS_MAX};
use crate::exec::operators::join::table::{JoinTable, Keep};
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::exec::spill::{SpillPartition, SpillPartitioner, can_spill};
use crate::exec::{BATCH_ROWS, Batch};
use crate::optimize::is_empty;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, ScanAccess, references};

/// The number of runs of a rescanned join that compile runtime filters. Later runs share one unfiltered table.
const FILTERED_RUNS_MAX: usize = 16;

/// The number of rows from which a whole table is not expected to make a selective runtime filter.
const UNSELECTIVE_ROWS_MIN: u64 = 64;

/// The spilled left and right rows of one partition.
type PartitionPair = (Option<SpillPartition>, Option<SpillPartition>);

struct HashJoin {
    layout: Layout,
    /// The keys in the right rows that each match adds to the read set.
    right_keys: CarriedKeys,
    strategy: Strategy,
    left: Input,
    right: Input,
    table: JoinTable,
    memory: Reservation,
    /// Whether each right row has matched. Only filled for right and full joins.
    matched: Vec<bool>,
    phase: Phase,
    /// The number of runs so far.
    runs: usize,
    /// Whether the table holds all rows of an input that a rescan does not change.
    is_table_kept: bool,
    /// Whether any run has spilled, so that the whole right input cannot be kept.
    has_spilled: bool,
    /// How many times the current rows have been partitioned.
    depth: usize,
    /// The partitions being joined in place of the inputs.
    parts: Option<PartitionPair>,
    /// A stack of partitions that remain to be joined.
    waiting: Vec<PartitionPair>,
    probe: Probe,
}

/// The properties of the plan that determine how the inputs may be read.
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent property")]
struct Strategy {
    /// Whether the left input is examined first. The optimiser puts the smaller input of an inner join on the right.
    starts_left: bool,
    /// Whether the left input is examined first even under a `LIMIT`, because its keys may spare the scan of a history.
    spares_right: bool,
    /// Whether the condition has no key, so that every pair of rows is tested.
    is_nested_loop: bool,
    /// Whether the left input reads a CTE, which may be an endless recursion that a `LIMIT` stops.
    may_be_endless: bool,
    /// Whether an input must be read even if the other one is empty, because the transaction records its key lookups.
    reads_left: bool,
    reads_right: bool,
    /// Whether the join is rescanned, and each run has the same right rows.
    is_right_invariant: bool,
}

#[derive(Clone, Copy)]
enum Phase {
    Start,
    Build,
    Probe,
    /// Returning the right rows without a match, starting at the given row.
    Unmatched(usize),
    /// The inputs or the current partitions are finished.
    End,
}

/// The current position in the left input.
#[derive(Default)]
struct Probe {
    batch: Batch,
    row: usize,
    /// Whether the current left row has matched.
    found: bool,
}

/// Builds a hash join.
pub(super) fn build(
    builder: &mut Builder<'_>,
    left: &Plan,
    right: &Plan,
    layout: Layout,
    on: Option<&Expr>,
    right_keys: CarriedKeys,
) -> Result<BoxOperator> {
    let condition = JoinCondition::split(on, layout.left_width);
    let mut strategy = Strategy::new(builder, (left, right), layout.kind, &condition, on);
    let mut filter = |plan, first, is_needed: bool| {
        if is_needed { None } else { RuntimeFilter::new(builder, plan, first, on) }
    };
    let left_filter =
        filter(left, 0, layout.keeps_left() || strategy.reads_left || is_whole_table(right));
    let is_needed = layout.keeps_right() || strategy.reads_right || is_whole_table(left);
    let right_filter = filter(right, layout.left_width, is_needed);
    if layout.kind == JoinKind::Semi && left_filter.is_some() && right_filter.is_none() {
        // Reading ahead on the left would be wasted, because the right rows restart that scan.
        strategy.starts_left = false;
    }
    let [spares_left, spares_right] = [&left_filter, &right_filter]
        .map(|filter| filter.as_ref().is_some_and(RuntimeFilter::spares_history));
    if spares_left != spares_right {
        (strategy.starts_left, strategy.spares_right) = (spares_right, spares_right);
    }

    let left_operator = builder.operator(left)?;
    let right_operator = if builder.is_rescanned() {
        // The columnar join would load the right input again in each run.
        builder.unshare(right);
        builder.with_rescans(!strategy.is_right_invariant, |builder| builder.operator(right))?
    } else {
        builder.share(right)?
    };
    let keep = match (layout.keeps_right(), layout.is_existential()) {
        (true, _) => Keep::All,
        (_, true) => Keep::AnyMatch,
        _ => Keep::Matches,
    };
    let table = JoinTable::new(builder, &condition, (layout.left_width, layout.right_width), keep)?;
    let statement = builder.statement();
    Ok(Box::new(HashJoin {
        layout,
        right_keys,
        strategy,
        left: Input::new(left_operator, left_filter, statement),
        right: Input::new(right_operator, right_filter, statement),
        table,
        memory: statement.reservation(),
        matched: Vec::new(),
        phase: Phase::Start,
        runs: 0,
        is_table_kept: false,
        has_spilled: false,
        depth: 0,
        parts: None,
        waiting: Vec::new(),
        probe: Probe::default(),
    }))
}

impl Strategy {
    fn new(
        builder: &Builder<'_>,
        (left, right): (&Plan, &Plan),
        kind: JoinKind,
        condition: &JoinCondition,
        on: Option<&Expr>,
    ) -> Self {
        let is_nested_loop = condition.single().is_some_and(Search::is_empty);
        let is_hashed = condition.single().is_some_and(|search| !search.left_keys.is_empty());
        let tracks_rows = builder.statement().tracks_rows();
        Self {
            starts_left: is_nested_loop
                || kind != JoinKind::Inner
                || builder.is_rescanned()
                || may_skip_branch(left)
                || starts_quickly(left) && !starts_quickly(right),
            spares_right: false,
            is_nested_loop,
            may_be_endless: !references::ctes_read(left).is_empty(),
            reads_left: tracks_rows && looks_up_keys(left),
            reads_right: is_hashed
                && (tracks_rows && looks_up_keys(right) || !references::is_repeatable_plan(right)),
            is_right_invariant: builder.is_rescanned()
                && builder.is_invariant(right)
                && condition.searches.iter().all(has_invariant_keys)
                && on.is_none_or(|on| !builder.expression_reads_working_table(on)),
        }
    }
}

/// Whether the keys over the right row have the same values in each run.
fn has_invariant_keys(search: &Search) -> bool {
    let mut keys = search.right_keys.iter().chain(search.ranges.iter().map(|key| &key.right));
    !keys.any(references::is_correlated)
}

/// Whether a plan is a union whose branches a parameter can switch off, so that it can be far smaller than estimated.
fn may_skip_branch(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Project { input, .. } | PlanNode::Filter { input, .. } => may_skip_branch(input),
        PlanNode::SetOperation { left, right, .. } => {
            [left, right].into_iter().any(|it| is_empty(it, &mut |_| true) || may_skip_branch(it))
        }
        _ => false,
    }
}

/// Whether a plan returns its first rows without consuming a whole input.
fn starts_quickly(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Project { input, .. } | PlanNode::Filter { input, .. } => starts_quickly(input),
        PlanNode::Scan { .. } | PlanNode::Values(_) | PlanNode::FunctionScan { .. } => true,
        _ => false,
    }
}

/// Whether a plan returns all rows of a table with many keys. Those usually match most rows of the other input.
fn is_whole_table(plan: &Plan) -> bool {
    matches!(&plan.node, PlanNode::Scan { relation, access: ScanAccess::Full, filter: None, .. }
        if relation.estimate() >= UNSELECTIVE_ROWS_MIN)
}

/// Returns whether a plan looks up its rows by index key.
fn looks_up_keys(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Scan { access: ScanAccess::Index { prefix, .. }, .. } => !prefix.is_empty(),
        PlanNode::Scan { access, .. } => matches!(access, ScanAccess::IndexAny { .. }),
        PlanNode::Project { input, .. } | PlanNode::Filter { input, .. } => looks_up_keys(input),
        _ => false,
    }
}

impl HashJoin {
    /// Starts a run. If the left input is small and the right one is not, restricts the right input to possible matches.
    fn start(&mut self, env: &Env<'_>) -> Result<Phase> {
        self.runs += 1;
        if self.is_table_kept {
            return self.start_probing(env);
        }
        let full = env.with_full_batches();
        // Under a `LIMIT`, reading ahead on the left pays off only if the right input is large.
        let needs_few = env.rows < BATCH_ROWS && !self.strategy.is_nested_loop;
        let starts_left = self.strategy.starts_left && (!needs_few || self.strategy.spares_right);
        if self.layout.keeps_right()
            || !starts_left && self.right.ends_within(SMALL_SIDE_ROWS_MAX, &full)?
        {
            return self.build(true, env);
        }
        let is_limited = self.strategy.may_be_endless && needs_few;
        let rows_max =
            if self.strategy.is_nested_loop || is_limited { 0 } else { SMALL_SIDE_ROWS_MAX };
        if !self.left.ends_within(rows_max, &self.left_env(env))? {
            return self.build(true, env);
        }
        if self.left.rows_ahead().next().is_none() && !self.strategy.reads_right {
            return Ok(Phase::End);
        }
        let is_shared = self.strategy.is_right_invariant
            && !self.has_spilled
            && (self.runs > FILTERED_RUNS_MAX || !self.right.accepts_filter());
        if is_shared || self.strategy.reads_right {
            return self.build(true, env);
        }
        self.right.restrict(self.left.rows_ahead(), env)?;
        self.memory.take(self.table.expect(self.left.rows_ahead(), env)?)?;
        self.build(false, env)
    }

    /// Returns the environment for the left input. A nested loop reads no more left rows than its caller needs.
    fn left_env<'e>(&self, env: &Env<'e>) -> Env<'e> {
        if self.strategy.is_nested_loop { *env } else { env.with_full_batches() }
    }

    fn next_right(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        env.check()?;
        match &mut self.parts {
            None => self.right.next(&env.with_full_batches()),
            Some((_, right)) => right.as_mut().map_or(Ok(None), |part| part.reader.next(env)),
        }
    }

    fn next_left(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        env.check()?;
        let env = self.left_env(env);
        match &mut self.parts {
            None => self.left.next(&env),
            Some((left, _)) => left.as_mut().map_or(Ok(None), |part| part.reader.next(&env)),
        }
    }

    /// Loads the right rows into the table, or partitions both inputs if they do not fit. `is_whole` is true if the
    /// rows are those of the unrestricted right input.
    fn build(&mut self, is_whole: bool, env: &Env<'_>) -> Result<Phase> {
        let spills = can_spill(env, self.depth) && self.table.has_equality_key();
        while !self.table.is_complete()
            && let Some(batch) = self.next_right(env)?
        {
            let bytes = self.table.add(batch, env)?;
            if !spills {
                self.memory.grow(bytes)?;
            } else if self.table.len() <= 1 {
                self.memory.take(bytes)?;
            } else if !self.memory.try_grow_spillable(bytes) {
                self.partition_inputs(env)?;
                return Ok(Phase::End);
            }
        }
        self.table.finish(env)?;
        self.is_table_kept = is_whole && self.strategy.is_right_invariant;
        self.start_probing(env)
    }

    /// Prepares to read the left input. Skips or restricts it if the table is empty or small.
    fn start_probing(&mut self, env: &Env<'_>) -> Result<Phase> {
        let rows = self.table.len();
        if rows == 0 && !self.layout.keeps_left() && !self.strategy.reads_left {
            return Ok(Phase::End);
        }
        if self.layout.keeps_right() {
            self.matched = vec![false; rows];
        }
        if self.parts.is_none() && rows <= SMALL_SIDE_ROWS_MAX && self.runs <= FILTERED_RUNS_MAX {
            let table = &self.table;
            self.left.restrict((0..rows).map(|row| table.row(row)), env)?;
        }
        self.table.start();
        Ok(Phase::Probe)
    }

    /// Spills the rows in the table and all unread rows of both inputs into partitions.
    fn partition_inputs(&mut self, env: &Env<'_>) -> Result<()> {
        self.has_spilled = true;
        let mut right = SpillPartitioner::new(self.layout.right_width, self.depth);
        let mut row = Vec::with_capacity(self.layout.right_width);
        for number in 0..self.table.len() {
            self.table.row(number).clone_into(&mut row);
            right.push(self.table.hash(&row, false, env)?, &row, env)?;
        }
        self.clear_table();
        while let Some(batch) = self.next_right(env)? {
            for row in batch.iter() {
                right.push(self.table.hash(row, false, env)?, row, env)?;
            }
        }
        let mut left = SpillPartitioner::new(self.layout.left_width, self.depth);
        while let Some(batch) = self.next_left(env)? {
            for row in batch.iter() {
                left.push(self.table.hash(row, true, env)?, row, env)?;
            }
        }
        self.waiting.extend(left.finish()?.into_iter().zip(right.finish()?).rev());
        Ok(())
    }

    /// Switches to the next pair of partitions that can produce rows. Returns `false` if none remains.
    fn next_partition(&mut self) -> bool {
        let (needs_left, needs_right) = (!self.layout.keeps_right(), !self.layout.keeps_left());
        while let Some((left, right)) = self.waiting.pop() {
            if (needs_left && left.is_none()) || (needs_right && right.is_none()) {
                continue;
            }
            let Some(part) = left.as_ref().or(right.as_ref()) else { continue };
            self.depth = part.depth;
            self.parts = Some((left, right));
            self.clear_table();
            return true;
        }
        false
    }

    fn clear_table(&mut self) {
        self.table.clear();
        self.memory.clear();
        self.probe = Probe::default();
    }

    /// Probes with left rows until the output is full or the left input ends.
    fn probe(&mut self, env: &Env<'_>, output: &mut Output) -> Result<Phase> {
        let layout = self.layout;
        while !output.is_full() {
            if self.probe.row == self.probe.batch.rows {
                let Some(batch) = self.next_left(env)? else { return Ok(Phase::Unmatched(0)) };
                self.probe = Probe { batch, ..Probe::default() };
            }
            let Probe { batch, row, found } = &mut self.probe;
            let left = &batch.values[*row * layout.left_width..][..layout.left_width];
            if let Some(right) = self.table.next_match(left, env)? {
                *found = true;
                if let Some(matched) = self.matched.get_mut(right) {
                    *matched = true;
                }
                layout.put_match(left, self.table.row(right), output);
                if !layout.is_existential() {
                    continue;
                }
                self.right_keys.record(self.table.row(right), layout.right_width, env)?;
            }
            if !std::mem::take(found) {
                layout.put_unmatched(left, output);
            }
            *row += 1;
            self.table.start();
        }
        Ok(Phase::Probe)
    }

    /// Returns the unmatched right rows from `first` on, until the output is full.
    fn put_unmatched(&self, first: usize, output: &mut Output) -> Phase {
        for row in (first..self.matched.len()).filter(|row| !self.matched[*row]) {
            if output.is_full() {
                return Phase::Unmatched(row);
            }
            output.values().extend(std::iter::repeat_n(Datum::Null, self.layout.left_width));
            output.push(self.table.row(row));
        }
        Phase::End
    }
}

impl Operator for HashJoin {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let mut output = Output::new(self.layout.width(), &env);
        while !output.is_full() {
            self.phase = match self.phase {
                Phase::Start => self.start(&env)?,
                Phase::Build => self.build(false, &env)?,
                Phase::Probe => self.probe(&env, &mut output)?,
                Phase::Unmatched(first) => self.put_unmatched(first, &mut output),
                Phase::End => {
                    if !self.next_partition() {
                        break;
                    }
                    Phase::Build
                }
            };
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.left.rewind();
        self.phase = Phase::Start;
        self.probe = Probe::default();
        if !self.is_table_kept {
            self.right.rewind();
            (self.depth, self.parts) = (0, None);
            self.waiting.clear();
            self.clear_table();
        }
    }
}
