# Cases for `promtool test rules`, with one sample per minute. @a expands to the labels of replica a.
# A case with `fires` fires exactly one alert, with that description and `labels`; any other case fires none.

QuorumgateDown:
  - when: scrapes fail
    at: 5m
    series:
      up{job="pushgateway"}: 1 0+0x5
    fires: Prometheus cannot scrape pushgateway, so alerts on pushed metrics do not work.
    labels: {job: pushgateway}
  - when: the target is missing
    at: 5m
    series: {}
    fires: Prometheus cannot scrape pushgateway, so alerts on pushed metrics do not work.
    labels: {job: pushgateway}
  - when: one shard fails
    at: 5m
    series:
      up{job="pushgateway",instance="gate:9091/shard-0"}: 1x6
      up{job="pushgateway",instance="gate:9091/shard-1"}: 1 0+0x5
    fires: Prometheus cannot scrape pushgateway, so alerts on pushed metrics do not work.
    labels: {job: pushgateway}
  - when: one of two complete targets fails
    at: 5m
    series:
      up{job="pushgateway",instance="a"}: 1x6
      up{job="pushgateway",instance="b"}: 1 0+0x5
  - when: a scrape fails
    at: 2m
    series:
      up{job="pushgateway"}: 1 1 0

QuorumgateNoLeader:
  - when: no replica has a leader
    at: 3m
    series:
      quorumgate_has_leader{@a}: 1 0+0x3
      quorumgate_has_leader{@b}: 1 0+0x3
    fires: No replica of quorumgate accepts a push.
    labels: {job: quorumgate}
  - when: one replica is cut off
    at: 3m
    series:
      quorumgate_has_leader{@a}: 0+0x3
      quorumgate_has_leader{@b}: 1x3
  - when: a scrape happens during an election
    at: 2m
    series:
      quorumgate_has_leader{@a}: 1 1 0

QuorumgateQuorumAtRisk:
  - when: two of three are left
    at: 16m
    series:
      quorumgate_cluster_voters_reachable{@a}: 2x20
      quorumgate_cluster_voters{@a}: 3x20
      quorumgate_is_leader{@a}: 1x20
    fires: quorumgate needs each of the 2 voters that it has left.
    labels: {job: quorumgate}
  - when: three of five are left
    at: 16m
    series:
      quorumgate_cluster_voters_reachable{@a}: 3x20
      quorumgate_cluster_voters{@a}: 5x20
      quorumgate_is_leader{@a}: 1x20
    fires: quorumgate needs each of the 3 voters that it has left.
    labels: {job: quorumgate}
  - when: four of five are left
    at: 16m
    series:
      quorumgate_cluster_voters_reachable{@a}: 4x20
      quorumgate_cluster_voters{@a}: 5x20
      quorumgate_is_leader{@a}: 1x20
  - when: a replica runs alone
    at: 16m
    series:
      quorumgate_cluster_voters_reachable{@a}: 1x20
      quorumgate_cluster_voters{@a}: 1x20
      quorumgate_is_leader{@a}: 1x20
  - when: only a follower reports an unreachable voter
    at: 16m
    series:
      quorumgate_cluster_voters_reachable{@a}: 2x20
      quorumgate_cluster_voters{@a}: 3x20
      quorumgate_is_leader{@a}: 0+0x20

QuorumgateTooFewVoters:
  - when: one of three wanted voters is a member
    at: 16m
    series:
      quorumgate_cluster_voters{@a}: 1x20
      quorumgate_cluster_voters_wanted{@a}: 3x20
      quorumgate_is_leader{@a}: 1x20
    fires: quorumgate is 2 short of its target voter count.
    labels: {job: quorumgate}
  - when: the cluster scales up
    at: 16m
    series:
      quorumgate_cluster_voters{@a}: 3x5 5x15
      quorumgate_cluster_voters_wanted{@a}: 5x20
      quorumgate_is_leader{@a}: 1x20
  - when: the cluster scales down
    at: 16m
    series:
      quorumgate_cluster_voters{@a}: 3x5 1x15
      quorumgate_cluster_voters_wanted{@a}: 1x20
      quorumgate_is_leader{@a}: 1x20
  - when: no target voter count is set
    at: 16m
    series:
      quorumgate_cluster_voters{@a}: 1x20
      quorumgate_cluster_voters_wanted{@a}: 0+0x20
      quorumgate_is_leader{@a}: 1x20
  - when: only a removed replica has the old membership
    at: 16m
    series:
      quorumgate_cluster_voters{@a}: 3x20
      quorumgate_cluster_voters_wanted{@a}: 5x20
      quorumgate_is_leader{@a}: 0+0x20

