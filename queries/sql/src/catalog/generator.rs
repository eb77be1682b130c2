//! Row generators for virtual relations.

use rotabase_values::context::{EvalContext, Settings};

use super::objects::Objects;
use super::state::SystemState;
use super::table::TableBuilder;

/// The inputs of a generator that runs on every scan.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    /// The objects of the current catalog.
    pub(crate) objects: &'a Objects,
    /// The server's current state.
    pub(crate) state: &'a dyn SystemState,
    /// The session's settings.
    pub(crate) settings: &'a Settings,
    /// The context of the running statement.
    pub(crate) context: &'a EvalContext,
}

/// The row generator of one virtual relation.
#[derive(Debug)]
pub(crate) struct RowGenerator {
    /// The relation's name.
    pub(super) name: &'static str,
    pub(super) source: Source,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    /// The rows depend only on the catalog, and are cached until it changes.
    Names(fn(&Objects, &mut TableBuilder<'_>)),
    /// The rows are generated on every scan.
    Live(fn(&Scope<'_>, &mut TableBuilder<'_>)),
}

impl RowGenerator {
    /// Defines a generator whose rows depend only on the catalog.
    pub(crate) const fn of_names(
        name: &'static str,
        rows: fn(&Objects, &mut TableBuilder<'_>),
    ) -> Self {
        Self { name, source: Source::Names(rows) }
    }

    /// Defines a generator whose rows depend on the session or the server's state.
    pub(crate) const fn live(
        name: &'static str,
        rows: fn(&Scope<'_>, &mut TableBuilder<'_>),
    ) -> Self {
        Self { name, source: Source::Live(rows) }
    }
}
