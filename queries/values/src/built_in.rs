//! Defaults for use without a catalog or a session: built-in object names and default settings.

use std::sync::{Arc, LazyLock};

use super::context::Settings;
use super::datetime::{DateStyle, IntervalStyle};
use super::functions::{Functions, registry};
use super::objects::{ObjectNames, undefined};
use super::type_table::{self, FunctionName};
use super::{Encoding, PgType};
use crate::error::{Result, bail};

static FUNCTIONS: LazyLock<Functions> =
    LazyLock::new(|| Functions::of(registry::TABLES.iter().copied()));

/// An [`ObjectNames`] that resolves only built-in objects, such as this crate's types and functions.
#[derive(Clone, Copy, Debug, Default)]
pub struct BuiltInNames;

impl ObjectNames for BuiltInNames {
    fn name(&self, ty: PgType, oid: u32) -> Option<String> {
        match ty {
            PgType::Regtype => PgType::from_oid(oid).map(|ty| ty.name().to_owned()),
            PgType::Regproc => FUNCTIONS
                .by_oid(oid)
                .map(|it| it.callee.name())
                .or_else(|| type_functions().find(|it| it.0 == oid).map(|it| it.1))
                .map(str::to_owned),
            PgType::Regprocedure => FUNCTIONS.by_oid(oid).map(|it| {
                let types: Vec<&str> = it.callee.arguments().iter().map(|ty| ty.name()).collect();
                format!("{}({})", it.callee.name(), types.join(","))
            }),
            PgType::Regnamespace if oid == 11 => Some("pg_catalog".to_owned()),
            PgType::Regcollation if oid == 100 => Some("\"default\"".to_owned()),
            PgType::Regcollation if oid == 950 => Some("\"C\"".to_owned()),
            _ => None,
        }
    }

    fn oid(&self, ty: PgType, name: &str) -> Result<u32> {
        let bare = name.trim().strip_prefix("pg_catalog.").unwrap_or(name.trim());
        let found = match ty {
            PgType::Regtype => PgType::from_name(&bare.to_ascii_lowercase()).map(PgType::oid),
            PgType::Regproc => match FUNCTIONS.named(bare) {
                [one] => Some(one.callee.oid()),
                [] => type_functions().find(|it| it.1 == bare).map(|it| it.0),
                _ => bail!(AMBIGUOUS_FUNCTION, "more than one function named \"{name}\""),
            },
            PgType::Regnamespace if bare == "pg_catalog" => Some(11),
            _ => None,
        };
        found.ok_or_else(|| undefined(ty, name))
    }
}

/// Returns the support functions that `pg_type` refers to, such as `int4in`. They have names but are not callable.
fn type_functions() -> impl Iterator<Item = FunctionName> {
    type_table::ROWS.iter().flat_map(|row| row.functions).filter(|function| function.0 != 0)
}

/// The settings of a new session, with the time zone UTC.
impl Default for Settings {
    fn default() -> Self {
        Self {
            time_zone: jiff::tz::TimeZone::UTC,
            time_zone_name: "UTC".to_owned(),
            date_style: DateStyle::default(),
            interval_style: IntervalStyle::default(),
            extra_float_digits: 1,
            bytea_escape: false,
            encoding: Encoding::UTF8,
            user: "rotabase".to_owned(),
            session_user: "rotabase".to_owned(),
            application_name: String::new(),
            database: "rotabase".to_owned(),
            search_path: vec!["public".to_owned()],
            backend_pid: 1,
            objects: Arc::new(BuiltInNames),
            all: Arc::default(),
            requested: Arc::default(),
            notifications: Arc::default(),
        }
    }
}
