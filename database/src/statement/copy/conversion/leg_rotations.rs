//! `COPY leg_rotations`: assigns legs to rotations, which SSIM files do not specify.
//!
//! A record identifies its rotation by UUID or by name. A rotation that does not exist is created with its first leg,
//! so that a skipped record creates none.
//!
//! Only overlaps that remain at the end of the file are refused. To allow this, a leg enters a rotation that already
//! has legs only after all legs have left their old rotations.

use std::collections::hash_map::Entry;
use std::thread::JoinHandle;

use rotabase_engine::schedule::{
    AirportCode, Carrier, DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Leg, RotationId,
    Schedule, Suffix, ValueError,
};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::projection::{DesignatorLegs, Snapshot};
use rotabase_queries::sql::LEG_ROTATIONS_COLUMNS;
use rotabase_queries::tables::CommandRequest;
use rotabase_queries::tables::legs::move_leg;
use rotabase_queries::types::{Datum, PgType};
use rotabase_raft::node::STATEMENT_BYTES_MAX;
use rotabase_raft::{Request, WriteError};
use rustc_hash::FxHashMap;

use super::converter::CopyConverter;
use super::listed_legs::ListedLegs;
use super::moved_legs::MovedLegs;
use super::rotation_names::{NamedRotations, is_blank};
use crate::node::sqlstate;
use crate::statement::copy::formats::record::Record;

/// The state of a `COPY leg_rotations` while its records are read.
#[derive(Default)]
pub(crate) struct LegRotations {
    /// The field index of each column in a record.
    indexes: [Option<usize>; 6],
    rotations: NamedRotations,
    /// The rotation of the previous record, cached because the records of a rotation are usually adjacent.
    last: Option<(String, RotationId)>,
    /// The day of origin of the previous record, as input bytes and as a parsed value.
    last_day: Option<(Vec<u8>, DayOfOrigin)>,
    waiting: Vec<PendingRecord>,
    /// The number of records in the next lookup batch.
    together: usize,
    /// The previous batch, whose legs are being looked up in the background.
    looked_up: Option<LookUp>,
    listed: ListedLegs,
    arrivals: DeferredAdditions,
}

/// The commands that add legs to rotations which other legs may still have to leave.
#[derive(Default)]
struct DeferredAdditions {
    /// Whether each rotation had legs before the COPY.
    had_legs: FxHashMap<RotationId, bool>,
    /// The commands, each with its line.
    deferred: Vec<(u64, Request<Schedule>)>,
    /// With `ON_ERROR ignore`, all moves wait, so that those which cause an overlap can be left out.
    moved: MovedLegs,
    /// The number of records whose legs are in their rotations already.
    unchanged: u64,
}

/// The maximum number of deferred commands. No transaction can hold more legs.
const DEFERRED_MAX: usize = STATEMENT_BYTES_MAX / size_of::<Leg>();

impl DeferredAdditions {
    /// Sends the command that adds a leg to a rotation, or defers it to the end of the file.
    fn add(
        &mut self,
        converter: &mut CopyConverter,
        PendingRecord { line, rotation, .. }: &PendingRecord,
        request: Request<Schedule>,
    ) -> Result<()> {
        let had_legs = match self.had_legs.entry(*rotation) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(unknown) => *unknown
                .insert(converter.snapshot.rotation(*rotation)?.is_some_and(|it| it.legs > 0)),
        };
        if !had_legs {
            return converter.output.send(*line, [request]);
        }
        if self.deferred.len() >= DEFERRED_MAX {
            return Err(sqlstate::write_error(WriteError::TooLarge));
        }
        self.deferred.push((*line, request));
        Ok(())
    }
}

/// A record whose leg has not been looked up yet.
struct PendingRecord {
    line: u64,
    designator: FlightDesignator,
    rotation: RotationId,
}

/// A batch of records whose legs are looked up in the background, while later records are read and earlier ones are
/// decided.
struct LookUp {
    waiting: Vec<PendingRecord>,
    snapshot: Snapshot,
    /// `None` if the thread could not be spawned, in which case [`LookUp::end`] does the lookup.
    thread: Option<JoinHandle<Result<Vec<DesignatorLegs>>>>,
}

