//! Tests of the console's authentication, origin checks and limits.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use rotabase_tests::browser::Browser;
use rotabase_tests::certificates;
use rotabase_tests::cluster::eventually;
use rotabase_tests::http;
use rotabase_tests::server::{SOCKET_IN_DATA, Server};
use rotabase_tests::tool;
use serde_json::{Value, json};

use super::{CLOSE, Client, FORM, empty, enter, key, log_in, post};

/// Returns the browser's cookies, except the choice of times that [`enter`] has stored.
fn server_cookies(browser: &Browser) -> Vec<Value> {
    browser.cookies().into_iter().filter(|it| it["name"] != "rotabase_times").collect()
}

#[test]
#[ignore = "slow"]
fn login_requires_the_key_or_a_password() {
    let server = Server::start();
    server.psql("CREATE ROLE anna LOGIN PASSWORD 'legs and rotations'").expect_success();
    let browser = enter(&server);
    browser.wait_for_text("rotabase");
    assert!(
        !browser.address().contains("key="),
        "the key stays out of links: {}",
        browser.address()
    );
    // The login cookie is hidden from scripts, and its name is specific to this port.
    let cookies = server_cookies(&browser);
    assert_eq!(cookies.len(), 1, "{cookies:?}");
    assert_eq!(cookies[0]["name"], format!("rotabase_{}", server.http));
    assert_eq!(cookies[0]["httpOnly"], true);
    assert_eq!(cookies[0]["sameSite"], "Lax");
    assert_eq!(cookies[0]["secure"], false);
    assert_eq!(browser.run("return document.cookie"), "rotabase_times=utc");

    let browser = Browser::start();
    let base = format!("http://127.0.0.1:{}", server.http);
    browser.open(&format!("{base}/?from=2026-11-02"));
    browser.wait("document.querySelector('input[name=user]')");
    assert!(!browser.text().contains("Continue as"), "{}", browser.text());
    log_in(&browser, "anna", "legs and rotation");
    browser.wait_for_text("password authentication failed for user \"anna\"");
    log_in(&browser, "anna", "legs and rotations");
    browser.wait("document.querySelector('nav')");
    browser.wait_for_text("anna");
    assert!(browser.address().contains("from=2026-11-02"), "{}", browser.address());
}

#[test]
fn login_is_rate_limited_after_five_wrong_passwords() {
    let server = Server::start();
    server.psql("CREATE ROLE anna LOGIN PASSWORD 'secret'").expect_success();
    for user in ["anna", "anna", "nobody", "rotabase", "anna"] {
        let refused = Client::log_in(&server, user, "wrong").err().expect("a refusal");
        assert_eq!(refused.status, 401, "{}", refused.body);
        let message = format!("password authentication failed for user \"{user}\"");
        assert_eq!(refused.json()["message"], message);
    }
    let refused = Client::log_in(&server, "anna", "secret").err().expect("a refusal");
    assert_eq!(refused.status, 429);
    assert!(refused.body.contains("too many wrong passwords"), "{}", refused.body);
    // Login by key is not rate-limited.
    assert_eq!(Client::with_key(&server, "rotabase").value("SELECT current_user"), "rotabase");
}

#[test]
fn concurrent_wrong_passwords_count_toward_the_rate_limit() {
    let server = Server::start();
    server.psql("CREATE ROLE anna LOGIN PASSWORD 'secret'").expect_success();
    let logins = |password: &str| -> Vec<u16> {
        let status = || Client::log_in(&server, "anna", password).err().map_or(200, |it| it.status);
        std::thread::scope(|scope| {
            let attempts = [(); 16].map(|()| scope.spawn(status));
            attempts.map(|it| it.join().unwrap()).to_vec()
        })
    };
    // Users behind one proxy share an address, so concurrent correct logins must succeed.
    assert_eq!(logins("secret"), [200; 16]);
    let statuses = logins("wrong");
    let count = |status| statuses.iter().filter(|it| **it == status).count();
    assert_eq!((count(401), count(429)), (5, 11), "{statuses:?}");
}

#[test]
fn login_ends_when_its_credentials_become_invalid() {
    let server = Server::start();
    for change in [
        "ALTER ROLE anna NOLOGIN",
        "ALTER ROLE anna PASSWORD 'other'",
        "ALTER ROLE anna VALID UNTIL '2001-01-01'",
        "DROP ROLE anna; CREATE ROLE anna LOGIN SUPERUSER PASSWORD 'other'",
    ] {
        server
            .psql("DROP ROLE IF EXISTS anna; CREATE ROLE anna LOGIN PASSWORD 'secret'")
            .expect_success();
        let anna = Client::log_in(&server, "anna", "secret").expect("a login");
        server
            .psql("GRANT SELECT ON legs TO anna; REVOKE SELECT ON legs FROM anna")
            .expect_success();
        assert_eq!(anna.value("SELECT current_user"), "anna");
        server.psql(change).expect_success();
        assert_eq!(anna.sql("SELECT 1").status, 401, "{change}");
    }
}

