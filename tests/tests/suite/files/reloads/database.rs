//! A connection that loads, exports and reads the legs of one carrier.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use futures::TryStreamExt as _;
use rotabase_tests::client::{LAST_CHANGE, TestClient};
use rotabase_tests::server::Server;
use tokio_postgres::{Row, Statement};

use super::sheets;
use super::timetable::{DAY, Leg};

/// 2000-01-01, in days since 1970.
const EPOCH: i64 = 10_957;

const COLUMNS: &str = "flight_number + 10000 * ascii(suffix),
    day_of_origin - date '2000-01-01', itinerary_variation, departure_time, arrival_time,
    leg_sequence, departure_airport, arrival_airport, departure_utc_offset, arrival_utc_offset, aircraft_type";

/// Legs by id.
pub(super) type Legs = BTreeMap<String, Leg>;

/// The notices of an import.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Report {
    pub(super) overruled: usize,
    /// The number of all affected edits.
    pub(super) affected: usize,
    /// The detail of the notice about the decided conflicts.
    pub(super) conflicts: String,
    /// The detail of the notice about moved legs.
    pub(super) moves: String,
    /// The detail of the notice about the boundary of the period.
    pub(super) boundary: String,
    /// The detail of the notice about edits that change their day.
    pub(super) midnight: String,
    /// The detail of the notice about the changes that ASMs suppress.
    pub(super) suppressed: String,
}

pub(super) struct Database {
    pub(super) client: TestClient,
    pub(super) carrier: String,
    /// Whether an import has had a conflict since the caller reset this.
    pub(super) has_conflicts: Cell<bool>,
    legs: Statement,
    filed: Statement,
}

impl Database {
    pub(super) async fn new(server: &Server, carrier: &str) -> Self {
        let client = TestClient::to(server).await;
        let legs =
            client.0.prepare(&format!("SELECT id::text, {COLUMNS} FROM legs")).await.unwrap();
        let filed = client
            .0
            .prepare(&format!("SELECT leg_id::text, {COLUMNS} FROM filed_legs"))
            .await
            .unwrap();
        Self { client, carrier: carrier.to_owned(), has_conflicts: Cell::new(false), legs, filed }
    }

    pub(super) async fn run(&self, sql: &str) {
        self.client.run(sql).await;
    }

    /// Imports a file, and returns the number of overruled edits in its notice.
    pub(super) async fn load(&self, file: &str, options: &str) -> usize {
        self.import(file, options).await.overruled
    }

    /// Imports an SSIM file with `options`, or a sheet as the complete schedule. Without such options, the file is a
    /// part, and `KEEP` decides its conflicts.
    pub(super) async fn import(&self, file: &str, options: &str) -> Report {
        let mut options: Vec<&str> =
            options.trim_matches(['(', ')']).split_terminator(", ").collect();
        if !options.contains(&"REPLACE") {
            options.push("PARTIAL");
        }
        if !options.iter().any(|it| *it == "OVERWRITE" || it.starts_with("ACCEPT")) {
            options.push("KEEP 'all'");
        }
        let ssim = || format!("COPY ssim FROM STDIN ({})", options.join(", "));
        self.copy(&sheets::statement_for(file).unwrap_or_else(ssim), file).await
    }

    /// Returns `None` if the sheet is refused because the flights of two days meet at a stop.
    pub(super) async fn import_partial(&self, sheet: &str) -> Option<Report> {
        match self.client.copy("COPY schedule FROM STDIN (PARTIAL, KEEP 'all')", sheet).await {
            Ok(_) => Some(self.report()),
            Err(error) if format!("{error:?}").contains("either of two days") => None,
            Err(error) => panic!("{error:?}\n{sheet}"),
        }
    }

    pub(super) async fn send(&self, messages: &str, options: &str) -> Report {
        self.copy(&format!("COPY schedule_messages FROM STDIN {options}"), messages).await
    }

    async fn copy(&self, statement: &str, input: &str) -> Report {
        let loaded = self.client.copy(statement, input).await;
        loaded.unwrap_or_else(|error| panic!("{error:?}\n{input}"));
        self.report()
    }

