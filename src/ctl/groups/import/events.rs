//! The output of `--follow`: a line for each event, and the table of the jobs that have not moved.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::{Item, report};
use crate::ctl::args::Format;
use crate::ctl::groups::manage::selector;
use crate::ctl::{Failure, one_line, table};
use crate::group::GroupingKey;
use crate::os::escape;
use crate::time::clock::{Clock, UnixNanos, rfc3339, timestamp};
use crate::time::period::approximate;

/// How often an unchanged status or error is printed again.
const REPEAT_INTERVAL: Duration = Duration::from_mins(1);

#[derive(Clone, Copy)]
pub(super) enum Event<'a> {
    /// A group was not copied.
    Group(&'a Item<'a>),
    /// The source has deleted a group that was copied from it.
    DeletedAtSource(&'a GroupingKey),
    /// At the start: the source lacks a group that some earlier import has created.
    NotInSource(&'a GroupingKey),
}

pub(super) struct Events<'a> {
    format: Format,
    out: &'a mut dyn Write,
    /// When the last error was printed, while rounds fail.
    failed_at: Option<Instant>,
    /// The jobs of the last status, and when it was printed.
    status: Option<(Vec<String>, Instant)>,
}

impl<'a> Events<'a> {
    pub(super) fn new(format: Format, out: &'a mut dyn Write) -> Self {
        Events { format, out, failed_at: None, status: None }
    }

    pub(super) fn print(&mut self, event: Event<'_>) -> Result<(), Failure> {
        let (name, key, text) = match event {
            Event::Group(item) => {
                let Some(outcome) = &item.outcome else { return Ok(()) };
                let (result, why) = report::result_and_reason(outcome, "imported");
                (result, item.key, format!("{result}: {why}"))
            }
            Event::DeletedAtSource(key) => (
                "deleted_at_source",
                key,
                "the source no longer has it, but the cluster keeps it".into(),
            ),
            Event::NotInSource(key) => (
                "not_in_source",
                key,
                "an earlier import created it, but this source lacks it".into(),
            ),
        };
        let document = json!({ "labels": key.labels().collect::<Value>(), "message": text });
        self.write(name, document, &format!("{} {text}", selector(key.labels())))
    }

    pub(super) fn failed(&mut self, failure: &Failure) -> Result<(), Failure> {
        if self.failed_at.is_some_and(|at| at.elapsed() < REPEAT_INTERVAL) {
            return Ok(());
        }
        self.failed_at = Some(Instant::now());
        let text = one_line(&failure.to_string());
        self.write("error", json!({ "message": text }), &format!("cannot copy; retrying: {text}"))
    }

    pub(super) fn succeeded(&mut self) -> Result<(), Failure> {
        self.failed_at.take().map_or(Ok(()), |_| self.write("resumed", json!({}), "copying again"))
    }

    /// `jobs` has the number of groups and the last push of each job that has not moved. `last` is the
    /// last push to the source, and its job: that shows a job that pushes to both gateways.
    pub(super) fn status(
        &mut self,
        jobs: &BTreeMap<String, (usize, UnixNanos)>,
        last: Option<&(UnixNanos, String)>,
    ) -> Result<(), Failure> {
        let is_printed = |(names, at): &(Vec<String>, Instant)| {
            names.iter().eq(jobs.keys()) && at.elapsed() < REPEAT_INTERVAL
        };
        if self.status.as_ref().is_some_and(is_printed) {
            return Ok(());
        }
        self.status = Some((jobs.keys().cloned().collect(), Instant::now()));
        let age = |at| approximate(Clock::System.now().since(at));
        let rows = jobs.iter().map(|(job, (groups, at))| {
            let row = vec![job.clone(), groups.to_string(), format!("{} ago", age(*at))];
            (row, json!({ "job": job, "groups": groups, "last_push": rfc3339(*at) }))
        });
        let (rows, entries): (Vec<_>, Vec<_>) = rows.unzip();
        let text = match last {
            _ if !rows.is_empty() => {
                let table = table::columns(&["JOB", "GROUPS", "LAST PUSH"], &rows);
                format!("these jobs last pushed to the source:\n{}", table.trim_end())
            }
            Some((at, job)) => format!(
                "every job has moved; the source's last push was {} ago, by the job {job:?}",
                age(*at)
            ),
            None => "the source has no groups, so it is unknown which jobs push to it".to_owned(),
        };
        let last_push = last.map(|(at, _)| rfc3339(*at));
        self.write("status", json!({ "jobs": entries, "last_push": last_push }), &text)
    }

    fn write(&mut self, event: &str, document: Value, text: &str) -> Result<(), Failure> {
        let time = format!("{:.0}", timestamp(Clock::System.now()));
        let line = if self.format.json {
            table::with_fields(document, [("time", json!(time)), ("event", json!(event))])
                .to_string()
        } else {
            format!("{time} {text}")
        };
        let written = writeln!(self.out, "{}", escape::lines(&line));
        written.and_then(|()| self.out.flush()).map_err(Failure::Stdout)
    }
}
