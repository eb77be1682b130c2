//! What has happened to each leg, rotation, airplane and airport: where its events stand in the log.
//!
//! It serves people (`leg_history` and its kin) and the past: the events of a subject up to an instant say what the
//! subject was then, so they are its row versions. What the events of other aggregates have to do with it (violations,
//! numbers of legs) is not kept, because it would depend on the order in which shards were folded.
//!
//! # The rows
//!
//! - For each event a [`Row`] without a value, by subject, timestamp, shard and position. The order of keys is the
//!   order in which one aggregate's events happened.
//! - For legs' events in a rotation a row below the rotation too: one for as many as follow each other in an entry.
//! - The *changes*: each entry by its timestamp. They say what is to be put back to see an instant, for as long as the
//!   [`Retention`] says, and who has stored what together ([`Change`]).
//!
//! [`Historian`] writes them in the batch of the fold. The events themselves are in the log and nowhere else:
//! [`read`](mod@read) fetches those of many rows together, and [`state`] folds them.

mod change;
pub(crate) mod read;
mod row;
pub(crate) mod state;
mod subject;
mod transactions;
mod verify;
mod write;

pub use change::Change;
pub(crate) use change::between;
pub(crate) use read::Record;
pub(crate) use row::{EventPlace, Row, of_legs};
pub(crate) use subject::Subject;
pub use transactions::Touched;
pub(crate) use verify::verify;
pub use write::Retention;
pub(crate) use write::{Historian, changes_after, read_kept_after};
