//! The renewal of certificates, and the messages about unusable ones.

use std::fs;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use rotabase_tests::certificates;
use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::command::{rotabase, text};
use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;
use tempfile::TempDir;

const NEW_KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
const LOOPBACK: &str = "subjectAltName=IP:127.0.0.1";

/// A directory with the certificate authority `ca`, and the certificate `node` for servers.
struct Site(TempDir);

impl Site {
    fn new() -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        certificates::make(site.0.path(), "ca", "node");
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn openssl(&self, command: &str) {
        certificates::openssl(self.0.path(), &command.split_whitespace().collect::<Vec<_>>());
    }

    /// Replaces the certificate `node` and its key.
    fn issue(&self, authority: &str, days: i32, extensions: &str) {
        fs::write(self.path("extensions"), extensions).unwrap();
        self.openssl(&format!("req {NEW_KEY} -subj /CN=node -keyout node.key -out node.csr"));
        self.openssl(&format!(
            "x509 -req -in node.csr -CA {authority}.crt -CAkey {authority}.key -days {days} \
             -extfile extensions -out node.crt"
        ));
    }

    /// Replaces the certificate `node` with a chain through an intermediate that is valid for some days.
    fn issue_chain(&self, days: i32) {
        fs::write(self.path("extensions"), "basicConstraints=critical,CA:true").unwrap();
        self.openssl(&format!("req {NEW_KEY} -subj /CN=middle -keyout middle.key -out middle.csr"));
        self.openssl(&format!(
            "x509 -req -in middle.csr -CA ca.crt -CAkey ca.key -days {days} \
             -extfile extensions -out middle.crt"
        ));
        self.issue("middle", 90, LOOPBACK);
        self.append("node.crt", "middle.crt");
    }

    fn append(&self, file: &str, other: &str) {
        let contents = [file, other].map(|it| fs::read(self.path(it)).unwrap());
        fs::write(self.path(file), contents.concat()).unwrap();
    }

    fn start(&self, data: &str, more: &[&str]) -> Result<Server, String> {
        let tls = ["--set", "tls_certificate=../node.crt", "--set", "tls_key=../node.key"];
        Server::try_start_on(&self.path(data), &[&tls, more].concat())
    }

    fn start_member(&self, data: &str, more: &[&str]) -> Server {
        let peer = certificates::arguments(self.0.path(), "node", "ca");
        let peer: Vec<&str> = peer.iter().map(String::as_str).collect();
        self.start(data, &[&peer, more].concat()).unwrap()
    }

    fn back_up(&self, server: &Server, mode: &str, trusted: &str) -> ProgramOutput {
        let trusted = self.path(trusted);
        let from = format!("{} sslmode={mode} sslrootcert={}", server.conninfo(), text(&trusted));
        rotabase(&["backup", "--from", &from, "--to", text(&self.path("backup"))])
    }
}

fn wait_for_expiry(server: &Server, setting: &str, days: f64) {
    let metric = format!("rotabase_certificate_expiry_timestamp_seconds{{setting=\"{setting}\"}}");
    eventually("the metric shows the expiry", || {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs_f64();
        let left = (server.metric(&metric) - now) / 86_400.0;
        if (left - days).abs() < 0.5 { Ok(()) } else { Err(format!("{left} days")) }
    });
}

#[test]
fn peers_connect_once_an_expired_certificate_is_renewed() {
    let (site, peer) = (Site::new(), format!("127.0.0.1:{}", free_port()));
    site.issue("ca", -1, LOOPBACK);
    rotabase_tests::command::init(&site.path("first"), 1);
    let first = site.start_member("first", &["--peer", &peer]);
    first.wait_for_log("the certificate expired at");

    std::thread::scope(|scope| {
        let joining = scope
            .spawn(|| site.start_member("second", &["--peer", "127.0.0.1:0", "--join", &peer]));
        first.wait_for_log("could not negotiate TLS with a connecting node");
        site.issue("ca", 30, LOOPBACK);

        let second = joining.join().unwrap();
        second.wait_for_output("SELECT count(*) FROM rotabase.nodes WHERE connected;", "2\n");
        wait_for_expiry(&first, "peer_certificate", 30.0);
    });
}

