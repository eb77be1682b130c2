//! The hash join. It builds a hash table from the right input and probes it with the left input.
//!
//! If the table does not fit in memory, both inputs are spilled into partitions by key hash, and each pair of
//! partitions is joined separately (Grace hash join).

use crate::error::Result;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::key::hash_row;
use crate::exec::memory::Reservation;
use crate::exec::operators::join::JoinCondition;
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::exec::row_table::RowTable;
use crate::exec::spill::{SpillPartition, SpillPartitioner, can_spill};
use crate::exec::{BATCH_ROWS, Batch};
use crate::plan::{JoinKind, walk};
use crate::types::Datum;
use crate::types::size::bytes_of;

/// Marks the end of a chain of rows.
const NONE: usize = usize::MAX;

struct HashJoin {
    kind: JoinKind,
    left: BoxOperator,
    right: BoxOperator,
    left_keys: Vec<Compiled>,
    right_keys: Vec<Compiled>,
    residual: Option<Compiled>,
    left_width: usize,
    /// Whether to read the left input even if the right input is empty, for read tracking.
    always_probes: bool,
    table: Table,
    built: bool,
    /// How many times the current rows have been partitioned.
    depth: usize,
    /// The spilled (left, right) partitions being joined in place of the inputs.
    parts: Option<(Option<SpillPartition>, Option<SpillPartition>)>,
    /// A stack of spilled partition pairs that remain to be joined.
    waiting: Vec<(Option<SpillPartition>, Option<SpillPartition>)>,
    probe: Probe,
    /// The next right row to check for a missing match, once the left input has ended. Used by right and full joins.
    unmatched: usize,
}

/// The hash table of right rows.
struct Table {
    width: usize,
    values: Vec<Datum>,
    rows: usize,
    keys: RowTable,
    /// For each key in `keys`, the numbers of the first and the last row with that key.
    chains: Vec<(usize, usize)>,
    /// For each row, the number of the next row with the same key, or [`NONE`].
    next: Vec<usize>,
    /// Whether each row has matched. Only filled for right and full joins.
    matched: Vec<bool>,
    memory: Reservation,
}

/// The current position in the left input.
#[derive(Default)]
struct Probe {
    batch: Batch,
    row: usize,
    /// The right row to try next for the current left row. It is `None` before the left row's key has been looked up,
    /// and `Some(NONE)` once no candidate remains.
    candidate: Option<usize>,
    /// Whether the current left row has matched.
    found: bool,
    ended: bool,
    /// The number of row pairs tested since the last cancellation check.
    tried: usize,
}

/// Builds a hash join.
pub(super) fn build(
    builder: &mut Builder<'_>,
    (left, right): (BoxOperator, BoxOperator),
    (left_width, right_width): (usize, usize),
    kind: JoinKind,
    condition: JoinCondition,
    always_probes: bool,
) -> Result<BoxOperator> {
    let left_keys = builder.expressions(&condition.left_keys)?;
    let right_keys = builder.expressions(&condition.right_keys)?;
    let residual = builder.optional(walk::conjunction(condition.residual).as_ref())?;
    let table = Table {
        width: right_width,
        values: Vec::new(),
        rows: 0,
        keys: RowTable::new(right_keys.len(), builder.statement()),
        chains: Vec::new(),
        next: Vec::new(),
        matched: Vec::new(),
        memory: builder.statement().reservation(),
    };
    let probe = Probe::default();
    Ok(Box::new(HashJoin {
        kind,
        left,
        right,
        left_keys,
        right_keys,
        residual,
        left_width,
        always_probes,
        table,
        built: false,
        depth: 0,
        parts: None,
        waiting: Vec::new(),
        probe,
        unmatched: 0,
    }))
}

impl Table {
    fn row(&self, row: usize) -> &[Datum] {
        &self.values[row * self.width..(row + 1) * self.width]
    }

    /// Adds a row. A row with a null key cannot match, and is kept only if `keep_all` is set for an outer join. Returns
    /// `false` if the row does not fit in memory and `spills` is set, unless the table is empty: the first row is added
    /// even then.
    fn add(&mut self, key: &[Datum], row: &[Datum], keep_all: bool, spills: bool) -> Result<bool> {
        let has_null = key.iter().any(Datum::is_null);
        if has_null && !keep_all {
            return Ok(true);
        }
        let bytes = bytes_of(row) + size_of::<usize>();
        if !spills {
            self.memory.grow(bytes)?;
        } else if !self.memory.try_grow_spillable(bytes + bytes_of(key)) {
            if self.rows > 0 {
                return Ok(false);
            }
            self.memory.take(bytes);
        }
        self.values.extend_from_slice(row);
        let place = self.rows;
        self.rows += 1;
        self.next.push(NONE);
        if keep_all {
            self.matched.push(false);
        }
        if has_null {
            return Ok(true);
        }
        let (number, new) = self.keys.insert(key)?;
        if new {
            self.chains.push((place, place));
        } else {
            let (_, last) = &mut self.chains[number];
            self.next[*last] = place;
            *last = place;
        }
        Ok(true)
    }

