//! Spawns background tasks.

use futures_util::FutureExt as _;
use tokio::task::JoinHandle;

/// Like [`tokio::spawn`], whose task machinery is compiled again for each type of future. It costs an
/// allocation, so the tasks of single requests do not use it.
pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(task.boxed())
}
