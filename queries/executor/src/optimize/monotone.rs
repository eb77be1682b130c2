//! Carries bounds through date and time functions that roughly preserve order.
//!
//! From `f(a) >= g(b)` and `b >= x` follows `a >= f⁻¹(g(x))` if both functions are monotone. Clock changes and months
//! of different lengths break strict monotonicity, so each step widens its bound as far as necessary
//! ([`rotabase_values::functions::bounds`]). The bounds are expressions, and so follow the parameters and the time zone of
//! each execution.

use rotabase_values::datetime::{DAY, HOUR, MINUTE, SECOND};
use rotabase_values::functions::bounds::{
    ADD_DAYS, BoundFunctions, DATES_OF_TIME, DIFFERENCES, End, INSTANTS_OF_LOCAL,
    LOCALS_OF_INSTANT, SUBTRACT_DAYS, SUMS, TIMES_OF_DATE,
};
use rotabase_values::{Datum, Interval, PgType};

use super::predicate::{Compared, bounded, call, compare, ends, is_fixed, is_strict};
use crate::exec::expression::comparison::Comparison;
use crate::plan::{Call, Expr, references};

/// The most steps that are peeled off one operand.
const STEPS_MAX: usize = 16;

/// A function of one row-dependent argument.
#[derive(Clone, Copy)]
enum Step<'e> {
    /// `timestamptz` to `timestamp`, in the given zone or else the session's.
    ToLocal(Option<&'e Expr>),
    /// `timestamp` to `timestamptz`, in the given zone or else the session's.
    ToInstant(Option<&'e Expr>),
    /// `timestamp` to `date`.
    ToDate,
    /// `date` to `timestamp`.
    ToMidnight,
    /// Moves a timestamp back by less than this many microseconds.
    Truncate(i64),
    /// Adds or subtracts an interval or, for a date, a number of days.
    Add { amount: &'e Expr, negated: bool },
}

/// An operand as a sequence of steps that are applied to a base expression.
#[derive(Clone)]
pub(super) struct Chain<'e> {
    pub(super) base: &'e Expr,
    /// The steps, outermost first.
    steps: Vec<Step<'e>>,
}

impl<'e> Chain<'e> {
    /// Decomposes an operand. One that does not depend on the row is its own base.
    fn of(operand: &'e Expr) -> Self {
        let mut chain = Self { base: operand, steps: Vec::new() };
        while let Expr::Call(call) = chain.base
            && chain.steps.len() < STEPS_MAX
            && references::uses_row(chain.base)
            && let Some((inner, steps)) = peel(call)
        {
            chain.base = inner;
            chain.steps.extend(steps);
        }
        chain
    }

    /// Returns the column that the chain starts from, if its base is one.
    pub(super) fn column(&self) -> Option<usize> {
        self.base.column()
    }
}

/// Splits a call into its row-dependent argument and the steps that it applies, outermost first.
fn peel(it: &Call) -> Option<(&Expr, Vec<Step<'_>>)> {
    use PgType::{Date, Text, Timestamp, TimestampTz};
    use Step::{ToDate, ToInstant, ToLocal, ToMidnight};
    let is_day_start = std::ptr::eq(it.function, TIMES_OF_DATE.at(End::Lower));
    let add = |amount, negated| is_fixed(amount).then_some(Step::Add { amount, negated });
    // The name `timestamptz` covers both the casts and `bounds::COMPARED_INSTANT`.
    Some(match (it.function.name, &*it.arguments) {
        (_, [inner]) if is_day_start => (inner, vec![ToMidnight]),
        ("date" | "timestamp" | "timestamptz", [inner]) => match (inner.ty(), it.ty) {
            (Timestamp, Date) => (inner, vec![ToDate]),
            (TimestampTz, Date) => (inner, vec![ToDate, ToLocal(None)]),
            (Date, Timestamp) => (inner, vec![ToMidnight]),
            (TimestampTz, Timestamp) => (inner, vec![ToLocal(None)]),
            (Date, TimestampTz) => (inner, vec![ToInstant(None), ToMidnight]),
            (Timestamp, TimestampTz) => (inner, vec![ToInstant(None)]),
            _ => return None,
        },
        ("timezone", [zone, inner]) if zone.ty() == Text && is_fixed(zone) => match inner.ty() {
            TimestampTz => (inner, vec![ToLocal(Some(zone))]),
            Timestamp => (inner, vec![ToInstant(Some(zone))]),
            _ => return None,
        },
        ("date_trunc", [unit, inner, zone @ ..]) if zone.iter().all(is_fixed) => {
            let (length, zone) = (longest(unit)?, zone.first());
            match inner.ty() {
                TimestampTz if length >= DAY => {
                    (inner, vec![ToInstant(zone), Step::Truncate(length), ToLocal(zone)])
                }
                Timestamp | TimestampTz => (inner, vec![Step::Truncate(length)]),
                _ => return None,
            }
        }
        ("timestamp_pl_interval" | "timestamptz_pl_interval" | "date_pli", [inner, amount])
        | (
            "interval_pl_timestamp" | "interval_pl_timestamptz" | "integer_pl_date",
            [amount, inner],
        ) => (inner, vec![add(amount, false)?]),
        ("timestamp_mi_interval" | "timestamptz_mi_interval" | "date_mii", [inner, amount]) => {
            (inner, vec![add(amount, true)?])
        }
        ("date_pl_interval", [inner, amount]) => (inner, vec![add(amount, false)?, ToMidnight]),
        ("date_mi_interval", [inner, amount]) => (inner, vec![add(amount, true)?, ToMidnight]),
        _ => return None,
    })
}

/// Returns the greatest length of a constant `date_trunc` unit, in microseconds of local time.
fn longest(unit: &Expr) -> Option<i64> {
    let Expr::Literal(Datum::Text(unit), _) = unit else { return None };
    Some(match unit.to_ascii_lowercase().trim_end_matches('s') {
        "second" => SECOND,
        "minute" => MINUTE,
        "hour" => HOUR,
        "day" => DAY,
        "week" => 7 * DAY,
        "month" => 31 * DAY,
        "quarter" => 92 * DAY,
        "year" => 366 * DAY,
        _ => return None,
    })
}

impl Step<'_> {
    /// Turns an inclusive bound on the step's argument into one on its result.
    fn forward(self, end: End, bound: Expr) -> Expr {
        match self {
            Self::ToLocal(zone) => in_zone(&LOCALS_OF_INSTANT, end, bound, zone),
            Self::ToInstant(zone) => in_zone(&INSTANTS_OF_LOCAL, end, bound, zone),
            Self::ToDate => call(DATES_OF_TIME.at(End::Upper), vec![bound]),
            Self::ToMidnight => call(TIMES_OF_DATE.at(End::Lower), vec![bound]),
            Self::Truncate(_) if end == End::Upper => bound,
            Self::Truncate(length) => add(end, bound, microseconds(length - 1), true),
            Self::Add { amount, negated } => add(end, bound, amount.clone(), negated),
        }
    }

    /// Turns an inclusive bound on the step's result into one on its argument.
    fn backward(self, end: End, bound: Expr) -> Expr {
        match self {
            Self::ToLocal(zone) => in_zone(&INSTANTS_OF_LOCAL, end, bound, zone),
            Self::ToInstant(zone) => in_zone(&LOCALS_OF_INSTANT, end, bound, zone),
            Self::ToDate => call(TIMES_OF_DATE.at(end), vec![bound]),
            Self::ToMidnight => call(DATES_OF_TIME.at(end), vec![bound]),
            Self::Truncate(_) if end == End::Lower => bound,
            Self::Truncate(length) => add(end, bound, microseconds(length - 1), false),
            Self::Add { amount, negated } => add(end, bound, amount.clone(), !negated),
        }
    }

    /// Whether the step maps both ends of a range in the same way, and so preserves equality.
    fn is_exact(self) -> bool {
        matches!(self, Self::Add { amount, .. } if amount.ty() == PgType::Int4)
    }
}

