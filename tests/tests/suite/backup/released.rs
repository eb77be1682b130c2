//! Checks that data directories of released versions (`tests/data/released/`) open and return the same rows. They were
//! written by different RocksDB versions, so this also tests compatibility between those.

use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use futures::TryStreamExt as _;
use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{eventually, poll};
use rotabase_tests::command::offline;
use rotabase_tests::files::{in_repository, read, unpack, unpack_members, with_extension};
use rotabase_tests::schedule::FEED_LEGS;
use rotabase_tests::server::{DEADLINE, Server, binary};
use rotabase_tests::tool;
use tempfile::TempDir;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Error, NoTls};

use crate::suite::sql::history_access::assert_index_equals_scan;

/// The releases that have one archive for each directory, and whose wrong results 0.1.4 corrected.
const BEFORE_0_1_4: [&str; 6] =
    ["9dfd2b7", "91ed30c", "47dd4662", "bf880692", "e659bd12", "b0269db4"];

/// Defines [`RELEASES`], and a module of tests for each row. A row has the module's name, the release, and the
/// directories that a restore has created.
macro_rules! releases {
    ($($module:ident: $release:literal, $restored:expr;)*) => {
        /// The releases with a stored backup and stored clusters, oldest first.
        const RELEASES: &[&str] = &[$($release),*];

        $(mod $module {
            #[tokio::test]
            async fn restored_directories_open() {
                for name in $restored {
                    super::Fixture::new($release, name).check_single_node(&[]).await;
                }
            }

            #[tokio::test]
            #[ignore = "slow"]
            async fn single_nodes_open() {
                super::check_single_nodes($release).await;
            }

            #[tokio::test]
            #[ignore = "slow"]
            async fn backup_restores_to_its_end_and_to_a_timestamp() {
                super::check_backup($release).await;
            }
        })*
    };
}

releases! {
    commit_91ed30c: "91ed30c", ["restored"];
    commit_47dd4662: "47dd4662", ["restored"];
    v0_1_1: "bf880692", ["restored"];
    v0_1_2: "e659bd12", ["restored"];
    v0_1_3: "b0269db4", ["restored"];
    v0_1_4: "de158ad5", ["restored"];
    v0_1_5: "64858fa0", ["restored"];
    v0_1_6: "4d79f345", ["restored", "resharded"];
    v0_1_7: "8d74f22f", ["restored", "resharded"];
    v0_2_0: "d60a5314", ["restored", "resharded"];
}

/// The commit of release 0.2.0.
pub(super) const FIRST_OF_0_2: &str = "d60a5314";

fn is_before_0_2(release: &str) -> bool {
    !RELEASES.iter().skip_while(|it| **it != FIRST_OF_0_2).any(|it| *it == release)
}

#[tokio::test]
async fn the_backup_of_the_last_release_restores() {
    check_backup(RELEASES.last().unwrap()).await;
}

/// The stored clusters of each release, with their numbers of nodes and of full nodes.
const CLUSTERS: [(&str, usize, usize); 2] = [("cluster5", 5, 5), ("cluster-write", 6, 2)];

