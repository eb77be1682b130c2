//! The privilege inquiry functions, such as `has_table_privilege`.
//!
//! Each takes an optional role (by default the current user), an object name or OID, and a list of privileges, any one
//! of which suffices. All overloads of a function share one implementation.

use rotabase_values::Datum;
use rotabase_values::PgType::{self, *};
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error};
use rotabase_values::functions::define::{Implementation, f};
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction};

use super::context::{objects, relation, system};
use crate::catalog::{GrantRow, GrantTarget, PUBLIC, privileges};

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

const fn has(
    oid: u32,
    name: &'static str,
    arguments: &'static [PgType],
    call: Implementation,
) -> ScalarFunction {
    f(oid, name, arguments, Bool, call).stable()
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    has(1922, "has_table_privilege", &[Name, Text, Text], table),
    has(1923, "has_table_privilege", &[Name, Oid, Text], table),
    has(1924, "has_table_privilege", &[Oid, Text, Text], table),
    has(1925, "has_table_privilege", &[Oid, Oid, Text], table),
    has(1926, "has_table_privilege", &[Text, Text], table),
    has(1927, "has_table_privilege", &[Oid, Text], table),
    has(3024, "has_any_column_privilege", &[Name, Text, Text], table),
    has(3025, "has_any_column_privilege", &[Name, Oid, Text], table),
    has(3026, "has_any_column_privilege", &[Oid, Text, Text], table),
    has(3027, "has_any_column_privilege", &[Oid, Oid, Text], table),
    has(3028, "has_any_column_privilege", &[Text, Text], table),
    has(3029, "has_any_column_privilege", &[Oid, Text], table),
    has(3012, "has_column_privilege", &[Name, Text, Text, Text], column),
    has(3013, "has_column_privilege", &[Name, Text, Int2, Text], column),
    has(3014, "has_column_privilege", &[Name, Oid, Text, Text], column),
    has(3015, "has_column_privilege", &[Name, Oid, Int2, Text], column),
    has(3016, "has_column_privilege", &[Oid, Text, Text, Text], column),
    has(3017, "has_column_privilege", &[Oid, Text, Int2, Text], column),
    has(3018, "has_column_privilege", &[Oid, Oid, Text, Text], column),
    has(3019, "has_column_privilege", &[Oid, Oid, Int2, Text], column),
    has(3020, "has_column_privilege", &[Text, Text, Text], column),
    has(3021, "has_column_privilege", &[Text, Int2, Text], column),
    has(3022, "has_column_privilege", &[Oid, Text, Text], column),
    has(3023, "has_column_privilege", &[Oid, Int2, Text], column),
    has(2250, "has_database_privilege", &[Name, Text, Text], database),
    has(2251, "has_database_privilege", &[Name, Oid, Text], database),
    has(2252, "has_database_privilege", &[Oid, Text, Text], database),
    has(2253, "has_database_privilege", &[Oid, Oid, Text], database),
    has(2254, "has_database_privilege", &[Text, Text], database),
    has(2255, "has_database_privilege", &[Oid, Text], database),
    has(2268, "has_schema_privilege", &[Name, Text, Text], schema),
    has(2269, "has_schema_privilege", &[Name, Oid, Text], schema),
    has(2270, "has_schema_privilege", &[Oid, Text, Text], schema),
    has(2271, "has_schema_privilege", &[Oid, Oid, Text], schema),
    has(2272, "has_schema_privilege", &[Text, Text], schema),
    has(2273, "has_schema_privilege", &[Oid, Text], schema),
    has(2256, "has_function_privilege", &[Name, Text, Text], function),
    has(2257, "has_function_privilege", &[Name, Oid, Text], function),
    has(2258, "has_function_privilege", &[Oid, Text, Text], function),
    has(2259, "has_function_privilege", &[Oid, Oid, Text], function),
    has(2260, "has_function_privilege", &[Text, Text], function),
    has(2261, "has_function_privilege", &[Oid, Text], function),
    has(3138, "has_type_privilege", &[Name, Text, Text], usage),
    has(3139, "has_type_privilege", &[Name, Oid, Text], usage),
    has(3140, "has_type_privilege", &[Oid, Text, Text], usage),
    has(3141, "has_type_privilege", &[Oid, Oid, Text], usage),
    has(3142, "has_type_privilege", &[Text, Text], usage),
    has(3143, "has_type_privilege", &[Oid, Text], usage),
    has(2262, "has_language_privilege", &[Name, Text, Text], usage),
    has(2263, "has_language_privilege", &[Name, Oid, Text], usage),
    has(2264, "has_language_privilege", &[Oid, Text, Text], usage),
    has(2265, "has_language_privilege", &[Oid, Oid, Text], usage),
    has(2266, "has_language_privilege", &[Text, Text], usage),
    has(2267, "has_language_privilege", &[Oid, Text], usage),
    has(2181, "has_sequence_privilege", &[Name, Text, Text], nothing),
    has(2182, "has_sequence_privilege", &[Name, Oid, Text], nothing),
    has(2183, "has_sequence_privilege", &[Oid, Text, Text], nothing),
    has(2184, "has_sequence_privilege", &[Oid, Oid, Text], nothing),
    has(2185, "has_sequence_privilege", &[Text, Text], nothing),
    has(2186, "has_sequence_privilege", &[Oid, Text], nothing),
    has(2390, "has_tablespace_privilege", &[Name, Text, Text], administration),
    has(2391, "has_tablespace_privilege", &[Name, Oid, Text], administration),
    has(2392, "has_tablespace_privilege", &[Oid, Text, Text], administration),
    has(2393, "has_tablespace_privilege", &[Oid, Oid, Text], administration),
    has(2394, "has_tablespace_privilege", &[Text, Text], administration),
    has(2395, "has_tablespace_privilege", &[Oid, Text], administration),
    has(3006, "has_server_privilege", &[Name, Text, Text], nothing),
    has(3007, "has_server_privilege", &[Name, Oid, Text], nothing),
    has(3008, "has_server_privilege", &[Oid, Text, Text], nothing),
    has(3009, "has_server_privilege", &[Oid, Oid, Text], nothing),
    has(3010, "has_server_privilege", &[Text, Text], nothing),
    has(3011, "has_server_privilege", &[Oid, Text], nothing),
    has(3000, "has_foreign_data_wrapper_privilege", &[Name, Text, Text], nothing),
    has(3001, "has_foreign_data_wrapper_privilege", &[Name, Oid, Text], nothing),
    has(3002, "has_foreign_data_wrapper_privilege", &[Oid, Text, Text], nothing),
    has(3003, "has_foreign_data_wrapper_privilege", &[Oid, Oid, Text], nothing),
    has(3004, "has_foreign_data_wrapper_privilege", &[Text, Text], nothing),
    has(3005, "has_foreign_data_wrapper_privilege", &[Oid, Text], nothing),
    has(6205, "has_parameter_privilege", &[Name, Text, Text], administration),
    has(6206, "has_parameter_privilege", &[Oid, Text, Text], administration),
    has(6207, "has_parameter_privilege", &[Text, Text], administration),
    has(2705, "pg_has_role", &[Name, Name, Text], member),
    has(2706, "pg_has_role", &[Name, Oid, Text], member),
    has(2707, "pg_has_role", &[Oid, Name, Text], member),
    has(2708, "pg_has_role", &[Oid, Oid, Text], member),
    has(2709, "pg_has_role", &[Name, Text], member),
    has(2710, "pg_has_role", &[Oid, Text], member),
    has(3298, "row_security_active", &[Oid], |_, _| Ok(Datum::Bool(false))),
    has(3299, "row_security_active", &[Text], |c, a| relation(c, a.text(0)?).map(|_| Datum::Bool(false))),
];

