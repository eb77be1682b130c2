//! Binds functions in `FROM`, including `UNNEST`, `ROWS FROM` and column definition lists.

use std::sync::Arc;

use rotabase_executor::plan::{Expr, OutputColumn, Plan, PlanNode, ScanAccess, SetCall};
use rotabase_executor::relation::Relation;
use rotabase_values::error::{Result, SqlError, SqlState, syntax};
use rotabase_values::functions::row_fields::{RowField, RowFields};
use rotabase_values::functions::{Callee, ResolvedFunction};
use rotabase_values::{ArrayValue, Datum, PgType};
use sqlparser::ast::{
    self, Expr as Ast, FunctionArg, FunctionArgExpr, FunctionArguments, TableAlias,
};

use super::from::{FromItem, is_rows_from, scan};
use crate::bind::binder::{Binder, unsupported};
use crate::bind::expression::call::{BoundArguments, CallName, is_procedure};
use crate::bind::scope::{Clause, NamedColumn, NamedRelation};
use crate::catalog::functions::registered::{FERRY_TIME, SUGGEST_FIXES};

/// A bound function call in `FROM`.
enum TableCall {
    Set(SetCall),
    /// A function that returns records in one column, such as `unnest`. Each field becomes a column.
    Records(SetCall, Vec<RowField>),
    /// A scalar function, which yields one row.
    Value(Expr),
}

/// An entry of a column definition list.
struct ColumnDefinition {
    name: String,
    ty: PgType,
    typmod: i32,
    position: Option<usize>,
}

