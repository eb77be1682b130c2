//! Runs `sqlparser`'s tokenizer over a text window by window.
//!
//! The tokenizer cannot be interrupted and stores all tokens, at nearly a hundred bytes each. Windows let the caller stop
//! at a limit or on cancellation, and keep only the tokens that it needs.

use std::ops::ControlFlow;

use sqlparser::tokenizer::{Location, Span, TokenWithSpan, Tokenizer, TokenizerError};

use super::dialect::RotabaseDialect;

/// The bytes that are tokenized at a time, unless a token is longer.
const WINDOW_BYTES: usize = 64 << 10;

/// The tokens at the end of a window that are read again with the next one, because the cut may have split them:
/// `1e+5` that is cut before the `5` is three tokens.
const UNSETTLED_TOKENS: usize = 4;

/// Calls `take` for each token, including whitespace and comments, until `take` returns `Break`. Returns the break
/// value. On a tokenizer error, `take` has received all preceding tokens.
pub(crate) fn each_token<B>(
    text: &str,
    take: impl FnMut(TokenWithSpan) -> ControlFlow<B>,
) -> Result<Option<B>, TokenizerError> {
    each_token_by_windows(text, WINDOW_BYTES, take)
}

fn each_token_by_windows<B>(
    text: &str,
    window_bytes: usize,
    mut take: impl FnMut(TokenWithSpan) -> ControlFlow<B>,
) -> Result<Option<B>, TokenizerError> {
    let dialect = RotabaseDialect::default();
    let (mut rest, mut origin, mut bytes) = (text, Location::new(1, 1), window_bytes);
    let mut tokens = Vec::with_capacity(text.len().min(window_bytes) / 2);
    // The tokenizer looks at the previous token to distinguish `t.1` from `t .1`.
    let mut previous: Option<TokenWithSpan> = None;
    loop {
        let window = &rest[..rest.floor_char_boundary(bytes)];
        tokens.clear();
        tokens.extend(previous.clone());
        let first = tokens.len();
        // An error before the last window may be caused by the cut. A real error recurs until the window reaches the
        // end of the text.
        let outcome = Tokenizer::new(&dialect, window).tokenize_with_location_into_buf(&mut tokens);
        let is_last = window.len() == rest.len();
        let end =
            tokens.len().saturating_sub(if is_last { 0 } else { UNSETTLED_TOKENS }).max(first);
        let mut resume = Location::new(1, 1);
        if !is_last && end > first {
            resume = tokens[end].span.start;
            previous = Some(tokens[end - 1].clone());
        }
        for TokenWithSpan { token, span } in tokens.drain(first..end) {
            let span = Span::new(shifted(span.start, origin), shifted(span.end, origin));
            if let ControlFlow::Break(value) = take(TokenWithSpan { token, span }) {
                return Ok(Some(value));
            }
        }
        if is_last {
            return outcome.map(|()| None);
        }
        let settled = byte_of(window, resume);
        (rest, origin) = (&rest[settled..], shifted(resume, origin));
        bytes = if settled > bytes / 2 { window_bytes } else { bytes + bytes.div_ceil(2) };
    }
}

/// Converts a location in a window that starts at `origin` into a location in the whole text.
fn shifted(location: Location, origin: Location) -> Location {
    match location.line {
        1 => Location::new(origin.line, origin.column + location.column - 1),
        line => Location::new(origin.line + line - 1, location.column),
    }
}

/// The byte offset of a location in a window.
fn byte_of(window: &str, wanted: Location) -> usize {
    let mut location = Location::new(1, 1);
    for (byte, character) in window.char_indices() {
        if location == wanted {
            return byte;
        }
        location = match character {
            '\n' => Location::new(location.line + 1, 1),
            _ => Location::new(location.line, location.column + 1),
        };
    }
    window.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_do_not_depend_on_the_window_size() {
        let valid = "SELECT 1.5e+10,t.1,t._x,'it''s, é',E'a\\'b\\u00e9',U&'\\00e9',$q$ a, $b$ $q$,$1, -- c, d\r\n\
                     \"a \"\" b\"::int[],x->>'k'!~~*y /* a /* b, */ c */,a<=b,-.5\n;";
        for text in [valid.repeat(3), format!("{valid} 'open, {valid}'x'"), format!("/* {valid}")] {
            let mut expected = Vec::new();
            let outcome = Tokenizer::new(&RotabaseDialect::default(), &text)
                .tokenize_with_location_into_buf(&mut expected);
            for window_bytes in 1..=text.len() {
                let mut found = Vec::new();
                let ended = each_token_by_windows(&text, window_bytes, |token| {
                    found.push(token);
                    ControlFlow::<()>::Continue(())
                });
                assert_eq!(found, expected, "windows of {window_bytes} bytes");
                assert_eq!(ended.is_ok(), outcome.is_ok(), "windows of {window_bytes} bytes");
            }
        }
    }
}
