//! Connection startup before authentication: TLS negotiation, cancel requests and the startup packet.

use rotabase_queries::error::{SqlError, SqlState, error};
use tokio::net::TcpStream;

use crate::failure::{Failure, Outcome};
use crate::input::{Body, Input};
use crate::limits::{SMALL_MESSAGE_BYTES_MAX, STARTUP_BYTES_MAX};
use crate::output::{Output, put_text};
use crate::registry::Registry;
use crate::server::ServerConfig;
use crate::stream::Stream;
use crate::tls::{Tls, accept_direct};

const CANCEL_REQUEST: u32 = 80_877_102;
const SSL_REQUEST: u32 = 80_877_103;
const GSS_REQUEST: u32 = 80_877_104;
const PROTOCOL_MAJOR: u32 = 3;
const PROTOCOL_MINOR_NEWEST: u32 = 2;
/// The first byte of a TLS handshake record. Since PostgreSQL 17, clients may start TLS directly, without SSLRequest.
const TLS_HANDSHAKE: u8 = 0x16;

/// A parsed startup packet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StartupPacket {
    /// The negotiated minor protocol version: 0 or 2.
    pub(crate) minor: u32,
    /// Whether to send NegotiateProtocolVersion, because the client requested an unsupported version or option.
    pub(crate) negotiate: bool,
    /// The requested protocol options (`_pq_.*`) that the server does not support.
    pub(crate) unknown_options: Vec<String>,
    /// The role.
    pub(crate) user: String,
    /// The database.
    pub(crate) database: String,
    /// The other parameters, including those parsed from `options`.
    pub(crate) settings: Vec<(String, String)>,
}

/// A connection that has sent its startup packet.
#[derive(Debug)]
pub(crate) struct StartedConnection {
    pub(crate) stream: Stream,
    pub(crate) input: Input,
    pub(crate) packet: StartupPacket,
    /// Whether the client presented a node certificate.
    pub(crate) is_node: bool,
}

/// Negotiates encryption and reads the startup packet. If the packet is invalid, fails with the stream
/// and the error to send on it. Fails with `None` after a cancel request, or if the client is gone.
pub(crate) async fn greet(
    stream: Stream,
    config: &ServerConfig,
    registry: &Registry,
) -> Result<StartedConnection, Option<(Stream, Box<SqlError>)>> {
    let (tls, nodes) = (config.tls.as_ref(), config.nodes.as_ref());
    let (mut stream, is_node) = match stream {
        Stream::Plain(socket) if begins_with_tls(&socket).await => {
            let accepted = accept_direct(socket, tls, nodes).await;
            let accepted = accepted.map_err(not_negotiated).or(Err(None))?;
            (Stream::Tls(Box::new(accepted.0)), accepted.1)
        }
        stream => (stream, false),
    };
    match negotiate(&mut stream, tls, registry).await {
        Ok(Some((input, packet))) => Ok(StartedConnection { stream, input, packet, is_node }),
        Ok(None) => {
            // A client that sent its cancel request over TLS waits for a clean shutdown.
            let _ = stream.shutdown().await;
            Err(None)
        }
        Err(Failure::Fatal(error)) => Err(Some((stream, error))),
        Err(_) => Err(None),
    }
}

async fn begins_with_tls(socket: &TcpStream) -> bool {
    let mut first = [0];
    matches!(socket.peek(&mut first).await, Ok(1)) && first[0] == TLS_HANDSHAKE
}