impl Binder<'_> {
    /// Binds `name(arguments) [WITH ORDINALITY]` or `ROWS FROM (..)`.
    pub(crate) fn bind_table_function(
        &mut self,
        name: &ast::ObjectName,
        arguments: &[FunctionArg],
        ordinality: bool,
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        if self.is_breaches_of(name) {
            if ordinality {
                return Err(unsupported("WITH ORDINALITY of this function"));
            }
            return self.bind_breaches_of(name, arguments, alias);
        }

        let mut items = Vec::new();
        let mut default_name = None;
        if is_rows_from(name) {
            for argument in arguments {
                let FunctionArg::Unnamed(FunctionArgExpr::Expr(Ast::Function(function))) = argument
                else {
                    return Err(syntax("syntax error in ROWS FROM").at(self.text.at_name(name)));
                };
                let FunctionArguments::List(list) = &function.args else {
                    return Err(syntax("syntax error in ROWS FROM").at(self.text.at_name(name)));
                };
                let call = self.call_name(&function.name)?;
                default_name = default_name.or_else(|| Some(call.name.to_owned()));
                items.push(self.bind_table_call(&call, &list.args, &[])?);
            }
        } else {
            let call = self.call_name(name)?;
            default_name = Some(call.name.to_owned());
            let definition = self.column_definition(alias, ordinality)?;
            items = vec![self.bind_table_call(&call, arguments, &definition)?];
            if let [TableCall::Set(SetCall { function, arguments, .. })] = &*items
                && let Some(relation) = self.catalog.function_relation(function)
            {
                let relation = self.as_of(&relation, None, name)?;
                let arguments = match function.name {
                    SUGGEST_FIXES => self.fix_arguments(arguments)?,
                    _ => arguments.clone(),
                };
                return self.finish_relation_call(&relation, &arguments, ordinality, alias);
            }
            if !definition.is_empty() {
                let alias = untyped(alias);
                return self.finish_table_function(items, false, call.name, alias.as_ref());
            }
        }
        self.finish_table_function(items, ordinality, &default_name.unwrap_or_default(), alias)
    }

    /// Binds `UNNEST(a, b)` as one `unnest` call per array, advancing in lockstep.
    pub(crate) fn bind_unnest(
        &mut self,
        arrays: &[Ast],
        ordinality: bool,
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        let definition = self.column_definition(alias, ordinality)?;
        if let (Some(first), [_, _, ..]) = (definition.first(), arrays) {
            let message = "UNNEST() with multiple arguments cannot have a column definition list";
            return Err(syntax(message).at(first.position));
        }
        let mut items = Vec::with_capacity(arrays.len());
        for array in arrays {
            let name = CallName { schema: None, name: "unnest", quoted: false, position: None };
            let argument = [FunctionArg::Unnamed(FunctionArgExpr::Expr(array.clone()))];
            let item = self.bind_table_call(&name, &argument, &definition);
            items.push(item.map_err(|error| error.at(self.text.at_prefix(array, "unnest")))?);
        }
        self.finish_table_function(items, ordinality, "unnest", untyped(alias).as_ref())
    }

    /// Returns an alias's column definition list, as in `AS x(a int, b text)`. The list is empty if the alias has no
    /// types.
    fn column_definition(
        &self,
        alias: Option<&TableAlias>,
        ordinality: bool,
    ) -> Result<Vec<ColumnDefinition>> {
        let columns = alias.map_or(&[][..], |alias| alias.columns.as_slice());
        if columns.iter().all(|column| column.data_type.is_none()) {
            return Ok(Vec::new());
        }
        let mut defined: Vec<ColumnDefinition> = Vec::with_capacity(columns.len());
        for column in columns {
            let position = self.text.at_ident(&column.name);
            if ordinality {
                return Err(syntax("WITH ORDINALITY cannot be used with a column definition list")
                    .with_hint("Put the column definition list inside ROWS FROM().")
                    .at(position));
            }
            let Some(data_type) = &column.data_type else {
                return Err(syntax("syntax error in a column definition list").at(position));
            };
            let name = column.name.value.clone();
            if defined.iter().any(|it| it.name == name) {
                let message = format!("column name \"{name}\" specified more than once");
                return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message).at(position));
            }
            let (ty, typmod) = self.data_type(data_type)?;
            defined.push(ColumnDefinition { name, ty, typmod, position });
        }
        Ok(defined)
    }

    fn bind_table_call(
        &mut self,
        name: &CallName<'_>,
        arguments: &[FunctionArg],
        definition: &[ColumnDefinition],
    ) -> Result<TableCall> {
        if !name.quoted && matches!(name.name, "coalesce" | "greatest" | "least" | "nullif") {
            return Err(unsupported(format!("{} in FROM", name.name.to_ascii_uppercase()))
                .with_hint("Call it in a subquery.")
                .at(name.position));
        }
        self.without_columns(Clause::FromFunction, |binder| {
            let arguments = binder.bind_argument_list(arguments, name)?;
            let resolved = binder.resolve_call(name, &arguments)?;
            binder.table_item(name, &resolved, arguments, definition)
        })
    }

    fn table_item(
        &mut self,
        name: &CallName<'_>,
        resolved: &ResolvedFunction,
        arguments: BoundArguments<'_>,
        definition: &[ColumnDefinition],
    ) -> Result<TableCall> {
        if let (Callee::Set(function), [(_, PgType::Record)]) =
            (resolved.callee, resolved.columns.as_slice())
        {
            let arguments = self.convert_arguments(resolved, arguments)?;
            let fields = record_columns(name, &self.common_fields(&arguments, 0), definition)?;
            let columns = vec![(function.name.to_owned(), PgType::Record)];
            return Ok(TableCall::Records(SetCall { function, arguments, columns }, fields));
        }
        let returns_record = matches!(resolved.callee, Callee::Set(it) if it.columns.is_empty());
        if let (Some(first), false) = (definition.first(), returns_record) {
            let outputs = matches!(resolved.callee, Callee::Set(it) if it.columns.len() > 1);
            return Err(syntax(if outputs {
                "a column definition list is redundant for a function with OUT parameters"
            } else {
                "a column definition list is only allowed for functions returning \"record\""
            })
            .at(first.position));
        }
        match resolved.callee {
            Callee::Set(function) if returns_record => {
                let mut arguments = self.convert_arguments(resolved, arguments)?;
                // Without a definition list, the fields of a record argument are the columns.
                let fields =
                    Some(self.common_fields(&arguments, 0)).filter(RowFields::has_fixed_types);
                let fields = fields.unwrap_or_default().list().into_iter();
                let implied: Vec<ColumnDefinition> = fields
                    .map(|it| ColumnDefinition {
                        name: it.name,
                        ty: it.ty,
                        typmod: -1,
                        position: None,
                    })
                    .collect();
                let definition = if definition.is_empty() { &implied } else { definition };
                if definition.is_empty() {
                    return Err(definition_required(name));
                }
                arguments.extend(definition_literals(definition));
                let columns = definition.iter().map(|it| (it.name.clone(), it.ty)).collect();
                Ok(TableCall::Set(SetCall { function, arguments, columns }))
            }
            Callee::Set(function) => {
                let columns: Vec<(String, PgType)> =
                    resolved.columns.iter().map(|(name, ty)| ((*name).to_owned(), *ty)).collect();
                let arguments = self.convert_arguments(resolved, arguments)?;
                Ok(TableCall::Set(SetCall { function, arguments, columns }))
            }
            Callee::Scalar(function) => {
                let arguments = self.convert_arguments(resolved, arguments)?;
                Ok(TableCall::Value(Expr::call(function, arguments, resolved.result)))
            }
            Callee::Cast(_) => Err(unsupported("a cast in FROM").at(name.position)),
            Callee::Aggregate(_) => {
                let message = "aggregate functions are not allowed in functions in FROM";
                Err(SqlError::new(SqlState::GROUPING_ERROR, message).at(name.position))
            }
            Callee::Window(_) => {
                Err(name.misuse(format!("window function {} requires an OVER clause", name.name)))
            }
            Callee::Procedure(_) => Err(is_procedure(name, &resolved.arguments)),
        }
    }

    /// Binds a table function that reads the schedule as a scan of its backing relation, with the arguments as the
    /// index key.
    fn finish_relation_call(
        &mut self,
        relation: &Arc<dyn Relation>,
        arguments: &[Expr],
        ordinality: bool,
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        if ordinality {
            return Err(unsupported("WITH ORDINALITY of this function"));
        }
        self.view.privileges.call(relation.schema().name.clone());
        let (mut plan, mut named) = scan(relation);
        // The relation's first columns hold the arguments and are not part of the result.
        let skipped = relation.schema().indexes[0].columns.len();
        if let PlanNode::Scan { access, columns, .. } = &mut plan.node {
            columns.drain(..skipped);
            if !arguments.is_empty() {
                let (mut prefix, lower, upper) = (arguments.to_vec(), None, None);
                // A null in an index key selects no rows, but `ferry_time` accepts an airplane without a type.
                if relation.schema().name == FERRY_TIME {
                    let no_type = Expr::Literal(Datum::text(""), PgType::Text);
                    prefix[2] = Expr::Coalesce(vec![prefix[2].clone(), no_type], PgType::Text);
                }
                *access = ScanAccess::Index {
                    index: 0,
                    prefix,
                    lower,
                    upper,
                    backward: false,
                    broad: false,
                };
            }
        }
        plan.columns = plan.columns[skipped..].into();
        named = NamedRelation::of_plan(named.name, &plan);
        self.finish(plan, named, alias)
    }

    fn finish_table_function(
        &mut self,
        items: Vec<TableCall>,
        ordinality: bool,
        name: &str,
        alias: Option<&TableAlias>,
    ) -> Result<FromItem> {
        let label = alias.map_or_else(|| name.to_owned(), |alias| alias.name.value.clone());
        let single = items.len() == 1;
        let scalar = !ordinality
            && match items.as_slice() {
                [TableCall::Set(call)] => call.function.columns.len() == 1,
                [TableCall::Value(_)] => true,
                _ => false,
            };
        // `scanned` holds the columns of the function scan. `named` holds the columns that the query sees, as
        // expressions over `scanned`.
        let (mut scanned, mut named) = (Vec::new(), Vec::new());
        let mut column = |name: &str, ty: PgType| {
            scanned.push(OutputColumn::computed(name, ty));
            NamedColumn::new(name, scanned.len() - 1, ty)
        };
        for item in &items {
            match item {
                TableCall::Set(call) => named.extend(call.columns.iter().map(|(own, ty)| {
                    // The name of an OUT parameter comes first, then the alias, then the function's name.
                    let unnamed = call.function.columns.len() == 1
                        && (own.is_empty() || own == call.function.name);
                    let fallback = if single { &label } else { call.function.name };
                    column(if unnamed { fallback } else { own }, *ty)
                })),
                TableCall::Records(call, fields) => {
                    let record = column(call.function.name, PgType::Record).expr;
                    named.extend(fields.iter().enumerate().map(|(field, it)| NamedColumn {
                        expr: Expr::Field { record: Box::new(record.clone()), field, ty: it.ty },
                        fields: it.fields.clone(),
                        ..NamedColumn::new(it.name.clone(), 0, it.ty)
                    }));
                }
                TableCall::Value(value) => named.push(column(&label, value.ty())),
            }
        }
        if ordinality {
            named.push(column("ordinality", PgType::Int8));
        }
        let has_records = items.iter().any(|item| matches!(item, TableCall::Records(..)));
        let mut plan = Plan::new(table_node(items, ordinality)?, scanned);
        if has_records {
            plan = projected(plan, &mut named);
        }
        let mut relation = NamedRelation::of_columns(label, named);
        relation.scalar = scalar;
        self.finish(plan, relation, alias)
    }
}

