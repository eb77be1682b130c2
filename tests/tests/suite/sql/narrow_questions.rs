//! A narrower query must not read many more rows than a wider one, or than a faster way to write it.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

/// The most rows that a query may read for each row of its faster equivalent.
const FACTOR_MAX: usize = 3;

/// One transaction with events in all histories: 40 flights on 60 days, in 240 rotations with an airplane each.
const IMPORT: &str = "BEGIN; SET LOCAL rotabase.note = 'import';
    INSERT INTO airports (code) SELECT 'Q' || chr(65 + n / 26) || chr(65 + n % 26) FROM generate_series(0, 239) n;
    INSERT INTO rotations (id, name) SELECT md5(n::text)::uuid, 'R' || n FROM generate_series(0, 239) n;
    INSERT INTO airplanes (registration, rotation_id) SELECT 'D-' || n, md5(n::text)::uuid FROM generate_series(0, 239) n;
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time)
    SELECT md5((n / 10)::text)::uuid, 'RB', n / 60 + 1, date '2026-01-01' + n % 60, 'QAA', 'QAB', off, off + '1 hour'
    FROM generate_series(0, 2399) n, LATERAL (SELECT timestamptz '2026-01-01 08:00Z' + n % 60 * interval '1 day') t (off);
    COMMIT";

/// A small transaction with events in all histories.
const EDIT: &str = "BEGIN; SET LOCAL rotabase.note = 'edit';
    UPDATE airports SET minimum_ground_time = '10 min' WHERE code = 'QBA';
    UPDATE airplanes SET aircraft_type = '320' WHERE registration = 'D-10';
    UPDATE legs SET service_type = 'C' WHERE flight_number = 2 AND day_of_origin = '2026-02-10';
    COMMIT";

/// Each history, its first column, and a query for a few of its objects, including the edited one.
const HISTORIES: [(&str, &str, &str); 4] = [
    ("leg_history", "leg_id", "SELECT id FROM legs WHERE carrier = 'RB' AND flight_number = 2"),
    ("rotation_history", "rotation_id", "SELECT id FROM rotations WHERE name LIKE 'R10%'"),
    (
        "airplane_history",
        "registration",
        "SELECT registration FROM airplanes WHERE registration LIKE 'D-10%'",
    ),
    ("airport_history", "code", "SELECT code FROM airports WHERE code LIKE 'QB%'"),
];

async fn imported(server: &Server) -> TestClient {
    let client = TestClient::to(server).await;
    client.run(IMPORT).await;
    client.run("UPDATE legs SET service_type = 'F' WHERE flight_number > 25").await;
    client.run(EDIT).await;
    client.run("SELECT count(aircraft_type) FROM legs").await;
    client
}

/// Returns the rows, events and cached rows that a query reads, and its plan.
pub(super) async fn rows_read(client: &TestClient, query: &str) -> (usize, String) {
    let plan = client.rows(&format!("EXPLAIN (ANALYZE, VERBOSE, COSTS off) {query}")).await;
    let (mut read, mut loops) = (0, 1);
    for line in &plan {
        let after =
            |label: &str| line.split_once(label)?.1.trim_end_matches(')').parse::<usize>().ok();
        loops = after("loops=").unwrap_or(loops);
        read += after("Uncached Rows Read: ").unwrap_or(0);
        read += after("Cached Rows Examined: ").unwrap_or(0) * loops;
    }
    (read, plan.join("\n"))
}

async fn assert_reads_like(client: &TestClient, query: &str, faster: &str) {
    let (read, plan) = rows_read(client, query).await;
    let (least, _) = rows_read(client, faster).await;
    assert!(
        read > 0 && read <= least * FACTOR_MAX,
        "{read} rows, against {least}: {query}\n{plan}"
    );
}

async fn assert_equivalent(client: &TestClient, query: &str, faster: &str) {
    assert_eq!(client.rows(query).await, client.rows(faster).await, "{query}");
    assert_reads_like(client, query, faster).await;
}

async fn change(client: &TestClient, column: &str, note: &str) -> String {
    client.one(&format!("SELECT {column} FROM changes WHERE note = '{note}'")).await
}

