//! After one member has acknowledged a GRANT or a REVOKE, the next statement on every member obeys it.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;

use crate::suite::cluster::freshness::leader_and_learner;

const INSERT: &str = "INSERT INTO rotations DEFAULT VALUES";
const SELECT: &str = "SELECT FROM rotations";

const GRANT: &str = "GRANT SELECT, INSERT ON rotations TO anna";
const REVOKE: &str = "REVOKE SELECT, INSERT ON rotations FROM anna";

/// Opens a session of the role. Its queries take no read barrier, which could also update the catalog.
async fn session_of_anna(server: &Server) -> TestClient {
    let session = TestClient::to(server).await;
    session.run("SET rotabase.consistency = eventual; SET ROLE anna").await;
    session
}

#[tokio::test]
#[ignore = "slow"]
async fn changes_apply_at_once_on_members_and_write_nodes_even_while_one_is_down() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let write_node = cluster.add_with(&["--node-type", "write"]);
    cluster.node(write_node).retry(INSERT);
    let owner = TestClient::to(cluster.node(1)).await;
    owner.run("CREATE ROLE anna").await;

    let nodes = [1, 2, write_node, 3];
    let mut sessions = join_all(nodes.map(|node| session_of_anna(cluster.node(node)))).await;
    for rounds in [5, 1] {
        for (change, state) in [(GRANT, "00000"), (REVOKE, "42501")].repeat(rounds) {
            owner.run(change).await;
            join_all(sessions.iter().zip(nodes).map(async |(session, node)| {
                if node != write_node {
                    assert_eq!(session.attempt(SELECT).await, state, "node {node}: {change}");
                }
                assert_eq!(session.attempt(INSERT).await, state, "node {node}: {change}");
            }))
            .await;
        }

        if sessions.len() == nodes.len() {
            sessions.pop();
            cluster.stop(3);
            cluster.node(1).retry(INSERT);
        }
    }
}

#[tokio::test]
async fn member_that_was_paused_during_a_revoke_obeys_it() {
    let cluster = leader_and_learner(&[]);
    let owner = TestClient::to(cluster.node(1)).await;
    owner.run_all(&["CREATE ROLE anna", GRANT]).await;
    let (reader, writer) =
        (session_of_anna(cluster.node(2)).await, session_of_anna(cluster.node(2)).await);
    reader.run_all(&["RESET rotabase.consistency", SELECT]).await;
    writer.run_all(&["BEGIN", INSERT]).await;

    cluster.node(2).hold(true);
    owner.run(REVOKE).await;
    let resume = async { cluster.node(2).hold(false) };
    tokio::join!(reader.refused(SELECT, "42501"), writer.refused(INSERT, "42501"), resume);
}
