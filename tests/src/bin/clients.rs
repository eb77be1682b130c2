//! Runs scripts for real client libraries against Rotabase and compares their output with the output recorded on
//! PostgreSQL: `clients [--install] [--record] [NAME…]`.
//!
//! Each client is one file in `tests/clients/`. Its first lines list its dependencies under the label of their
//! [`Source`]: `debian:`, `conda:`, `npm:`, `pip:`, or `cargo:` for `Cargo.toml`. `--install` installs them. `--record`
//! first records the expected output on PostgreSQL 15. Cargo clients take minutes to compile, so they run only when
//! named. A script with the line `# nodes: N` runs on a cluster, whose ports are in the variable `NODE_PORTS`.
//! One with the line `# postgres: no` needs Rotabase's own statements, so `--record` keeps its expected output.
//! A script that omits a part prints `skipped: REASON` to standard error, and its result repeats that line.

use std::ffi::OsStr;
use std::path::PathBuf;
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

/// The newest Debian release. Its packages are installed in a root directory of their own, beside the host's older ones.
const DEBIAN_RELEASE: &str = "trixie";

/// The interpreter of the pip packages. Django needs a newer one than Debian 12 has, and dbt fails on 3.14.
const PYTHON: &str = "python=3.13";

/// The package manager that provides a client's dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    /// For libraries that no other source has, because Debian's release is rarely the latest.
    Debian,
    /// For programs, from conda-forge.
    Conda,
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
            Source::Conda => first.split('=').nth(1).map(str::to_owned),
            Source::Npm => npm_version(first).map(str::to_owned),
            Source::Pip => first.split("==").nth(1).map(str::to_owned),
            Source::Cargo => first.split('"').nth(1).map(str::to_owned),
        }
    }

    /// Returns the required packages that are not installed.
    fn missing(&self) -> Vec<&str> {
        let is_missing = |package: &&str| match self.source {
            Source::Debian => debian_version(package).is_none(),
            Source::Conda => !self.has_conda_package(package),
            Source::Npm => !has_npm_package(package),
            Source::Pip => !self.has_pip_package(package),
            Source::Cargo => false,
        };
        self.packages.iter().map(String::as_str).filter(is_missing).collect()
    }

    /// Returns the client's own environment for conda and pip packages.
    fn environment(&self) -> PathBuf {
        packages_directory().join(&self.name)
    }

    fn has_conda_package(&self, package: &str) -> bool {
        // The record of `php=8.5.9` is `php-8.5.9-BUILD.json`.
        let prefix = package.replace('=', "-") + "-";
        let records = std::fs::read_dir(self.environment().join("conda-meta"));
        let mut records = records.into_iter().flatten().flatten();
        records.any(|record| record.file_name().to_string_lossy().starts_with(&prefix))
    }

    /// Replaces the client's environment with one that has these conda packages.
    fn create_environment(&self, packages: &[impl AsRef<OsStr>]) -> Result<(), String> {
        let script = r#"has_program micromamba || { echo "micromamba was not found." >&2; exit 1; }
            rm -rf "$1"
            micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$@""#;
        succeed(tool::common_script(script).arg(self.environment()).args(packages))
    }

    fn has_pip_package(&self, package: &str) -> bool {
        let (name, version) = package.split_once("==").expect("a package with ==VERSION");
        let query = format!("from importlib.metadata import version; print(version({name:?}))");
        let output = Command::new(self.program("python3")).args(["-c", &query]).output();
        output.is_ok_and(|it| it.stdout.trim_ascii() == version.as_bytes())
    }

    fn install(&self) -> Result<(), String> {
        match self.source {
            Source::Debian => create_debian_root(),
            Source::Conda => self.create_environment(&self.packages),
            Source::Npm => {
                let mut npm = Command::new("npm");
                npm.args(["install", "--no-audit", "--no-fund", "--loglevel=error", "--prefix"]);
                succeed(npm.arg(packages_directory()).args(&self.packages))
            }
            Source::Pip => {
                self.create_environment(&[PYTHON, "pip"])?;
                let mut pip = Command::new(self.program("pip"));
                succeed(pip.args(["install", "--quiet", "--prefer-binary"]).args(&self.packages))
            }
            Source::Cargo => Ok(()),
        }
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
            "java" => &["java", "--class-path", "/usr/share/java/postgresql.jar"],
            "go" => &["go", "run"],
            "rs" => &["cargo", "run", "--quiet", "--manifest-path"],
            _ => panic!("{} has an unknown language", self.script.display()),
        };
        let is_slow = self.source == Source::Cargo || self.nodes.is_some();
        let seconds = if is_slow { SLOW_SECONDS_MAX } else { SECONDS_MAX };
        let mut command = Command::new("timeout");
        command.arg(seconds.to_string());
        if self.source == Source::Debian {
            enter_debian_root(&mut command);
        }
        command.arg(self.program(program[0])).args(&program[1..]);
        match self.source {
            Source::Cargo => command.arg(self.cargo_project()),
            Source::Debian | Source::Conda | Source::Npm | Source::Pip => command.arg(&self.script),
        };
        command
    }

    fn program(&self, name: &str) -> PathBuf {
        match self.source {
            Source::Conda | Source::Pip => self.environment().join("bin").join(name),
            Source::Debian | Source::Npm | Source::Cargo => PathBuf::from(name),
        }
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
            if !options.install {
                return Outcome::Skipped(format!("missing: {}", missing.join(" ")));
            }
            if let Err(reason) = self.install() {
                return Outcome::Failed(format!("could not install it\n{reason}"));
            }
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
    if let Some(packages) = find("conda: ") {
        return Some((Source::Conda, words(packages)));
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

fn all_clients() -> Vec<Client> {
    let files = std::fs::read_dir(scripts()).expect("the scripts are there");
    let files = files.map(|entry| entry.expect("a readable directory").path());
    let mut clients: Vec<Client> = files.filter_map(Client::read).collect();
    clients.sort_by(|a, b| a.name.cmp(&b.name));
    clients
}

fn scripts() -> PathBuf {
    let tests = std::env::var_os("CARGO_MANIFEST_DIR").expect("it is started by `cargo run`");
    PathBuf::from(tests).join("clients")
}

/// Returns the directory for the clients' packages, inside Cargo's target directory.
fn packages_directory() -> PathBuf {
    target_directory().join("clients")
}

fn debian_root() -> PathBuf {
    packages_directory().join(DEBIAN_RELEASE)
}

/// Adds the program and options that run the rest of the command in the Debian root, on the host's network.
fn enter_debian_root(command: &mut Command) {
    command.args(["bwrap", "--die-with-parent", "--bind"]).arg(debian_root()).arg("/");
    command.args(["--dev", "/dev", "--proc", "/proc", "--tmpfs", "/tmp"]);
    command.arg("--ro-bind").args([scripts(), scripts()]);
    command.args(["--setenv", "PATH", "/usr/bin", "--setenv", "HOME", "/root"]);
}

fn is_of_libpq(name: &OsStr) -> bool {
    name.to_string_lossy().starts_with("PG")
}

/// The upstream version of an installed package: `3.2.19` of `3:3.2.19-1+deb12u1`.
fn debian_version(package: &str) -> Option<String> {
    let mut query = Command::new("dpkg-query");
    query.arg("--admindir").arg(debian_root().join("var/lib/dpkg"));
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

/// Replaces the Debian root with one that has the packages of all scripts.
fn create_debian_root() -> Result<(), String> {
    let clients = all_clients().into_iter().filter(|client| client.source == Source::Debian);
    let packages: Vec<String> = clients.flat_map(|client| client.packages).collect();

    // The files pass through tar so that they belong to the user, and `cargo clean` can remove them.
    let script = r#"install_packages bubblewrap mmdebstrap; report_missing
        rm -rf "$1"; mkdir -p "$1"
        as_root mmdebstrap --variant=essential --include="$3" "$2" - | tar --extract --exclude ./dev -C "$1""#;
    let mut create = tool::common_script(script);
    succeed(create.arg(debian_root()).arg(DEBIAN_RELEASE).arg(packages.join(",")))
}

/// Runs a command, and returns the end of its output as the error if it fails.
fn succeed(command: &mut Command) -> Result<(), String> {
    let printed = tool::run(command, "");
    if printed.success { Ok(()) } else { Err(last_lines(&(printed.out + &printed.err))) }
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
        let mut clients = all_clients();
        let unknown = self.names.iter().find(|name| clients.iter().all(|it| it.name != **name));
        if let Some(unknown) = unknown {
            let names: Vec<&str> = clients.iter().map(|it| it.name.as_str()).collect();
            return Err(format!("there is no client {unknown}; there are: {}", names.join(" ")));
        }
        clients.retain(|client| match self.names.as_slice() {
            [] => client.source != Source::Cargo,
            names => names.contains(&client.name),
        });
        if clients.iter().any(|client| client.source == Source::Npm) {
            succeed(&mut tool::common_script("require_node"))?;
        }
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
        assert_eq!(needs("<?php // conda: a=1\n"), Some((Source::Conda, "a=1".to_owned())));
        assert_eq!(needs("// npm: @a/b@1.2 c@3\n"), Some((Source::Npm, "@a/b@1.2,c@3".to_owned())));
        let cargo = "// cargo: a = \"1\"\n// cargo: b = \"2\"\nuse a;\n// cargo: c = \"3\"\n";
        assert_eq!(needs(cargo), Some((Source::Cargo, "a = \"1\",b = \"2\"".to_owned())));
        assert_eq!(needs("-- A schema.\n-- debian: a\n"), None);
    }
}
