//! Tests peers and upstreams that have host names, while name servers are silent or fail.

use std::net::UdpSocket;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rotabase_tests::binary::{self, binary};
use rotabase_tests::cluster::free_port;
use rotabase_tests::server::Server;
use rotabase_tests::{command, tool};

/// The variable that is set while a test runs in its own namespaces.
const ISOLATED: &str = "NAME_SERVERS_ARE_MOCKED";

/// Configures two name servers on the loopback interface of new namespaces, and runs its arguments there.
const SET_UP: &str = r#"
ip link set lo up
printf 'nameserver 127.0.0.53\nnameserver 127.0.0.54\nsearch .\n' > "$0/resolv.conf"
printf 'hosts: dns\n' > "$0/nsswitch.conf"
for file in resolv.conf nsswitch.conf; do mount --bind "$0/$file" "/etc/$file"; done
exec "$@"
"#;

/// A pause of a process that is long enough for its peers to close their connections.
const PAUSE: Duration = Duration::from_secs(3);

const LOOPBACK_WARNING: &str = "resolves to the loopback address";
const CONNECT_WARNING: &str = "could not connect to a member";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Behaviour {
    /// Resolves every name to 127.0.0.1.
    Resolves,
    Silent,
    /// Reports that no name exists.
    Denies,
}

/// Starts a name server, and returns the handle that changes its behaviour.
fn name_server(address: &str) -> Arc<Mutex<Behaviour>> {
    let socket = UdpSocket::bind((address, 53)).unwrap();
    let behaviour = Arc::new(Mutex::new(Behaviour::Resolves));
    let current = Arc::clone(&behaviour);

    std::thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((length, client)) = socket.recv_from(&mut query) {
            if let Some(response) = respond(&query[..length], *current.lock().unwrap()) {
                socket.send_to(&response, client).unwrap();
            }
        }
    });
    behaviour
}

/// Builds the response to a DNS query with one question and no other records (RFC 1035, section 4.1).
fn respond(query: &[u8], behaviour: Behaviour) -> Option<Vec<u8>> {
    let code = match behaviour {
        Behaviour::Resolves => 0,
        Behaviour::Silent => return None,
        Behaviour::Denies => 3,
    };
    let mut response = query.to_vec();
    (response[2], response[3]) = (0x85, 0x80 | code);

    let asks_for_ipv4 = query.ends_with(&[0, 1, 0, 1]);
    if asks_for_ipv4 && behaviour == Behaviour::Resolves {
        response[7] = 1;
        response.extend([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1]);
    }
    Some(response)
}

/// Runs the current test again, in new network and mount namespaces.
fn rerun_isolated() {
    let directory = tempfile::tempdir().unwrap();
    let test = std::thread::current().name().unwrap().to_owned();

    let mut program = Command::new("unshare");
    program.args(["--net", "--mount", "sh", "-ec", SET_UP]).arg(directory.path());
    program.arg(std::env::current_exe().unwrap()).args(["--ignored", "--exact", &test]);
    program.env(ISOLATED, "1").env(binary::VARIABLE, binary());
    let printed = tool::run(&mut program, "").expect_success();
    assert!(printed.contains("1 passed"), "{printed}");
}

/// Breaks all connections between three nodes, and inserts an airport, which needs new ones.
fn reconnect_and_insert(nodes: &[Server], code: &str) {
    nodes[1..].iter().for_each(|node| node.hold(true));
    std::thread::sleep(PAUSE);
    nodes[1..].iter().for_each(|node| node.hold(false));

    for node in nodes {
        node.retry(&format!(
            "INSERT INTO airports (code) VALUES ('{code}') ON CONFLICT DO NOTHING"
        ));
    }
}

#[test]
#[ignore = "slow, needs root"]
fn nodes_reconnect_while_name_servers_are_silent_or_fail() {
    if std::env::var_os(ISOLATED).is_none() {
        return rerun_isolated();
    }
    let (first, _second) = (name_server("127.0.0.53"), name_server("127.0.0.54"));
    let directory = tempfile::tempdir().unwrap();
    let data = |name: &str| directory.path().join(name);

    let peers = [1, 2, 3].map(|node| format!("node{node}.test:{}", free_port()));
    command::init(&data(&peers[0]), 1);
    let key = data(&peers[0]).join("cluster.key");
    let start = |peer: &String| {
        let mut arguments = vec!["--peer", peer, "--set", "peer_round_trip_ms=60"];
        if *peer != peers[0] {
            arguments.extend(["--join", &peers[0], "--cluster-key", command::text(&key)]);
        }
        Server::start_on(&data(peer), &arguments)
    };
    let mut nodes = peers.each_ref().map(start);
    nodes[0].wait_for_output("SELECT count(*) FROM rotabase.nodes WHERE shards_voted > 0", "3");
    reconnect_and_insert(&nodes, "FRA");

    // Each lookup now takes five seconds. A new replica has no earlier address to use.
    *first.lock().unwrap() = Behaviour::Silent;
    reconnect_and_insert(&nodes, "MUC");
    let upstream = format!("node1.test:{}", nodes[0].port);
    let replica = Server::start_on(&data("replica"), &["--replica-of", &upstream]);
    replica.wait_for_output("SELECT count(*) FROM airports", "2");

    *first.lock().unwrap() = Behaviour::Denies;
    reconnect_and_insert(&nodes, "HAM");
    assert!(!nodes[0].log().contains(CONNECT_WARNING), "{}", nodes[0].log());

    nodes[2].kill();
    nodes[0].wait_for_log(CONNECT_WARNING);
    nodes[0].retry("INSERT INTO airports (code) VALUES ('VIE') ON CONFLICT DO NOTHING");
    std::thread::sleep(PAUSE);
    let log = nodes[0].log();
    let warnings: Vec<_> = log.lines().filter(|it| it.contains(CONNECT_WARNING)).collect();
    let [warning] = warnings[..] else { panic!("{log}") };
    for part in [&peers[2], "refused", "failed to lookup"] {
        assert!(warning.contains(part), "{warning}");
    }

    nodes[1].wait_for_log(&format!("\"node2.test\" {LOOPBACK_WARNING} 127.0.0.1"));
}

#[test]
fn an_intended_loopback_address_causes_no_warning() {
    for peer in ["localhost:0", "127.0.0.1:0"] {
        let log = Server::init_and_start(1, &["--peer", peer]).wait_for_log("opened the database");
        assert!(!log.contains(LOOPBACK_WARNING), "{log}");
    }
}
