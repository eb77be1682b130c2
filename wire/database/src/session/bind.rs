//! From a statement to what it is bound to, with the names and settings that its session has.

use std::borrow::Cow;
use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::{self, Bound, Statement};
use rotabase_queries::types::PgType;

use super::access::Access;
use super::api::PLAN_CHANGED;
use super::bound::{BoundStatement, SessionStatement};

/// Binds a statement against the names as they are now.
pub(crate) fn bind(
    access: &Access,
    statement: &Statement,
    declared: &[PgType],
) -> Result<Arc<BoundStatement>> {
    let (catalog, generation) = access.names.catalog();
    let settings = access.settings.shared();
    let (bound, privileges) = sql::bind_with_privileges(&catalog, &settings, statement, declared)?;
    let now = || access.now();
    Ok(Arc::new(BoundStatement::new(bound, privileges, &settings, generation, declared, now)))
}

/// Binds a statement that is prepared, or takes what another session has bound.
pub(crate) fn bind_prepared(
    access: &Access,
    text: &str,
    statement: &Statement,
    declared: &[PgType],
) -> Result<Arc<BoundStatement>> {
    let plans = &access.database.shared().plans;
    let (settings, generation) = (access.settings.shared(), access.names.generation());
    if let Some(bound) = plans.find(text, &settings, generation, declared) {
        return Ok(bound);
    }
    let bound = bind(access, statement, declared)?;
    plans.remember(text, &bound);
    Ok(bound)
}

/// The bound form of a prepared statement; bound anew if what it was bound with has changed.
///
/// It is lent where it can be: sessions share it, and each that counted itself among its owners would take that count
/// away from the others' caches.
pub(crate) fn bound_form<'p>(
    access: &Access,
    prepared: &'p SessionStatement,
) -> Result<Cow<'p, Arc<BoundStatement>>> {
    match &prepared.bound {
        Some(bound) if is_current(access, bound) => Ok(Cow::Borrowed(bound)),
        Some(bound) => bind_again(access, prepared, bound).map(Cow::Owned),
        None => bind(access, &prepared.statement, &prepared.declared).map(Cow::Owned),
    }
}

/// Binds a prepared statement to the names as they are now. The client goes on sending its parameters and reading its
/// rows as they were described: where these would be others, it has to prepare again.
fn bind_again(
    access: &Access,
    prepared: &SessionStatement,
    before: &BoundStatement,
) -> Result<Arc<BoundStatement>> {
    let mut again = prepared.again.lock();
    if let Some(bound) = again.as_ref().filter(|bound| is_current(access, bound)) {
        return Ok(Arc::clone(bound));
    }
    let bound = bind(access, &prepared.statement, before.bound.parameters())?;
    let shape = |bound: &Bound| -> Option<Vec<(String, PgType, i32)>> {
        let columns = bound.columns()?;
        Some(columns.iter().map(|it| (it.name.clone(), it.ty, it.typmod)).collect())
    };
    if shape(&bound.bound) != shape(&before.bound) {
        return Err(SqlError::unsupported(PLAN_CHANGED));
    }
    *again = Some(Arc::clone(&bound));
    Ok(bound)
}

/// Whether nothing has changed of what a statement was bound with.
pub(crate) fn is_current(access: &Access, bound: &BoundStatement) -> bool {
    bound.is_current(&access.settings.shared(), access.names.generation())
}
