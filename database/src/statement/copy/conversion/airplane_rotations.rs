//! `COPY airplane_rotations FROM`: gives each listed rotation exactly the listed airplanes. Other rotations keep theirs.

use rotabase_engine::schedule::{AggregateId, Command, LegId, Registration, RotationId};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::dump;
use rotabase_queries::tables::airplane_rotations::{REGISTRATION, ROTATION, ROTATION_ID, complete};
use rotabase_queries::types::Datum;
use rotabase_raft::Request;
use rustc_hash::{FxHashMap, FxHashSet};
use uuid::Uuid;

use super::converter::CopyConverter;
use super::leg_rotations::{malformed, missing};
use super::rotation_names::{RotationNames, is_blank};

/// The maximum number of rows per COPY. It needs 48 MB of memory and exceeds any airline's number of rotations.
const ROWS_MAX: usize = 1 << 20;

/// The assignments read from the input so far.
#[derive(Default)]
pub(super) struct AirplaneRotations {
    names: RotationNames,
    rows: Vec<AssignmentRow>,
}

/// A row of the input.
struct AssignmentRow {
    line: u64,
    registration: Registration,
    rotation: RotationId,
}

impl AirplaneRotations {
    /// Buffers a row. Returns `false` if the WHERE clause excludes it.
    pub(super) fn row(
        &mut self,
        converter: &CopyConverter,
        line: u64,
        mut row: Vec<Option<Datum>>,
    ) -> Result<bool> {
        let registration = registration(row[REGISTRATION].as_ref())?;
        let found = self.rotation(converter, &row);
        if let Ok(rotation) = &found {
            row[ROTATION_ID] = Some(Datum::Uuid(rotation.0));
            row[REGISTRATION] = Some(Datum::text(registration.as_str()));
            complete(&mut row, &converter.snapshot)?;
        }
        if !converter.wants(&row)? {
            return Ok(false);
        }
        if self.rows.len() >= ROWS_MAX {
            let message = format!("COPY airplane_rotations accepts at most {ROWS_MAX} rows");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        self.rows.push(AssignmentRow { line, registration, rotation: found? });
        Ok(true)
    }

    /// Resolves a row's rotation. Either rotation column may hold an id or a name.
    fn rotation(&mut self, converter: &CopyConverter, row: &[Option<Datum>]) -> Result<RotationId> {
        let mut found: Option<RotationId> = None;
        for column in [ROTATION_ID, ROTATION] {
            let rotation = match &row[column] {
                Some(Datum::Uuid(id)) => RotationId(*id),
                Some(Datum::Text(text)) if !text.chars().all(is_blank) => {
                    self.named(converter, text, found)?
                }
                _ => continue,
            };
            if let Some(other) = found.filter(|other| *other != rotation) {
                return Err(error!(FOREIGN_KEY_VIOLATION, "rotation {other} has a different name")
                    .with_hint("Specify either the id or the name."));
            }
            found = Some(rotation);
        }
        found.ok_or_else(|| missing("rotation"))
    }

    /// Resolves a rotation id or name. If the row also has an `id`, the name need not be unique.
    fn named(
        &mut self,
        converter: &CopyConverter,
        text: &str,
        id: Option<RotationId>,
    ) -> Result<RotationId> {
        if let Some(id) = id
            && let Some(row) = converter.snapshot.rotation(id)?
            && row.name.as_deref() == Some(text)
        {
            return Ok(id);
        }
        if let Ok(id) = Uuid::parse_str(text.trim_matches(is_blank)) {
            return Ok(RotationId(id));
        }
        if let Some(id) = self.names.find(text, &converter.snapshot)? {
            return Ok(id);
        }

        Err(error!(FOREIGN_KEY_VIOLATION, "rotation \"{text}\" does not exist")
            .with_hint("Import leg_rotations first."))
    }

    /// Sends the commands for all rows, after the whole input has been read. Returns the number of existing assignments.
    pub(super) fn finish(self, converter: &mut CopyConverter) -> Result<u64> {
        let former = self.former_airplanes(&converter.snapshot)?;
        // Two concurrent moves of one rotation would leave it on two airplanes. COMMIT checks this for a transaction.
        let is_autocommit = converter.output.kept.is_none();
        let mut unguarded: FxHashSet<Registration> =
            former.values().flatten().copied().filter(|_| is_autocommit).collect();

        let (mut seen, mut existing) = (FxHashSet::default(), 0);
        for AssignmentRow { line, registration, rotation } in self.rows {
            let (id, snapshot) = (AggregateId::Airplane(registration), &converter.snapshot);
            let is_new = seen.insert((registration, rotation))
                && snapshot.assigned_rotation(registration, rotation)?.is_none();

            let mut commands = Vec::new();
            let mut requests = Vec::new();
            if is_new {
                requests
                    .push(Request::new(AggregateId::Rotation(rotation), Command::RequireRotation));
                commands.push((registration, Command::AddRotation(rotation)));
                // The dumped revision of the airplane already counts its assignments.
                if dump::is_restoring(&converter.fields.settings)
                    && let Some(stored) = snapshot.airplane(registration)?
                {
                    commands.push((registration, Command::Revise(stored.revision)));
                }
            } else {
                converter.output.keep(id, LegId(rotation.0));
                existing += 1;
            }

            // Each row repeats these commands, so that a skipped row leaves the rotation where it is.
            let others = former.get(&rotation).into_iter().flatten();
            commands.extend(others.map(|it| (*it, Command::UnassignRotation(Some(rotation)))));
            for (airplane, command) in commands {
                let id = AggregateId::Airplane(airplane);
                let version = unguarded.remove(&airplane).then(|| snapshot.version(&id));
                requests.push(Request::new(id, command).expecting(version.transpose()?));
            }
            converter.output.send(line, requests)?;
        }
        Ok(existing)
    }

    /// Returns the airplanes that each listed rotation has, but that the input does not list for it.
    fn former_airplanes(
        &self,
        snapshot: &Snapshot,
    ) -> Result<FxHashMap<RotationId, Vec<Registration>>> {
        let listed: FxHashSet<(Registration, RotationId)> =
            self.rows.iter().map(|row| (row.registration, row.rotation)).collect();
        let mut former = FxHashMap::default();
        for rotation in self.rows.iter().map(|row| row.rotation) {
            let stored = snapshot.airplanes_of_rotation(rotation)?;
            let stored = stored.iter().map(|it| it.registration);
            let others: Vec<_> = stored.filter(|it| !listed.contains(&(*it, rotation))).collect();
            if !others.is_empty() {
                former.insert(rotation, others);
            }
        }
        Ok(former)
    }
}

fn registration(given: Option<&Datum>) -> Result<Registration> {
    let column = "registration";
    let Some(Datum::Text(text)) = given else { return Err(missing(column)) };
    text.trim_matches(is_blank).parse().map_err(|error| malformed(column, &error))
}
