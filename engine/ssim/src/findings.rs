//! What is found wrong while a file is read: faults refuse it; deviations leave one meaning, and refuse it only where
//! the reader is strict.

use super::error::{ERRORS_MAX, Fault, SsimError, SsimRefused, SsimWarning};

/// The faults of a file, the first one of each bad record, and its deviations, one of each kind.
#[derive(Debug)]
pub(super) struct Findings {
    strict: bool,
    /// The record that is being read.
    record: u64,
    errors: Vec<SsimError>,
    count: u64,
    last: Option<u64>,
    warnings: Vec<SsimWarning>,
}

impl Findings {
    pub(super) fn new(strict: bool) -> Self {
        Self { strict, record: 0, errors: Vec::new(), count: 0, last: None, warnings: Vec::new() }
    }

    pub(super) fn is_strict(&self) -> bool {
        self.strict
    }

    /// Says which record is being read.
    pub(super) fn at(&mut self, record: u64) {
        self.record = record;
    }

    /// The record that is being read.
    pub(super) fn record(&self) -> u64 {
        self.record
    }

    /// Refuses the file for a fault of the record that is being read.
    pub(super) fn refuse(&mut self, fault: Fault) {
        self.refuse_at(self.record, fault);
    }

    /// Refuses the file for a fault of a record, of which only the first one counts.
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

    /// Notes a deviation of the record that is being read, whose kind `text` names, together with how it is read.
    /// To a strict reader it is a fault.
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

    /// The same for a record that has been read.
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

    /// The warnings, unless the file is refused.
    pub(super) fn into_result(self) -> Result<Vec<SsimWarning>, SsimRefused> {
        if self.count == 0 {
            return Ok(self.warnings);
        }
        Err(SsimRefused { errors: self.errors, count: self.count })
    }
}
