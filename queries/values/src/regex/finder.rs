//! Finds where a match may start, with the `regex` crate, which is much faster than our automaton.
//!
//! A call of the crate cannot be cancelled, so the work of each is bounded. A pattern that is too large gets no finder.
//! A text that is too long is searched in windows, with a translation that also matches if the window cuts it short.

use std::cell::OnceCell;

use regex::{Regex, RegexBuilder};

use super::automaton::Automaton;
use super::parse::Parsed;
use super::translate::{COMPILED_BYTES_MAX, LEAD_CHARACTERS, translate};
use crate::context::Cancel;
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
    windowed: OnceCell<Option<Regex>>,
    /// Whether the translation is equivalent to the pattern, and so has no false positives.
    pub(super) exact: bool,
    window_bytes: usize,
    /// The estimated size of the compiled translation in one direction.
    compiled_bytes: usize,
}

impl Finder {
    /// Returns `None` if the pattern is too large for the crate.
    pub(super) fn new(parsed: &Parsed, automaton: &Automaton) -> Option<Self> {
        let compiled_bytes = automaton.consumed().map(|set| set.compiled_bytes).sum::<usize>();
        let compiled_bytes = compiled_bytes.min(COMPILED_BYTES_MAX);
        let sets = automaton.consumed().count();
        let window_bytes =
            if sets <= SMALL_SETS_MAX { SMALL_WINDOW_BYTES } else { CALL_STEPS_MAX / sets };

        let translation = translate(parsed, false)?;
        Some(Self {
            whole: build(&translation.pattern, compiled_bytes)?,
            windowed: OnceCell::new(),
            exact: translation.exact,
            window_bytes: window_bytes.max(4 * OVERLAP_BYTES),
            compiled_bytes,
        })
    }

    /// Returns the approximate memory in bytes, apart from [`STATES_BYTES_MIN`].
    pub(super) fn bytes(&self) -> usize {
        let states = self.compiled_bytes.min(STATES_BYTES_MAX - STATES_BYTES_MIN);
        let windowed =
            self.windowed.get().map_or(0, |_| self.compiled_bytes + states + STATES_BYTES_MIN);
        2 * (self.compiled_bytes + states + windowed)
    }

    /// Whether the translation matches anywhere, or `None` if the text is too long for one call.
    pub(super) fn is_match(&self, text: &str) -> Option<bool> {
        (text.len() <= self.window_bytes).then(|| self.whole.is_match(text))
    }

    /// Searches from byte offset `from`.
    pub(super) fn start(
        &self,
        parsed: &Parsed,
        cancel: &Cancel,
        text: &str,
        mut from: usize,
    ) -> Result<Start> {
        loop {
            cancel.check()?;
            if text.len() - from <= self.window_bytes {
                let found = self.whole.find_at(text, from);
                return Ok(found.map_or(Start::Nowhere, |it| Start::At(it.start())));
            }

            let compile = || build(&translate(parsed, true)?.pattern, self.compiled_bytes);
            let Some(windowed) = self.windowed.get_or_init(compile) else {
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

fn build(translation: &str, compiled_bytes: usize) -> Option<Regex> {
    RegexBuilder::new(translation)
        .dot_matches_new_line(true)
        .size_limit(COMPILED_BYTES_MAX)
        .dfa_size_limit((STATES_BYTES_MIN + compiled_bytes).min(STATES_BYTES_MAX))
        .nest_limit(1000)
        .build()
        .ok()
}