fn archives() -> PathBuf {
    in_repository("tests/data/released")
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

/// The list of airports is bundled and not stored. A release may extend it and correct its zones, but keeps its codes.
fn assert_airport_codes_are_kept(released: &str, current: &str) {
    fn codes(line: &str) -> (&str, &str) {
        line.rsplit_once(',').unwrap().0.split_once(',').unwrap()
    }
    let current: BTreeMap<_, _> = current.lines().map(codes).collect();
    for (iata, icao) in released.lines().map(codes) {
        assert!(current.get(iata).is_some_and(|it| icao.is_empty() || *it == icao), "{iata}");
    }
}

/// Removes the keys that releases before 0.2 omitted from the legs of payloads and histories, in CSV text.
fn without_leg_defaults(csv: &str) -> String {
    let defaults =
        [("revision\"\": 1", "arrival_time"), ("operating_carrier\"\": null", "arrival_utc")];
    let csv = csv.replace("\"\"is_pinned\"\": false, ", "");
    defaults
        .iter()
        .fold(csv, |csv, (default, next)| csv.replace(&format!("{default}, \"\"{next}"), next))
}

/// Removes a scenario's entries of airplanes, assignments and periods, which releases before 0.2 stored by airplane.
fn without_fleet_entries(csv: &str) -> String {
    let is_kept = |line: &&str| !line.starts_with("airplane") && !line.starts_with("maintenance_");
    csv.lines().filter(is_kept).collect::<Vec<_>>().join("\n")
}

/// Removes the intended differences between the rows that the server has `shown`, and those that a release has `saved`
/// in the file at `path`.
fn comparable(release: &str, path: &Path, shown: String, mut saved: String) -> [String; 2] {
    if path.ends_with("backup-until.expected/questions/schema_and_database.csv") {
        // These rows are those of the running server. PUBLIC lacks TEMPORARY in the next backup run, and the backup does
        // not record when it lost the privilege, so a restore withholds it.
        saved = saved.replace("viewer,f,t,", "viewer,f,f,");
    }
    if !is_before_0_2(release) {
        return [shown, saved];
    }

    saved = saved.replace(",OpenLegCancelled,", ",OpenLegRemoved,");
    if path.ends_with("roles.csv") {
        saved = without_removed_settings(&saved);
    }

    [without_leg_defaults(&shown), saved].map(|csv| match path.file_stem().unwrap().to_str() {
        Some("entries") => without_fleet_entries(&csv),
        _ if !BEFORE_0_1_4.contains(&release) => csv,
        Some("flight_series") => without_variations(&csv),
        Some("schedule_findings") => without_corrected_warnings(&csv),
        _ => csv,
    })
}

/// Compares the relations and the queries of `expected` with the server's rows. Returns the number of rows.
async fn compare_rows(server: &Server, release: &str, expected: &Path) -> usize {
    let client = server.connect().await;
    client.batch_execute("SET rotabase.consistency = 'strong'").await.unwrap();
    let mut paths =
        [with_extension(expected, "csv"), with_extension(&expected.join("questions"), "csv")]
            .concat();
    let scenarios = expected.join("scenarios");
    for scenario in std::fs::read_dir(&scenarios).into_iter().flatten() {
        paths.extend(with_extension(&scenario.unwrap().path(), "csv"));
    }
    let mut compared = 0;
    for path in paths {
        let scenario = path.parent().unwrap().strip_prefix(&scenarios).unwrap_or(Path::new(""));
        let set = format!("SET rotabase.scenario = '{}'", scenario.display());
        client.batch_execute(&set).await.unwrap();
        let rows = read(&path);
        let query = std::fs::read_to_string(path.with_extension("sql")).unwrap_or_else(|_| {
            let columns = rows.lines().next().unwrap().replace(',', "\", \"");
            format!("SELECT \"{columns}\" FROM {}", path.file_stem().unwrap().display())
        });
        let copy = format!("COPY ({query}) TO STDOUT WITH (FORMAT csv, HEADER)");
        let pieces: Vec<_> = client.copy_out(&copy).await.unwrap().try_collect().await.unwrap();
        let shown = String::from_utf8(pieces.concat()).unwrap();
        if path.ends_with("known_airports.csv") {
            assert_airport_codes_are_kept(&rows, &shown);
            continue;
        }
        let [shown, rows] = comparable(release, &path, shown, rows);
        assert!(lines(&shown) == lines(&rows), "{} has other rows", path.display());
        compared += rows.lines().count();
    }
    compared
}

/// Returns the rows of the leg feed between a position and the first heartbeat, without the columns from `position` on.
pub(super) async fn feed_after(server: &Server, position: &str) -> Result<Vec<String>, Error> {
    let client = server.connect().await;
    let copy = format!("COPY (SUBSCRIBE TO leg_changes AFTER '{position}') TO STDOUT");
    let mut feed = Box::pin(client.copy_out(&copy).await?);
    let mut rows = Vec::new();
    loop {
        let row = String::from_utf8(feed.try_next().await?.unwrap().to_vec()).unwrap();
        if row.starts_with("heartbeat") {
            return Ok(rows);
        }
        rows.push(row.split('\t').take(7).collect::<Vec<_>>().join("\t"));
    }
}

/// Removes the pins and the related values of legs, which releases before 0.2 lacked, and the rows that only those cause.
fn without_related_values(rows: Vec<String>) -> Vec<String> {
    let without = |row: &str, key: &str, end: &str| {
        let mut parts = row.split(key);
        let first = parts.next().unwrap().to_owned();
        parts.fold(first, |kept, part| kept + part.split_once(end).unwrap().1)
    };

    let mut kept: Vec<String> = Vec::new();
    for row in rows {
        let row = row.replace("\"is_pinned\": false, ", "");
        let row = without(&without(&row, "\"filed_seats\": ", ", "), "\"registrations\": ", "], ");
        let is_needed = match row.split('\t').collect::<Vec<_>>()[..] {
            ["commit", ..] => kept.last().is_some_and(|last| !last.starts_with("commit")),
            [_, _, before, after, ..] => before != after,
            _ => panic!("{row}"),
        };
        kept.extend(is_needed.then_some(row));
    }
    kept
}

/// Checks that each row of the whole leg feed continues the previous one of its leg, and that the last ones equal the tables.
fn compare_replay(server: &Server) {
    let query = format!(
        "WITH feed AS (
           SELECT *, lag(after) OVER of_leg AS previous, lead(op) OVER of_leg IS NULL AS is_last
           FROM (SELECT *, row_number() OVER () FROM leg_changes('-infinity')) numbered
           WINDOW of_leg AS (PARTITION BY leg_id ORDER BY row_number)
         )
         SELECT leg_id FROM feed WHERE before IS DISTINCT FROM previous
         UNION ALL
         SELECT coalesce(leg_id, id)
         FROM (SELECT * FROM feed WHERE is_last AND op <> 'delete') last FULL JOIN ({FEED_LEGS}) legs ON id = leg_id
         WHERE after - '{{departure_time, arrival_time}}'::text[]
           IS DISTINCT FROM to_jsonb(legs) - '{{departure_time, arrival_time, version}}'::text[]
           OR (after ->> 'departure_time')::timestamptz <> departure_time
           OR (after ->> 'arrival_time')::timestamptz <> arrival_time;"
    );
    assert_eq!(server.rows(&query), "");
}

