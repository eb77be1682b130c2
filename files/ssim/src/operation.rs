//! Computes a flight leg record's period of operation, and checks it against the carrier record's validity.

use rotabase_engine::schedule::DayOfOrigin;

use super::error::Fault;
use super::expansion::{PERIOD_DAYS_MAX, Period};
use super::findings::Findings;
use super::leg_fields::Fields;
use super::message::depends_on_week_start;
use super::record::Record;
use super::series;
use super::value::{self, Limit};

/// The limits that close an open-ended period.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// The carrier record's validity, in days of origin.
    pub(super) validity: Option<(i32, Limit)>,
    pub(super) horizon: Option<DayOfOrigin>,
    /// The departure date minus the day of origin.
    pub(super) departure_days: i32,
}

/// Returns the record's period of operation, or `None` if it contains no departure.
pub(super) fn period(
    record: Record<'_>,
    fields: &Fields,
    bounds: Bounds,
    findings: &mut Findings,
) -> Result<Option<Period>, Fault> {
    let &Fields { days, fortnightly, .. } = fields;
    if fortnightly && (fields.from == Limit::Open || fields.to == Limit::Open) {
        let fault = record.fault(36, 36, "E312", "frequency rate: 2 with an open period");
        if fields.from == Limit::Open {
            return Err(fault);
        }
        findings.allow(fault, "fortnightly legs have an open-ended period")?;
    }
    let (from, to) = limits(record, fields, bounds)?;
    let ends_at_horizon =
        fields.to == Limit::Open && !matches!(bounds.validity, Some((_, Limit::Day(_))));
    if to < from {
        let fault = record.fault(15, 28, "E308", "period of operation: ends before it starts");
        if fields.to != Limit::Open {
            return Err(fault);
        }
        if !ends_at_horizon {
            findings.allow(
                fault,
                "open-ended records that start after the schedule validity have no legs",
            )?;
        }
        return Ok(None);
    }
    if i64::from(to) - i64::from(from) >= i64::from(PERIOD_DAYS_MAX) {
        let text = format!("period of operation: longer than {PERIOD_DAYS_MAX} days");
        return Err(record.fault(15, 28, "E329", text));
    }

    let mut period = Period { from, to, days, fortnightly };
    // The days that the horizon cuts off are no fault of the record.
    if ends_at_horizon {
        period.days &= period.occurring_days();
        if period.days == 0 {
            return Ok(None);
        }
    }
    if let Some(day) = period.day_that_never_occurs() {
        let text = format!(
            "days of operation: day {} does not occur between {} and {}",
            day + 1,
            value::date_name(from),
            value::date_name(to)
        );
        let fault = record.fault(29, 35, "E310", text);
        period.days &= period.occurring_days();
        if period.days == 0 {
            return Err(fault);
        }
        findings.allow(fault, "days of operation that do not occur in the period are ignored")?;
    }
    check_fortnights(record, period, bounds.departure_days, findings)?;
    Ok(Some(period))
}

/// Checks that a fortnightly period has the same dates wherever its weeks begin. A later leg follows its flight's dates.
fn check_fortnights(
    record: Record<'_>,
    period: Period,
    departure_days: i32,
    findings: &mut Findings,
) -> Result<(), Fault> {
    let fault = |text: &str| record.fault(36, 36, "E312", text);
    if [period, series::shifted(period, -departure_days)].iter().all(depends_on_week_start) {
        return Err(fault(
            "frequency rate: 2, but the dates depend on whether weeks begin on Monday or with the period",
        ));
    }
    if period.fortnightly && !period.operates(period.from) {
        findings.allow(
            fault("frequency rate: 2, but the first day is not a day of operation"),
            "fortnightly periods begin on a day without a flight",
        )?;
    }
    Ok(())
}

/// Returns whether an arrival without a day is too late to be believed, and so is probably a mistyped earlier one. Only
/// flights across many time zones take that long. All values are in minutes.
pub fn needs_arrival_day(block_time: i64, [departure_offset, arrival_offset]: [i64; 2]) -> bool {
    block_time > 18 * 60 && departure_offset.abs_diff(arrival_offset) < 6 * 60
}

/// Returns the first and last day of the period, with open ends resolved.
fn limits(record: Record<'_>, fields: &Fields, bounds: Bounds) -> Result<(i32, i32), Fault> {
    let from = match (fields.from, bounds.validity) {
        (Limit::Day(from), _) => from,
        (Limit::Open, Some((from, _))) => from + bounds.departure_days,
        (Limit::Open, None) => {
            let text = "period of operation from: open, and there is no schedule validity";
            return Err(record.fault(15, 21, "E326", text));
        }
    };
    let to = match (fields.to, bounds.validity, bounds.horizon) {
        (Limit::Day(to), _, _) => to,
        (Limit::Open, Some((_, Limit::Day(to))), _) => to + bounds.departure_days,
        (Limit::Open, _, Some(DayOfOrigin(horizon))) => {
            horizon.saturating_add(bounds.departure_days)
        }
        (Limit::Open, _, None) => {
            let text = "period of operation to: needs HORIZON, because the schedule validity is open-ended too";
            return Err(record.fault(22, 28, "E326", text));
        }
    };
    Ok((from, to))
}

/// Checks that the first leg of a flight operates within the validity of the carrier record.
pub(super) fn check_validity(
    record: Record<'_>,
    period: &Period,
    delay_days: i32,
    validity: Option<(i32, Limit)>,
    findings: &mut Findings,
) -> Result<(), Fault> {
    let Some((from, to)) = validity else { return Ok(()) };
    let mut dates = period.dates().map(|date| date - delay_days);
    let first = dates.next().expect("the period contains a day of operation");
    let last = dates.next_back().unwrap_or(first);
    if first >= from && !matches!(to, Limit::Day(to) if to < last) {
        return Ok(());
    }
    let text = "period of operation: outside the validity of the carrier record";
    let fault = record.fault(15, 28, "E325", text);
    findings.allow(fault, "legs operate outside the validity of their carrier record")
}
