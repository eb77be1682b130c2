//! Re-exports the library's cluster API.

pub use rotabase_database::cluster::*;
