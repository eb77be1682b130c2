//! COPY TO: rows, SSIM files and schedule messages.

mod message_receiver;
mod messages;
mod offsets;
mod onward;
pub(super) mod output;
mod periods;
mod review;
mod spooled;
mod ssim;
mod unwritable;
