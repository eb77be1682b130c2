//! A write needs the privileges of its effects, whichever statement causes them.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

const MESSAGES: &str = "COPY schedule_messages FROM STDIN";

/// A daily flight with two legs.
const NEW_FLIGHT: &str = include_str!("../../tour/new_flight.ssm");

/// Returns a server with a superuser's session, and a session of the role `clerk` with these grants.
async fn with_grants(grants: &[&str]) -> (Server, TestClient, TestClient) {
    let server = Server::start();
    let (admin, clerk) = (TestClient::to(&server).await, TestClient::to(&server).await);
    admin
        .run("INSERT INTO airports (code, time_zone) SELECT unnest('{FRA,MUC,FCO}'::text[]), 'UTC'")
        .await;
    admin.run("CREATE ROLE clerk").await;
    for grant in grants {
        admin.run(&format!("GRANT {grant} TO clerk")).await;
    }
    clerk.run("SET ROLE clerk").await;
    (server, admin, clerk)
}

/// Asserts that a COPY fails without the privilege `needed`, also in a transaction, and then succeeds with it.
async fn assert_needs(
    (admin, clerk): (&TestClient, &TestClient),
    needed: &str,
    copy: &str,
    input: &str,
) {
    let events = admin.one("SELECT count(*) FROM events").await;
    for (begin, end) in [("SELECT", "SELECT"), ("BEGIN", "COMMIT")] {
        clerk.run(begin).await;
        let error = clerk.copy(copy, input).await.expect_err(input);
        let error = error.as_db_error().unwrap();
        assert_eq!(error.code().code(), "42501", "{error:?}");
        assert!(error.hint().unwrap().contains(needed), "{error:?}");
        clerk.run(end).await;
    }
    assert_eq!(admin.one("SELECT count(*) FROM events").await, events);
    admin.run(&format!("GRANT {needed} TO clerk")).await;
    clerk.copy(copy, input).await.unwrap();
    admin.run(&format!("REVOKE {needed} FROM clerk")).await;
}

fn message(action: &str, lines: &str) -> String {
    format!("SSM\nUTC\n{action}\nRB100\n02NOV26 08NOV26 1234567\n{lines}")
}

#[tokio::test]
async fn messages_need_update_to_change_legs_and_delete_to_cancel_them() {
    let (_server, admin, clerk) = with_grants(&["INSERT ON legs"]).await;
    assert_eq!(clerk.copy(MESSAGES, NEW_FLIGHT).await.unwrap(), 56);
    for (needed, input) in [
        ("UPDATE ON legs", message("TIM", "FRA0805 MUC0905\n")),
        ("UPDATE ON legs", message("CON", "J 320 C10Y100\n")),
        ("DELETE ON legs", message("CNL", "")),
    ] {
        assert_needs((&admin, &clerk), needed, MESSAGES, &input).await;
    }
}

#[tokio::test]
async fn error_of_a_message_names_no_stored_airport_without_select() {
    let (_server, admin, clerk) = with_grants(&["INSERT ON legs"]).await;
    admin.copy(MESSAGES, NEW_FLIGHT).await.unwrap();
    admin.run("UPDATE legs SET arrival_airport = 'FCO' WHERE arrival_airport = 'MUC'").await;
    let other_route = message("TIM", "FRA0800 FCO0900\n");
    for (client, is_named) in [(&admin, true), (&clerk, false)] {
        let error = client.copy(MESSAGES, &other_route).await.unwrap_err();
        assert_eq!(format!("{error:?}").contains("MUC"), is_named, "{error:?}");
    }
}

#[tokio::test]
async fn replacing_import_needs_delete() {
    let (server, admin, clerk) = with_grants(&["INSERT ON legs"]).await;
    admin.copy(MESSAGES, &NEW_FLIGHT.replace("RB100", "RB200")).await.unwrap();
    let file = server.run("COPY ssim TO STDOUT;");
    admin.copy(MESSAGES, NEW_FLIGHT).await.unwrap();
    let copy = "COPY ssim FROM STDIN WITH (REPLACE)";
    assert_needs((&admin, &clerk), "DELETE ON legs", copy, &file).await;
    assert_eq!(admin.one("SELECT count(*) FROM legs").await, "56");
}

#[tokio::test]
async fn assignment_files_need_the_privileges_of_their_side_effects() {
    let (_server, admin, clerk) =
        with_grants(&["UPDATE ON legs", "INSERT ON airplane_rotations"]).await;
    admin.copy(MESSAGES, NEW_FLIGHT).await.unwrap();
    admin.run("INSERT INTO airplanes (registration) VALUES ('D-AIZA')").await;
    let legs = "COPY leg_rotations FROM STDIN (FORMAT csv)";
    let rows = "A,RB,100,,FRA,2026-11-02\nB,RB,100,,MUC,2026-11-02\nB,RB,100,,FRA,2026-11-04\nA,RB,100,,MUC,2026-11-04\n";
    assert_needs((&admin, &clerk), "INSERT ON rotations", legs, rows).await;
    clerk.copy(legs, "A,RB,100,,FRA,2026-11-05\n").await.unwrap();
    let airplanes = "COPY airplane_rotations (registration, rotation) FROM STDIN (FORMAT csv)";
    clerk.copy(airplanes, "D-AIZA,B\n").await.unwrap();
    assert_needs((&admin, &clerk), "DELETE ON airplane_rotations", airplanes, "D-AIZA,A\n").await;
}