async fn negotiate(
    stream: &mut Stream,
    tls: Option<&Tls>,
    registry: &Registry,
) -> Outcome<Option<(Input, StartupPacket)>> {
    let mut input = Input::new(SMALL_MESSAGE_BYTES_MAX);
    let mut asked_ssl = false;
    let mut asked_gss = false;

    loop {
        let length = packet_length(stream, &mut input).await?;
        let packet = input.pending()[4..length].to_vec();
        input.consume(length);

        let mut body = Body::new(&packet);
        let code = body.oid().map_err(Failure::fatal)?;
        match code {
            SSL_REQUEST if !asked_ssl => {
                asked_ssl = true;
                if input.len() > 0 {
                    // Buffered plaintext must not be treated as encrypted input (CVE-2021-23214).
                    return Err(Failure::protocol_violation(
                        "received unencrypted data after SSL request",
                    ));
                }

                let encrypts = tls.is_some() && matches!(stream, Stream::Plain(_));
                answer(stream, if encrypts { b'S' } else { b'N' }).await?;
                if encrypts {
                    let plain = std::mem::replace(stream, Stream::Closed);
                    *stream = encrypt(plain, tls).await?;
                    input = Input::new(SMALL_MESSAGE_BYTES_MAX);
                }
            }
            GSS_REQUEST if !asked_gss => {
                asked_gss = true;
                answer(stream, b'N').await?;
            }
            CANCEL_REQUEST => {
                if let Ok(pid) = body.int32() {
                    registry.cancel(pid, body.rest()).await;
                }
                return Ok(None);
            }
            _ => return Ok(Some((input, parse(code, body).map_err(Failure::fatal)?))),
        }
    }
}

/// Waits for a complete startup packet and returns its length, including the length field.
async fn packet_length(stream: &mut Stream, input: &mut Input) -> Outcome<usize> {
    loop {
        if let [a, b, c, d, ..] = *input.pending() {
            let length = usize::try_from(u32::from_be_bytes([a, b, c, d])).unwrap_or(usize::MAX);
            if !(8..=STARTUP_BYTES_MAX).contains(&length) {
                return Err(Failure::protocol_violation("invalid length of startup packet"));
            }
            if input.len() >= length {
                return Ok(length);
            }
        }
        match stream.read(input.for_reading()).await {
            Ok(count) if count > 0 => {}
            _ => return Err(Failure::Gone),
        }
    }
}

async fn answer(stream: &mut Stream, letter: u8) -> Outcome<()> {
    stream.write(&[letter]).await.map_err(|_| Failure::Gone)
}

async fn encrypt(stream: Stream, tls: Option<&Tls>) -> Outcome<Stream> {
    match (stream, tls) {
        (Stream::Plain(socket), Some(tls)) => match tls.accept(socket).await {
            Ok(encrypted) => Ok(Stream::Tls(Box::new(encrypted))),
            Err(error) => Err(not_negotiated(error)),
        },
        _ => Err(Failure::Gone),
    }
}

fn not_negotiated(error: std::io::Error) -> Failure {
    tracing::debug!(%error, "could not negotiate TLS");
    Failure::Gone
}

fn parse(version: u32, mut body: Body<'_>) -> Result<StartupPacket, SqlError> {
    let major = version >> 16;
    let minor = version & 0xffff;
    if major != PROTOCOL_MAJOR {
        let message =
            format!("unsupported frontend protocol {major}.{minor}: server supports 3.0 to 3.2");
        return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
    }

    // 3.1 was never specified.
    let accepted = if minor >= PROTOCOL_MINOR_NEWEST { PROTOCOL_MINOR_NEWEST } else { 0 };
    let mut packet =
        StartupPacket { minor: accepted, negotiate: minor != accepted, ..StartupPacket::default() };

    loop {
        let name = body.text()?;
        if name.is_empty() {
            break;
        }
        let value = body.text()?;
        match name {
            "user" => value.clone_into(&mut packet.user),
            "database" => value.clone_into(&mut packet.database),
            "options" => parse_options(value, &mut packet.settings)?,
            "replication" => check_replication(value)?,
            _ if name.starts_with("_pq_.") => packet.unknown_options.push(name.to_owned()),
            _ => packet.settings.push((name.to_owned(), value.to_owned())),
        }
    }

    if !body.rest().is_empty() {
        let message = "invalid startup packet layout: expected terminator as last byte";
        return Err(SqlError::new(SqlState::PROTOCOL_VIOLATION, message));
    }
    if packet.user.is_empty() {
        let message = "no PostgreSQL user name specified in startup packet";
        return Err(SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message));
    }

    if packet.database.is_empty() {
        packet.database.clone_from(&packet.user);
    }
    packet.negotiate |= !packet.unknown_options.is_empty();
    Ok(packet)
}

