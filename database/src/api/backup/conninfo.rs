//! Parses a libpq connection string, and completes it from libpq's environment variables.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use rotabase_queries::error::{Result, SqlError, error};

/// Connection options by keyword.
pub(super) type Options = BTreeMap<String, String>;

/// The environment variable that supplies the default of each option.
const VARIABLES: [(&str, &str); 29] = [
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("port", "PGPORT"),
    ("dbname", "PGDATABASE"),
    ("user", "PGUSER"),
    ("password", "PGPASSWORD"),
    ("passfile", "PGPASSFILE"),
    ("service", "PGSERVICE"),
    ("options", "PGOPTIONS"),
    ("application_name", "PGAPPNAME"),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("target_session_attrs", "PGTARGETSESSIONATTRS"),
    ("load_balance_hosts", "PGLOADBALANCEHOSTS"),
    ("channel_binding", "PGCHANNELBINDING"),
    ("require_auth", "PGREQUIREAUTH"),
    ("requirepeer", "PGREQUIREPEER"),
    ("gssencmode", "PGGSSENCMODE"),
    ("sslmode", "PGSSLMODE"),
    ("requiressl", "PGREQUIRESSL"),
    ("sslnegotiation", "PGSSLNEGOTIATION"),
    ("sslcert", "PGSSLCERT"),
    ("sslcertmode", "PGSSLCERTMODE"),
    ("sslkey", "PGSSLKEY"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslcrl", "PGSSLCRL"),
    ("sslcrldir", "PGSSLCRLDIR"),
    ("sslsni", "PGSSLSNI"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
];

/// Returns the options that have a non-empty value. The string takes precedence over the environment.
pub(super) fn parse(text: &str, environment: &impl Fn(&str) -> Option<String>) -> Result<Options> {
    let url = text.strip_prefix("postgresql://").or_else(|| text.strip_prefix("postgres://"));
    let mut options =
        url.map_or_else(|| parse_pairs(text), parse_url).map_err(|reason| invalid(&reason))?;
    for (keyword, variable) in VARIABLES {
        if !options.contains_key(keyword)
            && let Some(value) = environment(variable)
        {
            options.insert(keyword.to_owned(), value);
        }
    }
    // An empty value would otherwise hide a stricter PGSSLMODE.
    if options.get("sslmode").is_some_and(String::is_empty) {
        return Err(invalid("sslmode is empty"));
    }
    options.retain(|_, value| !value.is_empty());
    Ok(options)
}

/// The environment variable of an option.
pub(super) fn variable_of(keyword: &str) -> Option<&'static str> {
    VARIABLES.into_iter().find(|(known, _)| *known == keyword).map(|(_, variable)| variable)
}

/// Parses `[user[:password]@][host[:port],…][/dbname][?keyword=value&…]`.
fn parse_url(url: &str) -> Result<Options, String> {
    let (base, query) = url.split_once('?').unwrap_or((url, ""));
    let (credentials, address) = base.split_once('@').unwrap_or(("", base));
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (nodes, dbname) = address.split_once('/').unwrap_or((address, ""));
    let (hosts, ports): (Vec<_>, Vec<_>) = nodes
        .split(',')
        .map(|node| match node.rsplit_once(':') {
            Some((host, port)) if !node.ends_with(']') => (host, port),
            _ => (node, ""),
        })
        .map(|(host, port)| (host.trim_matches(['[', ']']), port))
        .unzip();
    let (host, port) = (hosts.join(","), ports.join(","));
    let parts = [
        ("user", user),
        ("password", password),
        ("host", &host),
        ("port", &port),
        ("dbname", dbname),
    ];
    let mut options = Options::new();
    for (keyword, value) in parts.into_iter().filter(|(_, value)| !value.is_empty()) {
        options.insert(keyword.to_owned(), percent_decode(value)?);
    }
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (keyword, value) = pair.split_once('=').ok_or("missing \"=\" in a URL parameter")?;
        options.insert(percent_decode(keyword)?, percent_decode(value)?);
    }
    Ok(options)
}

fn percent_decode(text: &str) -> Result<String, String> {
    let invalid = || "invalid percent-encoding in the URL".to_owned();

    // libpq rejects a malformed escape, which the decoder would keep as text.
    let starts_with_byte = |rest: &str| rest.bytes().take_while(u8::is_ascii_hexdigit).count() >= 2;
    if !text.split('%').skip(1).all(starts_with_byte) {
        return Err(invalid());
    }

    percent_decode_str(text).decode_utf8().map(String::from).map_err(|_| invalid())
}

/// Parses `keyword = value` pairs. A value may be quoted, and a backslash escapes the next character.
fn parse_pairs(text: &str) -> Result<Options, String> {
    let mut options = Options::new();
    let mut characters = text.chars().peekable();
    loop {
        while characters.next_if(|it| it.is_whitespace()).is_some() {}
        if characters.peek().is_none() {
            return Ok(options);
        }
        let mut key = String::new();
        while let Some(character) = characters.next_if(|it| *it != '=' && !it.is_whitespace()) {
            key.push(character);
        }
        while characters.next_if(|it| it.is_whitespace()).is_some() {}
        if characters.next() != Some('=') {
            return Err(format!("missing \"=\" after \"{key}\""));
        }
        while characters.next_if(|it| it.is_whitespace()).is_some() {}
        let quoted = characters.next_if_eq(&'\'').is_some();
        let mut value = String::new();
        loop {
            match characters.next() {
                Some('\\') => value.extend(characters.next()),
                Some('\'') if quoted => break,
                Some(character) if !quoted && character.is_whitespace() => break,
                Some(character) => value.push(character),
                None if quoted => return Err("unterminated quoted string".to_owned()),
                None => break,
            }
        }
        options.insert(key, value);
    }
}

/// Formats an option with its value in quotes.
pub(super) fn quoted_pair(keyword: &str, value: &str) -> String {
    format!("{keyword}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
}

pub(super) fn invalid(reason: &str) -> SqlError {
    error!(INVALID_PARAMETER_VALUE, "invalid connection string: {reason}")
}
