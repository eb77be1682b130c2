//! Tests of the nodes and replicas on the Cluster page, and of the alarm in the header.

use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::{http, tool};

use super::{CLOSE, Client, enter};

/// Returns the text of the cells in the Cluster page's table with this label, row by row.
fn table(client: &Client, label: &str) -> Vec<Vec<String>> {
    let page = client.get("/cluster").body;
    let body = page
        .split_once(&format!("aria-label=\"{label}\""))
        .and_then(|(_, it)| it.split_once("<tbody>"));
    let body = body.and_then(|(_, it)| it.split_once("</tbody>")).map_or("", |(it, _)| it);
    let text = |cell: &str| -> String {
        cell.split('<').filter_map(|it| Some(it.split_once('>')?.1)).collect()
    };
    body.split_terminator("</tr>")
        .map(|row| row.split_terminator("</td>").map(text).collect())
        .collect()
}

fn wait_for_table(client: &Client, label: &str, is_expected: impl Fn(&[Vec<String>]) -> bool) {
    eventually(label, || {
        let rows = table(client, label);
        if is_expected(&rows) { Ok(()) } else { Err(format!("{rows:?}")) }
    });
}

/// Repeats a command that fails while a shard has no leader.
fn until_successful(name: &str, mut command: impl FnMut() -> tool::ProgramOutput) {
    eventually(name, || {
        let output = command();
        if output.success { Ok(()) } else { Err(output.err) }
    });
}

#[test]
#[ignore = "slow"]
fn cluster_page_reports_every_node_and_the_header_shows_one_that_is_down() {
    let mut cluster = Cluster::start_with_shards(3, 3);
    cluster.add_with(&["--node-type", "write"]);
    let _replica = Server::start_with(&["--replica-of", &cluster.node(2).address()]);
    let insert = "INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING";
    until_successful("the insert", || cluster.node(1).psql(insert));
    let directory = tempfile::tempdir().unwrap();
    let mut backup = Command::new(binary());
    backup
        .args(["backup", "--from", &cluster.node(3).conninfo(), "--to"])
        .arg(directory.path().join("backup"));
    until_successful("the backup", || tool::run(&mut backup, ""));

    let client = Client::with_key(cluster.node(1), "rotabase");
    wait_for_table(&client, "Nodes", |rows| {
        let column = |at: usize| rows.iter().map(move |row| row[at].as_str());
        column(3).eq(["Full node", "Full node", "Full node", "Write node"])
            && column(4).all(|version| version.starts_with(env!("CARGO_PKG_VERSION")))
            && column(5).all(|free| free.ends_with('B'))
            && column(6).any(|latency| latency.ends_with(" ms") || latency.ends_with(" s"))
            && column(7).map(|backup| backup.ends_with(" ago")).eq([false, false, true, false])
    });
    wait_for_table(
        &client,
        "Read replicas",
        |rows| matches!(rows, [row] if row[1..3] == ["node 2", "streaming"] && row[3].ends_with('s')),
    );

    let browser = enter(cluster.node(1));
    browser.wait(
        "document.querySelector('#board') && document.querySelector('#health').textContent === ''",
    );
    cluster.kill(4);
    browser.wait("document.querySelector('#health').textContent === 'Node 4 unreachable'");
    for page in ["/", "/violations", "/changes", "/data", "/sql"] {
        eventually(page, || {
            let body = client.get(page).body;
            if body.contains("Node 4 unreachable") { Ok(()) } else { Err(body) }
        });
    }
    wait_for_table(&client, "Nodes", |rows| {
        rows.get(3).is_some_and(|row| row[4..8] == ["unknown"; 4])
    });
}

#[test]
fn stalled_replica_is_not_shown_as_healthy_on_its_upstream() {
    let primary = Server::start();
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let client = Client::with_key(&primary, "rotabase");
    let wait_for_state = |state: &str| {
        wait_for_table(
            &client,
            "Read replicas",
            |rows| matches!(rows, [row] if row[0] == replica.address() && row[2] == state),
        );
    };
    wait_for_state("streaming");

    replica.hold(true);
    wait_for_state("behind");
    let page = client.get("/cluster").body;
    assert!(!page.contains("Healthy") && page.contains("1 read replica is more than"), "{page}");
}

#[test]
fn replica_with_a_dead_upstream_is_not_shown_as_healthy() {
    let mut primary = Server::start();
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let client = Client::with_key(&replica, "rotabase");
    wait_for_table(
        &client,
        "Nodes",
        |rows| matches!(rows, [row] if row[2..4] == ["following", "Read replica"]),
    );
    primary.kill();
    wait_for_table(
        &client,
        "Nodes",
        |rows| matches!(rows, [row] if row[2] == "upstream unreachable"),
    );
    let page = client.get("/cluster").body;
    assert!(!page.contains("Healthy") && !page.contains("badge good"), "{page}");
    assert!(
        page.contains(&format!("The upstream at {} is unreachable", primary.address())),
        "{page}"
    );
    assert_eq!(client.get("/cluster/alarm").body, "Upstream unreachable");
    assert_eq!(http::ask(replica.http, "GET", "/cluster/alarm", &[CLOSE], b"").status, 401);
}

#[test]
fn the_cluster_page_reports_a_certificate_that_expires_soon() {
    let data = tempfile::tempdir().unwrap();
    rotabase_tests::certificates::make(data.path(), "ca", "node");
    let settings = "tls_certificate = 'node.crt'\ntls_key = 'node.key'";
    std::fs::write(data.path().join("rotabase.toml"), settings).unwrap();

    let server = Server::start_on(data.path(), &[]);
    let page = Client::with_key(&server, "rotabase").get("/cluster").body;
    assert!(page.contains("The tls_certificate of node 1 expires in"), "{page}");
    assert!(!page.contains("Healthy:"), "{page}");
}

#[test]
fn the_server_log_has_the_consoles_logins_statements_and_exports() {
    let logging = "session_defaults={ log_statement = 'all', log_connections = true }";
    let server = Server::start_with(&["--set", logging]);
    server.run("CREATE ROLE anna LOGIN SUPERUSER PASSWORD 'swordfish';");

    assert!(Client::log_in(&server, "anna", "swordfishes").is_err());
    let client = Client::log_in(&server, "anna", "swordfish").unwrap();
    client.value("SELECT 'from the console'");
    assert_eq!(client.get("/data/export/legs.csv").status, 200);
    client.sql("SELECT 1 / 0");

    let log = server.wait_for_log("statement failed: SELECT 1 / 0");
    for text in ["28P01", "console login", "connection authorized", "from the console", "STDOUT"] {
        let is_entry =
            |line: &str| [text, "user=\"anna\"", "console"].iter().all(|it| line.contains(it));
        assert!(log.lines().any(is_entry), "no {text} in\n{log}");
    }
    assert!(!log.contains("swordfish"), "{log}");
}
