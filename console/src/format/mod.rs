//! Formats numbers, times and addresses. This layer runs no statements.

pub(crate) mod address;
pub(crate) mod numbers;
pub(crate) mod time;
