//! Compares the protocol messages for portals, cursors, parameters and notifications with those of PostgreSQL 15.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use bytes::BytesMut;
use postgres_protocol::IsNull;
use postgres_protocol::message::frontend;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;

/// Protocol messages in shorthand: `parse NAME SQL`, `bind PORTAL STATEMENT [binary]`, `execute PORTAL ROWS`,
/// `describe PORTAL`, `close PORTAL`, `text STATEMENT PARAMETER`, `sync`, and `query SQL`.
const CONVERSATIONS: &[&[&str]] = &[
    // FETCH from a portal that is bound but not yet executed.
    &["query BEGIN", "parse s VALUES (1), (2), (3), (4)", "bind p s", "sync"],
    &[
        "query FETCH 1 FROM p",
        "query MOVE 1 FROM p",
        "execute p 1",
        "execute p 0",
        "execute p 0",
        "sync",
    ],
    &["query FETCH p", "query MOVE 0 FROM p", "query CLOSE p", "execute p 0", "sync"],
    &["query ROLLBACK"],
    // FETCH from a partly executed portal.
    &["query BEGIN", "bind p s", "execute p 2", "sync"],
    &["query FETCH 1 FROM p", "describe p", "execute p 5", "sync"],
    &["query FETCH PRIOR FROM p", "query ROLLBACK"],
    &["query BEGIN", "bind p s", "execute p 0", "sync", "query FETCH p", "query ROLLBACK"],
    &["query BEGIN", "bind p s binary", "describe p", "execute p 1", "sync"],
    &["query FETCH 1 FROM p", "describe p", "execute p 1", "sync", "query ROLLBACK"],
    // Execute on a cursor created by DECLARE.
    &[
        "query BEGIN; DECLARE c CURSOR FOR VALUES (1), (2), (3), (4)",
        "describe c",
        "execute c 1",
        "execute c 2",
        "sync",
    ],
    &["query FETCH PRIOR FROM c", "execute c 0", "execute c 0", "close c", "execute c 0", "sync"],
    &["query ROLLBACK"],
    &[
        "query BEGIN; DECLARE c BINARY CURSOR FOR VALUES (1), (2)",
        "query FETCH 1 FROM c",
        "query ROLLBACK",
    ],
    &[
        "query DECLARE h CURSOR WITH HOLD FOR VALUES (1), (2)",
        "execute h 1",
        "sync",
        "execute h 1",
        "sync",
    ],
    &["query CLOSE h"],
    // Portal and cursor names conflict.
    &["query BEGIN", "bind p s", "sync", "query DECLARE p CURSOR FOR SELECT 1", "query ROLLBACK"],
    &["query BEGIN; DECLARE p CURSOR FOR SELECT 1", "bind p s", "sync", "query ROLLBACK"],
    // Statements that return no rows or that change data.
    &["parse b SET application_name = 'x'", "sync"],
    &["query BEGIN", "bind p b", "execute p 0", "execute p 0", "sync", "query ROLLBACK"],
    &["parse i INSERT INTO airports (code) VALUES ('AAA'), ('BBB') RETURNING code || ''", "sync"],
    &["query BEGIN", "bind p i", "execute p 1", "sync", "query FETCH ALL FROM p", "query ROLLBACK"],
    &["query BEGIN", "bind p i", "sync", "query FETCH 1 FROM p", "execute p 0", "sync"],
    &["query SELECT count(*) FROM airports", "query ROLLBACK"],
    // Portals end with their transaction or savepoint.
    &["bind p s", "sync", "query FETCH p", "execute p 0", "sync"],
    &[
        "query BEGIN",
        "query SAVEPOINT a",
        "bind p s",
        "sync",
        "query ROLLBACK TO a",
        "query FETCH p",
        "query ROLLBACK",
    ],
    &[
        "query BEGIN",
        "bind p s",
        "sync",
        "query CLOSE ALL",
        "execute p 0",
        "sync",
        "query ROLLBACK",
    ],
    // A FETCH in a portal.
    &[
        "query BEGIN; DECLARE c CURSOR FOR VALUES (1), (2), (3)",
        "parse f FETCH 2 FROM c",
        "bind p f",
        "describe p",
        "execute p 1",
        "execute p 0",
        "sync",
        "query FETCH c",
        "query ROLLBACK",
    ],
];

struct WireClient(TcpStream);

impl WireClient {
    fn connect(port: u16) -> Self {
        let mut talk = Self(TcpStream::connect(("127.0.0.1", port)).unwrap());
        let mut startup = BytesMut::new();
        frontend::startup_message([("user", "rotabase"), ("database", "rotabase")], &mut startup)
            .unwrap();
        talk.0.write_all(&startup).unwrap();
        talk.answers(1);
        talk
    }

    /// Reads responses until `ready` `ReadyForQuery` messages have arrived.
    fn answers(&mut self, ready: usize) -> Vec<String> {
        let (mut answers, mut left) = (Vec::new(), ready);
        while left > 0 {
            let mut header = [0; 5];
            self.0.read_exact(&mut header).unwrap();
            let length = u32::from_be_bytes(header[1..].try_into().unwrap()) - 4;
            let mut body = vec![0; usize::try_from(length).unwrap()];
            self.0.read_exact(&mut body).unwrap();
            left -= usize::from(header[0] == b'Z');
            let text = String::from_utf8_lossy(&body);
            let fields = |wanted: char| {
                text.split('\0').filter(move |it| it.starts_with(wanted)).collect::<String>()
            };
            let shown = match header[0] {
                b'E' => format!("{} {}", fields('C'), fields('M')),
                b'S' | b'K' => continue,
                // The sender's process id differs.
                b'A' => body[4..].escape_ascii().to_string(),
                _ => text.escape_debug().to_string(),
            };
            answers.push(format!("{} {shown}", char::from(header[0])));
        }
        answers
    }

