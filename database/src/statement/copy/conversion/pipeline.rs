//! Decodes batches of records on a second thread, while the calling thread splits later input and converts earlier rows.
//!
//! Decoding a record depends on no other record. All other steps run in input order, so rows, notices and errors do not
//! depend on the threads. Input that fills no batch starts no thread.

use std::thread::{Builder, Scope};

use rotabase_engine::parallel::Parallelism;
use rotabase_engine::threshold;
use rotabase_queries::error::{Result, SqlError};
use tokio::sync::mpsc;

use crate::statement::copy::formats::record::Record;

/// The number of records in a full batch.
const BATCH_RECORDS: usize = if cfg!(test) { 3 } else { 256 };

/// The maximum number of batches that the decoding thread and its queues hold.
const BATCHES_IN_FLIGHT_MAX: usize = 8;

/// The maximum size of a record in a batch. The calling thread decodes a larger one without copying it.
const BATCHED_RECORD_BYTES_MAX: usize = 2 << 10;

/// Returns whether a second thread is of use. It would make a simulation nondeterministic.
pub(super) fn has_second_core() -> bool {
    Parallelism::all_cores().threads() > 1 && !threshold::are_shrunk()
}

/// Decodes each record that `read` produces, and calls `take` in input order. Returns the earliest error of either.
pub(super) fn run<T: Send>(
    is_parallel: bool,
    read: impl FnOnce(&mut dyn FnMut(&Record) -> Result<()>) -> Result<()>,
    decode: impl Fn(&Record) -> T + Sync,
    mut take: impl FnMut(&Record, T) -> Result<()>,
) -> Result<()> {
    if !is_parallel {
        return read(&mut |record| take(record, decode(record)));
    }

    std::thread::scope(|scope| {
        let mut pipeline =
            Pipeline { decode: &decode, take: &mut take, batch: Vec::new(), worker: None };
        let mut has_failed = false;
        let result =
            read(&mut |record| pipeline.push(scope, record).inspect_err(|_| has_failed = true));

        // The queued records precede an error of `read`, but follow an error of `take`.
        if !has_failed {
            pipeline.drain()?;
        }
        result
    })
}

type Decode<'d, T> = &'d (dyn Fn(&Record) -> T + Sync);
type Take<'t, T> = &'t mut dyn FnMut(&Record, T) -> Result<()>;

struct Pipeline<'d, 't, T> {
    decode: Decode<'d, T>,
    take: Take<'t, T>,
    /// The records that follow those of the worker.
    batch: Vec<Record>,
    worker: Option<DecodingThread<T>>,
}

impl<'d, T: Send + 'd> Pipeline<'d, '_, T> {
    fn push(&mut self, scope: &'d Scope<'d, '_>, record: &Record) -> Result<()> {
        if record.memory_bytes() > BATCHED_RECORD_BYTES_MAX {
            self.drain()?;
            return (self.take)(record, (self.decode)(record));
        }

        self.batch.push(record.clone());
        if self.batch.len() < BATCH_RECORDS {
            return Ok(());
        }

        if self.worker.is_none() {
            self.worker = DecodingThread::spawn(scope, self.decode);
        }
        let Some(worker) = &mut self.worker else { return self.drain() };
        worker.send(std::mem::replace(&mut self.batch, Vec::with_capacity(BATCH_RECORDS)))?;
        worker.receive_until(BATCHES_IN_FLIGHT_MAX - 1, self.take)
    }

    /// Calls `take` for all queued records.
    fn drain(&mut self) -> Result<()> {
        if let Some(worker) = &mut self.worker {
            worker.receive_until(0, self.take)?;
        }
        self.batch.drain(..).try_for_each(|record| (self.take)(&record, (self.decode)(&record)))
    }
}

/// The queues of the decoding thread, which ends when they are dropped.
struct DecodingThread<T> {
    batches: mpsc::Sender<Vec<Record>>,
    decoded: mpsc::Receiver<(Vec<Record>, Vec<T>)>,
    in_flight: usize,
}

