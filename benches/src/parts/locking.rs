//! Measures the CPU time that `rotabase.concurrency = locking` costs on one node.

use crate::connection::Connection;
use crate::options::Options;
use crate::process::{cpu_seconds, settle};
use crate::report::figures::{count, quantity};
use crate::report::{Section, table};
use crate::statistics::{median, number, quotients};
use crate::systems::season::Season;

/// The number of legs, which keeps the edited ones apart from those of the long transaction.
const LEGS: u32 = 15_000;

/// The number of UPDATEs in the long transaction.
const UPDATES: usize = 10_000;

/// The number of those UPDATEs after which another session commits an edit.
const UPDATES_PER_EDIT: usize = 10;

/// The number of times that the two settings take turns in a round.
const TURNS: u32 = 10;

/// The number of transactions in a turn, for each second of a round. CPU time has a resolution of 10 ms.
const TRANSACTIONS_PER_SECOND: u32 = 100;

pub(super) fn run(options: &Options) -> Section {
    let server = Season::with_weekly_rotations(LEGS).start_server();
    let [optimistic, locking] = ["optimistic", "locking"].map(|value| {
        let session = Connection::open(&server.conninfo());
        session.query(&format!("SET rotabase.concurrency = {value}"));
        session
    });
    let rows = locking.query("SELECT id FROM legs ORDER BY md5(id::text)").rows;
    let legs = rows.into_iter().flatten().flatten().collect();
    let bench = Bench { pid: server.pid(), optimistic, locking, legs };

    let transactions = options.seconds * TRANSACTIONS_PER_SECOND;
    let rows = [
        row("SELECT and UPDATE", "Optimistic", options, || bench.short_transactions(transactions)),
        row(&format!("{} UPDATEs beside edits", count(UPDATES)), "Without edits", options, || {
            bench.long_transaction()
        }),
    ];
    let titles = ["Locking transaction", "CPU time (ms)", "Baseline", "Ratio in each round"];
    table(titles, &rows).into()
}

/// Formats the rounds of `measure`, which returns the CPU seconds of the subject and of its baseline.
fn row(
    subject: &str,
    baseline: &str,
    options: &Options,
    measure: impl Fn() -> (f64, f64),
) -> [String; 4] {
    let (seconds, baselines): (Vec<_>, Vec<_>) = (0..options.rounds).map(|_| measure()).unzip();
    let ratios: Vec<_> = quotients(&seconds, &baselines).into_iter().map(quantity).collect();
    let milliseconds = quantity(1000.0 * median(&seconds));
    [subject.to_owned(), milliseconds, baseline.to_owned(), ratios.join(", ")]
}

struct Bench {
    pid: u32,
    optimistic: Connection,
    locking: Connection,
    /// The ids of all legs, in an order that mixes their rotations.
    legs: Vec<String>,
}

impl Bench {
    /// Returns the CPU seconds of one uncontended locking transaction, and of an optimistic one.
    fn short_transactions(&self, per_turn: u32) -> (f64, f64) {
        let mut legs = self.legs.iter().cycle();
        let mut turn = |session: &Connection| {
            self.cpu_seconds_of(|| {
                for (_, id) in (0..per_turn).zip(&mut legs) {
                    session.query("BEGIN");
                    session.query(&format!("SELECT * FROM legs WHERE id = '{id}'"));
                    edit(session, id);
                    session.query("COMMIT");
                }
            })
        };

        settle(self.pid);
        let (mut locking, mut optimistic) = (0.0, 0.0);
        for _ in 0..TURNS {
            optimistic += turn(&self.optimistic);
            locking += turn(&self.locking);
        }

        let transactions = number((TURNS * per_turn).into());
        (locking / transactions, optimistic / transactions)
    }

    /// Returns the CPU seconds of a long transaction beside edits of its rotations, and alone. Both omit the time that
    /// the edits take by themselves.
    fn long_transaction(&self) -> (f64, f64) {
        let (own, others) = self.legs.split_at(UPDATES);
        let others = &others[..UPDATES / UPDATES_PER_EDIT];
        let transaction = |edited: &[String]| {
            self.locking.query("BEGIN");
            for (index, chunk) in own.chunks(UPDATES_PER_EDIT).enumerate() {
                edit_all(&self.locking, chunk);
                if let Some(id) = edited.get(index) {
                    edit(&self.optimistic, id);
                }
            }
            self.locking.query("COMMIT");
        };

        settle(self.pid);
        let alone = self.cpu_seconds_of(|| transaction(&[]));
        let edits = self.cpu_seconds_of(|| edit_all(&self.optimistic, others));
        let together = self.cpu_seconds_of(|| transaction(others));
        (together - edits, alone)
    }

    /// Returns the server's CPU time for `work`, until the projections have applied it.
    fn cpu_seconds_of(&self, work: impl FnOnce()) -> f64 {
        let before = cpu_seconds(self.pid);
        work();
        self.optimistic.count("legs");
        cpu_seconds(self.pid) - before
    }
}

fn edit_all(session: &Connection, ids: &[String]) {
    for id in ids {
        edit(session, id);
    }
}

fn edit(session: &Connection, id: &str) {
    let toggled = "CASE service_type WHEN 'J' THEN 'C' ELSE 'J' END";
    let sql = format!("UPDATE legs SET service_type = {toggled} WHERE id = '{id}'");
    assert_eq!(session.query(&sql).count, 1);
}
