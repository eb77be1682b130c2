//! A node or read replica of the demo cluster: `rotabase start` in a child process.
//!
//! The child stops when its standard input closes, so it also ends if the demo is killed.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use crate::cli::endpoints::Endpoints;
use crate::cli::error::CliError;
use crate::cli::serve::HTTP_PORT_FILE;

/// The environment variables that concern the demo's own process or another upstream.
const UNINHERITED_VARIABLES: [&str; 4] =
    ["NOTIFY_SOCKET", "ROTABASE_REPLICA_USER", "ROTABASE_REPLICA_PASSWORD", "ROTABASE_REPLICA_CA"];

/// The number of log lines that an error quotes.
const QUOTED_LINES_MAX: usize = 5;

/// The addresses on which a server listens for clients.
#[derive(Clone, Copy)]
pub(super) struct ClientAddresses {
    pub(super) listen: SocketAddr,
    pub(super) http: SocketAddr,
}

/// A change of a child's state.
pub(super) enum Transition {
    Ready,
    Exited(ExitStatus),
}

/// A server that can be restarted with the same data and ports. Dropping it kills its process.
pub(super) struct ChildServer {
    /// A name such as "node 1".
    pub(super) name: String,
    pub(super) addresses: ClientAddresses,
    data: PathBuf,
    arguments: Vec<OsString>,
    process: Option<Child>,
    /// `None` unless the process accepts connections.
    pub(super) endpoints: Option<Endpoints>,
}

/// Returns the data directory of the server `name`.
pub(super) fn data_directory(root: &Path, name: &str) -> PathBuf {
    root.join(name.replace(' ', ""))
}

impl ChildServer {
    pub(super) fn new(
        root: &Path,
        name: String,
        addresses: ClientAddresses,
        arguments: Vec<OsString>,
    ) -> Self {
        let data = data_directory(root, &name);
        Self { name, addresses, data, arguments, process: None, endpoints: None }
    }

    /// Starts the process, unless it is running.
    pub(super) fn start(&mut self) -> Result<(), CliError> {
        if self.process.is_none() {
            let failed = |error| CliError::io(format!("start {}", self.name), error);
            self.process = Some(self.new_process().map_err(failed)?);
        }
        Ok(())
    }

    fn new_process(&self) -> io::Result<Child> {
        let mut command = Command::new(std::env::current_exe()?);
        for variable in UNINHERITED_VARIABLES {
            command.env_remove(variable);
        }
        command
            .args(["start", "--json", "--stop-on-stdin-close", "--data"])
            .arg(&self.data)
            .args(["--listen", &self.addresses.listen.to_string()])
            .args(["--http", &self.addresses.http.to_string()])
            .args(&self.arguments)
            .stdin(Stdio::piped())
            .stdout(File::create(self.endpoints_file())?)
            .stderr(File::options().create(true).append(true).open(self.log_file())?)
            // Ctrl-C must reach only the demo, which would otherwise report its children as failed.
            .process_group(0)
            .spawn()
    }

    /// Returns the change of state since the last call, if any.
    pub(super) fn poll(&mut self) -> Result<Option<Transition>, CliError> {
        let Some(process) = &mut self.process else { return Ok(None) };
        let failed = |error| CliError::io(format!("wait for {}", self.name), error);
        if let Some(status) = process.try_wait().map_err(failed)? {
            (self.process, self.endpoints) = (None, None);
            return Ok(Some(Transition::Exited(status)));
        }
        if self.endpoints.is_some() {
            return Ok(None);
        }
        let Some((endpoints, http_port)) = self.read_endpoints() else { return Ok(None) };
        self.addresses.listen.set_port(endpoints.port);
        self.addresses.http.set_port(http_port);
        self.endpoints = Some(endpoints);
        Ok(Some(Transition::Ready))
    }

    /// Returns the endpoints and the HTTP port, once the process has written them.
    fn read_endpoints(&self) -> Option<(Endpoints, u16)> {
        let printed = std::fs::read_to_string(self.endpoints_file()).ok()?;
        let endpoints = serde_json::from_str(printed.lines().next()?).ok()?;
        let http_port = std::fs::read_to_string(self.data.join(HTTP_PORT_FILE)).ok()?;
        Some((endpoints, http_port.trim().parse().ok()?))
    }

    pub(super) fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Child::id)
    }

    /// Returns the psql command, the process id and the console's URL of a server that accepts connections.
    pub(super) fn description(&self) -> Option<String> {
        let (endpoints, pid) = (self.endpoints.as_ref()?, self.pid()?);
        let mut text = format!("psql \"{}\"  # {}, pid {pid}", endpoints.conninfo(), self.name);
        text.extend(endpoints.console_url.iter().map(|url| format!("\nconsole: {url}")));
        Some(text)
    }

    /// Quotes the end of the log, which is deleted with the demo's directory.
    pub(super) fn log_excerpt(&self) -> String {
        let log = std::fs::read_to_string(self.log_file()).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        let last = &lines[lines.len().saturating_sub(QUOTED_LINES_MAX)..];
        format!("The log of {} ends with:\n  {}", self.name, last.join("\n  "))
    }

    fn endpoints_file(&self) -> PathBuf {
        self.data.with_extension("json")
    }

    fn log_file(&self) -> PathBuf {
        self.data.with_extension("log")
    }
}

impl Drop for ChildServer {
    fn drop(&mut self) {
        // The data is deleted next, so a graceful shutdown would only take longer.
        if let Some(process) = &mut self.process {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
