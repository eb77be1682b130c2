//! An empty dev-dependency of every workspace member. Its manifest lists all external dependencies, so `cargo test -p`
//! and `cargo build -p` resolve the features of the whole workspace and reuse its compiled crates.
//!
//! Cargo resolves features for the selected packages only, so `-p` would recompile dependencies. Resolver 1 counts the
//! features of this crate without compiling anything. Ordinary dependencies would impose those features on embedding
//! programs. Cargo's `feature-unification` should replace the crate once it is stable.