/// Removes the keys that release 91ed30c omitted from a leg: `revision`, and `operating_carrier` if it is null.
fn without_added_keys(row: &str) -> String {
    let row = row.replace("\"operating_carrier\": null, ", "");
    let mut parts = row.split("\"revision\": ");
    let first = parts.next().unwrap().to_owned();
    parts.fold(first, |kept, part| kept + part.split_once(", ").unwrap().1)
}

/// Resumes the leg feed at each saved position. One without saved rows belongs to another history.
async fn compare_feed(server: &Server, release: &str, expected: &Path) {
    let positions = with_extension(&expected.join("feed"), "position");
    assert!(!positions.is_empty());
    for path in positions {
        let mut shown = feed_after(server, read(&path).trim()).await;
        if is_before_0_2(release) {
            shown = shown.map(without_related_values);
        }
        if let Ok(saved) = std::fs::read_to_string(path.with_extension("rows")) {
            let mut saved: Vec<String> = saved.lines().map(str::to_owned).collect();
            if release == "91ed30c" {
                shown = shown.map(|rows| rows.iter().map(|row| without_added_keys(row)).collect());
            }
            saved.sort_unstable();
            let mut shown = shown.unwrap();
            shown.sort_unstable();
            assert!(shown == saved, "other rows follow {}", path.display());
        } else {
            let state = shown.err().and_then(|error| error.code().cloned());
            assert_eq!(state, Some(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE));
        }
    }
}

/// An unpacked archive of release 91ed30c or a later one.
pub(super) struct Fixture {
    release: &'static str,
    pub(super) data: PathBuf,
    expected: PathBuf,
    directory: TempDir,
}

