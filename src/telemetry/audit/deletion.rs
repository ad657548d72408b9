//! The `deleted` lines, which name the groups that an expiry, a wipe or a deletion by selector removed.

use std::collections::BTreeSet;

use super::QUEUE;
use super::line::{JOB, Labels, Line};
use crate::limits::AUDIT_DELETION_BYTES_MAX;
use crate::time::clock::{UnixNanos, rfc3339};

/// A list continues on the next line after this many bytes, so that a line usually fits into one atomic
/// write to a pipe.
const LIST_BYTES: usize = 3 << 10;

/// An applied change that removed groups without naming them.
pub(crate) struct BulkDeletion {
    /// The request id, which the line of the client's request also has.
    pub(crate) id: [u8; 16],
    pub(crate) cause: &'static str,
    /// The index and time of the log entry, which stay the same when it is replayed.
    pub(crate) index: u64,
    pub(crate) at: UnixNanos,
}

impl BulkDeletion {
    /// Queues the lines, if the audit log is enabled. Never blocks on the destination.
    pub(crate) fn record<'a>(&self, groups: impl ExactSizeIterator<Item = impl Labels<'a>>) {
        if let Some(queue) = QUEUE.get() {
            let budget = queue.spare_bytes().min(AUDIT_DELETION_BYTES_MAX);
            self.write(groups, budget, |line| queue.offer(line));
        }
    }

    /// Lists groups in the first half of `budget`, and the jobs of the others in the second. A last line
    /// counts what is left. `emit` returns the size of a line.
    fn write<'a>(
        &self,
        mut groups: impl ExactSizeIterator<Item = impl Labels<'a>>,
        budget: usize,
        mut emit: impl FnMut(&Line) -> usize,
    ) {
        let total = groups.len();
        let mut used = 0;
        let mut jobs = BTreeSet::new();
        while groups.len() > 0 && used < budget {
            let mut line = self.line(total);
            let mut bytes = 0;
            while bytes < LIST_BYTES
                && let Some(mut labels) = groups.next()
            {
                if used < budget / 2 {
                    bytes += line.list_group(labels);
                } else if let Some((_, job)) = labels.find(|(name, _)| *name == JOB)
                    && jobs.insert(job)
                {
                    bytes += line.list_job(job);
                }
            }
            if bytes > 0 {
                used += emit(&line);
            }
        }
        if groups.len() > 0 {
            let mut line = self.line(total);
            line.add_detail("unlisted", &groups.len().to_string());
            line.cut = true;
            emit(&line);
        }
    }

    fn line(&self, total: usize) -> Line {
        let mut line = Line::done("deleted");
        line.set_id(self.id);
        line.index = Some(self.index);
        line.add_detail("cause", self.cause);
        line.add_detail("entry_time", &rfc3339(self.at));
        line.add_detail("groups", &total.to_string());
        line
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::line::render;
    use super::*;

    /// The lines about a deletion of one group for each of `jobs`.
    fn lines(jobs: &[String], budget: usize) -> Vec<Value> {
        let deletion = BulkDeletion { id: [1; 16], cause: "wipe", index: 7, at: UnixNanos(0) };
        let groups = jobs.iter().map(|job| [("instance", "i"), (JOB, job.as_str())].into_iter());
        let mut lines = Vec::new();
        deletion.write(groups, budget, |line| {
            lines.push(render("gate", line));
            lines.last().unwrap().len()
        });
        assert!(lines.iter().all(|line| line.len() <= 4096));
        assert!(lines.concat().len() <= budget + 2 * 4096);
        lines.iter().map(|line| serde_json::from_slice(line).unwrap()).collect()
    }

    fn listed(lines: &[Value], field: &str) -> Vec<Value> {
        lines.iter().filter_map(|line| line[field].as_array()).flatten().cloned().collect()
    }

    #[test]
    fn groups_are_named_then_jobs_and_the_rest_is_counted() {
        assert_eq!(lines(&[], 1 << 20), Vec::<Value>::new());
        let jobs: Vec<_> = (0..5000).map(|number| format!("job-{number}")).collect();
        let groups: Vec<_> = jobs.iter().map(|job| json!({"instance": "i", "job": job})).collect();
        assert_eq!(listed(&lines(&jobs, 1 << 20), "groups"), groups);

        let lines = lines(&jobs, 32 << 10);
        let (by_key, by_job) = (listed(&lines, "groups"), listed(&lines, "jobs"));
        assert!(!by_key.is_empty() && !by_job.is_empty());
        let named = by_key.len() + by_job.len();
        assert_eq!(by_key, groups[..by_key.len()]);
        assert_eq!(by_job, jobs[by_key.len()..named]);
        let last = lines.last().unwrap();
        assert_eq!(last["details"]["unlisted"][0], (jobs.len() - named).to_string());
        assert_eq!(last["cut"], true);
    }

    #[test]
    fn a_large_job_does_not_hide_the_next() {
        let mut jobs = vec!["large".to_owned(); 20_000];
        jobs.push("small".to_owned());
        assert_eq!(listed(&lines(&jobs, 32 << 10), "jobs"), ["large", "small"]);
    }

    #[test]
    fn a_deletion_is_counted_even_without_a_budget() {
        assert_eq!(lines(&["a".to_owned()], 0)[0]["details"]["unlisted"], json!(["1"]));
    }
}
