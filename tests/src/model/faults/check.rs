//! Checks the answers of a round. A serial order must explain the stored writes, and a state of such an order must
//! explain each read, refusal and write without an effect.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use super::definition::{Object, State};
use super::operation::{Action, Operation, is_unavailable};
use super::orders::Orders;
use super::round::History;
use super::snapshot::Snapshot;
use crate::model::Failure;
use crate::model::concurrent::serial_order::{PREDICTABLE, is_read_committed, wrote_nothing};
use crate::model::database::Database;
use crate::model::harness::compare;
use crate::model::schedule::Schedule;
use crate::model::schema::{Key, Row, Table};
use crate::model::sql::Ids;
use crate::model::statement::{Label, Outcome, Reply, Statement, Write, agree};

pub(super) struct Finding {
    pub(super) summary: String,
    /// The states around the round, and the writes in it.
    pub(super) evidence: String,
}

/// A reason, and the operation that it concerns if there is a single one.
type Mismatch<'a> = (String, Option<&'a Operation>);

const NO_ORDER: &str = "no serial order explains the writes";
const NO_STATE: &str = "no permitted state explains the answer";
const NO_CAUSE: &str = "no change of its own rows explains the conflict of";

/// The knowledge that lasts from one round to the next.
#[derive(Default)]
pub(super) struct Checker {
    pub(super) rows: Schedule,
    /// The rows of all earlier states, which a server that is behind may still return.
    past_rows: BTreeSet<Row>,
    stored: BTreeSet<Label>,
    /// The writes with an unknown outcome that `changes` has not shown. One that appears later joins that round.
    unresolved: Vec<Operation>,
}

impl Checker {
    pub(super) fn check(&mut self, history: History, end: Snapshot, ids: &Ids) -> Vec<Finding> {
        let History { began, mut operations, disturbed, .. } = history;
        let mut findings = Vec::new();
        for operation in operations.iter().filter(|it| !disturbed.contains(&it.server.number)) {
            if operation.error().is_some_and(|error| error.sqlstate.is_empty()) {
                let summary =
                    format!("a healthy server failed: {}", operation.describe(began, ids));
                findings.push(Finding { summary, evidence: String::new() });
            }
        }
        operations.extend(self.unresolved.extract_if(.., |it| end.labels.contains(&it.label)));
        operations.sort_by_key(|it| it.started);
        let mut parts: BTreeMap<Option<Object>, Vec<&Operation>> = BTreeMap::new();
        for operation in &operations {
            let object =
                if let Action::Define(it, _) = operation.plan.action { Some(it) } else { None };
            parts.entry(object).or_default().push(operation);
        }
        for (object, part) in parts {
            let mismatches = match object {
                Some(object) => check_definition(&part, end.definitions[&object]),
                None => self.check_rows(&part, &end, began),
            };
            for (reason, operation) in mismatches {
                let subject = operation.map_or_default(|it| it.describe(began, ids));
                let mut lines = vec![match object {
                    Some(object) => {
                        format!("{object:?} at the end: {:?}", end.definitions[&object])
                    }
                    None => format!("{ids:?}\nstart: {:?}\nend: {:?}", self.rows, end.rows),
                }];
                lines.extend(part.iter().filter(|it| it.plan.is_write()).map(|it| {
                    let mark = if end.labels.contains(&it.label) { "stored " } else { "" };
                    format!("  {mark}{}", it.describe(began, ids))
                }));
                let summary = format!("{reason} {subject}");
                findings.push(Finding { summary, evidence: lines.join("\n") });
            }
        }
        self.unresolved.extend(operations.into_iter().filter(|it| {
            it.is_unknown() && !it.plan.statements().is_empty() && !end.labels.contains(&it.label)
        }));
        self.stored.extend(end.labels);
        self.rows = end.rows;
        findings
    }

    /// Checks that a server has the rows and the changes of all rounds, and no others.
    pub(super) fn check_end(&self, end: &Snapshot) -> Result<(), Failure> {
        let differences = &end.labels ^ &self.stored;
        let is_late = |label: &Label| self.unresolved.iter().any(|it| it.label == *label);
        match differences.iter().find(|label| !is_late(label)) {
            Some(label) => Err(format!("change #{label} was lost, or was stored after it failed")),
            None if differences.is_empty() => compare(&end.rows, &self.rows),
            None => Ok(()),
        }
    }

