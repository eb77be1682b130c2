//! Checks the responses that leave no event: empty results, refusals and version mismatches.
//!
//! Each must follow from a state that its aggregate had between the call and the response. The log supplies the states.
//! The earliest one contains every event that was acknowledged before the call, and the latest one contains no event
//! that was requested after the response.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, AggregateState, Refusal, Schedule};
use rotabase_raft::Request;
use uuid::Uuid;

use crate::history::{Answer, RecordedStatement};

/// One version of an aggregate.
struct Revision<'h> {
    version: Version,
    state: AggregateState,
    /// The statement that created this version.
    author: Option<&'h RecordedStatement>,
}

/// All versions of all aggregates, from version 0 on.
struct Revisions<'h>(BTreeMap<AggregateId, Vec<Revision<'h>>>);

impl<'h> Revisions<'h> {
    fn replay(entries: &[CommittedEntry], statements: &'h [RecordedStatement]) -> Self {
        let authors: BTreeMap<_, _> = statements.iter().map(|it| (it.transaction, it)).collect();
        let mut all = Self(BTreeMap::new());
        for entry in entries {
            for (_, stored) in entry.events() {
                let revisions = all.of(Schedule::decode_id(stored.aggregate).expect("a valid id"));
                let mut state = revisions.last().expect("version 0 exists").state.clone();
                let event = Schedule::decode_event(stored.kind, stored.payload);
                Schedule::evolve(&mut state, &event.expect("a valid event"));
                let metadata = entry.entry.metadata.get(usize::from(stored.metadata));
                let author = metadata.and_then(|it| authors.get(&it.transaction?)).copied();
                revisions.push(Revision { version: stored.version, state, author });
            }
        }
        all
    }

    fn of(&mut self, id: AggregateId) -> &mut Vec<Revision<'h>> {
        self.0.entry(id).or_insert_with(|| {
            vec![Revision { version: Version(0), state: Schedule::initial(&id), author: None }]
        })
    }

    /// Returns the versions that an aggregate may have had during a statement.
    fn during(&mut self, id: AggregateId, asked: &RecordedStatement) -> &[Revision<'h>] {
        let precedes = |it: &RecordedStatement| {
            matches!(it.answer, Answer::Stored { .. }) && it.ended < asked.began
        };
        let follows = |it: &RecordedStatement| it.began > asked.ended;
        let all = self.of(id);
        let first = all.iter().rposition(|it| it.author.is_some_and(precedes)).unwrap_or(0);
        let end = all.iter().position(|it| it.author.is_some_and(follows)).unwrap_or(all.len());
        all.get(first..end).unwrap_or_default()
    }

    /// Returns whether the states during a statement explain its response.
    fn explain(&mut self, asked: &RecordedStatement, requests: &[Request<Schedule>]) -> bool {
        match &asked.answer {
            Answer::Stored { .. } => {
                let is_asked = |it: &RecordedStatement| it.transaction == asked.transaction;
                let ids: BTreeSet<AggregateId> = requests.iter().map(|it| it.id).collect();
                ids.into_iter().all(|id| {
                    self.during(id, asked).iter().any(|it| {
                        it.author.is_some_and(is_asked) || decide(id, &it.state, requests) == Ok(0)
                    })
                })
            }
            Answer::RuleBroken(number, refusal) => {
                let (id, refused) = (requests[*number].id, Err((*number, refusal.clone())));
                self.during(id, asked).iter().any(|it| decide(id, &it.state, requests) == refused)
            }
            Answer::Mismatch(numbers) => numbers.iter().all(|number| {
                let Request { id, expected_version, .. } = &requests[*number];
                self.during(*id, asked).iter().any(|it| Some(it.version) != *expected_version)
            }),
            Answer::Refused(_) | Answer::Unknown => true,
        }
    }
}

/// Decides the commands for one aggregate. Returns the number of events, or the first refusal with its request.
fn decide(
    id: AggregateId,
    state: &AggregateState,
    requests: &[Request<Schedule>],
) -> Result<usize, (usize, Box<Refusal>)> {
    let (mut state, mut count) = (state.clone(), 0);
    for (number, request) in requests.iter().enumerate().filter(|(_, it)| it.id == id) {
        let Some(command) = &request.command else { continue };
        for event in Schedule::decide(&id, &state, command).map_err(|it| (number, Box::new(it)))? {
            Schedule::evolve(&mut state, &event);
            count += 1;
        }
    }
    Ok(count)
}

/// Describes each response that no state explains. Only statements with recorded `requests` are checked.
pub(crate) fn check(
    statements: &[RecordedStatement],
    requests: &BTreeMap<Uuid, Vec<Request<Schedule>>>,
    entries: &[CommittedEntry],
) -> Vec<String> {
    let mut revisions = Revisions::replay(entries, statements);
    let recorded = statements.iter().filter_map(|it| Some((it, requests.get(&it.transaction)?)));
    recorded
        .filter(|(asked, requests)| !revisions.explain(asked, requests))
        .map(|(RecordedStatement { began, ended, answer, .. }, requests)| {
            format!("no state from {began:?} to {ended:?} explains {answer:?} for {requests:?}")
        })
        .collect()
}
