//! The conflicts of an import, and the options `ACCEPT` and `KEEP` that decide them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use rotabase_values::error::{Remedy, Result, SqlError, error, invalid};
use rotabase_values::wording::{counted, date, first_lines, listed};
use serde::Serialize;

/// The maximum number of conflicts that a message lists.
const CONFLICTS_LISTED_MAX: usize = 50;

/// The maximum number of days that a message lists for one conflict.
const DAYS_LISTED_MAX: usize = 7;

/// The name that selects all conflicts without an answer of their own.
const ALL: &str = "ALL";

/// The answer to a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// The input prevails.
    Accept,
    /// The stored schedule prevails.
    Keep,
}

/// A situation in which an import cannot determine whether two rows are the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ConflictKind {
    /// The input changes or cancels a flight whose leg a planner has renumbered or moved.
    Moved,
    /// A deleted flight may return under another number, day or route, or gains a leg. Or all legs of a file are deleted.
    Returning,
    /// An edit, a deletion, an ASM or an operating carrier would pass to another route or night.
    Carried,
    /// A new leg has the flight and the route of a stored one within 12 hours.
    Doubled,
    /// The period's end cuts off the later legs of a through flight.
    CutOff,
    /// A row differs from a leg without a filing, or restores a deleted one.
    Unfiled,
    /// A part of the schedule omits a leg that it may replace.
    Omitted,
    /// An edit has the filed values of a leg that is edited or deleted.
    Reverted,
    /// A filed row names another airplane or rotation than its leg has.
    Reassigned,
    /// A list adds a maintenance period, and omits a similar one.
    Maintenance,
}

impl ConflictKind {
    /// Returns the results of `ACCEPT` and of `KEEP`.
    fn outcomes(self) -> [&'static str; 2] {
        match self {
            Self::Moved => [
                "The leg takes the file's number, day and values, or is cancelled.",
                "The leg stays.",
            ],
            Self::Returning => ["The file's legs operate.", "They stay deleted."],
            Self::Carried => ["The file's legs operate as filed.", "The stored day stays."],
            Self::Doubled => {
                ["The new leg replaces the stored one.", "The new leg counts as deleted."]
            }
            Self::CutOff => ["The later legs are cancelled.", "They stay."],
            Self::Unfiled => ["The row applies.", "The difference counts as an edit."],
            Self::Omitted => ["The omitted leg is cancelled.", "It stays."],
            Self::Reverted => ["The row applies.", "The row is skipped."],
            Self::Reassigned => ["The leg moves.", "It stays."],
            Self::Maintenance => ["The new period replaces the stored one.", "Both stay."],
        }
    }
}

/// One kind of conflict of one flight or airplane. It reveals stored rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Conflict {
    /// The situation.
    pub kind: ConflictKind,
    /// The flights, as `RB1`, or the registration. Each of them names the conflict in an answer.
    pub names: Vec<String>,
    /// The days in ascending order, as `2027-06-07`.
    pub days: Vec<String>,
    /// A sentence about one of these days.
    pub cause: String,
    /// The result of `ACCEPT`.
    pub accept: &'static str,
    /// The result of `KEEP`.
    pub keep: &'static str,
    /// The statement's answer, if it has one.
    pub decision: Option<Decision>,
}

impl Conflict {
    fn line(&self) -> String {
        let Self { cause, accept, keep, .. } = self;
        let outcome = match self.decision {
            None => format!("ACCEPT: {accept} KEEP: {keep}"),
            Some(Decision::Accept) => format!("ACCEPT: {accept}"),
            Some(Decision::Keep) => format!("KEEP: {keep}"),
        };
        let days = listed(self.days.iter(), DAYS_LISTED_MAX);
        format!("{} on {days}: {cause} {outcome}", self.names.join(" and "))
    }
}

/// The facts of the question whether a file is a whole schedule. The counts reveal stored legs, so a role that cannot
/// read them gets none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FileQuestion {
    /// Whether the file has sheets. Otherwise it is an SSIM file.
    pub is_sheet: bool,
    /// The carriers of the changed and the omitted legs.
    pub carriers: Vec<String>,
    /// The period that the rows of a sheet state, with the last days that it drops, as `2027-06-07/2027-06-20`.
    pub period: Option<String>,
    /// The number of stored legs that the file changes.
    pub changed: Option<u64>,
    /// The number of filed legs that it omits. Only `COMPLETE` and `REPLACE` cancel them.
    pub omitted: Option<u64>,
    /// A line for each of the first flights with such legs.
    pub omitted_flights: Vec<String>,
}

/// The answers of a statement, and the conflicts that it has met. It has one entry for each flight and kind, so the
/// limits on the size of an input bound it.
#[derive(Clone, Debug, Default)]
pub struct Conflicts {
    answers: BTreeMap<String, Decision>,
    found: BTreeMap<(Vec<String>, ConflictKind), Occurrences>,
    are_ignored: bool,
}

#[derive(Clone, Debug)]
struct Occurrences {
    days: BTreeSet<i32>,
    cause: String,
    decision: Option<Decision>,
}

