//! `ctl usage`: the jobs that store or push the most, and their limits.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::api::usage::{JobEntry, SharedLimit, Usage};
use crate::ctl::{Answer, Failure, args, table};

const NOT_ENFORCED: &str =
    "limits per job are not enforced until the upgrade has ended; see `quorumgate ctl status`";

pub(in crate::ctl) async fn list(args: &args::Usage) -> Result<Answer, Failure> {
    let job =
        args.job.as_ref().map(|job| format!("&job={}", utf8_percent_encode(job, NON_ALPHANUMERIC)));
    let sort = &args.sort;
    let limit = args.limit;
    let job = job.unwrap_or_default();
    let path = format!("/api/v1/usage?sort={sort}&limit={limit}{job}");
    let response = args.remote.read(&path).await?;
    if args.output.json {
        return Ok(Answer::ok(table::json(&response.data()?)));
    }
    let usage: Usage<Vec<JobEntry<'_>>> = response.data()?;
    let rows: Vec<_> = usage.jobs.iter().map(row).collect();
    let out = table::columns(&["JOB", "GROUPS", "SERIES", "BYTES", "PUSHES", "REFUSED"], &rows);
    let is_partial = args.job.is_none() && (rows.len() as u64) < usage.total.jobs;
    let notices = [
        is_partial
            .then(|| format!("{} of {} jobs; --limit lists more", rows.len(), usage.total.jobs)),
        (usage.limits_enforced == Some(false)).then(|| NOT_ENFORCED.to_owned()),
    ];
    let warnings = usage.shared_limits.iter().map(SharedLimit::warning);
    let notice = warnings.chain(notices).flatten().collect::<Vec<_>>().join("; ");
    Ok(if notice.is_empty() { Answer::ok(out) } else { Answer::with_notice(out, 0, &notice) })
}

fn row(job: &JobEntry<'_>) -> Vec<String> {
    let of_limit = |used: u64, limit: Option<u64>| match limit {
        Some(limit) => format!("{used}/{limit}"),
        None => used.to_string(),
    };
    let note = |count: u64, what: &str| match count {
        0 => String::new(),
        count => format!(" ({count} {what})"),
    };
    vec![
        table::or_dash(&job.job),
        of_limit(job.groups, job.groups_limit) + &note(job.aggregated_groups, "aggregated"),
        of_limit(job.series, job.series_limit) + &note(job.writer_series, "baselines"),
        job.bytes.to_string(),
        job.pushes.to_string(),
        job.refused.to_string(),
    ]
}
