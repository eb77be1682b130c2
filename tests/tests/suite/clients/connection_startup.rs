//! Tests of connection startup: client encodings, database names, role defaults and limits, and TLS.

use std::ffi::OsStr;
use std::net::TcpStream;
use std::os::unix::ffi::OsStrExt as _;
use std::process::{Command, Output};

use rotabase_tests::pooler::Pooler;
use rotabase_tests::server::Server;
use rotabase_tests::{certificates, tool};

/// Runs one statement in psql with the given client encoding.
fn psql_in(server: &Server, encoding: &str, statement: &[u8]) -> Output {
    let mut psql = Command::new("psql");
    psql.arg("-XAt").arg(server.conninfo()).env("PGCLIENTENCODING", encoding);
    psql.arg("-c").arg(OsStr::from_bytes(statement)).output().expect("psql is installed")
}

#[test]
fn text_is_in_the_encoding_of_the_client() {
    let server = Server::start();
    for (encoding, zurich) in [
        ("SQL_ASCII", "Zürich".as_bytes()),
        ("UTF8", "Zürich".as_bytes()),
        ("LATIN1", b"Z\xfcrich"),
        ("WIN1252", b"Z\xfcrich"),
    ] {
        let statement = [b"SELECT '", zurich, b"', length('", zurich, b"') AS \"", zurich, b"\""];
        let printed = psql_in(&server, encoding, &statement.concat());
        assert_eq!(printed.stdout, [zurich, b"|6\n"].concat(), "{encoding} {printed:?}");
        let printed = psql_in(&server, encoding, &[b"SELECT \"", zurich, b"\""].concat());
        let complaint = [b"column \"", zurich, b"\" does not exist"].concat();
        assert!(printed.stderr.windows(complaint.len()).any(|it| it == complaint), "{printed:?}");
        let stored =
            [b"INSERT INTO rotations (name) VALUES ('", zurich, b" ", encoding.as_bytes(), b"')"];
        assert!(psql_in(&server, encoding, &stored.concat()).status.success());
        let copied =
            psql_in(&server, encoding, b"COPY (SELECT 'Z' || chr(252) || 'rich') TO STDOUT");
        assert_eq!(copied.stdout, [zurich, b"\n"].concat(), "{encoding}");
    }
    let names = server.psql("SELECT count(*) FROM rotations WHERE name LIKE 'Zürich %'");
    assert_eq!(names.expect_success(), "4\n");
    let unwritable = psql_in(&server, "LATIN1", b"SELECT chr(8364)");
    let error = String::from_utf8_lossy(&unwritable.stderr).into_owned();
    assert!(error.contains("has no equivalent in encoding \"LATIN1\""), "{error}");
}

#[test]
fn copy_reads_the_client_encoding() {
    let server = Server::start();
    let mut psql = Command::new("psql");
    psql.arg("-XAt").arg(server.conninfo()).env("PGCLIENTENCODING", "LATIN1");
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("rotations.csv");
    std::fs::write(&file, b"name\nZ\xfcrich\nGen\xe8ve\n").expect("a file");
    let copy =
        format!("\\copy rotations (name) FROM '{}' WITH (FORMAT csv, HEADER)", file.display());
    tool::run(psql.args(["-c", &copy]), "").expect_success();
    assert_eq!(server.run("SELECT name FROM rotations ORDER BY name"), "Genève\nZürich\n");
}

#[test]
fn default_database_names_connect_to_rotabase() {
    let server = Server::start();
    for name in ["postgres", "template1", "rotabase"] {
        let conninfo = server.conninfo().replace("dbname=rotabase", &format!("dbname={name}"));
        let mut psql = Command::new("psql");
        let printed = tool::run(
            psql.args(["-XAt", &conninfo]),
            "SELECT current_database(), count(*) FROM legs",
        );
        assert_eq!(printed.expect_success(), "rotabase|0\n");
    }
    let conninfo = server.conninfo().replace("dbname=rotabase", "dbname=flights");
    let refused = tool::run(Command::new("psql").args(["-X", &conninfo, "-c", "SELECT 1"]), "");
    assert!(refused.err.contains("database \"flights\" does not exist"), "{}", refused.err);
    let listed = tool::run(Command::new("psql").args(["-XAtl", &server.conninfo()]), "");
    assert!(listed.expect_success().starts_with("rotabase|rotabase|UTF8|"));
}

#[test]
fn removed_settings_fail_a_connection_but_not_the_start_of_the_server() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    assert!(Server::start_on(&data, &[]).terminate().success());
    let defaults = r#"session_defaults = { "rotabase.concurrency" = "locking", work_mem = "8MB" }"#;
    std::fs::write(data.join("rotabase.toml"), defaults).unwrap();

    let server = Server::start_on(&data, &[]);
    server.wait_for_log("parameter \"rotabase.concurrency\" was removed, and is ignored");
    assert_eq!(server.run("SHOW work_mem"), "8MB\n");

    for setting in ["rotabase.concurrency=locking", "rotabase.validate_reads=off"] {
        let conninfo = format!("{} options='-c {setting}'", server.conninfo());
        let refused = tool::run(Command::new("psql").args(["-X", &conninfo, "-c", "SELECT 1"]), "");
        assert!(refused.err.contains("Remove the setting."), "{refused:?}");
    }
}

