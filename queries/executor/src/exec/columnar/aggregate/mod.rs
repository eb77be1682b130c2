//! Parallel hash aggregation over columns.
//!
//! Each reader thread takes chunks, evaluates the group expressions and the aggregates' arguments ([`calls`]), and
//! updates its own [`states`] for each grouping set. The [`partial`] results are merged at the end. A group expression
//! without a fixed width is replaced by its number in a [`dictionary`].

mod calls;
mod collected;
mod dictionary;
mod integers;
mod output;
mod partial;
mod states;

use std::sync::Arc;

use calls::{ColumnarAggregate, Method, encoded};
use dictionary::Dictionary;
use output::{AggregateSource, FinishedPart, group_order};
use partial::{ChunkInput, GroupingSet, ReaderGroups, merge_readers};
use rotabase_projection::column::ColumnKind;
use rotabase_projection::memory::Reservation;
use rotabase_values::PgType;
use rotabase_values::error::Result;

use super::computed::ColumnExpression;
use super::flow::{Chunk, Flow, FlowColumn, Pieces, Source, Stage, wanted};
use super::groups::KeyShape;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::plan::references::is_row_local;
use crate::plan::{AggregateCall, Expr, Plan, PlanNode, references, size, walk};

/// The maximum weighted size of the expressions of an aggregation after those of a projection are substituted in them.
const SUBSTITUTED_NODES_MAX: usize = 1 << 16;

struct Aggregation {
    input: Box<dyn Stage>,
    work: AggregationSpec,
    columns: Vec<FlowColumn>,
    wanted: Vec<bool>,
}

/// The group expressions, grouping sets and aggregate calls of an aggregation.
struct AggregationSpec {
    keys: Vec<ColumnExpression>,
    /// The key layout of each grouping set, over the evaluated `keys`.
    shapes: Vec<KeyShape>,
    calls: Vec<ColumnarAggregate>,
}

/// The dictionaries of one execution, for the group expressions and the calls that need one.
struct Dictionaries {
    keys: Vec<Option<Dictionary>>,
    calls: Vec<Option<Dictionary>>,
}

/// Compiles an aggregation. Returns `None` if it cannot run on columns.
pub(super) fn stage(
    builder: &mut Builder<'_>,
    input: &Plan,
    group: &[Expr],
    grouping_sets: &[Vec<usize>],
    aggregates: &[AggregateCall],
) -> Result<Option<Flow>> {
    // Dictionaries and packed sort keys would distinguish `character` values by their padding.
    let sorted = aggregates.iter().flat_map(|it| &it.order).map(|key| &key.expression);
    let distinct = aggregates.iter().filter(|it| it.distinct).flat_map(|it| &it.arguments);
    if group.iter().chain(sorted).chain(distinct).any(|key| key.ty() == PgType::Bpchar) {
        return Ok(None);
    }

    let (mut group, mut aggregates) = (group.to_vec(), aggregates.to_vec());
    let flow = match absorb_projection(input, &mut group, &mut aggregates) {
        Some(below) => Flow::input(builder, below)?.map(|flow| flow.counted(builder, input)),
        None => Flow::input(builder, input)?,
    };
    let Some(mut input) = flow else { return Ok(None) };
    let work =
        AggregationSpec::compile(builder, &input.columns, &group, grouping_sets, &aggregates);
    let Some(work) = work? else { return Ok(None) };
    let referenced = work.keys.iter().flat_map(ColumnExpression::inputs);
    let referenced = referenced.chain(work.calls.iter().flat_map(ColumnarAggregate::columns));
    input.stage.narrow(&wanted(referenced, input.columns.len()));
    let columns = work.output_columns();
    let wanted = vec![true; columns.len()];
    let stage = Aggregation { input: input.stage, work, columns: columns.clone(), wanted };
    Ok(Some(Flow { columns, stage: Box::new(stage) }))
}

