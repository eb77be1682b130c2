//! Gives servers on one host the disk and network delays of a cloud.
//!
//! A preloaded library (`delays.c`) sleeps before each sync. It also redirects each connection that a server opens to
//! the same port of another loopback address, where a relay delays the bytes. Only the clients of another zone
//! use that relay too.

use std::fs::Permissions;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use rotabase_tests::tool;
use tempfile::TempDir;

/// The time that is added to each sync.
pub(crate) const SYNC: Duration = Duration::from_millis(2);

/// The time that is added to each round trip between servers.
pub(crate) const ROUND_TRIP: Duration = Duration::from_micros(1500);

const RELAY_HOST: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
const LIBRARY: &str = "delays.so";

/// The limits of the data in flight in one direction of a connection.
const CHUNK_BYTES_MAX: usize = 64 << 10;
const CHUNKS_MAX: usize = 256;

/// The compiled library.
pub(crate) struct DelayLibrary(TempDir);

impl DelayLibrary {
    pub(crate) fn compile() -> Self {
        let library = Self(tempfile::tempdir().expect("a temporary directory"));
        let mut compiler = Command::new("cc");
        compiler.arg(format!("-DSYNC_NANOSECONDS={}", SYNC.as_nanos()));
        compiler.arg(format!("-DRELAY_HOST={}", RELAY_HOST.to_bits()));
        compiler.args(["-shared", "-fPIC", "-xc", "-", "-o"]).arg(library.path());
        tool::run(&mut compiler, include_str!("delays.c")).expect_success();

        // PostgreSQL may run as another user.
        for path in [library.0.path(), &library.path()] {
            std::fs::set_permissions(path, Permissions::from_mode(0o755)).expect("an own file");
        }
        library
    }

    /// Returns the value for `LD_PRELOAD`.
    pub(crate) fn path(&self) -> PathBuf {
        self.0.path().join(LIBRARY)
    }
}

/// Returns a connection string that reaches the same server through its relay.
pub(crate) fn from_another_zone(conninfo: &str) -> String {
    format!("{conninfo} hostaddr={RELAY_HOST}")
}

/// Relays the connections of delayed servers to a loopback port, until this process exits.
pub(crate) fn start_relay(port: u16) {
    let listener = TcpListener::bind((RELAY_HOST, port)).expect("the relay's port is free");
    thread::spawn(move || {
        for caller in listener.incoming().map_while(Result::ok) {
            // The caller retries if the server has not started yet.
            let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) else { continue };

            let (caller, server) = (Arc::new(caller), Arc::new(server));
            forward(Arc::clone(&caller), Arc::clone(&server));
            forward(server, caller);
        }
    });
}

/// Copies one direction of a connection, half a round trip late. It uses threads, because tokio's timers round up to
/// whole milliseconds.
fn forward(source: Arc<TcpStream>, target: Arc<TcpStream>) {
    target.set_nodelay(true).expect("a TCP socket");
    let (sender, in_flight) = mpsc::sync_channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);

    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES_MAX];
        while let Ok(length @ 1..) = source.as_ref().read(&mut buffer) {
            if sender.send((Instant::now() + ROUND_TRIP / 2, buffer[..length].to_vec())).is_err() {
                return;
            }
        }
    });

    thread::spawn(move || {
        for (due, bytes) in in_flight {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            if target.as_ref().write_all(&bytes).is_err() {
                break;
            }
        }
        // The other end may have closed the connection first.
        let _ = target.shutdown(Shutdown::Both);
    });
}