    fn first(&self, key: &[Datum]) -> usize {
        if key.iter().any(Datum::is_null) {
            return NONE;
        }
        self.keys.find(key).map_or(NONE, |number| self.chains[number].0)
    }

    fn clear(&mut self) {
        self.values = Vec::new();
        self.rows = 0;
        self.keys.clear();
        self.chains = Vec::new();
        self.next = Vec::new();
        self.matched = Vec::new();
        self.memory.clear();
    }
}

impl HashJoin {
    fn keeps_right(&self) -> bool {
        matches!(self.kind, JoinKind::Right | JoinKind::Full)
    }

    fn next_right(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        match &mut self.parts {
            None => self.right.next(env.with_full_batches()),
            Some((_, right)) => right.as_mut().map_or(Ok(None), |part| part.reader.next(env)),
        }
    }

    fn next_left(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        match &mut self.parts {
            None => self.left.next(env.with_full_batches()),
            Some((left, _)) => left.as_mut().map_or(Ok(None), |part| part.reader.next(env)),
        }
    }

    /// Builds the hash table from the right input. Returns `false` if it did not fit and both inputs were partitioned
    /// instead.
    fn build_table(&mut self, env: &Env<'_>) -> Result<bool> {
        let keep_all = self.keeps_right();
        let spills = can_spill(env, self.depth);
        let mut key = Vec::with_capacity(self.right_keys.len());
        while let Some(batch) = self.next_right(env)? {
            env.check()?;
            for (number, row) in batch.iter().enumerate() {
                key.clear();
                eval_all(&self.right_keys, row, env, &mut key)?;
                if !self.table.add(&key, row, keep_all, spills)? {
                    self.partition_inputs(&batch, number, env)?;
                    return Ok(false);
                }
            }
        }
        self.built = true;
        Ok(true)
    }

    /// Spills both inputs into partitions: the rows in the table, those of `batch` from `from` on, and all unread rows.
    fn partition_inputs(&mut self, batch: &Batch, from: usize, env: &Env<'_>) -> Result<()> {
        let mut right = SpillPartitioner::new(self.table.width, self.depth);
        let mut key = Vec::with_capacity(self.right_keys.len());
        for row in 0..self.table.rows {
            push_part(&mut right, &self.right_keys, self.table.row(row), &mut key, env)?;
        }
        self.table.clear();
        for row in batch.iter().skip(from) {
            push_part(&mut right, &self.right_keys, row, &mut key, env)?;
        }
        while let Some(batch) = self.next_right(env)? {
            env.check()?;
            for row in batch.iter() {
                push_part(&mut right, &self.right_keys, row, &mut key, env)?;
            }
        }
        let mut left = SpillPartitioner::new(self.left_width, self.depth);
        while let Some(batch) = self.next_left(env)? {
            env.check()?;
            for row in batch.iter() {
                push_part(&mut left, &self.left_keys, row, &mut key, env)?;
            }
        }
        self.waiting.extend(left.finish()?.into_iter().zip(right.finish()?).rev());
        Ok(())
    }

    /// Switches to the next pair of partitions that can produce rows. Returns `false` if none remains.
    fn advance(&mut self) -> bool {
        let needs_left = !self.keeps_right();
        let needs_right = !matches!(self.kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti);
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
        self.built = false;
        self.probe = Probe::default();
        self.unmatched = 0;
    }

    /// Returns whether probing can be skipped because an empty right side makes the result empty. Always `false` if
    /// `always_probes` is set.
    fn has_empty_result(&self) -> bool {
        self.table.rows == 0
            && !self.always_probes
            && matches!(self.kind, JoinKind::Inner | JoinKind::Semi | JoinKind::Right)
    }

