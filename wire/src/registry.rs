//! The registry of connections. It assigns process ids and cancel keys, enforces the session limit, and cancels or
//! terminates sessions.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RwLock};
use rotabase_database::internal::session::{CancelHandle, Wakeup};
use rotabase_engine::env::Random;
use rotabase_queries::error::{Result, SqlError, SqlState, bail};
use tokio::sync::{Notify, oneshot};

use crate::limits::{
    CANCEL_KEY_BYTES, CANCEL_TIMEOUT, CANCELS_WAITING_MAX, EXTRA_CONNECTIONS_MAX,
    REPLICATION_SESSIONS_MAX,
};

/// All connections of a server.
#[derive(Debug)]
pub struct Registry {
    /// The maximum number of sessions, and how many of them are reserved for superusers.
    places: RwLock<(usize, usize)>,
    random: Arc<dyn Random>,
    known: Mutex<Connections>,
    emptied: Notify,
}

#[derive(Debug, Default)]
struct Connections {
    last_pid: i32,
    by_pid: BTreeMap<i32, Arc<Slot>>,
    /// The number of sessions that count towards `connections_max`.
    sessions: usize,
    /// The number of sessions in the slots for replicas and backups.
    replication_sessions: usize,
    stopping: bool,
}

impl Registry {
    /// Creates a registry for `connections_max` sessions, of which the last `connections_reserved` are for superusers.
    pub fn new(
        connections_max: usize,
        connections_reserved: usize,
        random: Arc<dyn Random>,
    ) -> Arc<Self> {
        let known = Mutex::new(Connections::default());
        let places = RwLock::new((connections_max, connections_reserved));
        Arc::new(Self { places, random, known, emptied: Notify::new() })
    }

    /// Changes the session limits. Existing sessions are not affected.
    pub(crate) fn set_limits(&self, connections_max: usize, connections_reserved: usize) {
        *self.places.write() = (connections_max, connections_reserved);
    }

    /// Registers a new connection and assigns its process id and cancel key.
    pub(crate) fn register(self: &Arc<Self>) -> Registration {
        let mut key = [0; CANCEL_KEY_BYTES];
        for part in key.as_chunks_mut::<8>().0 {
            part.copy_from_slice(&self.random.next_u64().to_be_bytes());
        }
        let mut known = self.known.lock();
        let mut pid = known.last_pid;
        loop {
            pid = pid.checked_add(1).unwrap_or(1);
            if !known.by_pid.contains_key(&pid) {
                break;
            }
        }
        known.last_pid = pid;
        let slot = Arc::new(Slot {
            pid,
            key,
            cancel: Mutex::new(None),
            is_idle: AtomicBool::new(false),
            cancels: Mutex::default(),
            terminated: AtomicBool::new(known.stopping),
            wakeup: Wakeup::default(),
        });
        known.by_pid.insert(pid, Arc::clone(&slot));
        Registration { registry: Arc::clone(self), slot, admission: Admission::Starting }
    }

    /// Returns the number of connections, including those in startup.
    pub fn connections(&self) -> usize {
        self.known.lock().by_pid.len()
    }

    /// Returns the number of sessions.
    pub fn sessions(&self) -> usize {
        let known = self.known.lock();
        known.sessions + known.replication_sessions
    }

    /// Returns whether the connections have reached the session limit plus `starting_max`.
    pub(crate) fn is_full(&self, starting_max: usize) -> bool {
        let connections_max = self.places.read().0;
        let known = self.known.lock();
        known.by_pid.len() - known.replication_sessions >= connections_max + starting_max
    }

    /// Returns whether the connections, including those for replication, use all file descriptors reserved for them.
    pub(crate) fn is_out_of_descriptors(&self) -> bool {
        let connections_max = self.places.read().0;
        self.connections() >= connections_max + EXTRA_CONNECTIONS_MAX
    }

