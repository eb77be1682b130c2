//! The text formats of `bool`, `uuid`, `"char"` and `name`.

use uuid::Uuid;

use super::{invalid_syntax, trim};
use crate::PgType;
use crate::error::Result;

/// The maximum length of a `name` in bytes (`NAMEDATALEN - 1`).
pub(crate) const NAME_BYTES_MAX: usize = 63;

/// Parses a `bool`: 1, 0, or any unambiguous prefix of true, false, yes, no, on or off.
pub(super) fn read_bool(text: &str) -> Result<bool> {
    let word = trim(text).to_ascii_lowercase();
    let prefix_of = |whole: &str, least: usize| word.len() >= least && whole.starts_with(&word);
    if prefix_of("true", 1) || prefix_of("yes", 1) || word == "on" || word == "1" {
        Ok(true)
    } else if prefix_of("false", 1) || prefix_of("no", 1) || prefix_of("off", 2) || word == "0" {
        Ok(false)
    } else {
        Err(invalid_syntax(PgType::Bool, text))
    }
}

/// Parses a `"char"`: a backslash with three octal digits, or else the first byte.
pub(crate) fn read_char(text: &str) -> u8 {
    match text.as_bytes() {
        [b'\\', digits @ ..] if digits.len() == 3 && digits[0] != b'+' => {
            u16::from_str_radix(&text[1..], 8).map_or(b'\\', |byte| byte.to_le_bytes()[0])
        }
        [first, ..] => *first,
        [] => 0,
    }
}

/// Writes a `"char"`. Zero is the empty string, and a non-ASCII byte is a backslash with three octal digits.
pub(crate) fn write_char(byte: u8, out: &mut Vec<u8>) {
    match byte {
        0 => {}
        1..0x80 => out.push(byte),
        _ => out.extend_from_slice(format!("\\{byte:03o}").as_bytes()),
    }
}

/// Parses a `uuid`: 32 hexadecimal digits, with optional hyphens after groups of four and optional enclosing braces.
pub(super) fn read_uuid(text: &str) -> Result<Uuid> {
    parse_uuid(text.as_bytes()).ok_or_else(|| invalid_syntax(PgType::Uuid, text))
}

fn parse_uuid(mut text: &[u8]) -> Option<Uuid> {
    // The fast path for the standard hyphenated form.
    if text.len() == 36
        && let Ok(uuid) = Uuid::try_parse_ascii(text)
    {
        return Some(uuid);
    }
    if let [b'{', inner @ .., b'}'] = text {
        text = inner;
    }
    let mut bytes = [0; 16];
    for (place, byte) in bytes.iter_mut().enumerate() {
        if let ([b'-', rest @ ..], true) = (text, place % 2 == 0 && place > 0) {
            text = rest;
        }
        let [high, low, rest @ ..] = text else { return None };
        *byte = hex(*high)? << 4 | hex(*low)?;
        text = rest;
    }
    text.is_empty().then(|| Uuid::from_bytes(bytes))
}

/// The value of a hexadecimal digit.
pub(crate) fn hex(digit: u8) -> Option<u8> {
    match digit {
        b'0'..=b'9' => Some(digit - b'0'),
        b'a'..=b'f' => Some(digit - b'a' + 10),
        b'A'..=b'F' => Some(digit - b'A' + 10),
        _ => None,
    }
}

/// Truncates text at a character boundary to fit a `name`.
pub fn clip_name(text: &str) -> &str {
    &text[..text.floor_char_boundary(NAME_BYTES_MAX)]
}
