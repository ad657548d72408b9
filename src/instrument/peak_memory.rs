//! Measures the peak memory of a closure. The global allocator of tests and fuzz targets counts per
//! thread, because other threads allocate concurrently.

#![expect(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicIsize, Ordering::Relaxed};

thread_local! {
    /// Bytes currently allocated. Negative if this thread frees other threads' allocations.
    static ALLOCATED: Cell<isize> = const { Cell::new(0) };
    static PEAK: Cell<isize> = const { Cell::new(0) };
}

/// The same for all threads. They are counted only while the peak is not negative.
pub(crate) static ALL_ALLOCATED: AtomicIsize = AtomicIsize::new(0);
pub(crate) static ALL_PEAK: AtomicIsize = AtomicIsize::new(-1);

struct CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

fn count(bytes: isize) {
    let allocated = ALLOCATED.get() + bytes;
    ALLOCATED.set(allocated);
    PEAK.set(PEAK.get().max(allocated));
    if ALL_PEAK.load(Relaxed) >= 0 {
        ALL_PEAK.fetch_max(ALL_ALLOCATED.fetch_add(bytes, Relaxed) + bytes, Relaxed);
    }
}

// SAFETY: every call is forwarded unchanged to the system allocator.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: the caller upholds the contract of `GlobalAlloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, ptr: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // Count both the old and the new allocation while the data is copied.
        count(bytes.cast_signed());
        count(-layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.realloc(ptr, layout, bytes) }
    }

    unsafe fn dealloc(&self, ptr: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.dealloc(ptr, layout) }
    }
}

/// The memory usage of a closure, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MemoryUsage {
    /// The peak while it ran.
    pub(crate) peak: usize,
    /// What was still allocated when it returned, including its result.
    pub(crate) retained: usize,
}

/// Runs `work`, and returns its result and its memory usage on this thread.
pub(crate) fn measure<T>(work: impl FnOnce() -> T) -> (T, MemoryUsage) {
    let before = ALLOCATED.get();
    PEAK.set(before);
    let result = work();
    let growth = |bytes: isize| usize::try_from(bytes - before).unwrap_or(0);
    (result, MemoryUsage { peak: growth(PEAK.get()), retained: growth(ALLOCATED.get()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_peak_and_retained_bytes() {
        let (kept, memory) = measure(|| {
            drop(vec![1_u8; 2500]);
            let mut kept = vec![1_u8; 1000];
            kept.reserve_exact(1000);
            kept
        });
        assert_eq!(memory, MemoryUsage { peak: 3000, retained: 2000 });
        assert_eq!(measure(|| drop(kept)).1, MemoryUsage { peak: 0, retained: 0 });
    }
}
