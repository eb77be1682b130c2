//! Splits a pattern into the tree of subexpressions among which a match is divided.
//!
//! PostgreSQL takes the leftmost match, and among those the longest or shortest, depending on whether the pattern's
//! first quantifier is greedy. Within the match, each subexpression follows its own greediness, and earlier ones have
//! priority. Adjacent subexpressions of equal greediness without groups or back references form one node, because their
//! division is not observable.
//!
//! Source: `regcomp.c` (`parseqatom`), for the points at which `plan_repeat` and `plan_concat` split an expression.

use super::parse::{Ast, Quantifier};
use super::program::{Program, StateBudget};
use crate::error::Result;

/// A subexpression of a pattern.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) kind: Kind,
    /// Whether the subexpression is non-greedy.
    pub(super) shorter: bool,
    /// The NFA that matches the subexpression, with back references approximated.
    pub(super) forward: Program,
    /// The same NFA for reading the text backward.
    pub(super) backward: Program,
}

/// The structure of a subexpression.
#[derive(Debug)]
pub(super) enum Kind {
    /// A leaf, whose internal division is not observable.
    Plain,
    Group(usize, Box<Node>),
    Concat(Box<Node>, Box<Node>),
    Alternate(Vec<Node>),
    Iterate {
        min: usize,
        max: Option<usize>,
        inner: Box<Node>,
    },
    Back {
        number: usize,
        min: usize,
        max: Option<usize>,
    },
}

/// The properties of an expression that determine whether it must be split into subexpressions.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent property")]
struct Traits {
    /// Whether the expression is non-greedy, or `None` if it has no preference.
    shorter: Option<bool>,
    /// Whether it contains both greedy and non-greedy parts.
    mixed: bool,
    groups: bool,
    references: bool,
    /// Whether it contains a greedy part. `shorts` is the same for non-greedy parts.
    longs: bool,
    shorts: bool,
}

impl Traits {
    fn preferring(shorter: Option<bool>) -> Self {
        Self {
            shorter,
            longs: shorter == Some(false),
            shorts: shorter == Some(true),
            ..Self::default()
        }
    }

    /// Combines the properties of two expressions. The first one that has a greediness determines the result's.
    fn with(self, other: Self) -> Self {
        let longs = self.longs || other.longs;
        let shorts = self.shorts || other.shorts;
        Self {
            shorter: self.shorter.or(other.shorter),
            mixed: self.mixed || other.mixed || longs && shorts,
            groups: self.groups || other.groups,
            references: self.references || other.references,
            longs,
            shorts,
        }
    }

    /// Whether the division of the match is observable, so that the expression must be split.
    fn needs_division(self) -> bool {
        self.mixed || self.groups || self.references
    }

    /// Returns the properties as the parent sees them, with only the expression's own greediness.
    fn outside(self) -> Self {
        Self { longs: self.shorter == Some(false), shorts: self.shorter == Some(true), ..self }
    }
}

fn traits(ast: &Ast) -> Traits {
    match ast {
        Ast::Set(_) | Ast::Assert(_) | Ast::Look { .. } => Traits::default(),
        Ast::Back(_) => Traits { references: true, ..Traits::default() },
        Ast::Group(inner, number) => {
            let inner = traits(inner);
            Traits { groups: inner.groups || number.is_some(), ..inner }.outside()
        }
        Ast::Repeat(_, Quantifier { max: Some(0), .. }) => Traits::default(),
        Ast::Repeat(inner, quantifier) => {
            Traits::preferring(quantifier.shorter).with(traits(inner)).outside()
        }
        Ast::Concat(parts) => {
            parts.iter().fold(Traits::default(), |all, part| all.with(traits(part)))
        }
        Ast::Alternate(branches) => branches
            .iter()
            .fold(Traits::preferring(Some(false)), |all, branch| all.with(traits(branch).outside()))
            .outside(),
    }
}

/// Builds the subexpression tree of a pattern.
pub(super) struct Planner<'a> {
    /// The expression of each capture group.
    pub(super) groups: Vec<Option<Ast>>,
    pub(super) size: &'a mut StateBudget,
}

/// Records the expression of each capture group in `groups`.
pub(super) fn note_groups(ast: &Ast, groups: &mut [Option<Ast>]) {
    match ast {
        Ast::Group(inner, number) => {
            note_groups(inner, groups);
            if let Some(group) = number.and_then(|it| groups.get_mut(it)) {
                *group = Some((**inner).clone());
            }
        }
        Ast::Repeat(inner, _) => note_groups(inner, groups),
        Ast::Concat(parts) | Ast::Alternate(parts) => {
            for part in parts {
                note_groups(part, groups);
            }
        }
        Ast::Set(_) | Ast::Assert(_) | Ast::Look { .. } | Ast::Back(_) => {}
    }
}

