//! The format numbers that keep older releases from misreading new data, and the refusal of older servers.

use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::{fs, thread};

use futures::{StreamExt as _, TryStreamExt as _};
use rotabase_tests::cluster::eventually;
use rotabase_tests::command::{back_up, init, offline, rebuild, rotabase, text, verify};
use rotabase_tests::files::{contents, read};
use rotabase_tests::server::Server;

use super::released::{FIRST_OF_0_2, Fixture};

/// The formats that this release writes, and those of the fixtures. Backups have the number of the catalog.
const STORE: u8 = 5;
const CATALOG: u64 = 3;
const OLDER_STORE: u8 = 4;
const OLDER_CATALOG: u64 = 2;

const WITH_ARCHIVE: [&str; 2] = ["--set", "log_archive=archive"];
const INSERT: &str = "INSERT INTO rotations (name) VALUES ('new');";

fn store_format(data: &Path, store: &str) -> u8 {
    fs::read(data.join(store).join("DURABLE")).unwrap()[0]
}

fn catalog_format(data: &Path) -> u64 {
    let catalog: serde_json::Value = read(&data.join("catalog.json")).parse().unwrap();
    catalog["version"].as_u64().unwrap()
}

/// Returns the format of the only manifest in a backup location.
fn manifest_format(location: &Path) -> u64 {
    let mut files = contents(location).into_iter();
    let (_, stored) = files.find(|(name, _)| name.ends_with("newest.json")).unwrap();
    let json = stored.split(|byte| *byte == b'\n').next().unwrap();
    serde_json::from_slice::<serde_json::Value>(json).unwrap()["format"].as_u64().unwrap()
}

#[track_caller]
fn assert_start_is_refused(data: &Path, arguments: &[&str], cause: &str) {
    let error = Server::try_start_on(data, arguments).unwrap_err();
    assert!(error.contains(cause), "{error}");
}

#[test]
fn new_database_has_the_current_formats_after_a_crash() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    init(&data, 1);
    let mut server = Server::start_on(&data, &["--peer", "127.0.0.1:0"]);
    server.run("CREATE ROLE planner;");
    server.kill();

    assert_eq!([store_format(&data, "log"), store_format(&data, "cluster")], [STORE; 2]);
    assert_eq!(catalog_format(&data), CATALOG);
}

#[test]
fn only_a_successful_start_raises_the_format_of_a_directory() {
    let fixture = Fixture::new(FIRST_OF_0_2, "archived");
    let (data, backup) = (&*fixture.data, fixture.data.with_file_name("backup"));
    let catalog = data.join("catalog.json");
    let assert_is_kept = |after: &str| {
        let formats = (store_format(data, "log"), catalog_format(data));
        assert_eq!(formats, (OLDER_STORE, OLDER_CATALOG), "{after}");
        assert!(!data.join("cluster").exists(), "{after}");
    };

    // A start adds the checksum to a catalog that lacks it.
    let stored = read(&catalog);
    let lines: Vec<_> = stored.lines().filter(|line| !line.contains("\"checksum\"")).collect();
    fs::write(&catalog, lines.join("\n")).unwrap();
    fs::write(data.join("rotabase.toml"), "").unwrap();
    // A member's start creates a missing key.
    fs::remove_file(data.join("cluster.key")).unwrap();

    assert_start_is_refused(data, &["--peer", "127.0.0.1:0"], "Set log_archive");
    assert_is_kept("a member's start without the archive");

    fs::write(data.join("rotabase.toml"), "log_archive = \"archive\"").unwrap();
    let aside = data.with_file_name("catalog.json");
    fs::rename(&catalog, &aside).unwrap();
    assert_start_is_refused(data, &["--peer", "127.0.0.1:0"], "catalog.json\" is missing");
    fs::rename(&aside, &catalog).unwrap();
    assert_is_kept("a member's start without the catalog");
    assert!(!data.join("cluster.key").exists());

    let occupied = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = occupied.local_addr().unwrap();
    let error = Server::try_start_at(address.port(), data, &[]).unwrap_err();
    assert!(error.contains("could not listen"), "{error}");
    assert_is_kept("a start on a used port");

    let absent = format!("unix_socket_directory={}", text(&data.join("absent")));
    assert_start_is_refused(data, &["--set", &absent], "could not listen in");
    assert_is_kept("a start without a directory for its socket");

    assert_start_is_refused(data, &["--replica-of", &address.to_string()], "replica");
    assert_is_kept("a start as a replica");

    verify(data);
    offline(&["backup", "--to", text(&backup)], data).expect_success();
    assert_is_kept("verify and backup");
    assert_eq!(manifest_format(&backup), CATALOG);
    assert_eq!(manifest_format(&data.join("archive")), OLDER_CATALOG);

    let mut server = Server::start_on(data, &[]);
    server.wait_for_log("a format that older releases cannot open");
    server.kill();
    assert_eq!((store_format(data, "log"), catalog_format(data)), (STORE, CATALOG));
}

