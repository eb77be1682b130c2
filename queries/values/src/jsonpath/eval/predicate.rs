//! Evaluates path predicates in three-valued logic. A predicate is true if any item satisfies it, and an error in an
//! operand makes it unknown.

use super::{Failure, Item, Items, Outcome, Scope};
use crate::json::to_numeric;
use crate::jsonpath::{Binary, Node};
use crate::{Jsonb, numeric, regex};

impl<'a> Scope<'a> {
    /// Evaluates a predicate. `None` means unknown.
    pub(super) fn test(&self, node: &Node, item: &'a Jsonb) -> Outcome<Option<bool>> {
        Ok(match node {
            Node::Binary(Binary::And, left, right) => match self.test(left, item)? {
                Some(false) => Some(false),
                left => match self.test(right, item)? {
                    Some(true) => left,
                    other => other,
                },
            },
            Node::Binary(Binary::Or, left, right) => match self.test(left, item)? {
                Some(true) => Some(true),
                left => match self.test(right, item)? {
                    Some(false) => left,
                    other => other,
                },
            },
            Node::Not(inner) => self.test(inner, item)?.map(|it| !it),
            Node::IsUnknown(inner) => Some(self.test(inner, item)?.is_none()),
            Node::Exists(inner) => {
                let mut found = Items { items: Vec::new(), first_only: !self.strict };
                match self.node(inner, item, &mut found) {
                    Ok(()) => Some(!found.items.is_empty()),
                    Err(Failure::Soft(_)) => None,
                    Err(hard) => return Err(hard),
                }
            }
            Node::Binary(op, left, right) => {
                self.pairs(left, Some((right, true)), item, |left, right| {
                    Ok(right.and_then(|right| compare(*op, left, right)))
                })?
            }
            Node::StartsWith(value, initial) => {
                self.pairs(value, Some((initial, false)), item, |value, initial| {
                    Ok(match (value, initial) {
                        (Jsonb::String(value), Some(Jsonb::String(initial))) => {
                            Some(value.starts_with(initial.as_str()))
                        }
                        _ => None,
                    })
                })?
            }
            Node::LikeRegex { value, pattern, options, .. } => {
                let pattern = regex::compile(pattern, *options).map_err(Failure::Hard)?;
                self.pairs(value, None, item, |value, _| {
                    let Jsonb::String(text) = value else { return Ok(None) };
                    pattern.is_match(self.context, text).map(Some).map_err(Failure::Hard)
                })?
            }
            _ => None,
        })
    }

    /// Whether `test` holds for any pair of items from the two operands. In strict mode, one unknown pair makes the
    /// result unknown.
    fn pairs(
        &self,
        left: &Node,
        right: Option<(&Node, bool)>,
        item: &'a Jsonb,
        test: impl Fn(&Jsonb, Option<&Jsonb>) -> Outcome<Option<bool>>,
    ) -> Outcome<Option<bool>> {
        let quiet = |items: Outcome<Vec<Item<'a>>>| match items {
            Ok(items) => Ok(Some(items)),
            Err(Failure::Soft(_)) => Ok(None),
            Err(hard) => Err(hard),
        };
        let Some(lefts) = quiet(self.operand(left, item))? else { return Ok(None) };
        let rights = match right {
            None => None,
            Some((right, unwrapped)) => {
                let items = if unwrapped {
                    self.operand(right, item)
                } else {
                    let mut found = Items::all();
                    self.node(right, item, &mut found).map(|()| found.items)
                };
                let Some(items) = quiet(items)? else { return Ok(None) };
                Some(items)
            }
        };
        let (mut held, mut unknown) = (false, false);
        for left in &lefts {
            let no_operand = [None];
            let seconds: Vec<Option<&Jsonb>> = match &rights {
                None => no_operand.to_vec(),
                Some(rights) => rights.iter().map(|it| Some(&**it)).collect(),
            };
            for right in seconds {
                match test(left, right)? {
                    None if self.strict => return Ok(None),
                    None => unknown = true,
                    Some(true) if !self.strict => return Ok(Some(true)),
                    Some(true) => held = true,
                    Some(false) => {}
                }
            }
        }
        Ok(if held {
            Some(true)
        } else if unknown {
            None
        } else {
            Some(false)
        })
    }
}

/// Compares two items. Returns `None` (unknown) if they are not comparable.
fn compare(op: Binary, left: &Jsonb, right: &Jsonb) -> Option<bool> {
    let order = match (left, right) {
        (Jsonb::Null, Jsonb::Null) => std::cmp::Ordering::Equal,
        // Null differs from everything else, and is neither before nor after it.
        (Jsonb::Null, _) | (_, Jsonb::Null) => return Some(op == Binary::NotEqual),
        (Jsonb::Bool(a), Jsonb::Bool(b)) => a.cmp(b),
        (Jsonb::Number(a), Jsonb::Number(b)) => {
            numeric::compare(&to_numeric(a).ok()?, &to_numeric(b).ok()?)
        }
        (Jsonb::String(a), Jsonb::String(b)) => a.as_bytes().cmp(b.as_bytes()),
        _ => return None,
    };
    Some(match op {
        Binary::Equal => order.is_eq(),
        Binary::NotEqual => order.is_ne(),
        Binary::Less => order.is_lt(),
        Binary::LessEqual => order.is_le(),
        Binary::Greater => order.is_gt(),
        _ => order.is_ge(),
    })
}
