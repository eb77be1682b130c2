//! A connection that repeats the scenario of `plan.sql`: a rotation, its legs one by one, an airplane and its assignment.

use rotabase_database::internal::ClientStatement;
use rotabase_database::internal::backup::Client;
use rotabase_database::internal::env::SystemRandom;
use rotabase_engine::env::Random as _;
use rotabase_queries::error::Result;

use super::run::Requester;
use crate::cli::generator::schedule::{date, timestamp};
use crate::cli::generator::season::Season;
use crate::cli::workload::connect;
use crate::cli::workload::scripts::PLAN_PREFIX;

/// Each day, one flight visits these airports and returns to the first.
const AIRPORTS: [&str; 6] = ["FRA", "MUC", "VIE", "PRG", "BER", "HAM"];
const DAYS: u16 = 50;
const FLIGHT_MINUTES: i64 = 70;
const DEPARTURE_INTERVAL_MINUTES: i64 = 150;

/// A key selects the rotation's id, its airplane, its flight with four letters, and one of 128 periods.
const FLIGHT_NUMBERS: i64 = 9999;
const FLIGHTS: i64 = FLIGHT_NUMBERS * 26 * 26 * 26 * 26;
const KEYS: i64 = FLIGHTS * 128;

const ADD_ROTATION: &str = "INSERT INTO rotations (id, name) VALUES ($1::text::uuid, $2::text)";
const ADD_LEG: &str = "INSERT INTO legs (rotation_id, carrier, flight_number, suffix, day_of_origin, \
    leg_sequence, departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type) \
    VALUES ($1::text::uuid, $2::text, $3::text::int, $4::text, $5::text::date, $6::text::int, \
    $7::text, $8::text, $9::text::timestamptz, $10::text::timestamptz, '320')";
const ADD_AIRPLANE: &str = "INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time) \
    VALUES ($1::text, '320', '35 minutes')";
const ASSIGN: &str =
    "INSERT INTO airplane_rotations (registration, rotation_id) VALUES ($1::text, $2::text::uuid)";

/// A statement of the scenario.
#[derive(Clone, Copy)]
enum Step {
    Rotation,
    Leg { day: u16, stop: u8 },
    Airplane,
    Assignment,
}

impl Step {
    fn next(self) -> Self {
        match self {
            Self::Rotation => Self::Leg { day: 0, stop: 0 },
            Self::Leg { day, stop } if usize::from(stop) + 1 < AIRPORTS.len() => {
                Self::Leg { day, stop: stop + 1 }
            }
            Self::Leg { day, .. } if day + 1 < DAYS => Self::Leg { day: day + 1, stop: 0 },
            Self::Leg { .. } => Self::Airplane,
            Self::Airplane => Self::Assignment,
            Self::Assignment => Self::Rotation,
        }
    }
}

pub(super) struct Planner {
    client: Client,
    add_rotation: ClientStatement,
    add_leg: ClientStatement,
    add_airplane: ClientStatement,
    assign: ClientStatement,
    key: i64,
    step: Step,
}

impl Planner {
    /// Starts at a random key, so that connections and runs are very unlikely to conflict.
    pub(super) async fn open(conninfo: &str) -> Result<Self> {
        let client = connect(conninfo, "session").await?;
        Ok(Self {
            add_rotation: ClientStatement::prepare(&client, ADD_ROTATION).await?,
            add_leg: ClientStatement::prepare(&client, ADD_LEG).await?,
            add_airplane: ClientStatement::prepare(&client, ADD_AIRPLANE).await?,
            assign: ClientStatement::prepare(&client, ASSIGN).await?,
            client,
            key: SystemRandom::default().next_u64().cast_signed().rem_euclid(KEYS),
            step: Step::Rotation,
        })
    }

    /// Returns the statement of the current step, and its parameters.
    fn statement(&self) -> (&ClientStatement, Vec<String>) {
        let key = self.key;
        let rotation = format!("{PLAN_PREFIX}{key:012x}");
        match self.step {
            Step::Rotation => (&self.add_rotation, vec![rotation, format!("Plan {key:x}")]),
            Step::Leg { day, stop } => (&self.add_leg, leg_parameters(rotation, key, day, stop)),
            Step::Airplane => (&self.add_airplane, vec![format!("{key:X}")]),
            Step::Assignment => (&self.assign, vec![format!("{key:X}"), rotation]),
        }
    }
}

impl Requester for Planner {
    fn client(&self) -> &Client {
        &self.client
    }

    async fn request(&mut self) -> Result<(), String> {
        let (statement, parameters) = self.statement();
        let parameters: Vec<&str> = parameters.iter().map(String::as_str).collect();
        let result = statement.run(&self.client, &parameters).await;

        // After an error, the rest of the scenario would fail too, or leave a gap in its rotation.
        self.step = if result.is_ok() { self.step.next() } else { Step::Rotation };
        if matches!(self.step, Step::Rotation) {
            self.key = (self.key + 1) % KEYS;
        }
        result.map(drop).map_err(|error| error.message)
    }
}

fn leg_parameters(rotation: String, key: i64, day: u16, stop: u8) -> Vec<String> {
    let letter = |place: u32| {
        let offset = key / FLIGHT_NUMBERS / 26_i64.pow(place) % 26;
        char::from(b'A' + u8::try_from(offset).expect("a remainder of 26"))
    };
    let day = Season::first_day() + key / FLIGHTS * i64::from(DAYS) + i64::from(day);
    let departure = DEPARTURE_INTERVAL_MINUTES * (i64::from(stop) + 2);

    vec![
        rotation,
        (0..3).map(letter).collect(),
        (1 + key % FLIGHT_NUMBERS).to_string(),
        letter(3).to_string(),
        date(day),
        (stop + 1).to_string(),
        AIRPORTS[usize::from(stop)].to_owned(),
        AIRPORTS[usize::from(stop + 1) % AIRPORTS.len()].to_owned(),
        timestamp(day, departure),
        timestamp(day, departure + FLIGHT_MINUTES),
    ]
}
