//! Rewrites conditions into equivalent ones that the other rules recognise.
//!
//! A condition only selects the rows for which it is true, so these rewrites do not distinguish null from false.

use rotabase_values::compare::any as order_of;
use rotabase_values::functions::KeyComparison;
use rotabase_values::functions::bounds::{DATES_OF_TIME, End};
use rotabase_values::{Datum, PgType};

use super::predicate::{Compared, Restriction, Test, call, compare, is_fixed, never_fails, truth};
use crate::exec::expression::comparison::{Comparison, datetime_comparison};
use crate::plan::equality::same;
use crate::plan::{Call, Expr, SubqueryKind, references, size, walk};

/// The most conjuncts of an `OR` branch that are looked for in the other branches.
const COMMON_FACTORS_MAX: usize = 32;

/// Simplifies a condition and splits it into its conjuncts. A condition that is always true has none.
pub(super) fn conjuncts(condition: Expr) -> Vec<Expr> {
    let mut conjuncts = Vec::new();
    add(condition, &mut conjuncts);
    if conjuncts.iter().any(|it| matches!(it, Expr::Literal(..))) {
        return vec![truth(false)];
    }
    conjuncts
}

/// Sorts conjuncts into an order that does not depend on the written one, because later rules take the first match.
///
/// Plain comparisons come first and correlated subqueries last. A conjunct that can fail may be guarded by an earlier
/// one, as in `n % 2 = 1 AND 100 / n > 1`, so those keep their order. A list with a volatile call is not sorted.
pub(super) fn sort(conjuncts: &mut [Expr]) {
    if conjuncts.len() < 2 || !conjuncts.iter().all(references::is_repeatable) {
        return;
    }
    conjuncts.sort_by_cached_key(|it| {
        let mut is_correlated = false;
        walk::visit_subqueries(it, &mut |subquery| is_correlated |= subquery.correlated);
        let class = match it {
            _ if never_fails(it) => u8::from(Compared::equality(it).is_none()),
            _ if may_become_join(it) => 3,
            _ => return (if is_correlated { 4 } else { 2 }, None),
        };
        let is_upper = Compared::of(it).map(|it| it.comparison.has_upper_limit());
        (class, Some((references::columns(it), size::of_expression(it), is_upper)))
    });
}

/// Whether a conjunct is an `IN`, or a correlated `EXISTS` or `NOT EXISTS`.
fn may_become_join(conjunct: &Expr) -> bool {
    let is_exists = |it: &Expr| matches!(it, Expr::Subquery(it) if it.correlated && matches!(it.kind, SubqueryKind::Exists));
    match conjunct {
        Expr::Not(input) => is_exists(input),
        Expr::Subquery(it) if let SubqueryKind::Quantified { all, .. } = it.kind => !all,
        _ => is_exists(conjunct),
    }
}

/// Like [`conjuncts`], and [sorts](sort) them.
pub(super) fn sorted_conjuncts(condition: Expr) -> Vec<Expr> {
    let mut conjuncts = conjuncts(condition);
    sort(&mut conjuncts);
    conjuncts
}

fn add(condition: Expr, out: &mut Vec<Expr>) {
    match condition {
        Expr::And(inputs) => inputs.into_iter().for_each(|input| add(input, out)),
        Expr::Or(branches) => disjunction(branches, out),
        Expr::Not(input) => negation(*input, out),
        Expr::IsBool { input, value: true, negated: false } => add(*input, out),
        Expr::IsBool { input, value: false, negated: false } => negation(*input, out),
        Expr::Literal(Datum::Bool(true), _) => {}
        Expr::IsNull(input) if let Some(is_null) = nullness(&input) => add(truth(is_null), out),
        Expr::IsNotNull(input) if let Some(is_null) = nullness(&input) => add(truth(!is_null), out),
        Expr::IsDistinct { left, right, negated: true }
            if [&left, &right].into_iter().any(|it| nullness(it) == Some(false))
                && let Some(equal) = compare(*left.clone(), Comparison::Equal, *right.clone())
                && Compared::of(&equal).is_some() =>
        {
            out.push(equal);
        }
        Expr::InList { input, items, negated } if let Some(found) = is_listed(&input, &items) => {
            add(truth(found != negated), out);
        }
        Expr::Call(it) => comparison(it, out),
        other => out.push(other),
    }
}

