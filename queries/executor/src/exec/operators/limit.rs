//! `LIMIT`, `OFFSET` and `FETCH FIRST .. WITH TIES`.

use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError, SqlState};

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::key::equal;
use crate::exec::operators::{BoxOperator, Operator};
use crate::exec::{BATCH_ROWS, Batch};
use crate::plan::{Expr, Plan, SortKey};

struct Limit {
    input: BoxOperator,
    rows: Option<Compiled>,
    offset: Option<Compiled>,
    ties: Option<Vec<Compiled>>,
    progress: Option<Progress>,
}

/// The numbers of rows that remain to be skipped and returned.
struct Progress {
    skip: usize,
    give: Option<usize>,
    /// For `WITH TIES`, the sort key of the last row within the limit. `None` before the limit is reached, and again
    /// once a row with a different key has ended the output.
    last: Option<Vec<Datum>>,
    /// The number of rows returned beyond the limit. The next request is for as many, so batches double in size.
    tied: usize,
}

/// Builds a limit.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    input: &Plan,
    limit: Option<&Expr>,
    offset: Option<&Expr>,
    ties: Option<&[SortKey]>,
) -> Result<BoxOperator> {
    let input = builder.operator(input)?;
    let ties =
        ties.map(|keys| builder.sort_keys(keys)).transpose()?.map(|(expressions, _)| expressions);
    Ok(Box::new(Limit {
        input,
        rows: builder.optional(limit)?,
        offset: builder.optional(offset)?,
        ties,
        progress: None,
    }))
}

/// Converts the value of `LIMIT` or `OFFSET` to a count, or `None` for null. A negative value fails with `state`.
fn count(value: &Datum, state: SqlState, name: &str) -> Result<Option<usize>> {
    if value.is_null() {
        return Ok(None);
    }
    let count =
        value.integer().ok_or_else(|| SqlError::internal("a row count is not of type bigint"))?;
    usize::try_from(count)
        .map(Some)
        .map_err(|_| SqlError::new(state, format!("{name} must not be negative")))
}

impl Limit {
    fn start(&mut self, env: &Env<'_>) -> Result<()> {
        let (give, skip) = counts(self.rows.as_ref(), self.offset.as_ref(), env)?;
        if let Some(rows) = give.map(|give| skip.saturating_add(give)) {
            match &self.ties {
                Some(keys) => self.input.bound_with_ties(rows, keys.len()),
                None => self.input.bound(rows),
            }
        }
        self.progress = Some(Progress { skip, give, last: None, tied: 0 });
        Ok(())
    }
}

impl Operator for Limit {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if self.progress.is_none() {
            self.start(&env)?;
        }
        let Some(progress) = &mut self.progress else { return Ok(None) };
        loop {
            if progress.give == Some(0) && (self.ties.is_none() || progress.last.is_none()) {
                return Ok(None);
            }
            let wanted = progress
                .give
                .map_or(env.rows, |give| give.max(progress.tied).min(env.rows))
                .saturating_add(progress.skip.min(BATCH_ROWS));
            let Some(mut batch) = self.input.next(env.with_row_hint(wanted))? else {
                return Ok(None);
            };
            let skipped = progress.skip.min(batch.rows);
            progress.skip -= skipped;
            batch.values.drain(..skipped * batch.width);
            batch.rows -= skipped;
            progress.cut(&mut batch, self.ties.as_deref(), &env)?;
            if batch.rows > 0 {
                return Ok(Some(batch));
            }
        }
    }

    fn rewind(&mut self) {
        self.progress = None;
        self.input.rewind();
    }
}

impl Progress {
    /// Truncates a batch at the limit or, for `WITH TIES`, after the rows that tie with the last one.
    fn cut(&mut self, batch: &mut Batch, ties: Option<&[Compiled]>, env: &Env<'_>) -> Result<()> {
        let Some(give) = &mut self.give else { return Ok(()) };
        let mut kept = (*give).min(batch.rows);
        *give -= kept;
        if let Some(ties) = ties
            && *give == 0
        {
            let key = |row: usize| {
                let mut key = Vec::with_capacity(ties.len());
                eval_all(ties, batch.row(row), env, &mut key).map(|()| key)
            };
            if kept > 0 {
                self.last = Some(key(kept - 1)?);
            }
            while kept < batch.rows
                && let Some(last) = &self.last
            {
                if !key(kept)?.iter().zip(last).all(|(left, right)| equal(left, right)) {
                    self.last = None;
                    break;
                }
                kept += 1;
                self.tied += 1;
            }
        }
        batch.truncate(kept);
        Ok(())
    }
}

/// Evaluates `LIMIT` and `OFFSET`. A null limit is `None`, and a null offset is 0.
pub(crate) fn counts(
    limit: Option<&Compiled>,
    offset: Option<&Compiled>,
    env: &Env<'_>,
) -> Result<(Option<usize>, usize)> {
    let evaluated = |it: Option<&Compiled>, state, name| match it {
        Some(it) => count(&*it.eval(&[], env)?, state, name),
        None => Ok(None),
    };
    let offset = evaluated(offset, SqlState::INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE, "OFFSET")?;
    let limit = evaluated(limit, SqlState::INVALID_ROW_COUNT_IN_LIMIT_CLAUSE, "LIMIT")?;
    Ok((limit, offset.unwrap_or(0)))
}
