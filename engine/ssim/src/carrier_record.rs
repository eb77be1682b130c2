//! The carrier record (type 2): whose schedule follows, in which time mode, and for which period.

use rotabase_engine::schedule::{Carrier, DayOfOrigin};

use super::error::Fault;
use super::findings::Findings;
use super::leg_fields;
use super::leg_record::Block;
use super::record::Record;
use super::value::{self, Limit, TimeMode};

/// A carrier record: a file is the whole schedule of this carrier for this period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SsimCarrier {
    /// The carrier.
    pub carrier: Carrier,
    /// The first and the last date on which first legs of its flights depart. None if the record does not say them
    /// readably, or has no end and there is no horizon.
    pub period: Option<(DayOfOrigin, DayOfOrigin)>,
    /// Whether these are dates of UTC, and not local ones.
    pub utc: bool,
}

impl SsimCarrier {
    /// What the record of a block says, if it names a carrier.
    pub(super) fn of(block: &Block, horizon: Option<DayOfOrigin>) -> Option<Self> {
        let (_, carrier) = block.airline?;
        let period = block.validity.and_then(|(from, to)| {
            let to = match to {
                Limit::Day(to) => Some(DayOfOrigin(to)),
                Limit::Open => horizon,
            };
            to.map(|to| (DayOfOrigin(from), to))
        });
        Some(Self { carrier, period, utc: block.mode == Some(TimeMode::Utc) })
    }
}

/// Reads a carrier record into its block, as far as it can be read.
pub(super) fn read(
    record: Record<'_>,
    block: &mut Block,
    findings: &mut Findings,
) -> Result<(), Fault> {
    let fault = |first, last, code, text: &str| Fault::field(record, first, last, code, text);
    let mode = match record.byte(2) {
        b'L' => TimeMode::Local,
        b'U' => TimeMode::Utc,
        _ => return Err(fault(2, 2, "E200", "time mode: not U or L")),
    };
    block.mode = Some(mode);
    let airline = record.array(3);
    let Some(carrier) = leg_fields::carrier(airline) else {
        let text = "airline designator: not 2 letters or digits, or 3 letters";
        return Err(fault(3, 5, "E201", text));
    };
    block.airline = Some((airline, carrier));
    block.validity = read_validity(record, findings)?;
    if value::date(record.array(29)).is_none() {
        let fault = fault(29, 35, "E205", "creation date: no date");
        findings.allow(fault, "carrier records without a creation date")?;
    }
    if !record.is_blank(65, 71) && value::date(record.array(65)).is_none() {
        let fault = fault(65, 71, "E206", "release date: neither blank nor a date");
        findings.allow(fault, "release dates that are no dates")?;
    }
    if !matches!(record.byte(72), b'P' | b'C') {
        let fault = fault(72, 72, "E207", "schedule status: not P or C");
        findings.allow(fault, "carrier records without a schedule status")?;
    }
    if value::time(record.array(191)).is_none() {
        let fault = fault(191, 194, "E208", "creation time: not HHMM");
        findings.allow(fault, "carrier records without a creation time")?;
    }
    Ok(())
}

/// The validity; none if it cannot be read, so that no leg is checked against it.
fn read_validity(
    record: Record<'_>,
    findings: &mut Findings,
) -> Result<Option<(i32, Limit)>, Fault> {
    const PASSED_OVER: &str = "schedule validities that cannot be read are passed over";
    let fault = |first, last, code, text: &str| Fault::field(record, first, last, code, text);
    let Some(from) = value::date(record.array(15)) else {
        let fault = fault(15, 21, "E202", "schedule validity from: no date");
        return findings.allow(fault, PASSED_OVER).map(|()| None);
    };
    let Some(to) = value::limit(record.array(22)) else {
        let fault = fault(22, 28, "E203", "schedule validity to: no date");
        return findings.allow(fault, PASSED_OVER).map(|()| None);
    };
    if matches!(to, Limit::Day(to) if to < from) {
        let fault = fault(15, 28, "E204", "schedule validity: to is before from");
        return findings.allow(fault, PASSED_OVER).map(|()| None);
    }
    Ok(Some((from, to)))
}
