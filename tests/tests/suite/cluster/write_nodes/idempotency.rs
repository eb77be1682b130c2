//! Idempotency keys on write nodes, which look them up on a full node.

use rotabase_tests::cluster::Cluster;

use super::{
    QUERY, WRITERS, assert_fails, insert_assignment, insert_leg, insert_rotation, run, try_run,
    wait_for_rows,
};

const CONSTRAINT: &str = "changes_idempotency_key";

fn keyed(key: &str, sql: &str) -> String {
    format!("SET rotabase.idempotency_key = '{key}';\n{sql};")
}

/// Sends each change to all nodes at once. One attempt must succeed, and all others must fail as duplicates.
pub(super) fn one_attempt_commits(cluster: &Cluster) {
    run(cluster.node(QUERY), "INSERT INTO airplanes (registration) VALUES ('D-KEYS');");
    let named = "INSERT INTO rotations (name) VALUES ('keyed')";
    let changes = [
        named.to_owned(),
        format!("{named} RETURNING length(name)"),
        format!("BEGIN; {named}; {named}; COMMIT"),
        insert_rotation(900),
        insert_leg(900, "AAA", 8),
        format!("BEGIN; {named}; {}; COMMIT", insert_assignment("D-KEYS", 900)),
    ];
    for (number, sql) in changes.iter().enumerate() {
        let script = &keyed(&format!("write-{number}"), sql);
        let errors: Vec<String> = std::thread::scope(|scope| {
            let attempts =
                WRITERS.map(|node| scope.spawn(move || try_run(cluster.node(node), script)));
            let on_full_node = try_run(cluster.node(QUERY), script);
            let results = attempts.into_iter().map(|attempt| attempt.join().unwrap());
            results.chain([on_full_node]).filter_map(Result::err).collect()
        });
        // A leader change can hide the winner's success.
        let is_expected = |error: &String| error.contains(CONSTRAINT) || error.contains("08007");
        assert!(
            errors.len() >= WRITERS.len() && errors.iter().all(is_expected),
            "{sql}: {errors:?}"
        );
    }
    wait_for_rows(cluster.node(QUERY), "SELECT count(*) FROM rotations WHERE name = 'keyed'", "5");
    // The first attempt's leg overlaps that of the retry, but the duplicate error takes precedence.
    let checked = format!("BEGIN; {}; SET CONSTRAINTS ALL IMMEDIATE", changes[4]);
    assert_fails(cluster.node(WRITERS[0]), &keyed("write-4", &checked), &[CONSTRAINT]);
}
