//! Case mapping of single characters, as in PostgreSQL.

/// Returns the upper-case form, or `None` if it has several characters.
pub(crate) fn upper(letter: char) -> Option<char> {
    single(letter.to_uppercase())
}

/// Returns the lower-case form, or `None` if it has several characters.
pub(crate) fn lower(letter: char) -> Option<char> {
    single(letter.to_lowercase())
}

fn single(mut mapped: impl Iterator<Item = char>) -> Option<char> {
    let first = mapped.next();
    if mapped.next().is_none() { first } else { None }
}
