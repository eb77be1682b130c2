//! Runs a Rotabase server process for a test.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use tempfile::TempDir;

pub use crate::binary::binary;
use crate::cluster::{eventually, poll};
use crate::tool::{self, ProgramOutput};
use crate::{client, command, files};

/// The timeout for a server to start and for a client to finish.
pub const DEADLINE: Duration = Duration::from_secs(60);

/// The arguments that make a server also listen on a Unix socket in its data directory.
pub const SOCKET_IN_DATA: [&str; 2] = ["--set", "unix_socket_directory=."];

/// Initialises a database with four shards. A single-node database has one shard by default, where concurrent writes
/// share one log entry.
pub fn make_sharded(data: &Path) {
    command::init(data, 4);
}

/// A running server. Dropping it kills the process and deletes its temporary directory, if it owns one.
#[derive(Debug)]
pub struct Server {
    child: Child,
    /// The PostgreSQL port.
    pub port: u16,
    /// The HTTP port.
    pub http: u16,
    /// The address that clients connect to.
    host: String,
    /// Extra parameters to append to connection strings.
    more: String,
    data: PathBuf,
    directory_kept: Option<TempDir>,
    printed: Arc<Mutex<String>>,
    log: Arc<Mutex<String>>,
}

impl Server {
    /// Starts `rotabase demo` for a date such as 2026-11-02.
    pub fn demo(day: &str, arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let mut program = Command::new(binary());
        program.args(["demo", "--day", day]).env("TMPDIR", directory.path());
        let mut server =
            Self::launch(program, "127.0.0.1", 0, directory.path(), arguments, DEADLINE)
                .unwrap_or_else(|printed| panic!("the demo did not start: {printed}"));
        server.http = server.console().1;
        server.directory_kept = Some(directory);
        server
    }

    /// Starts a server on a temporary directory.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a server on a temporary directory, with extra arguments.
    pub fn start_with(arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let data = directory.path().join("data");
        let mut server = Self::start_on(&data, arguments);
        server.directory_kept = Some(directory);
        server
    }

    /// Starts a server with four shards on a temporary directory.
    pub fn start_sharded() -> Self {
        Self::start_with_shards(4)
    }

    /// Starts a server with this number of shards on a temporary directory.
    pub fn start_with_shards(shards: u16) -> Self {
        Self::init_and_start(shards, &[])
    }

    /// Creates a database in a temporary directory, and starts a server on it with extra arguments, such as `--peer`.
    pub fn init_and_start(shards: u16, arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let data = directory.path().join("data");
        command::init(&data, shards);
        let mut server = Self::start_on(&data, arguments);
        server.directory_kept = Some(directory);
        server
    }

