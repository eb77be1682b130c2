//! The parts of the suite, and the loaded servers that consecutive parts share.

mod cloud;
mod costs;
mod failover;
mod footprint;
mod import;
mod jobs;
mod latency;
mod planning;
mod random_selects;
mod repairs;
mod replicas;
mod scaling;
mod scans;
mod scenarios;
mod statements;
mod streams;
mod transactions;
mod validation;
mod writes;

use rotabase_tests::server::Server;

use self::Measure::{Alone, OnLargeSeason, OnSeason};
pub(crate) use self::random_selects::parse_seeds;
use crate::options::Options;
use crate::report::Section;
use crate::systems::loaded_season::LoadedSeason;
use crate::systems::season::Season;

/// All parts, in the order in which they run. `statements` writes to its season, so it is the last to use it.
pub(crate) const PARTS: [Part; 19] = [
    Part::new("writes", "writes-and-lookups", Alone(writes::run)),
    Part::new("transactions", "transactions", Alone(transactions::run)),
    Part::new("cloud", "cloud-delays", Alone(cloud::run)),
    Part::new("validation", "validation", Alone(validation::run)),
    Part { name: "random", anchor: None, measure: OnSeason(random_selects::run) },
    Part::new("streams", "event-streams", OnSeason(streams::run)),
    Part::new("statements", "everyday-statements", OnSeason(statements::run)),
    Part::new("import", "import-and-replay", Alone(import::run)),
    Part::new("footprint", "footprint", OnLargeSeason(footprint::run)),
    Part::new("scans", "scans", OnLargeSeason(scans::run)),
    Part::new("planning", "planning", Alone(planning::run)),
    Part::new("repairs", "repairs", Alone(repairs::run)),
    Part::new("scenarios", "scenarios", Alone(scenarios::run)),
    Part::new("jobs", "jobs", Alone(jobs::run)),
    Part { name: "costs", anchor: None, measure: Alone(costs::run) },
    Part::new("failover", "failover", Alone(failover::run)),
    Part::new("latency", "write-latency", Alone(latency::run)),
    Part::new("scaling", "scaling", Alone(scaling::run)),
    Part::new("replicas", "read-replicas", Alone(replicas::run)),
];

pub(crate) struct Part {
    pub(crate) name: &'static str,
    /// Its heading on the performance page. A part without one runs only on request.
    pub(crate) anchor: Option<&'static str>,
    measure: Measure,
}

impl Part {
    const fn new(name: &'static str, anchor: &'static str, measure: Measure) -> Self {
        Self { name, anchor: Some(anchor), measure }
    }
}

enum Measure {
    Alone(fn(&Options) -> Section),
    OnSeason(fn(&Options, &LoadedSeason) -> Section),
    OnLargeSeason(fn(&Options, &mut Server) -> Section),
}

/// The servers that the previous part left running.
#[derive(Default)]
pub(crate) struct Fixtures {
    season: Option<LoadedSeason>,
    large_season: Option<Server>,
}

impl Fixtures {
    /// Runs a part, after stopping the servers that it does not need.
    pub(crate) fn run(&mut self, options: &Options, part: &Part) -> Section {
        match part.measure {
            Alone(run) => {
                *self = Self::default();
                run(options)
            }
            OnSeason(run) => {
                self.large_season = None;
                run(options, self.season.get_or_insert_with(|| LoadedSeason::load(options)))
            }
            OnLargeSeason(run) => {
                self.season = None;
                let load = || Season::with_long_rotations(options.large_legs()).start_server();
                run(options, self.large_season.get_or_insert_with(load))
            }
        }
    }
}

/// Returns the order in which several builds take their turns in a round. It alternates, so that a drift of the host's
/// speed favours none of them.
fn turns(round: usize, builds: usize) -> Vec<usize> {
    let mut order: Vec<_> = (0..builds).collect();
    if round % 2 == 1 {
        order.reverse();
    }
    order
}

/// Formats a cost as a multiple of the baseline's. The cell is empty if the baseline has no such cost.
fn relative(own: f64, baseline: f64) -> String {
    if baseline > 0.0 { format!("{:.2}", own / baseline) } else { String::new() }
}
