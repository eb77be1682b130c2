//! Statements that are large, deep or grow when they are planned, against a server with a memory cap. Each either runs or
//! fails at a documented limit; a server that exceeds the cap dies and fails the test.

use std::process::Command;

use bytes::Bytes;
use futures::SinkExt as _;
use rotabase_tests::client::cells;
use rotabase_tests::server::{DEADLINE, Server, binary};
use tempfile::TempDir;
use tokio_postgres::{Client, NoTls};

/// The memory that the server may allocate, including the stacks of its threads.
const MEMORY_BYTES_MAX: u64 = 3 << 30;

/// The longest record of COPY.
const RECORD_BYTES_MAX: usize = 16 << 20;

/// A session of a server with a memory cap.
struct Capped {
    client: Client,
    server: Server,
    _directory: TempDir,
}

impl Capped {
    async fn start() -> Self {
        Self::start_with(&[]).await
    }

    async fn start_with(arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let mut program = Command::new("prlimit");
        program.arg(format!("--data={MEMORY_BYTES_MAX}")).arg(binary());
        // The cap counts address space, of which the allocator by default reserves 1 GiB before it needs any.
        program.env("MIMALLOC_ARENA_RESERVE", "64MiB");
        let server =
            Server::try_launch(program, "127.0.0.1", 0, &directory.path().join("data"), arguments)
                .unwrap_or_else(|printed| panic!("the server did not start: {printed}"));
        Self { client: server.connect().await, server, _directory: directory }
    }

    /// The first value of the last row, or the SQLSTATE.
    async fn result(&self, sql: &str) -> String {
        result_of(&self.client, sql).await
    }

    async fn expect(&self, sql: &str, expected: &str) {
        assert_eq!(self.result(sql).await, expected, "{sql:.300}");
    }

    /// The SQLSTATE of a COPY whose input is `start` and then `megabytes` of one byte; empty if it succeeds.
    async fn copy(&self, sql: &str, start: &[u8], byte: u8, megabytes: usize) -> String {
        let mut sink = Box::pin(self.client.copy_in::<_, Bytes>(sql).await.expect("COPY starts"));
        sink.send(Bytes::copy_from_slice(start)).await.expect("the server reads");
        let megabyte = Bytes::from(vec![byte; 1 << 20]);
        for _ in 0..megabytes {
            sink.send(megabyte.clone()).await.expect("the server reads");
        }
        sink.as_mut().finish().await.map_or_else(|error| sqlstate(&error), |_| String::new())
    }
}

async fn result_of(client: &Client, sql: &str) -> String {
    let finished = tokio::time::timeout(DEADLINE * 3, cells(client, sql, "null")).await;
    match finished.unwrap_or_else(|_| panic!("no result for {sql:.300}")) {
        Ok(rows) => rows.last().and_then(|row| row.first().cloned()).unwrap_or_default(),
        Err(error) => sqlstate(&error),
    }
}

fn sqlstate(error: &tokio_postgres::Error) -> String {
    error.code().map_or_else(|| format!("no SQLSTATE: {error}"), |state| state.code().to_owned())
}

/// `innermost`, put in place of the `@` of `template` `depth` times.
fn nested(template: &str, innermost: &str, depth: usize) -> String {
    (0..depth).fold(innermost.to_owned(), |inner, _| template.replace('@', &inner))
}

/// `count` copies of `template` with their number in place of `#`.
fn numbered(template: &str, count: usize, separator: &str) -> String {
    let items: Vec<String> = (0..count).map(|n| template.replace('#', &n.to_string())).collect();
    items.join(separator)
}