    /// Starts a server on a temporary copy of a data directory.
    pub fn start_on_copy(original: &Path) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let data = directory.path().join("data");
        files::copy_directory(original, &data);
        let mut server = Self::start_on(&data, &[]);
        server.directory_kept = Some(directory);
        server
    }

    /// Starts a server on the given directory, with extra arguments.
    pub fn start_on(data: &Path, arguments: &[&str]) -> Self {
        Self::try_start_on(data, arguments)
            .unwrap_or_else(|printed| panic!("the server did not start: {printed}"))
    }

    /// Like [`Self::start_on`], but returns the exit status and log if the server fails to start.
    pub fn try_start_on(data: &Path, arguments: &[&str]) -> Result<Self, String> {
        Self::try_start_at(0, data, arguments)
    }

    /// Like [`Self::try_start_on`], but listens on the given port.
    pub fn try_start_at(port: u16, data: &Path, arguments: &[&str]) -> Result<Self, String> {
        Self::try_launch(Command::new(binary()), "127.0.0.1", port, data, arguments)
    }

    /// Starts a server with the caller's command, listening on `host` and `port`. Returns the exit status and log if it
    /// fails to start.
    pub fn try_launch(
        mut program: Command,
        host: &str,
        port: u16,
        data: &Path,
        arguments: &[&str],
    ) -> Result<Self, String> {
        program.arg("start").arg("--data").arg(data);
        Self::launch(program, host, port, data, arguments, DEADLINE)
    }

    /// Like [`Self::try_launch`] on a free loopback port, for a command that may need longer than [`DEADLINE`].
    pub fn try_launch_within(
        mut program: Command,
        data: &Path,
        timeout: Duration,
    ) -> Result<Self, String> {
        program.arg("start").arg("--data").arg(data);
        Self::launch(program, "127.0.0.1", 0, data, &[], timeout)
    }

    fn launch(
        mut program: Command,
        host: &str,
        port: u16,
        data: &Path,
        arguments: &[&str],
        timeout: Duration,
    ) -> Result<Self, String> {
        let (listen, http) = (format!("{host}:{port}"), format!("{host}:0"));
        let mut child = program
            .args(["--listen", &listen, "--http", &http])
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary is built");
        let printed = Arc::<Mutex<String>>::default();
        let line = first_line(&mut child, Arc::clone(&printed), timeout);
        let (log, reader) = errors(&mut child);
        let Some(line) = line else {
            // After a timeout, the process is still running.
            let _ = child.kill();
            let status = child.wait().expect("it was started");
            let _ = reader.join();
            return Err(format!("{status}: {}", log.lock().expect("a text")));
        };
        let port = number_after(&line, "port=").unwrap_or_else(|| panic!("no port in {line:?}"));
        let http = std::fs::read_to_string(data.join("http.port"))
            .ok()
            .and_then(|text| text.trim().parse().ok())
            .unwrap_or(0);
        let (host, more, data) = (host.to_owned(), String::new(), data.to_owned());
        Ok(Self { child, port, http, host, more, data, directory_kept: None, printed, log })
    }

    /// Returns the standard output so far.
    pub fn printed(&self) -> String {
        self.printed.lock().expect("a text").clone()
    }

    /// Waits for the server to print its console URL. Returns the URL, including the key, and its port.
    pub fn console(&self) -> (String, u16) {
        let begun = std::time::Instant::now();
        loop {
            let printed = self.printed.lock().expect("a text").clone();
            let line = printed.split_inclusive('\n').find_map(|it| it.strip_prefix("console: "));
            if let Some(address) = line.and_then(|it| it.strip_suffix('\n')) {
                let port =
                    address.rsplit_once(':').and_then(|(_, it)| it.split('/').next()?.parse().ok());
                return (address.to_owned(), port.expect("a port"));
            }
            assert!(begun.elapsed() < DEADLINE, "no console in {printed:?}");
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Sets the host and the extra parameters for connection strings.
    #[must_use]
    pub fn reached_at(mut self, host: &str, more: &str) -> Self {
        host.clone_into(&mut self.host);
        more.clone_into(&mut self.more);
        self
    }

    /// Returns `host:port`, the address from which a replica streams.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Sends a GET request and returns the status line and the body.
    pub fn http(&self, path: &str) -> (String, String) {
        use std::io::Write as _;
        let mut socket =
            std::net::TcpStream::connect((self.host.as_str(), self.http)).expect("HTTP port");
        let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        socket.write_all(request.as_bytes()).expect("a request");
        let mut answer = String::new();
        socket.read_to_string(&mut answer).expect("an answer");
        let status = answer.lines().next().unwrap_or_default().to_owned();
        let body = answer.split_once("\r\n\r\n").map_or("", |(_, body)| body);
        (status, body.to_owned())
    }

    /// Returns the current value of a metric. `name` includes its labels.
    pub fn metric(&self, name: &str) -> f64 {
        let (_, page) = self.http("/metrics");
        let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("no {name} in\n{page}")).parse().expect("a number")
    }

    /// Returns the data directory.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Returns the log so far.
    pub fn log(&self) -> String {
        self.log.lock().expect("a text").clone()
    }

    /// Waits until the log contains `text`, and returns the whole log.
    pub fn wait_for_log(&self, text: &str) -> String {
        let begun = std::time::Instant::now();
        loop {
            let log = self.log();
            if log.contains(text) {
                return log;
            }
            assert!(begun.elapsed() < DEADLINE, "no {text:?} in the log:\n{log}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Sends a signal, such as `-HUP`. After `-STOP`, waits until all threads have stopped: on a busy host, they keep
    /// serving until the one that receives the signal is scheduled.
    pub fn signal(&self, signal: &str) {
        let pid = self.pid().to_string();
        let sent = Command::new("kill").args([signal, &pid]).status().expect("kill is there");
        assert!(sent.success());

        if signal == "-STOP" {
            let pause = Duration::from_millis(1);
            poll("the server stops", (pause, DEADLINE), || {
                self.running_thread().map_or(Ok(()), Err)
            });
        }
    }

    /// Returns the status line of a thread that has neither stopped nor exited. Without `/proc`, there is none.
    fn running_thread(&self) -> Option<String> {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.pid())).ok()?;
        let mut lines =
            threads.filter_map(|it| std::fs::read_to_string(it.ok()?.path().join("stat")).ok());
        lines.find(|line| {
            line.rsplit_once(") ")
                .is_some_and(|(_, state)| !state.starts_with(['T', 't', 'Z', 'X']))
        })
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the largest resident size that the running process has had, in bytes.
    pub fn peak_memory(&self) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid())).ok()?;
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
        peak.trim_end_matches("kB").trim().parse().ok().map(|kilobytes: u64| kilobytes << 10)
    }

    /// Returns a libpq connection string.
    pub fn conninfo(&self) -> String {
        let Self { host, port, more, .. } = self;
        format!("host={host} port={port} user=rotabase dbname=rotabase{more}")
    }

    /// Returns a libpq connection string for the Unix socket. The server must have been started with
    /// [`SOCKET_IN_DATA`].
    pub fn local_conninfo(&self) -> String {
        let Self { port, data, .. } = self;
        format!("host={} port={port} user=rotabase dbname=rotabase", data.display())
    }

    /// Runs a psql script with unaligned output and no startup file, stopping at the first error.
    pub fn psql(&self, script: &str) -> ProgramOutput {
        self.psql_with(&["-v", "ON_ERROR_STOP=1", "-At"], script)
    }

    /// Runs a psql script that must succeed, and returns its rows and command tags.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.psql(script).expect_success()
    }

    /// Runs a psql script that must succeed, and returns its rows without the final line break.
    #[track_caller]
    pub fn rows(&self, script: &str) -> String {
        self.psql_with(&["-v", "ON_ERROR_STOP=1", "-qAt"], script)
            .expect_success()
            .trim_end()
            .to_owned()
    }

    /// Repeats a psql script until it succeeds, and returns its rows and command tags.
    pub fn retry(&self, script: &str) -> String {
        eventually(script, || {
            let printed = self.psql(script);
            if printed.success { Ok(printed.out) } else { Err(printed.err) }
        })
    }

    /// Repeats a psql script until it succeeds and prints `expected`, apart from final line breaks.
    pub fn wait_for_output(&self, script: &str, expected: &str) {
        eventually(&format!("{script} prints {expected:?}"), || {
            let printed = self.psql(script);
            let is_expected = printed.success && printed.out.trim_end() == expected.trim_end();
            is_expected.then_some(()).ok_or(format!("{printed:?}"))
        });
    }

    /// Runs a psql script with the given arguments. Each run is a new session, so it uses strong consistency to see the
    /// writes of earlier runs.
    pub fn psql_with(&self, arguments: &[&str], script: &str) -> ProgramOutput {
        let conninfo = format!("{} options='-c rotabase.consistency=strong'", self.conninfo());
        tool::run(Command::new("psql").arg("-X").arg(conninfo).args(arguments), script)
    }

    /// Opens a tokio-postgres connection on the current runtime.
    pub async fn connect(&self) -> tokio_postgres::Client {
        client::connect(&self.conninfo()).await
    }

    /// Pauses or resumes the process. A paused process keeps its connections open but does not respond.
    pub fn hold(&self, held: bool) {
        self.signal(if held { "-STOP" } else { "-CONT" });
    }

    /// Kills the process with SIGKILL.
    pub fn kill(&mut self) {
        self.child.kill().expect("the server is running");
        self.child.wait().expect("it was started");
    }

    /// Returns the exit status if the process has ended.
    pub fn exit_status(&mut self) -> Option<std::process::ExitStatus> {
        self.child.try_wait().expect("it was started")
    }

    /// Stops the process with SIGTERM and returns its exit status.
    pub fn terminate(&mut self) -> std::process::ExitStatus {
        let pid = self.child.id().to_string();
        Command::new("kill").args(["-TERM", &pid]).status().expect("kill is there");
        self.child.wait().expect("it was started")
    }
}

