//! Recognises the codes and names of common airliners, to judge a column without its heading.

use super::{is_digits, whole_number};

/// The words that begin the name of a type.
const MAKERS: &str =
    "AIRBUS ATR BEECH BOEING BOMBARDIER CANADAIR CESSNA CRJ DASH DHC EMBRAER ERJ FOKKER SAAB";

/// The first characters of IATA codes, ICAO codes and model numbers, without an initial A or B before a digit.
const FAMILIES: &str = "19N 20N 21N 220 221 223 290 295 306 310 318 319 32 33 34 35 380 388 38M 39M \
    712 717 73 74 75 76 77 78 7M AT4 AT5 AT7 BCS1 BCS3 CR2 CR7 CR9 CRK DH3 DH4 DH8 E13 E14 E17 E19 \
    E29 E70 E75 E7W E90 E95 ER3 ER4 F50 F70 M8 MD1 MD8 MD9 Q400 SF3 SU9";

/// Returns whether a text resembles a type such as `738`, `A320neo`, `737-800` or `ATR 72`.
pub(crate) fn is_common_type(text: &str) -> bool {
    let text = whole_number(text).to_ascii_uppercase();
    let first_word = text.split(|it: char| !it.is_alphabetic()).next().unwrap_or_default();
    if MAKERS.split(' ').any(|it| it == first_word) {
        return true;
    }

    let model = match text.strip_prefix(['A', 'B']) {
        Some(rest) if first_word.len() == 1 => rest.trim_start_matches([' ', '-']),
        _ => &text,
    };
    let code = model.split([' ', '-', '/']).next().unwrap_or_default();
    let is_longer_number = code.get(..4).is_some_and(is_digits);
    code.len() >= 3
        && !is_longer_number
        && code.chars().all(char::is_alphanumeric)
        && FAMILIES.split(' ').any(|it| code.starts_with(it))
}