#[test]
fn roles_have_limits_and_defaults() {
    let server =
        Server::start_with(&["--set", "session_defaults={ work_mem = \"8MB\", jit = false }"]);
    server.run(
        "CREATE ROLE anna LOGIN PASSWORD 'secret' CONNECTION LIMIT 1;
             CREATE ROLE ben LOGIN PASSWORD 'secret' VALID UNTIL '2020-01-01';
             ALTER ROLE anna SET statement_timeout = '7s';
             ALTER ROLE ALL SET timezone = 'Asia/Tokyo';
             ALTER DATABASE rotabase SET work_mem = '9MB';",
    );
    let of = |user: &str| server.conninfo().replace("user=rotabase", &format!("user={user}"));
    let psql = |user: &str, script: &str| {
        let mut psql = Command::new("psql");
        tool::run(psql.args(["-XAt", &of(user)]).env("PGPASSWORD", "secret"), script)
    };
    let settings = "SHOW statement_timeout; SHOW timezone; SHOW work_mem; SHOW is_superuser;
                    SET work_mem = '1MB'; RESET work_mem; SHOW work_mem;";
    assert_eq!(
        psql("anna", settings).expect_success(),
        "7s\nAsia/Tokyo\n9MB\noff\nSET\nRESET\n9MB\n"
    );
    assert_eq!(psql("rotabase", "SHOW statement_timeout; SHOW is_superuser").out, "0\non\n");
    let second = format!("\\setenv PGPASSWORD secret\n\\! psql -X '{}' -c 'SELECT 1'", of("anna"));
    let refused = psql("anna", &second);
    assert!(refused.err.contains("too many connections for role \"anna\""), "{}", refused.err);
    let expired = psql("ben", "SELECT 1");
    assert!(
        expired.err.contains("password authentication failed for user \"ben\""),
        "{}",
        expired.err
    );
    server.run("ALTER ROLE ben VALID UNTIL 'infinity'");
    // A role may set its own session defaults, and an invalid default does not prevent login.
    psql("ben", "ALTER ROLE ben SET role = 'rotabase'").expect_success();
    let let_in = psql("ben", "SELECT current_user");
    assert_eq!(let_in.out, "ben\n");
    assert!(let_in.err.contains("permission denied to set role \"rotabase\""), "{}", let_in.err);
}

fn with_tls(more: &[&str]) -> Server {
    let directory = tempfile::tempdir().expect("a directory");
    certificates::make(directory.path(), "authority", "server");
    let path = |name: &str| directory.path().join(name).display().to_string();
    let certificate = format!("tls_certificate={}", path("server.crt"));
    let key = format!("tls_key={}", path("server.key"));
    Server::start_with(&[&["--set", &certificate, "--set", &key], more].concat())
}

#[test]
fn too_many_clients_error_reaches_tls_clients() {
    let server = with_tls(&["--set", "connections_max=2", "--set", "connections_reserved=1"]);
    let silent: Vec<TcpStream> = (0..70)
        .map(|_| TcpStream::connect(("127.0.0.1", server.port)).expect("it listens"))
        .collect();
    for mode in ["require", "disable"] {
        let conninfo = format!("{} sslmode={mode}", server.conninfo());
        let refused = tool::run(Command::new("psql").args(["-X", &conninfo, "-c", "SELECT 1"]), "");
        assert!(refused.err.contains("sorry, too many clients already"), "{mode}: {}", refused.err);
    }
    drop(silent);
}

/// Negotiates TLS, sends a cancel request for an unknown session, and expects a clean TLS shutdown.
const CANCEL: &str = r"
import socket, ssl, struct, sys
plain = socket.create_connection(('127.0.0.1', int(sys.argv[1])))
plain.sendall(struct.pack('!ii', 8, 80877103))
assert plain.recv(1) == b'S'
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
stream = context.wrap_socket(plain, suppress_ragged_eofs=False)
stream.sendall(struct.pack('!iiii', 16, 80877102, 1, 2))
print(stream.recv(1))
";

#[test]
fn a_cancel_request_through_tls_is_ended_properly() {
    let server = with_tls(&[]);
    let port = server.port.to_string();
    let printed = tool::run(Command::new(tool::python()).args(["-c", CANCEL, &port]), "");
    assert_eq!(printed.expect_success(), "b''\n");
}

#[test]
fn pooler_can_query_password_verifiers() {
    let server = Server::start();
    server.run("CREATE ROLE anna LOGIN PASSWORD 'secret'");
    let pooler = Pooler::start_with_auth_query(&server);
    let conninfo = pooler.conninfo().replace("user=rotabase", "user=anna");
    let psql = |password: &str| {
        let mut psql = Command::new("psql");
        tool::run(psql.args(["-XAt", &conninfo]).env("PGPASSWORD", password), "SELECT current_user")
    };
    assert_eq!(psql("secret").expect_success(), "anna\n");
    assert!(!psql("wrong").success);
}
