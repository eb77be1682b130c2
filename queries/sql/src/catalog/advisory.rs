//! The advisory lock types shared by the lock functions and `pg_locks`. The server's `SystemState` manages the locks.

/// The key of a lock: `pg_locks.classid`, `objid` and `objsubid`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AdvisoryKey {
    /// The high half of a 64-bit key, or the first of two 32-bit keys.
    pub class: u32,
    /// The low half of a 64-bit key, or the second of two 32-bit keys.
    pub object: u32,
    /// 1 for a 64-bit key, or 2 for two 32-bit keys.
    pub kind: i16,
}

/// A request for an advisory lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdvisoryLock {
    /// The key to lock.
    pub key: AdvisoryKey,
    /// Whether the lock is shared rather than exclusive.
    pub shared: bool,
    /// Whether the lock is released at the end of the transaction rather than the session.
    pub transaction: bool,
}

/// An advisory lock that a session holds or waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdvisoryRow {
    /// The session's process id.
    pub pid: i32,
    /// The lock's key.
    pub key: AdvisoryKey,
    /// Whether the lock is shared rather than exclusive.
    pub shared: bool,
    /// Whether the lock is held rather than awaited.
    pub granted: bool,
}
