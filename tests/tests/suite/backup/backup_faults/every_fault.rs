//! The property test of backups, archives and data directories. It damages each file in each way, and interrupts each
//! command at each storage operation. Every command must then give the right data, or fail and name the file and a
//! remedy. A quick run takes a sample of the cases. `FAULT_CASES` selects those whose names contain one of its
//! comma-separated texts.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::Command;

use rotabase_test_size::sized;
use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::files::{contents, copy_directory};
use rotabase_tests::interruption::{Interrupter, KILL, TERMINATE};
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, ProgramOutput};

use super::{INSERT_MANY, Site, stop, text};

/// Reads the projections, the whole log and the catalog.
const STATE: &str = "SET statement_timeout = '20s';
    SELECT count(*), md5(string_agg(name, '' ORDER BY name)) FROM rotations;
    SELECT count(*), md5(string_agg(payload::text, '' ORDER BY payload::text)) FROM events;
    SELECT string_agg(rolname, ',' ORDER BY rolname) FROM pg_roles; TABLE stage;";

/// More storage operations than any command has.
const OPERATIONS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug)]
enum Damage {
    Delete,
    Shorten,
    Corrupt,
    Revert,
}

/// A database that went through three stages. Its backup and its archive end with the second.
///
/// The directory `older` has the files of the first stage, and `pristine` the final ones. Each case uses a copy, `work`.
struct Fixture {
    site: Site,
    /// The result of [`STATE`] after each stage.
    states: Vec<String>,
    /// A server with the final state.
    source: Server,
}

impl Fixture {
    fn new() -> Self {
        let (site, mut states) = (Site::new(), Vec::new());
        let mut server = site.create("work/plan", &[]);
        fs::write(site.path("work/plan/rotabase.toml"), "log_archive = \"archive\"\n").unwrap();
        server.run(&format!("{INSERT_MANY} CREATE ROLE r0;"));

        for stage in 0..3 {
            server.run(&format!(
                "INSERT INTO rotations (name) SELECT 's{stage}' || generate_series(1, 8);
                DROP ROLE r{stage}; CREATE ROLE r{} LOGIN PASSWORD 'secret';
                CREATE OR REPLACE VIEW stage AS SELECT {stage} AS number, '{}' AS filler;",
                stage + 1,
                "x".repeat(1000)
            ));
            states.push(server.run(STATE));
            if stage < 2 {
                site.run(&["backup", "--from", &server.conninfo(), "--to", "work/backup"])
                    .expect_success();
                stop(server);
                stop(site.archive("work/plan", &[]));
                if stage == 0 {
                    copy_directory(&site.path("work"), &site.path("older"));
                }
                server = site.start("work/plan", &[]);
            }
        }
        stop(server);

        copy_directory(&site.path("work/plan"), &site.path("source"));
        let source = site.start("source", &[]);
        stop(site.start("work/replica", &["--replica-of", &source.address()]));
        copy_directory(&site.path("work/plan"), &site.path("work/member"));
        stop(site.start("work/member", &["--peer", &format!("127.0.0.1:{}", free_port())]));
        copy_directory(&site.path("work"), &site.path("pristine"));
        Self { site, states, source }
    }

    /// Prepares a command that runs in `work`. Replaces `SOURCE` with the server's connection string.
    fn program(&self, line: &str) -> Command {
        let mut program = self.site.s3.rotabase();
        program.current_dir(self.site.path("work")).env("TMPDIR", self.site.path("work"));
        program
            .args(line.split_whitespace().map(|it| it.replace("SOURCE", &self.source.conninfo())));
        program
    }

    fn run(&self, line: &str) -> ProgramOutput {
        tool::run(&mut self.program(line), "")
    }

    /// Runs a case on new copies of the files, and returns its name if it fails.
    fn failure(&self, name: String, case: impl FnOnce()) -> Option<String> {
        println!("case: {name}");
        copy_directory(&self.site.path("pristine"), &self.site.path("work"));
        catch_unwind(AssertUnwindSafe(case)).is_err().then_some(name)
    }

    /// Starts a server, and returns the stage that it shows or its error. Other data, or an invisible write, panics.
    fn served_stage(&self, data: &str, arguments: &[&str]) -> Result<usize, String> {
        let server = self.site.try_start(&format!("work/{data}"), arguments)?;
        let state = output(server.psql(STATE))?;
        let stage = self.states.iter().position(|it| *it == state);

        let write = "INSERT INTO airports (code) VALUES ('FRA'), ('MUC'), ('HAM'); SELECT count(*) FROM airports;";
        assert!(output(server.psql(write))?.ends_with("\n3\n"), "a write is invisible");
        Ok(stage.unwrap_or_else(|| panic!("wrong data: {state:.200}")))
    }

