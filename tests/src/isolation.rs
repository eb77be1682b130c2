//! Checks histories of transactions on lists and sets for isolation anomalies.
//!
//! Each value is written once, so every read identifies its writer, and a list reveals the order of its appends
//! ("Elle", Kingsbury and Alvaro, 2020). This yields a dependency graph:
//!
//! - A writer precedes the next appender, and every reader of its value.
//! - A reader precedes the writer of a value that it did not see (an *anti-dependency*).
//!
//! A cycle is an anomaly as defined by Adya, "Weak Consistency" (1999). A cycle with one anti-dependency is a lost
//! update or read skew, and one with several is write skew. An anti-dependency on a set is a phantom.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// An element of a list or set. Each value is written only once.
pub type Value = u32;

/// One read or write of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Appended a value to a list.
    Append(usize, Value),
    /// Read a list.
    List(usize, Vec<Value>),
    /// Added a value to a set.
    Add(usize, Value),
    /// Read a set.
    Set(usize, BTreeSet<Value>),
}

/// The outcome of a transaction, as its client saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The commit was acknowledged.
    Committed,
    /// The transaction was rejected, so none of its writes may be visible.
    Refused,
    /// The client got no definite response.
    Unknown,
}

/// A recorded transaction.
#[derive(Clone, Debug)]
pub struct Transaction {
    /// Its operations, in order.
    pub operations: Vec<Operation>,
    /// Its outcome.
    pub end: End,
}

/// The class of cycles that an isolation level forbids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForbiddenCycles {
    /// Cycles among writing transactions through lists only. A writer's reads of existing rows must still hold at
    /// commit.
    Rows,
    /// Cycles with at most one anti-dependency, which rules out read skew and lost updates.
    OneAntiDependency,
    /// All cycles, as serializability requires.
    All,
}

/// The kind of a dependency between two transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Dependency {
    Overwritten,
    Read,
    /// An anti-dependency: the earlier transaction did not see a write of the later one.
    Missed,
}

/// The dependency graph, which maps each transaction to its successors.
type Edges = BTreeMap<usize, BTreeSet<(usize, Dependency)>>;

/// The recorded transactions and the final state.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The transactions, in any order.
    pub transactions: Vec<Transaction>,
    /// The final contents of the lists.
    pub lists: Vec<Vec<Value>>,
    /// The final contents of the sets.
    pub sets: Vec<BTreeSet<Value>>,
}

/// Maps each value to the transaction that wrote it.
struct Writers<'h> {
    history: &'h History,
    of: BTreeMap<Value, usize>,
}

impl History {
    /// Checks the history for lost writes, aborted reads and forbidden cycles. The error describes the first anomaly.
    pub fn check(&self, forbids: ForbiddenCycles) -> Result<(), String> {
        let writers = self.writers()?;
        let mut edges = Edges::new();
        for (number, transaction) in self.transactions.iter().enumerate() {
            let writes = transaction.operations.iter().any(Operation::writes);
            if transaction.end == End::Refused || (forbids == ForbiddenCycles::Rows && !writes) {
                continue;
            }
            if transaction.end == End::Unknown && !writers.has_happened(transaction) {
                continue;
            }
            for operation in &transaction.operations {
                match operation {
                    Operation::List(list, seen) => writers.list(number, *list, seen, &mut edges)?,
                    Operation::Set(set, seen) if forbids != ForbiddenCycles::Rows => {
                        writers.set(number, *set, seen, &mut edges)?;
                    }
                    Operation::Set(..) | Operation::Append(..) | Operation::Add(..) => {}
                }
            }
        }
        for list in &self.lists {
            for pair in list.windows(2) {
                put(
                    &mut edges,
                    writers.of(pair[0])?,
                    writers.of(pair[1])?,
                    Dependency::Overwritten,
                );
            }
        }
        self.refuse_cycles(&edges, forbids)
    }

