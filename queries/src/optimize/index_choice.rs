//! Matches the predicates of a scan against a relation's indexes and picks the best access path.

use super::copying::may_repeat_in_key;
use crate::budget::PlanningBudget;
use crate::exec::expression::comparison::{Comparison, comparison};
use crate::plan::{Expr, ScanAccess, references};
use crate::relation::{Index, RelationSchema};
use crate::types::{Datum, PgType};

/// An access path with its residual predicates.
pub(super) struct Choice {
    pub(super) access: ScanAccess,
    /// The predicates that the access path does not enforce.
    pub(super) rest: Vec<Expr>,
}

/// An indexable constraint on one column: a comparison with a value, or membership in an array.
enum Constraint {
    Compared(Comparison, Expr),
    AnyOf(Expr),
}

/// Returns the best index access for `conditions`, whose column references are positions in `read`. Returns `None` if
/// no index applies.
pub(super) fn choose(
    schema: &RelationSchema,
    read: &[usize],
    conditions: &[Expr],
    budget: &PlanningBudget,
) -> Option<Choice> {
    let mut constraints: Vec<Option<(usize, Constraint)>> =
        conditions.iter().map(|condition| column_constraint(condition, schema, read)).collect();
    // Append the key lists implied by `OR`s. They are numbered after the conditions, so using one leaves its `OR` in
    // the residual filter.
    constraints.extend(conditions.iter().map(|condition| {
        one_of_keys(condition, schema, read).filter(|_| may_repeat_in_key(condition, budget))
    }));
    let candidates = schema
        .indexes
        .iter()
        .enumerate()
        .filter_map(|(place, index)| candidate(place, index, schema, &constraints));
    let (_, access, used) = candidates.max_by_key(|(score, ..)| *score)?;
    let rest = conditions.iter().enumerate().filter(|(place, _)| !used.contains(place));
    Some(Choice { access, rest: rest.map(|(_, condition)| condition.clone()).collect() })
}

/// Returns a range scan of one specific index, if `conditions` bound its first column.
pub(super) fn range(
    schema: &RelationSchema,
    read: &[usize],
    conditions: &[Expr],
    index: usize,
) -> Option<Choice> {
    let constraints: Vec<Option<(usize, Constraint)>> =
        conditions.iter().map(|condition| column_constraint(condition, schema, read)).collect();
    let (_, access, used) = candidate(index, schema.indexes.get(index)?, schema, &constraints)?;
    if !is_range(&access) {
        return None;
    }
    let rest = conditions.iter().enumerate().filter(|(place, _)| !used.contains(place));
    Some(Choice { access, rest: rest.map(|(_, condition)| condition.clone()).collect() })
}

/// Returns whether an access scans an index without an equality prefix, which may cover most of the table.
pub(super) fn is_range(access: &ScanAccess) -> bool {
    matches!(access, ScanAccess::Index { prefix, .. } if prefix.is_empty())
}

/// The rank of an access path, where higher is better. The fields are compared in order:
///
/// 1. The class: 4 for a complete unique key, 3 for an equality prefix, 2 for a key list and 1 for a plain range.
/// 2. Two points for each column of the equality prefix, plus one for each bound.
/// 3. The position of the index, with earlier indexes preferred.
type Score = (u8, usize, std::cmp::Reverse<usize>);

/// An access path with its score and the numbers of the predicates that it enforces.
type Candidate = (Score, ScanAccess, Vec<usize>);

