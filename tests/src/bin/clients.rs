//! Runs scripts for real client libraries against Rotabase and compares their output with the output recorded on
//! PostgreSQL: `clients [--install] [--record] [NAME…]`.
//!
//! Each client is one file in `tests/clients/`. Its first lines list its dependencies: Debian packages (`debian:`), npm
//! packages (`npm:`), Python packages (`pip:`) or `Cargo.toml` lines (`cargo:`). `--install` installs them. `--record`
//! first records the expected output on PostgreSQL 15. Cargo clients take minutes to compile, so they run only when
//! named. A script with the line `# nodes: N` runs on a cluster, whose ports are in the variable `NODE_PORTS`.
//! One with the line `# postgres: no` needs Rotabase's own statements, so `--record` keeps its expected output.
//! A script that omits a part prints `skipped: REASON` to standard error, and its result repeats that line.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Instant;

use rotabase_tests::binary::target_directory;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, ProgramOutput};

const USAGE: &str = "usage: clients [--install] [--record] [NAME...]";

/// The time limit of a script. Scripts that must be compiled or run on a cluster get `SLOW_SECONDS_MAX`.
const SECONDS_MAX: u32 = 120;
const SLOW_SECONDS_MAX: u32 = 1200;

/// The maximum number of lines to print from a diff or from a client's standard error.
const SHOWN_LINES_MAX: usize = 40;

/// The package manager that provides a client's dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    Debian,
    Npm,
    Pip,
    Cargo,
}

/// A client script and its dependencies.
#[derive(Debug)]
struct Client {
    name: String,
    script: PathBuf,
    source: Source,
    /// The required packages, starting with the client library itself.
    packages: Vec<String>,
    /// The size of the cluster, or `None` for a single node.
    nodes: Option<usize>,
    runs_on_postgres: bool,
}

/// The result of testing one client.
enum Outcome {
    /// The script passed, apart from the parts that it reported as skipped.
    Passed(Vec<String>),
    Skipped(String),
    Failed(String),
}

impl Client {
    /// Parses the header of a script. Returns `None` if the file is not a client script.
    fn read(script: PathBuf) -> Option<Self> {
        let text = std::fs::read_to_string(&script).ok()?;
        let (source, packages) = needs(&text)?;
        let name = script.file_stem()?.to_str()?.to_owned();
        let nodes = text.lines().find_map(|line| line.strip_prefix("# nodes: "));
        let nodes = nodes.map(|it| it.parse().expect("a number of nodes"));
        let runs_on_postgres = text.lines().all(|line| line != "# postgres: no");
        Some(Self { name, script, source, packages, nodes, runs_on_postgres })
    }

    /// Returns the version of the client library, or `None` if its Debian package is not installed.
    fn version(&self) -> Option<String> {
        let first = self.packages.first()?;
        match self.source {
            Source::Debian => debian_version(first),
            Source::Npm => npm_version(first).map(str::to_owned),
            Source::Pip => first.split("==").nth(1).map(str::to_owned),
            Source::Cargo => first.split('"').nth(1).map(str::to_owned),
        }
    }

    /// Returns the required packages that are not installed.
    fn missing(&self) -> Vec<&str> {
        let is_missing = |package: &&str| match self.source {
            Source::Debian => debian_version(package).is_none(),
            Source::Npm => !has_npm_package(package),
            Source::Pip => !self.has_pip_package(package),
            Source::Cargo => false,
        };
        self.packages.iter().map(String::as_str).filter(is_missing).collect()
    }

    /// Returns the client's own virtual environment for Python.
    fn environment(&self) -> PathBuf {
        packages_directory().join(&self.name)
    }

    fn has_pip_package(&self, package: &str) -> bool {
        let (name, version) = package.split_once("==").expect("a package with ==VERSION");
        let query = format!("from importlib.metadata import version; print(version({name:?}))");
        let output = Command::new(self.program("python3")).args(["-c", &query]).output();
        output.is_ok_and(|it| it.stdout.trim_ascii() == version.as_bytes())
    }

