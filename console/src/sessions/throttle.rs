//! Limits the rate of failed password attempts per client address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The number of failed attempts that an address may make within [`WINDOW`].
const FAILURES_MAX: u32 = 5;

const WINDOW: Duration = Duration::from_mins(1);

/// The maximum number of tracked addresses. Beyond it, the address with the oldest window is evicted.
const ADDRESSES_MAX: usize = 4096;

/// Counts the failed password attempts of each address.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    failures: Mutex<BTreeMap<IpAddr, (Instant, u32)>>,
    /// Serialises password checks. Otherwise many concurrent attempts could run before the first failure is counted.
    pub(super) turns: tokio::sync::Mutex<()>,
}

impl Throttle {
    /// Returns how long `address` must wait before its next attempt, or `None` if it may try now.
    pub(crate) fn wait(&self, address: IpAddr, now: Instant) -> Option<Duration> {
        let failures = self.failures.lock();
        let (since, count) = failures.get(&address)?;
        let left = (*since + WINDOW).checked_duration_since(now)?;
        (*count >= FAILURES_MAX).then_some(left)
    }

    /// Records a failed attempt from `address`.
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
