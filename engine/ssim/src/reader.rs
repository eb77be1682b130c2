//! Cuts a stream of bytes into records.
//!
//! A record is a line, ended by LF, CR LF or CR; the last one may lack its line end. A file without any line ends,
//! the form of a tape, is told by its 201st byte, which then starts the next record.

use rotabase_engine::schedule::{DayOfOrigin, Leg};

use super::carrier_record::SsimCarrier;
use super::error::{SsimRefused, SsimWarning};
use super::expansion::SsimRecord;
use super::findings::Findings;
use super::grammar::Grammar;
use super::line::{self, LINE_BYTES_MAX, Mended};
use super::record::RECORD_BYTES;

/// The dated legs that one load may have unless it is told otherwise.
pub const LEGS_MAX: u64 = 50_000_000;

/// The bytes that are looked at to tell whether a file has lines: two records, so that a first line that is too
/// long is still a line.
const FORM_BYTES: usize = 2 * (RECORD_BYTES + 2);

/// How a file is read.
#[derive(Clone, Copy, Debug)]
pub struct SsimOptions {
    /// The last day of operation for what the file leaves open; none refuses it.
    pub horizon: Option<DayOfOrigin>,
    /// The most dated legs.
    pub legs_max: u64,
    /// Whether a deviation from the standard refuses the file even if it leaves one meaning.
    pub strict: bool,
}

impl Default for SsimOptions {
    fn default() -> Self {
        Self { horizon: None, legs_max: LEGS_MAX, strict: false }
    }
}

/// What was in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SsimSummary {
    /// Records, zero records included.
    pub records: u64,
    /// Dated legs.
    pub legs: u64,
    /// Its carrier records, ordered, equal ones once. Legs of other airlines may be among theirs.
    pub carriers: Vec<SsimCarrier>,
    /// Whether each carrier block has its record and its trailer, and the last trailer does not say that more follows.
    /// Else the file may be cut off.
    pub complete: bool,
    /// Deviations from the standard that left one meaning, one for each kind.
    pub warnings: Vec<SsimWarning>,
}

/// Reads an SSIM file that comes in pieces.
///
/// ```
/// # use rotabase_ssim::{SsimOptions, SsimReader};
/// let mut legs = Vec::new();
/// let mut reader = SsimReader::new(SsimOptions::default());
/// reader.feed(b"2LLH ", &mut |leg| legs.push(leg));
/// let refused = reader.finish(&mut |leg| legs.push(leg)).unwrap_err();
/// assert_eq!(refused.to_string(), "record 1, byte 6: E100 the record has 5 bytes instead of 200");
/// ```
#[derive(Debug)]
pub struct SsimReader {
    form: Form,
    line: Vec<u8>,
    mended: Box<Mended>,
    records: u64,
    findings: Findings,
    grammar: Grammar,
}

/// How records are told from each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// Not seen enough yet.
    Undecided,
    /// By line ends, which end with this byte.
    Lines(u8),
    /// By their length.
    Tape,
}

impl SsimReader {
    /// A reader of a file of which nothing has come yet.
    pub fn new(options: SsimOptions) -> Self {
        Self {
            form: Form::Undecided,
            line: Vec::new(),
            mended: Box::default(),
            records: 0,
            findings: Findings::new(options.strict),
            grammar: Grammar::new(options),
        }
    }

    /// Takes the next bytes of the file, and gives the legs of the records that they complete. After the first
    /// bad record no more legs are given, and those that were given are void.
    pub fn feed(&mut self, bytes: &[u8], sink: &mut impl FnMut(Leg)) {
        self.feed_records(bytes, &mut |record| record.legs().for_each(&mut *sink));
    }

    /// The same, record by record. One is complete when the next that is no segment data has come.
    pub fn feed_records(&mut self, bytes: &[u8], sink: &mut impl FnMut(SsimRecord)) {
        match self.form {
            Form::Undecided => {
                self.line.extend_from_slice(bytes);
                if self.decide() {
                    let start = std::mem::take(&mut self.line);
                    self.feed_records(&start, sink);
                }
            }
            Form::Lines(end) => self.feed_lines(bytes, end, sink),
            Form::Tape => self.feed_tape(bytes, sink),
        }
    }

    /// Whether the file is refused already.
    pub fn is_refused(&self) -> bool {
        self.findings.is_refused()
    }

