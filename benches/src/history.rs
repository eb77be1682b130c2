//! Measures the history functions and undo on a loaded season. Every change is undone again.
//!
//! Only rotations with a name are used. The others belong to other parts of the benchmark.

use std::time::Instant;

use rotabase_tests::server::Server;

use crate::Options;
use crate::connection::Connection;
use crate::report::Report;
use crate::statistics::Rounds;

/// The season has this many legs for each leg of a bulk change.
const LEGS_PER_CHANGED_LEG: u32 = 15;

/// A read that waits for the projections, and whose result an undo restores.
const READ: &str = "SELECT (SELECT count(*) FROM legs), (SELECT count(*) FROM schedule_violations)";

/// Delays the arrival of the legs that match the condition after it. This causes ground time violations.
const DELAY: &str = "UPDATE legs SET arrival_time = arrival_time + interval '10 minutes' WHERE";

/// Runs all measurements.
pub(crate) fn run(options: &Options, report: &mut Report, server: &Server) {
    report.define(
        "history",
        "one client; a change and its undo are each timed until a query sees them; the bulk changes cover a fifteenth \
         of the season",
    );
    let history = History {
        client: Connection::open(&server.conninfo()),
        rounds: Rounds::new(options.rounds, options.seconds),
    };
    history.causes(report);
    history.effects(report);
    let newest = "SELECT * FROM changes ORDER BY changed_at DESC LIMIT 20";
    let times = history.rounds.repeat(|_| history.client.milliseconds(&[newest]));
    report.cost("the newest 20 rows of changes", "ms", times, None);
    let legs = options.large_legs() / LEGS_PER_CHANGED_LEG;
    history.undo_copy(report, legs);
    history.undo_update(report, legs);
}

struct History {
    client: Connection,
    rounds: Rounds,
}

impl History {
    fn causes(&self, report: &mut Report) {
        let rotation = self.client.value(
            "SELECT id FROM rotations WHERE name IS NOT NULL AND id IN (SELECT rotation_id FROM \
             continuity_violations) ORDER BY legs DESC, id LIMIT 1",
        );
        let legs =
            self.client.value(&format!("SELECT legs FROM rotations WHERE id = '{rotation}'"));
        let causes = format!("SELECT * FROM violation_causes('{rotation}')");
        let times = self.rounds.repeat(|_| self.time_rows(&causes));
        report.cost(&format!("violation_causes of a rotation with {legs} legs"), "ms", times, None);
    }

    fn effects(&self, report: &mut Report) {
        let rotation = self.client.value(
            "SELECT id FROM rotations WHERE name IS NOT NULL ORDER BY legs DESC, id LIMIT 1",
        );
        let times = self.rounds.repeat(|_| {
            self.client.query(&format!(
                "{DELAY} id IN (SELECT id FROM legs WHERE rotation_id = '{rotation}' ORDER BY \
                 departure_time LIMIT 100)"
            ));
            let change = self.newest_change();
            let time = self.time_rows(&format!("SELECT * FROM violations_of_change('{change}')"));
            self.client.query(&format!("CALL undo('{change}')"));
            time
        });
        report.cost("violations_of_change for an UPDATE of 100 legs", "ms", times, None);
    }

    fn undo_copy(&self, report: &mut Report, legs: u32) {
        let columns = "flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time";
        let rows = format!("COPY (SELECT 'ZZ', {columns} FROM legs LIMIT {legs}) TO STDOUT");
        let rows = self.client.copy_out(&rows);
        let copy = format!("COPY legs (carrier, {columns}) FROM STDIN");
        self.undo(report, "COPY", || self.client.copy_in(&copy, &rows));
    }

    /// Changes whole rotations that have about `legs` legs together.
    fn undo_update(&self, report: &mut Report, legs: u32) {
        let rotations = self.client.value(&format!(
            "SELECT string_agg(quote_literal(id), ', ') \
             FROM (SELECT id, sum(legs) OVER (ORDER BY id) - legs AS earlier FROM rotations WHERE \
             name IS NOT NULL) r WHERE earlier < {legs}"
        ));
        let update = format!("{DELAY} rotation_id IN ({rotations})");
        self.undo(report, "UPDATE", || self.client.query(&update).count);
    }

    /// Times a change and its undo. `change` returns the number of legs that it changed.
    fn undo(&self, report: &mut Report, statement: &str, change: impl Fn() -> u64) {
        let (before, mut legs) = (self.client.query(READ), 0);
        let times = self.rounds.repeat(|_| {
            let start = Instant::now();
            legs = change();
            self.client.query(READ);
            let changing = start.elapsed().as_secs_f64();
            let undo = format!("CALL undo('{}')", self.newest_change());
            let undoing = self.client.milliseconds(&[&undo, READ]) / 1000.0;
            assert_eq!(self.client.query(READ), before, "the undo restores the schedule");
            (changing, undoing)
        });
        let (changing, undoing) = times.into_iter().unzip();
        report.cost(&format!("{statement} of {legs} legs"), "s", changing, None);
        report.cost("  its undo", "s", undoing, None);
    }

    fn newest_change(&self) -> String {
        self.client.value("SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1")
    }

    /// Returns the milliseconds of a query that must return a row.
    fn time_rows(&self, query: &str) -> f64 {
        let (responses, milliseconds) = self.client.timed(&[query]).expect("the query succeeds");
        assert!(responses[0].count > 0, "no rows from {query}");
        milliseconds
    }
}
