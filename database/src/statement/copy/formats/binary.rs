//! An incremental parser for PostgreSQL's binary COPY format.
//!
//! Source: PostgreSQL 15, SQL command COPY, "Binary Format".

use rotabase_queries::error::{Result, SqlError, SqlState};

use super::record::{RECORD_BYTES_MAX, Record, record_too_long};

/// The eleven bytes that a file begins with.
pub(crate) const SIGNATURE: &[u8; 11] = b"PGCOPY\n\xff\r\n\0";

/// The size of the field count that starts each record. A count of -1 marks the trailer.
const COUNT_BYTES: usize = 2;

/// The longest field that PostgreSQL writes. A greater length indicates corrupt input, not a long record.
const FIELD_BYTES_MAX: usize = 0x3fff_ffff;

/// Splits a binary COPY stream into records.
#[derive(Debug, Default)]
pub(crate) struct BinaryRecords {
    buffer: Vec<u8>,
    state: BinaryState,
    record: Record,
    number: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum BinaryState {
    #[default]
    Header,
    Extension(usize),
    Records,
    End,
}

impl BinaryRecords {
    /// Parses a chunk of the stream and calls `take` for each record that it completes.
    pub(crate) fn feed(
        &mut self,
        bytes: &[u8],
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<()> {
        self.buffer.extend_from_slice(bytes);
        let mut at = 0;
        while let Some(read) = self.step(at, take)? {
            at += read;
        }
        self.buffer.drain(..at);
        Ok(())
    }

    /// Ends the stream. Many clients omit the trailer, so the stream may end after any record. As in PostgreSQL, half a
    /// trailer is ignored.
    pub(crate) fn finish(&mut self) -> Result<()> {
        let left = self.buffer.len();
        match self.state {
            BinaryState::End => Ok(()),
            BinaryState::Records if left < COUNT_BYTES => Ok(()),
            BinaryState::Records => Err(bad("unexpected EOF in COPY data")),
            BinaryState::Header if left < SIGNATURE.len() => {
                Err(bad("COPY file signature not recognized"))
            }
            BinaryState::Header if left < SIGNATURE.len() + 4 => {
                Err(bad("invalid COPY file header (missing flags)"))
            }
            BinaryState::Header => Err(bad("invalid COPY file header (missing length)")),
            BinaryState::Extension(_) => Err(bad("invalid COPY file header (wrong length)")),
        }
    }

    /// Returns the number of the current record, counted from 1.
    pub(crate) fn number(&self) -> u64 {
        self.number + 1
    }

    /// Parses one element at offset `at`. Returns the number of bytes consumed, or `None` if more input is needed.
    fn step(
        &mut self,
        at: usize,
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<Option<usize>> {
        let rest = &self.buffer[at..];
        match self.state {
            BinaryState::Header => {
                if !SIGNATURE.starts_with(&rest[..rest.len().min(SIGNATURE.len())]) {
                    return Err(bad("COPY file signature not recognized"));
                }
                if rest.len() < SIGNATURE.len() + 8 {
                    return Ok(None);
                }
                let flags = int4(rest, 11).unwrap_or(0);
                if flags & (1 << 16) != 0 {
                    return Err(bad("invalid COPY file header (WITH OIDS)"));
                }
                if flags >> 16 != 0 {
                    return Err(bad("unrecognized critical flags in COPY file header"));
                }
                let extension = int4(rest, 15).and_then(|length| usize::try_from(length).ok());
                self.state = BinaryState::Extension(
                    extension.ok_or_else(|| bad("invalid COPY file header (missing length)"))?,
                );
                Ok(Some(19))
            }
            BinaryState::Extension(0) => {
                self.state = BinaryState::Records;
                Ok(Some(0))
            }
            BinaryState::Extension(left) => {
                let taken = left.min(rest.len());
                self.state = BinaryState::Extension(left - taken);
                Ok((taken > 0).then_some(taken))
            }
            BinaryState::Records => self.record(at, take),
            BinaryState::End if rest.is_empty() => Ok(None),
            BinaryState::End => Err(bad("received copy data after EOF marker")),
        }
    }

    fn record(
        &mut self,
        at: usize,
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<Option<usize>> {
        let rest = &self.buffer[at..];
        let Some(count) = rest.first_chunk::<COUNT_BYTES>().map(|bytes| i16::from_be_bytes(*bytes))
        else {
            return Ok(None);
        };
        if count == -1 {
            self.state = BinaryState::End;
            return Ok(Some(COUNT_BYTES));
        }
        if count < 0 {
            return Err(bad(&format!("row field count is {count}")));
        }
        self.record.start(self.number + 1);
        let mut offset = COUNT_BYTES;
        for _ in 0..count {
            let Some(length) = int4(rest, offset) else { return Ok(None) };
            offset += 4;
            if length == -1 {
                self.record.end_field(true);
                continue;
            }
            let Ok(length @ ..=FIELD_BYTES_MAX) = usize::try_from(length) else {
                return Err(bad("invalid field size"));
            };
            if offset + length > RECORD_BYTES_MAX {
                return Err(record_too_long());
            }
            let Some(bytes) = rest.get(offset..offset + length) else { return Ok(None) };
            self.record.extend(bytes);
            self.record.end_field(false);
            offset += length;
        }
        self.number += 1;
        take(&self.record)?;
        Ok(Some(offset))
    }
}

fn int4(bytes: &[u8], at: usize) -> Option<i32> {
    bytes.get(at..)?.first_chunk::<4>().map(|bytes| i32::from_be_bytes(*bytes))
}

fn bad(message: &str) -> SqlError {
    SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file() -> Vec<u8> {
        let mut file = SIGNATURE.to_vec();
        file.extend([0, 0, 0, 0, 0, 0, 0, 2, 9, 9]);
        file.extend([0, 2, 0, 0, 0, 3]);
        file.extend(b"FRA");
        file.extend([255; 4]);
        file.extend([255, 255]);
        file
    }

    #[test]
    fn records_parse_at_every_chunk_size() {
        for cut in 1..=file().len() {
            let mut records = BinaryRecords::default();
            let mut rows = Vec::new();
            for piece in file().chunks(cut) {
                let mut take = |record: &Record| {
                    rows.push((
                        record.field(0).map(<[u8]>::to_vec),
                        record.field(1).map(<[u8]>::to_vec),
                    ));
                    Ok(())
                };
                records.feed(piece, &mut take).expect("good input");
            }
            records.finish().expect("complete");
            assert_eq!(rows, [(Some(b"FRA".to_vec()), None)], "cut into {cut}");
        }
    }

    #[test]
    fn stream_may_end_after_any_record() {
        let file = file();
        let said = |length: usize| {
            let mut records = BinaryRecords::default();
            records.feed(&file[..length], &mut |_| Ok(())).expect("the input is valid up to here");
            records.finish().err().map(|error| error.message)
        };
        let whole = file.len() - 2;
        let signature = "COPY file signature not recognized";
        for (length, message) in [
            (0, Some(signature)),
            (10, Some(signature)),
            (11, Some("invalid COPY file header (missing flags)")),
            (15, Some("invalid COPY file header (missing length)")),
            (20, Some("invalid COPY file header (wrong length)")),
            (21, None),
            (22, None),
            (23, Some("unexpected EOF in COPY data")),
            (whole - 1, Some("unexpected EOF in COPY data")),
            (whole, None),
            (whole + 1, None),
            (whole + 2, None),
        ] {
            assert_eq!(said(length).as_deref(), message, "after {length} bytes");
        }
    }

    #[test]
    fn malformed_stream_is_rejected() {
        let refused = |bytes: &[u8], message: &str| {
            let mut records = BinaryRecords::default();
            let error = records.feed(bytes, &mut |_| Ok(())).expect_err("no such file");
            assert_eq!((error.state, &*error.message), (SqlState::BAD_COPY_FILE_FORMAT, message));
        };
        refused(b"PGCOPX", "COPY file signature not recognized");
        refused(&[&file()[..], b"x"].concat(), "received copy data after EOF marker");
        refused(&[&file()[..21], &[255, 254]].concat(), "row field count is -2");
    }
}
