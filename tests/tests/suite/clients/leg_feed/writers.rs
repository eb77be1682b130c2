//! Seeded writes of every kind that the leg feed reports.

use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

use super::insert_legs;

const ROTATIONS: u64 = 12;
const AIRPLANES: u64 = 6;
const FILED_FLIGHTS: u64 = 3;

/// The number of flights of the carrier ZZ. Their 18,100 legs exceed one chunk of the feed.
const BULK_FLIGHTS: u64 = 100;

/// The SQLSTATE classes of statements that lose a race with another writer, or cannot be undone.
const CONFLICT_CLASSES: [&str; 7] = ["21", "220", "23", "40", "55", "0A", "P0"];

const DELAY: &str =
    "departure_time = departure_time + '1 minute', arrival_time = arrival_time + '1 minute'";

/// One transaction.
enum Write {
    Sql(String),
    /// The target of a COPY, and its input.
    Copy(&'static str, String),
    /// Statements that run in a scenario, which is then merged.
    Merge(String),
    /// The undo of the newest change.
    Undo,
}

/// Creates the airplanes, rotations and legs that the writers change.
pub(super) async fn prepare(server: &Server) {
    let client = TestClient::to(server).await;
    for number in 0..ROTATIONS {
        client.run(&format!("INSERT INTO rotations (id) VALUES ({})", rotation_id(number))).await;
    }
    for number in 0..AIRPLANES {
        client.run(&format!("INSERT INTO airplanes (registration) VALUES ('D-{number}')")).await;
        client.run(&assign(number, &rotation_id(number))).await;
    }
    client.run(&insert_legs(0, 79)).await;
    client.copy("COPY ssim FROM STDIN", &ssim_file(&SplitMix::new(0))).await.unwrap();
}

/// Makes `count` random writes, as the writer with the number `writer` below 8.
pub(super) async fn write_randomly(client: TestClient, writer: u64, count: u64) {
    let random = SplitMix::new(writer);
    for number in 0..count {
        let slot = 100 + number * 8 + writer;
        let write =
            if random.below(2) == 0 { leg_write(&random, slot) } else { other_write(&random) };
        let state = attempt(&client, write, slot).await;
        assert!(
            state.is_none_or(|it| CONFLICT_CLASSES.iter().any(|class| it.starts_with(class))),
            "slot {slot}"
        );
    }
}

/// Makes transactions of several chunks, through the legs' own events, their filings and their assignments.
pub(super) async fn write_in_bulk(client: TestClient) {
    let messages = |action: &str, seats: u32, leg: &str| {
        let message = |flight| {
            format!(
                "SSM\nUTC\n{action}\nZZ{flight:03}\n01JAN28 29JUN28 1234567\nJ 320 Y.Y{seats}\n{leg}"
            )
        };
        Write::Copy("schedule_messages", (1..=BULK_FLIGHTS).map(message).collect())
    };
    let plan = "INSERT INTO airplanes (registration) VALUES ('Z-1'), ('Z-2'); \
        INSERT INTO rotations (name) SELECT DISTINCT 'ZZ' || flight_number FROM legs WHERE carrier = 'ZZ'; \
        UPDATE legs SET rotation_id = r.id FROM rotations r WHERE r.name = carrier || flight_number AND flight_number > 40; \
        INSERT INTO airplane_rotations (registration, rotation) SELECT 'Z-1', name FROM rotations WHERE name LIKE 'ZZ%'";
    let rest = "UPDATE legs SET rotation_id = r.id FROM rotations r WHERE r.name = carrier || flight_number";
    let swap = "UPDATE airplane_rotations SET registration = 'Z-2' WHERE registration = 'Z-1'";

    let writes = [
        messages("NEW", 150, "FRA0800 MUC0900\n"),
        Write::Merge(plan.to_owned()),
        Write::Sql(rest.to_owned()),
        messages("CON", 186, ""),
        Write::Sql(swap.to_owned()),
    ];
    client.run("SET application_name = bulk").await;
    for (number, write) in (0..).zip(writes) {
        assert_eq!(attempt(&client, write, number).await, None, "bulk write {number}");
    }
}

/// Returns the SQLSTATE of a write that fails. `slot` makes the name of its scenario unique.
async fn attempt(client: &TestClient, write: Write, slot: u64) -> Option<String> {
    let result = match write {
        Write::Sql(sql) => client.0.batch_execute(&sql).await,
        Write::Copy(target, input) => {
            client.copy(&format!("COPY {target} FROM STDIN"), &input).await.map(drop)
        }
        Write::Merge(sql) => {
            client.run(&format!("CALL create_scenario('s{slot}')")).await;
            client.run(&format!("SET rotabase.scenario = 's{slot}'")).await;
            let edited = client.0.batch_execute(&sql).await;
            client.run("RESET rotabase.scenario").await;
            edited.and(client.0.batch_execute(&format!("CALL merge_scenario('s{slot}')")).await)
        }
        Write::Undo => {
            // The bulk writer relies on its changes.
            let newest = "SELECT id FROM changes WHERE application <> 'bulk' ORDER BY changed_at DESC LIMIT 1";
            client.0.batch_execute(&format!("CALL undo('{}')", client.one(newest).await)).await
        }
    };

    let error = result.err()?;
    eprintln!("write {slot}: {}", error.as_db_error().unwrap());
    client.run("ROLLBACK").await;
    Some(error.code().unwrap().code().to_owned())
}

fn rotation_id(number: u64) -> String {
    format!("'00000000-0000-4000-8000-{number:012}'")
}

fn assign(airplane: u64, rotation: &str) -> String {
    format!(
        "INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('D-{airplane}', {rotation})"
    )
}

fn some_legs(random: &SplitMix) -> String {
    match random.below(3) {
        0 => format!("carrier = 'RB' AND flight_number = {}", 1 + random.below(FILED_FLIGHTS)),
        _ => format!("carrier IN ('XX', 'YY') AND flight_number % 40 = {}", random.below(40)),
    }
}

/// Returns a write to legs. `slot` numbers the legs that it may insert.
fn leg_write(random: &SplitMix, slot: u64) -> Write {
    let [one, other] = [(); 2].map(|()| rotation_id(random.below(ROTATIONS)));
    let some = some_legs(random);
    let reused = format!("'11111111-0000-4000-8000-{:012}'", random.below(3));
    Write::Sql(match random.below(15) {
        0 | 1 => insert_legs(slot * 4, slot * 4 + random.below(4)),
        2..=4 => format!("UPDATE legs SET rotation_id = {one} WHERE {some}"),
        5 => format!("UPDATE legs SET {DELAY} WHERE {some}"),
        6 => format!(
            "UPDATE legs SET flight_number = flight_number + 1, arrival_airport = 'HAM' WHERE {some} AND carrier <> 'RB'"
        ),
        7 => format!(
            "UPDATE legs SET rotation_id = CASE rotation_id WHEN {one} THEN {other}::uuid ELSE {one}::uuid END \
             WHERE rotation_id IN ({one}, {other})"
        ),
        8 => format!(
            "BEGIN; UPDATE legs SET rotation_id = NULL WHERE {some}; UPDATE legs SET {DELAY} WHERE {some}; \
             UPDATE legs SET rotation_id = {one} WHERE {some}; COMMIT"
        ),
        9 => format!("DELETE FROM legs WHERE {some} AND flight_number % 3 = 0"),
        10 => format!(
            "DELETE FROM rotations WHERE id = {one}; INSERT INTO rotations (id) VALUES ({one})"
        ),
        11 => format!("DELETE FROM legs WHERE id = {reused}"),
        // A deleted id returns in another flight, which is usually in another shard.
        12 => format!(
            "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
             VALUES ({reused}, 'YY', {}, '2026-01-01', 'FRA', 'MUC', '2026-01-01 10:00Z', '2026-01-01 11:00Z')",
            1 + random.below(999)
        ),
        _ => format!("UPDATE legs SET aircraft_type = '32{}' WHERE {some}", random.below(2)),
    })
}

/// Returns a write to assignments or filings, a merge or an undo.
fn other_write(random: &SplitMix) -> Write {
    let rotation = rotation_id(random.below(ROTATIONS));
    let [one, other] = [(); 2].map(|()| random.below(AIRPLANES));
    let swap = format!(
        "UPDATE airplane_rotations SET registration = CASE registration WHEN 'D-{one}' THEN 'D-{other}' ELSE 'D-{one}' END \
         WHERE registration IN ('D-{one}', 'D-{other}')"
    );
    let swap_and_edit = format!("{swap}; UPDATE legs SET {DELAY} WHERE rotation_id = {rotation}");
    let (flight, day) = (1 + random.below(FILED_FLIGHTS), 2 + random.below(3));
    let seats = 150 + random.below(3);

    match random.below(12) {
        0 | 1 => Write::Sql(swap),
        2 => Write::Sql(swap_and_edit),
        3 | 4 => Write::Sql(assign(one, &rotation)),
        5 => Write::Sql(format!(
            "DELETE FROM airplanes WHERE registration = 'D-{one}'; INSERT INTO airplanes (registration) VALUES ('D-{one}')"
        )),
        6 | 7 => Write::Copy("ssim", ssim_file(random)),
        8 => {
            let message = format!("ASM\nUTC\nCON\nRB{flight:03}/0{day}NOV26\nJ 320 Y.Y{seats}\n");
            Write::Copy("schedule_messages", message)
        }
        9 => Write::Merge(swap_and_edit),
        _ => Write::Undo,
    }
}

/// Returns a file with random times and seats.
fn ssim_file(random: &SplitMix) -> String {
    let period = ("02NOV26", "04NOV26");
    let record = |flight| {
        let flight = u32::try_from(flight).unwrap();
        let departure = flight * 120 + if random.below(4) == 0 { 5 } else { 0 };
        Record::daily(flight, period, (departure, departure + 60))
    };
    let records: Vec<_> = (1..=FILED_FLIGHTS).map(record).collect();
    let seats = format!("320Y{}", 150 + random.below(3));
    ssim::file("RB", period.0, period.1, &records).replace("320Y   ", &seats)
}