#[tokio::test]
#[ignore = "slow"]
async fn a_time_range_with_an_import_keeps_the_lookups_of_a_join() {
    let server = Server::start();
    let client = imported(&server).await;
    let conditions = [
        "changed_at BETWEEN '2001-01-01' AND '2999-01-01'".to_owned(),
        "changed_at > now() - interval '1 day'".to_owned(),
        format!("changed_at = '{}'", change(&client, "changed_at", "import").await),
        format!("transaction_id = '{}'", change(&client, "id", "import").await),
    ];

    for (history, key, objects) in HISTORIES {
        for from in [
            format!("{history} h JOIN ({objects}) o (k) ON {key} = k WHERE"),
            format!("({objects}) o (k) LEFT JOIN {history} h ON {key} = k AND"),
            format!("{history} h WHERE {key} IN ({objects}) AND"),
        ] {
            for condition in &conditions {
                let count = format!("SELECT count(h.version) FROM {from}");
                let unindexed = format!("{count} ({condition})::int > 0");
                assert_equivalent(&client, &format!("{count} {condition}"), &unindexed).await;
            }
        }
    }
}

#[tokio::test]
async fn a_join_with_a_small_change_replays_only_its_objects() {
    let server = Server::start();
    let client = imported(&server).await;
    let (id, at) =
        (change(&client, "id", "edit").await, change(&client, "changed_at", "edit").await);

    for (history, key, objects) in HISTORIES {
        let alone = format!("SELECT count(*) FROM {history} h");
        for condition in [
            format!("changed_at >= '{at}'"),
            format!("transaction_id = '{id}'"),
            format!("transaction_id IN ('{id}', md5('')::uuid)"),
        ] {
            let joined = format!("{alone} JOIN ({objects}) o (k) ON {key} = k WHERE {condition}");
            let separate = format!(
                "{alone} WHERE {condition} AND {key}::text || '' IN (SELECT k::text FROM ({objects}) o (k))"
            );
            assert_eq!(client.rows(&joined).await, client.rows(&separate).await, "{joined}");

            // The join lists its objects, but replays only those that have changed.
            let (listed, _) = rows_read(&client, objects).await;
            let (changed, _) = rows_read(&client, &format!("{alone} WHERE {condition}")).await;
            let (read, plan) = rows_read(&client, &joined).await;
            assert!(read <= listed + changed * FACTOR_MAX, "{listed} and {changed}\n{plan}");
        }

        for condition in [format!("c.changed_at >= '{at}'"), "note = 'edit'".to_owned()] {
            let joined =
                format!("{alone} JOIN changes c ON c.id = transaction_id WHERE {condition}");
            assert_equivalent(&client, &joined, &format!("{alone} WHERE transaction_id = '{id}'"))
                .await;
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn rows_of_one_transaction_share_its_replay() {
    let server = Server::start();
    let client = imported(&server).await;
    let outer = "(SELECT * FROM rotation_history WHERE rotation_id = md5('10')::uuid) o";

    let by_id = HISTORIES.map(|it| (it.0, "h.transaction_id = o.transaction_id"));
    let by_time = [
        ("leg_history", "h.changed_at = o.changed_at"),
        ("airport_history", "h.changed_at <= o.changed_at + o.version * interval '1 microsecond'"),
        ("events", "h.recorded_at = o.changed_at"),
    ];
    for (history, key) in by_id.into_iter().chain(by_time) {
        let on = format!("{key} AND h.version > o.version");
        let whole =
            format!("SELECT count(*) FROM {outer} JOIN (TABLE {history} OFFSET 0) h ON {on}");
        let (expected, (least, _)) = (client.one(&whole).await, rows_read(&client, &whole).await);

        for query in [
            format!("SELECT count(*) FROM {outer} JOIN {history} h ON {on}"),
            format!("SELECT sum((SELECT count(*) FROM {history} h WHERE {on})) FROM {outer}"),
        ] {
            assert_eq!(client.one(&query).await, expected, "{query}");
            let (read, plan) = rows_read(&client, &query).await;
            assert!(read > 0 && read <= least * FACTOR_MAX, "{read}, against {least}\n{plan}");
        }
    }
}

#[tokio::test]
async fn a_lateral_function_sees_only_the_rows_of_a_selective_join() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let documents = "(SELECT n, CASE n WHEN 7 THEN '[\"a\", \"b\"]' ELSE to_jsonb(n) END \
                     FROM generate_series(1, 300) n OFFSET 0) d (n, tags)";

    for on in ["d.n = w.n", "d.n BETWEEN w.n AND w.n", "(d.n = w.n OR d.n = -w.n)"] {
        for lateral in [
            ", jsonb_array_elements_text(tags) t WHERE t = w.tag",
            "JOIN jsonb_array_elements_text(tags) t ON t <= w.tag",
            "LEFT JOIN jsonb_array_elements_text(tags) t ON true WHERE t = w.tag",
            ", unnest(ARRAY[tags]) u, jsonb_array_elements_text(u) t WHERE t = w.tag",
        ] {
            let wanted = "(VALUES (7, 'a'), (0, 'b')) w (n, tag)";
            let query = format!("SELECT t FROM {documents} JOIN {wanted} ON {on} {lateral}");
            assert_eq!(client.rows(&query).await, ["a"], "{query}");
        }
    }
}

#[tokio::test]
async fn a_lateral_function_skips_the_unmatched_rows_that_a_condition_rejects() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let tables = "CREATE TEMP TABLE w AS SELECT 7 AS n, 'a'::text AS tag;
        CREATE TEMP TABLE d AS SELECT n, CASE n WHEN 7 THEN '[\"a\", \"b\"]' ELSE to_jsonb(n) END AS tags
        FROM generate_series(1, 30) n";
    client.run(tables).await;

    for join in [
        "d LEFT JOIN w USING (n)",
        "w RIGHT JOIN d ON d.n = w.n",
        "d FULL JOIN w USING (n)",
        "(SELECT tag, tags FROM d LEFT JOIN w USING (n) WHERE n > 0) s",
        "generate_series(1, 30) g LEFT JOIN (d LEFT JOIN w USING (n)) ON g = n",
    ] {
        for lateral in [
            ", jsonb_array_elements_text(tags) t WHERE t = tag",
            "JOIN jsonb_array_elements_text(tags) t ON t <= tag",
            "LEFT JOIN jsonb_array_elements_text(tags) t ON true WHERE t = tag",
            ", unnest(ARRAY[tags]) u, jsonb_array_elements_text(u) t WHERE t = tag",
        ] {
            let query = format!("SELECT t FROM {join} {lateral}");
            assert_eq!(client.rows(&query).await, ["a"], "{query}");
        }

        // These keep the unmatched rows.
        for lateral in [
            ", unnest(ARRAY[tags::text]) t WHERE t <> tag OR tag IS NULL",
            ", unnest(ARRAY[tags::text]) t WHERE t <> coalesce(tag, '')",
            "LEFT JOIN unnest(ARRAY[tags::text]) t ON t = tag",
        ] {
            let query = format!("SELECT count(*) FROM {join} {lateral}");
            assert_eq!(client.one(&query).await, "30", "{query}");
        }
    }
}

#[tokio::test]
async fn a_lateral_function_keeps_the_lookups_in_a_history() {
    let server = Server::start();
    let client = imported(&server).await;

    for (history, key, objects) in HISTORIES {
        let join = format!("SELECT count(*) FROM {history} JOIN ({objects}) o (k) ON {key} = k");
        for lateral in [
            format!("jsonb_array_elements_text(jsonb_build_array({key})) t WHERE t = k::text"),
            format!("unnest(ARRAY[{key}]) t WHERE t = k"),
        ] {
            assert_equivalent(&client, &format!("{join}, {lateral}"), &join).await;
        }
    }
}

#[tokio::test]
async fn findings_are_computed_once_for_all_legs() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(&IMPORT.replace("2399", "299")).await;
    let legs = "SELECT count(*) FROM (SELECT * FROM legs WHERE flight_number = 5 OFFSET 0) l WHERE";
    let once = format!(
        "{legs} id::text = ANY (ARRAY(SELECT unnest(leg_ids)::text FROM schedule_findings))"
    );
    let (expected, (least, _)) = (client.one(&once).await, rows_read(&client, &once).await);
    assert_eq!(expected, "60");

    for findings in [
        "schedule_findings, unnest(leg_ids) i WHERE i = l.id",
        "schedule_findings JOIN unnest(leg_ids) i ON i = l.id",
        "schedule_findings WHERE l.id = ANY (leg_ids)",
        "(SELECT unnest(leg_ids) i FROM schedule_findings) f WHERE i = l.id",
    ] {
        for query in [
            format!("{legs} EXISTS (SELECT FROM {findings})"),
            format!("{legs} (suffix = 'X' OR EXISTS (SELECT FROM {findings}))"),
            format!("{legs} (SELECT true FROM {findings} LIMIT 1)"),
        ] {
            assert_eq!(client.one(&query).await, expected, "{query}");
            let (read, plan) = rows_read(&client, &query).await;
            assert!(read > 0 && read <= least, "{read} rows, against {least}\n{plan}");
        }
    }
}

