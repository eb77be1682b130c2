//! Computes window frames: the rows of a partition that a window function sees for each row.

use std::ops::Range;

use rotabase_values::Datum;
use rotabase_values::error::{Result, bail, error};
use smallvec::SmallVec;

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::operators::window::Partition;
use crate::exec::operators::window::range::RangeOffset;
use crate::plan::{Frame, FrameBound, FrameExclusion, FrameUnit};

/// A compiled frame.
pub(super) struct CompiledFrame {
    unit: FrameUnit,
    start: FrameBound<Compiled>,
    end: FrameBound<Compiled>,
    exclusion: FrameExclusion,
}

/// The positions of a frame's rows, as ascending ranges that are neither empty nor adjacent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FrameRows {
    ranges: SmallVec<Range<usize>, 3>,
}

/// A frame definition with its offsets evaluated for one partition.
pub(super) struct PartitionFrame<'a> {
    partition: &'a Partition<'a>,
    unit: FrameUnit,
    start: Bound<'a>,
    end: Bound<'a>,
    exclusion: FrameExclusion,
    env: Env<'a>,
}

enum Bound<'a> {
    First,
    Current,
    Last,
    /// An offset in rows or peer groups, for `ROWS` and `GROUPS`.
    Steps {
        count: usize,
        following: bool,
    },
    /// An offset from the sort key's value, for `RANGE`.
    Distance {
        offset: RangeOffset<'a>,
        following: bool,
    },
}

impl CompiledFrame {
    /// Compiles a frame.
    pub(super) fn new(builder: &mut Builder<'_>, frame: &Frame) -> Result<Self> {
        let mut bound = |bound: &FrameBound| -> Result<_> {
            Ok(match bound {
                FrameBound::UnboundedPreceding => FrameBound::UnboundedPreceding,
                FrameBound::Preceding(offset) => FrameBound::Preceding(builder.expression(offset)?),
                FrameBound::CurrentRow => FrameBound::CurrentRow,
                FrameBound::Following(offset) => FrameBound::Following(builder.expression(offset)?),
                FrameBound::UnboundedFollowing => FrameBound::UnboundedFollowing,
            })
        };
        let (start, end) = (bound(&frame.start)?, bound(&frame.end)?);
        Ok(Self { unit: frame.unit, start, end, exclusion: frame.exclusion })
    }

    /// Evaluates the offsets for a partition.
    pub(super) fn start<'a>(
        &'a self,
        partition: &'a Partition<'a>,
        env: &Env<'a>,
    ) -> Result<PartitionFrame<'a>> {
        Ok(PartitionFrame {
            partition,
            unit: self.unit,
            start: self.bound(&self.start, "starting", env)?,
            end: self.bound(&self.end, "ending", env)?,
            exclusion: self.exclusion,
            env: *env,
        })
    }

    fn bound<'a>(
        &self,
        bound: &'a FrameBound<Compiled>,
        which: &str,
        env: &Env<'a>,
    ) -> Result<Bound<'a>> {
        let (offset, following) = match bound {
            FrameBound::UnboundedPreceding => return Ok(Bound::First),
            FrameBound::CurrentRow => return Ok(Bound::Current),
            FrameBound::UnboundedFollowing => return Ok(Bound::Last),
            FrameBound::Preceding(offset) => (offset, false),
            FrameBound::Following(offset) => (offset, true),
        };
        let offset = offset.eval(&[], env)?;
        if offset.is_null() {
            bail!(NULL_VALUE_NOT_ALLOWED, "frame {which} offset must not be null");
        }
        if self.unit == FrameUnit::Range {
            let offset = RangeOffset::new(offset)?;
            return Ok(Bound::Distance { offset, following });
        }
        let Some(count) = offset.integer() else {
            bail!(INTERNAL_ERROR, "a frame offset is not of type bigint")
        };
        let count = usize::try_from(count).map_err(|_| {
            error!(INVALID_PRECEDING_OR_FOLLOWING_SIZE, "frame {which} offset must not be negative")
        })?;
        Ok(Bound::Steps { count, following })
    }
}

