//! Collects the errors and warnings of a file while it is read. An error rejects the file. An unambiguous deviation is
//! a warning, or an error in strict mode.

use super::error::{ERRORS_MAX, Fault, SsimError, SsimRefused, SsimWarning};
use super::skipped::SkippedRecords;

/// The first error of each bad record, and one warning per kind of deviation.
#[derive(Debug, Default)]
pub(super) struct Findings {
    strict: bool,
    /// Whether a leg without a date variation may depart before the previous leg arrives.
    pub(super) allows_early_departures: bool,
    /// The bad records that were skipped, if the caller has allowed that.
    pub(super) skipped: Option<SkippedRecords>,
    /// The number of the current record.
    record: u64,
    errors: Vec<SsimError>,
    count: u64,
    last: Option<u64>,
    warnings: Vec<SsimWarning>,
}

impl Findings {
    pub(super) fn new(strict: bool) -> Self {
        Self { strict, ..Self::default() }
    }

    pub(super) fn is_strict(&self) -> bool {
        self.strict
    }

    /// Sets the number of the current record.
    pub(super) fn at(&mut self, record: u64) {
        self.record = record;
    }

    /// Returns the number of the current record.
    pub(super) fn record(&self) -> u64 {
        self.record
    }

    /// Records an error in the current record, which rejects the file.
    pub(super) fn refuse(&mut self, fault: Fault) {
        self.refuse_at(self.record, fault);
    }

    /// Records an error in the current record, whose text is `line`. Skips that record if possible.
    pub(super) fn skip_or_refuse(&mut self, line: &[u8], fault: Fault) {
        let can_skip = SkippedRecords::can_skip(line, fault.code);
        let Some(skipped) = self.skipped.as_mut().filter(|_| can_skip) else {
            return self.refuse(fault);
        };

        let Fault { byte, code, text, field } = fault;
        skipped.add(line, SsimError { record: self.record, byte, code, text, field });
    }

    /// Records an error in the given record. Further errors in the same record are ignored.
    pub(super) fn refuse_at(&mut self, record: u64, fault: Fault) {
        if self.last == Some(record) {
            return;
        }
        self.last = Some(record);
        self.count += 1;
        if self.errors.len() < ERRORS_MAX {
            let Fault { byte, code, text, field } = fault;
            self.errors.push(SsimError { record, byte, code, text, field });
        }
    }

    /// Records a deviation in the current record as a warning, or returns it as an error in strict mode. `text`
    /// describes the kind of deviation and its interpretation.
    pub(super) fn allow(&mut self, fault: Fault, text: &'static str) -> Result<(), Fault> {
        if self.strict {
            return Err(fault);
        }
        if let Some(warning) = self.warnings.iter_mut().find(|it| it.text == text) {
            warning.count += 1;
        } else {
            let Fault { byte, code, .. } = fault;
            let record = self.record;
            self.warnings.push(SsimWarning { code, text, count: 1, record, byte });
        }
        Ok(())
    }

    /// Like [`Self::allow`], for an earlier record. In strict mode it records the error itself.
    pub(super) fn allow_at(&mut self, record: u64, fault: Fault, text: &'static str) {
        let reading = std::mem::replace(&mut self.record, record);
        if let Err(fault) = self.allow(fault, text) {
            self.refuse(fault);
        }
        self.record = reading;
    }

    pub(super) fn is_refused(&self) -> bool {
        self.count > 0
    }

    /// Returns the warnings, or the errors if there are any.
    pub(super) fn into_result(self) -> Result<Vec<SsimWarning>, SsimRefused> {
        if self.count == 0 {
            return Ok(self.warnings);
        }
        Err(SsimRefused { errors: self.errors, count: self.count })
    }
}