/// The parsed arguments of a privilege inquiry.
struct Request<'a> {
    user: String,
    object: &'a [Datum],
    privileges: Vec<String>,
    /// The privileges for which the grant option is requested.
    options: Vec<String>,
}

/// Parses the arguments. The last is the privilege list, the `objects` arguments before it identify the object, and any
/// remaining first argument is the role.
fn request<'a>(
    context: &EvalContext,
    a: &'a [Datum],
    objects: usize,
    known: &[&str],
) -> Result<Request<'a>> {
    let (last, rest) = a.split_last().ok_or_else(|| SqlError::internal("no arguments"))?;
    let place = rest.len().saturating_sub(objects);
    let user = match rest[..place].first() {
        None => context.settings.user.clone(),
        Some(role) => role_name(context, role)?,
    };
    let (mut privileges, mut options) = (Vec::new(), Vec::new());
    for word in std::slice::from_ref(last).text(0)?.split(',') {
        match privilege(word, known)? {
            (keyword, true) => options.push(keyword),
            (keyword, false) => privileges.push(keyword),
        }
    }
    Ok(Request { user, object: &rest[place..], privileges, options })
}

/// Validates a privilege name against `known`. Also returns whether it has `WITH GRANT OPTION`, or for a role
/// `WITH ADMIN OPTION`.
fn privilege(word: &str, known: &[&str]) -> Result<(String, bool)> {
    let upper = word.trim().to_uppercase();
    let of_admin = upper.strip_suffix(" WITH ADMIN OPTION").filter(|_| known == ON_ROLES);
    let of_option = upper.strip_suffix(" WITH GRANT OPTION").or(of_admin);
    let bare = of_option.unwrap_or(&upper);
    if known.contains(&bare) {
        let keyword = if bare == "TEMP" { "TEMPORARY" } else { bare };
        return Ok((keyword.to_owned(), of_option.is_some()));
    }
    Err(error!(INVALID_PARAMETER_VALUE, "unrecognized privilege type: \"{}\"", word.trim()))
}

