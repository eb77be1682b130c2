//! `rotabase start`: opens the database and serves it, restarting the process when corruption needs repair.

use std::convert::Infallible;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rotabase_database::internal::cluster::is_member;
use rotabase_database::internal::database::{
    Database, DatabaseConfig, LOG_DIRECTORY, needs_repair,
};
use rotabase_engine::db::Db;
use tokio::signal::unix::SignalKind;

use super::certificates::Certificates;
use super::error::CliError;
use super::reload::Source;
use super::serve::{Probes, Serving, check_listeners, listen};
use super::signals::{catch, stop_signal_or_end_of_input};
use super::{
    StartArguments, announce, directory, logging, password, peer_security, runtime, to_json,
};
use crate::address;
use crate::config::{Config, PEER_PORT};
use crate::descriptors::DescriptorBudget;

/// How often a starting server checks whether it has begun a repair.
const REPAIR_POLL: Duration = Duration::from_millis(250);

/// Starts the server and serves until a signal or a fatal error stops it.
pub(crate) fn run(arguments: &StartArguments) -> Result<(), CliError> {
    let StartArguments { data, server, join, replica, .. } = arguments;
    let data = data.data.as_path();
    // Validate the configuration before creating the data directory.
    let source =
        Source { data: data.to_owned(), file: server.config.clone(), flags: arguments.settings() };
    let mut config = source.load()?;
    let peer = peer_addresses(&config, data, join.as_deref())?;
    let only_socket = arguments.no_tcp.then(|| socket_directory(&config)).transpose()?;
    logging::start(&config)?;
    password::check_not_pending(data)?;
    if let Some((address, join)) = &peer {
        if join.is_none() {
            directory::check_has_database(data)?;
        }
        peer_security::check_has_key(&config, data, address, join.as_deref())?;
    }

    let was_there = directory::is_database(data);
    directory::prepare(data, Some(&config))?;
    DescriptorBudget::now().fit(&mut config);

    // Relative paths start at the data directory, so it must exist by now.
    let mut certificates = Certificates::load(&config)?;
    let peer = peer.map(|(address, join)| {
        peer_security::node_options(&config, data, &certificates, address, join)
    });
    let peer = peer.transpose()?;

    let mut addresses = None;
    let served = runtime::new()?.block_on(async {
        let asked_to_stop = stop_signal_or_end_of_input(arguments.stop_on_stdin_close)?;
        let hangups = catch(SignalKind::hangup())?;
        let mut asked_to_stop = std::pin::pin!(asked_to_stop);
        let database_config = DatabaseConfig {
            replica: replica.options(&mut certificates)?,
            peer,
            node_type: config.node_type,
            archive: config.archive_of(data)?,
            ..database_config(data, &config)
        };
        if Db::has_older_format(&data.join(LOG_DIRECTORY)) {
            // Opening the database raises its format, which a start that cannot serve must not do.
            check_listeners(&config, only_socket.as_deref()).await?;
        }

        // A new replica waits indefinitely for an upstream and for its projections, so a stop signal must interrupt
        // both waits.
        let mut probes = Probes::default();
        let opened = tokio::select! { biased;
            never = answer_probes_during_repair(data, &config, &mut probes) => match never {},
            opened = Database::open_for_server(database_config) => opened?,
            _ = &mut asked_to_stop => return Ok(()),
        };
        let is_readable = tokio::select! {
            () = opened.wait_until_readable() => true,
            _ = &mut asked_to_stop => false,
        };
        if !is_readable {
            opened.close().await;
            return Ok(());
        }
        directory::log_contents(data, was_there, join.as_deref(), &opened);
        probes.stop().await;
        let listeners = listen(&config, only_socket.as_deref()).await?;
        let serving = Serving::start(opened, listeners, &config, &source, certificates).await?;
        addresses = Some(serving.addresses());
        let endpoints = serving.endpoints();
        announce(&if arguments.json { to_json(&endpoints) } else { endpoints.to_string() });
        let served = serving.run(asked_to_stop.as_mut(), Some(hangups)).await;
        // A stop signal that arrived while the database closed cancels the restart. The next start repairs the data.
        if served.is_err() && tokio::time::timeout(Duration::ZERO, asked_to_stop).await.is_ok() {
            addresses = None;
        }
        served
    });
    match (served, addresses) {
        (Err(CliError::Stopped(_)), Some(addresses)) if needs_repair(data) => {
            Err(reexec(addresses))
        }
        (served, _) => served,
    }
}