impl Fixture {
    pub(super) fn new(release: &'static str, name: &str) -> Self {
        Self::with_expected(release, name, name)
    }

    fn with_expected(release: &'static str, name: &str, expected: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let expected = format!("{expected}.expected");
        if BEFORE_0_1_4.contains(&release) {
            unpack(&format!("{release}/{name}.tar.gz"), directory.path());
            unpack(&format!("{release}/{expected}.tar.gz"), directory.path());
        } else {
            unpack_members(&format!("{release}.tar.xz"), &[name, &expected], directory.path());
        }

        let expected = directory.path().join(expected);
        Self { release, data: directory.path().join(name), expected, directory }
    }

    /// Checks the rows, the positions of the leg feed and a password.
    pub(super) async fn check_reads(&self, server: &Server) {
        assert!(compare_rows(server, self.release, &self.expected).await > 1000);
        compare_feed(server, self.release, &self.expected).await;
        compare_replay(server);
        for (password, is_valid) in [("planner-password", true), ("another", false)] {
            let conninfo = format!("{} user=planner password={password}", server.conninfo());
            assert_eq!(tokio_postgres::connect(&conninfo, NoTls).await.is_ok(), is_valid);
        }
    }

    /// Runs statements that depend on old changes, filings, leg ids and idempotency keys.
    fn check_writes(&self, server: &Server) {
        let script = format!("\\cd '{}'\n\\i write.sql\n", self.expected.display());
        let printed = server.psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1"], &script);
        // Releases before 0.2 reported every duplicate of a key as stored.
        let expected = read(&self.expected.join("write.txt"))
            .replace("which changed nothing, again: 23505", "which changed nothing, again: 55000");
        assert_eq!(printed.expect_success(), expected);
    }

    /// Checks a single node. It starts twice, so that the second start reads the files of the first.
    async fn check_single_node(&self, arguments: &[&str]) {
        let mut rebuilding = Server::start_on(&self.data, arguments);
        let log = rebuilding.wait_for_log("opened the database in");
        assert!(!log.contains(": 0 events"), "{log}");
        assert!(rebuilding.terminate().success());

        let server = Server::start_on(&self.data, arguments);
        self.check_reads(&server).await;
        self.check_writes(&server);
    }

    /// Restores the backup and starts a server on the result.
    pub(super) fn restore(&self, arguments: &[&str]) -> Server {
        let data = self.directory.path().join("data");
        let mut restore = Command::new(binary());
        restore.args(["restore", "--from"]).arg(&self.data).arg("--data").arg(&data);
        tool::run(restore.args(arguments), "").expect_success();
        Server::start_on(&data, &[])
    }

    /// Removes the shards and positions from the expected results, as a restore with another shard count changes them.
    fn forget_positions(&self) {
        let path = self.expected.join("events.csv");
        let events = read(&path);
        let rows: Vec<_> = events.lines().map(|row| row.splitn(3, ',').last().unwrap()).collect();
        std::fs::write(path, rows.join("\n")).unwrap();

        for rows in with_extension(&self.expected.join("feed"), "rows") {
            std::fs::remove_file(rows).unwrap();
        }
    }

    /// Checks that a member uses at least the stored protocol version, even while other members are down.
    fn check_protocol(&self, server: &Server) {
        let Ok(stored) = std::fs::read_to_string(self.expected.join("protocol.txt")) else {
            return;
        };
        let (_, metrics) = server.http("/metrics");
        let used = metrics.lines().find_map(|it| it.strip_prefix("rotabase_protocol_version "));
        let number = |text: &str| text.trim().parse::<u32>().unwrap();
        assert!(number(used.expect("a cluster node has the metric")) >= number(&stored));
    }

    /// Starts these nodes of a cluster, and waits until all are ready.
    fn start_cluster(&self, nodes: RangeInclusive<usize>) -> Vec<Server> {
        let start = |number: usize| {
            let server = start_member(&self.data, number);
            self.check_protocol(&server);
            server
        };
        let servers: Vec<Server> = nodes.map(start).collect();
        servers.iter().for_each(wait_until_ready);
        servers
    }
}

