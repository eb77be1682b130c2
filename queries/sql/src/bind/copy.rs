//! Binds `COPY`: resolves its source or target, its column list, its filter and the columns that its options name.

use std::sync::Arc;

use rotabase_executor::plan::Expr;
use rotabase_executor::plan::references::has_subquery;
use rotabase_executor::relation::Relation;
use rotabase_executor::tables::Target;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error};
use sqlparser::ast;

use super::binder::{Binder, unsupported};
use super::copy_schedule::ScheduleFormat;
use super::parameters::Parameters;
use super::query::row_locking::select_columns;
use super::query::with_queries::WithContext;
use super::scope::{Clause, Level, NamedRelation, Namespace};
use super::temporary_table::bind_temporary_copy;
use super::write::is_write;
use super::write::writable::check_insertable;
use crate::bound::{
    Bound, CopyFilter, CopyFrom, CopySource, CopyTarget, CopyTo, LEG_ROTATIONS_COLUMNS,
};
use crate::catalog::Entry;
use crate::copy_options::{
    ConflictAnswers, CopyColumns, CopyConflict, CopyOptions, MessageCopy, ScheduleExport, SsimLoad,
};
use crate::statement::{CopyNode, CopySubject, ForceColumns, Node};

/// A name that `COPY` accepts in place of a table, but that is not in the catalog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PseudoTable {
    Schedule,
    File(ScheduleFormat),
    LegRotations,
}

impl PseudoTable {
    pub(super) fn named(name: &str) -> Option<Self> {
        match name {
            "schedule" => Some(Self::Schedule),
            "ssim" => Some(Self::File(ScheduleFormat::Ssim)),
            "schedule_messages" => Some(Self::File(ScheduleFormat::Messages)),
            "leg_rotations" => Some(Self::LegRotations),
            _ => None,
        }
    }
}