    /// Handles a cancel request: if the key is correct, cancels the running or already sent statement of session `pid`.
    /// Returns whether the key was correct, which is not revealed to the client.
    pub(crate) async fn cancel(&self, pid: i32, key: &[u8]) -> bool {
        let Some(slot) = self.known.lock().by_pid.get(&pid).cloned() else { return false };
        // Compare in constant time, so that timing does not reveal how many bytes match.
        let expected = slot.key.get(..key.len()).unwrap_or_default();
        let differing =
            expected.iter().zip(key).fold(0, |differing, (left, right)| differing | (left ^ right));
        let right = matches!(key.len(), 4 | CANCEL_KEY_BYTES)
            && expected.len() == key.len()
            && differing == 0;
        if right {
            slot.handle_cancel_request().await;
        }
        right
    }

    /// Terminates session `pid`, for `pg_terminate_backend`. Returns whether the session exists.
    pub fn terminate_session(&self, pid: i32) -> bool {
        let slot = self.known.lock().by_pid.get(&pid).cloned();
        slot.inspect(|slot| slot.terminate()).is_some()
    }

    /// Terminates all sessions, including those that register later.
    pub(crate) fn terminate_all(&self) {
        let slots: Vec<Arc<Slot>> = {
            let mut known = self.known.lock();
            known.stopping = true;
            known.by_pid.values().cloned().collect()
        };
        for slot in slots {
            slot.terminate();
        }
    }

    /// Waits until all connections have closed.
    pub(crate) async fn wait_until_empty(&self) {
        loop {
            let emptied = self.emptied.notified();
            if self.connections() == 0 {
                return;
            }
            emptied.await;
        }
    }
}

/// A connection's registration. Dropping it removes the connection from the registry.
#[derive(Debug)]
pub(crate) struct Registration {
    registry: Arc<Registry>,
    slot: Arc<Slot>,
    admission: Admission,
}

/// The limit towards which a connection counts.
#[derive(Debug)]
enum Admission {
    Starting,
    Session,
    Replication,
}

impl Registration {
    /// Returns the connection's entry in the registry.
    pub(crate) fn slot(&self) -> &Arc<Slot> {
        &self.slot
    }

    /// Counts the connection as a session. Fails with 53300 if the limit for this kind of role is reached.
    pub(crate) fn admit(&mut self, superuser: bool) -> Result<()> {
        let registry = &self.registry;
        let (connections_max, connections_reserved) = *registry.places.read();
        let mut known = registry.known.lock();
        if known.sessions >= connections_max {
            bail!(TOO_MANY_CONNECTIONS, "sorry, too many clients already");
        }
        if !superuser && known.sessions + connections_reserved >= connections_max {
            let message = "remaining connection slots are reserved for superuser connections";
            return Err(SqlError::new(SqlState::TOO_MANY_CONNECTIONS, message));
        }
        known.sessions += 1;
        self.admission = Admission::Session;
        Ok(())
    }

    /// Takes one of the slots for replicas and backups. Returns false if none is free.
    pub(crate) fn admit_replication(&mut self) -> bool {
        let mut known = self.registry.known.lock();
        let is_free = known.replication_sessions < REPLICATION_SESSIONS_MAX;
        if is_free {
            known.replication_sessions += 1;
            self.admission = Admission::Replication;
        }
        is_free
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut known = self.registry.known.lock();
        known.by_pid.remove(&self.slot.pid);
        match self.admission {
            Admission::Starting => {}
            Admission::Session => known.sessions -= 1,
            Admission::Replication => known.replication_sessions -= 1,
        }
        if known.by_pid.is_empty() {
            self.registry.emptied.notify_waiters();
        }
    }
}

/// The shared state through which other tasks cancel or terminate a connection.
pub(crate) struct Slot {
    pub(crate) pid: i32,
    pub(crate) key: [u8; CANCEL_KEY_BYTES],
    /// The handle that cancels the session's statement, and the wakeup for its idle connection.
    cancel: Mutex<Option<(CancelHandle, Arc<Wakeup>)>>,
    /// Whether the connection is waiting for the client's next request.
    is_idle: AtomicBool,
    /// Cancel requests received while idle. They apply to input that has arrived but has not been processed.
    cancels: Mutex<Vec<oneshot::Sender<()>>>,
    terminated: AtomicBool,
    /// Notified when the session must terminate.
    pub(crate) wakeup: Wakeup,
}