#[tokio::test]
async fn a_label_selects_one_branch_of_a_union() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    // A hash join restricts the scan of a table only from 4,096 rows.
    client.run(&IMPORT.replace("2399", "4199").replace("239", "419")).await;
    client.run("SELECT count(aircraft_type) FROM legs").await;

    let branch = "SELECT 'few' AS label, id FROM legs WHERE carrier = 'RB' AND flight_number = 2";
    let view = format!(
        "CREATE VIEW labelled AS SELECT 'window', lag(id) OVER (ORDER BY arrival_time) FROM legs
         UNION ALL {branch}
         UNION ALL SELECT 'history', leg_id FROM rotation_history WHERE version > 1
         UNION ALL SELECT 'join', a.id FROM legs a JOIN legs b USING (rotation_id) GROUP BY 1, 2"
    );
    client.run(&view.replacen(" AS ", " (label, id) AS ", 1)).await;

    for join in ["", "JOIN legs USING (id)", "JOIN leg_history ON leg_id = id"] {
        let alone = format!("SELECT count(*) FROM ({branch}) b {join}");
        let union = format!("SELECT count(*) FROM labelled {join} WHERE");
        for condition in [
            "label = 'few'",
            "label IN ('few', 'other')",
            "label NOT IN ('window', 'history', 'join')",
            "label = ANY ('{few}')",
            "upper(label) LIKE 'F%'",
        ] {
            assert_equivalent(&client, &format!("{union} {condition}"), &alone).await;
        }

        client.run(&format!("DEALLOCATE ALL; PREPARE one AS {union} label = $1")).await;
        assert_equivalent(&client, "EXECUTE one('few')", &alone).await;
        assert_eq!(client.one("EXECUTE one(NULL)").await, "0");
    }

    // An aggregate without groups has a row even if its input has none.
    let total = "SELECT count(*) FROM labelled WHERE label = 'other' UNION ALL SELECT 7";
    assert_eq!(client.rows(total).await, ["0", "7"]);
}

