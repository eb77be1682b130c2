//! Ties open storage to its directory instead of to a path.
//!
//! RocksDB creates and deletes its files by path for as long as it is open. If an operator moves the directory aside
//! and creates another database in its place, those operations would corrupt both. RocksDB therefore gets a path that
//! leads through an open descriptor of the directory. Only Linux has such paths, so on other systems only
//! [`OpenDirectory::check_in_place`] protects the two databases.

use std::fs::{File, Metadata};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The directory in which Linux has a link for each open descriptor of this process.
const DESCRIPTORS: &str = "/proc/self/fd/";

/// Identifies a file or directory under any of its paths. The system reuses no id of a file that is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileId {
    device: u64,
    inode: u64,
}

impl FileId {
    fn of(metadata: &Metadata) -> Self {
        Self { device: metadata.dev(), inode: metadata.ino() }
    }

    /// Returns the id of the file at `path`, or `None` if the path leads nowhere.
    pub(crate) fn at(path: &Path) -> io::Result<Option<Self>> {
        match path.metadata() {
            Ok(metadata) => Ok(Some(Self::of(&metadata))),
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

/// An open descriptor of a directory, and the path at which the directory was opened.
#[derive(Debug)]
pub struct OpenDirectory {
    opened_at: PathBuf,
    stable_path: PathBuf,
    id: FileId,
    descriptor: File,
}

impl OpenDirectory {
    /// Opens an existing directory.
    pub fn open(path: &Path) -> io::Result<Self> {
        // Joining makes an empty path name the working directory.
        let opened_at = std::path::absolute(Path::new(".").join(path))?;
        let descriptor = File::open(&opened_at)?;
        let id = FileId::of(&descriptor.metadata()?);
        let link = PathBuf::from(format!("{DESCRIPTORS}{}", descriptor.as_raw_fd()));
        let has_link = FileId::at(&link).is_ok_and(|linked| linked == Some(id));
        let stable_path = if has_link { link } else { opened_at.clone() };
        Ok(Self { opened_at, stable_path, id, descriptor })
    }

    /// Returns a path that leads to this directory even after a move. It is valid only until `self` is dropped.
    pub fn stable_path(&self) -> &Path {
        &self.stable_path
    }

    pub(crate) fn opened_at(&self) -> &Path {
        &self.opened_at
    }

    pub(crate) fn descriptor(&self) -> &File {
        &self.descriptor
    }

    pub(crate) fn id(&self) -> FileId {
        self.id
    }

    /// Fails if the path at which the directory was opened no longer leads to it.
    pub fn check_in_place(&self) -> io::Result<()> {
        if FileId::at(&self.opened_at)? == Some(self.id) {
            return Ok(());
        }
        Err(io::Error::other("the directory was moved or deleted while the database was open"))
    }

    /// Makes the creation and renaming of the directory's files durable.
    pub fn sync(&self) -> io::Result<()> {
        self.descriptor.sync_all()
    }
}

/// Replaces the stable paths in a path or in a message of RocksDB with paths that an operator can use. Their
/// directories must still be open.
pub(super) fn with_real_paths(text: &str) -> String {
    let mut pieces = text.split(DESCRIPTORS);
    let mut replaced = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let digits = piece.bytes().take_while(u8::is_ascii_digit).count();
        let (descriptor, rest) = piece.split_at(digits);
        let link = Path::new(DESCRIPTORS).join(descriptor);
        replaced.push_str(&link.read_link().unwrap_or(link).to_string_lossy());
        replaced.push_str(rest);
    }
    replaced
}