/// Builds the best access path through one index, if the constraints allow any.
fn candidate(
    place: usize,
    index: &Index,
    schema: &RelationSchema,
    constraints: &[Option<(usize, Constraint)>],
) -> Option<Candidate> {
    let mut used = Vec::new();
    let mut prefix = Vec::new();
    for column in &index.columns {
        let equal = constraints.iter().enumerate().find_map(|(number, it)| match it {
            Some((of, Constraint::Compared(Comparison::Equal, value))) if of == column => {
                Some((number, value))
            }
            _ => None,
        });
        let Some((number, value)) = equal else { break };
        used.push(number);
        prefix.push(value.clone());
    }
    let order = std::cmp::Reverse(place);
    if !(index.ordered || prefix.is_empty() || prefix.len() == index.columns.len()) {
        return None;
    }
    if prefix.is_empty()
        && let Some((bounds, access, used)) = among_keys(place, index, schema, constraints)
    {
        return Some(((2, bounds, order), access, used));
    }
    let [lower, upper] = bounds(index, prefix.len(), constraints, &mut used);
    let decided = prefix.len() + usize::from(lower.is_some() || upper.is_some());
    if used.is_empty() || !holds_all_rows(index, schema, decided) {
        return None;
    }
    let whole = index.unique && prefix.len() == index.columns.len();
    let class = if whole {
        4
    } else if prefix.is_empty() {
        1
    } else {
        3
    };
    let score = (
        class,
        prefix.len() * 2 + usize::from(lower.is_some()) + usize::from(upper.is_some()),
        order,
    );
    Some((
        score,
        ScanAccess::Index { index: place, prefix, lower, upper, backward: false, broad: false },
        used,
    ))
}

/// Builds a multi-key lookup for an `IN` or `= ANY` on an index's first column. Returns the number of bounds on the
/// second column, the access path and the predicates used.
fn among_keys(
    place: usize,
    index: &Index,
    schema: &RelationSchema,
    constraints: &[Option<(usize, Constraint)>],
) -> Option<(usize, ScanAccess, Vec<usize>)> {
    let (number, keys) = constraints.iter().enumerate().find_map(|(number, it)| match it {
        Some((of, Constraint::AnyOf(keys))) if Some(of) == index.columns.first() => {
            Some((number, keys))
        }
        _ => None,
    })?;
    if !holds_all_rows(index, schema, 1) {
        return None;
    }
    let mut used = vec![number];
    let [lower, upper] = bounds(index, 1, constraints, &mut used);
    let access = ScanAccess::IndexAny {
        index: place,
        keys: Box::new(keys.clone()),
        lower,
        upper,
        broad: false,
    };
    Some((used.len() - 1, access, used))
}

/// Returns the lower and upper bound for the index column at position `column`, and adds the predicates that supply
/// them to `used`.
fn bounds(
    index: &Index,
    column: usize,
    constraints: &[Option<(usize, Constraint)>],
    used: &mut Vec<usize>,
) -> [Option<(Expr, bool)>; 2] {
    let (mut lower, mut upper) = (None, None);
    for (number, constraint) in constraints.iter().enumerate() {
        let Some((of, Constraint::Compared(comparison, value))) = constraint else { continue };
        if Some(of) != index.columns.get(column) || !index.ordered {
            continue;
        }
        let bound = match comparison {
            Comparison::Greater | Comparison::GreaterOrEqual => &mut lower,
            Comparison::Less | Comparison::LessOrEqual => &mut upper,
            Comparison::Equal | Comparison::NotEqual => continue,
        };
        if bound.is_none() {
            let included =
                matches!(comparison, Comparison::GreaterOrEqual | Comparison::LessOrEqual);
            *bound = Some((value.clone(), included));
            used.push(number);
        }
    }
    [lower, upper]
}

/// Returns whether an index contains every row that has no null in its leading `first` columns. An index omits rows
/// with a null in any indexed column, so this requires all its later columns to be `NOT NULL`.
pub(super) fn holds_all_rows(index: &Index, schema: &RelationSchema, first: usize) -> bool {
    let never_null =
        |column: &usize| schema.columns.get(*column).is_some_and(|column| column.not_null);
    index.columns.iter().skip(first).all(never_null)
}

