//! Maps between object names and OIDs for the `reg*` types.
//!
//! As in PostgreSQL, output is schema-qualified when the bare name would not identify the object. That applies to
//! relations outside `public` and `pg_catalog`, and to overloaded functions and operators.

use rotabase_executor::names;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error};
use rotabase_values::functions::registry::{self, Registered};
use rotabase_values::{BuiltInNames, ObjectNames, PgType, undefined_object};

use super::functions::is_schedule_function;
use super::objects::Objects;
use super::pg::{Conversion, conversions};
use super::{PUBLIC, static_rows};
use crate::catalog::all_functions;

impl ObjectNames for Objects {
    fn name(&self, ty: PgType, oid: u32) -> Option<String> {
        match ty {
            PgType::Regclass => self.class_name(oid),
            PgType::Regnamespace => {
                self.namespaces.iter().find(|it| it.oid == oid).map(|it| names::quote(&it.name))
            }
            PgType::Regproc => {
                let Some(found) = all_functions().by_oid(oid) else {
                    return conversions().get(&oid).map(|(name, ..)| (*name).to_owned());
                };
                let name = found.callee.name();
                let searched = is_found(found, None);
                let is_unambiguous = searched && all_functions().named(name).len() == 1;
                Some(if is_unambiguous {
                    names::quote(name)
                } else {
                    names::qualified(found.schema, name)
                })
            }
            PgType::Regprocedure => {
                let found = all_functions().by_oid(oid);
                let (schema, name, types) = match found {
                    Some(it) => (it.schema, it.callee.name(), it.callee.arguments()),
                    None => {
                        let (name, types, _) = conversions().get(&oid)?;
                        ("pg_catalog", *name, types.as_slice())
                    }
                };
                let types: Vec<&str> = types.iter().map(|ty| ty.name()).collect();
                let is_searched = matches!(schema, "pg_catalog" | PUBLIC);
                let schema = if is_searched { String::new() } else { format!("{schema}.") };
                Some(format!("{schema}{}({})", names::quote(name), types.join(",")))
            }
            PgType::Regoper => {
                let name = registry::operators().find(|it| it.operator.oid == oid)?.operator.name;
                let is_unambiguous = registry::operators_named(name).len() == 1;
                Some(if is_unambiguous { name.to_owned() } else { format!("pg_catalog.{name}") })
            }
            PgType::Regoperator => {
                let operator = registry::operators().find(|it| it.operator.oid == oid)?.operator;
                let left = operator.left.map_or("NONE", PgType::name);
                Some(format!("{}({left},{})", operator.name, operator.right.name()))
            }
            PgType::Regcollation | PgType::Regconfig | PgType::Regdictionary => {
                named_rows(ty).find(|(known, _)| *known == oid).map(|(_, name)| names::quote(name))
            }
            PgType::Regtype => BuiltInNames.name(ty, oid).or_else(|| self.row_type_name(oid)),
            _ => BuiltInNames.name(ty, oid),
        }
    }

    fn oid(&self, ty: PgType, name: &str) -> Result<u32> {
        /// The longest name that is parsed, in bytes. A signature with 100 arguments is far shorter.
        const NAME_BYTES_MAX: usize = 1 << 20;
        if name.trim().len() > NAME_BYTES_MAX {
            return Err(undefined_object(ty, rotabase_values::text::clip_name(name.trim())));
        }

        match ty {
            PgType::Regprocedure => return procedure(name),
            PgType::Regoperator => return operator(name),
            PgType::Regtype => return self.type_oid(name),
            PgType::Regoper => return operator_by_name(name),
            _ => {}
        }
        let parts =
            names::parts(name).ok_or_else(|| error!(INVALID_NAME, "invalid name syntax"))?;
        let (schema, bare) = match parts.as_slice() {
            [bare] => (None, bare.as_str()),
            [schema, bare] | [_, schema, bare] => (Some(schema.as_str()), bare.as_str()),
            _ => bail!(INVALID_NAME, "improper qualified name"),
        };
        if let Some(schema) = schema.filter(|schema| !self.has_schema(schema)) {
            bail!(INVALID_SCHEMA_NAME, "schema \"{schema}\" does not exist");
        }
        let found = match ty {
            PgType::Regclass => self.lookup(schema, bare, &[PUBLIC.to_owned()]),
            PgType::Regnamespace => Some(self.namespace_oid(bare)).filter(|oid| *oid != 0),
            PgType::Regproc => function(schema, bare)?,
            PgType::Regcollation | PgType::Regconfig | PgType::Regdictionary => {
                named_rows(ty).find(|(_, known)| *known == bare).map(|(oid, _)| oid)
            }
            _ => return BuiltInNames.oid(ty, name),
        };
        found.ok_or_else(|| undefined_object(ty, &parts.join(".")))
    }
}

