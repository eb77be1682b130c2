//! Measures the cost of a transaction in a scenario against an UPDATE of as many legs, and the cost of a merge.

use crate::Options;
use crate::connection::Connection;
use crate::report::Report;
use crate::season::Season;
use crate::statistics::median;

/// The numbers of entries.
const SIZES: [u32; 4] = [100, 1000, 10_000, 50_000];

const VIOLATIONS: &str = "SELECT count(*) FROM schedule_violations";

pub(crate) fn run(options: &Options, report: &mut Report) {
    report.define(
        "scenarios",
        "counting violations in a scenario that retimes N legs, alternating with a rolled-back transaction that retimes \
         them in the plan and counts; the target is twice the latter plus 20 ms",
    );
    let (server, legs) = (options.start_server(), options.medium_legs());
    Season::with_weekly_rotations(legs).load(&server);
    let [plan, scenario] = [(); 2].map(|()| Connection::open(&options.conninfo(&server)));
    plan.query("CALL create_scenario('bench')");
    scenario.query("SET rotabase.scenario = bench");
    for size in SIZES.into_iter().filter(|size| *size <= legs) {
        let retime = |minutes: i32| {
            format!(
                "UPDATE legs SET departure_time = departure_time + interval '{minutes} min', arrival_time = arrival_time
                 + interval '{minutes} min' WHERE id IN (SELECT id FROM legs ORDER BY id LIMIT {size})"
            )
        };
        let (mut reads, mut updates, mut merges) = (Vec::new(), Vec::new(), Vec::new());
        for minutes in [5, -5].into_iter().cycle().take(2 * options.rounds) {
            scenario.query(&retime(minutes));
            assert_eq!(scenario.value("SELECT changes FROM scenarios"), size.to_string());
            updates.push(plan.milliseconds(&["BEGIN", &retime(minutes), VIOLATIONS, "ROLLBACK"]));
            reads.push(scenario.milliseconds(&[VIOLATIONS]));
            merges.push(plan.milliseconds(&["CALL merge_scenario('bench')", VIOLATIONS]));
        }
        let share = median(&reads) / (2.0 * median(&updates) + 20.0);
        report.cost(&format!("transaction in a scenario, {size} entries"), "ms", reads, None);
        report.cost("  UPDATE in a transaction", "ms", updates, None);
        report.cost("  share of the target", "times", vec![share], None);
        report.cost("  merge_scenario", "ms", merges, None);
    }
}