impl Binder<'_> {
    pub(crate) fn bind_copy(&mut self, node: &CopyNode) -> Result<Bound> {
        self.parameters = Parameters::forbidden();
        let mut options = node.options.clone();
        let is_schedule = matches!(&node.subject, CopySubject::Table { name, .. } if self.pseudo_table(name).is_some_and(|it| it != PseudoTable::LegRotations));
        if !is_schedule && !node.from && node.predicate.is_some() {
            bail!(SYNTAX_ERROR, "WHERE clause not allowed with COPY TO");
        }
        if !is_schedule && (options.ssim.partial || options.answers != ConflictAnswers::default()) {
            let message = "PARTIAL, ACCEPT and KEEP can only be used to import a schedule file";
            let error = SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message);
            return Err(error.with_hint("Use them with COPY schedule FROM."));
        }
        if !is_schedule && options.ssim != SsimLoad::default() {
            let message = "HORIZON, REPLACE, OVERWRITE and STRICT can only be used with COPY ssim";
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
        }
        if !is_schedule && options.messages != MessageCopy::default() {
            let message = "SENT_ON, ON_ERROR, SINCE, UNTIL, ASM_UNTIL and TIME_MODE can only be used with COPY schedule_messages or COPY ssim";
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
        }
        if (!is_schedule || node.from) && options.export != ScheduleExport::default() {
            let message = "CONFIGURATIONS, TERMINALS, STATUS and E_TICKETING \
                           can only be used to export the schedule";
            let error = SqlError::new(SqlState::SYNTAX_ERROR, message);
            return Err(error.with_hint("Use them with COPY ssim TO."));
        }
        match &node.subject {
            CopySubject::Table { name, columns } => {
                if let Some(special) = self.pseudo_table(name) {
                    return self.bind_pseudo_table_copy(special, node, name, columns, options);
                }
                if node.from {
                    self.bind_copy_from(node, name, columns, options)
                } else {
                    self.bind_copy_table(node, name, columns, options)
                }
            }
            CopySubject::Node(inner) => {
                let (columns, source) = match &**inner {
                    Node::Query(query) if !is_write(&query.body) => {
                        self.with.expect(WithContext::Copy);
                        let plan = self.bind_query(query)?;
                        (Arc::clone(&plan.columns), CopySource::Plan(plan))
                    }
                    Node::Subscribe(subscribe) => {
                        let subscribe = self.bind_subscribe(subscribe)?;
                        (Arc::clone(&subscribe.columns), CopySource::Subscribe(subscribe))
                    }
                    _ => return Err(unsupported("COPY of a data-modifying statement")),
                };
                let names: Vec<&str> = columns.iter().map(|column| &*column.name).collect();
                resolve_force_columns(&mut options, node, &names, "query result")?;
                Ok(Bound::CopyTo(CopyTo { source, options }))
            }
        }
    }

    /// Returns the pseudo-table that an unqualified `name` denotes, unless a temporary relation has that name.
    fn pseudo_table(&self, name: &ast::ObjectName) -> Option<PseudoTable> {
        let [ast::ObjectNamePart::Identifier(ident)] = name.0.as_slice() else { return None };
        let special = PseudoTable::named(&ident.value)?;
        // COPY can neither read nor write a view, so a stored view must not hide the statement.
        let relation = self.catalog.find(None, &ident.value, &self.settings.search_path);
        (!relation.is_some_and(Entry::is_temporary)).then_some(special)
    }

    fn bind_pseudo_table_copy(
        &mut self,
        special: PseudoTable,
        node: &CopyNode,
        name: &ast::ObjectName,
        columns: &[ast::Ident],
        mut options: CopyOptions,
    ) -> Result<Bound> {
        if node.predicate.is_some() && node.from {
            let message = format!("COPY {name} FROM .. WHERE is not supported");
            return Err(SqlError::unsupported(message).at(self.text.at_name(name)));
        }
        let all: &[&str] = match special {
            PseudoTable::Schedule => return self.bind_any_file_copy(node, name, columns, options),
            PseudoTable::File(format) => {
                return self.bind_schedule_copy(format, node, name, columns, options);
            }
            PseudoTable::LegRotations => &LEG_ROTATIONS_COLUMNS,
        };
        if !node.from {
            return Err(SqlError::unsupported(format!("COPY {name} TO is not supported"))
                .with_hint("Copy a query instead.")
                .at(self.text.at_name(name)));
        }
        self.check_options(name, &options)?;
        let mut places = Vec::with_capacity(columns.len());
        for ident in columns {
            let place = all.iter().position(|column| *column == ident.value).ok_or_else(|| {
                let message =
                    format!("column \"{}\" of relation \"{name}\" does not exist", ident.value);
                SqlError::new(SqlState::UNDEFINED_COLUMN, message).at(self.text.at_ident(ident))
            })?;
            if places.contains(&place) {
                let message = format!("column \"{}\" specified more than once", ident.value);
                return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message)
                    .at(self.text.at_ident(ident)));
            }
            places.push(place);
        }
        if columns.is_empty() {
            places = (0..all.len()).collect();
        }
        let names: Vec<&str> = places.iter().map(|place| all[*place]).collect();
        resolve_force_columns(&mut options, node, &names, &name.to_string())?;
        let target = CopyTarget::LegRotations(places);
        Ok(Bound::CopyFrom(CopyFrom { target, named: !columns.is_empty(), filter: None, options }))
    }

    fn bind_copy_from(
        &mut self,
        node: &CopyNode,
        name: &ast::ObjectName,
        columns: &[ast::Ident],
        mut options: CopyOptions,
    ) -> Result<Bound> {
        let table =
            self.skipped_in_restore(name).map_or_else(|| self.writable(name, "copy to"), Ok)?;
        let schema = Arc::clone(table.schema());
        self.check_options(name, &options)?;
        let places = if columns.is_empty() {
            // The default column list omits generated columns.
            (0..schema.declared_columns().len())
                .filter(|place| check_insertable(&schema, *place).is_ok())
                .collect()
        } else {
            self.column_positions(&schema, columns)?
        };
        let names: Vec<&str> = places.iter().map(|place| &*schema.columns[*place].name).collect();
        resolve_force_columns(&mut options, node, &names, &schema.name)?;
        let filter =
            node.predicate.as_ref().map(|it| self.bind_copy_filter(&table, it)).transpose()?;
        let row = schema.is_temporary().then(|| self.complete_row(&schema, &places)).transpose()?;
        let target = CopyTarget::Table { table, columns: places };
        let copy =
            CopyFrom { target, named: row.is_some() || !columns.is_empty(), filter, options };
        match row {
            Some(row) => bind_temporary_copy(node, copy, row),
            None => Ok(Bound::CopyFrom(copy)),
        }
    }

    /// Rejects options that the target table does not support.
    fn check_options(&self, name: &ast::ObjectName, options: &CopyOptions) -> Result<()> {
        let table = name.0.last().and_then(|part| part.as_ident()).map(|it| it.value.as_str());
        // `airplane_rotations` does not accept `ON_CONFLICT`, because an existing row is not a conflict in that table.
        let offered = table.and_then(Target::of_table);
        let accepts = |target: &Target| *target != Target::AirplaneRotations;
        if offered.as_ref().is_some_and(accepts) || options.on_conflict == CopyConflict::Refuse {
            return Ok(());
        }
        Err(SqlError::unsupported(format!("COPY {name} does not accept ON_CONFLICT"))
            .with_hint(format!(
                "ON_CONFLICT applies only to {}.",
                Target::list(Target::ALL.into_iter().filter(accepts))
            ))
            .at(self.text.at_name(name)))
    }

    /// Binds a `WHERE` condition over the columns of `table`. In errors, `form` follows the word COPY.
    pub(super) fn bind_copy_condition(
        &mut self,
        table: &Arc<dyn Relation>,
        predicate: &ast::Expr,
        form: &str,
    ) -> Result<(Expr, Level)> {
        let level = Level::new(Namespace::of(NamedRelation::of_relation(table)), Clause::CopyWhere);
        let (bound, level) =
            self.with_level(level, |binder| binder.bind_boolean(predicate, "WHERE"))?;
        if has_subquery(&bound) {
            let message = format!("cannot use subquery in COPY {form} WHERE condition");
            return Err(SqlError::unsupported(message).at(self.text.at_expr(predicate)));
        }
        Ok((bound, level))
    }

    fn bind_copy_filter(
        &mut self,
        table: &Arc<dyn Relation>,
        predicate: &ast::Expr,
    ) -> Result<CopyFilter> {
        let schema = Arc::clone(table.schema());
        let (bound, level) = self.bind_copy_condition(table, predicate, "FROM")?;
        let maintained =
            level.uses.iter().find(|(place, _)| check_insertable(&schema, *place).is_err());
        if let Some((place, at)) = maintained {
            let message = "generated columns are not supported in COPY FROM WHERE conditions";
            let name = &schema.columns[*place].name;
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
                .with_detail(format!("Column \"{name}\" is a generated column."))
                .at(*at));
        }
        let defaults =
            (0..schema.declared_columns().len()).map(|place| self.default_value(&schema, place));
        Ok(CopyFilter { predicate: bound, defaults: defaults.collect::<Result<_>>()? })
    }

    fn bind_copy_table(
        &mut self,
        node: &CopyNode,
        name: &ast::ObjectName,
        columns: &[ast::Ident],
        mut options: CopyOptions,
    ) -> Result<Bound> {
        let relation = match self.find_entry(name)? {
            Entry::Relation(relation) => relation,
            Entry::View(view) => {
                return Err(error!(WRONG_OBJECT_TYPE, "cannot copy from view \"{}\"", view.name)
                    .with_hint("Try the COPY (SELECT ...) TO variant."));
            }
        };
        let schema = Arc::clone(relation.schema());
        let (plan, _) = self.bind_relation(&relation, None, name)?;
        let places: Vec<usize> = if columns.is_empty() {
            (0..schema.declared_columns().len()).collect()
        } else {
            self.column_positions(&schema, columns)?
        };
        let names: Vec<&str> = places.iter().map(|place| &*schema.columns[*place].name).collect();
        resolve_force_columns(&mut options, node, &names, &schema.name)?;
        let source = CopySource::Plan(select_columns(plan, places.into_iter()));
        Ok(Bound::CopyTo(CopyTo { source, options }))
    }
}

