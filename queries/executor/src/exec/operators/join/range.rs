//! Evaluates the range keys of a join: the positions of right rows, and the limits that a left row sets on them.
//!
//! An earlier conjunct may guard a key's expression against an error. A failed evaluation is therefore not reported
//! here. It disables the search, and the caller tests the conjuncts in their order.

use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::expression::comparison::Comparison;
use crate::exec::operators::join::buckets::{Limits, RowKeys};
use crate::exec::operators::join::condition::{RangeBound, RangeKey};
use crate::exec::position::{Scale, clamp, distance};

/// The compiled range keys of a search. There may be none.
#[derive(Debug)]
pub(crate) struct Ranges(Vec<Key>);

#[derive(Debug)]
struct Key {
    right: Compiled,
    scale: Scale,
    bounds: Vec<RangeBound<Compiled>>,
    /// Whether positions are complemented, which turns the upper bound of a second key into a lower bound.
    is_reversed: bool,
}

impl Ranges {
    /// Compiles the range keys of a search.
    pub(crate) fn new(builder: &mut Builder<'_>, keys: &[RangeKey]) -> Result<Self> {
        let mut compiled = Vec::with_capacity(keys.len());
        for (number, key) in keys.iter().enumerate() {
            let mut bounds = Vec::with_capacity(key.bounds.len());
            for bound in &key.bounds {
                bounds.push(RangeBound {
                    comparison: bound.comparison,
                    left: builder.expression(&bound.left)?,
                    offset: builder.optional(bound.offset.as_ref())?,
                    subtracts: bound.subtracts,
                    exact: bound.exact,
                    conjunct: bound.conjunct,
                });
            }
            let is_reversed = number > 0 && bounds.iter().all(|it| it.comparison.has_upper_limit());
            let right = builder.expression(&key.right)?;
            compiled.push(Key { right, scale: key.scale, bounds, is_reversed });
        }
        Ok(Self(compiled))
    }

    /// The number of keys.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the positions of a right row, or `None` if a key is null.
    pub(crate) fn positions(&self, right: &[Datum], env: &Env<'_>) -> Result<Option<[i64; 2]>> {
        let mut positions = [0; 2];
        for (key, slot) in self.0.iter().zip(&mut positions) {
            let value = key.right.eval(right, env)?;
            let Some(position) = key.scale.position(&value, &env.eval().settings.time_zone) else {
                return Ok(None);
            };
            *slot = if key.is_reversed { !position } else { position };
        }
        Ok(Some(positions))
    }

    /// Appends the bucket and the positions of a right row to `keys`.
    pub(crate) fn push(&self, bucket: u32, positions: [i64; 2], keys: &mut RowKeys) {
        keys.buckets.push(bucket);
        for (list, position) in keys.positions.iter_mut().zip(positions).take(self.len()) {
            list.push(position);
        }
    }

    /// Returns the limits that a left row sets, or `None` if no right row can match it.
    pub(crate) fn limits(&self, left: &[Datum], env: &Env<'_>) -> Result<Option<Limits>> {
        let mut limits = Limits::NONE;
        for (number, key) in self.0.iter().enumerate() {
            let Some((low, high)) = key.limits(left, env)? else { return Ok(None) };
            match number {
                0 => (limits.low, limits.high) = (low, high),
                _ => limits.floor = if key.is_reversed { !high } else { low },
            }
        }
        Ok(Some(limits))
    }
}

impl Key {
    /// Returns the lowest and the highest position within all bounds, or `None` if there is none.
    fn limits(&self, left: &[Datum], env: &Env<'_>) -> Result<Option<(i64, i64)>> {
        let (mut low, mut high) = (i128::from(i64::MIN), i128::from(i64::MAX));
        for bound in &self.bounds {
            let value = bound.left.eval(left, env)?;
            let Some(position) = self.scale.position(&value, &env.eval().settings.time_zone) else {
                return Ok(None);
            };
            let mut limit = i128::from(position);
            if let Some(offset) = &bound.offset {
                let Some(offset) = distance(&*offset.eval(left, env)?) else { return Ok(None) };
                limit += if bound.subtracts { -offset } else { offset };
            }
            let is_strict = matches!(bound.comparison, Comparison::Less | Comparison::Greater);
            let excluded = i128::from(is_strict && bound.exact);
            if bound.comparison.has_lower_limit() {
                low = low.max(limit + excluded);
            }
            if bound.comparison.has_upper_limit() {
                high = high.min(limit - excluded);
            }
        }
        Ok((low <= high).then(|| (clamp(low), clamp(high))))
    }
}
