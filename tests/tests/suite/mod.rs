//! The black-box tests, with one module for each area of `scripts/test.sh --area`.

mod backup;
mod clients;
mod cluster;
mod console;
mod files;
mod planning;
mod project;
mod sql;
mod transactions;

/// Declares an area's module `transcripts`, with one test for each named file of `tests/transcripts/`.
macro_rules! transcripts {
    ($($name:ident),* $(,)?) => {
        pub(super) mod transcripts {
            use rotabase_tests::{files, transcript};

            pub(crate) const NAMES: &[&str] = &[$(stringify!($name)),*];

            $(#[tokio::test]
            async fn $name() {
                let file = concat!("tests/transcripts/", stringify!($name), ".txt");
                transcript::run(&files::in_repository(file)).await;
            })*
        }
    };
}
use transcripts;
