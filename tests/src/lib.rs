//! What black-box tests need: a Rotabase process, a PostgreSQL process to compare with, and their clients.
//!
//! Tests see Rotabase as a user does: a process, a port, a driver. Nothing here links the crates under test.
//! A tool that a test needs and does not find is a failed test, with the name of what to install.

pub mod browser;
pub mod certificates;
pub mod cluster;
pub mod faulty_s3;
pub mod http;
pub mod isolation;
pub mod load;
pub mod model;
pub mod net;
pub mod pooler;
pub mod postgres;
pub mod random;
pub mod random_select;
pub mod register;
pub mod schedule;
pub mod server;
pub mod small_disk;
pub mod ssim;
pub mod tool;
pub mod walk;
