//! Checks that the server's message sequences match those of PostgreSQL 15 for the same input.

use std::sync::atomic::Ordering;

use super::client::*;
use super::fake::{Options, start};

/// Builds a Bind message without parameters.
fn bound(portal: &str, statement: &str) -> Vec<u8> {
    bind(portal, statement, &[], &[], &[])
}

#[tokio::test]
async fn simple_statements_are_answered_in_order() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    assert_eq!(client.exchange(&[query("")]).await, "I Z:I");
    assert_eq!(client.exchange(&[query("rows 2; other")]).await, "T D D C:SELECT_2 C:OK Z:I");
    assert_eq!(
        client.exchange(&[query("rows 1; fail; rows 1")]).await,
        "T D C:SELECT_1 E:22012 Z:I"
    );
    assert_eq!(client.exchange(&[query("begin; fail")]).await, "C:BEGIN E:22012 Z:E");
    assert_eq!(client.exchange(&[query("rows 1")]).await, "E:25P02 Z:E");
    assert_eq!(client.exchange(&[query("rollback")]).await, "C:ROLLBACK Z:I");
    assert_eq!(client.exchange(&[query("notice")]).await, "N:00000 C:DO Z:I");
    assert_eq!(client.exchange(&[query("set")]).await, "C:SET S Z:I");
    assert_eq!(client.exchange(&[query("syntax")]).await, "E:42601 Z:I");
    assert_eq!(client.exchange(&[query("stream 250")]).await.matches('D').count(), 250);
}

#[tokio::test]
async fn extended_statements_are_parsed_bound_described_and_executed() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    let all = [parse("", "rows 1"), bound("", ""), describe('P', ""), execute("", 0), sync()];
    assert_eq!(client.exchange(&all).await, "1 2 T D C:SELECT_1 Z:I");
    let described = [parse("a", "rows $1"), describe('S', "a"), sync()];
    assert_eq!(client.exchange(&described).await, "1 t T Z:I");
    let two =
        [bind("", "a", &[0], &[Some(b"2")], &[0, 1]), execute("", 0), close('S', "a"), sync()];
    assert_eq!(client.exchange(&two).await, "2 D D C:SELECT_2 3 Z:I");
    assert_eq!(client.exchange(&[bound("", "a"), sync()]).await, "E:26000 Z:I");
    let empty =
        [parse("", ""), bound("", ""), describe('P', ""), execute("", 0), execute("", 0), sync()];
    assert_eq!(client.exchange(&empty).await, "1 2 n I I Z:I");
}

#[tokio::test]
async fn values_use_the_requested_format() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    let messages = [
        parse("", "rows $1"),
        bind("", "", &[1], &[Some(&[0, 0, 0, 1])], &[1]),
        execute("", 0),
        sync(),
    ];
    client.send(&messages.concat()).await;
    client.message().await.unwrap();
    client.message().await.unwrap();
    let row = client.message().await.unwrap();
    assert_eq!(row.body, b"\0\x02\0\0\0\x04\0\0\0\0\0\0\0\x05row 0");
}

#[tokio::test]
async fn row_limits_suspend_a_portal_as_postgres_does() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    for source in ["rows 5", "stream 5"] {
        let mut messages = vec![parse("", source), bound("", "")];
        messages.extend([execute("", 2), execute("", 2), execute("", 2), execute("", 0), sync()]);
        assert_eq!(client.exchange(&messages).await, "1 2 D D s D D s D C:SELECT_1 C:SELECT_0 Z:I");
    }
    // When the row count equals the limit, the portal is suspended without checking for more rows.
    let equal = [
        parse("", "rows 2"),
        bound("", ""),
        execute("", 2),
        execute("", 2),
        execute("", 2),
        sync(),
    ];
    assert_eq!(client.exchange(&equal).await, "1 2 D D s C:SELECT_0 C:SELECT_0 Z:I");
    let twice = [parse("", "begin"), bound("", ""), execute("", 0), execute("", 0), sync()];
    assert_eq!(client.exchange(&twice).await, "1 2 C:BEGIN E:55000 Z:E");
}

