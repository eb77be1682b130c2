//! What stops a running statement: the client's cancel request and `statement_timeout`.
//!
//! A cancel request counts from when the client has asked for something until it has its answer, whether or not a
//! statement has begun by then. While the client works on the first rows of a result, nothing runs: no time passes for
//! `statement_timeout`, and there is nothing to cancel.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Cancel;
use rotabase_raft::Patience;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::database::COMMAND_DEADLINE;

/// The client waits for an answer.
const ASKED: u8 = 1;

/// And has asked to stop whatever that is.
const CANCELLED: u8 = 2;

/// How long a statement waits for the write path: with `statement_timeout` until it is taken up, and then until it is
/// known how it ends.
pub(crate) fn patience(timeout: Option<Duration>) -> Patience {
    let taken_up = timeout.map_or(COMMAND_DEADLINE, |timeout| timeout.min(COMMAND_DEADLINE));
    Patience { taken_up, ended: COMMAND_DEADLINE }
}

/// The session's running statement, as whoever may cancel it sees it.
#[derive(Debug, Default)]
pub(crate) struct Running {
    current: Mutex<Option<Arc<Stop>>>,
    /// [`ASKED`] and [`CANCELLED`]; none of them for a session without a connection.
    client: AtomicU8,
    /// The flag of a statement that has ended without being stopped: the next one's.
    spare: Mutex<Option<Arc<Stop>>>,
    /// The part of the next statement's timeout that parsing and planning it have used.
    time_used: Mutex<Duration>,
}

/// The flag of one statement.
#[derive(Debug, Default)]
pub(crate) struct Stop {
    cancel: Cancel,
    timed_out: AtomicBool,
    notify: Notify,
}

impl Running {
    /// The client has asked for something, or has its answer. What was cancelled before is over.
    pub(crate) fn client_waits(&self, waits: bool) {
        self.client.store(if waits { ASKED } else { 0 }, Ordering::SeqCst);
        *self.time_used.lock() = Duration::ZERO;
    }

    /// Begins a statement; with a timeout, it is stopped when that has passed.
    pub(crate) fn begin(self: &Arc<Self>, timeout: Option<Duration>) -> Statement {
        let stop = self.spare.lock().take().unwrap_or_default();
        let mut statement = Statement {
            running: Arc::clone(self),
            stop,
            before: None,
            timer: None,
            timeout,
            timed_since: None,
        };
        statement.run();
        statement
    }

    /// Stops whatever runs, or begins before the client is answered.
    pub(crate) fn cancel(&self) {
        // In this order, and in the other one where a statement begins: so one of both sees the other.
        let _ = self.client.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |client| {
            (client & ASKED != 0).then_some(client | CANCELLED)
        });
        if let Some(stop) = self.current.lock().as_ref() {
            stop.stop();
        }
    }
}

impl Stop {
    fn stop(&self) {
        self.cancel.cancel();
        self.notify.notify_waiters();
        self.notify.notify_one();
    }

    /// Forgets that it was stopped.
    fn renew(&self) {
        self.cancel.renew();
        self.timed_out.store(false, Ordering::Relaxed);
        // What is left of a notification that nobody has waited for.
        let _ = self.notify.notified().now_or_never();
    }
}

/// A statement that runs; dropping it ends it.
#[derive(Debug)]
pub(crate) struct Statement {
    running: Arc<Running>,
    stop: Arc<Stop>,
    /// What ran when it began, and may still give rows when it has ended.
    before: Option<Arc<Stop>>,
    timer: Option<tokio::task::JoinHandle<()>>,
    timeout: Option<Duration>,
    /// When the timer was started, and the part of the timeout that was used before.
    timed_since: Option<(Instant, Duration)>,
}

impl Statement {
    fn run(&mut self) {
        self.before = self.running.current.lock().replace(Arc::clone(&self.stop));
        if self.running.client.load(Ordering::SeqCst) & CANCELLED != 0 {
            self.stop.stop();
        }
        self.timer = self.timeout.map(|timeout| {
            let stop = Arc::clone(&self.stop);
            let used = std::mem::take(&mut *self.running.time_used.lock());
            self.timed_since = Some((Instant::now(), used));
            tokio::spawn(async move {
                tokio::time::sleep(timeout.saturating_sub(used)).await;
                stop.timed_out.store(true, Ordering::Relaxed);
                stop.stop();
            })
        });
    }

    /// Ends one phase of a statement. The time used so far counts towards the timeout of the next phase.
    pub(crate) fn carry_time_over(self) {
        if let Some((since, used)) = self.timed_since {
            *self.running.time_used.lock() = used + since.elapsed();
        }
    }

    /// Begins a part that gives rows of its own; until it ends, it is what is stopped.
    pub(crate) fn begin_part(&self) -> Self {
        self.running.begin(self.timeout)
    }

    /// Begins a statement of the same session that runs what this one has run.
    pub(crate) fn repeat(&self) -> impl Fn(Option<Duration>) -> Self + Send + Sync + use<> {
        let running = Arc::clone(&self.running);
        move |timeout| running.begin(timeout)
    }

