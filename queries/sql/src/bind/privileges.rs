//! The privileges that a statement requires.
//!
//! The binder records each relation when it resolves the name. The optimised plan cannot provide this list: it has no
//! views, it omits scans that the optimiser has removed, and it lacks the subqueries of clauses such as `ON CONFLICT`.

use std::borrow::Cow;
use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use rotabase_executor::relation::{Relation, RelationSchema};

use crate::bound::{Bound, ConflictAction, Insert};
use crate::catalog::{PUBLIC, View};
use crate::renamed_event::EventNames;
use crate::temporary::TemporaryStatement;
use crate::utility::Privilege;

/// An object that a statement or a view accesses.
#[derive(Clone, Debug)]
pub enum Requirement {
    /// A privilege on a built-in relation.
    Relation(Privilege, Arc<RelationSchema>),
    /// `SELECT` on a view.
    View(Arc<View>),
    /// A call of the named function, which reads the schedule.
    Function(Cow<'static, str>),
}

impl Requirement {
    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Relation(privilege, one), Self::Relation(other_privilege, other)) => {
                privilege == other_privilege && one.oid == other.oid
            }
            (Self::View(one), Self::View(other)) => Arc::ptr_eq(one, other),
            (Self::Function(one), Self::Function(other)) => one == other,
            _ => false,
        }
    }
}

/// The requirements of one statement, grouped by the role that must meet them.
#[derive(Clone, Debug, Default)]
pub struct RequiredPrivileges {
    of_caller: Vec<Requirement>,
    of_views: BTreeMap<String, Vec<Requirement>>,
    reads_all_rules: bool,
    event_names: EventNames,
}

impl RequiredPrivileges {
    /// The requirements for the role that runs the statement.
    pub fn of_caller(&self) -> &[Requirement] {
        &self.of_caller
    }

    /// The requirements for the owner of the user-defined view `name`. Empty unless the statement reads that view,
    /// directly or through other views.
    pub fn of_view(&self, name: &str) -> &[Requirement] {
        self.of_views.get(name).map_or(&[], Vec::as_slice)
    }

    /// Whether the owner of any view must meet a requirement.
    pub fn involves_owners(&self) -> bool {
        !self.of_views.is_empty()
    }

    /// Whether the statement reads `rule_breaches`, whose errors must name the failed house rule.
    pub fn reads_all_rules(&self) -> bool {
        self.reads_all_rules
    }

    /// The statement's use of the names of a renamed event, which is also checked before each execution.
    pub fn event_names(&self) -> EventNames {
        self.event_names
    }

    /// Adds the privileges on the tables that a statement changes.
    fn add_targets(&mut self, bound: &Bound) {
        let (table, privileges): (_, &[Privilege]) = match bound {
            _ if bound.temporary_target().is_some() => return,
            Bound::Insert(insert) => (&insert.table, privileges_of_insert(insert)),
            Bound::Update(update) => (&update.table, &[Privilege::Update, Privilege::Select]),
            Bound::Delete(delete) => (&delete.table, &[Privilege::Delete, Privilege::Select]),
            Bound::Truncate(truncate) => {
                for delete in truncate.deletes.iter().filter(|it| !it.table.schema().is_temporary())
                {
                    let table = Arc::clone(delete.table.schema());
                    add(&mut self.of_caller, Requirement::Relation(Privilege::Truncate, table));
                }
                return;
            }
            Bound::Explain(explain) => return self.add_targets(&explain.statement),
            Bound::With(with) => {
                with.writes.iter().for_each(|write| self.add_targets(&write.statement));
                return self.add_targets(&with.body);
            }
            _ => return,
        };
        for privilege in privileges {
            add(&mut self.of_caller, Requirement::Relation(*privilege, Arc::clone(table.schema())));
        }
    }
}

