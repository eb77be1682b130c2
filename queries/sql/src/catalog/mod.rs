//! The catalog: name lookup for projections, virtual tables and views, and the system relations that describe them.
//!
//! A [`Catalog`] is immutable. Creating or dropping a view builds a new one, so the binder never sees a partial change.
//! The virtual tables of `pg_catalog`, `information_schema` and `rotabase` are ordinary relations.
//!
//! Virtual tables generate their rows on demand from the [`System`] that the session's settings refer to. It holds the
//! current catalog and a [`SystemState`], through which the server supplies its sessions, shards and nodes as plain
//! rows.

mod acl_items;
mod advisory;
mod built_in;
mod cell;
mod definitions;
mod entry;
pub(crate) mod functions;
mod generator;
pub(crate) mod house_rules;
mod information_schema;
mod object_names;
mod objects;
mod pg;
mod planning_views;
mod privileges;
mod procedures;
mod relation;
mod rotabase;
pub mod setting_unit;
mod shapes;
mod state;
mod static_rows;
mod system;
mod system_columns;
mod table;
mod waits;

pub use advisory::{AdvisoryKey, AdvisoryLock, AdvisoryRow};
pub use built_in::with_system_relations;
pub(crate) use entry::real_schema;
pub use entry::{Catalog, Entry, PG_CATALOG, View, ViewComments};
pub use functions::all_functions;
pub use functions::context::may_select;
pub use functions::registered::FunctionReaders;
pub use house_rules::{house_rule_relations, is_house_rule_relation};
pub(crate) use objects::is_table;
pub use planning_views::{PlanningView, is_read_with_legs};
pub use privileges::{KNOWN_AIRPORTS, needs_grant_on_legs, needs_no_grant};
pub(crate) use procedures::{FIX_PARAMETERS, PROCEDURES};
pub use procedures::{ProcedureDefinition, ProcedureId};
pub use rotabase_executor::names::quote;
pub use rotabase_executor::relation::{PUBLIC, TEMPORARY};
pub use state::{
    ActivityRow, BOOTSTRAP_ROLE, CopyRow, CursorRow, GrantRow, GrantTarget, NoState, NodeRow,
    PreparedRow, ProjectionRow, ReceiverRow, ReplayRow, ReplicaRow, ReplicationRow, ReplyRow,
    RoleRow, ServerSettingRow, SessionRow, SettingRow, ShardRow, StatementRow, Stop, StorageRow,
    SystemState, role_oid,
};
pub use system::System;
pub(crate) use system_columns::{SystemColumn, XMIN};
