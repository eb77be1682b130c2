//! Binds window function calls, with their named or inline window definitions and frames.

use rotabase_executor::plan::references::uses_row;
use rotabase_executor::plan::{
    Expr, Frame, FrameBound, FrameExclusion, FrameUnit, SortKey, WindowCall, WindowCallee,
};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, error};
use rotabase_values::functions::resolve::can_coerce;
use rotabase_values::functions::{Callee, CoercionContext};
use sqlparser::ast::{
    self, Expr as Ast, FunctionArgumentClause, Spanned, WindowFrameBound, WindowFrameUnits,
    WindowSpec, WindowType,
};

use super::call::{CallName, LATERAL_HINT, has_placeholder};
use crate::bind::binder::{Binder, unsupported};
use crate::bind::query::check_comparable;
use crate::bind::scope::{Clause, SETS, WINDOWS};
use crate::parse::rewrite::{EXCLUDE, MARK};

/// A bound window definition.
#[derive(Clone)]
struct Window {
    partition: Vec<Expr>,
    order: Vec<SortKey>,
    frame: Frame,
    /// Whether the window has an explicit frame, in which case other windows cannot copy it.
    framed: bool,
}

fn windowing(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::WINDOWING_ERROR, message)
}

impl Binder<'_> {
    /// Binds `function(..) OVER ..` and returns its placeholder column.
    pub(crate) fn bind_window_call(
        &mut self,
        name: &CallName<'_>,
        list: &ast::FunctionArgumentList,
        function: &ast::Function,
        over: &WindowType,
    ) -> Result<Expr> {
        self.check_windows_allowed(name.position)?;
        check_form(name, list, function)?;
        let windows_before = self.scopes.level().windows.len();
        let arguments = self.bind_argument_list(&list.args, name)?;
        if self.scopes.level().windows.len() > windows_before {
            return Err(windowing("window function calls cannot be nested").at(name.position));
        }
        if arguments.values.iter().any(|argument| has_placeholder(argument, SETS..)) {
            let message = "window function calls cannot contain set-returning function calls";
            return Err(SqlError::unsupported(message).with_hint(LATERAL_HINT).at(name.position));
        }
        let resolved = self.resolve_call(name, &arguments)?;
        let callee = window_callee(name, resolved.callee)?;
        if arguments.values.is_empty()
            && !arguments.star
            && matches!(callee, WindowCallee::Aggregate(_))
        {
            let message =
                format!("{}(*) must be used to call a parameterless aggregate function", name.name);
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).at(name.position));
        }
        if function.filter.is_some() && matches!(callee, WindowCallee::Window(_)) {
            let message = "FILTER is not implemented for non-aggregate window functions";
            return Err(SqlError::unsupported(message).at(name.position));
        }
        let filter = self.bind_clause(Clause::Filter, function.filter.as_deref())?;
        let arguments = self.convert_arguments(&resolved, arguments)?;
        let Window { partition, order, frame, .. } = match over {
            WindowType::NamedWindow(name) => self.named_window(name)?,
            WindowType::WindowSpec(spec) => self.bind_window_spec(spec)?,
        };
        let ty = resolved.result;
        let call = WindowCall { function: callee, arguments, filter, partition, order, frame, ty };
        let level = self.scopes.level();
        level.windows.push(call);
        Ok(Expr::Column(WINDOWS + level.windows.len() - 1, ty))
    }

    fn check_windows_allowed(&mut self, position: Option<usize>) -> Result<()> {
        let clause = self.scopes.level().clause;
        match clause {
            Clause::AggregateArguments => {
                let message = "aggregate function calls cannot contain window function calls";
                Err(SqlError::new(SqlState::GROUPING_ERROR, message).at(position))
            }
            clause if clause.allows_windows() => Ok(()),
            Clause::WindowKeys | Clause::WindowFrame => {
                Err(windowing("window functions are not allowed in window definitions")
                    .at(position))
            }
            clause => {
                let message = format!("window functions are not allowed in {}", clause.name());
                Err(windowing(message).at(position))
            }
        }
    }

    fn named_window(&mut self, name: &ast::Ident) -> Result<Window> {
        let found = self.scopes.level().named_windows.iter().find(|it| it.name == name.value);
        let Some(spec) = found.map(|it| it.spec.clone()) else {
            return Err(error!(UNDEFINED_OBJECT, "window \"{}\" does not exist", name.value)
                .at(self.text.at_ident(name)));
        };
        self.bind_window_spec(&spec)
    }

    fn bind_window_spec(&mut self, spec: &WindowSpec) -> Result<Window> {
        let (base, exclusion) = base_and_exclusion(spec.window_name.as_ref());
        let base = match base {
            Some(name) => Some((self.named_window(&name)?, name)),
            None => None,
        };
        let partition = self.in_clause(Clause::WindowKeys, |binder| {
            let bind = |it| {
                let bound = binder.bind_expr(it)?;
                check_comparable(bound.ty(), "equality")
                    .map_err(|error| error.at(binder.text.at_expr(it)))?;
                binder.unknown_to_text(bound, Some(it))
            };
            spec.partition_by.iter().map(bind).collect::<Result<Vec<_>>>()
        })?;
        let order = self.in_clause(Clause::WindowKeys, |binder| {
            spec.order_by.iter().map(|key| binder.bind_sort_key(key)).collect::<Result<Vec<_>>>()
        })?;
        let (partition, order) = match base {
            None => (partition, order),
            Some((base, name)) => self.extend_window(base, &name, &partition, order)?,
        };
        let framed = spec.window_frame.is_some();
        let frame = self.bind_frame(spec.window_frame.as_ref(), &order, exclusion)?;
        Ok(Window { partition, order, frame, framed })
    }

    /// Returns the partition and sort keys of a window that copies the named window `base`. Fails if the copy sets
    /// `PARTITION BY`, if both have `ORDER BY`, or if `base` has a frame clause.
    fn extend_window(
        &self,
        base: Window,
        name: &ast::Ident,
        partition: &[Expr],
        order: Vec<SortKey>,
    ) -> Result<(Vec<Expr>, Vec<SortKey>)> {
        let at = || self.text.at_before(name.span.start, "(");
        let refuse = |what: &str| {
            let message = format!("cannot {what} window \"{}\"", name.value);
            Err(windowing(message).at(at()))
        };
        if !partition.is_empty() {
            return refuse("override PARTITION BY clause of");
        }
        if !order.is_empty() && !base.order.is_empty() {
            return refuse("override ORDER BY clause of");
        }
        if base.framed {
            let message =
                format!("cannot copy window \"{}\" because it has a frame clause", name.value);
            return Err(windowing(message).at(at()));
        }
        Ok((base.partition, if order.is_empty() { base.order } else { order }))
    }

    fn bind_frame(
        &mut self,
        frame: Option<&ast::WindowFrame>,
        order: &[SortKey],
        exclusion: FrameExclusion,
    ) -> Result<Frame> {
        let Some(frame) = frame else {
            let (start, end) = (FrameBound::UnboundedPreceding, FrameBound::CurrentRow);
            return Ok(Frame { unit: FrameUnit::Range, start, end, exclusion });
        };
        let unit = match frame.units {
            WindowFrameUnits::Rows => FrameUnit::Rows,
            WindowFrameUnits::Range => FrameUnit::Range,
            WindowFrameUnits::Groups => FrameUnit::Groups,
        };
        if unit == FrameUnit::Groups && order.is_empty() {
            return Err(windowing("GROUPS mode requires an ORDER BY clause"));
        }
        let start = self.bind_frame_bound(&frame.start_bound, unit, order)?;
        let end = match &frame.end_bound {
            Some(end) => self.bind_frame_bound(end, unit, order)?,
            None => FrameBound::CurrentRow,
        };
        check_frame(&start, &end).map_err(|error| {
            let bounds = [Some(&frame.start_bound), frame.end_bound.as_ref()];
            let offset = bounds.into_iter().flatten().rev().find_map(|bound| match bound {
                WindowFrameBound::Preceding(Some(offset))
                | WindowFrameBound::Following(Some(offset)) => Some(offset),
                _ => None,
            });
            error.at(offset.and_then(|offset| self.text.at_expr(offset)))
        })?;
        Ok(Frame { unit, start, end, exclusion })
    }

    fn bind_frame_bound(
        &mut self,
        bound: &WindowFrameBound,
        unit: FrameUnit,
        order: &[SortKey],
    ) -> Result<FrameBound> {
        Ok(match bound {
            WindowFrameBound::CurrentRow => FrameBound::CurrentRow,
            WindowFrameBound::Preceding(None) => FrameBound::UnboundedPreceding,
            WindowFrameBound::Following(None) => FrameBound::UnboundedFollowing,
            WindowFrameBound::Preceding(Some(offset)) => {
                FrameBound::Preceding(Box::new(self.bind_frame_offset(offset, unit, order)?))
            }
            WindowFrameBound::Following(Some(offset)) => {
                FrameBound::Following(Box::new(self.bind_frame_offset(offset, unit, order)?))
            }
        })
    }

    fn bind_frame_offset(
        &mut self,
        offset: &Ast,
        unit: FrameUnit,
        order: &[SortKey],
    ) -> Result<Expr> {
        let name = match unit {
            FrameUnit::Rows => "ROWS",
            FrameUnit::Range => "RANGE",
            FrameUnit::Groups => "GROUPS",
        };
        let wanted = match (unit, order) {
            (FrameUnit::Rows | FrameUnit::Groups, _) => PgType::Int8,
            (FrameUnit::Range, [key]) => {
                range_offset_type(key.expression.ty()).ok_or_else(|| {
                    let ty = key.expression.ty();
                    let message = format!(
                        "RANGE with offset PRECEDING/FOLLOWING is not supported for \
                         column type {ty}"
                    );
                    SqlError::unsupported(message).at(self.text.at_expr(offset))
                })?
            }
            (FrameUnit::Range, _) => {
                let message = "RANGE with offset PRECEDING/FOLLOWING requires exactly one \
                               ORDER BY column";
                return Err(windowing(message).at(self.text.at_before(offset.span().start, "(")));
            }
        };
        let bound = self.in_clause(Clause::WindowFrame, |binder| binder.bind_expr(offset))?;
        // Reject a `RANGE` offset that has no implicit cast to the offset type of the sort key, instead of rounding it.
        let given = bound.ty();
        if let (FrameUnit::Range, [key]) = (unit, order)
            && !can_coerce(&[given], &[wanted], CoercionContext::Implicit)
        {
            let message = format!(
                "RANGE with offset PRECEDING/FOLLOWING is not supported for column type {} and offset type {given}",
                key.expression.ty()
            );
            return Err(SqlError::unsupported(message)
                .with_hint("Cast the offset value to an appropriate type.")
                .at(self.text.at_expr(offset)));
        }
        let bound = self.coerce_argument(bound, wanted, name, offset)?;
        if uses_row(&bound) {
            let message = format!("argument of {name} must not contain variables");
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
                .at(self.text.at_expr(offset)));
        }
        Ok(bound)
    }
}

