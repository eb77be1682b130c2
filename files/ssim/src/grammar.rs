//! Checks the order and serial numbers of records, and passes each record to its parser.
//!
//! A file has a header followed by carrier blocks. A block has a carrier record, leg records with their segment data,
//! and a trailer. Zero records are padding and may appear anywhere.

use super::assembly::Assembly;
use super::carrier_record::{self, CarrierBlock, SsimCarrier};
use super::error::Fault;
use super::expansion::SsimRecord;
use super::export_scope::ExportScope;
use super::findings::Findings;
use super::leg_record::{self, Block, LastLeg};
use super::reader::SsimOptions;
use super::record::Record;
use super::segment;
use super::value::{self, TimeMode};
use super::waiting::Waiting;

/// The serial number that follows 999999. 000001 is reserved for the header.
const SERIAL_AFTER_LAST: u32 = 2;

/// The parser's state between records.
#[derive(Debug, Default)]
pub(super) struct Grammar {
    options: SsimOptions,
    /// Whether any record of types 1 to 5 has been read.
    started: bool,
    header: bool,
    carrier: bool,
    /// The serial number of the previous record, if it is known.
    serial: Option<u32>,
    block: Option<Block>,
    /// The record number and continuation code of a trailer, kept until the next record is checked against it.
    trailer: Option<(u64, u8)>,
    assembly: Assembly,
    waiting: Waiting,
    modes: Modes,
    legs: u64,
    blocks: Blocks,
}

/// The carrier blocks read so far.
#[derive(Debug, Default)]
struct Blocks {
    carriers: Vec<CarrierBlock>,
    /// Whether a block lacks its carrier record or trailer, which suggests a truncated file.
    is_cut: bool,
}

/// The time modes of the carrier records so far. They determine the mode of legs outside any block.
#[derive(Debug, Default)]
struct Modes {
    first: Option<TimeMode>,
    differ: bool,
    /// The record number of the first leg outside a block.
    outside: Option<u64>,
}

impl Grammar {
    pub(super) fn new(options: SsimOptions) -> Self {
        Self { options, ..Self::default() }
    }

    pub(super) fn legs(&self) -> u64 {
        self.legs
    }

    /// Returns whether a carrier record has been read.
    pub(super) fn has_carrier(&self) -> bool {
        self.carrier
    }

    /// Accounts for an unreadable record whose first byte is `first`, so that it causes no follow-on errors.
    pub(super) fn corrupt(&mut self, first: Option<u8>) {
        self.serial = None;
        self.trailer = None;
        self.started |= !matches!(first, None | Some(b' ' | b'0'));
        match first {
            Some(b'1') => self.header = true,
            Some(b'2') => {
                self.carrier = true;
                self.block = Some(Block::default());
            }
            Some(b'3') => {
                if let Some(block) = &mut self.block {
                    (block.last_leg, block.has_unread) = (LastLeg::Unknown, true);
                }
            }
            Some(b'5') => self.block = None,
            _ => {}
        }
    }

    /// Processes the next record. The caller has set its number in `findings`.
    pub(super) fn record(
        &mut self,
        record: Record<'_>,
        findings: &mut Findings,
        sink: &mut impl FnMut(SsimRecord),
    ) -> Result<(), Fault> {
        let record_type = record.byte(1);
        if record_type == b'0' {
            let Some(at) = record.bytes.iter().position(|byte| *byte != b'0') else {
                return Ok(());
            };
            let text = "a zero record contains characters other than zeros";
            let fault = Fault::new(at + 1, "E104", text);
            if record.bytes.iter().any(|byte| !matches!(byte, b'0' | b' ')) {
                return Err(fault);
            }
            return findings.allow(fault, "zero records with blanks are ignored");
        }
        if !(b'1'..=b'5').contains(&record_type) {
            return Err(record.fault(1, 1, "E103", "unknown record type"));
        }
        if let Some((trailer, b'E')) = self.trailer.take() {
            let text = "the trailer ends the file, but another record follows";
            let fault = Fault::new(194, "E007", text);
            findings.allow_at(trailer, fault, "the file contains several data sets");
        }
        let first = !std::mem::replace(&mut self.started, true);
        if record_type != b'4' {
            self.emit_pending(findings, sink);
        }
        let result = match record_type {
            b'1' => self.header(record, findings),
            b'2' => self.carrier(record, findings, sink),
            b'3' => self.leg(record, findings),
            b'4' => self.segment(record, findings),
            _ => self.trailer(record, findings, sink),
        };
        if first && record_type != b'1' {
            let fault = record.fault(1, 1, "E002", "the first record is not a header (type 1)");
            findings.allow(fault, "the file does not start with a header")?;
        }
        result
    }

