//! Evaluates subqueries in expressions and caches their results.
//!
//! An uncorrelated subquery runs once. A correlated one is memoised by the outer values that it references, unless it
//! calls a volatile function. A subquery runs again after its cache has been cleared, which happens when the cache is
//! full or a CTE that the subquery reads has changed.

use std::borrow::Cow;
use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use rotabase_projection::memory::Reservation;
use rotabase_values::error::{Result, SqlError, bail};
use rotabase_values::functions::ScalarFunction;
use rotabase_values::size::bytes_of;
use rotabase_values::{Datum, PgType};
use smallvec::SmallVec;

use crate::exec::environment::{Env, ExecState, Outer};
use crate::exec::expression::array::{nest, vector};
use crate::exec::expression::comparison::{Comparison, comparison};
use crate::exec::expression::{Compiled, apply_operator};
use crate::exec::key::{compare, equal};
use crate::exec::operators::BoxOperator;
use crate::exec::row_table::RowTable;
use crate::plan::Plan;
use crate::plan::references::{is_repeatable_plan, outer_references};

/// The maximum number of memoised results. The cache is cleared when it is full.
const MEMO_ENTRIES_MAX: usize = 65_536;

/// The memoised results of one subquery hold at most the statement's memory budget divided by this number.
const MEMO_BUDGET_DIVISOR: usize = 4;

/// Returns the cache key of an outer value. Equal values such as `1.0` and `1.00`, or `1 day` and `24 hours`, can give
/// different results, so values of those types are keyed by their representation.
pub(crate) fn memo_key(value: &Datum) -> Datum {
    match value {
        Datum::Float4(it) => Datum::Int4(it.to_bits().cast_signed()),
        Datum::Float8(it) => Datum::Int8(it.to_bits().cast_signed()),
        Datum::Interval(it) => {
            let days =
                u64::from(it.months.cast_unsigned()) << 32 | u64::from(it.days.cast_unsigned());
            Datum::Uuid(uuid::Uuid::from_u64_pair(days, it.microseconds.cast_unsigned()))
        }
        Datum::Numeric(_) | Datum::Jsonb(_) | Datum::Array(_) | Datum::Record(_) => {
            Datum::Text(format!("{value:?}").into())
        }
        _ => value.clone(),
    }
}

/// A compiled subquery expression with its result cache.
pub(crate) struct SubqueryValue {
    kind: Kind,
    /// The referenced outer columns, as (depth, column). Depth 1 is the row over which the subquery is evaluated.
    references: Box<[(usize, usize)]>,
    /// Whether the subquery calls no volatile function, so that its result can be cached by outer values. An
    /// uncorrelated subquery is cached in either case.
    repeatable: bool,
    /// Whether the subquery reads a CTE whose rows can change during the statement, such as the working table of a
    /// recursive CTE. Its cache then expires whenever [`ExecState::round`] advances.
    recursive: bool,
    /// The result, if it is the same for the whole statement. Reading it takes no lock.
    constant: OnceLock<SubqueryResult>,
    state: Mutex<SubqueryState>,
}

/// How the subquery's rows are turned into a value.
pub(crate) enum Kind {
    Scalar,
    Exists,
    Array(PgType),
    Quantified(QuantifiedRows),
}

/// The left side and operators of `left op ANY/ALL (subquery)`.
pub(crate) struct QuantifiedRows {
    left: Box<[Compiled]>,
    operators: Vec<(&'static ScalarFunction, Option<Comparison>)>,
    all: bool,
}

struct SubqueryState {
    operator: BoxOperator,
    /// The result of an uncorrelated subquery that is valid for the current round.
    of_round: Option<SubqueryResult>,
    memo: RowTable,
    answers: Vec<SubqueryResult>,
    answers_bytes: usize,
    answers_memory: Reservation,
    round: u64,
}

#[derive(Clone)]
enum SubqueryResult {
    Value(Datum),
    Rows(Arc<RowSet>),
}

/// The distinct rows of a quantified subquery.
struct RowSet {
    table: RowTable,
    /// The numbers of the rows that hold a null.
    with_null: Vec<usize>,
    /// The numbers of the least and the greatest row and of a null row, as far as they exist. For one column, they
    /// decide each comparison that hashing does not.
    extremes: OnceLock<SmallVec<usize, 3>>,
}

impl RowSet {
    fn extremes(&self) -> &[usize] {
        self.extremes.get_or_init(|| {
            let value = |number: &usize| &self.table.row(*number)[0];
            let order = |left: &usize, right: &usize| compare(value(left), value(right));
            let known = (0..self.table.len()).filter(|number| !value(number).is_null());
            let found = [known.clone().min_by(order), known.max_by(order)];
            found.into_iter().flatten().chain(self.with_null.first().copied()).collect()
        })
    }
}

impl SubqueryValue {
    /// Creates a subquery expression with an empty cache.
    pub(crate) fn new(
        kind: Kind,
        operator: BoxOperator,
        plan: &Plan,
        recursive: bool,
        statement: &ExecState,
    ) -> Self {
        let references: Box<[_]> = outer_references(plan).into_iter().collect();
        let state = SubqueryState {
            operator,
            of_round: None,
            memo: RowTable::new(references.len(), statement),
            answers: Vec::new(),
            answers_bytes: 0,
            answers_memory: statement.reservation(),
            round: 0,
        };
        Self {
            kind,
            references,
            repeatable: is_repeatable_plan(plan),
            recursive,
            constant: OnceLock::new(),
            state: Mutex::new(state),
        }
    }

