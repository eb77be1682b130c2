//! The addresses that a server prints once it accepts connections.

use std::fmt;

use serde::{Deserialize, Serialize};

/// How clients on this host reach a server. The fields are the keys of `rotabase start --json`.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Endpoints {
    /// An IP address, or the directory of the Unix socket if the server has no TCP port.
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) metrics_url: String,
    /// Its key allows a login without a password, for the roles that psql could use without one.
    pub(super) console_url: Option<String>,
}

impl Endpoints {
    /// Returns the libpq connection string.
    pub(super) fn conninfo(&self) -> String {
        let Self { host, port, .. } = self;
        let quote = if host.contains(' ') { "'" } else { "" };
        format!("host={quote}{host}{quote} port={port} user=rotabase dbname=rotabase")
    }
}

/// Formats a psql command, and the console's URL on a second line.
impl fmt::Display for Endpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { metrics_url, console_url, .. } = self;
        let conninfo = self.conninfo();
        write!(f, "psql \"{conninfo}\"  # metrics: {metrics_url}")?;
        console_url.iter().try_for_each(|url| write!(f, "\nconsole: {url}"))
    }
}