    /// Processes the end of the file. `findings` still holds the number of the last record.
    pub(super) fn finish(
        &mut self,
        findings: &mut Findings,
        sink: &mut impl FnMut(SsimRecord),
    ) -> Result<(), Fault> {
        self.emit_pending(findings, sink);
        findings.at(findings.record() + 1);
        if !self.started && !findings.is_refused() {
            findings.at(1);
            return Err(Fault::new(1, "E001", "the input is empty"));
        }
        if self.started && !self.carrier {
            return Err(Fault::new(1, "E004", "there is no carrier record (type 2)"));
        }
        if self.block.is_some() {
            self.end_block(findings, sink);
            self.blocks.is_cut = true;
            let fault = Fault::new(1, "E006", "the file ends without a trailer (type 5)");
            return findings
                .allow(fault, "the file ends without a trailer, so it may be truncated");
        }
        if let Some((trailer, b'C')) = self.trailer {
            self.blocks.is_cut = true;
            let text = "the last trailer indicates that another carrier follows";
            findings.allow_at(trailer, Fault::new(194, "E008", text), text);
        }
        Ok(())
    }

    /// Returns the carrier records, and whether the file's structure is complete.
    pub(super) fn into_carriers(self) -> (Vec<CarrierBlock>, bool) {
        let Blocks { mut carriers, is_cut } = self.blocks;
        carriers.sort_unstable();
        carriers.dedup();
        (carriers, !is_cut)
    }

    /// Passes the pending leg record to `sink`, unless the file is already rejected.
    fn emit_pending(&mut self, findings: &Findings, sink: &mut impl FnMut(SsimRecord)) {
        if let Some(record) = self.assembly.finish()
            && !findings.is_refused()
        {
            sink(record);
        }
    }

    /// Processes the block's deferred records.
    fn end_block(&mut self, findings: &mut Findings, sink: &mut impl FnMut(SsimRecord)) {
        let number = findings.record();
        for waiting in self.waiting.take() {
            let record = waiting.record();
            findings.at(waiting.number);
            let result = if record.byte(1) == b'3' {
                self.emit_pending(findings, sink);
                self.read_leg(record, findings)
            } else {
                self.read_segment(record, findings)
            };
            if let Err(fault) = result {
                findings.skip_or_refuse(record.bytes, fault);
            }
        }
        self.emit_pending(findings, sink);
        findings.at(number);
    }

    fn header(&mut self, record: Record<'_>, findings: &mut Findings) -> Result<(), Fault> {
        const TITLE: &[u8] = b"AIRLINE STANDARD SCHEDULE DATA SET";
        let second = std::mem::replace(&mut self.header, true);
        self.serial = Some(1);
        if second {
            let fault = Fault::new(1, "E003", "a second header (type 1)");
            findings.allow(fault, "the file contains several data sets")?;
        }
        if record.bytes(2, 35) != TITLE {
            let text = "the title is not AIRLINE STANDARD SCHEDULE DATA SET";
            let fault = record.fault(2, 35, "E110", text);
            findings.allow(fault, "the header has a nonstandard title")?;
        }
        if value::digits(record.bytes(192, 194)).is_none() {
            let text = "data set serial number: not three digits";
            let fault = record.fault(192, 194, "E111", text);
            findings
                .allow(fault, "a header record without a data set serial number is accepted")?;
        }
        let (code, text, kind) = match value::digits(record.bytes(195, 200)) {
            Some(1) => return Ok(()),
            None => ("E105", "record serial number: not six digits", SERIALS_MISSING),
            Some(_) => ("E112", "record serial number: not 000001 in the header", SERIALS_OFF),
        };
        findings.allow(record.fault(195, 200, code, text), kind)
    }

