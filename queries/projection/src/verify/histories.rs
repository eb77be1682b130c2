//! Verifies that replaying the histories reproduces the projection rows.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::schedule::AggregateId;
use rotabase_engine::threshold::Threshold;

use crate::history::read::states;
use crate::history::state::{
    AirplaneWithRotations, AirportWithRules, HistoricalState, NamedRotation, newest,
};
use crate::history::{Subject, extents};
use crate::layout::days::Days;
use crate::layout::key::table;
use crate::layout::row::{AirplaneRow, AirportRow, LegRow, RotationRow};
use crate::layout::rows::{Range, ReadRows, Result, all};
use crate::lookup::flights::read_filing;
use crate::rules::assignment::assignments_of;
use crate::rules::children::children_of;

/// The number of rows compared at a time.
const TOGETHER_MAX: Threshold = Threshold::new(1 << 15, 1);

/// Decodes a row into its subject and that subject's current state.
type StateDecoder = dyn Fn(&[u8], &[u8]) -> Result<(Subject, HistoricalState)>;

/// Calls `differs` with a message for each row that does not match its history replayed up to `at`.
pub(super) fn verify(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    at: Timestamp,
    differs: &mut dyn FnMut(String),
) -> Result<()> {
    let mut unread = Range::table(table::LEGS);
    while !unread.is_empty() {
        let legs = rows.chunk(&mut unread, TOGETHER_MAX.get(), LegRow::decode)?;
        let then = then(rows, feed, legs.iter().map(|row| Subject::Leg(row.leg.id)), at)?;
        for row in legs {
            let Some(HistoricalState::Leg(claims)) = then.get(&Subject::Leg(row.leg.id)) else {
                continue;
            };
            if newest(claims) != Some((row.owner, row.claimed, row.leg))
                || claims.len() != 1 + usize::try_from(row.rivals).unwrap_or(usize::MAX)
            {
                differs(format!("leg {} does not match its history", row.leg.id));
            }
        }
    }

    let mut others = BTreeMap::new();
    for row in all(rows, table::AIRPORTS, AirportRow::decode)? {
        let airport =
            AirportWithRules { row, rules: children_of(rows, AggregateId::Airport(row.code))? };
        others.insert(Subject::Airport(row.code), HistoricalState::Airport(Some(airport)));
    }
    for row in all(rows, table::AIRPLANES, AirplaneRow::decode)? {
        let registration = row.registration;
        let assigned = assignments_of(rows, registration)?;
        let indexed = extents::rotations_on(rows, registration, Days::ALL)?;
        for (id, days) in assigned.iter().filter_map(|it| Some((it.rotation, it.ends?.days()))) {
            let extent = extents::days_of(rows, id)?;
            if !indexed.contains(&id) || extent.is_none_or(|it| it.hull(days) != it) {
                differs(format!("the index of rotations by date lacks days of rotation {id}"));
            }
        }

        let rotations = assigned.iter().map(|it| it.rotation).collect();
        let periods = children_of(rows, AggregateId::Airplane(registration))?;
        let airplane = AirplaneWithRotations { row, rotations, periods };
        others.insert(
            Subject::Airplane(registration),
            HistoricalState::Airplane(registration, Some(airplane)),
        );
    }
    compare(rows, feed, &others, at, differs)?;

    let rotation = |key: &[u8], value: &[u8]| {
        let RotationRow { id, name, revision, .. } = RotationRow::decode(key, value)?;
        let rotation = NamedRotation { name, revision };
        Ok((Subject::Rotation(id), HistoricalState::Rotation(Some(rotation))))
    };
    let filing = |key: &[u8], value: &[u8]| {
        let (flight, filing) = read_filing(key, value)?;
        Ok((Subject::Filing(flight), HistoricalState::Filing(filing)))
    };
    let tables: [(u8, &StateDecoder); 2] =
        [(table::ROTATIONS, &rotation), (table::FILINGS, &filing)];
    for (table, decode) in tables {
        let mut unread = Range::table(table);
        while !unread.is_empty() {
            let states = rows.chunk(&mut unread, TOGETHER_MAX.get(), decode)?;
            compare(rows, feed, &states.into_iter().collect(), at, differs)?;
        }
    }
    Ok(())
}

/// Compares the current states of subjects other than legs with their histories.
fn compare(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    others: &BTreeMap<Subject, HistoricalState>,
    at: Timestamp,
    differs: &mut dyn FnMut(String),
) -> Result<()> {
    let mut then = then(rows, feed, others.keys().copied(), at)?;
    for it in then.values_mut() {
        if let HistoricalState::Airplane(_, Some(airplane)) = it {
            airplane.rotations.sort();
        }
    }
    for (subject, now) in others {
        if then.get(subject) != Some(now) {
            differs(format!("{subject} does not match its history"));
        }
    }
    Ok(())
}

fn then(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    subjects: impl Iterator<Item = Subject>,
    at: Timestamp,
) -> Result<BTreeMap<Subject, HistoricalState>> {
    Ok(states(rows, feed, subjects, at, &|| false)?.unwrap_or_default())
}
