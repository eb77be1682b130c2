//! The server as its clients and operators see it: the protocol, drivers, subscriptions, monitoring and startup.

mod connection_startup;
mod drivers;
mod dump;
mod environment;
mod foreign_tables;
mod leaks;
mod leg_feed;
mod limits;
mod listen;
mod logging;
mod monitoring;
mod open_sessions;
mod panics;
mod portals;
mod sessions;
mod shapes;
mod slow_sync;
mod start_stop;
mod subscribe;
mod view_feed;
mod workload;

super::transcripts! {
    feed_tokens, leg_facts, view_feed,
}
