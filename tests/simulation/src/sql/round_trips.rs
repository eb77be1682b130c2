//! Counts the sequential round trips of requests, between three nodes with one shard and at default settings.
//!
//! Every message takes the same time, which is longer than all other waits of a request together. The duration of a request
//! thus gives the number of messages that it has awaited in sequence.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::session::{OpenSession, SUPERUSER};
use crate::Simulation;
use crate::host::{Process, Role};

/// The time that a message takes.
const LATENCY: Duration = Duration::from_millis(40);

/// A pause after which all nodes have applied the previous write.
const PAUSE: Duration = Duration::from_millis(250);

/// The number of legs that the requests use.
const LEGS: usize = 5;

/// Statements, and their round trips on the leader and on a follower.
type Request = (Vec<String>, [u128; 2]);

fn leg_id(number: usize) -> String {
    format!("'00000000-0000-4000-8000-{number:012}'")
}

fn insert_leg(id: &str, flight: usize) -> String {
    format!(
        "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time) VALUES ({id}, 'RB', {flight}, \
         '2027-06-01', 'FRA', 'MUC', '2027-06-01 08:00Z', '2027-06-01 09:00Z')"
    )
}

/// Returns the requests of one session, in order. Its new legs have numbers from `first` on.
fn requests(first: usize) -> Vec<Request> {
    let delay = "UPDATE legs SET arrival_time = arrival_time + interval '1 minute'";
    let update = |leg| format!("{delay} WHERE id = {}", leg_id(leg));
    let query = format!("SELECT * FROM legs WHERE id = {}", leg_id(1));
    let (begin, commit) = (|| "BEGIN".to_owned(), || "COMMIT".to_owned());

    let single = [
        ("SELECT 1".to_owned(), [0, 0]),
        (query.clone(), [1, 1]),
        (insert_leg(&leg_id(first), first), [1, 2]),
        (insert_leg("DEFAULT", first + 1), [1, 2]),
        (update(1), [1, 2]),
        (begin(), [0, 0]),
        (query.clone(), [1, 1]),
        (format!("{query} FOR UPDATE"), [1, 1]),
        (update(1), [0, 0]),
        (update(2), [0, 1]),
        (update(2), [0, 0]),
        (format!("DELETE FROM legs WHERE id = {}", leg_id(first)), [0, 1]),
        (format!("{delay} WHERE flight_number = 3"), [1, 2]),
        (insert_leg(&leg_id(first + 2), first + 2), [0, 0]),
        (commit(), [1, 2]),
        (begin(), [0, 0]),
        (format!("{} RETURNING id", insert_leg("DEFAULT", first + 3)), [0, 0]),
        (commit(), [1, 2]),
        (begin(), [0, 0]),
        (update(1), [0, 1]),
        ("ROLLBACK".to_owned(), [0, 0]),
    ];
    let transaction = [begin()].into_iter().chain((1..=LEGS).map(update)).chain([commit()]);
    let single = single.into_iter().map(|(sql, trips)| (vec![sql], trips));
    single.chain([(transaction.collect(), [1, 7])]).collect()
}

/// Fails unless each request takes exactly its documented round trips.
pub(super) async fn check(simulation: &Simulation) -> Result<(), String> {
    let Simulation { world, conditions, .. } = simulation;
    let leads = |process: &Process| process.node.status()[0].leading;
    let mut members = world.processes(Role::Member);
    members.sort_by_key(|it| !leads(it));
    let sessions = [0, 1].map(|index| OpenSession::new(world, &members[index], SUPERUSER));

    let legs: Vec<_> = (1..=LEGS).map(|number| insert_leg(&leg_id(number), number)).collect();
    run(&sessions[0], &legs).await?;
    conditions.fix_latency(LATENCY);

    let mut wrong = Vec::new();
    for (index, node) in ["the leader", "a follower"].into_iter().enumerate() {
        for (statements, expected) in requests(10 * (index + 1)) {
            sleep(PAUSE).await;
            let began = Instant::now();
            run(&sessions[index], &statements).await?;

            let (duration, expected) = (began.elapsed(), expected[index]);
            let trips = (duration.as_millis() / LATENCY.as_millis()).div_ceil(2);
            if trips != expected {
                wrong.push(format!(
                    "{statements:?} on {node} took {trips} round trips ({duration:?}), not {expected}"
                ));
            }
        }
    }

    if !leads(&members[0]) {
        return Err("the leader has changed while round trips were counted".to_owned());
    }
    if wrong.is_empty() { Ok(()) } else { Err(wrong.join("\n    ")) }
}

async fn run(session: &OpenSession, statements: &[String]) -> Result<(), String> {
    for sql in statements {
        session.run(sql).await.map_err(|error| format!("`{sql}` got {error:?}"))?;
    }
    Ok(())
}
