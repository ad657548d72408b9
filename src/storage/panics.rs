//! Turns expected panics of sled and raft-engine into errors.
//!
//! The panic hook normally logs and aborts. A corrupt file can make an engine panic although the
//! replica can recover, so such calls run inside [`catch`], and the hook checks
//! [`is_panic_tolerated`] on the panicking thread.

use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};

static SLED: AtomicUsize = AtomicUsize::new(0);
static RAFT_ENGINE: AtomicUsize = AtomicUsize::new(0);

/// Name prefix of all of sled's threads.
const SLED_THREADS: &str = "sled-";

thread_local! {
    static CONDITION: RefCell<Option<Condition>> = const { RefCell::new(None) };
}

/// Decides, at the moment of a panic, whether it is tolerated.
type Condition = Box<dyn Fn() -> bool>;

/// The threads whose panics are tolerated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Only the calling thread.
    Thread,
    /// The calling thread and sled's threads.
    Sled,
    /// The calling thread and all unnamed threads, on which raft-engine reads its files. Only for
    /// startup; all of this program's own threads have names.
    RaftEngine,
}

impl Scope {
    /// The counter of running calls that cover this scope's other threads.
    fn others(self) -> Option<&'static AtomicUsize> {
        match self {
            Scope::Thread => None,
            Scope::Sled => Some(&SLED),
            Scope::RaftEngine => Some(&RAFT_ENGINE),
        }
    }
}

/// Whether a panic on the calling thread is expected and handled, so the panic hook must not abort.
pub(crate) fn is_panic_tolerated() -> bool {
    // The thread may be panicking in the destructor of a thread-local.
    let holds = CONDITION.try_with(|condition| condition.borrow().as_ref().is_some_and(|c| c()));
    if holds == Ok(true) {
        return true;
    }
    let others = match std::thread::current().name() {
        None => &RAFT_ENGINE,
        Some(name) if name.starts_with(SLED_THREADS) => &SLED,
        Some(_) => return false,
    };
    others.load(Ordering::SeqCst) > 0
}

/// Runs `work`, and returns the message of a panic as an error.
pub(super) fn catch<T>(scope: Scope, work: impl FnOnce() -> T) -> Result<T, String> {
    let Some(others) = scope.others() else { return catch_if(|| true, work) };
    others.fetch_add(1, Ordering::SeqCst);
    let result = catch_if(|| true, work);
    others.fetch_sub(1, Ordering::SeqCst);
    result
}

/// Like [`catch`] for the calling thread, but the hook tolerates a panic only if `condition` holds then.
pub(super) fn catch_if<T>(
    condition: impl Fn() -> bool + 'static,
    work: impl FnOnce() -> T,
) -> Result<T, String> {
    // An engine may be dropped by the destructor of another thread-local.
    let install = |new| CONDITION.try_with(|current| current.replace(new)).ok().flatten();
    let outer = install(Some(Box::new(condition)));
    let result = catch_unwind(AssertUnwindSafe(work));
    install(outer);
    result.map_err(|payload| message(payload.as_ref()))
}

fn message(payload: &(dyn Any + Send)) -> String {
    let text = payload
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("panicked").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_is_returned_as_its_message() {
        assert_eq!(catch(Scope::Thread, || 1), Ok(1));
        let inside = catch(Scope::Thread, is_panic_tolerated);
        assert_eq!(inside, Ok(true));
        let caught = catch(Scope::Thread, || panic!("page {} is gone", 7));
        assert_eq!(caught, Err::<(), _>("page 7 is gone".to_owned()));
        assert!(CONDITION.with_borrow(Option::is_none));
    }

    #[test]
    fn a_conditional_panic_is_tolerated_only_while_the_condition_holds() {
        assert_eq!(catch_if(|| true, is_panic_tolerated), Ok(true));
        assert_eq!(catch_if(|| false, is_panic_tolerated), Ok(false));
        assert_eq!(catch_if(|| true, || panic!("gone")), Err::<(), _>("gone".to_owned()));
        assert!(!is_panic_tolerated());
    }

    /// Calls [`is_panic_tolerated`] on a new thread with this name.
    fn tolerated_on(name: Option<&str>) -> bool {
        let thread = std::thread::Builder::new();
        let thread = name.iter().fold(thread, |thread, name| thread.name((*name).to_owned()));
        thread.spawn(is_panic_tolerated).unwrap().join().unwrap()
    }

    #[test]
    fn only_threads_in_scope_may_panic() {
        let ours = [Some("state-db"), Some("raft-log"), Some("tokio-rt-worker"), Some("main")];
        for scope in [Scope::Thread, Scope::Sled, Scope::RaftEngine] {
            catch(scope, || {
                assert!(is_panic_tolerated());
                for name in ours {
                    assert!(!tolerated_on(name), "{scope:?} {name:?}");
                }
                // Other tests may be opening an engine concurrently, so only assert the positive cases.
                assert!(scope != Scope::Sled || tolerated_on(Some("sled-io-3")));
                assert!(scope != Scope::RaftEngine || tolerated_on(None));
            })
            .unwrap();
        }
        assert!(!is_panic_tolerated());
    }

    #[test]
    fn sled_threads_have_the_expected_prefix() {
        let names = || -> Vec<String> {
            let tasks = std::fs::read_dir("/proc/self/task").unwrap();
            let name = |task: std::io::Result<std::fs::DirEntry>| {
                std::fs::read_to_string(task.ok()?.path().join("comm")).ok()
            };
            tasks.filter_map(name).collect()
        };
        let dir = tempfile::tempdir().unwrap();
        let db = sled::Config::new().path(dir.path()).flush_every_ms(None).open().unwrap();
        db.insert(b"k", vec![1; 3_000_000]).unwrap();
        db.flush().unwrap();
        assert!(names().iter().any(|name| name.starts_with(SLED_THREADS)), "{:?}", names());
    }
}
