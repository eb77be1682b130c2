//! Binds `FROM` clauses: tables, views, subqueries, CTE references and joins.
//!
//! Each item yields a plan and a namespace for its row. While the right side of a join or comma is bound, the left side
//! is in scope as its own level, for lateral references. If nothing refers to that level, outer references in the right
//! side are adjusted to omit it.

use std::sync::Arc;

use rotabase_executor::instant::Instant;
use rotabase_executor::plan::references::remove_lateral_level;
use rotabase_executor::plan::{Expr, JoinKind, OutputColumn, Plan, PlanNode, ScanAccess};
use rotabase_executor::relation::Relation;
use rotabase_executor::tables::Target;
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, bail, syntax};
use rotabase_values::functions::row_fields::RowFields;
use sqlparser::ast::{
    self, Join, JoinConstraint, JoinOperator, Spanned, TableAlias, TableFactor, TableWithJoins,
};

use super::null_extension::mark_presence;
use crate::bind::binder::{Binder, VIEW_DEPTH_MAX, ViewContext, unsupported};
use crate::bind::hints::relation_hint;
use crate::bind::names::dotted_parts;
use crate::bind::parameters::Parameters;
use crate::bind::scope::{Clause, Level, NamedColumn, NamedRelation, Namespace, TableName};
use crate::catalog::house_rules::is_rule_breaches;
use crate::catalog::{Entry, PUBLIC, View, is_table};
use crate::parse::limits::too_complex;
use crate::parse::rewrite::{MARK, ROWS_FROM};
use crate::view_references::PINNED;
use crate::view_text::ViewText;

/// The maximum number of comma-separated items in a `FROM` clause.
const FROM_ITEMS_MAX: usize = 1000;

/// A bound `FROM` item: its plan and the names of its columns.
pub(crate) type FromItem = (Plan, Namespace);

