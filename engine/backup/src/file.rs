//! The format of a backup's data files: log entries in compressed frames, followed by a table of contents.
//!
//! ```text
//! "rotabase" . frames . contents, JSON . length of the contents u32 . CRC-32C u32 over them . "rotabase"
//! frame      zstd of consecutive log entries of one shard:
//!            kind u8 . term, node, length of the payload: varints . payload
//! ```
//!
//! Fixed-width numbers are big-endian. Files are immutable. A file's name and SHA-256 are stored in its successor, or
//! in the manifest if it is the newest ([`crate::chain`]).
//!
//! A file's contents list each frame's offset and checksum, and the roles and views with their times. They also name
//! the previous file with its length and SHA-256. `end` has the time up to which the backup was complete, and whether
//! the file was written in the middle of a run. A version of the roles and views lists its predecessors in `earlier`,
//! each as the JSON members that differ. Releases before 0.1.3 omit and ignore `end` and `earlier`.

use std::collections::BTreeMap;

use bytes::Bytes;
use rotabase_engine::domain::DecodeError;
use rotabase_engine::log::{Leader, LogRow, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;
use rotabase_engine::varint::{Reader, write_bytes, write_unsigned};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::catalog::Catalog;
use crate::error::BackupError;

/// The format of the data files and manifests that this release writes. Formats 1 and 2 have the same layout, but only
/// the entries, roles and views that 0.1 and 0.2 can read.
pub(crate) const FORMAT: u32 = 3;

const MAGIC: [u8; 8] = *b"rotabase";

/// The size of the footer after the table of contents: length, checksum and magic bytes.
pub(crate) const END_BYTES: usize = 4 + 4 + MAGIC.len();

/// The size at which a new file is started.
pub(crate) const FILE_BYTES: Threshold = Threshold::new(64 << 20, 2048);

/// The target uncompressed size of a frame. Reading one entry decodes its whole frame.
const FRAME_BYTES: Threshold = Threshold::new(1 << 20, 256);

/// The maximum size of buffered, uncompressed entries across all shards.
const WAITING_BYTES_MAX: Threshold = Threshold::new(16 << 20, 512);

/// Frames below this compressed size are combined with others when files are merged.
const SMALL_FRAME_BYTES: Threshold<u32> = Threshold::new(64 << 10, 128);

const COMPRESSION_LEVEL: i32 = 3;

/// A reference to a data file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileName {
    pub(crate) name: String,
    pub(crate) bytes: u64,
    /// The SHA-256 of the file, in hexadecimal. It is only a prefix if it comes from the name.
    pub(crate) hash: String,
}

impl FileName {
    /// Returns the reference to a file with this number and content.
    pub(crate) fn of(number: u64, content: &[u8]) -> Self {
        let hash = hash_of(content);
        let bytes = u64::try_from(content.len()).expect("the value fits 64 bits");
        Self { name: format!("{number:010}-{}.rows", &hash[..16]), bytes, hash }
    }

    /// Returns the reference to a file of which only the name and the size are known.
    pub(crate) fn listed(name: &str, bytes: u64) -> Self {
        let hash = name.split(['-', '.']).nth(1).unwrap_or(name).to_owned();
        Self { name: name.to_owned(), bytes, hash }
    }

    pub(crate) fn number(&self) -> u64 {
        file_number(&self.name).unwrap_or(0)
    }
}

/// Returns the number in the name of a data file, or `None` for any other file.
pub(crate) fn file_number(name: &str) -> Option<u64> {
    let (number, hash) = name.strip_suffix(".rows")?.split_once('-')?;
    number.parse().ok().filter(|_| number.len() == 10 && hash.len() == 16)
}

/// Returns the SHA-256 of `bytes` in hexadecimal.
pub(crate) fn hash_of(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    Sha256::digest(bytes).iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// Rejects a manifest or a table of contents of a later format. This check comes before the other members are parsed,
/// because a repair would replace a file that counts as corrupt.
pub(crate) fn check_format(json: &[u8]) -> Result<(), BackupError> {
    #[derive(Deserialize)]
    struct Header {
        format: u32,
    }

    match serde_json::from_slice(json) {
        Ok(Header { format }) if format > FORMAT => Err(BackupError::Newer(format)),
        _ => Ok(()),
    }
}

/// The state of a backup that ends with a certain file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileEnd {
    /// The time up to which it is complete, in microseconds since 2000-01-01 UTC.
    pub(crate) at: Option<i64>,
    /// Whether the file was written in the middle of a run, when some shards can be far ahead of others.
    pub(crate) is_partial: bool,
}