#[test]
fn a_working_certificate_outlasts_bad_renewals() {
    let site = Site::new();
    rotabase_tests::command::init(&site.path("data"), 1);
    let server = site.start_member("data", &["--peer", "127.0.0.1:0"]);
    certificates::make(site.0.path(), "other", "unused");

    let server_only = format!("{LOOPBACK}\nextendedKeyUsage=serverAuth");
    for (authority, days, extensions, reason) in [
        ("ca", -1, LOOPBACK, "the certificate expired at"),
        ("ca", 30, "subjectAltName=DNS:elsewhere", "add the host to its subjectAltName"),
        ("ca", 30, &server_only, "serverAuth, clientAuth"),
        ("other", 30, LOOPBACK, "issuer is not trusted"),
    ] {
        site.issue(authority, days, extensions);
        server.wait_for_log(reason);
        assert_eq!(server.run("SELECT pg_reload_conf();"), "f\n", "{reason}");
        wait_for_expiry(&server, "peer_certificate", 2.0);
    }

    fs::copy(site.path("other.crt"), site.path("ca.crt")).unwrap();
    server.wait_for_log("has changed: apply it with pg_reload_conf()");
    wait_for_expiry(&server, "peer_certificate", 2.0);
    assert_eq!(server.run("SELECT pg_reload_conf();"), "t\n");
    wait_for_expiry(&server, "peer_certificate", 30.0);
}

#[test]
fn the_expiry_is_that_of_the_issuing_authority() {
    let site = Site::new();
    for (name, days) in [("former", 1), ("issuing", 10)] {
        site.openssl(&format!(
            "req -x509 {NEW_KEY} -days {days} -subj /CN=ca -keyout {name}.key -out {name}.crt"
        ));
        site.append("ca.crt", &format!("{name}.crt"));
    }
    site.issue("issuing", 30, &format!("{LOOPBACK}\nauthorityKeyIdentifier=keyid"));
    site.append("node.crt", "former.crt");

    rotabase_tests::command::init(&site.path("data"), 1);
    let server = site.start_member("data", &["--peer", "127.0.0.1:0"]);
    wait_for_expiry(&server, "peer_certificate", 10.0);
    wait_for_expiry(&server, "tls_certificate", 30.0);
    server.wait_for_log("ca.crt\" expires at");
}

#[test]
fn an_expired_intermediate_does_not_replace_a_working_chain() {
    let (site, renewed) = (Site::new(), Site::new());
    site.issue_chain(40);
    let server = site.start("data", &[]).unwrap();

    renewed.issue_chain(-1);
    for file in ["node.crt", "node.key"] {
        fs::copy(renewed.path(file), site.path(file)).unwrap();
    }

    assert_eq!(server.run("SELECT pg_reload_conf();"), "f\n");
    server.wait_for_log("an intermediate certificate expired at");
    wait_for_expiry(&server, "tls_certificate", 40.0);
}

#[test]
fn a_chain_may_end_with_an_expired_cross_signed_root() {
    let site = Site::new();
    site.issue_chain(40);
    let server = site.start("data", &[]).unwrap();

    certificates::make(site.0.path(), "other", "unused");
    site.openssl("req -new -key ca.key -subj /CN=ca -out ca.csr");
    site.openssl("x509 -req -in ca.csr -CA other.crt -CAkey other.key -days -1 -out cross.crt");
    site.append("node.crt", "cross.crt");

    assert_eq!(server.run("SELECT pg_reload_conf();"), "t\n");
    wait_for_expiry(&site.start("second", &[]).unwrap(), "tls_certificate", 40.0);

    // The working chain shows that clients trust this issuer directly.
    site.issue("ca", 90, LOOPBACK);
    site.append("node.crt", "cross.crt");
    assert_eq!(server.run("SELECT pg_reload_conf();"), "t\n");
}

#[test]
fn an_expired_upper_intermediate_does_not_replace_a_working_chain() {
    let (site, renewed) = (Site::new(), Site::new());
    site.issue_chain(40);
    let server = site.start("data", &[]).unwrap();

    renewed.issue_chain(-1);
    renewed.openssl(&format!("req {NEW_KEY} -subj /CN=lower -keyout lower.key -out lower.csr"));
    renewed.openssl("x509 -req -in lower.csr -CA middle.crt -CAkey middle.key -out lower.crt");
    renewed.issue("lower", 90, LOOPBACK);
    renewed.append("node.crt", "lower.crt");
    renewed.append("node.crt", "middle.crt");
    for file in ["node.crt", "node.key"] {
        fs::copy(renewed.path(file), site.path(file)).unwrap();
    }

    assert_eq!(server.run("SELECT pg_reload_conf();"), "f\n");
    server.wait_for_log("if it is a cross-signed root, remove it from the file");
}