    fn check_rows<'a>(
        &mut self,
        operations: &[&'a Operation],
        end: &Snapshot,
        began: Instant,
    ) -> Vec<Mismatch<'a>> {
        self.past_rows.extend(self.rows.rows.values().cloned());
        let (stored, others): (Vec<&Operation>, Vec<_>) =
            operations.iter().partition(|it| end.labels.contains(&it.label));
        for label in end.labels.difference(&self.stored) {
            let write = stored.iter().copied().find(|it| it.label == *label);
            if !write.is_some_and(|it| it.error().is_none() || it.is_unknown()) {
                return vec![(format!("#{label} failed, but was stored"), write)];
            }
        }
        let apply = |rows: &Schedule, it: &Operation| replay_validated(rows, it);
        let Some(orders) = Orders::find((self.rows.clone(), &end.rows), stored, |_| false, apply)
        else {
            return vec![(NO_ORDER.to_owned(), None)];
        };
        let mismatch = |operation: &'a Operation| {
            let reason = match (&operation.plan.action, &operation.outcomes[0]) {
                (Action::Read(table), Ok(Reply::Rows(values))) => {
                    let rows: Vec<Row> = values.iter().map(|it| table.row(it.clone())).collect();
                    let key = self.wrong_row(&orders, operation, (*table, &rows), began)?;
                    format!("row {key:?} is wrong in")
                }
                (Action::Read(_), _) => operation.is_answered().then(|| NO_STATE.to_owned())?,
                _ => (!explains_unstored(&orders, operation)).then(|| NO_STATE.to_owned())?,
            };
            Some((reason, Some(operation)))
        };
        let mut mismatches: Vec<_> = others.into_iter().filter_map(mismatch).collect();
        let wrong_locks = operations
            .iter()
            .filter(|it| !explains_locks(&orders, it) || !explains_empty_writes(&orders, it));
        mismatches.extend(wrong_locks.map(|it| (NO_STATE.to_owned(), Some(*it))));
        let wrong_conflicts = operations.iter().filter(|it| !explains_conflict(&orders, it));
        mismatches.extend(wrong_conflicts.map(|it| (NO_CAUSE.to_owned(), Some(*it))));
        let rows: BTreeSet<&Row> = orders.states().flat_map(|it| it.rows.values()).collect();
        self.past_rows.extend(rows.into_iter().cloned());
        mismatches
    }

    /// Checks each row of a read by itself, because some shards of a snapshot can be newer than others.
    fn wrong_row(
        &self,
        orders: &Orders<'_, Schedule>,
        read: &Operation,
        (table, rows): (Table, &[Row]),
        began: Instant,
    ) -> Option<Key> {
        let known = orders.states().flat_map(|state| state.table(table));
        let keys: BTreeSet<Key> = known.chain(rows).map(|row| table.key(row)).collect();
        let window = read.window();
        keys.into_iter().find(|key| {
            let mut matching = rows.iter().filter(|row| table.key(row) == *key);
            let row = matching.next();
            let differs =
                |one: &Schedule, other: &Schedule| one.rows.get(key) != other.rows.get(key);
            let may_be_older = window.all_before.is_none_or(|time| time < began)
                && orders.required(window, differs).is_empty();
            let is_right = (may_be_older && row.is_none_or(|it| self.past_rows.contains(it)))
                || orders.visible(window, differs).iter().any(|it| it.rows.get(key) == row);
            !is_right || matching.next().is_some()
        })
    }
}

/// Returns the committed rows after the statements that have an outcome, unless one differs from the prediction. An
/// unknown outcome counts as a success.
fn replay(rows: &Schedule, statements: &[Statement], outcomes: &[Outcome]) -> Option<Schedule> {
    let mut model = Database::new(rows.clone());
    let fits = statements.iter().zip(outcomes).all(|(statement, outcome)| {
        let prediction = model.execute(statement, 0);
        match outcome {
            Err(error) if is_unavailable(error) => prediction.is_ok(),
            _ => agree(&prediction, outcome) || locked_nothing(statements, statement, outcome),
        }
    });
    fits.then_some(model.committed)
}

/// Like [`replay`], without the statements that [`wrote_nothing`].
fn replay_validated(rows: &Schedule, operation: &Operation) -> Option<Schedule> {
    let results = operation.plan.statements().iter().cloned().zip(operation.outcomes.clone());
    let (statements, outcomes): (Vec<_>, Vec<_>) =
        results.filter(|it| !wrote_nothing(operation.plan.statements(), &it.0, &it.1)).unzip();
    replay(rows, &statements, &outcomes)
}

/// Whether each statement that [`wrote_nothing`] fits a state of its own, with or without the earlier statements.
fn explains_empty_writes(orders: &Orders<'_, Schedule>, operation: &Operation) -> bool {
    let (plan, outcomes) = (&operation.plan, &operation.outcomes);
    let results = plan.statements().iter().zip(outcomes).enumerate();
    results.filter(|(_, it)| wrote_nothing(plan.statements(), it.0, it.1)).all(|(last, _)| {
        let fits = |rows: &Schedule, first: usize| {
            replay(rows, &plan.statements()[first..=last], &outcomes[first..=last]).is_some()
        };
        let states = orders.visible(operation.window(), Schedule::ne);
        states.iter().any(|rows| fits(rows, 0) || fits(rows, last))
    })
}

