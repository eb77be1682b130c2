//! The complete input of a COPY, with one part for each target, and the privileges that a part needs.

use std::sync::Arc;

use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::{CopyConflict, CopyFrom, CopyTarget, dump};
use rotabase_queries::tables::Target;

use crate::context::notices::TypedNotice;
use crate::node::copy_progress::Entry;
use crate::node::roles::Privilege;
use crate::statement::copy::commands::chunk::CONFLICT_HINT;
use crate::statement::copy::conversion::sheets::sheet::SheetInput;
use crate::statement::copy::formats::spool::Spooled;
use crate::statement::ssim_merge::CompleteFlights;
use crate::transaction::StatementContext;

/// A COPY whose input has arrived. It can be stored more than once.
pub(crate) struct CompleteCopy {
    pub(crate) parts: Vec<CopyPart>,
    /// The notices that state how the file was read.
    pub(crate) notices: Vec<TypedNotice>,
    pub(crate) entry: Arc<Entry>,
}

/// The input for one target. A workbook has several.
pub(crate) struct CopyPart {
    pub(crate) copy: CopyFrom,
    pub(crate) input: PartInput,
}

pub(crate) enum PartInput {
    Spooled(Spooled),
    Sheet(Arc<SheetInput>),
    /// The positions in a fleet list, which become maintenance periods.
    Positions(Arc<SheetInput>),
    /// The flights of the sheets that are filed, whose target is that of an SSIM file.
    Flights(Arc<CompleteFlights>),
}

impl CompleteCopy {
    /// Returns whether later parts must see the earlier ones, which takes a transaction.
    pub(crate) fn has_several_parts(&self) -> bool {
        self.parts.len() > 1
    }

    /// Completes the advice to add `ON_CONFLICT`, which alone would also turn the file's flights into edits.
    pub(crate) fn with_filing_hint(&self, error: SqlError) -> SqlError {
        let has_flights = self.parts.iter().any(|it| matches!(it.input, PartInput::Flights(_)));
        if !has_flights || error.hint.as_deref() != Some(CONFLICT_HINT) {
            return error;
        }
        error.with_hint(format!(
            "{CONFLICT_HINT} Unless the flights are your own edits, also specify COMPLETE or PARTIAL."
        ))
    }
}

pub(crate) fn check_privileges(context: &StatementContext, copy: &CopyFrom) -> Result<()> {
    let names = &context.names;
    match &copy.target {
        // A dump's rows for this relation are only spooled and skipped.
        CopyTarget::Table { table, .. } if !dump::is_read_only(table.schema()) => {
            let schema = table.schema();
            names.check_write(Privilege::Insert, Target::of_write(schema)?)?;
            if copy.options.on_conflict == CopyConflict::Update {
                names.check_privilege(Privilege::Update, schema.schema, &schema.name)?;
            }
            Ok(())
        }
        CopyTarget::Schedule(_) => {
            let may_write = |table: &Target| {
                [Privilege::Insert, Privilege::Update]
                    .into_iter()
                    .any(|it| names.check_write(it, *table).is_ok())
            };
            if Target::ALL.iter().any(may_write) {
                Ok(())
            } else {
                names.check_write(Privilege::Insert, Target::Legs)
            }
        }
        CopyTarget::Table { .. } | CopyTarget::Ssim | CopyTarget::Messages => {
            names.check_privilege(Privilege::Insert, PUBLIC, "legs")
        }
        CopyTarget::LegRotations(_) => names.check_privilege(Privilege::Update, PUBLIC, "legs"),
    }
}

/// Returns the table of the schedule that a COPY writes to, or an empty name for a temporary table.
pub(crate) fn table_of(target: &CopyTarget) -> &'static str {
    match target {
        CopyTarget::Table { table, .. } => {
            Target::of_relation(table.schema()).map_or("", Target::table)
        }
        CopyTarget::Schedule(_)
        | CopyTarget::Ssim
        | CopyTarget::Messages
        | CopyTarget::LegRotations(_) => "legs",
    }
}
