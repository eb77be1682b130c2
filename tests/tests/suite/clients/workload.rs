//! Tests of `rotabase workload init`, its pgbench scripts, and `workload scale`.

use std::io::Read as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool::{self, ProgramOutput};

const SCRIPTS: [&str; 4] = ["plan.sql", "validate.sql", "lookup.sql", "retime.sql"];

fn init(scripts: &Path, arguments: &[&str]) -> ProgramOutput {
    let mut command = Command::new(binary());
    command.env_clear().args(["workload", "init", "--scripts"]).arg(scripts).args(arguments);
    tool::run(&mut command, "")
}

fn run_pgbench(server: &Server, directory: &Path, arguments: &str) -> ProgramOutput {
    let mut command = Command::new(tool::postgres_program("pgbench"));
    command.current_dir(directory).args(arguments.split(' ')).arg(server.conninfo());
    tool::run(&mut command, "")
}

fn pgbench(server: &Server, directory: &Path, arguments: &str) {
    let printed = run_pgbench(server, directory, &format!("-n {arguments}")).expect_success();
    assert!(printed.contains("number of failed transactions: 0 "), "{arguments}: {printed}");
}

fn count(server: &Server, rows: &str) -> u32 {
    server.run(&format!("SELECT count(*) FROM {rows}")).trim().parse().unwrap()
}

#[test]
#[ignore = "slow"]
fn scripts_keep_the_schedule_valid_in_all_modes_and_repeated_runs() {
    let (server, directory) = (Server::start_sharded(), tempfile::tempdir().unwrap());
    let scripts = directory.path();
    let printed = init(scripts, &["--legs", "1000", &server.conninfo()]).expect_success();
    assert!(printed.contains(": 1000 legs, ") && printed.contains(" 0 violations"), "{printed}");
    assert_eq!(count(&server, "legs WHERE rotation_id IS NOT NULL"), 1000);
    let airplanes = count(&server, "airplanes");
    for mode in ["simple", "extended", "prepared"] {
        // The fixed seed makes pgbench repeat its random numbers in each run.
        pgbench(&server, scripts, &format!("-M {mode} --random-seed 1 -c 3 -t 305 -f plan.sql"));
        let mix = SCRIPTS.map(|name| format!("-f {name}@2")).join(" ");
        pgbench(&server, scripts, &format!("-M {mode} -c 4 -j 2 -t 40 {mix}"));
    }
    assert_eq!(count(&server, "airplanes"), airplanes + 9);
    let complete = "airplane_rotations JOIN rotations ON id = rotation_id WHERE legs = 300";
    assert_eq!(count(&server, complete), 9);
    assert_eq!(count(&server, "schedule_violations"), 0);

    let revisions = "legs, generate_series(2, revision)";
    let before = count(&server, revisions);
    pgbench(&server, scripts, "-M prepared -c 8 -t 150 -f retime.sql");
    assert_eq!(count(&server, revisions), before + 1200, "each transaction moves one leg");
    assert_eq!(count(&server, "schedule_violations"), 0);
}

#[test]
#[ignore = "slow"]
fn transactions_neither_conflict_nor_prevent_another_init() {
    let (server, directory) = (Server::start_sharded(), tempfile::tempdir().unwrap());
    let (scripts, conninfo) = (directory.path(), server.conninfo());
    init(scripts, &["--legs", "1000", &conninfo]).expect_success();
    let before = count(&server, "changes");
    for mode in ["simple", "extended", "prepared"] {
        pgbench(
            &server,
            scripts,
            &format!("-M {mode} --random-seed 1 -c 4 -t 15 -f transactions.sql"),
        );
    }
    assert_eq!(count(&server, "changes"), before + 180, "each transaction stores a change");
    assert!(count(&server, "legs WHERE rotation_id IS NULL") > 0);
    assert_eq!(count(&server, "schedule_violations"), 0);
    init(scripts, &["--legs", "1000", &conninfo]).expect_success();
}

fn scale_command(primary: &Server, replicas: &[&Server], arguments: &str) -> Command {
    let replicas: Vec<String> = replicas.iter().map(|it| it.address()).collect();
    let mut command = Command::new(binary());
    command.env_clear().args([
        "workload",
        "scale",
        &primary.address(),
        "--replicas",
        &replicas.join(","),
    ]);
    command.arg("--clients=2").args(arguments.split_whitespace());
    command
}

