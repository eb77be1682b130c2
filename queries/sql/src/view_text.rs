//! The parsed text of a view's query, with the locations of its relation names.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_values::error::{Result, SqlError};
use sqlparser::ast::{Expr, Query, Spanned as _, TableFactor, TableVersion, Visit, Visitor};
use sqlparser::tokenizer::{Span, TokenWithSpan};

use crate::catalog::{Catalog, Entry};
use crate::parse::constants::is_accidental_alias;
use crate::parse::lex::lex;
use crate::parse::position::Positions;
use crate::parse::token_cursor::TokenCursor;
use crate::parse::{parse_expressions, parse_query};

/// The maximum number of tokens of an expression after the end of its span, which omits brackets and type names.
const TRAILING_TOKENS_MAX: usize = 64;

/// A byte range of a text, and its replacement.
pub(crate) type Edit = (Range<usize>, String);

/// A view's query with its tokens.
pub(crate) struct ViewText {
    pub(crate) query: Box<Query>,
    pub(crate) tokens: Vec<TokenWithSpan>,
    positions: Arc<Positions>,
}

/// The name of a relation in a `FROM` clause.
pub(crate) struct Reference {
    pub(crate) schema: Option<String>,
    pub(crate) name: String,
    /// The bytes of the whole name, including its qualifiers.
    pub(crate) range: Range<usize>,
    pub(crate) alias: Option<String>,
    /// The expression of `FOR SYSTEM_TIME AS OF`.
    as_of: Option<Expr>,
}

impl Reference {
    /// Resolves the name with the search path `path`.
    pub(crate) fn find<'c>(&self, catalog: &'c Catalog, path: &[String]) -> Option<&'c Entry> {
        catalog.find(self.schema.as_deref(), &self.name, path)
    }
}

impl ViewText {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        Self::parse_within(text, &PlanningBudget::default())
    }

    /// Like [`Self::parse`], with the caller's budget.
    pub(crate) fn parse_within(text: &str, budget: &PlanningBudget) -> Result<Self> {
        budget.note_work(text.len());
        let lexed = lex(&Arc::from(text), budget)?;
        let query = parse_query(&TokenCursor::new(&lexed.tokens, &lexed.positions, budget))?;
        Ok(Self { query, tokens: lexed.tokens, positions: lexed.positions })
    }

    /// Converts a span into a byte range.
    pub(crate) fn range(&self, span: Span) -> Range<usize> {
        self.positions.byte(span.start)..self.positions.byte(span.end)
    }

    /// Returns the tokens that start before the byte `offset`.
    pub(crate) fn tokens_before(&self, offset: usize) -> &[TokenWithSpan] {
        &self.tokens[..self.tokens.partition_point(|it| self.range(it.span).start < offset)]
    }

    /// Returns the relation names that do not refer to a `WITH` query.
    pub(crate) fn references(&self) -> Vec<Reference> {
        let mut names = Names { text: self, references: Vec::new(), scopes: Vec::new() };
        let _ = self.query.visit(&mut names);
        names.references
    }

    /// Returns the byte offset at which a reference takes its alias: after the name and any `FOR SYSTEM_TIME` clause.
    pub(crate) fn alias_offset(&self, reference: &Reference) -> Result<usize> {
        /// The number of tokens in `FOR SYSTEM_TIME AS OF`.
        const KEYWORDS: usize = 4;
        let Some(as_of) = &reference.as_of else { return Ok(reference.range.end) };
        let first = self.tokens_before(reference.range.end).len() + KEYWORDS;
        let span = as_of.span();
        let shortest = self.tokens.partition_point(|it| it.span.end < span.end).max(first);
        let budget = PlanningBudget::default();
        let is_last = |last: &usize| {
            let cursor = TokenCursor::new(&self.tokens[first..=*last], &self.positions, &budget);
            parse_expressions(&cursor).is_ok_and(|parsed| parsed.first() == Some(as_of))
        };
        let last = (shortest..self.tokens.len()).take(TRAILING_TOKENS_MAX).find(is_last);
        last.map(|last| self.range(self.tokens[last].span).end).ok_or_else(|| {
            SqlError::unsupported("FOR SYSTEM_TIME clause of a dependent view is too complex")
                .with_detail(format!("The dependent view's query is: {}", self.positions.text()))
                .with_hint("Drop the dependent view first.")
        })
    }

    /// Returns the edits that put `AS` before each alias that only earlier releases accept without it.
    pub(crate) fn explicit_aliases(&self) -> impl Iterator<Item = Edit> {
        let aliased = self.tokens.windows(2).filter(|pair| is_accidental_alias(&pair[0], &pair[1]));
        aliased.map(|pair| {
            (self.range(pair[0].span).end..self.range(pair[1].span).start, " AS ".to_owned())
        })
    }

    /// Returns the text with edits applied, which must not overlap.
    pub(crate) fn edited(&self, mut edits: Vec<Edit>) -> String {
        edits.sort_by_key(|(range, _)| (range.start, range.end));
        edits.dedup();
        let original = self.positions.text();
        let (mut text, mut copied) = (String::new(), 0);
        for (range, replacement) in edits {
            append(&mut text, &original[copied..range.start]);
            append(&mut text, &replacement);
            copied = range.end;
        }
        append(&mut text, &original[copied..]);
        text
    }
}

