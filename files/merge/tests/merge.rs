//! Property tests of filings and of changes to rotations. The transcripts test whole merges.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use proptest::prelude::*;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::schedule::{AggregateId, AggregateState, Command, Leg, RotationId, Schedule};
use rotabase_merge::internal::{FileLeg, RotationLegChange, dated, filing_of, replan};
use rotabase_model::plain_leg;

const HOUR: i64 = 3_600_000_000;
const DAY: i64 = 24 * HOUR;

/// Returns a leg of LH400 that departs at `hour` on `day`, with the id that an import derives.
fn leg(day: i32, airports: &str, hour: i64, sequence: i32, variation: i32) -> Leg {
    let (from, to) = airports.split_once('-').unwrap();
    let departure = i64::from(day) * DAY + hour * HOUR;
    let leg = plain_leg(0, 400, day, [from, to], [departure, departure + HOUR]);
    Leg {
        id: rotabase_ssim::leg_id(&leg.designator, sequence, variation),
        leg_sequence: sequence,
        itinerary_variation: variation,
        aircraft_type: "320".parse().ok(),
        ..leg
    }
}

fn of_file(leg: Leg) -> FileLeg {
    FileLeg { leg, attributes: [1, 2].into(), record: 7 }
}

proptest! {
    #[test]
    fn filing_round_trips_its_legs(days in prop::collection::vec((0..60_i32, 0..3_i64, 1..4_i32, 1..3_i32), 0..40)) {
        let mut legs: Vec<FileLeg> = days
            .into_iter()
            .map(|(day, hour, variation, sequence)| of_file(leg(day, "FRA-MUC", hour, sequence, variation)))
            .collect();
        legs.sort_by_key(|leg| (leg.leg.designator.day_of_origin, leg.leg.id));
        legs.dedup_by_key(|leg| leg.leg.id);
        let mut read = dated(&filing_of(&legs)).unwrap();
        read.sort_by_key(|leg| (leg.leg.designator.day_of_origin, leg.leg.id));
        let legs: Vec<FileLeg> = legs.into_iter().map(|leg| FileLeg { record: 0, ..leg }).collect();
        prop_assert_eq!(read, legs);
    }

    #[test]
    fn replanning_never_overlaps_legs(
        hours in prop::collection::btree_set(0..40_i64, 1..12),
        moves in prop::collection::vec(prop::option::of(0..40_i64), 12),
        moved in prop::collection::vec(any::<bool>(), 12),
    ) {
        let rotation = RotationId(uuid::Uuid::from_u128(1));
        let id = AggregateId::Rotation(rotation);
        let legs: Vec<Leg> = (1..).zip(&hours).map(|(number, hour)| leg(0, "FRA-FRA", *hour, number, 1)).collect();
        let mut state = Schedule::initial(&id);
        let mut decide = |command: &Command| -> Result<(), rotabase_engine::schedule::Refusal> {
            for event in Schedule::decide(&id, &state, command)? {
                Schedule::evolve(&mut state, &event);
            }
            Ok(())
        };
        decide(&Command::CreateRotation(None)).unwrap();
        for leg in &legs {
            decide(&Command::AddLeg(Box::new(*leg))).unwrap();
        }
        let changes = legs.iter().zip(&moves).zip(&moved).filter(|(_, moved)| **moved);
        let changes: Vec<RotationLegChange> = changes
            .map(|((before, hour), _)| RotationLegChange {
                record: 0,
                before: *before,
                after: hour.map(|hour| Leg { block: leg(0, "FRA-FRA", hour, 1, 1).block, ..*before }),
            })
            .collect();
        let wanted = changes.iter().filter(|it| it.after.is_some()).count();
        let unmoved = legs.len() - changes.len();
        let replanned = replan(rotation, &legs, changes);
        for (_, request) in replanned.requests.iter().filter(|(_, request)| request.id == id) {
            decide(&request.command).unwrap();
        }
        let AggregateState::Rotation(state) = state else { panic!("a rotation") };
        // Ignore revisions, which depend on the sequence of commands.
        let unrevised = |leg: &Leg| Leg { revision: 1, ..*leg };
        let reached: Vec<Leg> = state.legs().map(unrevised).collect();
        prop_assert_eq!(reached, replanned.legs.iter().map(unrevised).collect::<Vec<_>>());
        prop_assert_eq!(replanned.legs.len() + replanned.released.len(), unmoved + wanted);
        for leg in &replanned.released {
            prop_assert!(state.overlapping(leg.block, None).is_some(), "only overlapping legs leave the rotation");
        }
    }
}
