//! Merges SSM and ASM messages into a schedule that planners may have edited.
//!
//! The messages are applied to the filings of their flights. The difference between the old and the new filing is then
//! merged into the stored legs by the rules of a file import.
//!
//! Where other receivers differ, the rules have these reasons:
//!
//! - NEW replaces an operating date, and an ASM finds its flight by the scheduled UTC date, because a repeated message
//!   must be harmless.
//! - A change to an unknown flight, an incomplete group, an unmarked overlap or an action inside a remark fails. Some
//!   input is probably missing or mistyped.
//! - Legs need not connect. Planners can create such legs, and exports must convey them.
//!
//! Undoing an ASM conflicts with a later SSM for its date.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, Carrier, Filing, FilingLayer, FlightId, Leg, LegId};
use rotabase_executor::exec::Cancel;
use rotabase_projection::{LegRow, Snapshot};
use rotabase_ssim::{
    ExportDefaults, Instruction, LayeredLeg, MessageError, MessageErrorKind, MessageFindings,
    MessageOutcome, MessageReport, MessageSchedule, Messages, MessagesRefused, PlannerEdit,
    Reasons, SKIPPED_MESSAGES_MAX, SourceLeg, SsimAttributes, SsimDetails, UtcOffsets, leg_id,
    leg_id_bounds,
};
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::attributes::FiledAttributes;
use crate::commands::{ImportState, MergeSink};
use crate::conflicts::Decision;
use crate::counts::differs;
use crate::filed_runs::has_same_route;
use crate::filing::{self, FileLeg};
use crate::flight::{FlightMerge, LegChange, free_id};
use crate::import::MergedFlight;
use crate::message_conflicts::{ConflictSearch, Exceptions};
use crate::offsets::with_offsets;
use crate::report::MergeReport;
use crate::warnings::{Carried, Input, LegWarning, LegWarnings};

/// The results of merged messages. Each can reveal stored legs.
pub struct MergedMessages {
    /// The effects on the stored legs.
    pub merge: MergeReport,
    /// The remarks from applying the messages to the filings.
    pub report: MessageReport,
    /// The descriptions of the ASMs whose UTC date fits two flights.
    pub ambiguous_dates: Vec<String>,
    /// The errors of the messages that the merge has skipped, without those that the parser has.
    pub skipped: Vec<MessageError>,
}

/// The reason why no message is merged. It can reveal stored legs.
pub enum MessageRejection {
    /// These airports need a time zone.
    MissingZones(BTreeSet<AirportCode>),
    /// Some actions cannot be applied to the schedule.
    Refused(MessagesRefused),
}

