//! Binds the statements that change the name, the owner or the comments of a view.

use rotabase_values::error::{Result, SqlError, SqlState, error};

use super::binder::Binder;
use crate::bound::{Bound, Skipped};
use crate::catalog::Entry;
use crate::statement::AlterViewNode;
use crate::utility::{Utility, ViewChange};

impl Binder<'_> {
    pub(super) fn bind_alter_view(&self, node: &AlterViewNode) -> Result<Bound> {
        let AlterViewNode { tag, name, if_exists, change, refusal } = node;
        let entry = match self.find_entry(name) {
            Ok(entry) => entry,
            Err(error) if *if_exists && error.state == SqlState::UNDEFINED_TABLE => {
                let notices = vec![error!(SUCCESSFUL_COMPLETION, "{}, skipping", error.message)];
                return Ok(Bound::Skipped(Skipped { tag, notices, rest: None }));
            }
            Err(error) => return Err(SqlError { position: None, ..error }),
        };
        if entry.is_temporary() {
            let message =
                format!("{tag} is not supported for temporary relation \"{}\"", entry.name());
            return Err(
                SqlError::unsupported(message).with_hint("Drop the relation and create it again.")
            );
        }
        let view = match (&entry, refusal) {
            (Entry::View(view), _) if view.built_in.is_none() => view,
            (_, Some(refusal)) => return Err(refusal.clone()),
            (_, None) => return Err(self.not_a_user_view(&entry)),
        };
        if let ViewChange::Comment { column: Some(column), .. } = change
            && !view.columns.contains(column)
        {
            let message =
                format!("column \"{column}\" of relation \"{}\" does not exist", view.name);
            return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message));
        }
        let rest = Utility::AlterView { view: view.name.clone(), change: change.clone(), tag };
        Ok(Bound::Skipped(Skipped { tag, notices: Vec::new(), rest: Some(rest) }))
    }

    fn not_a_user_view(&self, entry: &Entry) -> SqlError {
        let name = entry.name();
        if self.relation_kind((Some(entry.schema()), name)) == Some("table") {
            return error!(WRONG_OBJECT_TYPE, "\"{name}\" is not a view");
        }
        error!(INSUFFICIENT_PRIVILEGE, "permission denied: \"{name}\" is a built-in view")
            .with_hint("Create a view of your own that selects from it.")
    }
}
