//! Idempotency keys: at most one transaction commits per role and value of `rotabase.idempotency_key`.
//!
//! The key is stored in the metadata of the transaction's events, and the projections index it. It is therefore as
//! durable as the log.
//!
//! | Module | Purpose |
//! | --- | --- |
//! | [`crate::transaction::unique_keys`] | Locks and looks up the key before a commit. Uniqueness depends only on this step. |
//! | [`lookup`] | Finds the change that used a key, on a full node or on behalf of a write node |
//! | [`statements`] | Reports a used key for a retry that fails or changes nothing, and clears the setting |

pub(crate) mod lookup;
pub(crate) mod statements;
