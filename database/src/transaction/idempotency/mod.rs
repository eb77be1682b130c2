//! Idempotency keys: at most one transaction commits per role and value of `rotabase.idempotency_key`.
//!
//! The key is stored in the metadata of the transaction's events, and the projections index it. It is therefore as
//! durable as the log.
//!
//! | Module | Purpose |
//! | --- | --- |
//! | [`crate::transaction::unique_keys`] | Checks the key before a commit. Uniqueness depends only on this step. |
//! | [`lookup`] | Finds the change that used a key, on a full node or on behalf of a write node |
//! | [`statements`] | Reports a used key for a retry that fails or changes nothing, and clears the setting |
//!
//! An event per key would make most keyed writes need two-phase commit. Only a write that changes nothing stores one,
//! because its retry might find something to change. An entry without events would not do, because the feed and
//! recovery identify a transaction by its events. A failed retry also looks its key up, because the first attempt may
//! have caused the failure.
//!
//! Retention applies at the lookup, so the index depends only on the log. The setting lasts until its transaction ends,
//! or a duplicate could roll back to a savepoint and commit without it. A rollback undoes its `SET`, or a pool would
//! pass it to another request.

pub(crate) mod lookup;
pub(crate) mod statements;
