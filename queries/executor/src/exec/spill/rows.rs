//! Unsorted spill files: sequential row files, hash partitions and a store of batches.
//!
//! When an operator's hash table is full, it spills the rows that it cannot process yet into partitions by key hash.
//! Rows with equal keys land in the same partition, so each partition can be processed independently. A partition that
//! still does not fit is repartitioned with a different hash seed, up to [`DEPTH_MAX`] times.

use std::fs::File;
use std::io::{BufReader, BufWriter, Seek, SeekFrom, Write};
use std::sync::Arc;

use rotabase_projection::memory::DiskShare;
use rotabase_values::Datum;
use rotabase_values::error::Result;
use rotabase_values::size::heap_bytes;

use crate::exec::environment::Env;
use crate::exec::spill::{codec, failed, temporary_file};
use crate::exec::{BATCH_BYTES_MAX, BATCH_ROWS, Batch};

/// The number of partitions per level.
const PARTS: usize = 16;

/// The maximum number of times that a partition is repartitioned.
pub(crate) const DEPTH_MAX: usize = 5;

/// The I/O buffer size for each file.
const BUFFER_BYTES: usize = 32 << 10;

/// A temporary file that rows are appended to.
pub(crate) struct RowFile {
    output: BufWriter<File>,
    bytes: Vec<u8>,
    rows: u64,
    share: DiskShare,
}

/// Reads the rows of a finished [`RowFile`] in order.
pub(crate) struct RowReader {
    input: BufReader<File>,
    rows: u64,
    width: usize,
    /// The file's share of the disk budget, released when the reader is dropped.
    _share: DiskShare,
}

impl RowFile {
    /// Creates an empty temporary file.
    pub(crate) fn create(env: &Env<'_>) -> Result<Self> {
        Self::with_buffer(BUFFER_BYTES, env)
    }

    /// Like [`RowFile::create`], with an I/O buffer of the given size for writing and then for reading.
    pub(super) fn with_buffer(bytes: usize, env: &Env<'_>) -> Result<Self> {
        let output = BufWriter::with_capacity(bytes, temporary_file(env)?);
        Ok(Self { output, bytes: Vec::new(), rows: 0, share: env.statement.disk_share() })
    }

    /// Appends a row.
    pub(crate) fn push<'r>(&mut self, row: impl IntoIterator<Item = &'r Datum>) -> Result<()> {
        self.bytes.clear();
        for value in row {
            codec::write(value, &mut self.bytes);
        }
        self.share.grow(self.bytes.len())?;
        self.rows += 1;
        self.output.write_all(&self.bytes).map_err(|error| failed(&error))
    }

    /// Flushes the file and returns a reader positioned at its start.
    pub(crate) fn into_reader(self, width: usize) -> Result<RowReader> {
        let buffer_bytes = self.output.capacity();
        let mut file = self.output.into_inner().map_err(|error| failed(error.error()))?;
        file.seek(SeekFrom::Start(0)).map_err(|error| failed(&error))?;
        let input = BufReader::with_capacity(buffer_bytes, file);
        Ok(RowReader { input, rows: self.rows, width, _share: self.share })
    }
}

impl RowReader {
    /// Returns the next batch, or `None` at the end of the file.
    pub(crate) fn next(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        env.check()?;
        let (mut rows, mut bytes) = (0, 0);
        let mut values = Vec::new();
        while rows < BATCH_ROWS && bytes < BATCH_BYTES_MAX && self.next_row(&mut values)? {
            bytes += values[rows * self.width..].iter().map(heap_bytes).sum::<usize>();
            rows += 1;
        }
        Ok((rows > 0).then_some(Batch { width: self.width, rows, values }))
    }

    /// Appends the next row to `out`. Returns `false` at the end of the file.
    pub(super) fn next_row(&mut self, out: &mut Vec<Datum>) -> Result<bool> {
        if self.rows == 0 {
            return Ok(false);
        }
        self.rows -= 1;
        codec::read(&mut self.input, self.width, out).map(|()| true)
    }
}

/// Writes rows into partition files by hash.
pub(crate) struct SpillPartitioner {
    files: Vec<Option<RowFile>>,
    width: usize,
    depth: usize,
}

/// A finished partition, and the number of times that its rows have been partitioned.
pub(crate) struct SpillPartition {
    pub(crate) reader: RowReader,
    pub(crate) depth: usize,
}

