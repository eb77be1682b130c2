//! The reader's errors and warnings, each with its position in the file.

use std::fmt;

use super::record::Record;

/// The most bad records that are reported individually.
pub const ERRORS_MAX: usize = 20;

/// An error in one record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct SsimError {
    /// The 1-based record number. Zero records and blank lines are counted.
    pub record: u64,
    /// The 1-based byte position of the error within the record.
    pub byte: usize,
    /// The error code, such as `E310`.
    pub code: &'static str,
    /// The error message.
    pub text: String,
    /// The contents of the invalid field, if the error concerns a field.
    pub field: Option<String>,
}

impl fmt::Display for SsimError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { record, byte, code, text, field } = self;
        write!(f, "record {record}, byte {byte}: {code} {text}")?;
        field.as_ref().map_or(Ok(()), |field| write!(f, ": \"{field}\""))
    }
}

/// The error for a rejected file. It lists the first bad records.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .errors[0])]
pub struct SsimRefused {
    /// One error for each of the first [`ERRORS_MAX`] bad records. Never empty.
    pub errors: Vec<SsimError>,
    /// The total number of bad records.
    pub count: u64,
}

/// An error without its record number, which `Findings` adds.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) byte: usize,
    pub(super) code: &'static str,
    pub(super) text: String,
    pub(super) field: Option<String>,
}

impl Fault {
    /// Creates an error that does not quote a field.
    pub(super) fn new(byte: usize, code: &'static str, text: impl Into<String>) -> Self {
        Self { byte, code, text: text.into(), field: None }
    }
}

impl Record<'_> {
    /// Creates an error that quotes the field in bytes `first` to `last`.
    pub(super) fn fault(
        self,
        first: usize,
        last: usize,
        code: &'static str,
        text: impl Into<String>,
    ) -> Fault {
        Fault { byte: first, code, text: text.into(), field: Some(self.printable(first, last)) }
    }
}

/// One kind of deviation from the standard that the reader tolerated, because it is unambiguous.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SsimWarning {
    /// The error code that a strict reader would report.
    pub code: &'static str,
    /// A description of the deviation and its interpretation.
    pub text: &'static str,
    /// The number of affected records.
    pub count: u64,
    /// The record number of the first occurrence.
    pub record: u64,
    /// The 1-based byte position of the first occurrence within its record.
    pub byte: usize,
}

impl fmt::Display for SsimWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { text, count, record, byte, .. } = self;
        write!(f, "{text} (record {record}, byte {byte}")?;
        if *count > 1 {
            write!(f, ", and {} more", count - 1)?;
        }
        f.write_str(")")
    }
}
