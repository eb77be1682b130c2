//! How one waiting task is told that there is something for it.

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use futures::task::AtomicWaker;

/// What a connection's task waits for beside its socket. Only one task waits at a time: then waiting takes no lock and no
/// place in a list, as it does with [`tokio::sync::Notify`], and a connection begins and ends to wait with each message.
#[derive(Debug, Default)]
pub struct Wakeup {
    is_notified: AtomicBool,
    waker: AtomicWaker,
}

impl Wakeup {
    /// Wakes the task that waits, or the next one that does.
    pub fn notify_one(&self) {
        self.is_notified.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Waits until it is notified. Several times before the wait are one.
    pub fn notified(&self) -> impl Future<Output = ()> {
        poll_fn(|context| self.poll(context))
    }

    fn poll(&self, context: &Context<'_>) -> Poll<()> {
        if self.take() {
            return Poll::Ready(());
        }
        self.waker.register(context.waker());
        // Notified meanwhile?
        if self.take() { Poll::Ready(()) } else { Poll::Pending }
    }

    fn take(&self) -> bool {
        self.is_notified.load(Ordering::Acquire) && self.is_notified.swap(false, Ordering::AcqRel)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn each_notification_ends_one_wait() {
        let wakeup = Arc::new(Wakeup::default());
        assert!(wakeup.notified().now_or_never().is_none());
        wakeup.notify_one();
        wakeup.notify_one();
        assert!(wakeup.notified().now_or_never().is_some());
        assert!(wakeup.notified().now_or_never().is_none());
        let waiting = Arc::clone(&wakeup);
        let waiting = tokio::spawn(async move { waiting.notified().await });
        tokio::task::yield_now().await;
        wakeup.notify_one();
        waiting.await.expect("it was told");
    }
}
