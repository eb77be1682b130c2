//! Runs all backup commands in a seeded random order against a storage that injects delays and errors.
//!
//! After every step, each database must start with all its events, and each backup must restore. Set
//! `BACKUP_ORDER_SEED` to run another order.

use std::collections::BTreeMap;

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::faulty_s3::{LOCATION, Treatment};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::{Site, WITH_ARCHIVE, insert, rotations};

#[derive(Clone, Copy, Debug)]
enum Step {
    Backup,
    Follow,
    Keep,
    Archive,
    Restore,
    Recover,
    Promote,
}

struct Database {
    data: String,
    events: u64,
    /// The cluster ID, once the database has a backup.
    id: Option<String>,
}

struct Model {
    site: Site,
    random: SplitMix,
    databases: Vec<Database>,
    /// The number of events in each backup, by cluster ID.
    backups: BTreeMap<String, u64>,
}

impl Model {
    /// Starts a database and adds an event.
    fn write(&mut self, index: usize) -> Server {
        let database = &mut self.databases[index];
        let server = self.site.start(&database.data, &WITH_ARCHIVE);
        database.events += 1;
        insert(&server, database.events);
        server
    }

    /// Records that the backup of a database holds all its events.
    fn record_backup(&mut self, index: usize) {
        let database = &mut self.databases[index];
        let new = self.site.s3.manifests().into_keys().find(|id| !self.backups.contains_key(id));
        let id = database.id.get_or_insert_with(|| new.expect("a new backup"));
        self.backups.insert(id.clone(), database.events);
    }

    fn execute(&mut self, step: Step) {
        let index = self.random.index(self.databases.len());
        let (data, new) =
            (self.databases[index].data.clone(), format!("d{}", self.databases.len()));
        match step {
            Step::Backup => {
                let server = self.write(index);
                self.site.back_up(&server);
                self.record_backup(index);
            }
            Step::Follow => self.follow(index),
            Step::Keep => drop(self.site.keep(&[]).expect_success()),
            Step::Archive => {
                drop(self.write(index));
                drop(self.site.archive(&data, &WITH_ARCHIVE));
                self.record_backup(index);
            }
            Step::Restore => {
                let (id, events) =
                    self.backups.iter().nth(self.random.index(self.backups.len())).unwrap();
                let restore = ["restore", "--from", LOCATION, "--database", id, "--data", &new];
                self.site.run(&restore).expect_success();
                self.databases.push(Database { data: new, events: *events, id: None });
            }
            Step::Recover => {
                let peer = format!("127.0.0.1:{}", free_port());
                rotations(
                    &self.site.start(&data, &[&WITH_ARCHIVE[..], &["--peer", &peer]].concat()),
                );
                let recover = ["recover", "--data", &data, "--yes"];
                self.site
                    .run_with(&recover, &[("ROTABASE_LOG_ARCHIVE", LOCATION)])
                    .expect_success();
                self.databases[index].id = None;
            }
            Step::Promote => {
                let (server, events) = (self.write(index), self.databases[index].events);
                let mut replica = self.site.start(&new, &["--replica-of", &server.address()]);
                eventually("the replica catches up", || {
                    (rotations(&replica) == events).then_some(()).ok_or_else(|| replica.log())
                });
                replica.terminate();
                self.site.run(&["promote", "--data", &new, "--yes"]).expect_success();
                self.databases.push(Database { data: new, events, id: None });
            }
        }
    }

    /// Prunes repeatedly until a follower has saved a new event.
    fn follow(&mut self, index: usize) {
        let (server, database) = (self.write(index), &self.databases[index]);
        let saved = database.id.as_ref().map_or(0, |id| self.backups[id]);
        let expected = self.site.saved_events() + database.events - saved;
        self.site.follow(&server.conninfo()).wait_until("the follower catches up", |_| {
            self.site.keep(&[]).expect_success();
            self.site.saved_events() == expected
        });
        self.record_backup(index);
    }

    fn check(&self) {
        for Database { data, events, .. } in &self.databases {
            assert_eq!(rotations(&self.site.start(data, &WITH_ARCHIVE)), *events, "{data}");
        }
        for (id, events) in &self.backups {
            assert_eq!(self.site.restored_rotations(&["--database", id]), *events, "{id}");
        }
    }
}

fn run(seed: u64) {
    let (site, faults) = (Site::new(), SplitMix::new(seed));
    site.s3.set_hook(move |_| {
        std::thread::sleep(faults.milliseconds(0, 10));
        match faults.below(20) {
            0 => Treatment::Reject,
            1 => Treatment::LoseResponse,
            _ => Treatment::Serve,
        }
    });
    drop(site.create("d0", &[]));
    let databases = vec![Database { data: "d0".to_owned(), events: 1, id: None }];
    let mut model =
        Model { site, random: SplitMix::new(seed), databases, backups: BTreeMap::new() };
    model.execute(Step::Backup);
    let mut steps = vec![
        Step::Backup,
        Step::Follow,
        Step::Keep,
        Step::Archive,
        Step::Restore,
        Step::Recover,
        Step::Promote,
    ];
    while !steps.is_empty() {
        let step = steps.swap_remove(model.random.index(steps.len()));
        {
            println!("seed {seed}: {step:?}");
        }
        model.execute(step);
        model.check();
    }
}

#[test]
#[ignore = "slow"]
fn no_order_of_commands_loses_data() {
    run(std::env::var("BACKUP_ORDER_SEED").map_or(1, |seed| seed.parse().unwrap()));
}

#[test]
#[ignore = "slow"]
fn no_order_of_commands_loses_data_with_a_second_seed() {
    run(2);
}
