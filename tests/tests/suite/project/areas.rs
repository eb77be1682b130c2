//! Every test belongs to an area.

use rotabase_tests::files::{in_repository, with_extension};

use crate::suite::{clients, cluster, files, planning, sql, transactions};

#[test]
fn every_transcript_is_listed() {
    let mut listed = [
        clients::transcripts::NAMES,
        cluster::transcripts::NAMES,
        files::transcripts::NAMES,
        planning::transcripts::NAMES,
        sql::transcripts::NAMES,
        transactions::transcripts::NAMES,
    ]
    .concat();
    listed.sort_unstable();

    let files = with_extension(&in_repository("tests/transcripts"), "txt");
    assert_eq!(files.iter().map(|file| file.file_stem().unwrap()).collect::<Vec<_>>(), listed);
}
