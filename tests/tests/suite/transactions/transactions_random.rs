//! Runs random concurrent transactions and checks that the committed ones are serializable by the rows that they read
//! and wrote. It also checks for lost and dirty writes, and that sessions see their own writes.
//!
//! Each transaction records the version at which it first read an airport, and the last version that it wrote. These
//! give the edges of the serialization graph: the reader of a version follows its writer and precedes the writer of the
//! next version. A cycle means that the history is not serializable.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_tests::client::{TestClient, cells, state};
use rotabase_tests::schedule::{leg, uuid};
use rotabase_tests::server::Server;

const CLIENTS: u64 = 6;
const ROUNDS: u64 = 40;
const AIRPORTS: [&str; 3] = ["AAA", "BBB", "CCC"];
const ROTATIONS: u64 = 3;
const LEGS: u64 = 6;

/// A deterministic pseudo-random number generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// A transaction's accesses to one airport.
#[derive(Clone, Copy, Debug, Default)]
struct Touched {
    /// The first version that it read, before any write.
    read: Option<i64>,
    /// The last version that it wrote.
    written: Option<i64>,
}

/// A transaction's accesses, by airport code.
type Touches = BTreeMap<String, Touched>;

/// An open transaction.
struct Transaction<'a> {
    talk: &'a TestClient,
    touches: Touches,
    /// Whether two reads of one airport returned different versions. If so, it must not commit a write.
    torn: bool,
}

/// Runs a query and returns its rows or the SQLSTATE.
async fn rows(talk: &TestClient, sql: &str) -> Result<Vec<Vec<String>>, String> {
    cells(&talk.0, sql, "").await.map_err(|error| state::<()>(Err(error)))
}

impl Transaction<'_> {
    fn saw(&mut self, name: &str, version: i64) {
        let touched = self.touches.entry(name.to_owned()).or_default();
        match touched.written {
            Some(written) => {
                assert_eq!(version, written, "{name}: a transaction sees its own writes");
            }
            None => {
                self.torn |= touched.read.is_some_and(|read| read != version);
                touched.read.get_or_insert(version);
            }
        }
    }

    fn wrote(&mut self, name: &str, version: i64) {
        self.touches.entry(name.to_owned()).or_default().written = Some(version);
    }

    async fn version(&mut self, sql: &str) -> Result<i64, String> {
        Ok(rows(self.talk, sql).await?[0][0].parse().unwrap())
    }

    async fn read_airport(&mut self, code: &str) -> Result<(), String> {
        let sql = format!("SELECT version FROM airports WHERE code = '{code}'");
        let version = self.version(&sql).await?;
        self.saw(code, version);
        Ok(())
    }

    async fn write_airport(&mut self, code: &str, minutes: u64) -> Result<(), String> {
        self.read_airport(code).await?;
        let sql = format!(
            "UPDATE airports SET minimum_ground_time = interval '{minutes} minutes' WHERE code = '{code}' RETURNING version"
        );
        let version = self.version(&sql).await?;
        self.wrote(code, version);
        let seen = format!(
            "SELECT extract(epoch FROM minimum_ground_time)::int8 FROM airports WHERE code = '{code}'"
        );
        assert_eq!(
            self.version(&seen).await?,
            i64::try_from(minutes * 60).unwrap(),
            "its own write"
        );
        Ok(())
    }

    /// Reads a rotation without recording its version, which also changes when unrelated legs move.
    async fn read_rotation(&mut self, id: &str) -> Result<(), String> {
        rows(self.talk, &format!("SELECT * FROM rotations WHERE id = '{id}'")).await.map(|_| ())
    }

    /// Moves a leg to the rotation `to`, if it is currently in another rotation.
    async fn move_leg(&mut self, number: u64, to: &str) -> Result<(), String> {
        let sql = format!("SELECT rotation_id FROM legs WHERE flight_number = {number}");
        let found = rows(self.talk, &sql).await?;
        let Some(from) = found.first().map(|row| row[0].clone()) else { return Ok(()) };
        if from == to || from.is_empty() {
            return Ok(());
        }
        self.read_rotation(&from).await?;
        self.read_rotation(to).await?;
        let sql = format!(
            "UPDATE legs SET rotation_id = '{to}' WHERE flight_number = {number} AND rotation_id = '{from}' RETURNING id"
        );
        if !rows(self.talk, &sql).await?.is_empty() {
            let sql = format!("SELECT rotation_id FROM legs WHERE flight_number = {number}");
            assert_eq!(rows(self.talk, &sql).await?, [[to]], "its own write");
        }
        Ok(())
    }

    async fn step(&mut self, random: &mut Random, unique: u64) -> Result<(), String> {
        let airport = AIRPORTS[usize::try_from(random.below(3)).unwrap()];
        match random.below(4) {
            0 => self.read_airport(airport).await,
            1 => self.write_airport(airport, unique).await,
            2 => self.read_rotation(&uuid(random.below(ROTATIONS))).await,
            _ => self.move_leg(1 + random.below(LEGS), &uuid(random.below(ROTATIONS))).await,
        }
    }

    /// Runs a few random steps, and sometimes one that is rolled back to a savepoint.
    async fn steps(&mut self, random: &mut Random, unique: u64) -> Result<(), String> {
        for _ in 0..=random.below(3) {
            self.step(random, unique).await?;
        }
        if random.below(3) == 0 {
            rows(self.talk, "SAVEPOINT s").await?;
            let before = self.touches.clone();
            self.step(random, unique + 1).await?;
            rows(self.talk, "ROLLBACK TO s").await?;
            // Reads survive the rollback to a savepoint, but writes do not.
            let reads = std::mem::replace(&mut self.touches, before);
            for (name, touched) in reads {
                if let Some(read) = touched.read {
                    self.touches.entry(name).or_default().read.get_or_insert(read);
                }
            }
            self.step(random, unique + 2).await?;
        }
        Ok(())
    }
}

