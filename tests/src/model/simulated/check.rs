//! Searches for a serial order that explains the results of a round, its constraint errors and the stored rows.
//!
//! A transaction takes effect between the request and the response of its commit, even if it stores no event. Its
//! [validated](Script::is_validated) results must hold at that point, and so must the rows that it has read and then
//! overwritten. Each other result must fit some state of the order.

use std::collections::BTreeMap;
use std::time::Duration;

use super::past::PastRead;
use super::real_time::results_are_current;
use super::script::{Framing, Script, Step, has_rows, row_with_key};
use super::state::{Revisions, State};
use super::{Response, SessionResult};
use crate::model::Failure;
use crate::model::concurrent::serial_order::{OUTCOME_UNKNOWN, PREDICTABLE};
use crate::model::schedule::Schedule;
use crate::model::sql::Ids;
use crate::model::statement::{Prediction, Reply, Statement};

/// A script and its results.
#[derive(Debug)]
pub(super) struct Attempt<'a> {
    pub(super) script: &'a Script,
    pub(super) session: &'a SessionResult,
    /// The session's responses to this script.
    pub(super) responses: &'a [Response],
    /// The replies to the steps, up to the first request without one.
    pub(super) replies: Vec<Reply>,
    /// Its error. A missing response counts as an unknown outcome.
    pub(super) sqlstate: Option<&'static str>,
    /// The timestamp of its change, in a form that sorts by time.
    stored_at: Option<&'a String>,
}

