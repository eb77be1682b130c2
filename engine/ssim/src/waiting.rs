//! Records that can only be understood once others have come: later legs of a flight before its first one, and legs
//! before any carrier record.

use super::error::Fault;
use super::record::{RECORD_BYTES, Record};

/// The most records that wait, some 60 MB.
const WAITING_MAX: usize = 1 << 18;

/// Records that wait, leg records with their segment data.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    records: Vec<WaitingRecord>,
}

/// One of them.
#[derive(Debug)]
pub(super) struct WaitingRecord {
    /// Its number in the file.
    pub(super) number: u64,
    /// The leg sequence number of the leg record, its own or that before it.
    sequence: [u8; 2],
    bytes: [u8; RECORD_BYTES],
    text: Option<Box<str>>,
}

impl WaitingRecord {
    pub(super) fn record(&self) -> Record<'_> {
        Record { bytes: &self.bytes, text: self.text.as_deref() }
    }
}

impl Waiting {
    pub(super) fn push(&mut self, number: u64, record: Record<'_>) -> Result<(), Fault> {
        if self.records.len() == WAITING_MAX {
            let text = format!(
                "more than {WAITING_MAX} records come before the first legs of their flights, or before a carrier record"
            );
            return Err(Fault::new(1, "E011", text));
        }
        let before = self.records.last().filter(|_| record.byte(1) == b'4');
        let sequence = before.map_or_else(|| record.array(12), |before| before.sequence);
        let text = record.text.map(Box::from);
        self.records.push(WaitingRecord { number, sequence, bytes: *record.bytes, text });
        Ok(())
    }

    /// All of them, first legs first.
    pub(super) fn take(&mut self) -> Vec<WaitingRecord> {
        let mut records = std::mem::take(&mut self.records);
        records.sort_by_key(|it| it.sequence);
        records
    }
}