    /// How many dated legs have been read so far.
    pub fn legs(&self) -> u64 {
        self.grammar.legs()
    }

    /// Ends the file.
    pub fn finish(self, sink: &mut impl FnMut(Leg)) -> Result<SsimSummary, SsimRefused> {
        self.finish_records(&mut |record| record.legs().for_each(&mut *sink))
    }

    /// The same, record by record.
    pub fn finish_records(
        mut self,
        sink: &mut impl FnMut(SsimRecord),
    ) -> Result<SsimSummary, SsimRefused> {
        if !self.line.is_empty() && self.form == Form::Undecided {
            let start = std::mem::take(&mut self.line);
            let tape = start.len().is_multiple_of(RECORD_BYTES)
                && start_of_record(start[start.len() - RECORD_BYTES]);
            self.form = form_without_lf(&start, tape);
            self.feed_records(&start, sink);
        }
        if !self.line.is_empty() {
            let line = std::mem::take(&mut self.line);
            self.record(&line, false, sink);
        }
        self.findings.at(self.records);
        if let Err(fault) = self.grammar.finish(&mut self.findings, sink) {
            self.findings.refuse(fault);
        }
        let legs = self.grammar.legs();
        let (carriers, complete) = self.grammar.into_carriers();
        let warnings = self.findings.into_result()?;
        Ok(SsimSummary { records: self.records, legs, carriers, complete, warnings })
    }

    fn decide(&mut self) -> bool {
        let start = &self.line[..self.line.len().min(FORM_BYTES)];
        if memchr::memchr(b'\n', start).is_some() {
            self.form = Form::Lines(b'\n');
        } else if start.len() == FORM_BYTES {
            self.form = form_without_lf(start, start_of_record(start[RECORD_BYTES]));
        }
        self.form != Form::Undecided
    }

    fn feed_lines(&mut self, mut bytes: &[u8], line_end: u8, sink: &mut impl FnMut(SsimRecord)) {
        while let Some(end) = memchr::memchr(line_end, bytes) {
            let (line, rest) = bytes.split_at(end);
            bytes = &rest[1..];
            if self.line.is_empty() {
                self.record(line, true, sink);
            } else {
                self.keep(line);
                let mut line = std::mem::take(&mut self.line);
                self.record(&line, true, sink);
                line.clear();
                self.line = line;
            }
        }
        self.keep(bytes);
    }

    /// Keeps the start of a line, and one byte more than it may have.
    fn keep(&mut self, bytes: &[u8]) {
        let room = LINE_BYTES_MAX + 1 - self.line.len();
        self.line.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }

    fn feed_tape(&mut self, mut bytes: &[u8], sink: &mut impl FnMut(SsimRecord)) {
        while self.line.len() + bytes.len() >= RECORD_BYTES {
            let (part, rest) = bytes.split_at(RECORD_BYTES - self.line.len());
            bytes = rest;
            self.line.extend_from_slice(part);
            let mut record = std::mem::take(&mut self.line);
            self.record(&record, true, sink);
            record.clear();
            self.line = record;
        }
        self.line.extend_from_slice(bytes);
    }

    fn record(&mut self, line: &[u8], has_end: bool, sink: &mut impl FnMut(SsimRecord)) {
        self.records += 1;
        self.findings.at(self.records);
        let line = &line[..line.len().min(LINE_BYTES_MAX + 1)];
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        let result = match line::record(line, has_end, &mut self.mended, &mut self.findings) {
            Ok(Some(record)) => self.grammar.record(record, &mut self.findings, sink),
            Ok(None) => Ok(()),
            Err(fault) => {
                self.grammar.damaged(line.first().copied());
                Err(fault)
            }
        };
        if let Err(fault) = result {
            self.findings.refuse(fault);
        }
    }
}

/// The form of a file that starts without LF: lines may end with CR alone.
fn form_without_lf(start: &[u8], is_tape: bool) -> Form {
    match memchr::memchr(b'\r', start) {
        Some(end) if end + 1 < start.len() => Form::Lines(b'\r'),
        None if is_tape => Form::Tape,
        _ => Form::Lines(b'\n'),
    }
}

fn start_of_record(byte: u8) -> bool {
    (b'0'..=b'5').contains(&byte)
}
