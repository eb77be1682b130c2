//! libpq's connection options and environment variables in `backup --from`.

use rotabase_tests::certificates;

use super::{Site, assert_fails, text};

#[test]
fn tls_variables_are_honoured() {
    let site = Site::new();
    certificates::make(site.directory.path(), "ours", "node");
    certificates::make(site.directory.path(), "others", "stranger");
    let certificate = format!("tls_certificate={}", text(&site.path("node.crt")));
    let key = format!("tls_key={}", text(&site.path("node.key")));
    let server = site.create("plan", &["--set", &certificate, "--set", &key]);
    let back_up = |from: &str, environment: &[(&str, &str)]| {
        site.run_with(&["backup", "--from", from, "--to", "backups"], environment)
    };
    let (from, verify) = (server.conninfo(), ("PGSSLMODE", "verify-full"));
    assert_fails(&back_up(&from, &[verify]), "sslrootcert");
    assert_fails(&back_up(&from, &[verify, ("PGSSLROOTCERT", "others.crt")]), "certificate");
    back_up(&from, &[verify, ("PGSSLROOTCERT", "ours.crt")]).expect_success();
    back_up(&format!("{from} sslmode=require"), &[verify]).expect_success();
    back_up(&format!("{from} sslcert=node.crt sslkey=node.key"), &[]).expect_success();
    let port = server.port.to_string();
    let url = "postgresql://rotabase@127.0.0.1/rotabase?sslrootcert=ours%2Ecrt";
    back_up(url, &[verify, ("PGPORT", &port)]).expect_success();

    back_up(&from, &[("PGGSSENCMODE", "disable")]).expect_success();
    for variable in [("PGGSSENCMODE", "require"), ("PGSSLCRL", "revoked"), ("PGSERVICE", "plan")] {
        assert_fails(&back_up(&from, &[variable]), variable.0);
    }
    assert_fails(&back_up(&from, &[("PGSSLMODE", "verify")]), "sslmode");
}

#[test]
fn a_peer_certificate_needs_no_further_option() {
    let site = Site::new();
    certificates::make(site.directory.path(), "ours", "node");
    let arguments = certificates::arguments(site.directory.path(), "node", "ours");
    let server = site.create("plan", &arguments.iter().map(String::as_str).collect::<Vec<_>>());
    let from =
        format!("{} sslcert=node.crt sslkey=node.key sslrootcert=ours.crt", server.conninfo());
    for from in [format!("{from} sslmode=verify-full"), from] {
        site.run(&["backup", "--from", &from, "--to", "backups"]).expect_success();
    }
}

#[test]
fn a_follower_exits_if_the_node_rejects_its_role() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    let from = format!("{} user=unknown password=wrong", server.conninfo());
    assert_fails(&site.run(&["backup", "--follow", "--from", &from, "--to", "backups"]), "unknown");
}