    /// Builds the command that runs the script, without environment variables.
    fn command(&self) -> Command {
        let extension = self.script.extension().and_then(|it| it.to_str()).unwrap_or_default();
        let program: &[&str] = match extension {
            "sql" => &["psql", "-X", "-f"],
            "py" => &["python3"],
            "js" => &["node"],
            "rb" => &["ruby"],
            "pl" => &["perl"],
            "php" => &["php"],
            "go" => &["go", "run"],
            "rs" => &["cargo", "run", "--quiet", "--manifest-path"],
            _ => panic!("{} has an unknown language", self.script.display()),
        };
        let is_slow = self.source == Source::Cargo || self.nodes.is_some();
        let seconds = if is_slow { SLOW_SECONDS_MAX } else { SECONDS_MAX };
        let mut command = Command::new("timeout");
        command.arg(seconds.to_string()).arg(self.program(program[0])).args(&program[1..]);
        match self.source {
            Source::Cargo => command.arg(self.cargo_project()),
            Source::Debian | Source::Npm | Source::Pip => command.arg(&self.script),
        };
        command
    }

    /// Prefers Debian's interpreter, because another one earlier in `PATH` would not find Debian's packages.
    fn program(&self, name: &str) -> PathBuf {
        if self.source == Source::Pip {
            return self.environment().join("bin").join(name);
        }
        let debian = Path::new("/usr/bin").join(name);
        if self.source == Source::Debian && debian.exists() { debian } else { PathBuf::from(name) }
    }

    /// Creates a Cargo project for the script and returns its manifest path. The fresh source file forces a rebuild,
    /// because some clients query the server at compile time.
    fn cargo_project(&self) -> PathBuf {
        let directory = packages_directory().join(&self.name);
        std::fs::create_dir_all(directory.join("src")).expect("a directory for the project");
        std::fs::copy(&self.script, directory.join("src/main.rs")).expect("the script is copied");
        let manifest = format!(
            "[package]\nname = {:?}\nedition = \"2024\"\n\n[workspace]\n\n[dependencies]\n{}\n",
            self.name,
            self.packages.join("\n"),
        );
        let path = directory.join("Cargo.toml");
        std::fs::write(&path, manifest).expect("the manifest is written");
        path
    }

    /// Runs the script against the nodes on these loopback ports. Connections go to the first by default.
    fn run(&self, ports: &[u16]) -> ProgramOutput {
        let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
        let port = &ports[0];
        let mut command = self.command();
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_of_libpq(name)) {
            command.env_remove(name);
        }
        let url = format!("postgresql://rotabase@127.0.0.1:{port}/rotabase");
        command
            .envs([("PGHOST", "127.0.0.1"), ("PGUSER", "rotabase"), ("PGDATABASE", "rotabase")])
            .env("PGPORT", port)
            .env("NODE_PORTS", ports.join(" "))
            .env("DATABASE_URL", url)
            .envs([("TZ", "UTC"), ("PGTZ", "UTC"), ("LC_ALL", "C.UTF-8")])
            .env("NODE_PATH", packages_directory().join("node_modules"))
            // Debian installs Go packages as sources in one `GOPATH` tree, without modules.
            .envs([("GO111MODULE", "off"), ("GOPATH", "/usr/share/gocode")])
            .env("CARGO_TARGET_DIR", packages_directory().join("target"));
        tool::run(&mut command, "")
    }

    fn expected(&self) -> PathBuf {
        scripts().join("expected").join(&self.name).with_extension("txt")
    }

    /// Records the script's output on PostgreSQL as the expected output.
    fn record(&self, postgres: &Postgres) -> Result<(), String> {
        for schema in [scripts().join("../slt/postgres/schema.sql"), scripts().join("schema.sql")] {
            let schema = std::fs::read_to_string(schema).expect("the schema is there");
            postgres.psql(&schema).expect_success();
        }
        let printed = self.run(&[postgres.port]);
        if !printed.success {
            return Err(format!("it fails on PostgreSQL\n{}", last_lines(&printed.err)));
        }
        std::fs::write(self.expected(), printed.out).expect("the output is written");
        Ok(())
    }

    /// Compares the script's output on a new Rotabase server with the expected output. Returns its skipped parts.
    fn compare(&self) -> Result<Vec<String>, String> {
        let printed = if let Some(nodes) = self.nodes {
            let cluster = Cluster::start(nodes);
            self.run(&(1..=nodes).map(|number| cluster.node(number).port).collect::<Vec<_>>())
        } else {
            let server = Server::start();
            self.run(&[server.port])
        };
        let mut diff = Command::new("diff");
        diff.args(["-U1", "--label", "expected", "--label", "Rotabase"]).arg(self.expected());
        let difference = tool::run(diff.arg("-"), &printed.out);
        if printed.success && difference.success {
            let skipped = printed.err.lines().filter(|line| line.starts_with("skipped: "));
            return Ok(skipped.map(str::to_owned).collect());
        }
        let lines = difference.out.lines().chain(difference.err.lines());
        let lines: Vec<&str> = lines.take(SHOWN_LINES_MAX).collect();
        Err(format!("differs\n{}\n{}", lines.join("\n"), last_lines(&printed.err)))
    }

    fn outcome(&self, options: &Options, postgres: Option<&Postgres>) -> Outcome {
        let missing = self.missing();
        if !missing.is_empty() {
            let missing = format!("missing: {}", missing.join(" "));
            return if options.install {
                Outcome::Failed(missing)
            } else {
                Outcome::Skipped(missing)
            };
        }
        let postgres = postgres.filter(|_| self.runs_on_postgres);
        let recorded = postgres.map_or(Ok(()), |postgres| self.record(postgres));
        match recorded.and_then(|()| self.compare()) {
            Ok(skipped) => Outcome::Passed(skipped),
            Err(reason) => Outcome::Failed(reason),
        }
    }
}

