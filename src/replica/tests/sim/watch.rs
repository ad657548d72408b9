//! A watch channel that wakes waiters in FIFO order. tokio's wakes them in random order.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use openraft::async_runtime::watch::{RecvError, SendError, Watch, WatchReceiver, WatchSender};
use openraft::{OptionalSend, OptionalSync};
use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::Notify;

/// The channel type for openraft. The methods of [`Sender`] and [`Receiver`] mirror tokio's.
pub(crate) struct InOrder;

struct Shared<T> {
    /// The version and the value.
    value: RwLock<(u64, T)>,
    senders: AtomicUsize,
    receivers: AtomicUsize,
    changed: Notify,
}

impl<T> Shared<T> {
    fn borrow(&self) -> Ref<'_, T> {
        Ref(self.value.read())
    }

    /// Waits for a version other than `seen`. Fails once all senders are dropped.
    async fn changed(&self, seen: &mut u64) -> Result<(), RecvError> {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            // Register first, so that no later notification is missed.
            changed.as_mut().enable();
            // Read before the version: the last sender may have sent just before it was dropped.
            let is_over = self.senders.load(Ordering::SeqCst) == 0;
            let version = self.value.read().0;
            if version != *seen {
                *seen = version;
                return Ok(());
            }
            if is_over {
                return Err(RecvError(()));
            }
            changed.await;
        }
    }
}

/// A read guard for the value.
pub(crate) struct Ref<'a, T>(RwLockReadGuard<'a, (u64, T)>);

impl<T> Deref for Ref<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.1
    }
}

pub(crate) struct Sender<T>(Arc<Shared<T>>);

impl<T> Sender<T> {
    pub(crate) fn new(value: T) -> Sender<T> {
        Sender(Arc::new(Shared {
            value: RwLock::new((0, value)),
            senders: AtomicUsize::new(1),
            receivers: AtomicUsize::new(0),
            changed: Notify::new(),
        }))
    }

    pub(crate) fn borrow(&self) -> Ref<'_, T> {
        self.0.borrow()
    }

    pub(crate) fn subscribe(&self) -> Receiver<T> {
        self.0.receivers.fetch_add(1, Ordering::SeqCst);
        let seen = self.0.value.read().0;
        Receiver { shared: Arc::clone(&self.0), seen }
    }

    pub(crate) fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.send_if_modified(|value| {
            modify(value);
            true
        });
    }

    pub(crate) fn send_replace(&self, value: T) -> T {
        let mut other = value;
        self.send_modify(|value| std::mem::swap(value, &mut other));
        other
    }

    pub(crate) fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let is_modified = {
            let (version, value) = &mut *self.0.value.write();
            let is_modified = modify(value);
            *version += u64::from(is_modified);
            is_modified
        };
        if is_modified {
            self.0.changed.notify_waiters();
        }
        is_modified
    }
}

impl<T: Default> Default for Sender<T> {
    fn default() -> Self {
        Sender::new(T::default())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.senders.fetch_add(1, Ordering::SeqCst);
        Sender(Arc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.changed.notify_waiters();
        }
    }
}

pub(crate) struct Receiver<T> {
    shared: Arc<Shared<T>>,
    /// The version that was seen last.
    seen: u64,
}

impl<T> Receiver<T> {
    /// Waits until `is_wanted` accepts the value, starting with the current one.
    pub(crate) async fn wait_for(
        &mut self,
        mut is_wanted: impl FnMut(&T) -> bool,
    ) -> Result<Ref<'_, T>, RecvError> {
        let Receiver { shared, seen } = self;
        loop {
            {
                let value = shared.borrow();
                *seen = value.0.0;
                if is_wanted(&value) {
                    return Ok(value);
                }
            }
            shared.changed(seen).await?;
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        self.shared.receivers.fetch_add(1, Ordering::SeqCst);
        Receiver { shared: Arc::clone(&self.shared), seen: self.seen }
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        self.shared.receivers.fetch_sub(1, Ordering::SeqCst);
    }
}

pub(crate) fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = sender.subscribe();
    (sender, receiver)
}

impl Watch for InOrder {
    type Sender<T: OptionalSend + OptionalSync> = Sender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = Receiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = Ref<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(value: T) -> (Sender<T>, Receiver<T>) {
        channel(value)
    }
}

impl<T: OptionalSend + OptionalSync> WatchSender<InOrder, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        if self.0.receivers.load(Ordering::SeqCst) == 0 {
            return Err(SendError(value));
        }
        self.send_replace(value);
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        Sender::send_if_modified(self, modify)
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.borrow()
    }

    fn subscribe(&self) -> Receiver<T> {
        Sender::subscribe(self)
    }
}

impl<T: OptionalSend + OptionalSync> WatchReceiver<InOrder, T> for Receiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        self.shared.changed(&mut self.seen).await
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.shared.borrow()
    }

    fn borrow_and_update(&mut self) -> Ref<'_, T> {
        let value = self.shared.borrow();
        self.seen = value.0.0;
        value
    }
}

mod tests {

    use futures_util::FutureExt as _;
    use openraft::AsyncRuntime as _;
    use openraft::testing::runtime::Suite;
    use parking_lot::Mutex;

    use super::*;
    use crate::replica::tests::sim::Runtime;

    #[test]
    fn openraft_can_run_on_it() {
        Suite::<Runtime>::test_all_on(&mut Runtime::new(1));
    }

    #[tokio::test]
    async fn waiters_wake_in_fifo_order() {
        const WAITING: usize = 50;
        let (sender, woken) = (Sender::new(0), Arc::new(Mutex::new(Vec::new())));
        let wait = |number| {
            let (mut receiver, woken) = (sender.subscribe(), Arc::clone(&woken));
            tokio::spawn(async move {
                drop(receiver.wait_for(|value| *value == 1).await.unwrap());
                woken.lock().push(number);
            })
        };
        let tasks: Vec<_> = (0..WAITING).map(wait).collect();
        tokio::task::yield_now().await;
        assert_eq!(sender.send_replace(1), 0);
        for task in tasks {
            task.await.unwrap();
        }
        assert_eq!(*woken.lock(), (0..WAITING).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn the_last_value_is_seen_before_the_channel_closes() {
        let (sender, mut receiver) = channel(0);
        let mut late = receiver.clone();
        assert!(receiver.changed().now_or_never().is_none());
        let waiting =
            tokio::spawn(async move { receiver.wait_for(|value| *value == 2).await.is_ok() });
        tokio::task::yield_now().await;
        sender.clone().send(1).unwrap();
        drop(sender);
        assert!(!waiting.await.unwrap(), "no sender is left");
        assert!(late.changed().await.is_ok());
        assert!(late.changed().await.is_err());
    }
}
