//! PostgreSQL's advanced regular expressions (`re_syntax`).
//!
//! A pattern is parsed once ([`parse`]) and cached per thread ([`cache`]). Its first search compiles it ([`tree`]) to
//! an [`automaton`], and for the `regex` crate, which quickly finds where a match may start ([`finder`]). If the
//! pattern is too large for the crate, the automaton does that ([`scan`]). The extent of the match and its groups
//! follow PostgreSQL's rules ([`captures`]), which differ from the crate's.
//!
//! A pattern with back references or lookaround is translated to one that matches a superset, and each match is then
//! confirmed. Libraries with these features do not fit, because they backtrack like Perl and take the first matching
//! alternative, whereas PostgreSQL takes the longest match.
//!
//! Compiling and searching poll for cancellation, and their memory is bounded ([`limits`]).

mod automaton;
mod cache;
mod captures;
mod class;
mod finder;
mod limits;
mod parse;
mod positions;
mod scan;
#[cfg(test)]
mod tests;
mod translate;
mod tree;

use std::cell::OnceCell;
use std::rc::Rc;

use crate::context::{Cancel, EvalContext};
use crate::error::{Result, bail};
use automaton::Automaton;
use captures::{Divider, Groups};
use finder::{Finder, Start};
use limits::Work;
use parse::{Ast, Parsed};
use scan::Scanner;
use tree::Node;

/// The matching options, each documented with its flag letters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent option letter")]
pub(crate) struct Options {
    /// `i`: case-insensitive matching.
    ignore_case: bool,
    /// `g`: every match, not only the first.
    pub(crate) global: bool,
    /// `n`, `p`: `.` does not match a line feed.
    stop_at_newline: bool,
    /// `n`, `w`: `^` and `$` also match at line boundaries.
    lines: bool,
    /// `x`: whitespace and comments in the pattern are ignored.
    expanded: bool,
    /// `q`: the pattern is a literal string.
    literal: bool,
}

impl Options {
    /// Returns the default options with the given case sensitivity.
    pub(crate) fn with_case(ignore_case: bool) -> Self {
        Self { ignore_case, ..Self::default() }
    }

    /// Converts the flags of a `jsonpath` `like_regex`. There, `.` matches a line feed only with the `s` flag.
    pub(crate) fn of_xquery(flags: &str) -> Self {
        let literal = flags.contains('q');
        Self {
            ignore_case: flags.contains('i'),
            stop_at_newline: !flags.contains('s') && !literal,
            lines: flags.contains('m') && !literal,
            literal,
            ..Self::default()
        }
    }

    /// Parses a string of flag letters.
    pub(crate) fn parse(letters: &str) -> Result<Self> {
        let mut options = Self::default();
        for letter in letters.chars() {
            match letter {
                'g' => options.global = true,
                other => options.letter(other)?,
            }
        }
        Ok(options)
    }

    fn letter(&mut self, letter: char) -> Result<()> {
        match letter {
            'i' => self.ignore_case = true,
            'c' => self.ignore_case = false,
            'n' | 'm' => (self.stop_at_newline, self.lines) = (true, true),
            'p' => (self.stop_at_newline, self.lines) = (true, false),
            'w' => (self.stop_at_newline, self.lines) = (false, true),
            's' => (self.stop_at_newline, self.lines) = (false, false),
            'x' => self.expanded = true,
            't' => self.expanded = false,
            'q' => self.literal = true,
            'b' => bail!(FEATURE_NOT_SUPPORTED, "basic regular expressions are not supported"),
            'e' => bail!(FEATURE_NOT_SUPPORTED, "extended regular expressions are not supported"),
            _ => bail!(INVALID_PARAMETER_VALUE, "invalid regular expression option: \"{letter}\""),
        }
        Ok(())
    }
}

/// A valid pattern.
#[derive(Debug)]
pub(crate) struct Pattern {
    parsed: Parsed,
    /// The first search fills this, so that its statement can cancel the work.
    compiled: OnceCell<Compiled>,
}

#[derive(Debug)]
struct Compiled {
    automaton: Automaton,
    root: Node,
    finder: Option<Finder>,
}

/// A match and its groups.
#[derive(Clone, Debug)]
pub(crate) struct Match {
    groups: Groups,
}

impl Match {
    /// Returns the byte offset at which the match starts.
    pub(crate) fn start(&self) -> usize {
        self.groups.first().copied().flatten().map_or(0, |it| it.0)
    }

    /// Returns the byte offset just after the match.
    pub(crate) fn end(&self) -> usize {
        self.groups.first().copied().flatten().map_or(0, |it| it.1)
    }

    /// Returns the byte range of a capture group. Group 0 is the whole match.
    pub(crate) fn group(&self, number: usize) -> Option<(usize, usize)> {
        self.groups.get(number).copied().flatten()
    }
}

/// Parses a pattern, or returns it from the thread's cache.
pub(crate) fn compile(text: &str, options: Options) -> Result<Rc<Pattern>> {
    if let Some(cached) = cache::get(text, options) {
        return Ok(cached);
    }
    let parsed = parse::parse(text, options)?;
    let pattern = Rc::new(Pattern { parsed, compiled: OnceCell::new() });
    cache::insert(text, options, &pattern);
    Ok(pattern)
}