impl Objects {
    /// Looks up a type's OID by name. A relation's name denotes its row type.
    fn type_oid(&self, text: &str) -> Result<u32> {
        let undefined = match data_type(text) {
            Ok(ty) => return Ok(ty.oid()),
            Err(undefined) => undefined,
        };
        let (bare, is_array) = without_brackets(text.trim());
        let Some(parts) = names::parts(bare) else { return Err(undefined) };
        let (schema, name) = match parts.as_slice() {
            [name] => (None, name),
            [schema, name] => (Some(schema.as_str()), name),
            _ => return Err(undefined),
        };
        let class = |name: &str| {
            self.lookup(schema, name, &[PUBLIC.to_owned()]).and_then(|oid| self.class(oid))
        };
        let found = match (class(name), name.strip_prefix('_').and_then(class)) {
            (Some(class), _) if is_array => Some(class.row_array_type()),
            (Some(class), _) => Some(class.row_type()),
            (None, Some(class)) if !is_array => Some(class.row_array_type()),
            _ => None,
        };
        found.ok_or(undefined)
    }
}

/// Returns the OID and name of each row in the static catalog table of a `reg*` type.
fn named_rows(ty: PgType) -> impl Iterator<Item = (u32, &'static str)> {
    let relation = match ty {
        PgType::Regcollation => "pg_collation",
        PgType::Regconfig => "pg_ts_config",
        _ => "pg_ts_dict",
    };
    static_rows::of(relation).filter_map(|line| {
        let mut fields = line.split('\t');
        Some((fields.next()?.parse().ok()?, fields.next()?))
    })
}

/// Whether a function is in `schema` or, without a schema, in `pg_catalog` or `public`.
fn is_found(function: &Registered, schema: Option<&str>) -> bool {
    match schema {
        Some(schema) => function.schema == schema || is_schedule_function(function, schema),
        None => matches!(function.schema, "pg_catalog" | PUBLIC),
    }
}

/// Looks up a function by name alone, and fails if the name is overloaded.
fn function(schema: Option<&str>, name: &str) -> Result<Option<u32>> {
    let mut named = all_functions()
        .named(name)
        .iter()
        .filter(|it| is_found(it, schema) && it.callee.oid() != 0);
    match (named.next(), named.next()) {
        (Some(_), Some(_)) => {
            Err(error!(AMBIGUOUS_FUNCTION, "more than one function named \"{name}\""))
        }
        (Some(found), None) => Ok(Some(found.callee.oid())),
        // Type I/O functions are not callable, but client tools use them to identify types.
        _ => Ok(conversions().iter().find(|(_, it)| it.0 == name).map(|(oid, _)| *oid)),
    }
}

/// Splits `name(type, type)` into the name and the type names. Fails with PostgreSQL's error if a parenthesis is
/// missing.
fn signature(text: &str) -> Result<(&str, Vec<&str>)> {
    let invalid = |message: &str| SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message);
    let (name, rest) =
        text.split_once('(').ok_or_else(|| invalid("expected a left parenthesis"))?;
    let arguments = rest
        .trim_end()
        .strip_suffix(')')
        .ok_or_else(|| invalid("expected a right parenthesis"))?
        .trim();
    let types = if arguments.is_empty() { Vec::new() } else { split(arguments) };
    Ok((name.trim(), types))
}

