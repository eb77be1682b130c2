//! Parses the carrier record (type 2), which gives the airline, time mode and validity of the legs that follow.

use rotabase_engine::schedule::{Carrier, DayOfOrigin};

use super::error::Fault;
use super::export_scope::ExportScope;
use super::findings::Findings;
use super::leg_fields;
use super::leg_record::Block;
use super::record::Record;
use super::value::{self, Limit, TimeMode};

/// A carrier record. It declares that the file holds the carrier's complete schedule for a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SsimCarrier {
    /// The airline whose schedule the block contains.
    pub carrier: Carrier,
    /// The first and last departure date of the flights' first legs. `None` if the dates are unreadable, or if the
    /// period is open-ended and no horizon is set.
    pub period: Option<(DayOfOrigin, DayOfOrigin)>,
    /// Whether the period's dates are in UTC instead of local time.
    pub utc: bool,
}

/// The claims of a carrier record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CarrierBlock {
    /// The standard fields.
    pub record: SsimCarrier,
    /// The scope of a block that Rotabase has exported.
    pub export: Option<ExportScope>,
}

impl SsimCarrier {
    /// Describes a carrier block, or returns `None` if its carrier is unknown.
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

/// Parses a carrier record into `block`. The fields before an error are kept.
pub(super) fn read(
    record: Record<'_>,
    block: &mut Block,
    findings: &mut Findings,
) -> Result<(), Fault> {
    let mode = match record.byte(2) {
        b'L' => TimeMode::Local,
        b'U' => TimeMode::Utc,
        _ => return Err(record.fault(2, 2, "E200", "time mode: not U or L")),
    };
    block.mode = Some(mode);
    let airline = record.array(3);
    let Some(carrier) = leg_fields::carrier(airline) else {
        let text = "airline designator: not 2 letters or digits, or 3 letters";
        return Err(record.fault(3, 5, "E201", text));
    };
    block.airline = Some((airline, carrier));
    block.validity = read_validity(record, findings)?;
    if value::date(record.array(29)).is_none() {
        let fault = record.fault(29, 35, "E205", "creation date: not a valid date");
        findings.allow(fault, "carrier records without a creation date")?;
    }
    if !record.is_blank(65, 71) && value::date(record.array(65)).is_none() {
        let fault = record.fault(65, 71, "E206", "release date: neither blank nor a date");
        findings.allow(fault, "carrier records with an invalid release date")?;
    }
    if !matches!(record.byte(72), b'P' | b'C') {
        let fault = record.fault(72, 72, "E207", "schedule status: not P or C");
        findings.allow(fault, "carrier records without a schedule status")?;
    }
    if value::time(record.array(191)).is_none() {
        let fault = record.fault(191, 194, "E208", "creation time: not HHMM");
        findings.allow(fault, "carrier records without a creation time")?;
    }
    Ok(())
}

/// Parses the schedule validity. An unreadable one yields `None`, which disables the validity check of legs.
fn read_validity(
    record: Record<'_>,
    findings: &mut Findings,
) -> Result<Option<(i32, Limit)>, Fault> {
    const PASSED_OVER: &str = "invalid schedule validity periods are ignored";
    let Some(from) = value::date(record.array(15)) else {
        let fault = record.fault(15, 21, "E202", "schedule validity from: not a valid date");
        return findings.allow(fault, PASSED_OVER).map(|()| None);
    };
    let Some(to) = value::limit(record.array(22)) else {
        let fault = record.fault(22, 28, "E203", "schedule validity to: not a valid date");
        return findings.allow(fault, PASSED_OVER).map(|()| None);
    };
    if matches!(to, Limit::Day(to) if to < from) {
        let fault = record.fault(15, 28, "E204", "schedule validity: ends before it starts");
        return findings.allow(fault, PASSED_OVER).map(|()| None);
    }
    Ok(Some((from, to)))
}
