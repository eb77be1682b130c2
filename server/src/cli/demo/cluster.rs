//! Runs the demo as a cluster of child processes, and restarts the stopped ones on request.

use std::ffi::OsString;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use rotabase_database::internal::backup::Client;
use rotabase_queries::error::SqlError;
use rotabase_raft::cluster::{AdminRequest, AdminResponse, ask};
use tokio::signal::unix::{Signal, SignalKind};
use tokio::time::{Instant, sleep};

use super::child::{ChildServer, ClientAddresses, Transition, data_directory};
use super::{DemoArguments, ROLES_AND_EXIT, open_with_schedule};
use crate::cli::error::CliError;
use crate::cli::serve::{free_port, reachable};
use crate::cli::signals::{catch, stop_signal_or_hangup};
use crate::cli::start::database_config;
use crate::cli::workload::{VALIDATION_SCRIPT, script_argument, shell_word};
use crate::cli::{announce, demo_schedule, directory, notify, peer_security};
use crate::config::Config;

/// The address that selects a free port on loopback.
const ANY_PORT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const ANY_PORTS: ClientAddresses = ClientAddresses { listen: ANY_PORT, http: ANY_PORT };

/// The interval at which the children are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The timeout of each step of the start.
const STEP_TIMEOUT: Duration = Duration::from_mins(2);

/// The number of voters with which a shard survives the loss of one.
const FAILOVER_VOTERS: usize = 3;

/// Doubles Raft's timeouts. With the defaults, unoptimised nodes on one busy host lose their leaders.
const DEVELOPMENT_TIMING: &str = "--set=peer_round_trip_ms=60";

/// Starts the cluster in the directory `root`, and runs it until a signal stops the demo.
pub(super) async fn run(
    arguments: &DemoArguments,
    root: &Path,
    config: &Config,
    day: i64,
) -> Result<(), CliError> {
    check_settings(config)?;
    let (asked_to_stop, restarts) = (stop_signal_or_hangup()?, catch(SignalKind::user_defined1())?);
    // The first node starts with the schedule, and the others copy it when they join.
    let data = data_directory(root, &node_name(1));
    directory::prepare(&data, Some(config))?;
    open_with_schedule(database_config(&data, config), day).await?.close().await;
    let mut cluster = DemoCluster { arguments, root, config, servers: Vec::new() };
    let running = async {
        cluster.start_nodes().await?;
        cluster.start_replicas().await?;
        cluster.wait_for_schedule().await?;
        cluster.print_instructions(day)?;
        notify::ready();
        cluster.supervise(restarts).await
    };
    tokio::select! {
        biased;
        _ = asked_to_stop => Ok(()),
        result = running => result,
    }
}

/// Rejects the settings that the temporary servers cannot share.
fn check_settings(config: &Config) -> Result<(), CliError> {
    let settings = [
        ("peer", config.peer.is_some()),
        ("cluster_key", config.cluster_key.is_some()),
        ("node_type", config.node_type.is_some()),
        ("log_archive", config.log_archive.is_some()),
    ];
    let Some((name, _)) = settings.into_iter().find(|(_, is_set)| *is_set) else { return Ok(()) };
    Err(CliError::Usage(format!(
        "setting {name} cannot be used in a demo cluster\nhint: Remove it, or run each node with `rotabase start`."
    )))
}

fn node_name(number: usize) -> String {
    format!("node {number}")
}

/// Returns a free address on loopback. A node must know its peer port before it starts.
fn free_peer_address() -> Result<String, CliError> {
    let address = TcpListener::bind(ANY_PORT).and_then(|listener| listener.local_addr());
    Ok(address.map_err(|error| CliError::io("find a free port", error))?.to_string())
}

struct DemoCluster<'a> {
    arguments: &'a DemoArguments,
    root: &'a Path,
    config: &'a Config,
    /// The nodes, followed by the read replicas.
    servers: Vec<ChildServer>,
}

