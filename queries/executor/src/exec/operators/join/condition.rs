//! Analyses a join condition: finds the equalities to hash, the comparisons to search by, and the remaining conjuncts.
//!
//! The same analysis serves correlated predicates. The outer rows then take the part of the left side.

use rotabase_values::{Datum, PgType};

use crate::exec::expression::comparable;
use crate::exec::expression::comparison::{
    Comparison, comparison, datetime_comparison, is_hashable_equality,
};
use crate::exec::position::Scale;
use crate::plan::equality::same;
use crate::plan::{Call, Expr, references, size, walk};

/// The maximum number of `OR` operands that each get their own index.
const ALTERNATIVES_MAX: usize = 8;

/// The maximum number of bounds on one range key.
const BOUNDS_MAX: usize = 8;

/// A join condition, split by how the executor evaluates each part.
#[derive(Debug)]
pub(crate) struct JoinCondition {
    /// The searches that find the candidates for a left row. There is one for each operand of an indexed `OR`, and
    /// otherwise exactly one, which may be empty.
    pub(crate) searches: Vec<Search>,
    /// The conjuncts over the concatenated row, in their original order, without the equalities of a single search.
    pub(crate) conjuncts: Vec<(Expr, Role)>,
}

/// The part that a conjunct plays in finding candidates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// It is only tested on each candidate.
    Filter,
    /// It is a bound of a range key. If `exact` is false, the search may return rows that fail it.
    Range { exact: bool },
    /// It is an `OR` with one search for each operand.
    Alternatives,
}

/// The keys by which right rows are found.
#[derive(Debug, Default)]
pub(crate) struct Search {
    /// The equality keys over the left row.
    pub(crate) left_keys: Vec<Expr>,
    /// The equality keys over the right row. Each must equal the left key at the same position.
    pub(crate) right_keys: Vec<Expr>,
    /// At most two range keys. Rows with equal keys are sorted by the first. The second has exactly one bound, which is
    /// not an equality.
    pub(crate) ranges: Vec<RangeKey>,
}

/// An expression over the right row that expressions over the left row bound.
#[derive(Debug)]
pub(crate) struct RangeKey {
    pub(crate) right: Expr,
    pub(crate) scale: Scale,
    pub(crate) bounds: Vec<RangeBound>,
}

/// The condition `right comparison left + offset`, or `right comparison left - offset` if `subtracts` is set.
#[derive(Debug)]
pub(crate) struct RangeBound<Value = Expr> {
    pub(crate) comparison: Comparison,
    pub(crate) left: Value,
    pub(crate) offset: Option<Value>,
    pub(crate) subtracts: bool,
    /// Whether the positions on the key's scale decide the conjunct.
    pub(crate) exact: bool,
    /// The position of the conjunct in its list.
    pub(super) conjunct: usize,
}

/// Defines which expressions belong to which side.
#[derive(Clone, Copy, Debug)]
enum Sides {
    /// The columns below this number belong to the left side.
    Join(usize),
    /// All columns belong to the right side, and the outer rows form the left side.
    Correlation,
}

impl JoinCondition {
    /// Splits the condition of a join. The first `left_width` columns belong to the left side.
    pub(crate) fn split(on: Option<&Expr>, left_width: usize) -> Self {
        Sides::Join(left_width).split(on.cloned().map_or_default(walk::conjuncts))
    }

    /// Splits predicates that compare a row with outer rows. The left row of the result has no columns.
    pub(crate) fn correlated(conjuncts: Vec<Expr>) -> Self {
        Sides::Correlation.split(conjuncts)
    }

    /// Returns the search, unless the condition has several.
    pub(crate) fn single(&self) -> Option<&Search> {
        if let [search] = &*self.searches { Some(search) } else { None }
    }

    /// Returns the conjunction of the conjuncts whose role satisfies `wanted`.
    pub(crate) fn conjunction(&self, wanted: impl Fn(Role) -> bool) -> Option<Expr> {
        let conjuncts = self.conjuncts.iter().filter(|(_, role)| wanted(*role));
        walk::conjunction(conjuncts.map(|(conjunct, _)| conjunct.clone()).collect())
    }
}

impl Search {
    /// Whether the search returns all rows.
    pub(crate) fn is_empty(&self) -> bool {
        self.left_keys.is_empty() && self.ranges.is_empty()
    }
}

impl RangeKey {
    /// Whether the key has a lower bound, and whether it has an upper bound.
    fn ends(&self) -> [bool; 2] {
        [Comparison::has_lower_limit, Comparison::has_upper_limit]
            .map(|has_limit| self.bounds.iter().any(|bound| has_limit(bound.comparison)))
    }

    fn is_closed(&self) -> bool {
        self.ends() == [true; 2]
    }