/// Resolves the column names of `FORCE_QUOTE`, `FORCE_NOT_NULL` and `FORCE_NULL` to positions in `names`.
fn resolve_force_columns(
    options: &mut CopyOptions,
    node: &CopyNode,
    names: &[&str],
    relation: &str,
) -> Result<()> {
    let kinds = ["FORCE_QUOTE", "FORCE_NOT_NULL", "FORCE_NULL"];
    let mut found: [CopyColumns; 3] = Default::default();
    for ((wanted, kind), found) in node.force.iter().zip(kinds).zip(&mut found) {
        *found = match wanted {
            ForceColumns::None => CopyColumns::None,
            ForceColumns::All => CopyColumns::All,
            ForceColumns::Named(idents) => {
                let place = |ast::Ident { value, .. }: &ast::Ident| {
                    names.iter().position(|name| name == value).ok_or_else(|| {
                        let message = if relation == "query result" {
                            format!("column \"{value}\" does not exist")
                        } else {
                            format!("{kind} column \"{value}\" not referenced by COPY")
                        };
                        SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message)
                    })
                };
                CopyColumns::Some(idents.iter().map(place).collect::<Result<_>>()?)
            }
        };
    }
    [options.force_quote, options.force_not_null, options.force_null] = found;
    Ok(())
}
