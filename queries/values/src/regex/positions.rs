//! Sets of byte offsets in a text, stored as sparse bitmaps.

use super::limits::Memory;
use crate::error::Result;

/// The members of a set among 64 consecutive offsets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Block {
    /// The first of the 64 offsets.
    pub(super) base: usize,
    pub(super) bits: u64,
}

impl Block {
    /// Returns the block whose only member is `position`.
    pub(super) fn of(position: usize) -> Self {
        Self { base: position & !63, bits: 1 << (position & 63) }
    }

    /// Returns the least or the greatest member. The block must have one.
    fn extreme(self, least: bool) -> usize {
        let bit = if least { self.bits.trailing_zeros() } else { self.bits.ilog2() };
        self.base + usize::try_from(bit).unwrap_or(0)
    }

    /// Removes and returns the least or the greatest member.
    pub(super) fn take(&mut self, least: bool) -> Option<usize> {
        let position = (self.bits != 0).then(|| self.extreme(least))?;
        self.bits ^= 1 << (position & 63);
        Some(position)
    }
}

/// A set of offsets, which are inserted in either ascending or descending order.
#[derive(Clone, Debug, Default)]
pub(super) struct Positions {
    /// The blocks that have members, in the order of insertion.
    pub(super) blocks: Vec<Block>,
}

impl Positions {
    pub(super) fn insert(&mut self, position: usize, memory: &mut Memory<'_>) -> Result<()> {
        let block = Block::of(position);
        match self.blocks.last_mut() {
            Some(last) if last.base == block.base => last.bits |= block.bits,
            _ => memory.push(&mut self.blocks, block)?,
        }
        Ok(())
    }

    /// Returns a reader of the members from `from` onward. They must have been inserted in descending order.
    pub(super) fn ascending(&self, from: usize) -> Ascending<'_> {
        Ascending(&self.blocks[..self.blocks.partition_point(|block| block.base + 64 > from)])
    }

    /// Returns the greatest member. The members must have been inserted in descending order.
    pub(super) fn greatest(&self) -> Option<usize> {
        self.blocks.first().map(|block| block.extreme(false))
    }

    /// Returns the member of a set that has exactly one.
    pub(super) fn only(&self) -> Option<usize> {
        match self.blocks[..] {
            [block] if block.bits.is_power_of_two() => Some(block.extreme(true)),
            _ => None,
        }
    }
}

/// Tests ascending offsets for membership, each in constant time on average.
pub(super) struct Ascending<'a>(&'a [Block]);

impl Ascending<'_> {
    pub(super) fn contains(&mut self, position: usize) -> bool {
        while let [rest @ .., block] = self.0 {
            if position < block.base + 64 {
                return position >= block.base && block.bits >> (position & 63) & 1 == 1;
            }
            self.0 = rest;
        }
        false
    }
}
