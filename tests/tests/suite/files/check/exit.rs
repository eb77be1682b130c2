//! Tests that RocksDB is closed when the process exits. A later close can abort with "pthread lock: Invalid argument".

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use rotabase_tests::http::ask;
use rotabase_tests::tool;

use super::{Folder, console, signal};

/// An `LD_PRELOAD` library that delays the closing of RocksDB's lock files, and exits with 99 if one stays open.
const SLOW_CLOSE: &str = r#"
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_lock(int descriptor) {
    char link[64], target[4096] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    return readlink(link, target, sizeof target - 1) > 0 && strstr(target, "/LOCK");
}

int close(int descriptor) {
    if (is_lock(descriptor)) usleep(300000);
    return syscall(SYS_close, descriptor);
}

__attribute__((destructor)) static void check_locks(void) {
    for (int descriptor = 0; descriptor < 256; descriptor++) {
        if (is_lock(descriptor)) _exit(99);
    }
}
"#;

/// Logs in, and opens the WebSocket of a board. Its task keeps the database open.
fn follow_changes(port: u16, key: &str) -> TcpStream {
    let origin = format!("http://127.0.0.1:{port}");
    let headers = [("Content-Type", "application/x-www-form-urlencoded"), ("Origin", &origin)];
    let login =
        ask(port, "POST", "/login", &headers, format!("user=rotabase&key={key}").as_bytes());
    let cookie = login.header("set-cookie").unwrap().split(';').next().unwrap();
    let request = format!(
        "GET /api/live HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nOrigin: {origin}\r\nCookie: {cookie}\r\n\
         Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    );
    let (mut socket, mut status) = (TcpStream::connect(("127.0.0.1", port)).unwrap(), [0; 12]);
    socket.write_all(request.as_bytes()).unwrap();
    socket.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 101");
    socket
}

#[test]
fn ctrl_c_closes_the_database_while_a_board_is_open() {
    let folder = Folder::new();
    let (library, mut compile) = (folder.path("slow_close.so"), Command::new("cc"));
    compile.args(["-shared", "-fPIC", "-xc", "-", "-o"]).arg(&library);
    tool::run(&mut compile, SLOW_CLOSE).expect_success();
    let mut child = folder.command("legs.csv --board").env("LD_PRELOAD", library).spawn().unwrap();
    let (port, key) = console(&mut child);
    let _board = follow_changes(port, &key);
    signal(&child, "-INT");
    let outcome = folder.finish(child);
    assert_eq!((outcome.status, outcome.err.as_str()), (0, ""));
}
