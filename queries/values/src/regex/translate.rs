//! Translates a pattern for the `regex` crate, which quickly finds where a text may match.
//!
//! Features that the crate lacks are approximated so that the translation matches more, never less. A back reference
//! becomes its group's expression, and lookaround is dropped.

use std::fmt::Write as _;

use super::parse::{Assertion, Ast};

/// A translated pattern. `exact` is set if it is equivalent to the original.
pub(super) struct Translation {
    pub(super) pattern: String,
    pub(super) exact: bool,
    /// The translation of each capture group, for back references.
    groups: Vec<String>,
}

/// The maximum length of a translation in bytes. A longer one is rejected as too complex.
const BYTES_MAX: usize = 1 << 20;

/// Translates a pattern that has `groups` capture groups. Returns `None` if the result is too long.
pub(super) fn translate(ast: &Ast, groups: usize) -> Option<Translation> {
    let mut translation = Translation {
        pattern: String::new(),
        exact: true,
        groups: vec![String::new(); groups + 1],
    };
    translation.write(ast)?;
    Some(translation)
}

impl Translation {
    fn write(&mut self, ast: &Ast) -> Option<()> {
        if self.pattern.len() > BYTES_MAX {
            return None;
        }
        match ast {
            Ast::Set(set) => set.syntax(&mut self.pattern),
            Ast::Assert(assertion) => self.pattern.push_str(match assertion {
                Assertion::TextStart => r"\A",
                Assertion::TextEnd => r"\z",
                Assertion::LineStart => "(?m:^)",
                Assertion::LineEnd => "(?m:$)",
                // The crate's word characters differ from PostgreSQL's, so the NFAs check word boundaries later.
                _ => {
                    self.exact = false;
                    ""
                }
            }),
            Ast::Look { .. } => self.exact = false,
            Ast::Back(number) => {
                self.exact = false;
                let group = self.groups.get(*number).cloned().unwrap_or_default();
                let _ = write!(self.pattern, "(?:{group})");
            }
            Ast::Group(inner, number) => {
                let start = self.pattern.len();
                self.pattern.push_str("(?:");
                self.write(inner)?;
                self.pattern.push(')');
                if let Some(group) = number.and_then(|it| self.groups.get_mut(it)) {
                    self.pattern[start..].clone_into(group);
                }
            }
            Ast::Repeat(inner, quantifier) => {
                self.pattern.push_str("(?:");
                self.write(inner)?;
                let _ = write!(self.pattern, "){{{},", quantifier.min);
                if let Some(max) = quantifier.max {
                    let _ = write!(self.pattern, "{max}");
                }
                self.pattern.push('}');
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
        Some(())
    }
}