impl Binder<'_> {
    /// Binds a `FROM` list. An empty list yields one row without columns.
    pub(crate) fn bind_from(&mut self, from: &[TableWithJoins]) -> Result<FromItem> {
        let Some((first, rest)) = from.split_first() else {
            let nothing = Plan::new(PlanNode::Values(vec![vec![]]), Vec::new());
            return Ok((nothing, Namespace::default()));
        };
        if from.len() > FROM_ITEMS_MAX {
            return Err(too_complex(format!("FROM may have {FROM_ITEMS_MAX} items.")));
        }
        let around = self.scopes.begin_from();
        let bound = self.bind_items(first, rest);
        self.scopes.end_from(around);
        bound
    }

    fn bind_items(&mut self, first: &TableWithJoins, rest: &[TableWithJoins]) -> Result<FromItem> {
        let mut bound = self.bind_joins(first)?;
        for item in rest {
            let (left, right, lateral) = self.beside(bound, |binder| binder.bind_joins(item))?;
            bound = self.join(left, right, JoinKind::Inner, lateral, &JoinConstraint::None)?;
        }
        Ok(bound)
    }

    /// Binds the right side of a join with the left side in scope. Returns both sides and whether the right side is
    /// lateral.
    fn beside(
        &mut self,
        (plan, namespace): FromItem,
        bind: impl FnOnce(&mut Self) -> Result<FromItem>,
    ) -> Result<(FromItem, FromItem, bool)> {
        let (mut right, level) = self.with_level(Level::new(namespace, Clause::Lateral), bind)?;
        if !level.used {
            remove_lateral_level(&mut right.0);
        }
        Ok(((plan, level.namespace), right, level.used))
    }

    fn bind_joins(&mut self, item: &TableWithJoins) -> Result<FromItem> {
        let mut bound = self.bind_factor(&item.relation)?;
        for join in &item.joins {
            bound = self.bind_join(bound, join)?;
        }
        Ok(bound)
    }

    fn bind_join(&mut self, left: FromItem, join: &Join) -> Result<FromItem> {
        let (kind, constraint) = match &join.join_operator {
            JoinOperator::Join(constraint)
            | JoinOperator::Inner(constraint)
            | JoinOperator::CrossJoin(constraint @ JoinConstraint::None) => {
                (JoinKind::Inner, constraint)
            }
            JoinOperator::Left(constraint) | JoinOperator::LeftOuter(constraint) => {
                (JoinKind::Left, constraint)
            }
            JoinOperator::Right(constraint) | JoinOperator::RightOuter(constraint) => {
                (JoinKind::Right, constraint)
            }
            JoinOperator::FullOuter(constraint) => (JoinKind::Full, constraint),
            _ => return Err(unsupported("this kind of join")),
        };
        if join.global {
            return Err(unsupported("GLOBAL JOIN"));
        }
        let crossed = matches!(join.join_operator, JoinOperator::CrossJoin(_));
        if matches!(constraint, JoinConstraint::None) && !crossed {
            return Err(self.text.syntax_error_after(join.relation.span().end));
        }
        let (left, right, lateral) =
            self.beside(left, |binder| binder.bind_factor(&join.relation))?;
        if lateral && matches!(kind, JoinKind::Right | JoinKind::Full) {
            let name = left.1.relations.first().map_or_default(|relation| relation.name.clone());
            let message = format!("invalid reference to FROM-clause entry for table \"{name}\"");
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message).with_detail(
                "The combining JOIN type must be INNER or LEFT for a LATERAL reference.",
            ));
        }
        self.join(left, right, kind, lateral, constraint)
    }

    /// Joins two bound sides and binds the join constraint.
    pub(crate) fn join(
        &mut self,
        left: FromItem,
        right: FromItem,
        kind: JoinKind,
        lateral: bool,
        constraint: &JoinConstraint,
    ) -> Result<FromItem> {
        let width = left.0.columns.len() + right.0.columns.len();
        self.budget.charge(width.max(left.1.relations.len()))?;
        check_names(&left.1, &right.1)?;
        let (left, left_names) = if matches!(kind, JoinKind::Right | JoinKind::Full) {
            mark_presence(left)
        } else {
            left
        };
        let (right, mut right_names) = if matches!(kind, JoinKind::Left | JoinKind::Full) {
            mark_presence(right)
        } else {
            right
        };
        right_names.shift(left_names.width);
        let columns: Arc<[OutputColumn]> =
            left.columns.iter().chain(right.columns.iter()).cloned().collect();
        let (namespace, on) = match constraint {
            JoinConstraint::None => (left_names.beside(right_names), None),
            JoinConstraint::On(condition) => {
                let names = left_names.beside(right_names);
                let level = Level::new(names, Clause::JoinOn);
                let bind = |binder: &mut Self| binder.bind_boolean(condition, "JOIN/ON");
                let (on, level) = self.without_lateral(|binder| binder.with_level(level, bind))?;
                (level.namespace, Some(on))
            }
            JoinConstraint::Using(names) | JoinConstraint::UsingAlias(names, _) => {
                let mut wanted = Vec::with_capacity(names.len());
                for name in names {
                    match name.0.as_slice() {
                        [ast::ObjectNamePart::Identifier(ident)] => wanted.push(ident.clone()),
                        _ => {
                            return Err(
                                syntax("syntax error at or near \".\"").at(self.text.at_name(name))
                            );
                        }
                    }
                }
                let (mut names, on) = self.merge(left_names, right_names, kind, &wanted)?;
                if let JoinConstraint::UsingAlias(_, alias) = constraint {
                    let merged = names.columns[..wanted.len()].to_vec();
                    let joined = Namespace::of(NamedRelation::of_join(alias.value.clone(), merged));
                    check_names(&names, &joined)?;
                    names.relations.extend(joined.relations);
                }
                (names, on)
            }
            JoinConstraint::Natural => {
                let common = left_names.columns.iter().map(|column| &column.name);
                let in_right =
                    |name: &&String| right_names.columns.iter().any(|it| it.name == **name);
                let wanted: Vec<ast::Ident> =
                    common.filter(in_right).map(ast::Ident::new).collect();
                self.merge(left_names, right_names, kind, &wanted)?
            }
        };
        let (left, right) = (Box::new(left), Box::new(right));
        Ok((Plan { node: PlanNode::Join { left, right, kind, on, lateral }, columns }, namespace))
    }

    /// Runs `bind` with the left sides of the enclosing joins hidden.
    pub(crate) fn without_lateral<T>(
        &mut self,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let visible = self.scopes.hide_lateral();
        let bound = bind(self);
        self.scopes.show_lateral(visible);
        bound
    }

    fn bind_factor(&mut self, factor: &TableFactor) -> Result<FromItem> {
        match factor {
            TableFactor::Table {
                name,
                alias,
                args,
                with_hints,
                version,
                with_ordinality,
                partitions,
                json_path,
                sample,
                index_directives,
                inheritance: _,
            } => {
                if sample.is_some() {
                    return Err(unsupported("TABLESAMPLE").at(self.text.at_name(name)));
                }
                if !with_hints.is_empty()
                    || !partitions.is_empty()
                    || json_path.is_some()
                    || !index_directives.is_empty()
                {
                    return Err(unsupported("this table option").at(self.text.at_name(name)));
                }
                let instant = version.as_ref().map(|it| self.bind_instant(it, name)).transpose()?;
                match args {
                    Some(_) if instant.is_some() => {
                        let message = "FOR SYSTEM_TIME is not supported for functions";
                        Err(SqlError::unsupported(message).at(self.text.at_name(name)))
                    }
                    Some(args) if args.settings.is_some() => {
                        Err(unsupported("SETTINGS").at(self.text.at_name(name)))
                    }
                    Some(args) => {
                        self.bind_table_function(name, &args.args, *with_ordinality, alias.as_ref())
                    }
                    None if *with_ordinality => {
                        Err(syntax("syntax error at or near \"ORDINALITY\"")
                            .at(self.text.at_name(name)))
                    }
                    None => self.bind_table(name, instant.as_ref(), alias.as_ref()),
                }
            }
            TableFactor::Derived { lateral, subquery, alias, sample: None } => {
                self.bind_derived(*lateral, subquery, alias.as_ref())
            }
            TableFactor::Function { lateral: _, name, args, with_ordinality, alias } => {
                self.bind_table_function(name, args, *with_ordinality, alias.as_ref())
            }
            TableFactor::UNNEST {
                alias,
                array_exprs,
                with_offset: false,
                with_offset_alias: None,
                with_ordinality,
            } => self.bind_unnest(array_exprs, *with_ordinality, alias.as_ref()),
            TableFactor::NestedJoin { table_with_joins, alias } => {
                let (plan, namespace) = self.bind_joins(table_with_joins)?;
                let Some(alias) = alias else { return Ok((plan, namespace)) };
                let mut relation =
                    NamedRelation::of_join(alias.name.value.clone(), namespace.columns);
                self.rename(&mut relation, Some(alias))?;
                Ok((plan, Namespace { width: namespace.width, ..Namespace::of(relation) }))
            }
            other => Err(unsupported(format!("FROM {}", form_name(other)))),
        }
    }

    /// Binds a table, a view or a common table expression by its name.
    pub(crate) fn bind_table(
        &mut self,
        name: &ast::ObjectName,
        instant: Option<&Arc<Instant>>,
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        let parts: Vec<&ast::Ident> = name.0.iter().filter_map(|part| part.as_ident()).collect();
        if let [only] = parts.as_slice()
            && let Some((plan, relation)) = self.bind_cte_reference(only)?
        {
            if instant.is_some() {
                let message =
                    format!("FOR SYSTEM_TIME is not supported for WITH query \"{}\"", only.value);
                return Err(SqlError::unsupported(message)
                    .with_hint("Put FOR SYSTEM_TIME after the table names inside the WITH query.")
                    .at(self.text.at_name(name)));
            }
            return self.finish(plan, relation, alias);
        }
        match self.find_entry(name)? {
            Entry::Relation(relation) => {
                let (plan, named) = self.bind_relation(&relation, instant, name)?;
                self.finish(plan, named, alias)
            }
            Entry::View(view) => {
                let plan = self.bind_view(&view, instant)?;
                let mut named = NamedRelation::of_plan(view.name.clone(), &plan)
                    .with_fields(&self.last_columns.fields);
                named.table = Some(TableName::new(&view.schema, &view.name));
                self.finish(plan, named, alias)
            }
        }
    }

    /// Binds a read of all rows and columns of a relation.
    pub(crate) fn bind_relation(
        &mut self,
        relation: &Arc<dyn Relation>,
        instant: Option<&Arc<Instant>>,
        name: &ast::ObjectName,
    ) -> Result<(Plan, NamedRelation)> {
        self.view.privileges.read(relation);
        if is_rule_breaches(relation.schema()) {
            return self.bind_rule_breaches(relation, instant);
        }
        Ok(scan(&self.as_of(relation, instant, name)?))
    }

    /// Returns a table of the schedule.
    pub(crate) fn table(&self, table: Target) -> Result<Arc<dyn Relation>> {
        match self.catalog.find(Some(PUBLIC), table.table(), &[]) {
            Some(Entry::Relation(relation)) => Ok(Arc::clone(relation)),
            _ => bail!(INTERNAL_ERROR, "table {} is missing from the catalog", table.table()),
        }
    }

    /// Looks up a table or a view.
    pub(crate) fn find_entry(&self, name: &ast::ObjectName) -> Result<Entry> {
        let (schema, relation) = self.name_parts(name).map_err(|_| {
            let full = dotted_parts(name).join(".");
            let message = format!("cross-database references are not implemented: \"{full}\"");
            SqlError::unsupported(message).at(self.text.at_name(name))
        })?;
        let path = &self.settings.search_path;
        let found = match self.view.built_in {
            Some(_) => self.catalog.find_built_in(schema, relation, path),
            None => self.catalog.find(schema, relation, path),
        };
        found.cloned().ok_or_else(|| {
            let full =
                schema.map_or_else(|| relation.to_owned(), |schema| format!("{schema}.{relation}"));
            let message = format!("relation \"{full}\" does not exist");
            let hint = relation_hint(self.catalog, schema, relation, path);
            SqlError { hint, ..SqlError::new(SqlState::UNDEFINED_TABLE, message) }
                .at(self.text.at_name(name))
        })
    }

    /// Expands a view: parses its definition and binds it with a new binder, which sees no names of the enclosing
    /// statement.
    pub(crate) fn bind_view(
        &mut self,
        view: &Arc<View>,
        instant: Option<&Arc<Instant>>,
    ) -> Result<Plan> {
        if self.view.depth >= VIEW_DEPTH_MAX {
            return Err(too_complex(format!("Views may be nested {VIEW_DEPTH_MAX} levels deep.")));
        }
        self.budget.expand_view(view.query.len())?;
        let query = ViewText::parse_within(&view.query, self.budget)?.query;
        // Resolve names in the view's own schema, regardless of the session's search path.
        let mut settings = self.settings.clone();
        settings.search_path = vec![view.schema.clone(), PUBLIC.to_owned()];
        let mut inner = Binder::without_text(self.catalog.for_view(view), &settings, self.budget);
        inner.parameters = Parameters::forbidden();
        inner.requires_units = self.requires_units;
        inner.with = self.with.nested_for_view();
        inner.view = ViewContext {
            depth: self.view.depth + 1,
            instant: instant.or(self.view.instant.as_ref()).cloned(),
            built_in: view.built_in,
            privileges: self.view.privileges.enter_view(view),
            rules: self.view.rules.clone(),
            only_describes: self.view.only_describes,
        };
        let mut plan = inner.bind_query(&query).map_err(|error| in_view(error, view))?;
        self.with.resume_numbering(&inner.with);
        self.last_columns = std::mem::take(&mut inner.last_columns);
        if !view.columns.is_empty() {
            let mut columns = plan.columns.to_vec();
            for (column, name) in columns.iter_mut().zip(&view.columns) {
                column.name.clone_from(name);
            }
            plan.columns = Arc::from(columns);
        }
        Ok(plan)
    }

    fn bind_derived(
        &mut self,
        lateral: bool,
        query: &ast::Query,
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        let Some(alias) = alias else {
            let values = matches!(&*query.body, ast::SetExpr::Values(_));
            let (what, example) =
                if values { ("VALUES", "VALUES") } else { ("subquery", "SELECT") };
            return Err(syntax(format!("{what} in FROM must have an alias"))
                .with_hint(format!("For example, FROM ({example} ...) [AS] foo."))
                .at(self.text.at_before(query.span().start, "(")));
        };
        let mut plan = if lateral {
            self.bind_query(query)?
        } else {
            self.without_lateral(|binder| binder.bind_query(query))?
        };
        let mut relation = NamedRelation::of_plan(alias.name.value.clone(), &plan)
            .with_fields(&self.last_columns.fields);
        relation.relation = pinned_relation(&plan);
        if relation.relation.as_ref().is_some_and(is_table) {
            relation.presence = append_hidden_column(&mut plan);
        }

        let (plan, mut names) = self.finish(plan, relation, Some(alias))?;
        names.width = plan.columns.len();
        Ok((plan, names))
    }

    /// Applies the alias to a relation and returns it as a `FROM` item.
    pub(crate) fn finish(
        &mut self,
        mut plan: Plan,
        mut relation: NamedRelation,
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        self.budget.charge(relation.columns.len())?;
        self.rename(&mut relation, alias)?;
        if let PlanNode::Scan { alias: shown, .. } = &mut plan.node {
            *shown = alias.map(|alias| Arc::from(alias.name.value.as_str()));
        }
        Ok((plan, Namespace::of(relation)))
    }

    fn rename(&self, relation: &mut NamedRelation, alias: Option<&TableAlias>) -> Result<()> {
        let Some(alias) = alias else { return Ok(()) };
        if alias.at.is_some() {
            return Err(unsupported("AT in an alias").at(self.text.at_ident(&alias.name)));
        }
        relation.name.clone_from(&alias.name.value);
        if let Some(table) = &mut relation.table {
            table.aliased = true;
            let renamed = relation.columns.iter().take(alias.columns.len());
            table.renamed = renamed.map(|column| column.name.clone()).collect();
        }
        let (available, given) = (relation.columns.len(), alias.columns.len());
        if given > available {
            bail!(
                INVALID_COLUMN_REFERENCE,
                "table \"{}\" has {available} columns available but {given} columns specified",
                relation.name
            );
        }
        for (column, given) in relation.columns.iter_mut().zip(&alias.columns) {
            if given.data_type.is_some() {
                let message = "a column definition list is not supported";
                return Err(SqlError::unsupported(message).at(self.text.at_ident(&given.name)));
            }
            column.name.clone_from(&given.name.value);
        }
        Ok(())
    }
}