#[test]
fn an_intermediate_that_is_not_valid_yet_does_not_replace_a_working_chain() {
    let (site, renewed) = (Site::new(), Site::new());
    site.issue_chain(40);
    let server = site.start("data", &[]).unwrap();

    // Only `openssl ca` can set the start of the validity.
    let config = "[own]\ndatabase=index\nserial=serial\npolicy=names\n[names]\nCN=supplied\n";
    fs::write(renewed.path("ca.conf"), config).unwrap();
    fs::write(renewed.path("index"), "").unwrap();
    renewed.issue_chain(50);
    renewed.openssl(
        "ca -batch -config ca.conf -name own -cert ca.crt -keyfile ca.key -md sha256 -rand_serial \
         -startdate 20990101000000Z -enddate 21000101000000Z -notext -outdir . \
         -in middle.csr -out middle.crt",
    );
    renewed.issue("middle", 90, LOOPBACK);
    renewed.append("node.crt", "middle.crt");
    for file in ["node.crt", "node.key"] {
        fs::copy(renewed.path(file), site.path(file)).unwrap();
    }

    assert_eq!(server.run("SELECT pg_reload_conf();"), "f\n");
    server.wait_for_log("an intermediate certificate is not valid before 2099");
    wait_for_expiry(&server, "tls_certificate", 40.0);
}

#[test]
fn backups_and_replicas_accept_exactly_the_trusted_self_signed_certificate() {
    let site = Site::new();
    let sign_itself = |name: &str, days: u8| {
        site.openssl(&format!(
            "req -x509 {NEW_KEY} -days {days} -subj /CN={name} -keyout node.key -out node.crt"
        ));
    };
    sign_itself("127.0.0.1", 20);
    fs::copy(site.path("node.crt"), site.path("pinned.crt")).unwrap();
    let server = site.start("data", &[]).unwrap();
    server.run("INSERT INTO airports (code) VALUES ('FRA');");

    site.back_up(&server, "verify-full", "pinned.crt").expect_success();
    let (upstream, pinned) = (server.address(), site.path("pinned.crt"));
    let replica = Server::start_with(&["--replica-of", &upstream, "--replica-ca", text(&pinned)]);
    replica.wait_for_output("SELECT code FROM airports;", "FRA\n");

    sign_itself("127.0.0.1", 30);
    wait_for_expiry(&server, "tls_certificate", 30.0);
    let refused = site.back_up(&server, "verify-ca", "pinned.crt");
    assert!(!refused.success && refused.err.contains("pinned.crt"), "{refused:?}");
    assert!(refused.err.contains("add a server's self-signed certificate"), "{refused:?}");
    server.wait_for_log("could not negotiate TLS with a client");

    sign_itself("elsewhere", 40);
    wait_for_expiry(&server, "tls_certificate", 40.0);
    site.back_up(&server, "verify-ca", "node.crt").expect_success();
    assert!(!site.back_up(&server, "verify-full", "node.crt").success);
}

#[test]
fn errors_name_the_file_and_the_remedy() {
    let curve = "genpkey -algorithm ec -out node.key -pkeyopt ec_paramgen_curve";
    for (command, file, remedy) in [
        (format!("{curve}:P-256 -aes128 -pass pass:secret"), "node.key", "decrypt it"),
        (format!("{curve}:P-521"), "node.key", "P-256 or P-384"),
        (format!("{curve}:P-256"), "node.crt", "replace both files"),
    ] {
        let site = Site::new();
        site.openssl(&command);
        let error = site.start("data", &[]).unwrap_err();
        assert!(error.contains(file) && error.contains(remedy), "{error}");
    }

    // From version 3.2, OpenSSL always adds extensions, and the server starts.
    let site = Site::new();
    site.openssl("x509 -req -in node.csr -CA ca.crt -CAkey ca.key -out node.crt");
    if let Err(error) = site.start("data", &[]) {
        assert!(error.contains("node.crt") && error.contains("no extensions"), "{error}");
    }
}

#[test]
fn commands_name_their_expired_certificate() {
    let (site, peer) = (Site::new(), format!("127.0.0.1:{}", free_port()));
    rotabase_tests::command::init(&site.path("data"), 1);
    let server = site.start_member("data", &["--peer", &peer]);
    // The server keeps its valid certificate.
    site.issue("ca", -1, LOOPBACK);

    let (certificate, key) = (site.path("node.crt"), site.path("node.key"));
    let from =
        format!("{} sslcert={} sslkey={}", server.conninfo(), text(&certificate), text(&key));
    let backup = rotabase(&["backup", "--from", &from, "--to", text(&site.path("backup"))]);

    let settings = "peer_certificate = 'node.crt'\npeer_key = 'node.key'\npeer_ca = 'ca.crt'";
    fs::write(site.path("rotabase.toml"), settings).unwrap();
    let status = rotabase(&["cluster", "status", "--data", text(site.0.path()), "--peer", &peer]);

    for output in [backup, status] {
        assert!(output.err.contains("node.crt\": the certificate expired at"), "{output:?}");
    }
}
