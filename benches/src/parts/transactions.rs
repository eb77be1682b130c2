//! Compares the transactions that drivers and ORMs send with PostgreSQL, on one node and on three.

use crate::options::Options;
use crate::rates::Request::{self, InsertWithIdInTransaction, SelectAndUpdate, UpdateTwoRotations};
use crate::rates::{self, Contest, Lineup, ONE_NODE, THREE_NODES};
use crate::report::figures::{quantity, spread};
use crate::report::{Headline, RELATIVE, Section, table};
use crate::statistics::median;
use crate::systems::deployment::Topology;

/// The requests and their numbers of clients.
const WORKLOADS: [&[(Request, usize)]; 2] = [
    &[(SelectAndUpdate, 1), (SelectAndUpdate, 16)],
    &[(SelectAndUpdate, 16), (UpdateTwoRotations, 16), (InsertWithIdInTransaction, 16)],
];

pub(super) fn run(options: &Options) -> Section {
    let mut rows = Vec::new();
    let mut headlines = Vec::new();
    for (topologies, workloads) in [ONE_NODE, THREE_NODES].into_iter().zip(WORKLOADS) {
        let lineup = Lineup { topologies, with_triggers: false, delays: None, client_zones: 1 };
        let mut contest = Contest::start(options, &lineup);

        for &(request, clients) in workloads {
            let rates = contest.measure(request, clients, options.rounds);
            for (index, &topology) in topologies.iter().enumerate() {
                let label = rates::label(request, topology, clients);
                let ratio = spread(&rates.ratios(index));

                if (request, topology, clients) == (SelectAndUpdate, Topology::Single, 16) {
                    let workload = format!("Transaction with {label}");
                    headlines.push(Headline { workload, ratios: [ratio.clone(), String::new()] });
                }
                rows.push([label, quantity(median(&rates.rotabase[index])), ratio]);
            }
        }
        contest.finish();
    }

    let markdown = table(["Transaction", "Per second", RELATIVE], &rows);
    Section { headlines, ..markdown.into() }
}