#[test]
fn foreign_hosts_and_origins_are_rejected() {
    let server = Server::start();
    let port = server.http;
    let get = |path, host| http::ask(port, "GET", path, &[("Host", host), CLOSE], b"").status;
    for host in ["rotabase.evil.example", "127.0.0.1.evil.example:80"] {
        assert_eq!(get("/", host), 403);
        assert_eq!(get("/login", host), 403);
        assert_eq!(get("/metrics", host), 200);
        assert_eq!(get("/healthz", host), 200);
        // A server that has just started may not be ready yet.
        assert_ne!(get("/readyz", host), 403);
    }
    assert_eq!(get("/login", &format!("localhost:{port}")), 200);
    let client = Client::with_key(&server, "rotabase");
    let own = format!("http://127.0.0.1:{port}");
    let body = json!({ "sql": "SELECT 1" }).to_string();
    for (name, value, status) in [
        ("Sec-Fetch-Site", "same-origin", 200),
        ("Sec-Fetch-Site", "cross-site", 403),
        ("Sec-Fetch-Site", "same-site", 403),
        ("Origin", own.as_str(), 200),
        ("Origin", "http://evil.example", 403),
        ("Origin", "http://127.0.0.1:1", 403),
        ("Origin", "null", 403),
        ("X-Nothing", "", 403),
    ] {
        let headers = [
            (name, value),
            ("Cookie", client.cookie.as_str()),
            ("Content-Type", "application/json"),
            CLOSE,
        ];
        let answer = http::ask(port, "POST", "/api/sql", &headers, body.as_bytes());
        assert_eq!(answer.status, status, "{name}: {value}: {}", answer.body);
        assert_eq!(answer.header("access-control-allow-origin"), None);
    }
    for (origin, status) in [(own.as_str(), 101), ("http://evil.example", 403)] {
        let headers = [
            ("Origin", origin),
            ("Cookie", client.cookie.as_str()),
            ("Connection", "Upgrade"),
            ("Upgrade", "websocket"),
            ("Sec-WebSocket-Version", "13"),
            ("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="),
        ];
        assert_eq!(http::ask(port, "GET", "/api/live", &headers, b"").status, status, "{origin}");
    }
    // An unknown cookie is not authenticated.
    let headers = [("Cookie", "rotabase_1=1"), ("Content-Type", "application/json")];
    assert_eq!(post(port, "/api/sql", &headers, &body).status, 401);
}

#[test]
#[ignore = "slow"]
fn pages_have_a_strict_content_security_policy() {
    let server = Server::start();
    let page = http::ask(server.http, "GET", "/login", &[CLOSE], b"");
    let policy = page.header("content-security-policy").expect("a policy");
    assert!(policy.starts_with("default-src 'none'"), "{policy}");
    assert!(!policy.contains("unsafe") && !policy.contains('*'), "{policy}");
    assert_eq!(page.header("x-content-type-options"), Some("nosniff"));
    assert_eq!(page.header("cache-control"), Some("no-store"));
    let browser = enter(&server);
    // The browser would log a Content Security Policy violation.
    let log = browser.log();
    assert!(!log.contains("Content Security Policy"), "{log}");
}

#[test]
#[ignore = "slow"]
fn assets_have_checksummed_urls_and_are_cached_as_immutable() {
    let server = Server::start();
    let browser = enter(&server);
    let script = "return [...document.querySelectorAll('link[href], script[src]')].map(it => it.href || it.src)";
    let files = browser.run(script);
    let files: Vec<&str> = files.as_array().unwrap().iter().filter_map(|it| it.as_str()).collect();
    assert!(files.len() > 2, "{files:?}");
    let base = format!("http://127.0.0.1:{}", server.http);
    for file in files {
        let path = file.strip_prefix(&base).expect("a file of the console");
        let answer = http::ask(server.http, "GET", path, &[CLOSE], b"");
        assert_eq!(answer.status, 200, "{path}");
        let kept = answer.header("cache-control").unwrap_or_default();
        assert!(kept.contains("immutable") && kept.contains("max-age=31536000"), "{path}: {kept}");
    }
    let stale = http::ask(server.http, "GET", "/assets/00000000/style.css", &[CLOSE], b"");
    assert_eq!((stale.status, stale.header("cache-control")), (200, Some("no-store")));
}

