//! Compares the request rates of Rotabase and PostgreSQL. The systems get the same schedule and the same prepared
//! statements, and take turns in every round.

mod client;
mod contestant;
mod driver;
pub(crate) mod shuttles;

use std::path::Path;
use std::time::Duration;

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;

pub(crate) use self::client::Request;
use self::contestant::{Contestant, System};
pub(crate) use self::driver::Driver;
use crate::connection::Connection;
use crate::options::Options;
use crate::process;
use crate::statistics::quotients;
use crate::systems::deployment::{Deployment, Topology};
use crate::systems::{delays, postgres};

pub(crate) const ONE_NODE: &[Topology] = &[Topology::Single];

/// The clusters that are compared with PostgreSQL and two standbys: the recommended one, and the default.
pub(crate) const THREE_NODES: &[Topology] =
    &[Topology::Full { nodes: 3, shards: 1 }, Topology::Full { nodes: 3, shards: 16 }];

/// The values of `commit_delay` that PostgreSQL tries, in microseconds.
const COMMIT_DELAYS: [u32; 4] = [0, 300, 1000, 3000];

/// A cluster's leaders leave the clients' node ten seconds after a load, so a longer pause than this needs a warm-up.
const PAUSE_MAX: Duration = Duration::from_secs(9);

/// The systems to compare.
pub(crate) struct Lineup<'a> {
    /// Rotabase's deployments, with equally many nodes. PostgreSQL gets as many servers.
    pub(crate) topologies: &'a [Topology],
    /// Whether a second PostgreSQL database maintains the violations.
    pub(crate) with_triggers: bool,
    /// The library of [`delays`].
    pub(crate) delays: Option<&'a Path>,
    /// The number of zones that have clients. Each server is in its own zone, and PostgreSQL's primary is in the
    /// first. A client uses the Rotabase node of its zone. More than one zone needs `delays`.
    pub(crate) client_zones: usize,
}

/// The requests per second in each round.
pub(crate) struct Rates {
    /// One list per topology.
    pub(crate) rotabase: Vec<Vec<f64>>,
    /// One list for PostgreSQL, and one for the database with violation triggers if it competed.
    pub(crate) postgres: Vec<Vec<f64>>,
}

impl Rates {
    /// Returns the rates of one topology relative to PostgreSQL without violation triggers.
    pub(crate) fn ratios(&self, topology: usize) -> Vec<f64> {
        quotients(&self.rotabase[topology], &self.postgres[0])
    }
}

/// The running systems of a [`Lineup`].
pub(crate) struct Contest {
    rotabase: Vec<(Contestant, Deployment)>,
    postgres: Vec<Contestant>,
    _postgres_servers: Vec<Postgres>,
    round: Duration,
    /// Whether Rotabase moves its leaders to the node that all clients use.
    leaders_move: bool,
    /// The delay that is added to each commit.
    latency_min: Duration,
}

impl Contest {
    pub(crate) fn start(options: &Options, lineup: &Lineup<'_>) -> Self {
        let (postgres, servers) = start_postgres(options, lineup);
        let rotabase = lineup.topologies.iter().map(|it| start_rotabase(options, *it, lineup));
        let rotabase = rotabase.collect();
        process::flush_disk();

        let is_cluster = servers.len() > 1;
        let latency_min = match lineup.delays {
            Some(_) if is_cluster => delays::SYNC + delays::ROUND_TRIP,
            Some(_) => delays::SYNC,
            None => Duration::ZERO,
        };
        let leaders_move = is_cluster && lineup.client_zones == 1;
        Self {
            rotabase,
            postgres,
            _postgres_servers: servers,
            round: options.round(),
            leaders_move,
            latency_min,
        }
    }