    /// Takes the notices of the latest import.
    fn report(&self) -> Report {
        let notices = self.client.notices();
        let mut clauses = notices.iter().flat_map(|it| it.message().split("; "));
        let count = clauses.find_map(|it| it.strip_suffix(" with planners' edits overruled"));
        let prefix = "the import affects planners' edits of ";
        let affected = notices.iter().find_map(|it| it.message().strip_prefix(prefix));
        let affected = affected.and_then(|it| it.split(' ').next());

        let topics = [
            " decided",
            "has both days",
            "across the boundary",
            "across midnight",
            "take precedence over",
        ];
        let [conflicts, moves, boundary, midnight, suppressed] = topics.map(|topic| {
            let own = notices.iter().filter(|it| it.message().contains(topic));
            own.filter_map(|it| it.detail()).collect::<String>()
        });
        self.has_conflicts.update(|it| it || !conflicts.is_empty());
        Report {
            overruled: count.map_or(0, |it| it.parse().unwrap()),
            affected: affected.map_or(0, |it| it.replace(',', "").parse().unwrap()),
            conflicts,
            moves,
            boundary,
            midnight,
            suppressed,
        }
    }

    pub(super) async fn export(&self, clauses: &str) -> String {
        let pieces =
            self.client.0.copy_out(&format!("COPY ssim TO STDOUT {clauses}")).await.unwrap();
        String::from_utf8(pieces.try_collect::<Vec<_>>().await.unwrap().concat()).unwrap()
    }

    pub(super) async fn legs(&self) -> Legs {
        self.client.0.query(&self.legs, &[]).await.unwrap().iter().map(leg_of).collect()
    }

    /// Returns the legs without their ids, sorted.
    pub(super) async fn values(&self) -> Vec<Leg> {
        values(&self.legs().await)
    }

    /// Returns the filed legs. Two flights can file the same id.
    pub(super) async fn filed(&self) -> Vec<(String, Leg)> {
        self.client.0.query(&self.filed, &[]).await.unwrap().iter().map(leg_of).collect()
    }

    pub(super) async fn last_change(&self) -> String {
        self.client.rows(LAST_CHANGE).await.concat()
    }

    /// Returns the ids of the legs whose edits the latest change has overruled.
    pub(super) async fn overruled(&self) -> Vec<String> {
        self.client.rows(&format!("SELECT leg_id FROM overruled_edits(({LAST_CHANGE}))")).await
    }
}

pub(super) fn values(legs: &Legs) -> Vec<Leg> {
    let mut legs: Vec<Leg> = legs.values().cloned().collect();
    legs.sort();
    legs
}

fn leg_of(row: &Row) -> (String, Leg) {
    let number = |column: usize| i64::from(row.get::<_, i32>(column));
    let minutes = |column: usize| {
        let time = row.get::<_, SystemTime>(column).duration_since(UNIX_EPOCH).unwrap();
        time.as_secs().cast_signed() / 60 - EPOCH * DAY
    };
    let leg = Leg {
        number: number(1),
        day: number(2),
        variation: number(3),
        times: [4, 5].map(minutes),
        sequence: number(6),
        airports: [row.get(7), row.get(8)],
        offsets: [9, 10].map(number),
        aircraft_type: row.get(11),
    };
    (row.get(0), leg)
}

pub(super) fn sql_date(day: i64) -> String {
    format!("date '2000-01-01' + {day}")
}

pub(super) fn sql_time(minutes: i64) -> String {
    format!("to_timestamp({})", (minutes + EPOCH * DAY) * 60)
}

/// Returns the statement that adds a leg. `id` is an expression.
pub(super) fn insert(carrier: &str, id: &str, leg: &Leg) -> String {
    let Leg {
        number,
        variation,
        sequence,
        airports: [from, to],
        offsets: [from_offset, to_offset],
        aircraft_type,
        ..
    } = leg;
    let day = sql_date(leg.day);
    let [departure, arrival] = leg.times.map(sql_time);
    format!(
        "INSERT INTO legs (id, carrier, flight_number, day_of_origin, itinerary_variation, leg_sequence, departure_airport,
            arrival_airport, departure_time, arrival_time, departure_utc_offset, arrival_utc_offset, aircraft_type)
        VALUES ({id}, '{carrier}', {number}, {day}, {variation}, {sequence}, '{from}', '{to}', {departure}, {arrival},
            {from_offset}, {to_offset}, '{aircraft_type}');"
    )
}
