//! `CALL chain_open_legs(carrier, from_day, to_day)`.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, Carrier, Command, Leg, RotationId};
use rotabase_planning::{
    BrokenLink, ChainInput, ChainedLegs, Filings, GroundMinimums, LinkObstacle, NewTurns, OpenLegs,
    chain_legs, rotation_name,
};
use rotabase_queries::error::Result;
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::CommandRequest;
use rotabase_queries::tables::command::request;
use rotabase_queries::tables::legs::move_leg;
use rotabase_queries::types::Datum;

use super::{EXPLANATIONS_MAX, PLANNED_LEGS, hours_and_minutes, parse_code, rotation_ids};
use crate::context::outcome::{ChainOutcome, LinkSeries, Links, Listed, Outcome, count};
use crate::node::sqlstate;
use crate::transaction::StatementContext;
use crate::transaction::computed::{Computation, ComputedChange};

/// Chains open legs into new rotations.
pub(super) fn chain_open_legs(
    context: &StatementContext,
    arguments: &[Datum],
    cancel: Cancel,
) -> Result<ComputedChange> {
    let (open, new_id) = (open_legs(arguments)?, rotation_ids(context));
    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, _| {
        let mut selection = open.select(snapshot, &cancel)?;
        let minimums = GroundMinimums::read(snapshot)?;
        let mut filings = Filings::default();
        filings.read(snapshot, selection.selected(), &cancel)?;
        selection.add_related(snapshot, filings.onward_flights(), &cancel)?;
        filings.read(snapshot, selection.related(), &cancel)?;
        let (legs, selected) = (selection.all(), selection.selected().len());
        let (minimum, filed) = (|leg: &Leg| minimums.after(leg), |leg: &Leg| filings.of(leg));
        let chained = chain_legs(&ChainInput { legs, selected, minimum: &minimum, filed: &filed });

        let mut turns = NewTurns::new(snapshot, &minimums);
        for (leg, next) in chained.turns(legs) {
            turns.add_chained(leg, next);
        }
        turns.check()?;

        let outcome = Outcome::Chain(ChainOutcome {
            legs: count(selected),
            rotations: count(chained.rotations.len()),
            through_stops: count(chained.through),
            onward_flights: count(chained.onward),
            surface_legs: count(selection.surface),
            broken_links: links(legs, &chained.broken),
            short_turns: links(legs, &chained.short_turns),
        });
        let commands = commands(snapshot, legs, &chained, &new_id, &cancel)?;
        Ok(Computation { notices: vec![outcome.into()], ..commands.into() })
    }))
}

fn open_legs(arguments: &[Datum]) -> Result<OpenLegs> {
    let day = |at: usize, open: i32| match arguments.get(at) {
        Some(Datum::Date(day)) => *day,
        _ => open,
    };
    let carrier: Option<Carrier> = match arguments.first() {
        Some(Datum::Text(code)) => Some(parse_code(code)?),
        _ => None,
    };
    Ok(OpenLegs { carrier, days: day(1, i32::MIN)..=day(2, i32::MAX) })
}

/// Groups the broken links that share the flights, the airport and the reason.
pub(super) fn links(legs: &[Leg], broken: &[BrokenLink]) -> Links {
    let mut series: BTreeMap<_, Vec<i32>> = BTreeMap::new();
    for link in broken {
        let leg = &legs[link.leg];
        let key = (leg.designator.flight, link.next, leg.arrival_airport, link.obstacle);
        series.entry(key).or_default().push(leg.designator.day_of_origin.0);
    }
    let series = series.iter().map(|((flight, next, airport, obstacle), days)| {
        let date = |day: Option<&i32>| sqlstate::date(day.copied().unwrap_or_default());
        LinkSeries {
            flight: AggregateId::Flight(*flight).to_string(),
            next_flight: AggregateId::Flight(*next).to_string(),
            airport: airport.to_string(),
            days: count(days.len()),
            first_day: date(days.iter().min()),
            last_day: date(days.iter().max()),
            reason: reason(*obstacle),
        }
    });
    Links { count: count(broken.len()), series: Listed::first(EXPLANATIONS_MAX, series) }
}

fn reason(obstacle: LinkObstacle) -> String {
    match obstacle {
        LinkObstacle::GroundTime { ground: ..0, .. } => {
            "the next leg departs before the arrival".to_owned()
        }
        LinkObstacle::GroundTime { ground, minimum } => {
            let [ground, minimum] = [ground, minimum].map(hours_and_minutes);
            format!("ground time {ground} is below the minimum {minimum}")
        }
        LinkObstacle::TypeChange(from, to) => {
            let [from, to] =
                [from, to].map(|ty| ty.map_or_else(|| "none".to_owned(), |ty| ty.to_string()));
            format!("the aircraft type changes from {from} to {to}")
        }
        LinkObstacle::OwnFlight => "the airplane continues its own flight".to_owned(),
        LinkObstacle::Taken => "another arrival takes the onward flight".to_owned(),
        LinkObstacle::NoDeparture => {
            "the onward flight does not depart within the filed layover".to_owned()
        }
        LinkObstacle::NoAirplane => "one of the legs has no airplane".to_owned(),
        LinkObstacle::NeededElsewhere => {
            "the airplane is needed for other legs or for maintenance".to_owned()
        }
        LinkObstacle::NotSelected => {
            "one of the legs is already in a rotation or outside the selection".to_owned()
        }
    }
}

/// Returns the commands that create each rotation and move its legs into it.
fn commands(
    snapshot: &Snapshot,
    legs: &[Leg],
    chained: &ChainedLegs,
    new_id: &dyn Fn() -> RotationId,
    cancel: &Cancel,
) -> Result<Vec<CommandRequest>> {
    let (mut commands, mut names) = (Vec::new(), BTreeSet::new());
    for rotation in &chained.rotations {
        cancel.check()?;
        let Some(first) = rotation.first() else { continue };
        let id = new_id();
        let name = rotation_name(snapshot, &legs[*first], &mut names)?;
        commands.push(request(AggregateId::Rotation(id), Command::CreateRotation(Some(name))));
        for leg in rotation.iter().map(|at| &legs[*at]) {
            commands.extend(move_leg(leg, None, leg, Some(id)));
        }
    }
    Ok(commands)
}
