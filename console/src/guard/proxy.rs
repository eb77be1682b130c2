//! Resolves the client of a request that arrives through a trusted reverse proxy.
//!
//! Each proxy appends the address of its own client to `X-Forwarded-For`. A client can send any prefix, so the list is
//! read from the right, and only as long as the entries were written by trusted proxies.

use std::net::{IpAddr, SocketAddr};

use axum::http::HeaderMap;

use crate::error::{HttpError, Result};
use crate::sessions::{Network, Peer};

const FORWARDED_FOR: &str = "x-forwarded-for";
const FORWARDED_PROTO: &str = "x-forwarded-proto";

/// Returns the client's address and encryption. The headers are ignored unless `connection` is from a trusted proxy.
pub(crate) fn client(connection: &Peer, headers: &HeaderMap, trusted: &[Network]) -> Result<Peer> {
    let is_trusted = |peer: &Peer| trusted.iter().any(|it| it.contains(peer.address.ip()));
    let mut client = connection.clone();
    if !is_trusted(connection) {
        return Ok(client);
    }
    if let Some(scheme) = entries_from_right(headers, FORWARDED_PROTO).next() {
        // Some proxies report a WebSocket's own scheme.
        client.is_encrypted =
            [&b"https"[..], b"wss"].iter().any(|it| scheme.eq_ignore_ascii_case(it));
    }
    for entry in entries_from_right(headers, FORWARDED_FOR) {
        let address = parse_address(entry)?;
        // The loopback address of another host must not gain the rights of a local client.
        if address.to_canonical().is_loopback() && !client.is_local() {
            break;
        }
        client.address = SocketAddr::new(address, 0);
        if !is_trusted(&client) {
            break;
        }
    }
    Ok(client)
}

/// The comma-separated entries of all headers with a name, last entry first.
fn entries_from_right<'h>(headers: &'h HeaderMap, name: &str) -> impl Iterator<Item = &'h [u8]> {
    let values = headers.get_all(name).into_iter().rev();
    values.flat_map(|value| value.as_bytes().rsplit(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

/// Parses an IP address. Some proxies append the client's port.
fn parse_address(entry: &[u8]) -> Result<IpAddr> {
    let text = String::from_utf8_lossy(entry);
    text.parse().or_else(|_| text.parse().map(|it: SocketAddr| it.ip())).map_err(|_| {
        HttpError::malformed(format!("invalid IP address \"{text}\" in X-Forwarded-For"))
            .with_hint("Configure the proxy to append its client's IP address to the header.")
    })
}
