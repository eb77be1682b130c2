//! Primary keys, foreign keys and row locks, when the shards' leaders are write nodes.

use rotabase_test_size::sized;
use rotabase_tests::cluster::{Cluster, eventually};

use super::{
    QUERY, WRITERS, assert_fails, insert_assignment, insert_leg, insert_rotation, rotation_id, run,
    try_run,
};

/// Runs scripts concurrently, each on its node.
fn race(cluster: &Cluster, scripts: &[(usize, String)]) -> Vec<Result<String, String>> {
    std::thread::scope(|scope| {
        let start = |(node, script): &(usize, String)| {
            let (server, script) = (cluster.node(*node), script.clone());
            scope.spawn(move || try_run(server, &script))
        };
        let threads: Vec<_> = scripts.iter().map(start).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}

fn assert_one_succeeds(results: &[Result<String, String>]) {
    let duplicates = results.iter().filter(|it| it.as_ref().is_err_and(|it| it.contains("23505")));
    let succeeded = results.iter().filter(|it| it.is_ok()).count();
    assert_eq!((succeeded, duplicates.count()), (1, results.len() - 1), "{results:?}");
}

pub(super) fn keys_are_unique(cluster: &Cluster) {
    let (query, writer) = (cluster.node(QUERY), cluster.node(WRITERS[0]));
    for insert in [
        "INSERT INTO airplanes (registration) VALUES ('D-KEY')".to_owned(),
        insert_rotation(30),
        insert_assignment("D-KEY", 30),
    ] {
        let mut scripts = vec![(QUERY, insert.clone())];
        scripts.extend(WRITERS[..2].iter().map(|node| (*node, insert.clone())));
        scripts.extend(WRITERS[2..].iter().map(|node| (*node, format!("BEGIN; {insert}; COMMIT"))));
        assert_one_succeeds(&race(cluster, &scripts));
    }
    run(writer, &insert_rotation(31));
    let (new, old) = (insert_assignment("D-KEY", 31), insert_assignment("D-KEY", 30));
    for script in [
        format!("{new}, ('D-KEY', '{}')", rotation_id(30)),
        format!("{new}, ('D-KEY', '{}')", rotation_id(31)),
        format!("BEGIN; {new}; {old}; COMMIT"),
        format!("WITH n AS ({new}) {old}"),
    ] {
        assert_fails(writer, &script, &["23505", "airplane_rotations_pkey"]);
    }
    let assigned = "SELECT count(*) FROM airplane_rotations WHERE registration = 'D-KEY'";
    assert_eq!(run(query, assigned), "1");

    // The query node checks leg ids under key locks that the write nodes keep.
    let with_id = |rotation, id: &str| {
        let leg = insert_leg(rotation, "FRA", 5).replace("(rotation_id,", "(id, rotation_id,");
        (QUERY, leg.replace("VALUES (", &format!("VALUES ('{id}', ")))
    };
    let generated = run(writer, &format!("{} RETURNING id", insert_leg(30, "FRA", 1)));
    assert_fails(query, &with_id(31, &generated).1, &["23505", "legs_pkey"]);
    assert_one_succeeds(&race(cluster, &[30, 31].map(|it| with_id(it, &rotation_id(39)))));
}

pub(super) fn references_hold(cluster: &Cluster) {
    let (query, writer) = (cluster.node(QUERY), cluster.node(WRITERS[1]));
    run(writer, "INSERT INTO airplanes (registration) VALUES ('D-REF')");
    let missing = rotation_id(49);
    let airplane =
        format!("INSERT INTO airplanes (registration, rotation_id) VALUES ('D-NONE', '{missing}')");
    for (insert, constraint) in [
        (insert_leg(49, "FRA", 1), "legs_rotation_id_fkey"),
        (airplane, "airplanes_rotation_id_fkey"),
        (insert_assignment("D-REF", 49), "airplane_rotations_rotation_id_fkey"),
        (insert_assignment("D-NONE", 30), "airplane_rotations_registration_fkey"),
    ] {
        assert_fails(writer, &insert, &["23503", constraint]);
        let transaction = format!("BEGIN; {}; {insert}; COMMIT", insert_rotation(48));
        assert_fails(writer, &transaction, &["23503", constraint]);
    }
    for rotation in 40..sized(42, 48) {
        run(writer, &insert_rotation(rotation));
        let delete = format!("DELETE FROM rotations WHERE id = '{}'", rotation_id(rotation));
        let assign = insert_assignment("D-REF", rotation);
        let assign = if rotation % 2 == 0 { assign } else { format!("BEGIN; {assign}; COMMIT") };
        let results = race(cluster, &[(QUERY, delete), (WRITERS[1], assign)]);
        assert!(results[0].is_ok(), "{results:?}");
        assert!(results[1].as_ref().err().is_none_or(|it| it.contains("23503")), "{results:?}");
    }
    let dangling = "SELECT count(*) FROM airplane_rotations WHERE registration = 'D-REF'";
    assert_eq!(run(query, dangling), "0");
}

pub(super) fn row_locks_block_assignments(cluster: &Cluster) {
    let (query, writer) = (cluster.node(QUERY), cluster.node(WRITERS[2]));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut attempts = 0..;
    // A leader change releases a lock for a moment, so repeat with a new airplane if a statement gets through.
    let (holder, assign) = eventually("the lock blocks other sessions", || {
        let registration = format!("L-{}", attempts.next().unwrap());
        run(writer, &format!("INSERT INTO airplanes (registration) VALUES ('{registration}')"));
        let lock =
            format!("SELECT FROM airplanes WHERE registration = '{registration}' FOR UPDATE");
        let holder = runtime.block_on(query.connect());
        let locking = format!("SET rotabase.consistency = strong; BEGIN; {lock}");
        runtime.block_on(holder.batch_execute(&locking)).map_err(|error| format!("{error:?}"))?;
        let assign = insert_assignment(&registration, 30);
        for (server, script) in [
            (query, format!("{lock} NOWAIT")),
            (writer, format!("SET lock_timeout = 100; {assign}")),
            (writer, format!("SET lock_timeout = 100; BEGIN; {assign}; COMMIT")),
        ] {
            let result = try_run(server, &script);
            if !result.as_ref().is_err_and(|error| error.contains("55P03")) {
                return Err(format!("{script}: {result:?}"));
            }
        }
        Ok((holder, assign))
    });
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| run(writer, &format!("BEGIN; {assign}; COMMIT")));
        runtime.block_on(holder.batch_execute("ROLLBACK")).unwrap();
        waiting.join().unwrap();
    });
    assert_fails(query, &assign, &["23505"]);
}

