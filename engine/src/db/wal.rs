//! Checks at startup that RocksDB's write-ahead log (WAL) has lost no durable data, and truncates a torn last write.
//!
//! RocksDB cannot detect a truncated WAL, nor distinguish a torn last write from corruption.
//! [`Db::record_durable_lengths`] therefore records the synced length of each WAL file in a separate file, `DURABLE`.
//! [`recover`] compares the WAL files with these lengths before RocksDB reads them:
//!
//! - A file that ends or is unreadable before its recorded length is corrupt, and the open fails.
//! - Unreadable data after that length counts as a torn write. Corruption of the last second's writes before a crash
//!   looks the same.
//!
//! Older releases wrote no `DURABLE` file. In their directories, unreadable data counts as a torn write if no readable
//! record follows it.
//!
//! # Layout
//!
//! ```text
//! format u8 . flushed u8 . for each NNNNNN.log: number u64 . bytes u64 . CRC-32C u32 over the file name and all preceding bytes
//! ```
//!
//! The server writes the file in every second with writes, and at a clean stop. The lengths are measured before a sync
//! that has completed. `flushed` means that log entries also exist outside the WAL.
//!
//! `format` is that of the whole directory. It rises to [`FORMAT`] before the first write to the WAL, so a program that
//! only reads leaves the directory usable for the release that wrote it.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use crate::db::directory::{OpenDirectory, with_real_paths};
use crate::db::durable::{ORDINARY_FILE_MODE, replace_file};
use crate::db::{Backend, Db, Family, StoreError};
use crate::record;

/// The name of the file that records the durable WAL lengths.
const NOTE_FILE: &str = "DURABLE";

/// The temporary file that is written first and then renamed to `DURABLE`.
const NEXT_NOTE_FILE: &str = "DURABLE.dbtmp";

/// The directory format that this release writes. Raise it for any change that older releases would misread: they check
/// it before modifying the directory, and reject an unknown value.
pub(super) const FORMAT: u8 = 5;

/// The oldest directory format. A directory without a `DURABLE` file has it too.
const OLDEST_FORMAT: u8 = 1;

/// The block size of RocksDB's WAL format. A record fragment never crosses a block boundary.
const BLOCK_BYTES: usize = 32 << 10;

/// The size of a fragment header: checksum, length and type.
const HEADER_BYTES: usize = 7;

/// The size of a fragment header in recycled WAL files, which adds the file number.
const NUMBERED_HEADER_BYTES: usize = 11;

/// An incomplete write that a crash left at the end of the write-ahead log, and that was truncated at the open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornTail {
    /// The name of the truncated file.
    pub file: String,
    /// The file's length after truncation, in bytes.
    pub kept_bytes: u64,
    /// The number of bytes removed, including the contents of later files.
    pub cut_bytes: u64,
}

impl fmt::Display for TornTail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, kept_bytes, cut_bytes } = self;
        write!(
            f,
            "the end of the write-ahead log is unreadable, probably after a torn write: truncated {cut_bytes} bytes of {file} after byte {kept_bytes}"
        )
    }
}

/// The length in bytes of each WAL file, by file number.
type Lengths = BTreeMap<u64, u64>;

/// The contents of the `DURABLE` file: the lengths of the WAL files that are known to be synced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DurableLengths {
    lengths: Lengths,
    /// Whether all WAL records had also been flushed to table files, as after a clean shutdown. Recovery can then skip
    /// reading the WAL.
    is_flushed: bool,
    /// The directory's format, or zero if it has no `DURABLE` file.
    pub(super) format: u8,
}

/// Returns the format in the directory's `DURABLE` file, or zero if it has none.
pub(super) fn format(directory: &Path) -> Result<u8, StoreError> {
    Ok(DurableLengths::read(directory)?.map_or(0, |note| note.format))
}

impl Db {
    /// Returns whether the directory holds a database of an older release, which can still open it.
    pub fn has_older_format(path: &Path) -> bool {
        Self::exists(path) && format(path).is_ok_and(|format| format < FORMAT)
    }