#[test]
fn recover_and_rebuild_raise_the_format_but_a_dry_run_does_not() {
    let fixture = Fixture::new(FIRST_OF_0_2, "cluster5");
    let [recovered, rebuilt] = ["node1", "node2"].map(|node| fixture.data.join(node));
    let formats = |data| ["log", "cluster"].map(|store| store_format(data, store));
    let before = formats(&recovered);

    assert_start_is_refused(&recovered, &[], "--peer");
    let printed = offline(&["recover"], &recovered);
    assert!(format!("{printed:?}").contains("--yes"), "{printed:?}");
    assert_eq!((formats(&recovered), catalog_format(&recovered)), (before, OLDER_CATALOG));

    offline(&["recover", "--yes"], &recovered).expect_success();
    rebuild(&rebuilt);
    assert_eq!([store_format(&recovered, "log"), store_format(&rebuilt, "log")], [STORE; 2]);
}

#[test]
fn refused_member_keeps_the_format_of_both_logs() {
    let fixture = Fixture::new(FIRST_OF_0_2, "cluster5");
    let data = &fixture.data.join("node2");

    // A start does not open the projections of an older version.
    let mut current = Server::start();
    assert!(current.terminate().success());
    fs::remove_dir_all(data.join("projections")).unwrap();
    fs::rename(current.data().join("projections"), data.join("projections")).unwrap();

    let formats = || ["log", "cluster"].map(|store| store_format(data, store));
    let (files, before) = (contents(data), formats());

    assert_start_is_refused(data, &["--peer", "node2.invalid:7433"], "needs a cluster key");
    assert!(contents(data) == files, "a start without a key has changed the directory");

    // RocksDB reports a missing file as an I/O error, for which the node does not rebuild the projections.
    let is_manifest = |file: &&PathBuf| {
        file.components().any(|it| it.as_os_str() == "projections")
            && file.file_name().is_some_and(|it| it.to_string_lossy().starts_with("MANIFEST"))
    };
    for file in files.keys().filter(is_manifest) {
        fs::remove_file(data.join(file)).unwrap();
    }
    assert_start_is_refused(data, &["--peer", "127.0.0.1:0"], "rotabase rebuild");
    assert_eq!(formats(), before);
}

#[test]
fn replica_directory_is_refused_before_it_gets_a_system_shard() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let data = directory.path().join("replica");
    Server::start_on(&data, &["--replica-of", &primary.address()]).terminate();

    assert_start_is_refused(&data, &["--peer", "127.0.0.1:0"], "belongs to a read replica");
    assert!(!data.join("cluster").exists());
}