/// Parses the dependencies from the comments at the start of a script.
fn needs(text: &str) -> Option<(Source, Vec<String>)> {
    let find = |label: &str| text.lines().next()?.split_once(label).map(|(_, packages)| packages);
    let words = |packages: &str| packages.split_whitespace().map(str::to_owned).collect();
    if let Some(packages) = find("debian: ") {
        return Some((Source::Debian, words(packages)));
    }
    if let Some(packages) = find("npm: ") {
        return Some((Source::Npm, words(packages)));
    }
    if let Some(packages) = find("pip: ") {
        return Some((Source::Pip, words(packages)));
    }
    let lines = text.lines().map_while(|line| line.strip_prefix("// cargo: "));
    let packages: Vec<String> = lines.map(str::to_owned).collect();
    (!packages.is_empty()).then_some((Source::Cargo, packages))
}

fn scripts() -> PathBuf {
    let tests = std::env::var_os("CARGO_MANIFEST_DIR").expect("it is started by `cargo run`");
    PathBuf::from(tests).join("clients")
}

/// Returns the directory for npm, Python and Cargo packages, inside Cargo's target directory.
fn packages_directory() -> PathBuf {
    target_directory().join("clients")
}

fn is_of_libpq(name: &std::ffi::OsStr) -> bool {
    name.to_string_lossy().starts_with("PG")
}

/// The upstream version of an installed package: `3.2.19` of `3:3.2.19-1+deb12u1`.
fn debian_version(package: &str) -> Option<String> {
    let mut query = Command::new("dpkg-query");
    query.args(["-W", "-f", "${db:Status-Abbrev}\t${Version}", package]);
    let printed = tool::run(&mut query, "");
    let version = printed.out.strip_prefix("ii")?.split('\t').nth(1)?;
    let version = version.split_once(':').map_or(version, |(_, version)| version);
    version.split(['-', '+']).next().map(str::to_owned)
}

/// Returns the version in an npm package specifier: `8.13.1` for `pg@8.13.1`.
fn npm_version(package: &str) -> Option<&str> {
    package.rsplit_once('@').map(|(_, version)| version)
}

fn has_npm_package(package: &str) -> bool {
    let (name, version) =
        package.rsplit_once('@').expect("packages of npm are given with @VERSION");
    let manifest = packages_directory().join("node_modules").join(name).join("package.json");
    let manifest = std::fs::read_to_string(manifest).unwrap_or_default();
    manifest.contains(&format!("\"version\": \"{version}\""))
}

fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.trim_end().lines().collect();
    lines[lines.len().saturating_sub(SHOWN_LINES_MAX)..].join("\n")
}

/// Installs the missing Debian packages, then the missing npm and Python packages.
fn install(clients: &[Client]) {
    let missing = |source: Source| {
        let clients = clients.iter().filter(move |client| client.source == source);
        let mut missing: Vec<&str> = clients.flat_map(Client::missing).collect();
        missing.sort_unstable();
        missing.dedup();
        missing
    };
    let (mut debian, npm) = (missing(Source::Debian), missing(Source::Npm));
    if !npm.is_empty() && Command::new("npm").arg("--version").output().is_err() {
        debian.extend(["nodejs", "npm"]);
    }
    if !debian.is_empty() {
        let script = "SUDO=$(command -v sudo || true); $SUDO apt-get update -qq && \
            DEBIAN_FRONTEND=noninteractive $SUDO apt-get install -y -qq --no-install-recommends \"$@\"";
        succeed(Command::new("sh").args(["-c", script, "sh"]).args(debian));
    }
    if !npm.is_empty() {
        let directory = packages_directory();
        std::fs::create_dir_all(&directory).expect("a directory for packages");
        let options = ["install", "--no-audit", "--no-fund", "--loglevel=error", "--prefix"];
        succeed(Command::new("npm").args(options).arg(directory).args(npm));
    }
    for client in clients.iter().filter(|it| it.source == Source::Pip && !it.missing().is_empty()) {
        succeed(Command::new("python3").args(["-m", "venv"]).arg(client.environment()));
        let options = ["-m", "pip", "install", "--quiet", "--prefer-binary"];
        succeed(Command::new(client.program("python3")).args(options).args(&client.packages));
    }
}