/// Splits at commas outside parentheses, so that `numeric(10,2)` stays one type.
fn split(text: &str) -> Vec<&str> {
    let (mut parts, mut start, mut depth) = (Vec::new(), 0, 0_i32);
    for (place, byte) in text.bytes().enumerate() {
        match byte {
            b'(' => depth += 1,
            b')' => depth -= 1,
            b',' if depth == 0 => {
                parts.push(text[start..place].trim());
                start = place + 1;
            }
            _ => {}
        }
    }
    parts.push(text[start..].trim());
    parts
}

fn procedure(text: &str) -> Result<u32> {
    let (name, types) = signature(text)?;
    let types: Vec<PgType> = types.into_iter().map(data_type).collect::<Result<_>>()?;
    let parts = names::parts(name);
    let (schema, name) = match parts.as_deref() {
        Some([name]) => (None, name.clone()),
        Some([schema, name]) => (Some(schema.as_str()), name.clone()),
        _ => bail!(INVALID_NAME, "invalid name syntax"),
    };
    all_functions()
        .named(&name)
        .iter()
        .find(|it| is_found(it, schema) && it.callee.arguments() == types && it.callee.oid() != 0)
        .map(|it| it.callee.oid())
        .or_else(|| {
            let is_meant = |(_, (known, arguments, _)): &(&u32, &Conversion)| {
                schema.is_none_or(|it| it == "pg_catalog") && *known == name && *arguments == types
            };
            conversions().iter().find(is_meant).map(|(oid, _)| *oid)
        })
        .ok_or_else(|| undefined_object(PgType::Regprocedure, text))
}

fn operator(text: &str) -> Result<u32> {
    let (name, types) = signature(text)?;
    let name = name.strip_prefix("pg_catalog.").unwrap_or(name);
    let (left, right) = match types.as_slice() {
        [left, right] if left.eq_ignore_ascii_case("none") => (None, data_type(right)?),
        [left, right] => (Some(data_type(left)?), data_type(right)?),
        _ => {
            return Err(error!(UNDEFINED_PARAMETER, "missing argument")
                .with_hint("Use NONE to denote the missing argument of a unary operator."));
        }
    };
    registry::operators_named(name)
        .iter()
        .find(|it| it.operator.left == left && it.operator.right == right)
        .map(|it| it.operator.oid)
        .ok_or_else(|| undefined_object(PgType::Regoperator, text))
}

fn operator_by_name(text: &str) -> Result<u32> {
    let name = text.trim();
    match registry::operators_named(name.strip_prefix("pg_catalog.").unwrap_or(name)) {
        [one] => Ok(one.operator.oid),
        [] => Err(undefined_object(PgType::Regoper, name)),
        _ => Err(error!(AMBIGUOUS_FUNCTION, "more than one operator named {name}")),
    }
}

/// Strips trailing array brackets from a type name. Also returns whether there were any.
fn without_brackets(name: &str) -> (&str, bool) {
    let pair = |name: &'_ str| {
        let inner = name.strip_suffix(']')?.trim_end_matches(|it: char| it.is_ascii_digit());
        Some(inner.strip_suffix('[')?.trim_end().len())
    };
    let mut bare = name;
    while let Some(end) = pair(bare) {
        bare = &bare[..end];
    }
    (bare, bare.len() < name.len())
}

/// Parses a SQL type name such as `int4[]`, `numeric(10,2)` or `pg_catalog."char"`, ignoring modifiers.
fn data_type(text: &str) -> Result<PgType> {
    let undefined = || undefined_object(PgType::Regtype, text.trim());
    let mut name = text.trim().to_owned();
    if let (Some(open), Some(close)) = (name.find('('), name.find(')')) {
        if close < open {
            return Err(undefined());
        }
        name.replace_range(open..=close, "");
    }
    let (element, array) = without_brackets(name.trim());
    let found = if element.contains(['"', '.']) {
        match names::parts(element).as_deref() {
            Some([name]) => PgType::from_typname(name),
            Some([schema, name]) if schema == "pg_catalog" => PgType::from_typname(name),
            Some([schema, _]) if schema != PUBLIC && schema != "information_schema" => {
                bail!(INVALID_SCHEMA_NAME, "schema \"{schema}\" does not exist");
            }
            _ => None,
        }
    } else {
        PgType::from_name(&element.to_lowercase())
    };
    let found = if array { found.and_then(PgType::array) } else { found };
    found.ok_or_else(undefined)
}
