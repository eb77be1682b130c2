//! Tests of position tokens that are passed from one session to the next.

use rotabase_tests::server::Server;

#[test]
fn a_token_covers_the_one_that_its_session_was_given() {
    let server = Server::start_sharded();
    let first = server.psql("INSERT INTO airports (code) VALUES ('FRA'); SHOW rotabase.position;");
    let first = first.expect_success().lines().last().expect("a token").to_owned();
    let given = format!("SET rotabase.read_after = '{first}'; ");
    let shown = |script: &str| {
        let told = server.psql(&format!("{given}{script} SHOW rotabase.position;"));
        told.expect_success().lines().last().expect("a token").to_owned()
    };
    assert_eq!(shown(""), first, "a session without writes returns the token that it was given");
    let second = shown("INSERT INTO airports (code) VALUES ('MUC'), ('HAM'), ('DEL'), ('BKK');");
    let position_in = |token: &str, shard: &str| -> u64 {
        let mut parts = token.split(',').filter_map(|part| part.split_once(':'));
        parts.find(|part| part.0 == shard).map_or(0, |part| part.1.parse().expect("a number"))
    };
    for part in first.split(',') {
        let (shard, position) = part.split_once(':').expect("a shard and a position");
        assert!(position_in(&second, shard) >= position.parse().expect("a number"), "{second}");
    }
    assert!(second.len() > first.len(), "{second} covers the new write as well as {first}");
}

#[test]
fn current_setting_returns_the_token_of_the_latest_write() {
    let script = "INSERT INTO airports (code) VALUES ('FRA'); \
        SELECT current_setting('rotabase.position'); SHOW rotabase.position;";
    let output = Server::start().run(script);
    let tokens: Vec<&str> = output.lines().skip(1).collect();
    assert!(tokens[0].contains(':') && tokens[0] == tokens[1], "{output}");
}