fn scale(primary: &Server, replicas: &[&Server], arguments: &str) -> ProgramOutput {
    tool::run(scale_command(primary, replicas, arguments).arg("--seconds=1"), "")
}

/// Starts `workload scale`, and waits until it has verified the replicas and begins to print its table.
fn start_scale(primary: &Server, replicas: &[&Server], arguments: &str) -> Child {
    let mut command = scale_command(primary, replicas, arguments);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    child
}

#[test]
#[ignore = "slow"]
fn scale_counts_the_requests_of_a_dead_replica_as_failed() {
    let primary = Server::start();
    let mut replicas = [(); 2].map(|()| Server::start_with(&["--replica-of", &primary.address()]));
    let child = start_scale(&primary, &replicas.each_ref(), "--seconds=1");
    replicas[1].kill();

    let output = child.wait_with_output().unwrap();
    let table = String::from_utf8_lossy(&output.stdout);
    let failed = table.lines().nth(2).and_then(|line| line.split_whitespace().nth(8));
    assert!(failed.is_some_and(|it| it.parse::<u32>().unwrap() > 2), "{output:?}");
    assert!(!output.status.success(), "the final comparison fails");
}

#[test]
fn an_interrupted_scale_restores_the_legs() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    init(directory.path(), &["--legs=1000", &primary.conninfo()]).expect_success();
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let arrivals = "sum(extract(epoch FROM arrival_time))";
    let before = primary.rows(&format!("SELECT {arrivals} FROM legs"));
    let is_unchanged = format!("SELECT {arrivals} = {before} FROM legs");

    let child = start_scale(&primary, &[&replica], "--seconds=60 --writes=1");
    primary.wait_for_output(&is_unchanged, "f\n");
    tool::run(Command::new("kill").args(["-INT", &child.id().to_string()]), "").expect_success();

    let output = child.wait_with_output().unwrap();
    assert_eq!(primary.run(&is_unchanged), "t\n");
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("interrupted by SIGINT"),
        "{output:?}"
    );
}

#[test]
#[ignore = "slow"]
fn scale_measures_each_step_and_restores_the_legs() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    init(directory.path(), &["--legs=1000", "--violations=3", &primary.conninfo()])
        .expect_success();
    let replicas = [(); 2].map(|()| Server::start_with(&["--replica-of", &primary.address()]));
    let arrivals = "SELECT arrival_time FROM legs ORDER BY id";
    let before = primary.run(arrivals);

    let printed = scale(&primary, &replicas.each_ref(), "--json --writes 10 --consistency strong")
        .expect_success();
    let steps: Vec<serde_json::Value> = printed.lines().map(|it| it.parse().unwrap()).collect();
    assert_eq!(steps.len(), 2);

    let capacity = steps[0]["capacity"]["reads_per_second"].as_f64().unwrap();
    for (step, share) in steps.iter().zip([0.75, 1.5]) {
        let paced = |name: &str| step["paced"][name].as_f64().expect(name);
        assert!((paced("offered_per_second") - share * capacity).abs() < 0.01, "{step}");
        assert!(paced("p50_ms") <= paced("p99_ms") && paced("lag_ms") > 0.0, "{step}");
        assert!(step["paced"]["failures"] == 0 && step["capacity"]["failures"] == 0, "{step}");
    }
    assert!(count(&primary, "legs WHERE revision > 1") > 0);
    assert_eq!(primary.run(arrivals), before);
}