/// If `input` is a projection that computes values, substitutes its expressions in those of the aggregation and returns
/// the projection's input.
fn absorb_projection<'p>(
    input: &'p Plan,
    group: &mut [Expr],
    aggregates: &mut [AggregateCall],
) -> Option<&'p Plan> {
    let PlanNode::Project { input, expressions } = &input.node else { return None };
    if expressions.iter().all(|it| matches!(it, Expr::Column(..)))
        || !expressions.iter().all(is_row_local)
    {
        return None;
    }
    let largest = expressions.iter().map(size::of_expression).max()?;
    let mut nodes: usize = group.iter().map(size::of_expression).sum();
    for call in &*aggregates {
        walk::aggregate_expressions(call, &mut |it| nodes += size::of_expression(it));
    }
    if nodes.saturating_mul(largest) > SUBSTITUTED_NODES_MAX {
        return None;
    }
    let mut substitute = |it: &mut Expr| references::substitute(it, expressions);
    group.iter_mut().for_each(&mut substitute);
    for call in aggregates {
        walk::aggregate_expressions_mut(call, &mut substitute);
    }
    Some(input)
}

impl AggregationSpec {
    fn compile(
        builder: &mut Builder<'_>,
        columns: &[FlowColumn],
        group: &[Expr],
        grouping_sets: &[Vec<usize>],
        aggregates: &[AggregateCall],
    ) -> Result<Option<Self>> {
        let keys = group.iter().map(|it| ColumnExpression::compile(builder, it, columns));
        let Some(keys) = keys.collect::<Result<Option<Vec<_>>>>()? else { return Ok(None) };
        let calls = aggregates.iter().map(|it| ColumnarAggregate::compile(builder, it, columns));
        let Some(calls) = calls.collect::<Result<Option<_>>>()? else { return Ok(None) };
        let packed = |at: &usize| match keys[*at].result() {
            FlowColumn { kind: ColumnKind::Any, nullable } => {
                (*at, FlowColumn { kind: ColumnKind::Int4, nullable })
            }
            column => (*at, column),
        };
        let shape = |set: &Vec<usize>| KeyShape::of(&set.iter().map(packed).collect::<Vec<_>>());
        let shapes: Option<Vec<KeyShape>> = grouping_sets.iter().map(shape).collect();
        Ok(shapes.map(|shapes| Self { keys, shapes, calls }))
    }

    fn output_columns(&self) -> Vec<FlowColumn> {
        let key = |(at, key): (usize, &ColumnExpression)| {
            let FlowColumn { kind, nullable } = key.result();
            let is_omitted = self.shapes.iter().any(|set| set.columns().all(|it| it != at));
            // Dictionary keys are decoded into individual values on output.
            let kind = if kind == ColumnKind::Dictionary { ColumnKind::Any } else { kind };
            FlowColumn { kind, nullable: nullable || is_omitted }
        };
        let number = FlowColumn { kind: ColumnKind::Int4, nullable: false };
        let keys = self.keys.iter().enumerate().map(key);
        let calls = self.calls.iter().map(|call| call.result);
        keys.chain(calls).chain((self.shapes.len() > 1).then_some(number)).collect()
    }