/// Waits until no other test runs a stored cluster, because all of them have the same peer addresses.
pub(super) fn lock_peer_ports() -> UdpSocket {
    let bind = || UdpSocket::bind("127.0.0.1:25813").map_err(|error| error.to_string());
    poll("no other test uses the peer ports", (Duration::from_millis(50), 10 * DEADLINE), bind)
}

/// Starts a node of a stored cluster.
pub(super) fn start_member(cluster: &Path, number: usize) -> Server {
    let peer = format!("127.0.0.1:258{number}3");
    let arguments = ["--peer", &peer, "--set", "peer_round_trip_ms=150"];
    Server::start_on(&cluster.join(format!("node{number}")), &arguments)
}

pub(super) fn wait_until_ready(server: &Server) {
    eventually("the node is ready", || {
        let (status, body) = server.http("/readyz");
        status.contains("200").then_some(()).ok_or(body)
    });
}

/// Release 0.1.7 has stored the flights X3 11 and X31 1.
#[test]
fn stored_carrier_with_a_digit_in_third_place_stays_usable() {
    const COLUMNS: &str = "id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
        departure_time, arrival_time";
    let fixture = Fixture::new("8d74f22f", "alone");
    let server = Server::start_on(&fixture.data, &[]);
    let flights =
        "SELECT count(DISTINCT payload ->> 'carrier') FROM events WHERE aggregate_id = 'X311'";
    assert_eq!(server.rows(flights), "2");

    let legs =
        "SELECT id, departure_time, arrival_time, rotation_id FROM legs WHERE carrier = 'X31'";
    let file = fixture.data.with_file_name("legs.csv");
    let (before, file) = (server.rows(legs), file.display());
    server.run(&format!(
        "INSERT INTO rotations (name) VALUES ('kept');
         UPDATE legs SET arrival_time = arrival_time + interval '5 min' WHERE carrier = 'X31';
         UPDATE legs SET rotation_id = (SELECT id FROM rotations WHERE name = 'kept') WHERE carrier = 'X31';
         INSERT INTO legs ({COLUMNS}) SELECT {COLUMNS} FROM legs WHERE carrier = 'X31' ON CONFLICT DO NOTHING;
         INSERT INTO legs ({COLUMNS}) SELECT {COLUMNS} FROM legs WHERE carrier = 'X31'
             ON CONFLICT (id) DO UPDATE SET arrival_time = excluded.arrival_time;
         SET rotabase.note = 'deleted';
         DELETE FROM legs WHERE carrier = 'X31';
         RESET rotabase.note;
         SELECT id AS deletion FROM changes WHERE note = 'deleted' \\gset
         CALL undo(:'deletion');
         \\copy (SELECT id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
             departure_time, arrival_time - interval '5 min' AS arrival_time, NULL AS rotation_id \
             FROM legs WHERE carrier = 'X31') to '{file}' (format csv, header)
         \\copy legs from '{file}' (format csv, header, on_conflict update)
         \\copy (SELECT carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
             departure_time, arrival_time FROM legs WHERE carrier = 'X31') to '{file}' (format csv, header)
         \\copy schedule from '{file}' (partial, overwrite)
        "
    ));
    assert!(!before.is_empty() && server.rows(legs) == before, "{before}");
}

/// Legs loaded by a release that kept no filings are matched to the next SSIM file.
#[test]
fn released_schedule_reloads_its_export_without_changes() {
    let directory = tempfile::tempdir().unwrap();
    unpack("alone.tar.gz", directory.path());
    let server = Server::start_on(&directory.path().join("alone"), &[]);
    let file = directory.path().join("out.ssim");
    // SSIM cannot hold the other legs.
    let selected = "arrival_time < day_of_origin + 8";
    server.run(&format!("\\copy ssim to '{}' where {selected}\n", file.display()));
    let ids = "SELECT id, rotation_id, departure_time FROM legs ORDER BY id;";
    let before = server.run(ids);
    assert!(before.lines().count() > 100);
    for _ in 0..2 {
        let copy = format!("\\copy ssim from '{}' with (replace)\n", file.display());
        let printed = server.psql(&copy);
        assert!(printed.err.contains(": 0 new, 0 re-timed, 0 cancelled, "), "{}", printed.err);
        printed.expect_success();
        assert!(server.run(ids) == before, "other legs than before");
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
        // Start twice, so that the second start reads the files of the first.
        for _ in 0..2 {
            let mut server = Server::start_on(&directory.path().join(name), &[]);
            let expected = directory.path().join(format!("{name}.expected"));
            compared += compare_rows(&server, "9dfd2b7", &expected).await;
            assert!(server.terminate().success());
        }
    }
    assert!(compared > 1000, "only {compared} rows were compared");
}