    /// Durably gives the directory this release's format. A crash must not leave a later write in a directory that older
    /// releases open.
    pub(crate) fn raise_format(&self) -> Result<(), StoreError> {
        let Backend::Directory(raw) = &self.backend else { return Ok(()) };
        if !self.is_format_raised.load(Ordering::Acquire) {
            self.record(false, FORMAT)?;
            let synced = OpenDirectory::open(raw.path()).and_then(|directory| directory.sync());
            synced.map_err(|error| StoreError::of_file(raw.path(), &error))?;
            self.is_format_raised.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Syncs the WAL and records the lengths of its files in the `DURABLE` file, unless that file is up to date.
    /// `is_flushed` states that every column family has been flushed.
    pub(crate) fn record_durable_lengths(&self, is_flushed: bool) -> Result<(), StoreError> {
        self.record(is_flushed, OLDEST_FORMAT)
    }

    /// Updates the `DURABLE` file, and raises its format to at least `format_min`.
    fn record(&self, is_flushed: bool, format_min: u8) -> Result<(), StoreError> {
        let Backend::Directory(raw) = &self.backend else { return Ok(()) };
        self.check_in_place()?;
        let mut noted = self.noted.lock();
        super::manifest::record_length(raw.path());
        // Measure before the sync, which may not cover concurrent writes.
        let mut lengths = lengths(raw.path())?;
        let has_lost_records = lengths.is_empty()
            || noted.check_lengths(raw.path(), &lengths).is_err()
            || lengths.keys().any(|number| starts_with_hole(&wal_path(raw.path(), *number)));
        if has_lost_records {
            self.replace_wal()?;
            lengths = self::lengths(raw.path())?;
        }
        let format = noted.format.max(format_min);
        let note = DurableLengths { lengths, is_flushed, format };
        if noted.lengths == note.lengths && noted.is_flushed >= is_flushed && noted.format == format
        {
            return Ok(());
        }
        raw.flush_wal(true)?;
        note.write(raw.path())?;
        *noted = note;
        Ok(())
    }

    /// Saves the records of a WAL file that another program has deleted or truncated. They are still in the memtables,
    /// and flushing those also starts a new WAL file.
    fn replace_wal(&self) -> Result<(), StoreError> {
        let Backend::Directory(raw) = &self.backend else { return Ok(()) };
        // RocksDB keeps its WAL file if all memtables are empty. The default column family has no rows to lose.
        raw.delete([])?;
        raw.flush()?;
        let families: Vec<Family> = self.families.iter().map(|it| self.family(it.name())).collect();
        self.flush(&families)?;
        tracing::warn!(
            directory = with_real_paths(&raw.path().to_string_lossy()),
            "a file of the write-ahead log was deleted or truncated, and its records were saved from memory; the \
             files *.log in this directory hold data, so exclude them from log rotation"
        );
        Ok(())
    }
}

/// Checks the WAL files against their recorded durable lengths, and truncates a torn tail.
pub(crate) fn recover(directory: &Path) -> Result<Option<TornTail>, StoreError> {
    let stored = lengths(directory)?;
    let note = DurableLengths::read(directory)?;
    if let Some(note) = &note {
        note.check_lengths(directory, &stored)?;
        if note.is_flushed && note.lengths == stored {
            return Ok(None);
        }
    }

    for (number, length) in &stored {
        let path = wal_path(directory, *number);
        let readable = WalScan::of(&path)?;
        if readable.bytes == *length {
            continue;
        }

        let later = stored.range(number + 1..);
        let is_torn = match &note {
            Some(note) => readable.bytes >= note.lengths.get(number).copied().unwrap_or(0),
            None => !readable.has_more && later.clone().all(|(_, bytes)| *bytes == 0),
        };
        if !is_torn {
            let path = path.display();
            let at = readable.bytes;
            return Err(StoreError::Corrupted(format!(
                "the write-ahead log \"{path}\" is unreadable from byte {at}, but later records were durable"
            )));
        }

        let mut cut_bytes = length - readable.bytes;
        cut(&path, readable.bytes)?;
        for (number, bytes) in later {
            cut(&wal_path(directory, *number), 0)?;
            cut_bytes += bytes;
        }
        let file = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        return Ok(Some(TornTail { file, kept_bytes: readable.bytes, cut_bytes }));
    }
    Ok(None)
}

impl DurableLengths {
    /// Fails if a WAL file is shorter than its recorded length, or is missing although RocksDB cannot have deleted it.
    ///
    /// RocksDB deletes a file once its records are flushed. It deletes obsolete files newest first, so a crash may
    /// leave older ones, but it keeps the current file until a newer one exists. A file lost between two others leaves
    /// a gap in a shard's log, which readers detect.
    fn check_lengths(&self, directory: &Path, stored: &Lengths) -> Result<(), StoreError> {
        let newest = stored.keys().next_back().copied().unwrap_or(0);
        for (number, durable) in &self.lengths {
            let length = stored.get(number).copied();
            let may_be_gone = *durable == 0 || *number < newest;
            let is_whole = length.map_or(may_be_gone, |length| length >= *durable);
            if !is_whole {
                let path = wal_path(directory, *number);
                let found = length.map_or("the file is missing".to_owned(), |length| {
                    format!("the file has {length}")
                });
                return Err(StoreError::Corrupted(format!(
                    "the write-ahead log \"{}\" is truncated: {durable} bytes were durable, but {found}",
                    path.display()
                )));
            }
        }
        Ok(())
    }

    fn read(directory: &Path) -> Result<Option<Self>, StoreError> {
        let path = directory.join(NOTE_FILE);
        match std::fs::read(&path) {
            Ok(bytes) => Self::decode(&bytes).map(Some).ok_or_else(|| {
                let path = path.display();
                match record::unseal(NOTE_FILE.as_bytes(), &bytes) {
                    Some([format, ..]) if *format > FORMAT => StoreError::Incompatible(format!(
                        "the database was written by another version of Rotabase and must be \
                             opened with that version: \"{path}\" has format {format}, \
                             and this version reads formats up to {FORMAT}"
                    )),
                    _ => StoreError::Corrupted(format!(
                        "could not read \"{path}\", which records the length of the \
                         write-ahead log"
                    )),
                }
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(StoreError::of_file(&path, &error)),
        }
    }

    /// Replaces the `DURABLE` file atomically. A crash leaves the previous file, which is still valid.
    fn write(&self, directory: &Path) -> Result<(), StoreError> {
        let (path, draft) = (directory.join(NOTE_FILE), directory.join(NEXT_NOTE_FILE));
        replace_file(&path, &draft, ORDINARY_FILE_MODE, &self.encode(), File::sync_data)
            .map_err(|error| StoreError::of_file(&draft, &error))
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![self.format, u8::from(self.is_flushed)];
        for (number, length) in &self.lengths {
            bytes.extend(number.to_be_bytes());
            bytes.extend(length.to_be_bytes());
        }
        record::seal(NOTE_FILE.as_bytes(), &mut bytes);
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let content = record::unseal(NOTE_FILE.as_bytes(), bytes)?;
        let [format @ OLDEST_FORMAT..=FORMAT, is_flushed, pairs @ ..] = content else {
            return None;
        };
        let (pairs, []) = pairs.as_chunks::<16>() else { return None };
        let number = |pair: &[u8]| pair.try_into().map(u64::from_be_bytes).ok();
        let lengths = pairs.iter().map(|pair| Some((number(&pair[..8])?, number(&pair[8..])?)));
        Some(Self {
            lengths: lengths.collect::<Option<_>>()?,
            is_flushed: *is_flushed == 1,
            format: *format,
        })
    }
}

/// The result of checking the records of a WAL file.
struct WalScan {
    /// The end offset of the last complete record.
    bytes: u64,
    /// Whether a valid fragment follows an invalid one.
    has_more: bool,
}

impl WalScan {
    fn of(path: &Path) -> Result<Self, StoreError> {
        let mut file = File::open(path).map_err(|error| StoreError::of_file(path, &error))?;
        let mut readable = Self { bytes: 0, has_more: false };
        let mut start = 0;
        let mut block = Vec::with_capacity(BLOCK_BYTES);
        let mut is_broken = false;
        loop {
            block.clear();
            let limit = u64::try_from(BLOCK_BYTES).expect("small");
            let read = Read::by_ref(&mut file).take(limit).read_to_end(&mut block);
            if read.map_err(|error| StoreError::of_file(path, &error))? == 0 {
                return Ok(readable);
            }
            if is_broken {
                readable.has_more |= piece(&block).is_some();
            } else {
                is_broken = !readable.read_block(&block, start);
            }
            start += u64::try_from(block.len()).expect("small");
        }
    }

    /// Reads the fragments of the block at file offset `start`. Returns false if one is invalid.
    fn read_block(&mut self, block: &[u8], start: u64) -> bool {
        let mut at = 0;
        while block.len() - at >= HEADER_BYTES {
            let Some(Fragment { bytes, ends_record }) = piece(&block[at..]) else {
                self.has_more = (at + 1..block.len()).any(|next| piece(&block[next..]).is_some());
                return false;
            };
            at += bytes;
            if ends_record {
                self.bytes = start + u64::try_from(at).expect("small");
            }
        }
        // The rest of the block is too short for a fragment, and RocksDB pads it with zeros.
        let rest = &block[at..];
        if self.bytes == start + u64::try_from(at).expect("small") && rest.iter().all(|it| *it == 0)
        {
            self.bytes += u64::try_from(rest.len()).expect("small");
        }
        true
    }
}

/// A fragment of a WAL record, or an unfragmented record.
struct Fragment {
    bytes: usize,
    ends_record: bool,
}

/// Parses the fragment at the start of `bytes`. Returns `None` if it is incomplete or corrupt.
fn piece(bytes: &[u8]) -> Option<Fragment> {
    let (header, _) = bytes.split_first_chunk::<HEADER_BYTES>()?;
    let [c0, c1, c2, c3, l0, l1, kind] = *header;
    let header_bytes = match kind {
        1..=4 | 9 | 10 | 130 => HEADER_BYTES,
        5..=8 | 11 | 131 => NUMBERED_HEADER_BYTES,
        _ => return None,
    };
    let length = header_bytes + usize::from(u16::from_le_bytes([l0, l1]));
    let sealed = bytes.get(HEADER_BYTES - 1..length)?;
    let checksum = crc32c::crc32c(sealed).rotate_right(15).wrapping_add(0xa282_ead8);
    let ends_record = !matches!(kind, 2 | 3 | 6 | 7);
    (checksum == u32::from_le_bytes([c0, c1, c2, c3]))
        .then_some(Fragment { bytes: length, ends_record })
}

/// Returns whether a WAL file starts with zeros. After a truncation, RocksDB continues to write at its former offset.
fn starts_with_hole(path: &Path) -> bool {
    let mut header = [0; HEADER_BYTES];
    let read = File::open(path).and_then(|mut file| file.read_exact(&mut header));
    read.is_ok() && header == [0; HEADER_BYTES]
}

fn wal_path(directory: &Path, number: u64) -> PathBuf {
    directory.join(format!("{number:06}.log"))
}

fn lengths(directory: &Path) -> Result<Lengths, StoreError> {
    let entries = match std::fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Lengths::new()),
        entries => entries.map_err(|error| StoreError::of_file(directory, &error))?,
    };
    let mut lengths = Lengths::new();
    for entry in entries {
        let entry = entry.map_err(|error| StoreError::of_file(directory, &error))?;
        let name = entry.file_name();
        let number = name.to_str().and_then(|name| name.strip_suffix(".log"));
        let Some(number) = number.and_then(|number| number.parse().ok()) else { continue };
        match entry.metadata() {
            Ok(metadata) => lengths.insert(number, metadata.len()),
            // RocksDB deleted the file after it was listed.
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(StoreError::of_file(&entry.path(), &error)),
        };
    }
    Ok(lengths)
}

fn cut(path: &Path, bytes: u64) -> Result<(), StoreError> {
    let cut = || {
        let file = OpenOptions::new().write(true).open(path)?;
        file.set_len(bytes)?;
        file.sync_all()
    };
    cut().map_err(|error| StoreError::of_file(path, &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_obsolete_wal_files_may_be_missing_after_a_crash() {
        let noted = DurableLengths {
            lengths: [(95, 7), (96, 7), (97, 7)].into(),
            ..DurableLengths::default()
        };
        let opens = |stored: &[(u64, u64)]| {
            noted.check_lengths(Path::new(""), &stored.iter().copied().collect()).is_ok()
        };
        assert!(opens(&[(95, 7), (96, 7), (97, 9)]));
        assert!(opens(&[(95, 7), (98, 0)]), "of three, two are deleted");
        assert!(opens(&[(98, 0)]));
        assert!(!opens(&[(95, 7), (96, 7)]), "the newest is lost");
        assert!(!opens(&[(95, 7), (96, 7), (97, 6)]), "the newest is shorter");
        assert!(!opens(&[]));
    }
}
