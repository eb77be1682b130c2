//! Parses `COPY`, with both the parenthesised and the legacy option syntax, and `SUBSCRIBE`.

use rotabase_values::Encoding;
use rotabase_values::error::{Result, SqlError, SqlState, bail, error, invalid};
use sqlparser::ast::Expr;
use sqlparser::tokenizer::Token;

use super::explain::boolean;
use super::keyword::word_of;
use super::token_cursor::TokenCursor;
use super::{parse_expressions, parse_statement};
use crate::copy_options::{
    ConflictAnswers, CopyConflict, CopyFormat, CopyHeader, CopyOptions, MessageCopy,
    ScheduleExport, ScheduleLoad, SsimLoad,
};
use crate::statement::{CopyNode, CopySubject, ForceColumns, Node, Source, SubscribeNode};

/// The options as parsed, before defaults and validation.
#[derive(Debug, Default)]
struct RawOptions {
    format: Option<CopyFormat>,
    delimiter: Option<String>,
    null: Option<String>,
    header: Option<CopyHeader>,
    quote: Option<String>,
    escape: Option<String>,
    encoding: Option<String>,
    on_conflict: Option<CopyConflict>,
    freeze: Option<bool>,
    force: [ForceColumns; 3],
    horizon: Option<String>,
    overwrite: Option<bool>,
    replace: Option<bool>,
    partial: Option<bool>,
    strict: Option<bool>,
    answers: ConflictAnswers,
    messages: MessageCopy,
    export: ScheduleExport,
    /// Whether the subject is named `schedule`, which has more formats and options.
    is_schedule: bool,
    schedule: ScheduleLoad,
}

const FORCE_QUOTE: usize = 0;
const FORCE_NOT_NULL: usize = 1;
const FORCE_NULL: usize = 2;

/// Parses `COPY table [(columns)] FROM STDIN` or `COPY table|(query)|(SUBSCRIBE ..) TO STDOUT`.
pub(crate) fn copy(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    cursor.expect("copy")?;
    let mut raw = RawOptions::default();
    if cursor.is_word("binary") && !matches!(cursor.word_nth(1), Some("from" | "to")) {
        cursor.advance();
        raw.format = Some(CopyFormat::Binary);
    }
    let subject = subject(cursor, source)?;
    raw.is_schedule = matches!(&subject, CopySubject::Table { name, .. } if name.0.len() == 1 && name.0[0].as_ident().is_some_and(|it| it.value == "schedule"));
    let from = cursor.take_one_of(&["from", "to"]).ok_or_else(|| cursor.error())? == "from";
    if from && matches!(subject, CopySubject::Node(_)) {
        return Err(cursor.error());
    }
    endpoint(cursor, from)?;
    if cursor.take("using") || cursor.is_word("delimiters") {
        cursor.expect("delimiters")?;
        raw.delimiter = Some(cursor.string()?);
    }
    cursor.take("with");
    if cursor.take_token(&Token::LParen) {
        cursor.list(|cursor| option(cursor, &mut raw))?;
        cursor.expect_token(&Token::RParen)?;
    } else {
        while !cursor.at_end() && !cursor.is_word("where") {
            old_option(cursor, &mut raw)?;
        }
    }
    let predicate = where_clause(cursor)?;
    let (mut schedule, has_delimiter) =
        (std::mem::take(&mut raw.schedule), raw.delimiter.is_some());
    let ignored = [
        (raw.header == Some(CopyHeader::None)).then_some("HEADER false"),
        raw.null.as_ref().is_some_and(|it| !it.is_empty()).then_some("NULL"),
    ];
    let ignored_by_schedule = ignored.into_iter().flatten().collect();
    let (options, force) = check(raw, from)?;
    schedule.delimiter = has_delimiter.then_some(options.delimiter);
    Ok(Node::Copy(Box::new(CopyNode {
        subject,
        from,
        options,
        schedule,
        ignored_by_schedule,
        force,
        predicate,
    })))
}

