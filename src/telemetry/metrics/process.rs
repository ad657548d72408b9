//! Reads the standard `process_*` metrics from the operating system.

/// One reading of the process metrics. Values that the system does not report are `None`.
pub(super) struct ProcessStats {
    pub(super) usage: metrics_process::collector::Metrics,
    pub(super) received_bytes: Option<u64>,
    pub(super) sent_bytes: Option<u64>,
}

impl ProcessStats {
    pub(super) fn read() -> Self {
        let network = std::fs::read_to_string("/proc/self/net/netstat").unwrap_or_default();
        ProcessStats {
            usage: metrics_process::collector::collect(),
            received_bytes: ip_counter(&network, "InOctets"),
            sent_bytes: ip_counter(&network, "OutOctets"),
        }
    }
}

/// Converts a resource limit. 0 means unlimited, exposed as `u64::MAX` as in the Pushgateway.
pub(super) fn limit(value: u64) -> u64 {
    if value == 0 { u64::MAX } else { value }
}

/// Reads a column of netstat's `IpExt:` table, which is a line of names and a line of values.
fn ip_counter(netstat: &str, column: &str) -> Option<u64> {
    let mut lines = netstat.lines().filter_map(|line| line.strip_prefix("IpExt:"));
    let names = lines.next()?;
    let numbers = lines.next()?;
    let mut columns = names.split_whitespace().zip(numbers.split_whitespace());
    columns.find(|(name, _)| *name == column)?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_network_counters() {
        let netstat = "TcpExt: A InOctets\nTcpExt: 1 2\n\
                       IpExt: InNoRoutes InOctets OutOctets\nIpExt: 0 1234 56\n";
        assert_eq!(ip_counter(netstat, "InOctets"), Some(1234));
        assert_eq!(ip_counter(netstat, "OutOctets"), Some(56));
        for broken in ["", "IpExt: InOctets\n", "IpExt: InOctets\nIpExt: x\n"] {
            assert_eq!(ip_counter(broken, "InOctets"), None);
        }
        assert_eq!([0, 1].map(limit), [u64::MAX, 1]);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn linux_reports_all_process_metrics() {
        let sample = ProcessStats::read().usage;
        assert!(sample.cpu_seconds_total.is_some());
        assert!(sample.open_fds.is_some_and(|fds| fds > 0));
        assert!(sample.max_fds.map(limit).is_some_and(|fds| fds > 0));
        assert!(sample.resident_memory_bytes.is_some_and(|bytes| bytes > 0));
        assert!(sample.start_time_seconds.is_some_and(|at| at > 1_000_000_000));
        assert!(sample.virtual_memory_bytes.is_some());
        assert!(sample.virtual_memory_max_bytes.is_some());
    }
}
