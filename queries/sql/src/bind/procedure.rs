//! Binds `CALL`. A procedure is resolved like a function, and its arguments cannot refer to columns.

use rotabase_executor::plan::Expr;
use rotabase_executor::plan::references::has_subquery;
use rotabase_values::error::{Result, SqlError, SqlState, error, syntax};
use rotabase_values::functions::resolve::signature;
use rotabase_values::functions::{Callee, Procedure};
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{self, FunctionArguments};

use super::binder::Binder;
use super::expression::call::CallName;
use super::expression::named_argument;
use super::scope::Clause;
use crate::bound::{Bound, CallProcedure};
use crate::catalog::PROCEDURES;
use crate::topics::{action_hint, procedures_hint};

impl Binder<'_> {
    pub(super) fn bind_call_statement(mut self, function: &ast::Function) -> Result<Bound> {
        let FunctionArguments::List(list) = &function.args else {
            return Err(syntax("syntax error"));
        };
        if list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct)
            || !list.clauses.is_empty()
        {
            self.reject_foreign_syntax("a clause in the arguments of CALL")?;
        }
        let name = self.call_name(&function.name)?;
        let bind = |binder: &mut Self| binder.bind_procedure(&name, list);
        let (procedure, arguments) = self.without_columns(Clause::Call, bind)?;
        if arguments.iter().any(has_subquery) {
            return Err(error!(FEATURE_NOT_SUPPORTED, "cannot use subquery in CALL argument")
                .with_hint("Query the value first, and pass it as a parameter.")
                .at(name.position));
        }
        let definition = PROCEDURES.iter().find(|it| it.signature.oid == procedure.oid);
        let procedure =
            definition.ok_or_else(|| SqlError::internal("procedure has no definition"))?;
        let parameters = self.parameters.finish()?;
        Ok(Bound::Call(CallProcedure { procedure, arguments, parameters }))
    }

    /// Resolves the procedure and returns it with one expression per argument. Omitted arguments are null.
    fn bind_procedure(
        &mut self,
        name: &CallName<'_>,
        list: &ast::FunctionArgumentList,
    ) -> Result<(&'static Procedure, Vec<Expr>)> {
        let (mut arguments, names) = self.bind_written_arguments(&list.args, name)?;
        if !names.is_empty() {
            let functions = self.catalog.functions();
            named_argument::place(functions, name, &mut arguments, &names).map_err(|error| {
                of_procedure(error, name, &named_argument::shown(name, &arguments, &names))
            })?;
        }
        let types: Vec<PgType> = arguments.values.iter().map(Expr::ty).collect();
        let call = || signature(name.schema, name.name, &types);
        let resolved = self
            .resolve_call(name, &arguments)
            .map_err(|error| of_procedure(error, name, &call()))?;
        let Callee::Procedure(procedure) = resolved.callee else {
            return Err(error!(WRONG_OBJECT_TYPE, "{} is not a procedure", call())
                .with_hint("To call a function, use SELECT.")
                .at(name.position));
        };
        let mut values = self.convert_arguments(&resolved, arguments)?;
        if resolved.spread {
            let place = procedure.arguments.len() - 1;
            let elements = values.split_off(place);
            values.push(Expr::Array { elements, ty: procedure.arguments[place] });
        }
        let left_out = procedure.arguments[values.len()..].iter();
        values.extend(left_out.map(|ty| Expr::Literal(Datum::Null, *ty)));
        Ok((procedure, values))
    }
}

/// Replaces the error for an undefined function with that for the procedure in `call`.
fn of_procedure(mut error: SqlError, name: &CallName<'_>, call: &str) -> SqlError {
    if error.state == SqlState::UNDEFINED_FUNCTION {
        error.message = format!("procedure {call} does not exist");
        error.hint = Some(action_hint(name.name).unwrap_or_else(procedures_hint));
    }
    error
}
