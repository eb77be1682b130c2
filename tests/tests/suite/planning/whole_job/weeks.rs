//! A season that one call a week keeps flyable, through new files, late checks and breakdowns, and under changing
//! curfews, bans and kept legs.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::files::{in_repository, read};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use tokio_postgres::error::DbError;

use super::connections::{self, GROUND_TIME};
use super::inputs::{self, Input};
use super::leg::{DAY, Leg, StoredLegs, assert_same, stored_legs};
use super::receivers::Receivers;
use super::restrictions::Restrictions;
use super::{ADD_FLEET, load, register_airports, seeds, sql_times};

const CYCLES: i64 = 6;

/// A hangar that no scheduled flight serves.
pub(super) const REMOTE_BASE: &str = "ERF";

#[tokio::test]
#[ignore = "slow"]
async fn one_call_a_week_keeps_a_season_flyable() {
    for seed in seeds(sized(1, 20)) {
        let random = SplitMix::new(seed);
        run(&format!("seed {seed}"), inputs::winter(&random), random).await;
    }
}

#[tokio::test]
#[ignore = "slow, needs $SAMPLE_FILES/data/seasons"]
async fn one_call_a_week_keeps_a_real_season_flyable() {
    let samples = std::env::var("SAMPLE_FILES").expect("SAMPLE_FILES must name a directory");
    let file = read(&in_repository(&samples).join("data/seasons/bq_2026_regional.ssim"));
    for seed in seeds(sized(1, 3)) {
        run(&format!("BQ, seed {seed}"), file.clone(), SplitMix::new(seed)).await;
    }
}

async fn run(name: &str, mut file: String, random: SplitMix) {
    let server = Server::start_sharded();
    let planner = TestClient::to(&server).await;
    let filed = load(&planner, Input::ssim(file.clone()), name).await;
    let start = filed.iter().map(|leg| leg.times[0]).min().unwrap() / DAY * DAY;

    let base = format!(
        "INSERT INTO airports (code, time_zone, minimum_ground_time)
         VALUES ('{REMOTE_BASE}', 'Europe/Berlin', '{GROUND_TIME} minutes')"
    );
    register_airports(&planner).await;
    planner.run_all(&[&base, ADD_FLEET, &call(start, "NULL")]).await;
    let mut receivers = Receivers::start(&planner, &random).await;
    receivers.partner.run(&base).await;

    let mut periods = Vec::new();
    for week in 1..=CYCLES {
        let step = format!("{name}, week {week}");
        let now = start + week * 7 * DAY + random.pick(&[0, 9 * 60, 14 * 60]);
        file = inputs::revised(&random, &file, now / DAY);
        let filed = load(&planner, Input::ssim(file.clone()), &step).await;

        let before = Plan::read(&planner).await;
        let period = before.disruption(&random, week, now);
        planner.run(&period.insert()).await;
        periods.push(period);

        let restrictions = Restrictions::random(&random, &before, now);
        planner.run(&restrictions.view()).await;

        let call = call(now, &restrictions.keep());
        planner.notices();
        planner.run(&call).await;
        let mut warnings = planner.notices();
        let notice = warnings.pop().unwrap();
        let step = format!("{step} ({notice})");

        let plan = Plan::read(&planner).await;
        assert_same(before.past(now), plan.past(now), &format!("{step}: the past"));
        assert_only_ferries_are_added(&planner, &plan, &filed, &step).await;
        plan.assert_flyable(&periods, now, &step);
        assert_left_legs_are_reported(&planner, &plan, &restrictions, now, notice.message()).await;
        restrictions.assert_obeyed(&planner, &plan, now, &step).await;
        let warnings: Vec<&str> = warnings.iter().map(DbError::message).collect();
        restrictions.assert_kept([&before, &plan], &warnings, &step);

        // Each check leaves days for a ferry flight, so only a ban can put it out of reach.
        for period in periods.iter().filter(|it| it.times[0] >= now) {
            let [registration, airport] = &restrictions.ban;
            let is_banned =
                period.registration == *registration && period.airport.as_ref() == Some(airport);
            assert!(is_banned || plan.meets(period), "{step}: {period:?} is missed");
        }

        planner.run(&call).await;
        assert!(Plan::read(&planner).await == plan, "{step}: a second call has changed the plan");

        let mode = *random.pick(&["utc", "local"]);
        receivers.update(&planner, &plan.legs, mode, &step).await;
    }
    assert!(receivers.messages > 0, "{name}");
}

fn call(from: i64, keep: &str) -> String {
    format!(
        "CALL plan_season(to_timestamp({}), replan => true, ferry_cost => 40, keep => {keep})",
        from * 60
    )
}

async fn assert_only_ferries_are_added(
    planner: &TestClient,
    plan: &Plan,
    filed: &[Leg],
    step: &str,
) {
    let query = "SELECT id FROM legs WHERE service_type = 'P' AND flight_number > 9000";
    let ferries = planner.rows(query).await;
    let expected = filed.iter().chain(ferries.iter().map(|id| &plan.legs[id]));
    assert_same(expected, plan.legs.values(), &format!("{step}: the schedule"));
}

