//! Wrong passwords: whoever has sent some has to wait.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The wrong passwords that an address may send within [`WINDOW`].
const FAILURES_MAX: u32 = 5;

const WINDOW: Duration = Duration::from_mins(1);

/// The addresses that are known; beyond them, the one whose window began first is forgotten.
const ADDRESSES_MAX: usize = 4096;

/// Counts the wrong passwords of each address.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    failures: Mutex<BTreeMap<IpAddr, (Instant, u32)>>,
    turns: tokio::sync::Mutex<()>,
}

impl Throttle {
    /// Passwords are tried one at a time: many that come at once would all be tried before the first one is counted.
    pub(crate) async fn turn(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.turns.lock().await
    }

    /// How long an address has to wait until it may try again, if it has to.
    pub(crate) fn wait(&self, address: IpAddr, now: Instant) -> Option<Duration> {
        let failures = self.failures.lock();
        let (since, count) = failures.get(&address)?;
        let left = (*since + WINDOW).checked_duration_since(now)?;
        (*count >= FAILURES_MAX).then_some(left)
    }

    /// An address has sent a wrong password.
    pub(crate) fn note(&self, address: IpAddr, now: Instant) {
        let mut failures = self.failures.lock();
        if failures.len() >= ADDRESSES_MAX {
            let oldest = failures.iter().min_by_key(|(_, (since, _))| *since);
            if let Some(oldest) = oldest.map(|(address, _)| *address) {
                failures.remove(&oldest);
            }
        }
        let entry = failures.entry(address).or_insert((now, 0));
        if now.duration_since(entry.0) >= WINDOW {
            *entry = (now, 0);
        }
        entry.1 += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sixth_attempt_in_a_minute_waits() {
        let (throttle, now) = (Throttle::default(), Instant::now());
        let [one, other] = [[10, 0, 0, 1], [10, 0, 0, 2]].map(IpAddr::from);
        for _ in 0..FAILURES_MAX {
            assert_eq!(throttle.wait(one, now), None);
            throttle.note(one, now);
        }
        assert_eq!(throttle.wait(one, now + WINDOW / 2), Some(WINDOW / 2));
        assert_eq!(throttle.wait(other, now), None);
        let later = now + WINDOW + Duration::from_secs(1);
        assert_eq!(throttle.wait(one, later), None);
        throttle.note(one, later);
        assert_eq!(throttle.wait(one, later), None);
    }
}