#[test]
fn time_size_row_and_login_limits_are_enforced() {
    let (server, client) = empty();
    assert_eq!(client.value("SHOW statement_timeout"), "30s");
    let slow = client.post(
        "/api/sql",
        &json!({ "sql": "SELECT pg_sleep(9)", "settings": { "statement_timeout": "50ms" } }),
    );
    assert_eq!(
        (slow.status, slow.json()["sqlstate"].as_str()),
        (504, Some("57014")),
        "{}",
        slow.body
    );
    // A request's settings do not carry over to the next request.
    assert_eq!(client.value("SHOW statement_timeout"), "30s");
    let long = format!("{{\"sql\":\"SELECT 1 -- {}\"}}", "x".repeat(65 << 20));
    let headers = [("Cookie", client.cookie.as_str()), ("Content-Type", "application/json")];
    assert_eq!(post(server.http, "/api/sql", &headers, &long).status, 413);
    let rows = client.sql("SELECT * FROM generate_series(1, 20000)").json();
    assert_eq!(
        (rows["rows"].as_array().map(Vec::len), rows["has_more"].as_bool()),
        (Some(10_000), Some(true))
    );

    // The 65th login evicts the least recently used one.
    let others: Vec<Client> = (0..64).map(|_| Client::with_key(&server, "rotabase")).collect();
    assert_eq!(client.sql("SELECT 1").status, 401);
    assert_eq!(others[0].sql("SELECT 1").status, 200);
    // Logging out invalidates the cookie.
    let headers = [("Cookie", others[0].cookie.as_str()), ("Sec-Fetch-Site", "same-origin"), CLOSE];
    assert_eq!(http::ask(server.http, "DELETE", "/api/login", &headers, b"").status, 204);
    assert_eq!(others[0].sql("SELECT 1").status, 401);
}

#[test]
fn abandoned_request_cancels_its_statement() {
    let (server, client) = empty();
    let body = json!({ "sql": "SELECT pg_sleep(25)" }).to_string();
    let mut socket = TcpStream::connect(("127.0.0.1", server.http)).unwrap();
    write!(
        socket,
        "POST /api/sql HTTP/1.1\r\nHost: 127.0.0.1\r\nCookie: {}\r\nSec-Fetch-Site: same-origin\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        client.cookie,
        body.len()
    )
    .unwrap();
    let running = "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE '%pg_sleep(25)%' AND pid <> pg_backend_pid()";
    let count = || client.value(running);
    eventually("the statement is running", || if count() == "1" { Ok(()) } else { Err(count()) });
    drop(socket);
    eventually("it has ended", || if count() == "0" { Ok(()) } else { Err(count()) });
}

#[test]
fn console_enforces_role_privileges() {
    let server = Server::start();
    let grants = "CREATE ROLE guest LOGIN PASSWORD 'look'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO guest;
        CREATE ROLE nobody LOGIN PASSWORD 'none'; CREATE ROLE planners PASSWORD 'plan';
        INSERT INTO airports (code) VALUES ('FRA');";
    server.psql(grants).expect_success();
    let guest = Client::log_in(&server, "guest", "look").expect("a login");
    assert_eq!(guest.value("SELECT code FROM airports"), "FRA");
    let refused = guest.sql("DELETE FROM airports");
    assert_eq!(
        (refused.status, refused.json()["sqlstate"].as_str()),
        (403, Some("42501")),
        "{}",
        refused.body
    );
    let me = guest.get("/api/me").json();
    assert_eq!(
        (me["user"].as_str(), me["grants"]["update"].as_bool()),
        (Some("guest"), Some(false))
    );
    let nobody = Client::log_in(&server, "nobody", "none").expect("a login");
    assert_eq!(nobody.sql("SELECT * FROM legs").status, 403);
    let refused = Client::log_in(&server, "planners", "plan").err().expect("no login");
    assert!(refused.body.contains("not permitted to log in"), "{}", refused.body);
}

#[test]
fn console_on_a_replica_is_read_only() {
    let primary = Server::start();
    primary.psql("INSERT INTO airports (code) VALUES ('FRA')").expect_success();
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let client = Client::with_key(&replica, "rotabase");
    eventually("it has come over", || {
        let answer = client.sql("SELECT code FROM airports");
        if answer.body.contains("FRA") { Ok(()) } else { Err(answer.body) }
    });
    assert_eq!(client.get("/api/me").json()["read_only"], true);
    let refused = client.sql("DELETE FROM airports").json();
    assert_eq!(refused["sqlstate"], "25006", "{refused}");
    assert!(
        refused["hint"].as_str().is_some_and(|it| it.contains(&primary.port.to_string())),
        "{refused}"
    );
}

#[test]
fn disabled_console_leaves_only_monitoring_routes() {
    let server = Server::start_with(&["--set", "console=false"]);
    let status = |path| http::ask(server.http, "GET", path, &[CLOSE], b"").status;
    assert_eq!(
        ["/", "/login", "/api/me", "/metrics", "/healthz"].map(status),
        [404, 404, 404, 200, 200]
    );
}

