//! `SUBSCRIBE`: streams that send the stored log and then follow it.
//!
//! [`events`] decodes the log for applications, [`legs`] sends the net changes of legs, and [`view`] those of a view.
//! [`entries`] is the replication stream, which sends log entries in their stored form to read replicas and backups. All
//! use COPY TO STDOUT as their transport.

mod cut_off;
pub(crate) mod entries;
pub(crate) mod events;
mod horizon;
pub(crate) mod legs;
mod rounds;
mod start;
pub(crate) mod view;