impl fmt::Debug for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Slot").field("pid", &self.pid).finish_non_exhaustive()
    }
}

impl Slot {
    /// Sets the session's cancel handle and the wakeup for its idle connection.
    pub(crate) fn set_cancel(&self, handle: CancelHandle, wakeup: Arc<Wakeup>) {
        *self.cancel.lock() = Some((handle, wakeup));
    }

    /// Returns whether the session must terminate.
    pub(crate) fn is_terminated(&self) -> bool {
        self.terminated.load(Ordering::Acquire)
    }

    /// Cancels the running statement.
    pub(crate) fn cancel_statement(&self) {
        let handle = self.cancel.lock().clone();
        if let Some((handle, _)) = handle {
            handle();
        }
    }

    /// Cancels the running statement, or one that was sent before the cancel request but has not been read yet. Returns
    /// once the connection has checked for such a statement, so that later statements are not cancelled.
    async fn handle_cancel_request(&self) {
        let (looked, waiting) = oneshot::channel();
        {
            let mut cancels = self.cancels.lock();
            if cancels.len() < CANCELS_WAITING_MAX {
                cancels.push(looked);
            }
        }
        self.cancel_statement();
        if self.is_idle.load(Ordering::SeqCst) {
            if let Some((_, session)) = &*self.cancel.lock() {
                session.notify_one();
            }
            // The timeout covers a closing connection, which never checks.
            let _ = tokio::time::timeout(CANCEL_TIMEOUT, waiting).await;
        } else {
            self.take_cancels();
        }
    }

    /// Records whether the connection is waiting for the client.
    pub(crate) fn set_idle(&self, is_idle: bool) {
        self.is_idle.store(is_idle, Ordering::SeqCst);
    }

    /// Returns whether cancel requests arrived while the connection was idle, and releases their waiting tasks.
    pub(crate) fn take_cancels(&self) -> bool {
        !std::mem::take(&mut *self.cancels.lock()).is_empty()
    }

    fn terminate(&self) {
        self.terminated.store(true, Ordering::Release);
        self.wakeup.notify_one();
        self.cancel_statement();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use rotabase_database::internal::env::SystemRandom;

    use super::*;

    fn registry() -> Arc<Registry> {
        Registry::new(3, 1, Arc::new(SystemRandom::default()))
    }

    #[test]
    fn last_session_slot_is_reserved_for_superusers() {
        let registry = registry();
        let mut registrations: Vec<Registration> = (0..4).map(|_| registry.register()).collect();
        assert!(registrations[0].admit(false).is_ok());
        assert!(registrations[1].admit(false).is_ok());
        assert_eq!(
            registrations[2].admit(false).unwrap_err().state,
            SqlState::TOO_MANY_CONNECTIONS
        );
        assert!(registrations[2].admit(true).is_ok());
        assert_eq!(
            registrations[3].admit(true).unwrap_err().message,
            "sorry, too many clients already"
        );
        registrations.remove(0);
        assert!(registrations[2].admit(true).is_ok());
    }

    #[tokio::test]
    async fn only_the_right_key_cancels() {
        let registry = registry();
        let registration = registry.register();
        let count = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&count);
        registration.slot().set_cancel(
            Arc::new(move || {
                counted.fetch_add(1, Ordering::Relaxed);
            }),
            Arc::default(),
        );
        let (pid, key) = (registration.slot().pid, registration.slot().key);
        assert!(registry.cancel(pid, &key[..4]).await);
        assert!(registry.cancel(pid, &key).await);
        let mut wrong = key;
        wrong[31] ^= 1;
        for bad in [&wrong[..], &key[..3], &key[..5], &[]] {
            assert!(!registry.cancel(pid, bad).await);
        }
        assert!(!registry.cancel(pid + 1, &key).await);
        assert_eq!(count.load(Ordering::Relaxed), 2);
    }
}
