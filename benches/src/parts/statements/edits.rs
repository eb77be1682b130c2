//! The untimed edits around the reads: those of an unrelated leg, and those that give the pages of an application their
//! histories.

use super::sessions::Sessions;
use crate::entries::{self, Entry};
use crate::placeholders::Parameters;
use crate::process;
use crate::systems::loaded_season::LoadedSeason;
use crate::systems::postgres;

/// The tables of `postgres/page_tables.sql`, each with the condition for the rows that it copies from Rotabase.
const PAGE_TABLES: [(&str, &str); 4] = [
    ("leg_history", "true"),
    ("changes", "true"),
    ("events", "aggregate_type = 'Rotation'"),
    ("schedule_violations", "true"),
];

/// The entries of `statements/edits.sql`.
pub(super) struct Edits {
    unrelated_leg: Entry,
    bulk: Entry,
    single: Entry,
}

impl Edits {
    pub(super) fn read() -> Self {
        let entries = entries::read("statements/edits.sql").try_into();
        let [unrelated_leg, bulk, single] = entries.expect("the file has three entries");
        Self { unrelated_leg, bulk, single }
    }

    pub(super) fn unrelated_update(&self) -> &str {
        self.unrelated_leg.timed_statements().next().expect("an entry has a statement")
    }

    /// Runs `reads` while the unrelated leg exists.
    pub(super) fn with_unrelated_leg(&self, sessions: &Sessions<'_>, reads: impl FnOnce()) {
        let change = |steps| {
            sessions.change(steps, &Parameters::new()).unwrap_or_else(|error| panic!("{error}"));
        };
        change(&self.unrelated_leg.prepare);
        reads();
        change(&self.unrelated_leg.restore);
    }

    /// Edits the legs around each sample, and runs `reads` while PostgreSQL has tables for histories and violations.
    ///
    /// Those tables start with Rotabase's rows of the import and of the bulk edits. A trigger then records the single
    /// edits, so the comparison of the responses also checks Rotabase's histories.
    pub(super) fn with_histories(
        &self,
        season: &LoadedSeason,
        sessions: &Sessions<'_>,
        samples: &[Parameters],
        reads: impl FnOnce(),
    ) {
        let edit = |entry: &Entry, values| {
            let edited = sessions.change(&entry.measure, values);
            edited.unwrap_or_else(|error| panic!("{}: {error}", entry.name));
        };
        edit(&self.bulk, &samples[0]);

        season.postgres.query("BEGIN");
        postgres::run_script(&season.postgres, "page_tables");
        for (table, condition) in PAGE_TABLES {
            let clauses = format!("WHERE {condition}");
            postgres::copy_from_rotabase(&season.rotabase, &season.postgres, table, &clauses);
        }
        postgres::run_script(&season.postgres, "page_indexes");
        season.postgres.query("COMMIT");

        for values in samples {
            edit(&self.single, values);
        }
        season.postgres.query("VACUUM ANALYZE");
        postgres::prewarm(&season.postgres);
        process::flush_disk();

        reads();

        // The writes must not pay for these tables, which have also displaced others from the shared buffers.
        season.postgres.query("DROP SCHEMA rotabase CASCADE; CALL use_triggers('row')");
        postgres::prewarm(&season.postgres);
        postgres::prewarm(&season.with_triggers);
    }
}
