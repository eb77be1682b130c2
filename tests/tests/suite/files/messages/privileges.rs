//! The warnings and errors for an importer that cannot read `legs`.

use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

use super::{apply, assert_fails, assert_reports, copy_in, copy_out, verbose, with_flight};

fn with_importer() -> Server {
    let server = with_flight();
    server.run("CREATE ROLE importer; GRANT INSERT, UPDATE, DELETE ON legs TO importer;");
    server
}

/// Runs a script as the importer, and rolls it back.
fn import(server: &Server, script: &str) -> ProgramOutput {
    let script = format!("\\set QUIET on\nSET ROLE importer;\nBEGIN;\n\\set QUIET off\n{script}");
    verbose(server, &script)
}

#[test]
fn suppressed_changes_are_counted_but_not_listed() {
    let server = with_importer();
    let file = copy_out(&server, "COPY ssim TO STDOUT").replace("FRA09000900", "FRA09050905");
    let inputs = [
        (format!("COPY ssim FROM STDIN;\n{file}\\.\n"), 56),
        (copy_in("SSM|UTC|TIM|RB100|02NOV26 29NOV26 1234567|FRA0805 MUC0905", ""), 26),
    ];
    for (script, _) in &inputs {
        assert_eq!(import(&server, script).err, "");
    }

    apply(&server, "ASM|UTC|EQT|RB100/04NOV26|J 321 CY|//|EQT|RB100/06NOV26|J 321 CY");
    for (script, legs) in &inputs {
        let printed = import(&server, script);
        let detail = "DETAIL:  2 changes are suppressed. \
                      The details require the SELECT privilege on legs.\n";
        assert_reports(&printed, *legs, detail);
        assert!(!printed.err.contains("RB100"), "{}", printed.err);
    }

    server.run("GRANT SELECT ON legs TO importer;");
    for (script, legs) in &inputs {
        assert_reports(&import(&server, script), *legs, "RB100/04NOV26");
    }
}

#[test]
fn only_syntax_errors_show_their_cause() {
    let server = with_importer();
    let rerouted = "ASM|UTC|TIM|RB100/04NOV26|LHR0820 JFK1620";
    let hidden = "the details require the SELECT privilege";
    assert_fails(&import(&server, &copy_in(rerouted, "")), "P0002", hidden);

    let messages = format!("{rerouted}|ASM|UTC|CNL|RB100/44NOV26");
    let printed = import(&server, &copy_in(&messages, "(ON_ERROR ignore)"));
    assert_reports(&printed, 0, "2 messages were skipped");
    assert_eq!(printed.err.matches(hidden).count(), 1, "{}", printed.err);
}