/// Parses the table and column list, or the parenthesised statement, of a `COPY`.
fn subject(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<CopySubject> {
    if !cursor.take_token(&Token::LParen) {
        let name = cursor.object_name()?;
        return Ok(CopySubject::Table { name, columns: cursor.column_list()? });
    }
    let tokens = cursor.rest();
    cursor.list(TokenCursor::list_item)?;
    let inner = &tokens[..tokens.len() - cursor.rest().len()];
    cursor.advance();
    let mut inner_cursor = cursor.over(inner);
    if inner_cursor.is_word("subscribe") {
        let node = subscribe(&mut inner_cursor)?;
        return Ok(CopySubject::Node(Box::new(Node::Subscribe(Box::new(node)))));
    }
    if !inner_cursor.starts_query_or_write() {
        return Err(cursor.over(tokens).error());
    }
    Ok(CopySubject::Node(Box::new(parse_statement(inner_cursor, source)?)))
}

/// Parses the end of a statement, which may be a `WHERE` clause.
fn where_clause(cursor: &mut TokenCursor<'_>) -> Result<Option<Expr>> {
    if !cursor.take("where") {
        return cursor.expect_end().map(|()| None);
    }
    let mut expressions = parse_expressions(cursor)?;
    if expressions.len() == 1 { Ok(expressions.pop()) } else { Err(cursor.error()) }
}

/// Parses `STDIN` or `STDOUT`. Both mean the client connection, regardless of the direction. Server-side files and
/// programs are rejected.
fn endpoint(cursor: &mut TokenCursor<'_>, from: bool) -> Result<()> {
    if cursor.take_one_of(&["stdin", "stdout"]).is_some() {
        return Ok(());
    }
    let program = cursor.take("program");
    cursor.string()?;

    let (direction, stream) = if from { ("from", "FROM STDIN") } else { ("to", "TO STDOUT") };
    let object = if program { "a program" } else { "a file" };
    let message = format!("COPY {direction} {object} on the server is not allowed for any role");
    let hint = format!("Use psql's \\copy for {object} on the client, or COPY ... {stream}.");
    Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message).with_hint(hint))
}

/// Parses one option of the parenthesised list.
fn option(cursor: &mut TokenCursor<'_>, raw: &mut RawOptions) -> Result<()> {
    let position = cursor.position();
    let name = cursor.expect_word()?;
    let again = match name {
        "format" => format(cursor, raw)?,
        "delimiter" => raw.delimiter.replace(text(cursor, name)?).is_some(),
        "null" => raw.null.replace(text(cursor, name)?).is_some(),
        "quote" => raw.quote.replace(text(cursor, name)?).is_some(),
        "escape" => raw.escape.replace(text(cursor, name)?).is_some(),
        "encoding" => raw.encoding.replace(text(cursor, name)?).is_some(),
        "freeze" => raw.freeze.replace(boolean(cursor, name)?).is_some(),
        "on_conflict" => raw.on_conflict.replace(on_conflict(cursor)?).is_some(),
        "header" => raw.header.replace(header(cursor)?).is_some(),
        "force_quote" => force(cursor, raw, FORCE_QUOTE, name)?,
        "force_not_null" => force(cursor, raw, FORCE_NOT_NULL, name)?,
        "force_null" => force(cursor, raw, FORCE_NULL, name)?,
        "horizon" => raw.horizon.replace(text(cursor, name)?).is_some(),
        "sent_on" => raw.messages.sent_on.replace(text(cursor, name)?).is_some(),
        "since" => raw.messages.since.replace(text(cursor, name)?).is_some(),
        "until" => raw.messages.until.replace(text(cursor, name)?).is_some(),
        "asm_until" => raw.messages.asm_until.replace(text(cursor, name)?).is_some(),
        "on_error" => raw
            .messages
            .skips_errors
            .replace(!is_first(cursor, name, ["stop", "ignore"])?)
            .is_some(),
        "time_mode" => {
            raw.messages.utc.replace(is_first(cursor, name, ["utc", "local"])?).is_some()
        }
        "configurations" => raw.export.configurations.replace(text(cursor, name)?).is_some(),
        "terminals" => raw.export.terminals.replace(text(cursor, name)?).is_some(),
        "status" => {
            let is_confirmed = is_first(cursor, name, ["confirmed", "planned"])?;
            raw.export.is_confirmed.replace(is_confirmed).is_some()
        }
        "e_ticketing" => raw.export.e_ticketing.replace(boolean(cursor, name)?).is_some(),
        "overwrite" => raw.overwrite.replace(boolean(cursor, name)?).is_some(),
        "replace" => raw.replace.replace(boolean(cursor, name)?).is_some(),
        "strict" => raw.strict.replace(boolean(cursor, name)?).is_some(),
        "partial" => raw.partial.replace(is_partial(cursor)?).is_some(),
        "accept" => raw.answers.accept.replace(text(cursor, name)?).is_some(),
        "keep" => raw.answers.keep.replace(text(cursor, name)?).is_some(),
        "complete" if !raw.is_schedule => {
            return Err(invalid("COPY COMPLETE applies only to the sheets of COPY schedule")
                .with_hint("For an SSIM file, use REPLACE.")
                .at(position));
        }
        _ if raw.is_schedule => sheet_option(cursor, &mut raw.schedule, name, position)?,
        _ => return Err(unrecognised(name, position)),
    };
    if again { Err(redundant(position)) } else { Ok(()) }
}

