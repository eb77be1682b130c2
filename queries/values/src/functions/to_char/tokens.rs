//! Splits a template into keywords and literal characters. Date and number templates share the rules for quoting, from
//! the usage notes in section 9.8 of PostgreSQL's manual.

use crate::error::Result;
use crate::functions::limit::check_template;

/// A part of a template whose keywords have the type `K`.
pub(super) enum Token<K> {
    Keyword(K),
    /// A literal character. `quoted` is set if it was inside double quotes.
    Character {
        character: char,
        quoted: bool,
    },
    /// A backslash that ends the template inside double quotes, and so has nothing to escape.
    LoneEscape,
}

/// Returns the tokens of a template. Outside of quotes, `keyword` may consume a keyword from the remaining text.
pub(super) fn tokens<'a, K>(
    template: &'a str,
    keyword: impl Fn(&mut &'a str) -> Option<K>,
) -> Result<impl Iterator<Item = Token<K>>> {
    check_template(template)?;

    let mut rest = template;
    let mut quoted = false;
    Ok(std::iter::from_fn(move || {
        loop {
            if !quoted && let Some(found) = keyword(&mut rest) {
                return Some(Token::Keyword(found));
            }

            let character = match take_character(&mut rest)? {
                '"' => {
                    quoted = !quoted;
                    continue;
                }
                '\\' if quoted && rest.is_empty() => return Some(Token::LoneEscape),
                '\\' if quoted || rest.starts_with('"') => take_character(&mut rest)?,
                other => other,
            };
            return Some(Token::Character { character, quoted });
        }
    }))
}

/// Removes the first character of `text` and returns it.
pub(super) fn take_character(text: &mut &str) -> Option<char> {
    let mut characters = text.chars();
    let first = characters.next()?;
    *text = characters.as_str();
    Some(first)
}
