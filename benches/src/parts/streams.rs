//! Compares reads of a rotation's events with PostgreSQL, whose table `events` has an index for them.

use crate::connection::Connection;
use crate::options::Options;
use crate::prepared::{Argument, Call};
use crate::process;
use crate::report::figures::{quantity, spread};
use crate::report::{Headline, RELATIVE, Section, table};
use crate::statistics::{median, median_during, quotients};
use crate::systems::loaded_season::LoadedSeason;

/// Read the events of legs in the rotation `$1`. PostgreSQL stores no others, and returns each leg as a row value.
const ROTABASE_STREAM: &str = "SELECT position, recorded_at, payload FROM events \
    WHERE aggregate_id = $1 AND version > 1 ORDER BY version";
const POSTGRES_STREAM: &str =
    "SELECT position, recorded_at, leg FROM events WHERE rotation_id = $1 ORDER BY position";

/// The label of each read, and the end of its query.
const READS: [(&str, &str); 3] = [
    ("All events of a rotation", ""),
    ("Its last 10 events", "DESC LIMIT 10"),
    ("Its last event", "DESC LIMIT 1"),
];

const ROTATIONS: &str = "SELECT id FROM rotations ORDER BY md5(id::text) LIMIT 100";

pub(super) fn run(options: &Options, season: &LoadedSeason) -> Section {
    let ids = season.rotabase.query(ROTATIONS).rows.concat();
    process::settle(season.server.pid());

    let rows = READS.map(|(label, end)| {
        let calls = |stream: &str| {
            let sql = format!("{stream} {end}");
            let call =
                |id: &String| Call { sql: sql.clone(), arguments: vec![Argument(id.clone())] };
            ids.iter().flatten().map(call).collect::<Vec<_>>()
        };
        let systems = [
            (&season.rotabase, calls(ROTABASE_STREAM)),
            (&season.postgres, calls(POSTGRES_STREAM)),
        ];

        let [ours, theirs] = measure(options, &systems);
        [label.to_owned(), quantity(median(&ours)), spread(&quotients(&theirs, &ours))]
    });

    let workload = "Read of a rotation's event stream".to_owned();
    let headlines = vec![Headline { workload, ratios: [rows[0][2].clone(), String::new()] }];
    Section { headlines, ..table(["Read", "Time (ms)", RELATIVE], &rows).into() }
}

/// Returns each system's median milliseconds per call, for each round.
fn measure(options: &Options, systems: &[(&Connection, Vec<Call>); 2]) -> [Vec<f64>; 2] {
    let [ours, theirs] = systems.each_ref().map(|(session, calls)| {
        let (responses, _) = session.timed_calls(calls).expect("the queries succeed");
        responses.iter().map(|it| it.rows.len()).collect::<Vec<_>>()
    });
    assert_eq!(ours, theirs, "both systems return equally many events");

    let mut times = [const { Vec::new() }; 2];
    for _ in 0..options.rounds {
        for ((session, calls), times) in systems.iter().zip(&mut times) {
            let mut calls = calls.iter().cycle();
            times.push(median_during(options.round() / 10, || {
                session.call_milliseconds(calls.next().expect("there are calls"))
            }));
        }
    }
    times
}