/// Returns the relation whose leading columns a [pinned](crate::view_references) reference reads. The reference keeps that
/// relation's primary key and system columns, on which the stored view may rely.
fn pinned_relation(plan: &Plan) -> Option<Arc<dyn Relation>> {
    let PlanNode::Project { input, expressions } = &plan.node else { return None };
    let PlanNode::Scan { relation, alias: Some(alias), .. } = &input.node else { return None };
    let mut columns = expressions.iter().enumerate();
    let is_prefix = columns.all(|(at, it)| matches!(it, Expr::Column(column, _) if *column == at));
    (&**alias == PINNED && is_prefix).then(|| Arc::clone(relation))
}

/// Appends the column that a pinned reference to a table omits, because `xmin` depends on it. Only `legs` has one, which
/// is `is_pinned`. Returns its expression.
fn append_hidden_column(plan: &mut Plan) -> Option<Expr> {
    let PlanNode::Project { input, expressions } = &mut plan.node else { return None };
    let column = input.columns.get(expressions.len())?;
    let hidden = Expr::Column(expressions.len(), column.ty);
    expressions.push(hidden.clone());
    plan.columns = plan.columns.iter().chain([column]).cloned().collect();
    Some(hidden)
}

/// Returns a full scan of all columns of a relation, and the [`NamedRelation`] that brings those columns into scope.
pub(crate) fn scan(relation: &Arc<dyn Relation>) -> (Plan, NamedRelation) {
    let schema = relation.schema();
    let named = NamedRelation::of_relation(relation);
    let columns = schema.columns.iter().enumerate().map(|(place, column)| OutputColumn {
        name: column.name.to_string(),
        ty: column.ty,
        typmod: column.typmod,
        origin: named.columns.get(place).map_or((0, 0), |named| named.origin),
    });
    let node = PlanNode::Scan {
        relation: Arc::clone(relation),
        columns: (0..schema.columns.len()).collect(),
        access: ScanAccess::Full,
        filter: None,
        alias: None,
        defers_reads: false,
    };
    (Plan { node, columns: columns.collect() }, named)
}

