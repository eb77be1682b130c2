//! Tests of values through their public API. They share a binary, so that the crate is linked only once.

#![allow(clippy::unwrap_used, reason = "a test may unwrap")]

mod cancellation;
mod forms;
mod jsonb;
mod nesting;
mod shortcuts;