impl Server {
    /// Takes ownership of the temporary directory of a killed server, on which this one was started.
    pub fn take_over(&mut self, killed: &mut Self) {
        self.directory_kept = killed.directory_kept.take();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the output line with the connection parameters, or `None` on exit or timeout. Collects all standard output
/// in `printed`.
fn first_line(child: &mut Child, printed: Arc<Mutex<String>>, timeout: Duration) -> Option<String> {
    let out = child.stdout.take().expect("piped");
    let (send, receive) = mpsc::channel();
    std::thread::spawn(move || {
        let mut out = BufReader::new(out);
        let mut line = String::new();
        while out.read_line(&mut line).is_ok_and(|read| read > 0) {
            printed.lock().expect("a text").push_str(&line);
            if line.contains("port=") {
                let _ = send.send(line.clone());
            }
            line.clear();
        }
    });
    receive.recv_timeout(timeout).ok()
}

/// Collects the process's standard error on a thread, so that the pipe never fills up.
fn errors(child: &mut Child) -> (Arc<Mutex<String>>, std::thread::JoinHandle<()>) {
    let err = child.stderr.take().expect("piped");
    let log = Arc::<Mutex<String>>::default();
    let written = Arc::clone(&log);
    let reader = std::thread::spawn(move || {
        let mut err = BufReader::new(err);
        let mut line = Vec::new();
        while err.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            written.lock().expect("a text").push_str(&String::from_utf8_lossy(&line));
            line.clear();
        }
    });
    (log, reader)
}

fn number_after(line: &str, label: &str) -> Option<u16> {
    let rest = &line[line.find(label)? + label.len()..];
    let end = rest.find(|it: char| !it.is_ascii_digit()).unwrap_or(rest.len());
    rest[..end].parse().ok()
}
