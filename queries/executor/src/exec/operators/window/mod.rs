//! The row-based window operator. It materialises its input, sorts it once per distinct `PARTITION BY` and `ORDER BY`,
//! and returns the rows in the order of the last sort. Input that does not fit in memory is processed on disk
//! ([`external`]). Input that is already sorted can be read incrementally ([`streaming`]).

mod calls;
mod external;
mod frame;
mod moving;
mod range;
mod streaming;

use std::collections::BTreeMap;
use std::ops::Range;

use calls::Call;
use external::ExternalWindows;
use rotabase_projection::column::index;
use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlState};
use rotabase_values::size::bytes_of;
use streaming::StreamingWindow;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::key::Direction;
use crate::exec::operators::sort_buffer::{RowOrder, SortBuffer};
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::exec::spill::{RowReader, can_spill};
use crate::plan::{Plan, WindowCall};

struct Window {
    input: BoxOperator,
    width: usize,
    /// The distinct windows, each with the calls over it.
    windows: Vec<SharedWindow>,
    calls: usize,
    batch: Batch,
    memory: Reservation,
    output: Option<Finished>,
    /// The result rows on disk, if the input did not fit in memory.
    stored: Option<RowReader>,
}

/// A `PARTITION BY` and `ORDER BY` that several calls share.
struct SharedWindow {
    /// The `PARTITION BY` expressions, followed by the `ORDER BY` keys.
    by: RowOrder,
    partition: usize,
    /// The calls, each with its position among the result columns.
    calls: Vec<(usize, Call)>,
}

/// The input rows in the order of one window.
struct SortedRows {
    /// The input row numbers, in sort order.
    numbers: Vec<u32>,
    /// The sort keys, indexed by input row number.
    keys: SortBuffer,
    order: RowOrder,
}

struct Finished {
    order: Vec<u32>,
    /// The results of each call, indexed by input row number.
    results: Vec<Vec<Datum>>,
    next: usize,
}

/// One window partition: its rows in sort order and its peer groups. A position is an index into that order.
pub(super) struct Partition<'a> {
    /// All input rows, including those of other partitions.
    pub(super) input: &'a Batch,
    /// The input row numbers of the partition, in sort order.
    pub(super) rows: &'a [u32],
    /// The sort keys, indexed by input row number.
    pub(super) keys: &'a SortBuffer,
    /// The order to pass when looking up or comparing values in `keys`. It also holds the sort directions.
    pub(super) order: &'a RowOrder,
    /// The number of leading keys that belong to `PARTITION BY`.
    pub(super) own_keys: usize,
    /// The start position of each peer group, followed by the partition's length.
    pub(super) groups: Vec<usize>,
    /// The peer group of each position.
    pub(super) group_of: Vec<usize>,
}

/// Builds the window operator.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    input: &Plan,
    calls: &[WindowCall],
    sorted_keys: Option<usize>,
) -> Result<BoxOperator> {
    let width = input.columns.len();
    let input = builder.operator(input)?;
    let mut windows: Vec<SharedWindow> = Vec::new();
    let mut known = BTreeMap::new();
    for (place, call) in calls.iter().enumerate() {
        let name = format!("{:?} {:?}", call.partition, call.order);
        let number = *known.entry(name).or_insert(windows.len());
        if number == windows.len() {
            windows.push(SharedWindow::new(builder, call)?);
        }
        let compiled = Call::new(builder, call)?;
        windows[number].calls.push((place, compiled));
    }
    let memory = builder.statement().reservation();
    let batch = Batch::of_width(width);
    let calls = calls.len();
    let window = Window { input, width, windows, calls, batch, memory, output: None, stored: None };
    Ok(match sorted_keys {
        Some(keys) => Box::new(StreamingWindow::new(window, keys)),
        None => Box::new(window),
    })
}

impl SharedWindow {
    fn new(builder: &mut Builder<'_>, call: &WindowCall) -> Result<Self> {
        let mut keys = builder.keys(&call.partition)?;
        let (order, directions) = builder.sort_keys(&call.order)?;
        let partition = keys.len();
        keys.extend(order);
        let directions =
            std::iter::repeat_n(Direction::ASCENDING, partition).chain(directions).collect();
        Ok(Self { by: RowOrder::new(keys, directions), partition, calls: Vec::new() })
    }

    fn sort(&self, batch: &Batch, env: &Env<'_>) -> Result<SortedRows> {
        let directions = self.by.directions().to_vec();
        let mut keys = SortBuffer::new(directions.len(), env.statement);
        keys.reserve(batch.rows);
        let mut key = Vec::with_capacity(directions.len());
        let order = RowOrder::by_columns(directions);
        for row in batch.iter() {
            key.clear();
            self.by.key_of(row, env, &mut key)?;
            keys.force(&key, &order, env)?;
        }
        env.check()?;
        Ok(SortedRows { numbers: keys.sorted(&order)?, keys, order })
    }