/// The table of contents of a data file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TableOfContents {
    format: u32,
    /// The cluster ID of the backed-up database.
    pub(crate) database: String,
    pub(crate) shards: u16,
    /// The preceding file, or `None` for the first.
    pub(crate) previous: Option<FileName>,
    /// The frames, in log order within each shard.
    pub(crate) frames: Vec<Frame>,
    /// The versions of the roles and views, oldest first.
    pub(crate) catalogs: Vec<Catalog>,
    /// `None` in the files of earlier releases.
    #[serde(default)]
    pub(crate) end: Option<FileEnd>,
}

/// The location of a compressed run of consecutive log entries of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Frame {
    pub(crate) shard: u16,
    /// The log index of the first entry.
    pub(crate) first: u64,
    pub(crate) rows: u64,
    offset: u64,
    pub(crate) bytes: u32,
    checksum: u32,
}

impl Frame {
    /// Returns the frame's byte range in its file.
    pub(crate) fn place(&self) -> std::ops::Range<u64> {
        self.offset..self.offset + u64::from(self.bytes)
    }

    /// Returns the log index after the frame's last entry.
    pub(crate) fn end(&self) -> u64 {
        self.first + self.rows
    }

    /// Verifies and decodes the frame's entries from its bytes.
    pub(crate) fn read(&self, bytes: &[u8]) -> Result<Vec<LogRow>, BackupError> {
        let corrupt =
            |what: String| BackupError::Corrupt(format!("frame of shard {}: {what}", self.shard));
        if crc32c::crc32c(bytes) != self.checksum {
            return Err(corrupt("checksum mismatch".to_owned()));
        }
        let raw = Bytes::from(zstd::decode_all(bytes).map_err(|error| corrupt(error.to_string()))?);
        let rows = read_rows(&raw, self.first).map_err(|error| corrupt(error.to_string()))?;
        if u64::try_from(rows.len()).ok() != Some(self.rows) {
            return Err(corrupt(format!(
                "found {} log entries, expected {}",
                rows.len(),
                self.rows
            )));
        }
        Ok(rows)
    }
}

fn read_rows(raw: &Bytes, first: u64) -> Result<Vec<LogRow>, DecodeError> {
    let mut reader = Reader::new("log entries of a backup", raw);
    let mut rows = Vec::new();
    for index in first.. {
        if reader.remaining() == 0 {
            break;
        }
        let kind = match reader.byte()? {
            0 => RowKind::Blank,
            1 => RowKind::Events,
            2 => RowKind::Membership,
            kind => return Err(reader.error(format!("unknown log entry kind {kind}"))),
        };
        let leader = Leader { term: reader.unsigned()?, node: reader.unsigned()? };
        let payload = raw.slice_ref(reader.bytes()?);
        rows.push(LogRow { index: LogIndex(index), leader, kind, payload });
    }
    Ok(rows)
}

fn write_row(row: &LogRow, out: &mut Vec<u8>) {
    out.push(match row.kind {
        RowKind::Blank => 0,
        RowKind::Events => 1,
        RowKind::Membership => 2,
    });
    write_unsigned(row.leader.term, out);
    write_unsigned(row.leader.node, out);
    write_bytes(&row.payload, out);
}

/// One shard's buffered entries that are not yet compressed into a frame.
#[derive(Debug, Default)]
struct FrameBuffer {
    first: u64,
    rows: u64,
    raw: Vec<u8>,
}

/// Builds a data file in memory.
#[derive(Debug, Default)]
pub(crate) struct FileBuilder {
    bytes: Vec<u8>,
    frames: Vec<Frame>,
    catalogs: Vec<Catalog>,
    waiting: BTreeMap<u16, FrameBuffer>,
    waiting_bytes: usize,
}

impl FileBuilder {
    /// Returns the estimated size of the finished file.
    pub(crate) fn bytes(&self) -> usize {
        // Assume that buffered entries compress to about a fifth.
        self.bytes.len() + self.waiting_bytes / 5
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.frames.is_empty() && self.waiting.is_empty() && self.catalogs.is_empty()
    }

