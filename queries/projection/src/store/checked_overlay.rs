//! An overlay whose owner can stop the fold when the changes need too much memory. A few events can change millions of
//! violations, so a check between events would come too late.

use rotabase_engine::db::StoreError;
use rotabase_values::error::SqlError;

use super::overlay::Overlay;
use crate::layout::key::Key;
use crate::layout::rows::{Direction, Range, ReadRows, Result, Visitor, WriteRows};

/// The growth of the changes between two checks, in bytes.
const CHECK_INTERVAL_BYTES: usize = 1 << 20;

/// Receives the bytes by which an overlay has grown so far, and returns whether the fold may continue.
pub type GrowthCheck<'c> = &'c mut dyn FnMut(usize) -> bool;

/// An overlay that reports its growth.
pub(crate) struct CheckedOverlay<'c, B> {
    pub(crate) overlay: Overlay<B>,
    check: GrowthCheck<'c>,
    initial_bytes: usize,
    checked_growth: usize,
}

impl<'c, B> CheckedOverlay<'c, B> {
    pub(crate) fn new(overlay: Overlay<B>, check: GrowthCheck<'c>) -> Self {
        Self { initial_bytes: overlay.pending.bytes(), overlay, check, checked_growth: 0 }
    }
}

/// Runs `work` with a check that calls `charge`. If `charge` fails, returns its error.
pub fn charging_growth<T>(
    mut charge: impl FnMut(usize) -> Result<(), SqlError>,
    work: impl FnOnce(GrowthCheck<'_>) -> Result<T>,
) -> Result<T, SqlError> {
    let mut charged = Ok(());
    let result = work(&mut |bytes| {
        charged = charge(bytes);
        charged.is_ok()
    });
    charged?;
    Ok(result?)
}

impl<B: ReadRows> ReadRows for CheckedOverlay<'_, B> {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        self.overlay.get(key, read)
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        self.overlay.visit(range, direction, visitor)
    }
}

impl<B: ReadRows> WriteRows for CheckedOverlay<'_, B> {
    fn put(&mut self, key: Key, value: &[u8]) {
        self.overlay.put(key, value);
    }

    fn delete(&mut self, key: Key) {
        self.overlay.delete(key);
    }

    fn limit_memory(&mut self) -> Result<()> {
        let growth = self.overlay.pending.bytes() - self.initial_bytes;
        if growth < self.checked_growth + CHECK_INTERVAL_BYTES {
            return Ok(());
        }
        self.checked_growth = growth;
        if (self.check)(growth) {
            return Ok(());
        }
        // The owner of the check replaces this error with its reason.
        Err(StoreError::Io("in-memory changes exceed their limit".to_owned()))
    }
}
