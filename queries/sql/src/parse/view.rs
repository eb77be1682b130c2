//! Parses `CREATE VIEW` and `DROP VIEW`, and builds the error for PostgreSQL statements that Rotabase does not support.

use rotabase_executor::tables::Target;
use rotabase_values::error::{Result, SqlError};
use sqlparser::tokenizer::Token;

use super::parse_query;
use super::temporary_table::take_temporary;
use super::token_cursor::TokenCursor;
use crate::pgbench::pgbench_hint;
use crate::statement::{Node, Source, ViewNode};
use crate::topics;
use crate::utility::Utility;

/// Parses `CREATE [OR REPLACE] [TEMP] VIEW name [(columns)] AS query`.
pub(crate) fn create_view(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    let start = cursor.clone();
    cursor.expect("create")?;
    let replace = cursor.take_all(&["or", "replace"]);
    let temporary = take_temporary(cursor);
    if cursor.is_word("recursive") {
        return Err(cursor
            .unsupported("CREATE RECURSIVE VIEW is not supported")
            .with_hint("Use WITH RECURSIVE."));
    }
    if !cursor.take("view") {
        return Err(unsupported_statement(&start));
    }
    let name = cursor.object_name()?;
    let columns = cursor.column_list()?;
    if cursor.is_word("with") {
        return Err(cursor.unsupported("view options are not supported"));
    }
    cursor.expect("as")?;
    let text = source.text[cursor.byte()..source.range.end].to_owned();
    let query = parse_query(cursor)?;
    Ok(Node::CreateView(Box::new(ViewNode { name, columns, replace, temporary, query, text })))
}

/// Parses `DROP VIEW [IF EXISTS] names [CASCADE|RESTRICT]`.
pub(crate) fn drop_view(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    cursor.expect("drop")?;
    cursor.expect("view")?;
    let if_exists = cursor.take_all(&["if", "exists"]);
    let views = cursor.list(TokenCursor::qualified_name)?;
    let cascade = cursor.take_one_of(&["cascade", "restrict"]) == Some("cascade");
    cursor.expect_end()?;
    Ok(Utility::DropView { views, if_exists, cascade })
}

/// Returns the supported forms of a command, or the feature that replaces it.
fn alternative(command: &str) -> Option<&'static str> {
    match command {
        "alter database" => Some("Only the SET and RESET forms are supported."),
        "create view" => Some("Only CREATE [OR REPLACE] [TEMP] VIEW is supported."),
        "alter system" => Some(topics::SETTINGS),
        "create database" | "drop database" | "create schema" => Some(topics::DATABASES),
        "create index" | "reindex" | "cluster" => Some(topics::INDEXES),
        "import" | "load" => Some(topics::LOADING_HINT),
        "create publication" | "create subscription" => Some(topics::SUBSCRIPTIONS),
        "create materialized view" | "refresh" => {
            Some("Use CREATE VIEW. The built-in views of violations are always up to date.")
        }
        "create assertion" | "create rule" => Some(topics::OWN_RULES),
        "create trigger" => Some(
            "Write your rule as a view named house_rule_NAME, and follow it with \
             COPY (SUBSCRIBE TO rule_breaches) TO STDOUT.",
        ),
        "create function" | "create procedure" | "create extension" | "do" => Some(
            "All functions and procedures are built in. In psql, \\df lists Rotabase's own. \
             Store a query with CREATE VIEW.",
        ),
        "drop table" => Some(
            "Only temporary tables can be dropped. Empty another table with TRUNCATE or DELETE.",
        ),
        _ => None,
    }
}

/// Returns the error for a statement that no parser handles: "not supported" for a known PostgreSQL statement, and
/// otherwise a syntax error.
pub(crate) fn unsupported_statement(cursor: &TokenCursor<'_>) -> SqlError {
    let verb = cursor.word().unwrap_or_default();
    let noun = noun(cursor);
    let feature = match verb {
        "create" | "alter" | "drop" if !noun.is_empty() => format!("{verb} {noun}"),
        "comment" | "security" | "refresh" | "import" | "reassign" | "do" | "call" | "load"
        | "reindex" | "cluster" => verb.to_owned(),
        "merge" => {
            return cursor.unsupported("MERGE is not supported").with_hint(topics::UPSERTS);
        }
        "lock" => {
            return cursor.unsupported("LOCK TABLE is not supported").with_hint(
                "Lock the rows with SELECT … FOR UPDATE instead. \
                 A temporary table needs no lock.",
            );
        }
        "create" | "alter" | "drop" => {
            let mut noun = cursor.clone();
            noun.advance();
            return noun.error();
        }
        _ => return cursor.error(),
    };
    let error = cursor.unsupported(format!("{} is not supported", feature.to_ascii_uppercase()));
    let mut words = cursor.rest().iter().filter_map(|token| match &token.token {
        Token::Word(word) => Some(word.value.as_str()),
        _ => None,
    });
    if let Some(hint) = words.find_map(pgbench_hint) {
        return error.with_hint(hint);
    }
    if let Some(hint) = alternative(&feature) {
        return error.with_hint(hint);
    }
    if noun.is_empty() {
        return error;
    }
    if noun != "table" && noun != "index" {
        return error.with_hint("You can define only views, roles and temporary tables.");
    }
    if verb == "alter" && (0..cursor.rest().len()).any(|it| cursor.word_nth(it) == Some("check")) {
        return error.with_hint(topics::OWN_RULES);
    }
    let tables = Target::list(Target::ALL);
    if (verb, noun) == ("create", "table") {
        return error.with_hint(format!(
            "The tables are fixed: {tables}. Store reference data with CREATE VIEW name (columns) \
             AS VALUES, and stage a file in a temporary table with CREATE TEMP TABLE. Keep other \
             tables in PostgreSQL, which can read the schedule through postgres_fdw. For Alembic \
             and dbt's seeds, see docs/guide/clients.md."
        ));
    }
    error.with_hint(format!("The tables are fixed: {tables}. Define views with CREATE VIEW. Temporary tables cannot be altered or indexed."))
}

/// Returns the kind of object that a `CREATE`, `ALTER` or `DROP` names, or an empty string if it is unknown.
fn noun<'a>(cursor: &TokenCursor<'a>) -> &'a str {
    let mut ahead = 1;
    while matches!(
        cursor.word_nth(ahead),
        Some(
            "or" | "replace"
                | "temp"
                | "temporary"
                | "unlogged"
                | "global"
                | "local"
                | "unique"
                | "trusted"
        )
    ) {
        ahead += 1;
    }
    match (cursor.word_nth(ahead), cursor.word_nth(ahead + 1)) {
        (Some("materialized"), Some("view")) => "materialized view",
        (Some("foreign"), Some("table")) => "foreign table",
        (Some("user"), Some("mapping")) => "user mapping",
        (Some("event"), Some("trigger")) => "event trigger",
        (
            Some(
                noun @ ("table" | "index" | "schema" | "sequence" | "type" | "domain" | "function"
                | "procedure" | "trigger" | "extension" | "database" | "rule" | "policy"
                | "publication" | "subscription" | "server" | "aggregate" | "operator"
                | "collation" | "conversion" | "cast" | "language" | "statistics"
                | "tablespace" | "view" | "system" | "default" | "routine" | "transform"
                | "access" | "text" | "owned" | "assertion"),
            ),
            _,
        ) => noun,
        _ => "",
    }
}