impl SpillPartitioner {
    /// Creates empty partitions for rows that have already been partitioned `depth` times.
    pub(crate) fn new(width: usize, depth: usize) -> Self {
        Self { files: (0..PARTS).map(|_| None).collect(), width, depth }
    }

    /// Appends a row to the partition for `hash`.
    pub(crate) fn push(&mut self, hash: u64, row: &[Datum], env: &Env<'_>) -> Result<()> {
        let file = &mut self.files[part_of(hash, self.depth)];
        match file {
            Some(file) => file.push(row),
            None => file.insert(RowFile::create(env)?).push(row),
        }
    }

    /// Finishes writing and returns the partitions in order, with `None` for empty ones.
    pub(crate) fn finish(self) -> Result<Vec<Option<SpillPartition>>> {
        let (width, depth) = (self.width, self.depth + 1);
        let part = |file: RowFile| Ok(SpillPartition { reader: file.into_reader(width)?, depth });
        self.files.into_iter().map(|file| file.map(part).transpose()).collect()
    }
}

/// Returns the partition for a hash. The result is seeded with `depth`, so that repartitioning separates the rows.
fn part_of(hash: u64, depth: usize) -> usize {
    let seed = u64::try_from(depth).unwrap_or(0).wrapping_add(1);
    let mut mixed = hash.wrapping_add(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15));
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    usize::try_from(mixed >> 60).unwrap_or(0) % PARTS
}

/// Returns whether an operator may spill rows that have already been partitioned `depth` times.
pub(crate) fn can_spill(env: &Env<'_>, depth: usize) -> bool {
    depth <= DEPTH_MAX && env.statement.context.resources.spill_directory.is_some()
}

/// An append-only list of batches with random access. Once memory runs out, all later batches go to a temporary file.
#[derive(Default)]
pub(crate) struct BatchStore {
    kept: Vec<Batch>,
    stored: Option<Stored>,
}

struct Stored {
    file: File,
    /// The file offset and row count of each batch.
    places: Vec<(u64, usize)>,
    end: u64,
    share: DiskShare,
}

impl BatchStore {
    /// The number of batches.
    pub(crate) fn len(&self) -> usize {
        self.kept.len() + self.stored.as_ref().map_or(0, |stored| stored.places.len())
    }

    /// Appends a batch. `fits` is true if the caller has reserved memory for it. Once one batch has gone to the file,
    /// later ones go there regardless of `fits`.
    pub(crate) fn push(&mut self, batch: Batch, fits: bool, env: &Env<'_>) -> Result<()> {
        if fits && self.stored.is_none() {
            self.kept.push(batch);
            return Ok(());
        }
        let stored = match &mut self.stored {
            Some(stored) => stored,
            None => self.stored.insert(Stored {
                file: temporary_file(env)?,
                places: Vec::new(),
                end: 0,
                share: env.statement.disk_share(),
            }),
        };
        stored.push(&batch)
    }

    /// Removes all batches.
    pub(crate) fn clear(&mut self) {
        self.kept.clear();
        self.stored = None;
    }

    /// Returns a copy of batch `number`, or `None` if it does not exist.
    pub(crate) fn get(&mut self, number: usize, width: usize) -> Result<Option<Batch>> {
        if let Some(batch) = self.kept.get(number) {
            return Ok(Some(batch.clone()));
        }
        let Some(stored) = &mut self.stored else { return Ok(None) };
        stored.get(number - self.kept.len(), width)
    }
}

impl Stored {
    fn push(&mut self, batch: &Batch) -> Result<()> {
        let mut bytes = Vec::new();
        for value in &batch.values {
            codec::write(value, &mut bytes);
        }
        self.share.grow(bytes.len())?;
        self.file.seek(SeekFrom::Start(self.end)).map_err(|error| failed(&error))?;
        self.file.write_all(&bytes).map_err(|error| failed(&error))?;
        self.places.push((self.end, batch.rows));
        self.end += u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        Ok(())
    }

    fn get(&mut self, number: usize, width: usize) -> Result<Option<Batch>> {
        let Some((start, rows)) = self.places.get(number).copied() else { return Ok(None) };
        self.file.seek(SeekFrom::Start(start)).map_err(|error| failed(&error))?;
        let mut input = BufReader::with_capacity(BUFFER_BYTES, &self.file);
        let mut values = Vec::with_capacity(rows * width);
        codec::read(&mut input, rows * width, &mut values)?;
        Ok(Some(Batch { width, rows, values }))
    }
}

/// Batches that several operators read.
pub(crate) type SharedBatches = Arc<parking_lot::Mutex<BatchStore>>;
