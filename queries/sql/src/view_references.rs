//! Finds and rewrites the references from one user-defined view to another.
//!
//! A view is stored as text, so renaming a view has to change the text of the views that read it.

use std::ops::{ControlFlow, Range};

use rotabase_engine::sort::SharedSort as _;
use rotabase_values::error::{Result, SqlError};
use sqlparser::ast::{
    Expr, Ident, ObjectName, Query, SelectItem, SelectItemQualifiedWildcardKind, SetExpr,
    TableFactor, Visit, Visitor,
};

use super::named_relations::named_relations;
use super::statement::Node;
use crate::catalog::{Catalog, PUBLIC, quote};

/// Returns whether the query of a user-defined view reads the relation `name` of schema `public`.
pub fn reads_view(catalog: &Catalog, query: &str, name: &str) -> bool {
    !references(catalog, query, name).is_empty()
}

/// Returns the query of a user-defined view with its references to the view `old` changed to `new`. A reference without
/// an alias gets the old name as one, so the query's column references stay valid. `TABLE old` accepts no alias and
/// gets none.
pub fn rename_view_in(catalog: &Catalog, query: &str, old: &str, new: &str) -> Result<String> {
    let references = references(catalog, query, old);
    if references.is_empty() {
        return Ok(query.to_owned());
    }
    let statements = super::parse(query)?;
    let Some((Node::Query(parsed), source)) = statements.first().map(|it| (&it.node, &it.source))
    else {
        return Err(SqlError::internal("the text of a view is not a query"));
    };
    let mut uses = Uses { old, aliased: Vec::new(), qualified: Vec::new() };
    let _ = parsed.visit(&mut uses);
    let byte = |ident: &Ident| source.positions.byte(ident.span.start);
    // `public.old.column` becomes `old.column`, which the alias resolves.
    let qualifiers =
        uses.qualified.iter().map(|(first, own)| (byte(first)..byte(own), String::new()));
    let mut edits: Vec<(Range<usize>, String)> = qualifiers.collect();
    for range in references {
        let has_alias = uses.aliased.iter().any(|first| byte(first) == range.start);
        let name = format!("{PUBLIC}.{}", quote(new));
        let keeps_name = !has_alias && !follows_table(&query[..range.start]);
        edits.push((range, if keeps_name { format!("{name} {}", quote(old)) } else { name }));
    }
    edits.sort_shared_by_key(|(range, _)| std::cmp::Reverse(range.start));
    edits.dedup();
    let mut text = query.to_owned();
    for (range, replacement) in edits {
        text.replace_range(range, &replacement);
    }
    super::parse(&text).map_err(|_| {
        SqlError::unsupported(format!("cannot rename view \"{old}\" in a view that depends on it"))
            .with_detail(format!("The dependent view's query is: {query}"))
            .with_hint(format!("Give \"{old}\" an alias in that query."))
    })?;
    Ok(text)
}

/// Returns the byte ranges of the names in `query` that resolve to the relation `name` of schema `public`.
fn references(catalog: &Catalog, query: &str, name: &str) -> Vec<Range<usize>> {
    // Most views do not mention the name, and need no parsing. Only a Unicode escape can hide it.
    let lower = query.to_lowercase();
    if !lower.contains(&name.to_lowercase().replace('"', "\"\"")) && !lower.contains("u&\"") {
        return Vec::new();
    }
    let all = named_relations(catalog, query, &[PUBLIC.to_owned()]).into_iter();
    all.filter(|it| it.entry.schema() == PUBLIC && it.entry.name() == name)
        .map(|it| it.range)
        .collect()
}

/// Whether `text` ends with the keyword of a `TABLE name` query, which accepts no alias.
fn follows_table(text: &str) -> bool {
    let last = text.trim_end().rsplit(|it: char| !it.is_alphanumeric() && it != '_').next();
    last.is_some_and(|word| word.eq_ignore_ascii_case("table"))
}

/// Collects the places where a query uses the name of the renamed view as a range variable.
struct Uses<'a> {
    old: &'a str,
    /// The first identifier of each relation name that has an alias.
    aliased: Vec<Ident>,
    /// The first identifier and the view's name in each column reference that includes the schema.
    qualified: Vec<(Ident, Ident)>,
}

impl Uses<'_> {
    /// Notes the qualifier of a column reference or a wildcard.
    fn note_qualifier(&mut self, parts: &[Ident]) {
        if let [.., schema, own] = parts
            && schema.value == PUBLIC
            && own.value == self.old
        {
            self.qualified.push((parts[0].clone(), own.clone()));
        }
    }

    fn note_wildcard(&mut self, name: &ObjectName) {
        let parts: Vec<Ident> = name.0.iter().filter_map(|part| part.as_ident().cloned()).collect();
        self.note_qualifier(&parts);
    }

    fn note_wildcards_of(&mut self, body: &SetExpr) {
        match body {
            SetExpr::Select(select) => {
                for item in &select.projection {
                    use SelectItemQualifiedWildcardKind::ObjectName as Named;
                    if let SelectItem::QualifiedWildcard(Named(name), _) = item {
                        self.note_wildcard(name);
                    }
                }
            }
            SetExpr::SetOperation { left, right, .. } => {
                self.note_wildcards_of(left);
                self.note_wildcards_of(right);
            }
            _ => {}
        }
    }
}

impl Visitor for Uses<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        self.note_wildcards_of(&query.body);
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, alias: Some(_), .. } = factor {
            self.aliased.extend(name.0.first().and_then(|part| part.as_ident()).cloned());
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        match expr {
            Expr::CompoundIdentifier(parts) => self.note_qualifier(&parts[..parts.len() - 1]),
            Expr::QualifiedWildcard(name, _) => self.note_wildcard(name),
            _ => {}
        }
        ControlFlow::Continue(())
    }
}
