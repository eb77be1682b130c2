//! Name lookup for the `reg*` types. It is a trait because the catalog, which has the names, is in another crate.

use std::any::Any;
use std::fmt::Debug;

use super::PgType;
use crate::error::{Result, SqlError, SqlState};

/// Looks up objects by name and by OID for the `reg*` types.
pub trait ObjectNames: Any + Debug + Send + Sync {
    /// Returns the object's name, qualified and quoted as needed, or `None` if no object has this OID.
    fn name(&self, ty: PgType, oid: u32) -> Option<String>;

    /// Returns the OID of the named object. The caller has already handled `-` and numeric input.
    fn oid(&self, ty: PgType, name: &str) -> Result<u32>;
}

/// Returns the "does not exist" error for a name given as input to a `reg*` type.
pub fn undefined(ty: PgType, name: &str) -> SqlError {
    let (state, message) = match ty {
        PgType::Regtype => (SqlState::UNDEFINED_OBJECT, format!("type \"{name}\" does not exist")),
        PgType::Regclass => {
            (SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
        }
        PgType::Regproc | PgType::Regprocedure => {
            (SqlState::UNDEFINED_FUNCTION, format!("function \"{name}\" does not exist"))
        }
        PgType::Regoper | PgType::Regoperator => {
            (SqlState::UNDEFINED_FUNCTION, format!("operator does not exist: {name}"))
        }
        PgType::Regnamespace => {
            (SqlState::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
        }
        PgType::Regrole => (SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist")),
        PgType::Regcollation => (
            SqlState::UNDEFINED_OBJECT,
            format!("collation \"{name}\" for encoding \"UTF8\" does not exist"),
        ),
        PgType::Regconfig => (
            SqlState::UNDEFINED_OBJECT,
            format!("text search configuration \"{name}\" does not exist"),
        ),
        _ => (
            SqlState::UNDEFINED_OBJECT,
            format!("text search dictionary \"{name}\" does not exist"),
        ),
    };
    SqlError::new(state, message)
}
