//! The warnings about legs for which a file or messages have an unexpected result, or two plausible readings.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{DayOfOrigin, Leg};
use rotabase_ssim::SuppressedChange;
use rotabase_values::error::{Remedy, SqlError, SqlState};
use rotabase_values::wording::{counted, date, first_lines, utc};

use super::filed_runs::has_same_route;
use crate::describe;

/// The maximum number of lines in a warning's detail.
const LINES_MAX: usize = 20;

/// The maximum number of listed changes that ASMs suppress. No relation shows them, and each needs a decision.
const SUPPRESSED_LINES_MAX: usize = 1000;

/// The kind of input, which decides the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Input {
    File,
    Messages,
}

/// The deviation from the basic schedule that a retimed leg takes to its new day.
#[derive(Clone, Copy, Debug)]
pub(super) enum Carried {
    Edit,
    Deletion,
    Asm,
}

impl Carried {
    fn as_state(self) -> &'static str {
        match self {
            Self::Edit => "has an edit",
            Self::Deletion => "is deleted",
            Self::Asm => "has an ASM",
        }
    }

    fn as_kept(self) -> &'static str {
        match self {
            Self::Edit => "keeps its edits",
            Self::Deletion => "stays deleted",
            Self::Asm => "keeps its ASM",
        }
    }
}

/// A result that a planner should review. `now` is the stored leg before the import.
#[derive(Clone, Debug)]
pub(super) enum LegWarning {
    /// The file cancels the flight and day that a leg has left.
    CancellationSkipped { now: Leg, filed: Leg },
    /// The former flight of a renumbered leg gets a new leg, as with `OVERWRITE`.
    FormerLoaded { now: Leg, filed: Leg },
    /// The file has `new` values for the flight and day that a leg has left.
    ChangeSkipped { now: Leg, filed: Leg, new: Leg },
    /// The file changes only the seats, terminals or other attributes of the flight and day that a leg has left.
    DetailsSkipped { now: Leg, filed: Leg },
    /// The input changes the attributes of a place to which a leg with another route, type or time has come.
    Misfit { now: Leg, filed: Leg },
    /// The file agrees with a leg's new day, but the former day is still filed.
    DayVacant { now: Leg, filed: Leg },
    /// The file cancels the day to which a leg has moved.
    CancelledOnNewDay { now: Leg, filed: Leg },
    /// The file omits a leg that a planner has retimed out of its periods.
    KeptOutside(Leg),
    /// The file changes a flight that has a day of origin with dates inside and outside its periods.
    Straddling(Leg),
    /// The file adds a leg to a day of origin that is also filed outside its periods.
    Doubled { added: Leg, outside: Leg },
    /// The file cancels a leg with planners' work, although its day of origin continues in the adjacent period.
    CancelledAtBoundary(Leg),
    /// The same for a leg that a planner has deleted or moved, so that only its filing is removed.
    UnfiledAtBoundary(Leg),
    /// The file adds or changes a leg of a flight and day of which another leg stays deleted.
    Incomplete { changed: Leg, deleted: Leg },
    /// A retiming across local midnight gives a leg the day of origin `day`.
    Redated { leg: Leg, day: DayOfOrigin, carried: Carried },
    /// A leg matches a `new` one that departs over 12 hours away, and so is probably the flight of another night.
    Displaced { leg: Leg, new: Leg, carried: Carried },
    /// The file has the flight of a deleted leg's night on another day of origin.
    Revived { deleted: Leg, new: Leg },
    /// An edited or deleted leg matches a `new` one with another route.
    OtherRoute { leg: Leg, new: Leg, carried: Carried },
    /// The input cancels a deleted leg, and adds a `new` one that flies its route within a day.
    Returning { deleted: Leg, new: Leg },
    /// A row of a sheet takes the described `values` from a leg with another route.
    Inherited { leg: Leg, source: Leg, values: Vec<String> },
    /// An ASM adds a flight that already departs on the other side of local midnight.
    DoubledByAsm { added: Leg, other: Leg },
    /// A retiming has put a leg and the ASM of another flight on one day of origin.
    SharesAdHocDay(Leg),
    /// A sheet has a leg that resembles an unfiled one, but does not match it.
    Unmatched { added: Leg, other: Leg },
    /// Two legs of a through flight come from the sheets of adjacent periods, and form two flights.
    Split { previous: Leg, next: Leg },
    /// A sheet omits only the part of a through flight that departs after its period.
    CutOff { cancelled: Leg, previous: Leg },
    /// A sheet cancels a leg before its `first` date.
    BeforeFirstDate { cancelled: Leg, first: i32 },
    /// A sheet adds a leg that departs outside its period, where another file has already filed it.
    InBothPeriods { added: Leg, outside: Leg },
    /// An ASM takes precedence over a change.
    Suppressed(SuppressedChange),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Topic {
    Move,
    Misfit,
    Boundary,
    Deletion,
    Midnight,
    Displacement,
    OtherRoute,
    Returning,
    Inherited,
    Doubling,
    Precedence,
    Unmatched,
    ThroughFlight,
    BothPeriods,
    LateStart,
}

impl LegWarning {
    fn topic(&self) -> Topic {
        match self {
            Self::CancellationSkipped { .. }
            | Self::FormerLoaded { .. }
            | Self::ChangeSkipped { .. }
            | Self::DetailsSkipped { .. }
            | Self::DayVacant { .. }
            | Self::CancelledOnNewDay { .. } => Topic::Move,
            Self::Misfit { .. } => Topic::Misfit,
            Self::KeptOutside(_)
            | Self::Straddling(_)
            | Self::Doubled { .. }
            | Self::CancelledAtBoundary(_)
            | Self::UnfiledAtBoundary(_) => Topic::Boundary,
            Self::Incomplete { .. } => Topic::Deletion,
            Self::Redated { .. } | Self::SharesAdHocDay(_) => Topic::Midnight,
            Self::Displaced { .. } | Self::Revived { .. } => Topic::Displacement,
            Self::OtherRoute { .. } => Topic::OtherRoute,
            Self::Returning { .. } => Topic::Returning,
            Self::Inherited { .. } => Topic::Inherited,
            Self::DoubledByAsm { .. } => Topic::Doubling,
            Self::Suppressed(_) => Topic::Precedence,
            Self::Unmatched { .. } => Topic::Unmatched,
            Self::Split { .. } | Self::CutOff { .. } => Topic::ThroughFlight,
            Self::BeforeFirstDate { .. } => Topic::LateStart,
            Self::InBothPeriods { .. } => Topic::BothPeriods,
        }
    }