    fn say(&mut self, messages: &[&str]) -> Vec<String> {
        let mut bytes = BytesMut::new();
        for message in messages {
            put(message, &mut bytes);
        }
        let ready = messages.iter().filter(|it| **it == "sync" || it.starts_with("query ")).count();
        self.0.write_all(&bytes).unwrap();
        self.answers(ready)
    }
}

fn put(message: &str, out: &mut BytesMut) {
    let (verb, rest) = message.split_once(' ').unwrap_or((message, ""));
    let (first, second) = rest.split_once(' ').unwrap_or((rest, ""));
    match verb {
        "parse" => frontend::parse(first, second, [], out).unwrap(),
        "bind" => {
            let (statement, format) = second.split_once(' ').unwrap_or((second, ""));
            let formats = [i16::from(format == "binary")];
            let none = |(): (), _: &mut BytesMut| Ok(IsNull::Yes);
            frontend::bind(first, statement, [], [], none, formats, out)
                .unwrap_or_else(|_| panic!("{message}"));
        }
        "text" => {
            let write = |value: &str, out: &mut BytesMut| {
                out.extend_from_slice(value.as_bytes());
                Ok(IsNull::No)
            };
            frontend::bind("", first, [], [second], write, [], out)
                .unwrap_or_else(|_| panic!("{message}"));
        }
        "execute" => frontend::execute(first, second.parse().unwrap(), out).unwrap(),
        "describe" => frontend::describe(b'P', first, out).unwrap(),
        "close" => frontend::close(b'P', first, out).unwrap(),
        "sync" => frontend::sync(out),
        _ => frontend::query(rest, out).unwrap(),
    }
}

fn compare(conversations: &[&[&str]]) {
    let (server, postgres) = (Server::start(), Postgres::start());
    postgres.run(include_str!("../../../slt/postgres/schema.sql"));
    let (mut ours, mut theirs) =
        (WireClient::connect(server.port), WireClient::connect(postgres.port));
    for messages in conversations {
        assert_eq!(ours.say(messages), theirs.say(messages), "{messages:?}");
    }
}

#[test]
fn portals_and_cursors_share_one_namespace() {
    compare(CONVERSATIONS);
}

#[test]
fn descriptions_follow_cursors_statements_and_settings() {
    compare(&[
        &["query BEGIN; DECLARE c CURSOR FOR SELECT 1 AS a", "parse f FETCH 1 FROM c", "sync"],
        &["query CLOSE c; DECLARE c CURSOR FOR SELECT 'x' AS b, 2 AS c"],
        &["bind p f", "describe p", "execute p 0", "sync", "query COMMIT"],
        &["query PREPARE s AS SELECT 1 AS a", "parse e EXECUTE s", "sync"],
        &["query DEALLOCATE s; PREPARE s AS SELECT 'x' AS b"],
        &["bind p e", "describe p", "execute p 0", "sync"],
        &["parse mdy SELECT date '1/2/2027'", "sync", "query SET DateStyle = 'ISO, DMY'"],
        &["parse dmy SELECT date '1/2/2027'", "bind p dmy", "execute p 0", "sync"],
    ]);
}

#[test]
fn text_with_a_zero_byte_is_rejected() {
    compare(&[
        &["parse t SELECT $1::text", "text t a\0b", "sync"],
        &["parse a SELECT $1::text[]", "text a {a\0b}", "sync"],
        &["parse n SELECT $1::int", "text n 1\0", "sync"],
        &[r"parse c SELECT convert_from('\x6100', 'UTF8')", "bind p c", "execute p 0", "sync"],
    ]);
}

#[test]
fn notifications_follow_savepoints() {
    compare(&[
        &["query LISTEN c", "query BEGIN; NOTIFY c, 'kept'; SAVEPOINT s; NOTIFY c, 'undone'"],
        &["query SAVEPOINT s; RELEASE s; ROLLBACK TO s; COMMIT"],
    ]);
}

#[test]
fn a_query_that_fails_late_sends_no_notification() {
    let server = Server::start();
    let answers = WireClient::connect(server.port).say(&[
        "query LISTEN c",
        "query SELECT pg_notify('c', ''), 1 / (3000 - n) FROM generate_series(1, 3000) n",
    ]);
    assert_eq!(answers[answers.len() - 2..], ["E C22012 Mdivision by zero", "Z I"]);
}

#[test]
fn a_pipeline_has_the_default_modes_after_discard_all() {
    compare(&[
        &["query SET default_transaction_read_only = on"],
        &[
            "parse d DISCARD ALL",
            "bind p d",
            "execute p 0",
            "parse i INSERT INTO airports (code) VALUES ('FRA')",
            "bind q i",
            "execute q 0",
            "sync",
        ],
        &["query SELECT count(*) FROM airports"],
    ]);
}