#[tokio::test]
async fn portals_live_as_long_as_their_transaction() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    assert_eq!(client.exchange(&[parse("", "rows 1"), bound("a", ""), sync()]).await, "1 2 Z:I");
    assert_eq!(client.exchange(&[execute("a", 0), sync()]).await, "E:34000 Z:I");
    assert_eq!(client.exchange(&[query("begin")]).await, "C:BEGIN Z:T");
    assert_eq!(
        client.exchange(&[parse("", "rows 2"), bound("a", ""), execute("a", 1), sync()]).await,
        "1 2 D s Z:T"
    );
    assert_eq!(client.exchange(&[execute("a", 0), sync()]).await, "D C:SELECT_1 Z:T");
    let ended = [parse("", "rollback"), bound("", ""), execute("", 0), execute("a", 0), sync()];
    assert_eq!(client.exchange(&ended).await, "1 2 C:ROLLBACK E:34000 Z:I");
    assert_eq!(client.exchange(&[bound("a", ""), bound("a", ""), sync()]).await, "2 E:42P03 Z:I");
}

#[tokio::test]
async fn error_discards_messages_until_sync() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    let failing =
        [parse("", "fail"), bound("", ""), execute("", 0), parse("", "rows 1"), query("rows 1")]
            .concat();
    assert_eq!(client.exchange(&[[failing, sync()].concat()]).await, "1 2 E:22012 Z:I");
    assert_eq!(client.exchange(&[sync()]).await, "Z:I");
}

#[tokio::test]
async fn invalid_messages_get_the_right_sqlstate() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    assert_eq!(
        client.exchange(&[parse("p", "rows $1"), parse("p", "rows 1"), sync()]).await,
        "1 E:42P05 Z:I"
    );
    let one: &[Option<&[u8]>] = &[Some(b"1")];
    for (message, code) in [
        (bind("", "p", &[], &[], &[]), "08P01"),
        (bind("", "p", &[0, 0], one, &[]), "08P01"),
        (bind("", "p", &[], one, &[0, 1, 0]), "08P01"),
        (bind("", "p", &[9], one, &[]), "22023"),
        (bind("", "p", &[], &[Some(b"x")], &[]), "22P02"),
        (bind("", "p", &[], &[Some(b"\xff")], &[]), "22021"),
        (bind("", "nope", &[], &[], &[]), "26000"),
        (message(b'B', b"abc"), "08P01"),
        (message(b'B', b"\0p\0\0\0\0\x01\0\0\0\x63abc"), "08P01"),
        (message(b'D', b"Xa\0"), "08P01"),
        (message(b'C', b"Xa\0"), "08P01"),
        (message(b'P', b"\0rows 1\0\0\0xx"), "08P01"),
        (message(b'P', b"\0rows \xff\0\0\0"), "22021"),
    ] {
        assert_eq!(client.exchange(&[message, sync()]).await, format!("E:{code} Z:I"));
    }
    assert_eq!(client.exchange(&[message(b'Q', b"rows \xff\0")]).await, "E:22021 Z:I");
    assert_eq!(client.exchange(&[message(b'S', b"abc")]).await, "E:08P01 Z:I");
    assert_eq!(client.exchange(&[message(b'F', b"\0\0\0\x01\0\0\0\0\0\0")]).await, "E:0A000 Z:I");
    assert_eq!(client.exchange(&[bind("", "p", &[], &[None], &[]), sync()]).await, "2 Z:I");
}

#[tokio::test]
async fn failed_transaction_binds_only_statements_that_end_it() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    client.exchange(&[parse("r", "rows 1"), parse("end", "rollback"), sync()]).await;
    client.exchange(&[query("begin; fail")]).await;
    assert_eq!(client.exchange(&[bound("", "r"), sync()]).await, "E:25P02 Z:E");
    assert_eq!(client.exchange(&[describe('S', "r"), sync()]).await, "E:25P02 Z:E");
    assert_eq!(
        client.exchange(&[bound("", "end"), execute("", 0), sync()]).await,
        "2 C:ROLLBACK Z:I"
    );
}

