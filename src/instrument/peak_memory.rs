//! How much memory a piece of work takes at most. The allocator of tests and fuzz targets counts, for
//! each thread by itself, since others allocate meanwhile.

#![expect(unsafe_code, reason = "there is no other way to be an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

thread_local! {
    /// Less than nothing where a thread frees what others have allocated.
    static HELD: Cell<isize> = const { Cell::new(0) };
    static MOST: Cell<isize> = const { Cell::new(0) };
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

fn count(bytes: isize) {
    let held = HELD.get() + bytes;
    HELD.set(held);
    MOST.set(MOST.get().max(held));
}

// SAFETY: every call goes to the system's allocator as it came.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: what the caller promises holds here, too; so it does below.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, place: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // While it is moved, it is there twice.
        count(bytes.cast_signed());
        count(-layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.realloc(place, layout, bytes) }
    }

    unsafe fn dealloc(&self, place: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        // SAFETY: as above.
        unsafe { System.dealloc(place, layout) }
    }
}

/// Bytes that a piece of work has taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Memory {
    /// At once.
    pub(crate) most: usize,
    /// Beyond its end, by what came of it.
    pub(crate) kept: usize,
}

/// Does some work; what came of it, and what that took in this thread.
pub(crate) fn measured<T>(work: impl FnOnce() -> T) -> (T, Memory) {
    let before = HELD.get();
    MOST.set(before);
    let done = work();
    let more = |bytes: isize| usize::try_from(bytes - before).unwrap_or(0);
    (done, Memory { most: more(MOST.get()), kept: more(HELD.get()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_held_at_once_counts() {
        let (kept, memory) = measured(|| {
            drop(vec![1_u8; 2500]);
            let mut kept = vec![1_u8; 1000];
            kept.reserve_exact(1000);
            kept
        });
        assert_eq!(memory, Memory { most: 3000, kept: 2000 });
        assert_eq!(measured(|| drop(kept)).1, Memory { most: 0, kept: 0 });
    }
}