/// Parses an option that only `COPY schedule` has, and returns whether the statement has it already.
fn sheet_option(
    cursor: &mut TokenCursor<'_>,
    load: &mut ScheduleLoad,
    name: &str,
    position: Option<usize>,
) -> Result<bool> {
    Ok(match name {
        "date_order" => load.date_order.replace(text(cursor, name)?).is_some(),
        "carrier" => load.carrier.replace(text(cursor, name)?).is_some(),
        "date" | "period" => load.days.replace(text(cursor, name)?).is_some(),
        "layout" => load.layout.replace(text(cursor, name)?).is_some(),
        "complete" => load.complete.replace(period(cursor)?).is_some(),
        "cancel_limit" => load.cancel_limit.replace(cancel_limit(cursor)?).is_some(),
        "baseline" => load.baseline.replace(period(cursor).unwrap_or_default()).is_some(),
        _ => return Err(unrecognised(name, position)),
    })
}

fn unrecognised(option: &str, position: Option<usize>) -> SqlError {
    error!(SYNTAX_ERROR, "option \"{option}\" not recognized").at(position)
}

fn redundant(position: Option<usize>) -> SqlError {
    error!(SYNTAX_ERROR, "conflicting or redundant options").at(position)
}

fn text(cursor: &mut TokenCursor<'_>, option: &str) -> Result<String> {
    if let Ok(string) = cursor.string() {
        return Ok(string);
    }
    match cursor.peek() {
        Some(Token::Word(word)) => {
            cursor.advance();
            Ok(word.value.clone())
        }
        Some(Token::Number(digits, _)) => {
            cursor.advance();
            Ok(digits.clone())
        }
        Some(Token::Comma | Token::RParen) => {
            Err(error!(SYNTAX_ERROR, "{option} requires a parameter"))
        }
        _ => Err(cursor.error()),
    }
}

/// Parses the value of `FORMAT`, and returns whether the statement has one already.
fn format(cursor: &mut TokenCursor<'_>, raw: &mut RawOptions) -> Result<bool> {
    let position = cursor.position();
    let name = text(cursor, "format")?;
    let format = match name.as_str() {
        "text" => CopyFormat::Text,
        "xlsx" | "xls" | "ods" | "ssim" | "messages" if raw.is_schedule => CopyFormat::Text,
        "csv" => CopyFormat::Csv,
        "binary" => CopyFormat::Binary,
        _ => {
            return Err(error!(INVALID_PARAMETER_VALUE, "COPY format \"{name}\" not recognized")
                .with_hint(
                    "Tables have the formats text, csv and binary. COPY schedule FROM reads csv, \
                     xlsx, ssim and messages, and COPY ssim TO writes SSIM.",
                )
                .at(position));
        }
    };
    raw.schedule.format = Some(name);
    Ok(raw.format.replace(format).is_some())
}