    /// Evaluates the subquery with `row` as its outer row.
    pub(super) fn eval(&self, row: &[Datum], env: &Env<'_>) -> Result<Cow<'_, Datum>> {
        let answer = match self.constant.get() {
            Some(answer) => Cow::Borrowed(answer),
            None if self.references.is_empty() && !self.recursive => {
                let answer = self.answer(row, env)?;
                Cow::Borrowed(self.constant.get_or_init(|| answer))
            }
            None => Cow::Owned(self.answer(row, env)?),
        };
        if let (Kind::Quantified(quantified), SubqueryResult::Rows(rows)) = (&self.kind, &*answer) {
            let holds = quantified.test(rows, row, env)?;
            return Ok(Cow::Owned(holds.map_or(Datum::Null, Datum::Bool)));
        }
        match answer {
            Cow::Borrowed(SubqueryResult::Value(value)) => Ok(Cow::Borrowed(value)),
            Cow::Owned(SubqueryResult::Value(value)) => Ok(Cow::Owned(value)),
            _ => {
                Err(SqlError::internal("subquery returned rows where a single value was expected"))
            }
        }
    }

    fn answer(&self, row: &[Datum], env: &Env<'_>) -> Result<SubqueryResult> {
        let outer = Outer { row, parent: env.outers };
        let inside = env.inside(&outer);
        let state = &mut *self.state.lock();
        if self.recursive {
            state.invalidate_for_round(env.statement.round.load(Ordering::Relaxed));
        }
        if self.references.is_empty() {
            if let Some(answer) = &state.of_round {
                return Ok(answer.clone());
            }
            let answer = self.run(state, &inside)?;
            state.of_round = Some(answer.clone());
            return Ok(answer);
        }
        if !self.repeatable {
            return self.run(state, &inside);
        }
        let mut key: SmallVec<Datum, 4> = SmallVec::new();
        for (depth, column) in &self.references {
            key.push(memo_key(inside.outer(*depth, *column)?));
        }
        if let Some(number) = state.memo.find(&key) {
            return Ok(state.answers[number].clone());
        }
        let answer = self.run(state, &inside)?;
        state.cache_result(&key, &answer);
        Ok(answer)
    }

    fn run(&self, state: &mut SubqueryState, env: &Env<'_>) -> Result<SubqueryResult> {
        env.check()?;
        let operator = &mut state.operator;
        operator.rewind();
        match &self.kind {
            Kind::Scalar => scalar(operator, env).map(SubqueryResult::Value),
            Kind::Exists => Ok(SubqueryResult::Value(Datum::Bool(
                operator.next(env.with_row_hint(1))?.is_some(),
            ))),
            Kind::Array(ty) => array(operator, *ty, env).map(SubqueryResult::Value),
            Kind::Quantified(quantified) => {
                let mut rows = RowSet {
                    table: RowTable::new(quantified.left.len(), env.statement),
                    with_null: Vec::new(),
                    extremes: OnceLock::new(),
                };
                while let Some(batch) = operator.next(*env)? {
                    for row in batch.iter() {
                        let (number, new) = rows.table.insert(row)?;
                        if new && row.iter().any(Datum::is_null) {
                            rows.with_null.push(number);
                        }
                    }
                }
                Ok(SubqueryResult::Rows(Arc::new(rows)))
            }
        }
    }
}

impl SubqueryState {
    fn invalidate_for_round(&mut self, round: u64) {
        if self.round != round {
            self.round = round;
            self.of_round = None;
            self.clear_cache();
        }
    }

    fn clear_cache(&mut self) {
        self.memo.clear();
        self.answers.clear();
        self.answers_bytes = 0;
        self.answers_memory.clear();
    }

