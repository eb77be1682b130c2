//! Parses EXPLAIN and its options.

use rotabase_executor::exec::explain::Format;
use rotabase_values::error::{Result, bail, error, invalid};
use sqlparser::tokenizer::Token;

use super::parse_statement;
use super::token_cursor::TokenCursor;
use crate::statement::{Node, Source};
use crate::utility::ExplainOptions;

/// Parses `EXPLAIN [(options)] statement`.
pub(crate) fn explain(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    cursor.expect("explain")?;
    let options = options(cursor)?;
    let start = cursor.byte();
    if matches!(cursor.word(), Some("create" | "refresh")) {
        return Err(cursor.unsupported("EXPLAIN of a DDL statement is not supported"));
    }
    if !cursor.starts_query_or_write() && !matches!(cursor.word(), Some("execute" | "declare")) {
        return Err(cursor.error());
    }
    let mut source = source.clone();
    source.range.start = start;
    let inner = cursor.over(cursor.rest());
    Ok(Node::Explain(options, Box::new(parse_statement(inner, &source)?)))
}

fn options(cursor: &mut TokenCursor<'_>) -> Result<ExplainOptions> {
    let mut options = ExplainOptions { costs: true, ..ExplainOptions::default() };
    let (mut timing, mut summary) = (None, None);
    let bracketed = cursor.peek() == Some(&Token::LParen)
        && !matches!(cursor.word_nth(1), Some("select" | "values" | "with" | "table") | None);
    if bracketed {
        cursor.advance();
        cursor.list(|cursor| option(cursor, &mut options, &mut timing, &mut summary))?;
        cursor.expect_token(&Token::RParen)?;
    } else {
        options.analyze = cursor.take("analyze") || cursor.take("analyse");
        options.verbose = cursor.take("verbose");
    }
    if options.wal && !options.analyze {
        return Err(invalid("EXPLAIN option WAL requires ANALYZE"));
    }
    if timing == Some(true) && !options.analyze {
        return Err(invalid("EXPLAIN option TIMING requires ANALYZE"));
    }
    options.timing = timing.unwrap_or(options.analyze);
    options.summary = summary.unwrap_or(options.analyze);
    Ok(options)
}

fn option(
    cursor: &mut TokenCursor<'_>,
    options: &mut ExplainOptions,
    timing: &mut Option<bool>,
    summary: &mut Option<bool>,
) -> Result<()> {
    let position = cursor.position();
    let name = cursor.expect_word()?;
    match name {
        "format" => options.format = format(cursor)?,
        "analyze" | "analyse" => options.analyze = boolean(cursor, "analyze")?,
        "verbose" => options.verbose = boolean(cursor, name)?,
        "costs" => options.costs = boolean(cursor, name)?,
        "settings" => options.settings = boolean(cursor, name)?,
        "buffers" => options.buffers = boolean(cursor, name)?,
        "wal" => options.wal = boolean(cursor, name)?,
        "timing" => *timing = Some(boolean(cursor, name)?),
        "summary" => *summary = Some(boolean(cursor, name)?),
        _ => {
            return Err(error!(SYNTAX_ERROR, "unrecognized EXPLAIN option \"{name}\"").at(position));
        }
    }
    Ok(())
}

fn format(cursor: &mut TokenCursor<'_>) -> Result<Format> {
    let position = cursor.position();
    let word = match cursor.word() {
        Some(_) => cursor.expect_word()?.to_owned(),
        None if matches!(cursor.peek(), Some(Token::Comma | Token::RParen)) => {
            bail!(SYNTAX_ERROR, "format requires a parameter");
        }
        None => cursor.string()?.to_ascii_lowercase(),
    };
    Ok(match word.as_str() {
        "text" => Format::Text,
        "xml" => Format::Xml,
        "json" => Format::Json,
        "yaml" => Format::Yaml,
        other => {
            let message = format!("unrecognized value for EXPLAIN option \"format\": \"{other}\"");
            return Err(invalid(message).at(position));
        }
    })
}

/// Consumes the word, string or number after the name of an option, and returns it in lower case.
pub(super) fn option_value(cursor: &mut TokenCursor<'_>) -> Option<String> {
    let value = match cursor.peek()? {
        Token::Word(word) => word.value.to_ascii_lowercase(),
        Token::SingleQuotedString(value) => value.to_ascii_lowercase(),
        Token::Number(digits, _) => digits.clone(),
        _ => return None,
    };
    cursor.advance();
    Some(value)
}

/// Parses the value of a boolean option. An omitted value means true.
pub(crate) fn boolean(cursor: &mut TokenCursor<'_>, option: &str) -> Result<bool> {
    match option_value(cursor).as_deref() {
        None | Some("true" | "on" | "1") => Ok(true),
        Some("false" | "off" | "0") => Ok(false),
        Some(_) => Err(error!(SYNTAX_ERROR, "{option} requires a Boolean value")),
    }
}
