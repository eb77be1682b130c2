//! Tests of the history relations.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use rotabase_engine::schedule::LegId;
use rotabase_model::{actions, leg_id};
use rotabase_projection::count::Estimates;
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::Datum;

use super::history::{HistoryRelation, Kind};
use super::history_selection::Selection;
use crate::relation::{AccessPath, Bound, Relation as _};

const ID: usize = 0;
const EVENT_TYPE: usize = 7;
const BEFORE: usize = 8;
const AFTER: usize = 9;

fn rows(kind: Kind, snapshot: &Snapshot, access: &AccessPath, at_once: usize) -> Vec<[Datum; 4]> {
    let relation = HistoryRelation::of(kind, &Arc::new(Estimates::default()));
    let selection = Selection::of(snapshot, access).unwrap();
    let mut scan =
        relation.open(snapshot, access, selection, &[ID, EVENT_TYPE, BEFORE, AFTER]).unwrap();
    let mut values = Vec::new();
    while scan.next(at_once, &mut values).unwrap() {}
    values.chunks(4).map(|row| row.to_vec().try_into().unwrap()).collect()
}

fn text(value: &Datum) -> String {
    match value {
        Datum::Jsonb(document) => document.tree().to_string(),
        other => format!("{other:?}"),
    }
}

/// Returns the key of the period or rule that an event is about, from its state before or after the event.
fn child_key(event: &Datum, state: &Datum) -> Option<String> {
    let (Datum::Text(event), Datum::Jsonb(state)) = (event, state) else { return None };
    let keys = [("MaintenancePeriod", "id"), ("GroundTimeRule", "aircraft_type")];
    let (_, field) = keys.into_iter().find(|(name, _)| event.as_str().starts_with(name))?;
    let state = state.tree().to_string();
    let (_, rest) = state.split_once(&format!("\"{field}\":")).unwrap();
    rest.split([',', '}']).next().map(str::to_owned)
}

fn one_subject(id: Datum, backward: bool) -> AccessPath {
    let (prefix, lower, upper) = (vec![id], Bound::Unbounded, Bound::Unbounded);
    AccessPath::Index { index: 0, prefix, lower, upper, backward }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn scan_by_time_has_the_rows_of_a_full_scan(actions in actions(20..120), backward: bool) {
        let (_directory, _feed, snapshot) = super::tests::snapshot(&actions, 100);
        let (lower, upper) = (Bound::Unbounded, Bound::Unbounded);
        let by_time = AccessPath::Index { index: 1, prefix: Vec::new(), lower, upper, backward };

        for kind in [Kind::Leg, Kind::Rotation, Kind::Airplane, Kind::Airport] {
            let relation = HistoryRelation::of(kind, &Arc::default());
            let columns: Vec<usize> = (0..relation.schema().columns.len()).collect();
            let read = |access| super::tests::rows(&relation, &snapshot, access, &columns, 3);
            let (mut all, mut found) = (read(&AccessPath::Full), read(&by_time));
            if backward {
                found.reverse();
            }

            // The sort is stable, so the rows of each object must already be in order.
            let width = 1 + usize::from(kind == Kind::Rotation);
            for rows in [&mut all, &mut found] {
                rows.sort_by_cached_key(|row| format!("{:?}", &row[..width]));
            }
            prop_assert_eq!(format!("{found:?}"), format!("{all:?}"));
        }
    }

    #[test]
    fn before_state_equals_previous_after_state(
        actions in actions(20..120),
        at_once in 1usize..8,
    ) {
        let (_directory, _feed, snapshot) = super::tests::snapshot(&actions, 100);
        for kind in [Kind::Leg, Kind::Airplane, Kind::Airport] {
            let all = rows(kind, &snapshot, &AccessPath::Full, at_once);
            let mut last: BTreeMap<String, &Datum> = BTreeMap::new();
            let mut last_of_child: BTreeMap<String, &Datum> = BTreeMap::new();
            for [id, event, before, after] in &all {
                let (last, key) = match child_key(event, if after.is_null() { before } else { after }) {
                    Some(child) => (&mut last_of_child, format!("{id:?} {child}")),
                    None => (&mut last, text(id)),
                };
                let was = last.insert(key, after).unwrap_or(&Datum::Null);
                prop_assert_eq!(text(before), text(was));
                prop_assert!(!(before.is_null() && after.is_null()), "both before and after are null");
            }
            let mut again = Vec::new();
            let everything = |backward| AccessPath::Index {
                index: 0,
                prefix: Vec::new(),
                lower: Bound::Unbounded,
                upper: Bound::Unbounded,
                backward,
            };
            for id in last.keys() {
                let own: Vec<_> =
                    all.iter().filter(|row| text(&row[0]) == *id).map(|row| row.each_ref().map(text)).collect();
                let id = &all.iter().find(|row| text(&row[0]) == *id).unwrap()[0];
                let found = rows(kind, &snapshot, &one_subject(id.clone(), false), at_once);
                prop_assert_eq!(found.iter().map(|row| row.each_ref().map(text)).collect::<Vec<_>>(), own);
                again.extend(found);
            }
            prop_assert_eq!(again.len(), all.len());
            let descending: Vec<_> = all.chunk_by(|a, b| text(&a[0]) == text(&b[0])).rev().flatten().collect();
            let backward = rows(kind, &snapshot, &everything(true), at_once);
            let texts = |row: &[Datum; 4]| row.each_ref().map(text);
            prop_assert!(backward.iter().map(texts).eq(descending.into_iter().map(texts)));
        }
        for number in 0..8 {
            let LegId(id) = leg_id(number);
            let history = rows(Kind::Leg, &snapshot, &one_subject(Datum::Uuid(id), true), at_once);
            let is = history.last().is_some_and(|row| !row[3].is_null());
            prop_assert_eq!(is, snapshot.leg(leg_id(number)).unwrap().is_some());
        }
    }
}
