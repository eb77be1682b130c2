//! Values that take much memory or time to read from a client, or to write as text.

use std::error::Error;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::pin::pin;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::SinkExt as _;
use futures::future::join_all;
use rotabase_tests::server::{DEADLINE, Server};
use tokio_postgres::Client;
use tokio_postgres::types::{Format, IsNull, ToSql, Type, to_sql_checked};

use super::{Limited, MEMORY_LIMIT_BYTES, outcome};

/// Returns the message of the error with which a COPY of `input` fails.
async fn copy_error(client: &Client, sql: &str, input: Vec<u8>) -> String {
    let mut sink = pin!(client.copy_in::<_, Bytes>(sql).await.expect("the COPY starts"));
    let copied = async {
        sink.send(input.into()).await?;
        sink.as_mut().finish().await
    };
    message(&copied.await.expect_err("the COPY fails"))
}

fn message(error: &tokio_postgres::Error) -> String {
    error.as_db_error().expect("the server answers").message().to_owned()
}

const TIMED_OUT: &str = "canceling statement due to statement timeout";

#[tokio::test]
async fn copy_fields_draw_on_the_pool() {
    let limited = Limited::start().await;
    outcome(&limited.caller, "CREATE TEMP TABLE t (j jsonb, n numeric[])").await;

    let numbers = "1e131000,".repeat(3000);
    let document = format!("[{numbers}1]");
    let length = u32::try_from(document.len() + 1).expect("a short field").to_be_bytes();
    let header = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
    let binary = [&header[..], &[0, 1], &length, &[1], document.as_bytes()].concat();
    for (sql, input) in [
        ("COPY t (j) FROM STDIN", document.into_bytes()),
        ("COPY t (j) FROM STDIN (FORMAT binary)", binary),
        ("COPY t (n) FROM STDIN", format!("{{{numbers}1}}").into_bytes()),
    ] {
        assert_eq!(copy_error(&limited.caller, sql, input).await, "out of memory", "{sql}");
    }
}

#[tokio::test]
async fn copy_stops_between_records() {
    let limited = Limited::start().await;
    outcome(&limited.caller, "CREATE TEMP TABLE t (n numeric)").await;
    outcome(&limited.caller, "SET statement_timeout = 500").await;

    // The input fits in one read. Its last line only fails if the timeout is ignored.
    let input = format!("{}x\n", "1e131000\n".repeat(25_000)).into_bytes();
    assert_eq!(copy_error(&limited.caller, "COPY t FROM STDIN", input).await, TIMED_OUT);
}

#[tokio::test]
#[ignore = "slow"]
async fn large_messages_draw_on_the_pool() {
    let limited = Limited::start().await;
    let clients = join_all((0..10).map(|_| limited.server.connect())).await;
    let text = "a".repeat(60_000_000);

    let measure = async |client: &Client| {
        let row = client.query_one("SELECT octet_length($1::text)", &[&text]).await;
        let length = row.map(|row| row.get::<_, i32>(0)).map_err(|error| message(&error));
        assert_eq!(outcome(client, "SELECT 1").await, "1");
        length
    };
    for length in join_all(clients.iter().map(measure)).await {
        assert!(length == Ok(60_000_000) || length == Err("out of memory".into()), "{length:?}");
    }

    assert_eq!(measure(&limited.caller).await, Ok(60_000_000));
    let peak = limited.server.peak_memory();
    assert!(peak.is_some_and(|it| it <= MEMORY_LIMIT_BYTES), "{peak:?}");
}

/// libpq hangs if it has received the error before it has sent the whole message.
#[test]
fn a_discarded_message_fails_only_at_its_end() {
    let server = Server::start_with(&["--set", "memory_limit_bytes=134217728"]);
    let mut stream = TcpStream::connect(server.address()).unwrap();
    stream.write_all(b"\0\0\0\x17\0\x03\0\0user\0rotabase\0\0").unwrap();
    read_until_ready(&mut stream);

    let length = 60_000_000_u32;
    stream.write_all(&[b"Q".as_slice(), &length.to_be_bytes()].concat()).unwrap();
    stream.write_all(&vec![b' '; usize::try_from(length).unwrap() - 5]).unwrap();
    stream.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
    assert!(stream.peek(&mut [0]).is_err(), "the response precedes the last byte");

    stream.write_all(&[0]).unwrap();
    assert!(read_until_ready(&mut stream).contains("C53200"));
}