impl Conflicts {
    /// Parses the values of `ACCEPT` and `KEEP`. `OVERWRITE` implies `ACCEPT 'all'`.
    pub fn new(accept: Option<&str>, keep: Option<&str>, overwrite: bool) -> Result<Self> {
        let mut answers = BTreeMap::new();
        let lists = [
            (overwrite.then_some(ALL), Decision::Accept),
            (accept, Decision::Accept),
            (keep, Decision::Keep),
        ];
        for (list, decision) in lists {
            let names = list.into_iter().flat_map(|it| it.split(','));
            for name in names.map(str::trim).filter(|it| !it.is_empty()) {
                if answers.insert(normalised(name), decision).is_some_and(|it| it != decision) {
                    return Err(opposite_answers(name));
                }
            }
        }
        Ok(Self { answers, ..Self::default() })
    }

    /// Returns the conflicts of a check, which combines its files by the merge rules alone.
    pub fn ignored() -> Self {
        Self { are_ignored: true, ..Self::default() }
    }

    /// Returns whether the import need not search for conflicts.
    pub fn are_ignored(&self) -> bool {
        self.are_ignored
    }

    /// Records a conflict of one `day`, counted from 2000, and returns its answer. Without one, the import continues
    /// to find the other conflicts, and fails at its end.
    pub fn decide(
        &mut self,
        kind: ConflictKind,
        names: &[impl Display],
        day: i32,
        cause: impl FnOnce() -> String,
    ) -> Result<Option<Decision>> {
        if self.are_ignored {
            return Ok(None);
        }
        let mut names: Vec<String> = names.iter().map(ToString::to_string).collect();
        names.dedup();

        let mut own = names.iter().filter_map(|it| self.answers.get(&normalised(it)));
        let decision = own.next().or(self.answers.get(ALL)).copied();
        if own.any(|it| Some(*it) != decision) {
            return Err(opposite_answers(&names.join(" and ")));
        }

        let first = || Occurrences { days: BTreeSet::new(), cause: cause(), decision };
        self.found.entry((names, kind)).or_insert_with(first).days.insert(day);
        Ok(decision)
    }

    /// Returns the conflicts so far, with and without an answer.
    pub fn list(&self) -> Vec<Conflict> {
        let conflict = |((names, kind), found): (&(Vec<String>, ConflictKind), &Occurrences)| {
            let [accept, keep] = kind.outcomes();
            let days = found.days.iter().copied().map(date).collect();
            let (names, cause) = (names.clone(), found.cause.clone());
            Conflict { kind: *kind, names, days, cause, accept, keep, decision: found.decision }
        };
        self.found.iter().map(conflict).collect()
    }

    /// Returns the error about the conflicts without an answer, if there are any. `may_read` is whether it can reveal
    /// them.
    pub fn refusal(&self, may_read: bool) -> Option<SqlError> {
        let mut open = self.list();
        open.retain(|it| it.decision.is_none());
        if open.is_empty() {
            return None;
        }

        let mut names: Vec<&str> = open.iter().map(|it| it.names[0].as_str()).collect();
        names.dedup();
        let is_listed = may_read && open.len() <= CONFLICTS_LISTED_MAX;
        let names = if is_listed { names.join(", ") } else { "all".to_owned() };
        let detail = if may_read {
            lines(&open)
        } else {
            "The details require the SELECT privilege.".to_owned()
        };
        let error =
            error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "the file conflicts with the stored schedule");
        let hint = format!(
            "To follow the file, add ACCEPT '{names}'. To keep the stored schedule, add KEEP \
             '{names}'. Each option takes a list of names, or 'all' for the remaining conflicts."
        );
        Some(error.with_detail(detail).with_hint(hint).with_remedy(Remedy::DecideConflicts))
    }

    /// Returns the notice that lists the decisions, unless there are none.
    pub fn notice(&self) -> Option<SqlError> {
        let decided = self.list();
        let count = counted(decided.len(), "conflict was", "conflicts were");
        (!decided.is_empty())
            .then(|| error!(SUCCESSFUL_COMPLETION, "{count} decided").with_detail(lines(&decided)))
    }
}

fn lines(conflicts: &[Conflict]) -> String {
    let first = conflicts.iter().take(CONFLICTS_LISTED_MAX);
    first_lines(first.map(Conflict::line).collect(), conflicts.len())
}

fn opposite_answers(name: &str) -> SqlError {
    invalid(format!("ACCEPT and KEEP give opposite answers for {name}"))
        .with_hint("Name each conflict in only one of them. OVERWRITE implies ACCEPT 'all'.")
}

/// Returns a name in upper case, without spaces, hyphens and the leading zeros of a flight number.
fn normalised(name: &str) -> String {
    let letters = name.chars().filter(char::is_ascii_alphanumeric);
    let name: String = letters.map(|it| it.to_ascii_uppercase()).collect();

    // A carrier has two characters, or three if the third is a letter.
    let has_third_letter = name.as_bytes().get(2).is_some_and(u8::is_ascii_alphabetic);
    let (carrier, number) = name.split_at(name.len().min(2 + usize::from(has_third_letter)));
    format!("{carrier}{}", number.trim_start_matches('0'))
}
