//! Binds `FOR SYSTEM_TIME AS OF`, which reads a table or view at a past point in time.

use std::sync::Arc;

use rotabase_executor::as_of::{AsOf, Instant};
use rotabase_executor::plan::references::has_subquery;
use rotabase_executor::relation::Relation;
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState};
use sqlparser::ast::{self, DataType, Expr as Ast, TableVersion, TimezoneInfo};

use crate::bind::binder::{Binder, unsupported};
use crate::bind::expression::data_type::has_zone;
use crate::bind::scope::Clause;

impl Binder<'_> {
    /// Binds the clause's expression, which must not contain columns or subqueries.
    pub(crate) fn bind_instant(
        &mut self,
        version: &TableVersion,
        name: &ast::ObjectName,
    ) -> Result<Arc<Instant>> {
        let TableVersion::ForSystemTimeAsOf(instant) = version else {
            return Err(unsupported("this table version clause").at(self.text.at_name(name)));
        };
        self.refuse_in_rule("FOR SYSTEM_TIME AS OF")?;
        let instant = with_time_zone(instant);
        let position = self.text.at_expr(&instant).or_else(|| self.text.at_name(name));
        let bind = |binder: &mut Self| {
            let bound = binder.bind_expr(&instant)?;
            binder.coerce_argument(bound, PgType::TimestampTz, Clause::SystemTime.name(), &instant)
        };
        let (expression, outer) = self
            .track_correlation(|binder| binder.without_columns(Clause::SystemTime, bind))
            .map_err(|error| error.at(position))?;
        if outer {
            let message = "argument of FOR SYSTEM_TIME AS OF must not contain variables";
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message).at(position));
        }
        if has_subquery(&expression) {
            let message = "cannot use subquery in FOR SYSTEM_TIME AS OF";
            return Err(SqlError::unsupported(message).at(position));
        }
        Ok(Arc::new(Instant { expression, position }))
    }

    /// Applies time travel to a relation, using its `own` clause or else that of the enclosing view. If the relation
    /// has no history, its own clause is an error and the view's clause is ignored. Scenarios reject both.
    pub(crate) fn as_of(
        &self,
        relation: &Arc<dyn Relation>,
        own: Option<&Arc<Instant>>,
        name: &ast::ObjectName,
    ) -> Result<Arc<dyn Relation>> {
        match own.or(self.view.instant.as_ref()) {
            Some(_) if relation.schema().lists_scenarios() => {
                let name = &relation.schema().name;
                Err(SqlError::unsupported("scenarios cannot be read as of a point in time")
                    .with_detail(format!("FOR SYSTEM_TIME applies to \"{name}\"."))
                    .with_hint("Put FOR SYSTEM_TIME only after the relations of the schedule."))
            }
            Some(instant) if relation.has_past() => Ok(AsOf::relation(relation, instant)),
            Some(_) if own.is_some() => {
                let message = format!(
                    "FOR SYSTEM_TIME is not supported for relation \"{}\"",
                    relation.schema().name
                );
                let detail = "The relation describes only the current state of the database.";
                Err(SqlError::unsupported(message).with_detail(detail).at(self.text.at_name(name)))
            }
            // Either there is no clause, or it belongs to an enclosing view and this relation has no history. Read the
            // current state.
            _ => Ok(Arc::clone(relation)),
        }
    }
}

/// Changes a `timestamp` literal to `timestamptz` if it is the whole expression or its leftmost operand. PostgreSQL's
/// `timestamp` silently drops a time zone in the literal, which would select the wrong point in time. Without a zone,
/// both types mean the session's time zone.
fn with_time_zone(instant: &Ast) -> Ast {
    let add_zone = |data_type: &mut DataType| {
        if let DataType::Timestamp(_, zone) = data_type
            && !has_zone(*zone)
        {
            *zone = TimezoneInfo::WithTimeZone;
        }
    };
    let mut instant = instant.clone();
    match &mut instant {
        Ast::Nested(inner) => **inner = with_time_zone(inner),
        Ast::TypedString(typed) => add_zone(&mut typed.data_type),
        Ast::Cast { expr, data_type, .. } if matches!(**expr, Ast::Value(_)) => add_zone(data_type),
        Ast::BinaryOp { left, .. } => **left = with_time_zone(left),
        _ => {}
    }
    instant
}