impl PartitionFrame<'_> {
    /// Returns the frame of the row at a position.
    pub(super) fn rows(&self, place: usize) -> Result<FrameRows> {
        let start = self.edge(&self.start, place, false)?;
        let end = self.end(place)?;
        let peers = self.partition.peers(place);
        let mut rows = FrameRows::default();
        let holes: [Range<usize>; 2] = match self.exclusion {
            FrameExclusion::NoOthers => [0..0, 0..0],
            FrameExclusion::CurrentRow => [place..place + 1, 0..0],
            FrameExclusion::Group => [peers, 0..0],
            FrameExclusion::Ties => [peers.start..place, place + 1..peers.end],
        };
        let mut from = start;
        for hole in holes.into_iter().filter(|hole| !hole.is_empty()) {
            rows.push(from..hole.start.min(end));
            from = from.max(hole.end);
        }
        rows.push(from..end);
        Ok(rows)
    }

    /// Returns the position after the frame of the row at a position.
    pub(super) fn end(&self, place: usize) -> Result<usize> {
        self.edge(&self.end, place, true)
    }

    /// Resolves a frame bound to a position, which is inclusive for the start and exclusive for the end.
    fn edge(&self, bound: &Bound<'_>, place: usize, is_end: bool) -> Result<usize> {
        let count = self.partition.len();
        Ok(match bound {
            Bound::First => 0,
            Bound::Last => count,
            Bound::Current => match self.unit {
                FrameUnit::Rows => place + usize::from(is_end),
                FrameUnit::Range | FrameUnit::Groups => {
                    let peers = self.partition.peers(place);
                    if is_end { peers.end } else { peers.start }
                }
            },
            Bound::Steps { count: steps, following } if self.unit == FrameUnit::Rows => {
                step(place, *steps, *following)
                    .map_or(0, |target| (target + usize::from(is_end)).min(count))
            }
            Bound::Steps { count: steps, following } => {
                let target = step(self.partition.group_of[place], *steps, *following);
                target.map_or(0, |group| {
                    let group = group
                        .saturating_add(usize::from(is_end))
                        .min(self.partition.groups.len() - 1);
                    self.partition.groups[group]
                })
            }
            Bound::Distance { offset, following } => {
                self.distance_edge(offset, *following, place, is_end)?
            }
        })
    }

    /// Resolves a `RANGE` offset to a position by binary search on the single sort key.
    fn distance_edge(
        &self,
        offset: &RangeOffset<'_>,
        following: bool,
        place: usize,
        is_end: bool,
    ) -> Result<usize> {
        let partition = self.partition;
        let column = partition.own_keys;
        let direction = partition.order.directions()[column];
        let key =
            |place: usize| partition.keys.key(partition.order, partition.number(place), column);
        let current = key(place);
        if current.is_null() {
            let peers = partition.peers(place);
            return Ok(if is_end { peers.end } else { peers.start });
        }
        // `FOLLOWING` adds the offset in ascending order and subtracts it in descending order.
        let limit = offset.apply(current, following != direction.descending, &self.env)?;
        let before = |other: &Datum| {
            if other.is_null() {
                return direction.nulls_first;
            }
            let order = limit.compare(other).reverse();
            let order = if direction.descending { order.reverse() } else { order };
            if is_end { order.is_le() } else { order.is_lt() }
        };
        let (mut low, mut high) = (0, partition.len());
        while low < high {
            let middle = usize::midpoint(low, high);
            if before(key(middle)) { low = middle + 1 } else { high = middle }
        }
        Ok(low)
    }
}

/// Moves a position forward or back by `steps`. Returns `None` if it would fall before the start.
fn step(place: usize, steps: usize, following: bool) -> Option<usize> {
    if following {
        Some(place.saturating_add(steps).min(usize::MAX - 1))
    } else {
        place.checked_sub(steps)
    }
}

impl FrameRows {
    fn push(&mut self, range: Range<usize>) {
        if range.is_empty() {
            return;
        }
        match self.ranges.last_mut() {
            Some(last) if last.end == range.start => last.end = range.end,
            _ => self.ranges.push(range),
        }
    }

    /// Returns the positions as ascending ranges.
    pub(super) fn ranges(&self) -> &[Range<usize>] {
        &self.ranges
    }

    /// The number of rows.
    pub(super) fn len(&self) -> usize {
        self.ranges.iter().map(ExactSizeIterator::len).sum()
    }

    /// Iterates over the positions in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = usize> {
        self.ranges.iter().cloned().flatten()
    }

    /// Returns the position of the frame's row with the zero-based index `number`.
    pub(super) fn nth(&self, mut number: usize) -> Option<usize> {
        for range in &self.ranges {
            if number < range.len() {
                return Some(range.start + number);
            }
            number -= range.len();
        }
        None
    }

    /// Returns the position of the frame's last row.
    pub(super) fn last(&self) -> Option<usize> {
        self.ranges.last().map(|range| range.end - 1)
    }

    /// Returns `true` only if this frame consists of `other` followed by zero or more rows. Unless `other` is empty, it
    /// returns `false` whenever either frame has a gap from `EXCLUDE`.
    pub(super) fn extends(&self, other: &Self) -> bool {
        match (&*self.ranges, &*other.ranges) {
            (_, []) => true,
            ([now], [before]) => now.start == before.start && now.end >= before.end,
            _ => false,
        }
    }
}
