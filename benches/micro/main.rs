//! Microbenchmarks of single operations, without a server or a client, to measure the effect of a code change.
//!
//! Run them with `cargo bench --bench micro [-- FILTER]`.
//!
//! `cargo measure` runs the end-to-end benchmarks.

mod engine;
mod sql;
mod ssim;
mod values;

fn main() {
    divan::main();
}