impl LookUp {
    fn begin(waiting: Vec<PendingRecord>, snapshot: &Snapshot) -> Self {
        let designators = designators(&waiting);
        let (in_thread, snapshot) = (snapshot.clone(), snapshot.clone());
        let look_up = move || Ok(in_thread.legs_by_designators(&designators)?);
        let thread = std::thread::Builder::new().name("copy-lookup".to_owned()).spawn(look_up);
        Self { waiting, snapshot, thread: thread.ok() }
    }

    fn end(self) -> Result<(Vec<PendingRecord>, Vec<DesignatorLegs>)> {
        let found = match self.thread {
            Some(thread) => {
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?
            }
            None => self.snapshot.legs_by_designators(&designators(&self.waiting))?,
        };
        Ok((self.waiting, found))
    }
}

fn designators(waiting: &[PendingRecord]) -> Vec<FlightDesignator> {
    waiting.iter().map(|it| it.designator).collect()
}

/// The name of the table that records of [`LegRotations`] are copied into.
pub(crate) const TABLE: &str = "leg_rotations";

/// The maximum number of legs per lookup batch. The legs are scattered over the store, so a larger batch reads each
/// RocksDB block fewer times. One batch is looked up while another is decided.
const LOOKED_UP_TOGETHER: usize = if cfg!(test) { 64 } else { 1 << 20 };

/// The size of the first batch, which is smaller so that deciding starts earlier. A much smaller one would not pay off,
/// because its lookup still reads most blocks of the legs and their designators.
const LOOKED_UP_FIRST: usize = LOOKED_UP_TOGETHER / 2;

/// The number of lookup results to consume before their memory is released.
const GIVEN_BACK_TOGETHER: usize = LOOKED_UP_TOGETHER / 64;

impl LegRotations {
    /// Creates a reader for records with `columns`, which are indexes into [`LEG_ROTATIONS_COLUMNS`].
    pub(crate) fn new(columns: &[usize]) -> Self {
        let indexes = std::array::from_fn(|column| columns.iter().rposition(|it| *it == column));
        Self { indexes, together: LOOKED_UP_FIRST, ..Self::default() }
    }

    /// Buffers a record. Its commands are sent after its batch has been looked up.
    pub(crate) fn row(&mut self, converter: &mut CopyConverter, record: &Record) -> Result<()> {
        let taken = self.designator(converter, record).and_then(|designator| {
            let rotation = required(record, self.indexes[0], LEG_ROTATIONS_COLUMNS[0])?;
            if rotation.chars().all(is_blank) {
                return Err(missing(LEG_ROTATIONS_COLUMNS[0]));
            }
            self.push(converter, record.line, designator, rotation)
        });
        if taken.is_err() {
            // Process the earlier records first, so that errors are reported in line order.
            self.send_waiting(converter)?;
        }
        taken
    }

    /// Buffers the assignment of a leg to the rotation with a name or an id.
    pub(super) fn push(
        &mut self,
        converter: &mut CopyConverter,
        line: u64,
        designator: FlightDesignator,
        rotation: &str,
    ) -> Result<()> {
        let rotation = match &self.last {
            Some((name, id)) if name == rotation => *id,
            _ => {
                let id = self.rotations.resolve(rotation, &converter.snapshot)?;
                self.last = Some((rotation.to_owned(), id));
                id
            }
        };
        self.waiting.push(PendingRecord { line, designator, rotation });
        if self.waiting.len() < self.together {
            return Ok(());
        }
        self.together = LOOKED_UP_TOGETHER;
        self.look_up(converter)
    }

    /// Starts the lookup of the buffered records, and sends the commands of the previous batch.
    fn look_up(&mut self, converter: &mut CopyConverter) -> Result<()> {
        let before = self.looked_up.take().map(LookUp::end).transpose()?;
        let waiting = std::mem::take(&mut self.waiting);
        self.looked_up = Some(LookUp::begin(waiting, &converter.snapshot));
        before.map_or(Ok(()), |(waiting, found)| self.send(converter, waiting, found))
    }

