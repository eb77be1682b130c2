//! COPY: many rows in or out, in PostgreSQL's formats or as SSIM.
//!
//! # In
//!
//! Input is spooled as it comes ([`spool`]). When the client is done, a thread reads it from the beginning and
//! turns records into commands ([`input`]), while the session decides them, chunk by chunk. Nothing is stored
//! until all of it has been decided: bad input anywhere leaves nothing behind, and a slow client holds nothing
//! that others could wait for.
//!
//! # Out
//!
//! Rows are encoded a batch at a time as the client takes them ([`output`]). The rows of a subscription have no end
//! ([`subscribe`]).

mod airplane_rotations;
mod binary;
mod copy_in;
mod encoding;
mod existing;
mod heading;
pub(crate) mod input;
pub(crate) mod output;
pub(crate) mod progress;
mod record;
mod remarks;
mod rotation_names;
mod rotations;
pub(crate) mod spool;
mod ssim;
mod store;
mod table;

pub(crate) use copy_in::{CopyIn, copy_from, finish_copy, store_planned};
pub(crate) use input::Output;
pub(crate) use output::copy_to;
pub(crate) use progress::{Entry, Progress};
pub(crate) use remarks::ground_times_given;