fn role_name(context: &EvalContext, role: &Datum) -> Result<String> {
    let state = system(context).state();
    match role {
        Datum::Text(name) if name == "public" || privileges::role(state, name).is_some() => {
            Ok(name.to_string())
        }
        Datum::Text(name) => Err(error!(UNDEFINED_OBJECT, "role \"{name}\" does not exist")),
        Datum::Oid(oid) => Ok(system(context).role_name(*oid).unwrap_or_default()),
        other => Err(SqlError::internal(format!("{other:?} is not a role"))),
    }
}

const ON_ROLES: &[&str] = &["MEMBER", "USAGE"];
const ON_TABLES: &[&str] =
    &["SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER"];

fn table(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    on_table(context, &request(context, a, 1, ON_TABLES)?)
}

fn column(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    on_table(context, &request(context, a, 2, &["SELECT", "INSERT", "UPDATE", "REFERENCES"])?)
}

fn on_table(context: &EvalContext, request: &Request<'_>) -> Result<Datum> {
    let oid = match &request.object[0] {
        Datum::Oid(oid) => *oid,
        _ => relation(context, request.object.text(0)?)?,
    };
    let objects = objects(context);
    let Some(class) = objects.class(oid) else { return Ok(Datum::Null) };
    match request.object.get(1) {
        Some(Datum::Text(name)) => {
            let attributes = objects.attributes(class);
            if !attributes.iter().any(|attribute| attribute.name == **name) {
                let message =
                    format!("column \"{name}\" of relation \"{}\" does not exist", class.name);
                return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message));
            }
        }
        Some(Datum::Int2(number)) => {
            let number = usize::try_from(*number).unwrap_or(usize::MAX);
            if number == 0 || number > objects.attributes(class).len() {
                return Ok(Datum::Null);
            }
        }
        _ => {}
    }
    let (state, user) = (system(context).state(), &request.user);
    let allowed = |privilege: &String| privileges::allows(state, &objects, user, class, privilege);
    let has_option = !request.options.is_empty()
        && (privileges::effective_roles(state, user, false)
            .iter()
            .any(|it| privileges::owns(it, class))
            || is_granted(context, request, objects.grants_on(class)));
    Ok(Datum::Bool(has_option || request.privileges.iter().any(allowed)))
}

