//! Buffers COPY input: in memory while it is small, and otherwise in a temporary file.

use std::fs::File;
use std::io::{Cursor, Read, Seek, SeekFrom, Write};
use std::sync::Arc;

use bytes::Bytes;
use rotabase_engine::db::DiskReserve;
use rotabase_queries::error::{Result, SqlError, bail};
use rotabase_raft::offload;
use rotabase_sheets::Seekable;
use tempfile::NamedTempFile;

/// The maximum number of input bytes kept in memory. Longer input goes to a file.
pub(crate) const SPOOL_MEMORY_MAX: usize = 4 << 20;

/// The maximum input size of one COPY.
pub(crate) const SPOOL_BYTES_MAX: u64 = 1 << 40;

/// The input of a COPY that is still being received.
#[derive(Debug, Default)]
pub(crate) struct Spool {
    /// The disk space that must stay free.
    reserve: Option<Arc<DiskReserve>>,
    memory: Vec<u8>,
    file: Option<File>,
    bytes: u64,
}

/// The complete input of a COPY, which can be read repeatedly.
#[derive(Debug)]
pub(crate) struct Spooled {
    memory: Bytes,
    file: Option<File>,
}

impl Spool {
    /// Creates a spool that fails instead of using the reserved disk space.
    pub(crate) fn sparing(reserve: Option<Arc<DiskReserve>>) -> Self {
        Self { reserve, ..Self::default() }
    }

    /// Appends a chunk of input.
    pub(crate) fn write(&mut self, data: &[u8]) -> Result<()> {
        self.bytes += u64::try_from(data.len()).unwrap_or(u64::MAX);
        if self.bytes > SPOOL_BYTES_MAX {
            bail!(
                PROGRAM_LIMIT_EXCEEDED,
                "COPY input exceeds the limit of {SPOOL_BYTES_MAX} bytes"
            );
        }
        self.memory.extend_from_slice(data);
        if self.memory.len() > SPOOL_MEMORY_MAX {
            offload::run(|| self.flush()).map_err(|error| disk_error(&error))?;
        }
        Ok(())
    }

    /// Returns the number of bytes received so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Ends the input and makes it readable.
    pub(crate) fn complete(mut self) -> Result<Spooled> {
        if self.file.is_some() {
            offload::run(|| self.flush()).map_err(|error| disk_error(&error))?;
        }
        Ok(Spooled { memory: self.memory.into(), file: self.file })
    }

    fn flush(&mut self) -> std::io::Result<()> {
        if self.reserve.as_ref().is_some_and(|reserve| reserve.is_full()) {
            return Err(std::io::ErrorKind::StorageFull.into());
        }
        let file = match &mut self.file {
            Some(file) => file,
            // `into_file` unlinks the file. `tempfile::tempfile` would create it readable for others.
            None => self.file.insert(NamedTempFile::new()?.into_file()),
        };
        file.write_all(&self.memory)?;
        self.memory.clear();
        Ok(())
    }
}

impl Spooled {
    /// Returns a reader at the start of the input. Readers share the file offset, so any earlier reader must have
    /// finished.
    pub(crate) fn reader(&self) -> Result<Box<dyn Seekable + Send>> {
        let Some(file) = &self.file else { return Ok(Box::new(Cursor::new(self.memory.clone()))) };
        let begun = file.try_clone().and_then(|mut file| {
            file.seek(SeekFrom::Start(0))?;
            Ok(file)
        });
        Ok(Box::new(begun.map_err(|error| disk_error(&error))?))
    }
}

/// Reads up to `bytes_max` bytes from the start of `input`.
pub(crate) fn read_head(input: impl Read, bytes_max: usize) -> Result<Vec<u8>> {
    let mut head = Vec::new();
    let limit = u64::try_from(bytes_max).unwrap_or(u64::MAX);
    input.take(limit).read_to_end(&mut head).map_err(|error| disk_error(&error))?;
    Ok(head)
}

pub(crate) fn disk_error(error: &std::io::Error) -> SqlError {
    SqlError::from_file_error("could not spool COPY data", error)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn the_file_is_unlinked_and_private() {
        let mut spool = Spool::default();
        spool.write(&vec![0; SPOOL_MEMORY_MAX + 1]).unwrap();
        let metadata = spool.file.unwrap().metadata().unwrap();
        assert_eq!((metadata.nlink(), metadata.mode() & 0o777), (0, 0o600));
    }

    #[test]
    fn input_round_trips_through_memory_and_file() {
        for size in [10, SPOOL_MEMORY_MAX + 10] {
            let mut spool = Spool::default();
            let piece: Vec<u8> = (0..=255).cycle().take(size).collect();
            spool.write(&piece).expect("room");
            spool.write(b"end").expect("room");
            let spooled = spool.complete().expect("readable");
            for _ in 0..2 {
                let mut read = Vec::new();
                spooled.reader().expect("readable").read_to_end(&mut read).expect("readable");
                assert_eq!(read.len(), size + 3);
                assert!(read.starts_with(&piece) && read.ends_with(b"end"));
            }
        }
    }
}
