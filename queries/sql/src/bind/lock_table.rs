//! Binds `LOCK TABLE` in `ACCESS SHARE` mode, which promises only that a relation is not dropped.

use rotabase_values::error::{Result, SqlState};
use sqlparser::ast::ObjectName;

use super::binder::Binder;
use crate::bound::Bound;
use crate::catalog::Entry;
use crate::utility::Utility;

impl Binder<'_> {
    /// Warns about each name for which the promise does not hold.
    pub(super) fn bind_lock_table(&self, names: &[ObjectName]) -> Result<Bound> {
        for name in names {
            let reason = match self.find_entry(name) {
                Ok(entry @ Entry::View(_)) if !entry.is_built_in() && !entry.is_temporary() => {
                    "Other sessions can still replace or drop the view."
                }
                Ok(_) => continue,
                Err(error) if error.state == SqlState::UNDEFINED_TABLE => {
                    "The relation does not exist."
                }
                Err(error) => return Err(error),
            };
            self.remarks.ignore(&format!("LOCK TABLE {name}"), reason);
        }
        Ok(Bound::Utility(Utility::LockTable))
    }
}
