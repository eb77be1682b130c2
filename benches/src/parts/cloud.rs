//! Compares requests with PostgreSQL under the disk and network delays of a cloud. A rate then depends on the syncs and
//! round trips that requests cannot share.

use crate::options::Options;
use crate::rates::{Contest, Lineup, ONE_NODE, Request, THREE_NODES};
use crate::report::figures::spread;
use crate::report::{Headline, Section, table};
use crate::statistics::median;
use crate::systems::delays::DelayLibrary;
use crate::systems::deployment::Topology;

const CLIENTS: usize = 16;

/// INSERTs are last, so that the other requests find equally many legs in all systems.
const REQUESTS: [Request; 7] = [
    Request::SelectAndUpdate,
    Request::FiveUpdates,
    Request::List,
    Request::Update,
    Request::KeyedUpdate,
    Request::Insert,
    Request::InsertWithId,
];

/// The deployments that share one PostgreSQL, with the number of their clients' zones.
const LINEUPS: [(&[Topology], usize); 3] = [(ONE_NODE, 1), (THREE_NODES, 1), (THREE_NODES, 3)];

/// After the first title, one for each deployment.
const TITLES: [&str; 6] = [
    "Request",
    "1 node",
    "3 nodes, 1 shard",
    "3 nodes, 16 shards",
    "3 nodes, 1 shard, clients in 3 zones",
    "3 nodes, 16 shards, clients in 3 zones",
];

/// The ratios of one request on each deployment.
struct Row {
    request: Request,
    cells: Vec<(Topology, Vec<f64>)>,
}

pub(super) fn run(options: &Options) -> Section {
    let library = DelayLibrary::compile();
    let path = library.path();

    let mut rows = REQUESTS.map(|request| Row { request, cells: Vec::new() });
    for (topologies, client_zones) in LINEUPS {
        let lineup = Lineup { topologies, with_triggers: false, delays: Some(&path), client_zones };
        let mut contest = Contest::start(options, &lineup);
        for row in &mut rows {
            let rates = contest.measure(row.request, CLIENTS, options.rounds);
            let cells = topologies.iter().enumerate();
            row.cells.extend(cells.map(|(index, topology)| (*topology, rates.ratios(index))));
        }
        contest.finish();
    }

    let headlines = vec![worst(&rows)];
    let rows = rows.map(|Row { request, cells }| {
        std::array::from_fn(|column| match column {
            0 => request.label().to_owned(),
            _ => spread(&cells[column - 1].1),
        })
    });
    Section { headlines, ..table(TITLES, &rows).into() }
}

/// Returns the lowest ratio of three nodes with the default shard count, over all requests and both placements of the
/// clients.
fn worst(rows: &[Row]) -> Headline {
    let cluster = THREE_NODES[0];
    let cells = rows.iter().flat_map(|row| {
        let cells = row.cells.iter().zip(&TITLES[1..]).filter(|((it, _), _)| *it == cluster);
        cells.map(|((_, ratios), title)| (ratios, row.request, title))
    });
    let (ratios, request, title) =
        cells.min_by(|a, b| median(a.0).total_cmp(&median(b.0))).expect("there are requests");

    Headline {
        workload: format!("Worst case with cloud delays on {title}: {}", request.label()),
        ratios: [spread(ratios), String::new()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_case_is_that_of_the_default_cluster() {
        let row = |request, ratios: [f64; 5]| {
            let topologies = LINEUPS.iter().flat_map(|(topologies, _)| topologies.iter().copied());
            Row { request, cells: topologies.zip(ratios.map(|it| vec![it])).collect() }
        };
        let rows = [
            row(Request::FiveUpdates, [0.1, 0.5, 0.4, 0.6, 0.4]),
            row(Request::List, [1.0, 0.9, 0.4, 0.8, 0.2]),
        ];

        let headline = worst(&rows);
        assert!(headline.workload.contains("1 shard: Five UPDATEs"), "{headline:?}");
        assert_eq!(headline.ratios[0], "0.50");
    }
}
