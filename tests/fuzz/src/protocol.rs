//! The client protocol. Each input is one connection to a server on the fuzzer's thread, through a private Unix socket.
//!
//! The first part of an input is the startup packet and the others are messages, all without their lengths. The last
//! part is sent unchanged.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rotabase_database::internal::env::SystemRandom;
use rotabase_wire::{AuthMethod, AuthPolicy, Listeners, LocalListener, Server, ServerConfig};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::runtime::{Builder, Runtime};

use crate::echo_session::EchoBackend;
use crate::inputs::{SEPARATOR, parts};
use crate::values::{self, SAMPLES};

/// Conversations, with `|` between their parts.
const CONVERSATIONS: [&[u8]; 6] = [
    b"\0\x03\0\x02user\0a\0options\0-c a=b --c=d\\ \
         e\0_pq_.x\0y\0\0|Qecho;x\0|F\0\0\0\x01|X\0\0\0\x04",
    b"\0\x03\0\0user\0a\0client_encoding\0sjis\0\0|Qcopy\0|d\x93\x8c\n|c|Qcopy\0|fno\0|",
    b"\0\x03\0\0user\0a\0\0|Ps\0insert\0\0\0|B\0s\0\0\0\0\0\0\0|E\0\0\0\0\0|\
      B\0s\0\0\0\0\0\0\0|E\0\0\0\0\0|DSs\0|CSs\0|H|S|",
    b"\0\x03\0\0user\0scram\0\0|pSCRAM-SHA-256\0\0\0\0\x0bn,,n=,r=abc|pc=biws,r=abc,p=eA==|",
    b"\x04\xd2\x16\x2f|",
    b"\x04\xd2\x16\x2e\0\0\0\x01\0\0\0\x02|",
];

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let join = |text: &[u8]| text.split(|byte| *byte == b'|').collect::<Vec<_>>().join(SEPARATOR);
    let mut seeds = CONVERSATIONS.map(join).to_vec();
    for (ty, sample) in SAMPLES {
        for (encoding, is_binary) in [("utf8", false), ("utf8", true), ("latin1", true)] {
            let value = values::encode(*ty, is_binary, sample);
            let formats = [0, 1, 0, u8::from(is_binary)];
            let mut seed = join(
                format!("\0\x03\0\0user\0a\0client_encoding\0{encoding}\0\0|P\0echo\0\0\x01")
                    .as_bytes(),
            );
            seed.extend(ty.oid().to_be_bytes());
            seed.extend(
                [SEPARATOR, b"B\0\0", &formats, b"\0\x01", &length(value.len()), &value, &formats]
                    .concat(),
            );
            seed.extend(join(b"|DP\0|E\0\0\0\0\x01|S|"));
            seeds.push(seed);
        }
    }
    seeds
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).expect("an input is short").to_be_bytes()
}

fn with_lengths(input: &[u8]) -> Vec<u8> {
    let (mut parts, mut bytes) = (parts(input), Vec::new());
    let last = parts.pop().unwrap_or_default();
    for (number, part) in parts.into_iter().enumerate() {
        let (letter, body) = part.split_at(usize::from(number > 0 && !part.is_empty()));
        bytes.extend([letter, &length(body.len() + 4), body].concat());
    }
    bytes.extend_from_slice(last);
    bytes
}

struct Listening {
    runtime: Runtime,
    socket: PathBuf,
    _server: Server,
    _directory: TempDir,
}

thread_local! {
    static SERVER: Listening = listen().expect("the server starts");
}

fn listen() -> std::io::Result<Listening> {
    let method = AuthMethod::PasswordIfSet;
    let config = ServerConfig {
        connections_max: 10,
        connections_reserved: 0,
        authentication_timeout: Duration::from_mins(1),
        message_bytes_max: 1 << 20,
        keepalive: Duration::from_mins(1),
        auth: AuthPolicy { local: method, remote: method, tls_required: false, secret: [0; 32] },
        tls: None,
        nodes: None,
    };
    let (runtime, directory) =
        (Builder::new_current_thread().enable_all().build()?, TempDir::new()?);
    let listener = runtime.block_on(LocalListener::bind(directory.path(), 1))?;
    let (socket, random) = (listener.path().to_owned(), Arc::new(SystemRandom::default()));
    let server = runtime.block_on(async {
        Server::start(
            Listeners::Local(listener),
            Arc::new(EchoBackend),
            config,
            random,
            &Arc::default(),
        )
    })?;
    Ok(Listening { runtime, socket, _server: server, _directory: directory })
}

/// Sends an input, and waits until the server has closed the connection.
pub(crate) fn check(input: &[u8]) {
    SERVER.with(|server| {
        server.runtime.block_on(async {
            let mut socket = UnixStream::connect(&server.socket).await.expect("the server listens");
            // The server may close the connection at any point.
            let _ = socket.write_all(&with_lengths(input)).await;
            let _ = socket.shutdown().await;
            let _ = socket.read_to_end(&mut Vec::new()).await;
        });
    });
}