    /// Names stored legs with `describe`, and those of the input with `without_id`.
    #[expect(clippy::too_many_lines, reason = "one short arm for each warning")]
    fn line(&self, describe: fn(&Leg) -> String, without_id: fn(&Leg) -> String) -> String {
        let (leg, result) = match self {
            Self::CancellationSkipped { now, filed } => {
                (now, format!("stays, although the file cancels {}", former(now, filed)))
            }
            Self::FormerLoaded { now, filed } => {
                (now, format!("stays, and the file also has {}", former(now, filed)))
            }
            Self::ChangeSkipped { now, filed, new } => {
                let skipped = format!("the new flight {} was not loaded", without_id(new));
                (now, format!("stays, although the file changes {}; {skipped}", former(now, filed)))
            }
            Self::DetailsSkipped { now, filed } => {
                let kept = "keeps its terminals, seats and other details";
                (now, format!("{kept}, although the file changes those of {}", former(now, filed)))
            }
            Self::Misfit { now, filed } => {
                (now, format!("has another route, type or time than {}", without_id(filed)))
            }
            Self::DayVacant { now, filed } => {
                (now, format!("matches the file, so the filed flight of {} has no leg", day(filed)))
            }
            Self::CancelledOnNewDay { now, filed } => {
                (now, format!("is cancelled with its new day, after a move from {}", day(filed)))
            }
            Self::KeptOutside(now) => {
                (now, "is not cancelled, because it departs outside the period".to_owned())
            }
            Self::Straddling(leg) => {
                (leg, "belongs to a flight with dates inside and outside the period".to_owned())
            }
            Self::Doubled { added, outside } | Self::InBothPeriods { added, outside } => {
                (added, format!("is new, and {} stays filed outside the period", describe(outside)))
            }
            Self::CancelledAtBoundary(leg) => {
                (leg, "is cancelled, and loses its edits if the adjacent period has it".to_owned())
            }
            Self::UnfiledAtBoundary(leg) => {
                (leg, "was moved or deleted, but returns if the adjacent period has it".to_owned())
            }
            Self::Incomplete { changed, deleted } => {
                (changed, format!("has the file's values, but {} stays deleted", deleted.label()))
            }
            Self::Redated { leg, day, carried } => {
                (leg, format!("{} as the flight of {}", carried.as_kept(), date(day.0)))
            }
            Self::Displaced { leg, new, carried } => {
                let departure = utc(new.block.departure().0);
                (leg, format!("{}, and matches the departure at {departure}", carried.as_state()))
            }
            Self::Revived { deleted, new } => {
                (deleted, format!("is deleted, but {} operates that night", without_id(new)))
            }
            Self::OtherRoute { leg, new, carried } => {
                (leg, format!("{} as {}", carried.as_kept(), without_id(new)))
            }
            Self::Returning { deleted, new } => {
                (deleted, format!("was deleted, and {} is new", without_id(new)))
            }
            Self::Inherited { leg, source, values } => {
                (leg, format!("inherits {} from {}", values.join(" and "), source.label()))
            }
            Self::DoubledByAsm { added, other } => {
                (added, format!("is new, and {} operates too", without_id(other)))
            }
            Self::SharesAdHocDay(leg) => {
                (leg, "shares its day with an ASM, which suppresses later changes".to_owned())
            }
            Self::Unmatched { added, other } => {
                (other, format!("stays, and does not match the file's {}", without_id(added)))
            }
            Self::Split { previous, next } => {
                (next, format!("begins a flight instead of continuing {}", without_id(previous)))
            }
            Self::CutOff { cancelled, previous } => (
                cancelled,
                format!("is cancelled, because the file ends with {}", previous.label()),
            ),
            Self::BeforeFirstDate { cancelled, first } => {
                (cancelled, format!("is cancelled, and the file begins on {}", date(*first)))
            }
            Self::Suppressed(change) => return change.to_string(),
        };

        let leg = if self.names_input() { without_id(leg) } else { describe(leg) };
        format!("{leg} {result}.")
    }

