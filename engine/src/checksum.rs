//! CRC-32C over several byte slices, tuned for short records.

/// The maximum total length at which the parts are copied into one buffer. It covers the rows and events of legs.
const JOINED_BYTES_MAX: usize = 192;

/// A buffer that starts at a word boundary.
#[repr(align(8))]
struct AlignedBuffer([u8; JOINED_BYTES_MAX]);

/// Returns the CRC-32C of the concatenated `parts`.
///
/// The `crc32c` crate has a fixed cost per call, and processes the unaligned ends of its input byte by byte. For short
/// parts, that costs more than copying them into an aligned buffer for a single call.
pub(crate) fn of_parts<const N: usize>(parts: [&[u8]; N]) -> u32 {
    if parts.iter().map(|part| part.len()).sum::<usize>() > JOINED_BYTES_MAX {
        return parts.into_iter().fold(0, crc32c::crc32c_append);
    }
    let mut joined = AlignedBuffer([0; JOINED_BYTES_MAX]);
    let mut length = 0;
    for part in parts {
        joined.0[length..][..part.len()].copy_from_slice(part);
        length += part.len();
    }
    crc32c::crc32c(&joined.0[..length])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksum_of_parts_equals_that_of_their_concatenation() {
        assert_eq!(of_parts([b"1234".as_slice(), b"", b"56789"]), 0xe306_9283);
        let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(2 * JOINED_BYTES_MAX).collect();
        for length in 0..=bytes.len() {
            let whole = &bytes[..length];
            for split in 0..=length {
                let (first, second) = whole.split_at(split);
                assert_eq!(of_parts([first, second]), crc32c::crc32c(whole), "{split} of {length}");
            }
        }
    }
}
