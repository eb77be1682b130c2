//! `COPY airplane_rotations FROM`: assigns rotations to airplanes, in addition to their existing ones.
//!
//! A new rotation replaces an existing one if it covers at least half of that rotation's time, because it is the newer
//! plan for the same period. Rotations in the same file never replace each other, and an existing assignment that the
//! file repeats is kept.

use rotabase_engine::schedule::{
    AggregateId, Command, LegId, Registration, RotationId, UtcTime, ValueError,
};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::sql::dump;
use rotabase_queries::tables::airplane_rotations::{REGISTRATION, ROTATION, ROTATION_ID, complete};
use rotabase_queries::types::Datum;
use rotabase_queries::types::wording::first_lines;
use rotabase_raft::Request;
use rustc_hash::{FxHashMap, FxHashSet};
use uuid::Uuid;

use super::converter::CopyConverter;
use super::leg_rotations::missing;
use super::rotation_names::{RotationNames, is_blank};
use crate::state::session::api::{Notice, Severity};

/// The maximum number of rows per COPY. It needs 48 MB of memory and exceeds any airline's number of rotations.
const ROWS_MAX: usize = 1 << 20;

/// The maximum number of replaced rotations listed in the notice.
const NAMED_MAX: usize = 20;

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

/// An existing rotation of an airplane, with the time from its first departure to its last arrival.
#[derive(Clone, Copy)]
struct ExistingRotation {
    rotation: RotationId,
    span: Option<(UtcTime, UtcTime)>,
}

/// The assignments of one airplane while the input is applied.
#[derive(Default)]
struct Airplane {
    /// Existing rotations that the input does not list, and that may therefore be replaced.
    older: Vec<ExistingRotation>,
    /// The rotations from the input that the airplane already has or has been assigned so far.
    assigned: FxHashSet<RotationId>,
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
        let mut airplanes = self.airplanes(converter)?;
        let (mut replaced, mut existing) = (Vec::new(), 0);
        for AssignmentRow { line, registration, rotation } in self.rows {
            let airplane = airplanes.entry(registration).or_default();
            if !airplane.assigned.insert(rotation) {
                converter.output.keep(AggregateId::Airplane(registration), LegId(rotation.0));
                existing += 1;
                continue;
            }
            let span = converter.snapshot.rotation(rotation)?;
            let span = span.and_then(|row| row.first_departure.zip(row.last_arrival));
            let (covered, older): (Vec<ExistingRotation>, Vec<ExistingRotation>) =
                airplane.older.drain(..).partition(|it| it.is_covered(span));
            airplane.older = older;
            let id = AggregateId::Airplane(registration);
            for ExistingRotation { rotation: old, .. } in covered {
                converter.send(line, [Request::new(id, Command::UnassignRotation(Some(old)))])?;
                replaced.push((registration, rotation, old));
            }
            let requests = [
                Request::new(AggregateId::Rotation(rotation), Command::RequireRotation),
                Request::new(id, Command::AddRotation(rotation)),
            ];
            converter.send(line, requests)?;
            // The dumped revision of the airplane already counts its assignments.
            if dump::is_restoring(&converter.fields.settings)
                && let Some(stored) = converter.snapshot.airplane(registration)?
            {
                converter.send(line, [Request::new(id, Command::Revise(stored.revision))])?;
            }
        }
        if let Some(notice) = notice(converter, &replaced)? {
            converter.notice(notice);
        }
        Ok(existing)
    }

    /// Loads the existing assignments of the airplanes in the input.
    fn airplanes(&self, converter: &CopyConverter) -> Result<FxHashMap<Registration, Airplane>> {
        let named: FxHashSet<(Registration, RotationId)> =
            self.rows.iter().map(|row| (row.registration, row.rotation)).collect();
        let mut airplanes: FxHashMap<Registration, Airplane> = FxHashMap::default();
        for AssignmentRow { registration, .. } in &self.rows {
            if airplanes.contains_key(registration) {
                continue;
            }
            let mut airplane = Airplane::default();
            for assigned in converter.snapshot.rotations_of_airplane(*registration)? {
                let rotation = assigned.rotation;
                if named.contains(&(*registration, rotation)) {
                    airplane.assigned.insert(rotation);
                    continue;
                }
                let span = assigned.ends.map(|ends| (ends.first.departure, ends.last.arrival));
                airplane.older.push(ExistingRotation { rotation, span });
            }
            airplanes.insert(*registration, airplane);
        }
        Ok(airplanes)
    }
}

impl ExistingRotation {
    /// Returns whether the time span `newer` covers at least half of this rotation.
    fn is_covered(&self, newer: Option<(UtcTime, UtcTime)>) -> bool {
        let (Some((from, to)), Some((newer_from, newer_to))) = (self.span, newer) else {
            return false;
        };
        let both = to.0.min(newer_to.0).saturating_sub(from.0.max(newer_from.0));
        both > 0 && both >= to.0.saturating_sub(from.0).saturating_sub(both)
    }
}

/// Returns a notice that lists the replaced rotations, if there are any.
fn notice(
    converter: &CopyConverter,
    replaced: &[(Registration, RotationId, RotationId)],
) -> Result<Option<Notice>> {
    let name = |id: RotationId| -> Result<String> {
        let name = converter.snapshot.rotation(id)?.and_then(|row| row.name);
        Ok(name.map_or_else(|| id.to_string(), |name| format!("\"{name}\"")))
    };
    let describe = |(registration, new, old): &(Registration, RotationId, RotationId)| {
        let (new, old) = (name(*new)?, name(*old)?);
        Ok(format!("rotation {new} replaces {old} on airplane {registration}"))
    };
    let lines = replaced.iter().take(NAMED_MAX).map(describe).collect::<Result<Vec<String>>>()?;
    let mut error = match lines.as_slice() {
        [] => return Ok(None),
        [only] => SqlError::new(SqlState::SUCCESSFUL_COMPLETION, only.clone()),
        _ => {
            let message = format!("{} rotations replace existing rotations", replaced.len());
            SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message)
                .with_detail(first_lines(lines, replaced.len()))
        }
    };
    error.hint = Some(
        "A rotation replaces an existing one if it covers at least half of that rotation's time."
            .to_owned(),
    );
    Ok(Some(Notice { severity: Severity::Notice, error }))
}

fn registration(given: Option<&Datum>) -> Result<Registration> {
    let column = "registration";
    let Some(Datum::Text(text)) = given else { return Err(missing(column)) };
    text.trim_matches(is_blank).parse().map_err(|error: ValueError| {
        let mut sql =
            error!(INVALID_TEXT_REPRESENTATION, "invalid {}: \"{}\"", error.what, error.text);
        sql.column = Some(column.to_owned());
        sql
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotation_is_replaced_when_half_covered() {
        let span = |from, to| Some((UtcTime(from), UtcTime(to)));
        let older = ExistingRotation { rotation: RotationId(Uuid::nil()), span: span(0, 100) };
        for (newer, is_covered) in [
            (span(50, 300), true),
            (span(51, 300), false),
            (span(-10, 49), false),
            (span(20, 70), true),
            (span(100, 300), false),
            (None, false),
        ] {
            assert_eq!(older.is_covered(newer), is_covered, "{newer:?}");
        }
        assert!(!ExistingRotation { span: None, ..older }.is_covered(span(0, 100)));
    }
}