    /// Sends all remaining commands, after the last record. Returns the number of legs that stay as they are.
    pub(crate) fn flush(&mut self, converter: &mut CopyConverter) -> Result<u64> {
        self.send_waiting(converter)?;
        self.arrivals.unchanged += std::mem::take(&mut self.arrivals.moved).send(converter)?;
        let mut deferred = std::mem::take(&mut self.arrivals.deferred).into_iter();
        deferred
            .try_for_each(|(line, request)| converter.output.send(line, [request]))
            .map(|()| self.arrivals.unchanged)
    }

    /// Looks up the legs of the waiting records, and sends their commands.
    fn send_waiting(&mut self, converter: &mut CopyConverter) -> Result<()> {
        if self.looked_up.is_some() {
            self.look_up(converter)?;
        }
        let (waiting, found) = match self.looked_up.take() {
            Some(last) => last.end()?,
            None => {
                let waiting = std::mem::take(&mut self.waiting);
                let found = converter.snapshot.legs_by_designators(&designators(&waiting))?;
                (waiting, found)
            }
        };
        self.send(converter, waiting, found)
    }

    /// Sends the commands for a batch of records whose legs have been looked up.
    fn send(
        &mut self,
        converter: &mut CopyConverter,
        mut waiting: Vec<PendingRecord>,
        mut found: Vec<DesignatorLegs>,
    ) -> Result<()> {
        // Pop from the end, so that the vectors can shrink while the statement's memory grows.
        waiting.reverse();
        found.reverse();
        while let Some((waiting, legs)) = waiting.pop().zip(found.pop()) {
            match assign(converter, &waiting, legs, &mut self.listed) {
                Ok(None) => self.arrivals.unchanged += 1,
                Ok(Some(requests)) => {
                    self.rotations.create_if_new(converter, waiting.line, waiting.rotation)?;
                    if converter.output.opens_overlaps() {
                        self.arrivals.moved.push(waiting.line, requests.into_iter().collect())?;
                    } else {
                        let [removal, addition] =
                            requests.map(|it| Request::new(it.id, it.command));
                        converter.output.send(waiting.line, [removal])?;
                        self.arrivals.add(converter, &waiting, addition)?;
                    }
                }
                Err(error) => converter.fault(error, TABLE, waiting.line),
            }
            if found.len().is_multiple_of(GIVEN_BACK_TOGETHER) {
                found.shrink_to_fit();
            }
        }
        Ok(())
    }

    fn designator(
        &mut self,
        converter: &CopyConverter,
        record: &Record,
    ) -> Result<FlightDesignator> {
        let carrier: Carrier = parsed(record, self.indexes[1], LEG_ROTATIONS_COLUMNS[1])?;
        let number =
            typed(converter, record, self.indexes[2], LEG_ROTATIONS_COLUMNS[2], PgType::Int4)?;
        let number = match number {
            Datum::Int4(number) => FlightNumber::new(i64::from(number)),
            _ => None,
        };
        let number = number.ok_or_else(|| {
            error!(CHECK_VIOLATION, "flight number is out of range")
                .with_detail("Flight numbers must be between 1 and 9999.")
        })?;
        let suffix: Suffix = match self.indexes[3].map(|at| record.text(at)).transpose()?.flatten()
        {
            Some(text) => {
                text.trim().parse().map_err(|error| malformed(LEG_ROTATIONS_COLUMNS[3], &error))?
            }
            None => Suffix::NONE,
        };
        let departure_airport: AirportCode =
            parsed(record, self.indexes[4], LEG_ROTATIONS_COLUMNS[4])?;
        Ok(FlightDesignator {
            flight: FlightId { carrier, number, suffix },
            departure_airport,
            day_of_origin: self.day_of_origin(converter, record)?,
        })
    }

    fn day_of_origin(&mut self, converter: &CopyConverter, record: &Record) -> Result<DayOfOrigin> {
        let (index, column) = (self.indexes[5], LEG_ROTATIONS_COLUMNS[5]);
        let bytes = index.and_then(|at| record.field(at)).ok_or_else(|| missing(column))?;
        if let Some((same, day)) = &self.last_day
            && same == bytes
        {
            return Ok(*day);
        }
        let Datum::Date(day) = typed(converter, record, index, column, PgType::Date)? else {
            return Err(SqlError::internal("the field was parsed as a date"));
        };
        self.last_day = Some((bytes.to_vec(), DayOfOrigin(day)));
        Ok(DayOfOrigin(day))
    }
}

