//! Makes the allocator return freed memory to the operating system. This is the only unsafe code.

#[cfg(all(target_os = "linux", target_env = "gnu", not(feature = "jemalloc")))]
#[expect(unsafe_code, reason = "both functions take only numbers, and are thread-safe")]
unsafe extern "C" {
    safe fn mallopt(parameter: i32, value: i32) -> i32;
    safe fn malloc_trim(keep: usize) -> i32;
}

/// Fixes two thresholds that glibc would raise to 64 MiB, which each thread's arena could then keep.
pub(crate) fn configure() {
    #[cfg(all(target_os = "linux", target_env = "gnu", not(feature = "jemalloc")))]
    {
        const M_TRIM_THRESHOLD: i32 = -1;
        const M_MMAP_THRESHOLD: i32 = -3;
        mallopt(M_TRIM_THRESHOLD, 1 << 20);
        mallopt(M_MMAP_THRESHOLD, 1 << 20);
    }
}

/// Lets every thread that starts later reuse what another has freed. glibc cannot release the gaps in
/// an arena, so each arena would keep one copy of the indexes after deletions.
pub(crate) fn use_one_arena() {
    #[cfg(all(target_os = "linux", target_env = "gnu", not(feature = "jemalloc")))]
    {
        const M_ARENA_MAX: i32 = -8;
        mallopt(M_ARENA_MAX, 1);
    }
}

/// Releases the free pages within glibc's heap.
pub(crate) fn trim() {
    #[cfg(all(target_os = "linux", target_env = "gnu", not(feature = "jemalloc")))]
    malloc_trim(0);
}

/// Sets whether jemalloc releases free pages at once, or after the delay of `build/allocator.c`.
#[cfg_attr(not(feature = "jemalloc"), expect(unused_variables, reason = "glibc has no delay"))]
pub(crate) fn set_eager(is_eager: bool) {
    #[cfg(feature = "jemalloc")]
    for arena in std::iter::once("arenas".to_owned()).chain((0..4000).map(|n| format!("arena.{n}")))
    {
        use std::ptr::null_mut;
        let name = format!("{arena}.dirty_decay_ms\0");
        let mut millis: isize = if is_eager { 0 } else { 200 };
        let (new, len) = ((&raw mut millis).cast(), size_of::<isize>());
        // SAFETY: the name ends with NUL, and `new` points to `len` bytes of the setting's type.
        #[expect(unsafe_code, reason = "jemalloc has only a C interface")]
        let code = unsafe {
            tikv_jemalloc_sys::mallctl(name.as_ptr().cast(), null_mut(), null_mut(), new, len)
        };
        if code == rustix::io::Errno::NOENT.raw_os_error() {
            break;
        }
    }
}