impl<'a> Attempt<'a> {
    /// Pairs a script with the responses of its session, from the index `first` on.
    pub(super) fn new(
        script: &'a Script,
        (session, first): (&'a SessionResult, usize),
        stored_at: Option<&'a String>,
        ids: &Ids,
    ) -> Self {
        let end = session.responses.len().min(first + script.request_count());
        let responses = session.responses.get(first..end).unwrap_or_default();

        let results = responses.iter().flat_map(|it| &it.result).flatten();
        let results = results.skip(usize::from(script.framing != Framing::Single));
        let replies =
            script.steps.iter().zip(results).map(|it| script.reply(it.0, it.1, ids)).collect();

        let sqlstate = match responses.last().map(|it| &it.result) {
            Some(Err(error)) => Some(error.sqlstate),
            _ => (responses.len() < script.request_count()).then_some(OUTCOME_UNKNOWN),
        };
        Self { script, session, responses, replies, sqlstate, stored_at }
    }

    pub(super) fn is_acknowledged(&self) -> bool {
        self.sqlstate.is_none()
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.sqlstate == Some(OUTCOME_UNKNOWN)
    }

    /// Whether it committed, or a rule of the schedule refused it.
    pub(super) fn is_settled(&self) -> bool {
        self.sqlstate.is_none_or(|it| PREDICTABLE.contains(&it))
    }

    pub(super) fn is_stored(&self) -> bool {
        self.stored_at.is_some()
    }

    pub(super) fn has_committed(&self) -> bool {
        self.is_stored() || self.is_acknowledged()
    }

    /// Returns the response to the request that contains a step. The step must have been sent.
    pub(super) fn response_to(&self, step: usize) -> &Response {
        &self.responses[if self.script.framing == Framing::Explicit { step + 1 } else { 0 }]
    }

    /// Whether its client knew its outcome before `time`.
    pub(super) fn has_ended_by(&self, time: Duration) -> bool {
        !self.is_unknown() && self.responses.last().is_some_and(|it| it.ended < time)
    }

    /// Its SQLSTATE, if a rule of the schedule refused it.
    fn refusal(&self) -> Option<&str> {
        let error = self.responses.last()?.result.as_ref().err()?;
        (PREDICTABLE.contains(&error.sqlstate) && !error.is_used_key()).then_some(error.sqlstate)
    }

    fn is_validated(&self, index: usize) -> bool {
        self.replies.len() < self.script.steps.len()
            || self.script.is_validated(index, &self.replies[index], self.is_stored())
    }

    /// Whether its COMMIT failed for a key that it had looked up without finding it. That must be a 40001.
    pub(super) fn has_missed_key(&self) -> bool {
        let looks_up =
            matches!(self.script.steps[0], Step::Plain(Statement::Select { lock: None, .. }));
        looks_up
            && !self.script.is_locking()
            && self.script.steps.len() == 2
            && self.replies.len() == 2
            && !has_rows(&self.replies[0])
            && self.script.steps[0].keys() == self.script.steps[1].keys()
    }

    /// Whether it got its last response before `other` could take effect.
    pub(super) fn ends_before(&self, other: &Self) -> bool {
        let first = if other.is_stored() || other.script.framing != Framing::Explicit {
            other.responses.last()
        } else if other.refusal().is_some() {
            // The first statement may have fixed the snapshot.
            other.responses.get(1)
        } else if (0..other.replies.len()).any(|it| other.is_validated(it)) {
            other.responses.last()
        } else {
            other.responses.first()
        };
        self.has_ended_by(first.map_or(Duration::ZERO, |it| it.began))
    }

    /// Whether the transaction, if it commits on top of `before`, overwrites a row that has changed since it was read.
    fn loses_update(&self, before: &State) -> bool {
        self.replies.iter().enumerate().any(|(index, reply)| {
            self.script.overwritten_after(index, &self.replies).iter().any(|key| {
                let current = self.predict(before, index);
                !current.is_ok_and(|it| row_with_key(&it, key) == row_with_key(reply, key))
            })
        })
    }

    /// Replays the chosen steps. Returns `None` if one of their results differs from the prediction.
    fn replay(&self, before: &State, is_chosen: impl Fn(usize) -> bool) -> Option<State> {
        let (mut state, Script { label, steps, isolation, .. }) = (before.clone(), self.script);
        state.changed_at = self.stored_at.cloned();
        state.acknowledged_at =
            self.responses.last().filter(|_| self.is_acknowledged()).map(|it| it.ended);
        if let Some(sqlstate) = self.refusal() {
            return self.is_refused_in(before, sqlstate).then_some(state);
        }

        if self.loses_update(before) {
            return None;
        }

        state.database.execute(&Statement::Begin(*isolation), *label).ok()?;
        for (index, step) in steps.iter().enumerate().filter(|it| is_chosen(it.0)) {
            let predicted = state.run(self.script, step).ok()?;
            if self.replies.get(index).is_some_and(|reply| *reply != predicted) {
                return None;
            }
        }
        state.database.execute(&Statement::Commit, *label).ok()?;

        let is_unchanged = || {
            state.database.committed == before.database.committed
                && state.revisions == before.revisions
        };
        (self.is_stored() || is_unchanged()).then_some(state)
    }

    /// Whether its failed request breaks the rule `sqlstate` in `state`. A commit can fail for any step, and a statement of
    /// a locking transaction for any earlier one.
    fn is_refused_in(&self, state: &State, sqlstate: &str) -> bool {
        let is_commit = self.responses.len() == self.script.request_count();
        let first = if self.script.is_locking() { 0 } else { self.replies.len() };
        (0..self.script.steps.len())
            .filter(|index| is_commit || (first..=self.replies.len()).contains(index))
            .any(|index| self.predict(state, index).is_err_and(|it| it.contains(sqlstate)))
    }

    /// Predicts the result of one step, on `state` with the transaction's earlier writes.
    pub(super) fn predict(&self, state: &State, index: usize) -> Prediction {
        let mut state = state.clone();
        state.database.execute(&Statement::Begin(self.script.isolation), self.script.label)?;

        for (earlier, step) in self.script.steps[..index].iter().enumerate() {
            let has_effect = !step.counts_rows() || self.replies.get(earlier).is_none_or(has_rows);
            if step.is_write() && has_effect {
                // Under READ COMMITTED, the write may have succeeded in an older state only.
                let mut after = state.clone();
                if after.run(self.script, step).is_ok() {
                    state = after;
                }
            }
        }
        state.run(self.script, &self.script.steps[index])
    }

    /// Whether each row of its other results fits a state of `path`, or of `missed` if it may read stale rows. Shards
    /// advance independently, so rows may differ in age.
    fn fits(&self, path: &[State], missed: &[State]) -> bool {
        let mut others = self.replies.iter().enumerate().filter(|it| !self.is_validated(it.0));
        others.all(|(index, reply)| {
            let is_stale = self.session.is_stale && self.script.reads_locally(index);
            let states = || path.iter().chain(if is_stale { missed } else { &[] });
            let predictions = || states().filter_map(|state| self.predict(state, index).ok());
            match reply {
                Reply::Rows(rows) if !rows.is_empty() => rows.iter().all(|row| {
                    predictions().any(|it| matches!(it, Reply::Rows(it) if it.contains(row)))
                }),
                _ => predictions().any(|it| it == *reply),
            }
        })
    }
}

/// The constraint on an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    /// A transaction follows those that were acknowledged before its commit began.
    RealTime,
    /// SERIALIZABLE transactions follow their timestamps, because a snapshot can be taken at any of them. All results
    /// must hold, including those of transactions that only read.
    Snapshots,
}

