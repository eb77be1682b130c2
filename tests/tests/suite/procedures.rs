//! Tests of `CALL` and of procedures in the system catalogs.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, postgres_program};
use tokio_postgres::types::Type;

const NOBODYS: &str = "00000000-0000-4000-8000-00000000dead";

#[test]
fn tools_show_procedures() {
    let server = Server::start();
    let listed = server.run("\\df undo\n\\df delay_leg");
    let undo = "public|undo||VARIADIC changes uuid[]|proc";
    assert!(listed.contains(undo), "{listed}");
    assert!(listed.contains("public|delay_leg||leg_id uuid, by interval|proc"), "{listed}");
    let known = server.psql(
        "SELECT prokind, obj_description(oid, 'pg_proc') IS NOT NULL FROM pg_proc WHERE proname = 'undo';
         SELECT routine_type, data_type FROM information_schema.routines WHERE routine_name = 'undo';
         SELECT 'undo'::regproc::oid = 'public.undo(uuid[])'::regprocedure::oid;",
    );
    assert_eq!(known.expect_success(), "p|t\nPROCEDURE|\nt\n");
    let mut dump = std::process::Command::new(postgres_program("pg_dump"));
    let dumped = tool::run(dump.arg("-s").arg(server.conninfo()), "").expect_success();
    assert!(dumped.contains("CREATE TABLE public.legs"), "{dumped}");
    assert!(!dumped.contains("PROCEDURE"), "no other database has them:\n{dumped}");
}

#[tokio::test]
async fn procedures_are_called_by_both_protocols() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    talk.refused(&format!("CALL undo('{NOBODYS}')"), "P0002").await;
    let call = talk.0.prepare("CALL undo($1, $2)").await.expect("parameters get their types");
    assert_eq!(call.params(), [Type::UUID, Type::UUID]);
    assert!(call.columns().is_empty());
    let unknown = talk.refused("CALL nothing(now())", "42883").await;
    assert_eq!(unknown.message(), "procedure nothing(timestamp with time zone) does not exist");
    let function = talk.refused("CALL version()", "42809").await;
    assert_eq!(function.hint(), Some("To call a function, use SELECT."));
    let procedure = talk.refused(&format!("SELECT undo('{NOBODYS}')"), "42809").await;
    assert_eq!(procedure.hint(), Some("To call a procedure, use CALL."));
}

#[tokio::test]
async fn procedures_fail_in_read_only_transactions() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    let call = format!("CALL undo('{NOBODYS}')");
    talk.run("BEGIN READ ONLY").await;
    talk.refused(&call, "25006").await;
    talk.run("ROLLBACK").await;
    talk.run("INSERT INTO airports (code) VALUES ('FRA')").await;
    talk.run("SET rotabase.as_of = '2026-01-01'").await;
    talk.refused(&call, "25006").await;
}