QuorumgateReplicasShareNode:
  - when: two replicas report it, and one of them restarts
    at: 16m
    series:
      quorumgate_cluster_shared_node{@a}: 1x16
      quorumgate_cluster_shared_node{@b}: 1x9 stale 0 1x4
    fires: Several voters of quorumgate run on the same node.
    labels: {job: quorumgate}
  - when: the next drain separates the replicas
    at: 16m
    series:
      quorumgate_cluster_shared_node{@a}: 1x10 0+0x5

QuorumgateMemberFault:
  - when: two replicas report a stalled disk, and one a dead member
    at: 1m
    series:
      quorumgate_member_fault{@a,member="g2",cause="disk"}: _ 1
      quorumgate_member_fault{@b,member="g2",cause="disk"}: _ 1
      quorumgate_member_fault{@b,member="g3",cause="unreachable"}: 1 1
    fires: "g2 of quorumgate does not count as up. Cause: disk."
    labels: {job: quorumgate, member: g2, cause: disk}
  - when: the name of a running replica does not resolve
    at: 2m
    series:
      quorumgate_member_fault{@a,member="g2",cause="dns"}: _ 1 1
      quorumgate_cluster_members{@a}: 2x3
      up{@a}: 1x3
      up{@b}: 1x3
    fires: "g2 of quorumgate does not count as up. Cause: dns."
    labels: {job: quorumgate, member: g2, cause: dns}
  - when: a pod was deleted after its last scrape
    at: 2m
    series:
      quorumgate_member_fault{@a,member="g2",cause="dns"}: _ _ 1
      quorumgate_cluster_members{@a}: 2x3
      up{@a}: 1x3
      up{@b}: 1x3
  - when: a pod restarts before its DNS name resolves again
    at: 3m
    series:
      quorumgate_member_fault{@a,member="g2",cause="dns"}: _ 1 1 1
      quorumgate_cluster_members{@a}: 2x3
      up{@a}: 1x3
      up{@b}: 1 stale _ 1

QuorumgateLinkDown:
  - when: the link stays down
    at: 2m
    series:
      quorumgate_trouble{@a,reason="link_down",severity="warning"}: 0 1 1
    fires: quorumgate may not survive the loss of its leader.
    labels: {job: quorumgate}
  - when: a scrape happens during a restart
    at: 2m
    series:
      quorumgate_trouble{@a,reason="link_down",severity="warning"}: 0 0 1

QuorumgateReplicaDown:
  - when: its disk has stalled, which has its own alert
    at: 6m
    series: &stalled
      up{@a}: 1x20
      quorumgate_member_fault{@a,member="g2",cause="disk"}: 1x20
      quorumgate_cluster_voters_reachable{@a}: 4x6 3x13
      quorumgate_cluster_voters{@a}: 5x20
      quorumgate_is_leader{@a}: 1x20
  - when: another replica is down as well
    at: 15m
    series: *stalled
    fires: A replica of quorumgate is unreachable or is not replicating.
    labels: {job: quorumgate}
  - when: neither Prometheus nor the leader can reach the replica
    at: 6m
    series:
      up{@a}: 1x6
      up{@b}: 0+0x6
      quorumgate_cluster_voters_reachable{@a}: 2x20
      quorumgate_cluster_voters{@a}: 3x20
      quorumgate_is_leader{@a}: 1x20
    fires: b of quorumgate is unreachable or is not replicating.
    labels: {job: quorumgate, instance: b}
  - when: the replica's target is missing
    at: 6m
    series:
      up{@a}: 1x6
      quorumgate_cluster_voters_reachable{@a}: 2x20
      quorumgate_cluster_voters{@a}: 3x20
      quorumgate_is_leader{@a}: 1x20
    fires: A replica of quorumgate is unreachable or is not replicating.
    labels: {job: quorumgate}
  - when: no replica is scraped
    at: 6m
    series: {}
    fires: A replica of quorumgate is unreachable or is not replicating.
    labels: {job: quorumgate}
  - when: a replica restarts
    at: 6m
    series:
      up{@b}: 1x3 0 0 0
      quorumgate_cluster_voters_reachable{@a}: 3x20
      quorumgate_cluster_voters{@a}: 3x20
      quorumgate_is_leader{@a}: 1x20