/// Sends the commands that apply `messages`, or none if it rejects them.
pub fn merge_messages(
    messages: &Messages,
    skips_errors: bool,
    snapshot: &Snapshot,
    output: &mut dyn MergeSink,
    cancel: &Cancel,
) -> Result<std::result::Result<MergedMessages, MessageRejection>> {
    let instructions = &messages.instructions;
    let mut merge = MessageMerge {
        snapshot,
        filings: BTreeMap::new(),
        stored: FxHashMap::default(),
        moved: FxHashSet::default(),
        exceptions: Exceptions::default(),
        renumbered: FiledAttributes::new(snapshot, cancel),
    };
    let with_zones = snapshot.time_zone_names()?.into_iter().map(|(airport, _)| airport);
    let mut schedule = MessageSchedule::with_stored_zones(with_zones.collect());
    let wiped = wiped_periods(instructions, snapshot)?;
    for flight in instructions.iter().flat_map(Instruction::flights).collect::<BTreeSet<_>>() {
        cancel.check()?;
        merge.load(flight, wiped.get(&flight.carrier), &mut schedule)?;
    }

    let (refused, skipped) = run(messages, skips_errors, &mut schedule, snapshot, cancel)?;
    let (MessageOutcome { mut filings, mut sources, report }, mut findings) =
        schedule.finish_with_findings();
    // Other errors may only result from the missing zones.
    if !report.missing_zones.is_empty() {
        return Ok(Err(MessageRejection::MissingZones(report.missing_zones)));
    }
    if refused.count > 0 {
        return Ok(Err(MessageRejection::Refused(refused)));
    }

    let search = ConflictSearch {
        conflicts: output.conflicts(),
        sources: &mut sources,
        stored: &merge.stored,
        moved: &merge.moved,
        exceptions: Exceptions::default(),
    };
    merge.exceptions = search.run(&mut filings, &findings)?;

    merge.set_agreed_bases(&findings.agreed, &mut sources)?;
    let mut flights = merge.cancellations(&sources);
    for flight in merge.filings.keys() {
        cancel.check()?;
        let legs = filings.remove(flight).unwrap_or_default();
        merge.flight(*flight, legs, &sources, flights.entry(*flight).or_default())?;
    }

    output.note_reasons(Reasons::of(messages, &skipped));
    let mut state = ImportState::default();
    let changes: Vec<_> = flights.values().flat_map(|it| it.changes.iter().cloned()).collect();
    state.tally.count_designators(&merge.stored.values().copied().collect::<Vec<_>>(), &changes);
    for (flight, mut compared) in flights {
        compared.warn_misfits(&mut merge.renumbered)?;
        let before = merge.filings.remove(&flight).unwrap_or_default();
        let filing = Some(filing::of(&compared.filed)).filter(|it| *it != before);
        state.take(flight, MergedFlight::new(compared, before, filing), output)?;
    }
    state.finish(snapshot, cancel, output)?;

    state.tally.counts.superseded = report.superseded;
    let ambiguous_dates = std::mem::take(&mut findings.ambiguous_dates);
    warn_about(findings, &mut state.tally.warnings);
    let merge = state.tally.into_report(Input::Messages);
    Ok(Ok(MergedMessages { merge, report, ambiguous_dates, skipped }))
}

fn warn_about(findings: MessageFindings, warnings: &mut LegWarnings) {
    for change in findings.suppressed {
        warnings.push(&LegWarning::Suppressed(change));
    }
    for (leg, day) in findings.redated {
        warnings.push(&LegWarning::Redated { leg, day, carried: Carried::Asm });
    }
    for leg in findings.straddling {
        warnings.push(&LegWarning::Straddling(leg));
    }
}

/// Returns the dates of each carrier's NEW actions, if the carrier has no stored leg between the dates of all its
/// actions. As in a file import, its filed legs then do not count as cancelled by planners.
fn wiped_periods(
    instructions: &[Instruction],
    snapshot: &Snapshot,
) -> Result<BTreeMap<Carrier, (i32, i32)>> {
    let mut periods: BTreeMap<Carrier, (i32, i32)> = BTreeMap::new();
    for (flight, first, last) in instructions.iter().filter_map(Instruction::added_dates) {
        // A UTC date can differ from the day of origin by one.
        let period = periods.entry(flight.carrier).or_insert((first, last));
        *period = (period.0.min(first - 1), period.1.max(last + 1));
    }

    let mut named = periods.clone();
    for instruction in instructions {
        for flight in instruction.flights() {
            let Some(span) = named.get_mut(&flight.carrier) else { continue };
            for date in instruction.period_ends() {
                *span = (span.0.min(date), span.1.max(date));
            }
        }
    }

    let mut wiped = BTreeMap::new();
    for (carrier, (first, last)) in named {
        if !snapshot.has_legs_between(carrier, first, last)? {
            wiped.insert(carrier, periods[&carrier]);
        }
    }
    Ok(wiped)
}

