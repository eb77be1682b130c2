//! Distributes a statement's events over one or more log entries.

use rotabase_engine::entry::{EntryBuilder, EntryError, Metadata};
use rotabase_engine::threshold::Threshold;

/// Adds events to an entry, given the index of their metadata in it.
type PushEvents<'p> = dyn FnMut(&mut EntryBuilder, u16) -> Result<(), EntryError> + 'p;

/// A destination for a statement's events.
pub(crate) trait EntrySink {
    /// Calls `push` to add one request's events, which must all go into the same entry.
    fn push(&mut self, metadata: &Metadata, push: &mut PushEvents<'_>) -> Result<(), EntryError>;
}

/// A single entry, which must hold all events.
impl EntrySink for EntryBuilder {
    fn push(&mut self, metadata: &Metadata, push: &mut PushEvents<'_>) -> Result<(), EntryError> {
        let metadata = self.metadata(metadata)?;
        push(self, metadata)
    }
}

/// An event sink that starts a new entry whenever the current one is full. It belongs to one statement, so all its events
/// have the same metadata.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    full: Vec<EntryBuilder>,
    open: EntryBuilder,
    bytes: usize,
}

/// The size at which a large statement starts a new entry. It keeps other statements from waiting long, and lets the
/// projections apply one entry of every shard in a single batch.
const LONG_STATEMENT_ENTRY_BYTES: Threshold = Threshold::new(256 << 10, 64);

impl Entries {
    /// Returns the total size of the entries.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes + self.open.bytes()
    }

    /// Returns the number of non-empty entries.
    pub(crate) fn count(&self) -> usize {
        self.full.len() + usize::from(!self.open.is_empty())
    }

    /// Removes and returns the full entries.
    pub(crate) fn take_full(&mut self) -> Vec<EntryBuilder> {
        self.bytes = 0;
        std::mem::take(&mut self.full)
    }

    /// Returns the non-empty entries, in order.
    pub(crate) fn into_entries(mut self) -> Vec<EntryBuilder> {
        self.close();
        self.full
    }

    pub(super) fn close(&mut self) {
        if !self.open.is_empty() {
            self.bytes += self.open.bytes();
            self.full.push(std::mem::take(&mut self.open));
        }
    }
}

impl EntrySink for Entries {
    fn push(&mut self, metadata: &Metadata, push: &mut PushEvents<'_>) -> Result<(), EntryError> {
        if self.open.bytes() >= LONG_STATEMENT_ENTRY_BYTES.get() {
            self.close();
        }
        if self.open.is_empty() {
            return EntrySink::push(&mut self.open, metadata, push);
        }
        let mark = self.open.mark();
        match push(&mut self.open, 0) {
            Err(EntryError::Full) => {
                self.open.rollback(mark);
                self.close();
                EntrySink::push(&mut self.open, metadata, push)
            }
            pushed => pushed,
        }
    }
}