#[test]
fn scale_rejects_wrong_replicas_and_writes_to_other_schedules() {
    let (primary, other, directory) =
        (Server::start(), Server::start(), tempfile::tempdir().unwrap());
    for _ in 0..2 {
        init(directory.path(), &["--legs=1000", "--violations=50", &primary.conninfo()])
            .expect_success();
    }
    let planted = ["continuity", "ground_time", "designator"]
        .map(|it| count(&primary, &format!("{it}_violations")));
    assert_eq!(planted, [50, 50, 100]);

    let foreign = Server::start_with(&["--replica-of", &other.address()]);
    primary.run(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time) VALUES ('LH', 1, '2026-01-01', 'FRA', \
         'MUC', '2026-01-01 08:00Z', '2026-01-01 09:00Z')",
    );
    for (printed, cause) in [
        (scale(&primary, &[&foreign], ""), "differs from the primary"),
        (scale(&primary, &[&primary], ""), "is not a read replica"),
        (scale(&primary, &[&foreign, &foreign], ""), "twice"),
        (scale(&primary, &[&foreign], "--steps 2"), "from 1 to 1"),
        (scale(&primary, &[&foreign], "--writes 1"), "only a generated season"),
        (scale(&other, &[&foreign], "--writes 1"), "only a generated season"),
    ] {
        assert!(!printed.success && printed.err.contains(cause), "{printed:?}");
    }
}

#[test]
fn each_lookup_finds_rows() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    init(directory.path(), &["--legs", "1000", &server.conninfo()]).expect_success();
    // `\aset` assigns the columns of a returned row. The last line fails if a kind of lookup never returned one.
    let script = std::fs::read_to_string(directory.path().join("lookup.sql")).unwrap();
    for kind in 1..=3 {
        let once = script.replace("random(1, 3)", &kind.to_string()).replace(";\n", " \\aset\n");
        let checked = format!("{}\\set found :flight_number + 1\n", once.repeat(20));
        std::fs::write(directory.path().join("checked.sql"), checked).unwrap();
        pgbench(&server, directory.path(), "-t 1 -f checked.sql");
    }
}

#[test]
fn init_completes_its_own_season_and_refuses_other_legs() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let (scripts, conninfo) = (directory.path(), server.conninfo());
    init(scripts, &["--legs", "1500", &conninfo]).expect_success();
    pgbench(&server, scripts, "-t 4 -f plan.sql");
    server.run("DELETE FROM legs WHERE departure_airport = 'LHR'");
    init(scripts, &["--legs", "1500", &conninfo]).expect_success();
    assert_eq!((count(&server, "legs"), count(&server, "schedule_violations")), (1503, 0));

    let assert_refused = |seed: &str, others: u32| {
        let (events, unused) = (count(&server, "events"), scripts.join("unused"));
        let refused = init(&unused, &["--legs", "1500", "--seed", seed, &conninfo]);
        assert!(!refused.success && refused.err.contains("other legs"), "{refused:?}");
        assert!(refused.err.contains(&format!("({others} outside")), "{refused:?}");
        assert!(count(&server, "events") == events && !unused.exists());
    };
    assert_refused("2", 1500);
    server.run(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time) VALUES ('LH', 1, '2026-01-01', 'FRA', \
         'MUC', '2026-01-01 08:00Z', '2026-01-01 09:00Z')",
    );
    assert_refused("1", 1);
}

#[test]
fn init_reads_the_environment_and_prints_commands_that_run() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let mut command = Command::new(binary());
    command.env_clear().env("PGHOST", "127.0.0.1").env("PGPORT", server.port.to_string());
    command.args(["workload", "init", "--legs", "1000", "password=hidden", "--scripts"]);
    let printed = tool::run(command.arg(directory.path().join("it's @ here")), "").expect_success();
    assert!(!printed.contains("hidden"), "{printed}");
    let commands: Vec<&str> = printed.lines().filter(|it| it.starts_with("  pgbench")).collect();
    assert_eq!(commands.len(), SCRIPTS.len() + 2, "{printed}");
    for line in commands {
        let short = line.replace("-T 30", "-t 2");
        tool::run(Command::new("sh").args(["-c", &short]), "").expect_success();
    }
}

#[test]
fn statements_on_pgbench_tables_get_a_hint() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let programs =
        ["-i", "-t 1"].map(|arguments| run_pgbench(&server, directory.path(), arguments));
    let statements = [
        "UPDATE pgbench_accounts SET abalance = 0",
        "TRUNCATE pgbench_history",
        "COPY pgbench_accounts TO STDOUT",
        "DROP TABLE pgbench_tellers",
        "ALTER TABLE public.pgbench_branches ADD PRIMARY KEY (bid)",
        "GRANT SELECT ON pgbench_accounts TO PUBLIC",
    ];
    for printed in programs.into_iter().chain(statements.map(|sql| server.psql(sql))) {
        assert!(!printed.success && printed.err.contains("rotabase workload init"), "{printed:?}");
    }
}