    pub(crate) fn measure(&mut self, request: Request, clients: usize, rounds: usize) -> Rates {
        let is_write = request.changed_legs() > 0;
        let competing = if is_write { &mut self.postgres[..] } else { &mut self.postgres[..1] };
        for contestant in &mut *competing {
            contestant.select(request, clients);
            contestant.run(self.round / 10);
            if is_write && clients > 1 {
                tune_commit_delay(contestant, self.round / 10);
            }
        }

        let mut rates = Rates {
            rotabase: vec![Vec::new(); self.rotabase.len()],
            postgres: vec![Vec::new(); competing.len()],
        };
        let warm_up = if self.leaders_move { self.round / 2 } else { self.round / 10 };
        for round in 0..rounds {
            for ((contestant, deployment), rates) in
                self.rotabase.iter_mut().zip(&mut rates.rotabase)
            {
                contestant.select(request, clients);
                if round == 0 || (self.leaders_move && contestant.last_run.elapsed() > PAUSE_MAX) {
                    contestant.run(warm_up);
                }
                rates.push(contestant.run(self.round));

                // Compactions must not run during the next system's turn.
                deployment.wait_until_idle();
            }

            for (contestant, rates) in competing.iter_mut().zip(&mut rates.postgres) {
                rates.push(contestant.run(self.round));
            }
        }

        let Rates { rotabase, postgres } = &rates;
        eprintln!(
            "{request:?}, {clients} clients: Rotabase {rotabase:.0?}, PostgreSQL {postgres:.0?}"
        );
        rates
    }

    /// Checks the stored data and the delays, and stops the servers.
    pub(crate) fn finish(self) {
        for contestant in self.rotabase.iter().map(|(it, _)| it).chain(&self.postgres) {
            contestant.verify();
            assert!(contestant.fastest >= self.latency_min, "every commit was delayed");
        }
    }
}

/// Describes a workload for a row of a table.
pub(crate) fn label(request: Request, topology: Topology, clients: usize) -> String {
    let plural = if clients == 1 { "" } else { "s" };
    let nodes = match topology {
        Topology::Single => String::new(),
        Topology::Full { nodes, shards: 1 } => format!(", {nodes} nodes, 1 shard"),
        Topology::Full { nodes, shards } => format!(", {nodes} nodes, {shards} shards"),
        Topology::Write { .. } => format!(", {topology}"),
    };
    format!("{}, {clients} client{plural}{nodes}", request.label())
}

fn start_rotabase(
    options: &Options,
    topology: Topology,
    lineup: &Lineup<'_>,
) -> (Contestant, Deployment) {
    let deployment = Deployment::start_with_delays(topology, lineup.delays);
    let conninfos: Vec<_> = deployment.servers.iter().map(Server::conninfo).collect();
    shuttles::load(options, &Connection::open(&conninfos[0]));

    let entry_points = conninfos[..lineup.client_zones].to_vec();
    let contestant = Contestant::new(System::Rotabase, &conninfos, entry_points);
    deployment.wait_until_idle();
    (contestant, deployment)
}

fn start_postgres(options: &Options, lineup: &Lineup<'_>) -> (Vec<Contestant>, Vec<Postgres>) {
    let is_single = lineup.topologies[0] == Topology::Single;
    let start = if is_single { postgres::start_single } else { postgres::start_primary };
    let primary = start(options, lineup.delays);

    let session = Connection::open(&primary.conninfo());
    postgres::create_schema(&session, || shuttles::load(options, &session));
    session.query("VACUUM ANALYZE");
    let mut databases = vec![primary.conninfo()];
    if lineup.with_triggers {
        databases.push(postgres::copy_with_violations(&primary, &session));
    }

    let mut servers = vec![primary];
    if !is_single {
        servers.extend(postgres::start_standbys(&servers[0]));
    }

    let contestants = databases.into_iter().map(|database| {
        postgres::prewarm(&Connection::open(&database));
        let mut entry_points = vec![database.clone()];
        entry_points.resize(lineup.client_zones, delays::from_another_zone(&database));

        let mut conninfos = vec![database];
        conninfos.extend(servers[1..].iter().map(Postgres::conninfo));
        Contestant::new(System::Postgres, &conninfos, entry_points)
    });
    (contestants.collect(), servers)
}

/// Tries each `commit_delay` on the selected workload, and keeps the fastest.
fn tune_commit_delay(contestant: &mut Contestant, trial: Duration) {
    // The second pass is in reverse, so that a drift of the host's speed favours no value.
    let mut rates = COMMIT_DELAYS.map(|delay| (delay, 0.0));
    for _ in 0..2 {
        rates.reverse();
        for (delay, rate) in &mut rates {
            contestant.set(&format!("commit_delay = {delay}"));
            *rate += contestant.run(trial / 2) / 2.0;
        }
    }
    eprintln!("PostgreSQL's rates by commit_delay: {rates:.0?}");

    rates.sort_by(|a, b| b.1.total_cmp(&a.1));
    contestant.set(&format!("commit_delay = {}", rates[0].0));
}