impl Pattern {
    /// Returns the number of capture groups.
    pub(crate) fn groups(&self) -> usize {
        self.parsed.groups
    }

    /// Whether the pattern matches anywhere in `text`.
    pub(crate) fn is_match(&self, context: &EvalContext, text: &str) -> Result<bool> {
        let Compiled { root, finder, .. } = self.compiled(&context.cancel)?;
        let exact = finder.as_ref().is_some_and(|it| it.exact);
        match finder.as_ref().and_then(|it| it.is_match(text)) {
            Some(found) if exact || !found => Ok(found),
            _ if root.traits.references => Ok(self.find(context, text, 0)?.is_some()),
            _ => self.confirm(&context.cancel, text, exact),
        }
    }

    /// Returns the first match that starts at or after byte offset `from`.
    pub(crate) fn find(
        &self,
        context: &EvalContext,
        text: &str,
        from: usize,
    ) -> Result<Option<Match>> {
        self.next(&context.cancel, &mut None, text, from)
    }

    /// Calls `visit` for each match from byte offset `from`, until it returns false. After an empty match, the search
    /// resumes one character later.
    pub(crate) fn each(
        &self,
        context: &EvalContext,
        text: &str,
        mut from: usize,
        mut visit: impl FnMut(&Match) -> Result<bool>,
    ) -> Result<()> {
        let mut divider = None;
        while let Some(found) = self.next(&context.cancel, &mut divider, text, from)? {
            if !visit(&found)? {
                break;
            }
            from =
                if found.start() == found.end() { after(text, found.end()) } else { found.end() };
        }
        Ok(())
    }

    /// Returns the first match from `from` onward. It creates `divider` for the first position that may match.
    fn next<'a>(
        &'a self,
        cancel: &'a Cancel,
        divider: &mut Option<Divider<'a>>,
        text: &'a str,
        mut from: usize,
    ) -> Result<Option<Match>> {
        let root = &self.compiled(cancel)?.root;
        while from <= text.len() {
            let (start, is_candidate) = match self.start(cancel, text, from)? {
                Start::Nowhere => break,
                Start::At(start) => (start, true),
                Start::From(start) => (start, false),
            };
            let divider = match &mut *divider {
                Some(divider) => divider,
                none => none.insert(self.divider(cancel, text)?),
            };

            let start = if is_candidate {
                Some(start)
            } else {
                divider.scanner.first_start(&root.fragment, start, false)?
            };
            let Some(start) = start else { break };
            if let Some(groups) = divider.match_at(root, start)? {
                return Ok(Some(Match { groups }));
            }
            from = after(text, start);
        }
        Ok(None)
    }

    /// Whether a pattern without back references matches anywhere. An `exact` finder needs no confirmation.
    fn confirm(&self, cancel: &Cancel, text: &str, exact: bool) -> Result<bool> {
        let Compiled { automaton, root: Node { fragment, .. }, .. } = self.compiled(cancel)?;
        let (mut scanner, mut from) = (Scanner::new(automaton, text, Work::new(cancel)), 0);
        while from <= text.len() {
            let start = match self.start(cancel, text, from)? {
                Start::Nowhere => break,
                Start::At(_) if exact => return Ok(true),
                Start::At(start) => start,
                Start::From(from) => {
                    return Ok(scanner.first_start(fragment, from, true)?.is_some());
                }
            };
            let mut found = false;
            scanner.ends(fragment, start, text.len(), |_| {
                found = true;
                Ok(false)
            })?;
            if found {
                return Ok(true);
            }
            from = after(text, start);
        }
        Ok(false)
    }

    /// Asks the finder, if there is one, where the next match may start.
    fn start(&self, cancel: &Cancel, text: &str, from: usize) -> Result<Start> {
        match &self.compiled(cancel)?.finder {
            Some(finder) => finder.start(&self.parsed, cancel, text, from),
            None => Ok(Start::From(from)),
        }
    }

    fn divider<'a>(&'a self, cancel: &'a Cancel, text: &'a str) -> Result<Divider<'a>> {
        let scanner = Scanner::new(&self.compiled(cancel)?.automaton, text, Work::new(cancel));
        Ok(Divider::new(scanner, &self.parsed.referenced, self.parsed.options.ignore_case))
    }

    fn compiled(&self, cancel: &Cancel) -> Result<&Compiled> {
        if let Some(compiled) = self.compiled.get() {
            return Ok(compiled);
        }
        let (automaton, root) = tree::compile(&self.parsed, Work::new(cancel))?;
        cancel.check()?;
        let finder = Finder::new(&self.parsed, &automaton);

        let compiled = self.compiled.get_or_init(|| Compiled { automaton, root, finder });
        cache::trim();
        Ok(compiled)
    }

    /// Returns the approximate memory in bytes.
    fn bytes(&self) -> usize {
        let compiled = self.compiled.get().map_or(0, |it| {
            let tree =
                if it.root.traits.is_plain() { 0 } else { self.parsed.items * size_of::<Node>() };
            it.automaton.bytes() + tree + it.finder.as_ref().map_or(0, Finder::bytes)
        });
        self.parsed.items * 2 * size_of::<Ast>() + compiled
    }
}

/// Returns the offset one character after `at`, which is beyond the text if `at` is its end.
fn after(text: &str, at: usize) -> usize {
    at + text[at..].chars().next().map_or(1, char::len_utf8)
}
