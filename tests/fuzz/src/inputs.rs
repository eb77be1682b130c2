//! Reads the repository's test data, and takes inputs apart.

use std::path::PathBuf;

/// Separates the parts of an input. A target adds their lengths and checksums, which mutations would invalidate.
pub(crate) const SEPARATOR: &[u8] = b"\xfe~\xfe";

/// Returns the files of a directory of the repository that have one of the extensions, sorted by name.
pub(crate) fn files(directory: &str, extensions: &[&str]) -> Vec<Vec<u8>> {
    let entries = std::fs::read_dir(directory).expect("the fuzzer runs in the repository's root");
    let mut paths: Vec<PathBuf> = entries.map(|it| it.expect("a directory entry").path()).collect();
    paths.retain(|path| extensions.iter().any(|it| path.extension().is_some_and(|own| own == *it)));
    paths.sort();
    paths.iter().map(|path| std::fs::read(path).expect("a readable file")).collect()
}

/// Splits an input at each [`SEPARATOR`].
pub(crate) fn parts(mut input: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    while let Some(end) = memchr::memmem::find(input, SEPARATOR) {
        parts.push(&input[..end]);
        input = &input[end + SEPARATOR.len()..];
    }
    parts.push(input);
    parts
}

/// Returns an input that begins with the bytes that select a target's options.
pub(crate) fn with_options(options: &[u8], content: &[u8]) -> Vec<u8> {
    [options, content].concat()
}

/// Returns the bits of a byte, from the lowest.
pub(crate) fn flags<const N: usize>(byte: u8) -> [bool; N] {
    std::array::from_fn(|bit| byte & (1 << bit) != 0)
}

/// Returns the choice that a byte selects.
pub(crate) fn choose<T: Copy>(choices: &[T], byte: u8) -> T {
    choices[usize::from(byte) % choices.len()]
}
