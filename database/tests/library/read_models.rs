//! Read models: the batches of `Database::project`, and the example under crashes and after a restore.

#[expect(dead_code, reason = "the tests do not call the example's `main`")]
#[path = "../../examples/read_model.rs"]
mod example;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use rotabase_database::internal::backup::{
    Backup, Location, RestoreOptions, RestoreTarget, restore_with_shards, take_offline,
};
use rotabase_database::{Database, DatabaseConfig, Error, Event, ReadModel, SqlState};
use tokio::time::{sleep, timeout};

use self::example::count_events;
use crate::{ADD_AIRPORT, DEADLINE};

type Counts = BTreeMap<String, i64>;

/// Makes the test of crashes run as the process that it kills, in this directory.
const CHILD_DIRECTORY: &str = "READ_MODEL_DIRECTORY";

async fn open(directory: &Path) -> Database {
    let config = DatabaseConfig { shards: Some(3), ..DatabaseConfig::new(directory) };
    Database::open_with(config).await.unwrap()
}

async fn add_rotations(db: &Database, count: i32) {
    let insert = "INSERT INTO rotations (name) \
                  SELECT gen_random_uuid()::text FROM generate_series(1, $1::int4)";
    db.connect().unwrap().execute(insert, &[&count]).await.unwrap();
}

fn stored_counts(file: &Path) -> Counts {
    let Ok(json) = std::fs::read(file) else { return Counts::new() };
    serde_json::from_slice::<(String, Counts)>(&json).unwrap().1
}

