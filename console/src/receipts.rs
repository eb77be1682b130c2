//! Idempotency records for `/api/change`. A browser that got no response resends the change with the same key. The
//! change must not apply twice: a delay of 10 minutes must not become 20.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

/// The number of recent idempotency keys kept per login.
const RECEIPTS_MAX: usize = 64;

/// The maximum length of an idempotency key.
pub(crate) const KEY_BYTES_MAX: usize = 64;

/// The correlation id and start time of a change's first attempt, if there was one. The request that runs the change
/// holds the lock.
pub(crate) type Receipt = Arc<tokio::sync::Mutex<Option<(String, Instant)>>>;

/// The receipts of one login with their keys, oldest first.
#[derive(Default)]
pub(crate) struct Receipts(Mutex<VecDeque<(String, Receipt)>>);

impl Receipts {
    /// Returns the receipt for `key`, creating an empty one if the key is new.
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
