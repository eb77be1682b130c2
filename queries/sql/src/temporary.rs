//! Bound statements on a session's temporary tables and views. INSERT, UPDATE, DELETE and TRUNCATE keep their usual form.

use std::sync::Arc;

use rotabase_executor::plan::{Expr, Plan};
use rotabase_executor::relation::{Column, RelationSchema};
use rotabase_values::PgType;
use rotabase_values::error::SqlError;

use crate::bound::{Bound, CopyFrom, Delete, Insert, Update};
use crate::catalog::View;

/// A statement that defines or loads a temporary relation.
#[derive(Clone, Debug)]
pub enum TemporaryStatement {
    /// `CREATE TEMP TABLE`.
    CreateTable(Box<CreateTable>),
    /// `CREATE TEMP VIEW`, or a `CREATE VIEW` that reads a temporary relation.
    CreateView(Box<CreateTemporaryView>),
    /// `DROP TABLE` or `DROP VIEW`.
    Drop {
        /// The command tag.
        tag: &'static str,
        /// The relations, including those that `CASCADE` adds.
        names: Vec<String>,
        /// The notices about skipped and added relations.
        notices: Vec<SqlError>,
    },
    /// `COPY .. FROM STDIN`.
    Copy(Arc<TemporaryCopy>),
}

/// The effect of each COMMIT on a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnCommit {
    /// The table keeps its rows.
    PreserveRows,
    /// The table is emptied.
    DeleteRows,
    /// The table is dropped.
    Drop,
}

/// `CREATE TEMP TABLE`.
#[derive(Clone, Debug)]
pub struct CreateTable {
    /// The command tag, unless the statement stores rows.
    pub tag: &'static str,
    /// The table's name.
    pub name: String,
    /// The table's columns.
    pub columns: Vec<Column>,
    /// `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// `ON COMMIT`.
    pub on_commit: OnCommit,
    /// The query for the initial rows.
    pub source: Option<Plan>,
    /// The types of the parameters.
    pub parameters: Vec<PgType>,
}

/// `CREATE TEMP VIEW`.
#[derive(Clone, Debug)]
pub struct CreateTemporaryView {
    /// The definition. The caller assigns its OID.
    pub view: View,
    /// `OR REPLACE`.
    pub replace: bool,
    /// Whether the view is temporary only because it reads a temporary relation.
    pub is_implicit: bool,
}

/// `COPY .. FROM STDIN` into a temporary table.
#[derive(Debug)]
pub struct TemporaryCopy {
    /// The table, the input's columns and the options.
    pub copy: CopyFrom,
    /// The value of each of the table's columns, computed from the input's columns.
    pub row: Vec<Expr>,
}

impl TemporaryStatement {
    pub(crate) fn tag(&self) -> &'static str {
        match self {
            Self::CreateTable(create) => create.tag,
            Self::Drop { tag, .. } => tag,
            Self::CreateView(_) => "CREATE VIEW",
            Self::Copy(_) => "COPY",
        }
    }

    pub(crate) fn parameters(&self) -> &[PgType] {
        if let Self::CreateTable(create) = self { &create.parameters } else { &[] }
    }

    /// Returns the query that the statement runs, if it has one.
    pub fn source(&self) -> Option<&Plan> {
        if let Self::CreateTable(create) = self { create.source.as_ref() } else { None }
    }

    /// Like [`Self::source`], for changing the query.
    pub fn source_mut(&mut self) -> Option<&mut Plan> {
        if let Self::CreateTable(create) = self { create.source.as_mut() } else { None }
    }
}

impl Bound {
    /// Returns the table of an INSERT, UPDATE or DELETE if that table is temporary.
    pub fn temporary_target(&self) -> Option<&Arc<RelationSchema>> {
        let (Self::Insert(Insert { table, .. })
        | Self::Update(Update { table, .. })
        | Self::Delete(Delete { table, .. })) = self
        else {
            return None;
        };
        Some(table.schema()).filter(|schema| schema.is_temporary())
    }
}
