//! One binary for all black-box tests, so that it is linked once.

#![allow(
    clippy::unwrap_used,
    clippy::too_many_lines,
    reason = "a panic fails the test, and a scenario reads best as one function"
)]

mod suite;
