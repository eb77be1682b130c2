//! Checks that data directories of released versions (`tests/data/released/`) open and return the same rows. They were
//! written by different RocksDB versions, so this also tests compatibility between those.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use futures::TryStreamExt as _;
use rotabase_tests::server::Server;

fn archives() -> std::path::PathBuf {
    let tests = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable");
    Path::new(&tests).join("data/released")
}

pub(super) fn unpack(archive: &str, to: &Path) {
    let archive = archives().join(archive);
    let status = Command::new("tar").arg("xzf").arg(archive).arg("-C").arg(to).status();
    assert!(status.expect("tar is there").success());
}

/// Counts the occurrences of each CSV row, for comparing rows in any order. Omits a last column named `detail`, which is
/// a message whose wording may change.
fn lines(text: &str) -> BTreeMap<Vec<&str>, u32> {
    let header = text.lines().next().unwrap_or_default();
    let compared = header.split(',').position(|name| name == "detail").unwrap_or(usize::MAX);
    let mut counted = BTreeMap::new();
    for line in text.lines() {
        *counted.entry(line.split(',').take(compared).collect()).or_default() += 1;
    }
    counted
}

async fn shown(server: &Server, relation: &str, columns: &str) -> String {
    let client = server.connect().await;
    client.batch_execute("SET rotabase.consistency = 'strong'").await.unwrap();
    let query =
        format!("COPY (SELECT {columns} FROM {relation}) TO STDOUT WITH (FORMAT csv, HEADER)");
    let rows = client.copy_out(&query).await.unwrap();
    let bytes = rows.try_fold(Vec::new(), |mut all, piece| async move {
        all.extend_from_slice(&piece);
        Ok(all)
    });
    String::from_utf8(bytes.await.unwrap()).unwrap()
}

/// Legs loaded by a release that kept no filings are matched to the next SSIM file.
#[test]
fn released_schedule_reloads_its_export_without_changes() {
    let directory = tempfile::tempdir().unwrap();
    unpack("alone.tar.gz", directory.path());
    let server = Server::start_on(&directory.path().join("alone"), &[]);
    let file = directory.path().join("out.ssim");
    server.psql(&format!("\\copy ssim to '{}'\n", file.display())).expect_success();
    let ids = "SELECT id, rotation_id, departure_time FROM legs ORDER BY id;";
    let before = server.psql(ids).expect_success();
    assert!(before.lines().count() > 100);
    for _ in 0..2 {
        let copy = format!("\\copy ssim from '{}' with (replace)\n", file.display());
        let printed = server.psql(&copy);
        assert!(printed.err.contains(": 0 new, 0 re-timed, 0 cancelled, "), "{}", printed.err);
        printed.expect_success();
        assert!(server.psql(ids).expect_success() == before, "other legs than before");
    }
}

#[tokio::test]
async fn every_released_directory_opens_with_all_rows() {
    let mut compared = 0;
    for entry in std::fs::read_dir(archives()).unwrap() {
        let file = entry.unwrap().file_name().into_string().unwrap();
        let Some(name) = file.strip_suffix(".expected.tar.gz") else { continue };
        let directory = tempfile::tempdir().unwrap();
        unpack(&file, directory.path());
        unpack(&format!("{name}.tar.gz"), directory.path());
        // Start twice, so that the second start reads what the first wrote.
        for _ in 0..2 {
            let mut server = Server::start_on(&directory.path().join(name), &[]);
            for relation in
                std::fs::read_dir(directory.path().join(format!("{name}.expected"))).unwrap()
            {
                let path = relation.unwrap().path();
                if path.extension().is_none_or(|it| it != "csv") {
                    continue;
                }
                let relation = path.file_stem().unwrap().to_str().unwrap();
                let expected = std::fs::read_to_string(&path).unwrap();
                let columns = expected.lines().next().unwrap();
                let shown = shown(&server, relation, columns).await;
                assert!(lines(&shown) == lines(&expected), "{name}: {relation} shows other rows");
                compared += expected.lines().count();
            }
            assert!(server.terminate().success());
        }
    }
    assert!(compared > 1000, "only {compared} rows were compared");
}
