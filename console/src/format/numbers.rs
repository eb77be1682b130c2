//! Formats counts, and condenses an outcome into a checksum.

/// An unsigned number of things.
pub(crate) trait Count: Copy + PartialEq + From<u8> + ToString {}

impl Count for u64 {}
impl Count for usize {}

/// Formats a number with thousands separators, as in `1,500,568`.
pub(crate) fn grouped(number: impl Count) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a count with its noun, as in `1 leg` or `2 legs`.
pub(crate) fn counted(number: impl Count, one: &str) -> String {
    let end = if number == 1.into() || one == "aircraft" { "" } else { "s" };
    format!("{} {one}{end}", grouped(number))
}

/// Returns a checksum of the value's debug text.
pub(crate) fn checksum(value: &impl std::fmt::Debug) -> String {
    format!("{:08x}", crc32c::crc32c(format!("{value:?}").as_bytes()))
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
