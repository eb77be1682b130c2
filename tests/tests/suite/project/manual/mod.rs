//! Checks the README and the manual against the repository and the built server.
//!
//! With `UPDATE_MANUAL=1`, the tests rewrite stale example output and reference tables instead of failing.

mod applications;
mod examples;
mod excerpts;
mod links;
mod lists;
mod page;
mod programs;
mod readme;
mod reference;
mod runbooks;
mod walkthroughs;
