//! Configuration of a Raft log.

use std::fmt;
use std::time::Duration;

use super::OnSync;

/// How a log is to be kept.
pub(crate) struct Options {
    /// Size at which a file of the log is closed and the next one begun. Disk use follows the
    /// log's logical size in steps of this.
    pub(crate) file_bytes: u64,
    /// Bytes of recent records kept in memory; what is not yet written always is.
    pub(crate) tail_bytes_max: usize,
    /// The longest that the high-water mark stays behind the log in durability.
    pub(crate) mark_interval: Duration,
    /// See [`OnSync`].
    pub(crate) on_sync: OnSync,
    /// Who does the log thread's work instead of it.
    #[cfg(test)]
    pub(crate) by_hand: Option<super::Hands>,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            file_bytes: crate::limits::LOG_FILE_BYTES,
            tail_bytes_max: 128 << 10,
            mark_interval: Duration::from_millis(100),
            on_sync: Box::new(|_, _, _| {}),
            #[cfg(test)]
            by_hand: None,
        }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Options").field("file_bytes", &self.file_bytes).finish_non_exhaustive()
    }
}
