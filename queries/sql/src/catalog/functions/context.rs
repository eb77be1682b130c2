//! Helpers through which catalog functions reach the catalog and the server's state.

use std::sync::Arc;

use rotabase_values::context::EvalContext;
use rotabase_values::error::Result;
use rotabase_values::{Datum, ObjectNames, PgType};

use crate::catalog::objects::Objects;
use crate::catalog::privileges::allows;
use crate::catalog::system::System;

/// Returns the [`System`] (catalog and server state) that the statement's settings refer to.
pub(super) fn system(context: &EvalContext) -> &System {
    System::of(&context.settings)
}

/// The objects of the current catalog.
pub(super) fn objects(context: &EvalContext) -> Arc<Objects> {
    system(context).objects_for(&context.settings)
}

/// Returns whether the current role can read a table of the schedule.
pub fn may_select(context: &EvalContext, table: &str) -> bool {
    let (objects, user) = (objects(context), &context.settings.user);
    let class = objects.public(table);
    class.is_some_and(|class| allows(system(context).state(), &objects, user, class, "SELECT"))
}

/// Returns the OID of the named relation. Fails if the name is malformed, or if its schema or the relation does not
/// exist.
pub(super) fn relation(context: &EvalContext, name: &str) -> Result<u32> {
    ObjectNames::oid(&*objects(context), PgType::Regclass, name)
}

/// Wraps an optional string as a function result, with `None` as null.
pub(super) fn text_or_null(text: Option<impl AsRef<str>>) -> Result<Datum> {
    Ok(text.map_or(Datum::Null, Datum::text))
}
