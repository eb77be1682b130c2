//! Finds and rewrites the references from one user-defined view to another.
//!
//! A view is stored as text, so a change to its name or its columns has to change the text of the views that read it.
//! *Pinning* replaces a reference with a subquery that lists the view's columns by name.

use std::ops::ControlFlow;

use rotabase_values::error::{Result, SqlError};
use sqlparser::ast::{AccessExpr, Expr, Ident, TableFactor, Visit, Visitor};
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use crate::catalog::{Catalog, PG_CATALOG, PUBLIC, quote};
use crate::parse::keyword::word_of;
use crate::view_text::{Edit, Reference, ViewText};

/// The alias that marks a pinned reference.
pub(crate) const PINNED: &str = "*pinned*";

/// Returns whether the query of a user-defined view reads the relation `name` of schema `public`, which need not exist.
pub fn reads_view(catalog: &Catalog, query: &str, name: &str) -> bool {
    // Most views do not mention the name, and need no parsing. Only a Unicode escape can hide it.
    let lower = query.to_ascii_lowercase();
    (lower.contains(&name.to_ascii_lowercase().replace('"', "\"\"")) || lower.contains("u&\""))
        && ViewText::parse(query).is_ok_and(|text| !references(catalog, &text, name).is_empty())
}

/// Returns the query of a user-defined view with its references to the view `old` changed to `new`.
pub fn rename_view_in(catalog: &Catalog, query: &str, old: &str, new: &str) -> Result<String> {
    if !reads_view(catalog, query, old) {
        return Ok(query.to_owned());
    }
    let text = ViewText::parse(query)?;
    let renamed = format!("{PUBLIC}.{}", quote(new));
    replace_references(&text, (PUBLIC, old), &references(catalog, &text, old), (&renamed, ""))
}

/// Returns a query that reads exactly `columns` of the view `name`, in this order, whichever columns that view gets.
/// References that are already pinned keep their columns.
pub fn pin_columns(
    catalog: &Catalog,
    query: &str,
    name: &str,
    columns: &[String],
) -> Result<String> {
    let text = ViewText::parse(query)?;
    pin(&text, (PUBLIC, name), references(catalog, &text, name), columns)
}

/// Returns whether a query can change its meaning when one of its relations gains the last column `column`. That takes a
/// wildcard, a natural join, a reference to a whole row, an alias for a join, or another column of that name.
pub fn sees_new_column(query: &str, column: &str) -> bool {
    let Ok(text) = ViewText::parse(query) else { return false };
    let is_wildcard = |[before, star, after]: &[TokenWithSpan; 3]| {
        star.token == Token::Mul
            && (before.token == Token::Period
                || after.token == Token::Comma
                || word_of(after) == Some("from"))
    };
    let is_sensitive = |it: &TokenWithSpan| matches!(&it.token, Token::Word(word) if ["table", "natural", column].contains(&&*word.value));

    let names = text.references().into_iter().map(|it| it.alias.unwrap_or(it.name)).collect();
    text.tokens.array_windows().any(is_wildcard)
        || text.tokens.iter().any(is_sensitive)
        || text.query.visit(&mut WholeRows(names)).is_break()
}

/// Stops at an alias for a join, or at an unqualified reference to one of these names of relations.
struct WholeRows(Vec<String>);

impl Visitor for WholeRows {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        match expr {
            Expr::Identifier(name) if self.0.contains(&name.value) => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        }
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        match factor {
            TableFactor::NestedJoin { alias: Some(_), .. } => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        }
    }
}

/// Like [`pin_columns`], for a built-in relation that no view hides.
pub fn pin_built_in_columns(
    query: &str,
    (schema, name): (&str, &str),
    columns: &[String],
) -> Result<String> {
    let query = &pin_row_type(&ViewText::parse(query)?, name, columns);
    let text = ViewText::parse(query)?;
    let is_searched = [PG_CATALOG, PUBLIC].contains(&schema);
    let mut references = text.references();
    references
        .retain(|it| it.name == name && it.schema.as_ref().map_or(is_searched, |it| it == schema));
    if references.is_empty() {
        return Ok(query.to_owned());
    }
    pin(&text, (schema, name), references, columns)
}

