//! Selects the best overload among the functions or operators that accept the arguments.
//!
//! Matches "Look for the best match" in sections 10.2 and 10.3 of PostgreSQL's manual, whose letters the steps carry.

use super::coerce::{CoercionContext, can_coerce};
use crate::PgType;

/// An overload and its argument types.
#[derive(Clone, Debug)]
pub(super) struct Candidate<T> {
    /// The declared type for each argument of the call.
    pub(super) arguments: Vec<PgType>,
    /// The function or operator.
    pub(super) item: T,
}

/// The outcome of overload resolution.
pub(super) enum Choice<T> {
    One(Candidate<T>),
    None,
    Ambiguous,
}

/// Discards the candidates that cannot accept the arguments, then selects the best of the rest.
pub(super) fn choose<T: Clone>(actual: &[PgType], candidates: Vec<Candidate<T>>) -> Choice<T> {
    let accepts = |it: &Candidate<T>| can_coerce(actual, &it.arguments, CoercionContext::Implicit);
    let mut candidates: Vec<_> = candidates.into_iter().filter(accepts).collect();
    if candidates.is_empty() {
        return Choice::None;
    }
    let steps = [most_exact, most_preferred, by_category, by_known_type];
    for step in steps {
        if candidates.len() == 1 {
            break;
        }
        candidates = step(actual, candidates);
    }
    match candidates.pop() {
        Some(one) if candidates.is_empty() => Choice::One(one),
        _ => Choice::Ambiguous,
    }
}

fn keep_best<T: Clone>(
    candidates: Vec<Candidate<T>>,
    score: impl Fn(&Candidate<T>) -> usize,
) -> Vec<Candidate<T>> {
    let best = candidates.iter().map(&score).max().unwrap_or(0);
    candidates.into_iter().filter(|it| score(it) == best).collect()
}

/// Step c: keeps the candidates with the most exact matches.
fn most_exact<T: Clone>(actual: &[PgType], candidates: Vec<Candidate<T>>) -> Vec<Candidate<T>> {
    keep_best(candidates, |it| {
        let pairs = actual.iter().zip(&it.arguments);
        pairs.filter(|(actual, declared)| **actual != PgType::Unknown && actual == declared).count()
    })
}

/// Step d: keeps the candidates that convert the most arguments to a preferred type of the argument's category.
fn most_preferred<T: Clone>(actual: &[PgType], candidates: Vec<Candidate<T>>) -> Vec<Candidate<T>> {
    keep_best(candidates, |it| {
        let fits = |(actual, declared): &(&PgType, &PgType)| {
            **actual != PgType::Unknown
                && actual != declared
                && declared.is_preferred()
                && declared.category() == actual.category()
        };
        actual.iter().zip(&it.arguments).filter(fits).count()
    })
}

/// Step e: selects a type category for each `unknown` argument, favouring strings, and keeps the candidates that match.
fn by_category<T: Clone>(actual: &[PgType], candidates: Vec<Candidate<T>>) -> Vec<Candidate<T>> {
    let mut wanted = Vec::new();
    for place in (0..actual.len()).filter(|place| actual[*place] == PgType::Unknown) {
        let types: Vec<PgType> = candidates.iter().map(|it| it.arguments[place]).collect();
        let category = match types.iter().find(|ty| ty.category() == b'S') {
            Some(_) => b'S',
            None if types.iter().all(|ty| ty.category() == types[0].category()) => {
                types[0].category()
            }
            None => return candidates,
        };
        let preferred = types.iter().any(|ty| ty.category() == category && ty.is_preferred());
        wanted.push((place, category, preferred));
    }
    let fits = |it: &&Candidate<T>| {
        wanted.iter().all(|(place, category, preferred)| {
            let ty = it.arguments[*place];
            ty.category() == *category && (!preferred || ty.is_preferred())
        })
    };
    let kept: Vec<_> = candidates.iter().filter(fits).cloned().collect();
    if wanted.is_empty() || kept.is_empty() { candidates } else { kept }
}

/// Step f: if the known arguments all have one type, the unknown ones are assumed to have it too.
fn by_known_type<T: Clone>(actual: &[PgType], candidates: Vec<Candidate<T>>) -> Vec<Candidate<T>> {
    let mut known = actual.iter().filter(|ty| **ty != PgType::Unknown);
    let Some(first) = known.next() else { return candidates };
    if known.any(|ty| ty != first) || !actual.contains(&PgType::Unknown) {
        return candidates;
    }
    let assumed = vec![*first; actual.len()];
    let fits = |it: &&Candidate<T>| can_coerce(&assumed, &it.arguments, CoercionContext::Implicit);
    let kept: Vec<_> = candidates.iter().filter(fits).cloned().collect();
    if kept.len() == 1 { kept } else { candidates }
}