/// Applies all instructions to the filings, and returns the errors of the refused and of the skipped messages.
fn run(
    messages: &Messages,
    skips_errors: bool,
    schedule: &mut MessageSchedule,
    snapshot: &Snapshot,
    cancel: &Cancel,
) -> Result<(MessagesRefused, Vec<MessageError>)> {
    let (mut refused, mut skipped) = (MessagesRefused::default(), Vec::new());
    schedule.look_ahead(&messages.instructions);
    let apply_all = |offsets: UtcOffsets<'_>| {
        for together in messages.instructions.chunk_by(Instruction::is_sent_with) {
            cancel.check()?;
            let apply = if skips_errors {
                MessageSchedule::apply_or_skip
            } else {
                MessageSchedule::apply_together
            };
            for error in apply(schedule, together, offsets) {
                let is_final = error.kind == MessageErrorKind::TooManyLegs
                    || messages.skipped.len() + skipped.len() >= SKIPPED_MESSAGES_MAX;
                if skips_errors && !is_final {
                    skipped.push(error);
                } else {
                    refused.add(error);
                }
                if is_final {
                    return Ok(());
                }
            }
        }
        Ok(())
    };
    with_offsets(snapshot, apply_all)?;
    Ok((refused, skipped))
}

/// Gives the configuration of the basic schedule to each leg that an ASM returns to its aircraft type without seats.
fn restore_basic_seats(legs: &mut [LayeredLeg], sources: &[SourceLeg]) {
    let superseded = legs.iter().filter(|it| it.layer == FilingLayer::Superseded);
    let basic: BTreeMap<_, _> = superseded
        .map(|it| ((it.leg.designator, it.leg.aircraft_type), it.attributes.clone()))
        .collect();

    for LayeredLeg { leg, attributes, source, .. } in legs {
        let mut defaults = ExportDefaults::default();
        if source.is_some_and(|it| sources[it].leg.aircraft_type != leg.aircraft_type)
            && let Some(aircraft_type) = leg.aircraft_type
            && let Some(basic) = basic.get(&(leg.designator, leg.aircraft_type))
            && let Some(configuration) = SsimDetails::of(basic).configuration
            && defaults.set_configurations(&format!("{aircraft_type}={configuration}")).is_ok()
        {
            *attributes = defaults.resolve(leg, Some((&*leg, &*attributes)));
        }
    }
}

/// The stored state of the flights that messages refer to.
struct MessageMerge<'a> {
    snapshot: &'a Snapshot,
    filings: BTreeMap<FlightId, Filing>,
    stored: FxHashMap<LegId, LegRow>,
    /// The filed legs that a planner has given another flight or day, on which they are not filed.
    moved: FxHashSet<LegId>,
    exceptions: Exceptions,
    renumbered: FiledAttributes,
}

