//! Gives running statements access to the current catalog and the server's state.
//!
//! The settings of every session refer to one shared [`System`], which resolves names for the `reg*` types. Virtual
//! relations and catalog functions retrieve the `System` from those settings. They thus see the current catalog without
//! the catalog holding a reference to itself.

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use rotabase_values::context::Settings;
use rotabase_values::error::{Result, bail};
use rotabase_values::{ObjectNames, PgType};

use super::entry::{Catalog, Entry};
use super::objects::Objects;
use super::state::{SystemState, role_oid};
use crate::dump::{self, TablePattern};

/// The current catalog and the server's state, shared by all sessions.
#[derive(Debug)]
pub struct System {
    objects: RwLock<Arc<Objects>>,
    state: Arc<dyn SystemState>,
    temporary: Option<TemporaryLayer>,
    selection: Option<DumpSelection>,
}

/// The optional relations that the patterns of one `pg_dump` session select, and the objects that it therefore sees.
#[derive(Debug)]
struct DumpSelection {
    oids: Vec<u32>,
    objects: Arc<Objects>,
}

/// The temporary relations that one session sees on top of another system.
#[derive(Debug)]
struct TemporaryLayer {
    base: Arc<System>,
    entries: Arc<[Entry]>,
    /// The objects of `base` that were last combined with `entries`.
    combined_with: Mutex<Option<Arc<Objects>>>,
}

impl System {
    /// Creates a system with an empty catalog.
    pub fn new(state: Arc<dyn SystemState>) -> Self {
        Self {
            objects: RwLock::new(Arc::new(Objects::new(Arc::default(), Vec::new()))),
            state,
            temporary: None,
            selection: None,
        }
    }

    /// Returns a system that follows this one, and also has a session's temporary relations.
    #[must_use]
    pub fn with_temporary(self: Arc<Self>, entries: Arc<[Entry]>) -> Self {
        let (objects, state) = (RwLock::new(self.objects()), Arc::clone(&self.state));
        let layer = TemporaryLayer { base: self, entries, combined_with: Mutex::default() };
        Self { objects, state, temporary: Some(layer), selection: None }
    }

    /// Returns a snapshot of this system in which `pg_dump` also sees the optional relations that `pattern` selects.
    /// Returns `None` if the pattern adds none.
    pub fn with_dumped(&self, pattern: &TablePattern) -> Option<Self> {
        let objects = self.objects();
        let earlier = self.selection.as_ref().map_or(&[][..], |it| &it.oids[..]);
        let relations = objects.classes.iter().filter_map(|it| Some(it.relation()?.schema()));
        let oids: Vec<u32> = relations
            .filter(|it| {
                dump::is_optional(it) && (earlier.contains(&it.oid) || pattern.selects(it))
            })
            .map(|it| it.oid)
            .collect();
        (oids != earlier).then(|| Self {
            selection: Some(DumpSelection { objects: Arc::new(objects.dumped_with(&oids)), oids }),
            objects: RwLock::new(objects),
            state: Arc::clone(&self.state),
            temporary: None,
        })
    }

    /// Makes `catalog` current and takes a snapshot of the grants. Call this whenever a view, role or grant changes.
    /// Running statements may still see the previous catalog.
    pub fn publish(&self, catalog: Arc<Catalog>) {
        let objects = Arc::new(Objects::new(catalog, self.state.grants()));
        *self.objects.write() = objects;
    }

    /// Returns the server's state.
    pub fn state(&self) -> &dyn SystemState {
        &*self.state
    }

    /// Returns the objects of the current catalog.
    pub(crate) fn objects(&self) -> Arc<Objects> {
        if let Some(layer) = &self.temporary {
            let (base, mut combined_with) = (layer.base.objects(), layer.combined_with.lock());
            if !combined_with.as_ref().is_some_and(|it| Arc::ptr_eq(it, &base)) {
                *self.objects.write() = Arc::new(base.with_temporary(&layer.entries));
                *combined_with = Some(base);
            }
        }
        Arc::clone(&self.objects.read())
    }

    /// Returns the objects that a session sees. A `pg_dump` session gets the variant that PostgreSQL can restore.
    pub(crate) fn objects_for(&self, settings: &Settings) -> Arc<Objects> {
        match &self.selection {
            Some(selection) => Arc::clone(&selection.objects),
            None if dump::is_dumping(settings) => self.objects().dumped(),
            None => self.objects(),
        }
    }

    /// Returns the name of the role with this OID.
    pub(crate) fn role_name(&self, oid: u32) -> Option<String> {
        self.state.roles().into_iter().map(|role| role.name).find(|name| role_oid(name) == oid)
    }
}

impl ObjectNames for System {
    fn name(&self, ty: PgType, oid: u32) -> Option<String> {
        match ty {
            PgType::Regrole => {
                self.role_name(oid).map(|name| rotabase_executor::names::quote(&name))
            }
            _ => self.objects().name(ty, oid),
        }
    }

    fn oid(&self, ty: PgType, name: &str) -> Result<u32> {
        if ty != PgType::Regrole {
            return self.objects().oid(ty, name);
        }
        let role = match rotabase_executor::names::parts(name).as_deref() {
            Some([role]) => role.clone(),
            _ => bail!(INVALID_NAME, "invalid name syntax"),
        };
        let known = self.state.roles().iter().any(|it| it.name == role);
        if known { Ok(role_oid(&role)) } else { Err(rotabase_values::undefined_object(ty, &role)) }
    }
}
