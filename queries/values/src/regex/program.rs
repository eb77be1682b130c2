//! Compiles expressions to Thompson NFAs and runs them forward or backward over a text.
//!
//! All reachable states are simulated in parallel. Apart from lookaround, the time is therefore bounded by the product
//! of the pattern and text lengths, and there is no recursion. Back references are only approximated.

use super::class::{Set, is_word};
use super::parse::{Assertion, Ast, invalid};
use crate::context::EvalContext;
use crate::error::Result;

/// The maximum total number of states in all NFAs of one pattern.
const STATES_MAX: usize = 100_000;

/// The number of states visited between cancellation checks.
const STEPS_UNCHECKED: usize = 1 << 16;

/// An NFA state. The indexes are those of its successor states.
#[derive(Clone, Debug)]
enum NfaState {
    /// Consumes one character from the set.
    Set(Set, usize),
    /// Continues at both states without consuming input.
    Both(usize, usize),
    /// Continues without consuming input.
    Jump(usize),
    /// Continues if the assertion holds at the current position.
    Assert(Assertion, usize),
    /// Continues if the lookaround NFA matches at the current position, or does not match if `negated`.
    Look { automaton: usize, ahead: bool, negated: bool, next: usize },
    /// The accepting state.
    Accept,
}

/// An NFA.
#[derive(Debug)]
pub(super) struct Program {
    states: Vec<NfaState>,
    start: usize,
    /// Whether the NFA reads the text backward.
    reverse: bool,
    /// The NFAs of its lookaround expressions.
    looks: Vec<Program>,
}

/// Counts the states of all NFAs of a pattern, to enforce `STATES_MAX`.
#[derive(Debug, Default)]
pub(super) struct StateBudget(usize);

impl StateBudget {
    fn add(&mut self) -> Result<()> {
        self.0 += 1;
        if self.0 > STATES_MAX {
            return Err(invalid("regular expression is too complex"));
        }
        Ok(())
    }
}

/// Builds an NFA backward from its accepting state.
struct Builder<'a> {
    states: Vec<NfaState>,
    looks: Vec<Program>,
    reverse: bool,
    size: &'a mut StateBudget,
    /// The expression of each capture group. A back reference is approximated by its group's expression.
    groups: &'a [Option<Ast>],
}

impl Program {
    /// Compiles an expression to an NFA.
    pub(super) fn new(
        ast: &Ast,
        reverse: bool,
        groups: &[Option<Ast>],
        size: &mut StateBudget,
    ) -> Result<Self> {
        let mut builder = Builder { states: vec![], looks: vec![], reverse, size, groups };
        let accept = builder.push(NfaState::Accept)?;
        let start = builder.build(ast, accept)?;
        Ok(Self { states: builder.states, start, reverse, looks: builder.looks })
    }
}

impl Builder<'_> {
    fn push(&mut self, state: NfaState) -> Result<usize> {
        self.size.add()?;
        self.states.push(state);
        Ok(self.states.len() - 1)
    }

    /// Adds the states for `ast`, leading to state `next`, and returns the entry state.
    fn build(&mut self, ast: &Ast, next: usize) -> Result<usize> {
        match ast {
            Ast::Set(set) => self.push(NfaState::Set(set.clone(), next)),
            Ast::Assert(assertion) => self.push(NfaState::Assert(*assertion, next)),
            Ast::Look { ahead, negated, inner } => {
                let automaton = Program::new(inner, !ahead, self.groups, self.size)?;
                self.looks.push(automaton);
                let automaton = self.looks.len() - 1;
                self.push(NfaState::Look { automaton, ahead: *ahead, negated: *negated, next })
            }
            Ast::Back(number) => match self.groups.get(*number).and_then(Option::as_ref) {
                Some(group) => self.build(&group.clone(), next),
                None => Ok(next),
            },
            Ast::Group(inner, _) => self.build(inner, next),
            Ast::Concat(parts) if self.reverse => {
                parts.iter().try_fold(next, |next, part| self.build(part, next))
            }
            Ast::Concat(parts) => {
                parts.iter().rev().try_fold(next, |next, part| self.build(part, next))
            }
            Ast::Alternate(branches) => {
                let mut start = None;
                for branch in branches {
                    let branch = self.build(branch, next)?;
                    start = Some(match start {
                        Some(other) => self.push(NfaState::Both(other, branch))?,
                        None => branch,
                    });
                }
                Ok(start.unwrap_or(next))
            }
            Ast::Repeat(inner, quantifier) => {
                self.repeat(inner, quantifier.min, quantifier.max, next)
            }
        }
    }

    fn repeat(&mut self, inner: &Ast, min: u32, max: Option<u32>, next: usize) -> Result<usize> {
        let mut start = next;
        match max {
            Some(max) => {
                for _ in min..max {
                    let once = self.build(inner, start)?;
                    start = self.push(NfaState::Both(once, next))?;
                }
            }
            None => {
                let again = self.push(NfaState::Jump(next))?;
                let once = self.build(inner, again)?;
                self.states[again] = NfaState::Both(once, next);
                start = again;
            }
        }
        for _ in 0..min {
            start = self.build(inner, start)?;
        }
        Ok(start)
    }
}

