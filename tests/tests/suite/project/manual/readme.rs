//! Runs the README's demo cluster and its pgbench command.

use std::process::Command;

use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use rotabase_tests::tool;

use super::examples::line_matches;
use super::page::Page;

/// Returns the arguments that follow `prompt` in a code block, and the excerpt of the output below them.
fn example<'a>(page: &'a Page, prompt: &str) -> (&'a str, &'a [String]) {
    let found = page.code_blocks().into_iter().find_map(|block| {
        let (command, excerpt) = page.lines[block.lines].split_first()?;
        Some((command.strip_prefix(prompt)?, excerpt))
    });
    found.unwrap_or_else(|| panic!("no code block starts with {prompt}"))
}

/// Checks that the output has the lines of the excerpt, in their order.
fn check_excerpt(excerpt: &[String], output: &str) -> Result<(), String> {
    let mut lines = output.lines();
    let missing = excerpt.iter().find(|pattern| !lines.any(|line| line_matches(pattern, line)));
    missing.map_or(Ok(()), |pattern| Err(format!("no line matches {pattern}\n{output}")))
}

#[test]
#[ignore = "slow"]
fn pgbench_runs_on_the_demo_cluster() {
    let page = Page::read("README.md");
    let (arguments, excerpt) = example(&page, "$ rotabase demo ");
    // Longer Raft timeouts prevent elections on a loaded host.
    let arguments: Vec<&str> =
        arguments.split(' ').chain(["--set", "peer_round_trip_ms=60"]).collect();
    let demo = Server::demo("2026-11-02", &arguments);
    eventually("the demo prints its instructions", || check_excerpt(excerpt, &demo.printed()));

    let (arguments, excerpt) = example(&page, "$ pgbench ");
    let (pattern, printed) = (format!("  pgbench {arguments}"), demo.printed());
    let command = printed.lines().find(|line| line_matches(&pattern, line)).unwrap();
    let shortened = command.replace("-T 30", "-t 5");
    let output = tool::run(Command::new("sh").args(["-c", &shortened]), "").expect_success();
    check_excerpt(excerpt, &output).unwrap();
}