/// Returns the server's messages up to the one that reports an idle session.
fn read_until_ready(stream: &mut TcpStream) -> String {
    stream.set_read_timeout(Some(DEADLINE)).expect("a timeout");
    let (mut received, mut byte) = (Vec::new(), [0]);
    while !received.ends_with(b"Z\0\0\0\x05I") {
        stream.read_exact(&mut byte).expect("the server responds");
        received.extend(byte);
    }
    String::from_utf8_lossy(&received).into_owned()
}

/// A parameter of any type in the text format.
#[derive(Debug)]
struct TextParameter(String);

impl ToSql for TextParameter {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        out.extend_from_slice(self.0.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}

#[tokio::test]
async fn reading_an_array_stops_between_large_numbers() {
    let limited = Limited::start().await;
    let client = &limited.caller;
    let statement = client.prepare("SELECT $1::numeric[] IS NULL").await.expect("valid");
    outcome(client, "SET statement_timeout = 50").await;

    // The last element only fails if the timeout is ignored.
    let cast = "SELECT ('{' || repeat('1e131000,', 1000) || 'x}')::numeric[] IS NULL";
    assert_eq!(outcome(client, cast).await, "57014");

    let array = TextParameter(format!("{{{}x}}", "1e131000,".repeat(1000)));
    let error = client.query(&statement, &[&array]).await.expect_err("it times out");
    assert_eq!(message(&error), TIMED_OUT);
}

#[tokio::test]
async fn writing_an_array_stops_between_large_numbers() {
    let limited = Limited::start().await;
    let client = &limited.caller;
    outcome(client, "SET statement_timeout = 200").await;

    let numbers = "array_fill(1e131000, ARRAY[600])";
    for value in [numbers.to_owned(), format!("{numbers}::text"), format!("to_jsonb({numbers})")] {
        assert_eq!(outcome(client, &format!("SELECT {value}")).await, "57014", "{value}");
    }

    let binary = client.query(&format!("SELECT {numbers}"), &[]).await;
    assert_eq!(message(&binary.expect_err("it times out")), TIMED_OUT);
}

#[tokio::test]
async fn the_text_of_nested_records_draws_on_the_pool() {
    let limited = Limited::start().await;
    let nested = |levels: usize, text: &str| {
        format!("{}{text}{}", "ROW(".repeat(levels), ")".repeat(levels))
    };

    let short = format!("SELECT {}", nested(2, r#"'a"\', ''"#));
    assert_eq!(outcome(&limited.caller, &short).await, r#"("(""a""""\\\\"","""")")"#);

    for value in [nested(27, "'\"'"), nested(11, "repeat('\"', 200000)")] {
        for sql in [format!("SELECT {value}"), format!("SELECT length({value}::text)")] {
            assert_eq!(limited.run(&sql, DEADLINE).await.as_deref(), Ok("53200"), "{sql}");
        }
    }
}

#[tokio::test]
async fn the_text_of_a_large_document_draws_on_the_pool() {
    let limited = Limited::start().await;
    let sql = "SELECT to_jsonb(repeat(chr(1), 30000000))";
    assert_eq!(limited.run(sql, DEADLINE).await.as_deref(), Ok("53200"));
}

#[tokio::test]
async fn a_row_that_fails_after_its_commit_promises_no_rollback() {
    let limited = Limited::start().await;
    let (insert, large) =
        ("INSERT INTO rotations (name) VALUES (NULL)", "array_fill(1e-16000, ARRAY[20000])");

    for sql in [
        format!("{insert} RETURNING {large}"),
        format!("WITH new AS ({insert} RETURNING id) SELECT {large} FROM new"),
    ] {
        assert_eq!(outcome(&limited.caller, &sql).await, "08007", "{sql}");
    }
    assert_eq!(outcome(&limited.caller, "SELECT count(*) FROM rotations").await, "2");
}
