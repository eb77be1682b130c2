//! The recently compiled patterns of a thread.

use std::cell::RefCell;
use std::rc::Rc;

use super::{Options, Pattern};

/// The maximum number of patterns per thread.
pub(super) const PATTERNS_MAX: usize = 64;

/// The maximum estimated memory of a thread's patterns in bytes. The newest one stays even if it is larger.
const BYTES_MAX: usize = 64 << 20;

thread_local! {
    /// The patterns with their texts and options. The newest is last.
    static CACHE: RefCell<Vec<(String, Options, Rc<Pattern>)>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn get(text: &str, options: Options) -> Option<Rc<Pattern>> {
    CACHE.with_borrow(|cache| {
        let found = cache.iter().rev().find(|entry| entry.0 == text && entry.1 == options);
        found.map(|(.., pattern)| Rc::clone(pattern))
    })
}

pub(super) fn insert(text: &str, options: Options, pattern: &Rc<Pattern>) {
    CACHE.with_borrow_mut(|cache| cache.push((text.to_owned(), options, Rc::clone(pattern))));
    trim();
}

/// Removes the oldest patterns until the rest fit the limits. A pattern grows when it is first used.
pub(super) fn trim() {
    CACHE.with_borrow_mut(|cache| {
        let mut bytes = 0;
        let fitting = cache.iter().rev().take(PATTERNS_MAX).take_while(|(text, _, pattern)| {
            bytes += text.len() + pattern.bytes();
            bytes <= BYTES_MAX
        });
        let kept = fitting.count().max(1);
        cache.drain(..cache.len().saturating_sub(kept));
    });
}
