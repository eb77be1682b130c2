//! Layer 5: the state of a [`session`] and of a [`node`], which all other layers work on. Nothing here runs a statement.

pub(crate) mod blocking;
pub mod cluster;
pub mod definitions;
pub mod env;
pub(crate) mod node;
pub(crate) mod panics;
pub mod replica;
pub mod roles;
pub mod scram;
pub(crate) mod session;
pub(crate) mod sqlstate;
#[cfg(test)]
pub(crate) mod test_positions;
pub(crate) mod tls;
pub(crate) mod write_node;
