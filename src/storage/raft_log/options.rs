//! Configuration of a Raft log.

use super::OnSync;

/// Tuning parameters and hooks of a Raft log.
pub(crate) struct Options {
    /// Size at which the log rotates to a new file. Disk usage changes in steps of this size.
    pub(crate) file_bytes: u64,
    /// Size of the cache of recent records. Unwritten records stay in memory regardless.
    pub(crate) tail_bytes_max: usize,
    /// See [`OnSync`].
    pub(crate) on_sync: OnSync,
    /// If set, no writer thread is started and the test drives the writer.
    #[cfg(test)]
    pub(crate) manual_writer: Option<super::ManualHooks>,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            file_bytes: crate::limits::LOG_FILE_BYTES,
            tail_bytes_max: 128 << 10,
            on_sync: Box::new(|_, _, _| {}),
            #[cfg(test)]
            manual_writer: None,
        }
    }
}
