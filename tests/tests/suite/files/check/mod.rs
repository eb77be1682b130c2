//! Tests of `rotabase check`.

mod encodings;
#[cfg(target_os = "linux")]
mod exit;
mod faults;
mod findings;
mod house_rules;
mod imports;
#[cfg(target_os = "linux")]
mod memory;
mod rules;
mod seasons;
mod timetables;
mod typing_errors;
mod views;

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use rotabase_tests::files::in_repository;
use rotabase_tests::http::ask;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;
use serde_json::{Value, json};
use tempfile::TempDir;

const HEADINGS: &str = "Flight,Date,From,To,STD (UTC),STA (UTC),Registration\n";
const OUTBOUND: &str = "RB100,2026-11-02,FRA,MUC,08:00,09:00,D-RBAA\n";
/// Departs 20 minutes after [`OUTBOUND`] arrives.
const INBOUND: &str = "RB101,2026-11-02,MUC,FRA,09:20,10:20,D-RBAA\n";

/// The files of the tutorial's schedule.
const SAMPLE: [&str; 5] = [
    "tests/data/ssim/example_local.ssim",
    "tests/tour/airplane_rotations.csv",
    "tests/tour/airplanes.csv",
    "tests/tour/airports.csv",
    "tests/tour/leg_rotations.csv",
];

/// A working directory with `legs.csv`, a link to the repository's `tests`, and its own temporary directory.
struct Folder(TempDir);

#[derive(Debug)]
struct Outcome {
    status: i32,
    out: String,
    err: String,
}

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        std::fs::create_dir(folder.path("tmp")).unwrap();
        std::os::unix::fs::symlink(in_repository("tests"), folder.path("tests")).unwrap();
        folder.write("legs.csv", &[HEADINGS, OUTBOUND, INBOUND].concat());
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).unwrap();
    }

    fn is_empty(&self, name: &str) -> bool {
        std::fs::read_dir(self.path(name)).unwrap().next().is_none()
    }

    /// Starts a check with arguments in the shell's syntax.
    fn spawn(&self, arguments: &str) -> Child {
        self.command(arguments).spawn().unwrap()
    }

    fn command(&self, arguments: &str) -> Command {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &format!("exec \"$0\" check {arguments}")]).arg(binary());
        shell.current_dir(self.0.path()).env_clear().env("TMPDIR", self.path("tmp"));
        shell.env("ROTABASE_HTTP", "127.0.0.1:0").env("ROTABASE_DATA", "unused");
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        shell
    }

    /// Waits for a check, which must leave no temporary data.
    fn finish(&self, child: Child) -> Outcome {
        let output = child.wait_with_output().unwrap();
        let [out, err] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert!(self.is_empty("tmp") && !self.path("unused").exists(), "{out}{err}");
        Outcome { status: output.status.code().expect("no signal"), out, err }
    }

    fn check(&self, arguments: &str, status: i32) -> Outcome {
        let outcome = self.finish(self.spawn(arguments));
        assert_eq!(outcome.status, status, "{arguments}\n{}{}", outcome.out, outcome.err);
        assert_eq!(outcome.err.is_empty(), status < 2, "{arguments}\n{}", outcome.err);
        outcome
    }

    fn json(&self, arguments: &str, status: i32) -> Value {
        serde_json::from_str(&self.check(&format!("--json {arguments}"), status).out).unwrap()
    }
}

/// Returns the content of the file in `tests/data/schedules` whose name starts with `prefix`.
fn schedule(prefix: &str) -> String {
    file_starting_with("tests/data/schedules", prefix)
}

fn file_starting_with(directory: &str, prefix: &str) -> String {
    let mut files = std::fs::read_dir(in_repository(directory)).unwrap().map(Result::unwrap);
    let file = files.find(|it| it.file_name().to_string_lossy().starts_with(prefix)).unwrap();
    std::fs::read_to_string(file.path()).unwrap()
}

/// Returns one field of all objects in an array.
fn each<'v>(array: &'v Value, field: &str) -> Vec<&'v str> {
    array.as_array().unwrap().iter().map(|it| it[field].as_str().unwrap()).collect()
}

fn signal(child: &Child, name: &str) {
    tool::run(Command::new("kill").args([name, &child.id().to_string()]), "").expect_success();
}

