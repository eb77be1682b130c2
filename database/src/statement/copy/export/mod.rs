//! COPY TO: rows, SSIM files and schedule messages.

mod messages;
pub(super) mod output;
mod periods;
mod ssim;
mod stale_seats;
