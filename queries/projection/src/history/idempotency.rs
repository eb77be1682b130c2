//! The index of idempotency keys, which finds the transactions that a role has committed under a key.
//!
//! Each use of a key has its own row, so the rows do not depend on the order in which shards are applied. The index is
//! never pruned. The caller decides whether a use is too old to count.

use rotabase_engine::entry::{Metadata, idempotency_key_hash};
use rotabase_engine::env::Timestamp;
use uuid::Uuid;

use crate::layout::key::{Key, table};
use crate::layout::row::Fields;
use crate::layout::rows::{Direction, Range, ReadRows, Result, WriteRows, break_if};

/// An idempotency key together with the role in whose namespace it is unique.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdempotencyKey {
    /// The role that makes the change.
    pub role: String,
    /// The value of `rotabase.idempotency_key`.
    pub key: String,
}

/// A committed transaction that has an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyUse {
    /// The transaction id.
    pub change: Uuid,
    /// The timestamp of the transaction's events.
    pub timestamp: Timestamp,
}

impl IdempotencyKey {
    /// Returns the key of a transaction, if it has one.
    pub fn of(metadata: &Metadata) -> Option<Self> {
        let key = metadata.idempotency_key.clone()?;
        Some(Self { role: metadata.user.clone(), key })
    }

    /// Returns the hash that selects the key lock, and by which a leader remembers the key.
    pub fn lock_hash(&self) -> u128 {
        idempotency_key_hash(&self.role, &self.key)
    }
}

fn prefix(role: &str, key: &str) -> Key {
    Key::table(table::IDEMPOTENCY_KEYS).text(role).text(key)
}

/// Indexes a transaction's key, if it has one. All entries of a transaction write the same row.
pub(super) fn note(rows: &mut impl WriteRows, metadata: &Metadata, timestamp: Timestamp) {
    if let (Some(key), Some(change)) = (&metadata.idempotency_key, metadata.transaction) {
        rows.put(prefix(&metadata.user, key).uint8(timestamp.0).uuid(change), &[]);
    }
}

/// Returns up to `limit` transactions that used a key, newest first.
pub(super) fn uses(
    rows: &impl ReadRows,
    key: &IdempotencyKey,
    limit: usize,
) -> Result<Vec<KeyUse>> {
    let prefix = prefix(&key.role, &key.key);
    let start = prefix.len();
    let mut uses = Vec::new();
    rows.visit(&Range::prefix(prefix), Direction::Backward, &mut |row, _| {
        let mut fields = Fields(&row[start..]);
        uses.push(KeyUse { timestamp: Timestamp(fields.uint8()?), change: fields.uuid()? });
        Ok(break_if(uses.len() >= limit))
    })?;
    Ok(uses)
}