#[test]
fn the_guide_shows_the_output_of_its_command() {
    let guide = std::fs::read_to_string(in_repository("docs/guide/check.md")).unwrap();
    let arguments = guide.lines().find_map(|it| it.strip_prefix("rotabase check ")).unwrap();
    let printed = Folder::new().check(arguments, 0).out;
    assert!(guide.contains(&printed), "{printed}");
}

#[test]
fn the_correction_of_the_guide_ends_its_warnings() {
    let guide = std::fs::read_to_string(in_repository("docs/guide/check.md")).unwrap();
    let script = guide.split("```sh\n").find(|it| it.starts_with("sed ")).unwrap();
    let (correction, rest) = script.split_once("\nrotabase check ").unwrap();
    let shown = rest.split_once("```text\n").unwrap().1.lines().next().unwrap();

    let folder = Folder::new();
    let mut shell = Command::new("sh");
    tool::run(shell.args(["-c", correction]).current_dir(folder.0.path()), "").expect_success();
    let printed = folder.check(rest.lines().next().unwrap(), 0).out;
    assert!(printed.contains(shown) && !printed.contains("Warnings"), "{printed}");
}

#[test]
fn the_order_of_the_files_does_not_change_the_report() {
    let (folder, mut files) = (Folder::new(), SAMPLE);
    let printed = folder.check(&files.join(" "), 1).out;
    for line in [
        "Continuity: RB901 AKL-SYD ends at SYD, but the next leg is RB903 AKL-HNL",
        "Short turn: RB145 FRA-DEL to RB145 DEL-BKK has 105 minutes at DEL, but needs 120 minutes",
        "6 violations in 17 legs, 2 rotations and 3 airplanes. Some parts were not checked.",
    ] {
        assert!(printed.contains(line), "{line}\n{printed}");
    }

    files.reverse();
    assert_eq!(folder.check(&files.join(" "), 1).out, printed);
}

#[test]
fn a_schedule_without_violations_states_its_unchecked_parts() {
    let folder = Folder::new();
    let text = folder.check(SAMPLE[0], 0).out;
    assert!(
        text.contains(" legs have no rotation") && text.contains("\n0 violations in 17 legs"),
        "{text}"
    );
    let unchecked = &folder.json(&format!("{} {}", SAMPLE[0], SAMPLE[4]), 1)["unchecked"];
    let kinds = ["legs_without_rotation", "rotations_without_airplane", "airports_without_minimum"];
    assert_eq!(each(unchecked, "kind"), kinds);
    assert_eq!(each(&folder.json(SAMPLE[3], 0)["unchecked"], "kind"), ["no_legs"]);

    let headings = "Flight,Date,From,To,STD (UTC),STA (UTC),Service type,Operating carrier\n";
    let rows = "RB1,2026-11-02,FRA,MUC,08:00,09:00,J,XY\nRB2,2026-11-02,FRA,MUC,08:00,09:00,V,\n";
    folder.write("others.csv", &[headings, rows].concat());
    let result = folder.json("others.csv --min-ground-time 30", 0);
    assert_eq!(each(&result["unchecked"], "kind"), ["code_shares"]);
}

#[test]
fn the_default_minimum_covers_only_airports_without_one() {
    let folder = Folder::new();
    assert_eq!(folder.json("legs.csv", 0)["unchecked"][0]["names"], json!(["FRA", "MUC"]));
    folder.check("legs.csv --min-ground-time 20", 0);
    folder.check("legs.csv --min-ground-time 21", 1);
    folder.write("airports.csv", "code,time_zone\nMUC,Europe/Berlin\n");
    folder.check("legs.csv airports.csv --min-ground-time 21", 1);
    folder.write("airports.csv", "code,minimum_ground_time\nMUC,00:15\n");
    folder.check("legs.csv airports.csv --min-ground-time 21", 0);
}

