//! Reads the standard `process_*` metrics from the operating system.

use super::to_f64;

/// One reading of the process metrics. Values that the system does not report are `None`.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(super) struct ProcessStats {
    pub(super) cpu_seconds_total: Option<f64>,
    pub(super) max_fds: Option<f64>,
    pub(super) open_fds: Option<f64>,
    pub(super) resident_memory_bytes: Option<f64>,
    pub(super) start_time_seconds: Option<f64>,
    pub(super) virtual_memory_bytes: Option<f64>,
    pub(super) virtual_memory_max_bytes: Option<f64>,
    pub(super) network_receive_bytes_total: Option<f64>,
    pub(super) network_transmit_bytes_total: Option<f64>,
}

impl ProcessStats {
    pub(super) fn read() -> Self {
        let process = metrics_process::collector::collect();
        let network = std::fs::read_to_string("/proc/self/net/netstat").unwrap_or_default();
        ProcessStats {
            cpu_seconds_total: process.cpu_seconds_total,
            max_fds: process.max_fds.map(limit),
            open_fds: process.open_fds.map(to_f64),
            resident_memory_bytes: process.resident_memory_bytes.map(to_f64),
            start_time_seconds: process.start_time_seconds.map(to_f64),
            virtual_memory_bytes: process.virtual_memory_bytes.map(to_f64),
            virtual_memory_max_bytes: process.virtual_memory_max_bytes.map(limit),
            network_receive_bytes_total: ip_counter(&network, "InOctets"),
            network_transmit_bytes_total: ip_counter(&network, "OutOctets"),
        }
    }
}

/// Converts a resource limit. 0 means unlimited, exposed as `u64::MAX` as in the Pushgateway.
fn limit(value: u64) -> f64 {
    to_f64(if value == 0 { u64::MAX } else { value })
}

/// Reads a column of netstat's `IpExt:` table, which is a line of names and a line of values.
fn ip_counter(netstat: &str, column: &str) -> Option<f64> {
    let mut lines = netstat.lines().filter_map(|line| line.strip_prefix("IpExt:"));
    let (names, numbers) = (lines.next()?, lines.next()?);
    let mut columns = names.split_whitespace().zip(numbers.split_whitespace());
    columns.find(|(name, _)| *name == column)?.1.parse().ok().map(to_f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_network_counters() {
        let netstat = "TcpExt: A InOctets\nTcpExt: 1 2\n\
                       IpExt: InNoRoutes InOctets OutOctets\nIpExt: 0 1234 56\n";
        assert_eq!(ip_counter(netstat, "InOctets"), Some(1234.0));
        assert_eq!(ip_counter(netstat, "OutOctets"), Some(56.0));
        for broken in ["", "IpExt: InOctets\n", "IpExt: InOctets\nIpExt: x\n"] {
            assert_eq!(ip_counter(broken, "InOctets"), None);
        }
        assert!(limit(0) > 1.8e19 && (limit(1) - 1.0).abs() < f64::EPSILON);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn linux_reports_all_process_metrics() {
        let sample = ProcessStats::read();
        assert!(sample.cpu_seconds_total.is_some());
        assert!(sample.open_fds.is_some_and(|fds| fds > 0.0));
        assert!(sample.max_fds.is_some_and(|fds| fds > 0.0));
        assert!(sample.resident_memory_bytes.is_some_and(|bytes| bytes > 0.0));
        assert!(sample.start_time_seconds.is_some_and(|at| at > 1e9));
        assert!(sample.virtual_memory_bytes.is_some());
        assert!(sample.virtual_memory_max_bytes.is_some());
    }
}