#[tokio::test]
async fn roles_with_removed_settings_log_in_without_a_warning() {
    let fixture = Fixture::new("8d74f22f", "restored");
    let stored = read(&fixture.expected.join("questions/roles.csv"));
    assert!(stored.contains("rotabase.concurrency") && stored.contains("rotabase.validate_reads"));
    let server = Server::start_on(&fixture.data, &[]);

    for role in ["waiter", "modeller"] {
        server.run(&format!("ALTER ROLE {role} PASSWORD 'secret'"));
        let conninfo = format!("{} user={role} password=secret", server.conninfo());
        let session = TestClient::open(&conninfo).await;
        let settings = "SELECT rolconfig FROM pg_roles WHERE rolname = current_user";
        assert_eq!(session.rows(settings).await, [""]);
        assert!(session.notices().is_empty());
    }
}

#[test]
fn verify_ignores_the_outdated_snapshots_of_the_first_release() {
    let directory = tempfile::tempdir().unwrap();
    unpack("alone.tar.gz", directory.path());

    let printed = offline(&["verify"], &directory.path().join("alone"));
    assert!(printed.success && printed.out.contains("1 snapshots, 0 problems"), "{printed:?}");
    assert!(printed.out.contains("log: ignored 1 snapshot in another release's"), "{printed:?}");
}

#[tokio::test]
async fn leg_history_of_a_released_directory_is_continuous_and_indexed() {
    for release in ["91ed30c", "e659bd12"] {
        let fixture = Fixture::new(release, "sharded");
        let server = Server::start_on(&fixture.data, &[]);
        let session = TestClient::strong(&server).await;

        let invented = "SELECT leg_id, h.before FROM leg_history h WHERE h.before IS NOT NULL
            EXCEPT ALL SELECT leg_id, h.after FROM leg_history h";
        assert_eq!(session.rows(invented).await, Vec::<String>::new(), "{release}");

        let remaining = "SELECT leg_id FROM leg_history h GROUP BY leg_id
            HAVING count(h.after) > count(h.before) ORDER BY 1";
        let legs = session.rows("SELECT id FROM legs ORDER BY 1").await;
        assert!(legs.len() > 100);
        assert_eq!(session.rows(remaining).await, legs, "{release}");

        let ids = session.rows("SELECT id FROM changes WHERE legs > 0 ORDER BY changed_at").await;
        for ids in ids.chunks(10) {
            let condition = format!("transaction_id = ANY ('{{{}}}')", ids.join(","));
            assert_index_equals_scan(&session, "leg_history", &condition).await;
        }

        let middle = format!("SELECT changed_at FROM changes WHERE id = '{}'", ids[ids.len() / 2]);
        let middle = session.one(&middle).await;
        for comparison in ["<", ">="] {
            let condition = format!("changed_at {comparison} '{middle}'");
            assert_index_equals_scan(&session, "leg_history", &condition).await;
        }
    }
}

async fn check_single_nodes(release: &'static str) {
    for name in ["killed", "alone", "sharded"].into_iter().take(sized(1, 3)) {
        Fixture::new(release, name).check_single_node(&[]).await;
    }
    Fixture::new(release, "archived").check_single_node(&["--set", "log_archive=archive"]).await;
}