    /// Caches a result. If it does not fit in memory, the cache is cleared instead of failing the query.
    fn cache_result(&mut self, key: &[Datum], answer: &SubqueryResult) {
        if self.memo.len() >= MEMO_ENTRIES_MAX {
            self.clear_cache();
        }
        let bytes = match answer {
            SubqueryResult::Value(value) => bytes_of(std::slice::from_ref(value)),
            SubqueryResult::Rows(rows) => rows.table.len() * bytes_of(&[Datum::Null, Datum::Null]),
        };
        let bytes = bytes + bytes_of(key) + size_of::<SubqueryResult>();
        self.answers_bytes += bytes;
        if self.answers_bytes <= self.answers_memory.budget_bytes() / MEMO_BUDGET_DIVISOR
            && self.answers_memory.try_grow(bytes)
            && self.memo.insert_unreserved(key).is_ok()
        {
            self.answers.push(answer.clone());
        } else {
            self.clear_cache();
        }
    }
}

fn scalar(operator: &mut BoxOperator, env: &Env<'_>) -> Result<Datum> {
    let Some(batch) = operator.next(env.with_row_hint(2))? else { return Ok(Datum::Null) };
    if batch.rows > 1 || operator.next(env.with_row_hint(1))?.is_some() {
        bail!(
            CARDINALITY_VIOLATION,
            "more than one row returned by a subquery used as an expression"
        );
    }
    Ok(batch.values.into_iter().next().unwrap_or(Datum::Null))
}

fn array(operator: &mut BoxOperator, ty: PgType, env: &Env<'_>) -> Result<Datum> {
    let mut memory = env.statement.reservation();
    let mut elements = Vec::new();
    while let Some(batch) = operator.next(*env)? {
        memory.grow(bytes_of(&batch.values))?;
        let width = batch.width.max(1);
        elements.extend(batch.values.into_iter().step_by(width));
    }
    let element =
        ty.element().ok_or_else(|| SqlError::internal(format!("{ty:?} is not an array type")))?;
    if elements.iter().any(|element| matches!(element, Datum::Array(_))) {
        return nest(element, elements);
    }
    Ok(vector(element, elements))
}

impl QuantifiedRows {
    /// Creates the comparison of `left` against a subquery's rows, with one operator per column.
    pub(crate) fn new(
        left: Box<[Compiled]>,
        operators: &[&'static ScalarFunction],
        all: bool,
    ) -> Self {
        let operators = operators.iter().map(|operator| {
            let comparison = if operator.strict { comparison(operator) } else { None };
            (*operator, comparison)
        });
        Self { left, operators: operators.collect(), all }
    }

    fn test(&self, rows: &RowSet, row: &[Datum], env: &Env<'_>) -> Result<Option<bool>> {
        let mut left: SmallVec<Datum, 4> = SmallVec::new();
        for expression in &self.left {
            left.push(expression.eval(row, env)?.into_owned());
        }
        let equality = if self.all { Comparison::NotEqual } else { Comparison::Equal };
        if self.operators.iter().all(|(_, comparison)| *comparison == Some(equality)) {
            let found = Self::find(rows, &left, env)?;
            return Ok(if self.all { found.map(|found| !found) } else { found });
        }
        let (extremes, all) = match &*self.operators {
            [(_, Some(_))] => (rows.extremes(), 0..0),
            _ => env.check().map(|()| (&[][..], 0..rows.table.len()))?,
        };
        let mut unknown = false;
        for number in extremes.iter().copied().chain(all) {
            match self.compare(&left, rows.table.row(number), env)? {
                None => unknown = true,
                Some(value) if value != self.all => return Ok(Some(value)),
                Some(_) => {}
            }
        }
        Ok(if unknown { None } else { Some(self.all) })
    }

    /// Returns whether `left` equals any of the rows, or `None` if nulls make the result unknown.
    fn find(rows: &RowSet, left: &[Datum], env: &Env<'_>) -> Result<Option<bool>> {
        let left_has_null = left.iter().any(Datum::is_null);
        if !left_has_null && rows.table.find(left).is_some() {
            return Ok(Some(true));
        }
        if left.len() == 1 {
            let unknown =
                if left_has_null { rows.table.len() > 0 } else { !rows.with_null.is_empty() };
            return Ok(if unknown { None } else { Some(false) });
        }
        let may_be_equal = |number: &usize| {
            let row = rows.table.row(*number);
            left.iter().zip(row).all(|(l, r)| l.is_null() || r.is_null() || equal(l, r))
        };
        env.check()?;
        let unknown = if left_has_null {
            (0..rows.table.len()).any(|number| may_be_equal(&number))
        } else {
            rows.with_null.iter().any(may_be_equal)
        };
        Ok(if unknown { None } else { Some(false) })
    }

    /// Compares `left` with one row. `=` must hold for all columns and `<>` for any. For other operators, the first
    /// pair of values that is not equal decides, or else the last pair.
    fn compare(&self, left: &[Datum], row: &[Datum], env: &Env<'_>) -> Result<Option<bool>> {
        let any = match self.operators.iter().find_map(|(operator, _)| operator.comparison) {
            None | Some((Comparison::Equal, _)) => false,
            Some((Comparison::NotEqual, _)) => true,
            Some(_) => {
                let differs = |(l, r): (&Datum, &Datum)| l.is_null() || !equal(l, r);
                let at = left.iter().zip(row).position(differs).unwrap_or(left.len() - 1);
                let (operator, comparison) = self.operators[at];
                return apply_operator(operator, comparison, &left[at], &row[at], env);
            }
        };

        let mut unknown = false;
        for (((operator, comparison), left), right) in self.operators.iter().zip(left).zip(row) {
            match apply_operator(operator, *comparison, left, right, env)? {
                None => unknown = true,
                Some(value) if value == any => return Ok(Some(any)),
                Some(_) => {}
            }
        }
        Ok(if unknown { None } else { Some(!any) })
    }
}

impl fmt::Debug for SubqueryValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SubqueryValue")
            .field("references", &self.references)
            .finish_non_exhaustive()
    }
}