/// Whether the requested role is a superuser, or one of `grants` gives it a requested privilege or grant option.
fn is_granted<'a>(
    context: &EvalContext,
    request: &Request<'_>,
    grants: impl Iterator<Item = &'a GrantRow>,
) -> bool {
    let state = system(context).state();
    let roles = privileges::effective_roles(state, &request.user, false);
    let is_requested = |grant: &GrantRow| {
        let options = request.options.iter().filter(|_| grant.is_grantable);
        let mut requested = request.privileges.iter().chain(options);
        requested
            .any(|it| it == grant.privilege || (it == "TRUNCATE" && grant.privilege == "DELETE"))
    };
    privileges::is_superuser(state, &request.user)
        || grants.filter(|it| it.role == "public" || roles.contains(&it.role)).any(is_requested)
}

fn on_target(context: &EvalContext, request: &Request<'_>, target: &GrantTarget) -> Datum {
    let objects = objects(context);
    let grants = objects.grants.iter().filter(|it| it.target == *target);
    Datum::Bool(is_granted(context, request, grants))
}

/// Whether the requested role is a superuser, or one of the requested privileges is in `everyone`, which lists the
/// privileges that PUBLIC has.
fn everyone_may(context: &EvalContext, request: &Request<'_>, everyone: &[&str]) -> Datum {
    let superuser = privileges::is_superuser(system(context).state(), &request.user);
    let any = request.privileges.iter().any(|privilege| everyone.contains(&privilege.as_str()));
    Datum::Bool(superuser || any)
}

fn database(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let request = request(context, a, 1, &["CREATE", "TEMPORARY", "TEMP", "CONNECT"])?;
    if let Datum::Text(name) = &request.object[0]
        && **name != context.settings.database
    {
        bail!(INVALID_CATALOG_NAME, "database \"{name}\" does not exist");
    }
    Ok(on_target(context, &request, &GrantTarget::Database))
}

fn schema(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let request = request(context, a, 1, &["CREATE", "USAGE"])?;
    let objects = objects(context);
    match &request.object[0] {
        Datum::Text(name) if objects.namespace_oid(name) == 0 => {
            Err(error!(INVALID_SCHEMA_NAME, "schema \"{name}\" does not exist"))
        }
        Datum::Oid(oid) if !objects.namespaces.iter().any(|schema| schema.oid == *oid) => {
            Ok(Datum::Null)
        }
        Datum::Text(name) if name == PUBLIC => {
            Ok(on_target(context, &request, &GrantTarget::Schema))
        }
        Datum::Oid(oid) if *oid == objects.namespace_oid(PUBLIC) => {
            Ok(on_target(context, &request, &GrantTarget::Schema))
        }
        _ => Ok(everyone_may(context, &request, &["USAGE"])),
    }
}

fn function(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    Ok(everyone_may(context, &request(context, a, 1, &["EXECUTE"])?, &["EXECUTE"]))
}

fn usage(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    Ok(everyone_may(context, &request(context, a, 1, &["USAGE"])?, &["USAGE"]))
}

/// Checks tablespace and parameter privileges, which only superusers have.
fn administration(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let known = ["CREATE", "SET", "ALTER SYSTEM"];
    Ok(everyone_may(context, &request(context, a, 1, &known)?, &[]))
}

/// Checks privileges on object kinds that never exist, such as sequences. An object given by name is an error. An
/// object given by OID returns null.
fn nothing(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let request = request(context, a, 1, &["USAGE", "SELECT", "UPDATE"])?;
    match &request.object[0] {
        Datum::Text(name) => Err(error!(UNDEFINED_TABLE, "relation \"{name}\" does not exist")),
        _ => Ok(Datum::Null),
    }
}

/// Implements `pg_has_role`. `MEMBER` tests whether `SET ROLE` is allowed, and `USAGE` whether the privileges are
/// inherited. A superuser is a member of every role.
fn member(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let request = request(context, a, 1, ON_ROLES)?;
    let role = role_name(context, &request.object[0])?;
    let state = system(context).state();
    let has = |privilege: &String| {
        privileges::effective_roles(state, &request.user, privilege == "MEMBER").contains(&role)
    };
    let superuser = privileges::is_superuser(state, &request.user);
    let is_admin = !request.options.is_empty() && {
        let held = privileges::effective_roles(state, &request.user, true);
        let membership = (role.clone(), true);
        state.roles().iter().any(|it| held.contains(&it.name) && it.member_of.contains(&membership))
    };
    Ok(Datum::Bool(superuser || is_admin || request.privileges.iter().any(has)))
}
