//! Evaluates an aggregate over the successive frames of a partition, without reading each frame in full.
//!
//! A frame that extends the previous one only adds rows. A frame that also loses rows merges two partial states, if the
//! aggregate allows that (a queue made of two stacks). Aggregates that depend on the row order, such as a sum of
//! floats, start again.

use std::ops::Range;

use rotabase_projection::memory::Reservation;
use rotabase_values::error::Result;
use rotabase_values::functions::{Accumulator, AggregateFunction, Cost};
use rotabase_values::size::heap_bytes;
use rotabase_values::{Datum, PgType};

use crate::exec::environment::Env;
use crate::exec::operators::aggregate::state::{cover_state, final_value};
use crate::exec::operators::window::frame::FrameRows;

/// The largest frame that is cheaper to read again than to merge.
const SMALL_FRAME_ROWS_MAX: usize = 8;

/// An aggregate and its arguments for each position of a partition.
pub(super) struct Inputs<'a> {
    pub(super) function: &'static AggregateFunction,
    pub(super) types: &'a [PgType],
    /// For each position and for the end, the number of aggregated rows before it.
    pub(super) counts: Vec<usize>,
    pub(super) values: Vec<Datum>,
}

/// The state of an aggregate between successive frames.
#[derive(Default)]
pub(super) struct MovingAggregate {
    /// The previous frame, the accumulator over it, and its result.
    previous: Option<(FrameRows, Box<dyn Accumulator>, Datum)>,
    /// One for each range of the frame.
    sliders: Vec<Slider>,
}

/// Partial states over a range of positions that moves forward.
struct Slider {
    range: Range<usize>,
    /// The position at which the front part of the range ends and the back part starts.
    split: usize,
    /// Element `i` is the state over the last `i + 1` positions of the front part.
    front: Vec<Box<dyn Accumulator>>,
    back: Box<dyn Accumulator>,
}

impl Inputs<'_> {
    fn empty_state(&self) -> Box<dyn Accumulator> {
        (self.function.state)(self.types)
    }

    /// Adds the row at a position to a state, unless the aggregate skips that row.
    fn add(&self, place: usize, state: &mut dyn Accumulator, env: &Env<'_>) -> Result<()> {
        env.check()?;
        if self.counts[place] == self.counts[place + 1] {
            return Ok(());
        }
        let width = self.types.len();
        let arguments = &self.values[place * width..][..width];
        env.statement.spend(Cost::Cheap, arguments, || state.add(env.eval(), arguments))
    }
}

impl MovingAggregate {
    /// Returns the aggregate over the next frame, and reserves its memory. Equal frames share one value.
    pub(super) fn value(
        &mut self,
        rows: FrameRows,
        of: &Inputs<'_>,
        memory: &mut Reservation,
        env: &Env<'_>,
    ) -> Result<Datum> {
        if of.function.name == "count" {
            let counts = rows.ranges().iter().map(|it| of.counts[it.end] - of.counts[it.start]);
            return Ok(Datum::Int8(i64::try_from(counts.sum::<usize>()).unwrap_or(i64::MAX)));
        }
        if let Some((before, _, value)) = &self.previous
            && *before == rows
        {
            return Ok(value.clone());
        }
        let (mut state, done) = match self.previous.take() {
            Some((before, state, _)) if rows.extends(&before) => (state, before.len()),
            Some((_, state, _)) if state.can_merge() && rows.len() > SMALL_FRAME_ROWS_MAX => {
                (self.merged(&rows, of, env)?, rows.len())
            }
            _ => (of.empty_state(), 0),
        };
        let mut state_memory = None;
        for place in rows.iter().skip(done) {
            of.add(place, &mut *state, env)?;
            cover_state(&*state, &mut state_memory, env)?;
        }
        let value = final_value(&*state, env)?;
        memory.grow(heap_bytes(&value))?;
        self.previous = Some((rows, state, value.clone()));
        Ok(value)
    }

    /// Returns the state over a frame, merged from partial states.
    fn merged(
        &mut self,
        rows: &FrameRows,
        of: &Inputs<'_>,
        env: &Env<'_>,
    ) -> Result<Box<dyn Accumulator>> {
        let mut state = of.empty_state();
        for (number, range) in rows.ranges().iter().enumerate() {
            if number == self.sliders.len() {
                self.sliders.push(Slider::at(range.start, of));
            }
            let slider = &mut self.sliders[number];
            slider.move_to(range.clone(), of, env)?;
            for part in slider.front.last().into_iter().chain([&slider.back]) {
                state.merge(env.eval(), &**part)?;
            }
        }
        Ok(state)
    }
}

impl Slider {
    /// Creates a slider over the empty range at a position.
    fn at(place: usize, of: &Inputs<'_>) -> Self {
        Self { range: place..place, split: place, front: Vec::new(), back: of.empty_state() }
    }

    fn move_to(&mut self, range: Range<usize>, of: &Inputs<'_>, env: &Env<'_>) -> Result<()> {
        // `EXCLUDE` can move a range backwards, and so can a `RANGE` offset in days at a clock change.
        if range.start < self.range.start || range.end < self.range.end {
            *self = Self::at(range.start, of);
        }
        if range.start > self.split {
            *self = Self::at(range.end, of);
            for place in range.clone().rev() {
                let mut state = of.empty_state();
                of.add(place, &mut *state, env)?;
                if let Some(rest) = self.front.last() {
                    state.merge(env.eval(), &**rest)?;
                }
                self.front.push(state);
            }
        }
        self.front.truncate(self.split - range.start);
        for place in self.range.end..range.end {
            of.add(place, &mut *self.back, env)?;
        }
        self.range = range;
        Ok(())
    }
}
