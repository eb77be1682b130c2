//! A minimal HTTP client for loopback servers. It sends one request per connection, with arbitrary headers.

use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;

use crate::server::DEADLINE;

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The status code.
    pub status: u16,
    /// The names and values of the headers.
    pub headers: Vec<(String, String)>,
    /// The body, as text.
    pub body: String,
    /// The body, as it was sent.
    pub bytes: Vec<u8>,
}

impl Answer {
    /// Returns the value of the first header with this name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.headers.iter();
        headers.find(|(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }

    /// Parses the body as JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body)
            .unwrap_or_else(|error| panic!("no JSON, {error}: {} {}", self.status, self.body))
    }
}

/// Sends a request to a loopback port. Adds a `Host` header unless `headers` has one.
pub fn ask(port: u16, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Answer {
    try_ask(port, method, path, headers, body)
        .unwrap_or_else(|error| panic!("{method} {path} on port {port}: {error}"))
}

/// Like [`ask`], but returns I/O errors instead of panicking.
pub fn try_ask(
    port: u16,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> std::io::Result<Answer> {
    try_ask_at(("127.0.0.1", port), method, path, headers, body)
}

/// Like [`try_ask`], for a host of a [virtual network](crate::net).
pub fn try_ask_at(
    (host, port): (&str, u16),
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> std::io::Result<Answer> {
    let mut socket = TcpStream::connect((host, port))?;
    socket.set_read_timeout(Some(DEADLINE))?;
    let mut head = format!("{method} {path} HTTP/1.1\r\n");
    let own_host = ("Host", format!("{host}:{port}"));
    if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("host")) {
        let _ = write!(head, "{}: {}\r\n", own_host.0, own_host.1);
    }
    for (name, value) in headers {
        let _ = write!(head, "{name}: {value}\r\n");
    }
    let _ = write!(head, "Content-Length: {}\r\n\r\n", body.len());
    socket.write_all(head.as_bytes())?;
    // A server that rejects a long body stops reading it, so the write may fail.
    let sent = socket.write_all(body);
    let answer = read(&mut BufReader::new(socket));
    answer.or_else(|error| sent.and(Err(error)))
}

fn read(socket: &mut BufReader<TcpStream>) -> std::io::Result<Answer> {
    let mut lines = Vec::new();
    loop {
        let mut line = String::new();
        if socket.read_line(&mut line)? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
        let line = line.trim_end();
        if line.is_empty() {
            break;
        }
        lines.push(line.to_owned());
    }
    let status = lines[0].split(' ').nth(1).and_then(|it| it.parse().ok()).unwrap_or(0);
    let pair = |line: &String| {
        let (name, value) = line.split_once(':')?;
        Some((name.to_owned(), value.trim().to_owned()))
    };
    let headers = lines[1..].iter().filter_map(pair).collect();
    let mut answer = Answer { status, headers, body: String::new(), bytes: Vec::new() };
    let mut body = Vec::new();
    let length = answer.header("content-length").and_then(|it| it.parse::<u64>().ok());
    if let Some(length) = length {
        socket.take(length).read_to_end(&mut body)?;
    } else if answer.header("transfer-encoding") == Some("chunked") {
        read_chunks(socket, &mut body)?;
    } else if status >= 200 {
        socket.read_to_end(&mut body)?;
    }
    answer.body = String::from_utf8_lossy(&body).into_owned();
    answer.bytes = body;
    Ok(answer)
}

fn read_chunks(socket: &mut BufReader<TcpStream>, body: &mut Vec<u8>) -> std::io::Result<()> {
    loop {
        let mut size = String::new();
        socket.read_line(&mut size)?;
        let size = u64::from_str_radix(size.trim(), 16).map_err(std::io::Error::other)?;
        socket.by_ref().take(size).read_to_end(body)?;
        socket.read_line(&mut String::new())?;
        if size == 0 {
            return Ok(());
        }
    }
}
