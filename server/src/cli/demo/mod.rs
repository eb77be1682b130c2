//! `rotabase demo`: runs a server or a cluster on a temporary directory, with a sample schedule that contains
//! violations.

mod child;
mod cluster;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use clap::Args;
use clap::builder::RangedU64ValueParser;
use rotabase_database::internal::database::{Database, DatabaseConfig};
use rotabase_database::internal::env::SystemClock;
use rotabase_database::internal::session::{Session, SessionApi as _};
use rotabase_engine::env::Clock as _;
use rotabase_queries::error::SqlError;
use rotabase_queries::types::datetime::{DAY, calendar};
use rotabase_raft::cluster::control::MEMBERS_MAX;
use tracing::instrument::WithSubscriber as _;
use tracing::subscriber::NoSubscriber;

use super::directory::TemporaryDirectory;
use super::error::CliError;
use super::reload::Source;
use super::serve::{Serving, free_port, listen};
use super::signals::stop_signal_or_hangup;
use super::start::database_config;
use super::{ServerArguments, announce, demo_schedule, directory, logging, runtime};
use crate::descriptors::DescriptorBudget;

/// Suggested queries, printed below the console's address and the psql command.
const SUGGESTIONS: &str = "\
Open the console's address in a browser, or try these statements in psql:
  SELECT * FROM schedule_violations LIMIT 10;
  SELECT * FROM rule_breaches;
  SELECT registration, flight_number, departure_airport, local_departure, ground_time_before
    FROM airplane_legs WHERE registration = 'D-RBAA' ORDER BY departure_time;
  SELECT f.rank, f.description FROM (SELECT * FROM maintenance_violations LIMIT 1) v,
    suggest_fixes('maintenance', v.leg_id) f;
  SELECT changed_by, legs, note FROM changes ORDER BY changed_at DESC LIMIT 10;
  UPDATE legs SET departure_time = departure_time + interval '30 minutes',
                  arrival_time = arrival_time + interval '30 minutes'
    WHERE id = (SELECT next_leg_id FROM ground_time_violations LIMIT 1);";

/// The last lines that the demo prints at its start.
const ROLES_AND_EXIT: &str = "\
The roles anna and ben can edit the schedule. The role guest is read-only.
Ctrl-C ends the demo and removes its data.";

/// The maximum number of read replicas.
const REPLICAS_MAX: usize = 12;

/// The arguments of `rotabase demo`.
#[derive(Args, Debug)]
pub(super) struct DemoArguments {
    /// The date on which the sample schedule is centred [default: today].
    #[arg(long, value_name = "YYYY-MM-DD", value_parser = parse_day)]
    day: Option<i64>,
    /// The number of cluster nodes. With more than one node, or with replicas, each server is a child process.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = count_parser(1, MEMBERS_MAX))]
    nodes: usize,
    /// The number of read replicas.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = count_parser(0, REPLICAS_MAX))]
    replicas: usize,
    #[command(flatten)]
    server: ServerArguments,
}

fn count_parser(minimum: u64, maximum: usize) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(minimum..=u64::try_from(maximum).unwrap_or(u64::MAX))
}

/// Parses `YYYY-MM-DD` into days since 2000-01-01.
fn parse_day(text: &str) -> Result<i64, String> {
    let parts: Vec<i64> = text.split('-').filter_map(|part| part.parse().ok()).collect();
    let [year @ 1970..=9998, month @ 1..=12, day] = parts[..] else {
        return Err("expected a date in 1970 or later, such as 2026-11-02".to_owned());
    };
    if !(1..=calendar::month_days(year, month)).contains(&day) {
        return Err("date does not exist".to_owned());
    }
    Ok(calendar::days(year, month, day))
}

/// Starts the demo and serves until a signal stops it.
pub(super) fn run(demo: &DemoArguments) -> Result<(), CliError> {
    let DemoArguments { day, nodes, replicas, server: arguments } = demo;
    let day = day.unwrap_or_else(|| SystemClock.now_microseconds().div_euclid(DAY));
    let directory = TemporaryDirectory::new("demo")?;
    let data = directory.path();
    let mut flags = arguments.settings();
    if arguments.log_level.is_none() {
        flags.push(("log_level".to_owned(), "warn".to_owned()));
    }
    let source = Source { data: data.to_owned(), file: arguments.config.clone(), flags };
    let mut config = source.load()?;
    if arguments.listen.is_none() {
        config.listen = free_port(config.listen);
    }
    if arguments.http.is_none() {
        config.http = free_port(config.http);
    }
    logging::start(&config)?;
    if nodes + replicas > 1 {
        return runtime::new()?.block_on(cluster::run(demo, data, &config, day));
    }
    directory::prepare(data, Some(&config))?;
    DescriptorBudget::now().fit(&mut config);
    runtime::new()?.block_on(async {
        let asked_to_stop = stop_signal_or_hangup()?;
        let database = open_with_schedule(database_config(data, &config), day).await?;
        let listeners = listen(&config, None).await?;
        let certificates = super::certificates::Certificates::load(&config)?;
        let serving = Serving::start(database, listeners, &config, &source, certificates).await?;
        announce(&serving.endpoints().to_string());
        announce(&format!("{SUGGESTIONS}\n{ROLES_AND_EXIT}"));
        serving.run(asked_to_stop, None).await
    })
}

/// Creates a database with the sample schedule.
async fn open_with_schedule(config: DatabaseConfig, day: i64) -> Result<Database, CliError> {
    let database = Database::open_for_server(config).await?;
    // Role creation is logged at every log level. Suppress that noise for the demo's roles.
    load(&database, day).with_subscriber(NoSubscriber::new()).await?;
    Ok(database)
}

/// Loads the sample schedule through ordinary sessions, one for each role that authors changes.
async fn load(database: &Database, day: i64) -> Result<(), SqlError> {
    let mut sessions: BTreeMap<&str, Session> = BTreeMap::new();
    for step in demo_schedule::steps(day) {
        let session = match sessions.entry(step.role) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(database.session(step.role)?),
        };
        match step.rows {
            None => _ = session.run_text(&step.sql, &[], 0).await?,
            Some(rows) => {
                session.begin_copy(&step.sql).await?;
                session.copy_data(rows.as_bytes())?;
                session.finish_copy().await?;
            }
        }
    }
    for session in sessions.into_values() {
        session.end().await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_day_accepts_only_valid_iso_dates() {
        assert_eq!(parse_day("2000-01-02"), Ok(1));
        for wrong in ["", "today", "2026-02-29", "2026-13-01", "02-11-2026", "2026-11-02-1"] {
            assert!(parse_day(wrong).is_err(), "{wrong}");
        }
    }
}