impl NamedRelation {
    /// Creates the scope entry for a table or other catalog relation, with all its columns.
    pub(crate) fn of_relation(relation: &Arc<dyn Relation>) -> Self {
        let schema = relation.schema();
        let declared = schema.declared_columns();
        let columns = declared.iter().enumerate().map(|(place, column)| {
            let number = i16::try_from(place + 1).unwrap_or(0);
            NamedColumn {
                origin: (schema.oid, number),
                typmod: column.typmod,
                ..NamedColumn::new(&*column.name, place, column.ty)
            }
        });
        Self {
            name: schema.name.to_string(),
            table: Some(TableName::new(schema.schema, &schema.name)),
            columns: columns.collect(),
            relation: Some(Arc::clone(relation)),
            scalar: false,
            presence: schema.is_temporary().then_some(Expr::Column(declared.len(), PgType::Tid)),
        }
    }

    /// Whether this is a temporary table, whose row has its `ctid` after the named columns.
    pub(crate) fn is_temporary_table(&self) -> bool {
        self.relation.as_ref().is_some_and(|relation| relation.schema().is_temporary())
    }

    /// Creates a scope entry with the output columns of a plan.
    pub(crate) fn of_plan(name: String, plan: &Plan) -> Self {
        let columns = plan.columns.iter().enumerate().map(|(place, column)| NamedColumn {
            typmod: column.typmod,
            origin: column.origin,
            ..NamedColumn::new(column.name.clone(), place, column.ty)
        });
        Self::of_columns(name, columns.collect())
    }