#[test]
fn rules_and_maintenance_need_no_files_of_airports_and_airplanes() {
    let folder = Folder::new();
    folder.write(
        "a.csv",
        "Airport,Aircraft type,Minimum ground time (min)\nMUC,320,40\nSYD,320,50\n",
    );
    folder.write(
        "b.csv",
        "Registration,Start (UTC),End (UTC)\nD-RBAA,2026-11-02 10:00,2026-11-02 12:00\n",
    );
    let typed = |line: &str, cell: &str| line.replace('\n', &format!(",{cell}\n"));
    folder.write(
        "legs.csv",
        &[typed(HEADINGS, "Aircraft type"), typed(OUTBOUND, "320"), typed(INBOUND, "320")].concat(),
    );
    let result = folder.json("a.csv b.csv legs.csv --data kept", 1);
    assert_eq!(each(&result["violations"], "kind"), ["ground_time", "maintenance"]);
    assert_eq!(result["unchecked"][0]["names"], json!(["FRA"]));
    let server = Server::start_on(&folder.path("kept"), &[]);
    let airports = server.run("SELECT code, time_zone FROM airports ORDER BY 1");
    assert_eq!(airports, "FRA|Europe/Berlin\nMUC|Europe/Berlin\nSYD|Australia/Sydney\n");
    let rows = server.run("SELECT json_agg(v ORDER BY kind) FROM schedule_violations v");
    assert_eq!(result["violations"], serde_json::from_str::<Value>(&rows).unwrap());
}

#[test]
fn a_file_waits_for_the_legs_of_messages_even_if_errors_are_ignored() {
    let folder = Folder::new();
    let rows = "A,RB,100,FRA,2026-11-02\nA,RB,100,MUC,2026-11-02\n";
    folder.write(
        "a.csv",
        &format!("rotation,carrier,flight_number,departure_airport,day_of_origin\n{rows}"),
    );
    for flag in ["", "--on-error ignore"] {
        let result = folder.json(&format!("a.csv tests/tour/new_flight.ssm {flag}"), 0);
        assert_eq!((&result["legs"], &result["unchecked"][0]["count"]), (&json!(56), &json!(54)));
    }
}

#[test]
fn a_file_that_changes_another_causes_a_warning() {
    let folder = Folder::new();
    folder.write("update.csv", &[HEADINGS, &INBOUND.replace("09:20", "09:40")].concat());
    let result = folder.json("update.csv legs.csv ./legs.csv --min-ground-time 30", 0);
    assert_eq!(each(&result["warnings"], "file"), ["update.csv"]);
    assert!(each(&result["warnings"], "message")[0].contains("changed 1 row"), "{result:#}");
    folder.check("update.csv legs.csv --min-ground-time 30 --on-conflict ignore", 1);
    let text =
        folder.check("tests/data/ssim/example_local.ssim tests/data/ssim/example_utc.ssim", 0).out;
    assert!(text.contains("utc.ssim: the file replaced 17 legs of an earlier file"), "{text}");
}

#[test]
fn long_lists_are_capped_only_in_the_text() {
    let folder = Folder::new();
    let row = |day| OUTBOUND.replace("100,2026-11-02", &format!("{day},2026-11-{day:02}"));
    let rows: Vec<String> = (1..=20).map(row).collect();
    let short_turn = INBOUND.replace("11-02", "11-20");
    folder.write("legs.csv", &[HEADINGS, &rows.concat(), &short_turn].concat());
    let text = folder.check("legs.csv --min-ground-time 30", 1).out;
    assert!(text.contains("and 4 more of this kind") && text.contains("Short turn:"), "{text}");
    assert_eq!(folder.check("legs.csv --verbose", 1).out.matches("Continuity:").count(), 19);
    assert_eq!(each(&folder.json("legs.csv", 1)["violations"], "kind"), ["continuity"; 19]);
}

#[test]
fn all_unreadable_files_are_reported_with_the_flags_that_decide() {
    let folder = Folder::new();
    folder.write("open.csv", "Flight,From,To,STD,STA\nRB7,FRA,MUC,08:00,09:00\n");
    folder.write("empty.csv", "");
    let arguments = "legs.csv absent.csv open.csv empty.csv tmp";
    let Outcome { out, err, .. } = folder.check(arguments, 2);
    for part in [
        "error: absent.csv: ",
        "error: empty.csv: ",
        "error: tmp: ",
        "--time-mode local",
        "--date YYYY-MM-DD",
    ] {
        assert!(err.contains(part), "{part}: {err}");
    }
    assert!(!err.contains("TIME_MODE") && !out.contains("violations in"), "{out}{err}");
    let result = folder.json(arguments, 2);
    assert!(result["violations"].is_null() && result["error"].is_string(), "{result:#}");
    let result = folder.json("open.csv --time-mode local --period 2026-11-02/2026-11-04", 0);
    assert_eq!(result["legs"], 3);
    folder.check("", 2);
    folder.check("legs.csv --time-mode solar", 2);
}

