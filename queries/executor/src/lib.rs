//! Plans and their execution.
//!
//! The binder produces a typed [`plan`] over [relations](relation). [`optimize`] orders its joins and chooses access
//! paths, and [`exec`] runs it against one snapshot. [`tables`] presents the projections as relations, and converts
//! changed rows into commands. [`subscription`] produces the rows of `SUBSCRIBE`.
//!
//! This crate neither resolves names nor submits commands.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

pub mod as_of;
pub mod budget;
pub mod ctid;
pub mod entry_cache;
pub mod exec;
pub mod instant;
pub mod optimize;
mod past_scope;
pub mod plan;
pub mod relation;
pub mod subscription;
pub mod tables;
pub mod temporary;

pub use rotabase_values::names;
