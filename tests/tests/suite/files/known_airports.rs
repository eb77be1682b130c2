//! Tests of the view `known_airports`.

use rotabase_tests::server::Server;

const FRANKFURT: &str = "SELECT * FROM known_airports WHERE code = 'FRA'";
const ROW: &str = "FRA|EDDF|Europe/Berlin";

#[test]
fn a_replica_has_the_list() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let replica = Server::start_on(directory.path(), &["--replica-of", &primary.address()]);
    assert_eq!(replica.run(FRANKFURT).trim(), ROW);
}