impl<T: Send> DecodingThread<T> {
    /// Returns `None` if the operating system cannot start a thread.
    fn spawn<'d>(scope: &'d Scope<'d, '_>, decode: Decode<'d, T>) -> Option<Self>
    where
        T: 'd,
    {
        let (batches, mut waiting) = mpsc::channel::<Vec<Record>>(BATCHES_IN_FLIGHT_MAX);
        let (results, decoded) = mpsc::channel(BATCHES_IN_FLIGHT_MAX);
        let work = move || {
            while let Some(records) = waiting.blocking_recv() {
                let values = records.iter().map(decode).collect();
                if results.blocking_send((records, values)).is_err() {
                    return;
                }
            }
        };

        Builder::new().name("copy-decode".to_owned()).spawn_scoped(scope, work).ok()?;
        Some(Self { batches, decoded, in_flight: 0 })
    }

    fn send(&mut self, batch: Vec<Record>) -> Result<()> {
        self.in_flight += 1;
        self.batches.blocking_send(batch).map_err(|_| thread_failed())
    }

    /// Calls `take` for the records of the oldest batches, until at most `in_flight` batches remain.
    fn receive_until(&mut self, in_flight: usize, take: Take<'_, T>) -> Result<()> {
        while self.in_flight > in_flight {
            let (records, values) = self.decoded.blocking_recv().ok_or_else(thread_failed)?;
            self.in_flight -= 1;
            records.iter().zip(values).try_for_each(|(record, value)| take(record, value))?;
        }
        Ok(())
    }
}

fn thread_failed() -> SqlError {
    SqlError::internal("COPY decoding thread failed")
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use proptest::prelude::*;

    use super::*;
    use crate::statement::copy::formats::record::{Format, Records};

    /// Returns each record's line and decoded text, and the error that ended the input.
    fn convert(input: &[u8], is_parallel: bool) -> (Vec<(u64, Result<String>)>, Result<()>) {
        let (null, quote) = ("\\N".to_owned(), b'"');
        let format =
            Format { csv: false, delimiter: b'\t', null, quote, escape: quote, header: false };
        let (mut rows, queued) = (Vec::new(), Cell::new(0));

        let read = |push: &mut dyn FnMut(&Record) -> Result<()>| {
            Records::new(format).feed(input, &mut |record| {
                queued.set(queued.get() + 1);
                assert!(queued.get() <= BATCHES_IN_FLIGHT_MAX * BATCH_RECORDS);
                push(record)?;
                assert!(record.memory_bytes() <= BATCHED_RECORD_BYTES_MAX || queued.get() == 0);
                Ok(())
            })
        };
        let decode = |record: &Record| record.text(0).map(|it| it.unwrap_or_default().to_owned());
        let result = run(is_parallel, read, decode, |record, value| {
            queued.set(queued.get() - 1);
            if value.as_deref() == Ok("stop") {
                return Err(SqlError::internal(format!("line {}", record.line)));
            }
            rows.push((record.line, value));
            Ok(())
        });
        (rows, result)
    }

    /// Generates a line that is valid, is long, or fails to be decoded, taken or split.
    fn line() -> impl Strategy<Value = String> {
        prop_oneof![
            120 => "[0-9]{0,4}\n",
            2 => Just("x".repeat(BATCHED_RECORD_BYTES_MAX) + "\n"),
            6 => "\\\\xf[0-9]\n",
            1 => "stop\n",
            1 => "\\\\\\.x\n",
        ]
    }

    proptest! {
        #[test]
        fn parallel_conversion_has_the_same_rows_and_first_error(
            lines in prop::collection::vec(line(), 0..150),
        ) {
            let input = lines.concat();
            prop_assert_eq!(convert(input.as_bytes(), true), convert(input.as_bytes(), false));
        }
    }
}