#[tokio::test]
#[ignore = "slow"]
async fn continued_backup_gets_the_current_format_and_restores_whole() {
    let fixture = Fixture::new(FIRST_OF_0_2, "archived");
    let location = fixture.data.join("archive");
    let before = contents(&location);
    let server = Server::start_on(&fixture.data, &WITH_ARCHIVE);
    back_up(&server, &location).expect_success();

    assert_eq!(manifest_format(&location), CATALOG);
    let mut added = contents(&location);
    added.retain(|name, _| {
        !before.contains_key(name) && name.extension().is_some_and(|it| it == "rows")
    });
    let current = format!(r#"{{"format":{CATALOG},"#);
    let is_current = |file: &Vec<u8>| String::from_utf8_lossy(file).contains(&current);
    assert!(!added.is_empty() && added.values().all(is_current));

    let restored = fixture.data.with_file_name("restored");
    offline(&["restore", "--from", text(&location)], &restored).expect_success();
    assert_eq!((store_format(&restored, "log"), catalog_format(&restored)), (STORE, CATALOG));
    fixture.check_reads(&Server::start_on(&restored, &[])).await;
}

#[test]
fn restore_raises_the_formats_of_the_directory_but_not_of_the_backup() {
    let fixture = Fixture::new(FIRST_OF_0_2, "backup");
    let before = contents(&fixture.data);
    let server = fixture.restore(&[]);

    assert_eq!(
        (store_format(server.data(), "log"), catalog_format(server.data())),
        (STORE, CATALOG)
    );
    assert!(contents(&fixture.data) == before, "the backup has changed");
}

/// Replicas and backups of older releases stop at that catalog, so they store no entry.
#[tokio::test]
async fn stream_of_an_upgraded_database_sends_a_current_catalog_before_any_entry() {
    let fixture = Fixture::new(FIRST_OF_0_2, "alone");
    let server = Server::start_on(&fixture.data, &[]);
    let client = server.connect().await;
    let stream = client.copy_out("COPY (SUBSCRIBE TO rotabase.entries) TO STDOUT").await.unwrap();
    let rows: Vec<_> = stream.take(2).try_collect().await.unwrap();

    let start =
        format!(r#"{{"version":{CATALOG},"#).bytes().fold("\\\\x".to_owned(), |mut hex, byte| {
            write!(hex, "{byte:02x}").unwrap();
            hex
        });
    let second = String::from_utf8_lossy(&rows[1]);
    assert!(second.rsplit('\t').next().unwrap().starts_with(&start), "{second}");
}

/// Starts a proxy that removes `release` from a server's greetings, as releases before 0.2 omit it. Returns its port.
fn pose_as_older(server: &Server) -> u16 {
    fn forward(mut from: TcpStream, mut to: TcpStream) {
        const MEMBER: &[u8] = br#""release":"#;
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            let bytes = &mut buffer[..length];
            if let Some(at) = bytes.windows(MEMBER.len()).position(|it| it == MEMBER) {
                bytes[at + 1] = b'_';
            }
            if to.write_all(bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    }

    let (listener, address) = (TcpListener::bind("127.0.0.1:0").unwrap(), server.address());
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&address) else { return };
            let (requests, responses) = (client.try_clone().unwrap(), server.try_clone().unwrap());
            thread::spawn(move || forward(requests, server));
            thread::spawn(move || forward(responses, client));
        }
    });
    port
}

#[test]
fn replicas_and_backups_refuse_an_older_server() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let path = |name: &str| directory.path().join(name);
    let port = pose_as_older(&server);
    let older = ["--replica-of", &format!("127.0.0.1:{port}")];
    let has_remedy = |text: &str| {
        text.contains("a release older than 0.2") && text.contains("Upgrade that server first")
    };

    let from = format!("host=127.0.0.1 port={port} user=rotabase dbname=rotabase");
    for more in [&[][..], &["--follow"]] {
        let location = path("backup");
        let arguments = ["backup", "--from", &from, "--to", text(&location)];
        let printed = rotabase(&[&arguments, more].concat());
        assert!(!printed.success && has_remedy(&printed.err), "{printed:?}");
    }

    let error = Server::try_start_on(&path("replica"), &older).unwrap_err();
    assert!(has_remedy(&error) && !path("replica/log").exists(), "{error}");

    // A replica with data keeps serving it, and takes no entry.
    Server::start_on(&path("replica"), &["--replica-of", &server.address()]).terminate();
    server.run(INSERT);
    let replica = Server::start_on(&path("replica"), &older);
    eventually("the log and /readyz name the remedy", || {
        let (status, body) = replica.http("/readyz");
        let is_named = status.contains("503") && has_remedy(&body) && has_remedy(&replica.log());
        is_named.then_some(()).ok_or(body)
    });
    let count = "SET rotabase.consistency = 'eventual'; SELECT count(*) FROM rotations;";
    assert_eq!(replica.run(count), "SET\n0\n");
}
