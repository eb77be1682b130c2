//! PostgreSQL's string hash functions `hashtext` and `hashtextextended`, often used to derive advisory lock keys.
//!
//! The hash is Bob Jenkins's lookup3 (2006, public domain) on little-endian words. PostgreSQL's results differ from
//! lookup3's in the initial value, the seed and the last block. Clients store hashes, so none may ever change.

use super::define::{cheap, f};
use super::{Arguments, FunctionTable, ScalarFunction};
use crate::Datum;
use crate::PgType::*;

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(400, "hashtext", &[Text], Int4, |_, a| {
        Ok(Datum::Int4(hash(a.text(0)?.as_bytes(), 0).1.cast_signed()))
    }),
    f(448, "hashtextextended", &[Text, Int8], Int8, |_, a| {
        let (high, low) = hash(a.text(0)?.as_bytes(), a.int8(1)?.cast_unsigned());
        Ok(Datum::Int8((u64::from(high) << 32 | u64::from(low)).cast_signed()))
    }),
]);

/// Each word of the state starts as this value plus the length of the input in bytes.
const INITIAL: u32 = 0x9e73_5650;

/// The rotations in the rounds of lookup3's `mix`.
const MIX_ROTATIONS: [u32; 6] = [4, 6, 8, 16, 19, 4];

/// The rotations in the rounds of lookup3's `final`.
const FINAL_ROTATIONS: [u32; 7] = [14, 11, 25, 16, 4, 14, 24];

/// Returns the high and low halves of the seeded 64-bit hash.
///
/// A seed other than zero acts as an extra first block, whose words are its high half, its low half and zero. Every
/// full block of 12 bytes is mixed, even at the end of the input. The remaining 0 to 11 bytes form the last block, in
/// which the third word is shifted up by one byte.
fn hash(bytes: &[u8], seed: u64) -> (u32, u32) {
    let [_, length] = halves(u64::try_from(bytes.len()).unwrap_or(u64::MAX));
    let mut state = [INITIAL.wrapping_add(length); 3];
    if seed != 0 {
        let [high, low] = halves(seed);
        state = mix(add(state, [high, low, 0]));
    }

    let (blocks, rest) = bytes.as_chunks::<12>();
    for block in blocks {
        state = mix(add(state, words(block)));
    }

    let mut padded = [0; 12];
    padded[..rest.len()].copy_from_slice(rest);
    let [first, second, third] = words(&padded);
    finish(add(state, [first, second, third << 8]))
}

/// Returns the high and low halves of a number.
fn halves(value: u64) -> [u32; 2] {
    let [high @ .., _, _, _, _] = value.to_be_bytes();
    let [_, _, _, _, low @ ..] = value.to_be_bytes();
    [high, low].map(u32::from_be_bytes)
}

fn words(block: &[u8; 12]) -> [u32; 3] {
    let (words, _) = block.as_chunks::<4>();
    [words[0], words[1], words[2]].map(u32::from_le_bytes)
}

fn add(state: [u32; 3], block: [u32; 3]) -> [u32; 3] {
    std::array::from_fn(|at| state[at].wrapping_add(block[at]))
}

/// Scrambles the state between blocks. The words change roles after each round, and are back in order after six.
fn mix(state: [u32; 3]) -> [u32; 3] {
    MIX_ROTATIONS.into_iter().fold(state, |[target, next, source], rotation| {
        let changed = target.wrapping_sub(source) ^ source.rotate_left(rotation);
        [next, source.wrapping_add(next), changed]
    })
}

/// Scrambles the state after the last block. Each round changes one word by its predecessor, starting with the third.
/// The last two words to change are the hash.
fn finish([first, second, third]: [u32; 3]) -> (u32, u32) {
    let round = |[target, next, source]: [u32; 3], rotation| {
        [next, source, (target ^ source).wrapping_sub(source.rotate_left(rotation))]
    };
    let [_, high, low] = FINAL_ROTATIONS.into_iter().fold([third, first, second], round);
    (high, low)
}
