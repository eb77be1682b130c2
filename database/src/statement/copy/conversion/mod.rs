//! Converts records and the rows of sheets into commands, by comparing them with a snapshot.

mod airplane_rotations;
pub(super) mod converter;
mod deleted_legs;
mod fields;
mod identity;
pub(super) mod input;
mod leg_rotations;
mod listed_legs;
mod moved_legs;
mod on_conflict;
mod pipeline;
mod rotation_names;
pub(super) mod sheets;
mod table;
mod table_rows;