/// Waits until the file has `events` events or more.
async fn until_counted(file: &Path, events: i64) {
    let waiting = async {
        while stored_counts(file).values().sum::<i64>() < events {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(DEADLINE, waiting).await.expect("the model advances");
}

/// Runs the example until it has as many events as the database, and compares its counts with those of a query.
async fn assert_example_catches_up(db: &Database, file: &Path) {
    let query = "SELECT event_type, count(*) FROM events GROUP BY 1";
    let rows = db.connect().unwrap().query(query, &[]).await.unwrap();
    let expected: Counts = rows.iter().map(|row| (row.get(0), row.get(1))).collect();

    tokio::select! {
        result = count_events(db, file.to_owned()) => panic!("{result:?}"),
        () = until_counted(file, expected.values().sum()) => {}
    }
    assert_eq!(stored_counts(file), expected);
}

#[tokio::test]
async fn example_counts_each_event_once_although_it_is_killed() {
    if let Some(directory) = std::env::var_os(CHILD_DIRECTORY) {
        let db = open(&Path::new(&directory).join("data")).await;
        let writing = async {
            loop {
                add_rotations(&db, 7).await;
            }
        };
        let counting = count_events(&db, Path::new(&directory).join("counts.json"));
        let ended = timeout(DEADLINE, futures::future::join(writing, counting)).await;
        return assert!(ended.is_err());
    }

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("counts.json");
    for _ in 0..3 {
        let before: i64 = stored_counts(&file).values().sum();
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.arg("example_counts_each_event_once_although_it_is_killed");
        command.env(CHILD_DIRECTORY, directory.path()).stdout(Stdio::null());
        let mut child = command.spawn().unwrap();

        until_counted(&file, before + 30).await;
        child.kill().unwrap();
        child.wait().unwrap();
    }

    let db = open(&directory.path().join("data")).await;
    db.connect().unwrap().execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    assert_example_catches_up(&db, &file).await;
}

#[tokio::test]
async fn example_keeps_its_file_after_a_restore_and_rebuilds_in_a_new_one() {
    let directory = tempfile::tempdir().unwrap();
    let [old, backup, data, file, new_file] =
        ["old", "backup", "new", "old.json", "new.json"].map(|it| directory.path().join(it));
    let db = open(&old).await;
    add_rotations(&db, 5).await;
    db.close().await;
    let location = Location::open(backup.to_str().unwrap(), Vec::new()).unwrap();
    take_offline(&old, None, &location).await.unwrap();

    let db = open(&old).await;
    add_rotations(&db, 20).await;
    assert_example_catches_up(&db, &file).await;
    let kept = std::fs::read(&file).unwrap();

    let DatabaseConfig { clock, random, .. } = DatabaseConfig::new(&data);
    let options = RestoreOptions { wanted: RestoreTarget::default(), data, clock, random };
    let backup = Backup::open(location, None).await.unwrap();
    restore_with_shards(&backup, &options, 3, |_| ()).await.unwrap();
    let restored = open(&options.data).await;
    add_rotations(&restored, 40).await;

    let error = count_events(&restored, file.clone()).await.unwrap_err();
    assert_eq!(error.state, SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE);
    assert_eq!(std::fs::read(&file).unwrap(), kept);
    assert_example_catches_up(&restored, &new_file).await;
}

#[tokio::test]
async fn two_feeders_of_the_example_count_each_event_once() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("counts.json");
    let db = open(&directory.path().join("data")).await;

    let writing = async {
        for round in 1..=5 {
            add_rotations(&db, 4).await;
            until_counted(&file, 4 * round).await;
        }
        assert_example_catches_up(&db, &file).await;
    };
    tokio::select! {
        result = count_events(&db, file.clone()) => panic!("{result:?}"),
        result = count_events(&db, file.clone()) => panic!("{result:?}"),
        () = writing => {}
    }
}

#[tokio::test]
async fn model_that_stores_no_token_fails() {
    struct Forgetful;

    impl ReadModel for Forgetful {
        type Error = Error;

        async fn position(&mut self) -> Result<Option<String>, Error> {
            Ok(None)
        }

        async fn apply(&mut self, _: &[Event], _: &str, _: Option<&str>) -> Result<(), Error> {
            Ok(())
        }
    }

    let db = Database::temporary().await.unwrap();
    let error = timeout(DEADLINE, db.project(&mut Forgetful)).await.unwrap().unwrap_err();
    assert_eq!(error.state, SqlState::NO_DATA_FOUND);
}

/// A model that stores one batch, and then fails.
#[derive(Default)]
struct OneBatch {
    token: Option<String>,
    events: Vec<(i32, i64)>,
}

#[derive(Debug, PartialEq)]
enum Stopped {
    Applied(usize),
    Database(SqlState),
}

impl From<Error> for Stopped {
    fn from(error: Error) -> Self {
        Self::Database(error.state)
    }
}

impl ReadModel for OneBatch {
    type Error = Stopped;

    async fn position(&mut self) -> Result<Option<String>, Stopped> {
        Ok(self.token.clone())
    }

    async fn apply(
        &mut self,
        events: &[Event],
        position: &str,
        previous: Option<&str>,
    ) -> Result<(), Stopped> {
        assert_eq!(self.token.as_deref(), previous);
        assert_ne!(self.token.as_deref(), Some(position));
        self.token = Some(position.to_owned());
        self.events.extend(events.iter().map(|event| (event.shard, event.position)));
        Err(Stopped::Applied(events.len()))
    }
}

#[tokio::test]
async fn batches_are_bounded_and_resume_after_their_tokens() {
    let db = Database::temporary().await.unwrap();
    for _ in 0..21 {
        add_rotations(&db, 100).await;
    }

    let mut model = OneBatch::default();
    while model.events.len() < 2100 {
        let stopped = timeout(DEADLINE, db.project(&mut model)).await.unwrap().unwrap_err();
        assert!(matches!(stopped, Stopped::Applied(0..=1000)), "{stopped:?}");
    }
    assert!(model.events.len() == 2100 && model.events.is_sorted_by(|a, b| a < b));

    // A model's future can move to another thread.
    let projecting = db.clone();
    let task = tokio::spawn(async move {
        loop {
            let stopped = projecting.project(&mut model).await.unwrap_err();
            if stopped != Stopped::Applied(0) {
                return stopped;
            }
        }
    });
    sleep(Duration::from_millis(100)).await;
    db.close().await;
    assert_eq!(task.await.unwrap(), Stopped::Database(SqlState::ADMIN_SHUTDOWN));
}