/// The text being searched, and a work counter for cancellation checks.
pub(super) struct Search<'a> {
    pub(super) text: &'a str,
    pub(super) context: &'a EvalContext,
    steps: usize,
}

impl<'a> Search<'a> {
    pub(super) fn new(text: &'a str, context: &'a EvalContext) -> Self {
        Self { text, context, steps: 0 }
    }

    /// Counts work, and periodically checks for cancellation.
    pub(super) fn step(&mut self, count: usize) -> Result<()> {
        self.steps += count;
        if self.steps >= STEPS_UNCHECKED {
            self.steps = 0;
            self.context.cancel.check()?;
        }
        Ok(())
    }

    fn before(&self, at: usize) -> Option<char> {
        self.text[..at].chars().next_back()
    }

    fn after(&self, at: usize) -> Option<char> {
        self.text[at..].chars().next()
    }

    fn holds(&self, assertion: Assertion, at: usize) -> bool {
        let word = |it: Option<char>| it.is_some_and(is_word);
        let starts = || word(self.after(at)) && !word(self.before(at));
        let ends = || word(self.before(at)) && !word(self.after(at));
        match assertion {
            Assertion::TextStart => at == 0,
            Assertion::TextEnd => at == self.text.len(),
            Assertion::LineStart => at == 0 || self.before(at) == Some('\n'),
            Assertion::LineEnd => at == self.text.len() || self.after(at) == Some('\n'),
            Assertion::WordStart => starts(),
            Assertion::WordEnd => ends(),
            Assertion::WordBoundary => starts() || ends(),
            Assertion::NotWordBoundary => !starts() && !ends(),
        }
    }
}

/// The work list of active states. Each state is visited once per input position.
struct Active {
    list: Vec<usize>,
    /// The last round (input position) in which each state was visited.
    seen: Vec<usize>,
    round: usize,
}

impl Program {
    /// Returns the offsets up to `limit` at which a match starting at `from` can end, in reading order. `first_only`
    /// stops at the first.
    pub(super) fn ends(
        &self,
        search: &mut Search<'_>,
        from: usize,
        limit: usize,
        first_only: bool,
    ) -> Result<Vec<usize>> {
        let mut found = Vec::new();
        let mut active = Active { list: vec![], seen: vec![0; self.states.len()], round: 1 };
        let mut at = from;
        let mut sets = Vec::new();
        active.list.push(self.start);
        loop {
            let accepted = self.close(search, &mut active, at, &mut sets)?;
            if accepted {
                found.push(at);
                if first_only {
                    return Ok(found);
                }
            }
            if at == limit || sets.is_empty() {
                return Ok(found);
            }
            let next = if self.reverse { search.before(at) } else { search.after(at) };
            let Some(character) = next else { return Ok(found) };
            active.round += 1;
            active.list.clear();
            for state in sets.drain(..) {
                if let NfaState::Set(set, next) = &self.states[state]
                    && set.contains(character)
                {
                    active.list.push(*next);
                }
            }
            let width = character.len_utf8();
            at = if self.reverse { at - width } else { at + width };
        }
    }

    /// Computes the epsilon closure, collecting the states that consume a character in `sets`. Returns whether it
    /// reached the accepting state.
    fn close(
        &self,
        search: &mut Search<'_>,
        active: &mut Active,
        at: usize,
        sets: &mut Vec<usize>,
    ) -> Result<bool> {
        let mut accepted = false;
        while let Some(state) = active.list.pop() {
            if std::mem::replace(&mut active.seen[state], active.round) == active.round {
                continue;
            }
            search.step(1)?;
            match &self.states[state] {
                NfaState::Set(..) => sets.push(state),
                NfaState::Both(one, other) => active.list.extend([*one, *other]),
                NfaState::Jump(next) => active.list.push(*next),
                NfaState::Assert(assertion, next) => {
                    if search.holds(*assertion, at) {
                        active.list.push(*next);
                    }
                }
                NfaState::Look { automaton, ahead, negated, next } => {
                    let limit = if *ahead { search.text.len() } else { 0 };
                    let found = self.looks[*automaton].ends(search, at, limit, true)?;
                    if found.is_empty() == *negated {
                        active.list.push(*next);
                    }
                }
                NfaState::Accept => accepted = true,
            }
        }
        Ok(accepted)
    }

    /// Whether the NFA matches exactly the range `from..to`.
    pub(super) fn matches(&self, search: &mut Search<'_>, from: usize, to: usize) -> Result<bool> {
        let (from, to) = if self.reverse { (to, from) } else { (from, to) };
        Ok(self.ends(search, from, to, false)?.last() == Some(&to))
    }
}