    /// Probes with left rows until the output is full. Returns `false` at the end of the left input.
    fn probe(&mut self, env: &Env<'_>, output: &mut Output) -> Result<bool> {
        let mut key = Vec::with_capacity(self.left_keys.len());
        while !output.is_full() {
            if self.probe.row >= self.probe.batch.rows {
                env.check()?;
                match self.next_left(env)? {
                    Some(batch) => self.probe = Probe { batch, ..Probe::default() },
                    None => return Ok(false),
                }
            }
            let width = self.left_width;
            let left =
                &self.probe.batch.values[self.probe.row * width..(self.probe.row + 1) * width];
            let candidate = if let Some(candidate) = self.probe.candidate {
                candidate
            } else {
                key.clear();
                eval_all(&self.left_keys, left, env, &mut key)?;
                self.table.first(&key)
            };
            if candidate == NONE {
                if !self.probe.found
                    && matches!(self.kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti)
                {
                    output.values().extend_from_slice(left);
                    if self.kind != JoinKind::Anti {
                        output.values().extend(std::iter::repeat_n(Datum::Null, self.table.width));
                    }
                    output.finish_row();
                }
                self.probe.advance();
                continue;
            }
            self.probe.tried += 1;
            if self.probe.tried > BATCH_ROWS {
                self.probe.tried = 0;
                env.check()?;
            }
            let matches = join_row(
                left,
                self.table.row(candidate),
                self.residual.as_ref(),
                self.kind,
                env,
                output,
            )?;
            self.probe.candidate = Some(self.table.next[candidate]);
            if matches {
                self.probe.found = true;
                if self.keeps_right() {
                    self.table.matched[candidate] = true;
                }
                if matches!(self.kind, JoinKind::Semi | JoinKind::Anti) {
                    self.probe.advance();
                }
            }
        }
        Ok(true)
    }

    fn put_unmatched(&mut self, output: &mut Output) {
        while !output.is_full() && self.unmatched < self.table.rows {
            if !self.table.matched[self.unmatched] {
                output.values().extend(std::iter::repeat_n(Datum::Null, self.left_width));
                output.values().extend_from_slice(self.table.row(self.unmatched));
                output.finish_row();
            }
            self.unmatched += 1;
        }
    }
}

/// Spills a row into the partition of its join key.
fn push_part(
    parts: &mut SpillPartitioner,
    keys: &[Compiled],
    row: &[Datum],
    key: &mut Vec<Datum>,
    env: &Env<'_>,
) -> Result<()> {
    key.clear();
    eval_all(keys, row, env, key)?;
    parts.push(hash_row(key), row, env)
}

/// Tests a pair of rows and returns whether it matches. A match outputs both rows, only the left row for a semi join,
/// or nothing for an anti join.
pub(super) fn join_row(
    left: &[Datum],
    right: &[Datum],
    condition: Option<&Compiled>,
    kind: JoinKind,
    env: &Env<'_>,
    output: &mut Output,
) -> Result<bool> {
    let left_only = matches!(kind, JoinKind::Semi | JoinKind::Anti);
    let Some(condition) = condition else {
        if kind != JoinKind::Anti {
            output.values().extend_from_slice(left);
            if !left_only {
                output.values().extend_from_slice(right);
            }
            output.finish_row();
        }
        return Ok(true);
    };
    if left_only {
        let mut row = Vec::with_capacity(left.len() + right.len());
        row.extend_from_slice(left);
        row.extend_from_slice(right);
        let holds = condition.test(&row, env)? == Some(true);
        if holds && kind == JoinKind::Semi {
            output.push(left);
        }
        return Ok(holds);
    }
    output.values().extend_from_slice(left);
    output.values().extend_from_slice(right);
    let holds = condition.test(output.unfinished(), env)? == Some(true);
    if holds {
        output.finish_row();
    } else {
        output.discard_unfinished();
    }
    Ok(holds)
}

impl Probe {
    fn advance(&mut self) {
        self.row += 1;
        self.candidate = None;
        self.found = false;
    }
}

impl Operator for HashJoin {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let left_only = matches!(self.kind, JoinKind::Semi | JoinKind::Anti);
        let width = self.left_width + if left_only { 0 } else { self.table.width };
        loop {
            if (self.built || self.build_table(&env)?) && !self.has_empty_result() {
                let mut output = Output::new(width, &env);
                if !self.probe.ended {
                    self.probe.ended = !self.probe(&env, &mut output)?;
                }
                if self.probe.ended && self.keeps_right() {
                    self.put_unmatched(&mut output);
                }
                if let Some(batch) = output.finish() {
                    return Ok(Some(batch));
                }
            }
            if !self.advance() {
                return Ok(None);
            }
        }
    }

    fn rewind(&mut self) {
        self.left.rewind();
        self.right.rewind();
        self.depth = 0;
        self.parts = None;
        self.waiting.clear();
        self.clear_table();
    }
}