QuorumgateReplicaNotServing:
  - when: memory is low
    at: 6m
    series:
      quorumgate_trouble{@a,reason="memory_low",severity="warning"}: 1x6
      quorumgate_has_leader{@a}: 1x6
  - when: the replica was removed
    at: 6m
    series:
      quorumgate_trouble{@a,reason="removed",severity="critical"}: 1x6
      quorumgate_has_leader{@b}: 1x6
    fires: a reports removed.
    labels: {job: quorumgate, instance: a, reason: removed}
  - when: there is no leader, which has its own alert
    at: 6m
    series:
      quorumgate_trouble{@a,reason="no_quorum",severity="critical"}: 1x6
      quorumgate_has_leader{@a}: 0+0x6
  - when: it rejects a foreign replica, which is only a warning
    at: 6m
    series:
      quorumgate_trouble{@a,reason="foreign_replica",severity="warning"}: 1x6
      quorumgate_has_leader{@a}: 1x6

QuorumgateReplicaLags:
  - when: its link has stalled, which has its own alert
    at: 6m
    series:
      quorumgate_trouble{@a,reason="behind",severity="warning"}: 1x6
      quorumgate_member_fault{@a,member="g1",cause="link"}: 1x6
      quorumgate_has_leader{@b}: 1x6
  - when: a replica keeps lagging
    at: 6m
    series:
      quorumgate_has_leader{@b}: 1x6
      quorumgate_trouble{@a,reason="behind",severity="warning"}: 1x6
    fires: a stays more than 5 s behind the leader.
    labels: {job: quorumgate, instance: a, reason: behind}
  - when: a replica catches up before it lags again
    at: 6m
    series:
      quorumgate_has_leader{@b}: 1x6
      quorumgate_trouble{@a,reason="behind",severity="warning"}: 1 1 1 0 1 1 1

QuorumgateReplicasDisagree:
  - when: the digests keep differing
    at: 7m
    series:
      quorumgate_replicas_disagree{@a}: 0 1x7
    fires: Digests in quorumgate differ at the same index, persistently or repeatedly.
    labels: {job: quorumgate}
  - when: the digests differ for a second time
    at: 70m
    series:
      quorumgate_replicas_disagree{@a}: 0 1 0+0x58 1 0+0x10
    fires: Digests in quorumgate differ at the same index, persistently or repeatedly.
    labels: {job: quorumgate}
  - when: a replica repairs itself once
    at: 20m
    series:
      quorumgate_replicas_disagree{@a}: 0 1 1 0+0x20

QuorumgateDataSetAside:
  - when: a directory has diverged
    at: 2m
    series:
      quorumgate_set_aside_diverged_directories{@a}: 0 1 1
    fires: a has set aside data that may exist nowhere else.
    labels: {job: quorumgate, instance: a}
  - when: the cluster has all data of a directory
    at: 2m
    series:
      quorumgate_set_aside_directories{@a}: 1x2
      quorumgate_set_aside_diverged_directories{@a}: 0+0x2

