"""Which examples run, with the preconditions that their pages state, and why the others do not run.

A key of `skip` or `before` is a piece of text that exactly one `sh` block of the page contains.
"""

from dataclasses import dataclass, field

from pages import blocks


@dataclass(frozen=True)
class Page:
    setup: str = ""
    # Blocks that do not run, each with the reason.
    skip: dict[str, str] = field(default_factory=dict)
    # What the text tells the reader to do before a block.
    before: dict[str, str] = field(default_factory=dict)
    # Commands that check the result of the page.
    verify: str = ""


CARGO = "needs cargo"
DOCKER = "needs Docker"
KUBERNETES = "needs Kubernetes"
SYSTEMD = "needs systemd and changes the machine"
SYSTEMS_TEST = "left to make systems-test"

AWAIT_READY = "until quorumgate ctl ready; do sleep 0.2; done\n"
REPLICA = f"quorumgate --storage.path=replica 2>replica.log &\n{AWAIT_READY}"
EXAMPLE_CLUSTER = blocks("docs/cluster.md")[0].code
HAS_EXAMPLE_PUSH = "scraped some_metric"

# Stands in for the recipes that compile, and for the terminal in which they keep running.
MAKE = f"""
mkdir -p target/quick
ln -s "$(command -v quorumgate)" target/quick/
make() {{
    case $* in
    run) quorumgate 2>run.log & ;;
    cluster) "$REPOSITORY/scripts/cluster" "$PWD/data/cluster" >cluster.log 2>&1 & ;;
    *) return 1 ;;
    esac
    {AWAIT_READY}
}}
"""
MAKE_CLUSTER = "kill $!; wait $!; make cluster; until grep -q 'push to any' cluster.log; do sleep 0.2; done"
PUSH_PY = "".join(block.code for block in blocks("docs/clients.md", "python"))
ADD_PY = "".join(block.code for block in blocks("docs/aggregation.md", "python"))
ADDED = f"""{AWAIT_READY}
python add.py; python add.py
scraped orders_total | grep ' 2$'
echo 'page_views_total 1' | curl --data-binary @- http://localhost:9091/metrics
"""
OTLP_PY = "".join(block.code for block in blocks("docs/otlp.md", "python"))
# Stand-ins for the jobs' programs, and the command lines of the crontab, the unit and the CronJob.
JOB_PROGRAMS = 'mkdir bin; ln -s /bin/echo bin/pg_dump; ln -s /bin/echo bin/vacuumdb; PATH="$PWD/bin:$PATH"'
SCHEDULED = r"""
page=$REPOSITORY/docs/jobs.md
sed -n 's/^30 2 \* \* \* //p' "$page" | sed 's/\([^\\]\)%.*/\1/; s/\\%/%/g' | sh
test -s orders-????-??-??.sql
sed -n 's|^ExecStart=/usr/local/bin/||p' "$page" | sh
$(sed -En 's/^ *(command|args): \[(.*)\]/\2/p' "$page" | tr -d ,)
test "$(scraped batch_job_success | grep -c ' 1$')" = 7
scraped rows_copied_total | grep ' 5$'
scraped export_size_bytes; scraped report_rows; scraped report_pages
"""
RCLONE = """
rclone() { RCLONE_CONFIG_REMOTE_TYPE=local "$("$REPOSITORY/scripts/conda-tool" rclone rclone)" "$@"; }
"""
UPLOADED = "test -s piped.snapshot; rclone cat remote:bucket/gate | quorumgate ctl snapshot inspect -"
# A recovery ends with the steps of a restore that start the replicas.
END_OF_RESTORE = "".join(block.code for block in blocks("docs/backup.md") if "start_replicas" in block.code)
# A Pushgateway that the proxy variable makes reachable as old:9091, and the file of another.
OLD_GATEWAY = """
usr=$(realpath "$CARGO_TARGET_DIR"/test-deps/pushgateway-1.*/usr)
[[ $usr != *1.11* ]] || assets=--web.local-assets=$usr/share/prometheus/pushgateway
"$usr/bin/prometheus-pushgateway" --web.listen-address=:9191 --persistence.file= ${assets:+"$assets"} 2>old.log &
echo 'only_in_memory 1' | curl --retry 9 --retry-connrefused --data-binary @- http://localhost:9191/metrics/job/old
export http_proxy=http://localhost:9191 no_proxy=localhost
cp "$REPOSITORY/tests/data/persistence/pushgateway-1.11.2.data" pushgateway.data
"""
# Stands in for the terminal in which the next command keeps running.
FOLLOW = """quorumgate() {
    unset -f quorumgate
    quorumgate "$@" >follow.log &
    until grep -qs 'these jobs' follow.log; do sleep 0.2; done
}"""
HELM_MIGRATION = ["kubectl get", "xargs -P", "--reset-values", "kubectl set", "kubectl expose", "kubectl wait", "kubectl label"]

