//! Derives sargable conditions, which compare a plain column with a fixed value, from conditions that are not.
//!
//! Indexes, the column cache and the estimates use only such conditions. A derived condition is implied by its origin
//! but may accept more rows, so the origin stays in the filter.

use std::collections::BTreeSet;

use rotabase_values::compare::any as order_of;
use rotabase_values::functions::bounds::{End, NEAREST_INTEGER, NEAREST_INTEGERS};
use rotabase_values::{Datum, PgType};

use super::copying::{may_copy, may_repeat_in_key};
use super::monotone::Link;
use super::nulls::is_of;
use super::predicate::{
    Compared, Restriction, Test, bounded, call, cast, compare, ends, is_fixed, is_temporal,
    never_fails, operator,
};
use super::simplify;
use crate::budget::PlanningBudget;
use crate::exec::expression::comparison::{Comparison, comparison};
use crate::plan::equality::same;
use crate::plan::{Expr, Subquery, references, size, walk};

/// The most conjuncts of one filter from which others are derived.
const CONJUNCTS_MAX: usize = 128;

/// The most columns for which one `OR` yields conditions.
const OR_COLUMNS_MAX: usize = 8;

/// The most values other than constants that are combined into one bound.
const EXTREME_VALUES_MAX: usize = 16;

/// The maximum weighted size of a `CASE` or of a construct with shared operands that is copied for analysis.
const ANALYSED_NODES_MAX: usize = 256;

/// Returns the conjuncts of a scan's filter, each preceded by the sargable conditions that it implies.
pub(super) fn complete(conditions: Vec<Expr>, budget: &PlanningBudget) -> Vec<Expr> {
    let is_plain = |condition: &Expr| {
        matches!(condition, Expr::Call(it) if matches!(&*it.arguments,
            [Expr::Column(_, left), Expr::Literal(_, right) | Expr::Parameter(_, right)]
                if left == right && it.function.name != "textlike"))
    };
    if conditions.len() > CONJUNCTS_MAX || conditions.iter().all(is_plain) {
        return conditions;
    }
    let mut completed: Vec<Expr> = Vec::with_capacity(conditions.len());
    for condition in conditions.into_iter().flat_map(walk::conjuncts) {
        let condition = with_integer_type(&condition).unwrap_or(condition);
        for implied in implied(&condition) {
            if !completed.iter().any(|it| same(it, &implied)) && may_repeat_in_key(&implied, budget)
            {
                completed.push(implied);
            }
        }
        // A derived condition can reach a scan along several paths.
        let may_be_derived =
            matches!(condition, Expr::Or(_)) || Restriction::of(&condition).is_some();
        if !may_be_derived || !completed.iter().any(|it| same(it, &condition)) {
            completed.push(condition);
        }
    }
    completed
}

/// Returns the sargable conditions that follow from a condition. There are none if it is sargable itself.
pub(super) fn implied(condition: &Expr) -> Vec<Expr> {
    match condition {
        Expr::Call(it) if it.function.name == "textlike" => of_pattern(&it.arguments),
        Expr::Call(_) => match with_integer_type(condition) {
            Some(equivalent) => vec![equivalent],
            None => Compared::of(condition).map_or_default(of_comparison),
        },
        Expr::InList { input, items, negated: false } => of_list(input, items),
        Expr::Quantified { left, operator, array, all: false }
            if comparison(operator) == Some(Comparison::Equal) =>
        {
            Vec::from_iter(of_array(left, array))
        }
        Expr::Or(branches) => of_branches(branches),
        Expr::Case { .. } | Expr::Let { .. } => {
            weakened(condition).map_or_default(|it| restrictions(&it))
        }
        _ => Vec::new(),
    }
}

/// Returns the sargable conditions among and implied by `conditions`.
pub(super) fn restrictions<'e>(conditions: impl IntoIterator<Item = &'e Expr>) -> Vec<Expr> {
    let mut found = Vec::new();
    for condition in conditions {
        match Restriction::of(condition) {
            Some(_) => found.push(condition.clone()),
            None => found.extend(implied(condition)),
        }
    }
    found
}

/// Returns the width of an integer type in bytes.
fn integer_width(ty: PgType) -> Option<u8> {
    match ty {
        PgType::Int2 => Some(2),
        PgType::Int4 => Some(4),
        PgType::Int8 => Some(8),
        _ => None,
    }
}