#[test]
fn a_layout_can_name_its_file() {
    let folder = Folder::new();
    folder.write(
        "it's.csv",
        "Flight,Date,From,To,Xyz,STA (UTC)\nRB7,2026-11-02,FRA,MUC,08:00,09:00\n",
    );
    let layout = r#"'{"columns": {"Xyz": "departure_time"}}' --time-mode utc"#;
    folder.check(&format!(r#""it's.csv" --layout {layout}"#), 0);
    let result = folder.json(&format!(r#"legs.csv "it's.csv" --layout "it's.csv="{layout}"#), 0);
    assert_eq!(result["legs"], 3);
    folder.json(&format!("legs.csv --layout {layout}"), 2);
    folder.json(&format!("legs.csv --layout other.csv={layout}"), 2);
    folder.json(&format!("{} --layout {layout}", SAMPLE[0]), 2);
    folder.json("legs.csv --layout '{'", 2);
}

#[test]
fn the_layout_of_an_answer_can_be_pasted_into_a_shell() {
    let folder = Folder::new();
    let checks = file_starting_with("tests/data/days", "18");
    let files = r#"tests/data/days/00-first-version.csv tests/data/days/fleet.csv "it's.csv""#;
    for (text, question) in [
        (checks.clone(), "may matter"),
        (checks.replace("Hangar", "Pilot's hangar"), "may matter"),
        (checks.replace("Hangar", "Lessor").replace("ARN", "A bank"), "can fly"),
    ] {
        folder.write("it's.csv", &text);
        let err = folder.check(files, 2).err;
        assert!(err.contains(question), "{err}");

        let flag = err.lines().rev().find_map(|it| Some(&it[it.find("--layout")?..])).expect(&err);
        folder.check(&format!("{files} {flag}"), 0);
    }
}

#[test]
fn only_a_completed_check_keeps_its_data_and_no_directory_is_overwritten() {
    let folder = Folder::new();
    folder.check("legs.csv absent.csv --data new", 2);
    assert!(!folder.path("new").exists());
    std::fs::create_dir(folder.path("empty")).unwrap();
    folder.check("legs.csv absent.csv --data empty", 2);
    assert!(folder.is_empty("empty"));
    folder.check("legs.csv --data empty", 0);
    for taken in ["empty", ".", "legs.csv"] {
        folder.json(&format!("{} --data {taken}", SAMPLE[0]), 2);
    }
    let server = Server::start_on(&folder.path("empty"), &[]);
    assert_eq!(server.run("SELECT count(*) FROM legs"), "2\n");
}

#[test]
fn input_may_be_a_pipe_and_a_closed_output_keeps_the_status() {
    let folder = Folder::new();
    let mut child = folder.spawn("/dev/stdin --min-ground-time 30");
    drop(child.stdout.take());
    let text = [HEADINGS, OUTBOUND, INBOUND].concat();
    child.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    let outcome = folder.finish(child);
    assert_eq!((outcome.status, outcome.err.as_str()), (1, ""));
}

#[test]
fn a_signal_ends_a_load_and_removes_its_data() {
    let folder = Folder::new();
    let row = |flight| format!("RB{flight},FRA,MUC,08:00,09:00,2026-01-01,2026-12-31,1234567\n");
    let rows: Vec<String> = (1..=2000).map(row).collect();
    folder.write(
        "year.csv",
        &format!(
            "Flight,From,To,STD (UTC),STA (UTC),Period from,Period to,Days\n{}",
            rows.concat()
        ),
    );
    let mut child = folder.spawn("year.csv --json");
    while folder.is_empty("tmp") && child.try_wait().unwrap().is_none() {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    signal(&child, "-INT");
    let outcome = folder.finish(child);
    let result: Value = serde_json::from_str(&outcome.out).unwrap();
    assert_eq!(
        (outcome.status, &result["error"]),
        (2, &json!("the check was interrupted by SIGINT"))
    );
}

/// Returns the number of TCP ports on which a process listens.
fn listening_ports(child: &Child) -> usize {
    let descriptors = std::fs::read_dir(format!("/proc/{}/fd", child.id())).unwrap();
    let targets: Vec<PathBuf> =
        descriptors.filter_map(|it| it.ok()?.path().read_link().ok()).collect();
    let tables = ["tcp", "tcp6"]
        .map(|it| std::fs::read_to_string(format!("/proc/net/{it}")).unwrap_or_default());
    let is_own_listener = |line: &&str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        fields[3] == "0A" && targets.contains(&format!("socket:[{}]", fields[9]).into())
    };
    tables.concat().lines().filter(is_own_listener).count()
}

/// Waits for the console of `--board`, and returns its port and its key.
fn console(child: &mut Child) -> (u16, String) {
    let mut lines = BufReader::new(child.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    let url = lines
        .find_map(|line| Some(line.strip_prefix("console: http://127.0.0.1:")?.to_owned()))
        .unwrap();
    let (port, key) = url.split_once("/?key=").unwrap();
    (port.parse().unwrap(), key.to_owned())
}

/// Returns the cookie of a login with `key`, unless the console refuses it.
fn log_in(port: u16, key: &str) -> Option<String> {
    let origin = format!("http://127.0.0.1:{port}");
    let headers = [("Content-Type", "application/x-www-form-urlencoded"), ("Origin", &origin)];
    let answer =
        ask(port, "POST", "/login", &headers, format!("user=rotabase&key={key}").as_bytes());
    Some(answer.header("set-cookie")?.split(';').next()?.to_owned())
}

#[test]
fn the_board_is_the_only_port_and_needs_its_key() {
    let folder = Folder::new();
    let mut child = folder.spawn("legs.csv --min-ground-time 30 --board");
    let (port, key) = console(&mut child);
    let (ports, without_key, cookie) =
        (listening_ports(&child), log_in(port, ""), log_in(port, &key).unwrap_or_default());
    let page = ask(port, "GET", "/violations", &[("Cookie", &cookie)], b"");
    signal(&child, "-TERM");
    let outcome = folder.finish(child);
    assert_eq!((ports, without_key), (1, None));
    assert!(page.body.contains("D-RBAA"), "{page:?}");
    let shown = ["Edits are temporary", ">Users<", ">Server<"].map(|it| page.body.contains(it));
    assert_eq!(shown, [true, false, false]);
    assert_eq!((outcome.status, outcome.err.as_str()), (1, ""));
}

#[test]
fn the_board_opens_on_the_first_finding_or_else_on_the_busiest_day() {
    let folder = Folder::new();
    let eve = INBOUND.replace("11-02", "11-01");
    folder.write("legs.csv", &[HEADINGS, &eve, OUTBOUND, INBOUND].concat());
    for (minimum, status) in [(30, 1), (20, 0)] {
        let mut child = folder.spawn(&format!("legs.csv --min-ground-time {minimum} --board"));
        let (port, key) = console(&mut child);
        let origin = format!("http://127.0.0.1:{port}");
        let headers = [
            ("Content-Type", "application/x-www-form-urlencoded"),
            ("Origin", &origin),
            ("Accept", "text/html"),
        ];
        let answer =
            ask(port, "POST", "/login", &headers, format!("user=rotabase&key={key}").as_bytes());
        signal(&child, "-INT");
        assert_eq!(folder.finish(child).status, status);
        let page = answer.header("location").unwrap();
        assert!(page.starts_with("/?from=2026-11-02T00:00"), "{page}");
        assert_eq!(page.contains("&leg="), status == 1, "{page}");
    }
}

#[test]
fn the_run_script_checks_files_in_the_callers_directory() {
    let folder = Folder::new();
    std::fs::create_dir_all(folder.path("target/debug")).unwrap();
    std::os::unix::fs::symlink(binary(), folder.path("target/debug/rotabase")).unwrap();
    // Exported functions replace the tools, so nothing is built or installed.
    let script = r#"cargo() { echo built; }; dpkg-query() { printf installed; }; apt-cache() { :; }; apt-get() { :; }
        export -f cargo dpkg-query apt-cache apt-get
        "$0" legs.csv --min-ground-time 30 --json"#;
    let mut shell = Command::new("bash");
    shell.args(["-c", script]).arg(in_repository("scripts/run.sh")).current_dir(folder.0.path());
    let output = shell.env("CARGO_TARGET_DIR", folder.path("target")).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let result: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(each(&result["violations"], "kind"), ["ground_time"]);
}
