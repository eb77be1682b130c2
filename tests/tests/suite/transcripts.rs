//! Runs the files of `tests/transcripts/`, each as a test of its own.

use rotabase_tests::files::{in_repository, with_extension};
use rotabase_tests::transcript;

macro_rules! transcripts {
    ($($name:ident),* $(,)?) => {
        const NAMES: &[&str] = &[$(stringify!($name)),*];
        $(#[tokio::test]
        async fn $name() {
            let file = concat!("tests/transcripts/", stringify!($name), ".txt");
            transcript::run(&in_repository(file)).await;
        })*
    };
}

transcripts! {
    airplane_rotations, changes, commands, consistency, csv_files, errors, events, explain,
    findings, first_guesses, fixes_and_repairs, future_times, grants, history, house_rules,
    idempotency, idempotent_statements, known_airports, known_zones, leg_details, leg_moves,
    local_time, locking_queries, maintenance, message_actions, message_merging, message_times,
    modes, multi_leg_updates, night_flights, no_effect, operating_carrier, own_deletion,
    planning_procedures, planning_views, privileges, scenario_merges, scenarios, season,
    serializable_reads, session_state, settings, system_columns, temporary_tables, time_travel,
    transaction_blocks, transaction_conflicts, transactions, undo, undo_combinations,
    validated_reads, view_dependents, view_feed, violations, whole_rows, write_privileges,
    written_rows,
}

#[test]
fn every_transcript_is_listed() {
    let files = with_extension(&in_repository("tests/transcripts"), "txt");
    assert_eq!(files.iter().map(|file| file.file_stem().unwrap()).collect::<Vec<_>>(), NAMES);
}
