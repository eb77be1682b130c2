//! `COPY … WITH (ON_CONFLICT update|ignore)`: handles input rows whose keys already exist.

use std::sync::Arc;

use rotabase_engine::schedule::LegId;
use rotabase_planning::scenario::may_be_stale_export;
use rotabase_queries::entry_cache::EntryCache;
use rotabase_queries::error::{Remedy, Result, SqlError, SqlState, error};
use rotabase_queries::exec::ExecContext;
use rotabase_queries::projection::LegReader;
use rotabase_queries::relation::Relation;
use rotabase_queries::sql::CopyConflict;
use rotabase_queries::tables::{InsertRow, RowChange, Target, legs};
use rotabase_queries::types::{Datum, compare};
use rotabase_sheets::Topic;
use rustc_hash::FxHashMap;

use crate::statement::write::{read_version, row_key};
use crate::transaction::WriteMode;

/// Compares input rows with the existing rows of the target table.
pub(super) struct ExistingRows {
    table: Arc<dyn Relation>,
    target: Target,
    pub(super) legs: LegReader,
    entries: EntryCache,
    exec: ExecContext,
    mode: WriteMode,
    action: CopyConflict,
    /// The keys seen in the input so far, each with its line.
    lines: FxHashMap<String, u64>,
    /// The numbers of existing rows that stay unchanged, and that change.
    pub(super) kept: u64,
    pub(super) changed: u64,
}

impl ExistingRows {
    pub(super) fn new(
        table: Arc<dyn Relation>,
        target: Target,
        (exec, mode): (ExecContext, WriteMode),
        action: CopyConflict,
    ) -> Self {
        Self {
            table,
            target,
            legs: LegReader::new(exec.snapshot.clone()),
            entries: EntryCache::unbudgeted(),
            exec,
            mode,
            action,
            lines: FxHashMap::default(),
            kept: 0,
            changed: 0,
        }
    }

