//! The console behind a reverse proxy. The tests send the headers that a proxy on the server's host would send.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;

use rotabase_tests::http::{self, Answer};
use rotabase_tests::server::{DEADLINE, Server};

use super::{Client, FORM, key, post};

const RIGHT: &str = "user=anna&password=secret";
const WRONG: &str = "user=anna&password=wrong";

fn start(trusted_proxies: &str) -> Server {
    let server =
        Server::start_with(&["--set", &format!("console_trusted_proxies={trusted_proxies}")]);
    server.psql("CREATE ROLE anna LOGIN PASSWORD 'secret'").expect_success();
    server
}

fn log_in(server: &Server, forwarded_for: &str, scheme: &str, form: &str) -> Answer {
    let headers = [FORM, ("X-Forwarded-For", forwarded_for), ("X-Forwarded-Proto", scheme)];
    post(server.http, "/api/login", &headers, form)
}

fn has_secure_cookie(answer: &Answer) -> bool {
    answer.header("set-cookie").unwrap_or_else(|| panic!("{answer:?}")).ends_with("; Secure")
}

#[test]
fn wrong_passwords_throttle_only_the_forwarded_client() {
    let server = start("127.0.0.1,10.0.0.0/8");
    // The client chooses the leftmost entry, and 10.0.0.5 is a second proxy.
    let status = |attempt: u8| {
        log_in(&server, &format!("198.51.100.{attempt}, 192.0.2.1, 10.0.0.5"), "https", WRONG)
            .status
    };
    assert_eq!([1, 2, 3, 4, 5, 6].map(status), [401, 401, 401, 401, 401, 429]);
    assert_eq!(log_in(&server, "192.0.2.1:50000", "https", RIGHT).status, 429);
    let other = log_in(&server, "192.0.2.2, 10.0.0.5", "https", RIGHT);
    assert!(has_secure_cookie(&other));
    let malformed = log_in(&server, "unknown", "https", RIGHT);
    assert_eq!(malformed.status, 400, "{}", malformed.body);
}

#[test]
fn a_forwarded_client_is_not_local() {
    let server = start("127.0.0.1,10.0.0.0/8");
    let plain = log_in(&server, "192.0.2.1", "http", RIGHT);
    assert_eq!(plain.status, 403, "{}", plain.body);
    let with_key = format!("user=rotabase&key={}", key(&server));
    for forwarded_for in ["192.0.2.1", "127.0.0.1, 192.0.2.1", "127.0.0.1, 10.0.0.5"] {
        assert_eq!(
            log_in(&server, forwarded_for, "https", &with_key).status,
            401,
            "{forwarded_for}"
        );
    }
    assert_eq!(Client::with_key(&server, "rotabase").value("SELECT current_user"), "rotabase");
}

#[test]
fn headers_from_an_untrusted_address_are_ignored() {
    let server = start("10.0.0.0/8");
    assert!(!has_secure_cookie(&log_in(&server, "192.0.2.1", "https", RIGHT)));
    let status =
        |attempt: u8| log_in(&server, &format!("192.0.2.{attempt}"), "https", WRONG).status;
    assert_eq!([1, 2, 3, 4, 5, 6].map(status), [401, 401, 401, 401, 401, 429]);
}

#[test]
#[ignore = "slow"]
fn an_idle_websocket_receives_repeated_pings() {
    const EMPTY_PING_FRAME: [u8; 2] = [0x89, 0];
    let server = Server::start();
    let Client { port, cookie } = Client::with_key(&server, "rotabase");
    let mut socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    let request = format!(
        "GET /api/live HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nCookie: {cookie}\r\n\
         Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    );
    socket.write_all(request.as_bytes()).unwrap();
    let mut socket = BufReader::new(socket);
    let lines = socket.by_ref().lines().map(Result::unwrap);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    assert!(head[0].starts_with("HTTP/1.1 101"), "{head:?}");
    for _ in 0..2 {
        let mut frame = [0; 2];
        socket.read_exact(&mut frame).expect("a ping");
        assert_eq!(frame, EMPTY_PING_FRAME);
    }
}

#[test]
fn a_burst_of_connections_is_served_completely() {
    let server = Server::start();
    let sockets = [(); 100].map(|()| TcpStream::connect(("127.0.0.1", server.http)).unwrap());
    assert!(server.http("/healthz").0.contains("200"));

    for mut socket in sockets {
        write!(socket, "GET /assets/any/style.css HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).unwrap();
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    }
}

#[test]
fn an_offer_of_http_2_is_ignored() {
    let server = Server::start();
    let headers = [("Connection", "Upgrade"), ("Upgrade", "h2c")];
    assert_eq!(http::ask(server.http, "GET", "/login", &headers, b"").status, 200);
}

#[test]
fn a_download_from_the_sql_page_has_no_timeout() {
    let (_server, client) = super::empty();
    let file =
        client.submit_form("/sql", "give=csv&sql=SELECT current_setting('statement_timeout')");
    assert_eq!(file.0.body.lines().last(), Some("0"));
}
