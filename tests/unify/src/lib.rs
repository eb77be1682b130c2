//! An empty dev-dependency of every workspace member. Its manifest lists all external dependencies, so `cargo test -p`
//! and `cargo build -p` resolve the features of the whole workspace and reuse its compiled crates.
//! See "Build profiles" in `docs/internals/contributing.md`.
