//! Formats counts, and condenses an outcome into a checksum.

use std::hash::{DefaultHasher, Hasher as _};

use rotabase_queries::types::wording;
pub(crate) use rotabase_queries::types::wording::grouped;

/// Like [`wording::counted`], for `aircraft` and the nouns with a regular plural.
pub(crate) fn counted(number: impl std::fmt::Display, one: &str) -> String {
    let end = if one == "aircraft" { "" } else { "s" };
    wording::counted(number, one, &format!("{one}{end}"))
}

/// Returns a checksum of the value's debug text.
pub(crate) fn checksum(value: &impl std::fmt::Debug) -> String {
    format!("{:016x}", hash(value))
}

fn hash(value: &impl std::fmt::Debug) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(format!("{value:?}").as_bytes());
    hasher.finish()
}

/// A checksum of several values that does not depend on their order.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Digest(u64);

impl Digest {
    pub(crate) fn add(&mut self, value: &impl std::fmt::Debug) {
        self.0 = self.0.wrapping_add(hash(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_have_thousands_separators_and_plurals() {
        for (number, text) in
            [(0_u64, "0 legs"), (1, "1 leg"), (999, "999 legs"), (1_500_568, "1,500,568 legs")]
        {
            assert_eq!(counted(number, "leg"), text);
        }
    }
}