/// Converts the value that an integer column is compared with to the column's type, if that cannot fail.
fn with_integer_type(condition: &Expr) -> Option<Expr> {
    Compared::of(condition)?.both_ways().into_iter().find_map(|it| {
        let Expr::Column(_, ty) = it.left else { return None };
        let (column_width, value_width) = (integer_width(*ty)?, integer_width(it.right.ty())?);
        let value = match it.right {
            _ if column_width == value_width => return None,
            Expr::Literal(number, _) => Expr::Literal(integer(number, *ty)?, *ty),
            value if value_width < column_width && is_fixed(value) => cast(value.clone(), *ty)?,
            _ => return None,
        };
        compare(it.left.clone(), it.comparison, value)
    })
}

fn integer(number: &Datum, ty: PgType) -> Option<Datum> {
    let number = number.integer()?;
    Some(match ty {
        PgType::Int2 => Datum::Int2(i16::try_from(number).ok()?),
        PgType::Int4 => Datum::Int4(i32::try_from(number).ok()?),
        _ => Datum::Int8(number),
    })
}

/// Returns the `integer` column that an operand is, or that it converts to a wider number type.
fn integer_column(operand: &Expr) -> Option<&Expr> {
    let column = match operand {
        Expr::Call(it) if matches!(it.function.name, "int8" | "numeric" | "float8") => {
            let [column] = &*it.arguments else { return None };
            column
        }
        column => column,
    };
    matches!(column, Expr::Column(_, PgType::Int4)).then_some(column)
}

fn of_comparison(compared: Compared<'_>) -> Vec<Expr> {
    for Compared { left, comparison, right } in compared.both_ways() {
        if let Some(column) = integer_column(left)
            && right.ty() != PgType::Int4
            && is_fixed(right)
        {
            let nearest = call(&NEAREST_INTEGER, vec![right.clone()]);
            return Vec::from_iter(match ends(comparison) {
                [] => None,
                [end] => bounded(column.clone(), *end, nearest),
                _ => compare(column.clone(), Comparison::Equal, nearest),
            });
        }
    }
    let links = Link::all(compared).filter(|link| !link.is_direct() && is_fixed(link.source.base));
    links.flat_map(|link| link.given_value(link.source.base)).collect()
}

fn of_list(input: &Expr, items: &[Expr]) -> Vec<Expr> {
    if !matches!(input, Expr::Call(_)) || !items.iter().all(is_fixed) {
        return Vec::new();
    }
    if let Some(column) = integer_column(input) {
        let items = items.iter().map(|item| call(&NEAREST_INTEGER, vec![item.clone()])).collect();
        return vec![Expr::InList { input: Box::new(column.clone()), items, negated: false }];
    }
    if !is_temporal(input.ty()) {
        return Vec::new();
    }
    let items: Vec<&Expr> = items.iter().collect();
    let range =
        [End::Lower, End::Upper].map(|end| bounded(input.clone(), end, extreme(&items, end)?));
    range.iter().flatten().filter_map(Compared::of).flat_map(of_comparison).collect()
}

fn of_array(left: &Expr, array: &Expr) -> Option<Expr> {
    let column = integer_column(left)?;
    if array.ty() == PgType::Int4Array || !is_fixed(array) {
        return None;
    }
    Some(Expr::Quantified {
        left: Box::new(column.clone()),
        operator: operator(PgType::Int4, Comparison::Equal, PgType::Int4)?,
        array: Box::new(call(&NEAREST_INTEGERS, vec![array.clone()])),
        all: false,
    })
}

/// Returns the range of the strings that start with the constant prefix of a `LIKE` pattern.
fn of_pattern(arguments: &[Expr]) -> Vec<Expr> {
    let [column @ Expr::Column(..), Expr::Literal(Datum::Text(pattern), _)] = arguments else {
        return Vec::new();
    };
    let compared = |comparison, text: &str| {
        compare(column.clone(), comparison, Expr::Literal(Datum::text(text), PgType::Text))
    };
    let Some((prefix, _)) = pattern.split_once(['%', '_', '\\']) else {
        return Vec::from_iter(compared(Comparison::Equal, pattern));
    };
    let mut end = prefix.to_owned();
    let Some(last) = end.pop() else { return Vec::new() };
    // Text is ordered by bytes, which for UTF-8 is the order of code points.
    let upper = char::from_u32(u32::from(last) + 1).and_then(|next| {
        end.push(next);
        compared(Comparison::Less, &end)
    });
    compared(Comparison::GreaterOrEqual, prefix).into_iter().chain(upper).collect()
}