fn period(cursor: &mut TokenCursor<'_>) -> Result<String> {
    text(cursor, "complete")
        .map_err(|error| error.with_hint("Specify the period, as in '2027-03-28/2027-10-30'."))
}

fn is_partial(cursor: &mut TokenCursor<'_>) -> Result<bool> {
    boolean(cursor, "partial").map_err(|error| {
        error.with_hint(
            "PARTIAL takes no period, because it cancels no leg. Specify it without a value.",
        )
    })
}

fn cancel_limit(cursor: &mut TokenCursor<'_>) -> Result<u64> {
    let position = cursor.position();
    let is_negative = cursor.take_token(&Token::Minus);
    let limit = text(cursor, "cancel_limit")?.parse().ok().filter(|_| !is_negative);
    limit.ok_or_else(|| invalid("COPY CANCEL_LIMIT must be a non-negative integer").at(position))
}

fn on_conflict(cursor: &mut TokenCursor<'_>) -> Result<CopyConflict> {
    let updates = is_first(cursor, "on_conflict", ["update", "ignore"])?;
    Ok(if updates { CopyConflict::Update } else { CopyConflict::Ignore })
}

/// Parses the value of an option that has two, and returns whether it is the first.
fn is_first(
    cursor: &mut TokenCursor<'_>,
    option: &str,
    [first, second]: [&str; 2],
) -> Result<bool> {
    let position = cursor.position();
    let value = text(cursor, option)?;
    if ![first, second].iter().any(|it| it.eq_ignore_ascii_case(&value)) {
        return Err(invalid(format!(
            "COPY {} \"{value}\" not recognized",
            option.to_ascii_uppercase()
        ))
        .with_hint(format!("Valid values are {first} and {second}."))
        .at(position));
    }
    Ok(value.eq_ignore_ascii_case(first))
}

fn header(cursor: &mut TokenCursor<'_>) -> Result<CopyHeader> {
    match super::explain::option_value(cursor).as_deref() {
        Some("match") => Ok(CopyHeader::Match),
        None | Some("true" | "on" | "1") => Ok(CopyHeader::Present),
        Some("false" | "off" | "0") => Ok(CopyHeader::None),
        Some(_) => Err(error!(SYNTAX_ERROR, "header requires a Boolean value or \"match\"")),
    }
}

fn force(
    cursor: &mut TokenCursor<'_>,
    raw: &mut RawOptions,
    which: usize,
    name: &str,
) -> Result<bool> {
    let position = cursor.position();
    let again = !matches!(raw.force[which], ForceColumns::None);
    raw.force[which] = if which == FORCE_QUOTE && cursor.take_token(&Token::Mul) {
        ForceColumns::All
    } else if cursor.peek() == Some(&Token::LParen) {
        ForceColumns::Named(cursor.column_list()?)
    } else {
        let message = format!("argument to option \"{name}\" must be a list of column names");
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).at(position));
    };
    Ok(again)
}

