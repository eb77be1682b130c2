//! Computes the text that a view stores, and the columns of a stored view.
//!
//! The text must not depend on its reader, so date literals get an unambiguous spelling, and relations outside the
//! default search path get their schema. Relative literals such as `'today'` keep following the clock, because stored
//! views have them, and must keep their meaning in a dump.

use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_executor::exec::Settings;
use rotabase_executor::plan::OutputColumn;
use rotabase_values::error::{Result, SqlError, bail, error};
use rotabase_values::typmod::format_type;

use super::binder::Binder;
use super::view_literals::ViewLiterals;
use crate::catalog::{Catalog, Entry, PUBLIC, View, quote};
use crate::view_text::ViewText;

/// A view's query in a form that has the same meaning in every session.
#[derive(Clone, Debug)]
pub struct ResolvedQuery {
    /// The text to store.
    pub text: String,
    /// The user-defined views that the query reads directly.
    pub inputs: Vec<Arc<View>>,
    /// The warning about a literal such as `'today'`, which follows the clock.
    pub warning: Option<SqlError>,
}

/// Rewrites the literals and relation names of `query` whose meaning depends on `settings`. `now` is the time of the
/// view's creation, in microseconds since 2000-01-01 UTC.
pub fn resolve_view_query(
    catalog: &Catalog,
    settings: &Settings,
    now: i64,
    query: &str,
) -> Result<ResolvedQuery> {
    let text = ViewText::parse(query)?;
    let bind = |literals: &mut ViewLiterals| {
        let budget = PlanningBudget::default();
        let mut binder = Binder::without_text(catalog, settings, &budget);
        binder.view_literals = Some(literals);
        binder.view.only_describes = true;
        binder.bind_query(&text.query).map(drop)
    };
    let mut literals = ViewLiterals::new(settings, now);
    bind(&mut literals)?;
    if literals.begin_second_pass() {
        bind(&mut literals)?;
    }
    let replacements = literals.replacements.iter();
    let mut edits: Vec<_> =
        replacements.map(|(span, value)| (text.range(*span), format!("'{value}'"))).collect();
    let mut inputs = Vec::new();
    for reference in text.references() {
        let Some(entry) = reference.find(catalog, &settings.search_path) else { continue };
        if reference.find(catalog, &[PUBLIC.to_owned()]).map(Entry::oid) != Some(entry.oid()) {
            let start = reference.range.start;
            edits.push((start..start, format!("{}.", quote(entry.schema()))));
        }
        if let Entry::View(view) = entry
            && view.built_in.is_none()
        {
            inputs.push(Arc::clone(view));
        }
    }
    let warning = literals.relative.map(|literal| {
        error!(WARNING, "the view evaluates '{literal}' at each read")
            .with_detail("PostgreSQL would store the value that the literal has now.")
            .with_hint("Use current_date or now() to follow the clock in both systems.")
    });
    Ok(ResolvedQuery { text: text.edited(edits), inputs, warning })
}

/// Returns the columns of a stored view, or the error that its readers get.
pub fn view_columns(
    catalog: &Catalog,
    settings: &Settings,
    view: &Arc<View>,
) -> Result<Arc<[OutputColumn]>> {
    let budget = PlanningBudget::default();
    let mut binder = Binder::without_text(catalog, settings, &budget);
    binder.view.only_describes = true;
    Ok(Arc::clone(&binder.bind_view(view, None)?.columns))
}

/// Fails with 42P16 unless the new columns of a view begin with its old ones.
pub fn check_replacement(old: &[OutputColumn], new: &[OutputColumn]) -> Result<()> {
    if new.len() < old.len() {
        bail!(INVALID_TABLE_DEFINITION, "cannot drop columns from view");
    }
    for (old, new) in old.iter().zip(new) {
        let name = &old.name;
        if *name != new.name {
            bail!(
                INVALID_TABLE_DEFINITION,
                "cannot change name of view column \"{name}\" to \"{}\"",
                new.name
            );
        }

        // Only casts and columns have a known modifier here, whereas PostgreSQL also keeps it through `coalesce` or `CASE`.
        let are_modifiers_known = old.typmod >= 0 && new.typmod >= 0;
        if old.ty != new.ty || (are_modifiers_known && old.typmod != new.typmod) {
            let (from, to) = (format_type(old.ty, old.typmod), format_type(new.ty, new.typmod));
            bail!(
                INVALID_TABLE_DEFINITION,
                "cannot change data type of view column \"{name}\" from {from} to {to}"
            );
        }
    }
    Ok(())
}
