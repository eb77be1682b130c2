//! Tests of `packaging/`: installing the Debian package, the container's scripts, and the metrics that alerts and the
//! dashboard use.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rotabase_tests::binary::search_path;
use rotabase_tests::cluster::free_port;
use rotabase_tests::server::{DEADLINE, Server, binary};
use rotabase_tests::tool;

fn package(path: &str) -> PathBuf {
    let tests = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable");
    Path::new(&tests).join("../packaging").join(path)
}

fn text_of(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Both files are checked in, because `cargo deb` cannot run the program to generate them.
#[test]
fn packaged_man_page_and_config_file_are_up_to_date() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    tool::run(Command::new(binary()).arg("init").arg("--data").arg(&data), "").expect_success();
    let manual = tool::run(Command::new(binary()).arg("manual"), "").expect_success();
    let settings = text_of(&data.join("rotabase.toml"));
    for (shipped, told) in [("rotabase.1", manual), ("rotabase.toml", settings)] {
        let path = package("debian").join(shipped);
        let is_same = text_of(&path) == told;
        assert!(is_same, "{} is outdated: run packaging/debian/update", path.display());
    }
}

/// The installation test script. It runs in its own namespaces and writes only to an in-memory overlay of the root file
/// system.
const INSTALLATION: &str = r#"
mount -t tmpfs none "$1"
mkdir "$1/written" "$1/work" "$1/machine"
mount -t overlay none -o "lowerdir=/,upperdir=$1/written,workdir=$1/work" "$1/machine"
for directory in dev proc; do mount --rbind "/$directory" "$1/machine/$directory"; done
ip link set lo up
cp "$2" "$1/machine/rotabase.deb"
exec chroot "$1/machine" sh -eu -c '
    export DEBIAN_FRONTEND=noninteractive
    start() {
        unit=/lib/systemd/system/rotabase.service
        before=$(sed -n "s/^ExecStartPre=//p" $unit)
        command=$(sed -n "s/^ExecStart=//p" $unit)
        user=$(sed -n "s/^User=//p" $unit)
        : > /server.log
        (cd / && exec setpriv --reuid "$user" --regid "$user" --init-groups \
            env -i OPTIONS= PATH=/usr/bin:/bin sh -c "$before && exec $command" > /server.log 2>&1) &
        until grep -q port= /server.log; do kill -0 $! || { cat /server.log; exit 1; }; sleep 0.1; done
    }
    ask() {
        PGPASSWORD=$(cat "${2-/etc/rotabase/password}") \
            psql -Xw "host=127.0.0.1 port=7432 user=rotabase dbname=rotabase" -v ON_ERROR_STOP=1 -Atc "$1"
    }
    stop() { kill -TERM $!; wait $!; }

    dpkg --no-triggers --install /rotabase.deb
    stat -c "%n %U %a" /var/lib/rotabase /var/lib/rotabase/cluster.key /etc/default/rotabase /etc/rotabase/password
    start
    ask "SELECT 1" /dev/null || echo "a password is required"
    readlink /var/lib/rotabase/rotabase.toml
    ask "INSERT INTO airports (code) VALUES (\$\$FRA\$\$)"
    stop
    zcat /usr/share/man/man1/rotabase.1.gz | grep -c "rotabase cluster drain"
    grep -o -m 1 rocksdb/LICENSE.leveldb /usr/share/doc/rotabase/THIRD-PARTY-NOTICES
    cat /usr/share/doc/rotabase/html/guide/tutorial.html
    bash -c "source /usr/share/bash-completion/completions/rotabase && complete -p rotabase"
    dpkg --no-triggers --remove rotabase
    ls /etc/rotabase
    dpkg --no-triggers --install /rotabase.deb
    start
    ask "SELECT code FROM airports"
    stop
    dpkg --no-triggers --purge rotabase
    ls -d /etc/rotabase/* /var/lib/rotabase/log | sed "s/^/kept /"
'
"#;

#[test]
#[ignore = "needs root"]
fn the_debian_package_installs_serves_and_leaves_the_data() {
    let directory = tempfile::tempdir().unwrap();
    // Two files replace the rendered manual, so that the test does not need mdBook.
    let manual = directory.path().join("manual");
    std::fs::create_dir_all(manual.join("guide")).unwrap();
    std::fs::write(manual.join("index.html"), "<h1>Manual</h1>\n").unwrap();
    std::fs::write(manual.join("guide/tutorial.html"), "<h1>Tutorial</h1>\n").unwrap();

    let mut build = Command::new(package("debian/build"));
    build.arg(binary()).arg(directory.path()).env("RENDERED_MANUAL", &manual);
    let built = tool::run(&mut build, "");
    let deb = built.expect_success().trim().to_owned();
    let machine = directory.path().join("machine");
    std::fs::create_dir(&machine).unwrap();
    let mut shell = Command::new("timeout");
    shell.args(["300", "unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc"]);
    shell.args(["sh", "-eu", "-c", INSTALLATION, "sh"]).arg(&machine).arg(&deb);
    let told = tool::run(&mut shell, "").expect_success();
    for line in [
        "/var/lib/rotabase rotabase 700",
        "/var/lib/rotabase/cluster.key rotabase 600",
        "/etc/default/rotabase root 600",
        "/etc/rotabase/password root 600",
        "a password is required",
        "/etc/rotabase/rotabase.toml",
        "INSERT 0 1",
        "rocksdb/LICENSE.leveldb",
        "<h1>Tutorial</h1>",
        "rotabase.toml",
        "FRA",
        "The database in /var/lib/rotabase and its user were kept. To delete them permanently:",
        "kept /etc/rotabase/password",
        "kept /var/lib/rotabase/log",
    ] {
        assert!(told.lines().any(|it| it == line), "no {line:?} in\n{told}");
    }
    assert!(told.contains("-F _rotabase rotabase"), "{told}");
    assert!(!told.lines().any(|it| it == "kept /etc/rotabase/rotabase.toml"), "{told}");
}

/// A server started through the container's entrypoint, which is killed when dropped.
struct Contained(Child);

impl Drop for Contained {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns a command for one of the image's scripts, with the container's environment variables.
fn script(name: &str, directory: &Path, ports: (u16, u16)) -> Command {
    let mut script = Command::new(package("container").join(name));
    script
        .env("PATH", search_path(directory))
        .env("ROTABASE_DATA", directory.join("volume/data"))
        .env("ROTABASE_LISTEN", format!("127.0.0.1:{}", ports.0))
        .env("ROTABASE_HTTP", format!("127.0.0.1:{}", ports.1))
        .env("SECRET_FILE", directory.join("password"));
    script
}

#[test]
fn container_sets_its_password_and_reports_readiness() {
    let directory = tempfile::tempdir().unwrap();
    let password = "it's a \\ secret";
    std::fs::write(directory.path().join("password"), format!("{password}\n")).unwrap();
    let ports = (free_port(), free_port());
    let is_ready = || {
        let mut check = script("is-ready", directory.path(), ports);
        check.stderr(Stdio::null()).status().expect("bash is there").success()
    };
    assert!(!is_ready(), "no server is listening yet");
    let ask = |password: &str| {
        let conninfo = format!("host=127.0.0.1 port={} user=rotabase dbname=rotabase", ports.0);
        let mut psql = Command::new("psql");
        psql.args(["-X", "-w", "-Atc", "SELECT count(*) FROM rotabase.shards"]).arg(conninfo);
        tool::run(psql.env("PGPASSWORD", password), "")
    };
    // The second start reuses the database that the first created, with its shard count.
    for shards in ["2", "3"] {
        let mut start = script("entrypoint", directory.path(), ports);
        start.env("INITIAL_SHARDS", shards);
        start.arg("start").stdout(Stdio::null()).stderr(Stdio::null());
        let server = Contained(start.spawn().expect("sh is there"));
        let began = Instant::now();
        while !is_ready() {
            assert!(began.elapsed() < DEADLINE, "it is not ready");
            std::thread::sleep(Duration::from_millis(100));
        }
        assert_eq!(ask(password).expect_success(), "2\n");
        let refused = ask("another");
        assert!(refused.err.contains("password authentication failed"), "{refused:?}");
        drop(server);
    }
    let version = script("entrypoint", directory.path(), ports).arg("version").output().unwrap();
    assert!(version.stdout.starts_with(b"rotabase "), "other commands are passed on");
}

#[test]
fn container_creates_the_database_of_a_cluster_only_with_init() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("password"), "secret\n").unwrap();
    let (data, peer) = (directory.path().join("volume/data"), "127.0.0.1:0");
    let entrypoint = || script("entrypoint", directory.path(), (0, 0));

    let settings = directory.path().join("rotabase.toml");
    std::fs::write(&settings, format!("peer = '{peer}'")).unwrap();
    for (arguments, variable) in [
        (&["--peer", peer][..], None),
        (&["--set", &format!("peer={peer}")], None),
        (&["--config", settings.to_str().unwrap()], None),
        (&[], Some(("ROTABASE_PEER", peer))),
    ] {
        let printed = tool::run(entrypoint().arg("start").args(arguments).envs(variable), "");
        assert!(printed.err.contains("there is no database") && !data.exists(), "{printed:?}");
    }

    tool::run(entrypoint().args(["init", "--shards", "12"]), "").expect_success();
    let server = Server::start_on(&data, &["--peer", peer]);
    let shards = "SELECT count(*) FROM rotabase.shards";
    assert!(!server.psql(shards).success);
    assert_eq!(server.reached_at("127.0.0.1", " password=secret").rows(shards), "12");
}

/// The metrics that appear only after the server has served a backup, or if it has a certificate.
const SOMETIMES: [&str; 2] =
    ["rotabase_backup_age_seconds", "rotabase_certificate_expiry_timestamp_seconds"];

#[test]
fn alerts_and_dashboard_use_only_existing_metrics() {
    // A cluster node also exports the metrics of peer connections.
    let server = Server::init_and_start(1, &["--peer", &format!("127.0.0.1:{}", free_port())]);
    let refused = server.psql("SELECT 1/0;");
    assert!(!refused.success, "an error is counted");
    let (_, page) = server.http("/metrics");
    let mut told = BTreeSet::new();
    for line in page.lines().filter(|line| !line.starts_with('#')) {
        let (series, _) = line.rsplit_once(' ').expect("a value");
        assert!(told.insert(series), "{series} is exported twice");
    }
    let mut asked = 0;
    for name in ["alerts.yaml", "grafana.json"] {
        let text = text_of(&package("monitoring").join(name));
        let is_part = |it: char| it.is_ascii_alphanumeric() || it == '_';
        for word in text.split(|it: char| !is_part(it)).filter(|it| it.starts_with("rotabase_")) {
            asked += 1;
            let is_served = page.lines().any(|line| line.split(['{', ' ']).next() == Some(word));
            assert!(is_served || SOMETIMES.contains(&word), "{name} asks for {word}");
        }
    }
    assert!(asked > 20, "{asked} metrics in alerts and dashboard");
}
