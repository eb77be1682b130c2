//! A planner's whole job, from a file to a flyable season and on to the partners.
//!
//! After each step, the test's own code checks that no leg is lost, that each impossible connection is reported, and
//! that all receivers have the planned schedule. `JOB_SEEDS=0..100` selects the seeds.

mod connections;
mod inputs;
mod leg;
mod loader;
mod receivers;
mod restrictions;
mod weeks;

use std::collections::BTreeMap;
use std::ops::Range;

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::files::{in_repository, read};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use connections::{Breakdown, GROUND_TIME};
use inputs::Input;
use leg::{DAY, Leg, StoredLegs, assert_same, stored_legs};
use receivers::Receivers;

const ADD_FLEET: &str = "INSERT INTO airplanes (registration, aircraft_type)
    SELECT 'TBD-' || row_number() OVER (ORDER BY aircraft_type), aircraft_type
    FROM fleet_requirements, generate_series(1, coalesce(airplanes_needed, busy_at_peak))";

/// The longest delay, in minutes, that one repair or fix may add to a leg.
const DELAY_MAX: i64 = 90;

#[tokio::test]
async fn partners_receive_the_schedule_that_was_planned_from_a_sheet() {
    for seed in seeds(sized(1, 20)) {
        let random = SplitMix::new(seed);
        run(format!("seed {seed}"), inputs::sheets(&random), random).await;
    }
}

#[tokio::test]
#[ignore = "slow, needs $SAMPLE_FILES/data/seasons"]
async fn partners_receive_the_schedule_that_was_planned_from_real_seasons() {
    let samples = std::env::var("SAMPLE_FILES").expect("SAMPLE_FILES must name a directory");
    for name in ["bq_2026_regional.ssim", "gna_2005_season_utc.ssim"] {
        let file = read(&in_repository(&samples).join("data/seasons").join(name));
        for seed in seeds(sized(1, 3)) {
            let random = SplitMix::new(seed);
            run(format!("{name}, seed {seed}"), inputs::seasons(&random, &file), random).await;
        }
    }
}

fn seeds(default: u64) -> Range<u64> {
    let Ok(seeds) = std::env::var("JOB_SEEDS") else { return 0..default };
    let (from, to) = seeds.split_once("..").expect("JOB_SEEDS is a range such as 0..100");
    from.parse().unwrap()..to.parse().unwrap()
}

async fn run(name: String, [first, next]: [Input; 2], random: SplitMix) {
    let server = Server::start_sharded();
    let mut job = Job::start(name.clone(), &server, first, random).await;
    job.check("load").await;

    job.planner.run_all(&[ADD_FLEET, "CALL plan_season()"]).await;
    assert_eq!(job.check("plan").await, 0, "{name}");
    assert!(job.assigned().await >= job.legs.len() * 9 / 10, "{name}: too few legs are planned");

    job.break_down(240).await;
    assert!(job.check("long breakdown").await > 0, "{name}");
    job.repair().await;
    job.check("repair").await;

    job.break_down(20).await;
    let before = job.check("short breakdown").await;
    job.fix().await;
    assert!(job.check("fix").await < before, "{name}: the fix has ended no violation");

    job.filed = load(&job.planner, next, &name).await;
    register_airports(&job.planner).await;
    let before = job.check("next week").await;
    job.planner.run("CALL plan_season()").await;
    assert!(job.check("second plan").await <= before, "{name}: the plan has added violations");
    assert!(job.receivers.messages > 0, "{name}");
}

/// Loads an input, and returns the legs that it means.
async fn load(planner: &TestClient, input: Input, name: &str) -> Vec<Leg> {
    let loaded = planner.copy(input.statement, &input.file).await;
    loaded.unwrap_or_else(|error| panic!("{name}: {error:?}"));
    input.legs
}

/// Registers the airports that the latest input has introduced. Planning needs their minimum ground times.
async fn register_airports(planner: &TestClient) {
    let insert = format!(
        "INSERT INTO airports (code, time_zone, minimum_ground_time)
         SELECT code, time_zone, interval '{GROUND_TIME} minutes'
         FROM unregistered_airports LEFT JOIN known_airports USING (code)"
    );
    planner.run(&insert).await;
}

