//! Character sets, such as a literal, `.`, `\w` or `[a-z[:alpha:]]`.

use std::fmt::Write as _;

use crate::text::case;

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

/// Returns a character with its lower-case and upper-case forms. Mappings to several characters are ignored.
fn cases(it: char) -> [char; 3] {
    let lower = case::lower(it).unwrap_or(it);
    let upper = case::upper(it).unwrap_or(it);
    [it, lower, upper]
}

/// Whether two characters are equal but for their case.
pub(super) fn same_letter(a: char, b: char) -> bool {
    let b = cases(b);
    cases(a).iter().any(|it| b.contains(it))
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
    /// Whether matching ignores case.
    pub(super) ignore_case: bool,
}

impl Set {
    /// Creates a set of one character.
    pub(super) fn one(it: char, ignore_case: bool) -> Self {
        Self { ranges: vec![(it, it)], ignore_case, ..Self::default() }
    }

    /// Creates a set from a class, or from its complement if `holds` is false.
    pub(super) fn class(class: Class, holds: bool) -> Self {
        Self { classes: vec![(class, holds)], ..Self::default() }
    }

    /// Creates the set of all characters except the line feed.
    pub(super) fn not_newline() -> Self {
        Self { ranges: vec![('\n', '\n')], negated: true, ..Self::default() }
    }

    /// Sorts the ranges, and merges those that overlap.
    pub(super) fn merge_ranges(&mut self) {
        self.ranges.sort_unstable();
        self.ranges.dedup_by(|next, kept| {
            let overlaps = next.0 <= kept.1;
            if overlaps {
                kept.1 = kept.1.max(next.1);
            }
            overlaps
        });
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

        if self.ignore_case {
            let letters = (bits >> b'A' | bits >> b'a') & ((1 << 26) - 1);
            bits |= letters << b'A' | letters << b'a';
        }
        if self.negated { !bits } else { bits }
    }

    /// Estimates the bytes of the set once the `regex` crate has compiled it. A range that ignores case counts each
    /// character, because the crate looks up the other cases of each.
    pub(super) fn compiled_bytes(&self) -> usize {
        let length = |(low, high): &(char, char)| (*low..=*high).size_hint().0;
        let folded = if self.ignore_case { self.ranges.iter().map(length).sum() } else { 0 };
        let classes = self.classes.iter().map(|(class, _)| class.compiled_bytes());

        // A range beyond ASCII, which a complement always has, needs several sequences of UTF-8 bytes.
        let is_complement = self.negated || self.classes.iter().any(|(_, holds)| !holds);
        let beyond_ascii = self.ranges.iter().filter(|(low, high)| low != high && !high.is_ascii());
        let sequences = 1000 * (usize::from(is_complement) + beyond_ascii.count());
        64 * (1 + self.ranges.len()) + 2 * folded + sequences + classes.sum::<usize>()
    }

    /// Whether the set is written as a single character.
    pub(super) fn is_one(&self) -> bool {
        !self.negated
            && self.classes.is_empty()
            && matches!(self.ranges[..], [(low, high)] if low == high)
    }

    /// Returns the bytes of the set's lists.
    pub(super) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.ranges) + size_of_val(&*self.classes)
    }

    fn plainly_contains(&self, it: char) -> bool {
        let candidate = self.ranges.partition_point(|(_, high)| *high < it);
        self.ranges.get(candidate).is_some_and(|(low, _)| *low <= it)
            || self.classes.iter().any(|(class, holds)| class.contains(it) == *holds)
    }

    /// Whether a character is in the set.
    pub(super) fn contains(&self, it: char) -> bool {
        let found = if self.ignore_case {
            cases(it).iter().any(|it| self.plainly_contains(*it))
        } else {
            self.plainly_contains(it)
        };
        found != self.negated
    }

    /// Appends the set in the `regex` crate's syntax.
    pub(super) fn syntax(&self, out: &mut String) {
        out.push_str(if self.ignore_case { "(?i:[" } else { "[" });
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
        out.push_str(if self.ignore_case { "])" } else { "]" });
    }
}
