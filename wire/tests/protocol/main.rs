//! Tests of the protocol layer, mostly over a fake session: message sequences, errors, pipelining, COPY, cancellation
//! and malformed input.

mod client;
mod driver;
mod encryption;
mod fake;
mod fuzz;
mod messages;
mod panics;
mod start_up;