/// Parses one option in the legacy syntax from before PostgreSQL 9.0.
fn old_option(cursor: &mut TokenCursor<'_>, raw: &mut RawOptions) -> Result<()> {
    let position = cursor.position();
    let name = cursor.expect_word()?;
    let string = |cursor: &mut TokenCursor<'_>| {
        cursor.take("as");
        cursor.string()
    };
    let again = match name {
        "binary" => raw.format.replace(CopyFormat::Binary).is_some(),
        "csv" => raw.format.replace(CopyFormat::Csv).is_some(),
        "freeze" => raw.freeze.replace(true).is_some(),
        "header" => raw.header.replace(CopyHeader::Present).is_some(),
        "delimiter" => raw.delimiter.replace(string(cursor)?).is_some(),
        "null" => raw.null.replace(string(cursor)?).is_some(),
        "quote" => raw.quote.replace(string(cursor)?).is_some(),
        "escape" => raw.escape.replace(string(cursor)?).is_some(),
        "encoding" => raw.encoding.replace(cursor.string()?).is_some(),
        "force" => {
            let which = if cursor.take("quote") {
                FORCE_QUOTE
            } else if cursor.take_all(&["not", "null"]) {
                FORCE_NOT_NULL
            } else {
                cursor.expect("null")?;
                FORCE_NULL
            };
            let again = !matches!(raw.force[which], ForceColumns::None);
            raw.force[which] = if which == FORCE_QUOTE && cursor.take_token(&Token::Mul) {
                ForceColumns::All
            } else {
                ForceColumns::Named(cursor.list(TokenCursor::ident)?)
            };
            again
        }
        _ => {
            return Err(error!(SYNTAX_ERROR, "syntax error at or near \"{name}\"").at(position));
        }
    };
    if again { Err(redundant(position)) } else { Ok(()) }
}

/// Resolves an encoding name, in any spelling that PostgreSQL accepts.
fn encoding(name: Option<&str>) -> Result<Option<Encoding>> {
    let Some(name) = name else { return Ok(None) };
    let encoding = Encoding::find(name).ok_or_else(|| {
        invalid("argument to option \"encoding\" must be a valid encoding name")
            .with_hint("Encodings have names such as UTF8, LATIN1 and WIN1252.")
    })?;
    encoding.check_convertible().map(|()| Some(encoding))
}

/// Applies defaults and validates the combination of options. The checks run in PostgreSQL's order, so that the same
/// error is reported.
fn check(raw: RawOptions, from: bool) -> Result<(CopyOptions, [ForceColumns; 3])> {
    let format = raw.format.unwrap_or_default();
    let (binary, csv) = (format == CopyFormat::Binary, format == CopyFormat::Csv);
    if raw.freeze == Some(true) {
        return Err(SqlError::unsupported("COPY FREEZE is not supported"));
    }
    let encoding = encoding(raw.encoding.as_deref())?;
    if binary && raw.delimiter.is_some() {
        bail!(SYNTAX_ERROR, "cannot specify DELIMITER in BINARY mode");
    }
    if binary && raw.null.is_some() {
        bail!(SYNTAX_ERROR, "cannot specify NULL in BINARY mode");
    }
    let null = raw.null.unwrap_or_else(|| if csv { String::new() } else { "\\N".to_owned() });
    let delimiter = match raw.delimiter {
        None if csv => b',',
        None => b'\t',
        Some(text) => one_byte(&text, "delimiter")?,
    };
    check_delimiter(delimiter, &null, csv)?;
    let header = raw.header.unwrap_or_default();
    if binary && header != CopyHeader::None {
        return Err(SqlError::unsupported("cannot specify HEADER in BINARY mode"));
    }
    if header == CopyHeader::Match && !from {
        return Err(SqlError::unsupported("cannot use \"match\" with HEADER in COPY TO"));
    }
    let on_conflict = raw.on_conflict.unwrap_or_default();
    if on_conflict != CopyConflict::Refuse && !from {
        return Err(SqlError::unsupported("COPY ON_CONFLICT cannot be used with COPY TO"));
    }
    let (quote, escape) = quoting(raw.quote.as_deref(), raw.escape.as_deref(), csv, delimiter)?;
    check_force(&raw.force, csv, from)?;
    if null.as_bytes().contains(&delimiter) {
        bail!(FEATURE_NOT_SUPPORTED, "COPY delimiter must not appear in the NULL specification");
    }
    if csv && null.as_bytes().contains(&quote) {
        return Err(SqlError::unsupported(
            "CSV quote character must not appear in the NULL specification",
        ));
    }
    let options = CopyOptions {
        format,
        delimiter,
        null,
        header,
        quote,
        escape,
        encoding,
        ssim: SsimLoad {
            horizon: raw.horizon,
            overwrite: raw.overwrite.unwrap_or_default(),
            replace: raw.replace.unwrap_or_default(),
            partial: raw.partial.unwrap_or_default(),
            strict: raw.strict.unwrap_or_default(),
        },
        answers: raw.answers,
        messages: raw.messages,
        export: raw.export,
        on_conflict,
        ..CopyOptions::default()
    };
    Ok((options, raw.force))
}

