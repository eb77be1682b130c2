//! Tests of the SSIM reader and writer through their public API.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod attributes;
mod deviations;
mod faults;
mod meaning;
mod messages;
mod round_trip;
mod samples;