/// Returns a list of values or a range for each column that all branches of an `OR` restrict.
fn of_branches(branches: &[Expr]) -> Vec<Expr> {
    let mut conditions = Vec::with_capacity(branches.len());
    for branch in branches {
        let conjuncts = walk::conjuncts_of(branch);
        // A conjunct such as `$1 <> 0` may guard a value against an error, and the derived condition lacks that guard.
        let is_guarded = conjuncts.iter().any(|it| !references::uses_row(it));
        let mut found = Vec::new();
        for (position, conjunct) in conjuncts.into_iter().enumerate() {
            // Each later conjunct is evaluated only for the rows that pass the earlier ones, possibly for none.
            let is_safe = |it: &Expr| position == 0 || !may_fail_on_data(it, |_| true);
            found.extend(restrictions([conjunct]).into_iter().filter(is_safe));
        }
        found.retain(|it| !is_guarded || never_fails(it));
        if found.is_empty() {
            return Vec::new();
        }
        conditions.push(found);
    }
    let branches: Vec<Vec<Restriction<'_>>> =
        conditions.iter().map(|it| it.iter().filter_map(Restriction::of).collect()).collect();
    let (mut implied, mut seen) = (Vec::new(), BTreeSet::new());
    for first in branches.first().into_iter().flatten() {
        if seen.len() == OR_COLUMNS_MAX || !seen.insert(first.column) {
            continue;
        }
        let column = Expr::Column(first.column, first.ty);
        let is_own = |it: &&Restriction<'_>| (it.column, it.ty) == (first.column, first.ty);
        let lists = branches.iter().map(|branch| {
            branch.iter().filter(is_own).find_map(|it| match it.test {
                Test::Compared(Comparison::Equal, value) => Some(std::slice::from_ref(value)),
                Test::OneOf(values) => Some(values),
                _ => None,
            })
        });
        if let Some(lists) = lists.collect::<Option<Vec<_>>>() {
            implied.push(Expr::InList {
                input: column.into(),
                items: lists.concat(),
                negated: false,
            });
            continue;
        }
        implied.extend([End::Lower, End::Upper].into_iter().filter_map(|end| {
            let bounds =
                branches.iter().map(|it| it.iter().filter(is_own).find_map(|it| it.bound(end)));
            bounded(column.clone(), end, extreme(&bounds.collect::<Option<Vec<_>>>()?, end)?)
        }));
    }
    implied
}

/// Returns the conditions on one input of a join that follow from an `OR` over several inputs. `is_own` selects the
/// columns of that input. `(a.x = 1 AND b.y = 2) OR (a.y = 2 AND b.x = 1)` yields `a.x = 1 OR a.y = 2`.
pub(super) fn of_join_input(
    condition: &Expr,
    is_own: &dyn Fn(usize) -> bool,
    budget: &PlanningBudget,
) -> Vec<Expr> {
    if !matches!(condition, Expr::Or(_)) || is_of(condition, is_own) {
        return Vec::new();
    }
    let derived = own_part(condition, is_own).filter(|it| may_copy(it, budget));
    derived.map_or_default(simplify::conjuncts)
}

/// Weakens a condition to the tests of the columns that `is_own` selects. The result is also evaluated for rows without
/// a join partner and lacks the guards among the other tests, so it omits everything that can fail on data. As in
/// PostgreSQL, an uncorrelated subquery is kept: it runs once, and fails for all rows or for none.
fn own_part(condition: &Expr, is_own: &dyn Fn(usize) -> bool) -> Option<Expr> {
    match condition {
        Expr::Or(branches) => {
            branches.iter().map(|it| own_part(it, is_own)).collect::<Option<_>>().map(Expr::Or)
        }
        Expr::And(conjuncts) => {
            let is_guarded = conjuncts.iter().any(|it| !references::uses_row(it));
            let parts = conjuncts.iter().filter_map(|it| own_part(it, is_own));
            walk::conjunction(parts.filter(|it| !is_guarded || never_fails(it)).collect())
        }
        _ if !is_of(condition, is_own) => None,
        _ if never_fails(condition) => Some(condition.clone()),
        _ => {
            let found = restrictions([condition]).into_iter();
            walk::conjunction(
                found.filter(|it| !may_fail_on_data(it, |it| it.correlated)).collect(),
            )
        }
    }
}

