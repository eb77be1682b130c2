//! Changes of views and privileges during a subscription.

use super::{Feed, start_with_view};

#[tokio::test]
async fn subscription_follows_replaced_views_until_the_columns_change() {
    let server = start_with_view("SELECT code FROM airports WHERE code = 'FRA'");
    server.run("CREATE VIEW outer_view AS SELECT code FROM v;");
    let mut inner = Feed::open(&server, "v").await;
    let mut outer = Feed::open(&server, "outer_view").await;
    server.run("CREATE OR REPLACE VIEW v AS SELECT code FROM airports WHERE code = 'MUC';");
    assert_eq!(inner.changes().await, ["delete,FRA", "insert,MUC"]);
    assert_eq!(outer.changes().await, ["delete,FRA", "insert,MUC"]);
    server.run("CREATE OR REPLACE VIEW v AS SELECT code, 1 AS added FROM airports;");
    inner.assert_fails("0A000").await;
    assert_eq!(outer.changes().await, ["insert,FRA"]);
    server.run("DROP VIEW outer_view;");
    outer.assert_fails("42P01").await;
}

#[tokio::test]
async fn subscription_ends_when_the_reader_or_the_owner_loses_a_privilege() {
    let server = start_with_view("SELECT code FROM airports");
    server.run(
        "CREATE ROLE reader; CREATE ROLE author SUPERUSER;
         SET ROLE author; CREATE VIEW authored AS SELECT code FROM airports; GRANT SELECT ON v, authored TO reader;",
    );
    let mut revoked = Feed::open_after(&server, "SET ROLE reader", "v").await;
    let mut authored = Feed::open_after(&server, "SET ROLE reader", "authored").await;
    server.run("REVOKE SELECT ON v FROM reader; DELETE FROM airports WHERE code = 'FRA';");
    revoked.assert_fails("42501").await;
    assert_eq!(authored.changes().await, ["delete,FRA"]);
    server.run("ALTER ROLE author NOSUPERUSER; DELETE FROM airports;");
    authored.assert_fails("42501").await;
}
