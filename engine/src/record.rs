//! The CRC-32C checksum of stored records. It covers the key and the value, so it detects both corruption and a value
//! stored under the wrong key.

use crate::db::StoreError;
use crate::domain::DecodeError;
use crate::planted::{self, Bug};

impl From<DecodeError> for StoreError {
    fn from(error: DecodeError) -> Self {
        Self::Corrupted(error.to_string())
    }
}

/// The size of the checksum at the end of a value.
pub const CHECKSUM_BYTES: usize = 4;

/// Appends the checksum of `key` and `value` to `value`.
pub fn seal(key: &[u8], value: &mut Vec<u8>) {
    seal_from(key, value, 0);
}

/// Like [`seal`], for a value that occupies `bytes[start..]`.
pub fn seal_from(key: &[u8], bytes: &mut Vec<u8>, start: usize) {
    let checksum = checksum(key, &bytes[start..]);
    bytes.extend_from_slice(&checksum.to_be_bytes());
}

/// Verifies the checksum and returns the value without it, or `None` on a mismatch.
pub fn unseal<'v>(key: &[u8], value: &'v [u8]) -> Option<&'v [u8]> {
    let (content, stored) = value.split_last_chunk::<CHECKSUM_BYTES>()?;
    let right = checksum(key, content) == u32::from_be_bytes(*stored);
    (right || planted::has(Bug::ChecksumUnchecked)).then_some(content)
}

/// Like [`unseal`], but a mismatch is a corruption error that names the record as `what`.
pub fn unseal_or_corrupted<'v>(
    what: &str,
    key: &[u8],
    value: &'v [u8],
) -> Result<&'v [u8], StoreError> {
    unseal(key, value).ok_or_else(|| StoreError::Corrupted(format!("{what}: wrong checksum")))
}

fn checksum(key: &[u8], value: &[u8]) -> u32 {
    crate::checksum::of_parts([key, value])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn checksum_detects_a_wrong_key_and_bit_flips(
            key: Vec<u8>, value: Vec<u8>, other: Vec<u8>, at: prop::sample::Index, bit in 0..8,
        ) {
            let mut sealed = value.clone();
            seal(&key, &mut sealed);
            prop_assert_eq!(unseal(&key, &sealed), Some(value.as_slice()));
            if other != key {
                prop_assert_eq!(unseal(&other, &sealed), None);
            }
            let at = at.index(sealed.len());
            sealed[at] ^= 1_u8 << bit;
            prop_assert_eq!(unseal(&key, &sealed), None);
        }
    }
}
