//! Tests the conversion of JSON parameters in the console's API.

use rotabase_tests::http::Answer;

use super::{Client, empty, post};

/// Posts a body as text, because `serde_json::Value` may round its numbers.
fn send(client: &Client, path: &str, body: &str) -> Answer {
    let headers = [("Cookie", client.cookie.as_str()), ("Content-Type", "application/json")];
    post(client.port, path, &headers, body)
}

fn statement(parameter: &str) -> String {
    format!(r#"{{"sql": "SELECT $1::text", "parameters": [ {parameter} ]}}"#)
}

#[test]
fn parameters_keep_their_digits_and_key_order() {
    let (_server, client) = empty();
    for (parameter, text) in [
        (r#""a\u00e9""#, Some("aé")),
        ("null", None),
        ("true", Some("true")),
        ("12345678901234567890123.10", Some("12345678901234567890123.10")),
        (r#"[ "a\"b", null, 3.0 ]"#, Some(r#"{"a\"b",NULL,"3.0"}"#)),
        (r#"{"b":1.10,"a":2}"#, Some(r#"{"b":1.10,"a":2}"#)),
    ] {
        let statement = statement(parameter);
        let answer = send(&client, "/api/sql", &statement);
        assert_eq!(answer.status, 200, "{}", answer.body);
        assert_eq!(answer.json()["rows"][0][0].as_str(), text);

        let change = format!(r#"{{"preview": true, "statements": [{statement}]}}"#);
        let answer = send(&client, "/api/change", &change);
        assert_eq!(answer.status, 200, "{}", answer.body);
        assert_eq!(answer.json()["results"][0]["rows"][0][0].as_str(), text);
    }
}

#[test]
fn array_parameters_have_at_most_six_dimensions() {
    let (_server, client) = empty();
    let nested = |depth| statement(&format!("{}1{}", "[".repeat(depth), "]".repeat(depth)));
    assert_eq!(send(&client, "/api/sql", &nested(6)).status, 200);
    let answer = send(&client, "/api/sql", &nested(7));
    assert_eq!(answer.status, 422, "{}", answer.body);
    assert!(answer.body.contains("more than 6 dimensions"), "{}", answer.body);
}