async fn check_backup(release: &'static str) {
    let whole = Fixture::new(release, "backup");
    let server = whole.restore(&[]);
    whole.check_reads(&server).await;
    whole.check_writes(&server);

    let earlier = Fixture::with_expected(release, "backup", "backup-until");
    let until = read(&earlier.expected.join("until.txt"));
    earlier.check_reads(&earlier.restore(&["--until", until.trim()])).await;
}

async fn check_clusters(release: &'static str) {
    let _lock = lock_peer_ports();
    for (name, nodes, full_nodes) in CLUSTERS {
        let fixture = Fixture::new(release, name);
        let servers = fixture.start_cluster(1..=nodes);
        eventually("a member logs the irreversible step", || {
            let logs: String = servers.iter().map(Server::log).collect();
            logs.contains("raising the cluster's protocol version").then_some(()).ok_or(logs)
        });

        for server in &servers[..sized(1, full_nodes)] {
            fixture.check_reads(server).await;
        }
        fixture.check_writes(&servers[0]);
        for server in &servers[full_nodes..] {
            server.run("INSERT INTO rotations (name) VALUES ('written');");
        }
        let written = servers[1].psql("SELECT count(*) FROM rotations WHERE name = 'written';");
        assert_eq!(written.expect_success(), format!("{}\n", nodes - full_nodes));
    }
}

/// Node 1 has bootstrapped the cluster, and the others must not need it for their first start.
async fn check_clusters_without_first_node(release: &'static str) {
    let _lock = lock_peer_ports();
    for (name, nodes, _) in CLUSTERS {
        let fixture = Fixture::new(release, name);
        let servers = fixture.start_cluster(2..=nodes);
        fixture.check_reads(&servers[0]).await;
        fixture.check_writes(&servers[0]);
        servers[0].run("CREATE ROLE newcomer;");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn backups_of_all_releases_change_their_shard_count() {
    for (release, shards) in
        RELEASES.iter().copied().zip([["1", "3"], ["3", "1"]].into_iter().cycle())
    {
        let whole = Fixture::new(release, "backup");
        whole.forget_positions();
        let server = whole.restore(&["--shards", shards[0]]);
        whole.check_reads(&server).await;
        whole.check_writes(&server);

        let earlier = Fixture::with_expected(release, "backup", "backup-until");
        earlier.forget_positions();
        let until = read(&earlier.expected.join("until.txt"));
        let server = earlier.restore(&["--shards", shards[1], "--until", until.trim()]);
        earlier.check_reads(&server).await;
    }
}

/// One test covers all releases, because their clusters have the same peer addresses.
#[tokio::test]
#[ignore = "slow"]
async fn clusters_of_all_releases_open() {
    for release in RELEASES.iter().copied().rev().take(sized(1, RELEASES.len())) {
        check_clusters(release).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn clusters_of_all_releases_start_without_their_first_node() {
    for release in RELEASES.iter().copied().rev().take(sized(1, RELEASES.len())) {
        check_clusters_without_first_node(release).await;
    }
}

/// Removes the settings that no longer exist from the rows of `pg_roles`, which must hide them.
fn without_removed_settings(csv: &str) -> String {
    csv.replace("{rotabase.validate_reads=off}", "").replace("{rotabase.concurrency=locking}", "")
}

/// Removes `itinerary_variation` from the rows of `flight_series`. That column has the numbers of an export, which
/// releases up to 0.1.3 repeated. The stored numbers are in `legs`.
fn without_variations(csv: &str) -> String {
    let mut rows = Vec::new();
    for line in csv.lines() {
        let mut fields: Vec<&str> = line.split(',').collect();
        fields.remove(4);
        rows.push(fields.join(","));
    }
    rows.join("\n")
}

/// Removes the kinds of `schedule_findings` that release 0.1.3 computed wrongly: it overlooked the return and onward
/// flights of legs in rotations.
fn without_corrected_warnings(csv: &str) -> String {
    let is_corrected =
        |line: &&str| matches!(line.split(',').next(), Some("unpaired" | "type_change"));
    csv.lines().filter(|line| !is_corrected(line)).collect::<Vec<_>>().join("\n")
}
