//! Tests of `CALL` and of procedures in the system catalogs.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, postgres_program};
use tokio_postgres::types::Type;

#[test]
#[ignore = "slow"]
fn tools_show_procedures() {
    let server = Server::start();
    let listed = server.run("\\df undo\n\\df delay_leg");
    let undo = "public|undo||VARIADIC changes uuid[]|proc";
    assert!(listed.contains(undo), "{listed}");
    assert!(
        listed.contains(
            "public|delay_leg||leg_id uuid, by interval, propagate boolean DEFAULT true|proc"
        ),
        "{listed}"
    );
    let known = server.psql(
        "SELECT prokind, obj_description(oid, 'pg_proc') IS NOT NULL FROM pg_proc \
         WHERE proname = 'undo';
         SELECT routine_type, data_type FROM information_schema.routines \
         WHERE routine_name = 'undo';
         SELECT 'undo'::regproc::oid = 'public.undo(uuid[])'::regprocedure::oid;",
    );
    assert_eq!(known.expect_success(), "p|t\nPROCEDURE|\nt\n");
    let mut dump = std::process::Command::new(postgres_program("pg_dump"));
    let dumped = tool::run(dump.arg("-s").arg(server.conninfo()), "").expect_success();
    assert!(dumped.contains("CREATE TABLE public.legs"), "{dumped}");
    assert!(!dumped.contains("PROCEDURE"), "no other database has them:\n{dumped}");
    assert!(!dumped.contains("FUNCTION"), "no other database has them:\n{dumped}");
}

#[test]
fn df_lists_the_schedule_functions() {
    let server = Server::start();
    let listed = server.psql("\\df").expect_success();
    for name in ["suggest_fixes", "violation_causes", "changes_since", "scenario_changes"] {
        assert!(listed.contains(&format!("public|{name}|")), "{listed}");
    }
    assert!(listed.contains("|kind text, leg_id uuid, max_delay interval, OUT "), "{listed}");
    let qualified = server.psql(
        "SELECT count(*) FROM pg_catalog.violation_causes(), public.changes_since(now());
         SELECT 'pg_catalog.changes_since'::regproc = 'public.changes_since'::regproc;",
    );
    assert_eq!(qualified.expect_success(), "0\nt\n");
}

#[tokio::test]
async fn parameters_of_a_call_get_their_types() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    let call = talk.0.prepare("CALL undo($1, $2)").await.expect("parameters get their types");
    assert_eq!(call.params(), [Type::UUID, Type::UUID]);
    assert!(call.columns().is_empty());
}