impl MessageMerge<'_> {
    /// Reads a flight, and adds its filed and its manually entered legs to `schedule`.
    fn load(
        &mut self,
        flight: FlightId,
        wiped: Option<&(i32, i32)>,
        schedule: &mut MessageSchedule,
    ) -> Result<()> {
        let before = self.snapshot.filing(flight)?;
        let stored = self.snapshot.legs_of_flight(flight)?;
        let by_id: FxHashMap<LegId, Leg> = stored.iter().map(|row| (row.leg.id, row.leg)).collect();
        let filed = filing::dated(&before)?;
        let mut filed_ids = FxHashSet::default();
        for day in filed.chunk_by(|one, next| one.day() == next.day()) {
            let effective = day.iter().filter(|it| it.layer().is_effective());
            let ids: Vec<LegId> = effective.map(|it| it.leg.id).collect();
            if wiped.is_some_and(|(first, last)| (*first..=*last).contains(&day[0].day()))
                && !ids.is_empty()
                && self.snapshot.legs(&ids)?.iter().all(Option::is_none)
            {
                continue;
            }
            filed_ids.extend(ids);
            for FileLeg { leg, attributes, .. } in day {
                let (layer, attributes) = FilingLayer::split(attributes);
                let now = match by_id.get(&leg.id) {
                    None if layer.is_effective() => self.read_leg(leg.id)?,
                    now => now.copied(),
                };
                if let Some(now) =
                    now.filter(|it| layer.is_effective() && !it.has_flight_and_day_of(leg))
                    && !self.is_filed(&now)?
                {
                    self.moved.insert(now.id);
                }
                schedule.add(
                    *leg,
                    SsimAttributes::from_stored(attributes).map_err(filing::malformed)?,
                    Some(layer),
                    PlannerEdit::between(leg, now.as_ref()),
                );
            }
        }
        for row in stored {
            if !filed_ids.contains(&row.leg.id) {
                // A message files the leg with its current type and airports, so the values for others must not remain.
                let run = self.renumbered.run_of(&row.leg)?;
                let filed = run.map(|it| (it.first_leg(), &it.attributes));
                let attributes = ExportDefaults::default().resolve(&row.leg, filed);
                schedule.add(row.leg.as_filed(), attributes, None, None);
            }
            self.stored.insert(row.leg.id, row);
        }
        self.filings.insert(flight, before);
        Ok(())
    }

    /// Reads a leg of any flight.
    fn read_leg(&mut self, id: LegId) -> Result<Option<Leg>> {
        let row = self.snapshot.leg(id)?;
        self.stored.extend(row.map(|row| (id, row)));
        Ok(row.map(|row| row.leg))
    }

    /// Returns whether a stored leg is filed under its flight and day.
    fn is_filed(&self, leg: &Leg) -> Result<bool> {
        let filed = filing::dated(&self.snapshot.filing(leg.designator.flight)?)?;
        let day = filing::on_day(&filed, leg.designator.day_of_origin.0);
        Ok(day.iter().any(|it| it.leg.id == leg.id && it.layer().is_effective()))
    }

    /// Sets the merge base of each leg whose renumbering an FLT agrees with. As in a file import, it is the filed leg from
    /// before the renumbering, so the leg keeps its other edits and gets the changes that it has missed.
    fn set_agreed_bases(
        &mut self,
        agreed: &[(usize, usize)],
        sources: &mut [SourceLeg],
    ) -> Result<()> {
        for &(former, new) in agreed {
            let filed = sources[former].leg;
            let logged = match self.stored.get(&filed.id) {
                Some(row) => self.renumbered.base_of(&row.leg)?,
                None => None,
            };

            let mut base = logged.unwrap_or(filed);
            base.designator.flight = sources[new].leg.designator.flight;
            sources[new].leg = base;
        }
        Ok(())
    }

    /// Returns the stored leg of a source, unless a planner has cancelled or renumbered it.
    fn stored(&self, source: &SourceLeg) -> Option<&LegRow> {
        self.stored.get(&source.leg.id).filter(|row| row.leg.flight() == source.leg.flight())
    }

    /// Starts the merge of each flight that loses stored legs.
    fn cancellations(&self, sources: &[SourceLeg]) -> BTreeMap<FlightId, FlightMerge> {
        let mut flights: BTreeMap<FlightId, FlightMerge> = BTreeMap::new();
        for (at, source) in sources.iter().enumerate() {
            let now = match self.exceptions.sources.get(&at) {
                _ if self.exceptions.replaced.contains(&at) => self.stored(source),
                _ if source.is_continued => None,
                Some(Decision::Accept) => self.stored.get(&source.leg.id),
                Some(Decision::Keep) => None,
                None => self.stored(source),
            };
            if let Some(now) = now {
                let merge = flights.entry(source.leg.designator.flight).or_default();
                merge.tally.counts.cancelled += 1;
                merge.changes.push((0, LegChange::Cancelled(*now)));
            }
        }
        flights
    }

    /// Merges the new filing of one flight into its stored legs.
    fn flight(
        &self,
        flight: FlightId,
        mut legs: Vec<LayeredLeg>,
        sources: &[SourceLeg],
        merge: &mut FlightMerge,
    ) -> Result<()> {
        let (first, last) = leg_id_bounds(&flight);
        let mut taken: FxHashSet<LegId> = FxHashSet::default();
        if legs.iter().any(|it| it.layer.is_effective() && it.source.is_none()) {
            taken.extend(self.snapshot.legs_between(first, last)?.iter().map(|row| row.leg.id));
            taken.extend(legs.iter().filter_map(|it| it.source).map(|it| sources[it].leg.id));
        }
        restore_basic_seats(&mut legs, sources);
        for LayeredLeg { mut leg, mut attributes, layer, source, is_named, .. } in legs {
            if let Some((at, source)) = source.map(|it| (it, &sources[it])) {
                leg.id = source.leg.id;
                if let Some(decision) = self.exceptions.sources.get(&at) {
                    self.follow_decision(*decision, &leg, merge);
                } else if is_named || leg != source.leg {
                    attributes.set_for_moved_leg(source.attributes.is_for_moved_leg());
                    let has_new_attributes = attributes != source.attributes;
                    let result = self.continue_leg(source, &leg, has_new_attributes, merge);
                    // An ASM's details apply to any leg with its route.
                    if let Some(now) = self.stored(source).filter(|_| has_new_attributes)
                        && (layer == FilingLayer::Basic || !has_same_route(&result, &leg))
                    {
                        merge.note_new_attributes(&now.leg, &result, &leg);
                    }
                    // The marker distinguishes this change from that of a file, which skips a moved leg.
                    if has_new_attributes
                        && layer == FilingLayer::Basic
                        && leg.flight() == source.leg.flight()
                    {
                        attributes.set_for_moved_leg(!result.has_flight_and_day_of(&leg));
                    }
                }
            } else if layer.is_effective() {
                if !(first..=last).contains(&leg.id) {
                    leg.id = leg_id(&leg.designator, leg.leg_sequence, leg.itinerary_variation);
                }
                leg.id = free_id(&leg, &mut taken);
                if self.exceptions.withholds(&leg) {
                    merge.tally.kept_cancelled();
                } else {
                    merge.tally.counts.scheduled += 1;
                    merge.changes.push((0, LegChange::Scheduled(leg)));
                }
            }
            merge.filed.push(FileLeg {
                leg,
                attributes: filing::encoded(attributes, layer),
                record: 0,
            });
        }
        Ok(())
    }

    /// Gives the stored leg of a conflict the values that are `filed` now, unless it is kept.
    fn follow_decision(&self, decision: Decision, filed: &Leg, merge: &mut FlightMerge) {
        let Some(now) = self.stored.get(&filed.id) else { return merge.tally.kept_cancelled() };
        let result = match decision {
            Decision::Accept => now.leg.with_filed_values(filed),
            Decision::Keep => now.leg,
        };

        merge.tally.merge_matched(&now.leg, &result, filed, true, false);
        if result != now.leg {
            merge.changes.push((0, LegChange::Rescheduled(*now, result)));
        }
    }

    /// Merges the new filed values `leg` of a leg that was in effect before the messages. Returns the merged leg, or `leg` if
    /// it stays deleted.
    fn continue_leg(
        &self,
        source: &SourceLeg,
        leg: &Leg,
        has_new_attributes: bool,
        merge: &mut FlightMerge,
    ) -> Leg {
        let is_retimed = source.leg.block != leg.block && source.leg.flight() == leg.flight();
        let Some(now) = self.stored(source) else {
            if is_retimed {
                merge.warn_redated(&source.leg, leg, Carried::Deletion);
            }
            merge.tally.kept_cancelled();
            return *leg;
        };

        // Another flight number or day of origin alone does not overrule a planner's times.
        let mut base = source.leg;
        base.designator.flight = leg.designator.flight;
        base.designator.day_of_origin = leg.designator.day_of_origin;
        let mut result = now.leg.with_filed_change(&base, leg);
        result.designator.flight = leg.designator.flight;
        if now.leg.has_flight_and_day_of(&source.leg) {
            result.designator.day_of_origin = leg.designator.day_of_origin;
        }

        if is_retimed && differs(&result, leg) {
            merge.warn_redated(&source.leg, leg, Carried::Edit);
        }
        merge.tally.merge_matched(&now.leg, &result, leg, true, has_new_attributes);
        if result == now.leg {
            merge.confirmed.push(*now);
        } else {
            merge.changes.push((0, LegChange::Rescheduled(*now, result)));
        }
        result
    }
}
