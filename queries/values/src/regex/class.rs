//! Character sets, such as a literal, `.`, `\w` or `[a-z[:alpha:]]`.
//!
//! To ignore case, a set gets the other cases of its characters when it is parsed. The text is compared as it is, so the
//! `regex` crate and the automaton see the same set. As in PostgreSQL, `ſ` then matches `S`, but `s` does not match `ſ`.

use std::fmt::Write as _;

use crate::context::Meter;
use crate::error::Result;
use crate::text::case;

/// No later character has another case.
pub(super) const LAST_CASED: char = '\u{1ffff}';

/// A named character class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Alpha,
    Digit,
    Alnum,
    Upper,
    Lower,
    Space,
    Punct,
    Blank,
    Cntrl,
    Xdigit,
    Graph,
    Print,
    Word,
    Ascii,
}

impl Class {
    /// Looks up a class by the name used in `[:alpha:]`.
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "alpha" => Self::Alpha,
            "digit" => Self::Digit,
            "alnum" => Self::Alnum,
            "upper" => Self::Upper,
            "lower" => Self::Lower,
            "space" => Self::Space,
            "punct" => Self::Punct,
            "blank" => Self::Blank,
            "cntrl" => Self::Cntrl,
            "xdigit" => Self::Xdigit,
            "graph" => Self::Graph,
            "print" => Self::Print,
            "word" => Self::Word,
            "ascii" => Self::Ascii,
            _ => return None,
        })
    }

    fn contains(self, it: char) -> bool {
        match self {
            Self::Alpha => it.is_alphabetic(),
            Self::Digit => it.is_ascii_digit(),
            Self::Alnum => it.is_alphanumeric(),
            Self::Upper => it.is_uppercase(),
            Self::Lower => it.is_lowercase(),
            Self::Space => it.is_whitespace(),
            Self::Punct => {
                it.is_ascii_punctuation()
                    || !it.is_ascii()
                        && !it.is_alphanumeric()
                        && !it.is_whitespace()
                        && !it.is_control()
            }
            Self::Blank => it == ' ' || it == '\t',
            Self::Cntrl => it.is_control(),
            Self::Xdigit => it.is_ascii_hexdigit(),
            Self::Graph => !it.is_whitespace() && !it.is_control(),
            Self::Print => it == ' ' || !it.is_whitespace() && !it.is_control(),
            Self::Word => is_word(it),
            Self::Ascii => it.is_ascii(),
        }
    }

    /// Estimates the bytes of the class once the `regex` crate has compiled it.
    fn compiled_bytes(self) -> usize {
        match self {
            Self::Alpha | Self::Alnum | Self::Word | Self::Punct => 56_000,
            Self::Upper | Self::Lower => 30_000,
            Self::Space | Self::Cntrl | Self::Graph | Self::Print => 2_000,
            Self::Digit | Self::Blank | Self::Xdigit | Self::Ascii => 64,
        }
    }

    /// Returns the class in the `regex` crate's syntax, for use inside brackets.
    fn syntax(self) -> &'static str {
        match self {
            Self::Alpha => r"\p{Alphabetic}",
            Self::Digit => "0-9",
            Self::Alnum => r"\p{Alphabetic}\p{N}",
            Self::Upper => r"\p{Uppercase}",
            Self::Lower => r"\p{Lowercase}",
            Self::Space => r"\s",
            Self::Punct => r"[[:punct:]][^\x00-\x7f\p{Alphabetic}\p{N}\s\p{Cc}]",
            Self::Blank => r"\x20\t",
            Self::Cntrl => r"\p{Cc}",
            Self::Xdigit => "0-9a-fA-F",
            Self::Graph => r"[^\s\p{Cc}]",
            Self::Print => r"\x20[^\s\p{Cc}]",
            Self::Word => r"\p{Alphabetic}\p{N}_",
            Self::Ascii => r"\x00-\x7f",
        }
    }
}

/// Whether a character is a word character: a letter, digit or underscore.
pub(super) fn is_word(it: char) -> bool {
    it == '_' || it.is_alphanumeric()
}

/// Returns the lower-case and upper-case forms that differ from a character. Mappings to several characters are ignored.
pub(super) fn other_cases(it: char) -> impl Iterator<Item = char> {
    [case::lower(it), case::upper(it)].into_iter().flatten().filter(move |other| *other != it)
}

/// Whether two characters have the same lower-case form.
pub(super) fn same_letter(a: char, b: char) -> bool {
    case::lower(a).unwrap_or(a) == case::lower(b).unwrap_or(b)
}

/// A set of characters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Set {
    /// Inclusive character ranges. They are sorted and disjoint after [`Self::merge_ranges`].
    pub(super) ranges: Vec<(char, char)>,
    /// Named classes. `false` selects a class's complement.
    pub(super) classes: Vec<(Class, bool)>,
    /// Whether the whole set is complemented.
    pub(super) negated: bool,
    /// Whether the set is written as a single character.
    pub(super) is_one: bool,
}

