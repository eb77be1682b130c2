//! The middleware that protects against DNS rebinding, cross-site request forgery and unencrypted remote access. Any
//! website can make a browser send requests to a local port, so the client's address alone proves nothing.

mod proxy;

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::error::{HttpError, Result};
use crate::pages::common::{layout, wants_page};
use crate::sessions::{ConsoleOptions, ConsoleState, Peer};

/// The Content Security Policy. It allows only same-origin resources, plus images that the browser generates.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data: blob:; \
    connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Rejects requests that fail the host, TLS or origin checks, and adds security headers to every response.
pub(crate) async fn guard(
    State(console): State<Arc<ConsoleState>>,
    mut request: Request,
    next: Next,
) -> Response {
    let options = console.options();
    let checked = resolve_client(&options, &mut request).and_then(|()| check(&options, &request));
    let mut response = match checked {
        Ok(()) => next.run(request).await,
        Err(refusal) if wants_page(request.method(), request.headers()) => {
            layout::bare_error(&refusal)
        }
        Err(refusal) => refusal.into_response(),
    };
    let headers = response.headers_mut();
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// Replaces a trusted proxy's [`Peer`] with that of its client, for all later checks and handlers.
fn resolve_client(options: &ConsoleOptions, request: &mut Request) -> Result<()> {
    if let Some(connection) = request.extensions().get::<Peer>() {
        let client = proxy::client(connection, request.headers(), &options.trusted_proxies)?;
        request.extensions_mut().insert(client);
    }
    Ok(())
}

fn check(options: &ConsoleOptions, request: &Request) -> Result<()> {
    let peer = request.extensions().get::<Peer>();
    let peer =
        peer.ok_or_else(|| HttpError::forbidden("could not determine the client's address"))?;
    let headers = request.headers();
    let host = header_text(headers, "host").unwrap_or_default();
    if !is_known(host, &options.hosts) {
        let message = format!("host name \"{host}\" is not allowed");
        let hint = "Add the name to console_hosts, or use the server's address.";
        return Err(HttpError::forbidden(message).with_hint(hint));
    }
    let address = peer.address.ip();
    let is_plain = options.plain_networks.iter().any(|network| network.contains(address));
    if !(peer.is_encrypted || peer.is_local() || is_plain) {
        let message = "the console requires TLS for remote clients";
        let hint = "Set tls_certificate and tls_key, or add this network to console_plain_networks. Behind a proxy \
                    that terminates TLS, set console_trusted_proxies and send X-Forwarded-Proto.";
        return Err(HttpError::forbidden(message).with_hint(hint));
    }
    let only_reads = matches!(*request.method(), Method::GET | Method::HEAD);
    // The server ignores offers of other protocols, such as `h2c`.
    let protocols = header_text(headers, "upgrade").unwrap_or_default();
    let is_own = if protocols.to_ascii_lowercase().contains("websocket") {
        is_origin(headers, host)
    } else {
        match header_text(headers, "sec-fetch-site") {
            _ if only_reads => true,
            Some(site) => site == "same-origin",
            None => is_origin(headers, host),
        }
    };
    if is_own {
        Ok(())
    } else {
        Err(HttpError::forbidden("the request did not originate from a console page"))
    }
}

/// Returns whether the `Host` header is an IP address, `localhost` or a configured name. Any other name may be a DNS
/// rebinding attack.
fn is_known(host: &str, hosts: &[String]) -> bool {
    let name = without_port(host);
    let is_address = name.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>().is_ok();
    let is_named =
        |other: &String| other.eq_ignore_ascii_case(name) || other.eq_ignore_ascii_case(host);
    is_address || name.eq_ignore_ascii_case("localhost") || hosts.iter().any(is_named)
}

fn without_port(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Returns whether the `Origin` header matches `host`.
fn is_origin(headers: &HeaderMap, host: &str) -> bool {
    let origin = header_text(headers, "origin").and_then(|origin| origin.split_once("://"));
    origin.is_some_and(|(_, authority)| authority.eq_ignore_ascii_case(host))
}

fn header_text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use axum::body::Body;

    use super::*;

    fn asked(method: &str, from: &str, tls: bool, headers: &[(&str, &str)]) -> bool {
        let options = ConsoleOptions {
            hosts: vec!["plan.example".to_owned()],
            plain_networks: vec!["10.1.0.0/16".parse().unwrap()],
            ..ConsoleOptions::default()
        };
        let mut request = Request::builder().method(method).uri("/");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let mut request = request.body(Body::empty()).unwrap();
        let address = SocketAddr::new(from.parse().unwrap(), 1);
        let peer = Peer { address, is_encrypted: tls, stays: Arc::default() };
        request.extensions_mut().insert(peer);
        check(&options, &request).is_ok()
    }

    #[test]
    fn unknown_host_names_are_rejected() {
        for (host, is_known) in [
            ("127.0.0.1:7480", true),
            ("[::1]:7480", true),
            ("LOCALHOST", true),
            ("plan.example:7480", true),
            ("evil.example:7480", false),
            ("plan.example.evil.example", false),
            ("", false),
        ] {
            assert_eq!(asked("GET", "127.0.0.1", false, &[("host", host)]), is_known, "{host}");
        }
    }

    #[test]
    fn remote_clients_need_tls_or_an_allowed_network() {
        let host = [("host", "10.0.0.1")];
        assert!(!asked("GET", "10.0.0.9", false, &host));
        assert!(asked("GET", "10.0.0.9", true, &host));
        assert!(asked("GET", "10.1.0.9", false, &host));
        assert!(asked("GET", "::ffff:127.0.0.1", false, &host));
    }

    #[test]
    fn cross_origin_writes_and_upgrades_are_rejected() {
        let host = ("host", "localhost:1");
        for (more, is_own) in [
            (&[][..], false),
            (&[("sec-fetch-site", "same-origin")], true),
            (&[("sec-fetch-site", "cross-site"), ("origin", "http://localhost:1")], false),
            (&[("sec-fetch-site", "none")], false),
            (&[("origin", "http://localhost:1")], true),
            (&[("origin", "http://localhost:2")], false),
            (&[("origin", "null")], false),
        ] {
            let headers: Vec<_> = more.iter().copied().chain([host]).collect();
            assert_eq!(asked("POST", "127.0.0.1", false, &headers), is_own, "{more:?}");
            assert!(asked("GET", "127.0.0.1", false, &headers), "{more:?}");
        }
        let upgrade = [host, ("upgrade", "websocket"), ("origin", "http://evil.example")];
        assert!(!asked("GET", "127.0.0.1", false, &upgrade));
        assert!(!asked("GET", "127.0.0.1", false, &upgrade[..2]));
    }
}
