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

/// Fixed delays make the rates steady, so this part saves time on rounds.
const ROUNDS_MAX: usize = 2;

/// INSERTs are last, so that the other requests find equally many legs in all systems.
const REQUESTS: [Request; 8] = [
    Request::SelectAndUpdate,
    Request::List,
    Request::UnvalidatedList,
    Request::LockingList,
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
    cells: Vec<Vec<f64>>,
}

pub(super) fn run(options: &Options) -> Section {
    let library = DelayLibrary::compile();
    let path = library.path();

    let mut rows = REQUESTS.map(|request| Row { request, cells: Vec::new() });
    for (topologies, client_zones) in LINEUPS {
        let lineup = Lineup { topologies, with_triggers: false, delays: Some(&path), client_zones };
        let mut contest = Contest::start(options, &lineup);
        for row in &mut rows {
            let rates = contest.measure(row.request, CLIENTS, options.rounds.min(ROUNDS_MAX));
            row.cells.extend((0..topologies.len()).map(|index| rates.ratios(index)));
        }
        contest.finish();
    }

    let headlines = vec![worst(&rows)];
    let rows = rows.map(|Row { request, cells }| {
        std::array::from_fn(|column| match column {
            0 => request.label().to_owned(),
            _ => spread(&cells[column - 1]),
        })
    });
    Section { headlines, ..table(TITLES, &rows).into() }
}

fn worst(rows: &[Row]) -> Headline {
    let cells = rows.iter().flat_map(|row| {
        row.cells.iter().zip(&TITLES[1..]).map(|(ratios, title)| (ratios, row.request, title))
    });
    let (ratios, request, title) =
        cells.min_by(|a, b| median(a.0).total_cmp(&median(b.0))).expect("there are requests");

    Headline {
        workload: format!("Worst case with cloud delays: {}, on {title}", request.label()),
        ratios: [spread(ratios), String::new()],
    }
}