/// Asserts that the view lists the future legs without an airplane, that the notice counts them, and that they are few.
async fn assert_left_legs_are_reported(
    planner: &TestClient,
    plan: &Plan,
    restrictions: &Restrictions,
    now: i64,
    notice: &str,
) {
    let flown: BTreeSet<&String> = plan.routes.values().flatten().collect();
    let future = || plan.legs.iter().filter(|(_, leg)| leg.times[0] >= now).map(|(id, _)| id);
    let left: Vec<&String> = future().filter(|id| !flown.contains(id)).collect();
    assert!(notice.contains(&format!(", {} left", left.len())), "{notice}: {left:?}");

    let query = format!(
        "SELECT id FROM unassigned_legs WHERE departure_time >= to_timestamp({})
        AND (reason <> 'not planned' OR '{}' IN (departure_airport, arrival_airport))",
        now * 60,
        restrictions.ban[1]
    );
    assert_same(left.iter().copied(), &planner.rows(&query).await, "unassigned_legs");
    assert!(left.len() <= future().count() / 3, "{notice}: too few legs are planned");
}

/// A check at an airport, or a breakdown.
#[derive(Debug)]
struct Period {
    registration: String,
    airport: Option<String>,
    times: [i64; 2],
}

impl Period {
    fn insert(&self) -> String {
        format!(
            "INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
            VALUES ('{}', nullif('{}', ''), {})",
            self.registration,
            self.airport.as_deref().unwrap_or_default(),
            sql_times(self.times)
        )
    }
}

#[derive(PartialEq)]
pub(super) struct Plan {
    pub(super) legs: StoredLegs,
    pub(super) routes: BTreeMap<String, Vec<String>>,
}

impl Plan {
    async fn read(planner: &TestClient) -> Self {
        let legs = stored_legs(planner).await;
        Self { routes: connections::routes(planner, &legs).await, legs }
    }

    pub(super) fn airplane(&self, leg: &String) -> Option<&String> {
        self.routes
            .iter()
            .find(|(_, route)| route.contains(leg))
            .map(|(registration, _)| registration)
    }

    pub(super) fn route(&self, registration: &str) -> Vec<&Leg> {
        self.routes.get(registration).into_iter().flatten().map(|id| &self.legs[id]).collect()
    }

    /// Returns the legs that have departed, with their ids and airplanes.
    fn past(&self, now: i64) -> impl Iterator<Item = (&String, &Leg, Option<&String>)> {
        let departed = self.legs.iter().filter(move |(_, leg)| leg.times[0] < now);
        departed.map(|(id, leg)| (id, leg, self.airplane(id)))
    }

    /// Returns a period in the coming week: in turn a remote check, a breakdown, and a check within the network.
    fn disruption(&self, random: &SplitMix, week: i64, now: i64) -> Period {
        let registration = (*random.pick(&self.routes.keys().collect::<Vec<_>>())).clone();
        let served = random.pick(&self.route(&registration)).airports[0].clone();
        let (airport, times) = match week % 3 {
            1 => (Some(REMOTE_BASE.to_owned()), [2 * DAY, 4 * DAY]),
            2 => (None, [6 * 60, 30 * 60]),
            _ => (Some(served), [3 * DAY, 3 * DAY + 10 * 60]),
        };
        Period { registration, airport, times: times.map(|time| now + time) }
    }

    /// Asserts that each future leg can follow its airplane's previous leg, and lies outside its periods.
    fn assert_flyable(&self, periods: &[Period], now: i64, step: &str) {
        for registration in self.routes.keys() {
            let route = self.route(registration);
            for pair in route.windows(2).filter(|pair| pair[1].times[0] >= now) {
                let connects = pair[0].airports[1] == pair[1].airports[0]
                    && pair[0].times[1] + GROUND_TIME <= pair[1].times[0];
                assert!(connects, "{step}: {registration} cannot fly {pair:?}");
            }
        }

        for period in periods {
            for leg in self.route(&period.registration).iter().filter(|leg| leg.times[0] >= now) {
                let is_outside = leg.times[1] <= period.times[0] || period.times[1] <= leg.times[0];
                assert!(is_outside, "{step}: {leg:?} overlaps {period:?}");
            }
        }
    }

    /// Returns whether the airplane is at the airport of its period, if that has one.
    fn meets(&self, period: &Period) -> bool {
        let route = self.route(&period.registration);
        let position = match route.iter().rfind(|leg| leg.times[0] < period.times[0]) {
            Some(last) => Some(&last.airports[1]),
            None => route.first().map(|first| &first.airports[0]),
        };
        period.airport.as_ref().zip(position).is_none_or(|(due, position)| due == position)
    }
}