impl DemoCluster<'_> {
    /// Starts the nodes one at a time, so that the cluster gives them the numbers in their names.
    async fn start_nodes(&mut self) -> Result<(), CliError> {
        let flags = &self.arguments.server;
        // Another program may have taken a default port during the load.
        let available =
            |address, is_explicit| if is_explicit { address } else { free_port(address) };
        let addresses = ClientAddresses {
            listen: available(self.config.listen, flags.listen.is_some()),
            http: available(self.config.http, flags.http.is_some()),
        };
        let seed = free_peer_address()?;
        self.add(node_name(1), addresses, &["--peer", &seed]).await?;
        for number in 2..=self.arguments.nodes {
            let peer = free_peer_address()?;
            self.add(node_name(number), ANY_PORTS, &["--peer", &peer, "--join", &seed]).await?;
        }
        self.wait_for_voters(&seed).await
    }

    async fn start_replicas(&mut self) -> Result<(), CliError> {
        let upstreams =
            list_addresses(&self.servers[..self.arguments.nodes], |address| address.to_string());
        for number in 1..=self.arguments.replicas {
            self.add(format!("replica {number}"), ANY_PORTS, &["--replica-of", &upstreams]).await?;
        }
        Ok(())
    }

    /// Starts a server with the demo's settings and its own flags, and waits until it accepts connections.
    async fn add(
        &mut self,
        name: String,
        addresses: ClientAddresses,
        flags: &[&str],
    ) -> Result<(), CliError> {
        let mut arguments: Vec<OsString> = flags.iter().map(OsString::from).collect();
        if let Some(file) = &self.arguments.server.config {
            arguments.extend(["--config".into(), file.into()]);
        }
        let has_default_timing =
            self.config.peer_round_trip_ms == Config::default().peer_round_trip_ms;
        if cfg!(debug_assertions) && has_default_timing {
            arguments.push(DEVELOPMENT_TIMING.into());
        }
        // The server's own --listen and --http take precedence over these.
        for (setting, value) in self.arguments.server.settings() {
            arguments.push(format!("--set={setting}={value}").into());
        }
        let mut server = ChildServer::new(self.root, name, addresses, arguments);
        server.start()?;
        let (index, begun) = (self.servers.len(), Instant::now());
        self.servers.push(server);
        while self.servers[index].endpoints.is_none() {
            self.pause(begun, index, "accept connections").await?;
        }
        Ok(())
    }

    /// Waits until every shard has its voters. Before that, killing the first node would stop the cluster.
    async fn wait_for_voters(&mut self, seed: &str) -> Result<(), CliError> {
        let voters = if self.arguments.nodes < FAILOVER_VOTERS { 1 } else { FAILOVER_VOTERS };
        let security = peer_security::of_command(self.config, self.root, seed)?;
        let begun = Instant::now();
        loop {
            if let Ok(Ok(AdminResponse::Status(status))) =
                ask(seed, &*security, &AdminRequest::Status).await
                && status.is_settled()
                && status.shards.iter().chain(&status.system).all(|it| it.voters.len() >= voters)
            {
                return Ok(());
            }
            self.pause(begun, 0, "replicate its shards").await?;
        }
    }

    /// Waits until every server shows the whole schedule.
    async fn wait_for_schedule(&mut self) -> Result<(), CliError> {
        for index in 0..self.servers.len() {
            let Some(endpoints) = &self.servers[index].endpoints else { continue };
            let (conninfo, begun) = (endpoints.conninfo(), Instant::now());
            while let Err(error) = strong_read(&conninfo).await {
                self.pause(begun, index, &format!("run a query ({error})")).await?;
            }
        }
        Ok(())
    }

    /// Pauses a step of the start, which waits for the server at `index` to perform `action`. Fails if the step has
    /// timed out, or any server has exited.
    async fn pause(&mut self, begun: Instant, index: usize, action: &str) -> Result<(), CliError> {
        let failure = |server: &ChildServer, cause: String| {
            Err(CliError::Cluster(format!("{} {cause}\n{}", server.name, server.log_excerpt())))
        };
        if begun.elapsed() > STEP_TIMEOUT {
            let seconds = STEP_TIMEOUT.as_secs();
            return failure(
                &self.servers[index],
                format!("did not {action} within {seconds} seconds"),
            );
        }
        sleep(POLL_INTERVAL).await;
        for server in &mut self.servers {
            if let Some(Transition::Exited(status)) = server.poll()? {
                return failure(server, format!("stopped during the start ({status})"));
            }
        }
        Ok(())
    }

    fn print_instructions(&self, day: i64) -> Result<(), CliError> {
        let mut lines: Vec<String> =
            self.servers.iter().filter_map(ChildServer::description).collect();
        lines.push(self.prepare_pgbench(day)?);
        let nodes = self.arguments.nodes;
        lines.push(match self.servers[nodes - 1].pid().filter(|_| nodes >= FAILOVER_VOTERS) {
            Some(pid) => format!(
                "To watch the loss of a node, open the first console's Cluster page and kill the \
                 last one:\n  kill -9 {pid}"
            ),
            None => format!("A failover needs --nodes {FAILOVER_VOTERS} or more."),
        });
        lines.push("When a server stops, the demo prints the command that restarts it.".to_owned());
        lines.push(format!("The servers' logs are in {}.\n{ROLES_AND_EXIT}", self.root.display()));
        announce(&lines.join("\n"));
        Ok(())
    }

    /// Writes the pgbench scripts, and returns the instructions for running them.
    fn prepare_pgbench(&self, day: i64) -> Result<String, CliError> {
        let write = |name: &str, script: &str| {
            let path = self.root.join(name);
            std::fs::write(&path, script).map_err(CliError::of_path("write", &path))?;
            Ok::<_, CliError>(path)
        };
        let edits =
            write("pgbench.sql", &(demo_schedule::pgbench_script(day) + VALIDATION_SCRIPT))?;
        let validations = write("validate.sql", VALIDATION_SCRIPT)?;

        let (nodes, replicas) = self.servers.split_at(self.arguments.nodes);
        let mut instructions = vec![
            "\nRun reads and writes from another terminal:".to_owned(),
            pgbench_command(&edits, nodes),
        ];
        if !replicas.is_empty() {
            instructions.push("Send the validation queries to the read replicas:".to_owned());
            instructions.push(pgbench_on_each(&validations, replicas));
        }
        if replicas.len() > 1 {
            instructions
                .push("Measure how they scale, as far as this host's cores allow:".to_owned());
            instructions.push(scale_command(&nodes[..1], replicas));
        }
        Ok(instructions.join("\n"))
    }

    /// Reports each server that stops or becomes ready, and restarts the stopped ones on each signal. Returns only
    /// after an error.
    async fn supervise(&mut self, mut restarts: Signal) -> Result<(), CliError> {
        loop {
            let is_restart = tokio::time::timeout(POLL_INTERVAL, restarts.recv()).await.is_ok();
            for server in &mut self.servers {
                match server.poll()? {
                    Some(Transition::Ready) => announce(&server.description().unwrap_or_default()),
                    Some(Transition::Exited(status)) => {
                        if status.code().is_some_and(|code| code != 0) {
                            announce(&server.log_excerpt());
                        }
                        let (name, demo) = (&server.name, std::process::id());
                        announce(&format!(
                            "{name} stopped ({status}). Restart it with: kill -USR1 {demo}"
                        ));
                    }
                    None => {}
                }
                if is_restart && let Err(error) = server.start() {
                    announce(&error.to_string());
                }
            }
        }
    }
}