#[test]
#[ignore = "slow"]
fn one_port_serves_both_http_and_https() {
    let directory = tempfile::tempdir().unwrap();
    certificates::make(directory.path(), "authority", "node");
    let file = |name: &str, kind| format!("{name}={}", directory.path().join(kind).display());
    let (certificate, private) = (file("tls_certificate", "node.crt"), file("tls_key", "node.key"));
    let server = Server::start_with(&["--set", &certificate, "--set", &private]);
    let (address, _) = server.console();
    assert!(address.starts_with("https://"), "{address}");
    let browser = enter(&server);
    assert!(browser.address().starts_with("https://"));
    assert_eq!(server_cookies(&browser)[0]["secure"], true);
    // Metrics remain available over plain HTTP.
    assert_eq!(http::ask(server.http, "GET", "/metrics", &[CLOSE], b"").status, 200);
    let port = server.http.to_string();
    let mut client = Command::new("openssl");
    client.args(["s_client", "-quiet", "-connect", &format!("127.0.0.1:{port}"), "-CAfile"]);
    client.arg(directory.path().join("authority.crt"));
    let printed = tool::run(&mut client, "GET /healthz HTTP/1.0\r\nHost: localhost\r\n\r\n");
    assert!(printed.out.contains("200 OK"), "{printed:?}");
}

/// A local proxy forwards remote requests from a loopback address, so that address must not be trusted.
#[test]
fn loopback_address_does_not_authenticate() {
    let server = Server::start();
    let answer = post(server.http, "/api/login", &[FORM], "user=rotabase");
    assert_eq!(answer.status, 401, "{}", answer.body);
    let answer =
        post(server.http, "/api/login", &[FORM], &format!("user=rotabase&key={}x", key(&server)));
    assert_eq!(answer.status, 401, "{}", answer.body);
    let mut socket = TcpStream::connect(("127.0.0.1", server.http)).unwrap();
    socket
        .write_all(b"GET /?key=1 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        .unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    assert!(answer.contains("location: /login?key=1"), "{answer}");
}

#[test]
fn every_login_needs_a_password_once_the_superuser_has_one() {
    let primary = Server::start_with(&SOCKET_IN_DATA);
    primary.run("CREATE ROLE leaver LOGIN PASSWORD 'former'; ALTER ROLE leaver PASSWORD NULL");
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    replica.retry("SET ROLE leaver");
    let logins = [&primary, &replica].map(|server| Client::with_key(server, "leaver"));
    let psql = |conninfo: String| {
        let conninfo = format!("{conninfo} user=leaver password=former");
        tool::run(Command::new("psql").args(["-X", &conninfo]), "")
    };

    primary.run("ALTER ROLE rotabase PASSWORD 'secret'");
    for conninfo in [primary.conninfo(), primary.local_conninfo(), replica.conninfo()] {
        let error = psql(conninfo).err;
        assert!(error.contains("password authentication failed for user \"leaver\""), "{error}");
    }
    for (server, login) in [&primary, &replica].into_iter().zip(logins) {
        server.wait_for_log("the role has no password");
        assert_eq!(login.get("/api/me").status, 401);
        let refused = Client::claim(server, &format!("user=leaver&key={}", key(server)));
        assert_eq!(refused.err().unwrap().json()["sqlstate"], "28P01");
    }

    // This is the way back from a lost password.
    std::fs::write(primary.data().join("rotabase.toml"), "auth_local = 'trust'").unwrap();
    primary.signal("-HUP");
    eventually("local clients are trusted", || {
        let printed = psql(primary.conninfo());
        if printed.success { Ok(()) } else { Err(printed.err) }
    });
    assert_eq!(Client::with_key(&primary, "leaver").get("/api/me").status, 200);
}

#[test]
fn locking_the_bootstrap_role_opens_no_other_role() {
    let server = Server::start_with(&[]);
    server.run(
        "CREATE USER admin SUPERUSER PASSWORD 'secret'; CREATE USER other SUPERUSER;
        ALTER ROLE rotabase PASSWORD 'secret'; ALTER ROLE rotabase NOLOGIN PASSWORD NULL",
    );
    let psql = |user: &str| {
        let conninfo = format!("{} user={user} password=secret", server.conninfo());
        tool::run(Command::new("psql").args(["-X", &conninfo]), "")
    };

    assert!(psql("admin").success);
    assert!(psql("other").err.contains("password authentication failed"));
    let refused = Client::claim(&server, &format!("user=other&key={}", key(&server)));
    assert_eq!(refused.err().unwrap().json()["sqlstate"], "28P01");
}