/// Runs one client's transactions and returns the accesses of those that committed a write.
async fn client(talk: TestClient, own: u64) -> Vec<Touches> {
    let mut random = Random(own * 7919 + 17);
    let mut committed = Vec::new();
    for round in 0..ROUNDS {
        let level = if random.below(2) == 0 { "REPEATABLE READ" } else { "SERIALIZABLE" };
        talk.run(&format!("BEGIN ISOLATION LEVEL {level}")).await;
        let mut transaction = Transaction { talk: &talk, touches: Touches::new(), torn: false };
        let unique = (own * ROUNDS + round) * 3 + 1;
        let mut ended = transaction.steps(&mut random, unique).await;
        if ended.is_ok() && random.below(8) > 0 {
            ended = rows(&talk, "COMMIT").await.map(|_| ());
            let Transaction { touches, torn, .. } = transaction;
            let writes = touches.values().any(|it| it.written.is_some());
            if ended.is_ok() && writes {
                assert!(!torn, "two versions of one airport were read: {touches:?}");
                for (name, touched) in &touches {
                    let Some(written) = touched.written else { continue };
                    let now = talk
                        .one(&format!("SELECT version FROM airports WHERE code = '{name}'"))
                        .await;
                    assert!(
                        now.parse::<i64>().unwrap() >= written,
                        "a session sees its own writes"
                    );
                }
                committed.push(touches);
            }
            if let Err(state) = &ended {
                assert_eq!(state, "40001");
            }
            continue;
        }
        if let Err(state) = &ended {
            assert_eq!(state, "40001", "only conflicts reject these statements");
        }
        talk.run("ROLLBACK").await;
    }
    committed
}

/// Returns the nodes on or after a cycle, by repeatedly removing nodes without incoming edges.
fn cyclic(count: usize, edges: &BTreeSet<(usize, usize)>) -> Vec<usize> {
    let mut left: BTreeSet<usize> = (0..count).collect();
    loop {
        let reached: BTreeSet<usize> = edges
            .iter()
            .filter(|(from, to)| left.contains(from) && left.contains(to))
            .map(|(_, to)| *to)
            .collect();
        let before = left.len();
        left.retain(|it| reached.contains(it));
        if left.len() == before {
            return left.into_iter().collect();
        }
    }
}

