//! Regular expressions from many clients at once.

use futures::future::join_all;

use super::{Limited, MEMORY_LIMIT_BYTES, outcome};

const CLIENTS: usize = 30;

/// Runs one statement for each client at once, checks the server's peak memory, and returns the outcomes.
async fn concurrently(limited: &Limited, sql: impl Fn(usize) -> String) -> Vec<String> {
    let clients = join_all((0..CLIENTS).map(|_| limited.server.connect())).await;
    let statements: Vec<String> = (0..CLIENTS).map(sql).collect();
    let calls = clients.iter().zip(&statements).map(|(client, sql)| outcome(client, sql));
    let outcomes = join_all(calls).await;

    let peak = limited.server.peak_memory().expect("the server runs");
    assert!(peak <= MEMORY_LIMIT_BYTES, "{}: {} MiB", statements[0], peak >> 20);
    outcomes
}

#[tokio::test]
async fn ordinary_patterns_work_for_all_clients() {
    let limited = Limited::start().await;
    let name = |client| format!(r"SELECT 'abc' ~ '^\w{{1,{}}}$'", 255 - 5 * client);
    assert_eq!(concurrently(&limited, name).await, ["t"; CLIENTS]);

    let address = r"SELECT 'a.b@c.de' ~* '^[\w.+-]{1,64}@[\w-]{1,63}(\.[\w-]{1,63}){1,8}$'";
    assert_eq!(concurrently(&limited, |_| address.to_owned()).await, ["t"; CLIENTS]);
}

#[tokio::test]
#[ignore = "slow"]
async fn large_patterns_draw_on_the_pool() {
    let limited = Limited::start().await;
    let groups = |client| format!("SELECT regexp_match('a', repeat('(a)', 90000) || '{client}')");
    let outcomes = concurrently(&limited, groups).await;
    assert!(outcomes.iter().all(|it| it == "null" || it == "53200"), "{outcomes:?}");

    assert_eq!(outcome(&limited.caller, &groups(0)).await, "null");
}
