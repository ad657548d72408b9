/*
 * jemalloc settings (docs/decisions/0006-jemalloc.md). In C, because jemalloc reads them before main,
 * and exporting a static with this name from Rust needs unsafe code.
 * - tcache_max: each thread caches freed allocations of up to 2 KiB. Larger ones would stay cached
 *   forever in a thread that goes idle after a burst.
 * - dirty_decay_ms, muzzy_decay_ms: freed memory returns to the OS after 200 ms instead of 10 s.
 * - narenas: groups are copied and freed on changing threads, and one arena cannot fill the gaps of another.
 * - thp: one live object would keep an entire 2 MiB huge page resident.
 */
const char *_rjem_malloc_conf = "tcache_max:2048,dirty_decay_ms:200,muzzy_decay_ms:0,narenas:1,thp:never";