impl Planner<'_> {
    fn node(&mut self, ast: &Ast, kind: Kind, shorter: Option<bool>) -> Result<Node> {
        let forward = Program::new(ast, false, &self.groups, self.size)?;
        let backward = Program::new(ast, true, &self.groups, self.size)?;
        Ok(Node { kind, shorter: shorter.unwrap_or(false), forward, backward })
    }

    /// Builds the subexpression tree for `ast`.
    pub(super) fn plan(&mut self, ast: &Ast) -> Result<Node> {
        let all = traits(ast);
        if !all.needs_division() {
            return self.node(ast, Kind::Plain, all.shorter);
        }
        match ast {
            Ast::Group(inner, Some(number)) => {
                let inner = self.plan(inner)?;
                self.node(ast, Kind::Group(*number, Box::new(inner)), all.shorter)
            }
            Ast::Group(inner, None) => self.plan(inner),
            Ast::Back(number) => {
                let kind = Kind::Back { number: *number, min: 1, max: Some(1) };
                self.node(ast, kind, all.shorter)
            }
            Ast::Repeat(inner, quantifier) => self.plan_repeat(ast, inner, *quantifier),
            Ast::Alternate(branches) => {
                let nodes =
                    branches.iter().map(|branch| self.plan(branch)).collect::<Result<_>>()?;
                self.node(ast, Kind::Alternate(nodes), Some(false))
            }
            Ast::Concat(parts) => self.plan_concat(parts),
            Ast::Set(_) | Ast::Assert(_) | Ast::Look { .. } => {
                self.node(ast, Kind::Plain, all.shorter)
            }
        }
    }

    fn plan_repeat(&mut self, whole: &Ast, inner: &Ast, quantifier: Quantifier) -> Result<Node> {
        let (of_inner, all) = (traits(inner), traits(whole));
        let Quantifier { min, max, shorter } = quantifier;
        if max == Some(0) {
            return self.node(&Ast::Concat(vec![]), Kind::Plain, None);
        }
        let count = |count: u32| usize::try_from(count).unwrap_or(usize::MAX);
        let vacuous =
            shorter.is_none() || of_inner.shorter.is_none() || shorter == of_inner.shorter;
        if min == 1 && max == Some(1) && vacuous {
            return self.plan(inner);
        }
        if let Ast::Back(number) = inner {
            let kind = Kind::Back { number: *number, min: count(min), max: max.map(count) };
            return self.node(whole, kind, all.shorter);
        }
        if min > 0 && !of_inner.references && (min, max) != (1, Some(1)) {
            // Groups report only the last iteration, so the earlier iterations need not be divided.
            let fewer = Quantifier { min: min - 1, max: max.map(|max| max - 1), shorter };
            let before = Ast::Repeat(Box::new(inner.clone()), fewer);
            let left = self.node(&before, Kind::Plain, all.shorter)?;
            let right = self.plan(inner)?;
            return self.node(whole, Kind::Concat(Box::new(left), Box::new(right)), all.shorter);
        }
        let inner = Box::new(self.plan(inner)?);
        self.node(whole, Kind::Iterate { min: count(min), max: max.map(count), inner }, all.shorter)
    }

    /// Splits a concatenation into the longest prefix that needs no division, the next part, and the rest.
    fn plan_concat(&mut self, parts: &[Ast]) -> Result<Node> {
        let mut prefix = Traits::default();
        let messy = parts.iter().position(|part| {
            let with = prefix.with(traits(part));
            if !with.needs_division() {
                prefix = with;
            }
            with.needs_division()
        });
        let whole = Ast::Concat(parts.to_vec());
        let all = traits(&whole);
        let Some(messy) = messy else {
            return self.node(&whole, Kind::Plain, all.shorter);
        };
        let mut node = self.plan(&parts[messy])?;
        let rest = &parts[messy + 1..];
        if !rest.is_empty() {
            let tail = Ast::Concat(parts[messy..].to_vec());
            let of_tail = traits(&tail);
            let right = self.plan(&Ast::Concat(rest.to_vec()))?;
            let kind = Kind::Concat(Box::new(node), Box::new(right));
            node = self.node(&tail, kind, of_tail.shorter)?;
        }
        if messy == 0 {
            return Ok(node);
        }
        let before = Ast::Concat(parts[..messy].to_vec());
        let left = self.node(&before, Kind::Plain, prefix.shorter)?;
        self.node(&whole, Kind::Concat(Box::new(left), Box::new(node)), all.shorter)
    }
}