/// Starts `probes` once the data directory needs a repair, which opening it can also find. On an ordinary start the port
/// stays closed, because scripts connect as soon as /healthz succeeds.
async fn answer_probes_during_repair(
    data: &Path,
    config: &Config,
    probes: &mut Probes,
) -> Infallible {
    while !needs_repair(data) {
        tokio::time::sleep(REPAIR_POLL).await;
    }
    *probes = Probes::start(config.http, config).await;
    std::future::pending().await
}

/// Re-executes the program in this process with the same addresses, so that reopening the database repairs the
/// corruption. Returns only if the `exec` fails.
fn reexec((clients, http): (SocketAddr, SocketAddr)) -> CliError {
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    for (flag, address) in [("--listen", clients), ("--http", http)] {
        // Pass the bound address, so that port 0 does not select a different port.
        let value = arguments.iter().position(|argument| argument == flag).map(|at| at + 1);
        if let Some(value) = value.and_then(|at| arguments.get_mut(at)) {
            *value = address.to_string().into();
        }
    }
    tracing::warn!("restarting the server");
    let error = match std::env::current_exe() {
        Ok(program) => Command::new(program).args(arguments).exec(),
        Err(error) => error,
    };
    CliError::io("restart the server", error)
}

/// Returns the directory of the only socket of a server without TCP.
fn socket_directory(config: &Config) -> Result<PathBuf, CliError> {
    let refuse = |message: &str| Err(CliError::Usage(message.to_owned()));
    match (&config.unix_socket_directory, &config.peer) {
        (Some(directory), None) => Ok(directory.clone()),
        (_, Some(_)) => {
            refuse("--no-tcp cannot be used on a cluster node, whose peers connect over TCP")
        }
        (None, None) => refuse(
            "--no-tcp requires a Unix socket\nhint: Add --set unix_socket_directory=DIRECTORY.",
        ),
    }
}

/// Returns this node's peer address and that of the node to join, or `None` for a single node.
fn peer_addresses(
    config: &Config,
    data: &Path,
    join: Option<&str>,
) -> Result<Option<(String, Option<String>)>, CliError> {
    let Some(address) = config.peer.clone() else {
        if join.is_some() {
            let message =
                "--join requires --peer, the address at which other nodes reach this node";
            return Err(CliError::Cluster(message.to_owned()));
        }
        if is_member(data) {
            let data = data.display();
            let message = format!("\"{data}\" belongs to a cluster node: start it with --peer");
            return Err(CliError::Cluster(message));
        }
        return Ok(None);
    };
    let join = join.map(|join| address::reached(join, PEER_PORT)).transpose();
    Ok(Some((address, join.map_err(CliError::Cluster)?)))
}

/// Builds the database configuration from the server's settings.
pub(crate) fn database_config(data: &Path, config: &Config) -> DatabaseConfig {
    DatabaseConfig {
        memory_limit_bytes: config.memory_limit_bytes,
        storage_cache_bytes: config.storage_cache_bytes,
        open_files_max: DescriptorBudget::now().storage_files(),
        aggregate_cache_bytes: config.aggregate_cache_bytes,
        work_bytes: config.work_bytes,
        spill_bytes: config.spill_bytes,
        history_retention: Duration::from_secs(config.history_retention_seconds),
        idempotency_key_retention: crate::units::duration(&config.idempotency_key_retention)
            .expect("the value was validated"),
        past_bytes_max: config.past_bytes_max,
        disk_reserve: config.disk_reserve,
        clock_offset_max: Duration::from_secs(config.clock_offset_max),
        peer_round_trip_ms: config.peer_round_trip_ms,
        consistency: config.consistency,
        session_defaults: config.session_defaults.clone().into_iter().collect(),
        ..DatabaseConfig::new(data)
    }
}
