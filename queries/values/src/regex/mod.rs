//! PostgreSQL's advanced regular expressions (`re_syntax`).
//!
//! A pattern is parsed once ([`parse`]) and cached per thread. Its translation for the `regex` crate ([`translate`])
//! quickly finds the positions where a match may start. The extent of the match and its groups follow PostgreSQL's
//! rules, which differ from the crate's: [`tree`] splits the pattern into subexpressions, [`program`] runs them as
//! NFAs, and [`captures`] assigns the groups.
//!
//! A pattern with back references or lookaround is translated to one that matches a superset, and the NFAs then confirm
//! each match. Libraries with these features do not fit, because they backtrack like Perl and take the first matching
//! alternative, whereas PostgreSQL takes the longest match.

mod captures;
mod class;
mod parse;
mod program;
mod translate;
mod tree;

use std::cell::RefCell;
use std::rc::Rc;

use regex::{Regex, RegexBuilder};

use crate::context::EvalContext;
use crate::error::{Result, bail};
use captures::{Division, Groups};
use parse::{Ast, invalid};
use program::{Search, StateBudget};
use tree::{Kind, Node, Planner, note_groups};

/// The maximum number of compiled patterns cached per thread.
const CACHE_SIZE: usize = 64;

/// The size limit of a pattern compiled by the `regex` crate, in bytes.
const COMPILED_BYTES_MAX: usize = 10 << 20;

thread_local! {
    static CACHE: RefCell<Vec<(String, Options, Rc<Pattern>)>> = const { RefCell::new(Vec::new()) };
}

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

/// A compiled pattern.
#[derive(Debug)]
pub(crate) struct Pattern {
    /// Finds where a match may begin.
    finder: Regex,
    /// Whether `finder` is equivalent to the pattern, and so has no false positives.
    exact: bool,
    root: Node,
    groups: usize,
    references: bool,
    ignore_case: bool,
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

/// Compiles a pattern, or returns it from the thread's cache.
pub(crate) fn compile(pattern: &str, options: Options) -> Result<Rc<Pattern>> {
    let found = CACHE.with_borrow(|cache| {
        let mut entries = cache.iter().rev();
        entries
            .find(|(text, with, _)| text == pattern && *with == options)
            .map(|(.., compiled)| Rc::clone(compiled))
    });
    if let Some(found) = found {
        return Ok(found);
    }
    let compiled = Rc::new(build(pattern, options)?);
    CACHE.with_borrow_mut(|cache| {
        if cache.len() == CACHE_SIZE {
            cache.remove(0);
        }
        cache.push((pattern.to_owned(), options, Rc::clone(&compiled)));
    });
    Ok(compiled)
}

fn build(pattern: &str, options: Options) -> Result<Pattern> {
    let parsed = parse::parse(pattern, options)?;
    let too_complex = || invalid("regular expression is too complex");
    let translation = translate::translate(&parsed.ast, parsed.groups).ok_or_else(too_complex)?;
    let finder = RegexBuilder::new(&translation.pattern)
        .dot_matches_new_line(true)
        .size_limit(COMPILED_BYTES_MAX)
        .nest_limit(1000)
        .build()
        .map_err(|_| too_complex())?;
    let mut groups = vec![None; parsed.groups + 1];
    note_groups(&parsed.ast, &mut groups);
    let mut size = StateBudget::default();
    let root = Planner { groups, size: &mut size }.plan(&parsed.ast)?;
    Ok(Pattern {
        finder,
        exact: translation.exact,
        root,
        groups: parsed.groups,
        references: has_references(&parsed.ast),
        ignore_case: parsed.options.ignore_case,
    })
}

fn has_references(ast: &Ast) -> bool {
    match ast {
        Ast::Back(_) => true,
        Ast::Group(inner, _) | Ast::Repeat(inner, _) => has_references(inner),
        Ast::Concat(parts) | Ast::Alternate(parts) => parts.iter().any(has_references),
        Ast::Set(_) | Ast::Assert(_) | Ast::Look { .. } => false,
    }
}

impl Pattern {
    /// Returns the number of capture groups.
    pub(crate) fn groups(&self) -> usize {
        self.groups
    }

    /// Whether the pattern matches anywhere in `text`.
    pub(crate) fn is_match(&self, context: &EvalContext, text: &str) -> Result<bool> {
        if !self.finder.is_match(text) {
            return Ok(false);
        }
        if self.exact {
            return Ok(true);
        }
        Ok(self.find(context, text, 0)?.is_some())
    }

    /// Returns the first match that starts at or after byte offset `from`.
    pub(crate) fn find(
        &self,
        context: &EvalContext,
        text: &str,
        from: usize,
    ) -> Result<Option<Match>> {
        let mut search = Search::new(text, context);
        let mut from = from;
        while let Some(found) = (from <= text.len()).then(|| self.finder.find_at(text, from)) {
            let Some(found) = found else { return Ok(None) };
            let start = found.start();
            if let Some(groups) = self.match_at(&mut search, start)? {
                return Ok(Some(Match { groups }));
            }
            from = start + text[start..].chars().next().map_or(1, char::len_utf8);
        }
        Ok(None)
    }

    /// Returns the groups of the match that starts exactly at `start`.
    fn match_at(&self, search: &mut Search<'_>, start: usize) -> Result<Option<Groups>> {
        let shortest = self.root.shorter;
        let end = search.text.len();
        let first_only = shortest && !self.references;
        let mut ends = self.root.forward.ends(search, start, end, first_only)?;
        if !shortest {
            ends.reverse();
        }
        for end in ends {
            let mut groups = vec![None; self.groups + 1];
            groups[0] = Some((start, end));
            if matches!(self.root.kind, Kind::Plain) {
                return Ok(Some(groups));
            }
            let mut division = Division {
                search,
                groups,
                ignore_case: self.ignore_case,
                references: self.references,
                attempts: 0,
            };
            if division.divide(&self.root, start, end)? {
                return Ok(Some(division.groups));
            }
        }
        Ok(None)
    }

    /// Calls `visit` for each match from byte offset `from`, until it returns false. After an empty match, the search
    /// resumes one character later.
    pub(crate) fn each(
        &self,
        context: &EvalContext,
        text: &str,
        from: usize,
        mut visit: impl FnMut(&Match) -> Result<bool>,
    ) -> Result<()> {
        let mut from = from;
        while from <= text.len() {
            let Some(found) = self.find(context, text, from)? else { return Ok(()) };
            if !visit(&found)? {
                return Ok(());
            }
            from = found.end();
            if found.start() == found.end() {
                from += text[from..].chars().next().map_or(1, char::len_utf8);
            }
        }
        Ok(())
    }
}
