//! The changes that a browser has sent. It sends a change again whose answer was lost, under the same key, and "10 minutes
//! later" must not become 20.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

/// The changes of a login that are known again.
const RECEIPTS_MAX: usize = 64;

/// The longest key.
pub(crate) const KEY_BYTES_MAX: usize = 64;

/// The correlation id under which a change was begun, and when, if it was. Whoever makes the change holds the lock.
pub(crate) type Receipt = Arc<tokio::sync::Mutex<Option<(String, Instant)>>>;

/// Receipts by the keys of their changes, the oldest first.
#[derive(Default)]
pub(crate) struct Receipts(Mutex<VecDeque<(String, Receipt)>>);

impl Receipts {
    /// The receipt of a change, which is empty the first time.
    pub(crate) fn of(&self, key: &str) -> Receipt {
        let mut all = self.0.lock();
        if let Some((_, receipt)) = all.iter().find(|(other, _)| other == key) {
            return Arc::clone(receipt);
        }
        if all.len() >= RECEIPTS_MAX {
            all.pop_front();
        }
        let receipt = Receipt::default();
        all.push_back((key.to_owned(), Arc::clone(&receipt)));
        receipt
    }
}