fn check_replication(value: &str) -> Result<(), SqlError> {
    match value.to_ascii_lowercase().as_str() {
        "false" | "off" | "no" | "0" | "f" | "n" => Ok(()),
        _ => Err(SqlError::unsupported("replication connections are not supported").with_hint(
            "Use COPY (SUBSCRIBE TO leg_changes) TO STDOUT to receive the changes of legs, or \
             subscribe to events.",
        )),
    }
}

/// Parses the `-c name=value` and `--name=value` arguments in `options`. A backslash escapes the next character.
fn parse_options(options: &str, settings: &mut Vec<(String, String)>) -> Result<(), SqlError> {
    let mut words = split_options(options).into_iter();
    while let Some(word) = words.next() {
        let invalid =
            || error!(SYNTAX_ERROR, "invalid command-line argument for server process: {word}");
        let assignment = match word.strip_prefix("--").or_else(|| word.strip_prefix("-c")) {
            Some("") => words.next().ok_or_else(invalid)?,
            Some(assignment) => assignment.to_owned(),
            None => return Err(invalid()),
        };
        let (name, value) = assignment.split_once('=').ok_or_else(invalid)?;
        settings.push((name.trim().replace('-', "_"), value.to_owned()));
    }
    Ok(())
}

fn split_options(options: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = None;
    let mut characters = options.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.get_or_insert_with(String::new).extend(characters.next()),
            _ if character.is_ascii_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_with(String::new).push(character),
        }
    }
    words.extend(word);
    words
}

/// Writes NegotiateProtocolVersion with the negotiated version and the unsupported options.
pub(crate) fn put_negotiation(output: &mut Output, packet: &StartupPacket) {
    output.message(b'v', |body| {
        body.extend_from_slice(&(PROTOCOL_MAJOR << 16 | packet.minor).to_be_bytes());
        let count = u32::try_from(packet.unknown_options.len())
            .expect("the startup packet has a bounded length");
        body.extend_from_slice(&count.to_be_bytes());
        for option in &packet.unknown_options {
            put_text(body, option);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(minor: u32, parameters: &[&str]) -> Result<StartupPacket, SqlError> {
        let mut bytes = Vec::new();
        for text in parameters {
            put_text(&mut bytes, text);
        }
        bytes.push(0);
        parse(3 << 16 | minor, Body::new(&bytes))
    }

    #[test]
    fn the_database_is_named_after_the_user_unless_it_is_given() {
        assert_eq!(packet(0, &["user", "anna"]).unwrap().database, "anna");
        assert_eq!(packet(0, &["user", "anna", "database", "x"]).unwrap().database, "x");
        assert_eq!(packet(0, &[]).unwrap_err().state.0, "28000");
    }

    #[test]
    fn unsupported_minor_version_is_negotiated_down() {
        for (asked, accepted, negotiated) in
            [(0, 0, false), (1, 0, true), (2, 2, false), (9999, 2, true)]
        {
            let packet = packet(asked, &["user", "anna"]).unwrap();
            assert_eq!((packet.minor, packet.negotiate), (accepted, negotiated));
        }
        assert!(packet(0, &["user", "a", "_pq_.x", "1"]).unwrap().negotiate);
    }

    #[test]
    fn options_parameter_is_parsed_into_settings() {
        let packet = packet(0, &["user", "a", "options", r"-c a=1 -cb=x\ y  --c-d=2"]).unwrap();
        let expected = [("a", "1"), ("b", "x y"), ("c_d", "2")];
        assert_eq!(
            packet.settings,
            expected.map(|(name, value)| (name.to_owned(), value.to_owned()))
        );
    }

    #[test]
    fn replication_is_refused() {
        assert_eq!(
            packet(0, &["user", "a", "replication", "database"]).unwrap_err().state.0,
            "0A000"
        );
        assert!(packet(0, &["user", "a", "replication", "off"]).is_ok());
    }
}
