//! Selects a test's number of seeds, rounds or rows, so that one test serves both the quick and the slow tier.

/// Returns `full` if the variable `FULL_SIZE` is 1, as under `scripts/test.sh --slow`, and otherwise `quick`.
pub fn sized<T>(quick: T, full: T) -> T {
    if std::env::var_os("FULL_SIZE").is_some_and(|it| it == "1") { full } else { quick }
}
