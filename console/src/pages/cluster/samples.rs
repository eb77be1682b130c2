//! Charts of the last 15 minutes of activity for the Cluster page. Samples are taken every ten seconds even without a
//! viewer, because operators usually open the page after a slowdown.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use maud::{Html, html};
use parking_lot::Mutex;
use rotabase_database::Database;
use rotabase_database::internal::roles::BOOTSTRAP_ROLE;
use rotabase_database::internal::session::ClientInfo;
use rotabase_queries::error::SqlError;

use crate::sessions::{ConsoleState, fetch};

/// The number of samples kept.
const SAMPLES_MAX: usize = 90;

const SAMPLED_EVERY: Duration = Duration::from_secs(10);

/// The settings of the sampling session. It belongs to no user, so it stays out of the logs and statistics.
const SETTINGS: [(&str, &str); 8] = [
    ("application_name", "console"),
    ("log_connections", "off"),
    ("log_disconnections", "off"),
    ("log_duration", "off"),
    ("log_min_duration_statement", "-1"),
    ("log_min_error_statement", "panic"),
    ("log_statement", "none"),
    ("pg_stat_statements.track", "none"),
];

/// The most recent samples, oldest first.
#[derive(Default)]
pub(crate) struct Samples(Mutex<VecDeque<Sample>>);

/// The metrics at one point in time. `transactions` and `entries` are cumulative counters.
#[derive(Clone, Copy, Debug)]
struct Sample {
    at: Instant,
    transactions: f64,
    entries: f64,
    /// The number of commits and their total latency, also cumulative.
    commits: f64,
    commit_seconds: f64,
    sessions: f64,
    lag: f64,
}

async fn take(database: &Database) -> Result<Sample, SqlError> {
    const SAMPLE: &str = "SELECT (SELECT sum(xact_commit + xact_rollback) FROM pg_stat_database),
        (SELECT sum(last_index) FROM rotabase.shards), (SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid()),
        (SELECT max(extract(epoch FROM lag)) FROM rotabase.projections)";
    let settings = SETTINGS.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    let mut session =
        database.session_of(BOOTSTRAP_ROLE, ClientInfo { settings, ..ClientInfo::default() })?;
    let rows = fetch::<[Option<f64>; 4]>(&mut session, SAMPLE, &[]).await;
    session.end().await;
    let row = rows?.pop().ok_or_else(|| SqlError::internal("the sample has no row"))?;
    // An aggregate is NULL if this node has nothing to count, such as no projection that lags.
    let [transactions, entries, sessions, lag] = row.map(|it| it.unwrap_or(0.0));

    let metrics = database.node().metrics();
    #[expect(
        clippy::as_conversions,
        clippy::cast_precision_loss,
        reason = "a chart is approximate"
    )]
    let commits = metrics.commits.load(Ordering::Relaxed) as f64;
    let latency = Duration::from_micros(metrics.commit_microseconds.load(Ordering::Relaxed));
    Ok(Sample {
        at: Instant::now(),
        transactions,
        entries,
        commits,
        commit_seconds: latency.as_secs_f64(),
        sessions,
        lag,
    })
}

impl Samples {
    /// Takes samples until the console is dropped.
    pub(crate) async fn collect(self: Arc<Self>, shared: Weak<ConsoleState>) {
        while let Some(console) = shared.upgrade() {
            match take(&console.database).await {
                Ok(sample) => self.add(sample),
                // A failed sample is skipped.
                Err(error) => tracing::debug!(%error, "could not take a sample for the console"),
            }
            drop(console);
            tokio::time::sleep(SAMPLED_EVERY).await;
        }
    }

    fn add(&self, sample: Sample) {
        let mut samples = self.0.lock();
        samples.push_back(sample);
        while samples.len() > SAMPLES_MAX {
            samples.pop_front();
        }
    }

    /// Renders the samples as charts.
    pub(super) fn charts(&self) -> Html {
        let samples: Vec<Sample> = self.0.lock().iter().copied().collect();
        let rate = |count: fn(&Sample) -> f64| -> Vec<f64> {
            let pairs = samples.iter().zip(samples.iter().skip(1));
            pairs
                .map(|(one, next)| {
                    (count(next) - count(one)).max(0.0) / (next.at - one.at).as_secs_f64()
                })
                .collect()
        };
        let level =
            |value: fn(&Sample) -> f64| -> Vec<f64> { samples.iter().skip(1).map(value).collect() };
        let latency = |(seconds, commits): (f64, f64)| {
            if commits > 0.0 { 1000.0 * seconds / commits } else { 0.0 }
        };
        let latencies: Vec<f64> = rate(|it| it.commit_seconds)
            .into_iter()
            .zip(rate(|it| it.commits))
            .map(latency)
            .collect();
        html! {
            div.charts {
                (chart("Transactions/s", &rate(|it| it.transactions)))
                (chart("Log entries/s", &rate(|it| it.entries)))
                (chart("Commit latency (ms)", &latencies))
                (chart("Sessions", &level(|it| it.sessions)))
                (chart("Lag (s)", &level(|it| it.lag)))
            }
        }
    }
}

/// The height of a chart in SVG units. Each sample is one unit wide.
const HEIGHT: f64 = 30.0;

fn chart(title: &str, values: &[f64]) -> Html {
    let most = values.iter().copied().fold(0.0, f64::max);
    html! {
        figure.chart {
            figcaption { (title) " " b { @match values.last() { Some(value) => (shown(*value)), None => "–" } } }
            svg viewBox={ "0 0 " (SAMPLES_MAX) " " (HEIGHT) } preserveAspectRatio="none" role="img" aria-label={ "max " (shown(most)) } {
                polyline points=(points(values, most)) {}
            }
            small { span { "15 minutes" } span { "max " (shown(most)) } }
        }
    }
}

/// Returns the points of the SVG polyline, with the newest value at the right edge.
fn points(values: &[f64], most: f64) -> String {
    let first = SAMPLES_MAX - values.len().min(SAMPLES_MAX);
    let height = |value: f64| {
        if most > 0.0 { HEIGHT - 1.0 - (HEIGHT - 2.0) * value / most } else { HEIGHT - 1.0 }
    };
    let point = |(at, value): (usize, &f64)| format!("{},{:.1}", first + at + 1, height(*value));
    values.iter().enumerate().map(point).collect::<Vec<_>>().join(" ")
}

fn shown(value: f64) -> String {
    if value.fract() == 0.0 || value >= 10.0 {
        format!("{value:.0}")
    } else {
        format!("{value:.1}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_value_is_at_the_right_edge() {
        assert_eq!(points(&[0.0, 2.0], 2.0), "89,29.0 90,1.0");
        assert_eq!(points(&[0.0], 0.0), "90,29.0");
        assert_eq!(points(&[], 0.0), "");
    }
}