    /// The client has what it has asked for, and may ask for more: until then nothing can stop it.
    pub(crate) fn pause(&mut self) {
        if let Some(timer) = self.timer.take() {
            timer.abort();
        }
        let mut current = self.running.current.lock();
        if current.as_ref().is_some_and(|it| Arc::ptr_eq(it, &self.stop)) {
            *current = self.before.take();
        }
    }

    /// Goes on after a pause, with a timeout of its own.
    pub(crate) fn resume(&mut self, timeout: Option<Duration>) {
        self.pause();
        self.stop.renew();
        self.timeout = timeout;
        self.run();
    }

    /// The flag that the executor looks at.
    pub(crate) fn cancel(&self) -> Cancel {
        self.stop.cancel.clone()
    }

    /// `statement_timeout`, if there is one.
    pub(crate) fn timeout(&self) -> Option<Duration> {
        self.timeout
    }

    /// Waits for something that only reads; gives up when the statement is stopped.
    pub(crate) async fn wait<T>(&self, future: impl Future<Output = T>) -> Result<T> {
        tokio::select! {
            value = future => Ok(value),
            () = self.stop.notify.notified() => Err(self.stopped()),
        }
    }

    /// 57014 once the statement has been stopped.
    pub(crate) fn check(&self) -> Result<()> {
        self.cancel().check().map_err(|_| self.stopped())
    }

    /// Says what stopped the statement, where the executor only knows that it was stopped.
    pub(crate) fn explain(&self, error: SqlError) -> SqlError {
        if error.state == SqlState::QUERY_CANCELED && self.stop.timed_out.load(Ordering::Relaxed) {
            return self.stopped();
        }
        error
    }

    /// 57014, for the reason it was stopped.
    pub(crate) fn stopped(&self) -> SqlError {
        let reason = if self.stop.timed_out.load(Ordering::Relaxed) {
            "statement timeout"
        } else {
            "user request"
        };
        SqlError::new(SqlState::QUERY_CANCELED, format!("canceling statement due to {reason}"))
    }
}

impl Drop for Statement {
    fn drop(&mut self) {
        let had_timer = self.timer.is_some();
        self.pause();
        if !had_timer && self.stop.cancel.is_unused() && Arc::strong_count(&self.stop) == 1 {
            *self.running.spare.lock() = Some(Arc::clone(&self.stop));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_timeout_says_that_it_was_one() {
        let running = Arc::new(Running::default());
        let statement = running.begin(Some(Duration::from_millis(1)));
        let error = statement.wait(std::future::pending::<()>()).await.expect_err("stopped");
        assert_eq!(error.message, "canceling statement due to statement timeout");
        assert!(statement.cancel().check().is_err());
    }

    #[tokio::test]
    async fn a_cancel_hits_what_still_gives_rows_when_what_came_after_has_ended() {
        let running = Arc::new(Running::default());
        let rows = running.begin(None);
        drop(running.begin(None));
        running.cancel();
        assert!(rows.cancel().check().is_err());
    }

    #[tokio::test]
    async fn a_cancel_hits_what_begins_before_the_client_is_answered() {
        let running = Arc::new(Running::default());
        running.client_waits(true);
        running.cancel();
        let asked = running.begin(None);
        assert!(asked.cancel().check().is_err());
        drop(asked);
        running.client_waits(false);
        running.cancel();
        running.client_waits(true);
        assert!(running.begin(None).cancel().check().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_stops_a_result_while_the_client_works_on_its_rows() {
        let second = Some(Duration::from_secs(1));
        let running = Arc::new(Running::default());
        let mut rows = running.begin(second);
        rows.pause();
        running.cancel();
        tokio::time::sleep(Duration::from_secs(5)).await;
        rows.resume(second);
        assert!(rows.check().is_ok());
        let error = rows.wait(std::future::pending::<()>()).await.expect_err("stopped");
        assert_eq!(error.message, "canceling statement due to statement timeout");
        rows.resume(None);
        running.cancel();
        assert!(rows.check().is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn the_phases_of_a_statement_share_one_timeout() {
        let timeout = Some(Duration::from_secs(10));
        let running = Arc::new(Running::default());
        for _ in 0..2 {
            let phase = running.begin(timeout);
            tokio::time::sleep(Duration::from_secs(4)).await;
            phase.carry_time_over();
        }
        for expected in [2, 10] {
            let (statement, started) = (running.begin(timeout), Instant::now());
            statement.wait(std::future::pending::<()>()).await.expect_err("stopped");
            assert_eq!(started.elapsed().as_secs(), expected);
        }
    }

    #[tokio::test]
    async fn a_cancel_hits_what_runs_and_nothing_else() {
        let running = Arc::new(Running::default());
        drop(running.begin(None));
        running.cancel();
        let statement = running.begin(None);
        assert!(statement.cancel().check().is_ok());
        running.cancel();
        let error = statement.wait(std::future::pending::<()>()).await.expect_err("stopped");
        assert_eq!(error.message, "canceling statement due to user request");
    }
}
