//! `CALL delay_leg(leg_id, by, propagate)`.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AggregateId, AirportCode, Leg, LegId};
use rotabase_planning::check::ShortenedStop;
use rotabase_planning::{Closure, Delay, Delayed, delay};
use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::exec::{Cancel, Part, Reads};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::types::Datum;
use rotabase_queries::types::compare::span;

use super::{EXPLANATIONS_MAX, PLANNED_LEGS};
use crate::context::notices::TypedNotice;
use crate::context::outcome::{DelayOutcome, Listed, Outcome, ShiftedLeg};
use crate::statement::copy::SuspiciousLegs;
use crate::transaction::StatementContext;
use crate::transaction::computed::{Computation, ComputedChange};
use crate::transaction::open::OpenTransaction;

/// The maximum number of delayed legs or impossible stops listed in a notice.
const LEGS_SHOWN: usize = 10;

/// Re-times a leg, and delays the following legs as far as minimum ground times require, or opens the missed ones.
/// A delay is a fact, so neither a curfew nor an error in the `closures` prevents it.
pub(super) fn delay_leg(
    context: &StatementContext,
    arguments: &[Datum],
    closures: Result<Vec<Closure>>,
    cancel: Cancel,
) -> Result<ComputedChange> {
    let [Datum::Uuid(leg), Datum::Interval(by), optional @ ..] = arguments else {
        bail!(NULL_VALUE_NOT_ALLOWED, "delay_leg requires a leg id and an interval");
    };
    // A day always has 24 hours here, because schedules are stored in UTC.
    let microseconds = i64::try_from(span(*by))
        .map_err(|_| error!(DATETIME_FIELD_OVERFLOW, "interval out of range"))?;
    let propagates = !matches!(optional, [Datum::Bool(false)]);
    let asked = Delay { leg: LegId(*leg), by: microseconds, propagates };
    let reads = context.transaction.open().and_then(OpenTransaction::serializable_reads);
    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, _| {
        let Some(delayed) = delay(snapshot, asked, &cancel)? else {
            bail!(NO_DATA_FOUND, "leg {} does not exist", asked.leg);
        };
        if let Some(reads) = &reads {
            note_rotations(reads, &delayed, snapshot)?;
        }
        let mut legs = delayed.legs();
        let Some((leg, _)) = legs.next() else { return Ok(Computation::default()) };
        let pushed: Vec<(&Leg, &Leg)> = legs.collect();
        let pushed = pushed.iter().map(|(before, after)| ShiftedLeg {
            label: before.label().to_string(),
            microseconds: after.block.departure().0 - before.block.departure().0,
        });
        let opened = delayed.opened().map(|leg| leg.label().to_string());
        let outcome = Outcome::Delay(DelayOutcome {
            leg: ShiftedLeg { label: leg.label().to_string(), microseconds },
            propagated: Listed::first(LEGS_SHOWN, pushed),
            opened: (!propagates).then(|| Listed::first(EXPLANATIONS_MAX, opened)),
        });
        let commands: Vec<_> = delayed.commands().collect();

        let stops = delayed.impossible_stops(snapshot, &cancel)?;
        let turns = turn_caution(&delayed.zero_turns(snapshot)?);
        let entered =
            closures.clone().and_then(|it| delayed.entered_curfews(snapshot, &it, &cancel));
        cancel.check()?;
        let cautions = [stop_caution(&stops), turns, curfew_caution(entered)];
        let cautions = cautions.into_iter().flatten().chain(origin_cautions(&delayed));
        let notices = std::iter::once(outcome.into()).chain(cautions.map(TypedNotice::caution));
        Ok(Computation { notices: notices.collect(), ..commands.into() })
    }))
}

/// Returns the caution about impossible through stops, if there are any.
fn stop_caution(stops: &[ShortenedStop]) -> Option<SqlError> {
    if stops.is_empty() {
        return None;
    }

    let lines = Listed::first(LEGS_SHOWN, stops.iter()).lines(ToString::to_string);
    let caution = error!(WARNING, "a flight now continues before it has arrived")
        .with_detail(lines.join("\n"))
        .with_hint("Call delay_leg for the flight's other leg at this stop too.");
    Some(caution)
}

/// Returns the caution about the movements that have `entered` a curfew, or about the failure to find them.
fn curfew_caution(entered: Result<Vec<String>>) -> Option<SqlError> {
    let (message, lines) = match entered {
        Ok(lines) => ("the delay breaks a curfew", lines),
        Err(error) => ("the delay was not checked for curfews", vec![error.message]),
    };
    let lines = Listed::first(LEGS_SHOWN, lines.into_iter()).lines(String::clone);
    (!lines.is_empty()).then(|| error!(WARNING, "{message}").with_detail(lines.join("\n")))
}

/// Returns the caution about turns of zero minutes at these airports, if there are any.
fn turn_caution(airports: &BTreeSet<AirportCode>) -> Option<SqlError> {
    let codes: Vec<&str> = airports.iter().map(AirportCode::as_str).collect();
    (!codes.is_empty()).then(|| {
        error!(WARNING, "turns at {} now last zero minutes", codes.join(", "))
            .with_detail("Neither the airplane nor the airport has a minimum ground time.")
            .with_hint(
                "Undo the delay, set minimum_ground_time in airports or airplanes, \
                 and repeat the call.",
            )
    })
}

/// Returns the cautions about legs that the delay moves far from their days of origin.
fn origin_cautions(delayed: &Delayed) -> impl Iterator<Item = SqlError> {
    let mut suspicious = SuspiciousLegs::default();
    suspicious.ignores_seconds = true;
    for (before, after) in delayed.legs() {
        suspicious.note_leg(Some(before), after);
    }
    suspicious.warnings()
}

/// Records the rotations that determine which legs are pushed: those of the moved legs, and all others of their airplanes.
fn note_rotations(reads: &Reads, delayed: &Delayed, snapshot: &Snapshot) -> Result<()> {
    let moved: BTreeSet<AggregateId> = delayed.commands().map(|request| request.id).collect();
    let (mut read, mut airplanes) = (BTreeSet::new(), BTreeSet::new());
    for id in moved {
        let AggregateId::Rotation(rotation) = id else { continue };
        read.insert(id);
        let rows = snapshot.airplanes_of_rotation(rotation)?;
        airplanes.extend(rows.iter().map(|airplane| airplane.registration));
    }
    for airplane in airplanes {
        let assigned = snapshot.rotations_of_airplane(airplane)?;
        read.extend(assigned.into_iter().map(|it| AggregateId::Rotation(it.rotation)));
    }
    for id in read {
        reads.note([(id, snapshot.version(&id)?, Part::Whole)]);
    }
    Ok(())
}