/// Runs an installer and prints its output on failure. Packages that it fails to install are later reported as missing.
fn succeed(command: &mut Command) {
    let printed = tool::run(command, "");
    if !printed.success {
        eprintln!("{}\n{}", last_lines(&printed.out), last_lines(&printed.err));
    }
}

#[derive(Debug, Default)]
struct Options {
    install: bool,
    record: bool,
    names: Vec<String>,
}

impl Options {
    fn given() -> Option<Self> {
        let mut options = Self::default();
        for argument in std::env::args().skip(1) {
            match argument.as_str() {
                "--install" => options.install = true,
                "--record" => options.record = true,
                _ if argument.starts_with('-') => return None,
                _ => options.names.push(argument),
            }
        }
        Some(options)
    }

    /// Returns the named clients, or by default all except the Cargo clients.
    fn clients(&self) -> Result<Vec<Client>, String> {
        let files = std::fs::read_dir(scripts()).expect("the scripts are there");
        let files = files.map(|entry| entry.expect("a readable directory").path());
        let mut clients: Vec<Client> = files.filter_map(Client::read).collect();
        clients.sort_by(|a, b| a.name.cmp(&b.name));
        let unknown = self.names.iter().find(|name| clients.iter().all(|it| it.name != **name));
        if let Some(unknown) = unknown {
            let names: Vec<&str> = clients.iter().map(|it| it.name.as_str()).collect();
            return Err(format!("there is no client {unknown}; there are: {}", names.join(" ")));
        }
        clients.retain(|client| match self.names.as_slice() {
            [] => client.source != Source::Cargo,
            names => names.contains(&client.name),
        });
        Ok(clients)
    }
}

fn main() -> ExitCode {
    let clients = Options::given()
        .ok_or_else(|| USAGE.to_owned())
        .and_then(|options| options.clients().map(|clients| (options, clients)));
    let (options, clients) = match clients {
        Ok(found) => found,
        Err(message) => {
            eprintln!("{message}");
            return ExitCode::from(2);
        }
    };
    if options.install {
        install(&clients);
    }
    let postgres = options.record.then(Postgres::start);
    let (mut passed, mut failed) = (0, 0);
    for client in &clients {
        let began = Instant::now();
        let outcome = client.outcome(&options, postgres.as_ref());
        let said = match outcome {
            Outcome::Passed(skipped) => {
                passed += 1;
                skipped.iter().fold("ok".to_owned(), |text, part| text + ", " + part)
            }
            Outcome::Skipped(reason) => format!("skipped, {reason}"),
            Outcome::Failed(reason) => {
                failed += 1;
                format!("FAILED, {reason}")
            }
        };
        let (version, seconds) =
            (client.version().unwrap_or_default(), began.elapsed().as_secs_f64());
        println!("{:<18} {version:<12} {seconds:>5.1} s  {said}", client.name);
    }
    println!("{passed} passed, {failed} failed");
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_header_lists_dependencies() {
        let needs = |text: &str| needs(text).map(|(source, packages)| (source, packages.join(",")));
        assert_eq!(needs("# debian: a b\nx"), Some((Source::Debian, "a,b".to_owned())));
        assert_eq!(needs("<?php // debian: a\n"), Some((Source::Debian, "a".to_owned())));
        assert_eq!(needs("// npm: @a/b@1.2 c@3\n"), Some((Source::Npm, "@a/b@1.2,c@3".to_owned())));
        let cargo = "// cargo: a = \"1\"\n// cargo: b = \"2\"\nuse a;\n// cargo: c = \"3\"\n";
        assert_eq!(needs(cargo), Some((Source::Cargo, "a = \"1\",b = \"2\"".to_owned())));
        assert_eq!(needs("-- A schema.\n-- debian: a\n"), None);
    }
}
