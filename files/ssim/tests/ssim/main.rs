//! Tests of the SSIM reader and writer through their public API.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod attributes;
mod deviations;
mod faults;
mod leg_ids;
mod meaning;
mod message_samples;
mod messages;
mod periods;
mod round_trip;
mod samples;
mod values;