    fn writers(&self) -> Result<Writers<'_>, String> {
        let mut writers = Writers { history: self, of: BTreeMap::new() };
        for (number, transaction) in self.transactions.iter().enumerate() {
            for operation in &transaction.operations {
                let (value, is_there) = match operation {
                    Operation::Append(list, value) => (*value, self.lists[*list].contains(value)),
                    Operation::Add(set, value) => (*value, self.sets[*set].contains(value)),
                    Operation::List(..) | Operation::Set(..) => continue,
                };
                writers.of.insert(value, number);
                match transaction.end {
                    End::Committed if !is_there => {
                        return Err(format!(
                            "{value} was acknowledged and is lost: {transaction:?}"
                        ));
                    }
                    End::Refused if is_there => {
                        return Err(format!("{value} was refused and is there: {transaction:?}"));
                    }
                    _ => {}
                }
            }
        }
        for list in &self.lists {
            let different: BTreeSet<&Value> = list.iter().collect();
            if different.len() != list.len() {
                return Err(format!("a list has a value twice: {list:?}"));
            }
        }
        Ok(writers)
    }

    fn refuse_cycles(&self, edges: &Edges, forbids: ForbiddenCycles) -> Result<(), String> {
        let all = |_: Dependency| true;
        let plain = |because: Dependency| because != Dependency::Missed;
        let takes: &dyn Fn(Dependency) -> bool =
            if forbids == ForbiddenCycles::OneAntiDependency { &plain } else { &all };
        let mut into: BTreeMap<usize, Vec<(usize, Dependency)>> = BTreeMap::new();
        for (from, all) in edges {
            for (to, because) in all {
                into.entry(*to).or_default().push((*from, *because));
            }
        }
        for (to, sources) in into {
            let before = reached(edges, to, takes);
            let Some((from, because)) = sources.iter().find(|(from, _)| before.contains_key(from))
            else {
                continue;
            };
            let way = path(&before, to, *from);
            let told = way.iter().map(|it| format!("\n{it}: {:?}", self.transactions[*it]));
            let told: String = told.collect();
            return Err(format!("a cycle: {from} was {because:?} by {to}{told}"));
        }
        Ok(())
    }
}

impl Operation {
    fn writes(&self) -> bool {
        matches!(self, Self::Append(..) | Self::Add(..))
    }
}

impl Writers<'_> {
    fn of(&self, value: Value) -> Result<usize, String> {
        self.of.get(&value).copied().ok_or_else(|| format!("{value} was never written"))
    }

    /// Whether any write of a transaction is in the final state.
    fn has_happened(&self, transaction: &Transaction) -> bool {
        transaction.operations.iter().any(|operation| match operation {
            Operation::Append(list, value) => self.history.lists[*list].contains(value),
            Operation::Add(set, value) => self.history.sets[*set].contains(value),
            Operation::List(..) | Operation::Set(..) => false,
        })
    }

    /// Adds the dependencies of a list read. Without the reader's own values, the read must be a prefix of the final
    /// list.
    fn list(
        &self,
        reader: usize,
        list: usize,
        seen: &[Value],
        edges: &mut Edges,
    ) -> Result<(), String> {
        let all = &self.history.lists[list];
        let others: Vec<Value> =
            seen.iter().copied().filter(|it| self.of.get(it) != Some(&reader)).collect();
        if !all.starts_with(&others) {
            let transaction = &self.history.transactions[reader];
            return Err(format!("{seen:?} was read of {all:?}: {transaction:?}"));
        }
        if let Some(last) = others.last() {
            put(edges, self.of(*last)?, reader, Dependency::Read);
        }
        if let Some(next) = all.get(others.len()) {
            put(edges, reader, self.of(*next)?, Dependency::Missed);
        }
        Ok(())
    }

    /// Adds the dependencies of a set read. Writers of the values that it saw precede the reader, and all other writers
    /// follow it.
    fn set(
        &self,
        reader: usize,
        set: usize,
        seen: &BTreeSet<Value>,
        edges: &mut Edges,
    ) -> Result<(), String> {
        let all = &self.history.sets[set];
        let is_foreign = |value: &&Value| self.of.get(value) != Some(&reader);
        if let Some(value) = seen.iter().filter(is_foreign).find(|value| !all.contains(value)) {
            return Err(format!("{value} was seen in a set and is not there"));
        }
        for value in all {
            let writer = self.of(*value)?;
            if seen.contains(value) {
                put(edges, writer, reader, Dependency::Read);
            } else {
                put(edges, reader, writer, Dependency::Missed);
            }
        }
        Ok(())
    }
}

fn put(edges: &mut Edges, from: usize, to: usize, because: Dependency) {
    if from != to {
        edges.entry(from).or_default().insert((to, because));
    }
}

