//! Compares single-leg INSERTs and lookups with PostgreSQL, on one node and on three.

use crate::options::Options;
use crate::rates::Request::{self, Insert, Lookup};
use crate::rates::{self, Contest, Lineup, ONE_NODE, THREE_NODES};
use crate::report::figures::{quantity, spread};
use crate::report::{Headline, RELATIVE, Section, WITH_TRIGGERS, table};
use crate::statistics::{median, quotients};
use crate::systems::deployment::Topology;

/// The requests and their numbers of clients. Lookups are first, while the systems have equally many legs.
const WORKLOADS: [(Request, usize); 3] = [(Lookup, 16), (Insert, 16), (Insert, 64)];

pub(super) fn run(options: &Options) -> Section {
    let mut rows = Vec::new();
    let mut headlines = Vec::new();
    for topologies in [ONE_NODE, THREE_NODES] {
        let lineup = Lineup { topologies, with_triggers: true, delays: None, client_zones: 1 };
        let mut contest = Contest::start(options, &lineup);

        for (request, clients) in WORKLOADS {
            let rates = contest.measure(request, clients, options.rounds);
            for (&topology, ours) in topologies.iter().zip(&rates.rotabase) {
                let workload = rates::label(request, topology, clients);
                let ratios = [0, 1].map(|rival| {
                    let ratio = rates.postgres.get(rival).map(|it| spread(&quotients(ours, it)));
                    ratio.unwrap_or_default()
                });

                let [plain, with_triggers] = ratios.clone();
                rows.push([workload.clone(), quantity(median(ours)), plain, with_triggers]);
                if (request, topology, clients) == (Insert, Topology::Single, 16) {
                    headlines.push(Headline { workload, ratios });
                }
            }
        }
        contest.finish();
    }

    let markdown = table(["Workload", "Per second", RELATIVE, WITH_TRIGGERS], &rows);
    Section { headlines, ..markdown.into() }
}