/// Returns the two commands that move a record's leg into its rotation, or `None` if the leg is already there or an
/// earlier record moves it there.
fn assign(
    converter: &mut CopyConverter,
    waiting: &PendingRecord,
    legs: DesignatorLegs,
    listed: &mut ListedLegs,
) -> Result<Option<[CommandRequest; 2]>> {
    let PendingRecord { line, designator, rotation } = waiting;
    let row = match legs {
        DesignatorLegs::None => {
            return Err(error!(FOREIGN_KEY_VIOLATION, "leg {} does not exist", designator.label())
                .with_hint("Import the schedule's SSIM file first."));
        }
        DesignatorLegs::One(row) => row,
        DesignatorLegs::Many(legs) => {
            let message =
                format!("flight designator {} is shared by {legs} legs", designator.label());
            return Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message).with_hint(
                "Assign these legs by their ids, with UPDATE legs SET rotation_id = ... \
                 WHERE id = ....",
            ));
        }
    };
    let before = row.rotation();
    if !listed.is_first(*line, &row.leg, *rotation)? {
        return Ok(None);
    }
    if before == Some(*rotation) {
        converter.output.keep(row.owner.aggregate(), row.leg.id);
        return Ok(None);
    }
    Ok(Some(move_leg(&row.leg, before, &row.leg, Some(*rotation))))
}

fn required<'a>(record: &'a Record, index: Option<usize>, column: &str) -> Result<&'a str> {
    let text = index.map(|at| record.text(at)).transpose()?.flatten();
    text.ok_or_else(|| missing(column))
}

pub(super) fn missing(column: &str) -> SqlError {
    let message = format!("null value in column \"{column}\" violates not-null constraint");
    let mut error = SqlError::new(SqlState::NOT_NULL_VIOLATION, message);
    error.column = Some(column.to_owned());
    error
}

fn parsed<T: std::str::FromStr<Err = ValueError>>(
    record: &Record,
    index: Option<usize>,
    column: &str,
) -> Result<T> {
    required(record, index, column)?
        .trim_matches(is_blank)
        .parse()
        .map_err(|error| malformed(column, &error))
}

pub(super) fn malformed(column: &str, error: &ValueError) -> SqlError {
    let mut sql = error!(INVALID_TEXT_REPRESENTATION, "invalid {}: \"{}\"", error.what, error.text);
    sql.column = Some(column.to_owned());
    sql
}

