//! Tracks free disk space, so that writes are rejected before the disk is full.
//!
//! A failed write leaves the store unusable, and accepted writes still need space for flushes, compactions and
//! recovery. A part of the disk, the reserve, therefore stays free.
//!
//! The owner calls [`DiskReserve::measure`] periodically, and databases subtract their writes in between. Checking for
//! space reads one atomic counter.

use std::fmt::Debug;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::db::Db;

/// The default size of the reserve in bytes. Small disks get a smaller reserve.
pub const RESERVE_BYTES_DEFAULT: u64 = 1 << 30;

/// The default reserve is at most the disk's size divided by this number.
const RESERVE_DIVISOR: u64 = 20;

/// Writes resume once the free space exceeds the reserve by the reserve's size divided by this number.
const RESUME_MARGIN_DIVISOR: u64 = 16;

/// The size and free space of a file system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// The total size in bytes.
    pub total: u64,
    /// The number of bytes available to this process.
    pub free: u64,
}

/// A file system that reports its free space.
pub trait Disk: Debug + Send + Sync {
    /// Returns the current size and free space.
    fn space(&self) -> io::Result<DiskSpace>;
}

/// The disk space that is kept free, and an estimate of the space available beyond it.
#[derive(Debug)]
pub struct DiskReserve {
    disk: Arc<dyn Disk>,
    /// The configured size of the reserve in bytes, or `None` for the default.
    wanted: Option<u64>,
    /// The number of bytes that may be written before the reserve is reached. A negative value is the amount of the
    /// reserve in use.
    left: AtomicI64,
    /// The free bytes at the last measurement.
    free: AtomicU64,
    bytes: AtomicU64,
    is_full: AtomicBool,
    /// The databases whose unflushed memtables count as used space.
    databases: Mutex<Vec<Weak<Db>>>,
}

/// Reserves are compared by identity.
impl PartialEq for DiskReserve {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for DiskReserve {}

impl DiskReserve {
    /// Creates a reserve of `wanted` bytes and measures the disk. The default is [`RESERVE_BYTES_DEFAULT`], but at most
    /// 5% of the disk.
    pub fn new(disk: Arc<dyn Disk>, wanted: Option<u64>) -> io::Result<Arc<Self>> {
        let reserve = Self {
            disk,
            wanted,
            left: AtomicI64::new(0),
            free: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            is_full: AtomicBool::new(false),
            databases: Mutex::default(),
        };
        reserve.measure()?;
        Ok(Arc::new(reserve))
    }

    /// Returns whether only the reserve is left, so that new writes must be rejected.
    pub fn is_full(&self) -> bool {
        self.left.load(Ordering::Relaxed) <= 0
    }

    /// Returns whether half of the reserve is used too, so that even entries replicated from other nodes must wait.
    pub fn is_half_used(&self) -> bool {
        let half = signed(self.bytes.load(Ordering::Relaxed) / 2);
        self.left.load(Ordering::Relaxed) <= -half
    }

    /// Returns the size of the reserve in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Returns the free bytes at the last measurement.
    pub fn free_bytes(&self) -> u64 {
        self.free.load(Ordering::Relaxed)
    }

    /// Subtracts an upcoming write of `bytes` from the available space.
    pub(crate) fn spend(&self, bytes: usize) {
        self.left.fetch_sub(i64::try_from(bytes).unwrap_or(i64::MAX), Ordering::Relaxed);
    }

    /// Measures the free space, and pauses or resumes compactions. Returns whether the disk is full if that has
    /// changed, and `None` otherwise.
    pub fn measure(&self) -> io::Result<Option<bool>> {
        let DiskSpace { total, free } = self.disk.space()?;
        let bytes = self.wanted.unwrap_or(RESERVE_BYTES_DEFAULT.min(total / RESERVE_DIVISOR));
        let databases: Vec<Arc<Db>> = {
            let mut databases = self.databases.lock();
            databases.retain(|db| db.strong_count() > 0);
            databases.iter().filter_map(Weak::upgrade).collect()
        };
        let unwritten: u64 = databases.iter().map(|db| db.unwritten_bytes()).sum();
        let left = signed(free) - signed(bytes) - signed(unwritten);
        let was_full = self.is_full.load(Ordering::Relaxed);
        // Hysteresis: a full disk stays full until there is a margin, so that the state does not flap.
        let is_full = left <= if was_full { signed(bytes / RESUME_MARGIN_DIVISOR) } else { 0 };
        self.free.store(free, Ordering::Relaxed);
        self.bytes.store(bytes, Ordering::Relaxed);
        self.left.store(if is_full { left.min(0) } else { left }, Ordering::Relaxed);
        self.is_full.store(is_full, Ordering::Relaxed);
        for db in databases {
            db.pause_or_resume_compaction(left);
        }
        Ok((was_full != is_full).then_some(is_full))
    }

    /// Registers a database, so that its unflushed memtables count as used space.
    pub(crate) fn watch(&self, db: &Arc<Db>) {
        self.databases.lock().push(Arc::downgrade(db));
    }
}

/// Converts a byte count to `i64`. No real disk is large enough to saturate it.
fn signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Default)]
    struct FakeDisk(AtomicU64);

    impl Disk for FakeDisk {
        fn space(&self) -> io::Result<DiskSpace> {
            Ok(DiskSpace { total: 2000, free: self.0.load(Ordering::Relaxed) })
        }
    }

    #[test]
    fn writes_stop_at_the_reserve_and_resume_with_hysteresis() {
        let disk = Arc::new(FakeDisk(AtomicU64::new(1000)));
        let reserve = DiskReserve::new(Arc::<FakeDisk>::clone(&disk), None).unwrap();
        assert_eq!((reserve.bytes(), reserve.free_bytes()), (100, 1000), "a twentieth");
        assert!(!reserve.is_full());
        reserve.spend(899);
        assert!(!reserve.is_full());
        reserve.spend(1);
        assert!(
            reserve.is_full() && !reserve.is_half_used(),
            "written bytes are counted immediately"
        );
        reserve.spend(50);
        assert!(reserve.is_half_used());
        let measure = |free| {
            disk.0.store(free, Ordering::Relaxed);
            (reserve.measure().unwrap(), reserve.is_full())
        };
        assert_eq!(measure(500), (None, false));
        assert_eq!(measure(100), (Some(true), true));
        assert_eq!(measure(103), (None, true), "a little more is not enough");
        assert_eq!(measure(107), (Some(false), false));
        let asked = DiskReserve::new(disk, Some(0)).unwrap();
        assert!(!asked.is_full() && asked.bytes() == 0);
    }
}