QuorumgateForeignReplica:
  - when: the contact lasts
    at: 6m
    series:
      quorumgate_trouble{@a,reason="foreign_replica",severity="warning"}: 1x6
      quorumgate_trouble{@b,reason="foreign_replica",severity="warning"}: 0+0x6
    fires: a rejects a replica of another cluster. If clients reach both clusters, this is a split brain.
    labels: {job: quorumgate, instance: a, reason: foreign_replica}
  - when: a pod address is reused for a moment, twice
    at: 6m
    series:
      quorumgate_trouble{@a,reason="foreign_replica",severity="warning"}: 0 1 1 0 0 1 1
  - when: only another warning is active
    at: 6m
    series:
      quorumgate_trouble{@a,reason="foreign_replica",severity="warning"}: 0+0x6
      quorumgate_trouble{@a,reason="behind",severity="warning"}: 1x6

QuorumgateLeaderFlaps:
  - when: the leader changes every minute
    at: 20m
    series:
      quorumgate_leader_changes_total{@a}: 0+1x20
    fires: quorumgate had more than 10 leaders in 15 minutes.
    labels: {job: quorumgate}
  - when: seven replicas restart
    at: 15m
    series:
      quorumgate_leader_changes_total{@a}: 0+1x7 7x10

QuorumgatePushesSlow:
  - when: commits stay slow across a leader change
    at: 11m
    series:
      quorumgate_trouble{@a,reason="slow",severity="warning"}: 1x5 0+0x5
      quorumgate_trouble{@b,reason="slow",severity="warning"}: 0+0x5 1x5
    fires: Commits of quorumgate keep taking more than 500 ms.
    labels: {job: quorumgate}
  - when: commits have been slow for only a few minutes
    at: 11m
    series:
      quorumgate_trouble{@a,reason="slow",severity="warning"}: 0+0x5 1x5

QuorumgatePushesRefused:
  - when: it happens before the first scrape of a new replica
    at: 25m
    series:
      process_start_time_seconds{@a}: _x20 1190x10
      quorumgate_refused_requests_total{@a,reason="full"}: _x20 1x10
    fires: 'quorumgate has rejected requests in the last 15 minutes: full.'
    labels: {job: quorumgate, reason: full}
  - when: one request is rejected
    at: 5m
    series:
      quorumgate_refused_requests_total{@a,reason="full"}: 0 0 1x3
      quorumgate_refused_requests_total{@a,reason="labels"}: 4x5
    fires: 'quorumgate has rejected requests in the last 15 minutes: full.'
    labels: {job: quorumgate, reason: full}
  - when: the rejection is older than 15 minutes, and a replica is shutting down
    at: 20m
    series:
      quorumgate_refused_requests_total{@a,reason="full"}: 0 1x20
      quorumgate_refused_requests_total{@a,reason="shutting_down"}: 0+1x20

QuorumgatePushesInvalid:
  - when: it happens before the first scrape of a new replica
    at: 25m
    series:
      process_start_time_seconds{@a}: _x20 1190x10
      pushgateway_http_requests_total{@a,handler="push",code="400"}: _x20 1x10
    fires: 'quorumgate has rejected pushes with status 400 in the last 15 minutes.'
    labels: {job: quorumgate}
  - when: the first invalid push arrives
    at: 25m
    series:
      up{@a}: 1x30
      pushgateway_http_requests_total{@a,handler="push",code="400"}: _x20 1x10
    fires: quorumgate has rejected pushes with status 400 in the last 15 minutes.
    labels: {job: quorumgate}
  - when: another invalid push arrives
    at: 25m
    series:
      up{@a}: 1x30
      pushgateway_http_requests_total{@a,handler="push",code="400"}: 1x20 2x10
    fires: quorumgate has rejected pushes with status 400 in the last 15 minutes.
    labels: {job: quorumgate}
  - when: the invalid pushes are older than 15 minutes
    at: 25m
    series:
      up{@a}: 1x30
      pushgateway_http_requests_total{@a,handler="push",code="400"}: 3x30
  - when: Prometheus is new and the count is old
    at: 5m
    series:
      up{@a}: 1x30
      pushgateway_http_requests_total{@a,handler="push",code="400"}: 3x30

