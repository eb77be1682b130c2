//! Tests of file descriptor and connection limits under many clients.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;
use tempfile::TempDir;

/// Starts a server under the given `ulimit` options, and returns it with its directory.
fn limited(ulimit: &str, arguments: &[&str]) -> (TempDir, Server) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut shell = Command::new("sh");
    let script = format!("ulimit {ulimit}; exec \"$0\" \"$@\"");
    shell.args(["-c", &script]).arg(binary());
    let data = directory.path().join("data");
    let started = Server::try_launch(shell, "127.0.0.1", 0, &data, arguments);
    (directory, started.unwrap_or_else(|printed| panic!("it did not start: {printed}")))
}

/// Opens many connections, optionally logs in on each, prints a line, and keeps them open until its input ends.
const MANY: &str = r"
import resource, socket, struct, sys
port, count, logs_in = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3] == 'in'
_, most = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
body = struct.pack('!I', 196608) + b'user\0rotabase\0database\0rotabase\0\0'
open_ones = []
for number in range(count):
    client = socket.create_connection(('127.0.0.1', port))
    open_ones.append(client)
    if logs_in:
        client.sendall(struct.pack('!I', len(body) + 4) + body)
        answer = b''
        while not answer.endswith(b'Z\0\0\0\x05I'):
            more = client.recv(4096)
            assert more and not answer.startswith(b'E'), (number, answer)
            answer += more
print('there', flush=True)
sys.stdin.read()
";

/// Runs `look` while `count` connections are open.
fn among(port: u16, count: usize, how: &str, look: impl FnOnce()) {
    let mut many = Command::new(tool::python())
        .args(["-c", MANY, &port.to_string(), &count.to_string(), how])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("Python is installed");
    let mut said = [0; 6];
    let heard = many.stdout.as_mut().expect("piped").read_exact(&mut said);
    assert!(heard.is_ok() && said == *b"there\n", "not all got in");
    look();
    drop(many.stdin.take());
    many.wait().expect("it was started");
}

#[test]
#[ignore = "slow"]
fn server_raises_its_soft_descriptor_limit() {
    let (_directory, server) = limited("-Sn 1024", &["--set", "connections_max=1500"]);
    among(server.port, 1200, "in", || {
        let sessions = "SELECT count(*) >= 1200 FROM pg_stat_activity";
        assert_eq!(server.run(sessions), "t\n");
    });
}

#[test]
fn connections_max_is_lowered_to_the_descriptor_limit() {
    let (_directory, server) = limited("-n 1024", &["--set", "connections_max=1000"]);
    let most: usize = server.run("SHOW max_connections").trim().parse().unwrap();
    // Existing installations rely on 256 sessions with this limit.
    assert!((256..1000).contains(&most), "{most}");
    let log = server.wait_for_log("connections_max is lowered");
    assert!(log.contains(&format!("from 1000 to {most}")) && log.contains("1024"), "{log}");
    among(server.port, most - 3, "in", || {
        let refused =
            tool::run(Command::new("psql").args(["-X", &server.conninfo(), "-c", ""]), "");
        assert!(refused.success, "an administrator gets in: {}", refused.err);
        assert!(server.http("/metrics").0.contains("200"));
    });
}

#[test]
fn idle_http_connections_do_not_block_other_clients() {
    let (_directory, server) = limited("-n 1024", &[]);
    among(server.http, 1100, "silent", || {
        let begun = Instant::now();
        assert!(server.http("/readyz").0.contains("200"));
        assert!(begun.elapsed() < Duration::from_secs(5), "{:?}", begun.elapsed());
        assert_eq!(server.run("SELECT 1"), "1\n");
    });
}

#[test]
fn slow_http_client_is_disconnected() {
    let server = Server::start();
    let mut slow = TcpStream::connect(("127.0.0.1", server.http)).expect("it listens");
    let begun = Instant::now();
    // Send one byte per second until the server closes the connection.
    for letter in b"GET /metrics HTTP/1.1\r\nX-Long: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" {
        if slow.write_all(&[*letter]).is_err() {
            break;
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    assert!(begun.elapsed() < Duration::from_secs(30), "{:?}", begun.elapsed());
}