/// Adds a projection that computes the `named` columns, and changes each to a plain reference to its result.
fn projected(input: Plan, named: &mut [NamedColumn]) -> Plan {
    let (mut expressions, mut columns) = (Vec::new(), Vec::new());
    for (place, column) in named.iter_mut().enumerate() {
        let ty = column.expr.ty();
        expressions.push(std::mem::replace(&mut column.expr, Expr::Column(place, ty)));
        columns.push(OutputColumn::computed(column.name.clone(), ty));
    }
    input.project(expressions, columns)
}

/// Returns a copy of an alias without the types of its column definitions.
fn untyped(alias: Option<&TableAlias>) -> Option<TableAlias> {
    let mut alias = alias?.clone();
    for column in &mut alias.columns {
        column.data_type = None;
    }
    Some(alias)
}

fn definition_required(name: &CallName<'_>) -> SqlError {
    syntax("a column definition list is required for functions returning \"record\"")
        .at(name.position)
}

/// The columns of a function that returns records with the given fields. A definition list must match the fields.
fn record_columns(
    name: &CallName<'_>,
    fields: &RowFields,
    definition: &[ColumnDefinition],
) -> Result<Vec<RowField>> {
    let list = fields.list();
    match (fields.has_fixed_types(), definition.is_empty()) {
        (true, true) => return Ok(list),
        (false, true) => return Err(definition_required(name)),
        (false, false) => {
            let what = format!("{} of records with unknown fields in FROM", name.name);
            return Err(unsupported(what).at(name.position));
        }
        (true, false) => {}
    }
    let differing = list.iter().zip(definition).position(|(field, it)| field.ty != it.ty);
    let detail = if list.len() != definition.len() {
        let (count, expected) = (list.len(), definition.len());
        let noun = if count == 1 { "attribute" } else { "attributes" };
        format!("Returned row contains {count} {noun}, but query expects {expected}.")
    } else if let Some(at) = differing {
        let (found, expected, number) = (list[at].ty, definition[at].ty, at + 1);
        format!("Returned type {found} at ordinal position {number}, but query expects {expected}.")
    } else {
        return Ok(list);
    };
    let message = "function return row and query-specified return row do not match";
    Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message).with_detail(detail))
}

