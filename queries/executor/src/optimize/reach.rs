//! Determines how far window calls read beyond the current row.

use rotabase_values::datetime::DAY;
use rotabase_values::functions::WindowKind;
use rotabase_values::{Datum, Interval};

use super::estimate::values;
use crate::plan::{Expr, FrameBound, FrameUnit, WindowCall, WindowCallee};

/// The most days of a `RANGE` offset that counts as known. A longer frame covers much of a season.
const RANGE_DAYS_MAX: i32 = 31;

/// The distance that the calls of a window without partitions read beyond the current row and its peers.
#[derive(Default)]
pub(super) struct Reach<'p> {
    pub(super) rows: i64,
    /// The number of peer groups.
    pub(super) groups: i64,
    /// The offsets of `RANGE` frames. Each is a short, constant interval that is not negative.
    pub(super) ranges: Vec<&'p Expr>,
}

impl<'p> Reach<'p> {
    /// Returns `None` if a call has partitions, or reads an unknown number of rows.
    pub(super) fn of(calls: &'p [WindowCall]) -> Option<Self> {
        let mut reach = Self::default();
        for call in calls {
            call.partition.is_empty().then(|| reach.add(call))??;
        }
        Some(reach)
    }

    pub(super) fn is_zero(&self) -> bool {
        self.rows == 0 && self.groups == 0 && self.ranges.is_empty()
    }

    fn add(&mut self, call: &'p WindowCall) -> Option<()> {
        let offset = || call.arguments.get(1).map_or(Some(1), whole_number);
        let rows = match call.function {
            WindowCallee::Window(function) => match function.kind {
                WindowKind::RowNumber | WindowKind::Rank | WindowKind::DenseRank => 0,
                WindowKind::Lag => offset()?.saturating_neg(),
                WindowKind::Lead => offset()?,
                WindowKind::PercentRank | WindowKind::CumeDist | WindowKind::Ntile => return None,
                WindowKind::FirstValue | WindowKind::LastValue | WindowKind::NthValue => {
                    return self.add_frame(call);
                }
            },
            WindowCallee::Aggregate(_) => return self.add_frame(call),
        };
        self.rows = self.rows.max(rows);
        Some(())
    }

    fn add_frame(&mut self, call: &'p WindowCall) -> Option<()> {
        match (&call.frame.end, call.frame.unit) {
            // Without an order, all rows are peers.
            (FrameBound::CurrentRow | FrameBound::Preceding(_), unit)
                if unit == FrameUnit::Rows || !call.order.is_empty() => {}
            (FrameBound::Following(rows), FrameUnit::Rows) => {
                self.rows = self.rows.max(whole_number(rows)?);
            }
            (FrameBound::Following(groups), FrameUnit::Groups) => {
                self.groups = self.groups.max(whole_number(groups)?);
            }
            (FrameBound::Following(range), FrameUnit::Range) if is_short_interval(range) => {
                self.ranges.push(range);
            }
            _ => return None,
        }
        Some(())
    }
}

fn is_short_interval(expr: &Expr) -> bool {
    matches!(values::constant(expr), Some(Datum::Interval(Interval { months: 0, days, microseconds }))
        if (0..=RANGE_DAYS_MAX).contains(&days) && (0..=i64::from(RANGE_DAYS_MAX) * DAY).contains(&microseconds))
}

/// Returns the value of an integer constant.
fn whole_number(expr: &Expr) -> Option<i64> {
    match expr {
        Expr::Literal(Datum::Int4(number), _) => Some(i64::from(*number)),
        Expr::Literal(Datum::Int8(number), _) => Some(*number),
        Expr::Call(cast) if cast.function.name == "int8" => whole_number(cast.arguments.first()?),
        _ => None,
    }
}