    /// Appends an entry, which must directly follow the shard's previous one.
    pub(crate) fn push(&mut self, shard: ShardId, row: &LogRow) -> Result<(), BackupError> {
        let waiting = self.waiting.entry(shard.0).or_default();
        if waiting.rows == 0 {
            waiting.first = row.index.0;
        }
        assert!(
            waiting.first + waiting.rows == row.index.0,
            "log entries of a shard are consecutive"
        );
        let before = waiting.raw.len();
        write_row(row, &mut waiting.raw);
        waiting.rows += 1;
        self.waiting_bytes += waiting.raw.len() - before;
        if waiting.raw.len() >= FRAME_BYTES.get() {
            self.close_frame(shard.0)?;
        }
        if self.waiting_bytes >= WAITING_BYTES_MAX.get() {
            self.close_frames()?;
        }
        Ok(())
    }

    pub(crate) fn push_catalog(&mut self, catalog: Catalog) {
        catalog.append_to(&mut self.catalogs);
    }

    /// Appends the contents of another file. Copies its frames unchanged, except for small ones.
    pub(crate) fn append(
        &mut self,
        contents: &TableOfContents,
        file: &[u8],
    ) -> Result<(), BackupError> {
        for frame in &contents.frames {
            let bytes = slice(file, frame.place())?;
            if frame.bytes < SMALL_FRAME_BYTES.get() {
                for row in frame.read(bytes)? {
                    self.push(ShardId(frame.shard), &row)?;
                }
            } else {
                self.close_frame(frame.shard)?;
                self.place(*frame, bytes);
            }
        }
        for catalog in &contents.catalogs {
            self.push_catalog(catalog.clone());
        }
        Ok(())
    }

    fn close_frames(&mut self) -> Result<(), BackupError> {
        let shards: Vec<u16> = self.waiting.keys().copied().collect();
        shards.into_iter().try_for_each(|shard| self.close_frame(shard))
    }

    fn close_frame(&mut self, shard: u16) -> Result<(), BackupError> {
        let Some(FrameBuffer { first, rows, raw }) = self.waiting.remove(&shard) else {
            return Ok(());
        };
        self.waiting_bytes -= raw.len();
        let packed = zstd::encode_all(raw.as_slice(), COMPRESSION_LEVEL)
            .map_err(|error| BackupError::Corrupt(error.to_string()))?;
        let checksum = crc32c::crc32c(&packed);
        self.place(Frame { shard, first, rows, offset: 0, bytes: 0, checksum }, &packed);
        Ok(())
    }

    fn place(&mut self, frame: Frame, packed: &[u8]) {
        if self.bytes.is_empty() {
            self.bytes.extend_from_slice(&MAGIC);
        }
        let offset = u64::try_from(self.bytes.len()).expect("the value fits 64 bits");
        let bytes = u32::try_from(packed.len()).expect("the frame length fits 32 bits");
        self.frames.push(Frame { offset, bytes, ..frame });
        self.bytes.extend_from_slice(packed);
    }

    /// Finishes the file and returns its table of contents and its bytes.
    pub(crate) fn finish(
        mut self,
        database: &str,
        shards: u16,
        previous: Option<FileName>,
        end: FileEnd,
    ) -> Result<(TableOfContents, Vec<u8>), BackupError> {
        self.close_frames()?;
        let Self { mut bytes, frames, catalogs, .. } = self;
        if bytes.is_empty() {
            bytes.extend_from_slice(&MAGIC);
        }

        let database = database.to_owned();
        let contents = TableOfContents {
            format: FORMAT,
            database,
            shards,
            previous,
            frames,
            catalogs,
            end: Some(end),
        };
        let text = serde_json::to_vec(&contents)
            .map_err(|error| BackupError::Corrupt(error.to_string()))?;
        let length = u32::try_from(text.len()).expect("the table of contents has a bounded length");

        bytes.extend_from_slice(&text);
        bytes.extend_from_slice(&length.to_be_bytes());
        bytes.extend_from_slice(&crc32c::crc32c(&text).to_be_bytes());
        bytes.extend_from_slice(&MAGIC);
        Ok((contents, bytes))
    }
}

/// Returns a byte range of an in-memory file, or a corruption error if it is out of bounds.
pub(crate) fn slice(file: &[u8], place: std::ops::Range<u64>) -> Result<&[u8], BackupError> {
    let at = |offset: u64| usize::try_from(offset).unwrap_or(usize::MAX);
    file.get(at(place.start)..at(place.end))
        .ok_or_else(|| BackupError::Corrupt("a frame extends past the end of the file".to_owned()))
}

