//! Name lookup for the `reg*` types. It is a trait because the catalog, which has the names, is in another crate.

use std::any::Any;
use std::fmt::Debug;

use super::PgType;
use crate::error::{Result, SqlError, error};

/// Looks up objects by name and by OID for the `reg*` types.
pub trait ObjectNames: Any + Debug + Send + Sync {
    /// Returns the object's name, qualified and quoted as needed, or `None` if no object has this OID.
    fn name(&self, ty: PgType, oid: u32) -> Option<String>;

    /// Returns the OID of the named object. The caller has already handled `-` and numeric input.
    fn oid(&self, ty: PgType, name: &str) -> Result<u32>;
}

/// Returns the "does not exist" error for a name given as input to a `reg*` type.
pub fn undefined(ty: PgType, name: &str) -> SqlError {
    match ty {
        PgType::Regtype => error!(UNDEFINED_OBJECT, "type \"{name}\" does not exist"),
        PgType::Regclass => {
            error!(UNDEFINED_TABLE, "relation \"{name}\" does not exist")
        }
        PgType::Regproc | PgType::Regprocedure => {
            error!(UNDEFINED_FUNCTION, "function \"{name}\" does not exist")
        }
        PgType::Regoper | PgType::Regoperator => {
            error!(UNDEFINED_FUNCTION, "operator does not exist: {name}")
        }
        PgType::Regnamespace => {
            error!(INVALID_SCHEMA_NAME, "schema \"{name}\" does not exist")
        }
        PgType::Regrole => error!(UNDEFINED_OBJECT, "role \"{name}\" does not exist"),
        PgType::Regcollation => {
            error!(UNDEFINED_OBJECT, "collation \"{name}\" for encoding \"UTF8\" does not exist")
        }
        PgType::Regconfig => {
            error!(UNDEFINED_OBJECT, "text search configuration \"{name}\" does not exist")
        }
        _ => error!(UNDEFINED_OBJECT, "text search dictionary \"{name}\" does not exist"),
    }
}
