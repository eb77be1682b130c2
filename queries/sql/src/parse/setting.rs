//! Parses statements for settings (`SET`, `RESET`, `SHOW`, `DISCARD`), notifications (`LISTEN`, `NOTIFY`, `UNLISTEN`)
//! and maintenance (`CHECKPOINT`, `VACUUM`, `ANALYZE`).

use rotabase_values::datetime::{IntervalStyle, interval};
use rotabase_values::error::Result;
use rotabase_values::typmod::IntervalFields;
use sqlparser::tokenizer::Token;

use super::token_cursor::TokenCursor;
use super::transaction::modes;
use crate::utility::{DefaultsChange, Discard, Set, Utility};

/// Parses `SET`, `RESET`, `SHOW` or `DISCARD`.
pub(crate) fn setting(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    let verb = cursor.expect_word()?;
    let utility = match verb {
        "set" => set(cursor)?,
        "reset" => setting_name(cursor)?.map_or(Utility::ResetAll, Utility::Reset),
        "show" => setting_name(cursor)?.map_or(Utility::ShowAll, Utility::Show),
        _ => Utility::Discard(discard(cursor)?),
    };
    cursor.expect_end()?;
    Ok(utility)
}

fn discard(cursor: &mut TokenCursor<'_>) -> Result<Discard> {
    let what = cursor.take_one_of(&["all", "plans", "sequences", "temp", "temporary"]);
    Ok(match what {
        Some("all") => Discard::All,
        Some("plans") => Discard::Plans,
        Some("sequences") => Discard::Sequences,
        Some(_) => Discard::Temp,
        None => return Err(cursor.error()),
    })
}

/// Parses the setting name after `RESET` or `SHOW`. Returns `None` for `ALL`.
pub(super) fn setting_name(cursor: &mut TokenCursor<'_>) -> Result<Option<String>> {
    if cursor.take("all") {
        return Ok(None);
    }
    let special = if cursor.take_all(&["time", "zone"]) {
        "timezone"
    } else if cursor.take_all(&["transaction", "isolation", "level"]) {
        "transaction_isolation"
    } else if cursor.take_all(&["session", "authorization"]) {
        "session_authorization"
    } else {
        return dotted_name(cursor).map(Some);
    };
    Ok(Some(special.to_owned()))
}

/// Parses a setting name, which may contain dots, and converts it to lower case.
fn dotted_name(cursor: &mut TokenCursor<'_>) -> Result<String> {
    let mut name = cursor.name()?;
    while cursor.take_token(&Token::Period) {
        name.push('.');
        name.push_str(&cursor.name()?);
    }
    name.make_ascii_lowercase();
    Ok(name)
}

fn set(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    if cursor.take("constraints") {
        let all = cursor.take("all");
        if !all {
            cursor.list(TokenCursor::qualified_name)?;
        }
        let mode = cursor.take_one_of(&["deferred", "immediate"]).ok_or_else(|| cursor.error())?;
        return Ok(Utility::SetConstraints { all, deferred: mode == "deferred" });
    }
    if cursor.take("transaction") {
        if cursor.is_word("snapshot") {
            return Err(cursor.unsupported("SET TRANSACTION SNAPSHOT is not supported"));
        }
        return Ok(Utility::SetTransaction(some_modes(cursor)?));
    }
    if cursor.take_all(&["session", "characteristics", "as", "transaction"]) {
        return Ok(Utility::SetSessionCharacteristics(some_modes(cursor)?));
    }
    let local = cursor.take("local");
    if !local && cursor.is_word("session") && cursor.word_nth(1) != Some("authorization") {
        // `SESSION` here is the scope keyword, because no setting is named `session`.
        cursor.advance();
    }
    let (name, values) = set_value(cursor)?;
    Ok(Utility::Set(Set { name, values, local }))
}

fn some_modes(cursor: &mut TokenCursor<'_>) -> Result<crate::utility::TransactionModes> {
    if cursor.at_end() {
        return Err(cursor.error());
    }
    modes(cursor)
}

/// Parses the setting name and values of a `SET`. The values are `None` for `DEFAULT`.
fn set_value(cursor: &mut TokenCursor<'_>) -> Result<(String, Option<Vec<String>>)> {
    if cursor.take_all(&["time", "zone"]) {
        return Ok(("timezone".to_owned(), time_zone(cursor)?));
    }
    if cursor.take("names") {
        let value = if cursor.at_end() || cursor.take("default") {
            None
        } else {
            Some(vec![word_or_string(cursor)?])
        };
        return Ok(("client_encoding".to_owned(), value));
    }
    if cursor.take("schema") {
        return Ok(("search_path".to_owned(), Some(vec![cursor.string()?])));
    }
    if cursor.take_all(&["session", "authorization"]) {
        let value = if cursor.take("default") { None } else { Some(vec![word_or_string(cursor)?]) };
        return Ok(("session_authorization".to_owned(), value));
    }
    if cursor.is_word("role")
        && !matches!(cursor.peek_nth(1), Some(Token::Eq))
        && cursor.word_nth(1) != Some("to")
    {
        cursor.advance();
        return Ok(("role".to_owned(), Some(vec![word_or_string(cursor)?])));
    }
    if cursor.is_word("xml") {
        return Err(cursor.unsupported("SET XML OPTION is not supported"));
    }
    let name = dotted_name(cursor)?;
    if cursor.take_all(&["from", "current"]) {
        return Err(cursor.unsupported("SET .. FROM CURRENT is not supported"));
    }
    if !cursor.take("to") && !cursor.take_token(&Token::Eq) {
        return Err(cursor.error());
    }
    if cursor.take("default") {
        return Ok((name, None));
    }
    Ok((name, Some(cursor.list(value)?)))
}