/// Returns the base window's name and the `EXCLUDE` option. The token rewriter encodes both in the window name, because
/// `sqlparser` cannot parse `EXCLUDE`.
pub(crate) fn base_and_exclusion(
    name: Option<&ast::Ident>,
) -> (Option<ast::Ident>, FrameExclusion) {
    let Some(name) = name else { return (None, FrameExclusion::NoOthers) };
    let hidden =
        if name.quote_style == Some(MARK) { name.value.strip_prefix(EXCLUDE) } else { None };
    let Some((word, base)) = hidden.and_then(|rest| rest.split_once(' ')) else {
        return (Some(name.clone()), FrameExclusion::NoOthers);
    };
    let exclusion = match word {
        "current" => FrameExclusion::CurrentRow,
        "group" => FrameExclusion::Group,
        "ties" => FrameExclusion::Ties,
        _ => FrameExclusion::NoOthers,
    };
    let base = (!base.is_empty()).then(|| ast::Ident {
        value: base.to_owned(),
        quote_style: None,
        span: name.span,
    });
    (base, exclusion)
}

fn check_frame(start: &FrameBound, end: &FrameBound) -> Result<()> {
    use FrameBound as B;
    let message = match (start, end) {
        (B::UnboundedFollowing, _) => "frame start cannot be UNBOUNDED FOLLOWING",
        (_, B::UnboundedPreceding) => "frame end cannot be UNBOUNDED PRECEDING",
        (B::CurrentRow, B::Preceding(_)) => {
            "frame starting from current row cannot have preceding rows"
        }
        (B::Following(_), B::CurrentRow | B::Preceding(_)) => {
            "frame starting from following row cannot have preceding rows"
        }
        _ => return Ok(()),
    };
    Err(windowing(message))
}

