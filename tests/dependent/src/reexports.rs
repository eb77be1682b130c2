//! Names the promised items that the library re-exports from outside the workspace, which `.ci/api` cannot compare.

#![expect(unused_imports, reason = "the imports only have to resolve")]

use rotabase_database::Uuid as _;
use rotabase_database::types::{FromSql, FromSqlOwned, IsNull, Json, JsonValue, ToSql, Type, Uuid};