    /// Sorts the rows and computes this window's calls into `results`. Returns the row numbers in sort order.
    fn run(
        &self,
        batch: &Batch,
        results: &mut [Vec<Datum>],
        memory: &mut Reservation,
        env: &Env<'_>,
    ) -> Result<Vec<u32>> {
        let SortedRows { numbers: sorted, keys, order } = self.sort(batch, env)?;
        let mut start = 0;
        while start < sorted.len() {
            env.check()?;
            let first = index(sorted[start]);
            let same = |row: &&u32| keys.same_key(&order, 0..self.partition, first, index(**row));
            let end = start + 1 + sorted[start + 1..].iter().take_while(same).count();
            let partition =
                Partition::new(batch, &sorted[start..end], &keys, &order, self.partition);
            for (place, call) in &self.calls {
                call.run(&partition, 0..end - start, &mut results[*place], memory, env)?;
            }
            start = end;
        }
        Ok(sorted)
    }
}

impl<'a> Partition<'a> {
    fn new(
        input: &'a Batch,
        rows: &'a [u32],
        keys: &'a SortBuffer,
        order: &'a RowOrder,
        own_keys: usize,
    ) -> Self {
        let mut groups = Vec::new();
        let mut group_of = Vec::with_capacity(rows.len());
        let peers = own_keys..order.directions().len();
        for place in 0..rows.len() {
            if place == 0
                || !keys.same_key(order, peers.clone(), index(rows[place - 1]), index(rows[place]))
            {
                groups.push(place);
            }
            group_of.push(groups.len() - 1);
        }
        groups.push(rows.len());
        Self { input, rows, keys, order, own_keys, groups, group_of }
    }

    /// The number of rows.
    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns the input row number at a position.
    pub(super) fn number(&self, place: usize) -> usize {
        index(self.rows[place])
    }

    /// Returns the row at a position.
    pub(super) fn row(&self, place: usize) -> &'a [Datum] {
        self.input.row(self.number(place))
    }

    /// Returns the positions of a row's peers, including the row itself.
    pub(super) fn peers(&self, place: usize) -> Range<usize> {
        let group = self.group_of[place];
        self.groups[group]..self.groups[group + 1]
    }
}

impl Window {
    /// Returns the memory that a batch needs, with one result per call and row, and an allowance for the sort keys.
    fn bytes_for(&self, batch: &Batch) -> usize {
        bytes_of(&batch.values) + batch.rows * (self.calls + 2) * size_of::<Datum>()
    }

    fn run(&mut self, env: &Env<'_>) -> Result<Finished> {
        let env = env.with_full_batches();
        while let Some(batch) = self.input.next(env)? {
            env.check()?;
            let bytes = self.bytes_for(&batch);
            if !can_spill(&env, 0) {
                self.memory.grow(bytes)?;
            } else if !self.memory.try_grow_spillable(bytes) {
                self.batch.append(batch);
                return self.run_on_disk(true, &env);
            }
            self.batch.append(batch);
        }
        match self.run_in_memory(&env) {
            // On disk, only the results of one partition are in memory at a time.
            Err(error)
                if error.state == SqlState::OUT_OF_MEMORY && self.can_work_by_partition(&env) =>
            {
                self.run_on_disk(false, &env)
            }
            finished => finished,
        }
    }

    fn can_work_by_partition(&self, env: &Env<'_>) -> bool {
        can_spill(env, 0) && self.windows.iter().any(|window| window.partition > 0)
    }

    fn run_in_memory(&mut self, env: &Env<'_>) -> Result<Finished> {
        let mut results = vec![vec![Datum::Null; self.batch.rows]; self.calls];
        let mut order = Vec::new();
        for window in &self.windows {
            order = window.run(&self.batch, &mut results, &mut self.memory, env)?;
        }
        Ok(Finished { order, results, next: 0 })
    }

    /// Switches to on-disk processing for the rows in memory and, if the input `has_more`, for its remaining rows.
    fn run_on_disk(&mut self, has_more: bool, env: &Env<'_>) -> Result<Finished> {
        let mut external = ExternalWindows::new(&self.windows, self.width, env);
        self.memory.clear();
        let rows = std::mem::take(&mut self.batch);
        rows.iter().try_for_each(|row| external.push(row, env))?;
        drop(rows);
        while has_more && let Some(batch) = self.input.next(*env)? {
            env.check()?;
            batch.iter().try_for_each(|row| external.push(row, env))?;
        }
        self.stored = Some(external.finish(env)?);
        Ok(Finished { order: Vec::new(), results: Vec::new(), next: 0 })
    }
}

impl Operator for Window {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if self.output.is_none() {
            self.output = Some(self.run(&env)?);
        }
        if let Some(stored) = &mut self.stored {
            return stored.next(&env);
        }
        let Some(finished) = &mut self.output else { return Ok(None) };
        let mut output = Output::new(self.width + self.calls, &env);
        while !output.is_full()
            && let Some(row) = finished.order.get(finished.next)
        {
            let row = index(*row);
            let values = &mut self.batch.values[row * self.width..(row + 1) * self.width];
            output.values().extend(values.iter_mut().map(std::mem::take));
            output.values().extend(
                finished.results.iter_mut().map(|results| std::mem::take(&mut results[row])),
            );
            output.finish_row();
            finished.next += 1;
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.batch = Batch::of_width(self.width);
        self.memory.clear();
        self.output = None;
        self.stored = None;
    }
}