#[tokio::test]
async fn copy_in_ends_on_done_fail_or_bad_data() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    let data = |text: &str| message(b'd', text.as_bytes());
    let done = message(b'c', b"");
    let fail = message(b'f', b"no more\0");
    assert_eq!(
        client.exchange(&[query("copy_in"), data("1\ta\n"), data("2\tb\n"), done.clone()]).await,
        "G C:COPY_2 Z:I"
    );
    assert_eq!(running.observed.copied.load(Ordering::Relaxed), 8);
    assert_eq!(
        client.exchange(&[query("copy_in"), data("1\ta\n"), fail.clone()]).await,
        "G E:57014 Z:I"
    );
    assert_eq!(
        client.exchange(&[query("copy_in; rows 1"), data("!"), data("2"), done.clone()]).await,
        "G E:22P04 Z:I"
    );
    assert_eq!(
        client.exchange(&[query("copy_in; rows 1"), done.clone()]).await,
        "G C:COPY_2 T D C:SELECT_1 Z:I"
    );
    // Extended protocol clients send Sync after Execute before they learn that the statement is a COPY.
    let started = [parse("", "copy_in"), bound("", ""), execute("", 0), sync()].concat();
    let whole = [started.clone(), data("1"), done.clone(), sync()].concat();
    client.send(&whole).await;
    assert_eq!(client.until_ready().await, "1 2 G C:COPY_2 Z:I");
    client.send(&[started, data("!"), data("1"), done, sync()].concat()).await;
    assert_eq!(client.until_ready().await, "1 2 G E:22P04 Z:I");
    // If the statement fails before COPY mode starts, each Sync gets a response and the data is discarded.
    let refused =
        [parse("", "fail"), bound("", ""), execute("", 0), sync(), data("1"), fail, sync()]
            .concat();
    client.send(&refused).await;
    assert_eq!(client.until_ready().await, "1 2 E:22012 Z:I");
    assert_eq!(client.until_ready().await, "Z:I");
}

#[tokio::test]
async fn copy_out_sends_a_message_for_each_row() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    assert_eq!(client.exchange(&[query("copy_out")]).await, "H d d d c C:COPY_3 Z:I");
    let extended = [parse("", "copy_out"), bound("", ""), execute("", 0), sync()];
    assert_eq!(client.exchange(&extended).await, "1 2 H d d d c C:COPY_3 Z:I");
}

#[tokio::test]
async fn protocol_violation_is_reported_and_closes_the_connection() {
    let running = start(Options::default()).await;
    for bad in [
        &b"y\0\0\0\x04"[..],
        b"Q\0\0\0\x03",
        b"Q\x7f\xff\xff\xff",
        b"S\0\x10\0\0",
        b"p\0\0\0\x08abc\0",
    ] {
        let mut client = Client::connect(running.port()).await;
        client.send(bad).await;
        assert_eq!(client.until_ready().await, "E:08P01 closed", "{bad:?}");
    }
    let mut client = Client::connect(running.port()).await;
    client.send(&[query("copy_in"), query("rows 1")].concat()).await;
    assert_eq!(client.until_ready().await, "G E:08P01 closed");
}

#[tokio::test]
async fn a_panic_fails_only_its_statement() {
    let running = start(Options::default()).await;
    let mut bystander = Client::connect(running.port()).await;
    let mut client = Client::connect(running.port()).await;
    assert_eq!(client.exchange(&[query("panic")]).await, "E:XX000 Z:I");
    assert_eq!(client.exchange(&[query("rows 1")]).await, "T D C:SELECT_1 Z:I");
    assert_eq!(bystander.exchange(&[query("rows 1")]).await, "T D C:SELECT_1 Z:I");
    drop(bystander);
    assert!(running.server.shutdown(TIMEOUT).await);
}