QuorumgatePushesRedirected:
  - when: one request has an invalid path
    at: 5m
    series:
      quorumgate_redirected_pushes_total{@a}: 0 1x20
    fires: A client of quorumgate sends a path with //, or with an empty job, and gets 400.
    labels: {job: quorumgate}
  - when: the invalid path is older than 15 minutes
    at: 20m
    series:
      quorumgate_redirected_pushes_total{@a}: 0 1x20

QuorumgateValuesLost:
  - when: the only push of a day is denied
    at: 25m
    series:
      quorumgate_push_losses_total{@a,reason="denied"}: 0x20 1x10
      quorumgate_push_losses_total{@a,reason="late"}: 4x30
    fires: 'quorumgate has lost pushed values in the last 15 minutes: denied.'
    labels: {job: quorumgate, reason: denied}
  - when: it happens before the first scrape of a new replica
    at: 25m
    series:
      process_start_time_seconds{@a}: _x20 1190x10
      quorumgate_push_losses_total{@a,reason="uncounted"}: _x20 1x10
    fires: 'quorumgate has lost pushed values in the last 15 minutes: uncounted.'
    labels: {job: quorumgate, reason: uncounted}
  - when: one loss is old, and a new replica has none
    at: 25m
    series:
      process_start_time_seconds{@a}: 0x30
      quorumgate_push_losses_total{@a,reason="denied"}: 0 1x30
      process_start_time_seconds{@b}: _x20 1190x10
      quorumgate_push_losses_total{@b,reason="denied"}: _x20 0x10

QuorumgateLastPushFailed:
  - when: no push follows the failed one
    at: 7m
    series:
      push_failure_time_seconds{job="backup",instance="db"}: 0 60x7
      push_time_seconds{job="backup",instance="db"}: 10x7
    fires: The last push of backup on db was not stored.
    labels: {job: backup, instance: db}
  - when: a successful push follows the failed one
    at: 7m
    series:
      push_failure_time_seconds{job="backup",instance="db"}: 0 60x7
      push_time_seconds{job="backup",instance="db"}: 10 10 120x5

QuorumgatePushOverdue:
  - when: the push never arrives
    at: 7m
    series:
      push_overdue{job="backup",instance="db"}: 0 1x7
    fires: The next push of backup on db is overdue.
    labels: {job: backup, instance: db}
  - when: the push arrives three minutes late
    at: 7m
    series:
      push_overdue{job="backup",instance="db"}: 0 1 1 1 0x4

QuorumgateJobNearLimit:
  - when: two replicas report one job
    at: 6m
    series:
      quorumgate_job_limit_usage_ratio{@a,pushed_job="ci",limit="series"}: 0.85x10
      quorumgate_job_limit_usage_ratio{@b,pushed_job="ci",limit="series"}: 0.85x10
      quorumgate_job_limit_usage_ratio{@a,pushed_job="ci",limit="groups"}: 0.5x10
    fires: ci uses 85% of its limit on series.
    labels: {job: quorumgate, pushed_job: ci, limit: series}
  - when: a job stays at the threshold
    at: 6m
    series:
      quorumgate_job_limit_usage_ratio{@a,pushed_job="ci",limit="series"}: 0.8x10
  - when: a peak passes
    at: 6m
    series:
      quorumgate_job_limit_usage_ratio{@a,pushed_job="ci",limit="groups"}: 0.5 0.9 1 0.5 0.5 0.9 0.9