/// Appends `more`, after a space if two words would otherwise merge, as in `FROM"old"WHERE`.
fn append(text: &mut String, more: &str) {
    let is_in_word = |it: char| it.is_alphanumeric() || it == '_';
    if text.ends_with(is_in_word) && more.starts_with(is_in_word) {
        text.push(' ');
    }
    text.push_str(more);
}

/// An AST visitor that collects the relation names that do not refer to a `WITH` query.
struct Names<'a> {
    text: &'a ViewText,
    references: Vec<Reference>,
    /// One scope for each query that encloses the visited node, outermost first.
    scopes: Vec<WithScope>,
}

/// The `WITH` queries of one query.
#[derive(Default)]
struct WithScope {
    names: Vec<String>,
    is_recursive: bool,
    /// The number of subqueries that have been visited completely. The `WITH` queries come first.
    visited: usize,
}

impl WithScope {
    /// Without `RECURSIVE`, a `WITH` query is visible only after its own definition.
    fn defines(&self, name: &str) -> bool {
        let visible = if self.is_recursive { self.names.len() } else { self.visited };
        self.names.iter().take(visible).any(|defined| defined == name)
    }
}

impl Visitor for Names<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        let scope = query.with.as_ref().map(|with| WithScope {
            names: with.cte_tables.iter().map(|cte| cte.alias.name.value.clone()).collect(),
            is_recursive: with.recursive,
            visited: 0,
        });
        self.scopes.push(scope.unwrap_or_default());
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.scopes.pop();
        if let Some(outer) = self.scopes.last_mut() {
            outer.visited += 1;
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        let TableFactor::Table { name, alias, args: None, version, .. } = factor else {
            return ControlFlow::Continue(());
        };
        let parts: Vec<_> = name.0.iter().filter_map(|part| part.as_ident()).collect();
        let (schema, own) = match parts.as_slice() {
            [own] if !self.scopes.iter().any(|it| it.defines(&own.value)) => (None, own),
            [.., schema, own] => (Some(schema.value.clone()), own),
            _ => return ControlFlow::Continue(()),
        };
        self.references.push(Reference {
            schema,
            name: own.value.clone(),
            range: self.text.range(Span::new(parts[0].span.start, own.span.end)),
            alias: alias.as_ref().map(|it| it.name.value.clone()),
            as_of: match version {
                Some(TableVersion::ForSystemTimeAsOf(expr)) => Some(expr.clone()),
                _ => None,
            },
        });
        ControlFlow::Continue(())
    }
}