/// Extracts the column and constraint of a predicate that compares a column with a row-independent value.
fn column_constraint(
    condition: &Expr,
    schema: &RelationSchema,
    read: &[usize],
) -> Option<(usize, Constraint)> {
    let column = |expr: &Expr| match expr {
        Expr::Column(column, _) => read.get(*column).copied(),
        _ => None,
    };
    let ty = |column: usize| schema.columns.get(column).map(|column| column.ty);
    match condition {
        Expr::Call(call) => {
            let comparison = comparison(call.function)?;
            let [left, right] = &*call.arguments else { return None };
            let (column, comparison, value) = match (column(left), column(right)) {
                (Some(column), _) => (column, comparison, right),
                (None, Some(column)) => (column, comparison.commuted(), left),
                (None, None) => return None,
            };
            Some((column, Constraint::Compared(comparison, key(value, ty(column)?)?)))
        }
        Expr::Quantified { left, operator, array, all: false }
            if comparison(operator) == Some(Comparison::Equal) =>
        {
            let column = column(left)?;
            let same = array.ty().element() == ty(column);
            (same && is_fixed(array)).then(|| (column, Constraint::AnyOf((**array).clone())))
        }
        Expr::InList { input, items, negated: false } => {
            let column = column(input)?;
            let ty = ty(column)?;
            let elements = items.iter().map(|item| key(item, ty)).collect::<Option<Vec<_>>>()?;
            Some((column, Constraint::AnyOf(Expr::Array { elements, ty: ty.array()? })))
        }
        _ => None,
    }
}

/// Derives a list of primary or foreign key values from an `OR` whose branches all restrict that key to specific
/// values.
fn one_of_keys(
    condition: &Expr,
    schema: &RelationSchema,
    read: &[usize],
) -> Option<(usize, Constraint)> {
    let Expr::Or(branches) = condition else { return None };
    let keys = schema.indexes.iter().filter(|index| index.primary).map(|index| &index.columns);
    let keys = keys.chain(schema.foreign_keys.iter().map(|key| &key.columns));
    keys.filter_map(|columns| if let [column] = &**columns { Some(*column) } else { None })
        .find_map(|column| {
            let mut elements = Vec::new();
            for branch in branches {
                elements.extend(allowed_values(branch, column, schema, read)?);
            }
            let ty = schema.columns.get(column)?.ty.array()?;
            Some((column, Constraint::AnyOf(Expr::Array { elements, ty })))
        })
}

/// Returns the values that a predicate restricts `column` to, if it does.
fn allowed_values(
    condition: &Expr,
    column: usize,
    schema: &RelationSchema,
    read: &[usize],
) -> Option<Vec<Expr>> {
    if let Expr::And(conjuncts) = condition {
        return conjuncts.iter().find_map(|it| allowed_values(it, column, schema, read));
    }
    match column_constraint(condition, schema, read)? {
        (of, Constraint::Compared(Comparison::Equal, value)) if of == column => Some(vec![value]),
        (of, Constraint::AnyOf(Expr::Array { elements, .. })) if of == column => Some(elements),
        _ => None,
    }
}

/// Converts a value to an index key of type `ty`. Returns `None` if it depends on the row or has an incompatible type.
fn key(value: &Expr, ty: PgType) -> Option<Expr> {
    if !is_fixed(value) {
        return None;
    }
    if value.ty() == ty || (is_text(value.ty()) && is_text(ty)) {
        return Some(value.clone());
    }
    // An integer literal need not have the column's integer type, so convert it if its value fits.
    let Expr::Literal(literal, _) = value else { return None };
    let number = match literal {
        Datum::Int2(number) => i64::from(*number),
        Datum::Int4(number) => i64::from(*number),
        Datum::Int8(number) => *number,
        _ => return None,
    };
    let literal = match ty {
        PgType::Int2 => Datum::Int2(i16::try_from(number).ok()?),
        PgType::Int4 => Datum::Int4(i32::try_from(number).ok()?),
        PgType::Int8 => Datum::Int8(number),
        _ => return None,
    };
    Some(Expr::Literal(literal, ty))
}

fn is_text(ty: PgType) -> bool {
    matches!(ty, PgType::Text | PgType::Varchar | PgType::Name)
}

/// Whether an expression has one value for the whole scan.
fn is_fixed(expr: &Expr) -> bool {
    references::columns(expr).is_empty() && references::is_repeatable(expr)
}
