//! Set-returning functions in the select list.

use rotabase_values::error::Result;
use rotabase_values::functions::SetFunction;
use rotabase_values::{Datum, PgType};

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, eval_all, record};
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::plan::{Plan, ProjectSetItem, SetCall};

/// A call of a set-returning function.
pub(crate) struct CompiledSetCall {
    function: &'static SetFunction,
    arguments: Vec<Compiled>,
    columns: Vec<PgType>,
}

/// The remaining rows of a running set-returning function.
pub(crate) struct SetCallRows {
    iterator: Option<Box<dyn Iterator<Item = Result<Vec<Datum>>> + Send>>,
    width: usize,
}

impl CompiledSetCall {
    /// Compiles a call.
    pub(crate) fn new(builder: &mut Builder<'_>, call: &SetCall) -> Result<Self> {
        let columns = call.columns.iter().map(|(_, ty)| *ty).collect();
        Ok(Self {
            function: call.function,
            arguments: builder.expressions(&call.arguments)?,
            columns,
        })
    }

    /// Returns the number of result columns.
    pub(crate) fn width(&self) -> usize {
        self.columns.len()
    }

    /// Evaluates the arguments over `row` and calls the function.
    pub(crate) fn start(&self, row: &[Datum], env: &Env<'_>) -> Result<SetCallRows> {
        let mut values = Vec::with_capacity(self.arguments.len());
        eval_all(&self.arguments, row, env, &mut values)?;
        let iterator = if self.function.strict && values.iter().any(Datum::is_null) {
            None
        } else {
            env.check()?;
            let call = || (self.function.call)(env.eval(), &values);
            Some(env.statement.spend(self.function.cost, &values, call)?)
        };
        Ok(SetCallRows { iterator, width: self.columns.len() })
    }
}

impl SetCallRows {
    /// Appends the next row, or nulls if the function is exhausted. Returns whether there was a row.
    pub(crate) fn append(&mut self, out: &mut Vec<Datum>) -> Result<bool> {
        let row = self.iterator.as_mut().and_then(Iterator::next).transpose()?;
        let Some(mut row) = row else {
            self.iterator = None;
            out.extend(std::iter::repeat_n(Datum::Null, self.width));
            return Ok(false);
        };
        row.resize(self.width, Datum::Null);
        out.append(&mut row);
        Ok(true)
    }
}

enum Item {
    Expr(Compiled),
    Set(CompiledSetCall),
}

struct ProjectSet {
    input: BoxOperator,
    items: Vec<Item>,
    batch: Option<Batch>,
    row: usize,
    /// The running calls of the current row, in the order of the items.
    running: Option<Vec<SetCallRows>>,
}

/// Builds a projection that contains set-returning functions.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    input: &Plan,
    items: &[ProjectSetItem],
) -> Result<BoxOperator> {
    let input = builder.operator(input)?;
    let items = items.iter().map(|item| {
        Ok(match item {
            ProjectSetItem::Expr(expr) => Item::Expr(builder.expression(expr)?),
            ProjectSetItem::Set(call) => Item::Set(CompiledSetCall::new(builder, call)?),
        })
    });
    let items = items.collect::<Result<_>>()?;
    Ok(Box::new(ProjectSet { input, items, batch: None, row: 0, running: None }))
}

/// Starts all set-returning calls for one input row.
fn start(items: &[Item], row: &[Datum], env: &Env<'_>) -> Result<Vec<SetCallRows>> {
    let sets = items.iter().filter_map(|item| match item {
        Item::Set(call) => Some(call.start(row, env)),
        Item::Expr(_) => None,
    });
    sets.collect()
}

/// Appends the next output row for the current input row. Returns `false` once all calls are exhausted.
fn advance(
    items: &[Item],
    running: &mut [SetCallRows],
    row: &[Datum],
    env: &Env<'_>,
    output: &mut Output,
) -> Result<bool> {
    let mut any = false;
    let mut calls = running.iter_mut();
    let mut fields = Vec::new();
    for item in items {
        match item {
            Item::Expr(expr) => {
                let value = expr.eval(row, env)?.into_owned();
                output.values().push(value);
            }
            Item::Set(call) => {
                let Some(rows) = calls.next() else { continue };
                fields.clear();
                let more = rows.append(&mut fields)?;
                any |= more;
                output.values().push(match fields.len() {
                    1 => std::mem::take(&mut fields[0]),
                    _ if more => {
                        record::of(call.columns.iter().copied().zip(fields.drain(..)).collect())?
                    }
                    _ => Datum::Null,
                });
            }
        }
    }
    if any {
        output.finish_new_row();
    } else {
        output.discard_unfinished();
    }
    Ok(any)
}

impl Operator for ProjectSet {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let mut output = Output::new(self.items.len(), &env);
        while !output.is_full() {
            let Some(batch) = &self.batch else {
                env.check()?;
                self.batch = self.input.next(env)?;
                self.row = 0;
                if self.batch.is_none() {
                    break;
                }
                continue;
            };
            if self.row == batch.rows {
                self.batch = None;
                continue;
            }
            let row = batch.row(self.row);
            let running = match &mut self.running {
                Some(running) => running,
                None => self.running.insert(start(&self.items, row, &env)?),
            };
            if !advance(&self.items, running, row, &env, &mut output)? {
                self.running = None;
                self.row += 1;
            }
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.batch = None;
        self.row = 0;
        self.running = None;
    }
}
