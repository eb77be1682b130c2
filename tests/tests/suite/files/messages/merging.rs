//! The precedence of an ASM across restarts, rollbacks and undo. The transcript `message_merging` tests other merges.

use rotabase_tests::client::LAST_CHANGE;
use rotabase_tests::command::{back_up, rebuild, restore};
use rotabase_tests::server::Server;

use super::{AIRPORTS, RB100, apply, copy_in, on_day, schedule, with_flight};

const ASM_0820: &str = "ASM|UTC|TIM|RB100/04NOV26|FRA0820 MUC0920";
const SSM_0805: &str = "SSM|UTC|TIM|RB100|02NOV26 29NOV26 1234567|FRA0805 MUC0905";

fn departures(server: &Server) -> [String; 2] {
    [4, 5].map(|day| on_day(server, 100, day).chars().take(7).collect())
}

#[test]
fn an_asm_takes_precedence_after_restart_rebuild_and_restore() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);

    let mut first = Server::start_on(&path("data"), &[]);
    first.run(AIRPORTS);
    apply(&first, &format!("{RB100}|{ASM_0820}|ASM|CNL|RB100/06NOV26"));
    back_up(&first, &path("backup")).expect_success();
    first.terminate();
    rebuild(&path("data"));
    restore(&path("backup"), &path("restored"), &[]).expect_success();
    for data in ["data", "restored"] {
        let server = Server::start_on(&path(data), &[]);
        assert_eq!(apply(&server, SSM_0805), 26);
        assert_eq!(departures(&server), ["FRA0820", "FRA0805"]);
        assert_eq!(on_day(&server, 100, 6), "");
        // The SSM has changed the basic schedule beneath the ad hoc dates.
        assert_eq!(apply(&server, "SSM|EQT XASM|RB100|04NOV26 06NOV26 35|J 320 CY"), 3);
        assert_eq!(on_day(&server, 100, 6), on_day(&server, 100, 5));
        assert_eq!(departures(&server), ["FRA0805", "FRA0805"]);
    }
}

#[test]
fn rollback_and_undo_also_withdraw_the_precedence() {
    let server = with_flight();
    let before = schedule(&server);
    server.run(&format!("BEGIN;\n{}ROLLBACK;", copy_in(ASM_0820, "")));
    assert_eq!(schedule(&server), before);
    let renumber = copy_in("ASM|FLT|RB100/05NOV26 RB101/05NOV26", "");
    server.run(&format!("BEGIN;\n{}{renumber}COMMIT;", copy_in(ASM_0820, "")));
    assert_eq!(departures(&server), ["FRA0820", ""]);
    let change = server.rows(LAST_CHANGE);
    apply(&server, "ASM|TIM|RB100/09NOV26|FRA0830 MUC0930");
    server.rows(&format!("CALL undo('{change}')"));
    assert_eq!(apply(&server, SSM_0805), 27);
    assert_eq!(departures(&server), ["FRA0805", "FRA0805"]);
}