pub(super) fn periods_and_rules_have_keys_and_owners(cluster: &Cluster) {
    let period = format!(
        "INSERT INTO maintenance_periods (registration, id, starts_at, ends_at) VALUES ('D-OWN', '{}', '2026-11-02Z', '2026-11-03Z')",
        rotation_id(1)
    );
    let rule = "INSERT INTO ground_time_rules VALUES ('OWN', '320', '1 hour')".to_owned();
    for (table, insert, owner) in [
        ("maintenance_periods", period, "INSERT INTO airplanes (registration) VALUES ('D-OWN')"),
        ("ground_time_rules", rule, "INSERT INTO airports (code) VALUES ('OWN')"),
    ] {
        assert_fails(cluster.node(WRITERS[0]), &insert, &["23503"]);
        run(cluster.node(WRITERS[1]), owner);
        assert_one_succeeds(&race(cluster, &WRITERS.map(|node| (node, insert.clone()))));
        super::wait_for_rows(cluster.node(QUERY), &format!("SELECT count(*) FROM {table}"), "1");
    }
}

pub(super) fn inserts_in_a_scenario_are_refused(cluster: &Cluster) {
    run(cluster.node(QUERY), "CALL create_scenario('test')");
    let insert = "SET rotabase.scenario = test; INSERT INTO airports (code) VALUES ('SCN')";
    assert_fails(cluster.node(WRITERS[0]), insert, &["0A000"]);
}