    /// Returns whether the line can begin with a leg of the input, whose provisional id can belong to another stored leg.
    fn names_input(&self) -> bool {
        matches!(
            self,
            Self::Straddling(_)
                | Self::Doubled { .. }
                | Self::Incomplete { .. }
                | Self::DoubledByAsm { .. }
                | Self::Inherited { .. }
                | Self::Returning { .. }
                | Self::Split { .. }
                | Self::InBothPeriods { .. }
                | Self::Displaced { carried: Carried::Asm, .. }
        )
    }
}

fn day(leg: &Leg) -> String {
    date(leg.designator.day_of_origin.0)
}

/// Names the `filed` flight whose place the leg `now` has left.
fn former(now: &Leg, filed: &Leg) -> String {
    if now.flight() == filed.flight() {
        format!("the flight of {}", day(filed))
    } else if has_same_route(now, filed) {
        format!("its former flight {}", filed.label())
    } else {
        format!("{}, which has its former number", filed.label())
    }
}

fn without_id(leg: &Leg) -> String {
    let (departure, arrival) = (utc(leg.block.departure().0), utc(leg.block.arrival().0));
    format!("{} ({departure} to {arrival})", leg.label())
}

impl Topic {
    fn lines_max(self) -> usize {
        if self == Self::Precedence { SUPPRESSED_LINES_MAX } else { LINES_MAX }
    }

    fn warning(self, input: Input) -> SqlError {
        let (message, hint) = self.message_and_hint(input);
        let warning = SqlError::new(SqlState::WARNING, message).with_hint(hint);
        if (self, input) == (Self::Precedence, Input::File) {
            return warning.with_remedy(Remedy::WithdrawAdHoc);
        }
        warning
    }

