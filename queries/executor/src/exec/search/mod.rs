//! Scans that search the [packed](rotabase_projection::packed) copy of a table instead of reading stored rows.
//!
//! A plan names only stored indexes, because it is cached and the packed copy may be unavailable. When a scan starts,
//! its index conditions and the simple conjuncts of its filter become one search. The search returns the same rows in
//! the same order as the planned access.
//!
//! - [`terms`]: the conditions that a search can evaluate.
//! - [`request`]: turning a scan into a search, and deciding whether the packed copy is worth updating.
//! - [`legs`]: turning matches into rows, with their versions, and recording them as read.
//! - [`rows`]: a search that returns batches of rows.
//! - [`direct`]: a search for the direct path.

mod direct;
mod legs;
mod request;
mod rows;
pub(crate) mod terms;

pub(crate) use direct::{DirectRead, DirectSearch};
pub(crate) use legs::{LegReader, VERSION};
pub(crate) use request::{Demand, Search, ViewSource};
pub(crate) use rows::SearchRows;