/// Returns the type of a `RANGE` offset for a sort key of type `ty`, or `None` if the type supports no offsets.
fn range_offset_type(ty: PgType) -> Option<PgType> {
    match ty {
        PgType::Int2 | PgType::Int4 | PgType::Int8 => Some(PgType::Int8),
        PgType::Float4 | PgType::Float8 => Some(PgType::Float8),
        PgType::Numeric => Some(PgType::Numeric),
        PgType::Date
        | PgType::Time
        | PgType::TimeTz
        | PgType::Timestamp
        | PgType::TimestampTz
        | PgType::Interval => Some(PgType::Interval),
        _ => None,
    }
}

/// Rejects `WITHIN GROUP`, `DISTINCT` and `ORDER BY` in a window call.
fn check_form(
    name: &CallName<'_>,
    list: &ast::FunctionArgumentList,
    function: &ast::Function,
) -> Result<()> {
    let error = if !function.within_group.is_empty() {
        ordered_set(name)
    } else if list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct) {
        SqlError::unsupported("DISTINCT is not implemented for window functions")
    } else {
        match list.clauses.first() {
            None => return Ok(()),
            Some(FunctionArgumentClause::OrderBy(_)) => {
                SqlError::unsupported("aggregate ORDER BY is not implemented for window functions")
            }
            Some(other) => unsupported(format!("{other} in a call")),
        }
    };
    Err(error.at(name.position))
}

fn ordered_set(name: &CallName<'_>) -> SqlError {
    SqlError::unsupported(format!("OVER is not supported for ordered-set aggregate {}", name.name))
}

/// Checks that `callee` is a window function or an aggregate that supports `OVER`.
fn window_callee(name: &CallName<'_>, callee: Callee) -> Result<WindowCallee> {
    match callee {
        Callee::Window(window) => Ok(WindowCallee::Window(window)),
        Callee::Aggregate(aggregate) if aggregate.ordered_set => {
            Err(ordered_set(name).at(name.position))
        }
        Callee::Aggregate(aggregate) => Ok(WindowCallee::Aggregate(aggregate)),
        Callee::Scalar(_) | Callee::Set(_) | Callee::Cast(_) | Callee::Procedure(_) => Err(error!(
            WRONG_OBJECT_TYPE,
            "OVER specified, but {} is not a window function nor an aggregate function", name.name
        )
        .at(name.position)),
    }
}
