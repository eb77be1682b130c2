//! Translates a pattern for the `regex` crate, which quickly finds where a text may match.
//!
//! Features that the crate lacks are approximated so that the translation matches more, never less. A back reference
//! becomes its group's expression, and lookaround is dropped.

use std::fmt::Write as _;
use std::ops::Range;

use super::parse::{Assertion, Ast, Parsed};

/// The maximum length of a translation in bytes.
const BYTES_MAX: usize = 1 << 20;

/// The number of leading characters that the end of a window cannot replace. The crate searches for them as literals.
pub(super) const LEAD_CHARACTERS: usize = 64;

/// A translated pattern. `exact` is set if it is equivalent to the original.
pub(super) struct Translation {
    pub(super) pattern: String,
    pub(super) exact: bool,
    /// The location in `pattern` of each capture group without anchors, for back references.
    groups: Vec<Option<Range<usize>>>,
    anchors: usize,
    /// In a translation for windows, the number of leading characters that are left.
    lead: Option<usize>,
}

/// Translates a pattern. Returns `None` if the result is too large for the crate.
///
/// A `windowed` translation also matches the beginning of a match that the end of the text cuts short.
pub(super) fn translate(parsed: &Parsed, windowed: bool) -> Option<Translation> {
    let lead = if parsed.referenced.contains(&true) { 0 } else { LEAD_CHARACTERS };
    let mut translation = Translation {
        pattern: String::new(),
        exact: true,
        groups: vec![None; parsed.groups + 1],
        anchors: 0,
        lead: windowed.then_some(lead),
    };
    translation.write(&parsed.ast)?;
    Some(translation)
}

impl Translation {
    fn write(&mut self, ast: &Ast) -> Option<()> {
        match ast {
            Ast::Set(set) => self.atom(|pattern| set.syntax(pattern)),
            Ast::Assert(Assertion::TextStart) => self.anchor(r"\A"),
            Ast::Assert(Assertion::TextEnd) => self.anchor(r"\z"),
            Ast::Assert(Assertion::LineStart) => self.anchor("(?m:^)"),
            Ast::Assert(Assertion::LineEnd) => self.anchor("(?m:$)"),
            // The crate's word characters differ from PostgreSQL's, so the automaton checks word boundaries later.
            Ast::Assert(_) | Ast::Look { .. } => self.exact = false,
            Ast::Back(number) => {
                self.exact = false;
                match self.groups[*number].clone() {
                    Some(location) => self.pattern.extend_from_within(location),
                    // The anchors of a group do not apply to a back reference.
                    None => self.pattern.push_str(".*?"),
                }
            }
            Ast::Group(inner, number) => {
                let (start, anchors) = (self.pattern.len(), self.anchors);
                self.pattern.push_str("(?:");
                self.write(inner)?;
                self.pattern.push(')');
                if let Some(number) = number.filter(|_| self.anchors == anchors) {
                    self.groups[number] = Some(start..self.pattern.len());
                }
            }
            Ast::Repeat(inner, quantifier) => {
                self.lead = self.lead.map(|_| 0);
                self.pattern.push_str("(?:");
                self.write(inner)?;
                let _ = write!(self.pattern, "){{{},", quantifier.min);
                if let Some(max) = quantifier.max {
                    let _ = write!(self.pattern, "{max}");
                }
                // Only the start of a match is needed, and the shortest match proves it soonest.
                self.pattern.push_str("}?");
            }
            Ast::Concat(parts) => {
                for part in parts {
                    self.write(part)?;
                }
            }
            Ast::Alternate(branches) => {
                for (place, branch) in branches.iter().enumerate() {
                    self.pattern.push_str(if place == 0 { "(?:" } else { "|" });
                    self.write(branch)?;
                }
                self.pattern.push(')');
            }
        }
        (self.pattern.len() <= BYTES_MAX).then_some(())
    }

    fn anchor(&mut self, syntax: &str) {
        self.anchors += 1;
        self.atom(|pattern| pattern.push_str(syntax));
    }

    /// Writes a character set or an anchor, with the end of the window as an alternative where that applies.
    fn atom(&mut self, write: impl FnOnce(&mut String)) {
        if self.lead == Some(0) {
            self.pattern.push_str("(?:");
            write(&mut self.pattern);
            self.pattern.push_str(r"|\z)");
        } else {
            self.lead = self.lead.map(|lead| lead - 1);
            write(&mut self.pattern);
        }
    }
}