    fn sets(&self) -> impl Iterator<Item = GroupingSet<'_>> {
        self.shapes.iter().map(|shape| GroupingSet { shape, calls: &self.calls })
    }

    fn dictionaries(&self, env: &Env<'_>) -> Dictionaries {
        let of_key = |key: &ColumnExpression| {
            (key.result().kind == ColumnKind::Any).then(|| Dictionary::new(true, env.statement))
        };
        let of_call = |call: &ColumnarAggregate| {
            call.needs_dictionary().then(|| Dictionary::new(false, env.statement))
        };
        Dictionaries {
            keys: self.keys.iter().map(of_key).collect(),
            calls: self.calls.iter().map(of_call).collect(),
        }
    }

    /// Evaluates the group expressions and the calls' inputs. Returns `None` if that requires row-based execution.
    fn evaluate(
        &self,
        chunk: &Chunk,
        dictionaries: &Dictionaries,
        env: &Env<'_>,
    ) -> Result<Option<ChunkInput>> {
        let keys = self.keys.iter().zip(&dictionaries.keys);
        let keys =
            keys.map(|(key, it)| encoded(key, it.as_ref(), &chunk.columns, &chunk.rows, env));
        let Some(keys) = keys.collect::<Result<Option<Vec<_>>>>()? else { return Ok(None) };
        let calls = self.calls.iter().zip(&dictionaries.calls);
        let calls = calls.map(|(call, it)| call.input(chunk, it.as_ref(), env));
        let Some(calls) = calls.collect::<Result<Option<_>>>()? else { return Ok(None) };
        let count = u32::try_from(chunk.rows.len()).expect("a chunk has fewer than 2^32 rows");
        let rows = if keys.is_empty() { Vec::new() } else { (0..count).collect() };
        Ok(Some(ChunkInput { place: chunk.place, rows, keys, calls }))
    }

    /// Aggregates chunks on one reader thread until none remain, and returns the groups of each grouping set. Returns
    /// `None` if the aggregation requires row-based execution, usually because it does not fit in memory.
    fn read<const K: usize>(
        &self,
        pieces: &Pieces<'_>,
        dictionaries: &Dictionaries,
        env: &Env<'_>,
    ) -> Result<Option<(Vec<ReaderGroups<K>>, Reservation)>> {
        let mut sets: Vec<ReaderGroups<K>> = self.sets().map(ReaderGroups::new).collect();
        let (mut memory, mut held) = (env.statement.reservation(), vec![0; sets.len()]);
        while let Some(chunk) = pieces.next(env)? {
            if chunk.rows.is_empty() {
                continue;
            }
            let Some(input) = self.evaluate(&chunk, dictionaries, env)? else { return Ok(None) };
            for ((set, groups), held) in self.sets().zip(&mut sets).zip(&mut held) {
                env.check()?;
                groups.add(set, &input, env)?;
                let bytes = groups.bytes().max(*held);
                if !memory.try_grow_spillable(bytes - std::mem::replace(held, bytes)) {
                    return Ok(None);
                }
            }
        }
        Ok(Some((sets, memory)))
    }
}

impl Aggregation {
    fn gather<const K: usize>(
        &self,
        source: &dyn Source,
        ordered: bool,
        env: &Env<'_>,
    ) -> Result<Option<Arc<dyn Source>>> {
        let (work, pieces) = (&self.work, Pieces::of(source));
        let dictionaries = work.dictionaries(env);
        let readers = pieces.run_on_readers(|| {
            let groups = work.read::<K>(&pieces, &dictionaries, env);
            if !matches!(groups, Ok(Some(_))) {
                pieces.stop();
            }
            groups
        })?;
        let Some(readers) = readers.into_iter().collect::<Option<Vec<_>>>() else {
            return Ok(None);
        };
        let (mut readers, memory): (Vec<_>, Vec<_>) =
            readers.into_iter().map(|(sets, memory)| (sets.into_iter(), memory)).unzip();
        let mut parts = Vec::new();
        for (number, set) in (0..).zip(work.sets()) {
            let of_set = readers.iter_mut().filter_map(Iterator::next).collect();
            let position = |key: usize| set.shape.columns().position(|it| it == key);
            for groups in merge_readers(set, of_set, source.rows(), env)? {
                let key_positions = (0..work.keys.len()).map(position).collect();
                parts.push(FinishedPart { set: number, key_positions, groups });
            }
        }
        Ok(Some(Arc::new(AggregateSource {
            order: group_order(&parts, ordered),
            parts,
            dictionaries: dictionaries.keys,
            columns: self.columns.clone(),
            wanted: self.wanted.clone(),
            memory,
        })))
    }
}

impl Stage for Aggregation {
    fn narrow(&mut self, wanted: &[bool]) {
        self.wanted = wanted.to_vec();
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let work = &self.work;
        let collects = work.calls.iter().any(|call| matches!(call.method, Method::Collected(_)));
        let needs_order = collects || ordered && !work.keys.is_empty();
        let Some(source) = self.input.open(needs_order, env)? else { return Ok(None) };
        match work.shapes.iter().map(KeyShape::words).max().unwrap_or(0) {
            0 | 1 => self.gather::<1>(&*source, ordered, env),
            2 => self.gather::<2>(&*source, ordered, env),
            3 => self.gather::<3>(&*source, ordered, env),
            _ => self.gather::<4>(&*source, ordered, env),
        }
    }
}