/// Encodes a column definition list as three array arguments: names, types and type modifiers.
fn definition_literals(definition: &[ColumnDefinition]) -> [Expr; 3] {
    let literal = |ty: PgType, value: &dyn Fn(&ColumnDefinition) -> Datum| {
        let elements = definition.iter().map(value).collect();
        let array = ArrayValue::list(ty.element().unwrap_or(ty), elements);
        Expr::Literal(Datum::Array(array.into()), ty)
    };
    [
        literal(PgType::TextArray, &|it| Datum::text(&it.name)),
        literal(PgType::OidArray, &|it| Datum::Oid(it.ty.oid())),
        literal(PgType::Int4Array, &|it| Datum::Int4(it.typmod)),
    ]
}

/// Returns the plan node that evaluates the functions in lockstep.
fn table_node(items: Vec<TableCall>, ordinality: bool) -> Result<PlanNode> {
    let is_single = items.len() == 1;
    let mut calls = Vec::with_capacity(items.len());
    for item in items {
        match item {
            TableCall::Set(call) | TableCall::Records(call, _) => calls.push(call),
            TableCall::Value(value) if is_single => {
                let number = ordinality.then(|| Expr::Literal(Datum::Int8(1), PgType::Int8));
                return Ok(PlanNode::Values(vec![std::iter::once(value).chain(number).collect()]));
            }
            TableCall::Value(_) => return Err(unsupported("a scalar function in ROWS FROM")),
        }
    }
    Ok(PlanNode::FunctionScan { calls, ordinality })
}