QuorumgateMemoryFilling:
  - when: two replicas pass 80%, one minute before the first rejection
    at: 2m
    series:
      quorumgate_limit_usage_ratio{@a,limit="memory",pushed_job="ci"}: 0.5 0.65 0.8 0.95
      quorumgate_limit_usage_ratio{@b,limit="memory",pushed_job="ci"}: 0.5 0.65 0.81 0.95
    fires: quorumgate has reached 81% of its memory for stored data, mainly through ci.
    labels: {job: quorumgate, pushed_job: ci}
  - when: the use dips below the threshold
    at: 2m
    series:
      quorumgate_limit_usage_ratio{@a,limit="memory",pushed_job="ci"}: 0.79 0.8 0.79
    fires: quorumgate has reached 80% of its memory for stored data, mainly through ci.
    labels: {job: quorumgate, pushed_job: ci}
  - when: groups were deleted
    at: 6m
    series:
      quorumgate_limit_usage_ratio{@a,limit="memory",pushed_job="ci"}: 0.95 0.79x5
  - when: another limit is nearly reached
    at: 1m
    series:
      quorumgate_limit_usage_ratio{@a,limit="volume",pushed_job="ci"}: 0.95 0.95

QuorumgateStoreFilling:
  - when: new job names fill the volume
    at: 1m
    series:
      quorumgate_limit_usage_ratio{@a,limit="volume",pushed_job="ci-*"}: 0.7 0.8
      quorumgate_limit_usage_ratio{@a,limit="groups",pushed_job="ci-*"}: 0.7 0.79
    fires: quorumgate has reached 80% of its volume limit, mainly through ci-*.
    labels: {job: quorumgate, limit: volume, pushed_job: "ci-*"}
  - when: the memory is nearly full
    at: 1m
    series:
      quorumgate_limit_usage_ratio{@a,limit="memory",pushed_job="ci"}: 0.95 0.95

QuorumgateDiskFilling:
  - when: little disk space is free
    at: 16m
    series:
      quorumgate_disk_reserve_bytes{@a}: 67108864x60
      quorumgate_disk_free_bytes{@a}: 104857600x60
    fires: a has 100MiB left.
    labels: {job: quorumgate, instance: a}
  - when: free space falls by 8 MiB a minute
    at: 60m
    series:
      quorumgate_disk_reserve_bytes{@a}: 67108864x60
      quorumgate_disk_free_bytes{@a}: 1073741824-8388608x60
    fires: a has 544MiB left.
    labels: {job: quorumgate, instance: a}
  - when: free space falls by 1 MiB a minute
    at: 60m
    series:
      quorumgate_disk_reserve_bytes{@a}: 67108864x60
      quorumgate_disk_free_bytes{@a}: 1073741824-1048576x60

QuorumgateFsyncSlow:
  - when: one fsync in 10 is slow
    at: 15m
    series:
      quorumgate_log_fsync_duration_seconds_bucket{@a,le="0.5"}: 0+900x15
      quorumgate_log_fsync_duration_seconds_bucket{@a,le="1"}: 0+1000x15
      quorumgate_log_fsync_duration_seconds_bucket{@a,le="+Inf"}: 0+1000x15
    fires: The p99 fsync latency is 950ms at a.
    labels: {job: quorumgate, instance: a}
  - when: one fsync in 1,000 is slow
    at: 15m
    series:
      quorumgate_log_fsync_duration_seconds_bucket{@a,le="0.5"}: 0+999x15
      quorumgate_log_fsync_duration_seconds_bucket{@a,le="1"}: 0+1000x15
      quorumgate_log_fsync_duration_seconds_bucket{@a,le="+Inf"}: 0+1000x15

QuorumgateStateDatabaseDown:
  - when: the state database stays down
    at: 31m
    series:
      quorumgate_state_db_up{@a}: 0+0x31
      quorumgate_trouble{@a,reason="memory_low",severity="warning"}: 0+0x31
      quorumgate_has_leader{@a}: 1x31
    fires: a loses no data, but its next start takes longer.
    labels: {job: quorumgate, instance: a}
  - when: the database is suspended to save memory
    at: 31m
    series:
      quorumgate_state_db_up{@a}: 0+0x31
      quorumgate_trouble{@a,reason="memory_low",severity="warning"}: 1x31
      quorumgate_has_leader{@a}: 1x31
  - when: the replica waits for a cluster
    at: 31m
    series:
      quorumgate_state_db_up{@a}: 0+0x31
      quorumgate_has_leader{@a}: 0+0x31

