//! Parses `CREATE` and `DROP` of objects that users cannot create or drop, such as tables. It reads only enough for the
//! binder to check whether the object exists, so that `IF [NOT] EXISTS` works in scripts.

use rotabase_values::error::{Result, SqlState};
use sqlparser::tokenizer::Token;

use super::parse_type;
use super::token_cursor::TokenCursor;
use super::view::unsupported_statement;
use crate::statement::{
    ArgumentType, Definition, DefinitionNode, DroppedFunction, Node, ObjectClass, ObjectKind,
};

const fn kind(
    [create, drop]: [&'static str; 2],
    noun: &'static str,
    class: ObjectClass,
    missing: SqlState,
) -> ObjectKind {
    ObjectKind { create, drop, noun, class, missing }
}

/// The kinds of objects in PostgreSQL's `CREATE` and `DROP`. The first match wins, so an entry must precede any entry
/// whose keywords are a prefix of its own.
static KINDS: &[ObjectKind] = {
    use ObjectClass::{Extension, Function, Named, OfTable, Relation, Schema, Type};
    const TABLE: SqlState = SqlState::UNDEFINED_TABLE;
    const OBJECT: SqlState = SqlState::UNDEFINED_OBJECT;
    const FUNCTION: SqlState = SqlState::UNDEFINED_FUNCTION;
    &[
        kind(["CREATE TABLE", "DROP TABLE"], "table", Relation, TABLE),
        kind(["CREATE INDEX", "DROP INDEX"], "index", Relation, OBJECT),
        kind(["CREATE SEQUENCE", "DROP SEQUENCE"], "sequence", Relation, TABLE),
        kind(
            ["CREATE MATERIALIZED VIEW", "DROP MATERIALIZED VIEW"],
            "materialized view",
            Relation,
            TABLE,
        ),
        kind(["CREATE FOREIGN TABLE", "DROP FOREIGN TABLE"], "foreign table", Relation, OBJECT),
        kind(["CREATE SCHEMA", "DROP SCHEMA"], "schema", Schema, SqlState::INVALID_SCHEMA_NAME),
        kind(["CREATE EXTENSION", "DROP EXTENSION"], "extension", Extension, OBJECT),
        kind(["CREATE TYPE", "DROP TYPE"], "type", Type, OBJECT),
        kind(["CREATE DOMAIN", "DROP DOMAIN"], "type", Type, OBJECT),
        kind(["CREATE FUNCTION", "DROP FUNCTION"], "function", Function, FUNCTION),
        kind(["CREATE PROCEDURE", "DROP PROCEDURE"], "procedure", Function, FUNCTION),
        kind(["", "DROP ROUTINE"], "routine", Function, FUNCTION),
        kind(["CREATE TRIGGER", "DROP TRIGGER"], "trigger", OfTable, OBJECT),
        kind(["CREATE RULE", "DROP RULE"], "rule", OfTable, OBJECT),
        kind(["CREATE POLICY", "DROP POLICY"], "policy", OfTable, OBJECT),
        kind(["CREATE EVENT TRIGGER", "DROP EVENT TRIGGER"], "event trigger", Named, OBJECT),
        kind(["CREATE SERVER", "DROP SERVER"], "server", Named, OBJECT),
        kind(
            ["CREATE FOREIGN DATA WRAPPER", "DROP FOREIGN DATA WRAPPER"],
            "foreign-data wrapper",
            Named,
            OBJECT,
        ),
        kind(["CREATE PUBLICATION", "DROP PUBLICATION"], "publication", Named, OBJECT),
        kind(["CREATE SUBSCRIPTION", "DROP SUBSCRIPTION"], "subscription", Named, OBJECT),
        kind(["CREATE STATISTICS", "DROP STATISTICS"], "statistics object", Named, OBJECT),
    ]
};

fn take_kind(cursor: &mut TokenCursor<'_>) -> Option<&'static ObjectKind> {
    KINDS.iter().find(|kind| {
        let tag = kind.drop.to_ascii_lowercase();
        cursor.take_all(&tag.split(' ').skip(1).collect::<Vec<_>>())
    })
}

/// Parses `CREATE` or `DROP` of a kind in [`KINDS`]. Rejects other kinds without parsing further.
pub(crate) fn definition(cursor: &mut TokenCursor<'_>) -> Result<Node> {
    let refusal = unsupported_statement(cursor);
    let is_drop = cursor.is_word("drop");
    let verb = cursor.take_one_of(&["create", "drop"]);
    if verb == Some("create") {
        // Skip the modifiers `UNLOGGED` and `UNIQUE`. Do not skip `TEMPORARY`, because the name of a new temporary
        // table never refers to an existing table.
        cursor.take("unlogged");
        cursor.take("unique");
    }
    let Some(kind) = verb.and_then(|_| take_kind(cursor)) else { return Err(refusal) };
    let what = if is_drop { dropped(cursor, kind)? } else { created(cursor, kind)? };
    let Some((conditional, definition)) = what else { return Err(refusal) };
    Ok(Node::Definition(Box::new(DefinitionNode { kind, conditional, definition, refusal })))
}

/// Parses the object of a `CREATE`, and returns it with the `IF NOT EXISTS` flag. Returns `None` if the object has no
/// name or its kind has no existence check.
fn created(
    cursor: &mut TokenCursor<'_>,
    kind: &'static ObjectKind,
) -> Result<Option<(bool, Definition)>> {
    let is_index = kind.noun == "index";
    if is_index {
        cursor.take("concurrently");
        if cursor.is_word("on") {
            return Ok(None);
        }
    }
    let may_be_there =
        matches!(kind.class, ObjectClass::Relation | ObjectClass::Schema | ObjectClass::Extension);
    if !may_be_there && kind.class != ObjectClass::Type {
        return Ok(None);
    }
    let conditional = may_be_there && cursor.take_all(&["if", "not", "exists"]);
    if kind.class == ObjectClass::Schema && cursor.is_word("authorization") {
        return Ok(None);
    }
    let name = cursor.object_name()?;
    if cursor.is_word("not") {
        return Err(cursor.error());
    }
    let mut table = None;
    if is_index {
        cursor.expect("on")?;
        cursor.take("only");
        table = Some(cursor.object_name()?);
    }
    Ok(Some((conditional, Definition::Create { name, table })))
}

fn dropped(
    cursor: &mut TokenCursor<'_>,
    kind: &'static ObjectKind,
) -> Result<Option<(bool, Definition)>> {
    if kind.noun == "index" {
        cursor.take("concurrently");
    }
    let conditional = cursor.take_all(&["if", "exists"]);
    let definition = match kind.class {
        ObjectClass::Function => Definition::DropFunctions(cursor.list(function)?),
        ObjectClass::OfTable => {
            let name = cursor.name()?;
            cursor.expect("on")?;
            Definition::DropOfTable { name, table: cursor.object_name()? }
        }
        _ => {
            let names = cursor.list(TokenCursor::object_name)?;
            Definition::Drop { names, cascade: cursor.is_word("cascade") }
        }
    };
    cursor.take_one_of(&["cascade", "restrict"]);
    cursor.expect_end()?;
    Ok(Some((conditional, definition)))
}

fn function(cursor: &mut TokenCursor<'_>) -> Result<DroppedFunction> {
    let name = cursor.object_name()?;
    if !cursor.take_token(&Token::LParen) {
        return Ok(DroppedFunction { name, arguments: None });
    }
    let mut arguments = Vec::new();
    while !cursor.take_token(&Token::RParen) {
        if !arguments.is_empty() {
            cursor.expect_token(&Token::Comma)?;
        }
        arguments.push(argument(cursor)?);
    }
    Ok(DroppedFunction { name, arguments: Some(arguments.into_iter().flatten().collect()) })
}

/// Parses one argument of a function signature and returns its type. Returns `None` for an `OUT` argument.
fn argument(cursor: &mut TokenCursor<'_>) -> Result<Option<ArgumentType>> {
    let is_out = cursor.is_word("out");
    let tokens = cursor.list_item()?;
    // The type comes last, after an optional mode and an optional name.
    let types = (0..tokens.len().min(3)).map(|skipped| &tokens[skipped..]);
    let mut types = types.filter_map(|it| Some((it, parse_type(&cursor.over(it)).ok()?)));
    let (tokens, ty) = types.next().ok_or_else(|| cursor.error())?;
    let word = cursor.over(tokens).word();
    let named = !word.is_some_and(|word| TYPE_WORDS.contains(&word));
    Ok((!is_out).then_some(ArgumentType { ty, named }))
}

/// The type names that are keywords in PostgreSQL's grammar.
const TYPE_WORDS: [&str; 18] = [
    "bigint",
    "bit",
    "boolean",
    "char",
    "character",
    "dec",
    "decimal",
    "double",
    "float",
    "int",
    "integer",
    "interval",
    "numeric",
    "real",
    "smallint",
    "time",
    "timestamp",
    "varchar",
];