#[tokio::test]
async fn an_idle_client_is_notified() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    assert_eq!(client.exchange(&[query("listen")]).await, "C:LISTEN A Z:I");
    client.send(&parse("", "listen")).await;
    client.send(&[bound("", ""), execute("", 0), message(b'H', b"")].concat()).await;
    for letter in *b"12C" {
        assert_eq!(client.message().await.unwrap().letter, letter);
    }
    running.observed.wakeup.notify_one();
    let notified = client.message().await.unwrap();
    assert_eq!((notified.letter, &notified.body[..]), (b'A', &b"\0\0\0\x01news\0{}\0"[..]));
}

#[tokio::test]
async fn discarding_all_closes_portals() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    let messages = [query("begin"), parse("", "rows 1"), bound("a", ""), sync(), query("discard")];
    client.exchange(&messages).await;
    assert_eq!(client.exchange(&[execute("a", 0), sync()]).await, "E:34000 Z:E");
}

#[tokio::test]
async fn metrics_count_statements_errors_rows_and_sessions() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    client.exchange(&[query("rows 3"), query("fail")]).await;
    let page = running.metrics.render();
    for line in [
        "rotabase_statements_total{command=\"SELECT\"} 2",
        "rotabase_errors_total{class=\"22\"} 1",
        "rotabase_rows_sent_total 3",
        "rotabase_sessions 1",
    ] {
        assert!(page.lines().any(|printed| printed == line), "{line} in {page}");
    }
}

/// A client may pipeline executions of a statement, and the session may have several of them in flight.
#[tokio::test]
async fn pipelined_executions_get_the_same_responses_as_sequential_ones() {
    let running = start(Options::default()).await;
    let mut client = Client::connect(running.port()).await;
    assert_eq!(
        client.exchange(&[parse("s", "series $1"), parse("o", "other"), sync()]).await,
        "1 1 Z:I"
    );
    let bound_to = |number: &str| bind("", "s", &[0], &[Some(number.as_bytes())], &[]);
    let run = |number: &str| [bound_to(number), execute("", 0), sync()].concat();
    let described =
        |number: &str| [bound_to(number), describe('P', ""), execute("", 0), sync()].concat();
    let two = [bound_to("1"), execute("", 0), bound_to("2"), execute("", 0), sync()].concat();
    let sent = [
        (run("1"), "2 C:OK Z:I"),
        (run("2"), "2 C:OK Z:I"),
        (described("3"), "2 n C:OK Z:I"),
        // This execution fails without affecting the others.
        (run("7"), "2 E:22012 Z:I"),
        (run("4"), "2 C:OK Z:I"),
        (described("7"), "2 n E:22012 Z:I"),
        // Not a number.
        (run("x"), "E:22P02 Z:I"),
        (run("5"), "2 C:OK Z:I"),
        ([bound("", "o"), execute("", 0), sync()].concat(), "2 C:OK Z:I"),
        (run("7"), "2 E:22012 Z:I"),
        (query("rows 1"), "T D C:SELECT_1 Z:I"),
        (run("6"), "2 C:OK Z:I"),
        (two, "2 C:OK 2 C:OK Z:I"),
        (run("7"), "2 E:22012 Z:I"),
        ([bound_to("1"), execute("", 0), execute("", 0), sync()].concat(), "2 C:OK E:55000 Z:I"),
        (run("8"), "2 C:OK Z:I"),
        (run("7"), "2 E:22012 Z:I"),
    ];
    let all: Vec<u8> = sent.iter().flat_map(|(bytes, _)| bytes.clone()).collect();
    client.send(&all).await;
    for (number, (_, answer)) in sent.iter().enumerate() {
        assert_eq!(client.until_ready().await, *answer, "message {number}");
    }
    // The responses are the same if the input arrives in small fragments.
    for piece in all.chunks(11) {
        client.send(piece).await;
    }
    for (number, (_, answer)) in sent.iter().enumerate() {
        assert_eq!(client.until_ready().await, *answer, "message {number} of pieces");
    }
}