impl Set {
    /// Creates a set of one character.
    pub(super) fn one(it: char, ignore_case: bool) -> Self {
        let mut set = Self { ranges: vec![(it, it)], is_one: true, ..Self::default() };
        if ignore_case {
            set.ranges.extend(other_cases(it).map(|other| (other, other)));
            set.merge_ranges();
        }
        set
    }

    /// Creates a set from a class, or from its complement if `holds` is false.
    pub(super) fn class(class: Class, holds: bool) -> Self {
        Self { classes: vec![(class, holds)], ..Self::default() }
    }

    /// Creates the set of all characters except the line feed.
    pub(super) fn not_newline() -> Self {
        Self { ranges: vec![('\n', '\n')], negated: true, ..Self::default() }
    }

    /// Sorts the ranges, and merges those that overlap or touch.
    pub(super) fn merge_ranges(&mut self) {
        self.ranges.sort_unstable();
        self.ranges.dedup_by(|next, kept| {
            let joins = u32::from(next.0) <= u32::from(kept.1) + 1;
            if joins {
                kept.1 = kept.1.max(next.1);
            }
            joins
        });
    }

    /// Makes a set with merged ranges ignore case.
    pub(super) fn add_other_cases(&mut self, meter: &mut Meter<'_>) -> Result<()> {
        let mut added = Vec::new();
        for (low, high) in &self.ranges {
            for it in *low..=LAST_CASED.min(*high) {
                meter.step()?;
                // This test is much faster than the mappings, and rules out most of a wide range.
                if it.is_alphabetic() {
                    added.extend(other_cases(it).filter(|other| !(low..=high).contains(&other)));
                }
            }
        }
        self.ranges.extend(added.into_iter().map(|it| (it, it)));
        self.merge_ranges();

        for (class, _) in &mut self.classes {
            if matches!(class, Class::Upper | Class::Lower) {
                *class = Class::Alpha;
            }
        }
        Ok(())
    }

    /// Returns the members among the ASCII characters, as one bit for each code.
    pub(super) fn ascii(&self) -> u128 {
        let mut bits = 0_u128;
        for (low, high) in self.ranges.iter().take_while(|(low, _)| low.is_ascii()) {
            let (low, high) = (u32::from(*low), u32::from(*high).min(127));
            bits |= (u128::MAX << low) & (u128::MAX >> (127 - high));
        }
        for (class, holds) in &self.classes {
            let members = (0..128_u8).filter(|code| class.contains(char::from(*code)) == *holds);
            bits = members.fold(bits, |bits, code| bits | 1 << code);
        }
        if self.negated { !bits } else { bits }
    }

    /// Estimates the bytes of the set once the `regex` crate has compiled it.
    pub(super) fn compiled_bytes(&self) -> usize {
        let classes = self.classes.iter().map(|(class, _)| class.compiled_bytes());

        // A range beyond ASCII, which a complement always has, needs several sequences of UTF-8 bytes.
        let is_complement = self.negated || self.classes.iter().any(|(_, holds)| !holds);
        let beyond_ascii = self.ranges.iter().filter(|(low, high)| low != high && !high.is_ascii());
        let sequences = 1000 * (usize::from(is_complement) + beyond_ascii.count());
        64 * (1 + self.ranges.len()) + sequences + classes.sum::<usize>()
    }

    /// Returns the bytes of the set's lists.
    pub(super) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.ranges) + size_of_val(&*self.classes)
    }

    /// Whether a character is in the set.
    pub(super) fn contains(&self, it: char) -> bool {
        let candidate = self.ranges.partition_point(|(_, high)| *high < it);
        let found = self.ranges.get(candidate).is_some_and(|(low, _)| *low <= it)
            || self.classes.iter().any(|(class, holds)| class.contains(it) == *holds);
        found != self.negated
    }

    /// Appends the set in the `regex` crate's syntax.
    pub(super) fn syntax(&self, out: &mut String) {
        out.push('[');
        if self.negated {
            out.push('^');
        }
        for (low, high) in &self.ranges {
            // Hexadecimal escapes avoid having to quote special characters.
            let _ = write!(out, "\\x{{{:x}}}-\\x{{{:x}}}", u32::from(*low), u32::from(*high));
        }
        for (class, holds) in &self.classes {
            let (open, close) = if *holds { ("[", "]") } else { ("[^", "]") };
            let _ = write!(out, "{open}{}{close}", class.syntax());
        }
        if self.ranges.is_empty() && self.classes.is_empty() {
            // An empty intersection, which matches nothing.
            out.push_str(r"\x00&&\x01");
        }
        out.push(']');
    }
}
