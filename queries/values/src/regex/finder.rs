//! Finds where a match may start, with the `regex` crate, which is much faster than our automaton.
//!
//! A call of the crate cannot be cancelled, so the work of each is bounded. A pattern that is too large gets no finder.
//! A text that is too long is searched in windows, with a translation that also matches if the window cuts it short.

use std::sync::OnceLock;

use regex::{Regex, RegexBuilder};

use super::automaton::Automaton;
use super::parse::Parsed;
use super::size::COMPILED_BYTES_MAX;
use super::translate::{LEAD_CHARACTERS, translate};
use crate::context::{Cancel, EvalContext, Meter};
use crate::error::Result;

/// The maximum product of the bytes that one call searches and the character sets of the pattern. The crate needs that
/// many steps in the worst case, and usually one per byte.
const CALL_STEPS_MAX: usize = 1 << 23;

/// The window of a pattern with at most [`SMALL_SETS_MAX`] character sets, in bytes. The crate's lazy automaton has few
/// states for such a pattern, so a search hardly ever needs more than one step per byte.
const SMALL_WINDOW_BYTES: usize = 8 << 20;
const SMALL_SETS_MAX: usize = 12;

/// The bytes by which windows overlap. They hold the characters that a match needs before a window may cut it short.
const OVERLAP_BYTES: usize = 4 * (LEAD_CHARACTERS + 1);

/// The memory for the states of the crate's lazy automaton in one direction, in bytes. A pattern gets its compiled size
/// in addition to the minimum.
const STATES_BYTES_MIN: usize = 512 << 10;
const STATES_BYTES_MAX: usize = 2 << 20;

/// The approximate bytes of one state of the lazy automaton.
const STATE_BYTES: usize = 256;

/// The bytes that the crate needs for any pattern.
const BASE_BYTES: usize = 16 << 10;

/// The approximate bytes of the crate's syntax trees for each byte of a translation.
const SYNTAX_GROWTH: usize = 32;

/// The result of a search for the start of a match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Start {
    Nowhere,
    /// The translation matches at this position, and at no earlier one.
    At(usize),
    /// No match starts before this position. The automaton has to search the rest.
    From(usize),
}

#[derive(Debug)]
pub(super) struct Finder {
    whole: Regex,
    /// The translation for windows, which is compiled for the first long text.
    windowed: OnceLock<Option<Regex>>,
    /// Whether the translation is equivalent to the pattern, and so has no false positives.
    pub(super) exact: bool,
    window_bytes: usize,
    /// The estimated size of the compiled translation in one direction.
    compiled_bytes: usize,
    /// The estimated memory of one translation, with the states that its searches add.
    translation_bytes: usize,
}

impl Finder {
    /// Compiles a pattern whose [predicted size](super::size) is `compiled_bytes`. Returns `None` if it is too large for
    /// the crate after all.
    pub(super) fn new(
        context: &EvalContext,
        parsed: &Parsed,
        automaton: &Automaton,
        compiled_bytes: usize,
    ) -> Result<Option<Self>> {
        let sets = automaton.consumed().count();
        let window_bytes =
            if sets <= SMALL_SETS_MAX { SMALL_WINDOW_BYTES } else { CALL_STEPS_MAX / sets };

        // Each choice in the pattern can double the states of the lazy automaton.
        let states = sets + (1 << automaton.choices().min(16));
        let states_bytes =
            (states * STATE_BYTES + compiled_bytes).min(states_bytes_max(compiled_bytes));

        Ok(build(context, parsed, false, compiled_bytes)?.map(|(whole, exact)| Self {
            whole,
            windowed: OnceLock::new(),
            exact,
            window_bytes: window_bytes.max(4 * OVERLAP_BYTES),
            compiled_bytes,
            translation_bytes: BASE_BYTES + 2 * (compiled_bytes + states_bytes),
        }))
    }

    /// Compiles the translation for windows, if a text of this length needs it. Returns whether the finder has grown.
    pub(super) fn prepare(
        &self,
        context: &EvalContext,
        parsed: &Parsed,
        length: usize,
    ) -> Result<bool> {
        if length <= self.window_bytes || self.windowed.get().is_some() {
            return Ok(false);
        }
        let windowed = build(context, parsed, true, self.compiled_bytes)?;
        Ok(self.windowed.set(windowed.map(|(regex, _)| regex)).is_ok())
    }

    /// Returns the approximate memory in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.translation_bytes * (1 + usize::from(matches!(self.windowed.get(), Some(Some(_)))))
    }

    /// Whether the translation matches anywhere, or `None` if the text is too long for one call.
    pub(super) fn is_match(&self, text: &str) -> Option<bool> {
        (text.len() <= self.window_bytes).then(|| self.whole.is_match(text))
    }

    /// Searches from byte offset `from`.
    pub(super) fn start(&self, cancel: &Cancel, text: &str, mut from: usize) -> Result<Start> {
        loop {
            cancel.check()?;
            if text.len() - from <= self.window_bytes {
                let found = self.whole.find_at(text, from);
                return Ok(found.map_or(Start::Nowhere, |it| Start::At(it.start())));
            }

            let Some(Some(windowed)) = self.windowed.get() else {
                return Ok(Start::From(from));
            };
            let end = text.floor_char_boundary(from + self.window_bytes);
            let overlap = text.floor_char_boundary(end - OVERLAP_BYTES);
            match windowed.find_at(&text[..end], from).filter(|it| it.start() < overlap) {
                None => from = overlap,
                Some(found) if found.end() < end => return Ok(Start::At(found.start())),
                // The window may have cut the match short. One that starts with the match is more likely to hold it.
                Some(found) if found.start() > from + self.window_bytes / 2 => from = found.start(),
                Some(found) => return Ok(Start::From(found.start())),
            }
        }
    }

    /// Shrinks the windows, so that a test needs no long texts.
    #[cfg(test)]
    pub(super) fn shrink_windows(&mut self) {
        self.window_bytes = 2 * OVERLAP_BYTES;
    }
}

fn states_bytes_max(compiled_bytes: usize) -> usize {
    (STATES_BYTES_MIN + compiled_bytes).min(STATES_BYTES_MAX)
}

/// Translates and compiles a pattern, after reserving the memory for that. Also returns whether the result is exact.
fn build(
    context: &EvalContext,
    parsed: &Parsed,
    windowed: bool,
    compiled_bytes: usize,
) -> Result<Option<(Regex, bool)>> {
    // The crate's limit allows for an error in the prediction. The crate builds each direction in two stages.
    let size_limit = (BASE_BYTES + 3 * compiled_bytes).min(COMPILED_BYTES_MAX);
    let mut meter = Meter::new(context);
    meter.count(2 * size_limit)?;
    let Some(translation) = translate(parsed, windowed) else { return Ok(None) };
    meter.count(SYNTAX_GROWTH * translation.pattern.len())?;

    let regex = RegexBuilder::new(&translation.pattern)
        .dot_matches_new_line(true)
        .size_limit(size_limit)
        .dfa_size_limit(states_bytes_max(compiled_bytes))
        .nest_limit(1000)
        .build();
    Ok(regex.ok().map(|regex| (regex, translation.exact)))
}
