//! The Unassigned page.

mod maintenance;
mod page;

pub(super) use page::page;