#[tokio::test]
async fn nested_constructs_do_not_copy_their_operands() {
    let capped = Capped::start().await;
    for template in [
        "nullif(@, 0)",
        "(@ BETWEEN 0 AND 2)::int",
        "(1 BETWEEN SYMMETRIC @ AND 0)::int",
        "(@ NOT BETWEEN SYMMETRIC 5 AND 3)::int",
        "CASE @ WHEN 0 THEN 0 WHEN 1 THEN 1 END",
        "CASE (@, 1) WHEN (0, 1) THEN 0 WHEN (1, 1) THEN 1 END",
        "((@, 1) IN ((0, 1), (1, 1)))::int",
        "((@, 1) < (1, 2))::int",
        "((0, 1) <= (@, 0))::int",
        "((@, 1) BETWEEN (0, 0) AND (1, 1))::int",
        "((@, 1) IS DISTINCT FROM (0, 1))::int",
        "(@ IN (0, 1))::int",
        "coalesce(@, 0)",
        "greatest(@, 0)",
        "(SELECT @ AS x GROUP BY x ORDER BY x)",
    ] {
        for innermost in ["x", "ceil(random() / 2 + 0.1)::int"] {
            if innermost == "x" && template.contains("GROUP BY") {
                continue;
            }
            let expression = nested(template, innermost, 40);
            capped.expect(&format!("SELECT {expression} FROM generate_series(1, 1) x"), "1").await;
        }
    }
}

#[tokio::test]
async fn a_volatile_operand_is_evaluated_once() {
    let capped = Capped::start().await;
    // Each condition holds for either value of the coin, and fails for some rows if the coin is tossed twice.
    for condition in [
        "nullif(@, 0) IS DISTINCT FROM 0",
        "CASE @ WHEN 0 THEN true WHEN 1 THEN true ELSE false END",
        "CASE (@, n) WHEN (0, n) THEN true WHEN (1, n) THEN true ELSE false END",
        "@ NOT BETWEEN 1 AND 0",
        "0.5 BETWEEN SYMMETRIC @ * 2 - 2 AND 1",
        "(@, n) IN ((0, n), (1, n))",
        "(@, 0) < (1, 1)",
        "(@, 0) NOT BETWEEN (1, 0) AND (0, 0)",
        "@ IN (0, 1)",
    ] {
        let condition = condition.replace('@', "(random() < 0.5)::int");
        let sql = format!("SELECT count(*) FROM generate_series(1, 500) n WHERE {condition}");
        capped.expect(&sql, "500").await;
    }
    let grouped = "SELECT bool_and(coin = 1) FROM (SELECT (random() < 0.5)::int AS coin \
                   FROM generate_series(1, 500) GROUP BY coin) coins WHERE coin = 1";
    capped.expect(grouped, "t").await;
}

