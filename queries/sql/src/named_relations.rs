//! Finds the relations that a view definition refers to, and schema-qualifies their names for display.

use std::ops::{ControlFlow, Range};

use rotabase_engine::sort::SharedSort as _;
use sqlparser::ast::{ObjectName, Query, Visit, Visitor};

use super::statement::Node;
use crate::catalog::{Catalog, Entry, PG_CATALOG, quote};

/// A reference to a relation in the text of a query.
#[derive(Clone, Debug)]
pub(crate) struct RelationReference {
    /// The catalog entry that the name resolves to.
    pub(crate) entry: Entry,
    /// The byte offset at which to insert a schema, if the name is unqualified.
    bare_at: Option<usize>,
    /// The bytes of the whole name, including its qualifiers.
    pub(super) range: Range<usize>,
}

/// An AST visitor that collects the relation names that do not refer to a `WITH` query.
#[derive(Default)]
struct Names {
    relations: Vec<ObjectName>,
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

impl Visitor for Names {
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

    fn pre_visit_relation(&mut self, relation: &ObjectName) -> ControlFlow<()> {
        let unqualified = if let [part] = relation.0.as_slice() { part.as_ident() } else { None };
        if !unqualified.is_some_and(|name| self.scopes.iter().any(|it| it.defines(&name.value))) {
            self.relations.push(relation.clone());
        }
        ControlFlow::Continue(())
    }
}

/// Returns the relations that `query` refers to, resolved with the search path `path`. Returns an empty list if the
/// text is not a single valid query.
pub(crate) fn named_relations(
    catalog: &Catalog,
    query: &str,
    path: &[String],
) -> Vec<RelationReference> {
    let Ok(statements) = super::parse(query) else { return Vec::new() };
    let [statement] = statements.as_slice() else { return Vec::new() };
    let Node::Query(parsed) = &statement.node else { return Vec::new() };
    let mut names = Names::default();
    let _ = parsed.visit(&mut names);
    let found = |name: &ObjectName| {
        let parts: Vec<_> = name.0.iter().filter_map(|part| part.as_ident()).collect();
        let (schema, relation) = match parts.as_slice() {
            [relation] => (None, relation),
            [.., schema, relation] => (Some(schema.value.as_str()), relation),
            [] => return None,
        };
        let entry = catalog.find(schema, &relation.value, path)?.clone();
        let byte = |location| statement.source.positions.byte(location);
        let range = byte(parts[0].span.start)..byte(relation.span.end);
        Some(RelationReference { entry, bare_at: schema.is_none().then_some(range.start), range })
    };
    names.relations.iter().filter_map(found).collect()
}

/// Returns a view's query with a schema added to each unqualified relation whose schema is not in the session's search
/// path, `searched`. `path` is the view's own search path.
pub(crate) fn qualified(
    catalog: &Catalog,
    query: &str,
    path: &[String],
    searched: &[String],
) -> String {
    let mut text = query.to_owned();
    let mut missing: Vec<(usize, String)> = named_relations(catalog, query, path)
        .into_iter()
        .filter(|named| named.entry.schema() != PG_CATALOG)
        .filter(|named| !searched.iter().any(|schema| schema == named.entry.schema()))
        .filter_map(|named| Some((named.bare_at?, quote(named.entry.schema()))))
        .collect();
    missing.sort_shared();
    missing.dedup();
    for (at, schema) in missing.into_iter().rev() {
        text.insert_str(at, &format!("{schema}."));
    }
    text
}
