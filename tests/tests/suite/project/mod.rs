//! The repository: its source rules, builds, scripts, packages and manual.

mod builds;
mod hidden_apis;
mod manual;
mod packages;
mod scripts;
mod tidy;
mod transcript_servers;