    #[expect(clippy::too_many_lines, reason = "one short arm for each topic")]
    fn message_and_hint(self, input: Input) -> (&'static str, &'static str) {
        match self {
            Self::Move => (
                "the file conflicts with legs that a planner has moved to another day or flight",
                "A moved leg belongs to its new day and flight number, so the file's changes to \
                 its former flight do not apply to it. Compare these flights with filed_legs, and \
                 edit the legs that should have the file's values.",
            ),
            Self::Misfit => (
                "new seats, terminals or code shares do not apply to moved legs",
                "A moved leg keeps its seats, terminals and code shares while the flight that is \
                 filed under its number and day has another route, aircraft type or time. If they \
                 are the same flight, give the leg the values in filed_legs. Otherwise apply an \
                 RPL message with the leg's own values.",
            ),
            Self::Boundary if input == Input::Messages => (
                "the messages change flights that may continue across the boundary of their periods",
                "A cancellation matters only if the adjacent period has the flight, as after a \
                 retiming. If so, undo the import \
                 and apply the messages for the old and the new dates together.",
            ),
            Self::Boundary => (
                "the file changes flights that may continue across the boundary of its period",
                "A cancellation matters only if the adjacent period has the flight, as after a \
                 retiming. If so, undo the import \
                 and load a file that covers the dates on both sides of the boundary.",
            ),
            Self::Deletion => (
                "the file changes flights of which a planner has removed a leg",
                "These flights may be incomplete. \
                 Compare them with filed_legs, and add or delete legs as needed.",
            ),
            Self::Midnight => (
                "a retiming across midnight takes edits or ASMs to another day of origin",
                "An edit, a deletion or an ASM stays with the flight of the same night, which now \
                 has another date. If it was meant for the calendar day, edit the legs of both \
                 days.",
            ),
            Self::Displacement => (
                "flights with an edit, a deletion or an ASM move by over 12 hours",
                "An edit, a deletion or an ASM stays with its day of origin, so it can now apply \
                 to the flight of another night. Check these days and the adjacent ones.",
            ),
            Self::OtherRoute => (
                "edits or deletions pass to flights with another route",
                "An edit or a deletion stays with its flight number and day, even if the route \
                 changes. If the number now denotes another flight, give these legs the values in \
                 filed_legs, and insert the deleted ones.",
            ),
            Self::Returning => (
                "deleted flights may operate again under another number or day",
                "The carrier has cancelled legs that a planner had deleted, and has added similar \
                 ones, to which the deletions do not apply. Delete the new legs if they are the \
                 same flights.",
            ),
            Self::Inherited => (
                "rows inherit values from legs with another route",
                "If the file lacks a column, a row gets that value from the existing leg with its \
                 flight number and day. If the number now denotes another flight, add the columns \
                 Service type and Operating carrier, and change the code shares with an SSIM file \
                 or a message.",
            ),
            Self::Doubling => (
                "an ASM adds a flight that already departs on the other side of local midnight",
                "If the ASM was meant as a retiming, delete one of the legs, \
                 or undo the import and apply a TIM or an RPL instead.",
            ),
            Self::Unmatched => (
                "legs of the file may duplicate stored legs that have no filing",
                "If both are the same leg, undo the import, give the stored leg the file's \
                 day of origin and airports, and repeat the import.",
            ),
            Self::ThroughFlight => (
                "the boundary of the period cuts through flights",
                "If these flights still continue, undo the import. Put all legs of a flight \
                 into the file that has its first leg, even if they depart after the period.",
            ),
            Self::LateStart => (
                "the import cancels legs before the file's earliest date",
                "If the file only omits past days, \
                 undo the import and begin the period on the file's earliest date.",
            ),
            Self::BothPeriods => (
                "the file adds legs that the adjacent period already has",
                "Load the file of that period without these legs, which cancels the duplicates. \
                 The new legs do not take over their edits and rotations.",
            ),
            Self::Precedence if input == Input::Messages => (
                "ASMs take precedence over changes in the SSMs",
                "To accept a change, repeat its SSM for that date with XASM after the action.",
            ),
            Self::Precedence => (
                "ASMs take precedence over changes in the file",
                "To accept the change of one date, apply it as an SSM with NEW XASM or CNL XASM. \
                 To accept all, add OVERWRITE, which reverts the other ASMs and planners' edits too.",
            ),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LegWarnings {
    /// The first lines of each topic, and the number of all its lines.
    topics: BTreeMap<Topic, (Vec<String>, usize)>,
    /// The first lines about the boundary, without ids and times.
    brief_lines: Vec<String>,
}

impl LegWarnings {
    pub(super) fn push(&mut self, warning: &LegWarning) {
        let (lines, count) = self.topics.entry(warning.topic()).or_default();
        *count += 1;
        if lines.len() < warning.topic().lines_max() {
            lines.push(warning.line(describe, without_id));
            if warning.topic() == Topic::Boundary {
                let label = |leg: &Leg| leg.label().to_string();
                self.brief_lines.push(warning.line(label, label));
            }
        }
    }

    pub(super) fn concern_boundary(&self) -> bool {
        self.topics.contains_key(&Topic::Boundary)
    }

    pub(super) fn add(&mut self, other: Self) {
        self.brief_lines.extend(other.brief_lines);
        self.brief_lines.truncate(LINES_MAX);
        for (topic, (more_lines, more)) in other.topics {
            let (lines, count) = self.topics.entry(topic).or_default();
            *count += more;
            lines.extend(more_lines);
            lines.truncate(topic.lines_max());
        }
    }

    /// Returns the warning about the changes that ASMs suppress, with their number in place of their lines.
    pub(super) fn suppression_summary(&self, input: Input) -> Option<SqlError> {
        let (_, count) = self.topics.get(&Topic::Precedence)?;
        let changes = counted(count, "change is", "changes are");
        Some(Topic::Precedence.warning(input).with_detail(format!("{changes} suppressed.")))
    }

    /// Returns the warning about the boundary, and its detail without ids and times.
    pub(super) fn boundary(&self, input: Input) -> Option<(SqlError, String)> {
        let (lines, count) = self.topics.get(&Topic::Boundary)?;
        let warning =
            Topic::Boundary.warning(input).with_detail(first_lines(lines.clone(), *count));
        Some((warning, first_lines(self.brief_lines.clone(), *count)))
    }

    /// Returns one warning per topic.
    pub(super) fn into_errors(self, input: Input) -> impl Iterator<Item = SqlError> {
        let topics = self.topics.into_iter();
        topics.map(move |(topic, (lines, count))| {
            topic.warning(input).with_detail(first_lines(lines, count))
        })
    }
}