fn typed(
    converter: &CopyConverter,
    record: &Record,
    index: Option<usize>,
    column: &str,
    ty: PgType,
) -> Result<Datum> {
    let at = index.filter(|at| record.field(*at).is_some()).ok_or_else(|| missing(column))?;
    converter.fields.value(record, at, ty).map_err(|mut error| {
        error.column = Some(column.to_owned());
        error
    })
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use rotabase_queries::error::{Result, SqlState};

    use crate::node::Database;
    use crate::session::{Session, SessionApi as _};

    const COPY: &str = "COPY leg_rotations FROM STDIN (FORMAT csv)";

    async fn copy_in(session: &mut Session, sql: &str, input: &[u8]) -> Result<String> {
        session.begin_copy(sql).await?;
        session.copy_data(input)?;
        session.finish_copy().await
    }

    async fn answer(session: &mut Session, sql: &str) -> String {
        let reply = session.run_text(sql, &[], usize::MAX).await.unwrap().pop().unwrap();
        let rows = reply.text_rows(session);
        rows.concat().into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    /// Stores 300 open legs, and returns the records that assign them to seven rotations.
    async fn records_of_new_legs(session: &mut Session) -> String {
        let legs = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                departure_time, arrival_time)
            SELECT 'LH', n, '2026-03-29', 'FRA', 'MUC', timestamptz '2026-03-29 00:00Z' + n * interval '2 hours',
                timestamptz '2026-03-29 01:00Z' + n * interval '2 hours' FROM generate_series(1, 300) n";
        answer(session, legs).await;
        let mut input = String::new();
        for number in 1..=300 {
            let rotation = number % 7;
            writeln!(input, "R{rotation},LH,{number},,FRA,2026-03-29").unwrap();
        }
        input
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn repeated_leg_must_keep_its_rotation() {
        let directory = tempfile::tempdir().unwrap();
        let database = Database::open(directory.path()).await.unwrap();
        let mut session = database.session("rotabase").unwrap();
        let input = records_of_new_legs(&mut session).await;
        let rotation = "SELECT name FROM legs l JOIN rotations r ON r.id = l.rotation_id WHERE flight_number = 2";
        // The leg is open in the first round, and already in its rotation in the second.
        for _ in 0..2 {
            let contradicting = format!("{input}R3,LH,2,,FRA,2026-03-29\n");
            let error = copy_in(&mut session, COPY, contradicting.as_bytes()).await.unwrap_err();
            assert_eq!(error.state, SqlState::CARDINALITY_VIOLATION, "{error:?}");
            assert!(error.message.ends_with("lines 2 and 301"), "{error:?}");

            let repeating = format!("{input}R2,LH,2,,FRA,2026-03-29\n");
            assert_eq!(
                copy_in(&mut session, COPY, repeating.as_bytes()).await.unwrap(),
                "COPY 301"
            );
            assert_eq!(answer(&mut session, rotation).await, "R2");
        }
        let skipped = "rotation,carrier,flight_number,departure_airport,day_of_origin\n\
            N1,LH,2,FRA,2026-03-29\nN2,LH,2,FRA,2026-03-29\nN3,LH,999,FRA,2026-03-29\n";
        let copy = "COPY schedule FROM STDIN (ON_ERROR ignore)";
        assert_eq!(copy_in(&mut session, copy, skipped.as_bytes()).await.unwrap(), "COPY 1");
        let created = "SELECT name FROM rotations WHERE name LIKE 'N%'";
        assert_eq!(answer(&mut session, created).await, "N1");
        drop(session);
        database.close().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn legs_are_assigned_across_several_lookup_batches() {
        let directory = tempfile::tempdir().unwrap();
        let database = Database::open(directory.path()).await.unwrap();
        let mut session = database.session("rotabase").unwrap();
        let input = records_of_new_legs(&mut session).await;
        // The error lists the bad records of all batches in line order, and nothing is stored.
        let mut faulty: Vec<&str> = input.lines().collect();
        for line in [290, 170, 100, 10] {
            faulty.insert(line, "R1,LH,9999,,FRA,2026-03-29");
        }
        faulty.insert(200, "R1,LH,none,,FRA,2026-03-29");
        let error = copy_in(&mut session, COPY, faulty.join("\n").as_bytes()).await.unwrap_err();
        let detail = error.detail.unwrap_or_default();
        let lines: Vec<usize> = detail
            .split("line ")
            .skip(1)
            .map(|after| {
                after.split(|it: char| !it.is_ascii_digit()).next().unwrap().parse().unwrap()
            })
            .collect();
        assert_eq!(lines, [11, 102, 173, 201, 295], "{detail}");
        let moved =
            "SELECT count(*), count(DISTINCT rotation_id) FROM legs WHERE rotation_id IS NOT NULL";
        assert_eq!(answer(&mut session, moved).await, "0 0");

        assert_eq!(copy_in(&mut session, COPY, input.as_bytes()).await.unwrap(), "COPY 300");
        assert_eq!(answer(&mut session, moved).await, "300 7");
        let numbers = "SELECT count(*) FROM legs l JOIN rotations r ON r.id = l.rotation_id
            WHERE r.name = 'R' || l.flight_number % 7";
        assert_eq!(answer(&mut session, numbers).await, "300");

        // Move LH 7 of 2026-03-29 (9584 days after 2000-01-01) to another rotation.
        let mut binary = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x06".to_vec();
        let number = 7_i32.to_be_bytes();
        let day = 9584_i32.to_be_bytes();
        for field in [b"R1".as_slice(), b"LH", &number, b"", b"FRA", &day] {
            binary.extend(i32::try_from(field.len()).unwrap().to_be_bytes());
            binary.extend(field);
        }
        binary.extend(b"\xff\xff");
        let copy = "COPY leg_rotations FROM STDIN (FORMAT binary)";
        assert_eq!(copy_in(&mut session, copy, &binary).await.unwrap(), "COPY 1");
        assert_eq!(answer(&mut session, numbers).await, "299");
        drop(session);
        database.close().await;
    }
}
