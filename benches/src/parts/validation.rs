//! Compares queries for violations with a PostgreSQL that computes them, and with one whose triggers maintain them.

use crate::options::Options;
use crate::prepared::{Argument, Call};
use crate::process;
use crate::report::figures::{count, quantity, spread};
use crate::report::{Headline, RELATIVE, Section, WITH_TRIGGERS, table};
use crate::statistics::{median, median_during, quotients};
use crate::systems::loaded_season::LoadedSeason;
use crate::systems::postgres;
use crate::systems::rules::{POSTGRES_VIOLATIONS, ROTABASE_VIOLATIONS};

/// Count the violations of one rotation. Designator violations belong to none.
const ROTABASE_ROTATION: &str = "SELECT (SELECT count(*) FROM continuity_violations WHERE rotation_id = $1), \
    (SELECT count(*) FROM ground_time_violations WHERE rotation_id = $1)";
const COMPUTED_ROTATION: &str = "SELECT count(*) FILTER (WHERE is_discontinuous), count(*) FILTER (WHERE is_short) \
    FROM rotations, find_broken_turns(id, airplane_ground_time, '-infinity', 'infinity') WHERE id = $1";
const MAINTAINED_ROTATION: &str = "SELECT count(*) FILTER (WHERE is_discontinuous), count(*) FILTER (WHERE is_short) \
    FROM broken_turns WHERE rotation_id = $1";

/// List all violations, and those of one leg. They omit `detail`, a sentence that PostgreSQL does not compose.
const ROTABASE_LIST: &str =
    "SELECT kind, rotation_id, leg_id, other_leg_id FROM schedule_violations";
const POSTGRES_LIST: &str = "TABLE listed_violations";
const ROTABASE_LEG: &str =
    "SELECT kind, rotation_id, leg_id, other_leg_id FROM schedule_violations WHERE leg_id = $1";
const POSTGRES_LEG: &str = "SELECT * FROM violations_of_leg($1)";

/// List the violations of 5,000 legs.
const LISTED_LEGS: &str = "SELECT array_agg(id)::text FROM (SELECT id FROM legs ORDER BY md5(id::text) LIMIT 5000) sample";
const ROTABASE_LEGS: &str = "SELECT kind, rotation_id, leg_id, other_leg_id FROM schedule_violations \
    WHERE leg_id = ANY ($1::uuid[])";
const COMPUTED_LEGS: &str =
    "SELECT found.* FROM unnest($1::uuid[]) id, violations_of_leg(id) found";
const MAINTAINED_LEGS: &str = "SELECT * FROM listed_violations WHERE leg_id = ANY ($1::uuid[])";

/// Loads the first legs a second time, as a planner can by mistake. Each pair has two designator violations.
const DUPLICATE_LEGS: &str = "INSERT INTO legs (id, carrier, flight_number, suffix, day_of_origin, \
        departure_airport, arrival_airport, departure_time, arrival_time) \
    SELECT md5(id::text)::uuid, carrier, flight_number, suffix, day_of_origin, \
        departure_airport, arrival_airport, departure_time, arrival_time \
    FROM legs WHERE rotation_id IS NOT NULL ORDER BY departure_time, id LIMIT 10000";

pub(super) fn run(options: &Options) -> Section {
    let season = &LoadedSeason::load(options);
    postgres::run_script(&season.postgres, "listings");
    postgres::run_script(&season.with_triggers, "listings");
    let violations = || count(season.rotabase.count("schedule_violations"));

    let workload = format!("Count of all violations in {} legs", count(options.legs));
    let calls = [ROTABASE_VIOLATIONS, POSTGRES_VIOLATIONS, POSTGRES_VIOLATIONS].map(once);
    let all = compare(options, season, &workload, &calls);
    // Without triggers, PostgreSQL computes the count. Only the performance page explains that ratio.
    let headlines = vec![Headline { workload, ratios: [String::new(), all[3].clone()] }];

    let queries = [ROTABASE_ROTATION, COMPUTED_ROTATION, MAINTAINED_ROTATION];
    let calls = for_each_id(season, "SELECT id FROM rotations", queries);
    let rotation = compare(options, season, "Count of one rotation's violations", &calls);

    let calls = [ROTABASE_LIST, POSTGRES_LIST, POSTGRES_LIST].map(once);
    let list =
        compare(options, season, &format!("List of all {} violations", violations()), &calls);

    let ids: String =
        season.rotabase.query(LISTED_LEGS).rows.into_iter().flatten().flatten().collect();
    let calls = [ROTABASE_LEGS, COMPUTED_LEGS, MAINTAINED_LEGS]
        .map(|sql| vec![Call { sql: sql.to_owned(), arguments: vec![Argument(ids.clone())] }]);
    let legs = compare(options, season, "Violations of a list of 5,000 legs", &calls);

    for session in season.sessions() {
        session.query(DUPLICATE_LEGS);
        session.query("VACUUM");
    }
    process::settle(season.server.pid());
    let queries = [ROTABASE_LEG, POSTGRES_LEG, POSTGRES_LEG];
    let calls = for_each_id(season, "SELECT leg_id FROM schedule_violations", queries);
    let leg =
        compare(options, season, &format!("One leg's violations among {}", violations()), &calls);

    let markdown =
        table(["Query", "Time (ms)", RELATIVE, WITH_TRIGGERS], &[all, rotation, list, legs, leg]);
    Section { headlines, ..markdown.into() }
}

fn once(sql: &str) -> Vec<Call> {
    vec![Call::without_arguments(sql)]
}

/// Returns the calls of each system's query for a sample of the ids that `source` selects.
fn for_each_id(season: &LoadedSeason, source: &str, queries: [&str; 3]) -> [Vec<Call>; 3] {
    let sample = format!("SELECT id FROM ({source}) ids (id) ORDER BY md5(id::text) LIMIT 100");
    let ids = season.rotabase.query(&sample).rows.concat();
    queries.map(|sql| {
        let call =
            |id: &String| Call { sql: sql.to_owned(), arguments: vec![Argument(id.clone())] };
        ids.iter().flatten().map(call).collect()
    })
}

/// Times each system's form of the same calls, and returns a row of the table.
fn compare(
    options: &Options,
    season: &LoadedSeason,
    label: &str,
    calls: &[Vec<Call>; 3],
) -> [String; 4] {
    let systems = [0, 1, 2].map(|index| (season.sessions()[index], &calls[index]));
    let results = systems.map(|(session, calls)| {
        let (responses, _) = session.timed_calls(calls).expect("the queries succeed");
        let mut rows: Vec<_> = responses.into_iter().map(|it| it.rows).collect();
        for rows in &mut rows {
            rows.sort();
        }
        rows
    });
    assert!(results.iter().all(|it| *it == results[0]), "all systems find the same violations");

    let mut times = [const { Vec::new() }; 3];
    for _ in 0..options.rounds {
        for ((session, calls), times) in systems.iter().zip(&mut times) {
            let mut calls = calls.iter().cycle();
            times.push(median_during(options.round() / 10, || {
                session.call_milliseconds(calls.next().expect("there are calls"))
            }));
        }
    }

    let [ours, computed, maintained] = &times;
    let ratio = |theirs| spread(&quotients(theirs, ours));
    [label.to_owned(), quantity(median(ours)), ratio(computed), ratio(maintained)]
}