    /// Sorts the keys that probably exclude most rows first. Open bounds on times tend to form a window together,
    /// whereas one on an id or a text only removes mirrored pairs. The other fields break ties.
    fn rank(&self) -> impl Ord + use<> {
        let scale = match self.scale {
            Scale::Utc | Scale::Local => 0,
            Scale::Exact => 1,
            Scale::Approximate => 2,
        };
        let columns = references::columns(&self.right);
        (!self.is_closed(), scale, columns, size::of_expression(&self.right), self.ends())
    }
}

impl Sides {
    fn split(self, conjuncts: Vec<Expr>) -> JoinCondition {
        let (search, mut conjuncts) = self.search(conjuncts);
        if search.left_keys.is_empty() && !search.ranges.first().is_some_and(RangeKey::is_closed) {
            let mut candidates = conjuncts.iter().enumerate();
            let found = candidates.find_map(|(at, (it, _))| Some((at, self.alternatives(it)?)));
            if let Some((found, searches)) = found {
                for (at, (_, role)) in conjuncts.iter_mut().enumerate() {
                    *role = if at == found { Role::Alternatives } else { Role::Filter };
                }
                return JoinCondition { searches, conjuncts };
            }
        }
        JoinCondition { searches: vec![search], conjuncts }
    }

    /// Returns the search for a conjunction, and the conjuncts other than its equalities.
    fn search(self, conjuncts: Vec<Expr>) -> (Search, Vec<(Expr, Role)>) {
        let (mut search, mut rest) = (Search::default(), Vec::new());
        for conjunct in conjuncts {
            match self.equality(&conjunct) {
                Some((left, right)) => {
                    search.left_keys.push(comparable(left).into_owned());
                    search.right_keys.push(comparable(&self.of_right_row(right)).into_owned());
                    // The equality of records must still check the types of their fields.
                    if matches!(&conjunct, Expr::Call(it) if comparison(it.function).is_none())
                        && may_repeat(&conjunct)
                    {
                        rest.push((conjunct, Role::Filter));
                    }
                }
                // Null keys find no candidates, whereas a filter would be tested on every pair.
                None if conjunct.is_never_true() => {
                    search.left_keys.push(Expr::Literal(Datum::Null, PgType::Bool));
                    search.right_keys.push(Expr::Literal(Datum::Null, PgType::Bool));
                }
                None => rest.push((conjunct, Role::Filter)),
            }
        }
        search.ranges = self.ranges(&rest);
        for bound in search.ranges.iter().flat_map(|key| &key.bounds) {
            rest[bound.conjunct].1 = Role::Range { exact: bound.exact };
        }
        (search, rest)
    }

    /// Returns one search for each operand of an `OR` or item of an `IN` list, if each has a key.
    fn alternatives(self, conjunct: &Expr) -> Option<Vec<Search>> {
        let searches: Vec<Search> = match conjunct {
            Expr::Or(operands) if operands.len() <= ALTERNATIVES_MAX && may_repeat(conjunct) => {
                operands.iter().map(|it| self.search(walk::conjuncts(it.clone())).0).collect()
            }
            Expr::InList { input, items, negated: false }
                if items.len() <= ALTERNATIVES_MAX && may_repeat(conjunct) =>
            {
                let search = |item: &Expr| {
                    let (left, right, _) = self.oriented(input, item)?;
                    Some(Search {
                        left_keys: vec![comparable(left).into_owned()],
                        right_keys: vec![comparable(&self.of_right_row(right)).into_owned()],
                        ranges: Vec::new(),
                    })
                };
                items.iter().map(search).collect::<Option<_>>()?
            }
            _ => return None,
        };
        (searches.len() > 1 && !searches.iter().any(Search::is_empty)).then_some(searches)
    }

    /// Returns the left and right operands if `conjunct` is a hashable equality between the sides.
    fn equality(self, conjunct: &Expr) -> Option<(&Expr, &Expr)> {
        let Expr::Call(Call { function, arguments, .. }) = conjunct else { return None };
        let [first, second] = &**arguments else { return None };
        if !is_hashable_equality(function) {
            return None;
        }
        self.oriented(first, second).map(|(left, right, _)| (left, right))
    }

