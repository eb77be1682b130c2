//! READ COMMITTED transactions wait, return and store the same as PostgreSQL's, in the cases of `tests/interleavings/`.

use rotabase_tests::cluster::Cluster;
use rotabase_tests::files::{in_repository, read};
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use rotabase_tests::transcript::interleaving::{self, CaseResult};

/// The timeout ends a wait that a case does not expect.
const OPTIONS: &str = "-c statement_timeout=20s -c TimeZone=UTC";

async fn run_cases(conninfos: &[String]) -> Vec<CaseResult> {
    let conninfos: Vec<_> =
        conninfos.iter().map(|it| format!("{it} options='{OPTIONS}'")).collect();
    interleaving::run(&in_repository("tests/interleavings/cases.txt"), &conninfos).await
}

async fn assert_same_as_postgres(conninfos: &[String]) {
    let postgres = Postgres::start();
    postgres.run(&read(&in_repository("tests/interleavings/postgres.sql")));
    let reference = [postgres.conninfo()];
    let (expected, found) = tokio::join!(run_cases(&reference), run_cases(conninfos));

    let cases = expected.len();
    let mut failures = Vec::new();
    for ((name, expected), (_, found)) in expected.into_iter().zip(found) {
        let failure = match (expected, found) {
            (Err(failure), _) => format!("on PostgreSQL, {failure}"),
            (_, Err(failure)) => failure,
            (Ok(expected), Ok(found)) if expected == found => continue,
            (Ok(expected), Ok(found)) => format!("PostgreSQL: {expected:?}\nRotabase:   {found:?}"),
        };
        failures.push(format!("== {name}\n{failure}"));
    }

    assert!(cases > 0);
    assert!(failures.is_empty(), "{} of {cases} cases:\n{}", failures.len(), failures.join("\n\n"));
}

#[tokio::test]
#[ignore = "slow"]
async fn one_node_matches_postgres() {
    let server = Server::start_sharded();
    assert_same_as_postgres(&[server.conninfo()]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn three_nodes_match_postgres() {
    let cluster = Cluster::start_with_shards(3, 3);
    assert_same_as_postgres(&[1, 2, 3].map(|number| cluster.node(number).conninfo())).await;
}
