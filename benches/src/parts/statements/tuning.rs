//! Finds each system's fastest form of a query, and the planner settings with which PostgreSQL is fastest.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::round::Runner;
use super::sessions::System;
use super::sql;
use crate::connection::{Connection, TIMED_OUT};
use crate::placeholders::Parameters;
use crate::prepared::Call;
use crate::statistics::{median, quotients};

const CUSTOM_PLANS: &str = "SET plan_cache_mode = force_custom_plan";

/// The changes that are tried in turn. Each one stays if it makes the query faster.
const ADJUSTMENTS: [&str; 9] = [
    "SET max_parallel_workers_per_gather = 0",
    "RESET max_parallel_workers_per_gather; SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0.001",
    "SET enable_seqscan = off",
    "SET enable_bitmapscan = off",
    "SET enable_hashjoin = off; SET enable_mergejoin = off",
    "SET enable_nestloop = off",
    "SET enable_sort = off",
    "SET enable_hashagg = off",
    "SET jit = on; SET jit_above_cost = 5000",
];

/// A candidate replaces the best one if it takes less than this share of its time. Smaller gains may be noise.
const GAIN: f64 = 0.9;

/// The time after which a trial starts no further sample.
const TRIAL: Duration = Duration::from_millis(40);

/// Selects the runner's forms of a query, and the settings of PostgreSQL's session.
pub(super) fn tune(runner: &mut Runner<'_>, samples: &[Parameters]) -> Result<(), String> {
    for (system, session) in &runner.sessions.0 {
        let mut forms = Vec::new();
        for form in 0..runner.form_count() {
            let calls = samples.iter().map(|values| runner.calls(session, form, values));
            forms.push(calls.collect::<Result<Vec<_>, _>>()?);
        }

        let form = match system {
            System::Postgres | System::WithTriggers => fastest_plan(session, &forms),
            System::Rotabase | System::Baseline => fastest_form(session, &forms),
        };
        runner.forms.insert(*system, form.map_err(|error| format!("{system} returned {error}"))?);
    }
    Ok(())
}

/// Returns the form with which PostgreSQL is fastest, and leaves the session with the best settings for it.
fn fastest_plan(session: &Connection, forms: &[Vec<Vec<Call>>]) -> Result<usize, String> {
    let mut search = Search { session, best: None, plans: Vec::new() };

    // The alternatives are first, because their times cut the trials of a slow original short.
    for (form, calls) in forms.iter().enumerate().rev() {
        for mode in [CUSTOM_PLANS, ""] {
            search.attempt(form, mode, calls)?;
        }
    }
    for adjustment in ADJUSTMENTS {
        let Candidate { form, settings, .. } = search.best();
        let generic = settings.replace(CUSTOM_PLANS, "");
        for mode in ["", CUSTOM_PLANS] {
            search.attempt(form, &format!("{generic}; {adjustment}; {mode}"), &forms[form])?;
        }
    }

    let best = search.best();
    search.apply(&best.settings);
    Ok(best.form)
}

/// Runs all samples of all forms, which also warms the server, and returns the form with the lowest median time.
fn fastest_form(session: &Connection, forms: &[Vec<Vec<Call>>]) -> Result<usize, String> {
    let mut medians = Vec::new();
    for samples in forms {
        let times = samples.iter().map(|calls| Ok(session.timed_calls(calls)?.1));
        medians.push(median(&times.collect::<Result<Vec<_>, String>>()?));
    }

    Ok((0..forms.len()).min_by(|a, b| medians[*a].total_cmp(&medians[*b])).unwrap_or_default())
}

#[derive(Clone)]
struct Candidate {
    form: usize,
    settings: String,
    /// The milliseconds of the first samples.
    times: Vec<f64>,
}

struct Search<'a> {
    session: &'a Connection,
    best: Option<Candidate>,
    /// The plans that have been tried. Most settings change no plan, and need no trial.
    plans: Vec<String>,
}

impl Search<'_> {
    fn best(&self) -> Candidate {
        self.best.clone().expect("the first trial has no timeout")
    }

    fn apply(&self, settings: &str) {
        self.session.query(&format!("RESET ALL; DISCARD PLANS; {settings}"));
    }

    /// Tries a form with some settings, and keeps it if it is the fastest so far.
    fn attempt(
        &mut self,
        form: usize,
        settings: &str,
        samples: &[Vec<Call>],
    ) -> Result<(), String> {
        self.apply(settings);
        let plan = self.explain(&samples[0]);
        if self.plans.contains(&plan) {
            return Ok(());
        }
        self.plans.push(plan);

        let times = match self.time(samples) {
            Ok(times) => times,
            Err(error) if error.starts_with(TIMED_OUT) => return Ok(()),
            Err(error) => return Err(error),
        };
        if self.best.as_ref().is_none_or(|best| median(&quotients(&times, &best.times)) < GAIN) {
            self.best = Some(Candidate { form, settings: settings.to_owned(), times });
        }
        Ok(())
    }

    /// Returns the plans of the distinct queries among the calls.
    fn explain(&self, calls: &[Call]) -> String {
        let queries = calls.iter().filter(|call| sql::accepts_parameters(&call.sql));
        let distinct: BTreeMap<_, _> = queries.map(|call| (&call.sql, &call.arguments)).collect();

        // Without costs, EXPLAIN does not show compilation.
        let mut plan = self.session.value("SHOW jit");
        for (sql, arguments) in distinct {
            let values: Vec<_> = arguments.iter().map(|it| format!("'{}'", it.0)).collect();
            let values =
                if values.is_empty() { String::new() } else { format!("({})", values.join(", ")) };
            let response = self.session.query(&format!(
                "PREPARE trial AS {sql}; EXPLAIN (COSTS off) EXECUTE trial {values}; \
                 DEALLOCATE trial"
            ));
            plan.extend(
                response.rows.into_iter().flatten().flatten().filter(|it| !it.contains("Disabled")),
            );
        }
        plan
    }

    /// Times the samples, and cancels a plan that is much slower than the best.
    fn time(&self, samples: &[Vec<Call>]) -> Result<Vec<f64>, String> {
        let timeout = self
            .best
            .as_ref()
            .map_or(0.0, |best| 50.0 + 1.5 * best.times.iter().copied().fold(0.0, f64::max));
        self.session.query(&format!("SET statement_timeout = {timeout:.0}"));
        let times = self.time_warm(samples);

        // A timeout that fires as its query ends cancels the next statement instead.
        let reset = "ROLLBACK; RESET statement_timeout";
        self.session.timed(&[reset]).or_else(|_| self.session.timed(&[reset]))?;
        times
    }

    /// Runs each sample twice, so that no candidate gains from the caches that an earlier one filled.
    fn time_warm(&self, samples: &[Vec<Call>]) -> Result<Vec<f64>, String> {
        let start = Instant::now();
        let mut times = Vec::new();
        for calls in samples {
            let first = self.session.timed_calls(calls)?.1;
            times.push(first.min(self.session.timed_calls(calls)?.1));
            if start.elapsed() > TRIAL {
                break;
            }
        }
        Ok(times)
    }
}