/// Whether a READ COMMITTED transaction either got no 40001, or ran while a row that it writes or locks has changed.
fn explains_conflict(orders: &Orders<'_, Schedule>, operation: &Operation) -> bool {
    if !operation.plan.is_read_committed()
        || operation.error().is_none_or(|it| it.sqlstate != "40001")
    {
        return true;
    }

    let states = orders.visible(operation.window(), Schedule::ne);
    let differs = |statement: &Statement, one: &Schedule, other: &Schedule| match statement {
        Statement::Select { table, filter, lock: Some(_) }
        | Statement::Write(
            Write::Update { table, filter, .. }
            | Write::Delete { table: table @ Table::Legs, filter },
        ) => one.select(*table, filter) != other.select(*table, filter),
        // The other writes can reach rows of several tables.
        Statement::Write(_) => one != other,
        _ => false,
    };
    let mut statements = operation.plan.statements().iter();
    statements.any(|statement| states.windows(2).any(|it| differs(statement, it[0], it[1])))
}

/// Whether a locking query of a READ COMMITTED transaction returned no row. COMMIT does not validate such a query.
fn locked_nothing(script: &[Statement], statement: &Statement, outcome: &Outcome) -> bool {
    is_read_committed(script)
        && matches!(statement, Statement::Select { lock: Some(_), .. })
        && matches!(outcome, Ok(Reply::Rows(rows)) if rows.is_empty())
}

/// Whether each locking query of a READ COMMITTED transaction fits a state of its own. The workloads lock before they write.
fn explains_locks(orders: &Orders<'_, Schedule>, operation: &Operation) -> bool {
    let script = operation.plan.statements();
    let results = script.chunks(1).zip(operation.outcomes.chunks(1));
    let is_lock = |(query, outcome): &(&[Statement], &[Outcome])| {
        is_read_committed(script)
            && matches!((query, outcome), ([Statement::Select { lock: Some(_), .. }], [Ok(_)]))
    };
    results.filter(is_lock).all(|(query, outcome)| {
        let states = orders.visible(operation.window(), Schedule::ne);
        states.iter().any(|rows| replay(rows, query, outcome).is_some())
    })
}

/// Whether the states between the request and the response explain a write that stored nothing.
fn explains_unstored(orders: &Orders<'_, Schedule>, operation: &Operation) -> bool {
    let states = orders.visible(operation.window(), Schedule::ne);
    let fits = |statements: &[Statement], outcomes: &[Outcome]| {
        states.iter().any(|rows| replay(rows, statements, outcomes).as_ref() == Some(*rows))
    };
    let (statements, mut outcomes) = (operation.plan.statements(), operation.outcomes.as_slice());
    let last = outcomes.len() - 1;
    let Some(error) = operation.error() else {
        // Each statement of a READ COMMITTED transaction may see another state.
        return fits(statements, outcomes)
            || (is_read_committed(statements)
                && states.len() > 1
                && statements.chunks(1).zip(outcomes.chunks(1)).all(|it| fits(it.0, it.1)));
    };

    // A constraint can fail later than its statement: after a concurrent write, or on a node that was behind.
    let is_refuted = error.sqlstate.starts_with("23")
        && states.iter().any(|rows| replay(rows, statements, &outcomes[..last]).is_none());
    if is_unavailable(error) {
        outcomes = &outcomes[..last];
    } else if matches!(statements[last], Statement::Commit) {
        if !is_refuted {
            return false;
        }
        outcomes = &outcomes[..last];
    }
    if fits(statements, outcomes) {
        return true;
    }

    // The counts of a failed READ COMMITTED transaction were not final. Its later statements saw its own writes on top of
    // several states.
    let follows_write = last > 1 && states.len() > 1 && PREDICTABLE.contains(&&*error.sqlstate);
    is_read_committed(statements) && (is_unavailable(error) || is_refuted || follows_write)
}

fn check_definition<'a>(operations: &[&'a Operation], end: State) -> Vec<Mismatch<'a>> {
    let is_change =
        |it: &Operation| matches!(it.plan.action, Action::Define(_, verb) if verb.is_change());
    let apply = |state: &State, operation: &Operation| {
        let Action::Define(object, verb) = operation.plan.action else { return None };
        let (prediction, after) = object.execute(verb, *state);
        let is_possible = operation.is_unknown() && after != *state;
        (is_possible || agree(&prediction, &operation.outcomes[0])).then_some(after)
    };
    let (writes, others): (Vec<&Operation>, Vec<_>) = operations
        .iter()
        .partition(|it| is_change(it) && (it.error().is_none() || it.is_unknown()));
    let Some(orders) = Orders::find((None, &end), writes, Operation::is_unknown, apply) else {
        return vec![(NO_ORDER.to_owned(), None)];
    };
    let mismatch = |operation: &'a Operation| {
        let states = orders.visible(operation.window(), State::ne);
        let is_conflict = operation.error().is_some_and(|it| it.sqlstate == "40001");
        if is_conflict && states.len() == 1 {
            return Some(("no concurrent change explains".to_owned(), Some(operation)));
        }
        let is_wrong =
            operation.is_answered() && states.iter().all(|it| apply(it, operation).is_none());
        is_wrong.then(|| (NO_STATE.to_owned(), Some(operation)))
    };
    others.into_iter().filter_map(mismatch).collect()
}