    /// Chooses the range keys by their [rank](RangeKey::rank), regardless of the order of the conjuncts.
    fn ranges(self, conjuncts: &[(Expr, Role)]) -> Vec<RangeKey> {
        let mut keys: Vec<RangeKey> = Vec::new();
        for (number, (conjunct, _)) in conjuncts.iter().enumerate() {
            let Some(mut key) = self.range(conjunct, number) else { continue };
            let is_same = |it: &RangeKey| it.scale == key.scale && same(&it.right, &key.right);
            match keys.iter().position(is_same) {
                Some(at) if keys[at].bounds.len() < BOUNDS_MAX => {
                    keys[at].bounds.append(&mut key.bounds);
                }
                None if keys.len() < BOUNDS_MAX => keys.push(key),
                _ => {}
            }
        }
        keys.sort_by_cached_key(RangeKey::rank);
        // Two open keys enclose a window only if they are bounded at opposite ends.
        if let [first, others @ ..] = &mut *keys {
            others.sort_by_key(|key| !first.is_closed() && key.ends() == first.ends());
        }
        keys.truncate(2);
        if let Some(second) = keys.get_mut(1) {
            second.bounds.retain(|bound| bound.comparison != Comparison::Equal);
            second.bounds.sort_by_key(|bound| bound.comparison.has_upper_limit());
            second.bounds.truncate(1);
        }
        keys.retain(|key| !key.bounds.is_empty());
        keys
    }

    /// Returns a key with one bound if `conjunct` compares the sides, or compares their difference with a value.
    fn range(self, conjunct: &Expr, number: usize) -> Option<RangeKey> {
        let Expr::Call(Call { function, arguments, .. }) = conjunct else { return None };
        let [first, second] = &**arguments else { return None };
        let operator = comparison(function).or_else(|| datetime_comparison(function))?;
        if operator == Comparison::NotEqual || !may_repeat(conjunct) {
            return None;
        }
        let (operands, offset, operator) = match self.oriented(first, second) {
            Some(operands) => (operands, None, operator),
            None => match self.difference(first, second) {
                Some(operands) => (operands, Some(second.clone()), operator),
                None => (self.difference(second, first)?, Some(first.clone()), operator.commuted()),
            },
        };
        let (left, right, left_is_first) = operands;
        let scale = Scale::of(left.ty(), right.ty())?;
        let bound = RangeBound {
            comparison: if left_is_first { operator.commuted() } else { operator },
            left: left.clone(),
            // A difference must still be computed, because it can overflow.
            exact: scale.is_exact() && offset.is_none(),
            offset,
            subtracts: left_is_first,
            conjunct: number,
        };
        Some(RangeKey { right: self.of_right_row(right), scale, bounds: vec![bound] })
    }

    /// Returns the operands of `expr` like [`Sides::oriented`], if it subtracts one side from the other without
    /// rounding, and `limit` does not depend on the right row.
    fn difference<'e>(self, expr: &'e Expr, limit: &Expr) -> Option<(&'e Expr, &'e Expr, bool)> {
        let Expr::Call(Call { function, arguments, .. }) = expr else { return None };
        let [first, second] = &**arguments else { return None };
        let limit_fits = match function.name {
            "timestamptz_mi" | "timestamp_mi" => limit.ty() == PgType::Interval,
            "date_mi" | "int4mi" | "int8mi" => matches!(limit.ty(), PgType::Int4 | PgType::Int8),
            _ => false,
        };
        if !limit_fits || (references::uses_row(limit) && !self.is_left(limit)) {
            return None;
        }
        self.oriented(first, second)
    }

    /// If one of two non-volatile expressions belongs to each side, returns the left one, the right one, and whether
    /// `first` is the left one.
    fn oriented<'e>(self, first: &'e Expr, second: &'e Expr) -> Option<(&'e Expr, &'e Expr, bool)> {
        let oriented = if self.is_left(first) && self.is_right(second) {
            (first, second, true)
        } else if self.is_left(second) && self.is_right(first) {
            (second, first, false)
        } else {
            return None;
        };
        (references::is_repeatable(first) && references::is_repeatable(second)).then_some(oriented)
    }

    fn is_left(self, expr: &Expr) -> bool {
        match self {
            Self::Join(width) => references::columns(expr).last().is_some_and(|it| *it < width),
            Self::Correlation => !references::uses_row(expr),
        }
    }

    fn is_right(self, expr: &Expr) -> bool {
        match self {
            Self::Join(width) => references::columns(expr).first().is_some_and(|it| *it >= width),
            Self::Correlation => references::uses_row(expr) && !references::is_correlated(expr),
        }
    }

    /// Renumbers an expression of the right side to refer to the right row alone.
    fn of_right_row(self, expr: &Expr) -> Expr {
        let mut expr = expr.clone();
        if let Self::Join(width) = self {
            references::renumber(&mut expr, &|column| column - width);
        }
        expr
    }
}

/// Whether a predicate may be compiled and evaluated twice. With nested subqueries, the work would double at each
/// level.
pub(crate) fn may_repeat(predicate: &Expr) -> bool {
    references::is_shallow(predicate) && references::is_repeatable(predicate)
}