    /// Checks that the serial number follows the previous one, and returns the previous one.
    fn serial(
        &mut self,
        record: Record<'_>,
        findings: &mut Findings,
    ) -> Result<Option<u32>, Fault> {
        let before = self.serial.take();
        let Some(serial) = value::digits(record.bytes(195, 200)) else {
            let text = "record serial number: not six digits";
            let fault = record.fault(195, 200, "E105", text);
            return findings.allow(fault, SERIALS_MISSING).map(|()| None);
        };
        self.serial = Some(serial);
        let expected =
            before.map(|before| if before == 999_999 { SERIAL_AFTER_LAST } else { before + 1 });
        match expected {
            Some(expected) if expected != serial => {
                let text = format!("record serial number: {expected:06} expected");
                let fault = record.fault(195, 200, "E106", text);
                findings.allow(fault, SERIALS_OFF).map(|()| None)
            }
            _ => Ok(before),
        }
    }

    fn carrier(
        &mut self,
        record: Record<'_>,
        findings: &mut Findings,
        sink: &mut impl FnMut(SsimRecord),
    ) -> Result<(), Fault> {
        self.carrier = true;
        let mut block = Block::default();
        let serial = self.serial(record, findings);
        let fields = carrier_record::read(record, &mut block, findings);
        self.modes.note(block.mode, findings);
        if let Some(carrier) = SsimCarrier::of(&block, self.options.horizon) {
            self.blocks
                .carriers
                .push(CarrierBlock { record: carrier, export: ExportScope::read(record) });
        }
        if let Some(before) = &mut self.block {
            before.mode = before.mode.or(block.mode);
            let is_outside = before.is_outside;
            self.end_block(findings, sink);
            if !is_outside {
                self.blocks.is_cut = true;
                self.block = Some(block);
                let text =
                    "a carrier record (type 2) before the trailer of the previous carrier block";
                let fault = Fault::new(1, "E005", text);
                findings
                    .allow(fault, "carrier blocks without a trailer, which may be truncated")?;
                return serial.and(fields);
            }
        }
        self.block = Some(block);
        serial.and(fields)
    }

    fn leg(&mut self, record: Record<'_>, findings: &mut Findings) -> Result<(), Fault> {
        let serial = self.serial(record, findings);
        if self.block.is_none() {
            let text = "a flight leg record (type 3) outside a carrier block";
            findings.allow(
                Fault::new(1, "E004", text),
                "legs outside a carrier block are read in the time mode of the file's \
                 carrier records",
            )?;
            let mode = self.modes.outside(findings);
            self.blocks.is_cut = true;
            self.block = Some(Block::outside(mode));
        }
        let block = self.block.as_mut().expect("the block was just set");
        if !findings.is_strict()
            && (block.mode.is_none() || leg_record::needs_first_leg(record, block))
        {
            block.last_leg = LastLeg::Waiting;
            return self.waiting.push(findings.record(), record);
        }
        let result = self.read_leg(record, findings);
        serial.and(result)
    }

    fn read_leg(&mut self, record: Record<'_>, findings: &mut Findings) -> Result<(), Fault> {
        let Some(block) = &mut self.block else { return Ok(()) };
        let Some(meaning) = leg_record::read(record, block, &self.options, findings)? else {
            return Ok(());
        };
        if findings.is_refused() {
            return Ok(());
        }
        self.legs += meaning.expansion.period.count();
        if self.legs > self.options.legs_max {
            let text = format!("the file has more than {} dated legs", self.options.legs_max);
            return Err(Fault::new(15, "E010", text));
        }
        self.assembly.begin(findings.record(), record, meaning);
        Ok(())
    }