/// The observations that an order must explain.
pub(super) struct Search<'a> {
    pub(super) start: &'a State,
    /// The states of earlier rounds that a stale node may still show.
    pub(super) missed: &'a [State],
    pub(super) attempts: &'a [Attempt<'a>],
    pub(super) past_reads: &'a [PastRead],
    /// The stored rows after the round.
    pub(super) rows: &'a Schedule,
    /// Their revisions, if the model predicts them.
    pub(super) revisions: Option<&'a Revisions>,
}

impl Search<'_> {
    /// Returns the states of an order that follows `rule`, from the start to the stored rows.
    pub(super) fn find(&self, rule: Rule) -> Result<Vec<State>, Failure> {
        let counts = |it: &&Attempt<'_>| it.has_committed() || it.refusal().is_some();
        let mut attempts: Vec<_> = self.attempts.iter().filter(counts).collect();
        // The order of the responses usually succeeds.
        attempts.sort_by_key(|attempt| attempt.responses.last().map(|it| it.ended));

        let mut unexplained = "the results".to_owned();
        let path = self.extend(rule, &mut vec![self.start.clone()], &attempts, &mut unexplained);
        path.ok_or_else(|| self.failure(rule, &unexplained))
    }

    /// Names a read that no commit validates, and that contradicts a complete order.
    fn contradicting_read(&self, path: &[State]) -> Option<String> {
        let mut committed = self.attempts.iter().filter(|it| it.has_committed());
        let outdated = || self.attempts.iter().find(|it| !results_are_current(it, path));
        if let Some(attempt) = committed.find(|it| !it.fits(path, self.missed)).or_else(outdated) {
            return Some(format!("the reads of transaction {}", attempt.script.label));
        }
        let read = self.past_reads.iter().find(|it| !it.fits(path))?;
        Some(format!("the rows as of {}", read.timestamp))
    }

    /// Tries the orders of `remaining` after the states in `path`. If only a read rules an order out, `unexplained`
    /// names that read.
    fn extend(
        &self,
        rule: Rule,
        path: &mut Vec<State>,
        remaining: &[&Attempt<'_>],
        unexplained: &mut String,
    ) -> Option<Vec<State>> {
        if remaining.is_empty() {
            let last = path.last()?;
            if last.database.committed != *self.rows
                || self.revisions.is_some_and(|it| *it != last.revisions)
            {
                return None;
            }
            if rule == Rule::RealTime
                && let Some(read) = self.contradicting_read(path)
            {
                *unexplained = read;
                return None;
            }
            return Some(path.clone());
        }

        (0..remaining.len()).find_map(|index| {
            let mut rest = remaining.to_vec();
            let next = rest.remove(index);
            let is_earlier = |other: &&Attempt<'_>| match rule {
                Rule::RealTime => other.ends_before(next),
                Rule::Snapshots => other.is_stored() && other.stored_at < next.stored_at,
            };
            if rest.iter().any(is_earlier) {
                return None;
            }

            let is_chosen = |step| rule == Rule::Snapshots || next.is_validated(step);
            let state = next.replay(path.last()?, is_chosen)?;
            path.push(state);
            let end = self.extend(rule, path, &rest, unexplained);
            path.pop();
            end
        })
    }

    fn failure(&self, rule: Rule, unexplained: &str) -> Failure {
        let (before, after) = (&self.start.database.committed, self.rows);
        let changed = before.differences(after);
        let changes: Vec<_> =
            changed.iter().map(|key| (before.rows.get(key), after.rows.get(key))).collect();
        let stored: BTreeMap<_, _> =
            self.attempts.iter().filter_map(|it| Some((it.script.label, it.stored_at?))).collect();
        format!(
            "no serial order under the rule {rule:?} explains {unexplained}\n    \
             stored: {stored:?}\n    changed rows: {changes:?}\n    revisions: from {:?} to {:?}",
            self.start.revisions, self.revisions
        )
    }
}