fn check_delimiter(delimiter: u8, null: &str, csv: bool) -> Result<()> {
    if matches!(delimiter, b'\r' | b'\n') {
        return Err(invalid("COPY delimiter cannot be newline or carriage return"));
    }
    if null.contains(['\r', '\n']) {
        return Err(invalid("COPY null representation cannot use newline or carriage return"));
    }
    let reserved = matches!(delimiter, b'\\' | b'.')
        || delimiter.is_ascii_lowercase()
        || delimiter.is_ascii_digit();
    if !csv && reserved {
        return Err(invalid(format!("COPY delimiter cannot be \"{}\"", char::from(delimiter))));
    }
    Ok(())
}

fn quoting(
    quote: Option<&str>,
    escape: Option<&str>,
    csv: bool,
    delimiter: u8,
) -> Result<(u8, u8)> {
    if !csv && quote.is_some() {
        return Err(SqlError::unsupported("COPY quote available only in CSV mode"));
    }
    let quote = quote.map_or(Ok(b'"'), |text| one_byte(text, "quote"))?;
    if csv && quote == delimiter {
        return Err(invalid("COPY delimiter and quote must be different"));
    }
    if !csv && escape.is_some() {
        return Err(SqlError::unsupported("COPY escape available only in CSV mode"));
    }
    let escape = escape.map_or(Ok(quote), |text| one_byte(text, "escape"))?;
    Ok((quote, escape))
}

fn one_byte(text: &str, option: &str) -> Result<u8> {
    match text.as_bytes() {
        [byte] => Ok(*byte),
        _ => bail!(FEATURE_NOT_SUPPORTED, "COPY {option} must be a single one-byte character"),
    }
}

fn check_force(force: &[ForceColumns; 3], csv: bool, from: bool) -> Result<()> {
    let names = ["force quote", "force not null", "force null"];
    for (which, name) in names.into_iter().enumerate() {
        if matches!(force[which], ForceColumns::None) {
            continue;
        }
        if !csv {
            return Err(SqlError::unsupported(format!("COPY {name} available only in CSV mode")));
        }
        let wanted_from = which != FORCE_QUOTE;
        if from != wanted_from {
            let way = if wanted_from { "COPY FROM" } else { "COPY TO" };
            return Err(SqlError::unsupported(format!("COPY {name} only available using {way}")));
        }
    }
    Ok(())
}

/// Parses `SUBSCRIBE TO relation [AFTER 'position' | WITH SNAPSHOT] [WHERE condition]`.
pub(crate) fn subscribe(cursor: &mut TokenCursor<'_>) -> Result<SubscribeNode> {
    cursor.expect("subscribe")?;
    cursor.take("to");
    let hint = "Use COPY (SUBSCRIBE TO leg_changes) TO STDOUT to receive the changes of legs, or \
                subscribe to events.";
    let relation = cursor.object_name().map_err(|error| error.with_hint(hint))?;
    let after = if cursor.take("after") { Some(cursor.string()?) } else { None };
    let since = if after.is_none() && cursor.take("since") { Some(cursor.string()?) } else { None };
    let with_snapshot =
        after.is_none() && since.is_none() && cursor.take_all(&["with", "snapshot"]);
    let until_current = cursor.take_all(&["until", "current"]);

    let condition = cursor
        .rest()
        .iter()
        .skip(1)
        .map(|it| word_of(it).unwrap_or_else(|| cursor.positions().slice(it.span)).to_owned());
    let condition_tokens = condition.collect();
    let predicate = where_clause(cursor)?;
    Ok(SubscribeNode {
        relation,
        after,
        since,
        with_snapshot,
        until_current,
        predicate,
        condition_tokens,
    })
}