#[tokio::test]
async fn a_join_looks_up_its_legs_in_a_house_rule() {
    const RULES: &str = "CREATE VIEW house_rule_plain AS
            SELECT id AS leg_id, day_of_origin::text AS message FROM legs;
        CREATE VIEW house_rule_ranked AS
            SELECT id AS leg_id, (rank() OVER (ORDER BY departure_time))::text AS message FROM legs;
        CREATE TEMP TABLE few AS SELECT id FROM legs WHERE rotation_id = md5('7')::uuid";

    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(IMPORT).await;
    client.run(RULES).await;

    for rule in ["plain", "ranked"] {
        let view = format!("house_rule_{rule}");
        let branch = format!("(SELECT * FROM rule_breaches WHERE rule = '{rule}') b");
        for query in [
            "SELECT message FROM RULE JOIN few ON id = leg_id ORDER BY id",
            "SELECT message FROM few LEFT JOIN RULE ON id = leg_id AND message <> '' ORDER BY id",
        ] {
            let faster = query.replace("RULE", &view);
            assert_equivalent(&client, &query.replace("RULE", &branch), &faster).await;
        }
    }
}

#[tokio::test]
async fn the_newest_rows_of_an_object_are_the_only_ones_built() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(&IMPORT.replace("2399", "9")).await;
    for minutes in 1..=50 {
        let edit = format!(
            "UPDATE airports SET minimum_ground_time = '{minutes} min' WHERE code = 'QAA';
             UPDATE airplanes SET minimum_ground_time = '{minutes} min' WHERE registration = 'D-0';
             UPDATE legs SET arrival_time = arrival_time + '1 min' WHERE day_of_origin = '2026-01-01'"
        );
        client.run(&edit).await;
    }

    for (history, key, _) in HISTORIES {
        let object = client
            .one(&format!("SELECT {key} FROM {history} ORDER BY changed_at DESC LIMIT 1"))
            .await;
        let rows = format!("SELECT * FROM {history} WHERE {key} = '{object}' ORDER BY changed_at");
        for count in [5, 45] {
            let newest = format!("{rows} DESC LIMIT {count}");
            let sorted = format!("{rows}::text::timestamptz DESC LIMIT {count}");
            assert_equivalent(&client, &newest, &sorted).await;

            let (_, plan) = rows_read(&client, &newest).await;
            assert!(!plan.contains("Sort"), "{plan}");
        }

        let (_, plan) = rows_read(&client, &format!("{rows} DESC LIMIT 5")).await;
        assert_eq!(plan.matches("rows=5 ").count(), 2, "{plan}");
    }

    for rows in
        ["airplane_history WHERE registration = 'D-0'", "airport_history WHERE code = 'QAA'"]
    {
        for order in ["version DESC", "changed_at DESC, version DESC", "version, event_type"] {
            let page = format!("SELECT * FROM {rows} ORDER BY {order} LIMIT 5");
            let (_, plan) = rows_read(&client, &page).await;
            assert!(!plan.contains("Sort") && plan.matches("rows=5 ").count() == 2, "{plan}");
        }
    }
}