    /// Restores a location, and returns the stage of the result or the error.
    fn restored_stage(&self, from: &str) -> Result<usize, String> {
        let _ = fs::remove_dir_all(self.site.path("work/restored"));
        output(self.run(&format!("restore --data restored --from {from}")))?;
        Ok(self.served_stage("restored", &[]).unwrap())
    }

    /// Checks the commands that read a location with a damaged file.
    fn check_location(&self, location: &str, file: &Path) {
        let verified = output(self.run(&format!("backup --verify --to {location}")));
        let restored = self.restored_stage(location);
        assert_eq!(verified.is_ok(), restored.is_ok(), "{verified:?} {restored:?}");
        assert_right(verified.map(|_| 1), 1, file);
        assert_right(restored, 1, file);

        self.run(&format!("backup --keep 0 --to {location}"));
        let salvaged = self.restored_stage(&format!("{location} --salvage"));
        match text(file) {
            name if name.contains("/0000000001-") => assert_explained(&salvaged.unwrap_err(), file),
            name => assert_eq!(salvaged, Ok(usize::from(!name.contains(".rows")))),
        }
    }

    fn check_damaged(&self, file: &Path) {
        if file.starts_with("backup") {
            self.check_location("backup", file);
            self.run("backup --from SOURCE --to backup").expect_success();
            assert_eq!(self.restored_stage("backup"), Ok(2));
            return;
        }

        let (plan, damaged) = (self.site.path("work/plan"), self.site.path("work/damaged"));
        if file.starts_with("plan/archive") {
            self.check_location("plan/archive", file);
            self.site.start("work/plan", &[]).run("TABLE rotations;");
        }
        copy_directory(&plan, &damaged);
        let verified = output(self.run("verify --data plan"));
        let after = contents(&plan);
        let has_changed =
            contents(&damaged).iter().any(|(name, bytes)| after.get(name) != Some(bytes));

        copy_directory(&damaged, &plan);
        let served = self.served_stage("plan", &[]);
        assert!(served.is_ok() || verified.is_err(), "verify misses {served:?}");
        assert_right(served, 2, file);
        assert_right(verified.map(|_| 2), 2, file);

        copy_directory(&damaged, &plan);
        let saved = output(self.run("backup --data plan --to rescue"));
        assert_right(saved.map(|_| self.restored_stage("rescue").unwrap()), 2, file);

        copy_directory(&damaged, &plan);
        let rebuilt =
            output(self.run("rebuild --data plan")).and_then(|_| self.served_stage("plan", &[]));
        assert!(rebuilt.is_ok() || !file.starts_with("plan/projections"), "{rebuilt:?}");
        assert_right(rebuilt, 2, file);
        assert!(!has_changed, "verify has changed a file");
    }

    /// Returns the cases of damage that fail.
    fn damage_each_file(&self) -> Vec<String> {
        let older = contents(&self.site.path("older"));
        let mut cases = Vec::new();
        for (file, bytes) in contents(&self.site.path("pristine")) {
            if file.starts_with("member")
                || file.starts_with("replica")
                || file.ends_with("rotabase.toml")
            {
                continue;
            }
            let mut corrupt = bytes.clone();
            if let Some(byte) = corrupt.get_mut(bytes.len() / 2) {
                *byte ^= 1;
            }

            let versions = [
                (Damage::Delete, None),
                (Damage::Shorten, Some(bytes[..bytes.len() / 2].to_vec())),
                (Damage::Corrupt, Some(corrupt)),
                (Damage::Revert, Some(older.get(&file).unwrap_or(&bytes).clone())),
            ];
            let changed = versions.into_iter().filter(|(_, it)| it.as_ref() != Some(&bytes));
            cases.extend(changed.map(|(damage, version)| (file.clone(), damage, version)));
        }

        let failed =
            cases.into_iter().step_by(sized(29, 1)).filter_map(|(file, damage, version)| {
                let name = selected(format!("{damage:?} {}", file.display()))?;
                self.failure(name, || {
                    let path = self.site.path("work").join(&file);
                    version
                        .map_or_else(|| fs::remove_file(&path), |it| fs::write(&path, it))
                        .unwrap();
                    self.check_damaged(&file);
                })
            });
        failed.collect()
    }