    fn segment(&mut self, record: Record<'_>, findings: &mut Findings) -> Result<(), Fault> {
        let serial = self.serial(record, findings);
        let last_leg = self.block.as_ref().map(|block| block.last_leg);
        if matches!(last_leg, Some(LastLeg::Waiting)) {
            return self.waiting.push(findings.record(), record);
        }
        let fault = match last_leg {
            None => {
                let text = "a segment data record (type 4) outside a carrier block";
                Fault::new(1, "E004", text)
            }
            Some(LastLeg::None) => {
                let text = "a segment data record (type 4) before any leg of the block";
                Fault::new(1, "E009", text)
            }
            _ => return serial.and(self.read_segment(record, findings)),
        };
        findings.allow(fault, "segment data without a preceding leg is ignored")
    }

    fn read_segment(&mut self, record: Record<'_>, findings: &mut Findings) -> Result<(), Fault> {
        let last_leg = self.block.as_ref().map(|block| block.last_leg);
        segment::check(record, last_leg, findings)?;
        // The pending record is an earlier one than the unreadable leg to which this data belongs.
        if matches!(last_leg, Some(LastLeg::Unknown)) {
            return Ok(());
        }
        self.assembly.add(record)
    }

    fn trailer(
        &mut self,
        record: Record<'_>,
        findings: &mut Findings,
        sink: &mut impl FnMut(SsimRecord),
    ) -> Result<(), Fault> {
        let before = self.serial(record, findings);
        let code = record.byte(194);
        let Some(block) = &self.block else {
            let fault = Fault::new(1, "E004", "a trailer (type 5) outside a carrier block");
            return findings.allow(fault, "trailers without a carrier record are ignored");
        };
        let airline = block.airline;
        self.trailer = Some((findings.record(), code));
        // Legs that precede every carrier record stay deferred until one supplies their time mode.
        if block.mode.is_some() || findings.is_strict() {
            self.end_block(findings, sink);
            self.block = None;
        }
        let before = before?;
        if airline.is_some_and(|(airline, _)| airline != record.array(3)) {
            let text = "airline designator: does not match the carrier record";
            let fault = record.fault(3, 5, "E500", text);
            findings.allow(fault, "trailers name a different airline than the carrier record")?;
        }
        if !record.is_blank(6, 12) && value::date(record.array(6)).is_none() {
            let text = "release date: neither blank nor a date";
            let fault = record.fault(6, 12, "E503", text);
            findings.allow(fault, "carrier records with an invalid release date")?;
        }
        let reference = value::digits(record.bytes(188, 193));
        if reference.is_none() || before.is_some_and(|before| reference != Some(before)) {
            let text =
                "serial number check reference: not the serial number of the previous record";
            let fault = record.fault(188, 193, "E501", text);
            findings.allow(fault, SERIALS_OFF)?;
        }
        if !matches!(code, b'C' | b'E') {
            let fault = record.fault(194, 194, "E502", "continuation code: not C or E");
            findings.allow(fault, "trailers without a continuation code")?;
        }
        Ok(())
    }
}

const SERIALS_MISSING: &str = "record serial numbers are missing";
const SERIALS_OFF: &str = "record serial numbers are not consecutive";

impl Modes {
    /// Records the time mode of a carrier record.
    fn note(&mut self, mode: Option<TimeMode>, findings: &mut Findings) {
        let Some(mode) = mode else { return };
        if *self.first.get_or_insert(mode) != mode {
            self.differ = true;
            self.check(findings);
        }
    }

    /// Returns the time mode for legs outside a block, or `None` before the first carrier record.
    fn outside(&mut self, findings: &mut Findings) -> Option<TimeMode> {
        self.outside.get_or_insert(findings.record());
        self.check(findings);
        self.first
    }

    fn check(&self, findings: &mut Findings) {
        if let Some(outside) = self.outside.filter(|_| self.differ) {
            let text = "a flight leg record (type 3) outside a carrier block, in a file with blocks in local time and in UTC";
            findings.refuse_at(outside, Fault::new(1, "E004", text));
        }
    }
}
