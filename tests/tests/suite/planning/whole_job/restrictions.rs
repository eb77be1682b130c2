//! Random curfews, bans and kept legs for one weekly call, and the checks that the call obeys them.

use std::collections::BTreeMap;

use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;

use super::leg::DAY;
use super::weeks::{Plan, REMOTE_BASE};

/// The local hours at which a curfew begins and ends. Ferry flights avoid the night anyway, so most reach into the day.
const HOURS: [[i64; 2]; 4] = [[23, 5], [17, 9], [5, 13], [11, 20]];

const KEPT_LEGS: usize = 12;

#[derive(Debug)]
pub(super) struct Restrictions {
    /// One curfew for each airport, because two could close it for the whole day.
    curfews: BTreeMap<String, [i64; 2]>,
    /// An airplane, and the airport from which it is banned.
    pub(super) ban: [String; 2],
    kept: Vec<String>,
}

impl Restrictions {
    pub(super) fn random(random: &SplitMix, plan: &Plan, now: i64) -> Self {
        let assigned = plan.routes.values().flatten();
        let future: Vec<&String> = assigned.filter(|id| plan.legs[*id].times[0] >= now).collect();
        let served = || plan.legs[*random.pick(&future)].airports[1].clone();
        let curfews =
            [REMOTE_BASE.to_owned(), served(), served()].map(|it| (it, *random.pick(&HOURS)));

        // A ban from the hub would ground the airplane, and one from its position would leave a breach.
        let mut departures = BTreeMap::<&String, usize>::new();
        for leg in plan.legs.values() {
            *departures.entry(&leg.airports[0]).or_default() += 1;
        }
        let hub = *departures.iter().max_by_key(|(_, legs)| **legs).unwrap().0;
        let registration = (*random.pick(&plan.routes.keys().collect::<Vec<_>>())).clone();
        let route = plan.route(&registration);
        let position = route.iter().rfind(|leg| leg.times[0] < now).map(|leg| &leg.airports[1]);
        let mut airports = std::iter::repeat_with(served);
        let banned = airports.find(|it| it != hub && Some(it) != position).unwrap();

        let kept = (0..KEPT_LEGS).map(|_| (*random.pick(&future)).clone()).collect();
        Self { curfews: curfews.into(), ban: [registration, banned], kept }
    }

    /// Returns the statement that stores the closures.
    pub(super) fn view(&self) -> String {
        let [registration, airport] = &self.ban;
        let mut rows =
            vec![format!("('{airport}', NULL::time, NULL::time, NULL::text, '{registration}')")];
        for (airport, [closes, opens]) in &self.curfews {
            rows.push(format!("('{airport}', '{closes}:00', '{opens}:00', NULL, NULL)"));
        }
        format!(
            "CREATE OR REPLACE VIEW planning_closures (airport, closes, opens, aircraft_type, registration)
            AS VALUES {}",
            rows.join(", ")
        )
    }

    /// Returns the argument `keep`.
    pub(super) fn keep(&self) -> String {
        format!("'{{{}}}'", self.kept.join(","))
    }

    /// Asserts that no future leg breaches the ban, and that no future ferry flight breaks a curfew.
    pub(super) async fn assert_obeyed(
        &self,
        planner: &TestClient,
        plan: &Plan,
        now: i64,
        step: &str,
    ) {
        for leg in plan.route(&self.ban[0]).into_iter().filter(|leg| leg.times[0] >= now) {
            assert!(
                !leg.airports.contains(&self.ban[1]),
                "{step}: {leg:?} breaches {:?}",
                self.ban
            );
        }

        let query = "SELECT id::text, departure_utc_offset::int8, arrival_utc_offset::int8
            FROM legs WHERE service_type = 'P' AND flight_number > 9000";
        for row in planner.0.query(query, &[]).await.unwrap() {
            let ferry = &plan.legs[row.get::<_, &str>(0)];
            for end in [0, 1] {
                let local = ferry.times[end] + row.get::<_, i64>(end + 1);
                let is_closed = |(airport, [closes, opens]): (&String, &[i64; 2])| {
                    let closed = 1..(60 * (opens - closes)).rem_euclid(DAY);
                    *airport == ferry.airports[end]
                        && closed.contains(&(local - 60 * closes).rem_euclid(DAY))
                };
                let is_allowed = ferry.times[0] < now || !self.curfews.iter().any(is_closed);
                assert!(is_allowed, "{step}: {ferry:?} breaks one of {:?}", self.curfews);
            }
        }
    }

    /// Asserts that the `warnings` name exactly the kept legs that have left their airplane.
    pub(super) fn assert_kept(&self, [before, after]: [&Plan; 2], warnings: &[&str], step: &str) {
        let mut taken = Vec::from_iter(&self.kept);
        taken.retain(|id| before.airplane(id) != after.airplane(id));
        taken.sort();
        taken.dedup();

        assert_eq!(taken.len(), warnings.len(), "{step}: {warnings:?}");
        for id in taken {
            let name = format!("kept leg {}/", before.legs[id].flight);
            assert!(
                warnings.iter().any(|it| it.contains(&name)),
                "{step}: no {name} in {warnings:?}"
            );
        }
    }
}
