//! The reasons of ASMs, such as `WEAT`, which become the note of a change.

use std::collections::BTreeSet;

use super::error::MessageError;
use super::instruction::Instruction;
use super::parse::Messages;
use super::unused::Leftovers;
use crate::codeshare::designator;
use crate::value::date_name;

/// The maximum number of reasons that a note lists.
const LISTED_MAX: usize = 10;

/// The reasons of the actions in a change.
#[derive(Clone, Debug, Default)]
pub struct Reasons {
    /// The descriptions of the first [`LISTED_MAX`] actions, such as `RB901/04MAY27 CNL WEAT`.
    listed: Vec<String>,
    /// The number of all actions that have a reason.
    count: usize,
}

impl Reasons {
    /// Collects the reasons of the messages that are not `skipped`.
    pub fn of(messages: &Messages, skipped: &[MessageError]) -> Self {
        let mut reasons = Self::default();
        for (instruction, action) in actions_with_reasons(messages, skipped) {
            reasons.count += 1;
            if reasons.listed.len() < LISTED_MAX {
                let date = instruction.period_ends().next().map_or_default(date_name);
                reasons.listed.push(format!("{}/{date} {action}", designator(instruction.flight)));
            }
        }
        reasons
    }

    /// Returns whether no action has a reason.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds the reasons of a later input.
    pub fn append(&mut self, later: &Self) {
        self.listed.extend(later.listed.iter().take(LISTED_MAX - self.listed.len()).cloned());
        self.count += later.count;
    }

    /// Returns the note that lists the first reasons and counts the rest, if there are any.
    pub fn note(&self) -> Option<String> {
        let listed = self.listed.join("; ");
        match self.count - self.listed.len() {
            _ if self.is_empty() => None,
            0 => Some(listed),
            more => Some(format!("{listed}; and {more} more")),
        }
    }
}

impl Messages {
    /// Returns the `leftovers`, with the reasons that the change's note does not list. That is all of them if the change
    /// `has_own_note`.
    pub fn leftovers_with_reasons(
        &self,
        skipped: &[MessageError],
        has_own_note: bool,
    ) -> Leftovers {
        let (stored, cause) = if has_own_note {
            (0, "a reason; the change has another note")
        } else {
            (LISTED_MAX, "a reason; the note is full")
        };

        let mut leftovers = self.leftovers.clone();
        for (instruction, action) in actions_with_reasons(self, skipped).skip(stored) {
            let reasons = action.split_once(' ').map_or(action, |(_, reasons)| reasons);
            leftovers.text.add(instruction.line, reasons, cause);
        }
        leftovers
    }
}

/// Returns the first instruction of each action and flight that has a reason, with the action's line.
fn actions_with_reasons<'m>(
    messages: &'m Messages,
    skipped: &[MessageError],
) -> impl Iterator<Item = (&'m Instruction, &'m str)> {
    let skipped: BTreeSet<usize> = skipped.iter().map(|error| error.message).collect();
    let actions = messages.instructions.chunk_by(|a, b| (a.line, a.flight) == (b.line, b.flight));
    actions
        .map(|instructions| &instructions[0])
        .filter(move |it| !skipped.contains(&it.message))
        .filter_map(|it| Some((it, it.line_with_reasons.as_deref()?)))
}