/// Returns whether a constant is in a list of constants of its type. Returns `None` for nulls and other expressions.
fn is_listed(input: &Expr, items: &[Expr]) -> Option<bool> {
    let Expr::Literal(value, ty) = input else { return None };
    // Types such as `character` do not compare in the default order of their values.
    Compared::of(&compare(input.clone(), Comparison::Equal, input.clone())?)?;

    items.iter().try_fold(false, |found, it| match it {
        Expr::Literal(item, of_item) if of_item == ty && !item.is_null() && !value.is_null() => {
            Some(found || order_of(value, item).is_eq())
        }
        _ => None,
    })
}

/// Returns whether a constant is null, or `None` for a record and any other expression.
fn nullness(expr: &Expr) -> Option<bool> {
    match expr {
        Expr::Literal(value, ty) if *ty != PgType::Record => Some(value.is_null()),
        _ => None,
    }
}

/// Adds the conjuncts of `NOT input`.
fn negation(input: Expr, out: &mut Vec<Expr>) {
    match input {
        Expr::Not(inner) => add(*inner, out),
        Expr::Or(branches) => branches.into_iter().for_each(|branch| negation(branch, out)),
        Expr::Literal(Datum::Bool(value), _) => add(truth(!value), out),
        Expr::IsNull(it) if it.ty() != PgType::Record => add(Expr::IsNotNull(it), out),
        Expr::IsNotNull(it) if it.ty() != PgType::Record => add(Expr::IsNull(it), out),
        Expr::Call(it) => {
            let condition = with_one_type(it);
            let opposite = Compared::of(&condition)
                .and_then(|it| compare(it.left.clone(), opposite(it.comparison), it.right.clone()));
            match opposite {
                Some(opposite) => add(opposite, out),
                None => out.push(Expr::Not(Box::new(condition))),
            }
        }
        other => out.push(Expr::Not(Box::new(other))),
    }
}

fn opposite(comparison: Comparison) -> Comparison {
    match comparison {
        Comparison::Equal => Comparison::NotEqual,
        Comparison::NotEqual => Comparison::Equal,
        Comparison::Less => Comparison::GreaterOrEqual,
        Comparison::LessOrEqual => Comparison::Greater,
        Comparison::Greater => Comparison::LessOrEqual,
        Comparison::GreaterOrEqual => Comparison::Less,
    }
}

/// Adds a call. Comparisons of constants and with null are folded, because clients that interpolate their parameters
/// send optional filters such as `'' = '' OR carrier = ''` and `carrier = coalesce('LH', carrier)`.
fn comparison(mut it: Call, out: &mut Vec<Expr>) {
    for argument in &mut it.arguments {
        if let Expr::Coalesce(inputs, ty) = argument
            && let Some(Expr::Literal(value, _)) = inputs.first()
            && !value.is_null()
        {
            *argument = Expr::Literal(value.clone(), *ty);
        }
    }
    let condition = with_one_type(it);
    let may_fold = matches!(&condition, Expr::Call(it)
        if matches!(&*it.arguments, [Expr::Literal(..), _] | [_, Expr::Literal(Datum::Bool(_) | Datum::Null, _)]));
    let compared = may_fold.then(|| Compared::of(&condition)).flatten();
    match compared.map(|it| (it.left, it.comparison, it.right)) {
        Some((Expr::Literal(Datum::Null, _), ..) | (.., Expr::Literal(Datum::Null, _))) => {
            out.push(truth(false));
        }
        Some((Expr::Literal(left, _), comparison, Expr::Literal(right, _))) => {
            add(truth(comparison.holds(order_of(left, right))), out);
        }
        Some((left, Comparison::Equal, Expr::Literal(Datum::Bool(true), _))) => {
            add(left.clone(), out);
        }
        _ => out.push(condition),
    }
}

