//! The harness for black-box tests: Rotabase processes, a PostgreSQL process for comparison, and clients.
//!
//! Tests use Rotabase as a user does, through a process, a port and a driver. This crate does not link the crates under
//! test. If a required tool is missing, the test fails and names the packages to install.

pub mod binary;
pub mod browser;
pub mod certificates;
pub mod client;
pub mod cluster;
pub mod command;
pub mod disruption;
pub mod faulty_s3;
pub mod files;
pub mod http;
pub mod interruption;
pub mod isolation;
pub mod key_retries;
pub mod load;
pub mod model;
pub mod net;
pub mod pooler;
pub mod postgres;
pub mod random;
pub mod random_edit;
pub mod random_select;
pub mod register;
pub mod schedule;
pub mod server;
pub mod shape;
pub mod small_disk;
pub mod ssim;
pub mod tool;
pub mod transcript;
pub mod walk;