/// Runs a query that waits for all committed writes.
async fn strong_read(conninfo: &str) -> Result<(), SqlError> {
    let client = Client::connect(conninfo, "rotabase demo", |_| None).await?;
    client.execute("SET rotabase.consistency = 'strong'").await?;
    client.execute("SELECT count(*) FROM legs").await
}

/// Formats the servers' PostgreSQL addresses as a comma-separated list.
fn list_addresses(servers: &[ChildServer], format: fn(SocketAddr) -> String) -> String {
    let addresses = servers.iter().map(|server| server.addresses.listen);
    let items = addresses.map(|it| format(SocketAddr::new(reachable(it.ip()), it.port())));
    items.collect::<Vec<_>>().join(",")
}

/// Returns the indented command that runs a script on the first reachable server.
fn pgbench_command(script: &Path, servers: &[ChildServer]) -> String {
    let hosts = list_addresses(servers, |address| address.ip().to_string());
    let ports = list_addresses(servers, |address| address.port().to_string());
    format!("  {}", pgbench(script, &hosts, &ports))
}

/// Returns the indented command that runs a script on all replicas at once. libpq balances only from version 16.
fn pgbench_on_each(script: &Path, replicas: &[ChildServer]) -> String {
    if replicas.len() == 1 {
        return pgbench_command(script, replicas);
    }

    let ports = list_addresses(replicas, |address| address.port().to_string()).replace(',', " ");
    let pgbench = pgbench(script, &ANY_PORT.ip().to_string(), "{}");
    format!("  printf '%s\\n' {ports} | xargs -P {} -I {{}} {pgbench}", replicas.len())
}

fn pgbench(script: &Path, hosts: &str, ports: &str) -> String {
    format!(
        "pgbench -n -M prepared -c 4 -R 20 -T 30 -P 1 -f {} \"host={hosts} port={ports} user=rotabase dbname=rotabase\"",
        script_argument(script)
    )
}

fn scale_command(primary: &[ChildServer], replicas: &[ChildServer]) -> String {
    let program = std::env::current_exe().unwrap_or_else(|_| "rotabase".into());
    let [primary, replicas] =
        [primary, replicas].map(|it| list_addresses(it, |address| address.to_string()));
    let [program, primary] = [program.display().to_string(), primary].map(|it| shell_word(&it));
    format!("  {program} workload scale {primary} --seconds 3 --replicas {replicas}")
}
