//! Runs the conversion of each part of a COPY, and submits its commands.

mod locks;
pub(super) mod parts;
pub(super) mod sheet_lookup;
pub(super) mod store;
pub(super) mod stream;
pub(super) mod temporary;