/// Searches breadth-first along the edges that `takes` accepts. Maps each reachable transaction to its predecessor on a
/// shortest path.
fn reached(
    edges: &Edges,
    from: usize,
    takes: &dyn Fn(Dependency) -> bool,
) -> BTreeMap<usize, usize> {
    let mut before = BTreeMap::from([(from, from)]);
    let mut next = VecDeque::from([from]);
    while let Some(at) = next.pop_front() {
        for (further, because) in edges.get(&at).into_iter().flatten() {
            if takes(*because) && !before.contains_key(further) {
                before.insert(*further, at);
                next.push_back(*further);
            }
        }
    }
    before
}

/// Reconstructs a path from the predecessor map of [`reached`].
fn path(before: &BTreeMap<usize, usize>, from: usize, to: usize) -> Vec<usize> {
    let mut way = vec![to];
    while let Some(last) = way.last().filter(|last| **last != from) {
        way.push(before[last]);
    }
    way.reverse();
    way
}

#[cfg(test)]
mod tests {
    use super::Operation::{Add, Append, List, Set};
    use super::*;

    fn history(transactions: &[&[Operation]], lists: &[&[Value]], sets: &[&[Value]]) -> History {
        let committed =
            |it: &&[Operation]| Transaction { operations: it.to_vec(), end: End::Committed };
        History {
            transactions: transactions.iter().map(committed).collect(),
            lists: lists.iter().map(|list| list.to_vec()).collect(),
            sets: sets.iter().map(|set| set.iter().copied().collect()).collect(),
        }
    }

    fn allowed(history: &History) -> [bool; 3] {
        [ForbiddenCycles::Rows, ForbiddenCycles::OneAntiDependency, ForbiddenCycles::All]
            .map(|forbids| history.check(forbids).is_ok())
    }

    #[test]
    fn serial_history_is_accepted() {
        let one = [List(0, vec![]), Append(0, 1), List(0, vec![1])];
        let two = [List(0, vec![1]), Append(0, 2), Add(0, 3)];
        let three = [Set(0, BTreeSet::from([3])), List(0, vec![1, 2])];
        assert_eq!(allowed(&history(&[&one, &two, &three], &[&[1, 2]], &[&[3]])), [true; 3]);
    }

    #[test]
    fn a_lost_update_is_found() {
        // Both read an empty list, so the second appends without seeing the first.
        let one = [List(0, vec![]), Append(0, 1)];
        let two = [List(0, vec![]), Append(0, 2)];
        assert_eq!(allowed(&history(&[&one, &two], &[&[1, 2]], &[])), [false; 3]);
        let mut gone = history(&[&one, &two], &[&[2]], &[]);
        assert!(gone.check(ForbiddenCycles::Rows).is_err(), "acknowledged and lost");
        gone.transactions[0].end = End::Unknown;
        assert!(gone.check(ForbiddenCycles::All).is_ok());
    }

    #[test]
    fn write_skew_is_found_in_lists_and_phantoms_in_sets() {
        let one = [List(0, vec![]), List(1, vec![]), Append(0, 1)];
        let two = [List(0, vec![]), List(1, vec![]), Append(1, 2)];
        assert_eq!(allowed(&history(&[&one, &two], &[&[1], &[2]], &[])), [false, true, false]);
        let one = [Set(0, BTreeSet::new()), Add(1, 1)];
        let two = [Set(1, BTreeSet::new()), Add(0, 2)];
        assert_eq!(allowed(&history(&[&one, &two], &[], &[&[2], &[1]])), [true, true, false]);
    }

    #[test]
    fn read_skew_is_detected() {
        let one = [Append(0, 1), Append(1, 2)];
        let look = [List(0, vec![1]), List(1, vec![])];
        assert_eq!(allowed(&history(&[&one, &look], &[&[1], &[2]], &[])), [true, false, false]);
    }

    #[test]
    fn aborted_read_is_detected() {
        let mut seen = history(&[&[Append(0, 1)], &[List(0, vec![1])]], &[&[]], &[]);
        seen.transactions[0].end = End::Refused;
        assert!(
            seen.check(ForbiddenCycles::Rows).is_ok(),
            "a reader that writes nothing is no business of rows"
        );
        assert!(seen.check(ForbiddenCycles::OneAntiDependency).is_err());
        seen.lists[0].push(1);
        assert!(seen.check(ForbiddenCycles::Rows).is_err());
    }
}
