//! What is wrong with a file, and where.

use std::fmt;

use super::record::Record;

/// The most bad records that are remembered.
pub const ERRORS_MAX: usize = 20;

/// A fault of one record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct SsimError {
    /// The number of the record in the file, from 1; zero records and blank lines count.
    pub record: u64,
    /// The first byte of what is wrong, from 1.
    pub byte: usize,
    /// What kind of fault, such as `E310`.
    pub code: &'static str,
    /// The fault in words.
    pub text: String,
    /// What the field holds, if it is a field that is wrong.
    pub field: Option<String>,
}

impl fmt::Display for SsimError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { record, byte, code, text, field } = self;
        write!(f, "record {record}, byte {byte}: {code} {text}")?;
        field.as_ref().map_or(Ok(()), |field| write!(f, ": \"{field}\""))
    }
}

/// A file was refused: its first bad records.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .errors[0])]
pub struct SsimRefused {
    /// The first faults, at most [`ERRORS_MAX`], one for each bad record; never empty.
    pub errors: Vec<SsimError>,
    /// How many faults there are in all.
    pub count: u64,
}

/// A fault whose record is not said yet.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) byte: usize,
    pub(super) code: &'static str,
    pub(super) text: String,
    pub(super) field: Option<String>,
}

impl Fault {
    /// A fault that is not about the content of a field.
    pub(super) fn new(byte: usize, code: &'static str, text: impl Into<String>) -> Self {
        Self { byte, code, text: text.into(), field: None }
    }

    /// A fault of the field in bytes `first` to `last` of `record`.
    pub(super) fn field(
        record: Record<'_>,
        first: usize,
        last: usize,
        code: &'static str,
        text: impl Into<String>,
    ) -> Self {
        Self { byte: first, code, text: text.into(), field: Some(record.printable(first, last)) }
    }
}

/// A kind of deviation that left one meaning, so that the file was read nevertheless.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SsimWarning {
    /// The code under which a strict reader refuses it.
    pub code: &'static str,
    /// What deviates, and how it was read.
    pub text: &'static str,
    /// How many records have it.
    pub count: u64,
    /// The number of the first one.
    pub record: u64,
    /// Where in that record, from 1.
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