/// Returns the privileges that an INSERT requires. `ON CONFLICT DO UPDATE` reads and changes stored rows, so it also
/// needs UPDATE and SELECT. Any other INSERT returns only the rows that the caller supplied. Unlike in PostgreSQL, its
/// `RETURNING` therefore needs no SELECT. Stored roles with only INSERT rely on that.
fn privileges_of_insert(insert: &Insert) -> &'static [Privilege] {
    let conflict = insert.on_conflict.as_ref();
    if conflict.is_some_and(|it| matches!(it.action, ConflictAction::Update { .. })) {
        return &[Privilege::Insert, Privilege::Update, Privilege::Select];
    }
    &[Privilege::Insert]
}

/// Adds a requirement unless it is already listed. The size of the catalog therefore bounds the list.
fn add(requirements: &mut Vec<Requirement>, requirement: Requirement) {
    if !requirements.iter().any(|known| known.is_same(&requirement)) {
        requirements.push(requirement);
    }
}

/// Records requirements during binding. The binders of a statement and of its views share one record.
#[derive(Clone, Debug, Default)]
pub(crate) struct PrivilegeRecorder {
    required: Rc<RefCell<RequiredPrivileges>>,
    /// The view whose query is being bound.
    view: Option<Arc<View>>,
}

impl PrivilegeRecorder {
    /// Records a read of a built-in relation. Nothing is recorded for a relation outside schema `public`, which every
    /// role can read, unless its `read_as` names a table.
    pub(crate) fn read(&self, relation: &Arc<dyn Relation>) {
        let schema = relation.schema();
        self.event_names().note_columns(schema.columns.iter().map(|it| &*it.name));
        if schema.schema == PUBLIC || schema.read_as.is_some() {
            self.record(Requirement::Relation(Privilege::Select, Arc::clone(schema)));
        }
    }

    /// Records that a locking clause locks rows of a table, which requires UPDATE. For a clause inside a view, the
    /// view's owner needs that privilege.
    pub(crate) fn lock(&self, table: &Arc<dyn Relation>) {
        self.record(Requirement::Relation(Privilege::Update, Arc::clone(table.schema())));
    }

    /// Records a read of a view, and returns the recorder for the view's query.
    pub(crate) fn enter_view(&self, view: &Arc<View>) -> Self {
        self.event_names().note_columns(view.columns.iter().map(String::as_str));
        // Only its own session can read a temporary view, so its query needs the privileges of the current role.
        if view.is_temporary() {
            return self.clone();
        }
        self.record(Requirement::View(Arc::clone(view)));
        Self { required: Rc::clone(&self.required), view: Some(Arc::clone(view)) }
    }

    /// Records a call of a function that reads the schedule. As in PostgreSQL, a function runs with the privileges of
    /// the caller even inside a view.
    pub(crate) fn call(&self, function: Cow<'static, str>) {
        add(&mut self.required.borrow_mut().of_caller, Requirement::Function(function));
    }

    /// Records an expansion of `rule_breaches`.
    pub(crate) fn note_rules_read(&self) {
        self.required.borrow_mut().reads_all_rules = true;
    }

    /// Returns the record of the statement's use of event names.
    pub(crate) fn event_names(&self) -> RefMut<'_, EventNames> {
        RefMut::map(self.required.borrow_mut(), |required| &mut required.event_names)
    }

    fn record(&self, requirement: Requirement) {
        let required = &mut *self.required.borrow_mut();
        match &self.view {
            None => add(&mut required.of_caller, requirement),
            // Record nothing for the query of a built-in view. Such a view has no owner that could lose a privilege.
            Some(view) if view.built_in.is_some() => {}
            Some(view) => add(required.of_views.entry(view.name.clone()).or_default(), requirement),
        }
    }

    /// Returns all requirements of the bound statement.
    pub(crate) fn finish(self, bound: &Bound) -> RequiredPrivileges {
        let mut required = self.required.take();
        // CREATE VIEW stores its query without running it.
        if matches!(
            bound,
            Bound::CreateView(_) | Bound::Temporary(TemporaryStatement::CreateView(_))
        ) {
            required.event_names.require_check();
            return RequiredPrivileges { event_names: required.event_names, ..Default::default() };
        }
        required.add_targets(bound);
        required
    }
}