/// Parses the part after `SET` in `ALTER ROLE .. SET` or `ALTER DATABASE .. SET`.
pub(super) fn default_value(cursor: &mut TokenCursor<'_>) -> Result<DefaultsChange> {
    let mut ahead = cursor.clone();
    if let Ok(name) = dotted_name(&mut ahead)
        && ahead.take_all(&["from", "current"])
    {
        *cursor = ahead;
        return Ok(DefaultsChange::FromCurrent(name));
    }
    let (name, values) = set_value(cursor)?;
    Ok(match values {
        Some(values) => DefaultsChange::Set(name, values),
        None => DefaultsChange::Reset(name),
    })
}

fn time_zone(cursor: &mut TokenCursor<'_>) -> Result<Option<Vec<String>>> {
    if cursor.take("local") || cursor.take("default") {
        return Ok(None);
    }
    if !cursor.take("interval") {
        return Ok(Some(vec![value(cursor)?]));
    }
    let mut text = cursor.string()?;
    if cursor.take("hour") {
        let last = cursor.take_all(&["to", "minute"]).then_some("minute");
        let fields = IntervalFields::from_names("hour", last).ok_or_else(|| cursor.error())?;
        // The session rejects a text that is no interval, or that has days or months.
        if let Ok(offset) = interval::read(&text, fields, IntervalStyle::default())
            && (offset.months, offset.days) == (0, 0)
        {
            let minutes = offset.microseconds / 60_000_000;
            text = format!("{} minutes", if last.is_some() { minutes } else { minutes / 60 * 60 });
        }
    }
    // Keep the value as `INTERVAL '..'` text, as PostgreSQL does.
    Ok(Some(vec![format!("INTERVAL '{text}'")]))
}

fn word_or_string(cursor: &mut TokenCursor<'_>) -> Result<String> {
    cursor.string().or_else(|_| cursor.name())
}

/// Parses one setting value: a string, a number or a word.
fn value(cursor: &mut TokenCursor<'_>) -> Result<String> {
    if let Ok(string) = cursor.string() {
        return Ok(string);
    }
    let sign = if cursor.take_token(&Token::Minus) {
        "-"
    } else {
        cursor.take_token(&Token::Plus);
        ""
    };
    if let Some(Token::Number(digits, _)) = cursor.peek() {
        cursor.advance();
        // A leading zero denotes an octal number in a setting's text, but not in an SQL integer.
        let number = format!("{sign}{digits}");
        return Ok(number.parse::<i32>().map_or(number, |integer| integer.to_string()));
    }
    match cursor.word() {
        Some("on" | "true" | "false") => cursor.expect_word().map(str::to_owned),
        _ => cursor.name(),
    }
}

/// Parses `LISTEN`, `UNLISTEN` or `NOTIFY`.
pub(crate) fn notification(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    let verb = cursor.expect_word()?;
    let utility = match verb {
        "listen" => Utility::Listen(cursor.name()?),
        "unlisten" if cursor.take_token(&Token::Mul) => Utility::Unlisten(None),
        "unlisten" => Utility::Unlisten(Some(cursor.name()?)),
        _ => {
            let channel = cursor.name()?;
            let payload =
                if cursor.take_token(&Token::Comma) { cursor.string()? } else { String::new() };
            Utility::Notify { channel, payload }
        }
    };
    cursor.expect_end()?;
    Ok(utility)
}

/// Parses `CHECKPOINT`, `VACUUM` or `ANALYZE`. All are no-ops, regardless of their options.
pub(crate) fn maintenance(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    let verb = cursor.expect_word()?;
    if verb == "checkpoint" {
        cursor.expect_end()?;
        return Ok(Utility::Nothing("CHECKPOINT"));
    }
    let tag = if verb == "vacuum" { "VACUUM" } else { "ANALYZE" };
    if cursor.take_token(&Token::LParen) {
        while !cursor.take_token(&Token::RParen) {
            if cursor.at_end() {
                return Err(cursor.error());
            }
            cursor.advance();
        }
    }
    while cursor.take_one_of(&["full", "freeze", "verbose", "analyze", "analyse"]).is_some() {}
    if !cursor.at_end() {
        cursor.list(|cursor| {
            cursor.qualified_name()?;
            cursor.column_list()
        })?;
    }
    cursor.expect_end()?;
    Ok(Utility::Nothing(tag))
}