    /// Sets the fields of the columns that are records.
    pub(crate) fn with_fields(mut self, fields: &[RowFields]) -> Self {
        for (column, fields) in self.columns.iter_mut().zip(fields) {
            column.fields.clone_from(fields);
        }
        self
    }

    /// Creates a scope entry with the given columns.
    pub(crate) fn of_columns(name: String, columns: Vec<NamedColumn>) -> Self {
        Self { name, table: None, columns, relation: None, scalar: false, presence: None }
    }
}

/// Rejects a relation name that occurs on both sides, unless it names unaliased tables in different schemas.
fn check_names(left: &Namespace, right: &Namespace) -> Result<()> {
    for relation in &right.relations {
        let conflict = left.relations.iter().any(|other| {
            let different_tables = match (&relation.table, &other.table) {
                (Some(a), Some(b)) => !a.aliased && !b.aliased && a.schema != b.schema,
                _ => false,
            };
            other.name == relation.name && !different_tables
        });
        if conflict {
            bail!(DUPLICATE_ALIAS, "table name \"{}\" specified more than once", relation.name);
        }
    }
    Ok(())
}

impl Namespace {
    /// Concatenates two namespaces. The column numbers of `right` must already be shifted.
    pub(crate) fn beside(mut self, right: Self) -> Self {
        self.width += right.width;
        self.relations.extend(right.relations);
        self.columns.extend(right.columns);
        self
    }
}

/// Whether a function name is the marker that the token rewriter substitutes for `ROWS FROM`.
pub(crate) fn is_rows_from(name: &ast::ObjectName) -> bool {
    matches!(
        name.0.as_slice(),
        [ast::ObjectNamePart::Identifier(ident)] if ident.quote_style == Some(MARK) && ident.value == ROWS_FROM
    )
}

fn form_name(factor: &TableFactor) -> &'static str {
    match factor {
        TableFactor::Pivot { .. } => "PIVOT",
        TableFactor::Unpivot { .. } => "UNPIVOT",
        TableFactor::JsonTable { .. } => "JSON_TABLE",
        TableFactor::XmlTable { .. } => "XMLTABLE",
        TableFactor::MatchRecognize { .. } => "MATCH_RECOGNIZE",
        _ => "this item",
    }
}

/// Names the innermost view whose query refers to a missing column or relation.
fn in_view(error: SqlError, view: &View) -> SqlError {
    let is_missing = matches!(error.state, SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_TABLE);
    if !is_missing || error.detail.is_some() {
        return error;
    }
    error
        .with_detail(format!("The query of view {} refers to it.", view.name))
        .with_hint("Replace that view, or restore its input.")
}