/// Limits the row type `name` to `columns` in the calls that expand it, such as `json_populate_record(NULL::legs, …)`.
fn pin_row_type(text: &ViewText, name: &str, columns: &[String]) -> String {
    let has_word = |token: &TokenWithSpan, test: &dyn Fn(&str) -> bool| matches!(&token.token, Token::Word(word) if test(&word.value));
    let (list, alias) = (select_list(columns), quote(PINNED));

    let mut edits = Vec::new();
    for (at, [function, opening]) in text.tokens.array_windows().enumerate() {
        if opening.token != Token::LParen
            || !has_word(function, &|it| it.contains("_populate_record"))
        {
            continue;
        }
        let Some(argument @ [first, .., last]) =
            text.tokens[at + 2..].split(|it| it.token == Token::Comma).next()
        else {
            continue;
        };

        let is_cast = word_of(first) == Some("null") || word_of(first) == Some("cast");
        if is_cast && argument.iter().any(|token| has_word(token, &|it| it == name)) {
            let (start, end) = (text.range(first.span).start, text.range(last.span).end);
            edits.push((
                start..start,
                format!("(SELECT {alias} FROM (SELECT {list} FROM (SELECT ("),
            ));
            edits.push((end..end, format!(").*) {alias}) {alias} WHERE false)")));
        }
    }
    text.edited(edits)
}

fn pin(
    text: &ViewText,
    (schema, name): (&str, &str),
    mut references: Vec<Reference>,
    columns: &[String],
) -> Result<String> {
    references.retain(|it| it.alias.as_deref() != Some(PINNED));
    let opening = format!("(SELECT {} FROM {schema}.{}", select_list(columns), quote(name));
    let closing = format!(" {})", quote(PINNED));
    replace_references(text, (schema, name), &references, (&opening, &closing))
}

fn select_list(columns: &[String]) -> String {
    let items = columns.iter().map(|it| format!("{}.{}", quote(PINNED), quote(it)));
    items.collect::<Vec<_>>().join(", ")
}

/// Returns the names in `text` that denote the relation `name` of schema `public`.
fn references(catalog: &Catalog, text: &ViewText, name: &str) -> Vec<Reference> {
    let is_hidden = catalog.find(Some(PG_CATALOG), name, &[]).is_some();
    let mut all = text.references();
    all.retain(|it| it.name == name && it.schema.as_ref().map_or(!is_hidden, |it| it == PUBLIC));
    all
}

/// Replaces each reference to the view `name` with `opening`, and inserts `closing` before its alias. A reference
/// without an alias gets `name` as one, so the query's column references stay valid.
fn replace_references(
    text: &ViewText,
    (schema, name): (&str, &str),
    references: &[Reference],
    (opening, closing): (&str, &str),
) -> Result<String> {
    let mut qualifiers = SchemaQualifiers { text, schema, name, edits: Vec::new() };
    let _ = text.query.visit(&mut qualifiers);
    let mut edits = qualifiers.edits;
    for reference in references {
        let mut before = text.tokens_before(reference.range.start).iter().rev().peekable();
        if let Some(only) = before.next_if(|it| word_of(it) == Some("only")) {
            edits.push((text.range(only.span), String::new()));
        }
        if let Some(table) = before.next_if(|it| word_of(it) == Some("table")) {
            edits.push((text.range(table.span), "SELECT * FROM".to_owned()));
        }
        edits.push((reference.range.clone(), opening.to_owned()));
        let end = text.alias_offset(reference)?;
        let alias =
            if reference.alias.is_some() { String::new() } else { format!(" AS {}", quote(name)) };
        edits.push((end..end, format!("{closing}{alias}")));
    }
    let edited = text.edited(edits);
    ViewText::parse(&edited).map_err(|error| {
        SqlError::unsupported(format!("cannot update a view that depends on view \"{name}\""))
            .with_detail(format!("Its query would be invalid: {}.", error.message))
            .with_hint("Drop the dependent view first.")
    })?;
    Ok(edited)
}

/// Collects the edits that turn `schema.name.column` into `name.column`, which an alias resolves.
struct SchemaQualifiers<'a> {
    text: &'a ViewText,
    schema: &'a str,
    name: &'a str,
    edits: Vec<Edit>,
}

impl Visitor for SchemaQualifiers<'_> {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        let parts = name_parts(expr);
        if let [.., schema, own, _] = parts.as_slice()
            && schema.value == self.schema
            && own.value == self.name
        {
            let qualifier = Span::new(parts[0].span.start, own.span.start);
            self.edits.push((self.text.range(qualifier), String::new()));
        }
        ControlFlow::Continue(())
    }
}

/// Returns the parts of a qualified column reference, which may have subscripts.
fn name_parts(expr: &Expr) -> Vec<&Ident> {
    match expr {
        Expr::CompoundIdentifier(parts) => parts.iter().collect(),
        Expr::CompoundFieldAccess { root, access_chain } => {
            let Expr::Identifier(first) = &**root else { return Vec::new() };
            let rest = access_chain.iter().map_while(|access| match access {
                AccessExpr::Dot(Expr::Identifier(part)) => Some(part),
                _ => None,
            });
            std::iter::once(first).chain(rest).collect()
        }
        _ => Vec::new(),
    }
}