fn in_zone(functions: &'static BoundFunctions, end: End, bound: Expr, zone: Option<&Expr>) -> Expr {
    call(functions.at(end), std::iter::once(bound).chain(zone.cloned()).collect())
}

fn add(end: End, bound: Expr, amount: Expr, negated: bool) -> Expr {
    let ty = bound.ty();
    let function = match (ty, negated) {
        (PgType::Date, false) => &ADD_DAYS,
        (PgType::Date, true) => &SUBTRACT_DAYS,
        (_, false) => SUMS.at(end),
        (_, true) => DIFFERENCES.at(end),
    };
    Expr::call(function, vec![bound, amount], ty)
}

fn microseconds(microseconds: i64) -> Expr {
    let interval = Interval { microseconds, ..Interval::default() };
    Expr::Literal(Datum::Interval(interval), PgType::Interval)
}

/// A comparison `target op source`, read as a statement about the base of `target`.
#[derive(Clone)]
pub(super) struct Link<'e> {
    pub(super) target: Chain<'e>,
    pub(super) comparison: Comparison,
    pub(super) source: Chain<'e>,
}

impl<'e> Link<'e> {
    /// Returns the readings of a comparison whose target starts from a column.
    pub(super) fn all(compared: Compared<'e>) -> impl Iterator<Item = Self> {
        let forward = compared.both_ways().into_iter().find_map(Self::of_difference);
        let forward = forward.unwrap_or_else(|| Self {
            target: Chain::of(compared.left),
            comparison: compared.comparison,
            source: Chain::of(compared.right),
        });
        let backward = Self {
            target: forward.source.clone(),
            comparison: forward.comparison.commuted(),
            source: forward.target.clone(),
        };
        [forward, backward].into_iter().filter(|link| link.target.column().is_some())
    }

