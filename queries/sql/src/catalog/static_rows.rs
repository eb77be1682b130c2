//! The constant rows of `pg_catalog`, such as access methods, collations and operator classes, stored as text.

static TEXT: &str = include_str!("data/rows.txt");

/// Returns a `pg_catalog` relation's static rows as tab-separated lines. Most relations have none.
pub(crate) fn of(relation: &str) -> impl Iterator<Item = &'static str> {
    let mut within = false;
    TEXT.lines().filter(move |line| match line.strip_prefix("# ") {
        Some(name) => {
            within = name == relation;
            false
        }
        None => within,
    })
}
