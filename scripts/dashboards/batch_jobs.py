"""The dashboard for owners of batch jobs."""

from grafana_foundation_sdk.builders import heatmap
from grafana_foundation_sdk.models.dashboard import Dashboard, VariableOption
from grafana_foundation_sdk.models.heatmap import HeatmapColorMode
from panels import (
    SOURCE,
    Panels,
    board,
    card,
    colours,
    graph,
    jobs_of,
    listing,
    query,
    states,
)

JOBS = '{job=~"$job"}'
PUSHED = f"push_time_seconds{JOBS}"
REJECTED = f"push_failure_time_seconds{JOBS} > {PUSHED}"
SUCCESS = f"batch_job_success{JOBS}"
DURATION = f"batch_job_duration_seconds{JOBS}"
LAST_SUCCESS = f"batch_job_last_success_timestamp_seconds{JOBS}"
# A group whose first push was rejected has a push time of 0.
AGE = f"time() - ({PUSHED} > 0)"


def overview() -> Panels:
    any_is_bad = colours("green", (1e-9, "red"))
    return [
        card("Jobs", "Jobs with at least one group.", "short", f"count(count by (job) ({PUSHED}))"),
        card("Groups", "Groups are kept until they expire or are deleted.", "short", f"count({PUSHED})"),
        card("Longest silence", "Time since a job's last push.", "s", f"max(min by (job) ({AGE}))"),
        card(
            "Failed pushes",
            "Groups whose last push was rejected.",
            "short",
            f"sum(push_failure_time_seconds{JOBS} > bool {PUSHED})",
        ).thresholds(any_is_bad),
        card("Mean duration", "Of the last runs, by batch_job_duration_seconds.", "s", f"avg({DURATION})"),
        card(
            "Error rate",
            "The share of last runs whose batch_job_success is 0.",
            "percentunit",
            f"avg({SUCCESS} == bool 0)",
        ).thresholds(any_is_bad),
        listing("Failed jobs", "By batch_job_success.", "success", "bool_yes_no", f"{SUCCESS} == 0"),
        listing("Rejected pushes", "The web UI shows the reason.", "ago", "s", f"time() - ({REJECTED})"),
        listing("Last push", "The newest push to any of the job's groups.", "ago", "s", f"min by (job) ({AGE})"),
        listing(
            "Last success",
            "By batch_job_last_success_timestamp_seconds. A job that has never succeeded is not listed.",
            "ago",
            "s",
            f"time() - max without (job_id) ({LAST_SUCCESS})",
        ).span(12),
        listing(
            "Exit code",
            "Of the last run, by batch_job_exit_code. 127: command not found; 128 + N: killed by signal N.",
            "code",
            "none",
            f"batch_job_exit_code{JOBS}",
        ).span(12),
    ]


def durations() -> heatmap.Panel:
    panel = heatmap.Panel().title("Durations").description("Distribution over the last runs.").span(12).height(8)
    panel.color(heatmap.HeatmapColorOptions().mode(HeatmapColorMode.SCHEME).scheme("Oranges").steps(64))
    panel.calculate(True).y_axis(heatmap.YAxisConfig().unit("s"))
    return panel.datasource(SOURCE).with_target(query(DURATION))


def runs() -> Panels:
    def total(name: str) -> str:
        return f"sum by (job) (batch_job_{name}{JOBS})"

    success = query(f"min by (job, instance) ({SUCCESS})", "{{job}} {{instance}}")
    work = {"{{job}} records": total("records_processed"), "{{job}} files": total("files_deleted")}
    errors = {"{{job}} errors": total("errors_total"), "{{job}} retries": total("retries_total")}
    return [
        states("Success", "By job and instance.", success, {"failed": "red", "succeeded": "green"}),
        durations(),
        graph("Duration by job", "The longest of its last runs.", "s", {"{{job}}": f"max by (job) ({DURATION})"}),
        graph("Work done", "Records processed and files deleted by the last runs.", "short", work),
        graph("Errors and retries", "As pushed, not as rates: each run counts from 0.", "short", errors),
    ]


def dashboard() -> Dashboard:
    job = jobs_of("push_time_seconds", "Job").multi(True).include_all(True).all_value(".+")
    job.current(VariableOption(text="All", value="$__all"))
    return board("batch-jobs", "Batch jobs", "24h", job, {"Now": overview(), "Runs": runs()})