QuorumgateCertificateExpiring:
  - when: one of two certificates has 13 days left
    at: 20m
    series:
      quorumgate_certificate_expiry_timestamp_seconds{@a,use="web"}: 1124400x20
      quorumgate_certificate_expiry_timestamp_seconds{@a,use="cluster"}: 1296000x20
    fires: The web certificate of a has 13d 0h 0m 0s left.
    labels: {job: quorumgate, instance: a, use: web}
  - when: a certificate has expired
    at: 20m
    series:
      quorumgate_certificate_expiry_timestamp_seconds{@a,use="cluster"}: 600x20
    fires: The cluster certificate of a has -10m 0s left.
    labels: {job: quorumgate, instance: a, use: cluster}
  - when: a certificate was renewed
    at: 20m
    series:
      quorumgate_certificate_expiry_timestamp_seconds{@a,use="web"}: 1124400x18 7776000x2

QuorumgateReloadFailed:
  - when: a configuration file stays invalid
    at: 7m
    series:
      quorumgate_config_last_reload_successful{@a,config="auth"}: 1 0+0x7
      quorumgate_config_last_reload_successful{@a,config="web"}: 1x8
    fires: a still uses its last valid auth configuration, and would fail to restart.
    labels: {job: quorumgate, instance: a, config: auth}
  - when: a key is written shortly after its certificate
    at: 2m
    series:
      quorumgate_config_last_reload_successful{@a,config="web"}: 1 1 0

QuorumgatePeerPortOpen:
  - when: a reload adds passwords while the peer port has no credentials
    at: 1m
    series:
      quorumgate_trouble{@a,reason="peer_port_open",severity="warning"}: 0 1
      quorumgate_trouble{@b,reason="peer_port_open",severity="warning"}: 0 0
    fires: a admits anyone on its peer port, and would fail to restart.
    labels: {job: quorumgate, instance: a, reason: peer_port_open}
  - when: another condition is active
    at: 1m
    series:
      quorumgate_trouble{@a,reason="peer_port_open",severity="warning"}: 0 0
      quorumgate_trouble{@a,reason="slow",severity="warning"}: 1 1

QuorumgateKubernetesAccessFailing:
  - when: the Role was deleted
    at: 17m
    series:
      quorumgate_kubernetes_api_failing{@a}: 0 1x17
      quorumgate_kubernetes_api_failing{@b}: 0+0x18
    fires: a may be unable to remove a dead pod from the Service, or to read the peer secret.
    labels: {job: quorumgate, instance: a}
  - when: the API server restarts
    at: 5m
    series:
      quorumgate_kubernetes_api_failing{@a}: 0 1x5

QuorumgateIssuerRefreshFailing:
  - when: an issuer stays unreachable
    at: 17m
    series:
      quorumgate_issuer_refresh_failing{@a,issuer="cluster"}: 0 1x17
      quorumgate_issuer_refresh_failing{@a,issuer="github"}: 0+0x18
    fires: a rejects tokens that cluster signs with a new key.
    labels: {job: quorumgate, instance: a, issuer: cluster}
  - when: the API server restarts
    at: 3m
    series:
      quorumgate_issuer_refresh_failing{@a,issuer="cluster"}: 0 1 1 1

QuorumgateAuditLogFailing:
  - when: the audit log's disk is full
    at: 4m
    series:
      quorumgate_audit_failing{@a}: 0 1x4
    fires: a keeps audit records in memory until its buffer is full.
    labels: {job: quorumgate, instance: a}
  - when: one write fails
    at: 2m
    series:
      quorumgate_audit_failing{@a}: 0 0 1

QuorumgateAuditLinesLost:
  - when: a line was lost half an hour ago
    at: 32m
    series:
      quorumgate_audit_lines_lost_total{@a}: 0 0 1x30
    fires: a has not recorded all requests of the last hour.
    labels: {job: quorumgate, instance: a}
  - when: a line was lost more than an hour ago
    at: 70m
    series:
      quorumgate_audit_lines_lost_total{@a}: 0 0 1x70