/// Checks the committed transactions against the initial and final versions.
fn check(committed: &[Touches], first: &BTreeMap<String, i64>, last: &BTreeMap<String, i64>) {
    let mut writers: BTreeMap<(&str, i64), usize> = BTreeMap::new();
    for (number, touches) in committed.iter().enumerate() {
        for (name, touched) in touches {
            let Some(written) = touched.written else { continue };
            let read = touched.read.expect("read before it was written");
            assert!(written > read, "{name}: {touched:?}");
            for version in read + 1..=written {
                let other = writers.insert((name, version), number);
                assert_eq!(other, None, "{name} got version {version} twice: a write was lost");
            }
        }
    }
    for (name, last) in last {
        for version in first[name] + 1..=*last {
            assert!(
                writers.contains_key(&(name.as_str(), version)),
                "no client wrote {name} {version}"
            );
        }
        let beyond = writers.keys().filter(|(of, version)| of == name && version > last).count();
        assert_eq!(beyond, 0, "a write to {name} is not there");
    }
    let mut edges = BTreeSet::new();
    for (number, touches) in committed.iter().enumerate() {
        for (name, touched) in touches {
            let Some(read) = touched.read else { continue };
            for (version, before) in [(read, true), (read + 1, false)] {
                if let Some(writer) = writers.get(&(name.as_str(), version))
                    && *writer != number
                {
                    edges.insert(if before { (*writer, number) } else { (number, *writer) });
                }
            }
        }
    }
    let cycle = cyclic(committed.len(), &edges);
    let shown: Vec<_> = cycle.iter().map(|number| (number, &committed[*number])).collect();
    assert!(cycle.is_empty(), "no order explains these: {shown:#?}");
}

async fn versions(talk: &TestClient) -> BTreeMap<String, i64> {
    let rows = rows(talk, "SELECT code, version FROM airports").await.unwrap();
    rows.into_iter().map(|row| (row[0].clone(), row[1].parse().unwrap())).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn committed_transactions_are_serializable() {
    let server = Server::start_sharded();
    let talk = TestClient::to(&server).await;
    talk.run("SET rotabase.consistency = 'strong'").await;
    for code in AIRPORTS {
        talk.run(&format!("INSERT INTO airports (code) VALUES ('{code}')")).await;
    }
    for number in 0..ROTATIONS {
        talk.run(&format!("INSERT INTO rotations (id) VALUES ('{}')", uuid(number))).await;
    }
    for number in 1..=LEGS {
        let hour = usize::try_from(number).unwrap();
        talk.run(&leg(Some(&uuid(number % ROTATIONS)), hour, 2 * hour, "FRA", "MUC")).await;
    }
    let first = versions(&talk).await;
    let mut clients = Vec::new();
    for own in 0..CLIENTS {
        clients.push(tokio::spawn(client(TestClient::to(&server).await, own)));
    }
    let mut committed = Vec::new();
    for client in clients {
        committed.extend(client.await.unwrap());
    }
    let last = versions(&talk).await;
    check(&committed, &first, &last);
    assert!(committed.len() > 20, "{} transactions committed", committed.len());
    assert_eq!(
        talk.one("SELECT count(*), count(rotation_id) FROM legs").await,
        format!("{LEGS}|{LEGS}")
    );
    assert_eq!(talk.one("SELECT sum(legs) FROM rotations").await, LEGS.to_string());
}

#[test]
fn the_checker_finds_write_skew_and_lost_writes() {
    let touched = |read, written| Touched { read: Some(read), written };
    let state = |version| BTreeMap::from([("x".to_owned(), version), ("y".to_owned(), version)]);
    let skew = [
        Touches::from([("x".to_owned(), touched(1, None)), ("y".to_owned(), touched(1, Some(2)))]),
        Touches::from([("y".to_owned(), touched(1, None)), ("x".to_owned(), touched(1, Some(2)))]),
    ];
    assert!(std::panic::catch_unwind(|| check(&skew, &state(1), &state(2))).is_err());
    let lost = [
        Touches::from([("x".to_owned(), touched(1, Some(2)))]),
        Touches::from([("x".to_owned(), touched(1, Some(2)))]),
    ];
    assert!(std::panic::catch_unwind(|| check(&lost, &state(1), &state(2))).is_err());
    let fine = [
        Touches::from([
            ("x".to_owned(), touched(1, Some(2))),
            ("y".to_owned(), touched(1, Some(2))),
        ]),
        Touches::from([("x".to_owned(), touched(2, None)), ("y".to_owned(), touched(2, Some(3)))]),
    ];
    let last = BTreeMap::from([("x".to_owned(), 2), ("y".to_owned(), 3)]);
    check(&fine, &state(1), &last);
}
