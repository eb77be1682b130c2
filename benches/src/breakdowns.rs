//! Grounds airplanes at random departures, and checks that each repair is one that a planner would accept.
//!
//! A repair has the arguments that the console passes. It must not let the broken airplane fly, and must not lose more
//! flights than a series of fixes from `suggest_fixes` does.

use std::path::Path;

use rotabase_tests::disruption::Disruption;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use crate::Options;
use crate::connection::Connection;
use crate::process::cpu_seconds;
use crate::report::Report;
use crate::routing::tap_script;

/// The number of departures per schedule, and that of a smoke test.
const DEPARTURES: usize = 50;
const QUICK_DEPARTURES: usize = 2;

const LENGTHS: [&str; 2] = ["20 minutes", "6 hours"];

/// Gives the legs of an imported season ground times, rotations and one airplane for each rotation.
const ASSIGN_SEASON: &str = "
    INSERT INTO airports (code) SELECT DISTINCT arrival_airport FROM legs ON CONFLICT DO NOTHING;
    UPDATE airports SET minimum_ground_time = '25 minutes';
    CALL chain_open_legs();
    INSERT INTO airplanes (registration, aircraft_type, rotation_id)
        SELECT 'N' || row_number() OVER (ORDER BY min(departure_time), min(flight_number)), min(aircraft_type), rotation_id
        FROM legs WHERE rotation_id IS NOT NULL GROUP BY rotation_id;";

const OPEN_LEGS: &str = "SELECT count(*) FROM open_legs";

pub(crate) fn run(options: &Options, report: &mut Report) {
    let generated = Disruption { seed: 1, airplanes: 12, days: 4, breakdowns: 0 };
    let mut measure = |name: &str, load: &dyn Fn(&Server) -> std::io::Result<()>| {
        let server = options.start_server();
        match load(&server) {
            Ok(()) => measure(options, &server, name, report),
            Err(error) => report.fail(format!("could not read {name}: {error}")),
        }
    };
    let run = |server: &Server, script: String| _ = server.psql(&script).expect_success();
    if let Some(directory) = &options.tap {
        measure("TAP", &|server| tap_script(directory).map(|script| run(server, script)));
    }
    for file in &options.ssim {
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        measure(&name, &|server| load_season(server, file));
    }
    if options.tap.is_none() && options.ssim.is_empty() {
        measure("generated", &|server| Ok(generated.schedule()).map(|script| run(server, script)));
    }
}

fn load_season(server: &Server, file: &Path) -> std::io::Result<()> {
    let (client, season) = (Connection::open(&server.conninfo()), std::fs::read(file)?);
    client.copy_in("COPY schedule FROM STDIN", &season);
    server.psql(ASSIGN_SEASON).expect_success();
    Ok(())
}

fn measure(options: &Options, server: &Server, name: &str, report: &mut Report) {
    let client = Connection::open(&options.conninfo(server));
    let all = "SELECT registration, departure_time FROM airplane_legs ORDER BY 2, 1";
    let (departures, random) = (client.query(all).rows, SplitMix::new(1));
    let count = if options.quick { QUICK_DEPARTURES } else { DEPARTURES };
    let chosen: Vec<Vec<String>> =
        (0..count).map(|_| random.pick(&departures).iter().flatten().cloned().collect()).collect();
    for length in LENGTHS {
        let (mut seconds, mut lost, mut losing, mut fixable) = (Vec::new(), 0, 0, 0);
        for departure in &chosen {
            let breakdown = Breakdown {
                client: &client,
                airplane: &departure[0],
                start: &departure[1],
                length,
            };
            let by_fixes = breakdown.lost_legs(Breakdown::fix);
            let by_repair = breakdown.lost_legs(|breakdown| {
                let before = cpu_seconds(server.pid());
                breakdown.repair();
                seconds.push(cpu_seconds(server.pid()) - before);
            });
            let case =
                format!("{name}: {} grounded at {} for {length}", departure[0], departure[1]);
            match (by_repair, by_fixes) {
                (None, _) => report.fail(format!("{case} still flies")),
                (Some(repair), Some(fixes)) if repair > fixes => {
                    report.fail(format!("{case} loses {repair} legs, but only {fixes} with fixes"));
                }
                _ => {}
            }
            losing += u64::from(by_repair > Some(0));
            lost += by_repair.unwrap_or(0);
            fixable += u64::from(by_fixes == Some(0));
        }
        let outcome = format!(
            "{losing} of {count} repairs lose {lost} legs; fixes keep all legs in {fixable} cases"
        );
        report.note(&format!("{name}, {length}"), &outcome);
        report.cost(&format!("repair, {name}, {length}"), "CPU s", seconds, None);
    }
}

struct Breakdown<'a> {
    client: &'a Connection,
    airplane: &'a str,
    start: &'a str,
    length: &'a str,
}

impl Breakdown<'_> {
    /// Applies a remedy in a transaction that is rolled back. Returns the number of legs that it opens, or `None` if the
    /// airplane still flies during the breakdown.
    fn lost_legs(&self, remedy: impl FnOnce(&Self)) -> Option<u64> {
        let Self { client, airplane, start, length } = self;
        let open_legs = || client.value(OPEN_LEGS).parse::<u64>().expect("a count");
        let before = open_legs();
        client.query("BEGIN");
        client.query(&format!(
            "INSERT INTO maintenance_periods (registration, starts_at, ends_at)
             VALUES ('{airplane}', '{start}', timestamptz '{start}' + interval '{length}')"
        ));
        remedy(self);
        let lost = client.query(&self.flown_legs()).rows.is_empty().then(|| open_legs() - before);
        client.query("ROLLBACK");
        lost
    }

    /// Returns the query for the legs that overlap the breakdown.
    fn flown_legs(&self) -> String {
        let Self { airplane, start, length, .. } = self;
        format!(
            "SELECT id FROM airplane_legs WHERE registration = '{airplane}' AND arrival_time > '{start}'
                 AND departure_time < timestamptz '{start}' + interval '{length}' ORDER BY departure_time"
        )
    }

    fn repair(&self) {
        let Self { client, airplane, start, length } = self;
        client.query(&format!(
            "CALL repair_routing('{start}', timestamptz '{start}' + interval '{length}' + interval '2 days',
                 max_delay => '1 hour', registrations => ARRAY['{airplane}'], ferry_cost => 500)"
        ));
    }

    /// Applies to each overlapping leg the fix that opens the fewest legs, while there is one.
    fn fix(&self) {
        let best = format!(
            "SELECT fix FROM ({} LIMIT 1) leg, suggest_fixes('maintenance', id, '1 hour', '{}') ORDER BY legs_opened, rank LIMIT 1",
            self.flown_legs(),
            self.start
        );
        while let Some(fix) = self.client.query(&best).rows.into_iter().flatten().flatten().next() {
            self.client.query(&format!("CALL apply_fix('{fix}')"));
        }
    }
}