    /// Reads `a - b op amount` as `a op b + amount`.
    fn of_difference(compared: Compared<'e>) -> Option<Self> {
        let Compared { left: Expr::Call(difference), comparison, right: amount } = compared else {
            return None;
        };
        let [minuend, subtrahend] = &*difference.arguments else { return None };
        if !matches!(difference.function.name, "timestamptz_mi" | "timestamp_mi" | "date_mi")
            || amount.ty() != difference.ty
            || !is_fixed(amount)
        {
            return None;
        }
        let mut source = Chain::of(subtrahend);
        source.steps.insert(0, Step::Add { amount, negated: false });
        Some(Self { target: Chain::of(minuend), comparison, source })
    }

    /// Whether the comparison is between the two bases themselves.
    pub(super) fn is_direct(&self) -> bool {
        self.target.steps.is_empty() && self.source.steps.is_empty()
    }

    /// Returns the conditions on the target's base that follow if the source's base equals `value`.
    pub(super) fn given_value(&self, value: &Expr) -> Vec<Expr> {
        let mut steps = self.target.steps.iter().chain(&self.source.steps);
        if self.comparison == Comparison::Equal && steps.all(|step| step.is_exact()) {
            let value = self.carry(End::Lower, value.clone());
            return Vec::from_iter(compare(self.target.base.clone(), Comparison::Equal, value));
        }
        let ends = ends(self.comparison).iter();
        ends.filter_map(|end| self.given_bound(*end, value.clone())).collect()
    }

    /// Returns the bound on the target's base that follows from an inclusive bound on the source's base, if any.
    pub(super) fn given_bound(&self, end: End, bound: Expr) -> Option<Expr> {
        let is_bounded = ends(self.comparison).contains(&end);
        is_bounded.then(|| bounded(self.target.base.clone(), end, self.carry(end, bound)))?
    }

    fn carry(&self, end: End, bound: Expr) -> Expr {
        let steps = self.source.steps.iter().rev();
        let bound = steps.fold(bound, |bound, step| step.forward(end, bound));
        let bound = inclusive(self.comparison, end, bound);
        self.target.steps.iter().fold(bound, |bound, step| step.backward(end, bound))
    }
}

/// Turns the bound of a comparison into an inclusive one. A strict bound on a date moves by one day. Any other strict
/// bound stays, which adds one value to the range.
pub(super) fn inclusive(comparison: Comparison, end: End, bound: Expr) -> Expr {
    if !is_strict(comparison) || bound.ty() != PgType::Date {
        return bound;
    }
    add(end, bound, Expr::Literal(Datum::Int4(1), PgType::Int4), end == End::Upper)
}
