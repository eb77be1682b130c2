//! Checks histories of register reads and writes for linearizability and monotonic sessions.
//!
//! Every write has a unique value, so each read identifies the write that it saw. Linearizability can then be decided
//! value by value (Gibbons and Korach, "Testing shared memories", 1997). The operations on a value span a *zone* of
//! time. In a *forward* zone the value must have been current throughout. Forward zones must not overlap, and no other
//! value's zone may lie entirely within one.

use std::collections::{BTreeMap, BTreeSet};

/// A register value, unique to one write.
pub type Value = u64;

/// The value of a register before its first write.
pub const INITIAL: Value = 0;

/// The duration of an operation, in nanoseconds since the start of the test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The time of the request.
    pub asked: u64,
    /// The time of the response, or `None` if the outcome is unknown.
    pub answered: Option<u64>,
}

/// The writes and strongly consistent reads of one register.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The writes that were acknowledged or whose outcome is unknown.
    pub writes: BTreeMap<Value, Span>,
    /// The writes that were definitely rejected.
    pub refused: BTreeSet<Value>,
    /// The reads, with the values that they returned.
    pub reads: Vec<(Value, Span)>,
}

#[derive(Clone, Copy, Debug)]
struct Zone {
    value: Value,
    /// The earliest response among the value's operations. `last_asked` is the latest request.
    first_answered: u64,
    last_asked: u64,
}

impl Zone {
    /// Whether the value must have been current from `first_answered` to `last_asked`.
    fn is_forward(&self) -> bool {
        self.first_answered < self.last_asked
    }
}

impl History {
    /// Checks that the history is linearizable. The error describes the first violation.
    pub fn check(&self) -> Result<(), String> {
        let zones = self.zones()?;
        let mut forward: Vec<Zone> = zones.iter().copied().filter(Zone::is_forward).collect();
        forward.sort_by_key(|zone| zone.first_answered);
        for pair in forward.windows(2) {
            if pair[1].first_answered < pair[0].last_asked {
                let [one, other] = [pair[0].value, pair[1].value];
                return Err(format!("{one} and {other} were current at once: {pair:?}"));
            }
        }
        for zone in zones.iter().filter(|zone| !zone.is_forward()) {
            let around = forward.iter().find(|it| {
                it.first_answered < zone.last_asked && zone.first_answered < it.last_asked
            });
            if let Some(around) = around {
                let (one, other) = (zone.value, around.value);
                let what = format!("{one} came and went while {other} was current");
                return Err(format!("{what}: {zone:?}, {around:?}"));
            }
        }
        Ok(())
    }

    fn zones(&self) -> Result<Vec<Zone>, String> {
        let beginning = Span { asked: 0, answered: Some(0) };
        let mut zones = BTreeMap::new();
        for (value, span) in self.writes.iter().chain([(&INITIAL, &beginning)]) {
            let first_answered = span.answered.unwrap_or(u64::MAX);
            zones.insert(*value, Zone { value: *value, first_answered, last_asked: span.asked });
        }
        for (value, span) in &self.reads {
            let Some(answered) = span.answered else { continue };
            if self.refused.contains(value) {
                return Err(format!("{value} was refused and read at {span:?}"));
            }
            let zone = zones.get_mut(value);
            let zone = zone.ok_or_else(|| format!("{value} was read and never written"))?;
            let written = self.writes.get(value).map_or(0, |write| write.asked);
            if answered < written {
                return Err(format!("{value} was read before it was written: {span:?}"));
            }
            zone.first_answered = zone.first_answered.min(answered);
            zone.last_asked = zone.last_asked.max(span.asked);
        }
        // A write that was neither acknowledged nor read may never have happened.
        Ok(zones.into_values().filter(|zone| zone.first_answered != u64::MAX).collect())
    }
}

/// Checks that a session never saw a register go back to an older version. `seen` lists its reads and acknowledged
/// writes in order. `versions` maps each register and value to its version.
pub fn check_session(
    seen: &[(usize, Value)],
    versions: &BTreeMap<(usize, Value), u64>,
) -> Result<(), String> {
    let mut newest: BTreeMap<usize, (u64, Value)> = BTreeMap::new();
    for (register, value) in seen {
        let version = versions.get(&(*register, *value));
        let version = *version.ok_or_else(|| format!("{value} was seen and is not there"))?;
        let before = newest.entry(*register).or_insert((version, *value));
        if before.0 > version {
            return Err(format!("register {register} showed {value} after {}", before.1));
        }
        *before = (version, *value);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(asked: u64, answered: u64) -> Span {
        Span { asked, answered: Some(answered) }
    }

    fn history(writes: &[(Value, Span)], reads: &[(Value, Span)]) -> History {
        History {
            writes: writes.iter().copied().collect(),
            refused: BTreeSet::new(),
            reads: reads.to_vec(),
        }
    }

    #[test]
    fn linearizable_history_is_accepted() {
        let reads = [(INITIAL, span(5, 15)), (1, span(25, 30)), (2, span(45, 60))];
        history(&[(1, span(10, 20)), (2, span(40, 50))], &reads).check().expect("in order");
        // Concurrent writes may take effect in either order.
        let both = [(1, span(10, 50)), (2, span(20, 40))];
        for last in [1, 2] {
            history(&both, &[(last, span(60, 70))]).check().expect("either");
        }
    }

    #[test]
    fn stale_read_is_detected() {
        let writes = [(1, span(10, 20)), (2, span(30, 40))];
        history(&writes, &[(1, span(50, 60))]).check().expect_err("stale");
        history(&writes, &[(INITIAL, span(25, 28))]).check().expect_err("stale");
        let flicker = [(1, span(10, 100)), (2, span(10, 100))];
        let reads = [(1, span(20, 25)), (2, span(30, 35)), (1, span(40, 45))];
        history(&flicker, &reads).check().expect_err("there and back");
    }

    #[test]
    fn write_with_unknown_outcome_may_be_lost_only_until_read() {
        let unknown = Span { asked: 30, answered: None };
        history(&[(1, span(10, 20)), (2, unknown)], &[(1, span(50, 60))]).check().expect("lost");
        history(&[(1, span(10, 20)), (2, unknown)], &[(2, span(50, 60))]).check().expect("late");
        let reads = [(2, span(50, 60)), (1, span(70, 80))];
        history(&[(1, span(10, 20)), (2, unknown)], &reads).check().expect_err("lost once seen");
    }

    #[test]
    fn read_of_unwritten_value_is_detected() {
        history(&[], &[(7, span(1, 2))]).check().expect_err("never written");
        history(&[(7, span(10, 20))], &[(7, span(1, 2))]).check().expect_err("not yet written");
        let mut refused = history(&[], &[(7, span(1, 2))]);
        refused.refused.insert(7);
        refused.check().expect_err("refused");
    }

    #[test]
    fn non_monotonic_session_is_detected() {
        let versions = [((0, 5), 1), ((0, 6), 2), ((1, 7), 1)].into_iter().collect();
        check_session(&[(0, 5), (1, 7), (0, 6), (0, 6)], &versions).expect("forwards");
        check_session(&[(0, 6), (1, 7), (0, 5)], &versions).expect_err("backwards");
    }
}