/// Rewrites a comparison of `character` values, or between two of `date`, `timestamp` and `timestamptz`, into one in
/// the default order of a single type. Returns any other call unchanged.
fn with_one_type(it: Call) -> Expr {
    if let (Some(comparison), [left, right]) = (datetime_comparison(it.function), &*it.arguments)
        && let Some(rounded) =
            (Compared { left, comparison, right }).both_ways().into_iter().find_map(between_dates)
    {
        return rounded;
    }

    let Some(keys) = KeyComparison::of(it.function) else { return Expr::Call(it) };
    let operands = it.arguments.into_iter().zip(keys.conversions);
    call(
        keys.function,
        operands.map(|(operand, conversion)| operand.converted(conversion)).collect(),
    )
}

/// Rounds the fixed `timestamp` that bounds a date, which leaves the date untouched.
fn between_dates(Compared { left, comparison, right }: Compared<'_>) -> Option<Expr> {
    if left.ty() != PgType::Date || right.ty() != PgType::Timestamp || !is_fixed(right) {
        return None;
    }

    let end = match comparison {
        Comparison::Less | Comparison::GreaterOrEqual => End::Lower,
        Comparison::Greater | Comparison::LessOrEqual => End::Upper,
        Comparison::Equal | Comparison::NotEqual => return None,
    };
    compare(left.clone(), comparison, call(DATES_OF_TIME.at(end), vec![right.clone()]))
}

/// Adds the conjuncts of an `OR`: those that all branches have in common, and the `OR` of the remainders.
fn disjunction(inputs: Vec<Expr>, out: &mut Vec<Expr>) {
    let mut branches: Vec<Vec<Expr>> = Vec::with_capacity(inputs.len());
    for input in inputs {
        let mut branch = conjuncts(input);
        match &mut *branch {
            [Expr::Literal(..)] => {}
            [Expr::Or(nested)] => branches.extend(nested.drain(..).map(walk::conjuncts)),
            _ => branches.push(branch),
        }
    }
    match &mut *branches {
        [] => return out.push(truth(false)),
        [only] => return out.append(only),
        _ => {}
    }
    let is_common = |factor: &&Expr| {
        references::is_repeatable(factor)
            && !references::has_subquery(factor)
            && branches[1..].iter().all(|branch| branch.iter().any(|it| same(it, factor)))
    };
    let common: Vec<Expr> =
        branches[0].iter().take(COMMON_FACTORS_MAX).filter(is_common).cloned().collect();
    let remainders = branches.into_iter().map(|mut branch| {
        branch.retain(|it| !common.iter().any(|factor| same(it, factor)));
        walk::conjunction(branch)
    });
    // A branch without a remainder is true, and so is the `OR`.
    let remainders: Option<Vec<Expr>> = remainders.collect();
    out.extend(common);
    out.extend(remainders.map(|it| in_list(&it).unwrap_or(Expr::Or(it))));
}

/// Rewrites `x = 1 OR x = 2` as `x IN (1, 2)`.
fn in_list(branches: &[Expr]) -> Option<Expr> {
    let first = Restriction::of(branches.first()?)?;
    let item = |branch: &Expr| match Restriction::of(branch)? {
        Restriction { column, ty, test: Test::Compared(Comparison::Equal, value) }
            if (column, ty) == (first.column, first.ty) && references::is_leaf(value) =>
        {
            Some(value.clone())
        }
        _ => None,
    };
    let items = branches.iter().map(item).collect::<Option<_>>()?;
    let input = Box::new(Expr::Column(first.column, first.ty));
    Some(Expr::InList { input, items, negated: false })
}