impl TableOfContents {
    /// Returns whether the file was written in the middle of a run.
    pub(crate) fn is_partial(&self) -> bool {
        self.end.is_some_and(|end| end.is_partial)
    }

    /// Returns the length of the table of contents, given the last [`END_BYTES`] of a file.
    pub(crate) fn length(end: &[u8]) -> Result<usize, BackupError> {
        let corrupt = || BackupError::Corrupt("invalid backup file trailer".to_owned());
        let end: &[u8; END_BYTES] = end.try_into().map_err(|_| corrupt())?;
        let [a, b, c, d, _, _, _, _, magic @ ..] = end;
        if magic != &MAGIC {
            return Err(corrupt());
        }
        Ok(usize::try_from(u32::from_be_bytes([*a, *b, *c, *d])).expect("the value fits a usize"))
    }

    /// Parses the table of contents from the end of a file. `tail` must contain all of it and the footer.
    pub(crate) fn read(tail: &[u8]) -> Result<Self, BackupError> {
        let corrupt = |what: &str| {
            BackupError::Corrupt(format!("could not read the table of contents: {what}"))
        };
        let start =
            tail.len().checked_sub(END_BYTES).ok_or_else(|| corrupt("file is too short"))?;
        let (before, end) = tail.split_at(start);
        let length = Self::length(end)?;
        let text = before.len().checked_sub(length).map(|start| &before[start..]);
        let text = text.ok_or_else(|| corrupt("its length exceeds the file size"))?;
        if crc32c::crc32c(text).to_be_bytes() != end[4..8] {
            return Err(corrupt("checksum mismatch"));
        }
        check_format(text)?;
        serde_json::from_slice(text).map_err(|error| corrupt(&error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(index: u64, payload: &[u8]) -> LogRow {
        let leader = Leader { term: 3, node: 1 << 32 };
        let payload = Bytes::copy_from_slice(payload);
        LogRow { index: LogIndex(index), leader, kind: RowKind::Events, payload }
    }

    fn rows_of(contents: &TableOfContents, file: &[u8]) -> Vec<(u16, LogRow)> {
        let read = |frame: &Frame| {
            let rows = frame.read(slice(file, frame.place()).unwrap()).unwrap();
            rows.into_iter().map(|row| (frame.shard, row)).collect::<Vec<_>>()
        };
        contents.frames.iter().flat_map(read).collect()
    }

    #[test]
    fn file_round_trips_and_merges() {
        let mut older = FileBuilder::default();
        let long = vec![7; 3 << 20];
        older.push(ShardId(2), &row(0, b"a")).unwrap();
        older.push(ShardId(0), &row(5, &long)).unwrap();
        older.push_catalog(Catalog::new(1, 1, "{}"));
        let (contents, file) = older.finish("d", 3, None, FileEnd::default()).unwrap();
        assert_eq!(TableOfContents::read(&file).unwrap(), contents);
        let mut merged = FileBuilder::default();
        merged.append(&contents, &file).unwrap();
        merged.push(ShardId(2), &row(1, b"b")).unwrap();
        let (contents, file) = merged.finish("d", 3, None, FileEnd::default()).unwrap();
        let mut rows = rows_of(&contents, &file);
        rows.sort_by_key(|(shard, row)| (*shard, row.index));
        assert_eq!(rows, [(0, row(5, &long)), (2, row(0, b"a")), (2, row(1, b"b"))]);
        assert_eq!((contents.frames.len(), contents.catalogs.len()), (2, 1));
    }

    #[test]
    fn corruption_is_detected_at_every_offset() {
        let mut builder = FileBuilder::default();
        builder.push(ShardId(0), &row(0, b"some events")).unwrap();
        let (_, file) = builder.finish("d", 1, None, FileEnd::default()).unwrap();
        for at in MAGIC.len()..file.len() {
            let mut changed = file.clone();
            changed[at] ^= 1;
            let found = TableOfContents::read(&changed).and_then(|contents| {
                contents.frames[0].read(slice(&changed, contents.frames[0].place())?).map(|_| ())
            });
            assert!(found.is_err(), "byte {at}");
        }
        assert!(TableOfContents::read(&file[..file.len() - 1]).is_err());
    }
}