#[tokio::test]
async fn row_comparisons_keep_their_nulls_and_skip_later_fields() {
    let capped = Capped::start().await;
    for (comparison, expected) in [
        ("(one + 0, 1 / zero) < (2, 1)", "t"),
        ("(one + NULL, 1) < (2, 2)", "null"),
        ("(one + 0, NULL) < (2, 2)", "t"),
        ("(one + 0, NULL, 1) <= (1, 2, 2)", "null"),
        ("(one + 0, zero + 2) >= (1, 2)", "t"),
        ("(one + 0, zero + 2) > (1, 2)", "f"),
        ("((one + 0, 3), 1) < ((1, 2 + zero), 9)", "f"),
        ("nullif(one + 1, 0) + 1 FROM (VALUES (1)) v(one) GROUP BY one + 1 --", "3"),
    ] {
        capped
            .expect(&format!("SELECT {comparison} FROM (VALUES (0, 1)) v(zero, one)"), expected)
            .await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn the_optimizer_does_not_double_expressions() {
    let capped = Capped::start().await;
    let start = "SELECT n::numeric AS x FROM generate_series(1, 2) n";
    let wanted = (1_u64 << 40).to_string();
    for template in [
        "SELECT x + x AS x FROM (@) t",
        "SELECT x + x AS x FROM (@) t GROUP BY x + x",
        "SELECT x + x AS x, generate_series(1, 1) FROM (@) t",
    ] {
        let doubled = nested(template, start, 40);
        for sql in [
            format!("SELECT min(x) FROM ({doubled}) t"),
            format!("SELECT x FROM ({doubled}) t WHERE x = {wanted}"),
            format!(
                "SELECT y FROM (VALUES ({wanted}.0::numeric(20))) v(y) WHERE y IN (SELECT x FROM ({doubled}) t)"
            ),
        ] {
            capped.expect(&sql, &wanted).await;
            let explained = capped.result(&format!("EXPLAIN VERBOSE {sql}")).await;
            assert!(explained.contains(' '), "{explained}");
        }
    }
    let keys = nested(
        "SELECT min(code) FROM airports WHERE code = (@) OR code = 'FRA'",
        "SELECT 'MUC'",
        40,
    );
    capped.expect(&keys, "null").await;
}

#[tokio::test]
async fn nested_records_are_limited() {
    let capped = Capped::start().await;
    let quoted = |depth| format!("SELECT length({}::text)", nested("ROW(@)", "'\"'::text", depth));
    capped.expect(&quoted(2), "14").await;
    capped.expect(&quoted(40), "54000").await;
    let shared = nested("SELECT ROW(x, x) AS x FROM (@) t", "SELECT 1 AS x", 40);
    let result = capped.result(&format!("SELECT x = x FROM ({shared}) t")).await;
    assert!(result.starts_with("540"), "{result}");
}

#[tokio::test]
#[ignore = "slow"]
async fn view_expansion_is_limited() {
    let capped = Capped::start().await;
    let twice = |n: usize| format!("SELECT a.x + b.x AS x FROM v{n} a, v{n} b");
    capped.expect(&numbered("CREATE VIEW v# AS SELECT 1 AS x", 31, ";"), "").await;
    // From the outside in, so that no definition exceeds the limit when it is stored.
    for n in (0..30).rev() {
        capped.expect(&format!("CREATE OR REPLACE VIEW v{} AS {}", n + 1, twice(n)), "").await;
    }
    capped.expect("SELECT x FROM v8", "256").await;
    capped.expect("SELECT x FROM v30", "54001").await;
    let queries: Vec<String> = (0..30).map(|n| format!("v{} AS ({})", n + 1, twice(n))).collect();
    capped.expect(&format!("WITH {} SELECT x FROM v30", queries.join(", ")), "1073741824").await;
}

#[tokio::test]
async fn repeated_parsing_and_binding_are_limited() {
    let capped = Capped::start().await;
    // A parser that tries each form of `position` in turn would need 2^40 steps.
    capped.expect(&format!("SELECT {}", nested("position(@, 1)", "1", 40)), "42883").await;
    let bound_twice = "WITH RECURSIVE r AS (SELECT 1 UNION (@)) SELECT * FROM r";
    let result = capped.result(&nested(bound_twice, "SELECT 1", 40)).await;
    assert!(matches!(&*result, "1" | "54001"), "{result}");
    capped.expect("SELECT count(*) OVER w FROM legs WINDOW w AS (w)", "42704").await;
}

#[tokio::test]
async fn deep_trees_are_rejected_before_the_stack_overflows() {
    let capped = Capped::start().await;
    let chain = format!("(@{})", " + 1".repeat(900));
    capped.expect(&format!("SELECT {}", nested(&chain, "1", 120)), "54001").await;
    for link in
        [" BETWEEN true AND true", " IS DISTINCT FROM true", " ISNULL", " NOTNULL", " + t.on"]
    {
        capped.expect(&format!("SELECT true{}", link.repeat(200_000)), "54001").await;
    }
    capped.expect(&format!("SELECT 1{}", " * select".repeat(20_000)), "42601").await;
    capped.expect(&numbered("SELECT 1", 20_000, " MINUS "), "54001").await;
    let queries: Vec<String> = (0..5000).map(|n| format!("q{} AS (TABLE q{n})", n + 1)).collect();
    capped
        .expect(&format!("WITH q0 AS (SELECT 1), {} TABLE q5000", queries.join(", ")), "54001")
        .await;
}

#[tokio::test]
async fn records_that_a_set_returning_function_nests_are_limited() {
    let capped = Capped::start().await;
    let query = "WITH RECURSIVE r(n, x) AS (
            SELECT 1, ROW(1) UNION ALL
            SELECT n + 1, information_schema._pg_expandarray(ARRAY[x]) FROM r WHERE n < #
        ) SELECT count(*) FROM r WHERE x IS NOT NULL";
    capped.expect(&query.replace('#', "5"), "5").await;
    capped.expect(&query.replace('#', "100"), "54000").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn texts_beyond_the_limits_are_rejected() {
    let capped = Capped::start().await;
    capped.expect(&format!("SELECT 1 IN ({}1)", "1,".repeat(8_000_000)), "54000").await;
    capped.expect(&"SELECT 1;".repeat(1_800_000), "54000").await;
    let wide = format!("(SELECT {}) t", numbered("1 AS c#", 1600, ","));
    capped.expect(&format!("SELECT {}* FROM {wide}", "*,".repeat(100_000)), "54011").await;
    let joined =
        format!("WITH w AS (SELECT * FROM {wide}) SELECT 1 FROM {}", numbered("w w#", 900, ","));
    capped.expect(&joined, "54001").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn long_statements_within_the_limits_run() {
    let capped = Capped::start().await;
    let count = |condition: String| {
        format!("SELECT count(*) FROM generate_series(1, 200000) n WHERE {condition}")
    };
    capped.expect(&count(numbered("n = #", 100_000, " OR ")), "99999").await;
    capped.expect(&count(numbered("# <> n", 20_000, " AND ")), "180001").await;
    capped.expect(&count(numbered("n <> #", 20, " AND ") + " AND n <> NULL"), "0").await;
    capped.expect(&count(format!("n IN ({})", numbered("#", 100_000, ","))), "99999").await;
    capped.expect(&format!("SELECT {}", numbered("1 IN (SELECT #)", 5000, " OR ")), "t").await;
    let exists = numbered("EXISTS (SELECT WHERE n > -#)", 3000, " AND ");
    capped.expect(&format!("SELECT n FROM (VALUES (1)) v(n) WHERE {exists}"), "1").await;
    capped
        .expect(
            &format!("SELECT count(*) FROM ({}) t", numbered("SELECT #", 1000, " UNION ")),
            "1000",
        )
        .await;
    capped.expect(&format!("SELECT ARRAY[{}, true]", numbered("#", 100_000, ",")), "42804").await;
    capped.expect(&numbered("SELECT 'é#'", 20_000, ";"), "é19999").await;
    let rows = numbered("('é #')", 20_000, ",");
    capped.expect(&format!("INSERT INTO rotations (name) VALUES {rows}"), "").await;
    let joins = numbered("JOIN rotations r# ON r#.id = r.id", 150, " ");
    let joined = format!("SELECT count(*) FROM rotations r {joins} WHERE r.name = 'é 7'");
    capped.expect(&joined, "1").await;
    assert!(capped.result(&format!("EXPLAIN {joined}")).await.contains(' '));
}

/// A statement whose parsing takes far longer than a millisecond, and whose binding then fails.
fn long_to_parse() -> String {
    format!("SELECT 1 IN ({}missing)", "1,".repeat(900_000))
}

#[tokio::test]
#[ignore = "slow"]
async fn statement_timeout_interrupts_parsing_binding_and_long_expressions() {
    let capped = Capped::start().await;
    capped.expect("CREATE VIEW v0 AS SELECT 1 AS x", "").await;
    for n in 0..12 {
        capped
            .expect(&format!("CREATE VIEW v{} AS TABLE v{n} UNION ALL TABLE v{n}", n + 1), "")
            .await;
    }
    capped.expect("SET statement_timeout = 1", "").await;
    // Without the timeout each of these ends with 42703.
    for sql in [long_to_parse(), "SELECT missing FROM v12".to_owned()] {
        capped.expect(&sql, "57014").await;
        let error = capped.client.prepare(&sql).await.expect_err("it times out");
        let message = error.as_db_error().map(tokio_postgres::error::DbError::message);
        assert_eq!(message, Some("canceling statement due to statement timeout"));
    }
    let endless = "(SELECT max(n)::text FROM (SELECT generate_series(1, 1e15::bigint) n) t)";
    capped.expect(&format!("INSERT INTO rotations (name) VALUES ({endless})"), "57014").await;
}

#[tokio::test]
async fn a_cancel_request_interrupts_parsing() {
    let capped = Capped::start().await;
    let (sql, token) = (long_to_parse(), capped.client.cancel_token());
    let other = capped.server.connect().await;
    let cancelling = async {
        loop {
            token.cancel_query(NoTls).await.expect("the server accepts the request");
            assert_eq!(result_of(&other, "SELECT 1").await, "1");
        }
    };
    tokio::select! {
        result = capped.result(&sql) => assert_eq!(result, "57014"),
        () = cancelling => {}
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn every_copy_format_limits_its_records() {
    let capped = Capped::start().await;
    let megabytes = (RECORD_BYTES_MAX >> 20) + 1;
    for table in
        ["airports", "airplanes", "rotations", "legs", "leg_rotations", "airplane_rotations"]
    {
        let sql = format!("COPY {table} FROM STDIN (FORMAT csv)");
        assert_eq!(capped.copy(&sql, b"", b'a', megabytes).await, "54000", "{sql}");
    }
    for (options, start, byte) in [
        ("FORMAT text", &b""[..], b'a'),
        ("FORMAT text, HEADER", b"", b'a'),
        ("FORMAT csv, HEADER match", b"", b'a'),
        ("FORMAT csv", b"FRA\n\"", b'\n'),
        ("FORMAT csv, ENCODING 'WIN1252'", b"", 0xe9),
        ("FORMAT csv", b"\xff\xfea\0", 0x4e),
        ("FORMAT binary", b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x01\x01\x10\0\0", b'a'),
    ] {
        let sql = format!("COPY airports (code) FROM STDIN ({options})");
        assert_eq!(capped.copy(&sql, start, byte, megabytes).await, "54000", "{sql}");
    }
    // SSIM has a smaller limit of its own, and reports a longer line as a malformed record.
    assert_eq!(capped.copy("COPY ssim FROM STDIN", b"\n1", b'A', megabytes).await, "22P04");
    // Input after the end marker belongs to no record.
    let sql = "COPY airports (code) FROM STDIN";
    assert_eq!(capped.copy(sql, b"FRA\n\\.\n", b'a', megabytes).await, "");
}

#[tokio::test]
#[ignore = "slow"]
async fn large_values_are_limited_in_total() {
    // The statement's own limit applies even if the node's memory does not.
    let start = || Capped::start_with(&["--set", "memory_limit_bytes=17179869184"]);
    let capped = start().await;
    for (seed, doubled) in [
        ("repeat('a', 1000000)", "x || x"),
        ("array_fill(1, ARRAY[10000])", "x || x"),
        ("to_jsonb(repeat('a', 1000000))", "jsonb_build_array(x, x)"),
    ] {
        let template = format!("(SELECT {doubled} AS x FROM @ t)");
        let query = nested(&template, &format!("(SELECT {seed} AS x)"), 40);
        capped.expect(&format!("SELECT x IS NULL FROM {query} t"), "54000").await;
    }
    drop(capped);

    // The cap also counts the address space that the allocator has kept from earlier statements.
    let capped = start().await;
    let many = numbered("repeat('a', 300000000 + #)", 20, ", ");
    capped.expect(&format!("SELECT ARRAY[{many}] IS NULL"), "54000").await;
    // Values that are no longer in use do not count.
    let streamed =
        "SELECT count(*) FROM generate_series(1, 30) n WHERE repeat('a', 100000000 + n) <> ''";
    capped.expect(streamed, "30").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn calls_with_long_arguments_finish_or_can_be_interrupted() {
    let capped = Capped::start().await;
    let numbers = "array(SELECT generate_series(1, 300000))";
    for (call, expected) in [
        (format!("{numbers} @> {numbers}"), "t"),
        (format!("{numbers} @> ({numbers} || NULL::int)"), "f"),
        (format!("{numbers} && array(SELECT -generate_series(1, 300000))"), "f"),
        (
            "translate(repeat('ab', 1000000), repeat('c', 1000000) || 'bb', 'd') = \
             repeat('a', 1000000)"
                .into(),
            "t",
        ),
        ("btrim(repeat('a', 3000000) || 'c', repeat('b', 3000000) || 'a')".into(), "c"),
    ] {
        capped.expect(&format!("SELECT {call}"), expected).await;
    }
    capped.expect("SET statement_timeout = '1s'", "").await;
    for call in [
        "repeat('a', 2000000) LIKE '%' || repeat('a_', 500000) || 'b'".to_owned(),
        format!("to_jsonb({numbers}) @> to_jsonb({numbers})"),
        format!("to_jsonb({numbers}::text[]) ?& {numbers}::text[]"),
        format!("jsonb_path_match(to_jsonb({numbers}), '$[*] == -$[*]')"),
    ] {
        capped.expect(&format!("SELECT {call}"), "57014").await;
    }
}