    /// Checks the state after the command `line` was interrupted, and that a repetition completes it.
    fn check_interrupted(&self, line: &str, has_succeeded: bool) {
        let target = line.rsplit(' ').next().unwrap();
        if line.starts_with("backup") {
            match self.restored_stage(target) {
                Ok(stage) => assert!(
                    stage == 2 || (stage == 1 && !has_succeeded),
                    "status 0 at stage {stage}"
                ),
                Err(error) => assert!(!has_succeeded && target != "backup", "{error}"),
            }

            // The backup of a stopped node needs a new location.
            let (source, target) = if line.contains("--data") {
                ("--data plan", "other")
            } else {
                ("--from SOURCE", target)
            };
            self.run(&format!("backup {source} --to {target}")).expect_success();
            assert_eq!(self.restored_stage(target), Ok(2));
            return;
        }

        // A command that was killed after its last change rejects the repetition.
        if let Err(error) = output(self.run(line)) {
            assert!(
                error.contains("already a single-node") || error.contains("not empty"),
                "{error}"
            );
        }
        let peer = ["--peer", &format!("127.0.0.1:{}", free_port())];
        let arguments = if target == "member" { &peer[..] } else { &[] };
        assert_eq!(
            self.served_stage(target, arguments),
            Ok(if target == "restored" { 1 } else { 2 })
        );
    }

    /// Runs a server until it has archived its log, or is killed.
    fn check_archiver(&self, program: Command, interrupter: &Interrupter) {
        let (data, arguments) = (self.site.path("work/plan"), ["--set", "log_keep=0 days"]);
        if let Ok(server) = Server::try_launch(program, "127.0.0.1", 0, &data, &arguments) {
            eventually("the archiver ends", || {
                let has_ended =
                    interrupter.has_fired() || server.log().contains("moved log entries");
                has_ended.then_some(()).ok_or_else(|| server.log())
            });
        }
        assert!(self.restored_stage("plan/archive").unwrap() >= 1);
        assert_eq!(self.served_stage("plan", &[]), Ok(2));
    }

    /// Returns the interruptions that fail.
    fn interrupt_each_command(&self) -> Vec<String> {
        let (interrupter, mut failed) = (Interrupter::build(), Vec::new());
        for (line, signal) in [
            ("backup --from SOURCE --to backup", TERMINATE),
            ("backup --from SOURCE --keep 0 --to backup", KILL),
            ("backup --from SOURCE --to new", KILL),
            ("backup --from SOURCE --to broken", KILL),
            ("backup --data plan --to new", KILL),
            ("restore --from backup --data restored", KILL),
            ("rebuild --data plan", KILL),
            ("verify --data plan", KILL),
            ("recover --yes --data member", KILL),
            ("promote --yes --data replica", KILL),
            // The archiver of a server
            ("", KILL),
        ] {
            // A quick run takes one early operation of a backup, or a later one of the longer commands.
            let first = sized(if line.starts_with("backup") { 1 } else { 40 }, 0);
            for operation in (first..).take(sized(1, OPERATIONS_MAX)) {
                let Some(name) = selected(format!("signal {signal} at {operation} of `{line}`"))
                else {
                    continue;
                };
                let failure = self.failure(name, || {
                    copy_directory(&self.site.path("work/backup"), &self.site.path("work/broken"));
                    fs::remove_file(&super::data_files(&self.site.path("work/broken"))[0]).unwrap();

                    let mut program = self.program(line);
                    interrupter.arm(&mut program, operation, signal);
                    match line {
                        "" => self.check_archiver(program, &interrupter),
                        _ => self.check_interrupted(line, tool::run(&mut program, "").success),
                    }
                });

                failed.extend(failure);
                if !interrupter.has_fired() {
                    assert!(operation > first, "`{line}` was never interrupted");
                    break;
                }
            }
        }
        failed
    }
}

/// Returns the name of a case, unless `FAULT_CASES` excludes it.
fn selected(name: String) -> Option<String> {
    let wanted = std::env::var("FAULT_CASES").unwrap_or_default();
    wanted.split(',').any(|text| name.contains(text)).then_some(name)
}

fn output(printed: ProgramOutput) -> Result<String, String> {
    if printed.success { Ok(printed.out) } else { Err(printed.out + &printed.err) }
}

#[track_caller]
fn assert_right(outcome: Result<usize, String>, expected: usize, file: &Path) {
    match outcome {
        Ok(stage) => assert_eq!(stage, expected),
        Err(message) => assert_explained(&message, file),
    }
}

/// Asserts that an error names a remedy and the file. RocksDB's files work only together, so their directory suffices.
#[track_caller]
fn assert_explained(message: &str, file: &Path) {
    let store = ["plan/log", "plan/projections"].into_iter().find(|it| file.starts_with(it));
    let name = store.unwrap_or_else(|| file.file_name().unwrap().to_str().unwrap());
    let lower = message.to_lowercase();
    let has_remedy = lower.contains("hint:") || lower.contains("put the file back");
    assert!(message.contains(name) && has_remedy, "{}: {message}", file.display());
}

#[test]
#[ignore = "slow"]
fn every_command_gives_the_right_data_or_names_the_file_and_a_remedy() {
    let fixture = Fixture::new();
    let failed = [fixture.damage_each_file(), fixture.interrupt_each_command()].concat();
    assert!(failed.is_empty(), "{failed:#?}");
}