struct Job {
    name: String,
    random: SplitMix,
    planner: TestClient,
    receivers: Receivers,
    /// The legs of the latest input.
    filed: Vec<Leg>,
    /// The legs after the first load.
    original: StoredLegs,
    /// The legs after the latest step.
    legs: StoredLegs,
    /// The planner's delays, by flight and filed times. An input with other times overrules a delay.
    delays: BTreeMap<(String, [i64; 2]), i64>,
    breakdowns: Vec<Breakdown>,
}

impl Job {
    async fn start(name: String, server: &Server, input: Input, random: SplitMix) -> Self {
        let planner = TestClient::to(server).await;
        let filed = load(&planner, input, &name).await;
        register_airports(&planner).await;

        let receivers = Receivers::start(&planner, &random).await;
        let original = stored_legs(&planner).await;
        let (legs, delays, breakdowns) = Default::default();
        Self { name, random, planner, receivers, filed, original, legs, delays, breakdowns }
    }

    /// Checks the state after a step, and returns the number of violations.
    async fn check(&mut self, step: &str) -> usize {
        let step = format!("{}, {step}", self.name);
        self.legs = stored_legs(&self.planner).await;

        let delay = |leg: &Leg| self.delays.get(&(leg.flight.clone(), leg.times)).copied();
        let expected = self.filed.iter().map(|leg| leg.delayed(delay(leg).unwrap_or(0)));
        assert_same(expected, self.legs.values().cloned(), &format!("{step}: the plan"));

        let mode = *self.random.pick(&["utc", "utc", "local"]);
        self.receivers.update(&self.planner, &self.legs, mode, &step).await;
        connections::check(&self.planner, &self.legs, &self.breakdowns, &step).await
    }

    async fn assigned(&self) -> usize {
        connections::routes(&self.planner, &self.legs).await.values().map(Vec::len).sum()
    }

    /// Grounds an airplane at the departure of one of its legs.
    async fn break_down(&mut self, minutes: i64) {
        let routes = Vec::from_iter(connections::routes(&self.planner, &self.legs).await);
        let (registration, route) = self.random.pick(&routes);
        let start = self.legs[self.random.pick(route)].times[0];
        let times = [start, start + minutes];

        let statement = format!(
            "INSERT INTO maintenance_periods (registration, starts_at, ends_at)
            VALUES ('{registration}', {})",
            sql_times(times)
        );
        self.planner.run(&statement).await;
        self.breakdowns.push(Breakdown { registration: registration.clone(), times });
    }

    async fn repair(&mut self) {
        let Breakdown { registration, times: [start, _] } = self.breakdowns.last().unwrap();
        let statement = format!(
            "CALL repair_routing({}, registrations => ARRAY['{registration}'],
                max_delay => '{DELAY_MAX} minutes')",
            sql_times([*start, start + 3 * DAY])
        );
        self.planner.run(&statement).await;
        self.accept_delays().await;
    }

    /// Applies a fix for the latest breakdown. It prefers a delay, because partners see no other kind.
    async fn fix(&mut self) {
        let query = format!(
            "SELECT quote_literal(fix) FROM schedule_violations v,
                suggest_fixes(v.kind, v.leg_id, max_delay => '{DELAY_MAX} minutes')
            WHERE v.kind = 'maintenance' ORDER BY action <> 'delay', rank LIMIT 1"
        );
        let fix = self.planner.one(&query).await;
        self.planner.run(&format!("CALL apply_fix({fix})")).await;
        self.accept_delays().await;
    }

    /// Adds the permitted delays of the latest step to the expected schedule. Any other change fails the next check.
    async fn accept_delays(&mut self) {
        for (id, leg) in stored_legs(&self.planner).await {
            let delay = leg.times[0] - self.legs[&id].times[0];
            if (1..=DELAY_MAX).contains(&delay) {
                *self.delays.entry((leg.flight, self.original[&id].times)).or_default() += delay;
            }
        }
    }
}

fn sql_times(minutes: [i64; 2]) -> String {
    minutes.map(|time| format!("to_timestamp({})", time * 60)).join(", ")
}