/// Whether the values of a restriction can fail because of the data that they read: they have a subquery that
/// `counts`, or apply anything but date and time arithmetic to an outer row. A value that fails for its constants or
/// parameters alone does not count, because PostgreSQL also evaluates it regardless of guards, while planning.
fn may_fail_on_data(restriction: &Expr, counts: fn(&Subquery) -> bool) -> bool {
    let is_text = |it: &Expr| it.ty() == PgType::Text && !matches!(it, Expr::Literal(..));
    let mut may_fail = false;
    walk::parts(restriction, &mut |value| {
        let (mut has_outer, mut has_other_call) = (false, false);
        walk::visit(value, 0, &mut |expr, _| match expr {
            Expr::Subquery(it) => may_fail |= counts(it),
            Expr::Outer { .. } => has_outer = true,
            Expr::Call(it)
                if [NEAREST_INTEGER.name, NEAREST_INTEGERS.name].contains(&it.function.name) => {}
            Expr::Call(it) => {
                has_other_call |= !is_temporal(it.ty) || it.arguments.iter().any(is_text);
            }
            _ => {}
        });
        may_fail |= has_outer && has_other_call;
    });
    may_fail
}

/// Returns the least or the greatest of values of one type, ignoring nulls.
fn extreme(values: &[&Expr], end: End) -> Option<Expr> {
    let first = *values.first()?;
    if values.iter().all(|value| same(value, first)) {
        return Some(first.clone());
    }
    let constants = values.iter().map(|value| match value {
        Expr::Literal(constant, _) if !constant.is_null() => Some(constant),
        _ => None,
    });
    if let Some(mut constants) = constants.collect::<Option<Vec<_>>>() {
        constants.sort_by(|left, right| order_of(left, right));
        let constant = *end.pick(constants.first(), constants.last())?;
        return Some(Expr::Literal(constant.clone(), first.ty()));
    }
    (values.len() <= EXTREME_VALUES_MAX).then(|| Expr::Extreme {
        inputs: values.iter().copied().cloned().collect(),
        greatest: end == End::Upper,
        ty: first.ty(),
    })
}

/// Returns conjuncts that follow from a construct with shared operands, or from the `CASE` of a row comparison.
fn weakened(condition: &Expr) -> Option<Vec<Expr>> {
    if size::of_expression(condition) > ANALYSED_NODES_MAX || !references::is_repeatable(condition)
    {
        return None;
    }
    match condition {
        Expr::Let { operands, body } => {
            let mut body = (**body).clone();
            inline_operands(&mut body, operands);
            Some(simplify::conjuncts(body))
        }
        // `(a, b) > (x, y)` is bound as `CASE WHEN (a = x) IS NOT TRUE THEN a > x ELSE b > y END`.
        Expr::Case { branches, .. } => {
            let (Expr::IsBool { input: equal, value: true, negated: true }, decision) =
                branches.first()?
            else {
                return None;
            };
            Some(simplify::conjuncts(Expr::Or(vec![decision.clone(), (**equal).clone()])))
        }
        _ => None,
    }
}

fn inline_operands(expr: &mut Expr, values: &[Expr]) {
    match expr {
        Expr::Operand(number, ty) => {
            // An operand may have been relabelled with a binary-compatible type. Inlining it would drop the label.
            let value = values.get(*number).filter(|value| value.ty() == *ty);
            if let Some(value) = value {
                *expr = value.clone();
            } else {
                let operands = values.to_vec();
                *expr = Expr::Let { operands, body: Box::new(expr.clone()) };
            }
        }
        // The body of a nested construct sees only its own operands.
        Expr::Let { operands, .. } => {
            for operand in operands {
                inline_operands(operand, values);
            }
        }
        _ => walk::parts_mut(expr, &mut |part| inline_operands(part, values)),
    }
}