RUN = {
    "README.md": Page(MAKE, before={"/-/quit": MAKE_CLUSTER}),
    "docs/aggregation.md": Page(
        f"{REPLICA}cat >add.py <<'END'\n{ADD_PY}END", before={"--add.jobs=": "kill $!; wait $!"}, verify=ADDED
    ),
    "docs/api.md": Page(REPLICA),
    "docs/backup.md": Page(RCLONE + EXAMPLE_CLUSTER, verify=f"{UPLOADED}\n{HAS_EXAMPLE_PUSH}"),
    "docs/clients.md": Page(
        f"{REPLICA}cat >push.py <<'END'\n{PUSH_PY}END",
        verify="python push.py; scraped backup_size_bytes; scraped report_rows",
    ),
    "docs/cluster.md": Page(verify=HAS_EXAMPLE_PUSH),
    "docs/drills.md": Page(),
    "docs/expiry.md": Page(REPLICA),
    "docs/installation.md": Page(skip={"cargo install": CARGO}),
    "docs/jobs.md": Page(REPLICA + JOB_PROGRAMS, verify=SCHEDULED),
    "docs/migration.md": Page(
        REPLICA + OLD_GATEWAY,
        skip=dict.fromkeys(HELM_MIGRATION, KUBERNETES),
        before={"old:9091 --follow": FOLLOW},
        verify='scraped only_in_memory; test "$(scraped push_time_seconds | wc -l)" -gt 3',
    ),
    "docs/openmetrics.md": Page(
        f"quorumgate --push.openmetrics 2>replica.log &\n{AWAIT_READY}",
        verify="curl -s localhost:9091/metrics | grep '^# TYPE runs_total counter'",
    ),
    "docs/operations.md": Page(EXAMPLE_CLUSTER, verify=HAS_EXAMPLE_PUSH),
    "docs/otlp.md": Page(f"cat >job.py <<'END'\n{OTLP_PY}END", before={"python job.py": AWAIT_READY}),
    "docs/recovery.md": Page(EXAMPLE_CLUSTER, verify=END_OF_RESTORE + HAS_EXAMPLE_PUSH),
    "docs/security.md": Page(),
    "docs/security/replicas.md": Page(),
    "docs/security/tools.md": Page(),
    "docs/tracing.md": Page(REPLICA),
    "docs/troubleshooting.md": Page(REPLICA),
    "docs/upgrade.md": Page(EXAMPLE_CLUSTER, verify=HAS_EXAMPLE_PUSH),
    "docs/usage.md": Page(REPLICA),
}

# Pages of which nothing runs here, with their number of `sh` blocks: a new block needs a decision.
NOT_RUN = {
    "docs/containers.md": (6, DOCKER),
    "docs/performance.md": (1, CARGO),
    "docs/production.md": (7, KUBERNETES),
    "docs/releasing.md": (1, CARGO),
    "docs/setups/README.md": (1, DOCKER),
    "docs/setups/ansible.md": (4, SYSTEMS_TEST),
    "docs/setups/headless.md": (3, SYSTEMS_TEST),
    "docs/setups/kfuse.md": (4, SYSTEMS_TEST),
    "docs/setups/kube-prometheus.md": (8, SYSTEMS_TEST),
    "docs/setups/profiles.md": (6, SYSTEMS_TEST),
    "docs/systemd.md": (8, SYSTEMD),
    "helm/pushgateway/README.md": (12, KUBERNETES),
}