    /// Returns the insert `inserted` for a new key, an update for an existing key, or `None` if the row is ignored.
    /// `given` holds the values of the input's columns, and `derived` the values that follow from them.
    pub(super) fn resolve(
        &mut self,
        line: u64,
        given: &InsertRow,
        derived: &[(usize, Datum)],
        inserted: RowChange,
    ) -> Result<Option<RowChange>> {
        let key = &inserted.row[..self.target.key_columns()];
        let (_, text) = row_key(self.target, key);
        if let Some(before) = self.lines.get(&text) {
            if self.action == CopyConflict::Ignore {
                return Ok(None);
            }
            let (table, column) =
                (self.target.table(), self.target.columns()[..key.len()].join(" and "));
            let (row, hint) = if self.target == Target::Legs
                && given[legs::ID].as_ref().is_none_or(Datum::is_null)
            {
                let (leg, _) = legs::read_leg(&inserted.row)?;
                (format!("leg {}", leg.label()), "Keep this day in only one of these rows.")
            } else {
                (format!("{column} \"{text}\" of \"{table}\""), "Keep one of these rows.")
            };
            let message = format!("{row} already appears in line {before}");
            return Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message).with_hint(hint));
        }
        self.lines.insert(text, line);
        let Some(old) = self.stored_row(key)? else { return Ok(Some(inserted)) };
        if self.action == CopyConflict::Ignore {
            self.kept += 1;
            return Ok(None);
        }
        let mut new = old.clone();
        for ((value, new), given) in inserted.row.iter().zip(&mut new).zip(given) {
            if given.is_some() {
                new.clone_from(value);
            }
        }
        // Keep the stored revision, which the aggregate increments itself. The input's revision serves only to detect a
        // newer stored row.
        if let Some(revision) = self.target.revision_column() {
            new[revision] = old[revision].clone();
        }
        (self.target.rules().keep_stored)(&old, &mut new, &self.exec.snapshot)?;
        // A derived leg sequence applies only to a new leg.
        let names = self.target.columns();
        for (offset, value) in derived.iter().filter(|it| names[it.0] != "leg_sequence") {
            // The airports, the times and the offsets of a leg are three consecutive pairs of columns.
            if [offset - 4, offset - 2].iter().any(|at| compare::any(&old[*at], &new[*at]).is_ne())
            {
                new[*offset] = value.clone();
            }
        }
        let time_zones = self.exec.snapshot.time_zones()?;
        (self.target.rules().update_zoned)(&old, &mut new, &[], &time_zones)?;
        let is_changed = new.iter().zip(&old).any(|(new, old)| !compare::any(new, old).is_eq());
        if is_changed {
            self.refuse_overtaken(&old, given, inserted.row)?;
        }

        // The commands also write the columns that the input lacks, so the row must not change meanwhile.
        let is_versioned = self.mode.expects_versions(self.target);
        let version = is_versioned.then(|| read_version(self.target, &old, &self.exec.snapshot));
        let change = self.target.update(&old, &new, version.transpose()?)?;
        *if is_changed { &mut self.changed } else { &mut self.kept } += 1;
        Ok(Some(change))
    }

    /// Returns the row with a key. That of a leg lacks the version, which its commands do not expect.
    fn stored_row(&mut self, key: &[Datum]) -> Result<Option<Vec<Datum>>> {
        if let (Target::Legs, [Datum::Uuid(id)]) = (self.target, key) {
            return Ok(self.legs.leg(LegId(*id))?.map(|it| legs::leg_row(&it.leg, it.rotation())));
        }

        let columns: Vec<usize> = (0..self.target.columns().len()).collect();
        let mut row = Vec::new();
        Ok(self.table.find(&self.exec, 0, key, &columns, &mut row)?.then_some(row))
    }

    /// Fails with 40001 if the stored row has changed since the input's revision, or differs from a scenario's or a
    /// deleted row that has had this revision. `values` is the row that an insert of `given` would store.
    fn refuse_overtaken(&self, old: &[Datum], given: &InsertRow, values: Vec<Datum>) -> Result<()> {
        let Some(revision) = self.target.revision_column() else { return Ok(()) };
        let (Datum::Int8(stored), Some(Datum::Int8(read))) = (&old[revision], &given[revision])
        else {
            return Ok(());
        };

        // An empty cell selects the default, such as the empty `suffix`.
        let given: Vec<_> =
            given.iter().zip(values).map(|(it, value)| it.as_ref().and(Some(value))).collect();
        let (snapshot, cancel) = (&self.exec.snapshot, &self.exec.eval.cancel);
        let (old_row, new_row) = ((old, *stored), (&*given, *read));
        if stored <= read
            && !may_be_stale_export(snapshot, self.target, old_row, new_row, &self.entries, cancel)?
        {
            return Ok(());
        }

        let row = if self.target == Target::Legs {
            format!("leg {}", legs::read_leg(old)?.0.label())
        } else {
            format!("a row of \"{}\"", self.target.table())
        };
        let (detail, hint) = if stored > read {
            (
                format!("The stored revision is {stored}, but the input has revision {read}."),
                "Export the row again, or omit the column \"revision\" to overwrite it.",
            )
        } else {
            (
                format!(
                    "This row has had revision {read} in a scenario or before a deletion. \
                     An export from there would overwrite a later edit."
                ),
                "Compare the input with the stored row. To overwrite that row, \
                 omit the column \"revision\", or leave its value empty.",
            )
        };
        Err(error!(SERIALIZATION_FAILURE, "{row} has changed since it was exported")
            .with_detail(detail)
            .with_hint(hint)
            .with_remedy(Remedy::IgnoreRevisions))
    }

    /// Returns a notice with the numbers of existing rows, if there are any.
    pub(super) fn notice(&self) -> Option<SqlError> {
        let rows = match (self.action, self.changed, self.kept) {
            (_, 0, 0) => return None,
            (CopyConflict::Update, changed, kept) => {
                format!("existing rows: {changed} changed, {kept} unchanged")
            }
            (_, _, 1) => "1 existing row was skipped".to_owned(),
            (_, _, kept) => format!("{kept} existing rows were skipped"),
        };
        Some(Topic::Reading.message(SqlState::SUCCESSFUL_COMPLETION, rows))
    }
}
