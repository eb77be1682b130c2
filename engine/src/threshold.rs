//! Limits of bytes or counts that the simulation shrinks, so that its small workloads cross them.
//!
//! Only builds with debug assertions can shrink a threshold. In all other builds [`Threshold::get`] returns a constant.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Shl;
use std::panic::Location;

use crate::env::Random;

/// A limit of bytes or items at which the code splits, evicts, waits, rejects or takes another path.
#[derive(Clone, Copy, Debug)]
pub struct Threshold<T = usize> {
    full: T,
    smallest: T,
    declared: &'static Location<'static>,
}

impl<T: Copy + Ord + Shl<u32, Output = T>> Threshold<T> {
    /// Declares a threshold whose value is `full`. The code must work with every value down to `smallest`, whatever the
    /// values of the other thresholds are.
    #[track_caller]
    pub const fn new(full: T, smallest: T) -> Self {
        Self { full, smallest, declared: Location::caller() }
    }

    /// Returns the value outside the simulation, for use in other constants.
    pub const fn full(self) -> T {
        self.full
    }

    /// Returns the value on this thread.
    #[inline]
    pub fn get(self) -> T {
        if cfg!(debug_assertions)
            && let Some(doublings) = doublings_of(self.declared)
        {
            return self.full.min(self.smallest << doublings);
        }
        self.full
    }
}

/// How often a threshold's smallest value is doubled, or `None` if it keeps its full value.
type Doublings = Option<u32>;

/// The state of a thread that shrinks thresholds.
struct Shrinking {
    random: Box<dyn Random>,
    /// The thresholds that the thread has used, by line and file.
    drawn: BTreeMap<(u32, &'static str), Doublings>,
}

thread_local! {
    static SHRINKING: RefCell<Option<Shrinking>> = const { RefCell::new(None) };
}

/// Makes this thread draw the value of each threshold from `random` at its first use.
pub fn shrink(random: Box<dyn Random>) {
    SHRINKING.set(Some(Shrinking { random, drawn: BTreeMap::new() }));
}

/// Returns whether this thread shrinks thresholds.
#[inline]
pub fn are_shrunk() -> bool {
    cfg!(debug_assertions) && SHRINKING.with_borrow(Option::is_some)
}

/// Describes each threshold that this thread has used with a shrunk value.
pub fn shrunk() -> Vec<String> {
    let mut descriptions = Vec::new();
    SHRINKING.with_borrow(|shrinking| {
        for ((line, file), doublings) in shrinking.iter().flat_map(|it| &it.drawn) {
            let Some(doublings) = doublings else { continue };
            let factor = 1_u32 << doublings;
            descriptions.push(format!("{file}:{line} has {factor} times its smallest value"));
        }
    });
    descriptions.sort_unstable();
    descriptions
}

fn doublings_of(declared: &'static Location<'static>) -> Doublings {
    SHRINKING.with_borrow_mut(|shrinking| {
        let Shrinking { random, drawn } = shrinking.as_mut()?;
        *drawn.entry((declared.line(), declared.file())).or_insert_with(|| draw(&**random))
    })
}

/// Leaves some thresholds at their full value, because one small limit can keep a workload from reaching another.
fn draw(random: &dyn Random) -> Doublings {
    match random.next_u64() % 8 {
        0..3 => Some(0),
        3 => Some(1),
        4 => Some(2),
        5 => Some(3),
        _ => None,
    }
}