#[test]
fn init_fails_if_an_existing_airport_makes_the_season_invalid() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    server.run("INSERT INTO airports VALUES ('FRA', '5 hours')");
    let printed = init(directory.path(), &["--legs", "1000", &server.conninfo()]);
    assert!(!printed.success && printed.err.contains("the loaded season has"), "{printed:?}");
}

fn scale_nodes(primary: &Server, nodes: &[&Server], arguments: &str) -> Command {
    let nodes: Vec<String> = nodes.iter().map(|it| it.address()).collect();
    let mut command = Command::new(binary());
    command.env_clear().args(["workload", "scale", &primary.address(), "--clients=1"]);
    command.args(["--nodes", &nodes.join(",")]).args(arguments.split_whitespace());
    command
}

#[test]
fn scale_offers_the_write_scenario_at_its_rate() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    init(directory.path(), &["--legs=1000", &server.conninfo()]).expect_success();

    // With its warm-up, the run has one scenario of 303 statements, and the start of the next.
    let mut command = scale_nodes(&server, &[&server], "--json --seconds=2 --rate=130");
    let run: serde_json::Value = tool::run(&mut command, "").expect_success().parse().unwrap();
    assert!(run["nodes"] == 1 && run["offered_per_second"] == 130 && run["failures"] == 0, "{run}");
    assert!(run["lag_ms"].is_number() && run["driver_saturated"].is_boolean(), "{run}");
    let latencies = ["p50", "p75", "p95", "p99", "max"].map(|it| run[format!("{it}_ms")].as_f64());
    assert!(latencies[0] > Some(0.0) && latencies.is_sorted(), "{run}");
    assert!(run["writes_per_second"].as_f64() > Some(0.0), "{run}");

    let plans = "SELECT legs, registration IS NOT NULL FROM rotations \
        LEFT JOIN airplane_rotations ON rotation_id = id WHERE name LIKE 'Plan %' ORDER BY 1";
    assert_eq!(server.run(plans), "8|f\n300|t\n");
    assert_eq!(count(&server, "schedule_violations"), 0);
}

#[test]
fn scale_counts_a_failed_write_and_starts_a_new_scenario() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    init(directory.path(), &["--legs=1000", &server.conninfo()]).expect_success();
    server.run(
        "CREATE ROLE planner LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO planner; \
         GRANT INSERT ON rotations TO planner",
    );

    let mut command = scale_nodes(&server, &[&server], "--seconds=1 --rate=20");
    let printed = tool::run(command.env("PGUSER", "planner").env("PGDATABASE", "rotabase"), "");
    assert!(printed.err.contains("a request failed: permission denied"), "{printed:?}");
    let table = printed.expect_success();
    assert_eq!(table.lines().nth(1).and_then(|it| it.split_whitespace().nth(8)), Some("12"));
    assert_eq!(count(&server, "rotations WHERE name LIKE 'Plan %'"), 12);
}

#[test]
fn scale_writes_only_to_the_cluster_of_a_generated_season() {
    let (primary, other, directory) =
        (Server::start(), Server::start(), tempfile::tempdir().unwrap());
    init(directory.path(), &["--legs=1000", &primary.conninfo()]).expect_success();
    for (mut command, cause) in [
        (scale_nodes(&other, &[&other], "--rate=1"), "only a generated season"),
        (scale_nodes(&primary, &[&other], "--rate=1"), "not a node of the primary's cluster"),
        (scale_nodes(&primary, &[&primary, &primary], "--rate=1"), "twice"),
        (scale_nodes(&primary, &[&primary], ""), "--rate"),
        (scale_nodes(&primary, &[&primary], "--rate=1 --writes=1"), "cannot be used with"),
        (scale_command(&primary, &[&other], "--nodes=127.0.0.1:1"), "cannot be used with"),
        (scale_command(&primary, &[&other], "--rate=1"), "cannot be used with"),
    ] {
        let printed = tool::run(&mut command, "");
        assert!(!printed.success && printed.err.contains(cause), "{printed:?}");
    }
    assert_eq!(count(&other, "events"), 0);
}
