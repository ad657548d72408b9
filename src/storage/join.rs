//! A thread handle that waits for the thread when it is dropped.

use std::thread::JoinHandle;

/// Joins the thread on drop. Declare it after the channel whose closing ends the thread.
pub(super) struct JoinOnDrop(pub(super) Option<JoinHandle<()>>);

impl Drop for JoinOnDrop {
    fn drop(&mut self) {
        drop(self.0.take().map(JoinHandle::join));
    }
}
